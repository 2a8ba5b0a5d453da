//! The rules for pending requests. A client's retry would hide a request that a host forgets.

use std::collections::BTreeMap;
use std::time::Duration;

use seedbed_sim::Observation::{Booted, Received, Sent};
use seedbed_sim::{Invariant, InvariantResult, NodeId, OpId, View, Watch, invariant};

use super::ensure_of;
use super::reads::ROUNDING;
use crate::clients::{FollowerRead, Reader};
use crate::invariants::slot_for;
use crate::log::{Index, Term};
use crate::message::{Message, ReadId};
use crate::node::{Leader, Raft, Role};
use crate::params::Reads;

/// Requests answered (section 8; thesis, section 6.4):
///
/// - a leader answers a write once it is committed, and a read once its round is confirmed;
/// - a leader answers a follower's new read, or starts a round for it;
/// - a leader with a lease needs no round;
/// - a follower answers a read once it has committed up to the read index;
/// - until it has that index, it repeats its request, but at most once per heartbeat interval;
/// - no two reads of a host share an id, because a late reply would then match the wrong one.
pub(super) fn requests_answered() -> Box<dyn Invariant<Raft>> {
    let mut followers: Vec<ReadRecords> = Vec::new();
    let mut leaders: Vec<LeaderReads> = Vec::new();
    let about = "a host answers each request as soon as it can, and repeats lost read requests";
    let watches = Watch::BOOTED | Watch::RECEIVED | Watch::SENT;
    invariant::<Raft>("requests-answered", about, watches, move |seen, world| {
        match *seen {
            Booted { host, .. } => *slot_for(&mut leaders, host) = LeaderReads::default(),
            Received { from, to, message } => {
                slot_for(&mut leaders, to).check_received(from, to, message, world)?;
            }
            Sent { from, to, message } => {
                slot_for(&mut leaders, from).check_sent(from, to, message, world)?;
            }
            _ => {}
        }
        let (Received { to: host, message, .. }
        | Sent { from: host, message: message @ Message::ReadIndex { .. }, .. }) = *seen
        else {
            return Ok(());
        };
        let Some(node) = world.node(host) else { return Ok(()) };
        let reads = match node.role() {
            Role::Leader(leader) => return check_leader(host, node, leader),
            Role::Follower(follower) => &follower.reads,
            Role::Candidate(_) => return Ok(()),
        };
        for read in reads {
            let records = slot_for(&mut followers, host);
            let record = records.entry(read.read_id).or_insert_with(|| ReadRecord::new(read));
            let now = world.monotonic_clock(host);
            record.check(host, node, read, now)?;
            if message.term() == node.term() {
                record.observe(read, message, matches!(seen, Sent { .. }), now);
            }
        }
        Ok(())
    })
}

fn check_leader(host: NodeId, node: &Raft, leader: &Leader) -> InvariantResult {
    if let Some(write) = leader.writes.front() {
        ensure_of(host, write.index > node.commit(), || {
            format!("has committed index {}, but has not answered {}", write.index, write.client)
        })?;
    }
    let round = leader.rounds.confirmed();
    ensure_of(host, leader.reads.first().is_none_or(|read| read.round > round), || {
        format!("has confirmed round {round}, but has not answered a read that waits for it")
    })
}

/// The messages that concern the reads at a leader.
#[derive(Default)]
struct LeaderReads {
    /// The follower's read that the current step must answer or start a round for.
    new_read: Option<Reader>,
    /// The term and the number of the latest round that has left the host.
    round: (Term, u64),
    /// The log index of the host's latest configuration when that round left.
    config_index: Index,
    /// Whether a stream was blocked at the latest message. A round may then leave in a later step.
    is_blocked: bool,
}

impl LeaderReads {
    fn check_received(
        &mut self,
        from: NodeId,
        host: NodeId,
        message: &Message,
        world: &View<'_, Raft>,
    ) -> InvariantResult {
        ensure_of(host, self.new_read.is_none(), || {
            "ignores the request of a follower for a read index".to_owned()
        })?;
        self.is_blocked = world.has_blocked_stream(host);
        if let Message::ReadIndex { term, read_id } = *message
            && !self.is_blocked
            && let Some(node) = world.node(host).filter(|node| node.term() == term)
            && let Some(leader) = node.as_leader()
        {
            let reader = Reader::Follower { host: from, read_id };
            let is_new = leader.reads.iter().all(|read| read.reader != reader);
            self.new_read = is_new.then_some(reader);
        }
        Ok(())
    }

