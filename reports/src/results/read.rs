//! Finds and parses result files. Each line is added to its group and then discarded.

use std::fs;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};

use seedbed_scenarios::VecMap;
use seedbed_scenarios::format::{
    Measure, Study, decode_text, migrate, open_regular, read_regular, stated_version,
};
use seedbed_scenarios::load::{Convergence, Criteria, Point};
use seedbed_scenarios::run::{
    MainMeasure, Messages, RunDigest, RunRecord, Series, Verdict, Warning,
};
use seedbed_scenarios::sweep::{Description, Header, Spread, SweepReport};
use seedbed_scenarios::util::canonical;
use serde::Deserialize;
use serde_json::Value;

use super::group::Group;

/// The input data of a report.
#[derive(Clone, Debug, PartialEq)]
pub struct Results {
    /// The files that were read.
    pub sources: Vec<Source>,
    /// The groups, ordered by source and then by position in the file.
    pub groups: Vec<Group>,
}

/// One result file.
#[derive(Clone, Debug, PartialEq)]
pub struct Source {
    /// A unique name for legends.
    pub label: String,
    /// The file that was read.
    pub file: PathBuf,
    /// The varied paths with their values, in grid order.
    pub vary: Vec<(String, Vec<Value>)>,
    /// The study that produced the results, if any.
    pub study: Option<Study>,
    /// Whether the file is a summary, which has only histograms.
    pub is_summary: bool,
    /// The planned number of runs, if the header gives it.
    pub planned: Option<u64>,
    /// Whether a truncated last line was ignored.
    pub is_cut: bool,
    /// The name and the criteria of each scenario. A summary has none.
    pub criteria: Vec<(String, Criteria)>,
    /// The main facts of each scenario, by name. A summary has none.
    pub descriptions: VecMap<String, Description>,
    /// For each protocol, the milestones that convergence plots draw.
    pub convergence: VecMap<String, Convergence>,
}

impl Source {
    fn new(label: String, file: PathBuf, is_summary: bool) -> Source {
        Source {
            label,
            file,
            vary: Vec::new(),
            study: None,
            is_summary,
            planned: None,
            is_cut: false,
            criteria: Vec::new(),
            descriptions: VecMap::new(),
            convergence: VecMap::new(),
        }
    }

    /// The scenario's own measures, and the main ones of the protocol.
    pub(crate) fn measures_of(&self, runs: &Spread) -> (&[Measure], &[MainMeasure]) {
        let criteria = self.criteria.iter().find(|(name, _)| *name == runs.scenario);
        let own = criteria.map(|(_, criteria)| &criteria.measures[..]);
        let main = self.convergence.get(&runs.protocol).map(|chosen| &chosen.measures[..]);
        (own.unwrap_or_default(), main.unwrap_or_default())
    }

    fn add_header(&mut self, header: Header) {
        self.planned = header.planned_runs();
        for (protocol, names) in header.reachable {
            self.convergence.insert(protocol, names.convergence.clone());
        }
        for scenario in header.scenarios {
            self.descriptions.insert(scenario.name.clone(), scenario.description);
            self.criteria.push((scenario.name, Criteria::clone(&scenario.criteria)));
        }
        self.vary = header.grid.vary;
        self.study = header.study;
    }
}

impl Results {
    /// The results of a sweep that has just run. They need not be saved in a file.
    #[must_use]
    pub fn of_sweep(report: &SweepReport) -> Results {
        let SweepReport { header, summary, .. } = report;
        let mut source = Source::new(String::new(), PathBuf::new(), true);
        source.add_header(header.clone());
        source.convergence = summary.convergence.clone();
        let groups = summary.histograms.iter().map(|spread| Group::new(0, spread.clone()));
        Results { sources: vec![source], groups: groups.collect() }
    }
}

/// An error while reading results.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// An I/O error.
    #[error("{path}: {error}")]
    Io {
        /// The file.
        path: String,
        /// The cause.
        error: io::Error,
    },
    /// A malformed file.
    #[error("{path}:{line}: {problem}")]
    Damaged {
        /// The file.
        path: String,
        /// The line, from 1.
        line: usize,
        /// The error message.
        problem: String,
    },
    /// A folder without results.
    #[error("there are no results in `{0}`: neither results.jsonl nor summary.json")]
    NoResults(String),
    /// The folder of a running or interrupted sweep.
    #[error(
        "the sweep in `{0}` is not finished: complete it with --resume, or name its \
         results.part.jsonl to see the runs so far"
    )]
    Unfinished(String),
    /// The same file under two names.
    #[error("`{0}` and `{1}` are the same results: name them once")]
    Twice(String, String),
}

