//! Cassandra (Lakshman and Malik 2009; the project's documents for version 4).
//!
//! Cassandra has Dynamo's [ring](crate::dynamo::replica), but no siblings. A row consists of
//! columns, and each column keeps the value with the latest timestamp. The key `user/name` is the
//! column `name` of the row `user`. An `append` adds a list element as a column of its own, so it
//! needs no read.
//!
//! # The algorithm
//!
//! Any host can be the *coordinator* of a request. The request's *consistency level* says how many
//! replicas must answer: `one`, `quorum`, `local-quorum` or `all`.
//!
//! - **Write.** The coordinator stamps the columns with its wall clock, and sends them to all home
//!   hosts. It keeps a *hint* for each one that does not answer. Hints do not count as replicas.
//! - **Read.** One replica sends the row, and the others send digests. If they differ, the
//!   coordinator reads all of their rows. It writes the merged row back before it replies.
//! - **Delete.** A delete writes a *tombstone*. A compaction purges it after the grace period. A
//!   replica that has missed the delete until then brings the value back.
//!
//! `quorum` reads return the latest *timestamp*, which need not be the latest write.
//!
//! # Conditional writes
//!
//! `compare_and_set`, and a `get` at the level `serial`, run Paxos on the row:
//!
//! | round trip | message | purpose |
//! |---|---|---|
//! | 1 | `prepare` | Reserve the row. Finish any earlier proposal first, and restart. |
//! | 2 | `replica-read` | Read the row from a quorum, and test the condition. |
//! | 3 | `propose` | Get the update accepted. It is empty for a read or a failed condition. |
//! | 4 | `commit` | Write the update to a quorum. |
//!
//! These operations are linearizable, unless plain writes touch the same row or the ring changes.
//! The state of Paxos does not move to new home hosts.
//!
//! # Where to read
//!
//! `node.rs` chooses the replicas of a request. `write.rs` and `read.rs` coordinate plain
//! operations, and `row.rs` decides which value wins. `proposer.rs` and `acceptor.rs` run Paxos.
//!
//! # Differences from Cassandra
//!
//! - A replica syncs each write by default. `sync_period` gives Cassandra's periodic commit log.
//! - Repair runs by itself. In Cassandra an operator starts it.
//! - A replica merges a write into its row at once, and keeps all rows in memory.
//!
//! # Left out
//!
//! Counters, batches, range queries, expiring columns and client timestamps.

mod acceptor;
mod bugs;
mod invariants;
mod message;
mod node;
mod params;
mod proposer;
mod read;
mod row;
mod write;

use seedbed_common::generate::{Declaration, Json, RandomKind, between, json, one_of};
use seedbed_common::units::Nanos;
use seedbed_common::{
    Circumstance, ClockTolerance, Contract, Exemption, Guarantee, OptionsError, Picture,
    Properties, Protocol, ProtocolInfo, Tile, Tolerance, Waiver, default_contract, words,
};
use seedbed_services::final_read_time;
use seedbed_services::kv::Consistency;
use seedbed_services::kv::{generated_crowd, generated_load};
use seedbed_sim::{Invariant, Milestone};

pub use bugs::Bug;
pub use message::CassandraMessage;
pub use node::Cassandra;
pub use params::CassandraParams;
pub use row::Columns;

use crate::dynamo::replica;

/// The faults that lose unsynced writes. After a failed sync, a host reboots its machine.
const POWER_LOSSES: [RandomKind; 2] = [RandomKind::Crash, RandomKind::FailedSync];

