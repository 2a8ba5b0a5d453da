//! Finding scenario and study files.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use seedbed_scenarios::format::FileKind;
use seedbed_scenarios::sweep::holds_results;

use crate::{Console, Exit, Halt};

/// The files that paths name.
#[derive(Debug, Default)]
pub struct Files {
    /// Scenarios, and files that cannot be read as JSON.
    pub scenarios: Vec<PathBuf>,
    /// Studies.
    pub studies: Vec<PathBuf>,
    /// JSON files in folders that are neither.
    pub skipped: Vec<PathBuf>,
}

impl Files {
    /// Says which files are skipped.
    pub fn report_skipped(&self, console: &Console) {
        let [first, others @ ..] = &self.skipped[..] else { return };
        let more =
            if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
        console.complain(&format!("skipped, not a scenario: {}{more}\n", first.display()));
    }
}

/// Refuses a folder, or a file that belongs to another command.
pub fn expect_kind(path: &Path, wanted: FileKind) -> Result<(), Halt> {
    let kind = if holds_results(path) { Some(FileKind::Results) } else { FileKind::of_file(path) };
    let problem = match kind {
        _ if kind == Some(wanted) => return Ok(()),
        Some(FileKind::Scenario) => "this is a scenario: `run`, `sweep` and `check` take it",
        Some(FileKind::Study) => "this is a study: `sweep` takes it",
        Some(FileKind::Failure) => {
            "this is a failure file: `replay`, `explain` and `shrink` take it"
        }
        Some(FileKind::Results) => {
            "these are results: `report` and `compare` take them; failure files are in `failures/`"
        }
        Some(FileKind::History) => "this is a history: `judge` takes it",
        None if path.is_dir() && wanted == FileKind::Scenario => {
            "this is a folder: `sweep` runs the scenarios in it"
        }
        Some(FileKind::Other) | None => return Ok(()),
    };
    Err(Halt::bad_file(path, problem))
}

/// The scenario and study files that paths name, in order, each once; there is at least one. A
/// folder stands for the files that [`json_files`] finds in it.
pub fn find_files(paths: &[PathBuf]) -> Result<Files, Halt> {
    let mut found = Vec::new();
    for path in paths {
        if path.is_dir() {
            found.extend(json_files(path).map_err(Halt::disk(path))?);
        } else {
            found.push(path.clone());
        }
    }
    let mut seen = BTreeSet::new();
    found.retain(|path| seen.insert(fs::canonicalize(path).unwrap_or_else(|_| path.clone())));
    let mut files = Files::default();
    for path in found {
        match FileKind::of_file(&path) {
            Some(FileKind::Study) => files.studies.push(path),
            Some(FileKind::Scenario) | None => files.scenarios.push(path),
            Some(_) if paths.contains(&path) => {
                expect_kind(&path, FileKind::Scenario)?;
                files.scenarios.push(path);
            }
            Some(_) => files.skipped.push(path),
        }
    }
    if files.scenarios.is_empty() && files.studies.is_empty() {
        let names: Vec<String> = paths.iter().map(|path| path.display().to_string()).collect();
        let message = format!("no scenario files in {}", names.join(", "));
        return Err(Halt::new(Exit::NothingRan, message));
    }
    Ok(files)
}

/// Every `*.json` below a folder, in order, except hidden files, schemas (`*.schema.json`) and
/// files that others extend (`*.base.json`).
pub fn json_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    walk(folder, &mut BTreeSet::new())
}

/// Visits each folder once, however many links lead to it.
fn walk(folder: &Path, visited: &mut BTreeSet<PathBuf>) -> io::Result<Vec<PathBuf>> {
    if !visited.insert(fs::canonicalize(folder)?) {
        return Ok(Vec::new());
    }
    let entries = fs::read_dir(folder)?.map(|entry| Ok(entry?.path()));
    let mut paths = entries.collect::<io::Result<Vec<PathBuf>>>()?;
    paths.sort();
    let mut found = Vec::new();
    for path in paths {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_other = [".schema.json", ".base.json"].iter().any(|ending| name.ends_with(ending));
        if name.starts_with('.') {
            continue;
        } else if path.is_dir() {
            found.extend(walk(&path, visited)?);
        } else if name.ends_with(".json") && !is_other {
            found.push(path);
        }
    }
    Ok(found)
}
