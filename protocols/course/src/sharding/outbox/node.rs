//! A host. As the leader of an entity, it logs the messages that arrive, and sends those in the
//! outbox. The entity's state machine makes all decisions (`entity.rs`).

use std::mem;

use seedbed_services::kv::Text;
use seedbed_services_extra::transactions::{TransactionRequest, Transactions};
use seedbed_sim::{DiskError, Node, NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use super::entity::{Entity, EntityEffect, LoggedMessage, OutboxAddress, Outgoing};
use super::message::{EntityMessage, EntityRequest};
use super::session::OrderSession;
use super::{OutboxCtx, OutboxMessage, OutboxParams};
use crate::multi_raft::{Envelope, GroupId, GroupTimer, Groups, group_host};
use crate::sharding::transaction::{TxAddress, TxId};

/// A host: the sessions of some clients, and replicas of some entities. Only `groups` survives a
/// crash.
#[derive(Debug, Serialize)]
pub struct Outbox {
    #[serde(skip)]
    pub(super) params: OutboxParams,
    pub(super) groups: Groups<Entity>,
    /// The open transaction of each client that has contacted this host.
    pub(super) sessions: VecMap<NodeId, OrderSession>,
    /// For each transaction in the outbox of an entity that this host leads: its age in retry
    /// periods.
    outbox_ages: VecMap<TxId, u32>,
}

group_host!(Outbox, Entity, OutboxMessage, GroupTimer);

impl Node for Outbox {
    type Service = Transactions;
    type Message = OutboxMessage;
    type Timer = GroupTimer;
    type Params = OutboxParams;

    fn boot(ctx: &mut OutboxCtx<'_>, params: &OutboxParams) -> Self {
        ctx.set_timer(GroupTimer::Retry, params.retry.duration());
        Outbox {
            params: params.clone(),
            groups: Groups::boot(ctx, &params.groups, params.bug),
            sessions: VecMap::new(),
            outbox_ages: VecMap::new(),
        }
    }

    fn on_request(&mut self, ctx: &mut OutboxCtx<'_>, id: OpId, request: TransactionRequest) {
        self.groups.begin_step();
        self.on_client_request(ctx, id, request);
    }

    fn on_message(&mut self, ctx: &mut OutboxCtx<'_>, from: NodeId, message: OutboxMessage) {
        self.groups.begin_step();
        match message {
            OutboxMessage::Raft(group, message) => {
                self.groups.on_message(ctx, (group, from), message);
                // All replicas apply the entries, but only the leader sends their messages.
                if self.groups.led(group).is_some() {
                    for (_, effect) in self.groups.effects().to_vec() {
                        self.on_applied(ctx, group, effect);
                    }
                }
            }
            OutboxMessage::ToGroup(envelope) => self.on_group_request(ctx, from, envelope),
            OutboxMessage::Versions { group, tx, versions } => {
                self.groups.note_leader(group, from);
                self.on_versions(ctx, tx, versions);
            }
            OutboxMessage::TransactionResult { group, tx, outcome } => {
                self.groups.note_leader(group, from);
                self.on_ended(ctx, tx, outcome);
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut OutboxCtx<'_>, timer: GroupTimer) {
        self.groups.begin_step();
        match timer {
            GroupTimer::Raft(group, timer) => self.groups.on_timer(ctx, group, timer),
            GroupTimer::Retry => {
                ctx.set_timer(GroupTimer::Retry, self.params.retry.duration());
                self.retry_sessions(ctx);
                // Only the transactions that are still in an outbox get a new age.
                let previous_ages = mem::take(&mut self.outbox_ages);
                for group in self.groups.led_groups() {
                    self.repeat_outbox(ctx, group, &previous_ages);
                }
            }
        }
    }

    fn on_disconnect(&mut self, _: &mut OutboxCtx<'_>, _: NodeId) {
        self.groups.begin_step();
    }

    fn on_disk_error(&mut self, ctx: &mut OutboxCtx<'_>, _: DiskError) {
        self.groups.begin_step();
        ctx.reboot();
    }

    fn describe_timer(timer: GroupTimer) -> String {
        timer.to_string()
    }
}

impl Outbox {
    /// Sends a request to the presumed leader of an entity. A retry may try another replica.
    pub(super) fn send_to_group(
        &self,
        ctx: &mut OutboxCtx<'_>,
        address: TxAddress,
        request: EntityRequest,
        is_retry: bool,
    ) {
        let message = OutboxMessage::ToGroup(Envelope::new(address, request));
        self.groups.send(ctx, address.group, message, is_retry);
    }

    fn on_group_request(
        &mut self,
        ctx: &mut OutboxCtx<'_>,
        from: NodeId,
        envelope: Envelope<TxAddress, EntityRequest>,
    ) {
        let TxAddress { group, tx } = envelope.address;
        let unforwarded = self.groups.forward(ctx, group, envelope, OutboxMessage::ToGroup);
        let Some(envelope) = unforwarded else { return };
        let is_from_sender = !envelope.is_forwarded();
        match envelope.request {
            EntityRequest::Read { keys } => self.on_read(ctx, envelope.address, keys),
            EntityRequest::Logged { sender, message } => {
                // Only a leader sends the messages of its entity, so the answer can go to `from`.
                if is_from_sender && sender != group {
                    self.groups.note_leader(sender, from);
                }
                // If Raft refuses or loses the entry, the message or its request is repeated.
                self.groups.propose(ctx, group, &LoggedMessage { tx, sender, message });
            }
        }
    }

    /// A read ignores reservations, and so never waits. A deposed leader may even return old
    /// versions. If the transaction writes, its reservation detects that.
    fn on_read(&self, ctx: &mut OutboxCtx<'_>, address: TxAddress, keys: VecSet<Text>) {
        let TxAddress { group, tx } = address;
        let Some(entity) = self.groups.led(group) else { return };
        let versions = keys.iter().map(|key| (key.clone(), entity.version(key))).collect();
        ctx.send(tx.host, OutboxMessage::Versions { group, tx, versions });
    }

    /// A local transaction has committed. Its messages must not leave earlier: a receiver could
    /// otherwise act on a change that this entity then loses.
    fn on_applied(&self, ctx: &mut OutboxCtx<'_>, group: GroupId, effect: EntityEffect) {
        let tx = effect.tx;
        if let Some(milestone) = effect.milestone {
            ctx.reached(milestone);
        }
        if let Some(outcome) = effect.outcome {
            ctx.send(tx.host, OutboxMessage::TransactionResult { group, tx, outcome });
        }
        // A message that has changed nothing is a duplicate, so the first answer may have gone to
        // the wrong host.
        let is_retry = effect.activity.is_none();
        for Outgoing { receiver, message } in effect.outgoing {
            let request = EntityRequest::Logged { sender: group, message };
            self.send_to_group(ctx, TxAddress { group: receiver, tx }, request, is_retry);
        }
    }

    /// Delivers each message in the outbox at least once, by repeating it in every period.
    fn repeat_outbox(
        &mut self,
        ctx: &mut OutboxCtx<'_>,
        group: GroupId,
        previous_ages: &VecMap<TxId, u32>,
    ) {
        let Some(entity) = self.groups.led(group) else { return };
        for (OutboxAddress { tx, receiver }, message) in entity.outbox.clone() {
            let age = previous_ages.get(&tx).map_or(0, |age| age + 1);
            self.outbox_ages.insert(tx, age);
            let has_timed_out =
                self.params.retry.duration() * age >= self.params.timeout.duration();

            // The origin gives up a `reserve`, but never a `confirm` or `cancel`. It logs a refusal
            // in the name of the receiver. If the real answer reaches the log first, that counts.
            if has_timed_out && matches!(message, EntityMessage::Reserve(_)) {
                ctx.reached("timed-out");
                ctx.note(|| format!("stops waiting for group {receiver} to reserve for {tx}"));
                let refusal =
                    LoggedMessage { tx, sender: receiver, message: EntityMessage::Refused };
                self.groups.propose(ctx, group, &refusal);
            } else if age > 0 {
                let request = EntityRequest::Logged { sender: group, message };
                let is_retry = true;
                self.send_to_group(ctx, TxAddress { group: receiver, tx }, request, is_retry);
            }
        }
    }
}
