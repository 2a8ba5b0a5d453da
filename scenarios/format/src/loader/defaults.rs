//! Completes a scenario with the fields that its file leaves out.
//!
//! The fields become part of the document. A failure file therefore has them too, and does not
//! change when the shrinker removes a fault.

use std::time::Duration;

use seedbed_interface::{ScenarioDefaults, ScenarioOutline};
use serde_json::{Value, json};

use crate::catalog::Catalog;
use crate::document::Document;
use crate::error::Errors;
use crate::faults::{FaultKind, FaultSpec, RandomKind, SequenceStep};
use crate::hosts::{HostSet, Nodes};
use crate::measure_names::{TIME_TO_CONVERGE, measure_name};
use crate::migrate::{has_old_default, write_old_defaults};
use crate::placement::Placement;
use crate::spec::Scenario;
use crate::units::Nanos;

/// The least time from the last fault until the heal.
const AFTERMATH_MIN: Duration = Duration::from_secs(10);
/// The longest time for which the heal waits until the work is finished.
const WORK_TIME_MAX: Duration = Duration::from_secs(600);
/// The assumed time until the condition of a `when` holds.
const TRIGGER_TIME: Duration = Duration::from_secs(3);
/// A periodic fault without an end fires at least this often.
const REPEATS: u64 = 5;

/// Adds the missing hosts, inputs, workloads and end, and decodes the result.
pub(crate) fn decode_completed(
    document: &mut Document,
    catalog: &Catalog,
) -> Result<Scenario, Errors> {
    let written = document.decode()?;
    let period = FaultPeriod::of_scenario(&written);
    let defaults = defaults_of(&written, &period, catalog);
    let has_streams = defaults.runs_on_streams && use_streams(&written, &mut document.value);
    let mut defaulted = Vec::new();
    for (key, value) in missing_fields(&written, document, catalog, defaults, &period) {
        document.value[key] = value;
        defaulted.push(key);
    }
    let mut scenario = written;
    if has_streams || !defaulted.is_empty() {
        write_old_defaults(document, catalog);
        scenario = Scenario { defaulted, ..document.decode()? };
    }
    Ok(scenario)
}

/// The defaults of the protocol that needs the longest aftermath.
fn defaults_of(scenario: &Scenario, period: &FaultPeriod, catalog: &Catalog) -> ScenarioDefaults {
    let of_protocol = |name: &str| {
        let defaults = catalog.protocols.get(name)?.defaults.as_ref()?;
        let (hosts, params) = (scenario.nodes.count(), scenario.params_of(name));
        Some((defaults.0)(&ScenarioOutline { hosts, params, last_fault: period.last_start }))
    };
    let all = scenario.protocol.names().filter_map(of_protocol);
    all.max_by_key(|defaults| defaults.aftermath).unwrap_or_default()
}

/// Chooses streams, unless the scenario names a transport, handles single messages, or duplicates
/// them. Returns whether it has.
fn use_streams(scenario: &Scenario, file: &mut Value) -> bool {
    let network = &scenario.network;
    let is_duplicating = |fault: &FaultSpec| match fault {
        FaultSpec::Random(random) => random.kinds.contains(&RandomKind::Duplicate),
        _ => fault.kind() == FaultKind::Duplicate,
    };
    let needs_datagrams = !scenario.script.is_empty()
        || !scenario.search.is_empty()
        || network.duplicate.is_some()
        || network.links.iter().any(|link| link.duplicate.is_some())
        || scenario.all_faults().iter().any(|(_, fault)| is_duplicating(fault));
    let is_chosen = network.transport.is_none() && !needs_datagrams;
    if is_chosen {
        file["network"]["transport"] = json!("stream");
    }
    is_chosen
}

fn missing_fields(
    scenario: &Scenario,
    document: &Document,
    catalog: &Catalog,
    defaults: ScenarioDefaults,
    period: &FaultPeriod,
) -> Vec<(&'static str, Value)> {
    let mut fields = Vec::new();
    if let (Nodes::Plain(HostSet::Count(_)), Some(roles)) = (&scenario.nodes, &defaults.roles) {
        fields.push(("nodes", roles.clone()));
    } else if document.value.get("nodes").is_none() {
        fields.push(("nodes", scenario.nodes.count().into()));
    }
    if defaults.boots_at_once && document.value.get("boot_spread").is_none() {
        fields.push(("boot_spread", json!("0s")));
    }
    if !scenario.script.is_empty() || !scenario.search.is_empty() {
        return fields;
    }
    let end = Some(default_end(scenario, document, catalog, &defaults, period));
    let ScenarioDefaults { inputs, workloads, .. } = defaults;
    for (key, default) in [("inputs", inputs), ("workloads", workloads), ("end", end)] {
        if let (true, Some(default)) = (document.value[key].is_null(), default) {
            fields.push((key, default));
        }
    }
    fields
}

