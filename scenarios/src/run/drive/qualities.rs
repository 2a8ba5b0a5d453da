//! Checks for systems that are safe and live, but worse than they should be.

use seedbed_interface::{NameAndAbout, OPERATIONS_RESUME, STABLE_LEADER, STEADY_TRAFFIC};
use seedbed_sim::NodeId;

use super::driver::{Driver, RunEnd};

/// The name and summary of each check.
pub(crate) const QUALITY_CHECKS: &[NameAndAbout] = &[
    (STABLE_LEADER, "the leader at the first fault keeps its term; for faults of followers only"),
    (STEADY_TRAFFIC, "after the heal and the final operations, traffic does not keep growing"),
    (OPERATIONS_RESUME, "after the final operations, each kind of operation succeeds again"),
];

/// `steady-traffic` compares this many periods, each as long as the protocol's liveness bound.
const TRAFFIC_PERIODS: usize = 4;
/// With fewer messages in the last period, a rise can be chance.
const MESSAGES_MIN: u64 = 200;

/// A leader and its term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Leadership {
    host: NodeId,
    term: Option<u64>,
}

impl Driver<'_> {
    /// Checks `stable-leader`. The driver calls it whenever a fault begins or ends.
    pub(crate) fn look_at_leader(&mut self) -> Result<(), RunEnd> {
        if self.injector.spans.is_empty() || !self.scenario.has_check(STABLE_LEADER) {
            return Ok(());
        }
        let current =
            self.world.leader().map(|host| Leadership { host, term: self.world.term(host) });
        let Some(first) = self.first_leader else {
            self.first_leader = current;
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
        self.violated(STABLE_LEADER, message)
    }

    /// Checks `steady-traffic`. It lets the idle system run on, and counts its messages.
    pub(crate) fn watch_traffic(&mut self) -> Result<(), RunEnd> {
        if !self.injector.healed || !self.scenario.has_check(STEADY_TRAFFIC) {
            return Ok(());
        }
        let mut counts: Vec<u64> = Vec::new();
        while counts.len() < TRAFFIC_PERIODS {
            let before = self.world.messages().sent;
            self.extend(self.world.now().saturating_add(self.liveness_bound))?;
            let count = self.world.messages().sent - before;
            if counts.last().is_some_and(|previous| count * 10 <= previous * 11) {
                return Ok(());
            }
            counts.push(count);
        }
        let (first, last) = (counts[0], counts[TRAFFIC_PERIODS - 1]);
        if last < MESSAGES_MIN || last < 2 * first {
            return Ok(());
        }
        let counts: Vec<String> = counts.iter().map(u64::to_string).collect();
        let message = format!(
            "traffic keeps growing without faults and clients: {} messages in equal periods",
            counts.join(", ")
        );
        self.violated(STEADY_TRAFFIC, message)
    }
}
