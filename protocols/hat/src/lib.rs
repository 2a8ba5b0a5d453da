//! Highly available transactions (Bailis et al., VLDB 2014, section 5.1).
//!
//! Each zone of the scenario is a *region* with a full copy of the data. A hash spreads the keys
//! over the hosts of a region. The host that a client contacts is the *coordinator* of its
//! transaction. It talks only to its own region, so no link between regions can block it.
//! Replicas pass writes to the other regions in the background.
//!
//! | `isolation` | mechanism | prevents |
//! |---|---|---|
//! | `read-uncommitted` | All writes of a transaction have one stamp. | interleaved overwrites |
//! | `read-committed` | The coordinator buffers writes until the commit. | dirty reads |
//! | `monotonic-atomic-view` | See below. | a read that misses a sibling of an earlier read |
//!
//! The *siblings* of a write are the other writes of its transaction. In a monotonic atomic view, a
//! write is *pending* until all replicas of all siblings have them on disk. Only then do reads see
//! it. A coordinator that has read it asks for at least its stamp on the sibling keys. Their
//! replicas can answer at once, from their pending writes.
//!
//! - `item_cut` makes a transaction reuse what it has read. A repeated read gets the same value.
//! - A client reads its own writes only if it stays in one region: a *sticky session*. In a
//!   monotonic atomic view, it must also wait until its writes are no longer pending.
//! - `master` is the baseline without availability. Each key has one master region, to which all
//!   its reads and writes go.
//!
//! # Differences from the paper
//!
//! - The coordinator holds the state of a transaction. In the paper the client does.
//! - Replicas pass on whole transactions. A commit thus completes even if its coordinator crashes.
//!
//! # Left out
//!
//! Predicate reads, causal consistency, the paper's baseline with two-phase locking, and truncation
//! of the journal.
//!
//! # HAT and RAMP
//!
//! In both protocols of this package, a transaction never waits for another one.
//!
//! | | data | during a partition | strongest level |
//! |---|---|---|---|
//! | [`Hat`] | one copy in each region | every region goes on | monotonic atomic view |
//! | [`ramp`] | one copy | needs the hosts of its keys | read atomic |
//!
//! Both order the writes of a key by [`Stamp`], and the last one wins. Neither can prevent lost
//! updates or write skew: that needs coordination (Bailis et al., VLDB 2014, section 5.2).

mod bugs;
mod invariants;
pub mod ramp;
mod replica;
mod session;
mod stamp;

use seedbed_common::parts::journal;
use seedbed_common::services::kv::Text;
use seedbed_common::services::transactions::{TransactionRequest, Transactions};
use seedbed_common::units::Nanos;
use seedbed_common::{AnyProtocol, Protocol, Schema, Tolerance, entry, options};
use seedbed_sim::rng::mix;
use seedbed_sim::{Context, DiskResult, Invariant, Message, Milestone, Node, NodeId, OpId, VecMap};
use serde::{Deserialize, Serialize};

pub use bugs::hat::Bug;
use invariants::{StampedStore, writes_kept};
use replica::{HatReplica, WriteId, WriteSet};
use session::Session;
pub use stamp::Stamp;
use stamp::StampClock;

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Hat>(), entry::<ramp::Ramp>()]
}

type HatCtx<'a> = Context<'a, Hat>;

