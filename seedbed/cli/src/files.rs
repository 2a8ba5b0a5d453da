//! Finding scenario and study files.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use seedbed_scenarios::format::FileKind;
use seedbed_scenarios::sweep::holds_results;

use crate::{CommandError, Console, Exit};

/// The files found at the given paths, by kind.
#[derive(Debug, Default)]
pub struct Files {
    /// Scenarios, and files that cannot be read as JSON.
    pub scenarios: Vec<PathBuf>,
    /// Studies.
    pub studies: Vec<PathBuf>,
    /// Other JSON files found in folders.
    pub skipped: Vec<PathBuf>,
}

impl Files {
    /// Reports the skipped files on stderr.
    pub fn report_skipped(&self, console: &Console) {
        let [first, others @ ..] = &self.skipped[..] else { return };
        let more =
            if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
        console.print_stderr(&format!("skipped, not a scenario: {}{more}\n", first.display()));
    }
}

/// Rejects a folder or file that is meant for another command.
pub fn expect_kind(path: &Path, wanted: FileKind) -> Result<(), CommandError> {
    let kind = if holds_results(path) { Some(FileKind::Results) } else { FileKind::of_file(path) };
    let problem = match kind {
        _ if kind == Some(wanted) => return Ok(()),
        Some(FileKind::Scenario) => "this is a scenario: use `run`, `sweep` or `check`",
        Some(FileKind::Study) => "this is a study: use `sweep`",
        Some(FileKind::Failure) => {
            "this is a failure file: use `replay`, `explain`, `report` or `shrink`"
        }
        Some(FileKind::Results) => {
            "these are results: use `report` or `compare`; failure files are in `failures/`"
        }
        Some(FileKind::History) => "this is a history: use `judge`",
        None if path.extension().is_some_and(|it| it == "html") => {
            "this is a page: open it in a browser, or use the .json file beside it"
        }
        None if path.is_dir() && wanted == FileKind::Scenario => {
            "this is a folder: use `sweep` to run the scenarios in it"
        }
        Some(FileKind::Other) | None => return Ok(()),
    };
    Err(CommandError::bad_file(path, problem))
}

/// Finds the scenario and study files at the paths, in order and without duplicates. Folders are
/// expanded with [`json_files`]. Fails if there are none.
pub fn find_files(paths: &[PathBuf]) -> Result<Files, CommandError> {
    let mut found = Vec::new();
    for path in paths {
        if path.is_dir() {
            found.extend(json_files(path).map_err(CommandError::disk(path))?);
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
        return Err(CommandError::new(Exit::NothingRan, message));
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

/// Writes a file, and creates its folder if necessary.
pub fn write_file(path: &Path, bytes: &[u8]) -> Result<(), CommandError> {
    let folder = path.parent().unwrap_or(Path::new(""));
    fs::create_dir_all(folder)
        .and_then(|()| fs::write(path, bytes))
        .map_err(CommandError::disk(path))
}

/// Writes a file whose name the user did not choose. Replaces an existing symlink instead of
/// following it, so that an untrusted folder cannot redirect the write.
pub fn replace_file(path: &Path, bytes: &[u8]) -> Result<(), CommandError> {
    if path.is_symlink() {
        fs::remove_file(path).map_err(CommandError::disk(path))?;
    }
    write_file(path, bytes)
}