fn default_end(
    scenario: &Scenario,
    document: &Document,
    catalog: &Catalog,
    defaults: &ScenarioDefaults,
    period: &FaultPeriod,
) -> Value {
    let has_usual_work = match (document.value.get("workloads"), &defaults.workloads) {
        (Some(own), Some(usual)) => workload_names(own) == workload_names(usual),
        _ => true,
    };
    let after_faults = |time| whole_seconds(period.end.saturating_add(time));
    let mut end = if heals_with_last_fault(scenario, document, catalog) {
        json!({ "heal_at": Nanos(period.end.as_nanos() as u64) })
    } else if let Some(milestone) = defaults.finished_when.filter(|_| has_usual_work) {
        json!({ "heal_at": after_faults(WORK_TIME_MAX), "heal_when": milestone })
    } else {
        let mut aftermath = defaults.aftermath.unwrap_or_default().max(AFTERMATH_MIN);
        // The share of a passing fault would shrink in a longer run, so only a steady one grows.
        // The same holds for the time before an outage.
        let has_outage = scenario.all_faults().iter().any(|(_, one)| one.kind().causes_outage());
        let is_steady =
            period.end == period.last_start && !has_outage && document.value["workloads"].is_null();
        if is_steady && !has_old_default(document, "end") {
            aftermath = aftermath.max(time_for_percentiles(scenario));
        }
        json!({ "heal_at": after_faults(aftermath) })
    };
    if let Some(settle) = defaults.settle {
        end["settle"] = json!(whole_seconds(settle));
    }
    end
}

/// The time in which the default load sends ten operations beyond each percentile that is named.
fn time_for_percentiles(scenario: &Scenario) -> Duration {
    let seconds = |name: &str| match name.rsplit_once('_') {
        Some((_, "p99")) => 100,
        Some((_, "p999")) => 1000,
        _ => 0,
    };
    let all = scenario.measures.iter().map(|measure| seconds(measure_name(&measure.name)));
    Duration::from_secs(all.max().unwrap_or(0))
}

fn workload_names(workloads: &Value) -> Vec<&String> {
    let entries = workloads.as_array().into_iter().flatten().filter_map(Value::as_object);
    entries.flat_map(|entry| entry.keys()).collect()
}

/// Whether the scenario asks how long the hosts need after its faults, and these end by themselves.
/// The load then stops with them, if the protocol could not converge while clients write.
pub(super) fn heals_with_last_fault(
    scenario: &Scenario,
    document: &Document,
    catalog: &Catalog,
) -> bool {
    let mut protocols = scenario.protocol.names().filter_map(|name| catalog.protocols.get(name));
    if protocols.all(|protocol| protocol.converges_under_load) && !has_old_default(document, "end")
    {
        return false;
    }
    let period = FaultPeriod::of_scenario(scenario);
    scenario.measures.iter().any(|measure| measure_name(&measure.name) == TIME_TO_CONVERGE)
        && scenario.faults.iter().all(|fault| fault.duration().is_some())
        && period.end > period.last_start
}

/// Rounds up.
fn whole_seconds(time: Duration) -> Nanos {
    Nanos(u64::try_from(time.as_nanos().next_multiple_of(1_000_000_000)).unwrap_or(u64::MAX))
}

/// The extent of some faults. A fault that lasts until the heal counts with its start.
#[derive(Default)]
struct FaultPeriod {
    last_start: Duration,
    end: Duration,
}

impl FaultPeriod {
    fn of_scenario(scenario: &Scenario) -> FaultPeriod {
        let mut period = FaultPeriod::default();
        for fault in &scenario.faults {
            period.add_fault(fault, last_firing(fault), scenario.nodes.count());
        }
        for silence in &scenario.silences {
            period.add(silence.at.duration(), silence.duration.duration());
        }
        for quiet in &scenario.quiet_periods {
            period.add(quiet.at.duration(), Duration::ZERO);
        }
        for action in &scenario.actions {
            period.add(action.at.duration(), Duration::ZERO);
        }
        period
    }

    fn add(&mut self, start: Duration, length: Duration) {
        self.last_start = self.last_start.max(start);
        self.end = self.end.max(start.saturating_add(length));
    }

    fn add_fault(&mut self, fault: &FaultSpec, mut start: Duration, hosts: u64) {
        match fault {
            FaultSpec::Random(random) => {
                self.add(random.until.duration(), random.duration.1.duration())
            }
            FaultSpec::RollingRestart(rolling) => {
                let turn = rolling.down.0.saturating_add(rolling.gap.0);
                self.add(start, Duration::from_nanos(turn.saturating_mul(hosts)));
            }
            FaultSpec::Sequence(sequence) => {
                for step in &sequence.steps {
                    match step {
                        SequenceStep::Wait(time) => start = start.saturating_add(time.duration()),
                        SequenceStep::Fault(inner) => self.add_fault(inner, start, hosts),
                    }
                }
            }
            _ => self.add(start, fault.duration().unwrap_or_default().duration()),
        }
    }
}

fn last_firing(fault: &FaultSpec) -> Duration {
    match fault.common().unwrap_or_default().placement() {
        Placement::Inline => Duration::ZERO,
        Placement::At(at) => at.duration(),
        Placement::When { after, .. } => TRIGGER_TIME + after.duration(),
        Placement::Every(every) => {
            let first = every.from.unwrap_or(every.period).duration();
            let repeats = every.times.unwrap_or(REPEATS).saturating_sub(1);
            let last = first + Duration::from_nanos(every.period.0.saturating_mul(repeats));
            every.until.map_or(last, Nanos::duration)
        }
    }
}
