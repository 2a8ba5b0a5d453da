//! Sweeps save failures in `seedbed-regressions` and replay them first.

use std::fs;

use serde_json::json;

use crate::TestDir;
use crate::replays::forge;

#[test]
fn a_failure_is_kept_and_fails_each_sweep_until_it_is_mended() {
    let lab = TestDir::new();
    lab.failing("fails.json");
    lab.scenario("fine.json", "tiny", json!({}));
    lab.expect(100, "sweep fails.json");
    assert!(!lab.path("seedbed-regressions").exists(), "saving regressions is opt-in");
    fs::create_dir(lab.path("seedbed-regressions")).unwrap();
    let said = lab.run("sweep fails.json");
    assert_eq!(said.stderr.matches("saved seedbed-regressions/fails-").count(), 1, "{said:?}");
    // A failure with the same signature is not saved again.
    let said = lab.run("sweep fails.json");
    assert!(said.stderr.contains("fails again: n") && !said.stderr.contains("saved"), "{said:?}");
    // Saved failures are replayed even when the sweep runs a different scenario.
    lab.expect(100, "sweep fine.json");
    let file = crate::first_failure(&lab.path("seedbed-regressions"));
    let file = format!("seedbed-regressions/{file}");
    forge(&lab, &file, |failure| failure["scenario"]["params"]["say_99_in"] = json!(0));
    fs::rename(lab.path("forged.json"), lab.path(&file)).unwrap();
    let said = lab.run("sweep fine.json");
    assert_eq!(said.code, 0, "{said:?}");
    assert!(said.stderr.contains("regressions: 1 replayed, none fails again"), "{said:?}");
}

#[test]
fn a_shrunk_scenario_can_be_kept_as_well() {
    let lab = TestDir::new();
    lab.scenario("fine.json", "tiny", json!({}));
    let expect = json!({ "violation": { "property": "no-99", "within_seeds": 30 } });
    for (say_99_in, code) in [(20, 100), (0, 0)] {
        let fields = json!({ "params": { "say_99_in": say_99_in }, "expect": expect });
        lab.scenario("small.json", "tiny", fields);
        lab.write("seedbed-regressions/small.json", &lab.read("small.json"));
        lab.expect(code, "sweep fine.json");
    }
}

#[test]
fn a_kept_scenario_with_a_text_fails_again_only_with_that_text() {
    let lab = TestDir::new();
    lab.scenario("fine.json", "tiny", json!({}));
    for (text, code) in [("99", 100), ("another bug", 0)] {
        let violation =
            json!({ "property": "no-99", "within_seeds": 30, "message_contains": text });
        let fields = json!({ "params": { "say_99_in": 20 }, "expect": { "violation": violation } });
        lab.scenario("small.json", "tiny", fields);
        lab.write("seedbed-regressions/small.json", &lab.read("small.json"));
        lab.expect(code, "sweep fine.json");
    }
}

#[test]
fn a_shrunk_scenario_and_the_page_of_the_sweep_keep_the_expected_text() {
    let lab = TestDir::new();
    let violation = json!({ "property": "no-99", "within_seeds": 30, "message_contains": "said" });
    let fields = json!({ "params": { "say_99_in": 20 }, "expect": { "violation": violation } });
    lab.scenario("known.json", "tiny", fields);
    lab.expect(0, "sweep known.json --out results");
    assert!(lab.read("results/index.html").contains("must violate no-99 with “said”"));
    let failure = crate::first_failure(&lab.path("results/failures"));
    lab.expect(0, &format!("shrink results/failures/{failure} --out small.json"));
    assert_eq!(lab.read_json("small.json")["expect"]["violation"]["message_contains"], "said");
}
