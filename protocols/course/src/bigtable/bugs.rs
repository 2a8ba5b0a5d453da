//! Published bugs that `params.bug` plants, one at a time, and their longer code.

use crate::bigtable::calls::ignore_result;
use crate::bigtable::master::ServerState;
use crate::bigtable::metadata::{ServerId, TabletRow};
use crate::bigtable::{Bigtable, BigtableCtx};

seedbed_common::bugs! {
    ServesWithoutLease = "serves-without-lease" breaks "one-server" {
        about: "A tablet server serves until it is told that its session has expired.",
        source: "the paper, section 5.2, omitting the check of the lock",
    }
    LogNotSealed = "log-not-sealed" breaks "log-fenced" {
        about: "The master reads a dead server's log without sealing it.",
        source: "HBase's lease recovery before log splitting, left out",
    }
    SplitInTwoSteps = "split-in-two-steps" breaks "no-gaps" {
        about: "A split writes its two METADATA rows one after the other.",
        source: "apache/hbase#1070 (HBASE-23693)",
    }
    OldRedoPoint = "old-redo-point" breaks "linearizable" {
        about: "A loaded tablet keeps the redo point of its previous server's log.",
        source: "apache/hbase#8584 (HBASE-30335)",
    }
    MetadataNotReplayed = "metadata-not-replayed" breaks "one-server" {
        about: "The recovery of METADATA skips the log, so an outdated row is assigned again.",
        source: "apache/hbase#456 (HBASE-22631)",
    }
    DeletionsDropped = "deletions-dropped" breaks "linearizable" {
        about: "Every compaction drops deletion entries, although an older SSTable has the key.",
        source: "the paper, section 5.4",
    }
    AssignsWithoutLock = "assigns-without-lock" breaks "one-server" {
        about: "A new master reassigns the tablets of every server that has not yet answered it.",
        source: "the paper, section 5.2, omitting the steps at startup",
    }
    SuspectedForever = "suspected-forever" breaks "ask" {
        about: "The master ignores a server's answers while it tries the server's lock. It \
                suspects the server again at every poll, and never gives it another tablet.",
        source: "an earlier version of this implementation",
    }
    NeverRebalances = "never-rebalances" breaks "moved" {
        about: "The master never moves a tablet, so a new server stays empty.",
        source: "a mutant that generated sweeps once missed",
    }
    RedoPointReplayed = "redo-point-replayed" breaks "linearizable" {
        about: "Recovery also replays the entry at the redo point, which an SSTable already has.",
        source: "a mutant that generated sweeps once missed",
    }
    RefusalIgnored = "refusal-ignored" breaks "ask" {
        about: "A router keeps a stale location after a refusal, until its request times out.",
        source: "the paper, section 5.1, omitting the move up the hierarchy",
    }
}

impl Bigtable {
    /// `split-in-two-steps`: shrinks the old row before the row of the lower half exists.
    pub(crate) fn write_upper_half_first(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        old: &TabletRow,
        upper: &TabletRow,
    ) {
        self.replace_row(ctx, old, vec![upper.clone()], ignore_result);
    }

    /// `assigns-without-lock`: treats each server that has a tablet but has not answered as dead,
    /// without acquiring its lock.
    pub(crate) fn recover_unheard_servers(&mut self, ctx: &mut BigtableCtx<'_>) {
        let Some(master) = &self.master else { return };
        let is_unheard = |server: &ServerId| {
            let state = master.servers.get(server);
            matches!(state, Some(ServerState::Polled { has_answered: false, .. }))
        };
        let owners = master.tablets.rows().filter_map(|row| row.server);
        let unheard: Vec<_> = owners.filter(is_unheard).collect();
        for server in unheard {
            self.set_server_state(server, ServerState::Suspected { has_answered: false });
            self.seal_log(ctx, server);
        }
    }
}
