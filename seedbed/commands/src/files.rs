//! Finding scenario and study files.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use seedbed_scenarios::failure::Failure;
use seedbed_scenarios::format::FileKind;
use seedbed_scenarios::load::library::{ROOT, is_built_in, is_listed};
use seedbed_scenarios::sweep::{holds_results, unclaimed_path, write_failure};
use walkdir::{DirEntry, WalkDir};

use crate::{CommandError, Console, Exit, Testbed};

/// The files found at the given paths, by kind.
#[derive(Debug, Default)]
pub struct Files {
    /// Scenarios, and files that cannot be read as JSON.
    pub scenarios: Vec<PathBuf>,
    /// Studies.
    pub studies: Vec<PathBuf>,
    /// Other JSON files found in folders.
    pub skipped: Vec<PathBuf>,
    /// The files that an argument names directly, not through a folder.
    pub named: Vec<PathBuf>,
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
        Some(FileKind::Scenario) => "this is a scenario: use `run`, `sweep` or `validate`",
        Some(FileKind::Study) => "this is a study: use `sweep`",
        Some(FileKind::Failure) => {
            "this is a failure file: use `replay`, `explain`, `report` or `shrink`"
        }
        Some(FileKind::Results) => {
            "these are results: use `report` or `compare`; failure files are in `failures/`"
        }
        Some(FileKind::History) => "this is a history: use `check-history`",
        None if path.extension().is_some_and(|extension| extension == "html") => {
            "this is a page: open it in a browser, or use the .json file beside it"
        }
        None if path.is_dir() && wanted == FileKind::Scenario => {
            "this is a folder: use `sweep` to run the scenarios in it"
        }
        Some(FileKind::Other) | None => return Ok(()),
    };
    Err(CommandError::bad_file(path, problem))
}

/// Finds the scenario and study files that the arguments name, in order and without duplicates.
/// Fails if there are none.
pub fn find_files(testbed: &Testbed, arguments: &[PathBuf]) -> Result<Files, CommandError> {
    let mut files = Files::default();
    let mut found = Vec::new();
    for argument in arguments {
        let path = testbed.locate(argument)?;
        if !testbed.is_folder(&path) {
            files.named.push(path.clone());
            found.push(path);
        } else if is_built_in(&path) {
            found.extend(testbed.files.library.files_below(&path));
        } else {
            found.extend(json_files(&path).map_err(CommandError::disk(&path))?);
        }
    }
    let mut seen = BTreeSet::new();
    found.retain(|path| seen.insert(fs::canonicalize(path).unwrap_or_else(|_| path.clone())));
    for path in found {
        match testbed.kind_of(&path) {
            Some(FileKind::Study) => files.studies.push(path),
            Some(FileKind::Scenario) | None => files.scenarios.push(path),
            Some(_) if files.named.contains(&path) => {
                expect_kind(&path, FileKind::Scenario)?;
                files.scenarios.push(path);
            }
            Some(_) => files.skipped.push(path),
        }
    }
    if files.scenarios.is_empty() && files.studies.is_empty() {
        return Err(nothing_found(testbed, arguments));
    }
    Ok(files)
}

fn nothing_found(testbed: &Testbed, arguments: &[PathBuf]) -> CommandError {
    let names: Vec<String> = arguments.iter().map(|path| path.display().to_string()).collect();
    let mut message = format!("no scenario files in {}", names.join(", "));
    // A folder on disk may hide a built-in folder, as after `sweep raft --out raft`.
    let hidden = names.iter().filter_map(|name| testbed.files.library.find(name));
    for path in hidden.filter(|path| path != Path::new(ROOT)) {
        message += &format!("; for the built-in scenarios, write `{}`", path.display());
    }
    CommandError::new(Exit::NothingRan, message)
}

/// The JSON files below a folder, in order, without those that [`is_listed`] rejects. Visits each
/// folder once, however many links lead to it.
pub fn json_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut visited = BTreeSet::new();
    let is_wanted = |entry: &DirEntry| {
        let is_hidden = entry.depth() > 0 && entry.file_name().to_string_lossy().starts_with('.');
        let is_folder = entry.file_type().is_dir();
        !is_hidden && (!is_folder || visited.insert(fs::canonicalize(entry.path()).ok()))
    };
    let walk = WalkDir::new(folder).follow_links(true).sort_by_file_name();
    let mut found = Vec::new();
    for entry in walk.into_iter().filter_entry(is_wanted) {
        let path = match entry {
            Ok(entry) if entry.file_type().is_dir() => continue,
            Ok(entry) => entry.into_path(),
            Err(error) if error.loop_ancestor().is_some() => continue,
            // Keep a broken link, so that the loader reports it if it is named like a scenario.
            Err(error) => match error.path().filter(|path| path.is_symlink() && !path.is_dir()) {
                Some(link) => link.to_owned(),
                None => return Err(error.into()),
            },
        };
        if is_listed(&path) {
            found.push(path);
        }
    }
    Ok(found)
}

/// Writes a failure file to a folder, and returns its path. An error begins with the failure, so
/// that a full disk cannot hide it.
pub fn save_failure(folder: &Path, stem: &str, failure: &Failure) -> Result<PathBuf, CommandError> {
    let path = unclaimed_path(folder, stem, failure);
    let Err(error) = write_failure(&path, failure) else { return Ok(path) };
    let Failure { seed, property, message, .. } = failure;
    let text =
        format!("seed {seed} violates {property}: {message}\ncannot save that failure: {error}");
    Err(CommandError::new(Exit::Internal, text))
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
