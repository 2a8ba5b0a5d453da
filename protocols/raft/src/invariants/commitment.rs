//! Invariants of commitment: a committed entry is never lost or replaced (section 5.4).

use std::mem::replace;

use seedbed_sim::Observation::Handled;
use seedbed_sim::{
    Invariant, InvariantResult, NodeId, View, ensure, invariant, state_invariant, violation,
};

use super::elections::Victories;
use super::entry_error;
use super::history::{History, SharedHistory};
use crate::log::{EntryId, Index};
use crate::members::Members;
use crate::node::Raft;

/// The highest commit index that an invariant has seen. The first host that commits an entry has
/// made the decision. All others only learn it.
#[derive(Default)]
pub(super) struct Decisions {
    pub(super) commit: Index,
}

impl Decisions {
    /// Returns the previous highest commit index, if the step of `node` has raised it.
    #[inline(always)]
    pub(super) fn record(&mut self, node: &Raft) -> Option<Index> {
        (node.commit() > self.commit).then(|| replace(&mut self.commit, node.commit()))
    }
}

/// Whether `is_quorum` accepts a configuration under which `node` may raise the commit index from
/// `before`. That is the configuration at the new commit index. It may also be the next one, if its
/// predecessor was already committed (section 6).
pub(super) fn may_decide(node: &Raft, before: Index, is_quorum: impl Fn(&Members) -> bool) -> bool {
    let committed = node.configs().entry_at(node.commit());
    is_quorum(&committed.members) || (committed.index <= before && is_quorum(node.members()))
}

/// The commit rule (section 5.4.2): only log entries from the leader's current term are committed
/// by counting replicas.
pub(super) fn commit_rule() -> Box<dyn Invariant<Raft>> {
    let mut decisions = Decisions::default();
    let about = "a leader commits by counting replicas only for entries of its own term";
    state_invariant::<Raft>("commit-rule", about, move |host, node, _| {
        let has_decided = decisions.record(node).is_some() && node.is_leader();
        if has_decided { check_own_term(host, node) } else { Ok(()) }
    })
}

#[inline(never)]
fn check_own_term(host: NodeId, node: &Raft) -> InvariantResult {
    let index = node.commit();
    let term = node.term();
    let Some(entry_term) = node.log().term_at(index) else {
        return violation(format!("{host} committed up to index {index}, beyond its log"));
    };
    ensure(entry_term == term, || {
        let message = format!(
            "{host}, leader of term {term}, committed up to index {index}, an entry of term \
             {entry_term}"
        );
        entry_error(message, &[host], index).field("commit").field("status")
    })
}

/// Leader Completeness (figure 3): if a log entry is committed in a given term, then that entry
/// will be present in the logs of the leaders for all higher-numbered terms.
///
/// Checks the log of each new leader against the entries committed in earlier terms.
pub(super) fn leader_completeness(history: SharedHistory) -> Box<dyn Invariant<Raft>> {
    let mut victories = Victories::default();
    let about = "a leader has every entry that was committed in an earlier term";
    state_invariant::<Raft>("leader-completeness", about, move |host, node, _| {
        let mut history = history.borrow_mut();
        history.record_commits(host, node);
        if victories.is_new(host, node) { check_complete(host, node, &mut history) } else { Ok(()) }
    })
}

#[cold]
fn check_complete(host: NodeId, node: &Raft, history: &mut History) -> InvariantResult {
    let term = node.term();
    // The hash of the last such entry covers all earlier ones.
    let index = history.committed_before(term);
    let Some(committed) = history.ledger(index) else { return Ok(()) };
    ensure(history.memory_log(host, node).get(index) == Some(committed.entry), || {
        let message = format!(
            "{host} leads term {term}, but its log lacks entries up to index {index} that were \
             committed by term {}",
            committed.term
        );
        entry_error(message, &[host, committed.host], index).field("status")
    })
}

/// Committed prefix (section 5.4): all hosts agree on what is committed.
///
/// Checks each host's log, up to its commit index, against the ledger of committed entries.
pub(super) fn committed_prefix(history: SharedHistory) -> Box<dyn Invariant<Raft>> {
    let about = "all hosts agree on what is committed";
    state_invariant::<Raft>("committed-prefix", about, move |host, node, _| {
        let mut history = history.borrow_mut();
        history.record_commits(host, node);
        let index = node.commit();
        let Some(committed) = history.ledger(index) else {
            return ensure(index == 0, move || {
                format!("{host} committed up to index {index}, beyond its log")
            });
        };
        ensure(history.memory_log(host, node).get(index) == Some(committed.entry), move || {
            let other = committed.host;
            let last = node.log().last_index();
            let message = if last < index {
                format!("{host} committed index {index}, but its log now ends at {last}")
            } else {
                format!(
                    "{host} committed its log up to index {index}, but {other} committed \
                     different entries in term {}",
                    committed.term
                )
            };
            entry_error(message, &[host, other], index).field("commit")
        })
    })
}

/// A voter as it would restart after a crash.
struct RestartedVoter {
    host: NodeId,
    /// The last entry of its durable log.
    last: EntryId,
    lacks_committed_entry: bool,
}

/// Electable (section 5.4.1): each host that could win an election has every committed entry.
///
/// At every commit, the check assumes that all hosts crash. A host without the entry must then be
/// unable to win an election. The check reads the disks and needs no actual election. The
/// documentation of `invariants` explains why comparing pairs of logs would be wrong.
pub(super) fn electable(history: SharedHistory) -> Box<dyn Invariant<Raft>> {
    let mut decisions = Decisions::default();
    // A reusable buffer.
    let mut voters = Vec::new();
    let about = "every host that could be elected has every committed entry";
    invariant::<Raft>("electable", about, History::WATCHES, move |seen, world| {
        let mut history = history.borrow_mut();
        history.observe(seen);
        match *seen {
            Handled { host, node } if decisions.record(node).is_some() => {
                let members = node.configs().at(node.commit());
                check_candidates(host, members, &mut voters, &mut history, world)
            }
            _ => Ok(()),
        }
    })
}

/// `host` has just committed an entry, at which the configuration is `members`.
#[inline(never)]
fn check_candidates(
    host: NodeId,
    members: &Members,
    voters: &mut Vec<RestartedVoter>,
    history: &mut History,
    world: &View<'_, Raft>,
) -> InvariantResult {
    let index = history.committed();
    let Some(committed) = history.ledger(index) else { return Ok(()) };
    voters.clear();
    for &voter in members.voters.iter().chain(&members.outgoing) {
        let log = history.durable_log(voter, world);
        let lacks_committed_entry =
            log.get(index) != Some(committed.entry) && !world.disk_has_lost_writes(voter);
        voters.push(RestartedVoter { host: voter, last: log.last(), lacks_committed_entry });
    }

    for candidate in voters.iter().filter(|voter| voter.lacks_committed_entry) {
        // This repeats the election restriction, so that a mistake in the node's copy shows.
        let would_grant = |voter: &RestartedVoter| {
            (voter.last.term, voter.last.index) <= (candidate.last.term, candidate.last.index)
        };
        let voter_at = |host| voters.iter().find(|voter| voter.host == host);
        let grants = |host| voter_at(host).is_some_and(would_grant);
        ensure(!members.is_quorum(grants), || {
            let message = format!(
                "{host} commits up to index {index}, but {} lacks that entry on its disk and could \
                 be elected",
                candidate.host
            );
            entry_error(message, &[host, candidate.host], index).field("commit").field("disk")
        })?;
    }
    Ok(())
}
