//! Consistent hashing with virtual nodes: which hosts store a key (Dynamo, sections 4.2 and 4.3).
//!
//! The 64-bit numbers form a *ring*. Each key hashes to one position on it. Each host has several
//! positions, its *tokens* or *virtual nodes*. A key belongs to the hosts whose tokens come next,
//! clockwise. A host that joins or leaves therefore affects only the keys just before its tokens.

use seedbed_common::parts::journal;
use seedbed_common::{Picture, Tile, planted};
use seedbed_sim::rng::mix;
use seedbed_sim::{NodeId, VecMap};
use serde::{Deserialize, Serialize};

use super::{Placement, RingParams};
use crate::dynamo::Bug;

/// A host's entry in the ring. Only that host changes it.
///
/// Of two entries for one host, the greater one is newer. The order of the fields makes this so: a
/// leave overrides everything, and announced tokens override configured ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Member {
    pub(super) has_left: bool,
    /// 0 for an entry from the configuration, 1 for one that the host has announced.
    pub(super) version: u32,
    /// The host's tokens derive from this number.
    pub(super) seed: u64,
    pub(super) zone: Option<u16>,
}

/// One virtual node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Token {
    position: u64,
    host: NodeId,
}

/// One host's view of the ring. Hosts can have different views until gossip has reached them all.
#[derive(Clone, Debug, Serialize)]
pub struct Ring {
    /// Hosts that have left keep their entry, so that older gossip cannot add them again. Only this
    /// field is serialized, so equal members give equal digests of the ring.
    pub(super) members: VecMap<NodeId, Member>,
    /// The members that have not left. Only they store keys.
    #[serde(skip)]
    owners: Vec<NodeId>,
    /// The tokens of all owners, sorted by position.
    #[serde(skip)]
    tokens: Vec<Token>,
    #[serde(skip)]
    params: RingParams,
    #[serde(skip)]
    bug: Option<Bug>,
}

/// Section 4.2: the hash of a key is its position on the ring.
pub(super) fn position_of(key: &str) -> u64 {
    mix(journal::checksum_of(key.as_bytes(), 0), 0)
}

impl Ring {
    pub(super) fn new(params: &RingParams, bug: Option<Bug>) -> Ring {
        Ring {
            members: VecMap::new(),
            owners: Vec::new(),
            tokens: Vec::new(),
            params: params.clone(),
            bug,
        }
    }

    /// Section 4.8.1: reconciles two views by keeping the newer entry of each host. Returns whether
    /// this view has changed.
    pub(super) fn merge(&mut self, entries: impl IntoIterator<Item = (NodeId, Member)>) -> bool {
        let mut has_changed = false;
        for (host, entry) in entries {
            let is_newer = self.members.get(&host).is_none_or(|known| entry > *known);
            if is_newer {
                self.members.insert(host, entry);
                has_changed = true;
            }
        }
        if has_changed {
            self.place_tokens();
        }
        has_changed
    }

    /// Section 4.2: with one position for each host, the ranges would differ widely in size. Many
    /// virtual nodes even out the load, and spread that of a failed host over many others.
    fn place_tokens(&mut self) {
        self.owners.clear();
        self.tokens.clear();
        for (&host, member) in &self.members {
            if member.has_left {
                continue;
            }
            self.owners.push(host);
            for index in 0..u64::from(self.params.tokens) {
                self.tokens.push(Token { position: mix(member.seed, index), host });
            }
        }
        self.tokens.sort();
    }

    /// The hosts that own a part of the ring.
    pub fn owners(&self) -> &[NodeId] {
        &self.owners
    }

    /// Section 4.3: the *preference list* of a key has all owners, clockwise from the key's
    /// position. The first N are its home hosts. The others can stand in for them.
    pub fn preference_list(&self, key: &str) -> Vec<NodeId> {
        self.hosts_after(position_of(key), self.owners.len())
    }

    /// Section 4.3: the *home hosts* of a key are the first N hosts of its preference list. They
    /// store its replicas, and do not change when one of them is down.
    pub fn homes(&self, key: &str) -> Vec<NodeId> {
        self.homes_at(position_of(key))
    }

    fn homes_at(&self, position: u64) -> Vec<NodeId> {
        let replicas = self.params.replicas as usize;
        if !self.params.per_zone {
            return self.hosts_after(position, replicas);
        }

        // The first N hosts of each zone, as in Cassandra's `NetworkTopologyStrategy`.
        let mut hosts = self.hosts_after(position, self.owners.len());
        let mut hosts_per_zone = VecMap::new();
        hosts.retain(|host| {
            let count = hosts_per_zone.entry(self.members[host].zone).or_insert(0);
            *count += 1;
            *count <= replicas
        });
        hosts
    }

    /// The first `count` distinct hosts from a position on, or all owners if there are fewer.
    fn hosts_after(&self, position: u64, count: usize) -> Vec<NodeId> {
        let count = count.min(self.owners.len());
        if count == 0 {
            return Vec::new();
        }
        match self.params.placement {
            Placement::Ring => self.walk_clockwise(position, count),
            // For comparison: here a change in the number of hosts moves most keys.
            Placement::Modulo => {
                let first = (position % self.owners.len() as u64) as usize;
                self.owners.iter().cycle().skip(first).take(count).copied().collect()
            }
        }
    }

    fn walk_clockwise(&self, position: u64, count: usize) -> Vec<NodeId> {
        // Section 4.2: the walk starts at the first token at or after the position, and wraps
        // around at the end.
        let first = self.tokens.partition_point(|token| token.position < position);
        let (before, after) = self.tokens.split_at(first);
        let clockwise = after.iter().chain(before).map(|token| token.host);
        planted!(in self.bug, CountsVirtualNodes => return clockwise.take(count).collect());

        // Section 4.3: the walk skips further tokens of a host that is already in the list.
        // Otherwise one host could hold several of the N copies, and lose them together.
        let mut hosts = Vec::with_capacity(count);
        for host in clockwise {
            if !hosts.contains(&host) {
                hosts.push(host);
            }
            if hosts.len() == count {
                break;
            }
        }
        hosts
    }

    /// The mean load divided by the highest load, if all positions are equally popular. This is the
    /// *load balancing efficiency* of section 6.2.
    pub(super) fn balance(&self) -> Option<f64> {
        if self.params.placement != Placement::Ring {
            return None;
        }
        let mut loads: VecMap<NodeId, u128> = VecMap::new();
        let mut previous = self.tokens.last()?.position;
        for token in &self.tokens {
            // The length of the range that ends at this token. A single token has the whole ring.
            let range = u128::from(token.position.wrapping_sub(previous).wrapping_sub(1)) + 1;
            for home in self.homes_at(token.position) {
                *loads.entry(home).or_default() += range;
            }
            previous = token.position;
        }
        let mean = loads.values().sum::<u128>() / self.owners.len() as u128;
        let highest = *loads.values().max()?;
        Some(mean as f64 / highest as f64)
    }

    /// Draws the range of each token, and the positions of the first keys.
    pub(super) fn draw(&self, picture: &mut Picture, keys: &mut dyn Iterator<Item = &str>) {
        if matches!(self.params.placement, Placement::Modulo) {
            return;
        }
        let tile = |host: NodeId| Tile::new(host).color(host.index() as u64);
        let ranges = self.tokens.iter().map(|token| (token.position, token.host));
        let ring = picture.ring_of("ring", ranges, tile);
        for key in keys.take(8) {
            ring.mark(key, position_of(key));
        }
    }
}
