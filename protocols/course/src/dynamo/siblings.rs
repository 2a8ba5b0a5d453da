//! The versions of one key, and the rule that decides which of them stay (section 4.4).
//!
//! No leader orders the writes. Instead, each write says which earlier writes its client had read:
//!
//! - A *dot* is the unique name of a write. `n1/1:2` is the second write to this key that n1 has
//!   coordinated in its first *incarnation*. Each restart begins a new incarnation.
//! - A *context* is a set of dots. It is stored as a *vector clock*, with one counter for each
//!   coordinator: the entry `n1/1:2` covers that dot and `n1/1:1`. The field `upto` has these
//!   entries. A dot whose predecessor is missing is listed separately, in `beyond`. A higher
//!   counter alone therefore replaces nothing: two writes of one coordinator can be concurrent.
//! - *Siblings* are versions whose writers had not seen each other's write.
//!
//! | write | its dot | the client had read | versions afterwards |
//! |---|---|---|---|
//! | milk | `n1/1:1` | nothing | milk |
//! | eggs | `n1/1:2` | milk | eggs |
//! | tea | `n4/1:1` | milk | eggs and tea, as siblings |
//! | jam | `n4/1:2` | eggs and tea | jam |

use std::fmt;

use seedbed_common::parts::causality::{CausalContext, Dot, Replica};
use seedbed_common::{planted, words};
use seedbed_services::kv::Text;
use seedbed_sim::{VecMap, VecSet};
use serde::{Deserialize, Serialize};

use crate::dynamo::{Bug, DynamoParams, Reconcile, bugs};

/// One written value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Version {
    /// The empty string is a *tombstone*: the version that a delete writes.
    pub(crate) value: Text,
    /// The coordinator's wall clock at the write. `get` returns the sibling with the latest time.
    /// Under `last-write-wins`, the replicas also drop all others.
    pub(crate) time_ns: i64,
}

impl Version {
    pub(crate) fn is_tombstone(&self) -> bool {
        self.value.is_empty()
    }
}

/// The row of one key: the versions that no known write has replaced.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Siblings {
    pub(crate) versions: VecMap<Dot, Version>,
    /// The dots of all known writes. A write that is here but not in `versions` was replaced.
    /// Invariant: the context has the dot of each version.
    pub(crate) context: CausalContext,
}

impl Siblings {
    /// The row that a write sends to the replicas. Its context has the dots in `replaced`, but it
    /// lacks their versions. [`Siblings::merge`] therefore removes those versions.
    pub(crate) fn of_write(dot: Dot, version: Version, replaced: CausalContext) -> Siblings {
        let mut context = replaced;
        context.insert(dot);
        Siblings { versions: VecMap::from([(dot, version)]), context }
    }

    /// Section 4.4, *syntactic reconciliation*: drops each version that either row has replaced,
    /// and keeps all others as siblings. Writes, reads, handoff and repair all use this one rule.
    pub(crate) fn merge(&mut self, other: &Siblings, params: &DynamoParams) {
        planted!(in params.bug,
            OneClockForAllSiblings => return bugs::merge_whole_rows(self, other));
        planted!(in params.bug, ClocksComparedBySum => return bugs::merge_by_sum(self, other));

        // One of our versions is obsolete if the other row has seen it, and no longer has it. If
        // the other row has never seen it, none of that row's writes has replaced it, and it stays.
        self.versions.retain(|dot, _| !other.has_replaced(dot));

        // Their version is new if we have not seen its dot. Otherwise we have it already, or we
        // have replaced it, and a late message must not bring it back.
        for (dot, version) in &other.versions {
            if !self.context.has(dot) {
                self.versions.insert(*dot, version.clone());
            }
        }
        self.context.merge(&other.context);

        planted!(in params.bug, LastWriteWins => self.keep_only_latest());
        if params.reconcile == Reconcile::LastWriteWins {
            self.keep_only_latest();
        }
    }

    /// Whether this row knows of a write that has replaced the write `dot`.
    fn has_replaced(&self, dot: &Dot) -> bool {
        !self.versions.contains_key(dot) && self.context.has(dot)
    }

