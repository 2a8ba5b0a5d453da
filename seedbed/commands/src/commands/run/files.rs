//! The files that `run` writes.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use seedbed_scenarios::failure::Failure;
use seedbed_scenarios::format::StoredKind;
use seedbed_scenarios::run::RunOutput;
use seedbed_scenarios::sweep::unclaimed_path;
use seedbed_scenarios::util::canonical;
use seedbed_scenarios::{OutputFile, OutputFolder};

use super::RunArgs;
use crate::CommandError;
use crate::files::{failures_folder, write_file};
use crate::flags::NamedRun;
use crate::pages::has_outline;
use crate::text::shell_path;

/// The places to which the run of one protocol writes.
pub(super) struct RunFiles {
    pub(super) folder: Option<OutputFolder>,
    pub(super) trace: Option<PathBuf>,
    pub(super) history: Option<PathBuf>,
    /// Whether seedbed has added the protocol to the names that the user has typed.
    has_derived_names: bool,
}

impl RunArgs {
    /// If the scenario has several protocols, each path includes the name of the protocol.
    pub(super) fn files_of(&self, run: &NamedRun, has_several: bool) -> RunFiles {
        let protocol = &run.unit.protocol;
        let folder = self.output.out.as_ref().map(|path| match has_several {
            true => OutputFolder::typed(path).folder(protocol),
            false => OutputFolder::typed(path),
        });
        let place = |named: &Option<PathBuf>, name: &str| match named {
            Some(path) if has_several => Some(with_protocol(path, protocol)),
            Some(path) => Some(path.clone()),
            None => folder.as_ref().map(|folder| folder.join(name)),
        };
        let trace = place(&self.trace.file, "trace.jsonl");
        let history = place(&self.history, "history.jsonl");
        RunFiles { folder, trace, history, has_derived_names: has_several }
    }
}

impl RunFiles {
    /// Writes the files, and returns their paths. A folder of output files counts once.
    pub(super) fn write(&self, output: &RunOutput) -> Result<Vec<String>, CommandError> {
        let mut written = BTreeSet::new();
        if let (Some(path), Some(recording)) = (&self.trace, &output.recording) {
            self.write_anywhere(path, recording.to_json_lines().as_bytes())?;
            written.insert(path.clone());
        }
        if let (Some(path), Some(history)) = (&self.history, &output.history) {
            self.write_anywhere(path, history.as_bytes())?;
            written.insert(path.clone());
        }
        if let Some(folder) = &self.folder {
            let file = folder.file("run.json");
            let mut record = output.record.to_json();
            StoredKind::Run.stamp(&mut record);
            file.write(canonical::line(&record) + "\n")?;
            written.insert(file.to_path_buf());
            for (name, bytes) in &output.files {
                folder.file(name).write(bytes)?;
                written.insert(folder.join(name.split_inclusive('/').next().unwrap_or(name)));
            }
        }
        Ok(written.iter().map(|path| shell_path(path)).collect())
    }

    /// Writes a file that is either in the folder, or has a flag of its own.
    fn write_anywhere(&self, path: &Path, bytes: &[u8]) -> Result<(), CommandError> {
        if let Some(folder) = &self.folder
            && let Ok(name) = path.strip_prefix(&**folder)
        {
            return Ok(folder.file(name).write(bytes)?);
        }
        if self.has_derived_names {
            return Ok(OutputFile::in_typed_folder(path).write(bytes)?);
        }
        write_file(path, bytes)
    }

    /// The file for the page of a run without a violation. Removes the page of an earlier run,
    /// because its verdict is stale.
    pub(super) fn prepare_page(&self, output: &RunOutput) -> Option<OutputFile> {
        let file = self.folder.as_ref()?.file("run.html");
        for name in ["run.html", "timeline.svg", "timeline.png", "timeline.csv"] {
            let _ = file.folder().file(name).remove();
        }
        (!output.record.is_kept() && has_outline(output)).then_some(file)
    }

    /// The file for this failure. Without `--out`, another failure never replaces the file that
    /// named the run.
    pub(super) fn failure_path(&self, run: &NamedRun, failure: &Failure) -> OutputFile {
        let stem = match run.stored.as_ref().filter(|_| self.folder.is_none()) {
            Some(stored) if stored.failure.digest == failure.digest => {
                return OutputFile::in_typed_folder(&stored.path);
            }
            Some(stored) => {
                format!("{}-again", stored.path.file_stem().unwrap_or_default().display())
            }
            None => run.unit.file_stem.clone(),
        };
        unclaimed_path(&failures_folder(self.folder.as_ref()), &stem, failure)
    }
}

/// Adds the protocol to a file name: `trace.jsonl` becomes `trace-raft.jsonl`.
fn with_protocol(path: &Path, protocol: &str) -> PathBuf {
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let ending = path.extension().map(|ending| format!(".{}", ending.to_string_lossy()));
    path.with_file_name(format!("{stem}-{protocol}{}", ending.unwrap_or_default()))
}
