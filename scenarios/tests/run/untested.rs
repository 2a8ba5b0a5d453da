//! Each condition that leaves a complete run with nothing tested, and the message that reports it.

use seedbed_scenarios::run::{TraceKind, Verdict};
use serde_json::{Value, json};

use super::run;

/// A crash of n1, which has no effect while n1 is already down.
fn idle(placement: Value) -> Value {
    let mut fault = json!({ "select": "n1", "for": "10ms" });
    for (key, value) in placement.as_object().expect("an object") {
        fault[key] = value.clone();
    }
    json!({ "crash": fault })
}

fn random(over: Value) -> Value {
    let mut random = json!({ "from": "600ms", "until": "900ms", "kinds": ["crash"],
        "times": [2, 2], "for": ["10ms", "20ms"], "select": "n1" });
    for (key, value) in over.as_object().expect("an object") {
        random[key] = value.clone();
    }
    json!({ "random": random })
}

/// Runs `faults` with n1 down from 100 ms to 1 s. Returns the verdict and the message.
fn verdict(faults: Value) -> (Verdict, Option<String>) {
    let down = json!({ "crash": { "at": "100ms", "select": "n1", "for": "900ms" } });
    let mut all = vec![down];
    all.extend(faults.as_array().expect("a list").iter().cloned());
    let record = run(json!({ "faults": all }));
    (record.verdict, record.message)
}

#[test]
fn each_reason_is_reported() {
    let never = json!({ "milestone": "never" });
    let cases: [(&str, Value, &str); 10] = [
        (
            "a fault at a fixed time",
            json!([idle(json!({ "at": "500ms" }))]),
            "faults[1].crash never took effect",
        ),
        (
            "a fault whose trigger fired",
            json!([idle(json!({ "when": { "milestone": "heard" }, "after": "500ms" }))]),
            "faults[1].crash never took effect",
        ),
        (
            "a fault whose trigger never fired",
            json!([idle(json!({ "when": never }))]),
            "faults[1].crash waited for a condition that was never met",
        ),
        (
            "a repeated fault",
            json!([idle(json!({ "every": { "period": "100ms", "from": "200ms", "times": 5 } }))]),
            "faults[1].crash never took effect",
        ),
        (
            "a step of a sequence",
            json!([{ "sequence": { "at": "200ms", "steps": [
                { "pause": { "select": "n2", "for": "10ms" } }, idle(json!({})) ] } }]),
            "faults[1].sequence.steps[1].crash never took effect",
        ),
        (
            "a step of a sequence that repeats",
            json!([{ "sequence": { "every": { "period": "200ms", "times": 3 }, "steps": [
                { "pause": { "select": "n2", "for": "10ms" } }, idle(json!({})) ] } }]),
            "faults[1].sequence.steps[1].crash never took effect",
        ),
        (
            "a sequence whose trigger never fired",
            json!([{ "sequence": { "when": never, "steps": [
                { "pause": { "select": "n2", "for": "10ms" } } ] } }]),
            "faults[1].sequence waited for a condition that was never met",
        ),
        (
            "a random fault without a target",
            json!([random(json!({ "select": "seasoned" }))]),
            "faults[1].random generated no fault that took effect",
        ),
        (
            "a selector that matches no host",
            json!([{ "pause": { "at": "200ms", "select": "seasoned", "for": "10ms" } }]),
            "faults[1].pause never took effect",
        ),
        (
            "a repair without an active fault",
            json!([{ "unclog": { "at": "200ms", "select": "n2" } }]),
            "faults[1].unclog never took effect",
        ),
    ];
    for (title, faults, expected) in cases {
        let (found, message) = verdict(faults.clone());
        assert_eq!(found, Verdict::Unknown, "{title}");
        assert_eq!(message.as_deref(), Some(expected), "{title}");
        // The same fault passes if it is `optional`.
        let mut optional = faults;
        let fault = optional[0].as_object_mut().expect("an object");
        for inner in fault.values_mut() {
            inner["optional"] = json!("it may be down");
        }
        assert_eq!(verdict(optional), (Verdict::Pass, None), "{title}");
    }
}

#[test]
fn a_fault_that_took_effect_once_or_was_never_due_is_no_reason() {
    let cases = [
        // The crash fires at 200 ms and at 1.1 s. Only the second firing takes effect.
        json!([idle(json!({ "every": { "period": "900ms", "from": "200ms", "times": 2 } }))]),
        // The trigger fires, but the run heals before the fault is due.
        json!([idle(json!({ "when": { "milestone": "heard" }, "after": "1995ms" }))]),
        // The wait outlasts the run, so the sequence never reaches the crash.
        json!([{ "sequence": { "at": "200ms", "steps": [
            { "pause": { "select": "n2", "for": "10ms" } }, { "wait": "9s" },
            idle(json!({})) ] } }]),
        // Random crashes wait until n1 is up again.
        json!([random(json!({}))]),
    ];
    for faults in cases {
        assert_eq!(verdict(faults.clone()), (Verdict::Pass, None), "{faults}");
    }
}

