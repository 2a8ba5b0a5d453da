//! A host: it dispatches events, and drives the moves of the groups that it leads.

use seedbed_common::planted;
use seedbed_common::services::kv::{Kv, KvOp, KvRet, ShardConfig};
use seedbed_raft as raft;
use seedbed_raft::multi::{Envelope, GroupId, GroupTimer, Groups, group_host};
use seedbed_sim::{Message, Node, NodeId, OpId, VecMap};
use serde::{Deserialize, Serialize};

use super::machine::{Shard, ShardCall, ShardCommand, ShardEffect, ShardId, ShardMove, ShardStore};
use super::router::RoutedCall;
use super::{Bug, ShardedCtx, ShardedParams};

/// The longest pause between two copies of a shard, in retry periods.
const BACKOFF_MAX: u32 = 8;

/// The messages of the sharded store.
#[expect(missing_docs)]
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum ShardedMessage {
    Raft(GroupId, #[message(embedded = "raft")] raft::Message),
    /// A request to a group. A follower forwards it to its leader once.
    ToGroup(#[message(flatten)] Envelope<GroupId, ShardRequest>),
    /// The result of a call, or `None` if the group does not serve the shard.
    Result {
        group: GroupId,
        id: OpId,
        shard: ShardId,
        result: Option<KvRet>,
    },
    /// A configuration, for a router or for the groups of the receiver.
    Config(ShardConfig),
}

/// A request to a group.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum ShardRequest {
    Call(ShardCall),
    /// Asks group 0 for the configuration with this number, or for the latest one.
    Poll(NodeId, Option<u64>),
    /// Asks for a result if the group has completed the configuration with this number.
    Confirm(NodeId, OpId, u64),
    InstallShard(ShardMove, Shard),
    DeleteShard(ShardMove),
}

/// A host: a router for some clients, and a replica of some groups.
#[derive(Debug, Serialize)]
pub struct ShardedKv {
    #[serde(skip)]
    pub(super) params: ShardedParams,
    pub(super) groups: Groups<ShardStore>,
    /// The newest configuration that this router has seen.
    pub(super) config: ShardConfig,
    /// The open operation of each client.
    pub(super) calls: VecMap<NodeId, RoutedCall>,
    /// The age, in retry periods, of each outgoing shard.
    #[serde(skip)]
    ages: VecMap<ShardMove, u32>,
}

group_host!(ShardedKv, ShardStore, ShardedMessage, GroupTimer);

impl Node for ShardedKv {
    type Service = Kv;
    type Message = ShardedMessage;
    type Timer = GroupTimer;
    type Params = ShardedParams;

    fn boot(ctx: &mut ShardedCtx<'_>, params: &ShardedParams) -> Self {
        ctx.set_timer(GroupTimer::Retry, params.retry.duration());
        let groups = Groups::boot(ctx, &params.groups, params.clone());
        let (config, calls, ages) = Default::default();
        ShardedKv { params: params.clone(), groups, config, calls, ages }
    }

    fn on_request(&mut self, ctx: &mut ShardedCtx<'_>, id: OpId, op: KvOp) {
        self.groups.begin_step();
        self.begin_call(ctx, id, op.plain().clone());
    }

    fn on_message(&mut self, ctx: &mut ShardedCtx<'_>, from: NodeId, message: ShardedMessage) {
        self.groups.begin_step();
        match message {
            ShardedMessage::Raft(group, message) => {
                self.groups.on_message(ctx, (group, from), message);
                for (_, effect) in self.groups.effects().to_vec() {
                    self.on_applied(ctx, group, effect);
                }
            }
            ShardedMessage::ToGroup(envelope) => {
                let group = envelope.address;
                let kept = self.groups.forward(ctx, group, envelope, ShardedMessage::ToGroup);
                if let Some(envelope) = kept {
                    self.serve(ctx, group, envelope.request);
                }
            }
            ShardedMessage::Result { group, id, shard, result } => {
                self.groups.note_leader(group, from);
                self.on_result(ctx, id, shard, result);
            }
            ShardedMessage::Config(config) => {
                self.groups.note_leader(0, from);
                for group in self.groups.led_groups().into_iter().filter(|group| *group > 0) {
                    if self.groups.led(group).is_some_and(|store| store.can_adopt(&config)) {
                        self.groups.propose(
                            ctx,
                            group,
                            &ShardCommand::Adopt(group, config.clone()),
                        );
                    }
                }
                self.on_config(ctx, config);
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut ShardedCtx<'_>, timer: GroupTimer) {
        self.groups.begin_step();
        if let GroupTimer::Raft(group, timer) = timer {
            return self.groups.on_timer(ctx, group, timer);
        }
        ctx.set_timer(timer, self.params.retry.duration());
        self.retry_calls(ctx);
        let groups = &self.groups;
        self.ages.retain(|it, _| groups.led(it.from).is_some_and(|from| !from.has_completed(*it)));
        self.groups.led_groups().into_iter().for_each(|group| self.drive(ctx, group, true));
    }
}

impl ShardedKv {
    pub(super) fn ask(
        &self,
        ctx: &mut ShardedCtx<'_>,
        group: GroupId,
        request: ShardRequest,
        is_retry: bool,
    ) {
        let message = ShardedMessage::ToGroup(Envelope::new(group, request));
        self.groups.send(ctx, group, message, is_retry);
    }

    fn serve(&mut self, ctx: &mut ShardedCtx<'_>, group: GroupId, request: ShardRequest) {
        let Some(store) = self.groups.led(group) else { return };
        let (checks_installs, checks_deletes) = (true, true);
        planted!(self, InstalledTwice => let checks_installs = false);
        planted!(self, LateDelete => let checks_deletes = false);
        let command = match request {
            // Only the state machine can accept a call. This check saves a log entry.
            ShardRequest::Call(call) if group > 0 && !store.serves(call.shard) => {
                return self.on_applied(ctx, group, ShardEffect::Called(call, None));
            }
            ShardRequest::Call(call) => ShardCommand::Call(call),
            // Configurations never change, so the answer needs no log entry.
            ShardRequest::Poll(host, number) => {
                let config = store.lookup(number, &self.params);
                return config
                    .into_iter()
                    .for_each(|it| ctx.send(host, ShardedMessage::Config(it)));
            }
            ShardRequest::Confirm(host, id, number) => {
                if store.config.number + u64::from(store.moves.is_empty()) > number {
                    let result = Some(KvRet::Done);
                    ctx.send(host, ShardedMessage::Result { group, id, shard: group, result });
                }
                return;
            }
            ShardRequest::InstallShard(change, _)
                if checks_installs && store.has_completed(change) =>
            {
                return self.acknowledge(ctx, change);
            }
            ShardRequest::InstallShard(change, _) if store.config.number < change.number => return,
            ShardRequest::InstallShard(change, shard) => {
                planted!(self, DeletedBeforeCommit => self.acknowledge(ctx, change));
                ShardCommand::Install(change, shard)
            }
            ShardRequest::DeleteShard(change) if checks_deletes && store.has_completed(change) => {
                return;
            }
            ShardRequest::DeleteShard(change) => ShardCommand::Delete(change),
        };
        self.groups.propose(ctx, group, &command);
    }

    fn acknowledge(&mut self, ctx: &mut ShardedCtx<'_>, change: ShardMove) {
        self.ask(ctx, change.from, ShardRequest::DeleteShard(change), true);
    }

    fn on_applied(&mut self, ctx: &mut ShardedCtx<'_>, group: GroupId, effect: ShardEffect) {
        let Some(store) = self.groups.led(group) else { return };
        let is_complete = store.moves.is_empty();
        match effect {
            ShardEffect::Called(ShardCall { id, router, shard, .. }, result) => {
                if result.is_none() {
                    ctx.reached("wrong-group");
                }
                return ctx.send(router, ShardedMessage::Result { group, id, shard, result });
            }
            ShardEffect::Adopted => return self.drive(ctx, group, false),
            ShardEffect::Installed(change) => self.acknowledge(ctx, change),
            ShardEffect::Deleted(ShardMove { shard, to, .. }) => {
                ctx.reached("shard-moved");
                ctx.note(|| format!("deletes shard {shard}, which group {to} now has"));
            }
        }
        if is_complete {
            self.drive(ctx, group, false);
        }
    }

    /// Sends the outgoing shards of a group. Without open moves, asks for its next configuration.
    fn drive(&mut self, ctx: &mut ShardedCtx<'_>, group: GroupId, is_retry: bool) {
        let Some(store) = self.groups.led(group).filter(|_| group > 0) else { return };
        if store.moves.is_empty() {
            let poll = ShardRequest::Poll(ctx.me(), Some(store.config.number + 1));
            return self.ask(ctx, 0, poll, is_retry);
        }
        let is_due = |change: &&ShardMove| {
            let age = self.ages.entry(**change).or_default();
            *age += 1;
            // A shard may be large, so back off exponentially.
            age.is_power_of_two() || age.is_multiple_of(BACKOFF_MAX)
        };
        let outgoing = store.moves.values().filter(|change| change.from == group).filter(is_due);
        let outgoing = outgoing.filter_map(|it| Some((*it, store.shards.get(&it.shard)?.clone())));
        for (change, shard) in outgoing.collect::<Vec<_>>() {
            self.ask(ctx, change.to, ShardRequest::InstallShard(change, shard), is_retry);
        }
    }
}
