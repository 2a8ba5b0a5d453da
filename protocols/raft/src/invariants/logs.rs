//! Invariants of the logs and of the applied entries (figure 3).

use seedbed_sim::{InvariantError, InvariantResult, NodeId, VecMap, ensure};

use super::check::{Check, Step};
use super::history::{HashedEntry, History};
use crate::log::{Index, Term};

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
#[derive(Default)]
pub(super) struct LeaderAppendOnly;

impl Check for LeaderAppendOnly {
    const NAME: &'static str = "leader-append-only";
    const ABOUT: &'static str =
        "a leader only appends to its log, and never overwrites or deletes entries";

    #[inline]
    fn after_step(&mut self, step: &Step<'_>, _: &mut History) -> InvariantResult {
        let Some(from) = step.log_changed_from else { return Ok(()) };
        let Step { host, node, .. } = *step;
        let previous_last = step.before.last_index;
        // Before its election, the host was a follower and may have truncated its log.
        ensure(!step.keeps_leading() || from > previous_last, || {
            let term = node.term();
            let message = format!(
                "{host}, leader of term {term}, rewrote its log from index {from} (last \
                 index: {previous_last})"
            );
            InvariantError::new(message).hosts(&[host]).item(format!("index {from}"))
        })
    }
}

/// Log Matching (figure 3): if two logs contain an entry with the same index and term, then the
/// logs are identical in all entries up through the given index.
///
/// Checks every change of an in-memory log against all logs seen so far. It stores one prefix hash
/// for each pair of index and term.
#[derive(Default)]
pub(super) struct LogMatching {
    prefixes: SeenPrefixes,
}

impl Check for LogMatching {
    const NAME: &'static str = "log-matching";
    const ABOUT: &'static str =
        "logs that have an entry with the same index and term are identical up to it";

    #[inline]
    fn after_step(&mut self, step: &Step<'_>, history: &mut History) -> InvariantResult {
        let Some(from) = step.log_changed_from else { return Ok(()) };
        let Step { host, node, .. } = *step;
        let log = history.memory_log(host, node);
        for index in from..=log.len() {
            let Some(entry) = log.get(index) else { break };
            let term = entry.term;
            let first = self.prefixes.first_seen(index, FirstSeen { entry, host });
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
    }
}
