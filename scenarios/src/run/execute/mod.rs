//! The path of one seed: set-up, run, verdict and record.

mod direct;
mod isolated;

use std::panic::{AssertUnwindSafe, catch_unwind};

use seedbed_sim::control::panic_message;

use crate::run::measure::Measurements;
use crate::run::outcome::{INVALID_SCENARIO, RUN_PANICKED, Reason, Verdict};
use crate::run::panics::{observed, with_location};
use crate::run::prepare::prepare;
use crate::run::programs::AllowedPrograms;
use crate::run::properties::properties_of;
use crate::run::record::output::RunOutput;
use crate::run::record::output_of;
use crate::run::request::RunRequest;
use crate::run::verdict::decide;

/// Runs a scenario that leaves nothing to generate, in this process.
fn simulate(request: RunRequest<'_>, allowed: &AllowedPrograms) -> RunOutput {
    let ready = match prepare(request, allowed) {
        Ok(ready) => ready,
        Err(reason) => return RunOutput::aborted(request, reason),
    };
    let properties = properties_of(&ready);
    let finished = direct::run_to_end(ready, &properties);
    let measured = Measurements::of(&finished.for_measures());
    let conclusion = decide(&finished, &properties, &measured);
    output_of(finished, measured, conclusion)
}

/// Runs a validated scenario for one of its protocols. If the scenario leaves fields to the seed,
/// generates them first. A panic becomes the verdict of the run.
pub(crate) fn run(request: RunRequest<'_>, allowed: &AllowedPrograms) -> RunOutput {
    let run_complete = |request: RunRequest<'_>| match request.protocol.isolation() {
        Some(isolation) => isolated::run(isolation, request),
        None => simulate(request, allowed),
    };
    as_failure(request, || {
        let Some(template) = &request.scenario.template else { return run_complete(request) };
        match template.generate(request.seed) {
            Ok(generated) => run_complete(RunRequest { scenario: &generated.scenario, ..request }),
            Err(errors) => RunOutput::aborted(
                request,
                Reason::new(INVALID_SCENARIO, errors.list()[0].to_string()),
            ),
        }
    })
}

/// Calls `run`. A panic becomes the verdict of the run.
fn as_failure(request: RunRequest<'_>, run: impl FnOnce() -> RunOutput) -> RunOutput {
    observed(|| catch_unwind(AssertUnwindSafe(run))).unwrap_or_else(|payload| {
        let message = format!("the run panicked outside a handler: {}", panic_message(&*payload));
        let mut output =
            RunOutput::aborted(request, Reason::new(RUN_PANICKED, with_location(&message)));
        output.record.verdict = Verdict::Fail;
        output
    })
}
