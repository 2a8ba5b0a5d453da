//! A fault-tolerant key/value store on Raft.
//!
//! # The idea
//!
//! Several servers keep the same log (see [`crate::raft`]) and apply its entries in order to equal
//! state machines. Because what an entry does depends on nothing but the entries before it, the
//! copies stay equal, and any of them can go on when others fail.
//!
//! # A write
//!
//! A client sends its request to the server that it takes for the leader; others refuse and name
//! the leader. The leader appends the request to the log. When the entry is committed, every server
//! applies it, and the leader answers with what came of it. If the leader loses its office before
//! that, it does not know what will become of the entry, and says so.
//!
//! # Exactly once
//!
//! A client that is not answered asks again, and then its request may be in the log twice. So each
//! server remembers the number of every client's latest operation, and the answer to it
//! ([`Sessions`]; thesis, section 6.3): an entry that was carried out before is passed over, and
//! its client gets the answer that there was the first time. The sessions are a part of the state,
//! in the log's order and in its snapshots, for the copies must agree on them as well.
//!
//! [`Sessions`]: seedbed_services::kv::Sessions
//!
//! # Reads
//!
//! A server answers a read from its own state, when it is sure to know everything that was
//! committed before the read came: Raft's barrier ([`seedbed_services::LogOp::Barrier`]) sees to
//! that, by a round of heartbeats or by a lease. With `reads: log` reads are entries like writes.
//!
//! # Snapshots
//!
//! When Raft's log has grown by as much as its options say, the server gives it the state machine
//! as bytes, and Raft gives up the entries before. A server that restarts, or was away for too
//! long, begins with such a snapshot.
//!
//! # How this differs from the thesis
//!
//! - Clients do not register: their name and the number of the operation are enough. So the number
//!   of a client's latest operation is kept for ever, a few bytes each, and only answers expire, in
//!   the time of the log.
//! - Answers that are known are given again without another entry.

mod bugs;
mod invariants;
mod machine;
mod node;
mod params;
mod snapshots;

use std::time::Duration;

use seedbed_sim::{Invariant, Milestone, NodeId, Rng, View};

pub use bugs::{BUGS, Bug};
pub use machine::{Machine, Request};
pub use node::{Kv, Message};
pub use params::{Params, Reads};

use crate::raft::Raft;
use node::RAFT;
use seedbed_services::protocol::{self, FileRange, Protocol, Schema, Selector};
use seedbed_services::{Strain, Tolerance};

impl Protocol for Kv {
    const NAME: &'static str = "kv";
    const ABOUT: &'static str = "a key/value store on Raft, with sessions";
    const OPTIONS: fn() -> Schema = Params::schema;

    fn standing(&self) -> Vec<u64> {
        self.raft().standing()
    }

    fn invariants(params: &Params) -> Vec<Box<dyn Invariant<Self>>> {
        invariants::all(params)
    }

    fn milestones() -> Vec<Milestone<Self>> {
        let inner = Raft::milestones().into_iter();
        inner.map(|milestone| milestone.lift(RAFT, Kv::raft)).collect()
    }

    fn selectors() -> Vec<Selector<Self>> {
        let inner = Raft::selectors().into_iter();
        inner.map(|selector| selector.lift(RAFT, Kv::raft)).collect()
    }

    fn bugs() -> &'static [protocol::Bug] {
        BUGS
    }

    fn planted(params: &Params) -> Option<&'static str> {
        params.bug.map(Bug::name).or_else(|| Raft::planted(&params.raft))
    }

    fn tolerance(params: &Params, hosts: usize) -> Tolerance {
        Raft::tolerance(&params.raft, hosts)
    }

    fn checked_ranges(world: &View<'_, Self>, host: NodeId) -> Option<Vec<FileRange>> {
        let ranges = world.project(RAFT, Kv::raft, |raft| Raft::checked_ranges(raft, host))?;
        Some(ranges.into_iter().map(|(file, range)| (format!("{RAFT}/{file}"), range)).collect())
    }

    fn core(params: &Params, hosts: &[(NodeId, &str)], rng: &mut Rng) -> Option<Vec<NodeId>> {
        Raft::core(&params.raft, hosts, rng)
    }

    /// All that the store promises rests on what Raft promises of its log.
    fn promises_beyond(params: &Params, strain: Strain, property: &str) -> bool {
        Raft::promises_beyond(&params.raft, strain, property)
    }

    fn liveness_bound(params: &Params, hosts: usize) -> Duration {
        Raft::liveness_bound(&params.raft, hosts)
    }
}
