//! The path of one seed: set-up, run, verdict and record.

mod inspect;

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use seedbed_sim::control::panic_message;

use crate::directions::Directions;
use crate::drive::Run;
use crate::measure::Measurements;
use crate::outcome::{RUN_PANICKED, Reason, RunEnd, Verdict};
use crate::panics::{observed, with_location};
use crate::prepare::prepare;
use crate::programs::AllowedPrograms;
use crate::record::output::RunOutput;
use crate::record::output_of;
use crate::request::RunRequest;
use crate::schedule::SearchFn;
use crate::verdict::decide;

/// Runs a scenario that leaves nothing to generate, in this process.
///
/// Only a scenario with a `search` needs the function `search`.
pub fn simulate(
    request: RunRequest<'_>,
    allowed: &AllowedPrograms,
    search: Option<SearchFn>,
) -> RunOutput {
    let (mut run, mut directions) = match prepare(request, allowed, search) {
        Ok(prepared) => prepared,
        Err(reason) => return RunOutput::aborted(request, reason),
    };
    let inspection = request.options.inspection.as_ref();
    if let Some(options) = inspection {
        inspect::attach(&mut run.world, options);
    }

    run.end = until_limit(|| run_to_end(&mut run, &mut directions));
    run.injector.active.count_open(&run.world);
    directions.report_to(&mut run);

    let measured = Measurements::of(&run.for_measures());
    let conclusion = decide(&run, &measured);
    let inspected = inspection.map(|options| inspect::inspect(&mut run.world, options));
    RunOutput { inspected: inspected.unwrap_or_default(), ..output_of(run, measured, conclusion) }
}

/// Executes all events of the run. Returns an error if it ends early.
fn run_to_end(run: &mut Run<'_>, directions: &mut Directions) -> Result<(), RunEnd> {
    directions.follow_schedule(run)?;
    run.start();
    directions.follow_script(run)?;
    run.finish()
}

/// Calls `execute`, and returns why the run is over.
///
/// The fault injector and a script call the kernel between events. If such a call reaches a limit
/// of the kernel, it unwinds.
fn until_limit(execute: impl FnOnce() -> Result<(), RunEnd>) -> RunEnd {
    match catch_unwind(AssertUnwindSafe(execute)) {
        Ok(result) => result.err().unwrap_or(RunEnd::End),
        Err(payload) => match payload.downcast_ref() {
            Some(limit) => RunEnd::Limit(*limit),
            None => resume_unwind(payload),
        },
    }
}

/// Calls `run`. A panic becomes the verdict of the run.
pub fn fail_on_panic(request: RunRequest<'_>, run: impl FnOnce() -> RunOutput) -> RunOutput {
    observed(|| catch_unwind(AssertUnwindSafe(run))).unwrap_or_else(|payload| {
        let message = format!("the run panicked outside a handler: {}", panic_message(&*payload));
        let mut output =
            RunOutput::aborted(request, Reason::new(RUN_PANICKED, with_location(&message)));
        output.record.verdict = Verdict::Fail;
        output
    })
}
