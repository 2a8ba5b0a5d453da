//! A client has recorded `fail` for an operation that took effect.

use seedbed_checkers::Verdict;

use super::{history, judged_at, one_source};

/// Asserts that the evidence and a note name the operation that begins on `line`.
#[track_caller]
fn assert_cites(text: &str, options: &str, line: usize) {
    let result = judged_at(&one_source(text), options);
    assert!(result.evidence_lines.contains(&(line, Some(line + 1))), "{options}: {result:?}");
    let notes = result.notes.join("\n");
    assert!(notes.contains("must record `info`"), "{options}: {result:?}");
    assert!(!notes.contains("--initial"), "{options}: {notes}");
}

#[test]
fn each_model_cites_the_failed_operation() {
    // Two harmless failures surround the one on line 3.
    for (models, update, read) in [
        ("register,register sequential,register causal", "write N", "read nil = 41"),
        ("cas-register", "cas [nil N]", "read nil = 41"),
        ("kv,kv pram", "put [1 N]", "get [1 nil] = [1 41]"),
        ("versioned-kv", "put [1 [N 0]]", "get [1 nil] = [1 [41 1]]"),
        ("counter,counter rules", "add N", "read nil = 41"),
        ("set,set rules", "add N", "read nil = [41]"),
        ("queue,queue rules,queue unordered", "enqueue N", "dequeue nil = 41"),
        ("stack", "push N", "pop nil = 41"),
        ("lock", "acquire N", "release 41"),
        ("log", "append N", "read nil = [41]"),
        ("message-log", "send [1 N]", "poll [1 0] = [1 [[0 41]]]"),
        ("rw-register", "txn [[:w 1 N]]", "txn [[:r 1 nil]] = [[:r 1 41]]"),
        ("list-append", "txn [[:append 1 N]]", "txn [[:r 1 nil]] = [[:r 1 [41]]]"),
    ] {
        let failures =
            ["7", "41", "8"].map(|value| format!("0 {} = !;", update.replace('N', value)));
        for options in models.split(',') {
            assert_cites(&history(&format!("{} 1 {read}", failures.concat())), options, 3);
        }
    }
}

#[test]
fn json_lines_cite_it_too() {
    let text = r#"{"time_ns":1,"process":"c1","kind":"invoke","op":{"write":41}}
        {"time_ns":2,"process":"c1","kind":"fail","op":{"write":41}}
        {"time_ns":3,"process":"c1","kind":"invoke","op":"read"}
        {"time_ns":4,"process":"c1","kind":"ok","op":"read","ret":{"value":41}}"#;
    assert_cites(text, "register", 1);
}

#[test]
fn a_later_violation_does_not_hide_it() {
    for later in ["0 write 42 = !; 1 read nil = 42", "1 read nil = 99"] {
        assert_cites(&history(&format!("0 write 41 = !; 1 read nil = 41; {later}")), "register", 1);
    }
}

#[test]
fn an_unrelated_failure_is_not_cited() {
    for operations in [
        "0 write 7 = !; 1 read nil = 41",
        "1 read nil = 41; 0 write 41 = !",
        "0 write [1 41] = !; 1 read [2 nil] = [2 41]",
        "0 write 1; 0 write 2; 0 cas [2 1] = !; 1 read nil = 1",
    ] {
        let result = judged_at(&one_source(&history(operations)), "register");
        assert!(matches!(result.verdict, Verdict::Fail(_)), "{operations}");
        assert!(!result.notes.concat().contains("`info`"), "{operations}");
    }
}
