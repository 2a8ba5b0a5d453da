//! Atomic commitment: a transaction takes effect at all participants or at none.
//!
//! Consensus may choose any proposed value. Atomic commitment must abort if even one participant
//! says no. A participant that has said yes must keep its lock until it learns the outcome. The
//! three protocols differ in how it learns the outcome after the coordinator has crashed:
//!
//! | protocol | after the coordinator's crash | under a partition |
//! |---|---|---|
//! | [`two_phase`] | participants wait for its restart | participants wait |
//! | [`three_phase`] | participants decide among themselves | they may decide differently |
//! | [`paxos_commit`] | another coordinator finishes | a majority of the coordinators finishes |
//!
//! # The work before the commit
//!
//! A scenario names the roles: `"nodes": {"coordinator": 1, "participant": 3}`. The host that
//! receives a client's request is the transaction's *origin*. The message `work` visits the
//! participants in order. Each takes the lock of the key and reads its counter. When all locks are
//! held, the origin starts the commit. This is strict two-phase locking, so transactions are
//! serializable.
//!
//! Until it votes, a participant may give up its lock after a timeout, or lose it in a crash. It
//! then votes no. `site.rs` has this shared part, and each protocol has one file.
//!
//! # Left out
//!
//! - Logs are never truncated, and participants remember all outcomes.
//! - Every transaction involves all participants, with one key each.
//! - A coordinator never shares its host with a participant. Without the role `coordinator`, the
//!   first host coordinates.

mod bugs;
mod coordinator;
mod invariants;
mod measures;
pub mod paxos_commit;
mod site;
pub mod three_phase;
mod transaction;
pub mod two_phase;

use std::time::Duration;

use seedbed_common::options::Options;
use seedbed_common::{AnyProtocol, Measure, Protocol, RoleKind, Schema, Status, Tolerance, entry};
use seedbed_sim::{Invariant, Milestone};

pub use bugs::Bug;
use coordinator::COORDINATOR;
use site::Stage;
pub use site::{CommitProtocol, Meaning, Site, Timer};
pub use transaction::{CommitMessage, Record, Transaction};

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![
        entry::<Site<two_phase::TwoPhase>>(),
        entry::<Site<three_phase::ThreePhase>>(),
        entry::<Site<paxos_commit::PaxosCommit>>(),
    ]
}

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

    fn status(&self) -> Status {
        self.protocol.coordinating().unwrap_or_else(|| {
            let (name, kind) = match self.active.iter().map(|it| it.stage).max() {
                None | Some(Stage::Blocked) => ("idle", RoleKind::Follower),
                Some(Stage::Working) => ("working", RoleKind::Follower),
                Some(Stage::Prepared) => ("prepared", RoleKind::Candidate),
                Some(Stage::PreCommitted) => ("pre-committed", RoleKind::Candidate),
            };
            Status { name: name.into(), epoch: None, kind }
        })
    }

    fn bugs() -> &'static [seedbed_common::BugInfo] {
        P::BUGS
    }

    /// Crashes block transactions, but every host keeps its log.
    fn tolerance(_: &P::Params, hosts: usize) -> Tolerance {
        P::tolerance(hosts)
    }

    fn liveness_bound(params: &P::Params, _: usize) -> Duration {
        P::settings(params).0 * TIMEOUTS_UNTIL_LIVE
    }
}
