//! Sharding a sweep and merging the results.

use std::process::Stdio;
use std::time::Duration;

use seedbed_extent::extent;
use serde_json::json;

use crate::sweeps::contents;
use crate::{TestDir, said};

/// Writes three scenarios: one sometimes fails, one passes, and one expects a violation.
fn lab() -> TestDir {
    let lab = TestDir::new();
    lab.failing("fails.json");
    lab.scenario("fine.json", "tiny", json!({ "seeds": 20 }));
    let expect = json!({ "violation": { "property": "no-99", "within_seeds": 60 } });
    lab.scenario("bug.json", "tiny", json!({ "params": { "say_99_in": 20 }, "expect": expect }));
    lab
}

const SWEEP: &str = "sweep fails.json fine.json bug.json --seeds 60 --vary network.loss=0%,1%";

#[test]
fn shards_make_the_same_bytes_however_many_there_are() {
    let lab = lab();
    let code = lab.run(&format!("{SWEEP} --out whole")).code;
    let whole = contents(&lab, "whole");
    assert!(whole.len() > 3, "some seeds failed: {:?}", whole.keys());
    for parts in extent(vec![3], vec![1, 2, 3, 7]) {
        let mut merge = "merge".to_owned();
        for part in 1..=parts {
            let out = format!("{part}-of-{parts}");
            lab.run(&format!("{SWEEP} --shard {part}/{parts} --out {out}"));
            // List the shards in reverse: their order must not matter.
            merge.insert_str("merge".len(), &format!(" {out}"));
        }
        lab.expect(code, &format!("{merge} --out all-{parts}"));
        assert_eq!(contents(&lab, &format!("all-{parts}")), whole, "{parts} shards");
    }
}

#[cfg(unix)]
#[test]
fn a_killed_shard_is_reported_and_can_resume() {
    let lab = TestDir::new();
    lab.scenario("fine.json", "tiny", json!({}));
    let line = extent("sweep fine.json --seeds 1200", "sweep fine.json --seeds 8000");
    lab.expect(0, &format!("{line} --out whole"));
    lab.expect(0, &format!("{line} --shard 1/2 --out one"));
    let second = format!("{line} --shard 2/2 --out two");
    let child = lab.command(&second).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
    let mut child = child.unwrap();
    let rows = || {
        let part = std::fs::read_to_string(lab.path("two/results.part.jsonl"));
        part.map_or(0, |text| text.lines().count())
    };
    while rows() < 100 {
        std::thread::sleep(Duration::from_millis(2));
    }
    child.kill().unwrap();
    child.wait().unwrap();
    let merged = said(lab.command("merge one two --out early").output().unwrap());
    assert_eq!(merged.code, 5, "{}", merged.stderr);
    assert!(merged.stderr.contains("missing runs"), "{}", merged.stderr);
    lab.expect(0, &format!("{second} --resume"));
    // Merge into the folder that already holds the partial results.
    lab.expect(0, "merge two --out early");
    assert_eq!(contents(&lab, "early"), contents(&lab, "whole"));
}

#[test]
fn only_shards_of_one_sweep_go_together() {
    let lab = TestDir::new();
    lab.scenario("fine.json", "tiny", json!({}));
    lab.expect(0, "sweep fine.json --seeds 6 --shard 1/2 --out one");
    lab.expect(0, "sweep fine.json --seeds 7 --shard 2/2 --out other");
    lab.expect(2, "merge one other --out all");
    lab.expect(2, "merge one --out one");
    lab.write("empty/readme", "");
    lab.expect(3, "merge one empty --out all");
    lab.expect(5, "merge one --out all");
}

#[test]
fn the_shard_is_detected_from_ci_variables() {
    let lab = TestDir::new();
    lab.scenario("fine.json", "tiny", json!({}));
    let mut auto = lab.command("sweep fine.json --seeds 10 --shard auto --out two");
    auto.env("CI_NODE_INDEX", "2").env("CI_NODE_TOTAL", "3");
    let told = said(auto.output().unwrap());
    assert_eq!(told.code, 0, "{}", told.stderr);
    assert!(told.stderr.contains("shard 2/3 (detected from GitLab)"), "{}", told.stderr);
    lab.expect(0, "sweep fine.json --seeds 10 --shard 2/3 --out again");
    assert_eq!(contents(&lab, "two"), contents(&lab, "again"));
}

