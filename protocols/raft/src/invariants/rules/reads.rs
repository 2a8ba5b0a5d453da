//! The rules that keep reads current. They fail even if no newer leader makes a read stale.

use std::collections::BTreeMap;
use std::time::Duration;

use seedbed_sim::Observation::{Handled, Received, Sent};
use seedbed_sim::{Invariant, InvariantResult, NodeId, SimTime, VecSet, Watch, invariant};

use super::{ensure_of, is_from_leader, protects_leader};
use crate::invariants::quorums::is_quorum;
use crate::invariants::slot_for;
use crate::log::{Index, Term};
use crate::message::{Message, ReadId};
use crate::node::Raft;

/// Conversions between drifting clocks round to whole nanoseconds.
pub(super) const ROUNDING: Duration = Duration::from_nanos(10);

/// Lease quorum (thesis, section 6.4.1): a quorum ignores candidates until the leader's lease ends.
/// After TimeoutNow, no host does.
pub(super) fn lease_quorum() -> Box<dyn Invariant<Raft>> {
    // The real time until which each host ignores candidates.
    let mut loyal_until: Vec<Option<SimTime>> = Vec::new();
    let mut handed_over: VecSet<Term> = VecSet::new();
    let about = "a lease ends before a quorum may vote for another host";
    invariant::<Raft>("lease-quorum", about, Watch::RECEIVED, move |seen, world| {
        let Received { to: host, message, .. } = *seen else { return Ok(()) };
        let Some(node) = world.node(host) else { return Ok(()) };
        let after = |span| world.now().saturating_add(world.real_span(host, span));
        if is_from_leader(message, node) && protects_leader(node) {
            let timeout = node.params.election_timeout_min();
            *slot_for(&mut loyal_until, host) = Some(after(timeout + ROUNDING));
        } else if let Message::TimeoutNow { term } = *message {
            handed_over.insert(term);
        }

        let Some(until) = node.lease_until() else { return Ok(()) };
        let remaining = until.saturating_sub(world.monotonic_clock(host));
        // During a change of the members, the lease may rely on the previous ones.
        if remaining.is_zero() || node.configs().latest_index() > node.commit() {
            return Ok(());
        }
        let end = Some(after(remaining));
        let is_loyal = |voter: NodeId| {
            voter == host || loyal_until.get(voter.index()).is_some_and(|until| *until >= end)
        };
        let term = node.term();
        ensure_of(host, is_quorum(node.members(), is_loyal) && !handed_over.contains(&term), || {
            format!("has a lease in term {term}, but a quorum may vote before it ends")
        })
    })
}

/// Read confirmed (thesis, section 6.4):
///
/// - a read index covers all entries that were committed before its request arrived;
/// - the leader had a lease then, or a quorum has followed the leader since then;
/// - a follower confirms only the heartbeat rounds that it has received in that term.
///
/// Invariants do not observe the requests of clients, so this one checks those of followers.
pub(super) fn read_confirmed() -> Box<dyn Invariant<Raft>> {
    let mut checker = ReadChecker::default();
    let about = "a leader confirms a read only with a lease, or with a later contact to a quorum";
    let watches = Watch::RECEIVED | Watch::SENT | Watch::HANDLED;
    invariant::<Raft>("read-confirmed", about, watches, move |seen, world| {
        match *seen {
            Handled { node, .. } => checker.commit = checker.commit.max(node.commit()),
            Received { from, to, message } => {
                let Some(node) = world.node(to) else { return Ok(()) };
                if let Message::ReadIndex { read_id, .. } = *message {
                    checker.record_request(node, from, read_id, world.monotonic_clock(to));
                } else if is_from_leader(message, node) {
                    checker.record_contact(to, message);
                }
            }
            Sent { from, message: &Message::AppendReply { term, round, .. }, .. } => {
                return ensure_of(from, round <= checker.contact(term, from).round, || {
                    format!("confirms round {round} of term {term}, which it has not received")
                });
            }
            Sent { from, to, message: &Message::ReadIndexReply { term, read_id, read_index } } => {
                let leader = world.node(from).filter(|node| node.term() == term);
                if let (Some(node), Some(index)) = (leader, read_index) {
                    return checker.check_reply(from, node, to, read_id, index);
                }
            }
            _ => {}
        }
        Ok(())
    })
}

#[derive(Default)]
struct ReadChecker {
    /// The highest commit index of any host.
    commit: Index,
    /// The number of messages from leaders that hosts have accepted.
    contact_count: u64,
    /// By term and follower.
    contacts: BTreeMap<(Term, NodeId), Contact>,
    /// By follower and read.
    requests: BTreeMap<(NodeId, ReadId), ReadRequest>,
}

/// The messages that a follower has accepted from the leader of one term.
#[derive(Clone, Copy, Default)]
struct Contact {
    /// The value of `contact_count` after the latest one.
    number: u64,
    /// The highest round.
    round: u64,
}

/// The situation when the first copy of a ReadIndex request arrived.
struct ReadRequest {
    commit: Index,
    contact_count: u64,
    config_index: Index,
    /// Whether the leader had a lease when any copy arrived.
    had_lease: bool,
}

impl ReadChecker {
    fn contact(&self, term: Term, host: NodeId) -> Contact {
        self.contacts.get(&(term, host)).copied().unwrap_or_default()
    }

    fn record_contact(&mut self, host: NodeId, message: &Message) {
        self.contact_count += 1;
        let contact = self.contacts.entry((message.term(), host)).or_default();
        contact.number = self.contact_count;
        if let Message::AppendEntries(append) = message {
            contact.round = contact.round.max(append.round);
        }
    }

    fn record_request(&mut self, node: &Raft, follower: NodeId, read_id: ReadId, now: Duration) {
        let request = self.requests.entry((follower, read_id)).or_insert(ReadRequest {
            commit: self.commit,
            contact_count: self.contact_count,
            config_index: node.configs().latest_index(),
            had_lease: false,
        });
        if node.lease_until().is_some_and(|until| now <= until) {
            request.had_lease = true;
        }
    }

    fn check_reply(
        &self,
        host: NodeId,
        node: &Raft,
        follower: NodeId,
        read_id: ReadId,
        index: Index,
    ) -> InvariantResult {
        let Some(request) = self.requests.get(&(follower, read_id)) else { return Ok(()) };
        let commit = request.commit;
        ensure_of(host, index >= commit, || {
            format!("gives {follower} the read index {index}, but index {commit} was committed")
        })?;
        // After a change of the members, either configuration may have confirmed the read.
        if request.had_lease || request.config_index != node.configs().latest_index() {
            return Ok(());
        }
        let has_followed = |voter| {
            voter == host || self.contact(node.term(), voter).number > request.contact_count
        };
        ensure_of(host, is_quorum(node.members(), has_followed), || {
            format!("confirms a read of {follower} without a lease or a later contact to a quorum")
        })
    }
}
