//! Tests each clause of `log-consistent` with histories that violate only that clause, and with
//! similar histories that pass.

use seedbed_checkers::{LogClause, LogHistory, LogOp, LogRet, Process, Verdict};
use seedbed_checkers::{log_consistent, log_violations};

/// Builds a history in which each operation has its own process.
#[derive(Default)]
struct LogBuilder {
    history: LogHistory<&'static str>,
    processes: u32,
}

impl LogBuilder {
    fn invoke(&mut self, at: u64, op: LogOp<&'static str>) -> seedbed_checkers::OperationId {
        self.processes += 1;
        self.history.invoke(Process::client(self.processes), at, op)
    }

    fn ok(mut self, value: &'static str, (from, to): (u64, u64), index: u64) -> LogBuilder {
        let id = self.invoke(from, LogOp::Append(value));
        self.history.ok(id, to, LogRet::Index(index));
        self
    }

    fn fail(mut self, value: &'static str, (from, to): (u64, u64)) -> LogBuilder {
        let id = self.invoke(from, LogOp::Append(value));
        self.history.fail(id, to);
        self
    }

    fn info(mut self, value: &'static str, (from, to): (u64, u64)) -> LogBuilder {
        let id = self.invoke(from, LogOp::Append(value));
        self.history.info(id, to);
        self
    }

    fn pending(mut self, value: &'static str, from: u64) -> LogBuilder {
        self.invoke(from, LogOp::Append(value));
        self
    }

    /// `log` lists values separated by spaces; `-` is an internal entry.
    fn read(self, span: (u64, u64), log: &'static str) -> LogBuilder {
        self.any_read(false, span, log)
    }

    fn final_read(self, span: (u64, u64), log: &'static str) -> LogBuilder {
        self.any_read(true, span, log)
    }

    fn any_read(
        mut self,
        final_read: bool,
        (from, to): (u64, u64),
        log: &'static str,
    ) -> LogBuilder {
        let entries = log.split_whitespace().map(|value| (value != "-").then_some(value));
        let id = self.invoke(from, LogOp::Read { final_read });
        self.history.ok(id, to, LogRet::Log(entries.collect()));
        self
    }

    #[track_caller]
    fn passes(self) {
        assert_eq!(log_violations(&self.history), []);
        assert_eq!(log_consistent(&self.history), Verdict::Pass);
    }

    #[track_caller]
    fn violates_only(self, clause: LogClause, summary: &str) {
        let violations = log_violations(&self.history);
        let clauses: Vec<&str> = violations.iter().map(|found| found.clause.as_str()).collect();
        assert_eq!(clauses, [clause.name()], "{violations:#?}");
        assert_eq!(violations[0].summary, summary);
        assert!(!violations[0].operations.is_empty());
        assert_eq!(log_consistent(&self.history), Verdict::Fail(violations[0].clone()));
    }
}

fn builder() -> LogBuilder {
    LogBuilder::default()
}

#[test]
fn an_empty_history_passes() {
    builder().passes();
    builder().read((0, 1), "").final_read((2, 3), "").passes();
}

#[test]
fn a_busy_history_passes() {
    builder()
        .ok("a", (0, 10), 2)
        .info("b", (0, 5))
        .fail("c", (0, 5))
        .pending("d", 12)
        .ok("e", (11, 30), 5)
        .read((0, 20), "- a")
        .read((40, 50), "")
        .final_read((40, 50), "- a b - e")
        .final_read((60, 70), "- a b - e d")
        .passes();
}

#[test]
fn acknowledged_kept_final_read_ends_too_early() {
    let appended = || builder().ok("a", (0, 10), 1).ok("b", (0, 10), 2);
    appended().final_read((11, 20), "a").violates_only(
        LogClause::AcknowledgedKept,
        "\"b\" was acknowledged at index 2, but a later final read ends at index 1",
    );
    // An ordinary read may be stale. A final read may miss a concurrent append.
    appended().read((11, 20), "a").passes();
    appended().final_read((10, 20), "a").passes();
    appended().final_read((11, 20), "a b").passes();
}

#[test]
fn acknowledged_kept_entry_is_overwritten() {
    let appended = || builder().ok("a", (0, 10), 1).info("b", (0, 10));
    let clause = LogClause::AcknowledgedKept;
    let summary = "\"a\" was acknowledged at index 1, but a read has \"b\" there";
    appended().read((11, 20), "b").violates_only(clause, summary);
    appended().final_read((11, 20), "b").violates_only(clause, summary);
    appended().read((11, 20), "a b").passes();
    let summary = "\"a\" was acknowledged at index 1, but a read has an internal entry there";
    appended().read((11, 20), "- b").violates_only(clause, summary);
}

#[test]
fn acknowledged_kept_looks_beyond_the_nearest_missing_index() {
    // The read must contain index 3. Index 2 alone would not be required, because it was
    // acknowledged during the read.
    let appended = || builder().ok("a", (0, 10), 1).ok("b", (0, 30), 2).ok("c", (0, 10), 3);
    appended().final_read((11, 20), "a").violates_only(
        LogClause::AcknowledgedKept,
        "\"c\" was acknowledged at index 3, but a later final read ends at index 1",
    );
    appended().final_read((10, 20), "a").passes();
}

