//! Checks on the final reads of eventually consistent sets.

use std::collections::BTreeSet;

use seedbed_checkers::scans::stable_latencies;
use seedbed_checkers::{Explanation, History, OperationId, Outcome, SetOp, SetRet, Verdict};
use seedbed_common::parts::key_cursor::KeyCursor;
use seedbed_common::{HistoryMeasure, HistoryRecord, TestableService, translate_history};
use seedbed_sim::{ClientRecord, OpId, VecMap, VecSet};

/// Measures how long values take to appear in all reads (the stable latencies of Gossip Glomers).
pub fn latency_measures<S: TestableService>(
    final_reads: fn(&[HistoryRecord<S>]) -> FinalReads,
) -> Vec<HistoryMeasure<S>> {
    let stale = "the number of values that a read missed after they were known to exist";
    let median = "the median time until a known value appears in all reads";
    let longest = "the longest time until a known value appears in all reads";
    vec![
        of_latencies("stale_values", stale, final_reads, |times_ns| {
            times_ns.iter().filter(|time_ns| **time_ns > 0.0).count() as f64
        }),
        latency_percentile("stable_p50_ns", median, final_reads, 50),
        latency_percentile("stable_max_ns", longest, final_reads, 100),
    ]
}

/// Measures a percentile of the stable latencies, by the nearest rank. `percent` is 1 to 100.
pub fn latency_percentile<S: TestableService>(
    name: &'static str,
    about: &'static str,
    final_reads: fn(&[HistoryRecord<S>]) -> FinalReads,
    percent: usize,
) -> HistoryMeasure<S> {
    of_latencies(name, about, final_reads, move |times_ns| {
        times_ns[(times_ns.len() * percent).div_ceil(100) - 1]
    })
}

/// `summarize` receives the sorted stable latencies, of which there is at least one.
fn of_latencies<S: TestableService>(
    name: &'static str,
    about: &'static str,
    final_reads: fn(&[HistoryRecord<S>]) -> FinalReads,
    summarize: impl Fn(&[f64]) -> f64 + 'static,
) -> HistoryMeasure<S> {
    let measure = HistoryMeasure::<S>::new(name, about, move |records| {
        let times_ns = final_reads(records).stable_times_ns();
        (!times_ns.is_empty()).then(|| summarize(&times_ns))
    });
    measure.absent_because("no client read after a value was added, apart from the final reads")
}

fn set_of(members: &[u64]) -> VecSet<u64> {
    members.iter().copied().collect()
}

/// A history of set operations, with the ids of its final operations.
#[derive(Debug)]
pub struct FinalReads {
    history: History<SetOp<u64>, SetRet<u64>>,
    /// The final reads in `history`.
    ids: Vec<OperationId>,
}

impl FinalReads {
    /// Translates a client history. The result of a removal must say whether the value was present.
    pub fn of<Op, Ret>(
        records: &[ClientRecord<Op, Ret>],
        ask: impl Fn(&Op) -> SetOp<u64>,
        answer: impl Fn(&Ret) -> SetRet<u64>,
    ) -> FinalReads {
        let last: VecSet<OpId> =
            records.iter().filter(|record| record.last).map(|record| record.op).collect();
        // The new history has ids of its own. This list has the client's id of each operation.
        let asked = std::cell::RefCell::new(Vec::new());
        let ask = |id, op: &Op| {
            asked.borrow_mut().push(id);
            Some(ask(op))
        };
        let history = translate_history(records, ask, answer);
        let asked = asked.into_inner();
        let selected = history.iter().zip(asked).filter(|(_, id)| last.contains(id));
        let ids = selected.map(|((id, _), _)| id).collect();
        FinalReads { history, ids }
    }

