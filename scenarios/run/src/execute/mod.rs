//! The path of one seed: set-up, run, verdict and record.

mod direct;
mod inspect;

use std::panic::{AssertUnwindSafe, catch_unwind};

use seedbed_sim::control::panic_message;

use crate::measure::Measurements;
use crate::outcome::{RUN_PANICKED, Reason, Verdict};
use crate::panics::{observed, with_location};
use crate::prepare::prepare;
use crate::programs::AllowedPrograms;
use crate::properties::properties_of;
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
    let mut ready = match prepare(request, allowed, search) {
        Ok(ready) => ready,
        Err(reason) => return RunOutput::aborted(request, reason),
    };
    let inspection = request.options.inspection.as_ref();
    if let Some(options) = inspection {
        inspect::attach(&mut ready.world, options);
    }
    let properties = properties_of(&ready);
    let mut finished = direct::run_to_end(ready, &properties);
    let measured = Measurements::of(&finished.for_measures());
    let conclusion = decide(&finished, &properties, &measured);
    let inspected = inspection.map(|options| inspect::inspect(&mut finished.world, options));
    RunOutput {
        inspected: inspected.unwrap_or_default(),
        ..output_of(finished, measured, conclusion)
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
