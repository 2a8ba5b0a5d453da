//! The first stage of a run: builds a simulation from a scenario and a seed.
//!
//! `setup/` computes the hosts, links and clients, as a `RunSetup`. This file builds the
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
//! | `Contract` | what the protocol promises, and when | no entry is lost, if disks work |
//! | [`Promises`] | which promises hold in this scenario | not that one, if disks are wiped |
//! | [`CheckPlan`] | which checks run, or why not | the check for lost entries is off |

use seedbed_interface::CLIENTS_FINISHED;

use crate::checks::plan::CheckPlan;
use crate::checks::promises::Promises;
use crate::directions::Directions;
use crate::drive::Run;
use crate::faults::FaultInjector;
use crate::outcome::Reason;
use crate::programs::{AllowedPrograms, NOT_ALLOWED};
use crate::properties::properties_of;
use crate::request::RunRequest;
use crate::schedule::{SearchFn, plan_schedule};
use crate::script::ledger::attach_ledger;
use crate::setup::build::build;
use crate::steps::{StepRunner, needs_manual_control};
use crate::world::options::{apply_options, attach_recordings};
use crate::world::{World, is_measured};

/// Builds the simulation. Fails if it needs a program that the user has not allowed, or a search
/// that this build lacks.
pub(super) fn prepare<'a>(
    request: RunRequest<'a>,
    allowed: &AllowedPrograms,
    search: Option<SearchFn>,
) -> Result<(Run<'a>, Directions), Reason> {
    let RunRequest { protocol, scenario, seed, options } = request;
    let setup = match build(protocol, scenario, seed) {
        Ok(setup) => setup,
        Err(error) => panic!("{error}: scenarios are validated before they run"),
    };
    // A scenario may name external programs, but only the command line can allow them.
    allowed.check(&setup.programs).map_err(|message| Reason::new(NOT_ALLOWED, message))?;

    // Decide what to check. The vocabulary has the names of the invariants, milestones and
    // measures.
    let vocabulary = protocol.vocabulary();
    let promises = Promises::new(scenario, protocol, &setup);
    let plan = CheckPlan::new(&promises, protocol, &setup, &vocabulary);
    let checks_liveness = promises.why_unchecked(CLIENTS_FINISHED).is_none();
    // `setup.contract` is for the scenario's options. This one also covers hosts with other ones.
    let contract = promises.common_contract();

    // A search plans its schedule now, in simulations of its own. Most scenarios have none.
    let schedule = plan_schedule(request, &setup, &promises, &plan, search)?;

    let injector = FaultInjector::new(scenario, seed, &setup, &contract, checks_liveness);
    let steps = StepRunner::new(&setup.contract);

    // Start the protocol with the invariants and measures that apply.
    let is_checked = |name: &str| plan.invariants.iter().any(|planned| planned == name);
    let is_wanted = |name: &str| is_measured(&vocabulary, scenario, name);
    let simulation = setup.simulation(protocol, &is_checked, &is_wanted);
    let has_several = scenario.protocol.is_list();
    let mut world =
        World::new(protocol, simulation, setup, vocabulary, plan, &contract, has_several);
    apply_options(&mut world, options);

    // Only scripts and clicks need these two: a log of the applied operations for their
    // expectations, and a kernel that can move single messages.
    let ledger = attach_ledger(&mut world, scenario, protocol.service());
    if needs_manual_control(scenario) {
        world.manual_mut().enable();
    }
    attach_recordings(&mut world, request);

    let properties = properties_of(scenario, &world, &contract, checks_liveness);
    let run = Run::new(request, world, injector, steps, properties, contract);
    Ok((run, Directions { schedule, ledger }))
}
