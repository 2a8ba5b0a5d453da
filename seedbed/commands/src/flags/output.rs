//! The flags that decide what a command writes, and where.
//!
//! A command *claims* each place that the user named before it starts its work. A refusal then
//! loses neither the old results nor new ones.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};
use seedbed_scenarios::OutputFolder;
use seedbed_scenarios::format::Nanos;
use seedbed_scenarios::run::SeriesOptions;

use super::{DESTINATIONS, OUTPUT};
use crate::junit::is_report;
use crate::{CommandError, Console, Format};

/// A sweep would replace these entries of a folder, or mix its results with them.
const RESULT_NAMES: [&str; 8] = [
    "seeds",
    "failures",
    "index.html",
    "marks.json",
    "results.jsonl",
    "results.part.jsonl",
    "run.json",
    "summary.json",
];

/// The flags `--trace` and `--calls`.
#[derive(Debug, Args)]
pub struct TraceFlags {
    /// Writes every event to this file, as JSON Lines.
    #[arg(id = "trace", long, value_name = "FILE", group = DESTINATIONS, help_heading = OUTPUT)]
    pub file: Option<PathBuf>,
    /// Adds the system calls of external programs to the trace.
    #[arg(long, requires = "trace", help_heading = OUTPUT)]
    pub calls: bool,
}

/// The flags `--out` and `--overwrite`.
#[derive(Clone, Debug, Default, Args)]
#[command(group(ArgGroup::new(DESTINATIONS).multiple(true)))]
pub struct OutputFlags {
    /// Saves the results.
    #[arg(short, long, value_name = "PATH", group = DESTINATIONS, help_heading = OUTPUT)]
    pub out: Option<PathBuf>,
    /// Replaces earlier results. Without this flag, the command refuses to overwrite them.
    #[arg(long, requires = DESTINATIONS, help_heading = OUTPUT)]
    pub overwrite: bool,
}

impl OutputFlags {
    /// Checks that the command may write these files. An empty file, a pipe or a device has no
    /// results to lose.
    pub fn claim_files<'a>(
        &self,
        files: impl IntoIterator<Item = &'a PathBuf>,
    ) -> Result<(), CommandError> {
        let mut claimed = BTreeSet::new();
        for file in files {
            let has_content = fs::metadata(file).is_ok_and(|old| old.is_file() && old.len() > 0);
            if file.is_dir() {
                return Err(refusal(file, "is a folder: name a file"));
            }
            if !claimed.insert(absolute(file)) || self.is_written_to_folder(file) {
                return Err(refusal(file, "is named for two outputs: give each its own file"));
            }
            if has_content && !self.overwrite {
                return Err(refusal(file, "already exists: name another file, or add --overwrite"));
            }
        }
        Ok(())
    }

    /// Like [`OutputFlags::claim_files`], but a resumed sweep may complete its earlier report.
    pub fn claim_resumed_report(&self, junit: &JunitFlag) -> Result<(), CommandError> {
        if junit.file.as_deref().is_some_and(is_report) {
            return Ok(());
        }
        self.claim_files(&junit.file)
    }

    /// Whether `file` has the place of a result in the folder `--out`.
    fn is_written_to_folder(&self, file: &Path) -> bool {
        let Some(folder) = &self.out else { return false };
        RESULT_NAMES.iter().any(|name| absolute(&folder.join(name)) == absolute(file))
    }

    /// Checks that the command may write files with any names to this folder.
    pub fn claim_folder(&self, folder: &Path) -> Result<(), CommandError> {
        self.claim_entries(folder, |_| true)
    }

    /// Checks that a new sweep may write to this folder. Unrelated files, such as the log of a CI
    /// job, may be there. A study names its own picture, so every picture counts as a result.
    pub fn claim_sweep_folder(&self, folder: &Path) -> Result<(), CommandError> {
        self.claim_entries(folder, |name| RESULT_NAMES.contains(&name) || name.ends_with(".svg"))
    }

    fn claim_entries(
        &self,
        folder: &Path,
        is_at_risk: fn(&str) -> bool,
    ) -> Result<(), CommandError> {
        if folder.is_file() {
            return Err(refusal(folder, "is a file: name a folder"));
        }
        let entries = fs::read_dir(folder).into_iter().flatten().flatten();
        let names = entries.map(|entry| entry.file_name().to_string_lossy().into_owned());
        match names.filter(|name| is_at_risk(name)).min() {
            Some(name) if !self.overwrite => Err(refusal(
                folder,
                &format!("already has `{name}`: name another folder, or add --overwrite"),
            )),
            _ => Ok(()),
        }
    }

    /// Locks the folder `--out`.
    pub fn lock_folder(&self) -> Result<Option<OutputFolder>, CommandError> {
        match &self.out {
            Some(path) if path.is_file() => Err(refusal(path, "is a file: name a folder")),
            Some(path) => Ok(Some(OutputFolder::typed(path).lock()?)),
            None => Ok(None),
        }
    }
}

/// One spelling of a path that need not exist.
fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
}

fn refusal(path: &Path, problem: &str) -> CommandError {
    CommandError::usage(format!("`{}` {problem}", path.display()))
}

/// The flag `--junit`, for every command that gives many verdicts.
#[derive(Clone, Debug, Default, Args)]
pub struct JunitFlag {
    /// Also writes the verdicts to this file as JUnit XML, for a CI service.
    #[arg(id = "junit", long, value_name = "FILE", group = DESTINATIONS, help_heading = OUTPUT)]
    pub file: Option<PathBuf>,
}

/// The flags `--series` and `--bin-width`.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct SeriesFlags {
    /// Records how messages, operations, latencies and faults change during every run, and when
    /// each host reached each milestone. By default, `sweep --out` records this for up to 20 seeds.
    #[arg(id = "series", long, help_heading = OUTPUT)]
    pub is_requested: bool,
    /// The bin width for --series, such as `100ms`. By default, a run is divided into at most 200
    /// bins.
    #[arg(long, value_name = "TIME", value_parser = read_bin_width, requires = "series")]
    #[arg(help_heading = OUTPUT)]
    pub bin_width: Option<Nanos>,
}

impl SeriesFlags {
    /// The options for the runner, if series are requested.
    pub fn options(self) -> Option<SeriesOptions> {
        let bin_ns = self.bin_width.map(|width| width.0);
        self.is_requested.then_some(SeriesOptions { bin_ns })
    }
}

fn read_bin_width(text: &str) -> Result<Nanos, String> {
    match Nanos::parse(text) {
        Ok(Nanos(0)) => Err("the bin width must be greater than 0, for example `100ms`".to_owned()),
        Ok(width) => Ok(width),
        Err(error) => Err(error.to_string()),
    }
}

/// The flag `--verbose`.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct VerboseFlag {
    /// Prints more details.
    #[arg(id = "verbose", short, long, help_heading = OUTPUT)]
    pub is_set: bool,
}

impl VerboseFlag {
    /// Rejects the flag if it would have no effect.
    pub fn check(self, console: &Console) -> Result<(), CommandError> {
        if self.is_set && console.format == Format::Json {
            return Err(CommandError::usage("-v changes only text: omit -v or --format json"));
        }
        Ok(())
    }
}
