//! Checks whether clusters of calls can be ordered without interleaving.

use super::{CallInterval, Decision};

/// Calls that are contiguous in any linearization.
#[derive(Clone, Debug, Default)]
pub(super) struct Cluster {
    /// Pairs of stage and call. Lower stages take effect first.
    members: Vec<(u32, usize)>,
}

impl Cluster {
    pub fn add(&mut self, stage: u32, call: usize) {
        self.members.push((stage, call));
    }

    pub fn of_one(call: usize) -> Cluster {
        Cluster { members: vec![(0, call)] }
    }

    /// Finds two calls whose stages contradict their real-time order.
    fn contradiction(&mut self, intervals: &[CallInterval]) -> Option<(usize, usize)> {
        self.members.sort_unstable();
        let mut latest: Option<usize> = None;
        for stage in self.members.chunk_by(|first, second| first.0 == second.0) {
            let before = latest;
            for &(_, call) in stage {
                let earlier = before.map(|before| (before, intervals[before].invoked_ns));
                if let Some((before, invoked_ns)) = earlier
                    && intervals[call].until_ns < invoked_ns
                {
                    return Some((before, call));
                }
                let so_far = latest.map(|latest| intervals[latest].invoked_ns);
                if so_far.is_none_or(|so_far| so_far < intervals[call].invoked_ns) {
                    latest = Some(call);
                }
            }
        }
        None
    }

    /// The call that completes first and the call that is invoked last.
    fn bounds(&self, intervals: &[CallInterval]) -> Option<(usize, usize)> {
        let calls = || self.members.iter().map(|&(_, call)| call);
        let first = calls().min_by_key(|&call| intervals[call].until_ns)?;
        let last = calls().max_by_key(|&call| intervals[call].invoked_ns)?;
        Some((first, last))
    }
}

/// The interval that a cluster must span.
#[derive(Clone, Copy, Debug)]
struct ForwardZone {
    /// `None` is "from the beginning".
    from_ns: Option<u64>,
    to_ns: u64,
    bounds: (usize, usize),
}

/// Checks whether the clusters can be ordered. `clusters[0]` belongs to the initial value.
pub(super) fn decide(intervals: &[CallInterval], mut clusters: Vec<Cluster>) -> Decision {
    for cluster in &mut clusters {
        if let Some((before, call)) = cluster.contradiction(intervals) {
            let why = "the results contradict the real-time order";
            return Decision::violated([call, before], why.to_owned());
        }
    }
    let mut forward: Vec<ForwardZone> = Vec::new();
    let mut backward: Vec<(u64, u64, usize)> = Vec::new();
    for (index, cluster) in clusters.iter().enumerate() {
        let Some(bounds) = cluster.bounds(intervals) else { continue };
        let (ended_ns, invoked_ns) = (intervals[bounds.0].until_ns, intervals[bounds.1].invoked_ns);
        if index == 0 {
            forward.push(ForwardZone { from_ns: None, to_ns: invoked_ns, bounds });
        } else if ended_ns < invoked_ns {
            forward.push(ForwardZone { from_ns: Some(ended_ns), to_ns: invoked_ns, bounds });
        } else {
            backward.push((invoked_ns, ended_ns, bounds.0));
        }
    }
    // The cluster of the initial value has no beginning, and stays first.
    let first = usize::from(forward.first().is_some_and(|zone| zone.from_ns.is_none()));
    forward[first..].sort_by_key(|zone| (zone.from_ns.unwrap_or(0), zone.to_ns));
    for pair in forward.windows(2) {
        if pair[1].from_ns < Some(pair[0].to_ns) {
            let (first, second) = (pair[0].bounds, pair[1].bounds);
            let why = match pair[0].from_ns {
                Some(_) => "two values would have to be current at the same time",
                None => "the initial value was read after it was overwritten",
            };
            return Decision::violated([first.0, first.1, second.0, second.1], why.to_owned());
        }
    }
    for (from_ns, to_ns, call) in backward {
        let after = forward.partition_point(|zone| zone.from_ns < Some(from_ns));
        let Some(zone) = after.checked_sub(1).map(|before| forward[before]) else { continue };
        if to_ns < zone.to_ns {
            let why = "a value was read after it was overwritten";
            return Decision::violated([zone.bounds.0, zone.bounds.1, call], why.to_owned());
        }
    }
    Decision::Linearizable
}
