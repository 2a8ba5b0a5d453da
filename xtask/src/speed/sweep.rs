//! A sweep whose cost is measured.

use std::path::Path;

use anyhow::{Context, Result};
use xshell::cmd;

use crate::results::{Exit, RunRecord, capture, read_records};
use crate::usage::{Usage, measure};

#[derive(Clone, Copy)]
pub struct MeasuredSweep<'a> {
    pub program: &'a Path,
    pub scenario: &'a Path,
    pub seeds: u64,
    pub jobs: usize,
    pub options: &'a [&'a str],
}

/// The simulated work of a sweep. Two commits are comparable only if it is about equal.
#[derive(Clone, Copy, Default)]
pub struct SimulatedWork {
    pub events: u64,
    pub virtual_seconds: f64,
}

impl SimulatedWork {
    fn of(records: &[RunRecord]) -> SimulatedWork {
        let mut work = SimulatedWork::default();
        for record in records {
            work.events += record.events;
            work.virtual_seconds += record.virtual_time_ns as f64 / 1e9;
        }
        work
    }
}

/// The instructions of some seeds, without those for the start and the page of the sweep.
#[derive(Clone, Copy)]
pub struct InstructionCount {
    pub instructions: u64,
    pub events: u64,
}

impl<'a> MeasuredSweep<'a> {
    pub fn new(program: &'a Path, scenario: &'a Path, seeds: u64) -> Self {
        MeasuredSweep { program, scenario, seeds, jobs: 1, options: &[] }
    }

    fn words(&self, out: &Path) -> Vec<String> {
        let [program, scenario, out] =
            [self.program, self.scenario, out].map(|path| path.display().to_string());
        let mut words = vec![program, "sweep".to_owned(), scenario];
        words.push(format!("--seeds={}", self.seeds));
        words.push(format!("--jobs={}", self.jobs));
        words.push(format!("--out={out}"));
        // A sweep with a time limit does not repeat its median and worst runs for their pages.
        words.push("--for=24h".to_owned());
        words.extend(self.options.iter().map(ToString::to_string));
        words
    }

    /// Fails unless all seeds pass.
    pub fn time(&self) -> Result<(Usage, SimulatedWork)> {
        let out = tempfile::tempdir()?;
        let words = self.words(out.path());
        let usage = measure(&crate::shell()?, &Vec::from_iter(words.iter().map(String::as_str)))?;
        Ok((usage, SimulatedWork::of(&read_records(out.path())?)))
    }

    /// Counts the instructions of `seeds` seeds, as the difference between two sweeps. The count
    /// does not depend on the load of the machine.
    pub fn count_instructions(&self) -> Result<InstructionCount> {
        // The page of a sweep with a single seed has other plots.
        const FIRST_SEEDS: u64 = 2;
        let short = MeasuredSweep { seeds: FIRST_SEEDS, ..*self }.count_all()?;
        let long = MeasuredSweep { seeds: FIRST_SEEDS + self.seeds, ..*self }.count_all()?;
        let instructions = long.instructions - short.instructions;
        Ok(InstructionCount { instructions, events: long.events - short.events })
    }

    fn count_all(&self) -> Result<InstructionCount> {
        let shell = crate::shell()?;
        let scratch = tempfile::tempdir()?;
        let (counts, out) = (scratch.path().join("counts"), scratch.path().join("out"));
        let words = self.words(&out);
        let valgrind = cmd!(
            shell,
            "valgrind --tool=cachegrind --cache-sim=no --cachegrind-out-file={counts} {words...}"
        );
        capture(valgrind.into(), Exit::Success)?;
        let text = shell.read_file(counts)?;
        let summary = text.lines().find_map(|line| line.strip_prefix("summary:"));
        let instructions = summary.context("cachegrind wrote no summary")?.trim().parse()?;
        Ok(InstructionCount {
            instructions,
            events: SimulatedWork::of(&read_records(&out)?).events,
        })
    }
}
