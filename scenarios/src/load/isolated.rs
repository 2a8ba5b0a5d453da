//! Hands a run to a runtime that executes it in a fresh process.
//!
//! The caller has generated and validated the scenario, so the new process only decodes it.

use std::any::Any;
use std::borrow::Cow;

use seedbed_interface::{AnyProtocol, InputFile};
use seedbed_sim::runtime::{IsolatedJob, Isolation, IsolationError};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::format::Scenario;
use crate::run::programs::AllowedPrograms;
use crate::run::{INTERRUPTED, Reason, RunOptions, RunOutput, RunRequest, fail_on_panic, simulate};

/// The property of a run whose process could not start, or ended without a result.
const NO_RESULT: &str = "no-result";

#[derive(Serialize, Deserialize)]
struct IsolatedInput<'a> {
    scenario: Value,
    files: Cow<'a, [InputFile]>,
    seed: u64,
    options: Cow<'a, RunOptions>,
}

pub(super) fn run(isolation: Isolation, request: RunRequest<'_>) -> RunOutput {
    let RunRequest { protocol, scenario, seed, options } = request;
    let unknown = |property, message| RunOutput::aborted(request, Reason::new(property, message));
    let input = IsolatedInput {
        scenario: scenario.to_json(),
        files: Cow::Borrowed(&scenario.loaded_inputs.files),
        seed,
        options: Cow::Borrowed(options),
    };
    let job = IsolatedJob {
        protocol: options.constructor.unwrap_or(protocol.constructor()),
        run: run_in_new_process,
        input: &serde_json::to_vec(&input).expect("a scenario is JSON"),
        replaces_caller: options.inspection.as_ref().is_some_and(|look| look.breakpoint.is_some()),
        is_interrupted: &|| options.interrupt.as_ref().is_some_and(|interrupt| (interrupt.0)()),
    };
    match isolation(job).map(|output| serde_json::from_slice(&output)) {
        Ok(Ok(output)) => output,
        Ok(Err(error)) => unknown(NO_RESULT, format!("cannot read the result of the run: {error}")),
        Err(IsolationError::Failed(reason)) => unknown(NO_RESULT, reason),
        Err(IsolationError::Interrupted) => {
            unknown(INTERRUPTED, "the run was interrupted".to_owned())
        }
    }
}

fn run_in_new_process(protocol: Box<dyn Any>, input: &[u8]) -> Vec<u8> {
    let protocol = *protocol.downcast::<&'static dyn AnyProtocol>().expect("a registry entry");
    let input: IsolatedInput<'_> = serde_json::from_slice(input).expect("an encoded input");
    let mut scenario = Scenario::from_json(&input.scenario).expect("an encoded scenario");
    scenario.loaded_inputs.files = input.files.into();
    let request =
        RunRequest { protocol, scenario: &scenario, seed: input.seed, options: &input.options };
    let output = fail_on_panic(request, || simulate(request, &AllowedPrograms::default(), None));
    serde_json::to_vec(&output).expect("a result is JSON")
}
