//! Stores results in `results.part.jsonl` during a sweep, and in `results.jsonl` at its end.
//!
//! Each finished run appends its row with a single write. At the end, the rows are sorted into a
//! new file, which is then renamed. So `results.jsonl` is never half-written. Only the offsets of
//! the rows are kept in memory, one for each stretch of rows that is already in order.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::header::Header;
use super::plan::{Job, UnitInfo};
use super::seeds::{RANDOM_MAX, Seeds};
use crate::failure::Failure;
use crate::format::{Catalog, open_regular};
use crate::load::Point;
use crate::output::{OutputFile, OutputFolder};
use crate::run::RunRecord;
use crate::util::canonical::{self, to_json};

const RESULTS: &str = "results.jsonl";
const PART: &str = "results.part.jsonl";
const NEW_PART: &str = "results.part.jsonl.new";

/// One run in a results file.
#[derive(Clone, Debug, PartialEq)]
pub struct Row {
    /// The run.
    pub record: RunRecord,
    /// The values of `--set` and `--vary`.
    pub point: Point,
    /// The signature, if the run failed.
    pub signature: Option<String>,
}

/// An error in reading or writing results.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// An I/O error on a results file.
    #[error("{path}: {error}")]
    Io {
        /// The path of the file.
        path: String,
        /// The cause.
        error: io::Error,
    },
    /// A failure file cannot be written or read, or a thread cannot be started.
    #[error(transparent)]
    Other(#[from] io::Error),
    /// A row could not be written, so the sweep has stopped.
    #[error("{0}. Earlier runs are saved: fix this, and repeat the command with --resume")]
    Stopped(Box<StoreError>),
    /// A results file is invalid or missing.
    #[error("{0}")]
    Damaged(String),
    /// The folder cannot be used for this command.
    #[error("{0}")]
    Refused(String),
}

impl StoreError {
    /// The error for results from elsewhere, which are enough for plots but not for a verdict.
    pub(super) fn without_plan(path: &Path) -> StoreError {
        let path = path.display();
        StoreError::Damaged(format!("{path}:1: the header does not list the scenarios and seeds"))
    }

    pub(super) fn io(path: &Path) -> impl FnOnce(io::Error) -> StoreError {
        let path = path.display().to_string();
        move |error| StoreError::Io { path, error }
    }
}

impl Row {
    /// The row's line.
    #[must_use]
    pub fn line(&self) -> String {
        let mut value = self.record.to_json();
        value["point"] = to_json(&self.point);
        value["signature"] = to_json(&self.signature);
        canonical::line(&value)
    }

    fn parse(mut value: Value) -> Result<Row, String> {
        let fields = value.as_object_mut().ok_or("a row must be a JSON object")?;
        let point = fields.remove("point").ok_or("missing field `point`")?;
        let signature = fields.remove("signature").ok_or("missing field `signature`")?;
        let point = serde_json::from_value(point).map_err(|error| format!("point: {error}"))?;
        let signature =
            serde_json::from_value(signature).map_err(|error| format!("signature: {error}"))?;
        Ok(Row { record: RunRecord::from_json(&value)?, point, signature })
    }
}

/// The results files in a folder: the final one and the partial one, if they exist.
pub(super) fn results_of(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    [RESULTS, PART].map(|name| folder.join(name)).into_iter().filter(|path| path.exists())
}

/// Whether a folder has results of a sweep, complete or not.
#[must_use]
pub fn holds_results(folder: &Path) -> bool {
    results_of(folder).next().is_some()
}

/// Reads a file of results: its header, and its rows one by one.
///
/// # Errors
/// Fails if the file is unreadable or invalid.
pub fn read_rows(
    path: &Path,
    mut take: impl FnMut(Row) -> Result<(), String>,
) -> Result<Header, StoreError> {
    let damaged = |line: usize, problem: String| {
        StoreError::Damaged(format!("{}:{line}: {problem}", path.display()))
    };
    let (header, mut reader) = open_results(path)?;
    let mut line = Vec::new();
    for number in 2.. {
        line.clear();
        reader.read_until(b'\n', &mut line).map_err(StoreError::io(path))?;
        // A killed process may leave an incomplete last line. That run is repeated.
        if !line.ends_with(b"\n") {
            break;
        }
        let row = match canonical::parse_line(&header.current_row(&line)) {
            Ok(value) => Row::parse(value),
            // A full disk or a power failure can tear any row. Those runs are repeated too.
            Err(_) if path.ends_with(PART) => continue,
            Err(error) => Err(error.to_string()),
        };
        row.and_then(&mut take).map_err(|problem| damaged(number, problem))?;
    }
    Ok(header)
}

