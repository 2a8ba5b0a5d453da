//! Replaces random message loss by explicit faults that each drop one message.
//!
//! The random choices for a message depend only on its sender and its sequence number. So the
//! replacement does not affect other messages, and the run stays the same.

use seedbed_sim::VecMap;
use serde_json::{Value, json};

use super::Case;
use super::edit::items;
use super::noise::without_settings;
use super::trials::Trials;
use crate::run::TraceLine;

/// Runs that lose more messages than this are not converted.
const LOST_MAX: usize = 2000;

/// Converts random loss into explicit faults. Returns `None` unless the result still fails.
pub(super) fn named(case: &Case, trials: &Trials<'_>) -> Option<Case> {
    let is_loss = |fault: &Value| fault.get("loss").is_some();
    let loses = case.scenario["network"].get("loss").is_some()
        || items(&case.scenario, "/faults").iter().any(is_loss);
    if !loses || case.has_lasting_faults() || !case.control.meets_expectations {
        return None;
    }
    let output = trials.traced(case)?;
    let lost = lost(&output.recording.as_ref()?.lines);
    if lost.is_empty() || lost.len() > LOST_MAX {
        return None;
    }
    let mut scenario = without_settings(&case.scenario, &["loss", "correlation"]);
    let mut faults: Vec<Value> =
        items(&case.scenario, "/faults").iter().filter(|fault| !is_loss(fault)).cloned().collect();
    faults.extend(lost);
    scenario["faults"] = json!(faults);
    trials.first(case, &[scenario], &[case.seed])
}

/// The number of `message` faults.
pub(super) fn count(scenario: &Value) -> usize {
    items(scenario, "/faults").iter().filter(|fault| fault.get("message").is_some()).count()
}

/// A fault for each message that was lost.
fn lost(lines: &[TraceLine]) -> Vec<Value> {
    let mut sent: VecMap<(&str, &str, &str), u64> = VecMap::new();
    let mut faults = Vec::new();
    for line in lines.iter().filter(|line| line.what == "sent") {
        let ends = (line.host.as_deref(), line.peer.as_deref(), line.kind.as_deref());
        let (Some(from), Some(to), Some(kind)) = ends else { continue };
        let nth = sent.entry((from, to, kind)).or_default();
        *nth += 1;
        if line.fate.as_deref() == Some("lost") {
            faults.push(json!({
                "message": { "from": from, "to": to, "kind": kind, "nth": *nth, "do": "lose" }
            }));
        }
    }
    faults
}
