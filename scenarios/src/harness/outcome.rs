//! Describes the runs of a sweep that need attention.

use serde_json::json;

use crate::run::RunRecord;
use crate::sweep::{DigestMismatch, SweepPlan, first_sentence};
use crate::util::text::count_of;

/// Says how a run has failed: `seed 3 violates one-vote: n1 has voted twice`.
pub fn describe_violation(record: &RunRecord) -> String {
    let property = record.property.as_deref().unwrap_or_default();
    let sentence = first_sentence(property, record.message.as_deref().unwrap_or_default());
    format!("seed {} violates {property}: {sentence}", record.seed)
}

/// The error for runs that gave two different digests. It describes the first, and counts the rest.
pub fn describe_mismatches(plan: &SweepPlan, all: &[DigestMismatch]) -> String {
    let Some(broken) = all.first() else { return String::new() };
    let unit = &plan.units[broken.unit];
    let others = match all.len() as u64 - 1 {
        0 => String::new(),
        count => format!("  also non-deterministic: {}\n", count_of(count, "other run")),
    };
    let params = &unit.json["params"];
    let help = match params.get("command").or(params.get("services")) {
        Some(_) => "the program may use RDRAND, or a file that it reads has changed meanwhile",
        None => "look for the order of a HashMap, a static, a real clock, or `thread_rng`",
    };
    let place = match &broken.difference {
        Some(difference) => difference.to_string(),
        None => "the difference did not recur, so the first differing event is unknown".to_owned(),
    };
    let (one, other) = &broken.digests;
    let (name, protocol, seed) = (&unit.scenario.name, &unit.protocol, broken.seed);
    let point =
        if unit.point.is_empty() { String::new() } else { format!(" {}", json!(unit.point)) };
    format!(
        "non-deterministic: {name} ({protocol}{point}) seed {seed} had digest {one}, then \
         {other}; {place}\n{others}  help: {help}\n"
    )
}
