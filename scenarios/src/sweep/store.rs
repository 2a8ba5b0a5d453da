//! Stores results in `results.part.jsonl` during a sweep, and in `results.jsonl` at its end.
//!
//! Each finished run appends its row with a single write. At the end, the rows are sorted into a
//! new file, which is then renamed. So `results.jsonl` is never half-written. Only the offsets of
//! the rows are kept in memory.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, BufRead, BufReader, BufWriter, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::Serialize;
use serde_json::{Value, json};

use super::grid::{Vary, grid_points};
use super::plan::{Job, SweepPlan, UnitInfo};
use super::seeds::{RANDOM_MAX, Seeds};
use crate::failure::{Build, Failure};
use crate::format::{Study, open_regular};
use crate::load::{Criteria, Point, Unit};
use crate::run::{RunRecord, SeriesOptions};
use crate::util::canonical;

/// The version of the layout of the header and of rows.
const RESULTS_VERSION: u32 = 1;
const RESULTS: &str = "results.jsonl";
const PART: &str = "results.part.jsonl";

/// The first line of a results file. It contains exactly the settings that determine the rows.
#[derive(Clone, Debug, PartialEq)]
pub struct Header(pub Value);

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
    pub(super) fn io(path: &Path) -> impl FnOnce(io::Error) -> StoreError {
        let path = path.display().to_string();
        move |error| StoreError::Io { path, error }
    }
}

/// The settings of a sweep, other than scenarios and seeds.
#[derive(Clone, Copy, Debug, Default)]
pub struct SweepSettings<'a> {
    /// The values of `--set`.
    pub set: &'a [(String, Value)],
    /// The values of `--vary`.
    pub vary: &'a [Vary],
    /// The series options, if rows contain series.
    pub series: Option<SeriesOptions>,
    /// The study, if the sweep runs one.
    pub study: Option<&'a Study>,
}

/// The header of a plan's results.
#[must_use]
pub fn header_of(plan: &SweepPlan, build: &Build, made: &SweepSettings<'_>) -> Header {
    let points = grid_points(made.set, made.vary).unwrap_or_default();
    let mut scenarios: BTreeMap<&str, Vec<&Unit>> = BTreeMap::new();
    for unit in &plan.units {
        scenarios.entry(&unit.scenario.name).or_default().push(unit);
    }
    let scenarios = scenarios.values().map(|units| scenario_entry(units, &points));
    let vary: Vec<Value> = made.vary.iter().map(|vary| json!([vary.path, vary.values])).collect();
    let mut header = json!({
        "format_version": RESULTS_VERSION,
        "build": plain(build),
        "scenarios": scenarios.collect::<Vec<Value>>(),
        "seeds": plan.seeds.to_json(),
        "grid": { "set": plain(made.set), "vary": vary },
    });
    // Unused options are omitted, so they do not change the header.
    if let Some(series) = made.series {
        header["series"] = json!({ "bin_ns": series.bin_ns });
    }
    if let Some(study) = made.study {
        header["study"] = plain(study);
    }
    Header(canonical::sorted(&header))
}

/// The header's entry for the units of one scenario. `points` is the grid of the sweep.
fn scenario_entry(units: &[&Unit], points: &[Point]) -> Value {
    let mut points_by_protocol: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for unit in units {
        let index = points.iter().position(|point| *point == unit.point);
        points_by_protocol.entry(&unit.protocol).or_default().extend(index);
    }
    let first = units[0];
    let hash = canonical::hash_value(&first.scenario.given.identify(&first.json));
    let mut entry = json!({
        "name": first.scenario.name,
        "hash": canonical::hex(hash),
        "protocols": points_by_protocol.keys().collect::<Vec<_>>(),
        "criteria": plain(&*first.criteria),
    });
    // If the grid varies the protocol, each protocol runs only at some of the points.
    if units.len() < points_by_protocol.len() * points.len() {
        entry["points"] = json!(points_by_protocol);
    }
    entry
}

fn plain<T: Serialize + ?Sized>(data: &T) -> Value {
    // This cannot fail, because all map keys of these types are valid in JSON.
    serde_json::to_value(data).unwrap_or(Value::Null)
}

impl Header {
    /// The header's line.
    #[must_use]
    pub fn line(&self) -> String {
        canonical::line(&self.0)
    }

    /// Adds the milestones and message kinds that each protocol should reach.
    pub(super) fn with_reachable(&self, units: &[UnitInfo]) -> Header {
        let mut header = self.0.clone();
        for unit in units {
            if let Some(reachable) = unit.reachable.as_deref() {
                header["reachable"][&unit.protocol] = plain(reachable);
            }
        }
        Header(header)
    }

    /// The study that the rows were made for.
    #[must_use]
    pub fn study(&self) -> Option<Study> {
        Study::from_json(self.0.get("study")?).ok()
    }

