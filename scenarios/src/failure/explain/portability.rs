//! Says if a program fails only because its disk promises no more than POSIX.
//!
//! Most programs are tested on ext4 alone, and their users want to know whether it forgives the
//! mistake. So the run is repeated with the rules of ext4, and the two are compared.

use serde_json::{Value, json};

use super::TracedRun;
use super::graph::{Event, EventGraph, Trigger};
use super::phrases::join;
use crate::format::{FileSystemRules, HostSettings};
use crate::load::{ScenarioLoader, Unit};
use crate::run::{RunOptions, RunOutput, Verdict};

/// The sentence names this many lost operations.
const LOSSES_MAX: usize = 3;

/// Names the losses that ext4 prevents, if the run passes there. `options` have traced `graph`.
pub(super) fn compare_with_ext4(
    loader: &dyn ScenarioLoader,
    unit: &Unit,
    output: &RunOutput,
    graph: &EventGraph,
    options: RunOptions,
) -> Option<String> {
    let has_losses = graph.events.iter().any(|event| event.lost.is_some());
    if output.programs.is_empty() || !has_losses || has_only_ext4(&unit.scenario.hosts) {
        return None;
    }
    let on_ext4 = loader.prepare(&with_ext4(unit)?, &unit.protocol)?;
    let other = TracedRun::new(loader, &on_ext4, output.record.seed, options);
    if other.output.record.verdict != Verdict::Pass {
        return None;
    }
    // The runs are alike only up to the first power failure that treats them differently.
    let mut pairs = power_failures(graph).zip(power_failures(&other.graph));
    let mut kept = pairs.find_map(|(strict, forgiving)| {
        let (mut losses, also_lost) = (strict.losses(), forgiving.losses());
        losses.retain(|loss| !also_lost.contains(loss));
        (!losses.is_empty()).then_some(losses)
    })?;
    kept.truncate(LOSSES_MAX);
    Some(format!(
        "This failure depends on the strict POSIX disk: ext4 would have kept the {}.\n  \
         help: sync each folder after changing a name in it, or set `disk.file_system` to `ext4`",
        join(&Vec::from_iter(kept.iter().map(ToString::to_string)))
    ))
}

fn has_only_ext4(hosts: &[HostSettings]) -> bool {
    let rules_of = |settings: &HostSettings| settings.disk.as_ref()?.file_system;
    let latest = hosts.iter().rfind(|settings| rules_of(settings).is_some());
    latest.is_some_and(|settings| {
        rules_of(settings) == Some(FileSystemRules::Ext4) && json!(settings.select) == "all"
    })
}

fn with_ext4(unit: &Unit) -> Option<Value> {
    let mut scenario = Value::clone(&unit.json);
    let hosts = scenario.as_object_mut()?.entry("hosts").or_insert(json!([]));
    hosts.as_array_mut()?.push(json!({ "select": "all", "disk": { "file_system": "ext4" } }));
    Some(scenario)
}

fn power_failures(graph: &EventGraph) -> impl Iterator<Item = &Event> {
    graph.events.iter().filter(|event| event.trigger == Trigger::PowerFailure)
}
