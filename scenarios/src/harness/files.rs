//! Reads and writes single files, with errors that say what to do.

use std::fs;
use std::path::Path;

use crate::failure::Failure;
use crate::format::{Catalog, FileKind};
use crate::output::{OutputFile, OutputFolder};
use crate::sweep::{holds_results, unclaimed_path, write_failure};

use crate::harness::{CommandError, Exit};

/// Rejects a folder or file that is meant for another command.
pub fn expect_kind(path: &Path, wanted: FileKind) -> Result<(), CommandError> {
    let kind = if holds_results(path) { Some(FileKind::Results) } else { FileKind::of_file(path) };
    let problem = match kind {
        _ if kind == Some(wanted) => return Ok(()),
        Some(FileKind::Scenario) => "this is a scenario: use `run`, `sweep` or `validate`",
        Some(FileKind::Failure) => {
            "this is a failure file: use `replay`, `explain`, `report` or `shrink`"
        }
        Some(FileKind::Results) => {
            "these are results: use `report` or `compare`; failure files are in `failures/`"
        }
        Some(FileKind::Trace) => "this is the trace of a test: use `report FILE --html PAGE`",
        Some(FileKind::History) => "this is a history: use `check-history`",
        Some(FileKind::Compose) => {
            "this is a Compose file: use `seedbed test`, which only validates it with `--dry-run`"
        }
        Some(FileKind::Yaml) => {
            "this is YAML: scenarios are JSON, and `seedbed test` takes a Compose file"
        }
        Some(FileKind::Variables) => {
            "these are variables for a Compose file: give them to `seedbed test` with `--env-file`"
        }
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

/// Reads a failure file.
pub fn read_failure(path: &Path, catalog: &Catalog) -> Result<Failure, CommandError> {
    Failure::read(path, catalog).or_else(|error| {
        expect_kind(path, FileKind::Failure)?;
        Err(CommandError::bad_file(path, error))
    })
}

/// Writes a failure file to a folder, and returns its path. An error begins with the failure, so
/// that a full disk cannot hide it.
pub fn save_failure(
    folder: &OutputFolder,
    stem: &str,
    failure: &Failure,
) -> Result<OutputFile, CommandError> {
    let path = unclaimed_path(folder, stem, failure);
    let Err(error) = write_failure(&path, failure) else { return Ok(path) };
    let Failure { seed, property, message, .. } = failure;
    let text =
        format!("seed {seed} violates {property}: {message}\ncannot save that failure: {error}");
    Err(CommandError::new(Exit::Internal, text))
}

/// Writes to a path that the user has typed in full. It may be a link, a pipe or a device. All
/// other files need an [`OutputFolder`].
pub fn write_file(path: &Path, bytes: &[u8]) -> Result<(), CommandError> {
    let folder = path.parent().unwrap_or(Path::new(""));
    fs::create_dir_all(folder)
        .and_then(|()| fs::write(path, bytes))
        .map_err(CommandError::disk(path))
}

/// The folder for failure files: in the folder for results, or else in the working directory.
pub fn failures_folder(out: Option<&OutputFolder>) -> OutputFolder {
    out.cloned().unwrap_or_default().folder("failures")
}
