//! Every fault selects hosts in the same way: with a count, or none at all.

use std::collections::BTreeSet;
use std::path::Path;

use seedbed_scenarios::format::{FaultSpec, load_text};
use seedbed_scenarios::run::{RunOptions, RunOutput, TraceLevel, Verdict};
use serde_json::{Value, json};

use super::{fault_lines, run, ticks, traced};
use crate::RUNNER;

/// Runs Raft on five hosts. The first fault pauses the leader briefly, so that its line names it.
fn after_leader(fault: &Value, seed: u64) -> RunOutput {
    let pause = json!({ "pause": { "at": "2s", "select": "leader", "for": "1ms" } });
    let scenario = json!({
        "protocol": "raft", "faults": [pause, fault], "end": { "heal_at": "3s" },
    });
    let loaded = load_text(Path::new("a.json"), &scenario.to_string(), &[], &RUNNER.catalog);
    let plan = RUNNER.registry.plans(&loaded.unwrap().scenario).unwrap().remove(0);
    plan.run(seed, &RunOptions { trace: TraceLevel::Full, ..RunOptions::default() })
}

/// The hosts in the first line of a fault that begins with `word`.
fn hosts_of(output: &RunOutput, word: &str) -> BTreeSet<String> {
    let lines = fault_lines(output);
    let (_, text) = lines.iter().find(|(_, text)| text.starts_with(word)).expect(word);
    let hosts = text.split(' ').filter(|word| matches!(word.as_bytes(), [b'n', b'1'..=b'9']));
    hosts.map(str::to_owned).collect()
}

#[test]
fn a_count_of_followers_never_includes_the_leader() {
    for (select, count) in [("follower:3", 3), ("follower:50%", 2), ("follower:100%", 4)] {
        let delay = json!({ "delay": { "at": "2100ms", "select": select, "by": "10ms" } });
        for seed in 0..3 {
            let output = after_leader(&delay, seed);
            let delayed = hosts_of(&output, "delay");
            assert_eq!(delayed.len(), count, "{select}");
            assert!(delayed.is_disjoint(&hosts_of(&output, "pause")), "{select}");
        }
    }
}

#[test]
fn a_count_above_the_matches_does_not_pass_for_a_smaller_one() {
    let with = |select| run(json!({ "faults": [{ "pause": { "at": "1s", "select": select } }] }));
    assert_eq!(with("n1..n2:2").verdict, Verdict::Pass);
    assert_eq!(with("n1..n2:3").verdict, Verdict::Unknown);
}

#[test]
fn a_count_of_zero_leaves_the_other_selectors_of_its_list() {
    let pause = json!({ "pause": { "at": "1s", "select": ["n2", "all:0"] } });
    let output = traced(json!({ "faults": [pause] }));
    assert_eq!(Vec::from_iter(hosts_of(&output, "pause")), ["n2"]);
}

#[test]
fn select_takes_both_directions_of_a_hosts_links() {
    let loss = json!({ "loss": { "at": "500ms", "for": "500ms", "select": "n2", "chance": 1 } });
    let output = traced(json!({ "faults": [loss] }));
    let during = |from, to| ticks(&output, from, to, 550..950);
    assert_eq!([during("n1", "n2"), during("n2", "n1"), during("n1", "n3")], [0, 0, 40]);
}

#[test]
fn every_fault_takes_no_host_as_its_baseline() {
    for (kind, manual) in FaultSpec::MANUALS {
        let examples: Vec<Value> = serde_json::from_str(&format!("[{}]", manual.example)).unwrap();
        let example = examples.iter().find_map(|fault| fault.get(kind)).unwrap();
        let key = match *kind {
            "sequence" => continue,
            "partition" => "isolate",
            "message" => "to",
            _ => "select",
        };
        for none in [json!([]), json!("all:0")] {
            let mut fields = example.as_object().unwrap().clone();
            fields.remove("groups");
            fields.insert(key.to_owned(), none);
            let fault: FaultSpec = serde_json::from_value(json!({ *kind: fields })).expect(kind);
            assert!(fault.is_neutral(), "{kind}");
        }
    }
}

#[test]
fn a_fault_without_hosts_leaves_the_run_alone() {
    let calm = run(json!({}));
    for fault in [
        json!({ "delay": { "at": "1s", "to": [], "by": "1s", "optional": "baseline" } }),
        json!({ "partition": { "at": "1s", "isolate": "all:0", "optional": "baseline" } }),
        json!({ "random": {
            "from": "0s", "until": "1s", "kinds": ["partition", "loss"], "times": [3, 3],
            "for": ["1s", "1s"], "select": [], "optional": "baseline",
        } }),
    ] {
        let record = run(json!({ "faults": [fault] }));
        assert_eq!((record.verdict, &record.messages), (Verdict::Pass, &calm.messages));
    }
}
