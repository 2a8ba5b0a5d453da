//! Invariants of configurations (section 6), and of the snapshots that store them (section 7).

use std::mem::replace;

use seedbed_common::parts::host_map::HostMap;
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, ensure, state_invariant, violation,
};

use super::entry_error;
use super::history::{History, SharedHistory};
use crate::compaction::Snapshot;
use crate::log::{Index, LogCursor, Payload};
use crate::members::Members;
use crate::node::Raft;

/// The field in which a host keeps its configurations.
const CONFIGURATIONS: &str = "configs.changes.*";

/// Members from the log (section 6): a server always uses the latest configuration in its log,
/// committed or not.
pub(super) fn members_from_log() -> Box<dyn Invariant<Raft>> {
    let mut cursors: HostMap<LogCursor> = HostMap::default();
    let about = "a host uses the latest configuration in its log";
    state_invariant::<Raft>("members-from-log", about, move |host, node, _| {
        let cursor = cursors.get_or_insert_with(host, LogCursor::default);
        if node.log().seen_by(cursor) {
            return Ok(());
        }
        check_latest(host, node, node.log().changed_since(cursor))
    })
}

/// The log of `node` has changed from index `from` on.
fn check_latest(host: NodeId, node: &Raft, from: Index) -> InvariantResult {
    let log = node.log();
    let used = node.configs().latest_index();
    let is_members = |index: Index| {
        log.get(index).is_some_and(|entry| matches!(entry.payload, Payload::Members(_)))
    };
    let later = (from.max(used + 1)..log.last_index() + 1).find(|index| is_members(*index));
    if let Some(later) = later {
        let message = format!(
            "{host} uses the configuration from index {used}, but its log has a newer one at \
             index {later}"
        );
        return violation(entry_error(message, &[host], later).field(CONFIGURATIONS));
    }
    // Section 7: without a later entry, the configuration is that of the snapshot.
    let (members, snapshot) = (node.configs().latest(), node.snapshot());
    let is_from_snapshot = 0 < used && used <= snapshot.index && !node.has_disk_failed;
    if is_from_snapshot && *members != snapshot.members {
        let stored = &snapshot.members;
        let message = format!("{host} uses the members {members}, but its snapshot has {stored}");
        return violation(InvariantError::new(message).field(CONFIGURATIONS).field("log.base"));
    }
    ensure(used <= log.base() || is_members(used), move || {
        let message =
            format!("{host} uses the configuration from index {used}, which is not in its log");
        entry_error(message, &[host], used).field(CONFIGURATIONS)
    })
}

/// Members change in order (section 6; thesis, section 4.1 and its erratum of July 2015). While a
/// configuration that a leader has appended is uncommitted:
///
/// - the previous configuration is committed;
/// - the leader has committed an entry of its own term;
/// - every old quorum overlaps every new quorum.
pub(super) fn members_change_in_order() -> Box<dyn Invariant<Raft>> {
    let about = "a membership change waits for the previous one and for a commit in the new term";
    state_invariant::<Raft>("members-change-in-order", about, move |host, node, _| {
        let is_changing = node.is_leader() && node.configs().latest_index() > node.commit();
        if is_changing { check_change(host, node) } else { Ok(()) }
    })
}

#[cold]
fn check_change(host: NodeId, node: &Raft) -> InvariantResult {
    let [.., old, new] = node.configs().changes() else { return Ok(()) };
    let index = new.index;
    let term = node.term();
    // An earlier leader has appended this configuration.
    if node.log().term_at(index) != Some(term) {
        return Ok(());
    }
    ensure(old.index <= node.commit(), || {
        let message = format!(
            "{host} changes the members at index {index}, before the change at {} is committed",
            old.index
        );
        InvariantError::new(message)
            .hosts(&[host])
            .item(format!("index {}", old.index))
            .field(CONFIGURATIONS)
            .field("commit")
    })?;
    ensure(node.log().term_at(node.commit()) == Some(term), || {
        let message = format!(
            "{host} changes the members at index {index}, before it has committed an entry of its \
             own term {term}"
        );
        InvariantError::new(message)
            .hosts(&[host])
            .item(format!("index {index}"))
            .field(CONFIGURATIONS)
            .field("commit")
            .field("status")
    })?;
    ensure(quorums_overlap(&old.members, &new.members), || {
        format!(
            "{host} changes the members from {} to {}, whose quorums need not overlap",
            old.members, new.members
        )
    })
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
pub(super) fn snapshot_truth(history: SharedHistory) -> Box<dyn Invariant<Raft>> {
    // The index of each host's last checked snapshot.
    let mut checked: HostMap<Index> = HostMap::default();
    let about = "a snapshot covers exactly a prefix of the committed log";
    state_invariant::<Raft>("snapshot-truth", about, move |host, node, _| {
        let mut history = history.borrow_mut();
        history.record_commits(host, node);
        let snapshot = node.snapshot();
        // Index 0 means no snapshot. A host whose disk has failed crashes after this step.
        if snapshot.index == 0 || node.has_disk_failed {
            return Ok(());
        }
        if replace(checked.get_or_insert_with(host, || 0), snapshot.index) == snapshot.index {
            return Ok(());
        }
        check_snapshot(host, snapshot, &history)
    })
}

#[cold]
fn check_snapshot(host: NodeId, snapshot: &Snapshot, history: &History) -> InvariantResult {
    let index = snapshot.index;
    let state = history.snapshot_log(snapshot);
    let committed = history.ledger(index).map(|committed| committed.entry);
    ensure(state.len() == index && state.get(index) == committed, || {
        let message = format!(
            "{host} has a snapshot up to index {index} that differs from the committed log"
        );
        entry_error(message, &[host], index).field("log.base").field("commit")
    })?;
    let Some(members) = history.members_at(index) else { return Ok(()) };
    ensure(*members == snapshot.members, || {
        let wrong = &snapshot.members;
        let message = format!(
            "{host} has a snapshot up to index {index} with the members {wrong}, but the members \
             at that index are {members}"
        );
        InvariantError::new(message)
            .hosts(&[host])
            .item(format!("index {index}"))
            .field("log.base")
            .field(CONFIGURATIONS)
    })
}