/// The header of a folder's results, if it has any.
///
/// # Errors
/// Fails if the results are unreadable or invalid.
pub fn read_header(folder: &Path) -> Result<Option<Header>, StoreError> {
    results_of(folder).last().map(|path| read_rows(&path, |_| Ok(()))).transpose()
}

/// Removes the results in a folder, with their failure files and pages. Other files stay.
///
/// # Errors
/// Fails on an I/O error.
pub fn discard_results(folder: &OutputFolder) -> Result<(), StoreError> {
    let failures = folder.folder("failures");
    failures.check()?;
    let mut failing = BTreeSet::new();
    for path in results_of(folder) {
        // Damaged results must be replaceable too, so ignore errors.
        let _ = read_rows(&path, |Row { record, signature, .. }| {
            if signature.is_some() {
                failing.insert((record.scenario, record.seed));
            }
            Ok(())
        });
    }
    let mut stale: Vec<OutputFile> = Vec::new();
    for path in failures.files() {
        let Ok(failure) = Failure::read(&path, &Catalog::default()) else { continue };
        let scenario = failure.scenario_name().to_owned();
        if failing.contains(&(scenario, failure.seed)) {
            stale.extend([path.with_extension("html"), path]);
        }
    }
    stale.extend(["summary.json", RESULTS, PART].map(|name| folder.file(name)));
    for file in stale {
        file.remove()?;
    }
    Ok(())
}

/// Gives the finished results in a folder another header.
pub(super) fn replace_header(folder: &OutputFolder, header: &Header) -> Result<(), StoreError> {
    let (_, mut rows) = open_results(&folder.join(RESULTS))?;
    Ok(folder.file(RESULTS).write_with(|file| {
        writeln!(file, "{}", header.line())?;
        io::copy(&mut rows, file)?;
        file.sync_all()
    })?)
}

/// The results of a sweep that is running.
#[derive(Debug)]
pub(super) struct PartStore {
    folder: OutputFolder,
    file: File,
    length: u64,
    stretches: Vec<RowStretch>,
}

/// Adjacent rows of the part file that have consecutive seeds. The derived order is that of
/// `results.jsonl`.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct RowStretch {
    unit: usize,
    last_seed: u64,
    start: u64,
    /// The number of bytes, with the line breaks.
    length: u64,
}

impl RowStretch {
    fn is_continued_by(&self, job: Job) -> bool {
        job.unit == self.unit && Some(job.seed) == self.last_seed.checked_add(1)
    }
}

impl PartStore {
    /// Starts a part file with the rows of `files`. Calls `take` for each row, and drops the row as
    /// a duplicate if the call returns false.
    pub(super) fn gather(
        folder: &OutputFolder,
        header: &Header,
        locator: &Locator<'_>,
        files: impl Iterator<Item = PathBuf>,
        mut take: impl FnMut(Job, &Row) -> bool,
    ) -> Result<PartStore, StoreError> {
        let file = folder.file(NEW_PART).create()?;
        let mut store =
            PartStore { folder: folder.clone(), file, length: 0, stretches: Vec::new() };
        store.write_line(&header.line())?;
        for path in files {
            let mut failed = None;
            read_rows(&path, |row| {
                let job = locator.find(&row).ok_or("this run is not part of the sweep")?;
                if take(job, &row) && failed.is_none() {
                    failed = store.append(job, &row.line()).err();
                }
                Ok(())
            })?;
            failed.map_or(Ok(()), Err)?;
        }
        Ok(store)
    }

    /// Replaces the old part file. Call this only after all its rows have been copied.
    pub(super) fn publish_part(&self) -> Result<(), StoreError> {
        Ok(self.folder.file(NEW_PART).rename(&self.folder.file(PART))?)
    }

    /// Recreates the part file if it was deleted. The rows are still readable through the open
    /// handle.
    pub(super) fn restore(&mut self) -> Result<(), StoreError> {
        let path = self.folder.join(PART);
        if path.exists() {
            return Ok(());
        }
        // The whole folder may have been deleted, and the new one needs its own lock.
        self.folder = self.folder.clone().lock()?;
        let mut file = self.folder.file(NEW_PART).create()?;
        self.file
            .rewind()
            .and_then(|()| io::copy(&mut self.file, &mut file))
            .map_err(StoreError::io(&path))?;
        self.file = file;
        self.publish_part()
    }

