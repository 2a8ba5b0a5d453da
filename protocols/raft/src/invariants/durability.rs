//! Invariants that check that acknowledged state is durable and never regresses.

use std::mem::replace;

use seedbed_common::words;
use seedbed_sim::{InvariantError, InvariantResult, NodeId, VecMap, View, ensure, violation};

use super::check::{Check, DiskChange, Outgoing, Step};
use super::history::History;
use super::slot_for;
use crate::log::{Index, Term};
use crate::members::Members;
use crate::message::{AppendOutcome, Message};
use crate::node::Raft;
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
#[derive(Default)]
pub(super) struct PersistBeforeSend {
    /// Each host's last verified acknowledgement. Cleared when the host's disk changes.
    verified: Vec<Option<Ack>>,
}

impl Check for PersistBeforeSend {
    const NAME: &'static str = "persist-before-send";
    const ABOUT: &'static str = "a host persists votes and entries before it acknowledges them";

    #[inline]
    fn on_send(&mut self, outgoing: &Outgoing<'_>, history: &mut History) -> InvariantResult {
        let Outgoing { from, to, message, sender, world } = *outgoing;
        let term = message.term();
        ensure(sender.is_none_or(|node| node.term() >= term), || {
            let message =
                format!("{from} sends a message with term {term} before reaching that term");
            InvariantError::new(message).hosts(&[from]).item(format!("term {term}"))
        })?;
        let result = match *message {
            Message::VoteReply { granted: true, .. } => check_vote(from, to, term, history, world),
            Message::AppendReply { outcome: AppendOutcome::Matched { index }, .. }
            | Message::Persisted { index, .. } => {
                self.check_ack(from, to, Ack { term, index }, history, world)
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
        if result.is_err() && world.disk_has_lost_writes(from) { Ok(()) } else { result }
    }

    #[inline]
    fn on_disk_change(&mut self, change: &DiskChange<'_>, _: &mut History) -> InvariantResult {
        *slot_for(&mut self.verified, change.host) = None;
        Ok(())
    }
}

/// A host's claim, made in `term`, that it has the leader's log up to `index` on its disk.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Ack {
    term: Term,
    index: Index,
}

fn check_vote(
    host: NodeId,
    candidate: NodeId,
    term: Term,
    history: &mut History,
    world: &View<'_, Raft>,
) -> InvariantResult {
    let state = history.durable_state(host, world);
    // A later durable term also prevents a second vote in this term.
    let is_durable = state.is_some_and(|state| {
        state.term > term || (state.term == term && state.voted_for == Some(candidate))
    });
    ensure(is_durable, || {
        let message =
            format!("{host} votes for {candidate} in term {term}, but has not persisted the vote");
        InvariantError::new(message).hosts(&[host]).item(format!("term {term}"))
    })
}

impl PersistBeforeSend {
    fn check_ack(
        &mut self,
        host: NodeId,
        leader: NodeId,
        ack: Ack,
        history: &mut History,
        world: &View<'_, Raft>,
    ) -> InvariantResult {
        let verified = slot_for(&mut self.verified, host);
        if *verified == Some(ack) {
            return Ok(());
        }
        let Ack { term, index } = ack;
        let durable_term = history.durable_state(host, world).map_or(0, |state| state.term);
        ensure(durable_term >= term, || {
            let message = format!(
                "{host} acknowledges entries in term {term}, but only term {durable_term} is on \
                 its disk"
            );
            InvariantError::new(message).hosts(&[host]).item(format!("term {term}"))
        })?;
        // A paused host sends the message long after its sync. A later leader may have replaced the
        // entries by then, as it may while the message is in flight.
        if durable_term > term {
            return Ok(());
        }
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
#[derive(Default)]
pub(super) struct QuorumLog {
    /// For each host, whether its disk had all committed entries at the last check.
    holders: Vec<bool>,
    /// The number of committed entries at the last check.
    counted: Index,
    /// The configuration that defines the quorum.
    members: Members,
    /// The hosts of `members`.
    hosts: Vec<NodeId>,
}

impl Check for QuorumLog {
    const NAME: &'static str = "quorum-log";
    const ABOUT: &'static str = "a committed entry is on the disks of a majority";

    #[inline]
    fn after_step(&mut self, step: &Step<'_>, history: &mut History) -> InvariantResult {
        if step.node.commit() <= self.counted {
            return Ok(());
        }
        self.set_members(step.members_before());
        self.recount(history, step.world);
        // A follower learns of a commit late, so its configuration may be another one.
        if step.node.is_leader() { self.check_quorum_holds() } else { self.check_no_quorum_lacks() }
    }

    #[inline]
    fn on_disk_change(
        &mut self,
        change: &DiskChange<'_>,
        history: &mut History,
    ) -> InvariantResult {
        let DiskChange { host, world } = *change;
        let held_all = *slot_for(&mut self.holders, host);
        if !held_all || holds_all(history, host, world) {
            return Ok(());
        }
        self.recount(history, world);
        self.check_no_quorum_lacks()
    }
}

impl QuorumLog {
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
#[derive(Default)]
pub(super) struct Monotone {
    /// For each host, its followers in the last term that it led, with their match indices.
    matches: Vec<Vec<(NodeId, Index)>>,
}

impl Check for Monotone {
    const NAME: &'static str = "monotone";
    const ABOUT: &'static str = "terms, commit indices and match indices never decrease";

    #[inline]
    fn after_step(&mut self, step: &Step<'_>, _: &mut History) -> InvariantResult {
        let Step { host, node, before, .. } = *step;
        ensure(node.term() >= before.term, || {
            format!("the term of {host} fell from {} to {}", before.term, node.term())
        })?;
        ensure(node.commit() >= before.commit, || {
            format!("the commit index of {host} fell from {} to {}", before.commit, node.commit())
        })?;
        let Some(leader) = node.as_leader() else { return Ok(()) };
        let known = slot_for(&mut self.matches, host);
        if step.is_elected() {
            known.clear();
        }
        check_matches(step, &leader.progress, known)
    }
}

/// Compares the followers of a leader with their `known` match indices, and updates those.
fn check_matches(
    step: &Step<'_>,
    followers: &[Progress],
    known: &mut Vec<(NodeId, Index)>,
) -> InvariantResult {
    let are_same = known.len() == followers.len()
        && known.iter().zip(followers).all(|((host, _), progress)| *host == progress.host);
    if !are_same {
        // If a member is removed and added again, its match index restarts at 0.
        let old: VecMap<NodeId, Index> = known.drain(..).collect();
        for progress in followers {
            known.push((progress.host, old.get(&progress.host).copied().unwrap_or(0)));
        }
    }
    for ((_, known), progress) in known.iter_mut().zip(followers) {
        if progress.matched < *known {
            return violation(format!(
                "{} leads term {}, and its match index for {} fell from {known} to {}",
                step.host,
                step.node.term(),
                progress.host,
                progress.matched
            ));
        }
        *known = progress.matched;
    }
    Ok(())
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
#[derive(Default)]
pub(super) struct ProgressTruth {
    /// The term of the newest leader.
    newest: Term,
    /// Each host's last verified match index.
    verified: Vec<Index>,
}

impl Check for ProgressTruth {
    const NAME: &'static str = "progress-truth";
    const ABOUT: &'static str = "a follower's disk has the leader's log up to its match index";

    #[inline]
    fn after_step(&mut self, step: &Step<'_>, history: &mut History) -> InvariantResult {
        let Step { host, node, .. } = *step;
        let Some(leader) = node.as_leader().filter(|_| node.term() >= self.newest) else {
            return Ok(());
        };
        if replace(&mut self.newest, node.term()) != node.term() {
            self.verified.clear();
        }
        ensure(node.commit() <= node.log().last_index(), || {
            format!("{host} committed beyond its log")
        })?;
        for &Progress { host: follower, matched, next, .. } in &leader.progress {
            ensure(next > matched, move || {
                let message = format!(
                    "{host} has next index {next} for {follower}, which is not above the match \
                     index {matched}"
                );
                InvariantError::new(message).hosts(&[host, follower])
            })?;
            if self.record_change(follower, matched) {
                check_copy(step, follower, matched, history)?;
            }
        }
        if self.record_change(host, leader.persisted) {
            check_copy(step, host, leader.persisted, history)?;
        }
        Ok(())
    }
}

impl ProgressTruth {
    /// Records the match index of `host`, and returns whether it has changed.
    fn record_change(&mut self, host: NodeId, matched: Index) -> bool {
        replace(slot_for(&mut self.verified, host), matched) != matched
    }
}

/// The disk of `follower` must have the log of the stepping leader up to `matched`.
fn check_copy(
    step: &Step<'_>,
    follower: NodeId,
    matched: Index,
    history: &mut History,
) -> InvariantResult {
    let Step { host, node, world, .. } = *step;
    let is_true = history.is_replicated(host, node, follower, matched, world);
    ensure(is_true || world.disk_has_lost_writes(follower), || {
        let message = format!(
            "{host} has match index {matched} for {follower}, whose durable log does not match up \
             to that index"
        );
        InvariantError::new(message).hosts(&[host, follower])
    })
}
