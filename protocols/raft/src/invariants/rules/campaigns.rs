//! The rules for hosts that have lost contact with their leader.
//!
//! Any one host can win an election, so clients do not notice a host that never campaigns.

use std::time::Duration;

use seedbed_sim::Observation::{Booted, Received, Sent};
use seedbed_sim::{Invariant, InvariantResult, NodeId, View, Watch, invariant};

use super::{ensure_of, is_electable};
use crate::clients::FollowerRead;
use crate::invariants::slot_for;
use crate::log::Term;
use crate::message::{Append, Message};
use crate::node::{Raft, Role};

/// Campaign rule (section 5.2; thesis, section 4.2.2):
///
/// - a voter campaigns after an election timeout without a leader, unless it waits for its disk;
/// - learners and removed hosts start no campaign;
/// - a follower reports an unreachable leader exactly if a read has waited for an election timeout.
pub(super) fn campaign_rule() -> Box<dyn Invariant<Raft>> {
    let mut hosts: Vec<Campaigner> = Vec::new();
    let about = "a voter campaigns when it has no leader, and no other host does";
    let watches = Watch::BOOTED | Watch::RECEIVED | Watch::SENT;
    invariant::<Raft>("campaign-rule", about, watches, move |seen, world| {
        match *seen {
            Booted { host, .. } => *slot_for(&mut hosts, host) = Campaigner::default(),
            Received { to, message, .. } => {
                let Some(node) = world.node(to) else { return Ok(()) };
                let campaigner = slot_for(&mut hosts, to);
                campaigner.check_campaign(to, node, message)?;
                campaigner.record_message(to, node, message, world);
            }
            Sent { from, to, message } => {
                if let Message::AppendEntries(append) = message {
                    slot_for(&mut hosts, to).record_heartbeat(to, append, world);
                }
                return slot_for(&mut hosts, from).check_sent(from, to, message, world);
            }
            _ => {}
        }
        Ok(())
    })
}

/// One incarnation of a host.
#[derive(Default)]
struct Campaigner {
    timer: ElectionTimer,
    /// Whether the host was campaigning when it received its previous message.
    was_campaigning: bool,
    /// Whether that message ended a sync for which the host may have waited.
    has_synced: bool,
    /// Whether that message obliges the host to report an unreachable leader.
    must_report: bool,
    has_reported: bool,
    /// Whether a stream was blocked at that message. A report may then leave in a later step.
    is_blocked: bool,
}

/// The facts about a follower's election timer that follow from messages.
///
/// A paused or slow host is late with all its events, but keeps their order. The timer has
/// therefore fired before the host receives a message that was sent after the deadline.
#[derive(Clone, Copy, Default)]
enum ElectionTimer {
    #[default]
    Unknown,
    /// The current step may reset the timer. The host's next message leaves after that step.
    Resetting,
    /// The timer is due by this time on the host's monotonic clock.
    DueBy(Duration),
    /// The leader of `term` sends all rounds after `round` later than the deadline.
    Expired { term: Term, round: u64 },
}

impl Campaigner {
    fn check_campaign(&mut self, host: NodeId, node: &Raft, message: &Message) -> InvariantResult {
        let is_campaigning = match node.role() {
            Role::Follower(follower) => follower.pre_votes.is_some(),
            Role::Candidate(_) => true,
            Role::Leader(_) => false,
        };
        let was_campaigning = std::mem::replace(&mut self.was_campaigning, is_campaigning);
        if is_campaigning && !was_campaigning {
            ensure_of(host, is_electable(host, node), || {
                format!("campaigns in term {}, although it is not a voter", node.term())
            })?;
        }
        if let ElectionTimer::Expired { term, round } = self.timer
            && let Message::AppendEntries(append) = message
            && append.term == term
            && append.round > round
        {
            ensure_of(host, is_campaigning || !is_electable(host, node), || {
                "does not campaign after an election timeout without a leader".to_owned()
            })?;
        }
        // Few hosts lose their leader again after a stall, so this rule does not wait for that.
        ensure_of(host, !self.has_synced || !node.is_disk_stalled, || {
            "still refuses to campaign, although its stalled sync has completed".to_owned()
        })?;
        ensure_of(host, self.has_reported || self.is_blocked || !self.must_report, || {
            "does not report the leader that has left a read unanswered".to_owned()
        })
    }

