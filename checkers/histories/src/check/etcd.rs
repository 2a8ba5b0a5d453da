//! Checks the reports of etcd's robustness tests.
//!
//! The search for a linearization is complete, but its evidence would list every earlier write. So
//! three rules come first. Each needs only two operations, and together they cover the published
//! bugs of etcd's store: lost writes, stale reads, and revisions that go back.

use std::collections::{BTreeMap, BTreeSet};

use seedbed_checkers::history::{History, HistoryError, OperationId, Outcome};
use seedbed_checkers::linearizable::{NAME, check_linearizable};
use seedbed_checkers::process::Process;
use seedbed_checkers::text::counted;
use seedbed_checkers::verdict::{Evidence, Explanation, Verdict};

use super::{CheckConfig, CheckResult, FileFacts};
use crate::etcd::{Etcd, EtcdRequest, EtcdResponse, EtcdStep, EtcdValue, KeyRange, StepResult};
use crate::formats::typed::{Typed, typed};
use crate::formats::{Locations, Source};

type EtcdHistory = History<EtcdRequest, EtcdResponse>;

/// An operation whose response names the revision at which it took effect.
#[derive(Clone, Copy)]
struct Answered<'a> {
    id: OperationId,
    request: &'a EtcdRequest,
    response: &'a EtcdResponse,
    revision: i64,
    invoked_ns: u64,
    ended_ns: u64,
}

/// Two operations that contradict each other, with the reason.
type ContradictingPair = ([OperationId; 2], String);

pub(super) fn etcd(source: &Source, config: &CheckConfig) -> Result<CheckResult, HistoryError> {
    let typed: Typed<EtcdRequest, EtcdResponse> = typed(source)?;
    let history = &typed.history;
    let answered = answered(history);
    let conflict = shared_revision(&answered)
        .or_else(|| decreasing_revision(&answered))
        .or_else(|| missed_write(history, &answered));
    if let Some((ids, reason)) = conflict {
        let verdict = Verdict::Fail(Explanation::new(NAME, reason, history, ids));
        return Ok(CheckResult::about(&typed, verdict, None));
    }
    let is_whole_report = matches!(source.locations, Locations::Files(_));
    if !is_whole_report && let Some(reason) = missing_clients(history, &answered) {
        return Ok(CheckResult::about(&typed, Verdict::unknown(reason), None));
    }

    let (extended, originals) = with_past_reads(history, &answered);
    let mut report = check_linearizable(&Etcd::default(), &extended, config.budget);
    if let Verdict::Fail(explanation) = &mut report.verdict {
        for evidence in &mut explanation.operations {
            if let Some(&original) = originals.get(&evidence.id) {
                *evidence = Evidence::new(history, original, "", "");
            }
        }
    }
    Ok(CheckResult::of(history, FileFacts::of(&typed), report.verdict, Some(report.spent)))
}

/// The answered operations, by revision.
fn answered(history: &EtcdHistory) -> Vec<Answered<'_>> {
    let mut answered = Vec::new();
    for (id, operation) in history.iter() {
        if let (Outcome::Ok(response), Some(ended_ns)) = (&operation.outcome, operation.ended_ns)
            && let Some(revision) = operation.op.revision_in(response)
        {
            let (request, invoked_ns) = (&operation.op, operation.invoked_ns);
            answered.push(Answered { id, request, response, revision, invoked_ns, ended_ns });
        }
    }
    // A write comes before the other operations that report its revision.
    answered.sort_by_key(|call| (call.revision, !call.has_written()));
    answered
}

impl Answered<'_> {
    fn has_written(&self) -> bool {
        self.request.has_written(self.response)
    }

    /// The ranges that were read, with their results. A transaction that writes has none, because
    /// its steps may read before or after its revision.
    fn reads(&self) -> Vec<(&KeyRange, &StepResult)> {
        if let (EtcdRequest::Range { range }, Some(found)) = (self.request, &self.response.range) {
            return vec![(range, found)];
        }
        if self.has_written() {
            return Vec::new();
        }
        let reads = self.request.executed(self.response).filter_map(|(step, found)| match step {
            EtcdStep::Range { range } => Some((range, found)),
            EtcdStep::Put { .. } | EtcdStep::Delete { .. } => None,
        });
        reads.collect()
    }
}

