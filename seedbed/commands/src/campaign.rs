//! Prints what the record of a campaign says, for `sweep` and `merge`.

use std::sync::atomic::Ordering;

use seedbed_scenarios::failure::Failure;
use seedbed_scenarios::harness::campaign::{CampaignRecord, CampaignWriter, EntryStatus};
use seedbed_scenarios::sweep::UnitInfo;

use crate::junit::{TestResult, TestStatus};
use crate::signals::STOP;
use crate::sweep_verdict::SweepProblems;
use crate::text::replay_command;
use crate::{CommandError, Console, Exit, Testbed};

/// The record, as one command uses it.
pub struct Campaign<'a> {
    record: CampaignRecord<'a>,
    /// Present with `--campaign`.
    writer: Option<CampaignWriter<'a>>,
    console: &'a Console,
}

fn is_stopped() -> bool {
    STOP.load(Ordering::Relaxed)
}

impl<'a> Campaign<'a> {
    /// Without a `name`, the command only reads the record.
    pub fn new(
        name: Option<&str>,
        testbed: &'a Testbed,
        console: &'a Console,
        jobs: usize,
    ) -> Self {
        let record = CampaignRecord { testbed, test: None, jobs };
        Campaign { record, writer: name.map(|_| CampaignWriter::new(record)), console }
    }

    /// Tries each entry, and prints its state. Returns a JUnit result for each.
    pub fn retry_entries(
        &self,
        units: &[UnitInfo],
        problems: &mut SweepProblems,
    ) -> Result<Vec<TestResult>, CommandError> {
        let is_known = |protocol: &str, signature: &str| {
            units.iter().any(|unit| unit.protocol == protocol && unit.criteria.is_known(signature))
        };
        let mut tests = Vec::new();
        let mut entries = self.record.retry_entries()?;
        while !is_stopped()
            && let Some(entry) = entries.next()
        {
            let entry = match entry {
                Ok(entry) => entry,
                Err(error) => {
                    tests.push(TestResult::new("record", TestStatus::Unproven, error.to_text()));
                    problems.add(self.console.report(error), "a recorded failure is invalid");
                    continue;
                }
            };
            self.console.print_stderr(&format!("{entry}\n"));
            self.write(problems, |writer| writer.confirm(&entry));
            let exit = entry.exit(&is_known);
            let status = if exit == Exit::Violated {
                problems.add(exit, "a recorded scenario still fails");
                TestStatus::Violated
            } else if exit != Exit::Success {
                problems.add(exit, "a recorded failure is undecided");
                TestStatus::Unproven
            } else if matches!(entry.status, EntryStatus::NotTried(_)) {
                TestStatus::NotJudged
            } else {
                TestStatus::AsExpected
            };
            let mut test =
                TestResult::new(&entry.path.to_string_lossy(), status, entry.to_string());
            test.replay = replay_command(self.console, &entry.path);
            tests.push(test);
        }
        Ok(tests)
    }

    /// Adds the failures of the sweep to the record, and names the new entries.
    pub fn add(&self, failures: Vec<&Failure>, problems: &mut SweepProblems) {
        let mut print = |line| self.console.print_stderr(&format!("{line}\n"));
        self.write(problems, |writer| writer.add_all(failures, &mut print));
    }

    /// Shrinks the entries that need it. That takes time, so the sweep's results come first.
    pub fn shrink(&self, problems: &mut SweepProblems) {
        self.write(problems, |writer| writer.shrink_all(&is_stopped));
    }

    /// An error does not discard the sweep's result.
    fn write(
        &self,
        problems: &mut SweepProblems,
        change: impl FnOnce(&CampaignWriter<'_>) -> Result<(), CommandError>,
    ) {
        if let Some(Err(error)) = self.writer.as_ref().map(change) {
            problems.add(self.console.report(error), SweepProblems::UNWRITTEN);
        }
    }
}
