//! etcd's key/value store: ranges, transactions, leases and compaction.
//!
//! The store has one *revision*, which counts its changes. Every response names it, and every key
//! names the revision of its last put (etcd's documentation, "Data model" and "API guarantees").
//! Revisions fix the order of all answered requests, so the search mainly has to find out which
//! unanswered requests took effect.
//!
//! The model keeps only the current keys. For a read of an older revision, it checks the header of
//! the response. [`crate::check`] checks the content, with a second read at that revision.

mod messages;
mod store;

use std::collections::{BTreeMap, BTreeSet};

pub use messages::{
    Compaction, Comparison, DeleteFields, EtcdEntry, EtcdRequest, EtcdResponse, EtcdStep,
    EtcdTransaction, EtcdValue, KeyRange, LeaseName, PutFields, StepResult, TransactionResult,
};
pub use store::EtcdStore;

use seedbed_checkers::models::{Call, Model, Transition};

/// etcd's store, which starts empty at revision 1.
#[derive(Clone, Debug, Default)]
pub struct Etcd {
    /// See [`Model::informed`].
    known: Option<KnownRevisions>,
}

/// What the responses say about the revisions. It limits where an unanswered write can have
/// taken effect.
#[derive(Clone, Debug, Default)]
struct KnownRevisions {
    /// The highest revision that matters to any request.
    highest: i64,
    /// The revisions that answered requests have created.
    taken: BTreeSet<i64>,
    /// A key that each revision has put, as far as reads have seen one.
    seen: BTreeMap<i64, (String, EtcdValue)>,
    /// The revision of each seen key and value that only one step puts.
    unique_puts: BTreeMap<(String, EtcdValue), i64>,
}

impl KnownRevisions {
    fn of(calls: &[Call<'_, EtcdRequest, EtcdResponse>]) -> KnownRevisions {
        let mut known = KnownRevisions::default();
        let mut put_counts: BTreeMap<(&String, &EtcdValue), usize> = BTreeMap::new();
        for step in calls.iter().flat_map(|call| call.op.possible_steps()) {
            if let EtcdStep::Put { put } = step {
                *put_counts.entry((&put.key, &put.value)).or_default() += 1;
            }
        }
        for call in calls {
            if let EtcdRequest::Compact { compact } = call.op {
                known.highest = known.highest.max(compact.revision);
            }
            let Some(response) = call.ret else { continue };
            known.highest = known.highest.max(response.revision);
            if call.op.has_written(response) {
                known.taken.insert(response.revision);
            }
            for entry in response.read_results().flat_map(|result| &result.entries) {
                let content = (entry.key.clone(), entry.value.clone());
                if put_counts.get(&(&entry.key, &entry.value)) == Some(&1) {
                    known.unique_puts.insert(content.clone(), entry.mod_revision);
                }
                known.seen.insert(entry.mod_revision, content);
            }
        }
        known
    }

    /// Whether an unanswered request can have created the latest revision of `store`.
    fn allows(&self, store: &EtcdStore) -> bool {
        let revision = store.revision;
        let puts: Vec<(String, EtcdValue)> =
            store.newest_entries().map(|entry| (entry.key.clone(), entry.value.clone())).collect();
        let is_seen_elsewhere = |put| self.unique_puts.get(put).is_some_and(|at| *at != revision);
        revision <= self.highest
            && !self.taken.contains(&revision)
            && self.seen.get(&revision).is_none_or(|put| puts.contains(put))
            && !puts.iter().any(is_seen_elsewhere)
    }
}

impl Model for Etcd {
    type Op = EtcdRequest;
    type Ret = EtcdResponse;
    type State = EtcdStore;
    type Key = ();

    fn init(&self) -> EtcdStore {
        EtcdStore::new()
    }

    fn step(
        &self,
        store: &EtcdStore,
        request: &EtcdRequest,
        response: Option<&EtcdResponse>,
    ) -> Transition<EtcdStore> {
        // These two cases are the most frequent, and need no copy of the store.
        if let EtcdRequest::Range { range } = request {
            return Transition::same_if(response.is_none_or(|got| store.allows_read(range, got)));
        }
        let reported = response.and_then(|got| request.revision_in(got));
        if reported.is_some_and(|at| at != store.revision && at != store.revision + 1) {
            return Transition::Refused;
        }

        let mut next = store.clone();
        if !next.execute(request, response) {
            return Transition::Refused;
        }
        let is_unanswered_write = response.is_none() && next.revision > store.revision;
        if is_unanswered_write && self.known.as_ref().is_some_and(|known| !known.allows(&next)) {
            return Transition::Refused;
        }
        Transition::to(next, store)
    }

    fn key(&self, _: &EtcdRequest) -> Option<()> {
        None
    }

    fn is_read_only(&self, request: &EtcdRequest, response: Option<&EtcdResponse>) -> bool {
        match (request, response) {
            (EtcdRequest::Txn { .. }, Some(response)) => !request.has_written(response),
            (_, Some(response)) if !response.client_error.is_empty() => true,
            _ => request.is_read(),
        }
    }

    fn informed(&self, calls: &[Call<'_, EtcdRequest, EtcdResponse>]) -> Option<Etcd> {
        Some(Etcd { known: Some(KnownRevisions::of(calls)) })
    }
}
