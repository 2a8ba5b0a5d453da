//! Bugs that `params.bug` plants, one at a time. The code without its `planted!` lines is the
//! correct algorithm.

use seedbed_services::kv::Sessions;

use super::machine::{CallResult, Shard, ShardCall, ShardEffect, ShardMove, ShardStore};

seedbed_common::bugs! {
    OwnerCheckedOnArrival = "owner-checked-on-arrival" breaks "linearizable" {
        about: "A group checks that it owns a key when it appends the operation, not when it \
                applies it.",
        source: "MIT 6.5840, lab 5, omitting the check in the state machine",
    }
    DeletedBeforeCommit = "deleted-before-commit" breaks "shards-kept" {
        about: "The new owner acknowledges a shard when it appends it, before that commits.",
        source: "MIT 6.5840, lab 5, challenge 1",
    }
    SessionsNotMoved = "sessions-not-moved" breaks "linearizable" {
        about: "A shard moves without its client sessions.",
        source: "MIT 6.5840, lab 5, omitting at-most-once semantics across moves",
    }
    InstalledTwice = "installed-twice" breaks "linearizable" {
        about: "A repeated `install-shard` replaces a shard that is already being served.",
        source: "MIT 6.5840, lab 5, omitting the check for duplicates",
    }
    LateDelete = "late-delete" breaks "one-owner" {
        about: "A delayed `delete-shard` erases a shard that has since returned to the group.",
        source: "MIT 6.5840, lab 5, challenge 1, omitting the configuration number",
    }
    RebalancedFromScratch = "rebalanced-from-scratch" breaks "fewest-moves" {
        about: "The configuration service reassigns all shards after each change.",
        source: "MIT 6.824, lab 4A, omitting minimal transfers",
    }
}

impl Shard {
    /// `sessions-not-moved`: the new owner cannot recognize a duplicate request.
    pub(super) fn without_sessions(self) -> Shard {
        Shard { sessions: Sessions::default(), ..self }
    }
}

impl ShardStore {
    /// `owner-checked-on-arrival`: executes a call on a shard that is already on its way to another
    /// group.
    pub(super) fn execute_without_owning(&mut self, call: ShardCall) -> Option<ShardEffect> {
        let result = self.execute(&call).map_or(CallResult::WrongGroup, CallResult::Done);
        Some(ShardEffect::Called { call, result })
    }

    /// `installed-twice`: overwrites the writes that the shard has had since its first copy.
    pub(super) fn install_again(
        &mut self,
        shard_move: ShardMove,
        shard: Shard,
    ) -> Option<ShardEffect> {
        if shard_move.config_number != self.config.number {
            return None;
        }
        self.shards.insert(shard_move.shard, shard);
        Some(ShardEffect::Installed(shard_move))
    }

    /// `late-delete`: deletes the shard, whichever move the message belongs to.
    pub(super) fn delete_again(&mut self, shard_move: ShardMove) -> Option<ShardEffect> {
        self.shards.remove(&shard_move.shard);
        Some(ShardEffect::Deleted(shard_move))
    }
}
