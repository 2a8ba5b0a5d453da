//! Read Atomic Multi-Partition transactions (Bailis et al., SIGMOD 2014).
//!
//! Each key lives on one host, its *partition*. A reader sees all writes of a transaction or none,
//! and never waits for a writer. The host that a client contacts is the *coordinator*.
//!
//! # The algorithm
//!
//! A **write** takes two rounds. `prepare` stores the new versions on all their partitions, where
//! they are not yet visible. `commit` then makes them visible.
//!
//! A **read** first gets the latest committed version of each key. It may see a transaction on one
//! partition and miss it on another, whose `commit` is still on its way. But that partition has
//! prepared the version, so a second round can fetch it by its stamp.
//!
//! | `variant` | each version carries | a read takes | section |
//! |---|---|---|---|
//! | `fast` | the keys of its transaction | one round, or two in a race | 4.2 |
//! | `small` | only its stamp | two rounds | 4.3 |
//! | `hybrid` | a Bloom filter of the keys | one round, or two if the filter matches | 4.4 |
//!
//! If a coordinator crashes between the rounds, the partitions finish its write by *cooperative
//! termination* (section 4.6). They commit if all of them have prepared. A partition that has not
//! prepared promises never to do so, and the others discard their versions.
//!
//! # Differences from the paper
//!
//! - A transaction is a list of steps. All its reads come first, and see its own earlier writes.
//! - RAMP needs the whole read set at once, so it rejects interactive transactions.
//!
//! # Left out
//!
//! Replication, garbage collection of versions, and one-round writes.

mod coordinator;
mod partition;

use seedbed_common::services::kv::Text;
use seedbed_common::services::transactions::{TransactionRequest, Transactions};
use seedbed_common::units::Nanos;
use seedbed_common::{Measure, Protocol, RunTotals, Schema, Tolerance, options, planted};
use seedbed_sim::{
    Context, DiskResult, Invariant, Message, Milestone, Node, NodeId, Observation, OpId, VecMap,
    VecSet, View, Watch,
};
use serde::{Deserialize, Serialize};

pub use crate::bugs::ramp::Bug;
use crate::invariants::{StampedStore, writes_kept};
use crate::{Stamp, StampClock};
use coordinator::RampTransaction;
use partition::{Partition, PreparedWrite, RampVersion, WriteStatus};

type RampCtx<'a> = Context<'a, Ramp>;