options! {
    /// The options of highly available transactions.
    pub struct HatParams {
        /// `read-uncommitted`, `read-committed` or `monotonic-atomic-view`.
        pub isolation: Isolation = Isolation::MonotonicAtomicView,
        /// Whether a transaction reuses the values that it has read.
        pub item_cut: bool = false,
        /// Whether each key is read and written in its master region instead of the nearest one.
        pub master: bool = false,
        /// How often a host repeats its unanswered messages.
        #[range("1ms..1000h", usual = "10ms..10s")]
        pub retry: Nanos = Nanos::from_millis(200),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// An isolation level. The [chapter](self) describes them.
#[expect(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Isolation {
    ReadUncommitted,
    ReadCommitted,
    MonotonicAtomicView,
}

/// The messages of highly available transactions.
#[expect(missing_docs)]
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum HatMessage {
    /// Asks for the latest visible write of a key, or for the pending one `at_least`.
    Get {
        call: CallId,
        key: Text,
        at_least: Option<WriteId>,
    },
    Got {
        call: CallId,
        found: Option<WriteSet>,
    },
    Put {
        call: CallId,
        writes: WriteSet,
    },
    PutAck {
        call: CallId,
    },
    /// The sender has these writes on disk, and the receiver must store them too.
    Replicate(Vec<WriteSet>),
    /// The sender has these writes on disk.
    Stored(Vec<WriteId>),
}

/// A client request, and the number of its steps that are not complete.
type CallId = (OpId, u32);

/// A host: a coordinator of transactions, and a replica of some keys.
#[derive(Debug, Serialize)]
pub struct Hat {
    #[serde(skip)]
    params: HatParams,
    /// The hosts of each region.
    #[serde(skip)]
    regions: Vec<Vec<NodeId>>,
    clock: StampClock,
    replica: HatReplica,
    /// The latest transaction of each client.
    sessions: VecMap<NodeId, Session>,
}

impl Node for Hat {
    type Service = Transactions;
    type Message = HatMessage;
    type Timer = ();
    type Params = HatParams;

    fn boot(ctx: &mut HatCtx<'_>, params: &HatParams) -> Self {
        ctx.set_timer((), params.retry.duration());
        let mut regions: VecMap<Option<u16>, Vec<NodeId>> = VecMap::new();
        for &host in ctx.members() {
            regions.entry(ctx.zone_of(host)).or_default().push(host);
        }
        let (clock, replica, sessions) = Default::default();
        let regions = regions.into_values().collect();
        let mut hat = Hat { params: params.clone(), regions, clock, replica, sessions };
        hat.recover(ctx);
        hat
    }

    fn on_request(&mut self, ctx: &mut HatCtx<'_>, id: OpId, request: TransactionRequest) {
        self.execute(ctx, id, request);
    }

    fn on_message(&mut self, ctx: &mut HatCtx<'_>, from: NodeId, message: HatMessage) {
        if self.handle(ctx, from, message).is_err() {
            ctx.crash();
        }
    }

    fn on_timer(&mut self, ctx: &mut HatCtx<'_>, (): ()) {
        ctx.set_timer((), self.params.retry.duration());
        self.sessions.values_mut().for_each(|session| session.retry(ctx));
        if self.replicate_all(ctx).is_err() {
            ctx.crash();
        }
    }
}

impl Hat {
    fn handle(&mut self, ctx: &mut HatCtx<'_>, from: NodeId, message: HatMessage) -> DiskResult {
        match message {
            HatMessage::Get { call, key, at_least } => {
                let found = self.read(ctx, &key, at_least);
                ctx.sync();
                ctx.send(from, HatMessage::Got { call, found });
            }
            HatMessage::Got { call, found } => self.on_answer(ctx, from, call, found),
            HatMessage::Put { call, writes } => {
                self.store(ctx, ctx.me(), vec![writes])?;
                ctx.send(from, HatMessage::PutAck { call });
            }
            HatMessage::PutAck { call } => self.on_answer(ctx, from, call, None),
            HatMessage::Replicate(sets) => {
                let ids = sets.iter().map(|set| set.id).collect();
                self.store(ctx, from, sets)?;
                ctx.send(from, HatMessage::Stored(ids));
            }
            HatMessage::Stored(ids) => {
                ids.into_iter().try_for_each(|id| self.confirm(ctx, from, id))?
            }
        }
        Ok(())
    }

    /// The host to which this coordinator sends the reads and writes of a key.
    fn route(&self, me: NodeId, key: &Text) -> NodeId {
        let own = self.regions.iter().find(|hosts| hosts.contains(&me) && !self.params.master);
        *pick(own.unwrap_or_else(|| pick(&self.regions, key, 1)), key, 0)
    }
}

impl StampedStore for Hat {
    fn writes_in(message: &HatMessage) -> Option<(OpId, Stamp, Vec<Text>)> {
        let HatMessage::Put { call, writes } = message else { return None };
        Some((call.0, writes.id.0, writes.values.keys().cloned().collect()))
    }

    fn has_write(&self, key: &Text, stamp: Stamp) -> bool {
        self.replica.has_write(key, stamp)
    }
}

impl Protocol for Hat {
    const NAME: &'static str = "hat";
    const ABOUT: &'static str = "highly available transactions across regions (Bailis et al.)";
    const OPTIONS: fn() -> Schema = HatParams::schema;

    fn invariants(_: &HatParams) -> Vec<Box<dyn Invariant<Self>>> {
        vec![writes_kept()]
    }

    fn milestones() -> Vec<Milestone<Self>> {
        vec![
            Milestone::reported("write-stable", "all replicas have stored a transaction"),
            Milestone::reported("pending-read", "a read has needed a pending write"),
            Milestone::everywhere(
                "all-stable",
                "no host has a pending write, and the replicas of each key agree",
                |world, _, hat: &Hat| hat.is_stable(world),
            ),
        ]
    }

    fn bugs() -> &'static [seedbed_common::BugInfo] {
        bugs::hat::BUGS
    }

    /// A reused value may be older than a sibling that the transaction has seen since.
    fn guarantees(params: &HatParams) -> Vec<&'static str> {
        let level = match params.isolation {
            Isolation::ReadUncommitted => "read-uncommitted",
            Isolation::MonotonicAtomicView if !params.item_cut => "monotonic-atomic-view",
            Isolation::ReadCommitted | Isolation::MonotonicAtomicView => "read-committed",
        };
        [level].into_iter().chain(params.item_cut.then_some("item-cut")).collect()
    }

    fn tolerance(_: &HatParams, hosts: usize) -> Tolerance {
        Tolerance { crashes: hosts, clocks: true, ..Tolerance::default() }
    }
}

/// A hash of a key. Different salts give independent hashes.
fn hash(key: &Text, salt: u64) -> u64 {
    mix(journal::checksum_of(key.as_bytes(), 0), salt)
}

/// The element that is responsible for a key.
fn pick<'a, T>(items: &'a [T], key: &Text, salt: u64) -> &'a T {
    &items[(hash(key, salt) % items.len() as u64) as usize]
}
