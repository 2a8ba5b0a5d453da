//! `check-history` reads the files that `run --history` writes.

use std::fs;

use crate::check_history::{TestDir, repository};

fn history(lab: &TestDir, scenario: &str, more: &str) -> i32 {
    let scenario = repository(scenario);
    let line = format!("run {} --history history.jsonl {more}", scenario.display());
    lab.run(line.trim()).code
}

#[test]
fn the_history_of_a_run_is_judged_as_the_run_was() {
    let lab = TestDir::new();
    assert_eq!(history(&lab, "scenarios/library/raft/storm.json", "--seed 7"), 0);
    let text = fs::read_to_string(lab.path("history.jsonl")).expect("the history");
    // Stricter rules apply to final reads, so the file must mark them.
    assert!(text.contains(r#""op":{"read":{"final_read":true}}"#), "{text}");
    let said = lab.run("check-history history.jsonl --model log");
    assert_eq!(said.code, 0, "{}{}", said.stdout, said.stderr);
    assert!(said.stdout.starts_with("PASS history.jsonl   log rules\n"), "{}", said.stdout);
}

/// The simulated store returns `""` for an unwritten key, whereas the model defaults to `null`.
#[test]
fn the_history_of_a_store_is_judged_as_the_run_was() {
    let lab = TestDir::new();
    assert_eq!(history(&lab, "scenarios/library/kv/storm.json", "--seed 4"), 0);
    let said = lab.run("check-history history.jsonl --model kv");
    assert_eq!(said.code, 0, "{}{}", said.stdout, said.stderr);
    assert!(said.stdout.starts_with("PASS history.jsonl   kv linearizable\n"), "{}", said.stdout);
}

/// Changes one entry in the last read.
#[test]
fn a_changed_log_history_fails() {
    let lab = TestDir::new();
    assert_eq!(history(&lab, "scenarios/library/raft/storm.json", "--seed 7"), 0);
    let text = fs::read_to_string(lab.path("history.jsonl")).expect("the history");
    let last = text.lines().rfind(|line| line.matches("000000").count() > 20).expect("a read");
    let line = text.rfind(last).expect("the line is in the text");
    // The first digit of the first value read.
    let at = line + last.find("000000").expect("a value") - 1;
    lab.write("changed.jsonl", format!("{}9{}", &text[..at], &text[at + 1..]));
    let said = lab.run("check-history changed.jsonl --model log");
    assert_eq!(said.code, 100, "{}{}", said.stdout, said.stderr);
    assert!(said.stdout.contains("acknowledged-kept"), "{}", said.stdout);
}
