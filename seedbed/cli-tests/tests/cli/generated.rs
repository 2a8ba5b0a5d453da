//! `--protocol`, known failures, and scenarios of other protocols.

use serde_json::json;

use crate::{TestDir, first_failure};

#[test]
fn a_protocol_needs_no_file() {
    let lab = TestDir::new();
    lab.expect_words(0, "sweep --protocol tiny --seeds 50 --check-determinism", "tiny/generated");
    lab.expect_words(0, "run --protocol tiny --seed 3 -v", "The seed has generated this scenario");
    lab.expect_words(2, "sweep --protocol tinny", "did you mean `tiny`");
    lab.expect(2, "sweep");
}

#[test]
fn a_generated_failure_replays_and_shrinks() {
    let lab = TestDir::new();
    let line = "sweep --protocol tiny --seeds 50 --set params.say_99_in=2 --set end.heal_at=200ms";
    lab.expect_words(100, line, "generated");
    let file = first_failure(&lab.path("failures"));
    lab.expect_words(100, &format!("replay failures/{file}"), "replayed exactly");
    lab.expect(0, &format!("shrink failures/{file} --out small.json"));
    lab.expect(100, "run small.json");
}

#[test]
fn a_sweep_counts_known_failures_and_fails_only_on_new_ones() {
    let lab = TestDir::new();
    let known = json!([{ "failure": "no-99", "reason": "issue 7" }]);
    lab.scenario("a.json", "tiny", json!({ "params": { "say_99_in": 20 }, "known": known }));
    let text =
        lab.expect_words(0, "sweep a.json --seeds 50 --fail-fast --junit j.xml", "(issue 7)");
    assert!(text.contains("50 seeds:") && !text.contains("in 0 runs"), "{text}");
    assert!(!lab.read("j.xml").contains("<failure"));
    let text = lab.expect_words(100, "sweep a.json --set params.panic_in=30", "node-panicked");
    assert!(!text.contains("   no-99"), "{text}");
    lab.expect_words(5, "sweep a.json --set params.say_99_in=1", "every run ended at a known");
}

#[test]
fn a_pin_avoids_a_bug_unless_it_is_overridden() {
    let lab = TestDir::new();
    let known = json!([{ "pin": { "params.say_99_in": 0 }, "reason": "issue 7" }]);
    lab.scenario("a.json", "tiny", json!({ "params": { "say_99_in": 1 }, "known": known }));
    lab.expect_words(0, "sweep a.json", "pinned: params.say_99_in=0 (issue 7)");
    lab.expect(100, "sweep a.json --set params.say_99_in=1");
    let file = first_failure(&lab.path("failures"));
    lab.expect_words(100, &format!("replay failures/{file}"), "replayed exactly");
}

#[test]
fn a_known_failure_needs_a_reason_and_a_valid_property() {
    let lab = TestDir::new();
    lab.scenario("a.json", "tiny", json!({ "known": [{ "failure": "no-98", "reason": "" }] }));
    let text = lab.expect_words(3, "validate a.json", "did you mean `no-99`");
    assert!(text.contains("`reason` must not be empty"), "{text}");
}

#[test]
fn a_scenario_of_another_protocol_is_adapted_or_skipped() {
    let lab = TestDir::new();
    let own = json!({ "params": { "window": 3 }, "sometimes": { "leader-elected": "50%" } });
    lab.scenario("adapted.json", "raft", own);
    lab.scenario("skipped.json", "raft", json!({ "workloads": [{ "log": {} }] }));
    for command in ["sweep", "validate"] {
        let text = lab.expect_words(0, &format!("{command} . --protocol tiny"), "params.window");
        assert_eq!(text.matches("warning: adapted").count(), 1, "{text}");
        assert!(text.contains("skipped.json: this scenario does not apply to `tiny`"), "{text}");
    }
    lab.expect(4, "sweep skipped.json --set protocol=tiny");
    lab.expect_words(3, "run skipped.json --protocol tiny", "accepts no client operations");
    lab.expect_words(3, "sweep adapted.json --protocol tiny --set params.typo=1", "params.typo");
}

#[test]
fn a_slow_scenario_does_not_take_the_time_of_the_others() {
    let lab = TestDir::new();
    lab.scenario("quick.json", "tiny", json!({}));
    lab.scenario("slow.json", "tiny", json!({ "nodes": 150 }));
    lab.expect(0, "sweep quick.json slow.json --for 1s --jobs 1 --out out");
    let rows = lab.read("out/results.jsonl");
    let count = |name: &str| rows.matches(&format!("\"scenario\":\"{name}\"")).count();
    assert!(count("quick") > 2 * count("slow"), "{} and {}", count("quick"), count("slow"));
}

#[test]
fn a_broken_file_is_not_skipped_for_another_protocol() {
    let lab = TestDir::new();
    lab.scenario("a.json", "cheat", json!({ "faults": [{ "crush": {} }] }));
    lab.expect_words(3, "validate a.json --protocol tiny", "crush");
}
