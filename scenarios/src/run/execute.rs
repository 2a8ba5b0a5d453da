//! The path of one seed: set-up, run, verdict and record.

use super::measure::Measurements;
use super::programs::AllowedPrograms;
use super::{
    INVALID_SCENARIO, Reason, RunOutput, RunRequest, drive, isolated, panics, properties, record,
    setup, verdict,
};

/// Runs a scenario that leaves nothing to generate, in this process.
pub(super) fn simulate(request: RunRequest<'_>, allowed: &AllowedPrograms) -> RunOutput {
    let ready = match setup::prepare(request, allowed) {
        Ok(ready) => ready,
        Err(reason) => return request.aborted(reason),
    };
    let properties = properties::of(&ready);
    let finished = drive::run_to_end(ready, &properties);
    let measured = Measurements::of(&finished);
    let conclusion = verdict::decide(&finished, &properties, &measured);
    record::output_of(finished, measured, conclusion)
}

/// Runs a validated scenario for one of its protocols. If the scenario leaves fields to the seed,
/// generates them first. A panic becomes the verdict of the run.
pub(crate) fn run(request: RunRequest<'_>, allowed: &AllowedPrograms) -> RunOutput {
    let run_complete = |request: RunRequest<'_>| match request.protocol.isolation() {
        Some(isolation) => isolated::run(isolation, request),
        None => simulate(request, allowed),
    };
    panics::as_failure(request, || {
        let Some(template) = &request.scenario.template else { return run_complete(request) };
        match template.generate(request.seed) {
            Ok(generated) => run_complete(RunRequest { scenario: &generated.scenario, ..request }),
            Err(errors) => {
                request.aborted(Reason::new(INVALID_SCENARIO, errors.list()[0].to_string()))
            }
        }
    })
}
