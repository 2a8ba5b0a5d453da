//! The evidence of a violation is short and true.

use std::fmt::Write;

use seedbed_checkers::{Explanation, Verdict};
use seedbed_checkers_extra::transactions::{IsolationLevel, MicroOp, Options, Seen, check};
use seedbed_histories::check::{CheckConfig, Level, ModelKind, check_history};
use seedbed_histories::formats;

use super::history::{Micro, Txn, TxnOutcome, history};
use super::planted::txn;

/// If the verdict is a complete case analysis, asserts that its transactions violate the level
/// without any others. `txns` must be sorted by start time, and access only registers.
pub fn assert_cases_suffice(txns: &[Txn], level: IsolationLevel, verdict: &Verdict) {
    let Verdict::Fail(explanation) = verdict else { return };
    let mut indices: Vec<usize> = explanation.operations.iter().map(|one| one.id.index()).collect();
    indices.sort_unstable();
    let listed: Vec<Txn> = indices.into_iter().map(|index| txns[index].clone()).collect();
    // An `info` transaction may count as committed because of a reader that is not listed.
    let are_acknowledged = listed.iter().all(|txn| txn.outcome == TxnOutcome::Ok);
    if !explanation.summary.starts_with("if ") || !are_acknowledged {
        return;
    }
    let is_explained = |op: &Micro| match op {
        MicroOp::Read(key, Seen::Value(value)) => {
            let write = MicroOp::Write(key.clone(), *value);
            listed.iter().any(|txn| txn.ops.contains(&write))
        }
        _ => true,
    };
    let mut alone = listed.clone();
    for txn in &mut alone {
        txn.ops.retain(is_explained);
    }
    let again = check(level, &history(&alone), &Options::default());
    assert!(matches!(again, Verdict::Fail(_)), "{level}: {verdict}\n{txns:#?}");
}

fn checked(text: &str, model: &str, level: IsolationLevel) -> Verdict {
    let model = ModelKind::named(model).unwrap();
    let config = CheckConfig { level: Level::Isolation(level), ..CheckConfig::of(model) };
    check_history(&formats::read(text, None).unwrap()[0], &config).unwrap().verdict
}

fn explanation(verdict: Verdict) -> Explanation {
    match verdict {
        Verdict::Fail(explanation) => explanation,
        other => panic!("expected a violation: {other}"),
    }
}

/// An append, some unrelated appends, and a read that misses the first append.
fn stale_read(bystanders: usize, process_of: impl Fn(usize) -> usize) -> String {
    let mut text = String::new();
    for index in 0..bystanders + 2 {
        let value = match index {
            0 => "[[:append :a 1]]".to_owned(),
            _ if index <= bystanders => format!("[[:append :k{index} 1]]"),
            _ => "[[:r :a []]]".to_owned(),
        };
        for kind in ["invoke", "ok"] {
            let process = process_of(index);
            writeln!(text, "{{:process {process}, :type :{kind}, :f :txn, :value {value}}}")
                .unwrap();
        }
    }
    text
}

#[test]
fn a_chain_of_real_time_is_one_edge_without_invented_times() {
    for bystanders in [0, 8, 200] {
        let text = stale_read(bystanders, |index| if index == 0 { 0 } else { 1 + index % 2 });
        let found = explanation(checked(&text, "list-append", IsolationLevel::StrictSerializable));
        let reader = format!("T{}", bystanders + 1);
        let expected = format!(
            "{reader} -> T0 -> {reader} is a cycle: {reader} read \":a\" as [], before T0 appended \
             1; T0 ended before {reader} started"
        );
        assert_eq!((found.summary, found.operations.len()), (expected, 2));
    }
}

#[test]
fn a_chain_of_process_order_is_one_edge() {
    let text = stale_read(200, |_| 0);
    for level in [IsolationLevel::StrongSessionSerializable, IsolationLevel::SessionPrefix] {
        let found = explanation(checked(&text, "list-append", level));
        assert!(found.summary.contains("T0 preceded T201 in process c0"), "{found}");
        assert_eq!(found.operations.len(), 2, "{found}");
    }
}

#[test]
fn bystanders_that_depend_on_each_other_do_not_lengthen_a_stale_read() {
    for (first_read, most) in [("nil", 2), ("1", 3)] {
        let mut lines = vec!["c0 ok 0-1: w x 1".to_owned(), "c1 ok 2-3: w x 2, w y 0".to_owned()];
        for index in 1..=300 {
            let (process, start, previous) = (2 + index % 3, 2 + 2 * index, index - 1);
            lines.push(format!("c{process} ok {start}-{}: r y {previous}, w y {index}", start + 1));
        }
        lines.push(format!("c9 ok 900-901: r y 300, r x {first_read}"));
        let txns: Vec<Txn> = lines.iter().map(|line| txn(line)).collect();
        let level = IsolationLevel::StrictSerializable;
        let found = explanation(check(level, &history(&txns), &Options::default()));
        assert!(found.operations.len() <= most, "{found}");
    }
}

#[test]
fn a_writer_may_have_aborted_where_aborted_reads_are_allowed() {
    let text = "
        {:process 0, :type :invoke, :f :txn, :value [[:append :a 50] [:append :a 51]]}
        {:process 1, :type :invoke, :f :txn, :value [[:append :a 60] [:r :a nil]]}
        {:process 1, :type :ok,     :f :txn, :value [[:append :a 60] [:r :a [50 60]]]}
        {:process 0, :type :info,   :f :txn, :value [[:append :a 50] [:append :a 51]]}";
    for level in IsolationLevel::ALL {
        let verdict = checked(text, "list-append", level);
        assert_eq!(verdict.is_pass(), level.name().ends_with("uncommitted"), "{level}: {verdict}");
    }
    let committed = text.replace(":info,", ":ok,");
    let found = explanation(checked(&committed, "list-append", IsolationLevel::ReadUncommitted));
    assert_eq!(found.clause, "G0");
}

#[test]
fn a_missed_own_write_violates_read_atomic_only_with_sessions() {
    let text = "
        {:process 0, :type :invoke, :f :txn, :value [[:w :a 1]]}
        {:process 0, :type :ok,     :f :txn, :value [[:w :a 1]]}
        {:process 0, :type :invoke, :f :txn, :value [[:r :a nil]]}
        {:process 0, :type :ok,     :f :txn, :value [[:r :a nil]]}";
    assert!(checked(text, "rw-register", IsolationLevel::ReadAtomic).is_pass());
    let found = explanation(checked(text, "rw-register", IsolationLevel::SessionReadAtomic));
    assert_eq!(found.clause, "fractured-read-process");
}
