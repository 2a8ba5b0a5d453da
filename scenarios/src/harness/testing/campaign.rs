//! The part of a campaign that runs inside `cargo test`.

use std::env;
use std::path::Path;

use crate::failure::{Failure, FailureReport};
use crate::load::Unit;
use crate::output::OutputFolder;
use crate::sweep::{TimeLimit, first_seed_of, trace_failure};

use super::replay::print_note;
use super::{PATIENCE, TestWatch};
use crate::harness::campaign::{CampaignRecord, CampaignWriter, EntryStatus};
use crate::harness::files::save_failure;
use crate::harness::machine::cores;
use crate::harness::text::escape;
use crate::harness::{CommandError, Exit, Testbed};

/// The variable that has the name of a campaign, as `--campaign` does.
pub(super) const CAMPAIGN: &str = "SEEDBED_CAMPAIGN";

/// The campaign in which a test takes part.
#[derive(Clone, Copy)]
pub(super) struct TestCampaign {
    /// Without one, the test has its usual seeds, and only reads the record.
    pub(super) first_seed: Option<u64>,
}

impl TestCampaign {
    pub(super) const NONE: TestCampaign = TestCampaign { first_seed: None };

    pub(super) fn of_environment() -> TestCampaign {
        let name = env::var(CAMPAIGN).ok().filter(|name| !name.is_empty());
        TestCampaign { first_seed: name.map(|name| first_seed_of(&name)) }
    }

    /// Tries the recorded failures of a test. Describes those that fail it, with files in `folder`.
    pub(super) fn retry_recorded(
        self,
        testbed: &Testbed,
        unit: &Unit,
        folder: &OutputFolder,
        describe: &dyn Fn(&Path, &FailureReport) -> String,
    ) -> Result<String, CommandError> {
        let record = record_of(testbed, unit);
        let watch = TestWatch::default();
        let mut text = String::new();
        for entry in record.retry_entries(TimeLimit::none(), &watch)? {
            let entry = entry?;
            if self.first_seed.is_some() {
                let writer = CampaignWriter::new(record);
                writer.confirm(&entry)?;
                writer.shrink_all(TimeLimit::none())?;
            }
            if entry.exit(&|_, signature| unit.criteria.is_known(signature)) == Exit::Success {
                eprintln!("{}", escape(&entry.to_string()));
                continue;
            }
            text += &format!("{entry}\n");
            if let (Some(failure), EntryStatus::Ongoing(run) | EntryStatus::FailsDifferently(run)) =
                (&entry.failure, &entry.status)
            {
                let recorded = testbed.unit_of_failure(&entry.path, failure)?;
                let (_, report) = trace_failure(testbed, &recorded, run.seed, &testbed.build()?);
                let path =
                    save_failure(&folder.folder("recorded"), &unit.file_stem, &report.failure)?;
                text += &describe(&path, &report);
            }
        }
        Ok(text)
    }

    /// In a campaign, adds these failures to the record. An error gives only a note.
    pub(super) fn record_failures(self, testbed: &Testbed, unit: &Unit, failures: Vec<&Failure>) {
        if self.first_seed.is_none() || failures.is_empty() {
            return;
        }
        let writer = CampaignWriter::new(record_of(testbed, unit));
        let added = writer.add_all(failures, &mut |line| print_note(&line));
        if let Err(error) = added.and_then(|()| writer.shrink_all(TimeLimit::none())) {
            print_note(&format!("cannot record the failure: {}", error.to_text()));
        }
    }
}

fn record_of<'a>(testbed: &'a Testbed, unit: &'a Unit) -> CampaignRecord<'a> {
    CampaignRecord { testbed, test: Some(unit), jobs: cores(), patience: PATIENCE }
}