#[test]
fn a_host_fault_before_the_first_boot_takes_effect() {
    let faults = [
        json!({ "crash": { "at": "0s", "select": "n2", "for": "1s" } }),
        json!({ "crash": { "at": "0s", "select": "n2", "for": "1s", "in": "handler" } }),
        json!({ "pause": { "at": "0s", "select": "n2", "for": "1s" } }),
        json!({ "leave": { "at": "0s", "select": "n2" } }),
        json!({ "rolling_restart": { "at": "0s", "select": "n2", "down": "1s", "gap": "1ms" } }),
    ];
    for fault in faults {
        let output = super::traced(json!({ "boot_spread": "10ms", "faults": [fault] }));
        assert_eq!(output.record.verdict, Verdict::Pass, "{fault}");
        assert_eq!(super::ticks(&output, "n1", "n2", 50..1_000), 0, "{fault}");
        let returns = fault.get("leave").is_none();
        assert_eq!(super::ticks(&output, "n1", "n2", 1_100..2_000) > 0, returns, "{fault}");
    }
}

#[test]
fn violations_and_limits_take_precedence_over_an_idle_fault() {
    let with = |over: Value| {
        let mut scenario = json!({ "faults": [idle(json!({ "when": { "milestone": "never" } }))] });
        for (key, value) in over.as_object().expect("an object") {
            scenario[key] = value.clone();
        }
        let record = run(scenario);
        (record.verdict, record.tested_nothing)
    };
    assert_eq!(with(json!({})), (Verdict::Unknown, true));
    assert_eq!(with(json!({ "limits": { "events": 500 } })), (Verdict::Unknown, false));
    assert_eq!(with(json!({ "params": { "calm": 50 } })), (Verdict::Fail, false));
}

/// Each case gives a fault's timing fields and its expected start times in milliseconds.
#[test]
fn every_placement_fires_on_time() {
    let sent = json!({ "sent": { "kind": "tick", "count": 60 } });
    let sequence = |placement: Value| {
        let mut inside = json!({ "steps": [ { "wait": "5ms" },
            { "pause": { "select": "n1", "for": "20ms" } }, { "wait": "30ms" },
            { "pause": { "select": "n1", "for": "20ms" } } ] });
        for (key, value) in placement.as_object().expect("an object") {
            inside[key] = value.clone();
        }
        json!({ "sequence": inside })
    };
    let pause = |placement: Value| {
        let mut inside = json!({ "select": "n1", "for": "20ms" });
        for (key, value) in placement.as_object().expect("an object") {
            inside[key] = value.clone();
        }
        json!({ "pause": inside })
    };
    let every = json!({ "period": "600ms", "from": "200ms", "until": "1500ms" });
    let placements: [(Value, &[u64]); 8] = [
        (json!({ "at": "500ms" }), &[500]),
        (json!({ "when": { "milestone": "heard" } }), &[11]),
        (json!({ "when": { "milestone": "heard" }, "after": "300ms" }), &[311]),
        (json!({ "when": sent }), &[100]),
        (json!({ "when": sent, "after": "7ms" }), &[107]),
        (json!({ "every": "700ms" }), &[700, 1400]),
        (json!({ "every": every }), &[200, 800, 1400]),
        (json!({ "every": { "period": "300ms", "from": "50ms", "times": 2 } }), &[50, 350]),
    ];
    for (placement, expected) in placements {
        let begins = |fault: Value| -> Vec<u64> {
            let output = super::traced(json!({ "faults": [fault] }));
            assert_eq!(output.record.verdict, Verdict::Pass, "{placement}");
            let lines = super::fault_lines(&output);
            let begun = lines.iter().filter(|(_, text)| text == "pause n1 for 20ms");
            begun.map(|(at, _)| *at).collect()
        };
        assert_eq!(begins(pause(placement.clone())), expected, "{placement}");
        let steps: Vec<u64> = expected.iter().flat_map(|at| [at + 5, at + 35]).collect();
        assert_eq!(begins(sequence(placement.clone())), steps, "{placement} of a sequence");
    }
    // Operations are counted as they end.
    let output = super::traced(json!({ "workloads": [{ "adds": { "clients": 1 } }],
        "faults": [pause(json!({ "when": { "operations": 5 }, "after": "40ms" }))] }));
    let ended = super::lines(&output).iter().filter(|line| line.what == TraceKind::Ended);
    let fifth = ended.map(|line| line.time_ns / 1_000_000).nth(4).expect("five operations");
    assert_eq!(super::fault_lines(&output)[0].0, fifth + 40);
}
