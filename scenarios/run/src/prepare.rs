//! The first stage of a run: builds a simulation from a scenario and a seed.
//!
//! `setup/` computes the hosts, links and clients. This file starts the kernel with them, and
//! attaches the invariants, the recordings and the fault injector.
//!
//! It also decides what the run checks, in three stages:
//!
//! | type | says | for Raft |
//! |---|---|---|
//! | [`Contract`] | what the protocol promises, and when | no entry is lost, if disks work |
//! | [`Promises`] | which promises hold in this scenario | not that one, if disks are wiped |
//! | [`CheckPlan`] | which checks run, or why not | the check for lost entries is off |

use std::cell::RefCell;
use std::rc::Rc;

use seedbed_interface::{CLIENTS_FINISHED, Contract};
use seedbed_sim::control::Kernel;

use crate::checks::plan::CheckPlan;
use crate::checks::promises::Promises;
use crate::faults::FaultInjector;
use crate::outcome::Reason;
use crate::programs::{AllowedPrograms, NOT_ALLOWED};
use crate::request::{RunOptions, RunRequest, TraceLevel};
use crate::schedule::{PlannedSchedule, SearchFn, plan_schedule};
use crate::script::ledger::{Ledger, attach_ledger};
use crate::series::meter::Meter;
use crate::setup::build::{RunSetup, build};
use crate::steps::{StepLog, needs_manual_control};
use crate::trace::tracer::{Recorder, SharedRecorder};
use crate::world::{World, is_measured};

/// A simulation before its first event.
pub(super) struct ReadyRun<'a> {
    pub(super) request: RunRequest<'a>,
    /// The kernel with the protocol on its hosts.
    pub(super) world: World,
    pub(super) injector: FaultInjector,
    /// The state of the steps that a script, a click or a test gives.
    pub(super) steps: StepLog,
    /// The planned schedule, if the scenario has a search.
    pub(super) schedule: Option<PlannedSchedule>,
    /// The operations that hosts have applied, for a script's expectations.
    pub(super) ledger: Rc<RefCell<Ledger>>,
    /// The promises that the options of all hosts share.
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
    let setup = match build(request.protocol, request.scenario, request.seed) {
        Ok(setup) => setup,
        Err(error) => panic!("{error}: scenarios are validated before they run"),
    };
    // Every run passes this place, and a seed may have generated the program.
    allowed.check(&setup.programs).map_err(|message| Reason::new(NOT_ALLOWED, message))?;

    // Decide what to check. Some promises hold only for clients that stay with one host.
    let RunRequest { protocol, scenario, seed, options } = request;
    let promises = Promises::new(scenario, protocol, &setup);
    let clients_are_sticky = setup.workloads.iter().all(|workload| workload.is_sticky);
    let plan = CheckPlan::new(&promises, protocol, clients_are_sticky);

    // Prepare the parts that direct the run. Most scenarios have only faults.
    let schedule = plan_schedule(request, &setup, &promises, &plan, search)?;
    let injector = FaultInjector::new(scenario, seed, &setup);
    let steps = StepLog::new(&setup.contract);

    // Start the kernel. A `World` dereferences to its `Kernel`.
    let mut world = start_world(request, setup, &promises, plan);
    let ledger = attach_ledger(&mut world, scenario, protocol.service());
    apply_options(&mut world, options);
    // A step can move a single message only if the kernel numbers them all, which costs time.
    if needs_manual_control(scenario) {
        world.manual_mut().enable();
    }
    attach_recordings(&mut world, request);

    // After the heal, the clients let the hosts converge, and then read the final state.
    let contract = promises.common_contract();
    world.finals.convergence = contract.convergence_time;
    let checks_liveness = promises.why_unchecked(CLIENTS_FINISHED).is_none();
    Ok(ReadyRun { request, world, injector, steps, schedule, ledger, contract, checks_liveness })
}

/// Starts the protocol with the invariants and measures that apply, and completes the plan.
fn start_world(
    request: RunRequest<'_>,
    setup: RunSetup,
    promises: &Promises<'_>,
    plan: CheckPlan,
) -> World {
    let RunRequest { protocol, scenario, .. } = request;
    let vocabulary = protocol.vocabulary();

    // The protocol offers each of its invariants. The plan notes it, and answers whether the kernel
    // checks it. The protocol takes a shared closure, so the plan is in a cell.
    let plan = RefCell::new(plan);
    let register_invariant = |name: &str| plan.borrow_mut().add_invariant(promises, name);
    let wants_measure = |name: &str| is_measured(&vocabulary, scenario, name);
    let simulation = setup.simulation(protocol, &register_invariant, &wants_measure);

    let mut plan = plan.into_inner();
    plan.reject_unchecked_invariants(&vocabulary);
    if let Some(reason) = promises.why_unchecked(CLIENTS_FINISHED) {
        plan.skip(CLIENTS_FINISHED, reason);
    }
    let mut world =
        World::new(protocol, simulation, setup, vocabulary, scenario.protocol.is_list());
    world.check_plan = plan;
    world
}

/// Attaches the trace and the time series, if the caller wants them. Neither changes the run.
fn attach_recordings(world: &mut World, request: RunRequest<'_>) {
    let RunRequest { protocol, scenario, options, .. } = request;
    if options.trace != TraceLevel::Off {
        let recorder = Rc::new(RefCell::new(Recorder::new(protocol, options)));
        let is_full = options.trace == TraceLevel::Full;
        world.set_tracer(Box::new(SharedRecorder(recorder.clone())));
        // Only an observer sees the state of a node, which is expensive to record.
        if is_full && !options.states.is_empty() {
            world.add_observer(Box::new(SharedRecorder(recorder.clone())));
        }
        world.tracing.fault_hosts = is_full.then(Vec::new);
        world.tracing.recorder = Some(recorder);
    }
    if let Some(series) = options.series {
        world.simulation.keep_host_times();
        world.meter = Some(Box::new(Meter::new(scenario, series, &*world.simulation)));
    }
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
