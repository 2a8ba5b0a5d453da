//! The first stage of a run: builds a simulation from a scenario and a seed.

use std::cell::RefCell;
use std::rc::Rc;

use seedbed_interface::{CLIENTS_FINISHED, Contract};
use seedbed_sim::control::Kernel;

use crate::checks::plan::CheckPlan;
use crate::checks::terms::Terms;
use crate::faults::FaultInjector;
use crate::outcome::{INVALID_SCENARIO, Reason};
use crate::programs::{AllowedPrograms, NOT_ALLOWED};
use crate::request::{RunOptions, RunRequest, TraceLevel};
use crate::schedule::{PlannedSchedule, SearchFn, SearchTask};
use crate::script::ledger::{Ledger, attach_ledger};
use crate::series::meter::Meter;
use crate::setup::build::{RunSetup, build};
use crate::steps::{StepLog, needs_manual_control};
use crate::trace::tracer::{Recorder, SharedRecorder};
use crate::world::{World, is_measured};

/// A simulation before its first event.
pub(super) struct ReadyRun<'a> {
    pub(super) request: RunRequest<'a>,
    pub(super) world: World,
    pub(super) injector: FaultInjector,
    pub(super) steps: StepLog,
    /// The planned schedule, if the scenario has a search.
    pub(super) search: Option<PlannedSchedule>,
    pub(super) ledger: Rc<RefCell<Ledger>>,
    pub(super) contract: Contract,
    /// Whether the protocol promises that the clients finish.
    pub(super) checks_liveness: bool,
}

/// Builds the simulation. Fails if it would start a program that the user has not allowed.
pub(super) fn prepare<'a>(
    request: RunRequest<'a>,
    allowed: &AllowedPrograms,
    search: Option<SearchFn>,
) -> Result<ReadyRun<'a>, Reason> {
    let built = match build(request.protocol, request.scenario, request.seed) {
        Ok(built) => built,
        Err(error) => panic!("{error}: scenarios are validated before they run"),
    };
    // Every run passes this place, and a seed may have generated the program.
    allowed.check(&built.programs).map_err(|message| Reason::new(NOT_ALLOWED, message))?;
    if search.is_none() && !request.scenario.search.is_empty() {
        return Err(Reason::new(INVALID_SCENARIO, "this run cannot search".to_owned()));
    }
    Ok(assemble(request, built, search))
}

fn assemble(request: RunRequest<'_>, built: RunSetup, search: Option<SearchFn>) -> ReadyRun<'_> {
    let RunRequest { protocol, scenario, seed, options } = request;
    let terms = Terms::new(scenario, protocol, &built);
    let is_sticky = built.workloads.iter().all(|workload| workload.is_sticky);
    let plan = CheckPlan::new(&terms, protocol, is_sticky);
    let is_checked = |name: &str| terms.why_unchecked(name).is_none();
    let factory =
        |checks| built.simulation(protocol, &|name| checks && is_checked(name), &|_| false);
    let search = search.filter(|_| !scenario.search.is_empty()).map(|search| {
        search(&SearchTask {
            request,
            members: &built.topology.members,
            select: &|targets| built.topology.fixed_targets(targets),
            checks: &plan.unconditional_names(),
            factory: &factory,
        })
    });
    let plan = RefCell::new(plan);
    let is_checked = |name: &str| plan.borrow_mut().add_invariant(&terms, name);

    let vocabulary = protocol.vocabulary();
    let mut run =
        built.simulation(protocol, &is_checked, &|name| is_measured(&vocabulary, scenario, name));
    let mut plan = plan.into_inner();
    plan.reject_unchecked_invariants(&vocabulary);
    let ledger = attach_ledger(run.kernel_mut(), scenario, protocol.service());
    apply_options(run.kernel_mut(), options);
    if needs_manual_control(scenario) {
        run.kernel_mut().manual_mut().enable();
    }
    let recorder = (options.trace != TraceLevel::Off).then(|| {
        let recorder = Rc::new(RefCell::new(Recorder::new(protocol, options)));
        run.kernel_mut().set_tracer(Box::new(SharedRecorder(recorder.clone())));
        if options.trace == TraceLevel::Full && !options.states.is_empty() {
            run.kernel_mut().add_observer(Box::new(SharedRecorder(recorder.clone())));
        }
        recorder
    });
    let meter = options.series.map(|series| {
        run.keep_host_times();
        Box::new(Meter::new(scenario, series, &*run))
    });

    let injector = FaultInjector::new(scenario, seed, &built);
    let steps = StepLog::new(&built.contract);
    let mut world = World::new(protocol, run, built, vocabulary, scenario.protocol.is_list());
    world.meter = meter;
    world.tracing.fault_hosts = (options.trace == TraceLevel::Full).then(Vec::new);
    world.tracing.recorder = recorder;
    world.check_plan = plan;
    let without_liveness = terms.why_unchecked(CLIENTS_FINISHED);
    if let Some(reason) = without_liveness {
        world.check_plan.skip(CLIENTS_FINISHED, reason);
    }
    let checks_liveness = without_liveness.is_none();
    let contract = terms.common_contract();
    world.finals.convergence = contract.convergence_time;
    ReadyRun { request, world, injector, steps, search, ledger, contract, checks_liveness }
}

fn apply_options(kernel: &mut Kernel, options: &RunOptions) {
    if options.keep_going {
        kernel.keep_going();
    }
    if options.calls {
        kernel.trace_calls();
    }
    if let Some(interrupt) = options.interrupt.clone() {
        kernel.set_interrupt(Box::new(move || (interrupt.0)()));
    }
}
