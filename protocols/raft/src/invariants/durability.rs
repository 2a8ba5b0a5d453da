//! Invariants that check that acknowledged state is durable and never regresses.

use std::mem::replace;

use seedbed_common::words;
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, Observation, VecMap, View, Watch, ensure,
    invariant, violation,
};

use super::history::History;
use super::{ConfigIndices, SharedHistory, slot_for};
use crate::log::{Index, Term};
use crate::members::Members;
use crate::message::{AppendOutcome, Message};
use crate::node::{Leader, Raft};
use crate::pipelining::Progress;

/// Persist before you send (figure 2: persistent state is "updated on stable storage before
/// responding to RPCs").
///
/// Checks each message against the sender's durable disk when the message leaves:
///
/// - a granted vote: term and vote are durable;
/// - an acknowledgement up to index n, including a leader's `Persisted`: the durable log matches
///   the leader's up to n;
/// - no message carries a term above its sender's.
///
/// A host whose disk lost acknowledged writes is not checked any further.
pub(super) fn persist_before_send(shared: SharedHistory) -> Box<dyn Invariant<Raft>> {
    let mut checker = AckChecker { shared, verified: Vec::new() };
    let watches = Watch::SENT | Watch::DURABLE | Watch::CRASHED;
    let about = "a host persists votes and entries before it acknowledges them";
    invariant::<Raft>("persist-before-send", about, watches, move |seen, world| match *seen {
        Observation::Sent { from, to, message } => checker.check(from, to, message, world),
        Observation::Durable { host } | Observation::Crashed { host } => {
            checker.shared.borrow_mut().disk_changed(host);
            *slot_for(&mut checker.verified, host) = None;
            Ok(())
        }
        _ => Ok(()),
    })
}

/// The state of [`persist_before_send`].
struct AckChecker {
    shared: SharedHistory,
    /// Each host's last verified acknowledgement. Cleared when the host's disk changes.
    verified: Vec<Option<Ack>>,
}

/// A host's claim, made in `term`, that it has the leader's log up to `index` on its disk.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Ack {
    term: Term,
    index: Index,
}

impl AckChecker {
    fn check(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &Message,
        world: &View<'_, Raft>,
    ) -> InvariantResult {
        let term = message.term();
        ensure(world.node(from).is_none_or(|node| node.term() >= term), || {
            let message =
                format!("{from} sends a message with term {term} before reaching that term");
            InvariantError::new(message).hosts(&[from]).item(format!("term {term}"))
        })?;
        let result = match *message {
            Message::VoteReply { granted: true, .. } => self.check_vote(from, to, term, world),
            Message::AppendReply { outcome: AppendOutcome::Matched { index }, .. }
            | Message::Persisted { index, .. } => {
                self.check_ack(from, to, Ack { term, index }, world)
            }
            Message::PreVote { .. }
            | Message::PreVoteReply { .. }
            | Message::Vote { .. }
            | Message::VoteReply { granted: false, .. }
            | Message::AppendEntries(_)
            | Message::AppendReply { outcome: AppendOutcome::Conflict { .. }, .. }
            | Message::InstallSnapshot(_)
            | Message::InstallReply { .. }
            | Message::TimeoutNow { .. }
            | Message::UnreachableVoter { .. }
            | Message::SnapshotSaved { .. }
            | Message::ReadIndex { .. }
            | Message::ReadIndexReply { .. } => Ok(()),
        };
        if world.disk_has_lost_writes(from) { Ok(()) } else { result }
    }

    fn check_vote(
        &self,
        host: NodeId,
        candidate: NodeId,
        term: Term,
        world: &View<'_, Raft>,
    ) -> InvariantResult {
        let state = self.shared.borrow_mut().durable_state(host, world);
        // A later durable term also prevents a second vote in this term.
        let is_durable = state.is_some_and(|state| {
            state.term > term || (state.term == term && state.voted_for == Some(candidate))
        });
        ensure(is_durable, || {
            let message = format!(
                "{host} votes for {candidate} in term {term}, but has not persisted the vote"
            );
            InvariantError::new(message).hosts(&[host]).item(format!("term {term}"))
        })
    }

