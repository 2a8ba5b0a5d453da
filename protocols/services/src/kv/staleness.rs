//! Stale reads, computed from the client history.
//!
//! A read is *stale* if a newer write was acknowledged before the read began. A write is *newer*
//! if it began after the returned write was acknowledged. (Bailis et al., "Probabilistically
//! Bounded Staleness", VLDB 2012, section 3.)

use std::collections::{BTreeMap, BTreeSet};

use seedbed_checkers::Verdict;
use seedbed_common::units::Nanos;
use seedbed_common::{CheckKind, ClientCall, HistoryMeasure, calls};
use seedbed_sim::{InvariantError, InvariantResult, Outcome, SimTime, violation};

use super::{Kv, KvOp, KvRet, Text};

/// A successful read, with the newer writes that it missed.
struct Staleness<'a> {
    read: &'a ClientCall<Kv>,
    missed: u64,
    /// The missed write that was acknowledged first.
    first: Option<&'a ClientCall<Kv>>,
}

impl Staleness<'_> {
    fn age_ns(&self) -> u64 {
        self.first.map_or(0, |write| self.read.invoked.nanos() - write.ended.nanos())
    }
}

/// The key and the value of a `put` or a `delete`. A deleted key reads as the empty string.
fn as_write(op: &KvOp) -> Option<(&Text, &str)> {
    match op.plain() {
        KvOp::Put(key, value) => Some((key, value)),
        KvOp::Delete(key) => Some((key, "")),
        _ => None,
    }
}

/// The writes of one value to one key that may have taken effect. Deletes all have the same value.
#[derive(Default)]
struct EqualWrites {
    /// The time of each invocation, in order.
    invoked: Vec<SimTime>,
    /// For each write, the latest end of it and all earlier ones.
    latest_ends: Vec<SimTime>,
}

impl EqualWrites {
    fn push(&mut self, write: &ClientCall<Kv>) {
        let earlier = self.latest_ends.last().copied().unwrap_or(SimTime::ZERO);
        self.invoked.push(write.invoked);
        self.latest_ends.push(write.ended.max(earlier));
    }

    /// The end of the write that `read` returned. If several writes are possible, the one that ends
    /// last makes the read the least stale.
    fn end_seen_by(&self, read: &ClientCall<Kv>) -> Option<SimTime> {
        let possible = self.invoked.partition_point(|invoked| *invoked <= read.ended);
        self.latest_ends[..possible].last().copied()
    }
}

/// The successful reads of the keys whose writes are all `put` or `delete`.
fn reads(calls: &[ClientCall<Kv>]) -> Vec<Staleness<'_>> {
    let mut compound: BTreeSet<&Text> = BTreeSet::new();
    let mut acknowledged: BTreeMap<&Text, Vec<&ClientCall<Kv>>> = BTreeMap::new();
    let mut by_value: BTreeMap<(&Text, &str), EqualWrites> = BTreeMap::new();
    for call in calls.iter().filter(|call| call.outcome != Outcome::Fail) {
        let Some((key, value)) = as_write(&call.op) else {
            compound.extend(call.op.changes());
            continue;
        };
        by_value.entry((key, value)).or_default().push(call);
        if call.ret().is_some() {
            acknowledged.entry(key).or_default().push(call);
        }
    }
    for writes in acknowledged.values_mut() {
        writes.sort_by_key(|write| write.ended);
    }
    let mut reads = Vec::new();
    for read in calls {
        let (KvOp::Get(key), Some(KvRet::Value(value))) = (read.op.plain(), read.ret()) else {
            continue;
        };
        if compound.contains(key) {
            continue;
        }
        // `None` stands for the initial value, which is older than every write.
        let equal_writes = by_value.get(&(key, value.as_str()));
        let written = equal_writes.and_then(|writes| writes.end_seen_by(read));
        // A missed write ended before the read began, and began after the returned write ended.
        let writes = acknowledged.get(key).map_or(&[][..], Vec::as_slice);
        let writes = &writes[..writes.partition_point(|write| write.ended <= read.invoked)];
        let writes = &writes[writes.partition_point(|write| Some(write.ended) <= written)..];
        let mut newer = writes.iter().copied().filter(|write| Some(write.invoked) > written);
        reads.push(Staleness { read, missed: newer.clone().count() as u64, first: newer.next() });
    }
    reads
}

pub(super) fn check() -> CheckKind<Kv> {
    let about = "no `get` misses a newer `put` or `delete` that was acknowledged before it began";
    let name = "no-stale-reads";
    let judged = CheckKind::<Kv>::from_calls(name, about, |calls| {
        for read in reads(calls) {
            require_fresh(&read)?;
        }
        Ok(())
    });
    CheckKind::new(name, about, move |records| {
        let calls = calls::<Kv>(records);
        let is_get = |call: &&ClientCall<Kv>| matches!(call.ret(), Some(KvRet::Value(_)));
        let coverage = match calls.iter().filter(is_get).count() {
            0 => Verdict::nothing_to_check(format!("{name}: no `get` succeeded")),
            gets if gets == reads(&calls).len() => Verdict::Pass,
            _ => Verdict::unknown(format!(
                "{name} judges only keys whose writes are `put` or `delete`"
            )),
        };
        (judged.checker)(records).merge(coverage)
    })
}

fn require_fresh(staleness: &Staleness<'_>) -> InvariantResult {
    let Some(write) = staleness.first else { return Ok(()) };
    let read = staleness.read;
    let when = match staleness.age_ns() {
        0 => "just before".to_owned(),
        age_ns => format!("{} earlier", Nanos(age_ns).approximate()),
    };
    let text = format!(
        "`{}` returned an old value, although `{}` was acknowledged {when}",
        read.op, write.op
    );
    violation(InvariantError::new(text).item(write.id).item(read.id))
}

const STALE_READS: &str = "the share of reads that missed an acknowledged write; it needs a `mix` \
                           without `append` and `compare_and_set`, such as \
                           {\"get\": 1, \"put\": 1}";
const STALENESS: &str = "the age of the oldest write that a read missed; it needs a `mix` without \
                         `append` and `compare_and_set`";
const STALENESS_VERSIONS: &str = "the most writes that one read missed; it needs a `mix` without \
                                  `append` and `compare_and_set`";
const NO_READS: &str = "no `get` read a key whose only writes are `put` and `delete` (it needs a \
                        `mix` without `append` and `compare_and_set`)";

pub(super) fn measures() -> Vec<HistoryMeasure<Kv>> {
    let of_reads = |name, about, of: fn(&[Staleness<'_>]) -> f64| {
        HistoryMeasure::<Kv>::new(name, about, move |records| {
            let calls = calls::<Kv>(records);
            let reads = reads(&calls);
            if reads.is_empty() { None } else { Some(of(&reads)) }
        })
        .absent_because(NO_READS)
    };
    vec![
        of_reads("stale_reads", STALE_READS, |reads| {
            reads.iter().filter(|read| read.missed > 0).count() as f64 / reads.len() as f64
        }),
        of_reads("staleness_ns", STALENESS, |reads| {
            reads.iter().map(Staleness::age_ns).max().unwrap_or_default() as f64
        }),
        of_reads("staleness_versions", STALENESS_VERSIONS, |reads| {
            reads.iter().map(|read| read.missed).max().unwrap_or_default() as f64
        }),
    ]
}
