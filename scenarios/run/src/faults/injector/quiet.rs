//! Ends all active faults for a quiet period, and decides when that period is over.

use seedbed_format::{FaultKind, Nanos, QuietPeriod};
use seedbed_sim::SimTime;

use super::FaultInjector;
use crate::faults::agenda::Action;
use crate::faults::phase::{HealChange, Phase};
use crate::world::World;

impl FaultInjector {
    /// The start of the quiet period that the run is in.
    pub(crate) fn quiet_since(&self) -> Option<SimTime> {
        self.plan.quiet.current.as_ref().map(|period| period.start)
    }

    pub(super) fn begin_quiet_period(
        &mut self,
        period: QuietPeriod,
        world: &mut World,
    ) -> HealChange {
        self.active.count_open(world);
        self.active.cancel_pending(world);
        world.watch_steps(None);
        let mut postponed = Vec::new();
        for scheduled in self.plan.agenda.take_all() {
            match scheduled.action {
                // Unlike a heal, this also ends bit rot that has a duration.
                Action::Release { active } => self.active.release(active, world),
                _ => postponed.push(scheduled),
            }
        }
        self.active.heal(None, &|_| true, &self.topology, world);
        world.trace_fault(FaultKind::Heal, &[], "quiet period: all faults end");
        self.active.log.add_instant(FaultKind::Heal, None, world);
        moved_if(self.plan.quiet.begin(period, postponed, &mut self.plan.agenda, world))
    }

    /// Ends the quiet period, or extends it for a client that still waits.
    pub(super) fn check_progress(&mut self, world: &mut World) -> HealChange {
        let quiet = &mut self.plan.quiet;
        let period = quiet.current.as_ref().expect("only a quiet period checks progress");
        if let Some(client) = world.clients().unanswered_client() {
            if world.now() < period.deadline {
                return moved_if(quiet.extend(&mut self.plan.agenda, world));
            }
            if quiet.is_answer_promised(&self.topology.hosts, world) {
                let start = Nanos(period.start.nanos()).approximate();
                let cause = format!("a quiet period at {start} in which {client} got no answer");
                return self.drop_later_faults(cause, world);
            }
            world.clients_mut().waive_answers();
        }
        world.trace_fault(FaultKind::Heal, &[], "quiet period ends");
        quiet.end(&mut self.plan.agenda, world);
        self.plan.random.resume_watching(world);
        HealChange::Nothing
    }

    /// Heals all hosts now, so that the checks of progress can judge the stall.
    fn drop_later_faults(&mut self, cause: String, world: &mut World) -> HealChange {
        let warning = format!("the faults ended early, after {cause}");
        world.trace_fault(FaultKind::Heal, &[], &warning);
        self.phase = Phase::Faults { core: None, warning: Some(warning) };
        self.plan.quiet.current = None;

        let is_earlier = self.heal_at() != Some(world.now());
        self.plan.heal_early(cause, world);
        moved_if(is_earlier)
    }
}

fn moved_if(has_moved: bool) -> HealChange {
    if has_moved { HealChange::Moved } else { HealChange::Nothing }
}