    fn check_sent(
        &mut self,
        host: NodeId,
        to: NodeId,
        message: &Message,
        world: &View<'_, Raft>,
    ) -> InvariantResult {
        if let Message::ReadIndexReply { read_id, .. } = *message {
            self.new_read.take_if(|reader| *reader == Reader::Follower { host: to, read_id });
        }
        let Message::AppendEntries(append) = message else { return Ok(()) };
        if (append.term, append.round) <= self.round {
            return Ok(());
        }
        self.round = (append.term, append.round);
        let Some(node) = world.node(host) else { return Ok(()) };
        let Some(leader) = node.as_leader() else { return Ok(()) };
        // The leader counts old replies against new members only when it starts a round. It may
        // thus gain its lease after it has found that the read needs this round.
        let has_new_members = self.config_index != node.configs().latest_index();
        self.config_index = node.configs().latest_index();
        let Some(read) = leader.reads.last().filter(|read| read.round == append.round) else {
            return Ok(());
        };
        self.new_read.take_if(|reader| *reader == read.reader);
        let needs_round = !has_lease(node, leader, world.monotonic_clock(host));
        ensure_of(host, needs_round || self.is_blocked || has_new_members, || {
            format!("starts round {} for a read, although it has a lease", append.round)
        })
    }
}

/// This repeats `Raft::lease_until`, so that a lease that is too short shows.
fn has_lease(node: &Raft, leader: &Leader, now: Duration) -> bool {
    let timeout = node.params.election_timeout_min();
    let age = now.saturating_sub(leader.rounds.confirmed_at());
    let drift = timeout * node.params.clock_drift_ppm / 500_000;
    let is_granted = leader.rounds.confirmed() > 0 && !leader.has_sent_timeout_now;
    node.params.reads == Reads::Lease && is_granted && age + drift + ROUNDING < timeout
}

/// The reads of one host, in all its incarnations.
type ReadRecords = BTreeMap<ReadId, ReadRecord>;

/// The messages that concern one read at a follower.
struct ReadRecord {
    client: OpId,
    /// The number of ReadIndex requests that have left the host.
    request_count: u32,
    has_reply: bool,
    /// The time of the latest AppendEntries, on the host's monotonic clock.
    heartbeat_at: Duration,
}

impl ReadRecord {
    fn new(read: &FollowerRead) -> ReadRecord {
        let FollowerRead { client, arrived_at, .. } = *read;
        ReadRecord { client, request_count: 0, has_reply: false, heartbeat_at: arrived_at }
    }

    fn observe(&mut self, read: &FollowerRead, message: &Message, is_sent: bool, now: Duration) {
        match *message {
            Message::ReadIndex { read_id, .. } if is_sent && read_id == read.read_id => {
                self.request_count += 1;
            }
            Message::ReadIndexReply { read_id, .. } if read_id == read.read_id => {
                self.has_reply = true;
            }
            Message::AppendEntries(_) => self.heartbeat_at = now,
            _ => {}
        }
    }

    fn check(
        &self,
        host: NodeId,
        node: &Raft,
        read: &FollowerRead,
        now: Duration,
    ) -> InvariantResult {
        let client = read.client;
        ensure_of(host, client == self.client, || {
            format!("uses the same read id for {} and for {client}", self.client)
        })?;
        ensure_of(host, self.has_reply == read.read_index.is_some(), || {
            format!("has not matched the leader's reply with the read {client}")
        })?;
        if let Some(index) = read.read_index {
            // After a snapshot, the answer waits for the next heartbeat.
            return ensure_of(
                host,
                index > node.commit() || index <= node.snapshot().index,
                || format!("has committed the read index {index}, but has not answered {client}"),
            );
        }
        let interval = node.params.heartbeat();
        ensure_of(host, self.heartbeat_at <= read.asked_at + interval, || {
            format!("does not repeat its unanswered request for the read index of {client}")
        })?;
        let retries = self.request_count.saturating_sub(1);
        ensure_of(host, read.arrived_at + interval * retries <= now, || {
            format!("requests the read index of {client} more than once per heartbeat interval")
        })
    }
}