/// The header once listed only the first protocol, so the runs of the others were rejected.
#[test]
fn a_study_that_varies_the_protocol_can_be_merged_resumed_and_reported() {
    let lab = TestDir::new();
    lab.scenario("fine.json", "tiny", json!({}));
    let study = json!({
        "format_version": 2, "name": "both", "about": "Two protocols.", "extends": "fine.json",
        "variants": [
            { "label": "a", "set": { "protocol": "tiny" } },
            { "label": "b", "set": {
                "protocol": "door", "params": { "plans": [["knock"]] },
                "nodes": { "door": 1, "guest": 1 },
            } },
        ],
        "vary": [{ "path": "end.settle", "values": ["1s", "2s"] }],
        "plots": { "measures": [{ "name": "messages_sent", "against": "end.settle" }] },
    });
    lab.write("study.json", &study.to_string());
    let sweep = "sweep study.json --seeds 4";
    lab.expect(0, &format!("{sweep} --out whole"));
    lab.expect(0, &format!("{sweep} --out whole --resume"));
    lab.expect(0, "report whole --html again.html");
    for shard in [1, 2] {
        lab.expect(0, &format!("{sweep} --shard {shard}/2 --out part-{shard}"));
    }
    lab.expect_words(0, "merge part-1 part-2 --out merged", "16 seeds: 16 pass");
    assert_eq!(lab.read("merged/results.jsonl"), lab.read("whole/results.jsonl"));
}

#[test]
fn shards_with_a_time_limit_pass_together_and_not_alone() {
    // With or without a number of seeds, the time ends these sweeps.
    for seeds in ["", "--seeds 100000000"] {
        let lab = lab();
        for part in [1, 2] {
            let line = format!("sweep fine.json {seeds} --for 300ms --shard {part}/2 --out {part}");
            lab.expect(0, &line);
        }
        lab.expect(0, "merge 1 2 --out both");
        lab.expect_words(5, "merge 1 --out stepwise", "missing or unfinished shards: 2/2");
        lab.expect(0, "merge 2 --out stepwise");
    }
}

#[test]
fn a_killed_sweep_with_a_time_limit_does_not_pass() {
    let lab = lab();
    let mut sweep = lab.command("sweep fine.json --for 1h --out killed");
    let mut child = sweep.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let part = lab.path("killed/results.part.jsonl");
    while std::fs::read_to_string(&part).map_or(0, |text| text.lines().count()) < 5 {
        std::thread::sleep(Duration::from_millis(2));
    }
    child.kill().unwrap();
    child.wait().unwrap();
    lab.expect_words(5, "merge killed --out all", "some runs are missing");
    lab.expect(0, "report killed/results.part.jsonl --html page.html");
    assert!(lab.read("page.html").contains("Not passed"));
}

#[test]
fn a_complete_set_of_shards_replaces_the_circumstances_of_an_earlier_merge() {
    let lab = lab();
    lab.write("seedbed-regressions/damaged.json", "{");
    lab.expect(3, "sweep fine.json --seeds 2 --out shard");
    lab.expect(3, "merge shard --out all");
    std::fs::remove_file(lab.path("seedbed-regressions/damaged.json")).unwrap();
    lab.expect(0, "sweep fine.json --seeds 2 --out shard --overwrite");
    lab.expect(0, "merge shard --out all");
}

#[test]
fn a_shrunk_scenario_follows_its_page_into_the_merge() {
    let lab = lab();
    lab.expect(100, "sweep fails.json --out shard --fail-fast --jobs 1");
    let failure = crate::first_failure(&lab.path("shard/failures"));
    lab.run(&format!("shrink shard/failures/{failure}"));
    lab.expect(100, "merge shard --out all");
    assert!(lab.path(&format!("all/failures/{failure}")).with_extension("shrunk.json").exists());
}
