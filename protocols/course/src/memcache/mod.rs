//! Memcache in front of a database (Nishtala et al., "Scaling Memcache at Facebook", NSDI 2013).
//!
//! The cache is *look-aside*: `web` hosts talk to both the `memcached` hosts and the `database`.
//!
//! - **Read.** Get the key from its cache server. On a miss, query the database and set the key.
//! - **Write.** Change the database, then delete the key. Deletes are idempotent, but sets are not.
//!
//! | problem | remedy | section |
//! |---|---|---|
//! | A slow reader sets an old value. | A miss returns a *lease*, which a delete voids. | 3.2.1 |
//! | All readers of a hot key miss at once. | A key gets one lease in 10 s. | 3.2.1 |
//! | A cache server is down. | Readers use a `gutter` server, whose entries expire. | 3.3 |
//! | A delete is lost. | The database repeats deletes from its log (`mcsqueal`). | 4.1 |
//! | A new cluster is empty. | It copies from a warm one, except just after a delete. | 4.3 |
//! | A region's database lags. | A *remote marker* sends misses to the master. | 5 |
//!
//! Each zone is a cluster with its own web and cache hosts. The first database is the master. A
//! zone with another database is a replica region; all other zones belong to the master's region.
//!
//! The system promises only that caches converge once writes stop. The measures `stale_reads` and
//! `staleness_ns` show how far reads lag until then. A cold cluster does not promise even that:
//! a delete that is later than the hold-off can leave a stale copy.
//!
//! # Reading the code
//!
//! `message.rs` lists the messages. `web/read.rs` and `web/write.rs` follow one operation from its
//! start to its end. `cache.rs` and `database.rs` are the two kinds of server.
//!
//! # Differences from the paper
//!
//! - A marker is stored on its key's cache server, and names its write. The paper keeps markers in
//!   a regional pool, where one write can remove the marker of another.
//! - A stale value stays until it is replaced or evicted. A refused set becomes a stale value.
//! - Operations other than `get` go to the master. A `read-all` at a cache server shows that
//!   server's entries in place of the database's, so that the final reads test the caches.
//!
//! # Left out
//!
//! Pools, multi-key gets with their window against incast, and failover of the database. The
//! marker of a writer that crashes never expires.

mod bugs;
mod cache;
mod cluster;
mod database;
mod invariants;
mod measures;
mod message;
mod node;
mod web;

use std::time::Duration;

use seedbed_common::generate::{Declaration, Json, between, json, one_of};
use seedbed_common::units::Nanos;
use seedbed_common::{
    AnyProtocol, ClockTolerance, Contract, Exemption, Guarantee, OPERATIONS_RESUME, Picture,
    Properties, Protocol, ProtocolInfo, ScenarioDefaults, Tolerance, default_contract, entry,
    options,
};
use seedbed_services::kv::{generated_crowd, generated_load};
use seedbed_sim::Milestone;
use serde::{Deserialize, Serialize};

pub use bugs::{BUGS, Bug};
use cluster::{DATABASE, GUTTER, MEMCACHED, WEB};
pub use node::Memcache;

/// The protocols of this module, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Memcache>()]
}

