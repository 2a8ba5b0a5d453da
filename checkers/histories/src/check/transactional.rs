//! Reads and checks transactional histories.

use seedbed_checkers::budget::Budget;
use seedbed_checkers::history::{History, HistoryError, Record};
use seedbed_checkers::value::Value;
use seedbed_checkers::verdict::Verdict;
use seedbed_checkers_extra::transactions::{
    self as transactions, Completed, MicroOp, Options, Seen, TransactionOp, check, report,
};

use super::levels::Level;
use super::{CheckConfig, CheckResult, multi_register};
use crate::formats::Source;
use crate::formats::typed::{Typed, typed};

/// After a failure, the other levels are checked to list the anomalies. Their limit is fixed, so
/// that a larger budget does not delay the verdict.
const STEPS_PER_OTHER_LEVEL: u64 = 5_000_000;

pub(super) fn transactions(
    source: &Source,
    config: &CheckConfig,
) -> Result<CheckResult, HistoryError> {
    let mut typed: Typed<TransactionOp<Value, Value>, Completed<Value, Value>> = typed(source)?;
    let is_ambiguous = |micro_op: &MicroOp<Value, Value>| {
        let MicroOp::Read(_, Seen::Value(value)) = micro_op else { return false };
        config.initial.as_ref() == Some(value)
    };
    if let Some(initial) = &config.initial {
        typed.history = with_initial(&typed.history, initial)?;
    }
    let Level::Isolation(level) = config.level else {
        unreachable!("transactions are checked at isolation levels only")
    };
    let Budget { steps, states } = config.budget;
    let budget =
        transactions::SearchBudget { steps, bytes: states.saturating_mul(Budget::BYTES_PER_STATE) };
    let options = Options { budget, has_timestamps: typed.is_timed, ..Options::default() };
    let mut verdict = check(level, &typed.history, &options);
    let answers = typed.history.records().filter_map(|record| record.ret);
    if !verdict.is_pass() && answers.flat_map(|answer| &answer.0).any(is_ambiguous) {
        // Drop the ambiguous reads. A violation that remains is real, whichever versions they read.
        let certain =
            map_answers(&typed.history, &|read| (!is_ambiguous(read)).then(|| read.clone()))?;
        if let verdict @ Verdict::Fail(_) = check(level, &certain, &options) {
            return Ok(CheckResult::about(&typed, verdict, None));
        }
        let reason = "a transaction writes the initial value; values must be unique for each key";
        verdict = Verdict::unknown(reason.to_owned());
    }
    // The other search helps where values repeat. After an exhausted budget, it would decide later
    // the larger the budget is.
    if matches!(&verdict, Verdict::Unknown(reason) if !reason.is_out_of_budget)
        && let Some(result) = multi_register::search(&typed, config)
    {
        return Ok(result);
    }
    let mut result = CheckResult::about(&typed, verdict, None);
    if matches!(result.verdict, Verdict::Fail(_)) {
        let less = transactions::SearchBudget { steps: STEPS_PER_OTHER_LEVEL, bytes: budget.bytes };
        let report = report(&typed.history, &Options { budget: less, ..Options::default() });
        let mut kinds: Vec<String> = Vec::new();
        for kind in report.anomalies.iter().map(|anomaly| anomaly.kind.to_string()) {
            if !kinds.contains(&kind) {
                kinds.push(kind);
            }
        }
        let strongest = report.strongest().into_iter().map(transactions::IsolationLevel::name);
        result.measures.insert("anomalies".to_owned(), kinds.into());
        result.measures.insert("keeps".to_owned(), strongest.collect());
    }
    Ok(result)
}

type Transactions = History<TransactionOp<Value, Value>, Completed<Value, Value>>;

/// Rewrites reads of the initial value as reads of an unwritten key. Skips a key if a transaction
/// also writes that value to it.
fn with_initial(history: &Transactions, initial: &Value) -> Result<Transactions, HistoryError> {
    let micro_ops = history.operations().iter().flat_map(|operation| operation.op.micro_ops());
    let written: Vec<&Value> = micro_ops
        .filter(|micro_op| matches!(micro_op, MicroOp::Write(_, value) if value == initial))
        .map(MicroOp::key)
        .collect();
    map_answers(history, &|micro_op| match micro_op {
        MicroOp::Read(key, Seen::Value(value)) if value == initial && !written.contains(&key) => {
            Some(MicroOp::Read(key.clone(), Seen::Nothing))
        }
        other => Some(other.clone()),
    })
}

/// Replaces or removes micro-operations in all results.
fn map_answers(
    history: &Transactions,
    map: &impl Fn(&MicroOp<Value, Value>) -> Option<MicroOp<Value, Value>>,
) -> Result<Transactions, HistoryError> {
    History::from_records(history.records().map(|Record { time_ns, process, kind, op, ret }| {
        let ret = ret.map(|answer| Completed(answer.0.iter().filter_map(map).collect()));
        Record { time_ns, process, kind, op: op.clone(), ret }
    }))
}