#[test]
fn one_index_one_command_two_acknowledgements() {
    builder().ok("a", (0, 10), 1).ok("b", (0, 10), 1).violates_only(
        LogClause::OneIndexOneCommand,
        "\"a\" and \"b\" were both acknowledged at index 1",
    );
    builder().ok("a", (0, 10), 1).ok("a", (0, 10), 1).violates_only(
        LogClause::OneIndexOneCommand,
        "\"a\" and \"a\" were both acknowledged at index 1",
    );
    builder().ok("a", (0, 10), 1).ok("b", (0, 10), 2).passes();
    builder().ok("a", (0, 10), 1).ok("a", (0, 10), 2).passes();
}

#[test]
fn an_index_acknowledged_three_times_hides_no_loss() {
    let acked = builder().ok("a", (0, 9), 1).ok("a", (0, 10), 1).ok("b", (0, 11), 1);
    let violations = log_violations(&acked.read((20, 30), "a").history);
    let summaries: Vec<&str> = violations.iter().map(|found| found.summary.as_str()).collect();
    let expected = [
        "\"b\" was acknowledged at index 1, but a read has \"a\" there",
        "\"a\" and \"a\" were both acknowledged at index 1",
    ];
    assert_eq!(summaries, expected);
}

#[test]
fn one_index_one_command_reads_disagree() {
    let appended = || builder().info("a", (0, 10)).info("b", (0, 10));
    let clause = LogClause::OneIndexOneCommand;
    let summary = "at index 1 one read has \"a\", another \"b\"";
    appended().read((1, 2), "a").read((3, 4), "b").violates_only(clause, summary);
    let summary = "at index 2 one read has \"a\", another an internal entry";
    appended().read((1, 2), "- a").read((3, 4), "- -").violates_only(clause, summary);
    appended().read((1, 2), "a").read((3, 4), "a b").read((5, 6), "").passes();
}

#[test]
fn one_index_one_command_concurrent_read_contradicts_acknowledgement() {
    // The read is concurrent with the append, but it may return only committed entries.
    builder().ok("a", (0, 10), 1).info("b", (0, 10)).read((10, 20), "b").violates_only(
        LogClause::OneIndexOneCommand,
        "\"a\" was acknowledged at index 1, but a read has \"b\" there",
    );
    builder().ok("a", (0, 10), 1).info("b", (0, 10)).read((10, 20), "a").passes();
}

#[test]
fn one_command_one_index_unknown_append_is_applied_twice() {
    let clause = LogClause::OneCommandOneIndex;
    let summary = "\"a\" appears more often than it was submitted; the extra copy is at index 2";
    builder().info("a", (0, 10)).read((20, 30), "a a").violates_only(clause, summary);
    builder().pending("a", 0).read((20, 30), "a a").violates_only(clause, summary);
    builder().info("a", (0, 10)).read((20, 30), "a").passes();
    builder().info("a", (0, 10)).pending("a", 5).read((20, 30), "a a").passes();
}

#[test]
fn one_command_one_index_acknowledged_append_is_applied_twice() {
    let clause = LogClause::OneCommandOneIndex;
    let summary = "\"a\" appears more often than it was submitted; the extra copy is at index 2";
    builder().ok("a", (0, 10), 1).final_read((20, 30), "a a").violates_only(clause, summary);
    // The acknowledged index is past the end of every read.
    builder().ok("a", (0, 10), 3).read((20, 30), "- a").violates_only(clause, summary);
    // A failed second submission cannot explain the duplicate.
    let failed = builder().ok("a", (0, 10), 1).fail("a", (0, 10));
    failed.final_read((20, 30), "a a").violates_only(clause, summary);
    builder().ok("a", (0, 10), 1).info("a", (0, 10)).final_read((20, 30), "a a").passes();
    builder().ok("a", (0, 10), 1).ok("a", (0, 10), 2).final_read((20, 30), "a a").passes();
}

#[test]
fn real_time_order_of_acknowledged_appends() {
    builder().ok("a", (0, 10), 2).ok("b", (11, 20), 1).violates_only(
        LogClause::RealTimeOrder,
        "\"a\" was acknowledged at index 2 before \"b\" was submitted, but \"b\" is at index 1",
    );
    // Equal timestamps mean concurrent.
    builder().ok("a", (0, 10), 2).ok("b", (10, 20), 1).passes();
    builder().ok("a", (0, 10), 1).ok("b", (11, 20), 2).passes();
}

#[test]
fn real_time_order_of_an_append_that_was_only_read() {
    let before = || builder().ok("a", (0, 10), 2);
    before().info("b", (11, 20)).read((30, 40), "b a").violates_only(
        LogClause::RealTimeOrder,
        "\"a\" was acknowledged at index 2 before \"b\" was submitted, but \"b\" is at index 1",
    );
    before().info("b", (10, 20)).read((30, 40), "b a").passes();
    before().info("b", (11, 20)).read((30, 40), "- a b").passes();
    // An earlier submission of the same value explains the lower index.
    before().info("b", (11, 20)).info("b", (5, 6)).read((30, 40), "b a").passes();
}