/// Each revision has one writer.
fn shared_revision(answered: &[Answered<'_>]) -> Option<ContradictingPair> {
    let is_shared = |pair: &&[Answered<'_>]| {
        pair[0].revision == pair[1].revision && pair.iter().all(Answered::has_written)
    };
    let pair = answered.windows(2).find(is_shared)?;
    let reason = format!("two writes created revision {}, so one is lost", pair[0].revision);
    Some(([pair[0].id, pair[1].id], reason))
}

/// Revisions agree with real time.
fn decreasing_revision(answered: &[Answered<'_>]) -> Option<ContradictingPair> {
    // Of the operations that must take effect before the current ones, the last to begin.
    let mut latest: Option<Answered<'_>> = None;
    let are_unordered = |one: &Answered<'_>, next: &Answered<'_>| {
        one.revision == next.revision && !one.has_written()
    };
    for group in answered.chunk_by(are_unordered) {
        if let Some(later) = latest
            && let Some(earlier) = group.iter().find(|call| call.ended_ns < later.invoked_ns)
        {
            let verb = if later.has_written() { "created" } else { "saw" };
            let reason = format!(
                "an operation {verb} revision {}, after another had ended at revision {}",
                later.revision, earlier.revision
            );
            return Some(([earlier.id, later.id], reason));
        }
        latest = group.iter().copied().chain(latest).max_by_key(|call| call.invoked_ns);
    }
    None
}

/// An answered change of one key. `value` is `None` for a delete.
struct KeyChange<'a> {
    id: OperationId,
    value: Option<&'a EtcdValue>,
}

type Changes<'a> = BTreeMap<&'a str, BTreeMap<i64, KeyChange<'a>>>;

/// A read shows each key at least as new as the answered changes of that key.
fn missed_write(history: &EtcdHistory, answered: &[Answered<'_>]) -> Option<ContradictingPair> {
    let mut changes = Changes::new();
    for call in answered {
        for (step, result) in call.request.executed(call.response) {
            let (key, value) = match step {
                EtcdStep::Put { put } => (&put.key, Some(&put.value)),
                EtcdStep::Delete { delete } if result.deleted > 0 => (&delete.key, None),
                EtcdStep::Delete { .. } | EtcdStep::Range { .. } => continue,
            };
            changes.entry(key).or_default().insert(call.revision, KeyChange { id: call.id, value });
        }
    }
    let vanishing = keys_that_may_vanish(history);
    for read in answered {
        for (range, found) in read.reads() {
            let revision = if range.revision == 0 { read.revision } else { range.revision };
            let missed = outdated_entry(&changes, found, revision)
                .or_else(|| omitted_key(&changes, &vanishing, range, found, revision));
            if let Some((write, reason)) = missed {
                return Some(([write, read.id], reason));
            }
        }
    }
    None
}

/// The keys that may be deleted at an unknown revision: by a lease, or by an unanswered request.
fn keys_that_may_vanish(history: &EtcdHistory) -> BTreeSet<&str> {
    let mut keys = BTreeSet::new();
    for call in history.operations() {
        for step in call.op.possible_steps() {
            match step {
                EtcdStep::Put { put } if put.lease != 0 => keys.insert(&*put.key),
                EtcdStep::Delete { delete } if call.outcome == Outcome::Info => {
                    keys.insert(&*delete.key)
                }
                _ => continue,
            };
        }
    }
    keys
}

/// The put of a key that a read at `revision` must have found and has not, with the reason.
fn omitted_key(
    changes: &Changes<'_>,
    vanishing: &BTreeSet<&str>,
    range: &KeyRange,
    found: &StepResult,
    revision: i64,
) -> Option<(OperationId, String)> {
    if range.limit > 0 {
        return None;
    }
    let found: BTreeSet<&str> = found.entries.iter().map(|entry| &*entry.key).collect();
    let inside = changes.range(&*range.start..).take_while(|(key, _)| range.contains(key));
    let mut absent = inside.filter(|(key, _)| !found.contains(*key) && !vanishing.contains(*key));
    absent.find_map(|(key, changes)| {
        let (put_at, change) = changes.range(..=revision).next_back()?;
        let reason = format!("a read of revision {revision} lacks {key}, put at revision {put_at}");
        change.value.map(|_| (change.id, reason))
    })
}

/// The change that an entry of a read at `revision` contradicts, with the reason.
fn outdated_entry(
    changes: &Changes<'_>,
    found: &StepResult,
    revision: i64,
) -> Option<(OperationId, String)> {
    found.entries.iter().find_map(|entry| {
        let (changed_at, change) = changes.get(&*entry.key)?.range(..=revision).next_back()?;
        let is_outdated = entry.mod_revision < *changed_at
            || (entry.mod_revision == *changed_at && change.value != Some(&entry.value));
        is_outdated.then(|| {
            let missed = format!("the change of that key at revision {changed_at}");
            (change.id, format!("a read of revision {revision} returned {entry}, without {missed}"))
        })
    })
}

/// The reason why the history cannot be complete, if it has too few writes for its revisions.
fn missing_clients(history: &EtcdHistory, answered: &[Answered<'_>]) -> Option<String> {
    let may_have_written = history.operations().iter().filter(|call| match &call.outcome {
        Outcome::Ok(response) => {
            call.op.has_written(response) || matches!(call.op, EtcdRequest::LeaseRevoke { .. })
        }
        Outcome::Info => {
            matches!(call.op, EtcdRequest::Txn { .. } | EtcdRequest::LeaseRevoke { .. })
        }
        Outcome::Fail => false,
    });
    let (writes, highest) = (may_have_written.count(), answered.last()?.revision);
    (highest > writes as i64 + 1).then(|| {
        format!(
            "the store reached revision {highest}, but the history has only {}; pass the folder \
             with the files of all clients",
            counted(writes, "write")
        )
    })
}

/// Adds a second operation for each read of an older revision: a read of the current state, which
/// returns the same keys and names that older revision. Also returns the original of each.
fn with_past_reads(
    history: &EtcdHistory,
    answered: &[Answered<'_>],
) -> (EtcdHistory, BTreeMap<OperationId, OperationId>) {
    // A revision begins after the start of each operation with a lower one, and is over before the
    // end of each operation with a higher one.
    let (mut begins_after, mut ends_before) = (BTreeMap::new(), BTreeMap::new());
    let (mut latest_start, mut earliest_end) = (0, u64::MAX);
    for (upward, downward) in answered.iter().zip(answered.iter().rev()) {
        latest_start = latest_start.max(upward.invoked_ns);
        begins_after.insert(upward.revision, latest_start);
        earliest_end = earliest_end.min(downward.ended_ns);
        ends_before.insert(downward.revision, earliest_end);
    }

    let used: BTreeSet<u32> = history.operations().iter().map(|call| call.process.client).collect();
    let mut free_clients = (0..).filter(|client| !used.contains(client));
    let mut extended = history.clone();
    let mut originals = BTreeMap::new();
    for read in answered {
        let EtcdRequest::Range { range } = read.request else { continue };
        let past = range.revision;
        if past == 0 || past >= read.revision {
            continue;
        }
        let start = begins_after.range(..past).next_back().map_or(0, |(_, start)| *start);
        let end = ends_before.range(past + 1..).next().map_or(read.ended_ns, |(_, end)| *end);
        let process = Process::client(free_clients.next().expect("fewer than 2^32 clients"));
        let range = KeyRange { revision: 0, ..range.clone() };
        let id = extended.invoke(process, start, EtcdRequest::Range { range });
        extended.ok(id, end.max(start), EtcdResponse { revision: past, ..read.response.clone() });
        originals.insert(id, read.id);
    }
    (extended, originals)
}