/// The fields of a run record that plots use.
#[derive(Debug, Deserialize)]
struct Line {
    scenario: String,
    protocol: String,
    point: Point,
    /// A large seed is a string.
    #[serde(default)]
    seed: Value,
    digest: Option<RunDigest>,
    #[serde(default)]
    events: u64,
    verdict: Verdict,
    #[serde(default)]
    made_no_progress: bool,
    #[serde(default)]
    warnings: VecMap<Warning, String>,
    property: Option<String>,
    virtual_time_ns: u64,
    milestones: VecMap<String, u64>,
    milestones_after_heal: VecMap<String, u64>,
    measures: VecMap<String, f64>,
    #[serde(default)]
    unfinished: Vec<String>,
    #[serde(default)]
    absent: VecMap<String, String>,
    #[serde(default)]
    timed_out: Vec<String>,
    #[serde(default)]
    occurrences: VecMap<String, Vec<Option<f64>>>,
    messages: SentMessages,
    #[serde(default)]
    series: Option<Series>,
}

#[derive(Debug, Deserialize)]
struct SentMessages {
    by_kind: VecMap<String, u64>,
    #[serde(default)]
    idle_by_kind: VecMap<String, u64>,
}

impl Line {
    /// A record with default values in the fields that plots do not use.
    fn into_record(self) -> RunRecord {
        RunRecord {
            seed: self.seed.as_u64().or_else(|| self.seed.as_str()?.parse().ok()).unwrap_or(0),
            digest: self.digest.unwrap_or_default(),
            events: self.events,
            verdict: self.verdict,
            made_no_progress: self.made_no_progress,
            warnings: self.warnings,
            occurrences: self.occurrences,
            property: self.property,
            virtual_time_ns: self.virtual_time_ns,
            milestones: self.milestones,
            milestones_after_heal: self.milestones_after_heal,
            measures: self.measures,
            unfinished: self.unfinished,
            absent: self.absent,
            timed_out: self.timed_out,
            messages: Messages {
                by_kind: self.messages.by_kind,
                idle_by_kind: self.messages.idle_by_kind,
                ..Messages::default()
            },
            series: self.series,
            ..RunRecord::default()
        }
    }
}

/// The summary fields that plots use.
#[derive(Debug, Deserialize)]
struct SummaryFile {
    histograms: Vec<Spread>,
    convergence: VecMap<String, Convergence>,
    #[serde(default, deserialize_with = "Study::deserialize_optional")]
    study: Option<Study>,
}

/// Reads result folders, `results.jsonl` and `summary.json` files.
///
/// # Errors
/// If a path has no results, is given twice, or is unreadable or malformed.
pub fn read(paths: &[PathBuf]) -> Result<Results, ReadError> {
    let labels = labels_of(paths);
    let mut results = Results { sources: Vec::new(), groups: Vec::new() };
    for (path, label) in paths.iter().zip(labels) {
        let file = file_of(path)?;
        let is_summary = file.extension().is_some_and(|ending| ending == "json");
        let index = results.sources.len();
        let known = results.sources.iter().position(|source| is_same(&source.file, &file));
        if let Some(known) = known {
            let names = [&paths[known], path].map(|path| path.display().to_string());
            let [one, other] = names;
            return Err(ReadError::Twice(one, other));
        }
        let mut source = Source::new(label, file.clone(), is_summary);
        if is_summary {
            read_summary(&file, index, &mut source, &mut results.groups)?;
        } else {
            read_lines(&file, index, &mut source, &mut results.groups)?;
        }
        results.sources.push(source);
    }
    for group in &mut results.groups {
        group.spread.finish();
    }
    Ok(results)
}

/// Resolves a folder to its most detailed result file.
fn file_of(path: &Path) -> Result<PathBuf, ReadError> {
    if !path.is_dir() {
        return Ok(path.to_owned());
    }
    let files = ["results.jsonl", "summary.json"].map(|name| path.join(name));
    let found = files.into_iter().find(|file| file.exists());
    found.ok_or_else(|| {
        let name = path.display().to_string();
        let is_begun = path.join("results.part.jsonl").exists();
        if is_begun { ReadError::Unfinished(name) } else { ReadError::NoResults(name) }
    })
}

fn is_same(one: &Path, other: &Path) -> bool {
    match (fs::canonicalize(one), fs::canonicalize(other)) {
        (Ok(one), Ok(other)) => one == other,
        // A missing file is reported later, when it is read.
        (Err(_), _) | (_, Err(_)) => false,
    }
}

