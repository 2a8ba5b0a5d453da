//! A host. It passes each event to its coordinator (`session.rs`) or its replica (`replica.rs`).

use seedbed_services::kv::Text;
use seedbed_services_extra::transactions::{TransactionRequest, Transactions};
use seedbed_sim::{DiskResult, Node, NodeId, OpId, VecMap};
use serde::Serialize;

use crate::hat::keys::{HashPurpose, hash_to, host_of};
use crate::hat::replica::HatReplica;
use crate::hat::session::Session;
use crate::hat::stamp::StampClock;
use crate::hat::{HatCtx, HatMessage, HatParams};

/// A host: a coordinator of transactions, and a replica of some keys. Only `replica` survives a
/// crash.
#[derive(Debug, Serialize)]
pub struct Hat {
    #[serde(skip)]
    pub(crate) params: HatParams,
    /// The hosts of each region.
    #[serde(skip)]
    pub(crate) regions: Vec<Vec<NodeId>>,
    pub(crate) clock: StampClock,
    pub(crate) replica: HatReplica,
    /// The latest transaction of each client that has contacted this host.
    pub(crate) sessions: VecMap<NodeId, Session>,
}

impl Node for Hat {
    type Service = Transactions;
    type Message = HatMessage;
    type Timer = ();
    type Params = HatParams;

    fn boot(ctx: &mut HatCtx<'_>, params: &HatParams) -> Self {
        ctx.set_timer((), params.retry.duration());
        let mut hosts_by_zone: VecMap<Option<u16>, Vec<NodeId>> = VecMap::new();
        for &host in ctx.members() {
            hosts_by_zone.entry(ctx.zone_of(host)).or_default().push(host);
        }
        let mut hat = Hat {
            params: params.clone(),
            regions: hosts_by_zone.into_values().collect(),
            clock: StampClock::default(),
            replica: HatReplica::default(),
            sessions: VecMap::new(),
        };
        if hat.recover(ctx).is_err() {
            ctx.crash();
        }
        hat
    }

    fn on_request(&mut self, ctx: &mut HatCtx<'_>, id: OpId, request: TransactionRequest) {
        self.on_client_request(ctx, id, request);
    }

    fn on_message(&mut self, ctx: &mut HatCtx<'_>, from: NodeId, message: HatMessage) {
        if self.handle(ctx, from, message).is_err() {
            ctx.crash();
        }
    }

    fn on_timer(&mut self, ctx: &mut HatCtx<'_>, (): ()) {
        ctx.set_timer((), self.params.retry.duration());
        for session in self.sessions.values_mut() {
            session.retry(ctx);
        }
        if self.replicate_pending(ctx).is_err() {
            ctx.crash();
        }
    }

    fn describe_timer((): ()) -> String {
        "retry".to_owned()
    }
}

impl Hat {
    fn handle(&mut self, ctx: &mut HatCtx<'_>, from: NodeId, message: HatMessage) -> DiskResult {
        match message {
            // To the replica. No request waits for another host, so each is answered at once.
            HatMessage::Get { step, key, at_least } => {
                let found = self.replica.read(ctx, &key, at_least).cloned();
                // The reply must not show a write that a crash could take back.
                ctx.sync();
                ctx.send(from, HatMessage::GetReply { step, found });
            }
            HatMessage::Put { step, writes } => {
                // The coordinator keeps no copy, so only this replica is known to have the writes.
                self.store_and_sync(ctx, ctx.me(), vec![writes])?;
                ctx.send(from, HatMessage::PutAck { step });
            }
            HatMessage::Replicate(sets) => {
                let ids = sets.iter().map(|set| set.id).collect();
                self.store_and_sync(ctx, from, sets)?;
                ctx.send(from, HatMessage::ReplicateAck(ids));
            }
            HatMessage::ReplicateAck(ids) => self.on_stored(ctx, from, &ids)?,
            // To the coordinator.
            HatMessage::GetReply { step, found } => self.on_reply(ctx, from, step, found),
            HatMessage::PutAck { step } => self.on_reply(ctx, from, step, None),
        }
        Ok(())
    }

    /// All replicas of a key: one in each region.
    pub(crate) fn replicas_of(&self, key: &Text) -> impl Iterator<Item = NodeId> {
        self.regions.iter().map(move |hosts| host_of(key, hosts))
    }

    /// The replica to which the coordinator `me` sends the reads and writes of a key. Without
    /// `master` it is in the same region, which makes the transaction highly available.
    pub(crate) fn route(&self, me: NodeId, key: &Text) -> NodeId {
        if !self.params.master
            && let Some(own_region) = self.regions.iter().find(|hosts| hosts.contains(&me))
        {
            return host_of(key, own_region);
        }
        let master_region = hash_to(key, HashPurpose::MasterRegion, self.regions.len());
        host_of(key, &self.regions[master_region])
    }
}
