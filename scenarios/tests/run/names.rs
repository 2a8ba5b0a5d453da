//! The field `names`.

use serde_json::json;

use crate::run::{Registry, Tick, fault_lines, load_text, plan, traced};

#[test]
fn a_name_selects_its_host_even_if_it_is_a_selector() {
    let cases = [
        ("leader", "pause leader"),
        ("host:n1", "pause n1"),
        ("host:all", "pause all"),
        ("n1", "pause all"),
        ("all", "pause all n1 leader"),
    ];
    for (selector, expected) in cases {
        let pause = json!({ "pause": { "at": "1s", "select": selector, "for": "1ms" } });
        let output = traced(json!({ "names": ["all", "n1", "leader"], "faults": [pause] }));
        assert_eq!(fault_lines(&output)[0].1, format!("{expected} for 1ms"));
    }
}

#[test]
fn names_reach_the_shrinker_and_the_trace_but_not_the_digest() {
    let faults = json!([{ "random": {
        "from": "100ms", "until": "1s", "for": ["1ms", "2ms"],
        "kinds": ["pause"], "select": "n2", "times": [1, 1],
    } }]);
    let named = traced(json!({ "names": ["db", ["9lives", "cat"]], "faults": faults }));
    assert_eq!(named.record.digest, traced(json!({ "faults": faults })).record.digest);
    assert_eq!(named.decisions[0].placed[0]["pause"]["select"], "host:9lives");
    let trace = named.recording.unwrap().to_json_lines();
    assert!(trace.contains(r#""host_name":"db","peer_name":"9lives""#));
}

#[test]
fn a_misspelt_name_gets_the_nearest_one() {
    let catalog = Registry::new().with(seedbed_common::entry::<Tick>()).catalog();
    for selector in ["web1", "host:web1"] {
        let scenario = json!({
            "format_version": 2, "name": "test", "protocol": "tick", "nodes": 1, "names": ["web-1"],
            "script": [{ "crash": { "select": selector } }],
        });
        let errors = load_text("test.json".as_ref(), &scenario.to_string(), &[], &catalog).err();
        assert!(format!("{errors:?}").contains("did you mean `web-1`"), "{errors:?}");
    }
}

#[test]
#[should_panic(expected = "two hosts have the name `DB`")]
fn names_are_unique() {
    plan(json!({ "names": ["db", "DB"] }));
}

#[test]
#[should_panic(expected = "`d` would name the host `n4`, which does not exist")]
fn each_name_needs_a_host() {
    plan(json!({ "names": ["a", "b", "c", "d"] }));
}
