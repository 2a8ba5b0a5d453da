//! The router: it sends a client's operation to the owner of its shard, until it has a result.
//!
//! The router's configuration is only a hint. If it is out of date, the group answers that it does
//! not serve the shard. The router then fetches the latest configuration, and tries again.

use seedbed_services::kv::{Keys, KvOp, KvRet, ShardConfig, ShardOp};
use seedbed_sim::{OpId, VecSet};
use serde::Serialize;

use super::backoff::is_retry_due;
use super::config::{self, CONFIG_SERVICE};
use super::machine::{CallResult, ShardCall, ShardId};
use super::message::ShardRequest;
use super::{ShardedCtx, ShardedKv};
use crate::multi_raft::{RetryClock, place_of};

/// A client's operation that has no result yet.
#[derive(Debug, Serialize)]
pub(super) struct RoutedCall {
    id: OpId,
    op: KvOp,
    /// The parts that have no answer yet. They are shards, or groups once `settling` is set.
    unanswered: VecSet<u32>,
    /// For `settle`: the number of the configuration that all groups must complete.
    settling: Option<u64>,
    /// For `read-all`: the keys of the shards that have answered.
    keys: Keys,
    /// When the client last asked.
    asked: RetryClock,
    /// When the router first sent the operation.
    sent: RetryClock,
    /// The number of whole retry periods since then.
    age: u32,
}

impl ShardedKv {
    pub(super) fn begin_call(&mut self, ctx: &mut ShardedCtx<'_>, id: OpId, op: KvOp) {
        // The client repeats a request that the router is already working on, or an older one.
        if let Some(call) = self.calls.get_mut(&id.client)
            && call.id.number >= id.number
        {
            call.asked = RetryClock::start(ctx);
            return;
        }
        let Some(shards) = self.shards_of(&op) else {
            ctx.reject(id);
            return;
        };
        let now = RetryClock::start(ctx);
        let call = RoutedCall {
            id,
            op,
            unanswered: shards,
            settling: None,
            keys: Keys::default(),
            asked: now,
            sent: now,
            age: 0,
        };
        self.send_and_keep(ctx, call);
    }

    /// The shards that must answer an operation, or `None` if the store does not support it.
    fn shards_of(&self, op: &KvOp) -> Option<VecSet<ShardId>> {
        match op {
            KvOp::ReadAll => Some((0..self.params.shards).collect()),
            // An operator's request has one part, which counts as shard 0.
            KvOp::Configure(op) => self.is_valid(op).then(|| VecSet::from([0])),
            // An operation on several shards would need a commit protocol between their groups.
            _ => {
                let keys = op.read_key().into_iter().chain(op.changes());
                let shards: VecSet<ShardId> =
                    keys.map(|key| place_of(key, self.params.shards)).collect();
                (shards.len() == 1).then_some(shards)
            }
        }
    }

    /// Whether all groups and shards in an operator's request exist.
    fn is_valid(&self, op: &ShardOp) -> bool {
        let is_group = |group| (1..self.params.groups.count).contains(group);
        match op {
            ShardOp::Join(groups) | ShardOp::Leave(groups) => groups.iter().all(is_group),
            ShardOp::Move(shard, group) => *shard < self.params.shards && is_group(group),
            ShardOp::Query(_) | ShardOp::Settle => true,
        }
    }

    fn send_and_keep(&mut self, ctx: &mut ShardedCtx<'_>, call: RoutedCall) {
        let is_retry = false;
        self.send_unanswered(ctx, &call, is_retry);
        self.calls.insert(call.id.client, call);
    }

    fn send_unanswered(&self, ctx: &mut ShardedCtx<'_>, call: &RoutedCall, is_retry: bool) {
        let id = call.id;
        let router = ctx.me();
        if let Some(config_number) = call.settling {
            for &group in &call.unanswered {
                let confirm = ShardRequest::Confirm { router, id, config_number };
                self.send_to_group(ctx, group, confirm, is_retry);
            }
            return;
        }
        // A group that does not answer may have handed over its shards, and then stopped.
        let is_for_config_service = matches!(call.op, KvOp::Configure(_));
        let may_be_outdated = is_retry || self.config.groups.is_empty();
        if may_be_outdated && !is_for_config_service {
            self.poll_config(ctx, None, is_retry);
        }
        for &shard in &call.unanswered {
            let owner = if is_for_config_service {
                Some(CONFIG_SERVICE)
            } else {
                config::owner_of(&self.config, shard)
            };
            // Every attempt has the same id, so the owner of the shard can detect a duplicate.
            if let Some(group) = owner {
                let attempt = ShardCall { id, router, shard, op: call.op.clone() };
                self.send_to_group(ctx, group, ShardRequest::Call(attempt), is_retry);
            }
        }
    }

    /// A group has answered one part of an operation.
    pub(super) fn on_result(
        &mut self,
        ctx: &mut ShardedCtx<'_>,
        id: OpId,
        part: u32,
        result: CallResult,
    ) {
        let Some(call) = self.calls.get_mut(&id.client).filter(|call| call.id == id) else {
            return;
        };
        let CallResult::Done(mut result) = result else {
            // The shard has left that group, or has not yet arrived.
            let is_retry = false;
            self.poll_config(ctx, None, is_retry);
            return;
        };
        let is_duplicate = !call.unanswered.remove(&part);
        if is_duplicate {
            return;
        }
        let is_settle = matches!(&call.op, KvOp::Configure(op) if **op == ShardOp::Settle);
        if is_settle && let KvRet::Config(config) = &result {
            self.await_config(ctx, id, config.number);
            return;
        }
        // Each shard answers `read-all` with its own keys. The client gets their union.
        if let KvRet::All(keys) = &result {
            for (key, value) in keys.iter() {
                call.keys.replace(key.clone(), Some(value.clone()));
            }
            result = KvRet::All(call.keys.clone());
        }
        if call.unanswered.is_empty() {
            self.calls.remove(&id.client);
            ctx.reply(id, result);
        }
    }

    /// The second half of `settle`: asks every group to confirm the latest configuration.
    fn await_config(&mut self, ctx: &mut ShardedCtx<'_>, id: OpId, config_number: u64) {
        let Some(mut call) = self.calls.remove(&id.client) else { return };
        call.settling = Some(config_number);
        call.unanswered.extend(1..self.params.groups.count);
        self.send_and_keep(ctx, call);
    }

    /// A configuration has arrived. If it is new, the open operations go to their owners at once.
    pub(super) fn update_routes(&mut self, ctx: &mut ShardedCtx<'_>, config: ShardConfig) {
        if config.number <= self.config.number {
            return;
        }
        self.config = config;
        for call in self.calls.values() {
            let is_retry = false;
            self.send_unanswered(ctx, call, is_retry);
        }
    }

    /// Drops the operations that their clients no longer ask for, and repeats those that are due.
    pub(super) fn retry_calls(&mut self, ctx: &mut ShardedCtx<'_>) {
        self.calls.retain(|_, call| !call.asked.has_expired(ctx));
        for call in self.calls.values_mut() {
            if call.sent.is_due(ctx, self.params.retry.duration()) {
                call.age += 1;
            }
        }
        for call in self.calls.values() {
            if call.age > 0 && is_retry_due(&call.op, call.age) {
                let is_retry = true;
                self.send_unanswered(ctx, call, is_retry);
            }
        }
    }
}
