//! After the set-up, executes the simulation until its end, a violation or a limit.
//!
//! `driver.rs` has the main loop. It knows the properties of a run only through the trait in
//! `property.rs`. Those that wait for progress share the two stages in `progress/`.

mod calls;
mod driver;
mod ending;
pub(super) mod progress;
mod property;

use seedbed_sim::VecMap;

pub(super) use self::driver::Driver;
use self::progress::RecoveryProgress;
pub(super) use self::property::{Alarm, Claim, Finding, Judgement, Property, Scope};
use crate::faults::FaultInjector;
use crate::measure::MeasuredRun;
use crate::outcome::{RunEnd, Warning};
use crate::request::RunRequest;
use crate::steps::StepRunner;
use crate::world::World;

/// A simulation after its last event.
pub(super) struct FinishedRun<'a> {
    pub(super) request: RunRequest<'a>,
    pub(super) world: World,
    pub(super) injector: FaultInjector,
    pub(super) steps: StepRunner,
    /// Invariant: after [`RunEnd::Violation`], the kernel or `misses` has one.
    pub(super) end: RunEnd,
    /// The measures that the script or the search has counted.
    pub(super) counted: Vec<(&'static str, u64)>,
    /// The deadlines and expectations that the run has missed, in order.
    pub(super) misses: Vec<Finding>,
    /// The report of the search.
    pub(super) searched: Vec<String>,
    pub(super) progress: RecoveryProgress,
    pub(super) warnings: VecMap<Warning, String>,
}

impl FinishedRun<'_> {
    pub(super) fn for_measures(&self) -> MeasuredRun<'_> {
        MeasuredRun {
            scenario: self.request.scenario,
            world: &self.world,
            injector: &self.injector,
            end: &self.end,
            has_stalled: self.progress.stall.is_some(),
            clients_finished_after: self.progress.clients_finished_after,
            counted: &self.counted,
        }
    }

    /// `judgement` if the run has reached its end. Otherwise the property is skipped.
    pub(super) fn if_complete(&self, judgement: Judgement) -> Judgement {
        if self.end == RunEnd::End { judgement } else { Judgement::skipped(ENDED_EARLY) }
    }

    /// Whether the history and the measures can be judged. In a history that stops abruptly,
    /// checkers and bounds could report false violations.
    pub(super) fn has_whole_history(&self) -> bool {
        let is_cut_off = matches!(self.end, RunEnd::Limit(_) | RunEnd::CutOff(_));
        !is_cut_off && (!self.has_failed_while_running() || self.request.options.keep_going)
    }

    pub(super) fn has_failed_while_running(&self) -> bool {
        !self.world.violations().is_empty() || self.misses.iter().any(Finding::is_violation)
    }
}

/// The reason why a run that is not complete skips a property.
pub(super) const ENDED_EARLY: &str = "the run ended early";
