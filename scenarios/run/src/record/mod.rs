//! The last stage of a run: builds its record, and the other output that the caller asked for.
//!
//! A [`RunRecord`] is small, and a sweep keeps one for each seed. A [`RunOutput`] adds the trace,
//! the history and the other details that only a look at one run needs.

pub(super) mod digest;
mod host_names;
pub(super) mod output;
pub(super) mod run_record;
mod stall;
pub(super) mod window;

use seedbed_sim::control::{MilestoneTimes, Violation};
use seedbed_sim::{NodeId, VecMap, VecSet};
use serde_json::Value;

use self::digest::RunDigest;
use self::host_names::use_names;
use self::output::{RunOutput, ViolationPoint};
use self::run_record::{RECORD_VERSION, RunRecord};
use crate::drive::FinishedRun;
use crate::measure::Measurements;
use crate::measure::convergence::series_end;
use crate::measure::received::{received_in, succeeded_in};
use crate::outcome::{Verdict, Warning};
use crate::programs::hash_program_files;
use crate::trace::recording::Recording;
use crate::verdict::{Conclusion, FailedRun};
use crate::world::World;

/// The record, and the details that the options have asked for.
pub(super) fn output_of(
    mut run: FinishedRun<'_>,
    measured: Measurements,
    conclusion: Conclusion,
) -> RunOutput {
    let backlog = measured.demand.describe_backlog();
    let latencies = measured.demand.latencies();
    let violation = conclusion.violations.first().cloned();
    let mut record = record_of(&run, measured, conclusion);
    let stalled_at = stall::cut_at_stall(&run, &mut record);
    if let Some(meter) = run.world.meter.take() {
        let end = series_end(&run.for_measures());
        let faults = run.injector.intervals(run.world.now());
        record.series = Some(meter.finish(&*run.world.run, &latencies, faults, end));
    }

    let (world, options) = (&run.world, run.request.options);
    let faults_active = run.injector.describe_active(world);
    let conditions = match &violation {
        Some(violation) => conditions_of(&run, &record, violation, !faults_active.is_empty()),
        None => Vec::new(),
    };
    let recording = finish_recording(&run);
    let mut output = RunOutput {
        record,
        violation: violation.map(|violation| locate(world, violation)).or(stalled_at),
        recording,
        history: options.history.then(|| world.service.history_text(world.records())),
        faults_active,
        conditions,
        backlog,
        shown: options.show.iter().map(|name| (name.clone(), show(world, name))).collect(),
        files: if options.files { world.run.outputs() } else { Vec::new() },
        actions: run.steps.actions.with_replies(world),
        drawn: run.injector.drawn,
        searched: run.searched,
        decisions: run.injector.decisions,
        crash_points: world.passed_points().to_vec(),
        programs: world.programs.clone(),
        footprint: world.programs().footprint(),
        host_names: world.host_names().clone(),
    };
    // Until here, all texts name hosts by their ids.
    use_names(&mut output);
    output
}

