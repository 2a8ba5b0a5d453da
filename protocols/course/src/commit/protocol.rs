//! Describes the commit protocols to the scenario runner.

use std::cmp::Reverse;

use seedbed_common::generate::Declaration;
use seedbed_common::params::Options;
use seedbed_common::{
    Contract, Guarantee, OPERATIONS_RESUME, Picture, Properties, Protocol, ProtocolInfo, RoleKind,
    Status, Tile, default_contract,
};
use seedbed_sim::{Milestone, NodeId, Rng};

use crate::commit::coordinator::COORDINATOR;
use crate::commit::participant::Stage;
use crate::commit::{CommitProtocol, Site, generated, invariants, measures};

/// The milestones of all commit protocols, and their descriptions.
const MILESTONES: [(&str, &str); 4] = [
    ("committed", "a transaction has committed"),
    ("aborted", "a transaction has aborted"),
    ("outcome-overdue", "a participant has waited a whole timeout for the outcome"),
    ("restarted-in-doubt", "a restarted participant has taken a lock again"),
];

/// The number of timeouts that clients get after the heal.
const TIMEOUTS_UNTIL_LIVE: u32 = 40;

impl<P: CommitProtocol> Protocol for Site<P> {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: P::Params::SCHEMA,
        bugs: P::BUGS,
        roles: &[
            (COORDINATOR, "decides outcomes"),
            ("participant", "holds data and locks, and votes"),
        ],
        main_measures: Some(&["longest_lock_ns", "latency_p50_ns"]),
        ..ProtocolInfo::new(P::NAME, P::ABOUT)
    };

    fn properties(_: &P::Params) -> Properties<Self> {
        Properties {
            invariants: invariants::all(),
            milestones: Self::milestones(),
            measures: measures::all(),
            ..Properties::default()
        }
    }

    fn contract(params: &P::Params, hosts: usize) -> Contract {
        Contract {
            tolerance: P::tolerance(params, hosts),
            guarantees: Guarantee::all(["serializable", OPERATIONS_RESUME]),
            completion_time: P::timeout(params) * TIMEOUTS_UNTIL_LIVE,
            ..default_contract::<Self>(hosts)
        }
    }

    /// A participant shows the stage of its most advanced transaction.
    fn status(&self) -> Status {
        if let Some(status) = self.protocol.coordinator_status() {
            return status;
        }
        let (name, kind) = match self.active.iter().map(|active| active.stage).max() {
            None | Some(Stage::Blocked) => ("idle", RoleKind::Follower),
            Some(Stage::Working) => ("working", RoleKind::Follower),
            Some(Stage::Prepared) => ("prepared", RoleKind::Candidate),
            Some(Stage::PreCommitted) => ("pre-committed", RoleKind::Candidate),
        };
        Status { name: name.into(), epoch: None, kind }
    }

    fn view(&self, picture: &mut Picture) {
        let active = self.active.iter().map(|active| {
            let tile = match active.stage {
                Stage::Blocked => Tile::new("blocked"),
                Stage::Working => Tile::new("working"),
                Stage::Prepared => Tile::new("prepared").pending(),
                Stage::PreCommitted => Tile::new("pre-committed").pending(),
            };
            (active.transaction.id, tile.note(format_args!("key {}", active.transaction.key)))
        });
        // The map is sorted by client, but the picture needs the latest outcomes of all clients.
        let mut finished: Vec<_> = self.outcomes.iter().collect();
        finished.sort_by_key(|(id, _)| Reverse(id.number));
        let finished = finished.into_iter().map(|(id, decision)| (*id, decision.tile()));
        picture.table("transactions at the participants", active.chain(finished));
        self.protocol.draw_coordinator(picture);
    }

    /// All participants, and a majority of the coordinators.
    fn liveness_core(
        _: &P::Params,
        hosts: &[(NodeId, &str)],
        rng: &mut Rng,
    ) -> Option<Vec<NodeId>> {
        if P::COORDINATORS_MAX == 1 {
            return None;
        }
        let coordinators = hosts.iter().filter(|(_, role)| *role == COORDINATOR);
        let mut lost: Vec<NodeId> = coordinators.map(|(host, _)| *host).collect();
        rng.shuffle(&mut lost);
        lost.truncate(lost.len().saturating_sub(1) / 2);
        Some(hosts.iter().map(|(host, _)| *host).filter(|host| !lost.contains(host)).collect())
    }

    fn generated_fields(params: &P::Params) -> Declaration {
        generated::declaration::<P>(params)
    }
}

impl<P: CommitProtocol> Site<P> {
    fn milestones() -> Vec<Milestone<Self>> {
        let all = MILESTONES.iter().chain(P::MILESTONES);
        all.map(|(name, about)| Milestone::reported(name, about)).collect()
    }
}
