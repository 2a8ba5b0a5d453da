//! Finding scenario files.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use seedbed_reports::results::{self, ReadError, Results};
use seedbed_scenarios::format::{Errors, FileKind, Files as _, ScenarioFile, Setting};
use seedbed_scenarios::harness::OpenScenario;
pub use seedbed_scenarios::harness::files::{
    expect_kind, failures_folder, read_failure, save_failure, write_file,
};
use seedbed_scenarios::load::library::{ROOT, is_built_in, is_listed};
use walkdir::{DirEntry, WalkDir};

use crate::{CommandError, Console, Exit, Testbed};

/// A scenario file, or a file that cannot be read as JSON.
#[derive(Debug)]
pub struct FoundFile {
    /// Its path.
    pub path: PathBuf,
    /// Whether an argument names it directly, not through a folder.
    pub is_named: bool,
    /// `None` if it is unreadable.
    bytes: Option<Vec<u8>>,
}

impl FoundFile {
    /// Parses the file. See [`ScenarioFile::read`] for `planned`.
    pub fn open<'a>(
        &self,
        testbed: &'a Testbed,
        planned: &[Setting],
    ) -> Result<OpenScenario<'a>, Errors> {
        // A second attempt gives the error.
        let Some(bytes) = &self.bytes else { return testbed.open(&self.path, planned) };
        let catalog = &testbed.runner.catalog;
        let file = ScenarioFile::parse(&testbed.files, &self.path, bytes, planned, catalog)?;
        Ok(OpenScenario { testbed, file })
    }
}

/// Tells the user on stderr that these files were skipped, and why.
pub fn report_skipped(console: &Console, reason: &str, skipped: &[PathBuf]) {
    let [first, others @ ..] = skipped else { return };
    let more =
        if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    console.print_stderr(&format!("skipped, {reason}: {}{more}\n", first.display()));
}

/// Finds the scenario files that the arguments name, in order and without duplicates.
/// Fails if there are none.
pub fn find_files(
    testbed: &Testbed,
    console: &Console,
    arguments: &[PathBuf],
) -> Result<Vec<FoundFile>, CommandError> {
    let mut named = Vec::new();
    let mut found = Vec::new();
    for argument in arguments {
        let path = testbed.locate(argument)?;
        if !testbed.is_folder(&path) {
            named.push(path.clone());
            found.push(path);
        } else if is_built_in(&path) {
            found.extend(testbed.files.library.files_below(&path));
        } else {
            found.extend(json_files(&path).map_err(CommandError::disk(&path))?);
        }
    }
    let mut seen = BTreeSet::new();
    found.retain(|path| seen.insert(fs::canonicalize(path).unwrap_or_else(|_| path.clone())));
    let mut files = Vec::new();
    let mut skipped = Vec::new();
    for path in found {
        let bytes = testbed.files.read(&path).ok();
        let is_named = named.contains(&path);
        let on_disk = bytes.as_ref().filter(|_| !is_built_in(&path));
        let kind = on_disk.and_then(|bytes| FileKind::of_content(&path, bytes));
        if kind.is_some_and(|kind| kind != FileKind::Scenario) {
            if !is_named {
                skipped.push(path);
                continue;
            }
            expect_kind(&path, FileKind::Scenario)?;
        }
        files.push(FoundFile { path, is_named, bytes });
    }
    if files.is_empty() {
        return Err(nothing_found(testbed, arguments));
    }
    report_skipped(console, "not a scenario", &skipped);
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

/// Reads the results of sweeps.
pub(crate) fn read_results(paths: &[PathBuf]) -> Result<Results, CommandError> {
    results::read(paths).map_err(|error| {
        let exit = match &error {
            ReadError::Io { error, .. } => Exit::of_unreadable_file(error),
            ReadError::Twice(..) => Exit::CommandLine,
            ReadError::Damaged { .. } | ReadError::NoResults(_) | ReadError::Unfinished(_) => {
                Exit::BadFile
            }
        };
        CommandError::new(exit, error)
    })
}
