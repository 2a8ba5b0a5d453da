//! The determinism check detects five sources of non-determinism and accepts deterministic runs.

use serde_json::{Value, json};

use crate::TestDir;

/// The non-deterministic value is in the third message, 30 ms after boot.
fn caught(looks_at: &str) {
    let lab = TestDir::new();
    lab.scenario("cheat.json", "cheat", json!({ "params": { "looks_at": looks_at } }));
    let said = lab.run("sweep cheat.json --seeds 6 --jobs 1 --check-determinism");
    assert_eq!(said.code, 110, "{looks_at}: {}{}", said.stdout, said.stderr);
    assert!(said.stderr.contains("non-deterministic: cheat"), "{}", said.stderr);
    let event = named_event(&said.stderr);
    let trace = lab.path("trace.jsonl");
    lab.expect(0, "run cheat.json --seed 0 --trace trace.jsonl");
    let text = std::fs::read_to_string(trace).unwrap();
    let line: Value = text
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap())
        .find(|line| line["event"] == event)
        .unwrap();
    let time = line["time_ns"].as_u64().unwrap();
    assert!((30_000_000..50_000_000).contains(&time), "{looks_at}: event {event} is at {time}");
}

#[test]
fn a_panic_that_only_a_trace_causes_is_not_called_non_determinism() {
    let lab = TestDir::new();
    lab.scenario("tiny.json", "tiny", json!({ "params": { "panic_in_state": true } }));
    lab.expect(0, "run tiny.json");
    for option in ["--trace trace.jsonl", "--out out", "--show n1"] {
        let said = lab.run(&format!("run tiny.json {option}"));
        assert_eq!(said.code, 100, "{option}: {}{}", said.stdout, said.stderr);
        assert!(said.stderr.contains("the run panics only with"), "{}", said.stderr);
        assert!(said.stderr.contains("told to panic"), "{}", said.stderr);
    }
}

fn named_event(text: &str) -> u64 {
    let at = text.find("; event ").unwrap_or_else(|| panic!("no event is named: {text}"));
    let digits: String = text[at + 8..].chars().take_while(char::is_ascii_digit).collect();
    digits.parse().unwrap()
}

#[test]
fn the_order_of_a_hash_map_is_caught() {
    caught("hash-order");
}

#[test]
fn a_static_that_outlives_a_run_is_caught() {
    caught("static-counter");
}

#[test]
fn an_address_is_caught() {
    caught("address");
}

#[test]
fn the_wall_clock_is_caught() {
    caught("wall-clock");
}

#[test]
fn a_thread_local_that_outlives_a_run_is_caught() {
    caught("thread-local");
}

#[test]
fn a_deterministic_protocol_is_accepted() {
    let lab = TestDir::new();
    lab.failing("honest.json");
    lab.expect(100, "sweep honest.json --seeds 40 --jobs 2 --check-determinism");
    lab.scenario("fine.json", "tiny", json!({}));
    lab.expect(0, "sweep fine.json --seeds 40 --check-determinism");
    lab.expect(0, "sweep fine.json --seeds 4 --vary nodes=3,5 --check-determinism --out out");
}

#[test]
fn replay_detects_non_determinism() {
    let lab = TestDir::new();
    for looks_at in ["hash-order", "static-counter", "wall-clock"] {
        lab.scenario("cheat.json", "cheat", json!({ "params": { "looks_at": looks_at } }));
        let text = lab.expect(110, "replay cheat.json --seed 1");
        assert!(text.contains("is the first that differs"), "{text}");
    }
}

#[test]
fn both_versions_of_the_first_different_event_are_shown() {
    let lab = TestDir::new();
    lab.scenario("cheat.json", "cheat", json!({ "params": { "looks_at": "static-counter" } }));
    let text = lab.run("sweep cheat.json --seeds 4 --check-determinism").stderr;
    let (_, versions) = text.split_once("in one run:").expect(&text);
    let (one, other) = versions.split_once("in the other:").expect(&text);
    assert!(one.contains("s n") && !other.trim().starts_with(one.trim()), "{text}");
}

#[test]
fn the_digest_does_not_depend_on_process_trace_or_history() {
    let lab = TestDir::new();
    lab.failing("fails.json");
    for seed in [0, 1, 2] {
        let digest = |options: &str| {
            let said = lab.run(&format!("run fails.json --seed {seed} --format json {options}"));
            let record: Value = serde_json::from_str(&said.stdout).unwrap();
            record["digest"].as_str().unwrap().to_owned()
        };
        let plain = digest("");
        assert_eq!(plain, digest(""));
        assert_eq!(
            plain,
            digest("--trace trace.jsonl --history history.jsonl --show n1 --overwrite")
        );
        assert_eq!(plain, digest("--out out --overwrite"));
        let code = lab.run(&format!("run fails.json --seed {seed}")).code;
        lab.expect(code, &format!("replay fails.json --seed {seed} --digest {plain}"));
    }
}

#[test]
fn a_wrong_digest_is_reported() {
    let lab = TestDir::new();
    lab.scenario("fine.json", "tiny", json!({}));
    let said = lab.run("replay fine.json --seed 1 --digest 0123456789abcdef");
    assert_eq!(said.code, 110);
    assert!(said.stdout.contains("but --digest is 0123456789abcdef"), "{}", said.stdout);
    assert!(!said.stderr.contains("non-deterministic"), "{}", said.stderr);
}

#[test]
fn explain_takes_the_settings_of_a_run() {
    let lab = TestDir::new();
    lab.scenario("fine.json", "tiny", json!({}));
    let said = lab.run("explain fine.json --seed 1 --set params.say_99_in=1");
    assert!(said.stdout.contains("no-99"), "{said:?}");
}

#[test]
fn keep_going_runs_past_the_first_violation() {
    let lab = TestDir::new();
    lab.scenario("fails.json", "tiny", json!({ "params": { "say_99_in": 1 } }));
    let events = |options: &str| {
        let said = lab.run(&format!("run fails.json --format json {options}"));
        assert_eq!(said.code, 100, "{said:?}");
        serde_json::from_str::<Value>(&said.stdout).unwrap()["events"].as_u64().unwrap()
    };
    assert!(events("--keep-going") > events(""));
}
