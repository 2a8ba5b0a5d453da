//! The committed record of the audit, and of the checks before a release.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::Result;
use serde::{Deserialize, Serialize};
use xshell::{Shell, cmd};

use crate::clock::{self, Stopwatch};
use crate::results::read_json;

pub const RECORD: &str = "xtask/audit.json";

#[derive(Default, Serialize, Deserialize)]
pub struct Record {
    /// The latest pass that has reached its end.
    pub finished_pass: Option<Pass>,
    /// The pass that the next audit resumes.
    pub open_pass: Option<Pass>,
    /// The latest run of each unit.
    pub units: BTreeMap<String, Entry>,
    /// The same for `cargo xtask before-release`.
    pub before_release: BTreeMap<String, Entry>,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Pass {
    /// Counts from 1, and selects the units.
    pub number: usize,
    /// The commit on which it began. It selects the seeds.
    pub commit: String,
    /// The wall time of its builds so far. They are shorter if an earlier build has left its files.
    pub build_minutes: f64,
    pub unit_minutes: f64,
    /// The units that have not run yet. In a finished pass, they have lacked a program.
    pub pending: Vec<String>,
}

/// One run of a check.
#[derive(Clone, Serialize, Deserialize)]
pub struct Entry {
    pub commit: String,
    /// Whether the working tree differed from that commit.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_edits: bool,
    pub result: CheckResult,
    pub minutes: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_seed: Option<u64>,
    /// In seconds since 1970.
    pub started: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CheckResult {
    Passed,
    Failed,
}

impl Record {
    pub fn read() -> Result<Record> {
        read_json(&crate::root().join(RECORD))
    }

    /// Changes the file, and returns its new content. Neither an interruption nor a second audit
    /// at the same time can lose a result.
    pub fn update(change: impl FnOnce(&mut Record)) -> Result<Record> {
        let lock = crate::shell()?.create_dir("target")?.join("audit.lock");
        Record::update_file(&crate::root().join(RECORD), &lock, change)
    }

    pub fn update_file(
        path: &Path,
        lock: &Path,
        change: impl FnOnce(&mut Record),
    ) -> Result<Record> {
        let lock = fs::File::create(lock)?;
        lock.lock()?;
        let mut record = read_json(path)?;
        change(&mut record);
        let draft = path.with_extension("new");
        fs::write(&draft, serde_json::to_string_pretty(&record)? + "\n")?;
        fs::rename(draft, path)?;
        Ok(record)
    }
}

impl Entry {
    /// Runs a check on the working tree. An error means that the check has no result.
    pub fn measure(
        first_seed: Option<u64>,
        check: impl FnOnce() -> Result<CheckResult>,
    ) -> Result<Entry> {
        let shell = crate::shell()?;
        let commit = head(&shell)?;
        let (started, stopwatch) = (clock::seconds_since_1970(), Stopwatch::start());
        let result = check()?;
        // The check itself may have rewritten a file.
        let has_edits = changed_files(&shell, &commit).is_none_or(|files| !files.is_empty());
        Ok(Entry { commit, has_edits, result, minutes: stopwatch.minutes(), first_seed, started })
    }

    pub fn has_failed(&self) -> bool {
        self.result == CheckResult::Failed
    }
}

pub fn head(shell: &Shell) -> Result<String> {
    Ok(cmd!(shell, "git rev-parse --short=8 HEAD").read()?)
}

/// `None` if the clone lacks the commit.
pub fn commits_since(shell: &Shell, commit: &str) -> Option<u64> {
    cmd!(shell, "git rev-list --count {commit}..HEAD").ignore_stderr().read().ok()?.parse().ok()
}

/// The files of the working tree that differ from a commit. `None` if the clone lacks the commit.
pub fn changed_files(shell: &Shell, commit: &str) -> Option<Vec<String>> {
    let changed = cmd!(shell, "git diff --name-only --no-renames {commit} --").ignore_stderr();
    let changed = changed.read().ok()?;
    let new = cmd!(shell, "git ls-files --others --exclude-standard").read().ok()?;
    let files = changed.lines().chain(new.lines()).filter(|file| *file != RECORD);
    Some(files.map(str::to_owned).collect())
}
