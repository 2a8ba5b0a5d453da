//! Invariants that check that acknowledged state is durable and never regresses.

use std::mem::replace;

use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, Observation, View, Watch, ensure,
    invariant, violation,
};

use super::history::History;
use super::{SharedHistory, slot_for};
use crate::log::{Index, Term};
use crate::membership::Members;
use crate::message::{AppendOutcome, Message};
use crate::node::{Leader, Raft};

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
        Observation::Sent { from, to, message } => checker.check((from, to), message, world),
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
    verified: Vec<Option<(Term, Index)>>,
}

impl AckChecker {
    fn check(
        &mut self,
        (from, to): (NodeId, NodeId),
        message: &Message,
        world: &View<'_, Raft>,
    ) -> InvariantResult {
        let term = message.term();
        ensure(world.node(from).is_none_or(|node| node.term() >= term), || {
            let message =
                format!("{from} sends a message with term {term} before reaching that term");
            InvariantError::new(message).hosts(&[from]).item(format!("term {term}"))
        })?;
        let found = match *message {
            Message::VoteReply { granted: true, .. } => self.check_vote((from, to), term, world),
            Message::AppendReply { outcome: AppendOutcome::Matched { index }, .. }
            | Message::Persisted { index, .. } => self.check_ack((from, to), (term, index), world),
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
        if world.disk_has_lost_writes(from) { Ok(()) } else { found }
    }

    fn check_vote(
        &self,
        (host, candidate): (NodeId, NodeId),
        term: Term,
        world: &View<'_, Raft>,
    ) -> InvariantResult {
        let state = self.shared.borrow_mut().durable_state(host, world);
        let kept = state.is_some_and(|state| {
            state.term > term || (state.term == term && state.voted_for == Some(candidate))
        });
        ensure(kept, || {
            let message = format!(
                "{host} votes for {candidate} in term {term}, but has not persisted the vote"
            );
            InvariantError::new(message).hosts(&[host]).item(format!("term {term}"))
        })
    }

    fn check_ack(
        &mut self,
        (host, leader): (NodeId, NodeId),
        (term, index): (Term, Index),
        world: &View<'_, Raft>,
    ) -> InvariantResult {
        let verified = slot_for(&mut self.verified, host);
        if *verified == Some((term, index)) {
            return Ok(());
        }
        let mut history = self.shared.borrow_mut();
        let durable_term = history.durable_state(host, world).map_or(0, |state| state.term);
        ensure(durable_term >= term, || {
            let message = format!(
                "{host} acknowledges entries in term {term}, but only term {durable_term} is on \
                 its disk"
            );
            InvariantError::new(message).hosts(&[host]).item(format!("term {term}"))
        })?;
        let len = history.durable(host, world).len();
        ensure(len >= index, || {
            let message = format!(
                "{host} acknowledges entries up to {index}, but its durable log ends at {len}"
            );
            InvariantError::new(message).hosts(&[host]).item(format!("index {index}"))
        })?;
        let leading = world.node(leader).filter(|node| node.is_leader() && node.term() == term);
        if let Some(node) = leading {
            let (memory, durable) = history.both((leader, node), host, world);
            ensure(memory.agrees(durable, index), || {
                let message = format!(
                    "{host} acknowledges entries up to {index}, but its durable log differs from \
                     the log of {leader}"
                );
                InvariantError::new(message).hosts(&[host, leader]).item(format!("index {index}"))
            })?;
        }
        *verified = Some((term, index));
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
    // For each host, the log index of its latest configuration after its previous step.
    let mut used: Vec<Index> = Vec::new();
    let watches = Watch::HANDLED | Watch::DURABLE | Watch::CRASHED;
    let about = "a committed entry is on the disks of a majority";
    invariant::<Raft>("quorum-log", about, watches, move |seen, world| {
        let mut history = shared.borrow_mut();
        match *seen {
            Observation::Handled { host, node } => {
                // Within a step, a leader commits entries before it changes the configuration. The
                // commit therefore used the previous configuration.
                let used = replace(slot_for(&mut used, host), node.configs().latest_index());
                if node.commit() > copies.counted {
                    history.record_commits(host, node);
                    copies.members = node.configs().at(used).clone();
                    return copies.count(&mut history, world, node.is_leader());
                }
            }
            Observation::Durable { host } | Observation::Crashed { host } => {
                history.disk_changed(host);
                if *slot_for(&mut copies.holders, host) && !holds_all(&mut history, host, world) {
                    return copies.count(&mut history, world, false);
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
    counted: Index,
    /// The configuration that defines the quorum.
    members: Members,
}

impl DurableCopies {
    fn count(
        &mut self,
        history: &mut History,
        world: &View<'_, Raft>,
        commits: bool,
    ) -> InvariantResult {
        self.counted = history.committed();
        for host in self.members.hosts() {
            *slot_for(&mut self.holders, host) = holds_all(history, host, world);
        }
        let holds = |host: NodeId| self.holders[host.index()];
        let is_safe = if commits {
            self.members.is_quorum(holds)
        } else {
            !self.members.is_quorum(|host| !holds(host))
        };
        ensure(is_safe, || {
            let (index, members) = (self.counted, &self.members);
            let mut holders = members.hosts();
            holders.retain(|host| holds(*host));
            let message = format!(
                "index {index} is committed, but is durable only on {holders:?}, which is not a \
                 quorum of {members}"
            );
            InvariantError::new(message).item(format!("index {index}"))
        })
    }
}

/// Whether the durable log of `host` has every committed entry. Always true if the host's disk lost
/// acknowledged writes.
fn holds_all(history: &mut History, host: NodeId, world: &View<'_, Raft>) -> bool {
    let index = history.committed();
    let committed = history.ledger(index).map(|committed| committed.entry);
    history.durable(host, world).get(index) == committed || world.disk_has_lost_writes(host)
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
        match node.as_leader().map(|leader| known.check_matches(leader, node.term())) {
            Some(Err(what)) => violation(format!("{host} leads term {term}, and {what}")),
            Some(Ok(())) | None => Ok(()),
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
    /// Its match indices in that term, by follower.
    matched: Vec<Index>,
}

impl LastSeen {
    fn check_matches(&mut self, leader: &Leader, term: Term) -> Result<(), String> {
        if replace(&mut self.led, term) != term {
            self.matched.clear();
        }
        // If a member is removed and added again, its match index restarts at 0.
        for (host, known) in self.matched.iter_mut().enumerate().filter(|(_, known)| **known > 0) {
            if leader.progress.iter().all(|progress| progress.host.index() != host) {
                *known = 0;
            }
        }
        for progress in &leader.progress {
            let known = slot_for(&mut self.matched, progress.host);
            let before = replace(known, progress.matched);
            if before > progress.matched {
                let (host, now) = (progress.host, progress.matched);
                return Err(format!("its match index for {host} fell from {before} to {now}"));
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
        for progress in &leader.progress {
            let (follower, matched, next) = (progress.host, progress.matched, progress.next);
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
            let (memory, durable) = history.both((host, node), follower, world);
            ensure(
                memory.agrees(durable, matched) || world.disk_has_lost_writes(follower),
                || {
                    let message = format!(
                        "{host} has match index {matched} for {follower}, whose durable log does \
                         not match up to that index"
                    );
                    InvariantError::new(message).hosts(&[host, follower])
                },
            )?;
        }
        Ok(())
    })
}