    /// The units, in row order. `None` if the header is incomplete.
    #[must_use]
    pub fn unit_infos(&self) -> Option<Vec<UnitInfo>> {
        let grid = self.0.get("grid")?;
        let set: Vec<(String, Value)> = serde_json::from_value(grid.get("set")?.clone()).ok()?;
        let vary: Vec<Vary> = serde_json::from_value(grid.get("vary")?.clone()).ok()?;
        let points = grid_points(&set, &vary).ok()?;
        let mut units = Vec::new();
        for scenario in self.0.get("scenarios")?.as_array()? {
            let name = scenario.get("name")?.as_str()?;
            let criteria = serde_json::from_value(scenario.get("criteria")?.clone()).ok()?;
            let criteria: Arc<Criteria> = Arc::new(criteria);
            for protocol in scenario.get("protocols")?.as_array()? {
                let protocol = protocol.as_str()?.to_owned();
                let reachable = match self.0["reachable"].get(&protocol) {
                    Some(names) => Some(Arc::new(serde_json::from_value(names.clone()).ok()?)),
                    None => None,
                };
                let own_points: Vec<&Point> = match scenario["points"][&protocol].as_array() {
                    None => points.iter().collect(),
                    Some(indices) => {
                        let point = |index: &Value| points.get(index.as_u64()? as usize);
                        indices.iter().map(point).collect::<Option<_>>()?
                    }
                };
                units.extend(own_points.into_iter().map(|point| UnitInfo {
                    scenario: name.to_owned(),
                    protocol: protocol.clone(),
                    point: point.clone(),
                    criteria: Arc::clone(&criteria),
                    reachable: reachable.clone(),
                }));
            }
        }
        Some(units)
    }

    /// The seeds of the sweep.
    #[must_use]
    pub fn seeds(&self) -> Option<Seeds> {
        Seeds::from_json(self.0.get("seeds")?)
    }

    /// Describes the first difference from another header, if any.
    #[must_use]
    pub fn difference(&self, other: &Header) -> Option<&'static str> {
        let parts = [
            ("format_version", "another version of the results"),
            ("build", "another build of the program"),
            ("scenarios", "other scenarios, or the scenario files have changed since"),
            ("reachable", "other milestones or message kinds"),
            ("seeds", "other seeds"),
            ("grid", "other values of --set or --vary"),
            ("series", "another --series or --bin"),
            ("study", "another study file"),
            ("strategy", "--strategy, which no longer exists"),
        ];
        let differs = |name: &str| self.0.get(name) != other.0.get(name);
        parts.into_iter().find(|(name, _)| differs(name)).map(|(_, words)| words)
    }
}

impl Row {
    /// The row's line.
    #[must_use]
    pub fn line(&self) -> String {
        let mut value = plain(&self.record);
        value["point"] = plain(&self.point);
        value["signature"] = plain(&self.signature);
        canonical::line(&value)
    }

