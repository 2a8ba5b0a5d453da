//! The leader of a group: it logs requests, polls for the next configuration, and sends shards.
//!
//! The leader decides nothing. Its checks only save log entries, and the state machine checks again
//! (`machine.rs`). A new leader finds the open moves in its state machine, and continues them.

use seedbed_common::planted;
use seedbed_services::kv::{KvRet, ShardConfig};

use super::backoff::is_retry_due;
use super::config::CONFIG_SERVICE;
use super::machine::{CallResult, Shard, ShardCall, ShardCommand, ShardEffect, ShardMove};
use super::message::ShardRequest;
use super::{Bug, ShardedCtx, ShardedKv, ShardedMessage};
use crate::multi_raft::GroupId;

impl ShardedKv {
    /// Handles a request to a group. If this host does not lead it, the sender will try again.
    pub(super) fn on_group_request(
        &mut self,
        ctx: &mut ShardedCtx<'_>,
        group: GroupId,
        request: ShardRequest,
    ) {
        let Some(store) = self.groups.led(group) else { return };
        match request {
            // Reads go through the log too, so a deposed leader cannot return an old value.
            ShardRequest::Call(call) => {
                if group == CONFIG_SERVICE || store.serves(call.shard) {
                    self.append(ctx, group, ShardCommand::Call(call));
                } else {
                    answer_call(ctx, group, &call, CallResult::WrongGroup);
                }
            }
            // A configuration never changes, so the answer needs no log entry. A deposed leader may
            // lack the latest one, but then the receiver only asks again.
            ShardRequest::Poll { reply_to, number } => {
                if let Some(config) = store.find_config(number, &self.params) {
                    ctx.send(reply_to, ShardedMessage::Config(config));
                }
            }
            ShardRequest::Confirm { router, id, config_number } => {
                if store.has_completed_config(config_number) {
                    assert!(
                        store.config.number >= config_number,
                        "a group confirms only adopted numbers"
                    );
                    assert!(
                        store.moves.values().all(|open| open.config_number > config_number),
                        "a group confirms a configuration only after its moves"
                    );
                    let result = CallResult::Done(KvRet::Done);
                    ctx.send(router, ShardedMessage::Result { group, id, part: group, result });
                }
            }
            ShardRequest::InstallShard(shard_move, shard) => {
                // The old owner is ahead. It repeats the shard until this group has caught up.
                if store.config.number < shard_move.config_number {
                    return;
                }
                planted!(self, InstalledTwice => {
                    return self.append_shard(ctx, group, shard_move, shard)
                });
                if store.has_completed_move(shard_move) {
                    // The old owner has missed the first answer.
                    self.confirm_install(ctx, shard_move);
                } else {
                    self.append_shard(ctx, group, shard_move, shard);
                }
            }
            ShardRequest::DeleteShard(shard_move) => {
                let delete = ShardCommand::Delete(shard_move);
                planted!(self, LateDelete => return self.append(ctx, group, delete));
                if !store.has_completed_move(shard_move) {
                    self.append(ctx, group, delete);
                }
            }
        }
    }

    /// Appends a command to the group's log. If Raft refuses or loses it, its sender tries again.
    fn append(&mut self, ctx: &mut ShardedCtx<'_>, group: GroupId, command: ShardCommand) {
        assert!(self.groups.led(group).is_some(), "only the leader appends to a group's log");
        self.groups.propose(ctx, group, &command);
    }

    fn append_shard(
        &mut self,
        ctx: &mut ShardedCtx<'_>,
        group: GroupId,
        shard_move: ShardMove,
        shard: Shard,
    ) {
        planted!(self, DeletedBeforeCommit => self.confirm_install(ctx, shard_move));
        self.append(ctx, group, ShardCommand::Install(shard_move, shard));
    }

    /// Tells the old owner that it may delete its copy.
    fn confirm_install(&self, ctx: &mut ShardedCtx<'_>, shard_move: ShardMove) {
        // The old owner never answers, so this host does not learn its leader. It must therefore
        // try a random replica each time, as in a retry.
        let is_retry = true;
        self.send_to_group(ctx, shard_move.from, ShardRequest::DeleteShard(shard_move), is_retry);
    }

