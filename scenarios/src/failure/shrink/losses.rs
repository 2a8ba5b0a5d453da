//! Replaces random message loss by explicit faults that each drop one message.
//!
//! The random choices for a message depend only on its sender and its sequence number. So the
//! replacement does not affect other messages, and the run stays the same.

use seedbed_sim::{MessageFate, NodeId, VecMap};
use serde_json::{Value, json};

use super::Case;
use super::noise::without_settings;
use super::trials::Trials;
use crate::failure::edit::{body_of, items, top};
use crate::format::FaultKind;
use crate::run::{TraceKind, TraceLine};

/// Runs that lose more messages than this are not converted.
const LOST_MAX: usize = 2000;

/// Converts random loss into explicit faults. Returns `None` unless the result still fails.
pub(super) fn named(case: &Case, trials: &Trials<'_>) -> Option<Case> {
    let is_loss = |fault: &Value| body_of(fault, FaultKind::Loss).is_some();
    let loses = case.scenario["network"].get("loss").is_some()
        || items(&case.scenario, &top("faults")).iter().any(is_loss);
    if !loses || case.has_lasting_faults() || !case.control.meets_expectations {
        return None;
    }
    let output = trials.traced(case)?;
    let lost = lost(&output.recording.as_ref()?.lines);
    if lost.is_empty() || lost.len() > LOST_MAX {
        return None;
    }
    let mut scenario = without_settings(&case.scenario, &["loss", "correlation"]);
    let mut faults: Vec<Value> = items(&case.scenario, &top("faults"))
        .iter()
        .filter(|fault| !is_loss(fault))
        .cloned()
        .collect();
    faults.extend(lost);
    scenario["faults"] = json!(faults);
    trials.first(case, &[scenario], &[case.seed])
}

/// The number of `message` faults.
pub(super) fn count(scenario: &Value) -> usize {
    items(scenario, &top("faults"))
        .iter()
        .filter(|fault| body_of(fault, FaultKind::Message).is_some())
        .count()
}

/// A fault for each message that was lost.
fn lost(lines: &[TraceLine]) -> Vec<Value> {
    let mut sent: VecMap<(NodeId, NodeId, &str), u64> = VecMap::new();
    let mut faults = Vec::new();
    for line in lines.iter().filter(|line| line.what == TraceKind::Sent) {
        let ends = (line.host, line.peer, line.kind.as_deref());
        let (Some(from), Some(to), Some(kind)) = ends else { continue };
        let nth = sent.entry((from, to, kind)).or_default();
        *nth += 1;
        if line.fate == Some(MessageFate::Lost) {
            let (from, to) = (from.to_string(), to.to_string());
            faults.push(json!({
                "message": { "from": from, "to": to, "kind": kind, "nth": *nth, "do": "lose" }
            }));
        }
    }
    faults
}
