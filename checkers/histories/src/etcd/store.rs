//! The state of etcd's store, and the effect of each request on it.

use std::collections::BTreeSet;
use std::fmt;
use std::rc::Rc;

use super::{
    Comparison, EtcdEntry, EtcdRequest, EtcdResponse, EtcdStep, EtcdTransaction, KeyRange,
    PutFields, StepResult,
};

/// A state shows its keys only if it has at most this many.
const SHOWN_MAX: usize = 4;

/// The current keys of the store. It keeps no older revisions.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct EtcdStore {
    /// Starts at 1, and grows by 1 with each request that changes a key.
    pub(super) revision: i64,
    /// The revision of the last compaction.
    compacted: Option<i64>,
    /// Sorted by key. The search keeps many states, which share most entries.
    entries: Vec<Rc<LeasedEntry>>,
    leases: BTreeSet<i64>,
}

#[derive(PartialEq, Eq, Hash)]
struct LeasedEntry {
    entry: EtcdEntry,
    lease: i64,
}

impl EtcdStore {
    pub(super) fn new() -> EtcdStore {
        EtcdStore { revision: 1, compacted: None, entries: Vec::new(), leases: BTreeSet::new() }
    }

    /// The entries that the latest revision has put.
    pub(super) fn newest_entries(&self) -> impl Iterator<Item = &EtcdEntry> {
        let entries = self.entries.iter().map(|leased| &leased.entry);
        entries.filter(|entry| entry.mod_revision == self.revision)
    }

    /// Whether a range request can return `response` now. For an older revision, only the header
    /// of the response counts.
    pub(super) fn allows_read(&self, range: &KeyRange, response: &EtcdResponse) -> bool {
        let is_compacted = range.revision != 0 && Some(range.revision) < self.compacted;
        let is_future = range.revision > self.revision;
        if !response.client_error.is_empty() {
            return is_compacted || is_future;
        }
        let is_current = range.revision == 0 || range.revision == self.revision;
        let has_entries = || response.range.as_ref().is_some_and(|found| self.has(range, found));
        response.revision == self.revision
            && !is_compacted
            && !is_future
            && (!is_current || has_entries())
    }

    /// Executes a request. Returns false if `response` is not the correct one.
    pub(super) fn execute(
        &mut self,
        request: &EtcdRequest,
        response: Option<&EtcdResponse>,
    ) -> bool {
        let is_correct = match request {
            EtcdRequest::Range { range } => response.is_none_or(|got| self.allows_read(range, got)),
            EtcdRequest::Txn { txn } => self.transact(txn, response),
            EtcdRequest::LeaseGrant { lease_grant } => {
                // Without a response, no client knows the id, so the lease is never used.
                if lease_grant.id != 0 {
                    self.leases.insert(lease_grant.id);
                }
                true
            }
            EtcdRequest::LeaseRevoke { lease_revoke } => {
                self.revoke(lease_revoke.id);
                true
            }
            EtcdRequest::Compact { compact } => {
                let is_valid =
                    Some(compact.revision) > self.compacted && compact.revision <= self.revision;
                if is_valid {
                    self.compacted = Some(compact.revision);
                }
                response.is_none_or(|got| got.client_error.is_empty() == is_valid)
            }
            EtcdRequest::Defragment => true,
        };
        let reported = response.and_then(|got| request.revision_in(got));
        is_correct && reported.is_none_or(|revision| revision == self.revision)
    }

    fn transact(&mut self, txn: &EtcdTransaction, response: Option<&EtcdResponse>) -> bool {
        let has_failed = !txn.conditions.iter().all(|comparison| self.holds(comparison));
        let steps = txn.branch(has_failed);
        let results = match response.map(|got| &got.txn) {
            None => None,
            Some(Some(got)) if got.failure == has_failed && got.results.len() == steps.len() => {
                Some(&got.results)
            }
            Some(_) => return false,
        };
        // A put with an unknown lease makes the whole request fail, without a response.
        let has_lease = |step: &EtcdStep| match step {
            EtcdStep::Put { put } => put.lease == 0 || self.leases.contains(&put.lease),
            EtcdStep::Range { .. } | EtcdStep::Delete { .. } => true,
        };
        if !steps.iter().all(has_lease) {
            return response.is_none();
        }

        // All changes of a transaction share one revision.
        let next_revision = self.revision + 1;
        for (index, step) in steps.iter().enumerate() {
            let result = results.map(|results| &results[index]);
            let is_correct = match step {
                EtcdStep::Range { range } => result.is_none_or(|found| self.has(range, found)),
                EtcdStep::Put { put } => {
                    self.put(put, next_revision);
                    true
                }
                EtcdStep::Delete { delete } => {
                    let existed = self.delete(&delete.key, next_revision);
                    result.is_none_or(|result| result.deleted == usize::from(existed))
                }
            };
            if !is_correct {
                return false;
            }
        }
        true
    }

    fn position(&self, key: &str) -> Result<usize, usize> {
        self.entries.binary_search_by(|leased| leased.entry.key.as_str().cmp(key))
    }

    fn holds(&self, comparison: &Comparison) -> bool {
        let entry = self.position(&comparison.key).ok().map(|index| &self.entries[index].entry);
        match comparison.expected_version {
            0 => entry.map_or(0, |entry| entry.mod_revision) == comparison.expected_revision,
            version => entry.is_some_and(|entry| entry.version == version),
        }
    }

    /// Whether `found` is exactly the content of the range.
    fn has(&self, range: &KeyRange, found: &StepResult) -> bool {
        let first = self.position(&range.start).unwrap_or_else(|index| index);
        let following = self.entries[first..].iter().map(|leased| &leased.entry);
        let stored: Vec<&EtcdEntry> =
            following.take_while(|entry| range.contains(&entry.key)).collect();
        let returned = if range.limit == 0 { stored.len() } else { stored.len().min(range.limit) };
        let is_same = |(stored, found): (&&EtcdEntry, &EtcdEntry)| {
            stored.key == found.key
                && stored.value == found.value
                && stored.mod_revision == found.mod_revision
                && (found.version == 0 || found.version == stored.version)
        };
        found.count == stored.len()
            && found.entries.len() == returned
            && stored.iter().zip(&found.entries).all(is_same)
    }

    fn put(&mut self, PutFields { key, value, lease }: &PutFields, revision: i64) {
        let (index, version) = match self.position(key) {
            Ok(index) => (index, self.entries.remove(index).entry.version + 1),
            Err(index) => (index, 1),
        };
        let entry =
            EtcdEntry { key: key.clone(), value: value.clone(), mod_revision: revision, version };
        self.entries.insert(index, Rc::new(LeasedEntry { entry, lease: *lease }));
        self.revision = revision;
    }

    /// Returns whether the key existed. Only then does the revision change.
    fn delete(&mut self, key: &str, revision: i64) -> bool {
        let Ok(index) = self.position(key) else { return false };
        self.entries.remove(index);
        self.revision = revision;
        true
    }

    fn revoke(&mut self, lease: i64) {
        if !self.leases.remove(&lease) {
            return;
        }
        let count_before = self.entries.len();
        self.entries.retain(|leased| leased.lease != lease);
        if self.entries.len() < count_before {
            self.revision += 1;
        }
    }
}

/// The form in the evidence of a violation.
impl fmt::Debug for EtcdStore {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "revision {}", self.revision)?;
        if self.entries.len() > SHOWN_MAX {
            return write!(formatter, " with {} keys", self.entries.len());
        }
        let texts: Vec<String> =
            self.entries.iter().map(|leased| leased.entry.to_string()).collect();
        write!(formatter, " [{}]", texts.join(", "))
    }
}
