//! A campaign: sweeps with fresh seeds, and a record of the failures that they have found.
//!
//! The record is the folder `seedbed-regressions`. It has one failure file for each protocol and
//! signature, with a shrunk scenario. Users may add other failure files, and scenarios.
//!
//! ```text
//! folder.rs  lists, locks and writes the entries
//! retry.rs   every sweep tries the entries first
//! update.rs  a sweep with the name of a campaign adds its failures
//! ```

mod folder;
mod retry;
mod update;

use std::time::Duration;

use crate::failure::Failure;
use crate::format::Catalog;
use crate::load::Unit;

pub use self::retry::{EntryStatus, RetriedEntry};
pub use self::update::{CampaignWriter, unexpected_failures};
use crate::harness::Testbed;

/// The record in the working directory, as one sweep sees it.
#[derive(Clone, Copy, Debug)]
pub struct CampaignRecord<'a> {
    /// Runs the entries. It starts only the programs that the command line allows.
    pub testbed: &'a Testbed,
    /// The scenario of a test, which sees only its own entries. A command sees all.
    pub test: Option<&'a Unit>,
    /// The number of threads.
    pub jobs: usize,
    /// The real time after which a run counts as stuck.
    pub patience: Duration,
}

impl CampaignRecord<'_> {
    fn catalog(&self) -> &Catalog {
        &self.testbed.runner.catalog
    }

    fn includes(&self, failure: &Failure) -> bool {
        let swept = failure.campaign.as_ref().map(|seen| seen.shortest.scenario.as_str());
        let name = swept.unwrap_or(failure.scenario_name());
        self.test.is_none_or(|test| test.protocol == failure.protocol && test.scenario.name == name)
    }
}
