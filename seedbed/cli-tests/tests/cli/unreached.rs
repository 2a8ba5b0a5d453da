//! The lists of unreached milestones and messages, and `--require-reached`.

use serde_json::{Value, json};

use crate::TestDir;

fn write(lab: &TestDir, file: &str, plans: Value, unreachable: &[&str]) {
    let (nodes, params) = (json!({ "door": 1, "guest": 1 }), json!({ "plans": plans }));
    let fields = json!({ "nodes": nodes, "params": params, "unreachable": unreachable });
    lab.scenario(file, "door", fields);
}

fn lab(plans: Value) -> TestDir {
    let lab = TestDir::new();
    write(&lab, "a.json", plans, &["kick"]);
    lab
}

fn unreached(lab: &TestDir, out: &str) -> Value {
    lab.read_json(&format!("{out}/summary.json"))["unreached"]["door"].clone()
}

#[test]
fn unreached_names_are_listed_and_fail_only_on_request() {
    let lab = lab(json!([["knock"]]));
    let list = "  not reached in door: 1 milestone, 1 message kind (see --require-reached)\n";
    lab.expect_words(0, "sweep a.json --out out -v", list);
    let expected = json!({ "milestones": ["rang"], "kinds": ["ring"], "by_role_optional": {} });
    assert_eq!(unreached(&lab, "out"), expected);
    let finding = "no seed of `door` reached these milestones: rang";
    lab.expect_words(5, "sweep a.json --require-reached --junit junit.xml", finding);
    let junit = lab.read("junit.xml");
    let plain = finding.replace('`', "&apos;");
    assert!(junit.contains(&plain) && junit.contains("errors=\"2\""), "{junit}");
    lab.expect_words(5, "merge out --out all --require-reached", finding);
    lab.expect(0, "report out --html again.html");
    for page in ["out/index.html", "all/index.html", "again.html"] {
        assert!(lab.read(page).contains("<b>milestones:</b> rang"), "{page}");
    }
}

#[test]
fn pairs_of_role_and_kind_are_not_required() {
    let lab = lab(json!([["ring", "knock"]]));
    lab.expect(0, "sweep a.json --require-reached");
    // The kernel's milestones, such as `stream-broken`, are not required either.
    write(&lab, "b.json", json!([["knock", "ring"]]), &["kick"]);
    lab.expect(0, "sweep b.json --set network.transport=stream --require-reached --out out");
    let optional = json!({ "closed": ["ring"], "open": ["knock"] });
    assert_eq!(unreached(&lab, "out")["by_role_optional"], optional);
    let both = lab.expect(0, "sweep a.json b.json --require-reached -v");
    assert!(!both.contains("not reached"), "{both}");
}

#[test]
fn a_name_is_exempt_only_if_all_scenarios_call_it_unreachable() {
    let lab = lab(json!([["knock"]]));
    write(&lab, "b.json", json!([["knock"]]), &["kick", "ring", "rang"]);
    lab.expect(0, "sweep b.json --require-reached");
    lab.expect_words(5, "sweep a.json b.json --require-reached", "these messages: ring\n");
    write(&lab, "typo.json", json!([[]]), &["kik"]);
    lab.expect_words(3, "validate typo.json", "no operation, milestone or message kind `kik`");
}

#[test]
fn shards_and_resumed_runs_count_together() {
    let lab = lab(json!([["knock", "ring"], ["ring"]]));
    let sweep = "sweep a.json --seeds 1..3 --require-reached";
    lab.expect(0, &format!("{sweep} --out whole"));
    for part in ["1", "2"] {
        let line = format!("{sweep} --shard {part}/2 --out {part}");
        lab.expect_words(0, &line, "`merge` checks --require-reached");
        assert_ne!(unreached(&lab, part), unreached(&lab, "whole"), "the seeds must differ");
    }
    lab.expect(0, "merge 1 2 --out all");
    lab.expect_words(5, "merge 1 --out half", "were not reached");
    lab.expect(0, &format!("{sweep} --out 1 --resume"));
    for out in ["all", "1"] {
        assert_eq!(unreached(&lab, out), unreached(&lab, "whole"));
    }
}

#[test]
fn older_results_merge_but_do_not_prove_what_was_reached() {
    let lab = lab(json!([["knock", "ring"]]));
    lab.expect(0, "sweep a.json --out new");
    let strip = |line: &str| {
        let mut line: Value = serde_json::from_str(line).unwrap();
        line.as_object_mut().unwrap().retain(|key, _| key != "received" && key != "reachable");
        line.to_string() + "\n"
    };
    let old: String = lab.read("new/results.jsonl").lines().map(strip).collect();
    lab.write("old/results.jsonl", &old);
    assert!(!lab.expect(0, "merge old --out all").contains("not reached"));
    lab.expect_words(5, "merge old --out all --require-reached", "sweep it again");
}

#[test]
fn an_undeclared_place_fails_with_the_line_to_add() {
    let lab = lab(json!([["kick"]]));
    lab.expect_words(100, "sweep a.json --require-reached", "'Milestone::reported(\"kicked\",");
}
