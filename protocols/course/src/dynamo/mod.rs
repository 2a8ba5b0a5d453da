//! Dynamo (DeCandia et al., SOSP 2007), with Riak's dotted version vectors.
//!
//! Dynamo accepts writes on both sides of a partition. It keeps concurrent values as *siblings*,
//! and clients merge them. The [ring](crate::dynamo::replica) gives each key N *home hosts*.
//!
//! # The algorithm
//!
//! Any host can be the *coordinator* of a request.
//!
//! | operation | the coordinator sends | and replies after |
//! |---|---|---|
//! | `read` | `replica-read` to N hosts | R replies, with all siblings and their *context* |
//! | `write` | `replica-write` to N hosts | W hosts have synced the value |
//!
//! A write carries the context of an earlier read. It replaces the siblings which that read
//! returned. All others stay, because the writer has not seen them. A write with an old context
//! therefore creates a sibling, and never fails.
//!
//! If a home host does not answer, the next host of the preference list stands in. It keeps the
//! value as a *hint*, and hands it over when the home host is back. Its reply counts, so this
//! quorum is *sloppy*: R + W > N does not guarantee that a read meets the latest write.
//!
//! With `strict`, only home hosts count. If R + W > N and the ring does not change, reads are then
//! never stale. They are still not linearizable: one read can return an unfinished write, and a
//! later read of other hosts can miss it.
//!
//! After a read, the coordinator sends the merged row to the replicas that were behind. This is
//! *read repair*. A write that reached fewer than W hosts is not undone. The client learns
//! that its outcome is unknown, which the history records as `info`.
//!
//! # Plain operations
//!
//! `put`, `delete` and `append` are a read followed by a write, both by the coordinator. `append`
//! merges siblings as a shopping cart would: it takes the union of their words. `get` returns the
//! sibling with the latest timestamp. Dynamo rejects conditional writes.
//!
//! # Where to read
//!
//! | question | file | section |
//! |---|---|---|
//! | Which hosts store a key? | `replica/ring.rs` | 4.2, 4.3 |
//! | When does a write replace a value, and when does it become a sibling? | `siblings.rs` | 4.4 |
//! | When is a read or a write complete? Which host stands in? | `coordinator.rs` | 4.5, 4.6 |
//! | When does a replica acknowledge a write? | `replica/storage.rs` | 4.5 |
//! | How does a hint reach its home host? | `replica/handoff.rs` | 4.6 |
//! | How does a replica catch up without hints or reads? | `replica/repair.rs` | 4.7 |
//! | How do hosts learn who is in the ring, and who is down? | `replica/gossip.rs` | 4.8 |
//!
//! # Differences from the paper
//!
//! - Each value has a *dot*, the unique name of its write, in place of a whole vector clock
//!   (Preguiça et al. 2010).
//! - A host coordinates every request that it receives. In section 4.5, a host outside the first N
//!   of the preference list forwards the request to one of them.
//! - A coordinator counts under a new name after each restart, so it never reuses a dot.
//! - `clock_limit` truncates the context that a client gets, but not the stored one.
//!
//! # Left out
//!
//! The write buffer, admission control, and the removal of tombstones.
//!
//! # Dynamo and Cassandra
//!
//! | | [`Dynamo`] | [`cassandra`] |
//! |---|---|---|
//! | concurrent writes | are kept as siblings | the later timestamp wins, for each column |
//! | quorum sizes | are options of the store | come with each request |
//! | a replica is down | another host stands in, and counts | the coordinator keeps a hint |
//! | failure detection | timeouts of requests | phi accrual on gossip |
//! | conditional writes | none | Paxos for each row |
//!
//! Both build on [`replica`]: the ring, gossip, storage, handoff and repair. Each adds its own kind
//! of row, and the coordinator that executes client requests.

mod bugs;
pub mod cassandra;
mod coordinator;
mod invariants;
mod node;
mod params;
pub mod replica;
mod siblings;

use seedbed_common::generate::{Declaration, json, one_of};
use seedbed_common::{
    AnyProtocol, ClockTolerance, Contract, Exemption, Guarantee, OptionsError, Picture, Properties,
    Protocol, ProtocolInfo, Tile, Tolerance, default_contract, entry, words,
};
use seedbed_services::final_read_time;
use seedbed_services::kv::{generated_crowd, generated_load};
use seedbed_sim::Milestone;

pub use bugs::Bug;
pub use node::Dynamo;
pub use params::{DynamoParams, Reconcile};
pub use siblings::Siblings;

/// The protocols of this module, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Dynamo>(), entry::<cassandra::Cassandra>()]
}

