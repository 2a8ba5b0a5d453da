//! Converts a `kv` history for the checkers, which treat each key as a separate object.

use std::borrow::Cow;
use std::collections::BTreeSet;

use seedbed_checkers::stores::{self, KvHistory, VersionedKvHistory};
use seedbed_checkers::weak::{ABOUT_CONVERGENCE, ConsistencyLevel, EVENTUAL_CONVERGENCE};
use seedbed_checkers::{
    Budget, History, HistoryError, KvOp as MapOp, KvRet as MapRet, OperationId, Value, Verdict,
    VersionedKvOp as VersionedOp, VersionedKvRet as VersionedRet,
};
use seedbed_common::{
    CheckKind, ClientCall, HistoryMeasure, HistoryRecord, calls, encoded_history, has_observation,
    process_of,
};
use seedbed_sim::{HistoryEvent, InvariantError, OpId, SimTime, VecMap, VecSet, ensure};

use super::{Consistency, Kv, KvOp, KvRet, Text};

pub(super) fn linearizable() -> CheckKind<Kv> {
    CheckKind::new(
        seedbed_checkers::linearizable::NAME,
        "each key behaves like a single copy that executes one operation at a time",
        |records| {
            let records = &*without_weaker_final_reads(records);
            let mut keys = KeyUsage::of(records);
            // A single copy has no siblings, so these operations are gets and puts.
            let unmodelled = std::mem::take(&mut keys.unmodelled);
            keys.plain.extend(unmodelled.difference(&keys.accounts).cloned());
            let mut verdict = keys.not_judged();
            if let outside @ Verdict::Fail(_) = scans_stay_in_range(records) {
                return outside;
            }
            if !keys.versioned.is_empty() {
                let versioned = of_versions(records, &keys);
                let found = stores::linearizable_versioned_kv(&versioned, Budget::default());
                verdict = found.merge(verdict);
            }
            let plain = of_keys(records, &keys, ReadAllSplit::Concurrent);
            with_advice(stores::linearizable_kv(&plain, Budget::default()).merge(verdict))
        },
    )
}

/// The work of the checker grows steeply with the operations that overlap on one key.
fn with_advice(mut verdict: Verdict) -> Verdict {
    if let Verdict::Unknown(reason) = &mut verdict
        && reason.is_out_of_budget
    {
        reason.message += "\ntoo many operations overlap on one key: give the workload more \
                           `keys`, about one for each client";
    }
    verdict
}

/// If clients must ask for the level `serial`, a final read without it may be stale.
fn without_weaker_final_reads(records: &[HistoryRecord<Kv>]) -> Cow<'_, [HistoryRecord<Kv>]> {
    let is_serial_read = |record: &HistoryRecord<Kv>| match &record.event {
        HistoryEvent::Invoke { op: KvOp::With(Consistency::Serial, op), .. } => op.is_read(),
        _ => false,
    };
    let serial = VecSet::from_iter(
        records.iter().filter(|record| is_serial_read(record)).map(|record| record.op),
    );
    if serial.is_empty() {
        return Cow::Borrowed(records);
    }
    records.iter().filter(|record| !record.last || serial.contains(&record.op)).cloned().collect()
}

/// The history of a key omits the scans that should not return it, so this needs its own check.
fn scans_stay_in_range(records: &[HistoryRecord<Kv>]) -> Verdict {
    if !invocations(records).any(|op| matches!(op, KvOp::Scan(..))) {
        return Verdict::Pass;
    }
    let check = CheckKind::<Kv>::from_calls(seedbed_checkers::linearizable::NAME, "", |calls| {
        for call in calls {
            let Some(KvRet::All(found)) = call.ret() else { continue };
            ensure(found.iter().all(|(key, _)| call.op.scans(key)), || {
                InvariantError::from("a scan returned a key outside its range").item(call.id)
            })?;
        }
        Ok(())
    });
    (check.checker)(records)
}

pub(super) fn sessions() -> CheckKind<Kv> {
    CheckKind::new(
        "sessions",
        "session guarantees hold for get, put and delete, such as read-your-writes",
        |records| {
            let keys = KeyUsage::of(records);
            let history = of_keys(records, &keys, ReadAllSplit::Sequential);
            stores::session_guarantees(&history, Budget::default()).merge(keys.not_judged())
        },
    )
}

