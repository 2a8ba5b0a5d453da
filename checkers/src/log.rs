//! `log-consistent`: the checker for replicated logs.
//!
//! An append returns the 1-based index at which its value was committed. A read returns the
//! committed log of one host, starting at index 1. An internal entry, such as a new leader's no-op,
//! reads as `None`. An append with an unknown outcome may or may not be in the log. The service
//! does not deduplicate, so a value submitted twice may appear twice.
//!
//! The log is consistent if every [`LogClause`] holds. The clauses allow two things:
//!
//! - A read may be stale: a lagging host returns a shorter prefix of the committed log. Only a
//!   *final* read must contain every append acknowledged before its invocation. The check is
//!   therefore weaker on a history without a final read.
//! - Concurrent appends may commit in any order. Intervals are closed: see [`crate::history`].
//!
//! The cost is O(n log n), where n counts the operations and the entries of all reads.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::history::{History, OperationId};
use crate::verdict::{Explanation, Verdict};

mod entries;
mod operations;

use entries::{Unacknowledged, check_entries, observed_entries};
use operations::{Ack, LogOperations, index_at};

/// The name of this checker in scenarios and reports.
pub const NAME: &str = "log-consistent";

/// An operation on a log of values `V`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LogOp<V> {
    /// Append this value.
    Append(V),
    /// Return the committed log of one host.
    Read {
        /// Whether the result must contain every append acknowledged before the invocation.
        final_read: bool,
    },
}

impl<V: fmt::Debug> fmt::Display for LogOp<V> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LogOp::Append(value) => write!(formatter, "append {value:?}"),
            LogOp::Read { final_read: false } => formatter.write_str("read"),
            LogOp::Read { final_read: true } => formatter.write_str("final read"),
        }
    }
}

/// The result of a [`LogOp`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LogRet<V> {
    /// The append is committed at this 1-based index.
    Index(u64),
    /// The committed log, starting at index 1. `None` is an internal entry, such as a no-op.
    Log(Vec<Option<V>>),
}

/// Does not print the values of a log: there may be thousands.
impl<V> fmt::Display for LogRet<V> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LogRet::Index(index) => write!(formatter, "index {index}"),
            LogRet::Log(entries) => write!(formatter, "a log of length {}", entries.len()),
        }
    }
}

/// The input of [`log_consistent`].
pub type LogHistory<V> = History<LogOp<V>, LogRet<V>>;

/// The rules of a consistent log, in the order in which violations are reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogClause {
    /// An append returns an index of at least 1, and a read returns a log.
    AnswerFits,
    /// No acknowledged append is lost. If a later read is long enough, it has the value at the
    /// acknowledged index. A later final read must be long enough.
    AcknowledgedKept,
    /// Each index holds one command. No two appends are acknowledged at one index, and reads agree
    /// with each other and with acknowledgements. A read that contradicts an *earlier*
    /// acknowledgement violates [`LogClause::AcknowledgedKept`] instead.
    OneIndexOneCommand,
    /// A value appears at most once per append. An acknowledged append explains the copy at its own
    /// index. An append with an unknown outcome explains one copy at any index.
    OneCommandOneIndex,
    /// If append A is acknowledged before append B is invoked, A has the smaller index. This also
    /// applies if B was read but never acknowledged.
    RealTimeOrder,
    /// No read contains a value whose appends all failed.
    FailedNeverAppears,
    /// A read contains only values that were submitted before it completed.
    OnlySubmitted,
}

impl LogClause {
    /// All clauses, in the order in which violations are reported.
    pub const ALL: [LogClause; 7] = [
        LogClause::AnswerFits,
        LogClause::AcknowledgedKept,
        LogClause::OneIndexOneCommand,
        LogClause::OneCommandOneIndex,
        LogClause::RealTimeOrder,
        LogClause::FailedNeverAppears,
        LogClause::OnlySubmitted,
    ];

