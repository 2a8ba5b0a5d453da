//! Invariants of the logs and of the applied entries (figure 3).

use seedbed_sim::{Invariant, InvariantError, NodeId, VecMap, ensure, state_invariant};

use super::history::HashedEntry;
use super::{Leadership, LeadingTerms, SharedHistory, slot_for};
use crate::log::{Index, LogCursor, Term};
use crate::node::Raft;

/// An entry, and the first host on which an invariant saw the entry.
#[derive(Clone, Copy)]
struct FirstSeen {
    entry: HashedEntry,
    host: NodeId,
}

/// The first entry that was seen for each pair of index and term.
#[derive(Default)]
struct SeenPrefixes {
    /// The first entry at each index, from 1 on. Most indices never have another.
    by_index: Vec<FirstSeen>,
    others: VecMap<(Index, Term), FirstSeen>,
}

impl SeenPrefixes {
    fn first_seen(&mut self, index: Index, seen: FirstSeen) -> FirstSeen {
        let offset = index as usize - 1;
        if offset == self.by_index.len() {
            self.by_index.push(seen);
        }
        // Each log is read from index 1 on, so `by_index` has no gaps.
        let first = self.by_index[offset];
        if first.entry.term == seen.entry.term {
            return first;
        }
        *self.others.entry((index, seen.entry.term)).or_insert(seen)
    }
}

/// Leader Append-Only (figure 3): a leader never overwrites or deletes entries in its log; it only
/// appends new entries.
pub(super) fn leader_append_only() -> Box<dyn Invariant<Raft>> {
    let mut leaders = LeadingTerms::default();
    let mut cursors: Vec<LogCursor> = Vec::new();
    let about = "a leader only appends to its log, and never overwrites or deletes entries";
    state_invariant::<Raft>("leader-append-only", about, move |host, node, _| {
        let leadership = leaders.observe(host, node);
        if leadership == Leadership::None {
            return Ok(());
        }
        let cursor = slot_for(&mut cursors, host);
        if node.log().seen_by(cursor) {
            return Ok(());
        }
        let previous_last = cursor.last_index();
        let from = node.log().changed_since(cursor);
        // Before its election, the host was a follower and may have truncated its log.
        ensure(leadership == Leadership::New || from > previous_last, || {
            let term = node.term();
            let message = format!(
                "{host}, leader of term {term}, rewrote its log from index {from} (last \
                 index: {previous_last})"
            );
            InvariantError::new(message).hosts(&[host]).item(format!("index {from}"))
        })
    })
}

/// Log Matching (figure 3): if two logs contain an entry with the same index and term, then the
/// logs are identical in all entries up through the given index.
///
/// Checks every change of an in-memory log against all logs seen so far. It stores one prefix hash
/// for each pair of index and term.
pub(super) fn log_matching(shared: SharedHistory) -> Box<dyn Invariant<Raft>> {
    let mut prefixes = SeenPrefixes::default();
    let mut cursors: Vec<LogCursor> = Vec::new();
    let about = "logs that have an entry with the same index and term are identical up to it";
    state_invariant::<Raft>("log-matching", about, move |host, node, _| {
        let cursor = slot_for(&mut cursors, host);
        if node.log().seen_by(cursor) {
            return Ok(());
        }
        let from = node.log().changed_since(cursor);
        let mut history = shared.borrow_mut();
        let log = history.memory_log(host, node);
        for index in from..=log.len() {
            let Some(entry) = log.get(index) else { break };
            let term = entry.term;
            let first = prefixes.first_seen(index, FirstSeen { entry, host });
            ensure(first.entry == entry, || {
                let other = if first.host == host {
                    "its earlier log".to_owned()
                } else {
                    format!("the log of {}", first.host)
                };
                let message = format!(
                    "the log of {host} differs from {other} up to index {index}, although both \
                     have an entry of term {term} there"
                );
                InvariantError::new(message)
                    .hosts(&[host, first.host])
                    .item(format!("index {index}"))
            })?;
        }
        Ok(())
    })
}