/// The levels below linearizability. All but convergence judge only `get`, `put` and `delete`.
pub(super) fn weak_levels() -> Vec<CheckKind<Kv>> {
    let mut checks = Vec::from(ConsistencyLevel::ALL.map(weak_level));
    let convergence = CheckKind::new(EVENTUAL_CONVERGENCE, ABOUT_CONVERGENCE, |records| {
        converged(records, KeyUsage::of(records))
    });
    checks.push(convergence.eventual().comparing_replicas());
    checks
}

fn weak_level(level: ConsistencyLevel) -> CheckKind<Kv> {
    CheckKind::new(level.name(), level.about(), move |records| {
        let keys = KeyUsage::of(records);
        let verdict = judge_level(Level::Weak(level), records, &keys).merge(keys.not_judged());
        // These levels ignore the final reads.
        let first_final = records.iter().position(|record| record.last);
        let regular = &records[..first_final.unwrap_or(records.len())];
        if verdict.is_pass() && !has_observation::<Kv>(regular) {
            return Verdict::unobserved(level.name());
        }
        verdict
    })
}

/// The keys that see operations other than `get` and `put`.
fn compound_keys<'a>(ops: impl Iterator<Item = &'a KvOp>) -> BTreeSet<&'a Text> {
    ops.filter(|op| !matches!(op.plain(), KvOp::Put(..))).flat_map(KvOp::changes).collect()
}

/// The final reads agree. On keys with only `get` and `put`, they must also return a written value.
fn converged(records: &[HistoryRecord<Kv>], mut keys: KeyUsage) -> Verdict {
    let agreement = CheckKind::<Kv>::from_calls(EVENTUAL_CONVERGENCE, "", |calls| {
        // One client may begin its final reads while another still waits for its last write.
        let writes = calls.iter().filter(|call| !call.op.is_read() && call.ret().is_some());
        let quiet = writes.map(|write| write.ended).max().unwrap_or(SimTime::ZERO);
        let final_reads = calls
            .iter()
            .filter(|call| call.is_final && call.ret().is_some() && call.invoked >= quiet);
        // The first final read of each key, and the first of all keys.
        let mut firsts = VecMap::new();
        for call in final_reads {
            let first = *firsts.entry(call.op.read_key()).or_insert(call);
            ensure(call.ret() == first.ret(), || {
                InvariantError::from("two final reads differ").item(first.id).item(call.id)
            })?;
        }
        Ok(())
    });
    let has_final =
        records.iter().any(|record| record.last && matches!(record.event, HistoryEvent::Ok(_)));
    let compound = compound_keys(invocations(records));
    keys.plain.retain(|key| !compound.contains(key));
    // Without any such key, only the agreement of the final reads is left to check.
    let registers = if has_final && keys.plain.is_empty() {
        Verdict::Pass
    } else {
        judge_level(Level::EventualConvergence, records, &keys)
    };
    registers.merge((agreement.checker)(records))
}

/// A consistency level of a key/value store.
#[derive(Clone, Copy)]
enum Level {
    Linearizable,
    Weak(ConsistencyLevel),
    EventualConvergence,
}

fn judge_level(level: Level, records: &[HistoryRecord<Kv>], keys: &KeyUsage) -> Verdict {
    let all = || of_keys(records, keys, ReadAllSplit::Concurrent);
    match level {
        // A client sends its final reads to every host, so they are not part of its session.
        Level::Weak(level) => {
            let regular: Vec<_> = records.iter().filter(|record| !record.last).cloned().collect();
            let history = of_keys(&regular, keys, ReadAllSplit::Sequential);
            stores::consistent_kv(level, &history, Budget::default())
        }
        Level::EventualConvergence => {
            // The quiet period begins with the first final read after all other operations.
            let busy = records.iter().rposition(|record| !record.last).unwrap_or(0);
            let quiet = records[busy..].iter().find(|record| record.last);
            stores::converged_kv(&all(), quiet.map_or(u64::MAX, |record| record.time.nanos()))
        }
        Level::Linearizable => stores::linearizable_kv(&all(), Budget::default()),
    }
}