    /// The name under which a violation is reported.
    pub fn name(self) -> &'static str {
        match self {
            LogClause::AnswerFits => "answer-fits",
            LogClause::AcknowledgedKept => "acknowledged-kept",
            LogClause::OneIndexOneCommand => "one-index-one-command",
            LogClause::OneCommandOneIndex => "one-command-one-index",
            LogClause::RealTimeOrder => "real-time-order",
            LogClause::FailedNeverAppears => "failed-never-appears",
            LogClause::OnlySubmitted => "only-submitted",
        }
    }
}

/// Checks a history of a replicated log: passes, or fails with the first violated clause.
pub fn log_consistent<V: Ord + fmt::Debug>(history: &LogHistory<V>) -> Verdict {
    match log_violations(history).into_iter().next() {
        Some(explanation) => Verdict::Fail(explanation),
        None => Verdict::Pass,
    }
}

/// Every violated clause, in the order of [`LogClause::ALL`], with one piece of evidence each.
pub fn log_violations<V: Ord + fmt::Debug>(history: &LogHistory<V>) -> Vec<Explanation> {
    let mut findings = Findings { history, explanations: Default::default() };
    let survey = LogOperations::of(history, &mut findings);
    let kept = AcksByIndex::of(&survey.acks, &mut findings);
    check_reads(&survey, &kept, &mut findings);
    let places = observed_entries(&survey, &mut findings);
    let unacknowledged = check_entries(&survey, places, &mut findings);
    check_real_time_order(&survey, &unacknowledged, &mut findings);
    findings.explanations.into_iter().flatten().collect()
}

/// The first piece of evidence against each clause.
struct Findings<'a, V> {
    history: &'a LogHistory<V>,
    /// In the order of [`LogClause::ALL`].
    explanations: [Option<Explanation>; LogClause::ALL.len()],
}

impl<V: fmt::Debug> Findings<'_, V> {
    /// Records the first violation of `clause`. The summary is built only if needed.
    fn record<const N: usize>(
        &mut self,
        clause: LogClause,
        ids: [OperationId; N],
        summary: impl FnOnce() -> String,
    ) {
        let known = &mut self.explanations[clause as usize];
        if known.is_none() {
            *known = Some(Explanation::new(clause.name(), summary(), self.history, ids));
        }
    }
}

/// For each index, the two earliest acknowledgements with different values.
///
/// For a given entry, the checker needs the earliest acknowledgement with a different value. The
/// entry can equal only one of the two values, so two acknowledgements are enough.
struct AcksByIndex<'a, V> {
    /// Sorted by index, then by completion time.
    acks: Vec<Ack<'a, V>>,
    /// Element `i` is the position of the earliest acknowledgement in `acks[i..]`.
    earliest_from: Vec<usize>,
}

impl<'a, V: Ord + fmt::Debug> AcksByIndex<'a, V> {
    fn of(all: &[Ack<'a, V>], findings: &mut Findings<'a, V>) -> AcksByIndex<'a, V> {
        let mut sorted = all.to_vec();
        // The sort is stable, so ties stay in operation order.
        sorted.sort_by_key(|ack| (ack.index, ack.ended_ns));
        let mut acks: Vec<Ack<'a, V>> = Vec::with_capacity(sorted.len());
        for ack in sorted {
            let kept_from = acks.partition_point(|kept| kept.index < ack.index);
            let kept_here = &acks[kept_from..];
            if let Some(first) = kept_here.first() {
                findings.record(LogClause::OneIndexOneCommand, [first.id, ack.id], || {
                    let (first, second, index) = (first.value, ack.value, ack.index);
                    format!("{first:?} and {second:?} were both acknowledged at index {index}")
                });
            }
            if kept_here.len() < 2 && kept_here.iter().all(|kept| kept.value != ack.value) {
                acks.push(ack);
            }
        }
        let mut earliest_from: Vec<usize> = (0..acks.len()).collect();
        for position in (1..acks.len()).rev() {
            let rest = earliest_from[position];
            if acks[rest].ended_ns < acks[position - 1].ended_ns {
                earliest_from[position - 1] = rest;
            }
        }
        AcksByIndex { acks, earliest_from }
    }
}

