//! The time and the messages from the loss of a leader to the next commit.
//!
//! A leader is lost when it crashes, steps down or is replaced. A paused, partitioned or hung
//! leader became useless earlier than that. So a failover starts when the old leader last served:
//! it committed an entry, or it had none to commit and exchanged messages with a majority.
//! If an idle leader crashes before any other host has missed it, the failover starts at the crash.
//! The failover ends when a new leader commits an entry, or has none to commit.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use seedbed_sim::{NodeId, Observation, SimTime, View, Watch};

use super::host_map::HostMap;
use super::leader::leading_term;
use crate::{Measure, Protocol, RunTotals};

const FAILOVER_TIME: &str = "failover_time_ns";
const FAILOVER_MESSAGES: &str = "failover_messages";

/// The [`measures`] and the latency, for [`main_measures`](crate::ProtocolInfo::main_measures).
pub const MEASURES: &[&str] = &[FAILOVER_TIME, FAILOVER_MESSAGES, "latency_p50_ns"];

/// How far a node has come in its replicated log.
#[derive(Clone, Copy, Debug)]
pub struct LogProgress {
    /// The highest index that the node knows to be committed.
    pub commit: u64,
    /// Whether the node waits for a majority to accept an entry. Only a leader's value is used.
    pub is_waiting: bool,
}

/// Measures each failover of a run. The first election is not a failover.
/// Both measures must be main measures, because the second reads the result of the first.
pub fn measures<P: Protocol>(progress_of: fn(&P) -> LogProgress) -> Vec<Box<dyn Measure<P>>> {
    let failovers = Failovers::default();
    let messages = FailoverMessages(Rc::clone(&failovers.outages));
    vec![Box::new(FailoverTime { progress_of, failovers }), Box::new(messages)]
}

struct FailoverTime<P> {
    progress_of: fn(&P) -> LogProgress,
    failovers: Failovers,
}

struct FailoverMessages(Rc<Outages>);

/// A point in a run.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Moment {
    time: SimTime,
    /// The messages that hosts have received until then.
    messages: u64,
}

struct FailoverCost {
    time: Duration,
    messages: u64,
}

#[derive(Default)]
struct Outages {
    /// The start of the current failover.
    lost_at: Cell<Option<Moment>>,
    finished: RefCell<Vec<FailoverCost>>,
}

impl Outages {
    fn values(&self, number_of: fn(&FailoverCost) -> f64) -> Vec<f64> {
        let mut values: Vec<f64> = self.finished.borrow().iter().map(number_of).collect();
        if self.lost_at.get().is_some() {
            values.push(f64::INFINITY);
        }
        values
    }
}

#[derive(Default)]
struct Failovers {
    /// Invariant: `leader` and `outages.lost_at` are never both set.
    leader: Option<ServingLeader>,
    outages: Rc<Outages>,
    /// The highest term that has had a leader.
    highest_term: Option<u64>,
    /// The leader of that term, which may not have served yet.
    elected: Option<NodeId>,
    highest_commit: u64,
    messages: u64,
}

/// A leader that has committed an entry, or had none to commit.
struct ServingLeader {
    host: NodeId,
    served_at: Moment,
    is_waiting: bool,
    contacts: HostMap<PeerContact>,
    /// The latest message between two other hosts. Followers send these only in elections.
    bypassed_at: Moment,
}

/// When the latest message arrived in each direction, while the leader had nothing to commit.
#[derive(Default)]
struct PeerContact {
    from_leader: Moment,
    to_leader: Moment,
}

impl ServingLeader {
    /// The last time at which this leader is known to have had a majority of `members` hosts.
    fn last_majority(&self, members: usize) -> Moment {
        let contacts = self.contacts.iter();
        let mut times: Vec<Moment> =
            contacts.map(|(_, contact)| contact.from_leader.min(contact.to_leader)).collect();
        times.sort_unstable();
        // The leader and half of the members, rounded down, are a majority.
        let contact = times.len().checked_sub(members / 2).and_then(|index| times.get(index));
        contact.map_or(self.served_at, |time| self.served_at.max(*time))
    }
}

impl Failovers {
    fn is_leader(&self, host: NodeId) -> bool {
        self.leader.as_ref().is_some_and(|leader| leader.host == host)
    }

    fn lose_leader(&mut self, members: usize) {
        if let Some(leader) = self.leader.take() {
            self.outages.lost_at.set(Some(leader.last_majority(members)));
        }
    }

