//! Each tour tells what its run really does.

use seedbed_play::Tour;
use seedbed_scenarios::run::Verdict;
use serde_json::{Value, json};

use crate::{MS, Page, ask, on_host};

fn start(name: &str) -> Page {
    Page::play(json!({ "tour": name }), Value::Null).unwrap()
}

#[test]
fn each_stop_has_its_evidence() {
    assert_eq!(Tour::all().len(), 3);
    for Tour { name, stops, .. } in Tour::all() {
        let page = start(name);
        assert_eq!(page.record().verdict, Verdict::Pass, "{name}");
        let graph = &page.0.explained.graph;
        let mut from_ns = 0;
        for stop in stops {
            let span = from_ns..=stop.at.0;
            let events = (0..graph.events.len())
                .filter(|index| span.contains(&graph.events[*index].time_ns));
            let reached = graph.milestones.iter().filter(|one| span.contains(&one.time_ns));
            let told = events
                .map(|index| graph.sentence(index))
                .chain(reached.map(|one| one.name.clone()));
            let told = Vec::from_iter(told).join("\n");
            assert!(!stop.evidence.is_empty(), "{name} at {}", stop.at);
            for phrase in &stop.evidence {
                assert!(told.contains(phrase), "{name} at {} lacks {phrase:?}:\n{told}", stop.at);
            }
            from_ns = stop.at.0 + 1;
        }
    }
}

#[test]
fn a_link_keeps_the_tour_and_a_click_leaves_it() {
    let page = start("raft");
    assert_eq!(page.answer()["tour"]["stops"][0]["at"], 50 * MS);
    assert!(page.click(60 * MS, on_host("crash", "n1")).answer()["tour"].is_null());
    let answer = ask(&json!({ "play": { "open": { "tour": "gosip" } } }));
    assert!(answer["error"].as_str().unwrap().contains("`gossip`"), "{answer}");
}

#[test]
fn the_core_protocols_and_the_important_options_come_first() {
    assert_eq!(ask(&json!("catalog"))["protocols"][0]["name"], "raft");
    assert_eq!(start("raft").answer()["options"][0]["name"], "election_timeout");
}