fn check_reads<'a, V: Ord + fmt::Debug>(
    survey: &LogOperations<'a, V>,
    kept: &AcksByIndex<'a, V>,
    findings: &mut Findings<'a, V>,
) {
    for read in &survey.reads {
        let length = index_at(read.entries.len()) - 1;
        let within = kept.acks.partition_point(|ack| ack.index <= length);
        for ack in &kept.acks[..within] {
            let offset = usize::try_from(ack.index - 1).expect("the index is within the log");
            let entry = &read.entries[offset];
            if entry.as_ref() == Some(ack.value) {
                continue;
            }
            let clause = if ack.ended_ns < read.invoked_ns {
                LogClause::AcknowledgedKept
            } else {
                LogClause::OneIndexOneCommand
            };
            findings.record(clause, [ack.id, read.id], || {
                let (value, index, entry) = (ack.value, ack.index, DisplayEntry(entry));
                format!("{value:?} was acknowledged at index {index}, but a read has {entry} there")
            });
        }
        let Some(&earliest) = kept.earliest_from.get(within) else {
            continue;
        };
        let ack = &kept.acks[earliest];
        if read.final_read && ack.ended_ns < read.invoked_ns {
            findings.record(LogClause::AcknowledgedKept, [ack.id, read.id], || {
                let (value, index) = (ack.value, ack.index);
                format!(
                    "{value:?} was acknowledged at index {index}, but a later final read ends \
                     at index {length}"
                )
            });
        }
    }
}

struct DisplayEntry<'a, V>(&'a Option<V>);

impl<V: fmt::Debug> fmt::Display for DisplayEntry<'_, V> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(value) => write!(formatter, "{value:?}"),
            None => formatter.write_str("an internal entry"),
        }
    }
}

/// Checks [`LogClause::RealTimeOrder`]. Other clauses cover equal indices.
fn check_real_time_order<'a, V: fmt::Debug>(
    survey: &LogOperations<'a, V>,
    unacknowledged: &[Unacknowledged<'a, V>],
    findings: &mut Findings<'a, V>,
) {
    // Attribute an unacknowledged entry to the earliest possible append. Otherwise a value that was
    // submitted several times could cause a false violation.
    let acknowledged = survey.acks.iter().map(|ack| (ack.invoked_ns, ack.index, ack.id, ack.value));
    let read = unacknowledged
        .iter()
        .map(|read| (read.invoked_ns, read.place.index, read.append, read.place.value));
    let mut appends: Vec<(u64, u64, OperationId, &V)> = acknowledged.chain(read).collect();
    appends.sort_by_key(|&(invoked_ns, index, id, _)| (invoked_ns, index, id));
    let mut finished: Vec<&Ack<'a, V>> = survey.acks.iter().collect();
    finished.sort_by_key(|ack| (ack.ended_ns, ack.id));
    let mut finished = finished.into_iter().peekable();
    let mut highest: Option<&Ack<'a, V>> = None;
    for (invoked_ns, index, id, value) in appends {
        while let Some(ack) = finished.next_if(|ack| ack.ended_ns < invoked_ns) {
            highest = highest.filter(|highest| highest.index >= ack.index).or(Some(ack));
        }
        if let Some(before) = highest.filter(|highest| highest.index > index) {
            findings.record(LogClause::RealTimeOrder, [before.id, id], || {
                let (first, first_index) = (before.value, before.index);
                format!(
                    "{first:?} was acknowledged at index {first_index} before {value:?} was \
                     submitted, but {value:?} is at index {index}"
                )
            });
        }
    }
}