    fn on_leader_crash(&mut self, members: usize, time: SimTime) {
        let now = Moment { time, messages: self.messages };
        let lost_at = match self.leader.take() {
            Some(leader) => {
                let served_at = leader.last_majority(members);
                let was_missed = leader.is_waiting || leader.bypassed_at > served_at;
                if was_missed { served_at } else { now }
            }
            None => self.outages.lost_at.get().unwrap_or(now),
        };
        self.outages.lost_at.set(Some(lost_at));
    }

    #[inline]
    fn on_message(&mut self, from: NodeId, to: NodeId, time: SimTime) {
        if from == to {
            return;
        }
        self.messages += 1;
        let Some(leader) = &mut self.leader else { return };
        // Heartbeats go on while a disk hangs, so they prove nothing about a waiting leader.
        if leader.is_waiting {
            return;
        }
        let now = Moment { time, messages: self.messages };
        if from == leader.host {
            leader.contacts.get_or_insert_with(to, PeerContact::default).from_leader = now;
        } else if to == leader.host {
            leader.contacts.get_or_insert_with(from, PeerContact::default).to_leader = now;
        } else {
            leader.bypassed_at = now;
        }
    }

    /// The leader of the highest term has handled an event.
    fn on_leader_step(&mut self, host: NodeId, progress: LogProgress, time: SimTime) {
        let LogProgress { commit, is_waiting } = progress;
        let now = Moment { time, messages: self.messages };
        let has_committed = commit > self.highest_commit;
        if let Some(leader) = &mut self.leader {
            leader.is_waiting = is_waiting;
            if has_committed {
                leader.served_at = now;
            }
        } else if has_committed || !is_waiting {
            self.elected = Some(host);
            let contacts = HostMap::default();
            self.leader = Some(ServingLeader {
                host,
                served_at: now,
                is_waiting,
                contacts,
                bypassed_at: now,
            });
            if let Some(lost_at) = self.outages.lost_at.take() {
                self.outages.finished.borrow_mut().push(FailoverCost {
                    time: now.time - lost_at.time,
                    messages: now.messages - lost_at.messages,
                });
            }
        }
    }
}

impl<P: Protocol> Measure<P> for FailoverTime<P> {
    fn name(&self) -> &'static str {
        FAILOVER_TIME
    }

    fn about(&self) -> &'static str {
        "the time from one loss of a leader until the next commit"
    }

    fn watches(&self) -> Watch {
        Watch::HANDLED | Watch::RECEIVED | Watch::CRASHED
    }

    fn observe(&mut self, seen: &Observation<'_, P>, world: &View<'_, P>) {
        let failovers = &mut self.failovers;
        match *seen {
            Observation::Received { from, to, .. } => failovers.on_message(from, to, world.now()),
            Observation::Crashed { host } if failovers.elected == Some(host) => {
                failovers.on_leader_crash(world.members().len(), world.now());
            }
            Observation::Handled { host, node } => {
                let term = leading_term(node);
                let has_stepped_down = term.is_none() && failovers.is_leader(host);
                if has_stepped_down || term > failovers.highest_term {
                    failovers.lose_leader(world.members().len());
                    failovers.highest_term = failovers.highest_term.max(term);
                    failovers.elected = Some(host);
                }
                let progress = (self.progress_of)(node);
                if term.is_some() && term == failovers.highest_term {
                    failovers.on_leader_step(host, progress, world.now());
                }
                failovers.highest_commit = failovers.highest_commit.max(progress.commit);
            }
            _ => {}
        }
    }

    fn value(&self, _: &RunTotals<'_>, world: &View<'_, P>) -> Option<f64> {
        self.occurrences(world).into_iter().reduce(f64::max)
    }

    fn occurrences(&self, _: &View<'_, P>) -> Vec<f64> {
        self.failovers.outages.values(|cost| cost.time.as_nanos() as f64)
    }
}

impl<P: Protocol> Measure<P> for FailoverMessages {
    fn name(&self) -> &'static str {
        FAILOVER_MESSAGES
    }

    fn about(&self) -> &'static str {
        "messages between hosts during one failover, without lost ones and client traffic"
    }

    fn watches(&self) -> Watch {
        Watch::empty()
    }

    fn observe(&mut self, _: &Observation<'_, P>, _: &View<'_, P>) {}

    fn value(&self, _: &RunTotals<'_>, world: &View<'_, P>) -> Option<f64> {
        self.occurrences(world).into_iter().reduce(f64::max)
    }

    fn occurrences(&self, _: &View<'_, P>) -> Vec<f64> {
        self.0.values(|cost| cost.messages as f64)
    }
}
