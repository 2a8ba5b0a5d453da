//! Invariants of the logs (figure 3).

use seedbed_common::parts::host_map::HostMap;
use seedbed_sim::Observation::{Crashed, Handled};
use seedbed_sim::{
    Invariant, InvariantResult, NodeId, VecMap, Watch, ensure, invariant, state_invariant,
};

use super::entry_error;
use super::history::{HashedEntry, HashedLog, SharedHistory};
use crate::log::{Index, LogCursor, Term};
use crate::node::Raft;

/// A leader's log after its previous step.
#[derive(Default)]
struct LeaderLog {
    term: Term,
    cursor: LogCursor,
}

/// Leader Append-Only (figure 3): a leader never overwrites or deletes entries in its log; it only
/// appends new entries.
pub(super) fn leader_append_only() -> Box<dyn Invariant<Raft>> {
    let mut logs: HostMap<LeaderLog> = HostMap::default();
    let about = "a leader only appends to its log, and never overwrites or deletes entries";
    let watches = Watch::HANDLED | Watch::CRASHED;
    invariant::<Raft>("leader-append-only", about, watches, move |seen, _| match *seen {
        Handled { host, node } if node.is_leader() => {
            logs.get_or_insert_with(host, LeaderLog::default).check(host, node)
        }
        // A host that loses its disk may lead the same term again.
        Crashed { host } => {
            logs.insert(host, LeaderLog::default());
            Ok(())
        }
        _ => Ok(()),
    })
}

impl LeaderLog {
    fn check(&mut self, host: NodeId, node: &Raft) -> InvariantResult {
        let term = node.term();
        // Before its election, the host was a follower and may have truncated its log.
        let is_elected = std::mem::replace(&mut self.term, term) != term;
        if node.log().seen_by(&self.cursor) {
            return Ok(());
        }
        let previous_last = self.cursor.last_index();
        let from = node.log().changed_since(&mut self.cursor);
        ensure(is_elected || from > previous_last, move || {
            let message = format!(
                "{host}, leader of term {term}, rewrote its log from index {from} (last \
                 index: {previous_last})"
            );
            entry_error(message, &[host], from).field("status")
        })
    }
}

/// Log Matching (figure 3): if two logs contain an entry with the same index and term, then the
/// logs are identical in all entries up through the given index.
///
/// Checks every change of an in-memory log against all logs seen so far. It stores one prefix hash
/// for each pair of index and term.
pub(super) fn log_matching(history: SharedHistory) -> Box<dyn Invariant<Raft>> {
    let mut cursors: HostMap<LogCursor> = HostMap::default();
    let mut prefixes = SeenPrefixes::default();
    let about = "logs that have an entry with the same index and term are identical up to it";
    state_invariant::<Raft>("log-matching", about, move |host, node, _| {
        let mut history = history.borrow_mut();
        history.record_commits(host, node);
        let cursor = cursors.get_or_insert_with(host, LogCursor::default);
        if node.log().seen_by(cursor) {
            return Ok(());
        }
        let from = node.log().changed_since(cursor);
        prefixes.check(host, history.memory_log(host, node), from)
    })
}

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

    /// Checks the log of `host` from index `from` on.
    fn check(&mut self, host: NodeId, log: &HashedLog, from: Index) -> InvariantResult {
        let mut index = from;
        while let Some(entry) = log.get(index) {
            let first = self.first_seen(index, FirstSeen { entry, host });
            ensure(first.entry == entry, move || {
                let other = if first.host == host {
                    "its earlier log".to_owned()
                } else {
                    format!("the log of {}", first.host)
                };
                let message = format!(
                    "the log of {host} differs from {other} up to index {index}, although both \
                     have an entry of term {} there",
                    entry.term
                );
                entry_error(message, &[host, first.host], index)
                    .field(format!("log.entries.{}", index - 1))
            })?;
            index += 1;
        }
        Ok(())
    }
}
