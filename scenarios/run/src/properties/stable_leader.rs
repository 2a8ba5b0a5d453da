//! `stable-leader`: the leader at the first fault keeps its term.

use std::cell::Cell;

use seedbed_format::Scenario;
use seedbed_interface::STABLE_LEADER;
use seedbed_sim::{NodeId, SimTime};

use super::unwatched;
use crate::drive::{Alarm, Claim, Finding, Judgement, Property, Run};
use crate::measure::Measurements;
use crate::outcome::RunEnd;
use crate::world::World;

#[derive(Default)]
pub(super) struct StableLeader {
    first: Cell<Option<Leadership>>,
    /// The leader at the kernel's latest stop, before any fault of that moment.
    latest: Cell<Option<(SimTime, Leadership)>>,
}

/// A leader and its term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Leadership {
    host: NodeId,
    term: Option<u64>,
}

impl Leadership {
    pub(super) fn of(world: &World) -> Option<Leadership> {
        world.leader().map(|host| Leadership { host, term: world.term(host) })
    }

    /// Says how this leadership has ended, if it has.
    pub(super) fn describe_end(self, world: &World) -> Option<String> {
        Some(match Leadership::of(world) {
            Some(current) if current == self => return None,
            Some(current) if current.host == self.host => "it was elected again".to_owned(),
            Some(current) => format!("{} has replaced it", current.host),
            None if !world.is_up(self.host) => "it is down".to_owned(),
            None => "it has stepped down".to_owned(),
        })
    }

    /// The start of a sentence, such as `n1 was the leader in term 2`.
    pub(super) fn describe(self) -> String {
        let term = self.term.map(|term| format!(" in term {term}")).unwrap_or_default();
        format!("{} was the leader{term}", self.host)
    }
}

impl StableLeader {
    pub(super) fn of(scenario: &Scenario) -> Option<StableLeader> {
        scenario.has_check(STABLE_LEADER).then(StableLeader::default)
    }

    /// The first leader that has met a fault. One that appears after the faults has met none.
    fn find_first(&self, run: &Run<'_>) -> Option<Leadership> {
        if let (None, Some((time, leadership))) = (self.first.get(), self.latest.get())
            && run.injector.active.log.spans.iter().any(|span| span.covers(time))
        {
            self.first.set(Some(leadership));
        }
        self.first.get()
    }

    fn look(&self, run: &mut Run<'_>) -> Result<(), RunEnd> {
        let Some(first) = self.find_first(run) else { return Ok(()) };
        let Some(change) = first.describe_end(&run.world) else { return Ok(()) };
        let message = format!("{} at the first fault, but {change}", first.describe());
        run.miss(Claim::Expectation, STABLE_LEADER, message)
    }
}

impl Property for StableLeader {
    fn on_stop(&self, run: &Run<'_>) {
        if self.find_first(run).is_none() {
            self.latest.set(Leadership::of(&run.world).map(|leader| (run.world.now(), leader)));
            // An active fault may end at this stop.
            self.find_first(run);
        }
    }

    fn on_wake(&self, run: &mut Run<'_>, _: Alarm) -> Result<(), RunEnd> {
        self.look(run)
    }

    fn conclude(&self, run: &mut Run<'_>) -> Result<(), RunEnd> {
        self.look(run)
    }

    fn report(&self, run: &Run<'_>, _: &Measurements) -> Vec<Finding> {
        let judgement = match self.first.get() {
            Some(_) => Judgement::Held,
            None => {
                unwatched(run.scenario, STABLE_LEADER, "no fault began while there was a leader")
            }
        };
        vec![Finding::of_check(STABLE_LEADER, run.if_complete(judgement))]
    }
}
