//! The measure `failover_time_ns`: from the loss of a leader to the next commit.
//!
//! A leader is lost when it crashes, steps down or is replaced. A paused or partitioned leader
//! became useless earlier than that. So a failover starts when the old leader last committed or
//! last exchanged messages with a majority, whichever is later.

use std::time::Duration;

use seedbed_sim::{NodeId, Observation, SimTime, View, Watch};

use super::host_map::HostMap;
use super::leader::leading_term;
use crate::{Measure, Protocol, RunTotals};

/// The name of the measure.
pub const FAILOVER_TIME: &str = "failover_time_ns";

/// Measures the longest failover of a run. `commit_index` returns the highest index that a node
/// knows to be committed. The first election is not a failover.
pub fn failover_time<P: Protocol>(commit_index: fn(&P) -> u64) -> Box<dyn Measure<P>> {
    Box::new(FailoverTime { commit_index, failovers: Failovers::default() })
}

struct FailoverTime<P> {
    commit_index: fn(&P) -> u64,
    failovers: Failovers,
}

#[derive(Default)]
struct Failovers {
    /// Invariant: `leader` and `lost_at` are never both set.
    leader: Option<ServingLeader>,
    /// The start of the current failover.
    lost_at: Option<SimTime>,
    /// The highest term that has had a leader.
    highest_term: Option<u64>,
    highest_commit: u64,
    longest: Option<Duration>,
}

/// A leader that has committed an entry.
struct ServingLeader {
    host: NodeId,
    committed_at: SimTime,
    contacts: HostMap<PeerContact>,
}

/// When the latest message arrived in each direction.
#[derive(Default)]
struct PeerContact {
    from_leader: SimTime,
    to_leader: SimTime,
}

impl ServingLeader {
    /// The last time at which this leader is known to have had a majority of `members` hosts.
    fn last_majority(&self, members: usize) -> SimTime {
        let contacts = self.contacts.iter();
        let mut times: Vec<SimTime> =
            contacts.map(|(_, contact)| contact.from_leader.min(contact.to_leader)).collect();
        times.sort_unstable();
        // The leader and half of the members, rounded down, are a majority.
        let contact = times.len().checked_sub(members / 2).and_then(|index| times.get(index));
        contact.map_or(self.committed_at, |time| self.committed_at.max(*time))
    }
}

impl Failovers {
    fn is_leader(&self, host: NodeId) -> bool {
        self.leader.as_ref().is_some_and(|leader| leader.host == host)
    }

    fn lose_leader(&mut self, members: usize) {
        if let Some(leader) = self.leader.take() {
            self.lost_at = Some(leader.last_majority(members));
        }
    }

    fn on_message(&mut self, from: NodeId, to: NodeId, now: SimTime) {
        let Some(leader) = self.leader.as_mut().filter(|_| from != to) else { return };
        if from == leader.host {
            leader.contacts.get_or_insert_with(to, PeerContact::default).from_leader = now;
        } else if to == leader.host {
            leader.contacts.get_or_insert_with(from, PeerContact::default).to_leader = now;
        }
    }

    fn on_commit(&mut self, host: NodeId, now: SimTime) {
        if let Some(lost_at) = self.lost_at.take() {
            self.longest = self.longest.max(Some(now - lost_at));
        }
        let new = || ServingLeader { host, committed_at: now, contacts: HostMap::default() };
        self.leader.get_or_insert_with(new).committed_at = now;
    }
}

impl<P: Protocol> Measure<P> for FailoverTime<P> {
    fn name(&self) -> &'static str {
        FAILOVER_TIME
    }

    fn about(&self) -> &'static str {
        "the longest time from the loss of a leader until the next commit"
    }

    fn watches(&self) -> Watch {
        Watch::HANDLED | Watch::RECEIVED | Watch::CRASHED
    }

    fn observe(&mut self, seen: &Observation<'_, P>, world: &View<'_, P>) {
        let failovers = &mut self.failovers;
        match *seen {
            Observation::Received { from, to, .. } => failovers.on_message(from, to, world.now()),
            Observation::Crashed { host } if failovers.is_leader(host) => {
                failovers.lose_leader(world.members().len());
            }
            Observation::Handled { host, node } => {
                let term = leading_term(node);
                let has_stepped_down = term.is_none() && failovers.is_leader(host);
                if has_stepped_down || term > failovers.highest_term {
                    failovers.lose_leader(world.members().len());
                    failovers.highest_term = failovers.highest_term.max(term);
                }
                let commit = (self.commit_index)(node);
                if commit > failovers.highest_commit {
                    failovers.highest_commit = commit;
                    if term.is_some() && term == failovers.highest_term {
                        failovers.on_commit(host, world.now());
                    }
                }
            }
            _ => {}
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, P>) -> Option<f64> {
        if self.failovers.lost_at.is_some() {
            return Some(f64::INFINITY);
        }
        self.failovers.longest.map(|time| time.as_nanos() as f64)
    }
}
