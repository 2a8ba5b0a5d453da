//! The placement of replicas by rack (KIP-36). A scenario's zones are the racks.

use seedbed_sim::{NodeId, VecSet};

/// The brokers, grouped by rack. Invariant: no rack is empty.
#[derive(Clone, Debug)]
pub struct Racks(Vec<Vec<NodeId>>);

impl Racks {
    /// As in Kafka, all brokers without a rack count as one rack.
    pub fn new(brokers: &[NodeId], rack_of: impl Fn(NodeId) -> Option<u16>) -> Racks {
        let mut racks = Vec::<Vec<NodeId>>::new();
        for &broker in brokers {
            match racks.iter_mut().find(|rack| rack_of(rack[0]) == rack_of(broker)) {
                Some(rack) => rack.push(broker),
                None => racks.push(vec![broker]),
            }
        }
        Racks(racks)
    }

    /// Up to `count` brokers for the partition with this number, starting with its first leader.
    ///
    /// The replicas take the racks in turn, so no rack gets a second one before each has its first.
    /// Each partition starts at the next rack, and each round of partitions at the next broker of a
    /// rack. That spreads the leaders. Kafka's `StripedReplicaPlacer` starts at random offsets.
    pub fn place(&self, partition: usize, count: usize) -> Vec<NodeId> {
        let racks = &self.0;
        let largest_rack = racks.iter().map(Vec::len).max().unwrap_or(0);
        let mut replicas = Vec::new();
        for round in 0..largest_rack.min(count) {
            for turn in 0..racks.len() {
                let rack = &racks[(partition + turn) % racks.len()];
                if round < rack.len() && replicas.len() < count {
                    replicas.push(rack[(partition / racks.len() + round) % rack.len()]);
                }
            }
        }
        let is_used = |rack: &&Vec<NodeId>| rack.iter().any(|broker| replicas.contains(broker));
        let used_racks = racks.iter().filter(is_used).count();
        assert_eq!(used_racks, count.min(racks.len()), "the replicas must spread over the racks");
        let distinct: VecSet<NodeId> = replicas.iter().copied().collect();
        let expected = count.min(racks.iter().map(Vec::len).sum());
        assert_eq!(replicas.len(), expected, "a partition must get all its replicas");
        assert_eq!(distinct.len(), expected, "a broker must have only one replica of a partition");
        replicas
    }

    /// Each rack leads its share of the partitions, and so does each broker within its rack.
    pub fn assert_leaders_spread(&self, leaders: &[NodeId]) {
        let led_by =
            |brokers: &[NodeId]| leaders.iter().filter(|host| brokers.contains(host)).count();
        let is_even = |counts: Vec<usize>| {
            let least = counts.iter().min().copied().unwrap_or(0);
            counts.iter().all(|count| *count <= least + 1)
        };
        let by_rack = self.0.iter().map(|rack| led_by(rack)).collect();
        assert!(is_even(by_rack), "the leaders must spread over the racks");
        for rack in &self.0 {
            let by_broker = rack.iter().map(|broker| led_by(&[*broker])).collect();
            assert!(is_even(by_broker), "the leaders must spread over the brokers of a rack");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The replicas of a partition by host index, if host `i` is in `zones[i]`.
    fn place(zones: &[Option<u16>], partition: usize, count: usize) -> Vec<usize> {
        let brokers: Vec<NodeId> = (0..zones.len() as u32).map(NodeId::host).collect();
        let racks = Racks::new(&brokers, |broker| zones[broker.index()]);
        racks.place(partition, count).iter().map(|broker| broker.index()).collect()
    }

    #[test]
    fn without_racks_each_partition_starts_at_the_next_broker() {
        assert_eq!(place(&[None; 4], 0, 3), [0, 1, 2]);
        assert_eq!(place(&[None; 4], 3, 3), [3, 0, 1]);
        assert_eq!(place(&[None; 2], 1, 3), [1, 0]);
    }

    #[test]
    fn every_broker_leads_and_every_rack_has_a_replica() {
        let zones = [0, 0, 1, 1, 2, 2].map(Some);
        let placed: Vec<_> = (0..6).map(|partition| place(&zones, partition, 3)).collect();
        assert_eq!(placed, [[0, 2, 4], [2, 4, 0], [4, 0, 2], [1, 3, 5], [3, 5, 1], [5, 1, 3]]);
    }

    #[test]
    fn a_large_rack_takes_the_replicas_that_a_small_one_cannot() {
        let zones = [Some(0), Some(0), Some(0), None];
        assert_eq!(place(&zones, 0, 4), [0, 3, 1, 2]);
        assert_eq!(place(&zones, 1, 2), [3, 0]);
    }
}