    fn record_message(
        &mut self,
        host: NodeId,
        node: &Raft,
        message: &Message,
        world: &View<'_, Raft>,
    ) {
        self.has_synced = matches!(message, Message::Persisted { .. }) && !node.is_leader();
        self.has_reported = false;
        self.is_blocked = world.has_blocked_stream(host);
        self.must_report = must_report(host, node, message, world.monotonic_clock(host));
        let may_reset_timer = match *message {
            Message::Persisted { .. } | Message::SnapshotSaved { .. } => true,
            Message::PreVote { term, .. } => term > node.term(),
            _ => message.term() >= node.term(),
        };
        if !may_reset_timer {
            return;
        }
        // Behind a sync, the host's next message may come from an earlier step.
        let is_follower = matches!(node.role(), Role::Follower(_));
        self.timer = if is_follower && !world.disk_has_unsynced_writes(host) {
            ElectionTimer::Resetting
        } else {
            ElectionTimer::Unknown
        };
    }

    /// A leader sends `append` to `host`.
    fn record_heartbeat(&mut self, host: NodeId, append: &Append, world: &View<'_, Raft>) {
        let is_late = match self.timer {
            ElectionTimer::Unknown | ElectionTimer::Resetting => false,
            ElectionTimer::DueBy(deadline) => world.monotonic_clock(host) > deadline,
            ElectionTimer::Expired { term, .. } => append.term > term,
        };
        // The message may have waited for a sync, while the leader began further rounds.
        let mut leaders = world.all_nodes().filter(|(_, node)| node.term() == append.term);
        if is_late && let Some(leader) = leaders.find_map(|(_, node)| node.as_leader()) {
            let round = leader.rounds.current();
            self.timer = ElectionTimer::Expired { term: append.term, round };
        }
    }

    fn check_sent(
        &mut self,
        host: NodeId,
        to: NodeId,
        message: &Message,
        world: &View<'_, Raft>,
    ) -> InvariantResult {
        let Some(node) = world.node(host) else { return Ok(()) };
        if let ElectionTimer::Resetting = self.timer {
            // The extra heartbeat interval absorbs the rounding between drifting clocks.
            let timeout = node.params.election_timeout_max() + node.params.heartbeat();
            self.timer = ElectionTimer::DueBy(world.monotonic_clock(host) + timeout);
        }
        // A host that campaigns has no leader, so this pre-vote is a report.
        let Message::PreVote { is_cut_off_from_leader, .. } = *message else { return Ok(()) };
        let Some(leader) = node.leader().filter(|_| !self.is_blocked) else { return Ok(()) };
        self.has_reported = true;
        ensure_of(host, self.must_report, || {
            format!("reports {leader} as unreachable, although no read is overdue")
        })?;
        ensure_of(host, is_cut_off_from_leader || to == leader, || {
            format!("does not tell {to} that it cannot reach {leader}")
        })
    }
}

/// Whether `message` makes the follower repeat a read request that is older than a timeout.
fn must_report(host: NodeId, node: &Raft, message: &Message, now: Duration) -> bool {
    let Role::Follower(follower) = node.role() else { return false };
    let is_overdue = |read: &FollowerRead| {
        let is_repeated = now >= read.asked_at + node.params.heartbeat();
        let is_old = now > read.arrived_at + node.params.election_timeout_max();
        read.read_index.is_none() && is_repeated && is_old
    };
    let members = node.members();
    let mut voters = members.voters.iter().chain(&members.outgoing);
    matches!(message, Message::AppendEntries(append) if append.term == node.term())
        && node.params.pre_vote
        && follower.reads.iter().any(is_overdue)
        && voters.any(|voter| *voter != host)
}
