//! A host. It passes each event to its router, or to one of its replicas.

use seedbed_services::kv::{Kv, KvOp, ShardConfig};
use seedbed_sim::{DiskError, Node, NodeId, OpId, VecMap};
use serde::Serialize;

use super::config::CONFIG_SERVICE;
use super::machine::{ShardMove, ShardStore};
use super::message::ShardRequest;
use super::router::RoutedCall;
use super::{ShardedCtx, ShardedMessage, ShardedParams};
use crate::multi_raft::{Envelope, GroupId, GroupTimer, Groups, group_host};

/// A host: a router for some clients, and a replica of some groups. Only `groups` survives a crash.
#[derive(Debug, Serialize)]
pub struct ShardedKv {
    #[serde(skip)]
    pub(super) params: ShardedParams,
    pub(super) groups: Groups<ShardStore>,
    /// The newest configuration that the router has seen. It may be out of date.
    pub(super) config: ShardConfig,
    /// The open operation of each client.
    pub(super) calls: VecMap<NodeId, RoutedCall>,
    /// The age, in retry periods, of each shard that this host sends as a leader.
    #[serde(skip)]
    pub(super) move_ages: VecMap<ShardMove, u32>,
}

group_host!(ShardedKv, ShardStore, ShardedMessage, GroupTimer);

impl Node for ShardedKv {
    type Service = Kv;
    type Message = ShardedMessage;
    type Timer = GroupTimer;
    type Params = ShardedParams;

    fn boot(ctx: &mut ShardedCtx<'_>, params: &ShardedParams) -> Self {
        ctx.set_timer(GroupTimer::Retry, params.retry.duration());
        ShardedKv {
            params: params.clone(),
            groups: Groups::boot(ctx, &params.groups, params.clone()),
            config: ShardConfig::default(),
            calls: VecMap::new(),
            move_ages: VecMap::new(),
        }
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
                let unforwarded =
                    self.groups.forward(ctx, group, envelope, ShardedMessage::ToGroup);
                if let Some(envelope) = unforwarded {
                    self.on_group_request(ctx, group, envelope.request);
                }
            }
            ShardedMessage::Result { group, id, part, result } => {
                self.groups.note_leader(group, from);
                self.on_result(ctx, id, part, result);
            }
            ShardedMessage::Config(config) => {
                self.groups.note_leader(CONFIG_SERVICE, from);
                self.adopt_in_led_groups(ctx, &config);
                self.update_routes(ctx, config);
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut ShardedCtx<'_>, timer: GroupTimer) {
        self.groups.begin_step();
        match timer {
            GroupTimer::Raft(group, timer) => self.groups.on_timer(ctx, group, timer),
            GroupTimer::Retry => {
                ctx.set_timer(GroupTimer::Retry, self.params.retry.duration());
                self.retry_calls(ctx);
                self.retry_reconfiguration(ctx);
            }
        }
    }

    fn on_disconnect(&mut self, _: &mut ShardedCtx<'_>, _: NodeId) {
        self.groups.begin_step();
    }

    fn on_disk_error(&mut self, ctx: &mut ShardedCtx<'_>, _: DiskError) {
        self.groups.begin_step();
        ctx.reboot();
    }

    fn describe_timer(timer: GroupTimer) -> String {
        timer.to_string()
    }
}

impl ShardedKv {
    /// Sends a request to the presumed leader of a group. A retry may try another replica.
    pub(super) fn send_to_group(
        &self,
        ctx: &mut ShardedCtx<'_>,
        group: GroupId,
        request: ShardRequest,
        is_retry: bool,
    ) {
        let message = ShardedMessage::ToGroup(Envelope::new(group, request));
        self.groups.send(ctx, group, message, is_retry);
    }

    /// Asks the configuration service for the configuration `number`, or else the latest one.
    pub(super) fn poll_config(
        &self,
        ctx: &mut ShardedCtx<'_>,
        number: Option<u64>,
        is_retry: bool,
    ) {
        let poll = ShardRequest::Poll { reply_to: ctx.me(), number };
        self.send_to_group(ctx, CONFIG_SERVICE, poll, is_retry);
    }
}