    fn check_ack(
        &mut self,
        host: NodeId,
        leader: NodeId,
        ack: Ack,
        world: &View<'_, Raft>,
    ) -> InvariantResult {
        let verified = slot_for(&mut self.verified, host);
        if *verified == Some(ack) {
            return Ok(());
        }
        let Ack { term, index } = ack;
        let mut history = self.shared.borrow_mut();
        let durable_term = history.durable_state(host, world).map_or(0, |state| state.term);
        ensure(durable_term >= term, || {
            let message = format!(
                "{host} acknowledges entries in term {term}, but only term {durable_term} is on \
                 its disk"
            );
            InvariantError::new(message).hosts(&[host]).item(format!("term {term}"))
        })?;
        let len = history.durable_log(host, world).len();
        ensure(len >= index, || {
            let message = format!(
                "{host} acknowledges entries up to {index}, but its durable log ends at {len}"
            );
            InvariantError::new(message).hosts(&[host]).item(format!("index {index}"))
        })?;
        // A deposed leader's log may have changed since it sent the entries.
        if let Some(node) = world.node(leader)
            && node.leading_term() == Some(term)
        {
            ensure(history.is_replicated(leader, node, host, index, world), || {
                let message = format!(
                    "{host} acknowledges entries up to {index}, but its durable log differs from \
                     the log of {leader}"
                );
                InvariantError::new(message).hosts(&[host, leader]).item(format!("index {index}"))
            })?;
        }
        *verified = Some(ack);
        Ok(())
    }
}

/// Quorum log (section 5.4.3): a committed entry is on a majority of disks, so every election
/// quorum includes a host that has it.
///
/// Checks the durable log of every host, up or down. When a leader commits, a quorum must have all
/// committed entries. When a disk loses committed entries, the hosts without those entries must not
/// form a quorum.
pub(super) fn quorum_log(shared: SharedHistory) -> Box<dyn Invariant<Raft>> {
    let mut copies = DurableCopies::default();
    let mut config_indices = ConfigIndices::default();
    let watches = Watch::HANDLED | Watch::DURABLE | Watch::CRASHED;
    let about = "a committed entry is on the disks of a majority";
    invariant::<Raft>("quorum-log", about, watches, move |seen, world| {
        let mut history = shared.borrow_mut();
        match *seen {
            Observation::Handled { host, node } => {
                let config_index = config_indices.observe(host, node);
                if node.commit() > copies.counted {
                    history.record_commits(host, node);
                    copies.set_members(node.configs().at(config_index));
                    copies.recount(&mut history, world);
                    // A follower learns of a commit late, so its configuration may be another one.
                    if node.is_leader() {
                        return copies.check_quorum_holds();
                    }
                    return copies.check_no_quorum_lacks();
                }
            }
            Observation::Durable { host } | Observation::Crashed { host } => {
                history.disk_changed(host);
                let held_all = *slot_for(&mut copies.holders, host);
                if held_all && !holds_all(&mut history, host, world) {
                    copies.recount(&mut history, world);
                    return copies.check_no_quorum_lacks();
                }
            }
            _ => {}
        }
        Ok(())
    })
}

/// Tracks which disks hold all committed entries.
#[derive(Default)]
struct DurableCopies {
    /// For each host, whether its disk had all committed entries at the last check.
    holders: Vec<bool>,
    /// The number of committed entries at the last check.
    counted: Index,
    /// The configuration that defines the quorum.
    members: Members,
    /// The hosts of `members`.
    hosts: Vec<NodeId>,
}

impl DurableCopies {
    fn set_members(&mut self, members: &Members) {
        if self.members != *members {
            self.members = members.clone();
            self.hosts = members.hosts();
        }
    }

    fn recount(&mut self, history: &mut History, world: &View<'_, Raft>) {
        self.counted = history.committed();
        for &host in &self.hosts {
            *slot_for(&mut self.holders, host) = holds_all(history, host, world);
        }
    }

    fn holds(&self, host: NodeId) -> bool {
        self.holders[host.index()]
    }

    fn check_quorum_holds(&self) -> InvariantResult {
        ensure(self.members.is_quorum(|host| self.holds(host)), || self.too_few_copies())
    }

    fn check_no_quorum_lacks(&self) -> InvariantResult {
        ensure(!self.members.is_quorum(|host| !self.holds(host)), || self.too_few_copies())
    }

    fn too_few_copies(&self) -> InvariantError {
        let index = self.counted;
        let holders = self.hosts.iter().filter(|host| self.holds(**host));
        let message = format!(
            "index {index} is committed, but is durable only on {}, which is not a quorum of {}",
            words::bracketed(holders),
            self.members
        );
        InvariantError::new(message).item(format!("index {index}"))
    }
}

/// Whether the durable log of `host` has every committed entry. Always true if the host's disk lost
/// acknowledged writes.
fn holds_all(history: &mut History, host: NodeId, world: &View<'_, Raft>) -> bool {
    let index = history.committed();
    let committed = history.ledger(index).map(|committed| committed.entry);
    history.durable_log(host, world).get(index) == committed || world.disk_has_lost_writes(host)
}