    /// The stable latencies of Jepsen's checker `set-full`, sorted. A lost value's is infinite.
    /// Values that only the final reads followed are left out, because those reads come so late
    /// that any latency would look like 0.
    fn stable_times_ns(&self) -> Vec<f64> {
        let mut last_read_ns = 0;
        for (id, operation) in self.history.iter() {
            let is_read = matches!(operation.outcome, Outcome::Ok(SetRet::Members(_)));
            if is_read && !self.ids.contains(&id) {
                last_read_ns = operation.invoked_ns.max(last_read_ns);
            }
        }
        let mut times_ns: Vec<f64> = stable_latencies(&self.history)
            .into_iter()
            .filter(|value| value.known_ns < last_read_ns)
            .map(|value| value.latency_ns.map_or(f64::INFINITY, |time_ns| time_ns as f64))
            .collect();
        times_ns.sort_by(f64::total_cmp);
        times_ns
    }

    /// The successful final reads and their results.
    fn reads(&self) -> impl DoubleEndedIterator<Item = (OperationId, &[u64])> {
        self.ids.iter().filter_map(|id| match &self.history.operation(*id).outcome {
            Outcome::Ok(SetRet::Members(members)) => Some((*id, members.as_slice())),
            _ => None,
        })
    }

    /// Judges each final read. `suspects` lists the values that look wrong in its result, each with
    /// the operation that says so. The first one that the read has no excuse for is a violation.
    fn judge(
        &self,
        clause: &str,
        suspects: impl Fn(&VecSet<u64>) -> Vec<(u64, OperationId)>,
        is_excused: impl Fn(OperationId, OperationId) -> bool,
        describe: impl Fn(u64) -> String,
    ) -> Verdict {
        let mut previous = None;
        let mut found = Vec::new();
        for (read, members) in self.reads() {
            // Most final reads return the same values.
            if previous.replace(members) != Some(members) {
                found = suspects(&set_of(members));
            }
            if let Some(&(value, id)) = found.iter().find(|(_, id)| !is_excused(*id, read)) {
                let summary = describe(value);
                return Verdict::Fail(Explanation::new(clause, summary, &self.history, [id, read]));
            }
        }
        if previous.is_some() {
            Verdict::Pass
        } else {
            Verdict::nothing_to_check(format!("{clause}: no final read completed"))
        }
    }

    /// Whether `update` was acknowledged only after `read` had begun. One client may start its
    /// final read while another still waits for its last update. The read need not show it.
    fn is_too_late_for(&self, update: OperationId, read: OperationId) -> bool {
        let (update, read) = (self.history.operation(update), self.history.operation(read));
        matches!(update.outcome, Outcome::Ok(_)) && update.ended_ns > Some(read.invoked_ns)
    }

    /// The acknowledged additions of values that no client tried to remove.
    fn kept(&self) -> Vec<(u64, OperationId)> {
        let mut added: Vec<(u64, OperationId)> = Vec::new();
        let mut removed = BTreeSet::new();
        for (id, operation) in self.history.iter() {
            match (&operation.op, &operation.outcome) {
                (SetOp::Add(value), Outcome::Ok(_)) => added.push((*value, id)),
                (SetOp::Remove(value), _) => {
                    removed.insert(*value);
                }
                _ => {}
            }
        }
        added.retain(|(value, _)| !removed.contains(value));
        added
    }

    /// The share of [`Self::kept`] that the last final read lacks.
    pub(super) fn lost_share(&self) -> Option<f64> {
        let (read, members) = self.reads().next_back()?;
        let members = set_of(members);
        let mut added = self.kept();
        added.retain(|(_, id)| !self.is_too_late_for(*id, read));
        let lost = added.iter().filter(|(value, _)| !members.contains(value)).count();
        (!added.is_empty()).then(|| lost as f64 / added.len() as f64)
    }

    /// Final reads contain every acknowledged value, unless a client tried to remove it.
    pub fn nothing_lost(&self) -> Verdict {
        let added = self.kept();
        if added.is_empty() {
            return Verdict::nothing_to_check(
                "nothing-lost: no value was added and kept".to_owned(),
            );
        }
        self.judge(
            "nothing-lost",
            |members| added.iter().copied().filter(|(value, _)| !members.contains(value)).collect(),
            |update, read| self.is_too_late_for(update, read),
            |value| self.describe_loss(value),
        )
    }

