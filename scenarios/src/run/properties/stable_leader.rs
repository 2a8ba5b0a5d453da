//! `stable-leader`: the leader at the first fault keeps its term.

use std::cell::Cell;

use seedbed_interface::STABLE_LEADER;
use seedbed_sim::NodeId;

use super::unwatched;
use crate::format::Scenario;
use crate::run::drive::{Alarm, Claim, Driver, Finding, FinishedRun, Judgement, Property, RunEnd};
use crate::run::measure::Measurements;
use crate::run::world::World;

#[derive(Default)]
pub(super) struct StableLeader {
    first: Cell<Option<Leadership>>,
}

/// A leader and its term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Leadership {
    host: NodeId,
    term: Option<u64>,
}

impl StableLeader {
    pub(super) fn of(scenario: &Scenario) -> Option<StableLeader> {
        scenario.has_check(STABLE_LEADER).then(StableLeader::default)
    }

    fn look(&self, run: &mut Driver<'_>) -> Result<(), RunEnd> {
        if run.injector.spans.is_empty() {
            return Ok(());
        }
        let current = leadership_in(run.world);
        let Some(first) = self.first.get() else {
            // A leader that appears after the faults has met none of them.
            let now = run.world.now();
            if run.injector.spans.iter().any(|span| span.covers(now)) {
                self.first.set(current);
            }
            return Ok(());
        };
        let change = match current {
            Some(current) if current == first => return Ok(()),
            Some(current) if current.host == first.host => "it was elected again".to_owned(),
            Some(current) => format!("{} has replaced it", current.host),
            None => "it has stepped down".to_owned(),
        };
        let term = first.term.map(|term| format!(" in term {term}")).unwrap_or_default();
        let message =
            format!("{} was the leader{term} at the first fault, but {change}", first.host);
        run.miss(Claim::Expectation, STABLE_LEADER, message)
    }
}

impl Property for StableLeader {
    fn on_wake(&self, run: &mut Driver<'_>, _: Alarm) -> Result<(), RunEnd> {
        self.look(run)
    }

    fn conclude(&self, run: &mut Driver<'_>) -> Result<(), RunEnd> {
        // A leader that only this last look finds has not been watched.
        if self.first.get().is_some() { self.look(run) } else { Ok(()) }
    }

    fn report(&self, run: &FinishedRun<'_>, _: &Measurements) -> Vec<Finding> {
        let judgement = match self.first.get() {
            Some(_) => Judgement::Held,
            None => unwatched(
                run.request.scenario,
                STABLE_LEADER,
                "no fault began while there was a leader",
            ),
        };
        vec![Finding::of_check(STABLE_LEADER, run.if_complete(judgement))]
    }
}

fn leadership_in(world: &World) -> Option<Leadership> {
    world.leader().map(|host| Leadership { host, term: world.term(host) })
}
