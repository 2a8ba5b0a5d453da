//! Describes the commit protocols to the scenario runner.

use std::cmp::Reverse;
use std::time::Duration;

use seedbed_common::generate::Declaration;
use seedbed_common::options::Options;
use seedbed_common::{
    BugInfo, Measure, OPERATIONS_RESUME, Picture, Protocol, RoleKind, Schema, Status, Tile,
    Tolerance,
};
use seedbed_sim::{Invariant, Milestone, NodeId, Rng};

use crate::coordinator::COORDINATOR;
use crate::participant::Stage;
use crate::{CommitProtocol, Site, generated, invariants, measures};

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
    const NAME: &'static str = P::NAME;
    const ABOUT: &'static str = P::ABOUT;
    const MAIN_MEASURES: &'static [&'static str] = &["longest_lock_ns", "latency_p50_ns"];
    const OPTIONS: fn() -> Schema = P::Params::SCHEMA;

    fn roles() -> &'static [(&'static str, &'static str)] {
        &[(COORDINATOR, "decides outcomes"), ("participant", "holds data and locks, and votes")]
    }

    fn invariants(_: &P::Params) -> Vec<Box<dyn Invariant<Self>>> {
        invariants::all()
    }

    fn milestones() -> Vec<Milestone<Self>> {
        let all = MILESTONES.iter().chain(P::MILESTONES);
        all.map(|(name, about)| Milestone::reported(name, about)).collect()
    }

    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        measures::all()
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

    fn bugs() -> &'static [BugInfo] {
        P::BUGS
    }

    fn guarantees(_: &P::Params) -> Vec<&'static str> {
        vec!["serializable", OPERATIONS_RESUME]
    }

    fn tolerance(_: &P::Params, hosts: usize) -> Tolerance {
        P::tolerance(hosts)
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

    fn liveness_bound(params: &P::Params, _: usize) -> Duration {
        P::timeout(params) * TIMEOUTS_UNTIL_LIVE
    }

    fn generated_fields(params: &P::Params) -> Declaration {
        generated::declaration::<P>(params)
    }
}
