//! Primary-backup replication without quorums.
//!
//! The primary orders client requests and forwards them to the backups. It replies once all backups
//! that seem alive have acknowledged. A backup serves a read after the primary confirms that the
//! backup's state is fully replicated. If the primary times out, the first surviving host takes
//! over. All state is in memory, so a restarted host needs a snapshot.
//!
//! This design survives one crash at a time with two hosts, where a quorum needs three. But a
//! partition causes a split brain: both the old and the new primary accept writes. When the
//! partition heals, the later epoch wins, and the old primary's new writes are lost. Viewstamped
//! Replication and Raft use quorums to prevent this.
//!
//! `node.rs` has the state and the epoch rules. `primary.rs` and `backup.rs` have the two roles.

mod backup;
mod message;
mod node;
mod primary;
mod store;

use std::cmp::Reverse;

use seedbed_common::generate::{Declaration, RandomKind, json};
use seedbed_common::parts::heartbeat::check_interval;
use seedbed_common::units::Nanos;
use seedbed_common::{
    BeyondTolerance, CLIENTS_FINISHED, Circumstance, ClockTolerance, Contract, Exemption,
    NamedSelector, OptionsError, Picture, Properties, PropertySet, Protocol, ProtocolInfo,
    RoleKind, Status, Tolerance, Waiver, default_contract, options,
};
use seedbed_services::kv::{generated_crowd, generated_load, with_all_operations};
use seedbed_sim::{Milestone, NodeId, Rng, View};

pub use node::PrimaryBackup;

options! {
    /// The options of the protocol.
    pub struct PrimaryBackupParams {
        /// The interval between heartbeats.
        #[range("1ns..1000h", usual = "1ms..10s")]
        pub heartbeat: Nanos = Nanos::from_millis(50),
        /// How long a host may be silent before it is presumed dead.
        #[range("1ns..1000h", usual = "50ms..10min")]
        pub timeout: Nanos = Nanos::from_millis(250),
        /// Whether to cache the reply to each client's latest operation, which makes retries safe.
        /// Without sessions, only versioned puts are safe to retry.
        pub sessions: bool = true,
    }
}

/// If `timeout` spans this many heartbeats, the usual latencies cause no suspicion.
const HEARTBEATS_WITH_MARGIN: u64 = 4;

/// The faults that can keep a heartbeat from arriving in time.
const CAUSES_OF_SUSPICION: [RandomKind; 14] = [
    RandomKind::Pause,
    RandomKind::Crash,
    RandomKind::Slow,
    RandomKind::Partition,
    RandomKind::PartialPartition,
    RandomKind::Clog,
    RandomKind::SwizzleClog,
    RandomKind::Loss,
    RandomKind::Reorder,
    RandomKind::Delay,
    RandomKind::Bandwidth,
    RandomKind::ReadErrors,
    RandomKind::WriteErrors,
    RandomKind::FailedSync,
];

/// All of them but the first.
const SUSPICIONS_WITHOUT_PAUSE: &[RandomKind] = CAUSES_OF_SUSPICION.split_at(1).1;

