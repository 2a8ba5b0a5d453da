//! Dynamo (DeCandia et al., SOSP 2007), with Riak's dotted version vectors.
//!
//! Dynamo accepts writes on both sides of a partition. It keeps concurrent values as *siblings*,
//! and clients merge them. The [ring](crate::replica) gives each key N *home hosts*.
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
//! never stale. They are still not linearizable, because an unfinished write can come and go.
//!
//! After a read, the coordinator sends the merged row to the replicas that were behind. This is
//! *read repair*. A write that reached fewer than W hosts is not undone, and ends as `info`.
//!
//! # Plain operations
//!
//! `put`, `delete` and `append` are a read followed by a write, both by the coordinator. `append`
//! merges siblings as a shopping cart would: it takes the union of their words. `get` returns the
//! sibling with the latest timestamp. Dynamo rejects conditional writes.
//!
//! # Differences from the paper
//!
//! - Each value has a dot of its own, in place of a whole vector clock (Preguiça et al. 2010).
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
pub mod replica;
mod siblings;

use std::time::Duration;

use seedbed_common::services::FINAL_READ_TIME;
use seedbed_common::services::kv::{KvRet, Text};
use seedbed_common::units::Nanos;
use seedbed_common::{
    AnyProtocol, Measure, OptionsError, Protocol, Schema, Tolerance, entry, options,
};
use seedbed_sim::{
    Invariant, InvariantError, Milestone, Observation, VecMap, Watch, ensure, invariant,
};
use serde::{Deserialize, Serialize};

pub use bugs::Bug;
pub use coordinator::Dynamo;
pub use siblings::Siblings;

use replica::{RingMessage, RingParams, RingStore, Storage};

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Dynamo>(), entry::<cassandra::Cassandra>()]
}

options! {
    /// The options of Dynamo.
    pub struct DynamoParams {
        /// The ring and its background work.
        #[nested(RingParams::schema)]
        pub ring: RingParams = RingParams::default(),
        /// R, the number of replies that a read waits for.
        #[range("1..1000", usual = "1..7")]
        pub r: u32 = 2,
        /// W, the number of acknowledgements that a write waits for.
        #[range("1..1000", usual = "1..7")]
        pub w: u32 = 2,
        /// Whether only home hosts count. Otherwise other hosts stand in for them.
        pub strict: bool = false,
        /// How concurrent writes end: as `siblings`, or with `last-write-wins` by wall clock.
        pub reconcile: Reconcile = Reconcile::Siblings,
        /// The most entries in the vector clock that a read returns. The paper uses 10.
        #[range("1..1000000", usual = "1..100")]
        pub clock_limit: Option<u32> = None,
        /// How long a coordinator waits for a replica before it considers that host down.
        #[range("1ms..1000h", usual = "10ms..10s")]
        pub timeout: Nanos = Nanos::from_millis(80),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// How concurrent writes end (section 6).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reconcile {
    /// The store keeps all of them, and clients merge them.
    Siblings,
    /// The store keeps only the latest timestamp, and ignores contexts.
    LastWriteWins,
}

impl RingStore for Dynamo {
    type Row = Siblings;

    fn merge(params: &DynamoParams, row: &mut Siblings, other: &Siblings) {
        row.merge(other, params);
    }

    fn list(rows: VecMap<Text, Siblings>) -> KvRet {
        let rows = rows.into_iter().map(|(key, row)| (key, row.values()));
        KvRet::AllSiblings(
            rows.filter(|(_, values)| values.iter().any(|it| !it.is_empty())).collect(),
        )
    }

    fn wrap(message: RingMessage<Siblings>) -> Self::Message {
        message
    }

    fn unwrap(message: &Self::Message) -> Option<&RingMessage<Siblings>> {
        Some(message)
    }

    fn storage(&self) -> &Storage<Self> {
        &self.storage
    }
}

impl Protocol for Dynamo {
    const NAME: &'static str = "dynamo";
    const ABOUT: &'static str = "Dynamo: sloppy quorums, siblings and hinted handoff on a ring";
    const OPTIONS: fn() -> Schema = DynamoParams::schema;

    fn roles() -> &'static [(&'static str, &'static str)] {
        replica::ROLES
    }

    fn check_params(params: &DynamoParams) -> Result<(), OptionsError> {
        let replicas = params.ring.replicas;
        let excess = [("r", params.r), ("w", params.w)].into_iter().find(|it| it.1 > replicas);
        match excess.filter(|_| !params.ring.per_zone) {
            Some((name, _)) => {
                let message =
                    format!("`{name}` must be at most `ring.replicas`, which is {replicas}");
                Err(OptionsError::new(name, message))
            }
            None => Ok(()),
        }
    }

    fn invariants(_: &DynamoParams) -> Vec<Box<dyn Invariant<Self>>> {
        vec![unique_dots(), replica::distinct_homes(), replica::acked_rows_kept()]
    }

    fn milestones() -> Vec<Milestone<Self>> {
        let mut all = replica::milestones();
        all.push(Milestone::reported("siblings-read", "a read has found concurrent values"));
        all
    }

    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        replica::measures()
    }

    fn bugs() -> &'static [seedbed_common::BugInfo] {
        bugs::BUGS
    }

    fn guarantees(params: &DynamoParams) -> Vec<&'static str> {
        // Hosts with random tokens disagree about the ring until their gossip has spread.
        let RingParams { replicas, per_zone, random_tokens, .. } = params.ring;
        let overlaps = params.r + params.w > replicas && !per_zone && !random_tokens;
        let is_exact = params.reconcile == Reconcile::Siblings && params.clock_limit.is_none();
        let fresh = (params.strict && overlaps && is_exact).then_some("no-stale-reads");
        fresh.into_iter().chain(["eventual-convergence"]).collect()
    }

    /// A blank disk is outside the contract, because W of them lose a write.
    fn tolerance(params: &DynamoParams, hosts: usize) -> Tolerance {
        let clocks = params.reconcile == Reconcile::Siblings;
        Tolerance { crashes: hosts, clocks, ..Tolerance::default() }
    }

    fn convergence_bound(params: &DynamoParams, hosts: usize) -> Duration {
        params.ring.convergence_bound(hosts)
    }

    fn liveness_bound(params: &DynamoParams, hosts: usize) -> Duration {
        params.timeout.duration() * 10 + FINAL_READ_TIME * hosts as u32
    }
}

fn unique_dots() -> Box<dyn Invariant<Dynamo>> {
    let mut known = std::collections::BTreeMap::new();
    let about = "each dot names at most one write of a key";
    invariant::<Dynamo>("unique-dots", about, Watch::SENT, move |seen, _| {
        let Observation::Sent { from, message: RingMessage::ReplicaWrite { key, row, .. }, .. } =
            *seen
        else {
            return Ok(());
        };
        row.versions.iter().try_for_each(|(dot, version)| {
            let first = known.entry((key.clone(), *dot)).or_insert_with(|| version.clone());
            ensure(first == version, || {
                let (old, new) = (&first.value, &version.value);
                let text =
                    format!("{from} gave {new:?} the dot {dot:?} of {key}, which {old:?} has");
                InvariantError::new(text).hosts(&[from])
            })
        })
    })
}
