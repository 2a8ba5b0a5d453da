//! Quiet periods: the faults take a break, and the clients must get their answers.
//!
//! A later election or restart often repairs a stall, so a check after the heal would miss it.
//!
//! ```text
//!            `for`      answers
//! faults |----------|-------------| later faults, postponed ... heal
//! faults |----------|-- no answer for `settle` --| heal; the two stages of progress decide
//! ```
//!
//! The times of faults count from the origin of the agenda. A quiet period moves that origin, so
//! the faults keep their distances from each other and from the heal.

use std::time::Duration;

use seedbed_format::{QuietPeriod, Scenario};
use seedbed_interface::Contract;
use seedbed_sim::{NodeId, SimTime};

use crate::faults::agenda::{Action, Agenda, Scheduled};
use crate::world::World;

/// How often a period looks at the clients within its patience.
const LOOKS_MAX: u32 = 64;

/// The quiet periods of one run.
#[derive(Default)]
pub(crate) struct QuietPeriods {
    /// The time that a period waits for answers after its least length.
    patience: Duration,
    /// Whether the protocol promises that clients get their answers.
    is_progress_promised: bool,
    pub(crate) current: Option<OpenPeriod>,
}

/// The quiet period that the run is in.
pub(crate) struct OpenPeriod {
    pub(crate) start: SimTime,
    /// The end of its patience.
    pub(crate) deadline: SimTime,
    /// The agenda, with the times that it had at the start of the period.
    pub(crate) postponed: Vec<Scheduled>,
}

impl QuietPeriods {
    pub(crate) fn new(
        scenario: &Scenario,
        contract: &Contract,
        is_progress_promised: bool,
    ) -> Self {
        let settle = scenario.end.as_ref().and_then(|end| end.settle).unwrap_or_default();
        let patience =
            contract.recovery_time().max(settle.duration()).max(Duration::from_millis(1));
        QuietPeriods { patience, is_progress_promised, current: None }
    }

    /// Begins a period. Returns whether that has moved the heal.
    pub(crate) fn begin(
        &mut self,
        period: QuietPeriod,
        postponed: Vec<Scheduled>,
        agenda: &mut Agenda,
        world: &mut World,
    ) -> bool {
        let start = world.now();
        let until = start.saturating_add(period.duration.duration());
        let deadline = until.saturating_add(self.patience);
        self.current = Some(OpenPeriod { start, deadline, postponed });
        // A client can lose a few requests in a row before the patience is over.
        world.clients_mut().require_answers(until, self.patience / 4);
        stay_quiet(period.duration.duration(), agenda, world)
    }

    /// Waits a little longer for the clients. Returns whether that has moved the heal.
    pub(crate) fn extend(&self, agenda: &mut Agenda, world: &mut World) -> bool {
        stay_quiet(self.patience / LOOKS_MAX, agenda, world)
    }

    /// Ends the period, and schedules the postponed actions.
    pub(crate) fn end(&mut self, agenda: &mut Agenda, world: &mut World) {
        let period = self.current.take().expect("a quiet period is open");
        let length = world.now() - period.start;
        for Scheduled { at, mut action } in period.postponed {
            if let Action::Fire { deadline, .. }
            | Action::Draw { deadline, .. }
            | Action::Step { deadline: Some(deadline), .. } = &mut action
            {
                *deadline = deadline.saturating_add(length);
            }
            agenda.schedule(world, at.saturating_add(length), action);
        }
    }

    /// An operation may be bound to a host that cannot run, or be of a kind that need not succeed.
    pub(crate) fn is_answer_promised(&self, hosts: &[NodeId], world: &World) -> bool {
        let can_run = |host: &NodeId| !world.has_left(*host) && !world.disk(*host).has_bit_rot();
        let used = world.service.tally_operations(&mut world.records().iter());
        let refusable = world.service.refusable_operations();
        self.is_progress_promised
            && hosts.iter().all(can_run)
            && used.iter().all(|tally| !refusable.contains(&tally.kind))
            && !world.operator.has_interfered
    }
}

fn stay_quiet(time: Duration, agenda: &mut Agenda, world: &mut World) -> bool {
    agenda.schedule(world, world.now().saturating_add(time), Action::CheckProgress);
    agenda.delay_by(time)
}