impl Protocol for Cassandra {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: CassandraParams::schema,
        bugs: bugs::BUGS,
        roles: replica::ROLES,
        ..ProtocolInfo::new(
            "cassandra",
            "Cassandra: timestamps, tunable consistency and Paxos on a ring",
        )
    };

    fn properties(params: &CassandraParams) -> Properties<Self> {
        Properties {
            invariants: invariants(params),
            milestones: milestones(),
            measures: replica::measures(),
            ..Properties::default()
        }
    }

    fn contract(params: &CassandraParams, hosts: usize) -> Contract {
        let reason = "a step of a clock can end the grace period of a tombstone";
        let steps = Circumstance::Faults(&[RandomKind::ClockStep]);
        let mut waivers = vec![Waiver::new("acked-rows-kept", reason).when(steps)];
        if params.sync_period.is_some() {
            let reason = "with `sync_period`, a crash loses acknowledged writes";
            let crashes = Circumstance::Faults(&POWER_LOSSES);
            waivers.push(Waiver::new("eventual-convergence", reason).when(crashes));
        }
        Contract {
            // Wrong clocks reorder writes, but the replicas still converge.
            tolerance: Tolerance {
                crashes: hosts,
                clocks: ClockTolerance::ANY,
                ..Tolerance::default()
            },
            guarantees: Guarantee::all(params.ring.guarantees()),
            waivers,
            convergence_time: params.ring.convergence_bound(hosts),
            completion_time: params.timeout.duration() * 10 + final_read_time(hosts),
            ..default_contract::<Self>(hosts)
        }
    }

    fn check_params(params: &CassandraParams) -> Result<(), OptionsError> {
        if params.write == Consistency::Serial {
            let message = "only conditional writes are `serial`: use `quorum`";
            return Err(OptionsError::new("write", message));
        }
        Ok(())
    }

    fn exemptions() -> Vec<Exemption> {
        vec![
            Exemption::not_offered(&["get-versioned", "put-versioned"], "a column has no version"),
            Exemption::not_offered(&["transfer", "scan"], "each row has its own replicas"),
            Exemption::not_offered(&["configure"], "the ring assigns the rows"),
        ]
    }

    fn generated_fields(params: &CassandraParams) -> Declaration {
        let with = |workloads: Json, checks: &[&str]| {
            let mut fields = params.ring.generated_fields().workloads(workloads).checks(checks);
            fields = fields.params(json!({ "ring": { "per_zone": one_of([false, false, true]) } }));
            if params.ring.per_zone {
                let zones = json!({ "east": "n1..n3", "west": "n4..n5" });
                fields = fields.nodes(5).zones(zones).spare(0);
            }
            // With a periodic commit log and a crash, the contract would leave no history check.
            if params.sync_period.is_some() {
                fields = fields.without_faults(POWER_LOSSES, "a crash loses writes");
            }
            fields
        };
        let converges = |load: Json| with(json!([load]), &["promised", "nothing-to-repair"]);
        let mut alternatives = vec![
            converges(generated_load(&["get", "delete", "put_empty"])),
            params.ring.generated_leave(converges(load_with_all_operations())),
        ];

        // A periodic commit log loses acknowledged writes, and an expired tombstone revives a row.
        let keeps_rows = params.sync_period.is_none() && params.grace >= Nanos::from_secs(3_600);
        if keeps_rows {
            let columns = json!({ "by": "columns", "removals": between("5%", "30%") });
            let cart = json!([{ "cart": one_of([columns, json!({ "by": "append" })]) }]);
            let fields = with(cart, &["nothing-lost", "reads-sound"]);
            alternatives.push(params.ring.generated_leave(fields));
        }
        // Lightweight transactions need all hosts to agree on the replicas of a key.
        if params.sync_period.is_none() && !params.ring.random_tokens {
            let mix = json!({ "get": 1, "compare_and_set": between(1, 3) });
            let serial = json!([{ "kv": {
                "clients": between(2, 5),
                "keys": between(1, 2),
                "read_level": "serial",
                "final_gets": 2,
                "mix": mix,
            }}]);
            let fields = with(serial, &["linearizable"]).spare(0);
            alternatives.extend([fields.clone(), fields]);
        }
        Declaration::one_of(alternatives).crowds([generated_crowd()])
    }

    fn view(&self, picture: &mut Picture) {
        self.storage.draw(picture, |row| {
            Tile::new(words::list(row.keys().map(|key| row.value(key)))).note(row)
        });
    }
}

fn invariants(params: &CassandraParams) -> Vec<Box<dyn Invariant<Cassandra>>> {
    let mut all = vec![replica::distinct_homes(), invariants::reply_quorum()];

    // A periodic commit log loses acknowledged writes by design. A short grace period purges
    // acknowledged tombstones during the run.
    let syncs_each_write = params.sync_period.is_none();
    let keeps_tombstones = params.grace >= CassandraParams::default().grace;
    if syncs_each_write && keeps_tombstones {
        all.push(replica::acked_rows_kept());
    }
    all
}

fn milestones() -> Vec<Milestone<Cassandra>> {
    let mut all = replica::milestones();
    let about = "a host has finished another's proposal";
    all.push(Milestone::reported("proposal-finished", about));
    all
}

/// A workload with each plain operation, at any consistency level.
fn load_with_all_operations() -> Json {
    let mut load = generated_load(&["get", "delete", "append", "siblings", "put_many"]);
    // Each of these keys is a row, and `put_many` must often stay within one row.
    load["kv"]["popular"] = json!("hot");
    let levels = ["one", "quorum", "local-quorum", "all"];
    for level in ["read_level", "write_level"] {
        load["kv"][level] = one_of([Json::Null, one_of(levels)]);
    }
    load
}
