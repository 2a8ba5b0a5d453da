//! Consistent hashing with virtual nodes (Dynamo, sections 4.2 and 4.3).

use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_sim::rng::mix;
use seedbed_sim::{NodeId, VecMap};
use serde::{Deserialize, Serialize};

use super::{Placement, RingParams};
use crate::Bug;

/// A host's entry in the ring. Only that host changes it, and the greater entry wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Member {
    pub(super) has_left: bool,
    /// 0 for an entry from the configuration, 1 for one that the host has announced.
    pub(super) version: u32,
    /// The host's tokens derive from this number.
    pub(super) seed: u64,
    pub(super) zone: Option<u16>,
}

/// One host's view of the ring.
#[derive(Clone, Debug, Serialize)]
pub struct Ring {
    pub(super) members: VecMap<NodeId, Member>,
    /// The positions of all virtual nodes, sorted.
    #[serde(skip)]
    tokens: Vec<(u64, NodeId)>,
    /// The hosts that have tokens.
    #[serde(skip)]
    owners: Vec<NodeId>,
    #[serde(skip)]
    params: RingParams,
    #[serde(skip)]
    bug: Option<Bug>,
}

/// The position of a key on the ring.
pub(super) fn position(key: &str) -> u64 {
    mix(journal::checksum_of(key.as_bytes(), 0), 0)
}

impl Ring {
    pub(super) fn new(params: &RingParams, bug: Option<Bug>) -> Ring {
        let (tokens, owners) = (Vec::new(), Vec::new());
        Ring { members: VecMap::new(), tokens, owners, params: params.clone(), bug }
    }

    /// Takes over the newer entries. Returns whether the ring has changed.
    pub(super) fn merge(&mut self, entries: impl IntoIterator<Item = (NodeId, Member)>) -> bool {
        let mut is_changed = false;
        for (host, entry) in entries {
            if self.members.get(&host) < Some(&entry) {
                self.members.insert(host, entry);
                is_changed = true;
            }
        }
        if is_changed {
            let present = self.members.iter().filter(|(_, member)| !member.has_left);
            self.owners = present.clone().map(|(host, _)| *host).collect();
            let count = u64::from(self.params.tokens);
            let of = |host, seed| (0..count).map(move |token| (mix(seed, token), host));
            self.tokens = present.flat_map(|(host, member)| of(*host, member.seed)).collect();
            self.tokens.sort();
        }
        is_changed
    }

    /// The hosts that own a part of the ring.
    pub fn owners(&self) -> &[NodeId] {
        &self.owners
    }

    /// The *preference list* of a key: all owners, clockwise from the key's position.
    pub fn preference_list(&self, key: &str) -> Vec<NodeId> {
        self.walk(position(key), usize::MAX)
    }

    /// The *home hosts* of a key: the first N hosts of its preference list.
    pub fn homes(&self, key: &str) -> Vec<NodeId> {
        self.homes_at(position(key))
    }

    fn homes_at(&self, position: u64) -> Vec<NodeId> {
        let replicas = self.params.replicas as usize;
        if !self.params.per_zone {
            return self.walk(position, replicas);
        }
        let (mut hosts, mut counts) = (self.walk(position, usize::MAX), VecMap::new());
        hosts.retain(|host| {
            let count = counts.entry(self.members[host].zone).or_insert(0);
            *count += 1;
            *count <= replicas
        });
        hosts
    }

    /// The first `count` distinct hosts from a position on.
    fn walk(&self, position: u64, count: usize) -> Vec<NodeId> {
        let count = count.min(self.owners.len());
        if self.params.placement == Placement::Modulo {
            let first = position.checked_rem(self.owners.len() as u64).unwrap_or(0) as usize;
            return self.owners.iter().cycle().skip(first).take(count).copied().collect();
        }
        let (before, after) =
            self.tokens.split_at(self.tokens.partition_point(|it| it.0 < position));
        let mut hosts = Vec::with_capacity(count);
        for (_, host) in after.iter().chain(before) {
            let is_new = !hosts.contains(host);
            planted!(in self.bug, CountsVirtualNodes => let is_new = true);
            if hosts.len() == count {
                break;
            }
            hosts.extend(is_new.then_some(*host));
        }
        hosts
    }

    /// The mean load divided by the highest load, if all positions are equally popular. This is the
    /// *load balancing efficiency* of section 6.2.
    pub(super) fn balance(&self) -> Option<f64> {
        let mut loads: VecMap<NodeId, u128> = VecMap::new();
        let mut previous =
            self.tokens.last().filter(|_| self.params.placement == Placement::Ring)?.0;
        for &(token, _) in &self.tokens {
            let arc = u128::from(token.wrapping_sub(previous).wrapping_sub(1)) + 1;
            self.homes_at(token).into_iter().for_each(|it| *loads.entry(it).or_default() += arc);
            previous = token;
        }
        let mean = loads.values().sum::<u128>() / self.owners.len() as u128;
        Some(mean as f64 / *loads.values().max()? as f64)
    }
}
