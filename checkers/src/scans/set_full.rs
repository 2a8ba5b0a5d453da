//! A grow-only set: no element is lost.
//!
//! Based on Jepsen's `set-full`. An element is *known* once its add is acknowledged or a read
//! returns it. The scan puts each element in one of three classes:
//!
//! - *stable*: the last read contains the element.
//! - *lost*: the last read lacks the element, and was invoked after the element became known.
//! - *never read*: the element never became known, or no read came late enough to tell.
//!
//! A read that is concurrent with the add may or may not contain the element. A stable element is
//! *stale* if a read missed it although it was already known. The *stable latency* is the time from
//! becoming known to the last such read. [`StaleReads`] sets whether stale elements are allowed.
//!
//! Jepsen compares positions in the history. This scan compares times, and treats equal times as
//! concurrent. It also fails on elements that were never added, whose adds failed, or that appear
//! twice in a read. It skips elements that may have been removed.

use std::fmt;
use std::hash::Hash;

use serde::{Deserialize, Serialize};

use crate::history::{History, OperationId, Outcome};
use crate::interner::Interner;
use crate::models::{SetOp, SetRet};

use super::{Quantiles, Scan, VerdictBuilder, ended_ns};

/// Whether reads may miss elements that were added before.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StaleReads {
    /// Reads may miss an element temporarily.
    #[default]
    Allowed,
    /// Reads must contain every known element, as in a linearizable set.
    Forbidden,
}

/// The statistics of [`set_full`]. An element that is added several times counts once.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetReport {
    /// Elements of adds that did not fail.
    pub attempted: u64,
    /// Elements whose add was acknowledged.
    pub acknowledged: u64,
    /// Successful reads.
    pub reads: u64,
    /// Elements that the last read contains.
    pub stable: u64,
    /// Stable elements that were missing for a while after they were known.
    pub stale: u64,
    /// Known elements that later disappeared.
    pub lost: u64,
    /// Elements that are neither provably stable nor provably lost.
    pub never_read: u64,
    /// Stable elements without an acknowledged add.
    pub recovered: u64,
    /// Elements that were read, but whose add failed or was never invoked.
    pub unexpected: u64,
    /// Elements that appear twice in one read.
    pub duplicated: u64,
    /// For stable elements, the time from becoming known to the last read that misses them.
    pub stable_latency: Quantiles,
    /// For lost elements, the time from becoming known to the last read that contains them.
    pub lost_latency: Quantiles,
}

#[derive(Clone, Debug)]
struct Element {
    add: Option<OperationId>,
    failed: Option<OperationId>,
    is_acknowledged: bool,
    is_removed: bool,
    /// The time and the operation that made the element known.
    known: Option<(u64, OperationId)>,
    /// The rank of the last read that contains the element.
    present: Option<usize>,
    /// All reads from this rank on contain the element.
    absent_below: usize,
    /// The rank of the read in which the scan last saw the element, to detect duplicates.
    seen: Option<usize>,
    is_twice: bool,
}

/// A successful read. Its *rank* is its position in invocation order.
struct SetRead<'a, V> {
    id: OperationId,
    invoked_ns: u64,
    ended_ns: u64,
    members: &'a [V],
}

/// How long a stable or lost element was missing from reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StableLatency {
    /// When the element became known.
    pub known_ns: u64,
    /// The time from then to the last read that misses it, or `None` if the element is lost.
    pub latency_ns: Option<u64>,
}

#[derive(Default)]
struct ElementLatencies {
    stable: Vec<StableLatency>,
    lost_ns: Vec<u64>,
}

/// Classifies each element of a set with adds and full reads.
pub fn set_full<V: Eq + Hash + fmt::Debug>(
    history: &History<SetOp<V>, SetRet<V>>,
    stale_reads: StaleReads,
) -> Scan<SetReport> {
    classify(history, stale_reads).0
}

/// The stable latency of each element that [`set_full`] finds stable or lost.
pub fn stable_latencies<V: Eq + Hash + fmt::Debug>(
    history: &History<SetOp<V>, SetRet<V>>,
) -> Vec<StableLatency> {
    classify(history, StaleReads::Allowed).1
}