/// Legend labels: the folder name if it is unique, and the full path otherwise.
fn labels_of(paths: &[PathBuf]) -> Vec<String> {
    let folder = |path: &PathBuf| {
        let file = path.extension().is_some_and(|ending| ending == "json" || ending == "jsonl");
        let folder = if file { path.parent().unwrap_or(path) } else { path };
        folder.file_name().map(|name| name.to_string_lossy().into_owned())
    };
    let short: Vec<Option<String>> = paths.iter().map(folder).collect();
    let label = |(index, name): (usize, &Option<String>)| {
        let alone = short.iter().filter(|other| *other == name).count() == 1;
        match name {
            Some(name) if alone => name.clone(),
            _ => paths[index].display().to_string(),
        }
    };
    short.iter().enumerate().map(label).collect()
}

fn io_error(path: &Path) -> impl FnOnce(io::Error) -> ReadError {
    let path = path.display().to_string();
    move |error| ReadError::Io { path, error }
}

fn read_summary(
    path: &Path,
    index: usize,
    source: &mut Source,
    groups: &mut Vec<Group>,
) -> Result<(), ReadError> {
    let bytes = read_regular(path).map_err(io_error(path))?;
    let damaged = |line: usize, problem: String| ReadError::Damaged {
        path: path.display().to_string(),
        line,
        problem,
    };
    let invalid = |error: serde_json::Error| {
        damaged(error.line().max(1), format!("invalid summary: {error}"))
    };
    let text =
        decode_text(&bytes).map_err(|error| damaged(error.line(), error.cause.to_string()))?;
    let mut json = canonical::parse_line(text.as_bytes()).map_err(invalid)?;
    if stated_version(&json).map_err(|error| damaged(1, error.to_string()))?.is_none() {
        migrate::summary(&mut json);
    }
    // Parse from bytes, like `read_lines`. A second input type would compile each parser twice.
    let summary: SummaryFile =
        serde_json::from_slice(canonical::line(&json).as_bytes()).map_err(invalid)?;
    source.study = summary.study;
    source.convergence = summary.convergence;
    groups.extend(summary.histograms.into_iter().map(|spread| Group::new(index, spread)));
    Ok(())
}

fn read_lines(
    path: &Path,
    index: usize,
    source: &mut Source,
    groups: &mut Vec<Group>,
) -> Result<(), ReadError> {
    let damaged = |line: usize, problem: String| ReadError::Damaged {
        path: path.display().to_string(),
        line,
        problem,
    };
    let mut reader = BufReader::with_capacity(1 << 18, open_regular(path).map_err(io_error(path))?);
    let first_group = groups.len();
    let (mut text, mut header) = (Vec::new(), Header::default());
    for number in 1.. {
        text.clear();
        let length = reader.read_until(b'\n', &mut text).map_err(io_error(path))?;
        if length == 0 && number == 1 {
            return Err(damaged(1, "the file is empty".to_owned()));
        }
        // A killed sweep may leave a partial last line. Ignore that run.
        if length == 0 || (number > 1 && text.last() != Some(&b'\n')) {
            source.is_cut = length > 0;
            break;
        }
        if number == 1 {
            header = Header::parse(&text).map_err(|problem| damaged(1, problem))?;
            source.add_header(header.clone());
            continue;
        }
        let line: Line = serde_json::from_slice(&header.current_row(&text))
            .map_err(|error| damaged(number, error.to_string()))?;
        add_run(group_of(&line, index, first_group, groups), &line.into_record(), source);
    }
    Ok(())
}

fn add_run(group: &mut Group, record: &RunRecord, source: &Source) {
    group.spread.add(group.spread.runs, record);
    let (own, main) = source.measures_of(&group.spread);
    let own = own.iter().map(|measure| &measure.name);
    for key in own.chain(main.iter().map(|measure| &measure.name)) {
        let examples = group.examples.entry(key.clone()).or_default();
        for value in record.values(key) {
            examples.add(record, value.unwrap_or(f64::INFINITY));
        }
    }
}

/// Finds or creates the group of a line. Searches backwards, because a line usually belongs to the
/// last group.
fn group_of<'a>(
    line: &Line,
    source: usize,
    first: usize,
    groups: &'a mut Vec<Group>,
) -> &'a mut Group {
    let same = |group: &Group| {
        group.spread.scenario == line.scenario
            && group.spread.protocol == line.protocol
            && group.spread.point == line.point
    };
    let found = (first..groups.len()).rev().find(|index| same(&groups[*index]));
    let index = found.unwrap_or(groups.len());
    if found.is_none() {
        let (scenario, protocol) = (line.scenario.clone(), line.protocol.clone());
        let spread = Spread { scenario, protocol, point: line.point.clone(), ..Spread::default() };
        groups.push(Group::new(source, spread));
    }
    &mut groups[index]
}
