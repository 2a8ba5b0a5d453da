//! The properties, selectors and contract of `application`.

use std::time::Duration;

use seedbed_common::{
    ClockTolerance, Contract, NamedSelector, OptionsError, Picture, Properties, Protocol,
    ProtocolInfo, RoleKind, ShrinkPolicy, Status, Tile, Tolerance, default_contract,
};
use seedbed_process::exits::{CHILD_INVARIANT, KEEPS_RUNNING};
use seedbed_sim::Milestone;
use seedbed_sim::runtime::{ASSERTIONS_INVARIANT, RECOVERS};

use super::host::ServiceHost;
use super::orchestrator::{Orchestrator, Phase};
use super::params::ApplicationParams;
use super::service::Stage;
use super::validate;

/// A healed run goes on until it reaches this milestone.
const TEST_COMPLETE: &str = "test-complete";

pub(super) const DRIVERS_SUCCEED: &str = "drivers-succeed";
pub(super) const DRIVERS_FINISH: &str = "drivers-finish";
pub(super) const JOBS_SUCCEED: &str = "jobs-succeed";
pub(super) const NO_CRASHES: &str = "no-crashes";

pub(super) const INVARIANTS: &[(&str, &str)] = &[
    (DRIVERS_SUCCEED, "each driver and test command exits with 0"),
    (DRIVERS_FINISH, "without faults, each driver and test command ends in time"),
    (JOBS_SUCCEED, "each job exits with 0, or its policy restarts it"),
    (KEEPS_RUNNING, "a service exits only if its policy restarts it"),
    (NO_CRASHES, "the program of a service does not crash or abort"),
    CHILD_INVARIANT,
    ASSERTIONS_INVARIANT,
    (RECOVERS, "after the faults, each service is up again"),
];

// The properties of runs that end as unknown.
pub(super) const NEVER_READY: &str = "never-ready";
pub(super) const UNCLEAR_EXIT: &str = "unclear-exit";
pub(super) const UNTESTED: &str = "untested";

impl Protocol for ServiceHost {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: ApplicationParams::schema,
        roles: &[("node", "runs the service that has its name")],
        shrinking: ShrinkPolicy::Faults,
        ..ProtocolInfo::new(
            "application",
            "the unmodified services of an application, as in a Compose file",
        )
    };

    fn properties(_: &Self::Params) -> Properties<Self> {
        Properties { milestones: milestones(), selectors: selectors(), ..Properties::default() }
    }

    fn contract(_: &ApplicationParams, hosts: usize) -> Contract {
        Contract {
            // No default has clock faults, so a scenario that names one expects to survive it.
            tolerance: Tolerance {
                crashes: hosts,
                clocks: ClockTolerance::ANY,
                ..Tolerance::default()
            },
            // The orchestrator has its own limits.
            completion_time: Duration::ZERO,
            final_milestone: Some(TEST_COMPLETE),
            ..default_contract::<Self>(hosts)
        }
    }

    fn check_params(params: &ApplicationParams) -> Result<(), OptionsError> {
        validate::check(params)
    }

    fn check_roles(params: &ApplicationParams, count: &dyn Fn(&str) -> u64) -> Result<(), String> {
        match params.services.len() as u64 {
            0 => Err("the hosts need programs: set `params.services`".to_owned()),
            services if services == count("node") => Ok(()),
            services => Err(format!("each service needs one host: set `nodes` to {services}")),
        }
    }

    fn programs(params: &ApplicationParams) -> Vec<String> {
        let mut programs = Vec::new();
        for service in params.services.values() {
            programs.extend(service.command.first().into_iter().chain(service.tools()).cloned());
            programs.extend(service.mounts_to_allow());
        }
        programs.sort();
        programs.dedup();
        programs
    }

    fn status(&self) -> Status {
        let state = &self.orchestrator.borrow().services[&self.name];
        let (name, kind) = match state.stage {
            Stage::Waiting => ("waiting", RoleKind::Follower),
            Stage::Running if state.is_up || self.service.driver => ("running", RoleKind::Follower),
            Stage::Running => ("unchecked", RoleKind::Candidate),
            Stage::Restarting { .. } => ("restarting", RoleKind::Candidate),
            Stage::Completed => ("completed", RoleKind::Follower),
            Stage::Failed => ("failed", RoleKind::Follower),
        };
        Status { name: name.into(), epoch: None, kind }
    }

    fn view(&self, picture: &mut Picture) {
        let state = &self.orchestrator.borrow().services[&self.name];
        let tile = Tile::new(self.status().name).done_if(state.is_up);
        picture.badge("state", if state.stage == Stage::Failed { tile.failed() } else { tile });
        if let Some(exit) = state.last_exit.as_ref().filter(|_| state.restarts > 0) {
            picture.badge("restarts", Tile::new(state.restarts).note(&exit.reason));
        }
    }
}

fn milestones() -> Vec<Milestone<ServiceHost>> {
    vec![
        milestone("services-up", "all services but the drivers are up", |run| {
            run.phase > Phase::Starting
        }),
        milestone("setup-reported", "a program reports that setup is complete", |run| {
            run.is_setup_reported
        }),
        milestone("setup-complete", "faults may begin", |run| run.phase >= Phase::Faults),
        milestone("restarted", "a service exits, and its policy restarts it", |run| {
            run.services.values().any(|state| state.restarts > 0)
        }),
        milestone("drivers-done", "all drivers have ended", |run| {
            run.phase >= Phase::Faults && run.are_drivers_done()
        }),
        Milestone::<ServiceHost>::everywhere(TEST_COMPLETE, "all checks have run", |_, _, host| {
            host.is_done
        }),
    ]
}

fn selectors() -> Vec<NamedSelector<ServiceHost>> {
    let about = "the services whose program runs, except those that only test the others";
    vec![NamedSelector::<ServiceHost>::new("running", about, |world| {
        world.nodes().filter(|(_, node)| node.is_under_test()).map(|(host, _)| host).collect()
    })]
}

impl ServiceHost {
    fn is_under_test(&self) -> bool {
        let state = &self.orchestrator.borrow().services[&self.name];
        let is_test_client = !self.service.test_commands.is_empty() && !state.has_listened;
        state.stage == Stage::Running && !self.service.driver && !is_test_client
    }
}

fn milestone(
    name: &'static str,
    about: &'static str,
    holds: fn(&Orchestrator) -> bool,
) -> Milestone<ServiceHost> {
    Milestone::<ServiceHost>::anywhere(name, about, move |_, _, host| {
        holds(&host.orchestrator.borrow())
    })
}