/// The number of the strongest level that the keys with only `get` and `put` satisfy. A level
/// whose check runs out of budget does not count.
pub(super) fn strongest_level() -> HistoryMeasure<Kv> {
    const WEAKEST_FIRST: [Level; 5] = [
        Level::EventualConvergence,
        Level::Weak(ConsistencyLevel::Pram),
        Level::Weak(ConsistencyLevel::Causal),
        Level::Weak(ConsistencyLevel::Sequential),
        Level::Linearizable,
    ];
    let about = "the strongest level that holds: 5 linearizable, 4 sequential, 3 causal, 2 pram, \
                 1 eventual convergence, 0 none";
    HistoryMeasure::<Kv>::new("consistency_level", about, |records| {
        let mut keys = KeyUsage::of(records);
        let compound = compound_keys(invocations(records));
        keys.plain.retain(|key| !compound.contains(key));
        // The final reads come so late that they would satisfy any level.
        let is_read = |call: &ClientCall<Kv>| call.op.is_read() && call.ret().is_some();
        let has_reads = calls::<Kv>(records).iter().any(|call| is_read(call) && !call.is_final);
        if keys.plain.is_empty() || !has_reads {
            return None;
        }
        let holds = |level: &Level| judge_level(*level, records, &keys).is_pass();
        let number = WEAKEST_FIRST.iter().rposition(holds).map_or(0, |index| index + 1);
        Some(number as f64)
    })
    .absent_because("no workload read a key that has only `get` and `put`")
}

/// Formats the history for `run --history`, so that `check-history` can read it. Uses the model
/// `kv`, or `versioned-kv` if all keys are versioned. If neither model covers the whole history,
/// writes the service's own operations.
pub(super) fn text(records: &[HistoryRecord<Kv>]) -> Result<String, HistoryError> {
    let keys = KeyUsage::of(records);
    let is_modelled = keys.accounts.is_empty() && keys.unmodelled.is_empty();
    if is_modelled && keys.versioned.is_empty() {
        of_keys(records, &keys, ReadAllSplit::Concurrent).to_json_lines()
    } else if is_modelled && keys.plain.is_empty() {
        of_versions(records, &keys).to_json_lines()
    } else {
        encoded_history::<Kv>(records).to_json_lines()
    }
}

/// The keys of a history, grouped by the model that checks them.
struct KeyUsage {
    /// Keys used in transfers. A transfer spans two keys, so these cannot be checked one by one.
    accounts: BTreeSet<Text>,
    /// Keys used in versioned operations.
    versioned: BTreeSet<Text>,
    /// Keys used in unversioned operations.
    plain: BTreeSet<Text>,
    /// Keys used in `Read`, `Write` or `PutMany`, which only `linearizable` judges.
    unmodelled: BTreeSet<Text>,
}

impl KeyUsage {
    fn of(records: &[HistoryRecord<Kv>]) -> KeyUsage {
        let mut accounts = BTreeSet::new();
        let mut versioned = BTreeSet::new();
        let mut plain = BTreeSet::new();
        let mut unmodelled = BTreeSet::new();
        for op in invocations(records) {
            match op {
                KvOp::Transfer(from, to, _) => accounts.extend([from.clone(), to.clone()]),
                KvOp::GetVersioned(key) | KvOp::PutVersioned(key, ..) => {
                    versioned.insert(key.clone());
                }
                KvOp::Get(key)
                | KvOp::Put(key, _)
                | KvOp::Append(key, _)
                | KvOp::Delete(key)
                | KvOp::CompareAndSet(key, ..) => {
                    plain.insert(key.clone());
                }
                KvOp::Read(_) | KvOp::Write(..) | KvOp::PutMany(_) => {
                    unmodelled.extend(op.read_key().into_iter().chain(op.changes()).cloned());
                }
                KvOp::ReadAll | KvOp::Scan(..) | KvOp::With(..) | KvOp::Configure(_) => {}
            }
        }
        plain.retain(|key| !accounts.contains(key) && !unmodelled.contains(key));
        KeyUsage { accounts, versioned, plain, unmodelled }
    }

