//! Prints what the record of a campaign says, for `sweep` and `merge`.

use std::time::Duration;

use seedbed_scenarios::failure::Failure;
use seedbed_scenarios::harness::campaign::{
    CampaignRecord, CampaignWriter, EntryStatus, RetriedEntry,
};
use seedbed_scenarios::sweep::{TimeLimit, UnitInfo};

use crate::junit::{TestResult, TestStatus};
use crate::progress::Reporter;
use crate::sweep_verdict::SweepProblems;
use crate::text::{indented, replay_command, shell_path};
use crate::{CommandError, Console, Exit, Testbed};

/// The record, as one command uses it.
pub struct Campaign<'a> {
    record: CampaignRecord<'a>,
    /// Present with `--campaign`.
    writer: Option<CampaignWriter<'a>>,
    console: &'a Console,
}

impl<'a> Campaign<'a> {
    /// Without a `name`, the command only reads the record.
    pub fn new(
        name: Option<&str>,
        testbed: &'a Testbed,
        console: &'a Console,
        jobs: usize,
        patience: Duration,
    ) -> Self {
        let record = CampaignRecord { testbed, test: None, jobs, patience };
        Campaign { record, writer: name.map(|_| CampaignWriter::new(record)), console }
    }

    /// Tries each entry, and prints its state. Returns a JUnit result for each.
    pub fn retry_entries(
        &self,
        units: &[UnitInfo],
        limit: TimeLimit<'_>,
        problems: &mut SweepProblems,
    ) -> Result<Vec<TestResult>, CommandError> {
        let is_known = |protocol: &str, signature: &str| {
            units.iter().any(|unit| unit.protocol == protocol && unit.criteria.is_known(signature))
        };
        let mut tests = Vec::new();
        let watch = Reporter::without_bar(self.console);
        for entry in self.record.retry_entries(limit, &watch)? {
            let entry = match entry {
                Ok(entry) => entry,
                Err(error) => {
                    tests.push(TestResult::new("record", TestStatus::Unknown, error.to_text()));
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
                TestStatus::Unknown
            } else if matches!(entry.status, EntryStatus::NotTried(_)) {
                TestStatus::NotJudged
            } else {
                TestStatus::AsExpected
            };
            // A report shows only the first line of a finding at once.
            let finding = entry.to_string().replace("\n  ", "; ");
            let mut test = TestResult::new(&entry.path.to_string_lossy(), status, finding);
            test.replay = self.command_for(&entry);
            if status == TestStatus::Violated {
                self.console.print_stderr(&indented(&test.replay, 2));
            }
            tests.push(test);
        }
        Ok(tests)
    }

    /// The command that shows an entry's failure. For a scenario, that needs the seed.
    fn command_for(&self, entry: &RetriedEntry) -> String {
        match (&entry.failure, &entry.status) {
            (Some(_), _) => replay_command(self.console, &entry.path),
            (None, EntryStatus::Ongoing(run)) => {
                let Console { program, permissions, .. } = self.console;
                format!(
                    "{program} run {} --seed {}{permissions}",
                    shell_path(&entry.path),
                    run.seed
                )
            }
            (None, _) => String::new(),
        }
    }

    /// Adds the failures of the sweep to the record, and names the new entries.
    pub fn add(&self, failures: Vec<&Failure>, problems: &mut SweepProblems) {
        let mut print = |line| self.console.print_stderr(&format!("{line}\n"));
        self.write(problems, |writer| writer.add_all(failures, &mut print));
    }

    /// Shrinks the entries that need it. That takes time, so the sweep's results come first.
    pub fn shrink(&self, limit: TimeLimit<'_>, problems: &mut SweepProblems) {
        self.write(problems, |writer| writer.shrink_all(limit));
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
