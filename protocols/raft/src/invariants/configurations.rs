//! Invariants of configurations (section 6), and of the snapshots that store them (section 7).

use std::mem::replace;

use seedbed_sim::{InvariantError, InvariantResult, NodeId, ensure, violation};

use super::check::{Check, Step};
use super::history::History;
use super::slot_for;
use crate::log::{Index, Payload};
use crate::members::Members;

/// Members from the log (section 6): a server always uses the latest configuration in its log,
/// committed or not.
#[derive(Default)]
pub(super) struct MembersFromLog;

impl Check for MembersFromLog {
    const NAME: &'static str = "members-from-log";
    const ABOUT: &'static str = "a host uses the latest configuration in its log";

    #[inline]
    fn after_step(&mut self, step: &Step<'_>, _: &mut History) -> InvariantResult {
        let Some(from) = step.log_changed_from else { return Ok(()) };
        let Step { host, node, .. } = *step;
        let log = node.log();
        let used = node.configs().latest_index();
        let is_members = |index: Index| {
            log.get(index).is_some_and(|entry| matches!(entry.payload, Payload::Members(_)))
        };
        let later = (from.max(used + 1)..=log.last_index()).find(|index| is_members(*index));
        if let Some(later) = later {
            return violation(format!(
                "{host} uses the configuration from index {used}, but its log has a newer one at \
                 index {later}"
            ));
        }
        ensure(used <= log.base() || is_members(used), || {
            let message =
                format!("{host} uses the configuration from index {used}, which is not in its log");
            InvariantError::new(message).hosts(&[host]).item(format!("index {used}"))
        })
    }
}

/// Members change in order (section 6; thesis, section 4.1 and its erratum of July 2015). Whenever
/// a leader appends a configuration:
///
/// - the previous configuration is committed;
/// - the leader has committed an entry of its own term;
/// - every old quorum overlaps every new quorum.
#[derive(Default)]
pub(super) struct MembersChangeInOrder;

impl Check for MembersChangeInOrder {
    const NAME: &'static str = "members-change-in-order";
    const ABOUT: &'static str =
        "a membership change waits for the previous one and for a commit in the new term";

    #[inline]
    fn after_step(&mut self, step: &Step<'_>, _: &mut History) -> InvariantResult {
        let Step { host, node, .. } = *step;
        let index = node.configs().latest_index();
        if index == step.before.config_index || !step.keeps_leading() {
            return Ok(());
        }
        let [.., old, new] = node.configs().changes() else { return Ok(()) };
        ensure(old.index <= node.commit(), || {
            let message = format!(
                "{host} changes the members at index {index}, before the change at {} is committed",
                old.index
            );
            InvariantError::new(message).hosts(&[host]).item(format!("index {}", old.index))
        })?;
        let term = node.term();
        ensure(node.log().term_at(node.commit()) == Some(term), || {
            let message = format!(
                "{host} changes the members at index {index}, before it has committed an entry of \
                 its own term {term}"
            );
            InvariantError::new(message).hosts(&[host]).item(format!("index {index}"))
        })?;
        ensure(quorums_overlap(&old.members, &new.members), || {
            format!(
                "{host} changes the members from {} to {}, whose quorums need not overlap",
                old.members, new.members
            )
        })
    }
}

/// The quorums overlap if an old voter set and a new one differ by at most one host.
fn quorums_overlap(old: &Members, new: &Members) -> bool {
    voter_sets(old).any(|old| voter_sets(new).any(|new| differ_by_one(old, new)))
}

/// A configuration has one voter set, or two if it is joint.
fn voter_sets(members: &Members) -> impl Iterator<Item = &Vec<NodeId>> {
    [&members.voters, &members.outgoing].into_iter().filter(|voters| !voters.is_empty())
}

fn differ_by_one(old: &[NodeId], new: &[NodeId]) -> bool {
    let removed = old.iter().filter(|host| !new.contains(host)).count();
    let added = new.iter().filter(|host| !old.contains(host)).count();
    removed + added <= 1
}

/// Snapshot truth (section 7): a snapshot covers exactly the committed entries up to its last
/// index, and stores the configuration at that index.
///
/// Checks each snapshot against the ledger as soon as the host considers the snapshot durable.
#[derive(Default)]
pub(super) struct SnapshotTruth {
    /// The index of each host's last checked snapshot.
    checked: Vec<Index>,
    /// The configuration that the cluster began with.
    initial: Option<Members>,
}

impl Check for SnapshotTruth {
    const NAME: &'static str = "snapshot-truth";
    const ABOUT: &'static str = "a snapshot covers exactly a prefix of the committed log";

    #[inline]
    fn after_step(&mut self, step: &Step<'_>, history: &mut History) -> InvariantResult {
        let Step { host, node, .. } = *step;
        // A host that cannot read its disk at boot crashes itself. Its empty state means nothing.
        if node.has_disk_failed {
            return Ok(());
        }
        if self.initial.is_none() {
            self.initial = node.configs().changes().first().map(|change| change.members.clone());
        }
        let snapshot = node.snapshot();
        let index = snapshot.index;
        // Index 0 means no snapshot. A host returns to it if its power fails during a recovery.
        if replace(slot_for(&mut self.checked, host), index) == index || index == 0 {
            return Ok(());
        }
        let state = history.snapshot_log(snapshot);
        let committed = history.ledger(index).map(|committed| committed.entry);
        ensure(state.len() == index && state.get(index) == committed, || {
            let message = format!(
                "{host} has a snapshot up to index {index} that differs from the committed log"
            );
            InvariantError::new(message).hosts(&[host]).item(format!("index {index}"))
        })?;
        let Some(members) = history.members_at(index).or(self.initial.as_ref()) else {
            return Ok(());
        };
        ensure(*members == snapshot.members, || {
            let wrong = &snapshot.members;
            let message = format!(
                "{host} has a snapshot up to index {index} with the members {wrong}, but the \
                 members at that index are {members}"
            );
            InvariantError::new(message).hosts(&[host]).item(format!("index {index}"))
        })
    }
}
