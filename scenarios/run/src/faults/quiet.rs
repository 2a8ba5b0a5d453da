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
//! The times of faults count from `FaultInjector::origin`. A quiet period moves that origin, so the
//! faults keep their distances from each other and from the heal.

use std::time::Duration;

use seedbed_format::{FaultKind, Nanos, QuietPeriod, Scenario};
use seedbed_interface::Contract;
use seedbed_sim::{NodeId, SimTime};

use super::{Action, FaultInjector, Scheduled};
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
    current: Option<OpenPeriod>,
    /// Present if a period has dropped the later faults.
    pub(crate) warning: Option<String>,
}

struct OpenPeriod {
    start: SimTime,
    /// The end of its patience.
    deadline: SimTime,
    /// The agenda of the injector, with the times that it had at the start of the period.
    postponed: Vec<Scheduled>,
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
        QuietPeriods { patience, is_progress_promised, current: None, warning: None }
    }
}

impl FaultInjector {
    pub(super) fn begin_quiet_period(&mut self, period: QuietPeriod, world: &mut World) {
        self.count_open(world);
        self.cancel_pending(world);
        world.watch_steps(None);
        let mut postponed = Vec::new();
        for scheduled in std::mem::take(&mut self.agenda).into_values() {
            match scheduled.action {
                // Unlike a heal, this also ends bit rot that has a duration.
                Action::Release { active } => self.release(active, world),
                _ => postponed.push(scheduled),
            }
        }
        self.heal(None, &|_| true, world);
        world.trace_fault(FaultKind::Heal, &[], "quiet period: all faults end");
        self.add_instant_span(FaultKind::Heal, world);

        let (start, patience) = (world.now(), self.quiet.patience);
        let until = start.saturating_add(period.duration.duration());
        let deadline = until.saturating_add(patience);
        self.quiet.current = Some(OpenPeriod { start, deadline, postponed });
        // A client can lose a few requests in a row before the patience is over.
        world.clients_mut().require_answers(until, patience / 4);
        self.stay_quiet(period.duration.duration(), world);
    }

    fn stay_quiet(&mut self, time: Duration, world: &mut World) {
        self.origin = self.origin.saturating_add(time);
        self.heal_at = self.heal_at.map(|at| at.saturating_add(time));
        self.schedule(world, world.now().saturating_add(time), Action::CheckProgress);
    }

    /// Ends the quiet period, or extends it for a client that still waits.
    pub(super) fn check_progress(&mut self, world: &mut World) {
        let period = self.quiet.current.as_ref().expect("only a quiet period checks progress");
        let (start, deadline) = (period.start, period.deadline);
        let Some(client) = world.clients().unanswered_client() else {
            return self.resume_faults(world);
        };
        if world.now() < deadline {
            self.stay_quiet(self.quiet.patience / LOOKS_MAX, world);
        } else if self.is_answer_promised(world) {
            let start = Nanos(start.nanos()).approximate();
            let cause = format!("a quiet period at {start} in which {client} got no answer");
            let warning = format!("the faults ended early, after {cause}");
            world.trace_fault(FaultKind::Heal, &[], &warning);
            self.quiet.warning = Some(warning);
            self.quiet.current = None;
            self.core = None;
            self.heal_early(cause, world);
        } else {
            world.clients_mut().waive_answers();
            self.resume_faults(world);
        }
    }

    /// An operation may be bound to a host that cannot run, or be of a kind that need not succeed.
    fn is_answer_promised(&self, world: &World) -> bool {
        let can_run = |host: &NodeId| !world.has_left(*host) && !world.disk(*host).has_bit_rot();
        let used = world.service.tally_operations(&mut world.records().iter());
        let refusable = world.service.refusable_operations();
        self.quiet.is_progress_promised
            && self.topology.hosts.iter().all(can_run)
            && used.iter().all(|tally| !refusable.contains(&tally.kind))
            && !world.operator.has_interfered
    }

    fn resume_faults(&mut self, world: &mut World) {
        let period = self.quiet.current.take().expect("a quiet period is open");
        let length = world.now() - period.start;
        world.trace_fault(FaultKind::Heal, &[], "quiet period ends");
        for Scheduled { at, mut action } in period.postponed {
            if let Action::Fire { deadline, .. }
            | Action::Draw { deadline, .. }
            | Action::Step { deadline: Some(deadline), .. } = &mut action
            {
                *deadline = deadline.saturating_add(length);
            }
            self.schedule(world, at.saturating_add(length), action);
        }
        if (0..self.draws.len()).any(|draw| self.random_of(draw).trigger.is_some()) {
            self.watch_events(world);
        }
    }

    /// Schedules a fault whose trigger has fired. In a quiet period, `delay` counts from its end.
    pub(super) fn fire_after(&mut self, fault_id: usize, delay: Duration, world: &mut World) {
        let from = self.quiet.current.as_ref().map_or(world.now(), |period| period.start);
        let at = from + delay;
        let action = self.first_action(fault_id, at);
        match &mut self.quiet.current {
            Some(period) => period.postponed.push(Scheduled { at, action }),
            None => self.schedule(world, at, action),
        }
    }
}