impl Protocol for Dynamo {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: DynamoParams::schema,
        bugs: bugs::BUGS,
        roles: replica::ROLES,
        ..ProtocolInfo::new(
            "dynamo",
            "Dynamo: sloppy quorums, siblings and hinted handoff on a ring",
        )
    };

    fn properties(_: &DynamoParams) -> Properties<Self> {
        Properties {
            invariants: vec![
                invariants::unique_dots(),
                replica::distinct_homes(),
                replica::acked_rows_kept(),
                invariants::reply_quorum(),
            ],
            milestones: milestones(),
            measures: replica::measures(),
            ..Properties::default()
        }
    }

    fn contract(params: &DynamoParams, hosts: usize) -> Contract {
        Contract {
            tolerance: tolerance(params, hosts),
            guarantees: Guarantee::all(guarantees(params)),
            convergence_time: params.ring.convergence_bound(hosts),
            completion_time: params.timeout.duration() * 10 + final_read_time(hosts),
            ..default_contract::<Self>(hosts)
        }
    }

    fn check_params(params: &DynamoParams) -> Result<(), OptionsError> {
        // With N replicas in each zone, a quorum may be larger than N.
        if params.ring.per_zone {
            return Ok(());
        }
        let replicas = params.ring.replicas;
        for (name, quorum) in [("r", params.r), ("w", params.w)] {
            if quorum > replicas {
                let message =
                    format!("`{name}` must be at most `ring.replicas`, which is {replicas}");
                return Err(OptionsError::new(name, message));
            }
        }
        Ok(())
    }

    fn exemptions() -> Vec<Exemption> {
        let conditional = ["compare-and-set", "get-versioned", "put-versioned"];
        vec![
            Exemption::not_offered(&conditional, "the writes of a key have no total order"),
            Exemption::not_offered(
                &["transfer", "put-many", "scan"],
                "each key has its own replicas",
            ),
            Exemption::not_offered(&["configure"], "the ring assigns the keys"),
        ]
    }

    fn generated_fields(params: &DynamoParams) -> Declaration {
        let load_of = |operations: &[&str]| {
            let mut load = generated_load(operations);
            // Even after the heal, one lost message sends a sloppy read to a host without the key.
            if !params.strict {
                load["kv"]["final_gets"] = json!(0);
            }
            load
        };
        let mut fields = params
            .ring
            .generated_fields()
            .workloads([load_of(&["get", "delete", "put_empty"])])
            .checks(["promised", "nothing-to-repair"]);
        // While a host joins, the quorums of the old and the new ring need not overlap.
        if guarantees(params).contains(&"no-stale-reads") {
            fields = fields.spare(0);
        }
        // `no-stale-reads` cannot judge these operations.
        let mut load = load_of(&["get", "delete", "append", "siblings"]);
        for level in ["read_level", "write_level"] {
            load["kv"][level] = one_of([None, None, Some("quorum")]);
        }
        let all_operations = params
            .ring
            .generated_leave(fields.clone())
            .workloads([load])
            .checks(["eventual-convergence", "nothing-to-repair"]);
        let mut alternatives = vec![fields.clone(), fields.clone(), all_operations];

        // Section 4.4: the union of the siblings has every addition to the cart.
        if params.reconcile == Reconcile::Siblings && params.clock_limit.is_none() {
            let by = one_of(["rewrite", "rewrite", "append"]);
            let cart = fields
                .workloads(json!([load_of(&["get"]), { "cart": { "by": by } }]))
                .checks(["eventual-convergence", "nothing-lost", "reads-sound"]);
            alternatives.extend([params.ring.generated_leave(cart.clone()), cart]);
        }
        Declaration::one_of(alternatives).crowds([generated_crowd()])
    }

    fn view(&self, picture: &mut Picture) {
        self.storage.draw(picture, |siblings| {
            let dots = words::list(siblings.versions.keys().map(siblings::describe_dot));
            Tile::new(words::list(siblings.versions.values())).note(dots)
        });
    }
}

fn milestones() -> Vec<Milestone<Dynamo>> {
    let mut all = replica::milestones();
    all.push(Milestone::reported("siblings-read", "a read has found concurrent values"));
    all
}

/// A blank disk is outside the contract, because W of them lose a write.
fn tolerance(params: &DynamoParams, hosts: usize) -> Tolerance {
    let clocks = match params.reconcile {
        Reconcile::Siblings => ClockTolerance::ANY,
        // Wrong clocks reorder writes, but the replicas still converge.
        Reconcile::LastWriteWins => ClockTolerance::TIMEOUTS_ONLY,
    };
    Tolerance { crashes: hosts, clocks, ..Tolerance::default() }
}

fn guarantees(params: &DynamoParams) -> Vec<&'static str> {
    let ring = &params.ring;
    // Section 4.5: with R + W > N, each read quorum meets each write quorum. That needs both
    // to come from the same N hosts. Stand-ins break it, and so do random tokens: the hosts
    // disagree about the ring until their gossip has spread.
    let uses_same_hosts = params.strict && !ring.per_zone && !ring.random_tokens;
    let quorums_overlap = uses_same_hosts && params.r + params.w > ring.replicas;
    let tracks_causality = params.reconcile == Reconcile::Siblings && params.clock_limit.is_none();
    let mut guarantees = ring.guarantees();
    if quorums_overlap && tracks_causality {
        guarantees.insert(0, "no-stale-reads");
    }
    guarantees
}