fn classify<V: Eq + Hash + fmt::Debug>(
    history: &History<SetOp<V>, SetRet<V>>,
    stale_reads: StaleReads,
) -> (Scan<SetReport>, Vec<StableLatency>) {
    let mut names: Interner<&V> = Interner::default();
    let mut elements: Vec<Element> = Vec::new();
    let mut reads: Vec<SetRead<'_, V>> = Vec::new();
    let mut report = SetReport::default();
    let mut findings = VerdictBuilder::new(history);
    for (id, operation) in history.iter() {
        let (value, is_removal) = match (&operation.op, &operation.outcome) {
            (SetOp::Add(value), _) => (value, false),
            (SetOp::Remove(value), Outcome::Ok(_) | Outcome::Info) => (value, true),
            (SetOp::Read, Outcome::Ok(SetRet::Members(members))) => {
                let (invoked_ns, ended_ns) = (operation.invoked_ns, ended_ns(operation));
                reads.push(SetRead { id, invoked_ns, ended_ns, members });
                continue;
            }
            (SetOp::Read, Outcome::Ok(_)) => {
                findings
                    .fail("answer-fits", [id], || "a read did not return a list of members".into());
                continue;
            }
            (SetOp::Remove(_), Outcome::Fail)
            | (SetOp::Read, Outcome::Fail | Outcome::Info)
            | (SetOp::Contains(_), _) => continue,
        };
        let element = element_of(names.intern(value), &mut elements);
        match &operation.outcome {
            _ if is_removal => element.is_removed = true,
            Outcome::Ok(_) => {
                element.add.get_or_insert(id);
                element.is_acknowledged = true;
                element.know(ended_ns(operation), id);
            }
            Outcome::Info => {
                element.add.get_or_insert(id);
            }
            Outcome::Fail => {
                element.failed.get_or_insert(id);
            }
        }
    }
    reads.sort_by_key(|read| read.invoked_ns);
    scan_reads(&reads, &mut names, &mut elements);
    report.reads = super::count(reads.len());
    let mut latencies = ElementLatencies::default();
    for (number, element) in (0..).zip(&elements) {
        let name = *names.value(number);
        judge(element, name, &reads, stale_reads, (&mut report, &mut findings), &mut latencies);
    }
    let finished = latencies.stable.iter().filter_map(|element| element.latency_ns);
    report.stable_latency = Quantiles::of(finished.collect());
    report.lost_latency = Quantiles::of(latencies.lost_ns);
    if report.stable == 0 {
        findings.unknown("set-full: no element was read");
    }
    (Scan { verdict: findings.verdict, report }, latencies.stable)
}

fn element_of(number: u32, elements: &mut Vec<Element>) -> &mut Element {
    let place = number as usize;
    if place == elements.len() {
        elements.push(Element {
            add: None,
            failed: None,
            is_acknowledged: false,
            is_removed: false,
            known: None,
            present: None,
            absent_below: usize::MAX,
            seen: None,
            is_twice: false,
        });
    }
    &mut elements[place]
}

impl Element {
    fn know(&mut self, time_ns: u64, id: OperationId) {
        self.known = Some(self.known.unwrap_or((time_ns, id)).min((time_ns, id)));
    }
}

/// Finds, for each element, the last read that contains it and the last read that lacks it.
fn scan_reads<'a, V: Eq + Hash>(
    reads: &[SetRead<'a, V>],
    names: &mut Interner<&'a V>,
    elements: &mut Vec<Element>,
) {
    for (rank, read) in reads.iter().enumerate().rev() {
        for value in read.members {
            let element = element_of(names.intern(value), elements);
            if element.absent_below == usize::MAX {
                element.absent_below = reads.len();
            }
            if element.absent_below == rank + 1 {
                element.absent_below = rank;
            }
            element.know(read.ended_ns, read.id);
            element.is_twice |= element.seen == Some(rank);
            element.seen = Some(rank);
            element.present.get_or_insert(rank);
        }
    }
}

fn judge<V: fmt::Debug>(
    element: &Element,
    name: &V,
    reads: &[SetRead<'_, V>],
    stale_reads: StaleReads,
    (report, findings): (&mut SetReport, &mut VerdictBuilder<'_>),
    latencies: &mut ElementLatencies,
) {
    let present = element.present.map(|rank| &reads[rank]);
    let Some(add) = element.add else {
        if let Some(read) = present {
            report.unexpected += 1;
            findings.fail(
                "expected",
                element.failed.into_iter().chain([read.id]),
                || match element.failed {
                    Some(_) => format!("{name:?} was read, but its add failed"),
                    None => format!("{name:?} was read, but no client added it"),
                },
            );
        }
        return;
    };
    report.attempted += 1;
    report.acknowledged += u64::from(element.is_acknowledged);
    if element.is_removed {
        report.never_read += 1;
        return;
    }
    if element.is_twice {
        report.duplicated += 1;
        let ids = present.map(|read| read.id);
        findings.fail("once", ids, || format!("a read contains {name:?} twice"));
    }
    let absent = match element.absent_below.min(reads.len()) {
        0 => None,
        below => Some(&reads[below - 1]),
    };
    let Some((known_ns, known_by)) = element.known else {
        report.never_read += 1;
        return;
    };
    let present_ns = present.map(|read| read.invoked_ns);
    match absent.filter(|absent| absent.invoked_ns > known_ns) {
        Some(absent) if present_ns.is_none_or(|present_ns| present_ns < absent.invoked_ns) => {
            report.lost += 1;
            latencies.stable.push(StableLatency { known_ns, latency_ns: None });
            latencies.lost_ns.push(present_ns.unwrap_or(0).saturating_sub(known_ns));
            findings.fail("kept", [add, known_by, absent.id], || {
                format!("{name:?} was in the set and was then lost")
            });
        }
        Some(absent) => {
            report.stable += 1;
            report.stale += 1;
            report.recovered += u64::from(!element.is_acknowledged);
            let latency_ns = Some(absent.invoked_ns - known_ns);
            latencies.stable.push(StableLatency { known_ns, latency_ns });
            match stale_reads {
                StaleReads::Allowed => {}
                StaleReads::Forbidden => findings.fail("fresh", [add, known_by, absent.id], || {
                    format!("{name:?} was in the set, but a later read missed it")
                }),
            }
        }
        None if present.is_some() => {
            report.stable += 1;
            report.recovered += u64::from(!element.is_acknowledged);
            latencies.stable.push(StableLatency { known_ns, latency_ns: Some(0) });
        }
        None => report.never_read += 1,
    }
}