#[test]
fn failed_never_appears() {
    builder().fail("a", (0, 10)).read((20, 30), "- a").violates_only(
        LogClause::FailedNeverAppears,
        "the append of \"a\" failed, but a read has it at index 2",
    );
    builder().fail("a", (0, 10)).read((20, 30), "- -").passes();
    builder().fail("a", (0, 10)).info("a", (0, 10)).read((20, 30), "- a").passes();
}

#[test]
fn only_submitted_values_appear() {
    let clause = LogClause::OnlySubmitted;
    let summary = "a read has \"b\" at index 2, but no client submitted it";
    builder().ok("a", (0, 10), 1).read((20, 30), "a b").violates_only(clause, summary);
    builder().ok("a", (0, 10), 1).pending("b", 30).read((20, 30), "a b").passes();
}

#[test]
fn nothing_appears_before_it_was_submitted() {
    let clause = LogClause::OnlySubmitted;
    let summary = "a read had \"a\" at index 1 before it was submitted";
    builder().read((20, 30), "a").info("a", (31, 40)).violates_only(clause, summary);
    builder().read((20, 30), "a").ok("a", (31, 40), 1).violates_only(clause, summary);
    builder().read((20, 30), "a").ok("a", (30, 40), 1).passes();
    // The read saw two copies, but only one had been submitted by then.
    let summary = "a read had \"a\" at index 2 before it was submitted";
    let twice = || builder().info("a", (0, 40)).read((10, 20), "a a");
    twice().info("a", (21, 40)).violates_only(clause, summary);
    twice().info("a", (20, 40)).passes();
}

#[test]
fn places_are_matched_to_submissions_by_time_not_by_index() {
    // Index 2 was read before index 1, so the first submission must have written index 2.
    let appended = builder().info("a", (0, 50)).info("a", (25, 50)).info("b", (0, 50));
    appended.read((10, 20), "b a").read((30, 40), "a").violates_only(
        LogClause::OneIndexOneCommand,
        "at index 1 one read has \"b\", another \"a\"",
    );
}

#[test]
fn answers_fit_what_was_asked() {
    let clause = LogClause::AnswerFits;
    let summary = "an append returned index 0; expected an index of at least 1";
    builder().ok("a", (0, 10), 0).read((20, 30), "a").violates_only(clause, summary);
    let mut logged = builder();
    let id = logged.invoke(0, LogOp::Append("a"));
    logged.history.ok(id, 10, LogRet::Log(vec![]));
    let summary = "an append returned a log of length 0; expected an index of at least 1";
    logged.violates_only(clause, summary);
    let mut indexed = builder();
    let id = indexed.invoke(0, LogOp::Read { final_read: true });
    indexed.history.ok(id, 10, LogRet::Index(1));
    indexed.violates_only(clause, "a read returned index 1; expected a log");
}

#[test]
fn the_first_of_several_violated_clauses_is_the_verdict() {
    let history = builder().ok("a", (0, 10), 1).final_read((20, 30), "b").history;
    let clauses: Vec<String> =
        log_violations(&history).into_iter().map(|found| found.clause).collect();
    assert_eq!(clauses, ["acknowledged-kept", "only-submitted"]);
    assert_eq!(
        log_consistent(&history).to_string(),
        "fail: acknowledged-kept: \"a\" was acknowledged at index 1, but a read has \"b\" there\n  \
         c1 append \"a\" from 0 ns to 10 ns: ok, index 1\n  \
         c2 final read from 20 ns to 30 ns: ok, a log of length 1"
    );
}

#[test]
fn a_huge_index_does_not_exhaust_memory() {
    builder().ok("a", (0, 10), u64::MAX).read((20, 30), "").passes();
    builder().ok("a", (0, 10), u64::MAX).final_read((20, 30), "").violates_only(
        LogClause::AcknowledgedKept,
        "\"a\" was acknowledged at index 18446744073709551615, but a later final read ends at \
         index 0",
    );
}

#[test]
fn operations_have_a_stable_text_form() {
    let history = builder().ok("a", (0, 10), 1).final_read((11, 20), "a -").history;
    let text = history.to_json_lines().unwrap();
    let expected = r#"{"time_ns":0,"process":"c1","kind":"invoke","op":{"append":"a"}}
{"time_ns":10,"process":"c1","kind":"ok","op":{"append":"a"},"ret":{"index":1}}
{"time_ns":11,"process":"c2","kind":"invoke","op":{"read":{"final_read":true}}}
{"time_ns":20,"process":"c2","kind":"ok","op":{"read":{"final_read":true}},"ret":{"log":["a",null]}}
"#;
    assert_eq!(text, expected);
    let read: LogHistory<String> = LogHistory::from_json_lines(&text).unwrap();
    assert_eq!(read.to_json_lines().unwrap(), text);
    assert!(log_consistent(&read).is_pass());
}
