//! Damaged and hostile links.

use serde_json::{Value, json};

use crate::{Page, ask, led_raft};

fn open(link: &str) -> Value {
    ask(&json!({ "play": { "open": { "link": link } } }))
}

#[test]
fn a_damaged_link_never_opens_another_run() {
    let page = led_raft();
    let link = page.0.session.to_link();
    for index in 0..link.len() {
        let mut changed = link.clone();
        changed.replace_range(index..=index, if &link[index..=index] == "A" { "B" } else { "A" });
        for answer in [open(&link[..index]), open(&changed)] {
            match answer["error"].as_str() {
                Some(error) => assert!(error.contains("damaged"), "{error}"),
                None => assert_eq!(answer["link"], link),
            }
        }
    }
}

#[test]
fn a_link_cannot_read_files_or_exceed_the_budgets() {
    let start = Page::of_protocol("mapreduce").0.session;
    let real = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scenarios/library/raft/calm.json");
    for (key, value, expected) in [
        ("extends", json!(real), "no such file"),
        ("inputs", json!([{ "files": real }]), "no regular file"),
        ("inputs", json!([{ "files": "builtin:/../Cargo.toml" }]), "no regular file"),
        ("inputs", json!([{ "random_text": { "size": "1GiB" } }]), "memory"),
        ("nodes", json!({ "coordinator": 1, "worker": 5000 }), "200 hosts"),
        ("about", json!("a".repeat(1 << 20)), "at most"),
    ] {
        let mut session = start.clone();
        session.scenario["limits"] = json!({ "memory": "1000GiB" });
        session.scenario[key] = value;
        let error = open(&session.to_link())["error"].to_string();
        assert!(error.contains(expected), "{key}: {error}");
    }
}

#[test]
fn an_endless_run_ends_as_unknown_and_its_file_repeats_that() {
    let mut session = Page::of_protocol("oral-messages").0.session;
    let forever = json!({ "every": { "period": "1ms" }, "select": "n1" });
    session.scenario["faults"] = json!([{ "restart": forever }]);
    session.scenario["end"]["heal_at"] = json!("10000h");
    session.scenario["limits"] = json!({ "events": 100_000_000_000_u64 });
    let page = Page::play(json!({ "link": session.to_link() }), Value::Null).unwrap();
    assert_eq!(page.record().property.as_deref(), Some("limits"));
    assert_eq!(page.plain_run().digest, page.record().digest);
}

#[test]
fn built_in_scenarios_keep_their_digests() {
    let recorded = include_str!("../../../../scenarios/library.digests");
    // These have several protocols, and a base.
    for name in ["flp/quickstart", "labs/raft/re-election"] {
        let page = Page::of_scenario(name);
        let line = format!("{name} {} {}", page.record().protocol, page.record().digest);
        assert!(recorded.contains(&line), "{line}");
    }
}