    pub(super) fn append(&mut self, job: Job, line: &str) -> Result<(), StoreError> {
        let start = self.length;
        self.write_line(line)?;
        let length = self.length - start;
        match self.stretches.last_mut() {
            Some(last) if last.is_continued_by(job) => {
                last.last_seed = job.seed;
                last.length += length;
            }
            _ => {
                let stretch = RowStretch { unit: job.unit, last_seed: job.seed, start, length };
                self.stretches.push(stretch);
            }
        }
        Ok(())
    }

    fn write_line(&mut self, line: &str) -> Result<(), StoreError> {
        let whole = format!("{line}\n");
        // After a write that failed halfway, the next row replaces the fragment.
        let written = self.file.seek(SeekFrom::Start(self.length));
        let written = written.and_then(|_| self.file.write_all(whole.as_bytes()));
        written.map_err(StoreError::io(&self.folder.join(PART)))?;
        self.length += whole.len() as u64;
        Ok(())
    }

    /// Writes `results.jsonl`, in order, and drops the part file.
    pub(super) fn finish(mut self, header: &Header) -> Result<(), StoreError> {
        self.restore()?;
        self.stretches.sort();
        self.folder.file(RESULTS).write_with(|file| self.copy_sorted(file, header))?;
        Ok(self.folder.file(PART).remove()?)
    }

    fn copy_sorted(&mut self, file: &File, header: &Header) -> io::Result<()> {
        let mut output = BufWriter::new(file);
        writeln!(output, "{}", header.line())?;
        for RowStretch { start, length, .. } in &self.stretches {
            self.file.seek(SeekFrom::Start(*start))?;
            if io::copy(&mut (&self.file).take(*length), &mut output)? < *length {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        output.into_inner().map_err(io::IntoInnerError::into_error)?.sync_all()
    }
}

/// Reads only the header of a results file.
///
/// # Errors
/// Fails if the file is unreadable, or if its header is invalid.
pub fn peek_header(path: &Path) -> Result<Header, StoreError> {
    open_results(path).map(|(header, _)| header)
}

/// Returns the header of a results file, and a reader for its rows.
pub(super) fn open_results(path: &Path) -> Result<(Header, impl BufRead + use<>), StoreError> {
    let mut reader = BufReader::new(open_regular(path).map_err(StoreError::io(path))?);
    let mut line = Vec::new();
    reader.read_until(b'\n', &mut line).map_err(StoreError::io(path))?;
    let header = Header::parse(&line)
        .map_err(|problem| StoreError::Damaged(format!("{}:1: {problem}", path.display())))?;
    Ok((header, reader))
}

/// Finds the job of a row.
#[derive(Debug)]
pub(super) struct Locator<'a> {
    units: &'a [UnitInfo],
    seeds: &'a Seeds,
    indices: BTreeMap<(&'a str, &'a str, String), usize>,
    /// The position of each random seed, which cannot be computed from the seed.
    positions: BTreeMap<u64, u64>,
}

impl<'a> Locator<'a> {
    pub(super) fn new(units: &'a [UnitInfo], seeds: &'a Seeds) -> Locator<'a> {
        let indices = (0..).zip(units).map(|(index, unit)| {
            let point = canonical::line(&to_json(&unit.point));
            ((unit.scenario.as_str(), unit.protocol.as_str(), point), index)
        });
        let count = if let Seeds::Random { count, .. } = seeds { *count } else { 0 };
        let positions = (0..count.min(RANDOM_MAX))
            .filter_map(|place| Some((seeds.at(0, count, place)?, place)));
        Locator { units, seeds, indices: indices.collect(), positions: positions.collect() }
    }

    pub(super) fn find(&self, row: &Row) -> Option<Job> {
        let point = canonical::line(&to_json(&row.point));
        let key = (row.record.scenario.as_str(), row.record.protocol.as_str(), point);
        let unit = *self.indices.get(&key)?;
        let seed = row.record.seed;
        let position = match self.seeds {
            Seeds::Own { from } | Seeds::Range { from, .. } | Seeds::Rounds { from } => {
                seed.checked_sub(*from)?
            }
            Seeds::Random { .. } => *self.positions.get(&seed)?,
            Seeds::Picked(picked) => {
                picked.get(&unit)?.iter().position(|other| *other == seed)? as u64
            }
        };
        let own = self.units[unit].criteria.own_seeds();
        let found = self.seeds.at(unit, own, position)?;
        (found == seed).then_some(Job { unit, position, seed })
    }
}
