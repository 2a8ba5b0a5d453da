//! The roles, properties and contract of `server`.

use std::cmp::Reverse;
use std::time::Duration;

use seedbed_common::generate::{Declaration, json};
use seedbed_common::parts::leader;
use seedbed_common::units::Nanos;
use seedbed_common::{
    ClockTolerance, Contract, Guarantee, NamedSelector, OptionsError, Properties, Protocol,
    ProtocolInfo, RoleKind, ShrinkPolicy, Status, Tolerance, default_contract,
};
use seedbed_maelstrom::service::{self, EACH_TYPE_TESTED, KEEPS_RUNNING, WELL_FORMED, reported};
use seedbed_process::exits::EXIT_INVARIANT;
use seedbed_sim::{Milestone, NodeId, View};

use crate::host::{CLEAN_LOG, ServerHost};
use crate::log::MILESTONES;
use crate::params::{ExtraFault, ServerParams};
use crate::validate;

impl Protocol for ServerHost {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: ServerParams::schema,
        // Roles differ only in the `params` that `hosts` gives them.
        roles: &[
            ("node", "runs a server"),
            ("replica", "runs a server that follows another"),
            ("monitor", "runs a server that watches the others"),
            ("proxy", "runs a server that forwards requests"),
        ],
        shrinking: ShrinkPolicy::Faults,
        ..ProtocolInfo::new(
            "server",
            "an unmodified server, such as etcd, that the scenario describes",
        )
    };

    fn properties(_: &ServerParams) -> Properties<Self> {
        Properties {
            invariants: vec![
                reported(CLEAN_LOG, "no log line matches `log.violation`"),
                reported(KEEPS_RUNNING, EXIT_INVARIANT.1),
                reported(WELL_FORMED, "a client program prints only valid replies"),
            ],
            milestones: milestones(),
            selectors: selectors(),
            measures: vec![leader::leaderless_time()],
            ..Properties::default()
        }
    }

    fn contract(params: &ServerParams, hosts: usize) -> Contract {
        Contract {
            tolerance: tolerance(params, hosts),
            guarantees: Guarantee::all(guarantees(params)),
            convergence_time: params.recovery.duration(),
            completion_time: Duration::from_secs(2),
            ..default_contract::<Self>(hosts)
        }
    }

    fn check_params(params: &ServerParams) -> Result<(), OptionsError> {
        validate::check(params)
    }

    fn check_roles(params: &ServerParams, _: &dyn Fn(&str) -> u64) -> Result<(), String> {
        if ServerHost::programs(params).is_empty() {
            return Err("the hosts need a program: set `params.command`".to_owned());
        }
        Ok(())
    }

    fn programs(params: &ServerParams) -> Vec<String> {
        let commands = [&params.command, &params.client.program];
        commands.into_iter().filter_map(|command| command.first().cloned()).collect()
    }

    fn status(&self) -> Status {
        match self.leadership {
            Some(leadership) => {
                Status { name: "leader".into(), epoch: leadership.term, kind: RoleKind::Leader }
            }
            None if self.is_ready => Status { name: "ready".into(), ..Status::default() },
            None => Status { name: "starting".into(), epoch: None, kind: RoleKind::Candidate },
        }
    }

    fn generated_fields(params: &ServerParams) -> Declaration {
        Declaration::new()
            .workloads(json!([{ params.workload.name(): {} }]))
            .checks(["promised"])
            // A real server needs seconds to start and to elect a leader.
            .warm_up(Nanos::from_secs(3))
    }
}

fn milestones() -> Vec<Milestone<ServerHost>> {
    let ready = Milestone::<ServerHost>::everywhere(
        "ready",
        "all running servers are ready",
        |_, _, host| host.is_ready,
    );
    let elected = Milestone::<ServerHost>::anywhere(
        "leader-elected",
        "a server logs that it leads",
        |_, _, host| host.leadership.is_some(),
    );
    let logged = MILESTONES.map(|(name, about)| Milestone::reported(name, about));
    // Many servers have no leader, so only `ready` marks convergence.
    [ready, elected].into_iter().chain(logged).collect()
}

fn selectors() -> Vec<NamedSelector<ServerHost>> {
    let followers = |world: &View<'_, ServerHost>| {
        let others = world.nodes().filter(|(_, node)| node.leadership.is_none());
        others.map(|(host, _)| host).collect()
    };
    vec![
        NamedSelector::new("leader", "hosts whose log says that they lead, latest first", leaders),
        NamedSelector::new("follower", "the other running hosts", followers),
    ]
}

fn tolerance(params: &ServerParams, hosts: usize) -> Tolerance {
    let tolerates = |fault| params.tolerates.contains(&fault);
    Tolerance {
        crashes: hosts,
        clocks: if tolerates(ExtraFault::Clocks) {
            ClockTolerance::ANY
        } else {
            ClockTolerance::HEALTHY
        },
        amnesia: tolerates(ExtraFault::BlankDisks),
        damaged_copies: if tolerates(ExtraFault::BitRot) { hosts.saturating_sub(1) / 2 } else { 0 },
        ..Tolerance::default()
    }
}

fn guarantees(params: &ServerParams) -> Vec<&'static str> {
    let mut checks = service::guarantees(params.workload, &params.consistency_models);
    // It explains best why the other checks have nothing to judge.
    checks.insert(0, EACH_TYPE_TESTED);
    checks
}

fn leaders(world: &View<'_, ServerHost>) -> Vec<NodeId> {
    let mut leaders =
        Vec::from_iter(world.nodes().filter_map(|(host, node)| Some((node.leadership?, host))));
    leaders.sort_by_key(|(leadership, host)| (Reverse(*leadership), *host));
    leaders.into_iter().map(|(_, host)| host).collect()
}
