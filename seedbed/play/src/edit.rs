//! Applies clicks and changed options to a session.

use seedbed_interface::decode;
use seedbed_scenarios::format::{Nanos, Path, Scenario};
use seedbed_scenarios::load::Unit;
use seedbed_scenarios::run::{RunOutput, can_postpone_heal};
use serde_json::{Value, json};

use crate::sandbox::Sandbox;
use crate::{Edit, Session, examples};

/// A click postpones the final heal, so that its effect can last this long.
const TIME_BEFORE_HEAL: Nanos = Nanos::from_secs(5);
/// The time that [`Edit::Extend`] adds.
const EXTENSION: Nanos = Nanos::from_secs(10);

impl Edit {
    /// Whether the edit changes the run from its beginning.
    pub(crate) fn restarts(&self) -> bool {
        matches!(self, Edit::Set { .. } | Edit::Seed(_))
    }

    /// Edits a session, whose loaded scenario is `unit`.
    pub(crate) fn apply(
        &self,
        session: &mut Session,
        unit: &Unit,
        sandbox: &Sandbox,
    ) -> Result<(), String> {
        let (json, parsed) = (&mut session.scenario, &*unit.scenario);
        match self {
            Edit::Click { at_ns, action } => click(json, parsed, Nanos(*at_ns), action),
            Edit::Request { at_ns, to, text } => {
                let op = examples::parse_request(sandbox.protocol_of(unit).service(), text)?;
                click(json, parsed, Nanos(*at_ns), &json!({ "request": { "to": to, "op": op } }));
            }
            Edit::Extend { at_ns } => extend(json, parsed, Nanos(*at_ns)),
            Edit::Set { path, value } => {
                match value {
                    Value::Null => remove_field(json, &Path::parse(path)?),
                    _ => *json = sandbox.with_setting(json, format!("{path}={value}"))?,
                }
                lengthen_settle(json, sandbox);
            }
            Edit::Seed(seed) => session.seed = *seed,
        }
        if self.restarts() {
            // The clicks name messages and timers of the old run.
            remove_field(json, &Path::root().key("actions"));
        }
        Ok(())
    }
}

fn sum(time: Nanos, more: Nanos) -> Nanos {
    Nanos(time.0.saturating_add(more.0))
}

/// The time of the final heal, if it can move without a change up to the time `now`.
fn movable_heal(scenario: &Scenario, now: Nanos) -> Option<Nanos> {
    scenario.end.as_ref()?.heal_at.filter(|_| can_postpone_heal(scenario, now))
}

fn click(json: &mut Value, parsed: &Scenario, at: Nanos, action: &Value) {
    let mut actions = json["actions"].as_array().cloned().unwrap_or_default();
    actions.truncate(parsed.actions.partition_point(|earlier| earlier.at <= at));
    actions.push(json!({ "at": at, "do": action }));
    json["actions"] = actions.into();
    let earliest_heal = sum(at, TIME_BEFORE_HEAL);
    if movable_heal(parsed, at).is_some_and(|heal_at| heal_at < earliest_heal) {
        json["end"]["heal_at"] = json!(earliest_heal);
    }
}

fn extend(json: &mut Value, parsed: &Scenario, now: Nanos) {
    // Later clicks stay, so their past must stay too.
    let fixed_until = parsed.actions.last().map_or(now, |last| last.at.max(now));
    match movable_heal(parsed, fixed_until) {
        Some(heal_at) => json["end"]["heal_at"] = json!(sum(heal_at, EXTENSION)),
        None => click(json, parsed, sum(fixed_until, EXTENSION), &json!({ "wait": {} })),
    }
}

fn remove_field(json: &mut Value, path: &Path) {
    if let (Some(Value::Object(fields)), Some(key)) =
        (path.parent().find_mut(json), path.last_key())
    {
        fields.remove(key);
    }
}

/// Raises `settle` to the protocol's liveness bound, which depends on its options and hosts.
pub(crate) fn lengthen_settle(json: &mut Value, sandbox: &Sandbox) {
    let missed_bound = |scenario: Scenario| {
        let entry = sandbox.runner.catalog.protocols.get(scenario.protocol.names().next()?)?;
        let bound = (entry.liveness_bound.as_ref()?.0)(&scenario.params, scenario.nodes.count())?;
        (scenario.end?.settle? < bound).then_some(bound)
    };
    // Loading reports an invalid scenario.
    if let Some(bound) = decode(json).ok().and_then(missed_bound) {
        json["end"]["settle"] = json!(bound);
    }
}

/// Fails if the last action had no effect.
pub(crate) fn require_effect(unit: &Unit, output: &RunOutput) -> Result<(), String> {
    let last = unit.scenario.actions.len().saturating_sub(1);
    match output.actions.get(last).map(|report| &report.result) {
        Some(Ok(_)) => Ok(()),
        Some(Err(why)) => Err(format!("this click has no effect: {why}")),
        None => {
            let end = Nanos(output.record.virtual_time_ns).approximate();
            let why = output.record.message.as_deref().unwrap_or_default();
            Err(format!("the run ends at {end}, so go back in time first\n{why}"))
        }
    }
}
