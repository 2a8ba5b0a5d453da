//! The explanation and the shrinker find the clicks that a failure needs.

use seedbed_scenarios::failure::Build;
use seedbed_scenarios::failure::shrink::{ShrinkOptions, shrink};
use seedbed_scenarios::sweep::trace_failure;
use serde_json::{Value, json};

use crate::{MS, Page, RUNNER, on_host};

/// A stale read that needs neither the crash nor the write of `x`.
fn stale_read() -> Page {
    let page = Page::of_protocol("last-writer-wins").set("workloads", json!([]));
    let page = page.set("checks", json!(["linearizable"])).click(100 * MS, on_host("crash", "n3"));
    let page = page.click(500 * MS, json!({ "partition": { "isolate": "n2" } }));
    let page = page.request(600 * MS, "n1", "put y 1").request(700 * MS, "n1", "put x 2");
    page.request(900 * MS, "n2", "get y")
}

#[test]
fn a_run_that_reaches_a_limit_blames_only_the_needed_click() {
    let mut session = stale_read().0.session;
    let forever = json!({ "every": { "period": "10ms" }, "select": "n1" });
    session.scenario["faults"] = json!([{ "restart": forever }]);
    session.scenario["end"]["heal_at"] = json!("1h");
    session.scenario["limits"] = json!({ "events": 3000 });
    let page = Page::play(json!({ "link": session.to_link() }), Value::Null).unwrap();
    let plain = page.plain_run();
    assert_eq!((plain.property.as_deref(), plain.events), (Some("linearizable"), 3000));
    let removals = page.0.explained.without.iter().filter(|removal| removal.source.in_actions);
    let violated: Vec<_> = removals.map(|removal| removal.violated.as_deref()).collect();
    assert_eq!(violated, [Some("linearizable"), None]);
}

#[test]
fn shrinking_removes_needless_clicks_and_keeps_repairs() {
    let played = stale_read().click(1000 * MS, json!({ "heal": {} })).0;
    let build = Build {
        version: String::new(),
        commit: String::new(),
        stream_layout: 0,
        executable: String::new(),
    };
    let (_, report) = trace_failure(&*RUNNER, &played.unit, played.session.seed, &build);
    let options = ShrinkOptions { seconds: 600.0, runs: 200, jobs: 1, stop: None };
    let shrunk = shrink(&RUNNER, &report.failure, None, options, &mut |_| {}).unwrap().after;
    let needed = [1, 2, 4, 5].map(|index| &played.session.scenario["actions"][index]);
    assert_eq!(shrunk.scenario["actions"], json!(needed));
}
