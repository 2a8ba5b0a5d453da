//! The clicks of a run become a script with the same outcome.

use seedbed_play::Challenge;
use seedbed_scenarios::load::{Runner, ScenarioLoader};
use seedbed_scenarios::run::{RunOptions, RunRecord, TraceKind, Verdict};
use serde_json::{Value, json};

use crate::{MS, Page, RUNNER, ask, led_raft, on_host};

fn save(page: &Page) -> Result<Value, String> {
    let answer = ask(&json!({ "script": { "link": page.0.session.to_link() } }));
    let text = answer["file"].as_str().ok_or_else(|| answer["error"].to_string())?;
    Ok(serde_json::from_str(text).unwrap())
}

fn run(file: &Value) -> RunRecord {
    assert_eq!(file.get("actions"), None);
    let unit = RUNNER.prepare(file, file["protocol"].as_str().unwrap()).unwrap();
    RUNNER.run(&unit, unit.scenario.default_seed.unwrap(), &RunOptions::default()).record
}

#[test]
fn a_saved_script_repeats_the_clicks_and_takes_expectations() {
    let page = led_raft();
    let mut sent = page.trace().lines.iter().filter(|line| line.what == TraceKind::Sent);
    let vote = sent.find(|line| line.kind.as_deref() == Some("vote-reply")).unwrap();
    let chosen = json!({ "kind": "vote-reply", "number": vote.message.unwrap() });
    let page = page.click(vote.time_ns, json!({ "drop_message": chosen }));
    let page = page.request(500 * MS, "n1", "7").click(500 * MS, on_host("crash", "n2"));

    let mut file = save(&page).unwrap();
    assert_eq!(file["script"][3], json!({ "drop_message": { "kind": "vote-reply" } }));
    let record = run(&file);
    assert_eq!((record.verdict, &record.messages), (Verdict::Pass, &page.record().messages));
    let wrong = json!({ "expect_leader": { "among": "n3", "within": "1s" } });
    file["script"].as_array_mut().unwrap().push(wrong);
    assert!(run(&file).violates("expect-leader"));
}

#[test]
fn the_solution_of_each_challenge_keeps_its_violation_as_a_script() {
    for Challenge { name, solution, .. } in Challenge::all() {
        let clicks = solution.iter();
        let clicks =
            clicks.map(|click| json!({ "click": { "at_ns": click.at.0, "action": click.action } }));
        let edit = json!({ "all": Value::from_iter(clicks) });
        let page = Page::play(json!({ "challenge": name }), edit).unwrap();
        let file = save(&page).unwrap_or_else(|error| panic!("{name}: {error}"));
        assert_eq!(run(&file).property, page.record().property, "{name}");
    }
}

#[test]
fn a_click_after_the_heal_cannot_be_saved() {
    let page = Page::of_protocol("raft").click(3000 * MS, on_host("crash", "n1"));
    assert!(save(&page).unwrap_err().contains("follows the final heal"));
}
