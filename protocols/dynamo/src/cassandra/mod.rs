//! Cassandra (Lakshman and Malik 2009; the project's documents for version 4).
//!
//! Cassandra has Dynamo's [ring](crate::replica), but no siblings. A row consists of columns, and
//! each column keeps the value with the latest timestamp. The key `user/name` is the column `name`
//! of the row `user`. An `append` adds a list element as a column of its own, so it needs no read.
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
//! # Differences from Cassandra
//!
//! - A replica syncs each write by default. `sync_period` gives Cassandra's periodic commit log.
//! - Repair runs by itself. In Cassandra an operator starts it.
//! - A replica merges a write into its row at once, and keeps all rows in memory.
//!
//! # Left out
//!
//! Counters, batches, range queries, expiring columns and client timestamps.

mod bugs;
mod coordinator;
mod paxos;
mod row;

use std::time::Duration;

use seedbed_common::services::FINAL_READ_TIME;
use seedbed_common::services::kv::{Consistency, Keys, KvOp, KvRet, Text};
use seedbed_common::units::Nanos;
use seedbed_common::{Measure, OptionsError, Protocol, Schema, Tolerance, options, planted};
use seedbed_sim::{Invariant, Milestone, VecMap};

pub use bugs::Bug;
pub use coordinator::{Cassandra, CassandraMessage};
pub use row::Columns;

use crate::replica::{self, RingMessage, RingParams, RingStore, Storage};

options! {
    /// The options of Cassandra.
    pub struct CassandraParams {
        /// The ring and its background work.
        #[nested(RingParams::schema)]
        pub ring: RingParams = RingParams::default(),
        /// The level of a read that names none: `one`, `quorum`, `local-quorum`, `all` or `serial`.
        pub read: Consistency = Consistency::Quorum,
        /// The level of a write that names none. It must not be `serial`.
        pub write: Consistency = Consistency::Quorum,
        /// Whether a read asks all replicas for the row at once, and takes the first replies.
        pub speculate: bool = false,
        /// Whether a read writes the merged row back to the replicas that were behind.
        pub read_repair: bool = true,
        /// How long a tombstone is kept. It must exceed the longest outage plus the time to repair.
        #[range("0s..87600h", usual = "1s..1000h")]
        pub grace: Nanos = Nanos::from_secs(10 * 24 * 3600),
        /// A coordinator keeps no hints for a host that has been down for this long.
        #[range("0s..87600h", usual = "0s..24h")]
        pub hint_window: Nanos = Nanos::from_secs(3 * 3600),
        /// How often a replica syncs its commit log. It then acknowledges writes before the sync.
        #[range("1ms..1000h", usual = "10ms..1min")]
        pub sync_period: Option<Nanos> = None,
        /// The step of timestamps. Writes within one step tie.
        #[range("1ns..1000h", usual = "1us..1s")]
        pub resolution: Nanos = Nanos(1000),
        /// The threshold of the phi accrual failure detector.
        #[range("1..16", usual = "3..16")]
        pub phi: u32 = 8,
        /// How long a coordinator waits for replicas in each step.
        #[range("1ms..1000h", usual = "10ms..10s")]
        pub timeout: Nanos = Nanos::from_millis(80),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

impl RingStore for Cassandra {
    type Row = Columns;

    fn merge(params: &CassandraParams, row: &mut Columns, other: &Columns) {
        row.merge(other, params.bug);
    }

    fn purge(params: &CassandraParams, row: &mut Columns, now_ns: i64) {
        let grace = params.grace.0 as i64;
        planted!(in params.bug, TombstonesPurgedAtOnce => let grace = 0);
        row.purge(now_ns.saturating_sub(grace));
    }

    fn list(rows: VecMap<Text, Columns>) -> KvRet {
        let mut keys = Keys::default();
        for row in rows.values() {
            row.keys().for_each(|key| _ = keys.apply(&KvOp::Put(key.clone(), row.value(key))));
        }
        KvRet::All(keys)
    }

    fn wrap(message: RingMessage<Columns>) -> CassandraMessage {
        CassandraMessage::Ring(message)
    }

    fn unwrap(message: &CassandraMessage) -> Option<&RingMessage<Columns>> {
        if let CassandraMessage::Ring(message) = message { Some(message) } else { None }
    }

    fn storage(&self) -> &Storage<Self> {
        &self.storage
    }
}

impl Protocol for Cassandra {
    const NAME: &'static str = "cassandra";
    const ABOUT: &'static str = "Cassandra: timestamps, tunable consistency and Paxos on a ring";
    const OPTIONS: fn() -> Schema = CassandraParams::schema;

    fn roles() -> &'static [(&'static str, &'static str)] {
        replica::ROLES
    }

    /// A periodic commit log loses writes by design, and so does a purge.
    fn invariants(params: &CassandraParams) -> Vec<Box<dyn Invariant<Self>>> {
        let mut all = vec![replica::distinct_homes()];
        let keeps =
            params.sync_period.is_none() && params.grace >= CassandraParams::default().grace;
        all.extend(keeps.then(replica::acked_rows_kept));
        all
    }

    fn milestones() -> Vec<Milestone<Self>> {
        let mut all = replica::milestones();
        all.push(Milestone::reported(
            "proposal-finished",
            "a host has finished another's proposal",
        ));
        all
    }

    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        replica::measures()
    }

    fn bugs() -> &'static [seedbed_common::BugInfo] {
        bugs::BUGS
    }

    fn check_params(params: &CassandraParams) -> Result<(), OptionsError> {
        let message = "only conditional writes are `serial`: use `quorum`";
        if params.write == Consistency::Serial {
            Err(OptionsError::new("write", message))
        } else {
            Ok(())
        }
    }

    fn guarantees(_: &CassandraParams) -> Vec<&'static str> {
        vec!["eventual-convergence"]
    }

    /// Wrong clocks reorder writes, but the replicas still converge.
    fn tolerance(_: &CassandraParams, hosts: usize) -> Tolerance {
        Tolerance { crashes: hosts, clocks: true, ..Tolerance::default() }
    }

    fn convergence_bound(params: &CassandraParams, hosts: usize) -> Duration {
        params.ring.convergence_bound(hosts)
    }

    fn liveness_bound(params: &CassandraParams, hosts: usize) -> Duration {
        params.timeout.duration() * 10 + FINAL_READ_TIME * hosts as u32
    }
}