/// The record without its series.
fn record_of(run: &FinishedRun<'_>, measured: Measurements, conclusion: Conclusion) -> RunRecord {
    let FinishedRun { request, world, injector, .. } = run;
    let (property, message) =
        conclusion.reason.map(|reason| (reason.property, reason.message)).unzip();
    let heal_at = injector.heal_at.filter(|at| *at <= world.now());
    let first_time = |times: MilestoneTimes| Some((times.name.to_owned(), times.first?.nanos()));
    let after_heal = |times: MilestoneTimes| {
        Some((times.name.to_owned(), times.after_heal?.nanos() - heal_at?.nanos()))
    };
    // In any other run, a fault may be idle only because the run has ended early.
    let mut idle_faults = VecMap::new();
    if conclusion.verdict == Verdict::Pass {
        idle_faults = injector.idle_faults(request.scenario, world);
    }
    let mut warnings = conclusion.warnings;
    if !idle_faults.is_empty() {
        let explanations: Vec<&str> = idle_faults.values().map(String::as_str).collect();
        warnings.insert(Warning::IdleFault, explanations.join("\n"));
    }
    let of_programs = world.programs().assertions().cloned();
    let assertions = of_programs.chain(run.steps.commands.assertions(injector)).collect();

    RunRecord {
        format_version: RECORD_VERSION,
        scenario: request.scenario.name.clone(),
        protocol: request.protocol.name().to_owned(),
        seed: request.seed,

        // The verdict.
        verdict: conclusion.verdict,
        property,
        message,
        also: further_properties(&conclusion.violations),
        checks: Some(conclusion.checks),
        warnings,
        idle_faults,

        // A replay must repeat these.
        digest: RunDigest(world.digest()),
        events: world.events(),
        virtual_time_ns: world.now().nanos(),

        // The times and counts that a sweep plots.
        milestones: world.milestones().times().filter_map(first_time).collect(),
        milestones_after_heal: world.milestones().times().filter_map(after_heal).collect(),
        measures: measured.measures,
        unfinished: measured.unfinished,
        occurrences: measured.occurrences,
        messages: measured.messages,
        received: received_in(world),
        succeeded: succeeded_in(world),
        operations: measured.operations,

        // The faults and other influences that the run has had.
        faults: count_faults(run),
        assertions,
        swarm_off: injector.swarm_off.iter().map(ToString::to_string).collect(),
        refused_calls: world.programs().footprint().refused_calls.into_iter().collect(),
        reseeds: request.scenario.reseeds.clone(),
        series: None,
        program_files: hash_program_files(&world.programs().footprint()),
    }
}

/// The trace, with the source of each fault. `None` if the run was not traced.
fn finish_recording(run: &FinishedRun<'_>) -> Option<Recording> {
    let mut recording = run.world.tracing.recorder.as_ref()?.borrow_mut().finish();
    run.injector.annotate(&mut recording.lines, &run.world);
    Some(recording)
}

/// How often each kind of fault took effect. Buggify points that fired count as faults.
fn count_faults(run: &FinishedRun<'_>) -> VecMap<String, u64> {
    let effects = run.injector.effects.iter().map(|(kind, times)| (kind.to_string(), *times));
    let buggified = run.world.buggified().into_iter().filter(|(_, times)| *times > 0);
    effects.chain(buggified.map(|(place, times)| (format!("buggify:{place}"), times))).collect()
}

/// The facts other than faults that may explain a violation.
fn conditions_of(
    run: &FinishedRun<'_>,
    record: &RunRecord,
    violation: &Violation,
    has_active_faults: bool,
) -> Vec<String> {
    let is_about_history = !run.has_failed_while_running();
    let had_faults = record.faults.values().any(|times| *times > 0);
    let failed = FailedRun {
        world: &run.world,
        topology: &run.injector.topology,
        scenario: run.request.scenario,
        property: &violation.property,
        has_faults: has_active_faults || (is_about_history && had_faults),
    };
    let mut conditions = failed.conditions();
    conditions.extend(run.steps.actions.beyond_contract());
    if !record.refused_calls.is_empty() {
        conditions.push(format!("system calls refused: {}", record.refused_calls.join(", ")));
    }
    conditions
}

/// The event of a violation. Only an invariant fails at a particular host.
fn locate(world: &World, violation: Violation) -> ViolationPoint {
    let Violation { property, subject, time, event, .. } = violation;
    let is_invariant =
        world.violations().iter().any(|found| found.event == event && found.property == property);
    let recorder = world.tracing.recorder.as_ref().filter(|_| is_invariant);
    let host = recorder.and_then(|recorder| recorder.borrow().host_of(event));
    let host = host.map(|host| world.host_names().of(host));
    ViolationPoint { event, time_ns: time.nanos(), host, subject, is_invariant }
}

/// The distinct violated properties other than the first.
fn further_properties(violations: &[Violation]) -> Vec<String> {
    let mut seen = VecSet::new();
    let names = violations.iter().map(|violation| &violation.property);
    names.filter(|name| seen.insert(*name)).skip(1).cloned().collect()
}

/// The node on a host, as JSON; `null` while the host is down.
fn show(world: &World, name: &str) -> Value {
    let id = name.parse::<NodeId>().ok().filter(|node| !node.is_client());
    let host = world.host_names().find(name).or(id);
    let node = host.and_then(|host| world.any_node(host));
    node.map_or(Value::Null, |node| world.protocol.state(node, usize::MAX))
}
