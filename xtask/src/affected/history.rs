//! Remembers how long each step took on this machine, and with which inputs it passed.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::{fmt, fs};

use anyhow::Result;
use serde::{Deserialize, Serialize};
use tempfile::NamedTempFile;

use crate::clock::{Stopwatch, format_seconds};
use crate::results::read_json;
use crate::steps::table::Row;

const FILE: &str = "steps.json";

/// A hash of the names and contents of files.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Fingerprint(u64);

impl Fingerprint {
    pub fn of(root: &Path, files: &[&PathBuf]) -> Fingerprint {
        let mut hasher = DefaultHasher::new();
        for file in files {
            // Git lists a deleted file until the deletion is staged.
            if let Ok(content) = fs::read(root.join(file)) {
                file.hash(&mut hasher);
                content.hash(&mut hasher);
            }
        }
        Fingerprint(hasher.finish())
    }
}

#[derive(Default, Serialize, Deserialize)]
struct StepRecord {
    /// The duration of the last passing run, including its builds.
    seconds: Option<u64>,
    /// The inputs at the start of the last run, if that run passed.
    passed_with: Option<Fingerprint>,
}

pub struct History {
    pub folder: PathBuf,
}

impl History {
    pub fn of_clone() -> History {
        History { folder: crate::root().join("target") }
    }

    /// A missing or damaged file counts as empty, so all steps run again.
    fn read(&self) -> BTreeMap<String, StepRecord> {
        read_json(&self.folder.join(FILE)).unwrap_or_default()
    }

    fn update(&self, command: &str, change: impl FnOnce(&mut StepRecord)) -> Result<()> {
        let mut records = self.read();
        change(records.entry(command.to_owned()).or_default());
        fs::create_dir_all(&self.folder)?;
        let file = NamedTempFile::new_in(&self.folder)?;
        fs::write(&file, serde_json::to_vec_pretty(&records)?)?;
        file.persist(self.folder.join(FILE))?;
        Ok(())
    }

    pub fn has_passed(&self, command: &str, inputs: Fingerprint) -> bool {
        self.read().get(command).is_some_and(|record| record.passed_with == Some(inputs))
    }

    /// Runs a step. A failure or an interruption cancels its earlier pass.
    pub fn record(
        &self,
        command: &str,
        inputs: Option<Fingerprint>,
        run: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        self.update(command, |record| record.passed_with = None)?;
        let stopwatch = Stopwatch::start();
        run()?;
        self.update(command, |record| {
            record.seconds = Some(stopwatch.seconds());
            record.passed_with = inputs;
        })
    }

    pub fn duration_of(&self, row: &Row) -> StepDuration {
        let measured = self.read().get(&row.command).and_then(|record| record.seconds);
        StepDuration {
            seconds: measured.unwrap_or(row.minutes * 60),
            is_measured: measured.is_some(),
        }
    }
}

pub struct StepDuration {
    pub seconds: u64,
    pub is_measured: bool,
}

impl fmt::Display for StepDuration {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let source = if self.is_measured { "last run" } else { "estimate" };
        write!(formatter, "{:>7} ({source})", format_seconds(self.seconds))
    }
}
