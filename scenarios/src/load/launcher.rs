//! Starts one run: generates the fields that are left to the seed, and chooses the process.

use super::isolated;
use crate::run::programs::AllowedPrograms;
use crate::run::schedule::SearchFn;
use crate::run::{INVALID_SCENARIO, Reason, RunOutput, RunRequest, fail_on_panic, simulate};

/// The permissions and capabilities that the runs of a registry have.
#[derive(Clone, Default)]
pub(super) struct Launcher {
    pub(super) allowed: AllowedPrograms,
    pub(super) search: Option<SearchFn>,
}

impl Launcher {
    /// A panic becomes the verdict of the run.
    pub(super) fn run(&self, request: RunRequest<'_>) -> RunOutput {
        fail_on_panic(request, || {
            let Some(template) = &request.scenario.template else { return self.start(request) };
            match template.generate(request.seed) {
                Ok(generated) => {
                    self.start(RunRequest { scenario: &generated.scenario, ..request })
                }
                Err(errors) => {
                    let reason = Reason::new(INVALID_SCENARIO, errors.list()[0].to_string());
                    RunOutput::aborted(request, reason)
                }
            }
        })
    }

    /// Runs a scenario that leaves nothing to generate, in a new process if its runtime needs one.
    fn start(&self, request: RunRequest<'_>) -> RunOutput {
        match request.protocol.isolation() {
            Some(isolation) => isolated::run(isolation, request),
            None => simulate(request, &self.allowed, self.search),
        }
    }
}
