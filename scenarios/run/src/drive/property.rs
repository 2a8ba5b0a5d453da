//! The interface between a run and the properties that judge it.

use seedbed_sim::control::Violation;
use seedbed_sim::{SimTime, Subject};

use super::Run;
use crate::measure::Measurements;
use crate::outcome::{Reason, RunEnd};
use crate::world::World;

/// Something that a run must satisfy. It judges the run, and reports what it has found.
///
/// One property can extend the run while the others go on watching it. So all methods take `&self`,
/// and a property keeps its state in cells. A method that returns an error ends the run.
pub(crate) trait Property {
    /// The faults are scheduled, and no event has been handled yet.
    fn on_start(&self, _run: &mut Run<'_>) {}

    /// The final heal has happened.
    fn on_heal(&self, _run: &mut Run<'_>) {}

    /// The clients have begun a round of final operations. They should be done at the time `due`.
    fn on_final_operations(&self, _run: &mut Run<'_>, _due: SimTime) {}

    /// The kernel has stopped. A fault may begin next.
    fn on_stop(&self, _run: &Run<'_>) {}

    /// A fault may have begun or ended, or the `alarm` of some property is due.
    fn on_wake(&self, _run: &mut Run<'_>, _alarm: Alarm) -> Result<(), RunEnd> {
        Ok(())
    }

    /// A deadline that the scenario states, and that the run has not met yet. The world keeps the
    /// scenario's settings until then.
    fn open_deadline(&self, _run: &Run<'_>) -> Option<SimTime> {
        None
    }

    /// The scenario is over. The property may extend the run until it can judge it.
    fn conclude(&self, _run: &mut Run<'_>) -> Result<(), RunEnd> {
        Ok(())
    }

    /// The findings about the finished run, apart from those of [`Run::miss`].
    fn report(&self, run: &Run<'_>, measured: &Measurements) -> Vec<Finding>;
}

/// Identifies a wake-up of the main loop; see [`Run::set_alarm`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Alarm(pub(super) u64);

/// The result of one property. The verdict and the list of checked properties both follow from the
/// findings of a run.
#[derive(Clone, Debug)]
pub(crate) struct Finding {
    pub(crate) property: String,
    pub(crate) scope: Scope,
    pub(crate) judgement: Judgement,
}

/// Determines how a report lists a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// Reports count the invariants, and name only the skipped ones.
    Invariant,
    /// Reports name it as checked or as skipped.
    Check,
    /// It concerns the run as a whole, such as a limit. It shows only in the verdict.
    Run,
}

/// Each text gives the reason.
#[derive(Clone, Debug)]
pub(crate) enum Judgement {
    Held,
    /// The run has not checked the property, and may still pass.
    Skipped(String),
    /// The run was complete, but has not tested what its scenario describes.
    Untested(String),
    /// The run should have checked the property, but could not, for example because of a limit.
    Undecided(String),
    Violated(Box<Violation>),
}

/// The kind of statement that a deadline or a bound makes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Claim {
    /// The protocol recovers after the final heal from all faults that it tolerates.
    Recovery,
    /// The scenario expects something under its own faults.
    Expectation,
}

impl Judgement {
    pub(crate) fn skipped(why: &str) -> Judgement {
        Judgement::Skipped(why.to_owned())
    }
}

impl Finding {
    pub(crate) fn of_check(property: &str, judgement: Judgement) -> Finding {
        Finding { property: property.to_owned(), scope: Scope::Check, judgement }
    }

    pub(crate) fn of_run(property: &str, judgement: Judgement) -> Finding {
        Finding { property: property.to_owned(), scope: Scope::Run, judgement }
    }

    /// A violation that shows at the present moment of the run.
    pub(crate) fn violation(
        property: &str,
        message: String,
        subject: Subject,
        world: &World,
    ) -> Finding {
        let (time, event) = (world.now(), world.events());
        let violation = Violation { property: property.to_owned(), message, subject, time, event };
        Finding::of_check(property, Judgement::Violated(Box::new(violation)))
    }

    /// A missed deadline or bound. It is undecided if the scenario's `actions` may have caused it.
    pub(crate) fn miss(claim: Claim, property: &str, message: String, world: &World) -> Finding {
        let is_excused = match claim {
            Claim::Recovery => {
                world.operator.has_acted_after_heal || world.operator.has_exceeded_contract
            }
            Claim::Expectation => world.operator.has_interfered,
        };
        if is_excused {
            let why = Reason::excused(property, &message).message;
            return Finding::of_check(property, Judgement::Undecided(why));
        }
        Finding::violation(property, message, Subject::default(), world)
    }

    pub(crate) fn is_violation(&self) -> bool {
        matches!(self.judgement, Judgement::Violated(_))
    }
}
