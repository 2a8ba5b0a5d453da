//! The first stage of a run: builds a simulation from a scenario and a seed.
//!
//! `setup/` computes the hosts, links and clients, as a [`RunSetup`]. This file builds the
//! [`World`] from that:
//!
//! ```text
//! World             what the runner knows: the planned checks, the recordings
//!   simulation      the protocol's nodes, behind a trait object
//!     Kernel        events, network, disks, clocks; a `World` dereferences to it
//! ```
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

use crate::checks::plan::CheckPlan;
use crate::checks::promises::Promises;
use crate::faults::FaultInjector;
use crate::outcome::Reason;
use crate::programs::{AllowedPrograms, NOT_ALLOWED};
use crate::request::RunRequest;
use crate::schedule::{PlannedSchedule, SearchFn, plan_schedule};
use crate::script::ledger::{Ledger, attach_ledger};
use crate::setup::build::{RunSetup, build};
use crate::steps::{StepRunner, needs_manual_control};
use crate::world::options::{apply_options, attach_recordings};
use crate::world::{World, is_measured};

/// A simulation before its first event.
pub(super) struct ReadyRun<'a> {
    pub(super) request: RunRequest<'a>,
    /// The kernel with the protocol on its hosts.
    pub(super) world: World,
    pub(super) injector: FaultInjector,
    /// The state of the steps that a script, a click or a test gives.
    pub(super) steps: StepRunner,
    /// The planned schedule, if the scenario has a search.
    pub(super) schedule: Option<PlannedSchedule>,
    /// The operations that hosts have applied, for a script's expectations.
    pub(super) ledger: Rc<RefCell<Ledger>>,
    /// The promises that the options of all hosts share.
    pub(super) contract: Contract,
    /// Whether the protocol promises that the clients finish.
    pub(super) checks_liveness: bool,
}

/// Builds the simulation. Fails if it needs a program that the user has not allowed, or a search
/// that this build lacks.
pub(super) fn prepare<'a>(
    request: RunRequest<'a>,
    allowed: &AllowedPrograms,
    search: Option<SearchFn>,
) -> Result<ReadyRun<'a>, Reason> {
    let setup = match build(request.protocol, request.scenario, request.seed) {
        Ok(setup) => setup,
        Err(error) => panic!("{error}: scenarios are validated before they run"),
    };
    // A scenario may name external programs, but only the command line can allow them.
    allowed.check(&setup.programs).map_err(|message| Reason::new(NOT_ALLOWED, message))?;

    // Decide what to check.
    let RunRequest { protocol, scenario, seed, options } = request;
    let promises = Promises::new(scenario, protocol, &setup);
    let plan = CheckPlan::new(&promises, protocol, &setup.workloads);
    let checks_liveness = promises.why_unchecked(CLIENTS_FINISHED).is_none();
    // `setup.contract` is for the scenario's options. This one also covers hosts with other ones.
    let contract = promises.common_contract();

    // A search plans its schedule now, in simulations of its own. Most scenarios have none.
    let schedule = plan_schedule(request, &setup, &promises, &plan, search)?;

    let injector = FaultInjector::new(scenario, seed, &setup, &contract, checks_liveness);
    let steps = StepRunner::new(&setup.contract);
    let mut world = start_world(request, setup, &promises, plan, &contract);
    apply_options(&mut world, options);

    // Only scripts and clicks need these two: a log of the applied operations for their
    // expectations, and a kernel that can move single messages.
    let ledger = attach_ledger(&mut world, scenario, protocol.service());
    if needs_manual_control(scenario) {
        world.manual_mut().enable();
    }

    attach_recordings(&mut world, request);
    Ok(ReadyRun { request, world, injector, steps, schedule, ledger, contract, checks_liveness })
}

/// Starts the protocol with the invariants and measures that apply, and completes the plan.
fn start_world(
    request: RunRequest<'_>,
    setup: RunSetup,
    promises: &Promises<'_>,
    plan: CheckPlan,
    contract: &Contract,
) -> World {
    let RunRequest { protocol, scenario, .. } = request;
    // The names of the protocol's invariants, milestones and measures.
    let vocabulary = protocol.vocabulary();

    // The protocol offers each of its invariants. The plan notes it, and answers whether the kernel
    // checks it. The protocol takes a shared closure, so the plan is in a cell.
    let plan = RefCell::new(plan);
    let register_invariant = |name: &str| plan.borrow_mut().add_invariant(promises, name);
    let wants_measure = |name: &str| is_measured(&vocabulary, scenario, name);
    let simulation = setup.simulation(protocol, &register_invariant, &wants_measure);

    let mut plan = plan.into_inner();
    plan.complete(promises, &vocabulary);
    let has_several = scenario.protocol.is_list();
    World::new(protocol, simulation, setup, vocabulary, plan, contract, has_several)
}
