//! Invariants of commitment: a committed entry is never lost or replaced (section 5.4).

use std::mem::replace;

use seedbed_sim::{Invariant, InvariantError, NodeId, ensure, state_invariant, violation};

use super::{ConfigIndices, Leadership, LeadingTerms, SharedHistory, slot_for};
use crate::log::{EntryId, Index, LogCursor};
use crate::node::Raft;

/// The commit rule (section 5.4.2): only log entries from the leader's current term are committed
/// by counting replicas.
///
/// Checks each change of a leader's commit index within one term.
pub(super) fn commit_rule() -> Box<dyn Invariant<Raft>> {
    let mut leaders = LeadingTerms::default();
    let mut commits: Vec<Index> = Vec::new();
    let about = "a leader commits by counting replicas only for entries of its own term";
    state_invariant::<Raft>("commit-rule", about, move |host, node, _| {
        let index = node.commit();
        let previous_commit = replace(slot_for(&mut commits, host), index);
        if leaders.observe(host, node) != Leadership::Continued || index == previous_commit {
            return Ok(());
        }
        let term = node.term();
        let Some(entry_term) = node.log().term_at(index) else {
            return violation(format!("{host} committed up to index {index}, beyond its log"));
        };
        ensure(entry_term == term, || {
            let message = format!(
                "{host}, leader of term {term}, committed up to index {index}, an entry of term \
                 {entry_term}"
            );
            InvariantError::new(message).hosts(&[host]).item(format!("index {index}"))
        })
    })
}

/// Leader Completeness (figure 3): if a log entry is committed in a given term, then that entry
/// will be present in the logs of the leaders for all higher-numbered terms.
///
/// Checks the log of each new leader against the entries committed in earlier terms.
pub(super) fn leader_completeness(shared: SharedHistory) -> Box<dyn Invariant<Raft>> {
    let mut leaders = LeadingTerms::default();
    let about = "a leader has every entry that was committed in an earlier term";
    state_invariant::<Raft>("leader-completeness", about, move |host, node, _| {
        if leaders.observe(host, node) != Leadership::New {
            return Ok(());
        }
        let term = node.term();
        let mut history = shared.borrow_mut();
        // The hash of the last such entry covers all earlier ones.
        let index = history.committed_before(term);
        let Some(committed) = history.ledger(index) else { return Ok(()) };
        ensure(history.memory_log(host, node).get(index) == Some(committed.entry), || {
            let message = format!(
                "{host} leads term {term}, but its log lacks entries up to index {index} that \
                 were committed by term {}",
                committed.term
            );
            InvariantError::new(message)
                .hosts(&[host, committed.host])
                .item(format!("index {index}"))
        })
    })
}

/// The part of a host's log that [`committed_prefix`] has checked.
#[derive(Default)]
struct CheckedPrefix {
    cursor: LogCursor,
    commit: Index,
}

/// Committed prefix (section 5.4): all hosts agree on what is committed.
///
/// Checks each host's log, up to its commit index, against the ledger of committed entries.
pub(super) fn committed_prefix(shared: SharedHistory) -> Box<dyn Invariant<Raft>> {
    let mut prefixes: Vec<CheckedPrefix> = Vec::new();
    let about = "all hosts agree on what is committed";
    state_invariant::<Raft>("committed-prefix", about, move |host, node, _| {
        let index = node.commit();
        let checked = slot_for(&mut prefixes, host);
        let is_same_commit = replace(&mut checked.commit, index) == index;
        if is_same_commit && node.log().seen_by(&checked.cursor) {
            return Ok(());
        }
        // Changes after the commit index do not affect the committed prefix.
        let first_changed = node.log().changed_since(&mut checked.cursor);
        if is_same_commit && first_changed > index {
            return Ok(());
        }
        let mut history = shared.borrow_mut();
        history.record_commits(host, node);
        let Some(committed) = history.ledger(index) else {
            return ensure(index == 0, || {
                format!("{host} committed up to index {index}, beyond its log")
            });
        };
        ensure(history.memory_log(host, node).get(index) == Some(committed.entry), || {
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
            InvariantError::new(message).hosts(&[host, other]).item(format!("index {index}"))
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
pub(super) fn electable(shared: SharedHistory) -> Box<dyn Invariant<Raft>> {
    let mut checked_commit: Index = 0;
    let mut voters: Vec<RestartedVoter> = Vec::new();
    let mut config_indices = ConfigIndices::default();
    let about = "every host that could be elected has every committed entry";
    state_invariant::<Raft>("electable", about, move |host, node, world| {
        let config_index = config_indices.observe(host, node);
        if node.commit() <= checked_commit {
            return Ok(());
        }
        checked_commit = node.commit();
        let mut history = shared.borrow_mut();
        history.record_commits(host, node);
        let index = history.committed();
        let Some(committed) = history.ledger(index) else { return Ok(()) };

        let members = node.configs().at(config_index);
        voters.clear();
        let outgoing = members.outgoing.iter().filter(|host| !members.voters.contains(host));
        for &voter in members.voters.iter().chain(outgoing) {
            let log = history.durable_log(voter, world);
            let lacks_committed_entry =
                log.get(index) != Some(committed.entry) && !world.disk_has_lost_writes(voter);
            voters.push(RestartedVoter { host: voter, last: log.last(), lacks_committed_entry });
        }
        voters.sort_unstable_by_key(|voter| voter.host);

        for candidate in voters.iter().filter(|voter| voter.lacks_committed_entry) {
            // This repeats the election restriction, so that a mistake in the node's copy shows.
            let would_grant = |voter: &RestartedVoter| {
                (voter.last.term, voter.last.index) <= (candidate.last.term, candidate.last.index)
            };
            let voter_at = |host| voters.iter().find(|voter| voter.host == host);
            let grants = |host| voter_at(host).is_some_and(would_grant);
            ensure(!members.is_quorum(grants), || {
                let message = format!(
                    "{host} commits up to index {index}, but {} lacks that entry and could be \
                     elected",
                    candidate.host
                );
                InvariantError::new(message)
                    .hosts(&[host, candidate.host])
                    .item(format!("index {index}"))
            })?;
        }
        Ok(())
    })
}
