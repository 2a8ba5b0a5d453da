//! Starts one run: generates the fields that are left to the seed, and chooses the process.

use super::importer::{ImportFn, ImportedValues, permissions_of};
use super::isolated;
use crate::format::Scenario;
use crate::run::programs::{AllowedPrograms, NOT_ALLOWED};
use crate::run::schedule::SearchFn;
use crate::run::{
    INVALID_SCENARIO, Reason, RunOutput, RunRequest, fail_on_panic, programs_of, simulate,
};

/// The permissions and capabilities that the runs of a registry have.
#[derive(Clone, Default)]
pub(super) struct Launcher {
    pub(super) allowed: AllowedPrograms,
    pub(super) search: Option<SearchFn>,
    pub(super) import: Option<ImportFn>,
}

impl Launcher {
    /// A panic becomes the verdict of the run.
    pub(super) fn run(&self, request: RunRequest<'_>) -> RunOutput {
        fail_on_panic(request, || {
            let Some(template) = &request.scenario.template else { return self.start(request) };
            match template.generate(request.seed) {
                Ok(generated) => {
                    let mut output =
                        self.start(RunRequest { scenario: &generated.scenario, ..request });
                    // The seed has chosen these operations, and not the user.
                    output
                        .record
                        .workloads
                        .excuse(request.protocol.service().optional_operations());
                    output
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
            None if request.scenario.imports.is_empty() => {
                simulate(request, &self.allowed, self.search)
            }
            None => self.simulate_with_imports(request).unwrap_or_else(|problem| {
                RunOutput::aborted(request, Reason::new(NOT_ALLOWED, problem))
            }),
        }
    }

    /// Reads the imports of a scenario, if the command line allows that.
    pub(super) fn read_imports(
        &self,
        scenario: &Scenario,
    ) -> Result<Box<dyn ImportedValues>, String> {
        self.allowed.check(&permissions_of(scenario))?;
        let import = self.import.ok_or("only the installed program `seedbed` reads `imports`")?;
        import(scenario)
    }

    fn simulate_with_imports(&self, request: RunRequest<'_>) -> Result<RunOutput, String> {
        // The user allows a program or path in the form that the file has, with its references.
        let programs = programs_of(request.protocol, request.scenario);
        let programs = programs.map_err(|error| error.to_string())?;
        self.allowed.check(&programs)?;

        let values = self.read_imports(request.scenario)?;
        let mut scenario = request.scenario.clone();
        values.reveal(&mut scenario.params);
        // The protocol's own message could quote a value.
        let names = programs_of(request.protocol, &scenario)
            .map_err(|error| format!("an imported value makes `{}` invalid", error.path))?;
        let allowed = AllowedPrograms { names, is_unlimited: false };
        let revealed = RunRequest { scenario: &scenario, ..request };
        Ok(values.conceal(&|| {
            // The message of a panic could quote a value too.
            let output = fail_on_panic(request, || simulate(revealed, &allowed, self.search));
            RunOutput { programs: programs.clone(), ..output }
        }))
    }
}
