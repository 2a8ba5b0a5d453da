//! The last stage of a run: builds its record.
//!
//! A [`RunRecord`] is small, and a sweep keeps one for each seed. It has fields like these:
//!
//! ```text
//! "scenario": "raft/quickstart", "seed": 0, "verdict": "pass",
//! "events": 6817, "digest": "7f38d583d8d9541b", "faults": { "crash": 1, "partition": 1 }
//! ```
//!
//! The *digest* is a running hash, into which the kernel folds each event and its effects. A replay
//! is exact if it ends with the same digest.
//!
//! `output_of` in `details.rs` calls [`record_of`]. It adds the trace, the history and the other
//! details that only a look at one run needs.

mod details;
pub(super) mod digest;
mod host_names;
pub(super) mod output;
pub(super) mod run_record;
mod stall;
pub(super) mod window;
mod withheld;

use seedbed_sim::control::{MilestoneTimes, Violation};
use seedbed_sim::{VecMap, VecSet};

pub(super) use self::details::output_of;
use self::digest::RunDigest;
use self::run_record::RunRecord;
use crate::drive::Run;
use crate::measure::Measurements;
use crate::measure::received::{received_in, succeeded_in};
use crate::measure::workloads::WorkloadSuccesses;
use crate::outcome::{Verdict, Warning};
use crate::programs::hash_program_files;
use crate::verdict::Conclusion;

/// The record without its series.
fn record_of(run: &Run<'_>, measured: Measurements, conclusion: Conclusion) -> RunRecord {
    let Run { request, world, injector, .. } = run;
    let made_no_progress =
        conclusion.verdict == Verdict::Unknown && lacks_progress(run, &conclusion, &measured);
    let (property, message) =
        conclusion.reason.map(|reason| (reason.property, reason.message)).unzip();

    // Each milestone has two times: from the start of the run, and from the heal.
    let heal_at = injector.heal_at().filter(|at| *at <= world.now());
    let first_time = |times: MilestoneTimes| Some((times.name.to_owned(), times.first?.nanos()));
    let after_heal = |times: MilestoneTimes| {
        Some((times.name.to_owned(), times.after_heal?.nanos() - heal_at?.nanos()))
    };

    // A pass gets a warning for each fault that took effect, but met no work. In any other run,
    // that may only mean that the run has ended early.
    let mut idle_faults = VecMap::new();
    if conclusion.verdict == Verdict::Pass {
        idle_faults = injector.plan.idle_faults(&injector.active.log, request.scenario, world);
    }
    let mut warnings = conclusion.warnings;
    let footprint = world.programs().footprint();
    if !footprint.gaps.is_empty() {
        warnings.insert(Warning::SimulationGap, Vec::from_iter(footprint.gaps.clone()).join("\n"));
    }
    if !idle_faults.is_empty() {
        let explanations: Vec<&str> = idle_faults.values().map(String::as_str).collect();
        warnings.insert(Warning::IdleFault, explanations.join("\n"));
    }

    // A hosted program or a test may state goals that some seed of a sweep must reach.
    let of_programs = world.programs().assertions().cloned();
    let assertions = of_programs.chain(run.steps.commands.assertions(injector)).collect();

    let activities = world.programs().activities();
    let services = activities.map(|(host, counts)| (world.host_names().of(host), counts.clone()));

    RunRecord {
        format_version: seedbed_format::FORMAT_VERSION,
        scenario: request.scenario.name.clone(),
        protocol: request.protocol.name().to_owned(),
        seed: request.seed,

        // The verdict. With `--keep-going`, `also` lists the violations after the first.
        verdict: conclusion.verdict,
        property,
        message,
        tested_nothing: conclusion.tested_nothing,
        made_no_progress,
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
        absent: measured.absent,
        timed_out: measured.timed_out,
        occurrences: measured.occurrences,
        messages: measured.messages,
        received: received_in(world),
        succeeded: succeeded_in(world),
        workloads: WorkloadSuccesses::of(request.scenario, world),
        operations: measured.operations,
        final_operations: measured.final_operations,
        services: services.collect(),

        // The faults and other influences that the run has had.
        faults: count_faults(run),
        assertions,
        refused_calls: footprint.refused_calls.iter().cloned().collect(),
        series: None,
        program_files: hash_program_files(&footprint),
    }
}

/// A run that a limit has cut short may only have lacked the time for its first operation.
fn lacks_progress(run: &Run<'_>, conclusion: &Conclusion, measured: &Measurements) -> bool {
    let has_idle_clients = run.scenario.expects_work() && !measured.demand.has_success();
    run.progress.stall.is_some() || (conclusion.tested_nothing && has_idle_clients)
}

/// How often each kind of fault took effect. Buggify points that fired count as faults.
fn count_faults(run: &Run<'_>) -> VecMap<String, u64> {
    let effects =
        run.injector.active.log.effects.iter().map(|(kind, times)| (kind.to_string(), *times));
    let buggified = run.world.buggified().into_iter().filter(|(_, times)| *times > 0);
    effects.chain(buggified.map(|(place, times)| (format!("buggify:{place}"), times))).collect()
}

/// The distinct violated properties other than the first.
fn further_properties(violations: &[Violation]) -> Vec<String> {
    let mut seen = VecSet::new();
    let names = violations.iter().map(|violation| &violation.property);
    names.filter(|name| seen.insert(*name)).skip(1).cloned().collect()
}