impl Protocol for PrimaryBackup {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: PrimaryBackupParams::schema,
        ..ProtocolInfo::new(
            "primary-backup",
            "baseline: primary-backup replication without quorums",
        )
    };

    fn properties(_: &Self::Params) -> Properties<Self> {
        Properties { milestones: milestones(), selectors: selectors(), ..Properties::default() }
    }

    fn contract(params: &PrimaryBackupParams, hosts: usize) -> Contract {
        Contract {
            tolerance: Tolerance {
                clocks: ClockTolerance::TIMEOUTS_ONLY,
                ..Tolerance::of_memory(hosts)
            },
            // A partition can leave two primaries, and a crash can lose acknowledged writes.
            guarantees: Vec::new(),
            waivers: waivers(),
            beyond_tolerance: BeyondTolerance::always(PropertySet::NONE),
            completion_time: params.timeout.duration() * 10,
            serves_reads_on_every_host: true,
            ..default_contract::<Self>(hosts)
        }
    }

    fn check_params(params: &PrimaryBackupParams) -> Result<(), OptionsError> {
        check_interval("heartbeat", params.heartbeat, "`timeout`", params.timeout)
    }

    fn exemptions() -> Vec<Exemption> {
        vec![Exemption::not_offered(&["configure"], "the store has no shards")]
    }

    fn status(&self) -> Status {
        let (name, kind) = if self.is_primary() {
            ("primary", RoleKind::Leader)
        } else if self.store.is_some() {
            ("backup", RoleKind::Follower)
        } else {
            ("recovering", RoleKind::Candidate)
        };
        Status { name: name.into(), epoch: Some(self.epoch.number), kind }
    }

    fn view(&self, picture: &mut Picture) {
        if let Some(store) = &self.store {
            store.keys.draw(picture);
        }
    }

    /// All hosts but one.
    fn liveness_core(
        _: &PrimaryBackupParams,
        hosts: &[(NodeId, &str)],
        rng: &mut Rng,
    ) -> Option<Vec<NodeId>> {
        let mut core: Vec<NodeId> = hosts.iter().map(|(host, _)| *host).collect();
        if core.len() > 1 {
            core.remove(rng.below(core.len() as u64) as usize);
        }
        Some(core)
    }

    /// These scenarios omit the faults for which the contract waives progress.
    fn generated_fields(params: &PrimaryBackupParams) -> Declaration {
        let all_healed = with_all_operations(Declaration::new())
            .checks(["backups-agree"])
            .without_faults([RandomKind::Crash], "a crash can lose the only state");
        // Only a primary that never returns shows whether a backup takes over.
        let one_paused = Declaration::new()
            .workloads([generated_load(&["get", "append"])])
            .checks(json!([]))
            .without_faults(SUSPICIONS_WITHOUT_PAUSE, "two primaries can block the core")
            .core_only();
        let usual = Declaration::one_of([all_healed, one_paused]);
        let has_margin = params.timeout.0 >= HEARTBEATS_WITH_MARGIN * params.heartbeat.0;
        if !params.sessions || !has_margin {
            return usual;
        }
        // While no host is suspected, the store is linearizable.
        let calm = Declaration::new()
            .workloads([generated_load(&["get", "append", "delete", "compare_and_set"])])
            .network(json!({ "loss": "0%", "reorder": "0%", "priorities": null }))
            .checks(["linearizable", "backups-agree"])
            .without_faults(CAUSES_OF_SUSPICION, "a wrong suspicion loses writes");
        Declaration::one_of([usual.clone(), usual, calm]).crowds([generated_crowd()])
    }
}

fn waivers() -> Vec<Waiver> {
    let lost_state = "if the only host with the state crashes, the others wait for ever";
    let split = "a primary outside of the core can keep the core from taking over";
    vec![
        Waiver::new(CLIENTS_FINISHED, lost_state).when(Circumstance::Faults(&[RandomKind::Crash])),
        Waiver::new(CLIENTS_FINISHED, split)
            .when(Circumstance::CoreOnly)
            .when(Circumstance::Faults(SUSPICIONS_WITHOUT_PAUSE)),
    ]
}

fn milestones() -> Vec<Milestone<PrimaryBackup>> {
    let taken_over = Milestone::anywhere(
        "backup-took-over",
        "a backup has become the primary",
        |_, _, node: &PrimaryBackup| node.epoch.number > 0 && node.is_primary(),
    );
    let split_brain = Milestone::anywhere(
        "two-primaries",
        "two hosts both act as the primary",
        |world, host, node: &PrimaryBackup| {
            let mut others = world.nodes().filter(|(other, _)| *other != host);
            node.is_primary() && others.any(|(_, other)| other.is_primary())
        },
    );
    let replicated = Milestone::anywhere(
        "backups-agree",
        "all running hosts have the primary's epoch and store",
        |world, _, primary: &PrimaryBackup| {
            let Some(store) = primary.store.as_ref().filter(|_| primary.is_primary()) else {
                return false;
            };
            world.nodes().all(|(_, node)| {
                let has_store = node
                    .store
                    .as_ref()
                    .is_some_and(|own| own.applied == store.applied && own.keys == store.keys);
                node.epoch == primary.epoch && has_store
            })
        },
    );
    vec![taken_over, split_brain, replicated]
}

fn selectors() -> Vec<NamedSelector<PrimaryBackup>> {
    let primaries = |world: &View<'_, PrimaryBackup>| {
        let mut primaries: Vec<_> = world.nodes().filter(|(_, node)| node.is_primary()).collect();
        primaries.sort_by_key(|(_, node)| Reverse(node.epoch));
        primaries.into_iter().map(|(host, _)| host).collect()
    };
    vec![NamedSelector::new("leader", "the primary with the latest epoch", primaries)]
}
