//! Rendering of violations as text.

use seedbed_checkers::linearizable::check_linearizable;
use seedbed_checkers::models::{Register, RegisterOp, RegisterRet};
use seedbed_checkers::timeline::Timeline;
use seedbed_checkers::{Budget, History, Process};

type Registers = History<RegisterOp<u64>, RegisterRet<u64>>;

/// A history with one stale read and some irrelevant operations.
fn stale_read() -> Registers {
    let mut history = Registers::new();
    let (c1, c2, c3) = (Process::client(1), Process::client(2), Process::client(3));
    let first = history.invoke(c1, 10, RegisterOp::Write(1));
    let unseen = history.invoke(c3, 12, RegisterOp::Write(7));
    history.ok(first, 20, RegisterRet::Done);
    let second = history.invoke(c1, 30, RegisterOp::Write(2));
    history.ok(second, 40, RegisterRet::Done);
    let right = history.invoke(c1, 42, RegisterOp::Read);
    history.ok(right, 45, RegisterRet::Value(2));
    let stale = history.invoke(c2, 50, RegisterOp::Read);
    history.ok(stale, 60, RegisterRet::Value(1));
    history.info(unseen, 70);
    history
}

fn timeline_of(history: &Registers) -> Timeline {
    let report = check_linearizable(&Register::new(0), history, Budget::default());
    report.violation.expect("a violation").timeline(history)
}

#[test]
fn a_violation_is_drawn_in_lanes() {
    let expected = "\
cannot linearize 3 operations: the longest valid order ends in state 2, where \
`read: 1` is impossible
c1  |-- (1) write 1: done --|   |-- (2) write 2: done --|
c2                                                          |-- XX read: 1 XX --|
After the numbered operations the state is 2. The blocked operation must come next, but \
its result is impossible in that state.
";
    assert_eq!(timeline_of(&stale_read()).to_text(), expected);
}

#[test]
fn the_verdict_names_the_operations() {
    let history = stale_read();
    let report = check_linearizable(&Register::new(0), &history, Budget::default());
    let text = report.verdict.to_string();
    let expected = "\
fail: linearizable: cannot linearize 3 operations: the longest valid order ends in state 2, where \
`read: 1` is impossible (two values would have to be current at the same time)
  c1 write 1 from 10 ns to 20 ns: ok, done
  c1 write 2 from 30 ns to 40 ns: ok, done
  c2 read from 50 ns to 60 ns: ok, 1";
    assert_eq!(text, expected);
}