options! {
    /// The options of RAMP.
    pub struct RampParams {
        /// The metadata of a version: `fast`, `small` or `hybrid`.
        pub variant: RampVariant = RampVariant::Fast,
        /// How often a host repeats its unanswered messages. After three periods, a partition
        /// starts to terminate a prepared write.
        #[range("1ms..1000h", usual = "10ms..10s")]
        pub retry: Nanos = Nanos::from_millis(100),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// A variant of RAMP. The [chapter](self) describes them.
#[expect(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RampVariant {
    Fast,
    Small,
    Hybrid,
}

/// A transaction, and the number of one of its rounds, from 1.
type RoundId = (OpId, u8);

/// The messages of RAMP.
#[expect(missing_docs)]
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum RampMessage {
    /// Asks for the latest committed version of each key, or for the latest among some stamps.
    Get {
        round: RoundId,
        keys: VecMap<Text, Option<VecSet<Stamp>>>,
    },
    Got {
        round: RoundId,
        versions: VecMap<Text, RampVersion>,
    },
    Prepare {
        round: RoundId,
        write: PreparedWrite,
    },
    Prepared {
        round: RoundId,
        is_refused: bool,
    },
    Commit {
        round: RoundId,
        stamp: Stamp,
    },
    Committed {
        round: RoundId,
    },
    /// Cooperative termination: asks for the state of a write.
    Inquire(Stamp),
    Status(Stamp, WriteStatus),
}

/// A host: a coordinator of transactions, and the partition of some keys.
#[derive(Debug, Serialize)]
pub struct Ramp {
    #[serde(skip)]
    params: RampParams,
    clock: StampClock,
    partition: Partition,
    /// The open transaction of each client.
    transactions: VecMap<NodeId, RampTransaction>,
}

impl Node for Ramp {
    type Service = Transactions;
    type Message = RampMessage;
    type Timer = ();
    type Params = RampParams;

    fn boot(ctx: &mut RampCtx<'_>, params: &RampParams) -> Self {
        ctx.set_timer((), params.retry.duration());
        let (clock, transactions) = Default::default();
        Ramp { params: params.clone(), clock, partition: Partition::recover(ctx), transactions }
    }

    fn on_request(&mut self, ctx: &mut RampCtx<'_>, id: OpId, request: TransactionRequest) {
        match request {
            TransactionRequest::Run(steps) => self.begin(ctx, id, steps),
            _ => ctx.reject(id),
        }
    }

    fn on_message(&mut self, ctx: &mut RampCtx<'_>, from: NodeId, message: RampMessage) {
        match message {
            RampMessage::Got { round, versions } => self.on_answer(ctx, from, round, versions),
            RampMessage::Prepared { round, is_refused: true } => self.on_refusal(ctx, round),
            RampMessage::Prepared { round, .. } | RampMessage::Committed { round } => {
                self.on_answer(ctx, from, round, VecMap::new());
            }
            request => _ = self.serve(ctx, from, request).inspect_err(|_| ctx.crash()),
        }
    }

    fn on_timer(&mut self, ctx: &mut RampCtx<'_>, (): ()) {
        ctx.set_timer((), self.params.retry.duration());
        self.transactions.retain(|_, transaction| transaction.retry(ctx));
        self.partition.terminate_stalled(ctx, &self.params);
    }
}

impl Ramp {
    /// Handles a message to the partition. Each reply waits for the disk.
    fn serve(&mut self, ctx: &mut RampCtx<'_>, from: NodeId, message: RampMessage) -> DiskResult {
        let reply = match message {
            RampMessage::Get { round, keys } => {
                RampMessage::Got { round, versions: self.partition.get(keys, &self.params) }
            }
            RampMessage::Prepare { round, write } => {
                let is_refused = !self.partition.prepare(ctx, write)?;
                RampMessage::Prepared { round, is_refused }
            }
            RampMessage::Commit { round, stamp } => {
                self.partition.decide(ctx, stamp, WriteStatus::Committed)?;
                RampMessage::Committed { round }
            }
            RampMessage::Inquire(stamp) => {
                RampMessage::Status(stamp, self.partition.status(ctx, stamp)?)
            }
            RampMessage::Status(stamp, status) => {
                return self.partition.on_status(ctx, from, stamp, status);
            }
            _ => return Ok(()),
        };
        let is_prepare = matches!(reply, RampMessage::Prepared { .. });
        planted!(self, PrepareNotSynced if is_prepare => ctx.send(from, reply.clone()));
        ctx.sync();
        ctx.send(from, reply);
        Ok(())
    }
}

impl StampedStore for Ramp {
    fn writes_in(message: &RampMessage) -> Option<(OpId, Stamp, Vec<Text>)> {
        let RampMessage::Prepare { round, write } = message else { return None };
        Some((round.0, write.stamp, write.values.keys().cloned().collect()))
    }

    fn has_write(&self, key: &Text, stamp: Stamp) -> bool {
        self.partition.latest(key) >= Some(stamp)
    }
}

impl Protocol for Ramp {
    const NAME: &'static str = "ramp";
    const ABOUT: &'static str = "read atomic transactions over partitions, without locks";
    const OPTIONS: fn() -> Schema = RampParams::schema;

    fn invariants(_: &RampParams) -> Vec<Box<dyn Invariant<Self>>> {
        vec![writes_kept()]
    }

    fn milestones() -> Vec<Milestone<Self>> {
        vec![
            Milestone::reported("second-round", "a reader has asked for versions by their stamps"),
            Milestone::reported("terminated", "the partitions have decided a stalled write"),
            Milestone::everywhere("all-decided", "no write is only prepared", |_, _, it: &Ramp| {
                it.partition.is_decided()
            }),
        ]
    }

    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        [(false, false), (false, true), (true, false)]
            .map(|(of_writes, is_mean)| -> Box<dyn Measure<Self>> {
                Box::new(RoundTrips { of_writes, is_mean, rounds: VecSet::new() })
            })
            .into()
    }

    fn bugs() -> &'static [seedbed_common::BugInfo] {
        crate::bugs::ramp::BUGS
    }

    fn guarantees(_: &RampParams) -> Vec<&'static str> {
        vec!["read-atomic"]
    }

    fn tolerance(_: &RampParams, hosts: usize) -> Tolerance {
        Tolerance { crashes: hosts, clocks: true, ..Tolerance::default() }
    }
}

/// Counts the rounds in which coordinators have sent messages.
struct RoundTrips {
    of_writes: bool,
    is_mean: bool,
    rounds: VecSet<RoundId>,
}

impl Measure<Ramp> for RoundTrips {
    fn name(&self) -> &'static str {
        match (self.of_writes, self.is_mean) {
            (true, _) => "write_rounds",
            (false, true) => "mean_read_rounds",
            (false, false) => "read_rounds",
        }
    }

    fn about(&self) -> &'static str {
        match (self.of_writes, self.is_mean) {
            (true, _) => "the most round trips that the writes of one transaction took",
            (false, true) => "the mean number of round trips for the reads of a transaction",
            (false, false) => "the most round trips that the reads of one transaction took",
        }
    }

    fn watches(&self) -> Watch {
        Watch::SENT
    }

    fn observe(&mut self, seen: &Observation<'_, Ramp>, _: &View<'_, Ramp>) {
        let Observation::Sent { message, .. } = seen else { return };
        match (message, self.of_writes) {
            (RampMessage::Get { round, .. }, false)
            | (RampMessage::Prepare { round, .. } | RampMessage::Commit { round, .. }, true) => {
                self.rounds.insert(*round);
            }
            _ => {}
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, Ramp>) -> Option<f64> {
        let counts = self.rounds.chunk_by(|one, other| one.0 == other.0).map(<[_]>::len);
        let most = counts.clone().max()? as f64;
        Some(if self.is_mean { self.rounds.len() as f64 / counts.count() as f64 } else { most })
    }
}