    fn parse(mut value: Value) -> Result<Row, String> {
        let fields = value.as_object_mut().ok_or("a row must be a JSON object")?;
        let point = fields.remove("point").ok_or("missing field `point`")?;
        let signature = fields.remove("signature").ok_or("missing field `signature`")?;
        let point = serde_json::from_value(point).map_err(|error| format!("point: {error}"))?;
        let signature =
            serde_json::from_value(signature).map_err(|error| format!("signature: {error}"))?;
        let record = seedbed_interface::decode(&value).map_err(|error| error.to_string())?;
        Ok(Row { record, point, signature })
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
    let mut reader = BufReader::new(open_regular(path).map_err(StoreError::io(path))?);
    let mut line = Vec::new();
    reader.read_until(b'\n', &mut line).map_err(StoreError::io(path))?;
    let header: Option<Value> = serde_json::from_slice(&line).ok();
    let header = header
        .filter(Value::is_object)
        .ok_or_else(|| damaged(1, "expected the header of a results.jsonl".into()))?;
    if header.get("format_version").and_then(Value::as_u64) != Some(u64::from(RESULTS_VERSION)) {
        let problem = format!("expected results of format_version {RESULTS_VERSION}");
        return Err(damaged(1, problem));
    }
    for number in 2.. {
        line.clear();
        reader.read_until(b'\n', &mut line).map_err(StoreError::io(path))?;
        // A killed process may leave an incomplete last line. That run is repeated.
        if !line.ends_with(b"\n") {
            break;
        }
        let row = match serde_json::from_slice(&line) {
            Ok(value) => Row::parse(value),
            // A full disk or a power failure can tear any row. Those runs are repeated too.
            Err(_) if path.ends_with(PART) => continue,
            Err(error) => Err(error.to_string()),
        };
        row.and_then(&mut take).map_err(|problem| damaged(number, problem))?;
    }
    Ok(Header(header))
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
/// Fails if another sweep is using the folder, or on an I/O error.
pub fn discard_results(folder: &Path) -> Result<(), StoreError> {
    let _claim = lock_folder(folder)?;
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
    let mut stale: Vec<PathBuf> = Vec::new();
    for entry in fs::read_dir(folder.join("failures")).into_iter().flatten().flatten() {
        let path = entry.path();
        let Ok(failure) = Failure::read(&path) else { continue };
        let scenario = failure.scenario["name"].as_str().unwrap_or_default().to_owned();
        if failing.contains(&(scenario, failure.seed)) {
            stale.extend([path.with_extension("html"), path]);
        }
    }
    stale.extend(["summary.json", RESULTS, PART].map(|name| folder.join(name)));
    for path in stale.iter().filter(|path| path.exists()) {
        fs::remove_file(path).map_err(StoreError::io(path))?;
    }
    Ok(())
}

/// Locks a folder against other sweeps. Dropping the returned file releases the lock. Returns
/// `None` if the platform or the file system cannot lock folders.
pub(super) fn lock_folder(folder: &Path) -> Result<Option<File>, StoreError> {
    fs::create_dir_all(folder).map_err(StoreError::io(folder))?;
    let Ok(file) = File::open(folder) else { return Ok(None) };
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Err(StoreError::Refused(format!(
            "another sweep is writing to `{}`: choose another folder, or wait for it",
            folder.display()
        ))),
        Err(TryLockError::Error(_)) => Ok(None),
    }
}

/// The results of a sweep that is running.
#[derive(Debug)]
pub(super) struct PartStore {
    folder: PathBuf,
    file: File,
    length: u64,
    /// The new lock, if the folder was deleted and recreated during the sweep.
    lock: Option<File>,
    /// The unit, seed, offset and length of each row.
    places: Vec<(usize, u64, u64, usize)>,
}

impl PartStore {
    /// Starts a part file with the rows of `files`. Calls `take` for each row, and drops the row as
    /// a duplicate if the call returns false.
    pub(super) fn gather(
        folder: &Path,
        header: &Header,
        locator: &Locator<'_>,
        files: impl Iterator<Item = PathBuf>,
        mut take: impl FnMut(Job, &Row) -> bool,
    ) -> Result<PartStore, StoreError> {
        let file = create_part(folder)?;
        let mut store = PartStore {
            folder: folder.to_owned(),
            file,
            length: 0,
            lock: None,
            places: Vec::new(),
        };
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
        let path = self.folder.join(PART);
        fs::rename(self.folder.join(format!("{PART}.new")), &path).map_err(StoreError::io(&path))
    }

    /// Recreates the part file if it was deleted. The rows are still readable through the open
    /// handle.
    pub(super) fn restore(&mut self) -> Result<(), StoreError> {
        let path = self.folder.join(PART);
        if path.exists() {
            return Ok(());
        }
        if !self.folder.exists() {
            self.lock = lock_folder(&self.folder)?;
        }
        let mut file = create_part(&self.folder)?;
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
        self.places.push((job.unit, job.seed, start, line.len() + 1));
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
        self.places.sort();
        let new = self.folder.join(format!("{RESULTS}.new"));
        let path = self.folder.join(RESULTS);
        self.copy_sorted(&new, header).map_err(StoreError::io(&new))?;
        fs::rename(&new, &path).map_err(StoreError::io(&path))?;
        let part = self.folder.join(PART);
        fs::remove_file(&part).map_err(StoreError::io(&part))
    }

    fn copy_sorted(&mut self, new: &Path, header: &Header) -> io::Result<()> {
        let mut output = BufWriter::new(File::create(new)?);
        writeln!(output, "{}", header.line())?;
        let mut row = Vec::new();
        for (_, _, start, length) in &self.places {
            row.resize(*length, 0);
            self.file.seek(SeekFrom::Start(*start))?;
            self.file.read_exact(&mut row)?;
            output.write_all(&row)?;
        }
        output.into_inner().map_err(io::IntoInnerError::into_error)?.sync_all()
    }
}

/// Creates a part file under its temporary name.
fn create_part(folder: &Path) -> Result<File, StoreError> {
    fs::create_dir_all(folder).map_err(StoreError::io(folder))?;
    let path = folder.join(format!("{PART}.new"));
    let file = OpenOptions::new().read(true).write(true).create(true).truncate(true).open(&path);
    file.map_err(StoreError::io(&path))
}

/// Reads only the header of a results file. Returns `None` if it is unreadable.
#[must_use]
pub fn peek_header(path: &Path) -> Option<Header> {
    let mut line = String::new();
    BufReader::new(open_regular(path).ok()?).read_line(&mut line).ok()?;
    Some(Header(serde_json::from_str(&line).ok()?))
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
            let point = canonical::line(&plain(&unit.point));
            ((unit.scenario.as_str(), unit.protocol.as_str(), point), index)
        });
        let count = if let Seeds::Random { count, .. } = seeds { *count } else { 0 };
        let positions = (0..count.min(RANDOM_MAX))
            .filter_map(|place| Some((seeds.at(0, count, place)?, place)));
        Locator { units, seeds, indices: indices.collect(), positions: positions.collect() }
    }

    pub(super) fn find(&self, row: &Row) -> Option<Job> {
        let point = canonical::line(&plain(&row.point));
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