options! {
    /// The options of memcache and its database.
    pub struct MemcacheParams {
        /// Whether a set needs a lease. Without leases, every miss queries the database.
        pub leases: bool = true,
        /// A cache server grants at most one lease for a key in this time.
        #[range("0s..1000h", usual = "0s..1min")]
        pub lease_interval: Nanos = Nanos::from_secs(10),
        /// Whether a reader that gets no lease takes the deleted value. Otherwise it waits.
        pub stale_values: bool = true,
        /// The number of keys on a cache server. It evicts the least recently used one.
        #[range("1..1000000000", usual = "1..1000000")]
        pub capacity: u32 = 1_000_000,
        /// Where a reader turns if a cache server is silent: `gutter`, `rehash` or `database`.
        pub failover: Failover = Failover::Gutter,
        /// How long an entry lives on a server that stands in for another. It gets no deletes.
        #[range("1ms..1000h", usual = "100ms..1min")]
        pub gutter_ttl: Nanos = Nanos::from_secs(10),
        /// Whether writers in a replica region set remote markers.
        pub remote_markers: bool = true,
        /// Whether this host's cluster copies missing keys from the master's cluster. Set it for a
        /// zone, in `hosts`.
        pub cold: bool = false,
        /// How long after a delete a cold cluster refuses copies of the key.
        #[range("0s..1000h", usual = "0s..10s")]
        pub hold_off: Nanos = Nanos::from_secs(2),
        /// How long a web host waits for a cache server, and between two attempts to get a lease.
        #[range("1ms..1000h", usual = "5ms..1s")]
        pub timeout: Nanos = Nanos::from_millis(20),
        /// How often a database sends new and unacknowledged changes to replicas and caches.
        #[range("1ms..1000h", usual = "10ms..10s")]
        pub batch_interval: Nanos = Nanos::from_millis(50),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// Where a reader turns if a cache server is silent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Failover {
    /// To a gutter server, if its cluster has one.
    Gutter,
    /// To another cache server of its cluster.
    Rehash,
    /// To the database.
    Database,
}

impl Protocol for Memcache {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: MemcacheParams::schema,
        bugs: BUGS,
        roles: &[
            (WEB, "serves clients from the cache and the database"),
            (MEMCACHED, "caches a share of the keys for its zone"),
            (GUTTER, "stands in for silent cache servers of its zone"),
            (DATABASE, "the first is the master, and the others are its replicas"),
        ],
        defaults: |outline| ScenarioDefaults {
            roles: Some(json!({ DATABASE: 1, WEB: 1, MEMCACHED: outline.hosts.saturating_sub(2) })),
            ..ScenarioDefaults::default()
        },
        ..ProtocolInfo::new(
            "memcache",
            "memcache in front of a database: leases, gutter and regions",
        )
    };

    fn properties(params: &MemcacheParams) -> Properties<Self> {
        Properties {
            invariants: invariants::all(params),
            milestones: milestones(),
            measures: measures::all(),
            ..Properties::default()
        }
    }

    fn contract(params: &MemcacheParams, hosts: usize) -> Contract {
        Contract {
            tolerance: Tolerance {
                crashes: hosts,
                clocks: ClockTolerance::ANY,
                ..Tolerance::default()
            },
            // Without leases, a stale set can stay in the cache for ever.
            guarantees: Guarantee::all(if params.leases {
                vec!["eventual-convergence", OPERATIONS_RESUME]
            } else {
                vec![OPERATIONS_RESUME]
            }),
            // A change takes two hops, and each may need several attempts.
            convergence_time: Duration::from_secs(1) + 20 * params.batch_interval.duration(),
            ..default_contract::<Self>(hosts)
        }
    }

    fn check_roles(_: &MemcacheParams, count: &dyn Fn(&str) -> u64) -> Result<(), String> {
        for role in [WEB, MEMCACHED, DATABASE] {
            if count(role) == 0 {
                return Err(format!("no host has the role `{role}`: add one"));
            }
        }
        Ok(())
    }

    fn exemptions() -> Vec<Exemption> {
        vec![Exemption::not_offered(&["configure"], "the database has no shards")]
    }

    fn generated_fields(params: &MemcacheParams) -> Declaration {
        let checks: &[&str] = if params.leases { &["promised"] } else { &[] };
        let one_region = Declaration::new()
            .params(json!({
                // This option is for the hosts of one zone.
                "cold": false,
                // Section 3.3: after a rehash, the first server returns with stale values.
                "failover": one_of(["gutter", "database"]),
                // Section 3.2.1: until the next lease, gets may return a stale value.
                "lease_interval": between("100ms", "1s"),
            }))
            // After a lost message, a get may use the stale values of the gutter.
            .network(json!({ "loss": "0%" }))
            .nodes(json!({
                DATABASE: 1,
                WEB: between(1, 3),
                MEMCACHED: between(1, 2),
                GUTTER: between(0, 2),
            }))
            .zones(json!({}))
            .workloads([one_of([generated_load(&["get", "delete"]), load_with(&CACHED_READS)])])
            .crowds([generated_crowd()])
            .checks(checks);
        let two_regions = one_region
            .clone()
            .nodes(json!({
                DATABASE: ["n1", "n5"],
                WEB: ["n2", "n6"],
                MEMCACHED: ["n3", "n7"],
                GUTTER: ["n4", "n8"],
            }))
            .zones(json!({ "master": "n1..n4", "replica": "n5..n8" }));
        // Section 4.3: a cold cluster does not promise to converge.
        let cold_cluster = one_region
            .clone()
            .nodes(json!({ DATABASE: ["n1"], WEB: ["n2", "n4"], MEMCACHED: ["n3", "n5"] }))
            .zones(json!({ "warm": "n1..n3", "cold": "n4..n5" }))
            .hosts(json!([{ "select": "cold", "params": { "cold": true } }]))
            .checks(json!([]));
        let rehashing =
            one_region.clone().params(json!({ "failover": "rehash" })).checks(json!([]));
        let warm = Declaration::one_of([one_region, two_regions]);

        // Without `get`, all operations run at the master, which is a single copy. A crowd would
        // bring its own gets.
        let uncached = warm.clone().workloads([load_with(&[])]).crowds(json!([]));
        let uncached = uncached.checks(["linearizable"]);
        let bank = json!([{ "bank": { "accounts": between(2, 10) } }]);
        let bank = warm.clone().workloads(bank).checks(["bank"]);
        let mut alternatives = vec![warm; 7];
        alternatives.extend([cold_cluster.clone(), cold_cluster, rehashing, uncached, bank]);
        Declaration::one_of(alternatives)
    }

    fn view(&self, picture: &mut Picture) {
        self.database.draw(picture);
        self.cache.draw(picture);
    }
}

fn milestones() -> Vec<Milestone<Memcache>> {
    vec![
        Milestone::reported("set-refused", "a cache server has refused a void lease"),
        Milestone::reported("lease-withheld", "a reader has missed without getting a lease"),
        Milestone::reported("failed-over", "a reader has given up on a cache server"),
        Milestone::reported("marker-followed", "a marker has sent a query to the master"),
        Milestone::reported("held-off", "a cold cluster has refused a copy"),
    ]
}

/// The operations of the workload `kv` that send a `get` to the cache.
const CACHED_READS: [&str; 2] = ["get", "compare_and_set"];

/// A workload with these operations, and all that only the master executes.
fn load_with(operations: &[&str]) -> Json {
    let at_master = ["append", "delete", "versioned", "scan", "put_empty", "put_many", "siblings"];
    let mut load = generated_load(&[operations, &at_master].concat());
    load["kv"]["write_level"] = one_of([None, None, Some("quorum")]);
    if operations.is_empty() {
        load["kv"]["final_gets"] = json!(0);
    }
    load
}
