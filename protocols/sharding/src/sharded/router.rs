//! The router: it sends a client's operation to the owner of its shard, until it has a result.

use seedbed_common::services::kv::{Keys, KvOp, KvRet, ShardConfig, ShardOp};
use seedbed_raft::multi::{RetryClock, place_of};
use seedbed_sim::{OpId, VecSet};
use serde::Serialize;

use super::machine::{ShardCall, ShardId};
use super::node::ShardRequest;
use super::{ShardedCtx, ShardedKv};

#[derive(Debug, Serialize)]
pub(super) struct RoutedCall {
    id: OpId,
    op: KvOp,
    /// The shards that have not answered. While `settling` is set, these are groups.
    waiting: VecSet<ShardId>,
    /// The configuration that `settle` waits for.
    settling: Option<u64>,
    /// The results of `read-all` so far.
    keys: Keys,
    /// When the client last asked.
    asked: RetryClock,
    /// When the router first sent the operation.
    sent: RetryClock,
}

impl ShardedKv {
    pub(super) fn begin_call(&mut self, ctx: &mut ShardedCtx<'_>, id: OpId, op: KvOp) {
        if let Some(call) = self.calls.get_mut(&id.client).filter(|it| it.id.number >= id.number) {
            call.asked = RetryClock::start(ctx);
            return;
        }
        let keys = op.read_key().into_iter().chain(op.changes());
        let shards: VecSet<ShardId> = keys.map(|key| place_of(key, self.params.shards)).collect();
        let waiting = match &op {
            KvOp::ReadAll => (0..self.params.shards).collect(),
            KvOp::Configure(op) if self.exists(op) => [0].into(),
            _ if shards.len() == 1 => shards,
            _ => return ctx.reject(id),
        };
        let now = RetryClock::start(ctx);
        let keys = Keys::default();
        let call = RoutedCall { id, op, waiting, settling: None, keys, asked: now, sent: now };
        self.send_call(ctx, &call, false);
        self.calls.insert(id.client, call);
    }

    /// Whether all groups and shards of the request exist.
    fn exists(&self, op: &ShardOp) -> bool {
        let is_group = |group| (1..self.params.groups.count).contains(group);
        match op {
            ShardOp::Join(groups) | ShardOp::Leave(groups) => groups.iter().all(is_group),
            ShardOp::Move(shard, group) => *shard < self.params.shards && is_group(group),
            ShardOp::Query(_) | ShardOp::Settle => true,
        }
    }

    fn send_call(&mut self, ctx: &mut ShardedCtx<'_>, call: &RoutedCall, is_retry: bool) {
        let (id, router) = (call.id, ctx.me());
        if let Some(number) = call.settling {
            let confirm = ShardRequest::Confirm(router, id, number);
            return call
                .waiting
                .iter()
                .for_each(|it| self.ask(ctx, *it, confirm.clone(), is_retry));
        }
        let is_operator = matches!(call.op, KvOp::Configure(_));
        // The owner may have changed, so refresh the configuration.
        if !is_operator && (is_retry || self.config.groups.is_empty()) {
            self.ask(ctx, 0, ShardRequest::Poll(router, None), is_retry);
        }
        for &shard in &call.waiting {
            let owner = self.config.owners.get(shard as usize).filter(|group| **group > 0);
            if let Some(group) = if is_operator { Some(0) } else { owner.copied() } {
                let request =
                    ShardRequest::Call(ShardCall { id, router, shard, op: call.op.clone() });
                self.ask(ctx, group, request, is_retry);
            }
        }
    }

    pub(super) fn on_result(
        &mut self,
        ctx: &mut ShardedCtx<'_>,
        id: OpId,
        shard: ShardId,
        result: Option<KvRet>,
    ) {
        let Some(call) = self.calls.get_mut(&id.client).filter(|it| it.id == id) else { return };
        let Some(result) = result else {
            return self.ask(ctx, 0, ShardRequest::Poll(ctx.me(), None), false);
        };
        if !call.waiting.remove(&shard) {
            return;
        }
        let result = match (result, &call.op) {
            (KvRet::Config(config), KvOp::Configure(op)) if **op == ShardOp::Settle => {
                call.settling = Some(config.number);
                call.waiting.extend(1..self.params.groups.count);
                let Some(call) = self.calls.remove(&id.client) else { return };
                self.send_call(ctx, &call, false);
                self.calls.insert(id.client, call);
                return;
            }
            (KvRet::All(keys), _) => {
                keys.iter().for_each(|(key, it)| call.keys.replace(key.clone(), Some(it.clone())));
                KvRet::All(call.keys.clone())
            }
            (result, _) => result,
        };
        if call.waiting.is_empty() {
            self.calls.remove(&id.client);
            ctx.reply(id, result);
        }
    }

    pub(super) fn on_config(&mut self, ctx: &mut ShardedCtx<'_>, config: ShardConfig) {
        if config.number > self.config.number {
            self.config = config;
            self.resend(ctx, false);
        }
    }

    pub(super) fn retry_calls(&mut self, ctx: &mut ShardedCtx<'_>) {
        self.calls.retain(|_, call| !call.asked.has_expired(ctx));
        self.resend(ctx, true);
    }

    fn resend(&mut self, ctx: &mut ShardedCtx<'_>, is_retry: bool) {
        let (calls, period) = (std::mem::take(&mut self.calls), self.params.retry.duration());
        for call in calls.values() {
            if !is_retry || call.sent.is_due(ctx, period) {
                self.send_call(ctx, call, is_retry);
            }
        }
        self.calls = calls;
    }
}
