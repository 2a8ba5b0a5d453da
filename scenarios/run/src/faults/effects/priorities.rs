//! Random link priorities, which produce message orders that random latency rarely does.
//!
//! This adapts PCT: Burckhardt et al., *A randomized scheduler with probabilistic guarantees of
//! finding bugs*, ASPLOS 2010. Directed links take the place of threads, and a lower priority means
//! a longer delay. At each change point, all links get new priorities.

use seedbed_format::FaultKind;
use seedbed_sim::Distribution;
use seedbed_sim::control::{KernelFault, Links, Shaping};
use seedbed_sim::rng::Rng;

use super::{Injected, Injection};
use crate::faults::hold::Hold;
use crate::faults::targets::settings::describe_delay;

/// The number of priorities. The highest adds no delay. Among the others, each has twice the delay
/// of the one above it.
const CLASSES: usize = 8;

/// The minimum delay of the lowest priority. The maximum is 2^7 times as long, which exceeds the
/// reply timeouts of all standard protocols.
const LAST_MIN_NS: u64 = 10_000_000;

impl Injection<'_> {
    /// Gives each link between hosts a new random priority, independently of other faults.
    pub(crate) fn assign_priorities(&mut self, mut rng: Rng) {
        if let Some(before) = self.active.link_priorities.take() {
            self.active.release(before, self.world);
        }
        let members = &self.topology.members;
        let mut links: Vec<_> = Links::between(members, members).iter().collect();
        rng.shuffle(&mut links);
        let last_ns = LAST_MIN_NS << rng.below(8);
        let mut classes: [Vec<_>; CLASSES] = Default::default();
        let count = links.len();
        for (place, link) in links.into_iter().enumerate() {
            classes[place * CLASSES / count].push(link);
        }
        let mut holds = Vec::new();
        for (class, links) in classes.into_iter().enumerate().skip(1) {
            if !links.is_empty() {
                let delay = Distribution::Constant(last_ns >> (CLASSES - 1 - class));
                let shaping = Shaping { delay, salt: rng.next(), ..Shaping::default() };
                let hold = Hold::of_links(KernelFault::Shape(links.into(), shaping));
                holds.extend(self.world.inject(hold.fault.clone()).map(|id| (id, hold)));
            }
        }
        let last = describe_delay(&Distribution::Constant(last_ns));
        let text = format!("link priorities with delays of up to {last}");
        if !holds.is_empty() {
            let kind = FaultKind::Priorities;
            let injected = Injected { kind, cause: None, text, hosts: &[], holds, lasts: None };
            self.active.link_priorities = Some(self.activate(injected));
            self.active.log.count_kind(kind);
        }
    }
}