    /// Returns `Unknown` if a key fits no single-key model, and `Pass` otherwise.
    fn not_judged(&self) -> Verdict {
        if let Some(key) = self.accounts.first() {
            return Verdict::nothing_to_check(format!(
                "the key `{key}` is used in transfers, which only the check `bank` can judge"
            ));
        }
        if let Some(key) = self.unmodelled.first() {
            return Verdict::unknown(format!(
                "this check cannot judge `read`, `write` or `put_many` on `{key}`"
            ));
        }
        let both = self.versioned.iter().find(|key| self.plain.contains(*key));
        both.map_or(Verdict::Pass, |key| {
            Verdict::unknown(format!(
                "the key `{key}` has both versioned and unversioned operations"
            ))
        })
    }
}

/// The keys used in transfers.
pub(super) fn accounts(records: &[HistoryRecord<Kv>]) -> BTreeSet<Text> {
    KeyUsage::of(records).accounts
}

fn invocations(records: &[HistoryRecord<Kv>]) -> impl Iterator<Item = &KvOp> {
    records.iter().filter_map(|record| match &record.event {
        HistoryEvent::Invoke { op, .. } => Some(op.plain()),
        HistoryEvent::Ok(_) | HistoryEvent::Fail | HistoryEvent::Info => None,
    })
}

/// How to split a `ReadAll` or a `Scan` into single-key gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReadAllSplit {
    /// Concurrent gets, each by a separate process. This is sound because an atomic read of all
    /// keys is also an atomic read of each key.
    Concurrent,
    /// Sequential gets by the client itself, at the time of the reply.
    Sequential,
}

/// Translates the service's operations to a single-key model.
struct Translation<O, R> {
    /// Returns the key and the translated operation, or `None` if the model does not cover it.
    ask: fn(&KvOp) -> Option<(&Text, O)>,
    /// Builds a read of a key.
    get: fn(&Text) -> O,
    /// Translates the result of an operation on a key.
    answer: fn(&Text, &O, &KvRet) -> R,
}

impl<O, R> Translation<O, R> {
    /// Splits an operation on several keys into one for each of them that is in `keys`.
    fn split(&self, op: &KvOp, keys: &BTreeSet<Text>) -> VecMap<Text, O> {
        let KvOp::PutMany(pairs) = op else {
            let scanned = keys.iter().filter(|key| op.scans(key));
            return scanned.map(|key| (key.clone(), (self.get)(key))).collect();
        };
        let mut puts = VecMap::new();
        for (key, value) in pairs.iter().filter(|(key, _)| keys.contains(key)) {
            if let Some((_, put)) = (self.ask)(&KvOp::Put(key.clone(), value.clone())) {
                puts.insert(key.clone(), put);
            }
        }
        puts
    }
}

/// The history of the unversioned keys. A missing key reads as nil.
fn of_keys(records: &[HistoryRecord<Kv>], keys: &KeyUsage, reads: ReadAllSplit) -> KvHistory {
    let translation = Translation {
        ask: |op| match op {
            // An empty append is a no-op: it does not even create the key.
            KvOp::Append(_, more) if more.is_empty() => None,
            KvOp::Get(key) | KvOp::Read(key) => Some((key, MapOp::Get(text_of(key)))),
            KvOp::Put(key, new) | KvOp::Write(key, new, _) => {
                Some((key, MapOp::Put(text_of(key), value_of(new))))
            }
            KvOp::Append(key, more) => Some((key, MapOp::Append(text_of(key), text_of(more)))),
            KvOp::Delete(key) => Some((key, MapOp::Delete(text_of(key)))),
            KvOp::CompareAndSet(key, old, new) => {
                Some((key, MapOp::CompareAndSet(text_of(key), value_of(old), value_of(new))))
            }
            _ => None,
        },
        get: |key| MapOp::Get(text_of(key)),
        answer: |key, op, ret| match (op, ret) {
            (MapOp::CompareAndSet(..), ret) => MapRet::Swapped(*ret == KvRet::Done),
            (_, KvRet::Value(found)) => MapRet::Value(value_of(found)),
            (_, KvRet::Siblings(found, _)) => MapRet::Value(value_of(&found.join(" | "))),
            (_, KvRet::All(found)) => MapRet::Value(value_of(found.value(key))),
            (_, KvRet::AllSiblings(found)) => {
                let newest = found.get(key).and_then(|siblings| siblings.first());
                MapRet::Value(newest.map_or(Value::Nil, |value| value_of(value)))
            }
            (_, _) => MapRet::Done,
        },
    };
    by_key(records, &keys.plain, reads, &translation)
}

