//! A host. It passes each event to its coordinator or to its partition.

use seedbed_common::planted;
use seedbed_services_extra::transactions::{TransactionRequest, Transactions};
use seedbed_sim::{DiskResult, Node, NodeId, OpId, VecMap};
use serde::Serialize;

use super::coordinator::RampTransaction;
use super::message::WriteStatus;
use super::partition::Partition;
use super::{Bug, RampCtx, RampMessage, RampParams};
use crate::hat::stamp::StampClock;

/// A host: a coordinator of transactions, and the partition of some keys. Only `partition` survives
/// a crash.
#[derive(Debug, Serialize)]
pub struct Ramp {
    #[serde(skip)]
    pub(super) params: RampParams,
    pub(super) clock: StampClock,
    pub(super) partition: Partition,
    /// The open transaction of each client that has contacted this host.
    pub(super) transactions: VecMap<NodeId, RampTransaction>,
}

impl Node for Ramp {
    type Service = Transactions;
    type Message = RampMessage;
    type Timer = ();
    type Params = RampParams;

    fn boot(ctx: &mut RampCtx<'_>, params: &RampParams) -> Self {
        ctx.set_timer((), params.retry.duration());
        let mut partition = Partition::default();
        if partition.recover(ctx).is_err() {
            ctx.crash();
        }
        Ramp {
            params: params.clone(),
            clock: StampClock::default(),
            partition,
            transactions: VecMap::new(),
        }
    }

    fn on_request(&mut self, ctx: &mut RampCtx<'_>, id: OpId, request: TransactionRequest) {
        match request {
            TransactionRequest::Run(accesses) => self.begin(ctx, id, accesses),
            // A reader must compare all its reads before it returns any of them.
            TransactionRequest::Begin
            | TransactionRequest::Do(_)
            | TransactionRequest::Commit
            | TransactionRequest::Abort => ctx.reject(id),
        }
    }

    fn on_message(&mut self, ctx: &mut RampCtx<'_>, from: NodeId, message: RampMessage) {
        if self.handle(ctx, from, message).is_err() {
            ctx.crash();
        }
    }

    fn on_timer(&mut self, ctx: &mut RampCtx<'_>, (): ()) {
        ctx.set_timer((), self.params.retry.duration());
        self.retry_transactions(ctx);
        self.partition.inquire_about_stalled_writes(ctx, &self.params);
    }

    fn describe_timer((): ()) -> String {
        "retry".to_owned()
    }
}

impl Ramp {
    fn handle(&mut self, ctx: &mut RampCtx<'_>, from: NodeId, message: RampMessage) -> DiskResult {
        match message {
            // To the partition. No request waits for another transaction.
            RampMessage::Get { round, keys } => {
                let versions = self.partition.get(keys, self.params.variant);
                sync_and_reply(ctx, from, RampMessage::GetReply { round, versions });
            }
            RampMessage::Prepare { round, write } => {
                let is_refused = self.partition.prepare(ctx, write)? == WriteStatus::Discarded;
                let reply = RampMessage::Prepared { round, is_refused };
                planted!(self, PrepareNotSynced => ctx.send(from, reply.clone()));
                sync_and_reply(ctx, from, reply);
            }
            RampMessage::Commit { round, stamp } => {
                self.partition.decide(ctx, stamp, WriteStatus::Committed)?;
                sync_and_reply(ctx, from, RampMessage::Committed { round });
            }
            RampMessage::Inquire(stamp) => {
                let status = self.partition.on_inquiry(ctx, stamp)?;
                sync_and_reply(ctx, from, RampMessage::Status(stamp, status));
            }
            RampMessage::Status(stamp, status) => {
                self.partition.on_status(ctx, from, stamp, status)?;
            }
            // To the coordinator.
            RampMessage::GetReply { round, versions } => self.on_reply(ctx, from, round, versions),
            RampMessage::Prepared { round, is_refused: true } => self.on_refusal(ctx, round),
            RampMessage::Prepared { round, is_refused: false }
            | RampMessage::Committed { round } => self.on_reply(ctx, from, round, VecMap::new()),
        }
        Ok(())
    }
}

/// Other hosts act on a partition's reply, so a crash must not take back what the reply says.
fn sync_and_reply(ctx: &mut RampCtx<'_>, to: NodeId, reply: RampMessage) {
    ctx.sync();
    ctx.send(to, reply);
}