    /// Section 6, *timestamp-based reconciliation*. The other siblings are lost, although their
    /// writes were acknowledged. The dot breaks a tie, so that all replicas keep the same version.
    fn keep_only_latest(&mut self) {
        let latest = self.versions.iter().map(|(dot, version)| (version.time_ns, *dot)).max();
        self.versions.retain(|dot, version| Some((version.time_ns, *dot)) == latest);
    }

    /// The values, latest timestamp first.
    pub(crate) fn values(&self) -> Vec<Text> {
        let mut versions: Vec<_> = self.versions.iter().collect();
        versions.sort_by_key(|(dot, version)| (version.time_ns, **dot));
        versions.iter().rev().map(|(_, version)| version.value.clone()).collect()
    }

    /// Section 4.4, *semantic reconciliation* as in the shopping cart: the union of the words of
    /// all siblings. A word is one item of the cart, and clients end it with a space. No addition
    /// is lost, but a removed word comes back if another sibling still has it.
    pub(crate) fn union(&self) -> String {
        let values = self.values();
        if let [only_value] = &values[..] {
            return only_value.to_string();
        }
        let mut union = String::new();
        let mut seen = VecSet::new();
        for value in values.iter().rev() {
            for word in value.split_inclusive(' ') {
                if seen.insert(word) {
                    union.push_str(word);
                }
            }
        }
        union
    }

    /// The context that a read returns. A write with this context replaces all these siblings.
    pub(crate) fn client_context(&self, params: &DynamoParams) -> CausalContext {
        let Some(limit) = params.clock_limit else { return self.context.clone() };

        // Section 4.4, *clock truncation*: the clock gains an entry for each new coordinator, so
        // old entries are dropped. A version that such an entry covered can then come back as a
        // sibling. The entry of a current sibling must stay, or no write would ever replace it.
        let removable = self.entries_without_sibling();
        planted!(in params.bug, PrunesAnyEntry => {
            return self.truncated_context(bugs::all_clock_entries(self), limit as usize)
        });
        let context = self.truncated_context(removable, limit as usize);
        assert!(self.versions.keys().all(|dot| context.has(dot)), "a context covers all siblings");
        context
    }

    fn entries_without_sibling(&self) -> Vec<Replica> {
        let has_sibling = |entry: &Replica| self.versions.keys().any(|(writer, _)| writer == entry);
        self.context.upto.0.keys().copied().filter(|entry| !has_sibling(entry)).collect()
    }

    /// Drops entries in `removable` until `limit` are left. The paper drops the entry with the
    /// oldest timestamp. Here the lowest incarnation goes first.
    fn truncated_context(&self, mut removable: Vec<Replica>, limit: usize) -> CausalContext {
        let mut context = self.context.clone();
        let excess = context.upto.0.len().saturating_sub(limit);
        removable.sort_by_key(|entry| entry.incarnation);
        for entry in removable.iter().take(excess) {
            context.upto.0.remove(entry);
        }
        context
    }
}

/// A dot, or an entry of a vector clock, as `n1/1:2`.
pub(crate) fn describe_dot((replica, counter): &Dot) -> String {
    format!("{}/{}:{counter}", replica.host, replica.incarnation)
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_tombstone() {
            f.write_str("tombstone")
        } else {
            write!(f, "{:?}", self.value.as_str())
        }
    }
}

/// For example `"eggs " with dot n1/1:2, clock [n1/1:2]`. Dots after a gap are listed as `+DOT`.
impl fmt::Display for Siblings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Siblings::default() {
            return f.write_str("no value");
        }
        for (dot, version) in &self.versions {
            write!(f, "{version} with dot {}, ", describe_dot(dot))?;
        }
        let entries = self.context.upto.0.iter().map(|(entry, n)| describe_dot(&(*entry, *n)));
        let after_gap = self.context.beyond.iter().map(|dot| format!("+{}", describe_dot(dot)));
        write!(f, "clock {}", words::bracketed(entries.chain(after_gap)))
    }
}