    /// Names the kind of a loss, so that losses with different causes get different signatures.
    fn describe_loss(&self, value: u64) -> String {
        let was_read = self.history.operations().iter().any(|operation| match &operation.outcome {
            Outcome::Ok(SetRet::Members(members)) => members.contains(&value),
            _ => false,
        });
        let kind = if self.reads().any(|(_, members)| members.contains(&value)) {
            "another final read has it"
        } else if was_read {
            "only earlier reads had it"
        } else {
            "no read ever had it"
        };
        format!("{value} was added, but is missing from a final read; {kind}")
    }

    /// Final reads contain no removed value. A value that a client added again is not judged,
    /// because sets differ in which of the two updates wins.
    pub fn nothing_revived(&self) -> Verdict {
        let mut removed: Vec<(u64, OperationId)> = Vec::new();
        let mut removed_values = BTreeSet::new();
        let mut added_again = BTreeSet::new();
        for (id, operation) in self.history.iter() {
            match (&operation.op, &operation.outcome) {
                (SetOp::Remove(value), Outcome::Ok(SetRet::Answer(true))) => {
                    removed.push((*value, id));
                    removed_values.insert(*value);
                }
                (_, Outcome::Fail) => {}
                (SetOp::Add(value), _) if removed_values.contains(value) => {
                    added_again.insert(*value);
                }
                _ => {}
            }
        }
        removed.retain(|(value, _)| !added_again.contains(value));
        if removed.is_empty() {
            return Verdict::nothing_to_check("nothing-revived: no value was removed".to_owned());
        }
        self.judge(
            "nothing-revived",
            |members| {
                removed.iter().copied().filter(|(value, _)| members.contains(value)).collect()
            },
            |update, read| self.is_too_late_for(update, read),
            |value| format!("{value} was removed, but appears in a final read"),
        )
    }

    /// All final reads return the same values, except for those that changed during the reads.
    pub fn replicas_equal(&self) -> Verdict {
        let Some((first, expected)) = self.reads().next() else {
            return Verdict::nothing_to_check("replicas-equal: no final read completed".into());
        };
        let mut changing = BTreeSet::new();
        for (id, operation) in self.history.iter() {
            if let SetOp::Add(value) | SetOp::Remove(value) = operation.op
                && self.is_too_late_for(id, first)
            {
                changing.insert(value);
            }
        }
        let expected = set_of(expected);
        let lowest_differing = |members: &VecSet<u64>| {
            let differing = members.difference(&expected).chain(expected.difference(members));
            let lowest = differing.filter(|value| !changing.contains(value)).min();
            Vec::from_iter(lowest.map(|value| (*value, first)))
        };
        self.judge(
            "replicas-equal",
            lowest_differing,
            |_, _| false,
            |value| format!("final reads disagree: only some contain {value}"),
        )
    }

    /// All reads return only values that a client added.
    pub fn nothing_invented(&self) -> Verdict {
        let added = self.history.operations().iter().filter_map(|operation| match operation.op {
            SetOp::Add(value) if !matches!(operation.outcome, Outcome::Fail) => Some(value),
            _ => None,
        });
        let added: BTreeSet<u64> = added.collect();
        let added: VecMap<u64, ()> = added.into_iter().map(|value| (value, ())).collect();
        let mut last_sound: &[u64] = &[];
        for (id, operation) in self.history.iter() {
            let members = match (&operation.op, &operation.outcome) {
                (_, Outcome::Ok(SetRet::Members(members))) => members.as_slice(),
                (SetOp::Contains(value), Outcome::Ok(SetRet::Answer(true))) => {
                    std::slice::from_ref(value)
                }
                _ => continue,
            };
            // Most final reads return the same values.
            if members == last_sound {
                continue;
            }
            let mut added = KeyCursor::new(&added);
            if let Some(value) = members.iter().find(|value| !added.contains(value)) {
                let summary = format!("a read returned {value}, which no client added");
                let verdict = Explanation::new("only-added", summary, &self.history, [id]);
                return Verdict::Fail(verdict);
            }
            last_sound = members;
        }
        Verdict::Pass
    }
}
