//! The timing of a scenario's `actions`, and their effect on the checks.
//!
//! An action is scheduled only when its time has come. So it cannot change an earlier event, not
//! even that event's digest.

use std::time::Duration;

use seedbed_interface::{CLIENTS_FINISHED, STEADY_TRAFFIC};
use seedbed_sim::{RECOVERS, SimTime};

use super::driver::{Driver, RunEnd};
use crate::format::{Check, Since, TimedAction};

/// A run lasts at least this long after its last action.
const TIME_AFTER_ACTIONS: Duration = Duration::from_secs(5);

impl<'a> Driver<'a> {
    pub(super) fn next_action(&self) -> Option<&'a TimedAction> {
        self.scenario.actions.get(self.injector.manual.reports.len())
    }

    /// Continues a run that has ended too early for its actions. Returns whether it did.
    pub(super) fn finish_actions(&mut self) -> Result<bool, RunEnd> {
        let Some(last) = self.scenario.actions.last() else { return Ok(false) };
        let until = SimTime::from_nanos(last.at.0).saturating_add(TIME_AFTER_ACTIONS);
        let is_early = self.world.now() < until;
        if is_early {
            self.extend(until)?;
        }
        Ok(is_early)
    }

    /// Whether the actions so far may have caused a missed deadline or expectation.
    ///
    /// The scenario's own expectations assume only its own faults. But the protocol must recover
    /// after the final heal from all that it tolerates, within its liveness bound.
    pub(super) fn is_excused(&self, property: &str) -> bool {
        let allows_recovery = |check: &Check| match check {
            Check::Milestone(check) if check.name == property => {
                Some(check.after == Since::Heal && check.within.duration() >= self.liveness_bound)
            }
            _ => None,
        };
        let is_recovery = [CLIENTS_FINISHED, RECOVERS, STEADY_TRAFFIC].contains(&property)
            || self.scenario.named_checks().iter().filter_map(allows_recovery).min() == Some(true);
        let log = &self.injector.manual;
        if is_recovery {
            self.world.is_disturbed || log.beyond_contract().is_some()
        } else {
            log.has_interfered
        }
    }
}
