//! A fault-tolerant key/value store on Raft.
//!
//! # Overview
//!
//! The servers replicate a log (see [`crate`]) and apply its entries in order to a
//! deterministic state machine. The replicas therefore stay identical, and any server can take over
//! when others fail.
//!
//! # Writes
//!
//! A client sends its request to the presumed leader. Other servers redirect it to the leader.
//! The leader appends the request to the log. Once the entry is committed, every server applies it,
//! and the leader replies with the result. A leader that steps down before the commit replies that
//! the outcome is unknown.
//!
//! # Exactly once
//!
//! A client retries when it gets no reply, so its request may be in the log twice. Each server
//! therefore stores the number and the reply of every client's latest operation ([`Sessions`];
//! thesis, section 6.3). The server skips a duplicate entry and returns the stored reply. Replicas
//! must agree on the sessions, so sessions are part of the state machine and its snapshots.
//!
//! [`Sessions`]: seedbed_services::kv::Sessions
//!
//! # Reads
//!
//! A server answers a read from local state. It must first apply all entries committed before the
//! read arrived. Raft's barrier ([`seedbed_services::log::LogOp::Barrier`]) ensures this
//! with a heartbeat round or a lease. With `reads: log`, reads go through the log like writes.
//!
//! # Snapshots
//!
//! When Raft's log reaches the snapshot threshold, the server passes the encoded state machine to
//! Raft, and Raft compacts the log. A server that restarts or lags far behind loads such a
//! snapshot.
//!
//! # How this differs from the thesis
//!
//! - Clients do not register: the client id and the operation number identify a request. Each
//!   client's latest operation number is therefore kept forever, at a few bytes each. Only replies
//!   expire, based on the timestamps in the log.
//! - A stored reply is resent without appending another entry.

mod bugs;
mod invariants;
mod machine;
mod message;
mod node;
mod params;
mod snapshots;

use seedbed_common::generate::{Declaration, between, json, one_of};
use std::time::Duration;

use seedbed_common::parts::failover;
use seedbed_common::parts::leader;
use seedbed_common::{
    Backlog, Exemption, FaultClass, FileRange, Measure, OPERATIONS_RESUME, OptionsError, Picture,
    Protocol, STABLE_LEADER, STEADY_TRAFFIC, Schema, Selector, Status, Tolerance,
};
use seedbed_services::kv::with_all_operations;
use seedbed_sim::{Invariant, Milestone, NodeId, Rng, View};

use crate::metrics::log_progress;
use crate::{Raft, generated};
use node::RAFT;

pub use bugs::{BUGS, Bug};
pub use machine::{Machine, Request};
pub use message::KvMessage;
pub use node::Kv;
pub use params::{KvParams, ReadPath};

impl Protocol for Kv {
    const NAME: &'static str = "kv";
    const ABOUT: &'static str = "a key/value store on Raft, with sessions";
    const MAIN_MEASURES: &'static [&'static str] = failover::MEASURES;
    const OPTIONS: fn() -> Schema = KvParams::schema;

    fn check_params(params: &KvParams) -> Result<(), OptionsError> {
        Raft::check_params(&params.raft).map_err(|error| error.inside("raft"))
    }

    fn status(&self) -> Status {
        self.raft().status()
    }

    fn view(&self, picture: &mut Picture) {
        self.raft.draw(picture, |tile, entry| {
            match entry.as_command().and_then(Request::from_command) {
                Some(request) => tile.note(request.op),
                None => tile.note(&entry.payload),
            }
        });
        self.machine.keys.draw(picture);
    }

    fn invariants(_: &KvParams) -> Vec<Box<dyn Invariant<Self>>> {
        invariants::all()
    }

    fn milestones() -> Vec<Milestone<Self>> {
        let inner = Raft::milestones().into_iter();
        inner.map(|milestone| milestone.lift(RAFT, Kv::raft)).collect()
    }

    fn selectors() -> Vec<Selector<Self>> {
        leader::selectors()
    }

    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        let mut measures = failover::measures(|node: &Kv| log_progress(node.raft()));
        measures.extend([leader::leaderless_time(), leader::elections()]);
        measures
    }

    fn bugs() -> &'static [seedbed_common::BugInfo] {
        BUGS
    }

    fn guarantees(params: &KvParams) -> Vec<&'static str> {
        let mut all = Raft::guarantees(&params.raft);
        all.retain(|name| [STABLE_LEADER, STEADY_TRAFFIC, OPERATIONS_RESUME].contains(name));
        all.insert(0, "linearizable");
        all
    }

    fn exemptions() -> Vec<Exemption> {
        vec![
            Exemption::unused_part(&["members-changed"], "the store cannot change its members"),
            Exemption::not_offered(&["configure"], "the store has no shards"),
        ]
    }

    fn tolerance(params: &KvParams, hosts: usize) -> Tolerance {
        Raft::tolerance(&params.raft, hosts)
    }

    fn checked_ranges(world: &View<'_, Self>, host: NodeId) -> Option<Vec<FileRange>> {
        let ranges = world.project(RAFT, Kv::raft, |raft| Raft::checked_ranges(raft, host))?;
        Some(ranges.into_iter().map(|(file, range)| (format!("{RAFT}/{file}"), range)).collect())
    }

    fn liveness_core(
        params: &KvParams,
        hosts: &[(NodeId, &str)],
        rng: &mut Rng,
    ) -> Option<Vec<NodeId>> {
        Raft::liveness_core(&params.raft, hosts, rng)
    }

    /// All of the store's guarantees derive from Raft's.
    fn holds_beyond_tolerance(params: &KvParams, fault_class: FaultClass, property: &str) -> bool {
        Raft::holds_beyond_tolerance(&params.raft, fault_class, property)
    }

    fn liveness_bound(params: &KvParams, hosts: usize) -> Duration {
        Raft::liveness_bound(&params.raft, hosts)
    }

    fn backlogs(world: &View<'_, Self>) -> Vec<Backlog> {
        world.project(RAFT, Kv::raft, Raft::backlogs)
    }

    fn check_usual_params(params: &KvParams) -> Result<(), OptionsError> {
        Raft::check_usual_params(&params.raft).map_err(|error| error.inside("raft"))
    }

    fn generated_fields(params: &KvParams) -> Declaration {
        // Replies expire within a run only if the timeout is far below its usual range.
        let timeout = one_of([json!("60s"), json!("0s"), between("50ms", "2s")]);
        // Without `noop`, reads may wait for ever.
        let raft = generated::options(&json!(true));
        let options = json!({ "raft": raft, "session_timeout": timeout });
        let usual = with_all_operations(Declaration::new().params(options));
        let alternatives = generated::heals(usual, &params.raft);
        generated::with_drift(Declaration::one_of(alternatives), &params.raft)
    }
}
