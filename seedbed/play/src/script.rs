//! Saves the clicks of a run as a script, so that the run becomes a test.

use seedbed_scenarios::format::{Beside, ContractMode, Nanos, Scenario, Step, Wait};
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::{RunOptions, RunRecord, Verdict};
use serde_json::{Value, json};

use crate::PlayedRun;
use crate::sandbox::Sandbox;

/// A scenario without `end` stops with its script, so the script waits this long for the effects.
const TIME_AFTER_CLICKS: Nanos = Nanos::from_secs(5);

/// A scenario file that has a script instead of `actions`. A run has confirmed its verdict.
pub(crate) fn save(played: &PlayedRun, sandbox: &Sandbox) -> Result<Value, String> {
    let (scenario, clicked) = (&played.unit.scenario, &played.explained.output.record);
    let run = |file: &Value| -> Result<RunRecord, String> {
        Ok(sandbox.run(&sandbox.load(file)?, clicked.seed, &RunOptions::default()).record)
    };
    let mut steps = steps_of_clicks(scenario)?;
    let exact = with_script(played, &steps);
    let scripted = run(&exact)?;
    let is_same = scripted.verdict == clicked.verdict
        && (clicked.verdict != Verdict::Fail || scripted.property == clicked.property);
    // Clicks excuse some misses, and a script does not. So an unknown run may now get a verdict.
    if !is_same && !clicked.is_cut_short() {
        let why = scripted.message.unwrap_or_else(|| "it passes".to_owned());
        return Err(format!("as a script, the run has another verdict: {why}"));
    }

    // Any change of the protocol renumbers its messages, so keep the numbers only if needed.
    for step in &mut steps {
        if let Step::DropMessage(message)
        | Step::DelayMessage(message)
        | Step::DeliverMessage(message) = step
        {
            message.number = None;
        }
    }
    let general = with_script(played, &steps);
    Ok(if general == exact || run(&general)?.digest == scripted.digest { general } else { exact })
}

fn wait(time: Nanos) -> Step {
    Step::Wait(Wait { low: time, high: time })
}

fn steps_of_clicks(scenario: &Scenario) -> Result<Vec<Step>, String> {
    let heal_at = scenario.end.as_ref().and_then(|end| end.heal_at);
    let mut steps = Vec::new();
    let mut now = Nanos::ZERO;
    for click in scenario.actions.iter().filter(|click| !matches!(click.action, Step::Wait(_))) {
        if heal_at.is_some_and(|heal_at| click.at >= heal_at) {
            return Err(format!("the click at {} follows the final heal: undo it", click.at));
        }
        // Even a wait of 0 matters: a click follows all other events of its time.
        steps.push(wait(Nanos(click.at.0 - now.0)));
        steps.push(click.action.clone());
        now = click.at;
    }
    if steps.is_empty() {
        return Err("the run has no clicks".to_owned());
    }
    if scenario.end.is_none() {
        steps.push(wait(TIME_AFTER_CLICKS));
    }
    Ok(steps)
}

fn with_script(played: &PlayedRun, steps: &[Step]) -> Value {
    let (scenario, output) = (&played.unit.scenario, &played.explained.output);
    let mut script = scenario.script.clone();
    if script.is_empty() {
        script = steps.to_vec();
    } else {
        script.insert(0, Step::Beside(Beside { programs: 1, steps: steps.to_vec() }));
    }
    let mut file = Value::clone(&played.unit.json);
    file.as_object_mut().expect("a scenario is an object").remove("actions");
    file["script"] = json!(script);
    file["default_seed"] = output.record.seed.into();
    if output.actions.iter().any(|action| action.exceeds_contract) {
        file["contract"] = json!(ContractMode::Beyond);
        // The violation is then not a bug, and a run checks its property only if it expects it.
        if output.record.verdict == Verdict::Fail {
            let (property, seeds) = (&output.record.property, scenario.seeds);
            file["expect"] =
                json!({ "violation": { "property": property, "within_seeds": seeds } });
        }
    }
    file
}
