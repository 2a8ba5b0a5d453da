//! Resolves selectors to hosts at the time when a fault fires.

use std::collections::BTreeSet;

use seedbed_format::{SampleSize, Selector, Targets};
use seedbed_interface::Tolerance;
use seedbed_sim::rng::Rng;
use seedbed_sim::{NodeId, SimTime};

use crate::faults::active::ActiveFaults;
use crate::faults::choices::draw_hosts;
use crate::setup::topology::{Topology, distinct};
use crate::world::World;

/// The limits that the protocol's contract sets for faults.
pub(crate) struct FaultLimits {
    /// `None` if the scenario goes beyond the contract.
    pub(crate) tolerance: Option<Tolerance>,
    /// Whether more crashes than the contract allows can do lasting harm.
    pub(crate) are_crashes_unsafe: bool,
}

/// Resolves selectors and fault targets against the current state of the run.
pub(crate) struct Resolver<'a> {
    pub(crate) topology: &'a Topology,
    pub(crate) active: &'a ActiveFaults,
    pub(crate) limits: &'a FaultLimits,
    pub(crate) heal_at: Option<SimTime>,
    pub(crate) world: &'a World,
    pub(crate) rng: &'a mut Rng,
    /// Hosts in other groups of the same fault. Random selectors and `rest` exclude them.
    pub(crate) taken: BTreeSet<NodeId>,
}

impl Resolver<'_> {
    /// The distinct hosts and clients that the selectors match. `None` if a selector has no match.
    pub(crate) fn targets(&mut self, targets: &Targets) -> Option<Vec<NodeId>> {
        let mut found = Vec::new();
        for selector in &targets.0 {
            let meant = self.selector(selector);
            if meant.is_empty() && !matches!(selector, Selector::Rest) && !selector.is_no_host() {
                return None;
            }
            found.extend(meant);
        }
        Some(distinct(found))
    }

    /// Like [`Resolver::targets`], without clients.
    pub(crate) fn hosts(&mut self, targets: &Targets) -> Option<Vec<NodeId>> {
        let mut hosts = self.targets(targets)?;
        hosts.retain(|host| !host.is_client());
        Some(hosts)
    }

    /// Resolves one selector. A protocol's selector yields only its preferred host.
    pub(crate) fn selector(&mut self, selector: &Selector) -> Vec<NodeId> {
        if let Some(mut fixed) = self.topology.fixed(selector) {
            // Host names always match. Sets only include hosts that are currently members.
            if !selector.names_hosts() && self.topology.named_host(selector).is_none() {
                // The name of their role also matches auxiliary hosts.
                let auxiliary = &self.topology.auxiliary;
                let is_named = |host| selector.plain_name().is_some() && auxiliary.contains(&host);
                fixed.retain(|&host| {
                    host.is_client() || self.world.takes_part(host) || is_named(host)
                });
            }
            return fixed;
        }
        match selector {
            Selector::Random => self.draw(1),
            Selector::Several(among, size) => self.several(among, *size),
            Selector::Majority => self.draw(self.members().count() / 2 + 1),
            Selector::Minority => self.draw(self.members().count().saturating_sub(1) / 2),
            Selector::Rest => self.free(),
            Selector::Bound { name, offset } => match self.world.operator.variables.get(name) {
                Some(hosts) if *offset == 0 => hosts.clone(),
                Some(hosts) => self.stepped(hosts, *offset),
                None => Vec::new(),
            },
            Selector::Named { name, offset } => self.stepped(&self.world.select(name), *offset),
            // Handled above.
            Selector::Host(_)
            | Selector::Hosts(..)
            | Selector::HostName(_)
            | Selector::Client(_)
            | Selector::All
            | Selector::Clients => Vec::new(),
        }
    }

    /// All matches of the selectors. Here a protocol's selector yields all its hosts.
    pub(crate) fn pool(&mut self, targets: &Targets) -> Vec<NodeId> {
        let mut pool = Vec::new();
        for selector in &targets.0 {
            pool.extend(self.all_matches(selector));
        }
        pool.sort_unstable();
        pool.dedup();
        pool
    }

    fn all_matches(&mut self, selector: &Selector) -> Vec<NodeId> {
        match selector {
            Selector::Named { name, offset: 0 } if self.topology.fixed(selector).is_none() => {
                self.world.select(name)
            }
            other => self.selector(other),
        }
    }

    /// Chooses some of a selector's matches that are not in `taken`. If there are too few, the
    /// result is empty, because a fault on two followers must not pass for one on three.
    fn several(&mut self, among: &Selector, size: SampleSize) -> Vec<NodeId> {
        if *among == Selector::Random {
            return self.draw(size.of(self.members().count()));
        }
        let mut matches = self.all_matches(among);
        let count = size.of(matches.len());
        matches.retain(|host| !self.taken.contains(host));
        if matches.len() < count { Vec::new() } else { draw_hosts(count, &matches, self.rng) }
    }

    fn stepped(&self, hosts: &[NodeId], offset: u32) -> Vec<NodeId> {
        let Some(first) = hosts.first().copied() else { return Vec::new() };
        if offset == 0 {
            return vec![first];
        }
        // The offset wraps around. If the selected host is not a member, counting starts at the
        // first member.
        let members: Vec<NodeId> = self.members().collect();
        let position = members.iter().position(|member| *member == first).unwrap_or(0);
        let found = members.get((position + offset as usize) % members.len().max(1));
        found.copied().into_iter().collect()
    }

    fn members(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.topology.hosts.iter().copied().filter(|host| self.world.takes_part(*host))
    }

    fn free(&self) -> Vec<NodeId> {
        self.members().filter(|host| !self.taken.contains(host)).collect()
    }

    /// Chooses `count` random hosts that are not in `taken`.
    fn draw(&mut self, count: usize) -> Vec<NodeId> {
        draw_hosts(count, &self.free(), self.rng)
    }
}