/// The history of the versioned keys.
fn of_versions(records: &[HistoryRecord<Kv>], keys: &KeyUsage) -> VersionedKvHistory {
    let translation = Translation {
        ask: |op| match op {
            KvOp::GetVersioned(key) => Some((key, VersionedOp::Get(text_of(key)))),
            KvOp::PutVersioned(key, new, version) => {
                Some((key, VersionedOp::Put(text_of(key), text_of(new), *version)))
            }
            _ => None,
        },
        get: |key| VersionedOp::Get(text_of(key)),
        answer: |key, _, ret| match ret {
            KvRet::Versioned(value, version) => VersionedRet::Value(text_of(value), *version),
            KvRet::All(found) => match found.get(key) {
                Some(held) => VersionedRet::Value(text_of(&held.value), held.version),
                None => VersionedRet::NoKey,
            },
            KvRet::NoKey => VersionedRet::NoKey,
            KvRet::Refused => VersionedRet::VersionMismatch,
            KvRet::AllSiblings(_) => VersionedRet::NoKey,
            KvRet::Done | KvRet::Value(_) | KvRet::Siblings(..) | KvRet::Config(_) => {
                VersionedRet::Done
            }
        },
    };
    by_key(records, &keys.versioned, ReadAllSplit::Concurrent, &translation)
}

fn text_of(text: &str) -> Value {
    Value::Text(text.to_owned())
}

/// The empty string stands for a missing key.
fn value_of(text: &str) -> Value {
    if text.is_empty() { Value::Nil } else { text_of(text) }
}

/// Translates the operations on `keys` and drops all others.
fn by_key<O, R>(
    records: &[HistoryRecord<Kv>],
    keys: &BTreeSet<Text>,
    reads: ReadAllSplit,
    translation: &Translation<O, R>,
) -> History<O, R> {
    let mut history = History::new();
    // Each operation in flight, with the single-key operations that stand for it.
    let mut open: VecMap<OpId, (_, Vec<(OperationId, Text)>)> = VecMap::new();
    let mut parts = 0;
    for record in records {
        let process = process_of(record);
        let time_ns = record.time.nanos();
        if let HistoryEvent::Invoke { op, .. } = &record.event {
            let op = op.plain();
            let mut begun = Vec::new();
            if let Some((key, op)) = (translation.ask)(op).filter(|(key, _)| keys.contains(*key)) {
                begun.push((history.invoke(process, time_ns, op), key.clone()));
            } else if reads == ReadAllSplit::Concurrent {
                for (key, part) in translation.split(op, keys) {
                    parts += 1;
                    begun.push((history.invoke(process.part(parts), time_ns, part), key));
                }
            }
            open.insert(record.op, (op, begun));
            continue;
        }
        let Some((asked, begun)) = open.remove(&record.op) else { continue };
        for (id, key) in begun {
            match &record.event {
                HistoryEvent::Ok(ret) => {
                    let ret = (translation.answer)(&key, &history.operation(id).op, ret);
                    history.ok(id, time_ns, ret);
                }
                HistoryEvent::Fail => history.fail(id, time_ns),
                HistoryEvent::Info | HistoryEvent::Invoke { .. } => history.info(id, time_ns),
            }
        }
        if let (
            ReadAllSplit::Sequential,
            HistoryEvent::Ok(ret @ (KvRet::All(_) | KvRet::AllSiblings(_))),
        ) = (reads, &record.event)
        {
            for key in keys.iter().filter(|key| asked.scans(key)) {
                let op = (translation.get)(key);
                let answer = (translation.answer)(key, &op, ret);
                let id = history.invoke(process, time_ns, op);
                history.ok(id, time_ns, answer);
            }
        }
    }
    history
}
