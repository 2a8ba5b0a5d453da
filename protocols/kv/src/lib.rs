//! A fault-tolerant key/value store on Raft.
//!
//! # Overview
//!
//! The servers replicate a log (see [`seedbed_raft`]) and apply its entries in order to a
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
//! A read must see every write that was committed before it arrived, and [`ReadPath`] offers three
//! ways to ensure that. The simplest sends the read through the log like a write. By default, a
//! server instead answers from its own state, once Raft's barrier
//! ([`seedbed_services::log::LogOp::Barrier`]) has brought it up to date. The barrier costs a round
//! of heartbeats, which a leader can save while it holds a lease.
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

use seedbed_common::parts::failover;
use seedbed_common::parts::leader;
use seedbed_common::{
    AnyProtocol, Backlog, Contract, Exemption, FileRange, Guarantee, Measure, OPERATIONS_RESUME,
    OptionsError, Picture, Properties, Protocol, ProtocolInfo, STEADY_PROGRESS, Status, entry,
};
use seedbed_services::kv::with_all_operations;
use seedbed_sim::{Milestone, NodeId, Rng, View};

use node::RAFT;
use seedbed_raft::{Raft, generated, log_progress};

pub use bugs::{BUGS, Bug};
pub use machine::{Machine, Request};
pub use message::KvMessage;
pub use node::Kv;
pub use params::{KvParams, ReadPath};

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Kv>()]
}

impl Protocol for Kv {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: KvParams::public_schema,
        presets: || (Raft::INFO.presets)().into_iter().map(|one| one.inside("raft")).collect(),
        bugs: BUGS,
        main_measures: Some(failover::MEASURES),
        ..ProtocolInfo::new("kv", "a key/value store on Raft, with sessions")
    };

    fn properties(_: &KvParams) -> Properties<Self> {
        Properties {
            invariants: invariants::all(),
            milestones: milestones(),
            selectors: leader::selectors(),
            measures: measures(),
            ..Properties::default()
        }
    }

    /// All of the store's guarantees derive from Raft's.
    fn contract(params: &KvParams, hosts: usize) -> Contract {
        let raft = Raft::contract(&params.for_raft(), hosts);
        let mut guarantees = vec![Guarantee::new("linearizable")];
        guarantees.extend(raft.guarantee(OPERATIONS_RESUME));
        guarantees.extend(raft.guarantee(STEADY_PROGRESS));
        let suitable_options = raft.suitable_options.map_err(|error| error.inside("raft"));
        let serves_reads_on_every_host = params.reads != ReadPath::Log;
        Contract { guarantees, suitable_options, serves_reads_on_every_host, ..raft }
    }

    fn check_params(params: &KvParams) -> Result<(), OptionsError> {
        Raft::check_params(&params.for_raft()).map_err(|error| error.inside("raft"))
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

    fn exemptions() -> Vec<Exemption> {
        vec![
            Exemption::unused_part(&["members-changed"], "the store cannot change its members"),
            Exemption::not_offered(&["configure"], "the store has no shards"),
        ]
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
        Raft::liveness_core(&params.for_raft(), hosts, rng)
    }

    fn backlogs(world: &View<'_, Self>) -> Vec<Backlog> {
        world.project(RAFT, Kv::raft, Raft::backlogs)
    }

    fn generated_fields(params: &KvParams) -> Declaration {
        // Replies expire within a run only if the timeout is far below its usual range.
        let timeout = one_of([json!("60s"), json!("0s"), between("50ms", "2s")]);
        // Without `noop`, reads may wait for ever.
        let raft = generated::options(&json!(true));
        let options = json!({ "raft": raft, "session_timeout": timeout });
        let of_raft = generated::mixable_options(&params.for_raft()).into_iter();
        let mixable = of_raft
            .map(|name| format!("raft.{name}"))
            .chain(["reads", "session_timeout"].map(str::to_owned));
        let fields =
            with_all_operations(Declaration::new().params(options).mixable_options(mixable));
        generated::without_hopeless_crowds(fields, &params.raft)
    }
}

fn milestones() -> Vec<Milestone<Kv>> {
    let inner = seedbed_raft::milestones().into_iter();
    inner.map(|milestone| milestone.lift(RAFT, Kv::raft)).collect()
}

fn measures() -> Vec<Box<dyn Measure<Kv>>> {
    let mut measures = failover::measures(|node: &Kv| log_progress(node.raft()));
    measures.extend([leader::leaderless_time(), leader::elections()]);
    measures
}