    /// A configuration has arrived. Each group that has waited for it puts it into its log.
    pub(super) fn adopt_in_led_groups(&mut self, ctx: &mut ShardedCtx<'_>, config: &ShardConfig) {
        for group in self.groups.led_groups() {
            let is_next = self.groups.led(group).is_some_and(|store| store.can_adopt(config));
            if is_next && group != CONFIG_SERVICE {
                self.append(ctx, group, ShardCommand::Adopt { group, config: config.clone() });
            }
        }
    }

    /// Raft has committed an entry. All replicas have the effect, but only the leader reacts.
    pub(super) fn on_applied(
        &mut self,
        ctx: &mut ShardedCtx<'_>,
        group: GroupId,
        effect: ShardEffect,
    ) {
        let Some(store) = self.groups.led(group) else { return };
        let has_open_moves = !store.moves.is_empty();
        let is_retry = false;
        match effect {
            ShardEffect::Called { call, result } => {
                answer_call(ctx, group, &call, result);
                return;
            }
            ShardEffect::Adopted => {
                let number = store.config.number;
                ctx.note(|| format!("adopts configuration {number} in group {group}"));
                self.continue_reconfiguration(ctx, group, is_retry);
                return;
            }
            // Only now is the shard safe here. Before the commit, a change of leader could lose it,
            // and the old owner would have deleted the last copy.
            ShardEffect::Installed(shard_move) => {
                let ShardMove { shard, from, .. } = shard_move;
                ctx.note(|| format!("installs shard {shard} from group {from} in group {group}"));
                self.confirm_install(ctx, shard_move);
            }
            ShardEffect::Deleted(ShardMove { shard, to, .. }) => {
                ctx.reached("shard-moved");
                ctx.note(|| {
                    format!("deletes shard {shard} in group {group}, because group {to} has it")
                });
            }
        }
        // After its last move, the group can go on to the next configuration.
        if !has_open_moves {
            self.continue_reconfiguration(ctx, group, is_retry);
        }
    }

    /// Runs once in each `retry` period.
    pub(super) fn retry_reconfiguration(&mut self, ctx: &mut ShardedCtx<'_>) {
        self.move_ages.retain(|shard_move, _| {
            let sender = self.groups.led(shard_move.from);
            sender.is_some_and(|store| !store.has_completed_move(*shard_move))
        });
        for group in self.groups.led_groups() {
            let is_retry = true;
            self.continue_reconfiguration(ctx, group, is_retry);
        }
    }

    /// Without open moves, asks for the next configuration. Otherwise takes step 2 of a move: it
    /// sends the shards that leave. They no longer change, so every copy has the same content.
    fn continue_reconfiguration(
        &mut self,
        ctx: &mut ShardedCtx<'_>,
        group: GroupId,
        is_retry: bool,
    ) {
        if group == CONFIG_SERVICE {
            return;
        }
        let Some(store) = self.groups.led(group) else { return };
        if store.moves.is_empty() {
            self.poll_config(ctx, Some(store.config.number + 1), is_retry);
            return;
        }
        for &shard_move in store.moves.values().filter(|shard_move| shard_move.from == group) {
            // A shard may be large, and its copy may still be in flight, so back off exponentially.
            let age = self.move_ages.entry(shard_move).or_default();
            *age += 1;
            let Some(shard) = store.shards.get(&shard_move.shard) else { continue };
            if is_retry_due(shard, *age) {
                let install = ShardRequest::InstallShard(shard_move, shard.clone());
                self.send_to_group(ctx, shard_move.to, install, is_retry);
            }
        }
    }
}

fn answer_call(ctx: &mut ShardedCtx<'_>, group: GroupId, call: &ShardCall, result: CallResult) {
    if matches!(result, CallResult::WrongGroup) {
        ctx.reached("wrong-group");
    }
    ctx.send(call.router, ShardedMessage::Result { group, id: call.id, part: call.shard, result });
}
