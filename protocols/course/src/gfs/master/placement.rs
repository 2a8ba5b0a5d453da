//! Replica placement: spread across racks, then prefer lightly loaded chunkservers (sections 4.2
//! and 4.3).

use std::time::Duration;

use seedbed_common::planted;
use seedbed_sim::{NodeId, VecSet};

use super::{ChunkserverState, Master};
use crate::gfs::bugs::Bug;
use crate::gfs::namespace::ChunkId;
use crate::gfs::node::Ctx;

/// A chunkserver that could take a replica.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Candidate {
    pub(crate) host: NodeId,
    pub(crate) rack: Option<u16>,
    /// How many times it has reached its limit on recent creations, or on active clones.
    pub(crate) limits_reached: u64,
    /// The number of replicas, including clones in progress.
    pub(crate) load: u64,
}

/// The lowest cost wins. The fields are compared in order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct PlacementCost {
    /// Section 4.2: a chunk must survive the loss of a whole rack.
    shares_rack: bool,
    /// Section 4.3: each new replica brings heavy traffic, which would swamp an empty chunkserver.
    limits_reached: u64,
    /// Section 4.3: new replicas even out the disk usage.
    load: u64,
    tie_breaker: u64,
}

/// Chooses up to `count` chunkservers for a chunk. `used_racks` lists the racks that already have a
/// replica. `rotation` varies the choice among equally good candidates.
pub(crate) fn choose(
    candidates: &[Candidate],
    mut used_racks: VecSet<u16>,
    count: usize,
    rotation: u64,
) -> Vec<NodeId> {
    let mut chosen: Vec<NodeId> = Vec::with_capacity(count);
    while chosen.len() < count {
        let best = (0..)
            .zip(candidates)
            .filter(|(_, candidate)| !chosen.contains(&candidate.host))
            .min_by_key(|(position, candidate)| PlacementCost {
                shares_rack: candidate.rack.is_some_and(|rack| used_racks.contains(&rack)),
                limits_reached: candidate.limits_reached,
                load: candidate.load,
                tie_breaker: (position + rotation) % candidates.len() as u64,
            });
        let Some((_, best)) = best else { break };
        chosen.push(best.host);
        if let Some(rack) = best.rack {
            used_racks.insert(rack);
        }
    }
    chosen
}

impl Master {
    /// Plans the replicas of a new chunk. Its first lease creates them.
    pub(super) fn place_new_chunk(&mut self, ctx: &Ctx<'_>, chunk: ChunkId) {
        // Section 3.4: a copy goes to the chunkservers of its source, so no data crosses the
        // network.
        if let Some(source) = self.namespace.copy_source(chunk) {
            let hosts = self.replicas_of(source).to_vec();
            self.chunks.entry(chunk).or_default().planned_replicas = hosts;
            return;
        }
        self.placements += 1;
        self.forget_old_creations(ctx);
        // A writer waits for the chunk, so it is placed even if all chunkservers are at the limit.
        // Each of them may then take as many chunks again.
        let limit = u64::from(self.params.creations_per_server);
        let candidates =
            self.candidates(ctx, &[], |_, server| server.recent_creations.len() as u64 / limit);
        let goal = self.params.replicas as usize;
        // Right after boot, some chunkservers have not reported yet. Waiting for them is cheaper
        // than cloning the chunk later.
        let has_just_booted = self.has_just_booted(ctx);
        planted!(self, PlacementNeedsAll => let has_just_booted = true);
        let hosts = if candidates.len() < goal && has_just_booted {
            Vec::new()
        } else {
            choose(&candidates, VecSet::new(), goal, self.placements)
        };
        for host in &hosts {
            let chunkserver = self.chunkservers.get_mut(host).expect("a candidate is alive");
            chunkserver.recent_creations.push_back(ctx.monotonic_clock());
        }
        self.chunks.entry(chunk).or_default().planned_replicas = hosts;
    }

    /// Section 4.3: a creation is cheap, but predicts heavy writes. We expect them during the
    /// chunk's first lease.
    fn forget_old_creations(&mut self, ctx: &Ctx<'_>) {
        let is_old =
            |time: &mut Duration| ctx.monotonic_clock() - *time >= self.params.lease.duration();
        for chunkserver in self.chunkservers.values_mut() {
            while chunkserver.recent_creations.pop_front_if(is_old).is_some() {}
        }
    }

    /// Chooses the chunkserver for one more replica, by the same rules as for a new chunk. The
    /// choice is one of `busy` only if no other is as good for the spread over racks.
    pub(super) fn place_clone(
        &mut self,
        ctx: &Ctx<'_>,
        replicas: &[NodeId],
        busy: &VecSet<NodeId>,
    ) -> Option<NodeId> {
        self.placements += 1;
        let used_racks = replicas.iter().filter_map(|host| ctx.zone_of(*host)).collect();
        let candidates = self.candidates(ctx, replicas, |host, _| busy.contains(&host).into());
        choose(&candidates, used_racks, 1, self.placements).first().copied()
    }

    fn candidates(
        &self,
        ctx: &Ctx<'_>,
        excluded: &[NodeId],
        limits_reached: impl Fn(NodeId, &ChunkserverState) -> u64,
    ) -> Vec<Candidate> {
        self.chunkservers
            .iter()
            .filter(|(host, _)| !excluded.contains(host))
            .map(|(host, chunkserver)| Candidate {
                host: *host,
                rack: ctx.zone_of(*host),
                limits_reached: limits_reached(*host, chunkserver),
                load: chunkserver.chunks.len() as u64 + chunkserver.incoming_clones,
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_are_spread_over_racks_and_loads() {
        let candidate = |host, rack, load| Candidate {
            host: NodeId::host(host),
            rack: Some(rack),
            limits_reached: 0,
            load,
        };
        let candidates = [
            candidate(0, 0, 5),
            candidate(1, 0, 1),
            candidate(2, 0, 2),
            candidate(3, 1, 9),
            candidate(4, 1, 8),
        ];
        let chosen = choose(&candidates, VecSet::new(), 3, 0);
        assert_eq!(chosen, [1, 4, 2].map(NodeId::host), "the least loaded, then another rack");
        let one_more = choose(&candidates, VecSet::from([1]), 1, 0);
        assert_eq!(one_more, [NodeId::host(1)]);
        assert_eq!(choose(&candidates, VecSet::new(), 9, 0).len(), 5, "only 5 candidates");
    }
}