/// Monotone (figure 2): the term and the commit index never decrease within an incarnation. A match
/// index never decreases within a term.
///
/// A crash may roll back the term if the host acknowledged nothing in that term.
/// `persist-before-send` covers the other cases.
pub(super) fn monotone() -> Box<dyn Invariant<Raft>> {
    let mut table: Vec<LastSeen> = Vec::new();
    let about = "terms, commit indices and match indices never decrease";
    invariant::<Raft>("monotone", about, Watch::HANDLED | Watch::CRASHED, move |seen, _| {
        let (host, node) = match *seen {
            Observation::Handled { host, node } => (host, node),
            Observation::Crashed { host } => {
                *slot_for(&mut table, host) = LastSeen::default();
                return Ok(());
            }
            _ => return Ok(()),
        };
        let known = slot_for(&mut table, host);
        let term = replace(&mut known.term, node.term());
        let commit = replace(&mut known.commit, node.commit());
        ensure(node.term() >= term, || {
            format!("the term of {host} fell from {term} to {}", node.term())
        })?;
        ensure(node.commit() >= commit, || {
            format!("the commit index of {host} fell from {commit} to {}", node.commit())
        })?;
        match node.as_leader() {
            Some(leader) => known.check_matches(host, leader, node.term()),
            None => Ok(()),
        }
    })
}

/// The values that [`monotone`] last saw on a host.
#[derive(Debug, Default)]
struct LastSeen {
    term: Term,
    commit: Index,
    /// The last term in which the host was leader.
    led: Term,
    /// Its followers in that term, with their match indices.
    matched: Vec<(NodeId, Index)>,
}

impl LastSeen {
    fn check_matches(&mut self, host: NodeId, leader: &Leader, term: Term) -> InvariantResult {
        if replace(&mut self.led, term) != term {
            self.matched.clear();
        }
        let followers = leader.progress.iter().map(|progress| progress.host);
        if !followers.clone().eq(self.matched.iter().map(|(follower, _)| *follower)) {
            // If a member is removed and added again, its match index restarts at 0.
            let known: VecMap<NodeId, Index> = self.matched.drain(..).collect();
            let match_of = |follower| (follower, known.get(&follower).copied().unwrap_or(0));
            self.matched.extend(followers.map(match_of));
        }
        for ((follower, known), progress) in self.matched.iter_mut().zip(&leader.progress) {
            let matched = progress.matched;
            let before = replace(known, matched);
            if matched < before {
                return violation(format!(
                    "{host} leads term {term}, and its match index for {follower} fell from \
                     {before} to {matched}"
                ));
            }
        }
        Ok(())
    }
}

/// Progress truth (section 5.3):
///
/// - each follower's disk has the leader's log up to `matchIndex`;
/// - the leader's disk has its log up to `persisted`;
/// - `nextIndex` is greater than `matchIndex`;
/// - the leader's commit index is within its log.
///
/// Checks only the newest leader. An older leader's match indices may be out of date, because its
/// successor can overwrite the followers' entries.
pub(super) fn progress_truth(shared: SharedHistory) -> Box<dyn Invariant<Raft>> {
    let mut newest: Term = 0;
    // Each host's last verified match index.
    let mut verified: Vec<Index> = Vec::new();
    let watches = Watch::HANDLED | Watch::DURABLE | Watch::CRASHED;
    let about = "a follower's disk has the leader's log up to its match index";
    invariant::<Raft>("progress-truth", about, watches, move |seen, world| {
        let (host, node) = match *seen {
            Observation::Handled { host, node } => (host, node),
            Observation::Durable { host } | Observation::Crashed { host } => {
                shared.borrow_mut().disk_changed(host);
                return Ok(());
            }
            _ => return Ok(()),
        };
        let Some(leader) = node.as_leader().filter(|_| node.term() >= newest) else {
            return Ok(());
        };
        if replace(&mut newest, node.term()) != node.term() {
            verified.clear();
        }
        ensure(node.commit() <= node.log().last_index(), || {
            format!("{host} committed beyond its log")
        })?;
        for &Progress { host: follower, matched, next, .. } in &leader.progress {
            ensure(next > matched, || {
                let message = format!(
                    "{host} has next index {next} for {follower}, which is not above the match \
                     index {matched}"
                );
                InvariantError::new(message).hosts(&[host, follower])
            })?;
        }
        let mut history = shared.borrow_mut();
        let others = leader.progress.iter().map(|progress| (progress.host, progress.matched));
        for (follower, matched) in others.chain([(host, leader.persisted)]) {
            if replace(slot_for(&mut verified, follower), matched) == matched {
                continue;
            }
            let is_true = history.is_replicated(host, node, follower, matched, world);
            ensure(is_true || world.disk_has_lost_writes(follower), || {
                let message = format!(
                    "{host} has match index {matched} for {follower}, whose durable log does not \
                     match up to that index"
                );
                InvariantError::new(message).hosts(&[host, follower])
            })?;
        }
        Ok(())
    })
}
