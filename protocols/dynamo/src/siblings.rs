//! The concurrent values of one key (section 4.4).

use seedbed_common::parts::causality::{CausalContext, Dot};
use seedbed_common::planted;
use seedbed_common::services::kv::Text;
use seedbed_sim::{VecMap, VecSet};
use serde::{Deserialize, Serialize};

use super::{Bug, DynamoParams, Reconcile, bugs};

/// One written value. The empty string is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Version {
    pub(super) value: Text,
    /// The coordinator's wall clock.
    pub(super) time_ns: i64,
}

/// The values of a key that no write has replaced.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Siblings {
    pub(super) versions: VecMap<Dot, Version>,
    /// The dots of all known writes. A write that is here but not in `versions` was replaced.
    pub(super) context: CausalContext,
}

impl Siblings {
    /// A new version that replaces those in `context`.
    pub(super) fn of_write(dot: Dot, version: Version, mut context: CausalContext) -> Siblings {
        context.insert(dot);
        Siblings { versions: VecMap::from([(dot, version)]), context }
    }

    /// Keeps a version unless the other side has seen and replaced it.
    pub(super) fn merge(&mut self, other: &Siblings, params: &DynamoParams) {
        planted!(in params.bug, OneClockForAllSiblings => return bugs::merge_whole(self, other));
        planted!(in params.bug, ClocksComparedBySum => return bugs::merge_by_sum(self, other));
        self.versions.retain(|dot, _| other.versions.contains_key(dot) || !other.context.has(dot));
        let new = other.versions.iter().filter(|(dot, _)| !self.context.has(dot));
        self.versions.extend(new.map(|(dot, version)| (*dot, version.clone())));
        self.context.merge(&other.context);
        let keeps_one = params.reconcile == Reconcile::LastWriteWins;
        planted!(in params.bug, LastWriteWins => let keeps_one = true);
        if keeps_one {
            let latest = self.versions.iter().map(|(dot, it)| (it.time_ns, *dot)).max();
            self.versions.retain(|dot, it| Some((it.time_ns, *dot)) == latest);
        }
    }

    /// The values, latest timestamp first.
    pub(super) fn values(&self) -> Vec<Text> {
        let mut versions: Vec<_> = self.versions.iter().collect();
        versions.sort_by_key(|(dot, version)| (version.time_ns, **dot));
        versions.iter().rev().map(|(_, version)| version.value.clone()).collect()
    }

    /// The union of all words, which end with a space. A single value stays as it is.
    pub(super) fn union(&self) -> String {
        let (values, mut seen) = (self.values(), VecSet::new());
        let words = values.iter().rev().flat_map(|value| value.split_inclusive(' '));
        words.filter(|word| values.len() == 1 || seen.insert(*word)).collect()
    }

    /// The context for a client. Truncation drops old entries, but never that of a sibling.
    pub(super) fn client_context(&self, params: &DynamoParams) -> CausalContext {
        let mut context = self.context.clone();
        let Some(limit) = params.clock_limit else { return context };
        let mut unused: Vec<_> = context.upto.0.keys().copied().collect();
        let protects = true;
        planted!(in params.bug, PrunesAnyEntry => let protects = false);
        unused.retain(|replica| !protects || self.versions.keys().all(|dot| dot.0 != *replica));
        unused.sort_by_key(|replica| replica.incarnation);
        for replica in unused.iter().take(context.upto.0.len().saturating_sub(limit as usize)) {
            context.upto.0.remove(replica);
        }
        context
    }
}
