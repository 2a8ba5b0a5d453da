//! The steps that scripts share with `actions`: single messages, timers and requests.

use std::path::Path;

use seedbed_scenarios::format::{load, load_text};
use seedbed_scenarios::run::{RunOptions, RunOutput, Verdict};
use serde_json::{Value, json};

use super::{fault_lines, run, ticks, traced};

#[test]
fn a_candidate_survives_one_lost_vote_but_not_two() {
    let registry = &crate::RUNNER.registry;
    let file = Path::new("library/raft/lost-vote.json");
    let one = load(file, &[], &crate::RUNNER.catalog).unwrap().scenario;
    let mut two = one.clone();
    two.script.insert(3, one.script[3].clone());
    for (scenario, lost, property) in [(one, 1, None), (two, 2, Some("expect-leader"))] {
        let plan = registry.plans(&scenario).unwrap().remove(0);
        for seed in 0..scenario.seeds {
            let RunOutput { record, faults_active, .. } = plan.run(seed, &RunOptions::default());
            assert_eq!((record.messages.lost, record.property.as_deref()), (lost, property));
            if property.is_some() {
                assert_eq!(faults_active, ["election timers are held"]);
            }
        }
    }
}

#[test]
fn each_step_has_the_same_effect_in_a_script_and_in_actions() {
    let link = json!({ "from": "n1", "to": "n2" });
    let steps = [
        json!({ "hold_timers": {} }),
        json!({ "fire_timer": { "host": "n1", "timer": "Tick" } }),
        json!({ "delay_message": { "from": "n1", "to": "n2", "by": "1s" } }),
        json!({ "deliver_message": link }),
        json!({ "drop_message": { "from": "n1" } }),
        json!({ "release_timers": {} }),
        json!({ "partition": { "isolate": "n1" } }),
        json!({ "reconnect": link }),
        json!({ "request": { "to": "n1", "op": 5 } }),
    ];
    let mut script = vec![json!({ "wait": "105ms" })];
    script.extend(steps.iter().flat_map(|step| [step.clone(), json!({ "wait": "0" })]));
    let actions = steps.map(|step| json!({ "at": "105ms", "do": step }));
    // A run lasts at least 5 s beyond its last action.
    let end = json!({ "heal_at": "2s", "settle": "4s" });
    let scripted = traced(json!({ "script": script, "end": end }));
    let clicked = traced(json!({ "actions": actions, "end": end }));
    assert_eq!(scripted.record.verdict, Verdict::Pass, "{:?}", scripted.record.message);
    assert_eq!(fault_lines(&scripted), fault_lines(&clicked));
    assert_eq!(scripted.record.messages, clicked.record.messages);
    assert_eq!(scripted.record.operations.ok, 1);
}

#[test]
fn waiting_steps_catch_messages_that_arrive_at_once() {
    let drops = |to: &str| {
        let step = json!({ "drop_message": { "from": "n1", "to": to } });
        json!({ "repeat": { "times": 3, "steps": [step] } })
    };
    let script = json!([{ "beside": { "steps": [drops("n2")] } }, drops("n3")]);
    let output = traced(json!({ "script": script, "network": { "latency": "0" } }));
    assert_eq!(output.record.messages.lost, 6);
    let until = fault_lines(&output)[5].0 + 1;
    assert_eq!(ticks(&output, "n1", "n2", 0..until) + ticks(&output, "n1", "n3", 0..until), 0);
}

#[test]
fn reconnect_can_restore_one_direction() {
    let output = traced(json!({ "script": [
        { "partition": { "isolate": "n1" } },
        { "reconnect": { "from": "n1", "to": "n2", "one_way": true } },
    ] }));
    assert!(ticks(&output, "n1", "n2", 0..1000) > 0);
    assert_eq!(ticks(&output, "n2", "n1", 0..1000), 0);
}

#[test]
fn a_step_without_a_target_ends_the_run_as_unknown() {
    let timer = json!({ "fire_timer": { "host": "n1", "timer": "tock" } });
    let message = json!({ "drop_message": { "kind": "client-reply" } });
    for (step, cause) in [(timer, "its timers are [Tick]"), (message, "no such datagram")] {
        let record = run(json!({ "script": [step], "end": null }));
        let text = record.message.unwrap();
        assert_eq!(record.verdict, Verdict::Unknown);
        assert!(text.starts_with("script[0].") && text.contains(cause), "{text}");
        let ended_sooner = run(json!({ "script": [step] }));
        assert!(ended_sooner.message.unwrap().contains(cause));
    }
}

#[test]
fn a_step_must_have_an_effect_in_some_round() {
    let twice = json!({ "repeat": { "times": 2, "steps": [{ "release_timers": {} }] } });
    assert_eq!(run(json!({ "script": [twice] })).verdict, Verdict::Unknown);
    assert_eq!(run(json!({ "script": [{ "hold_timers": {} }, twice] })).verdict, Verdict::Pass);
}

#[test]
fn a_script_must_respect_the_contract() {
    let catalog = crate::RUNNER.registry.clone().catalog();
    let error = |protocol: &str, params: Value, step: Value| {
        let file = json!({ "protocol": protocol, "params": params, "script": [step] });
        load_text(Path::new("test.json"), &file.to_string(), &[], &catalog).unwrap_err().to_string()
    };
    let text = error("raft", json!({ "reads": "lease" }), json!({ "hold_timers": {} }));
    assert!(text.contains("does not tolerate timers that fire at any time"), "{text}");
    let text = error("three-phase-commit", json!({}), json!({ "drop_message": {} }));
    assert!(text.contains("needs every message in time"), "{text}");
}

#[test]
fn a_late_step_and_a_misspelt_timer_do_not_pass() {
    let end = json!({ "heal_at": "1s", "settle": "4s" });
    for (script, cause) in [
        (json!([{ "wait": "2s" }, { "hold_timers": {} }]), "follows the final heal"),
        (json!([{ "hold_timers": { "timer": "Tock" } }]), "check the name `Tock`"),
    ] {
        let record = run(json!({ "script": script, "end": end }));
        assert!(record.verdict == Verdict::Unknown);
        assert!(record.message.unwrap().contains(cause));
    }
}

#[test]
fn a_fired_timer_is_handled_before_the_next_step() {
    let fire = json!({ "fire_timer": { "host": "n1", "timer": "Tick" } });
    let script = json!([{ "hold_timers": {} }, { "wait": "50ms" }, fire, fire]);
    assert_eq!(ticks(&traced(json!({ "script": script })), "n1", "n2", 0..500), 2);
}

#[test]
fn an_endless_loop_waits_for_messages_until_the_script_finishes() {
    let drops = json!({ "repeat": { "steps": [{ "drop_message": { "from": "n1" } }] } });
    let script = json!([
        { "beside": { "steps": [drops] } }, { "wait": "200ms" }, { "hold_timers": {} },
        { "wait": "7s" },
    ]);
    let record = run(json!({ "script": script, "end": null }));
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
}
