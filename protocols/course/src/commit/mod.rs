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
//! then votes no. `site.rs` has the origin's part of this, and `participant.rs` has the locks and
//! the vote. Each protocol has one file, and `tests/commit.rs` shows them at work.
//!
//! # Left out
//!
//! - Logs are never truncated, and participants remember all outcomes.
//! - Every transaction involves all participants, with one key each.
//! - A coordinator never shares its host with a participant. Without the role `coordinator`, the
//!   first host coordinates.

mod acceptor_quorum;
mod bugs;
mod commit_protocol;
mod coordinator;
mod generated;
mod invariants;
mod measures;
mod participant;
pub mod paxos_commit;
mod protocol;
mod site;
pub mod three_phase;
mod transaction;
pub mod two_phase;

use seedbed_common::{AnyProtocol, entry};

pub use bugs::Bug;
pub use commit_protocol::{CommitProtocol, Cost, Meaning};
pub use site::{Site, Timer};
pub use transaction::{CommitMessage, Record, Transaction};

/// The protocols of this module, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![
        entry::<Site<two_phase::TwoPhase>>(),
        entry::<Site<three_phase::ThreePhase>>(),
        entry::<Site<paxos_commit::PaxosCommit>>(),
    ]
}
