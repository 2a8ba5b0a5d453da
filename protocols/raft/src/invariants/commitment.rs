//! Invariants of commitment: a committed entry is never lost or replaced (section 5.4).

use seedbed_sim::{InvariantError, InvariantResult, NodeId, ensure, violation};

use super::check::{Check, Step};
use super::history::History;
use crate::log::{EntryId, Index};

/// The commit rule (section 5.4.2): only log entries from the leader's current term are committed
/// by counting replicas.
///
/// Checks each change of a leader's commit index within one term.
#[derive(Default)]
pub(super) struct CommitRule;

impl Check for CommitRule {
    const NAME: &'static str = "commit-rule";
    const ABOUT: &'static str =
        "a leader commits by counting replicas only for entries of its own term";

    #[inline]
    fn after_step(&mut self, step: &Step<'_>, _: &mut History) -> InvariantResult {
        let Step { host, node, .. } = *step;
        let index = node.commit();
        if index == step.before.commit || !step.keeps_leading() {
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
    }
}

/// Leader Completeness (figure 3): if a log entry is committed in a given term, then that entry
/// will be present in the logs of the leaders for all higher-numbered terms.
///
/// Checks the log of each new leader against the entries committed in earlier terms.
#[derive(Default)]
pub(super) struct LeaderCompleteness;

impl Check for LeaderCompleteness {
    const NAME: &'static str = "leader-completeness";
    const ABOUT: &'static str = "a leader has every entry that was committed in an earlier term";

    #[inline]
    fn after_step(&mut self, step: &Step<'_>, history: &mut History) -> InvariantResult {
        if !step.is_elected() {
            return Ok(());
        }
        let Step { host, node, .. } = *step;
        let term = node.term();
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
    }
}

/// Committed prefix (section 5.4): all hosts agree on what is committed.
///
/// Checks each host's log, up to its commit index, against the ledger of committed entries.
#[derive(Default)]
pub(super) struct CommittedPrefix;

impl Check for CommittedPrefix {
    const NAME: &'static str = "committed-prefix";
    const ABOUT: &'static str = "all hosts agree on what is committed";

    #[inline]
    fn after_step(&mut self, step: &Step<'_>, history: &mut History) -> InvariantResult {
        let Step { host, node, .. } = *step;
        let index = node.commit();
        // Changes after the commit index do not affect the committed prefix.
        if index == step.before.commit && step.log_changed_from.is_none_or(|from| from > index) {
            return Ok(());
        }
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
    }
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
#[derive(Default)]
pub(super) struct Electable {
    checked_commit: Index,
    /// A reusable buffer.
    voters: Vec<RestartedVoter>,
}

impl Check for Electable {
    const NAME: &'static str = "electable";
    const ABOUT: &'static str = "every host that could be elected has every committed entry";

    #[inline]
    fn after_step(&mut self, step: &Step<'_>, history: &mut History) -> InvariantResult {
        let Step { host, node, world, .. } = *step;
        if node.commit() <= self.checked_commit {
            return Ok(());
        }
        self.checked_commit = node.commit();
        let index = history.committed();
        let Some(committed) = history.ledger(index) else { return Ok(()) };

        let members = step.members_before();
        let voters = &mut self.voters;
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
    }
}
