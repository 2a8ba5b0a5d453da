//! Replica placement: spread across racks, then prefer lightly loaded chunkservers (section 4.2).

use seedbed_sim::{NodeId, VecSet};

#[derive(Clone, Copy, Debug)]
pub(crate) struct Candidate {
    pub(crate) host: NodeId,
    pub(crate) rack: Option<u16>,
    /// The number of replicas, including clones in progress.
    pub(crate) load: u64,
}

/// Chooses up to `count` chunkservers for a chunk. `racks` lists the racks that already have a
/// replica. `turn` rotates the choice among equally good candidates.
pub(crate) fn choose(
    candidates: &[Candidate],
    mut racks: VecSet<u16>,
    count: usize,
    turn: u64,
) -> Vec<NodeId> {
    let mut chosen: Vec<NodeId> = Vec::with_capacity(count);
    while chosen.len() < count {
        let cost = |at: &(usize, &Candidate)| {
            let (place, it) = *at;
            let is_same_rack = it.rack.is_some_and(|rack| racks.contains(&rack));
            let order = (place as u64 + turn) % candidates.len() as u64;
            (is_same_rack, it.load, order)
        };
        let free = candidates.iter().enumerate().filter(|(_, it)| !chosen.contains(&it.host));
        let Some((_, best)) = free.min_by_key(cost) else { break };
        chosen.push(best.host);
        racks.extend(best.rack);
    }
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_are_spread_over_racks_and_loads() {
        let candidate = |(host, (rack, load)): (u32, (u16, u64))| Candidate {
            host: NodeId::host(host),
            rack: Some(rack),
            load,
        };
        let hosts = [(0, 5), (0, 1), (0, 2), (1, 9), (1, 8)];
        let candidates: Vec<Candidate> = (0..).zip(hosts).map(candidate).collect();
        let chosen = choose(&candidates, VecSet::new(), 3, 0);
        assert_eq!(chosen, [1, 4, 2].map(NodeId::host), "the least loaded, then another rack");
        let more = choose(&candidates, VecSet::from([1]), 1, 0);
        assert_eq!(more, [NodeId::host(1)]);
        assert_eq!(choose(&candidates, VecSet::new(), 9, 0).len(), 5, "only 5 candidates");
    }
}
