//! Persistent state and restarts (figure 2; thesis, section 3.8). `storage` defines the file
//! formats.
//!
//! A write reaches only the host's cache. It becomes durable with the next sync, which
//! `send_after_sync` requests before any message that promises something.

use seedbed_common::planted;
use seedbed_sim::{DiskResult, NodeId, VecMap};

use crate::bugs::{self, Bug};
use crate::etcd::Ticks;
use crate::log::{Entry, EntryId, Index, Log, Payload};
use crate::members::{ConfigHistory, Members};
use crate::message::Message;
use crate::metrics;
use crate::node::{Ctx, Follower, Raft, Role};
use crate::params::{RaftParams, Reads};
use crate::storage::{self, Recovered, RecoveryError};

/// Writing.
impl Raft {
    /// Sends a message once all of this host's earlier writes are durable. Figure 2: persistent
    /// state is "updated on stable storage before responding to RPCs".
    pub(crate) fn send_after_sync(&self, ctx: &mut Ctx<'_>, to: NodeId, message: Message) {
        // Never acknowledge a failed write.
        if !self.has_disk_failed {
            ctx.sync();
            ctx.send(to, message);
        }
    }

    /// Writes term and vote together, so that a crash cannot attach a vote to another term.
    pub(crate) fn save_term_and_vote(&mut self, ctx: &mut Ctx<'_>) {
        // A failed write may have torn one slot. Further ones could tear the others.
        if self.has_disk_failed {
            return;
        }
        planted!(self, VoteNotPersisted => return bugs::save_term_only(self, ctx));
        let written = self.storage.save_term_and_vote(ctx.disk(), self.term, self.voted_for);
        self.check_write(ctx, written);
    }

    /// Creates an entry of the current term, and returns its index.
    pub(crate) fn append_own_entry(&mut self, ctx: &mut Ctx<'_>, payload: Payload) -> Index {
        assert!(self.is_leader(), "only a leader creates entries");
        let id = EntryId { index: self.log.last_index() + 1, term: self.term };
        self.append_entries(ctx, vec![Entry { term: self.term, payload }]);
        assert_eq!(self.log.last(), id, "a new entry ends the log, and has the leader's term");
        id.index
    }

    /// Appends entries on disk and in memory.
    pub(crate) fn append_entries(&mut self, ctx: &mut Ctx<'_>, entries: Vec<Entry>) {
        self.write_entries(ctx, &entries);
        for entry in entries {
            // Section 6: a configuration takes effect when it is appended, not when it commits.
            if let Payload::Members(members) = &entry.payload {
                self.configs.append(self.log.last_index() + 1, Members::clone(members));
            }
            self.log.append(entry);
        }
    }

    fn write_entries(&mut self, ctx: &mut Ctx<'_>, entries: &[Entry]) {
        assert!(!entries.is_empty(), "an empty write could start a needless segment");
        // One step may append several times. A valid record after a torn one would look like
        // corruption, and the host could never boot again.
        if self.has_disk_failed {
            return;
        }
        planted!(self, FollowerWritesNothing if !self.is_leader() => return);
        let written = self.storage.append(ctx.disk(), self.log.last(), entries);
        self.check_write(ctx, written);
    }

    /// Removes the entries from `index` onward, in memory and on disk.
    pub(crate) fn truncate_log(&mut self, ctx: &mut Ctx<'_>, index: Index) {
        self.log.truncate_from(index);
        let written = self.storage.truncate_from(ctx.disk(), index);
        self.check_write(ctx, written);
        planted!(self, RemovedMembersStay => return);
        // Thesis, section 4.1: if a configuration is removed, the previous one applies again.
        self.configs.truncate_from(index);
        assert!(self.configs.latest_index() < index, "a removed configuration does not apply");
    }

    /// Crashes the host if a write failed, because its memory and its disk now differ. A supervisor
    /// restarts it.
    pub(crate) fn check_write(&mut self, ctx: &mut Ctx<'_>, result: DiskResult) {
        if let Err(error) = result {
            self.note(ctx, || format!("fails to write ({error})"));
            self.has_disk_failed = true;
            planted!(self, FailedWriteTakenBack if self.is_leader() => return);
            ctx.crash();
        }
    }
}

/// The leader's own sync (thesis, section 10.2.1).
impl Raft {
    /// Syncs the leader's log. The message `Persisted` reports the end of the sync.
    pub(crate) fn sync_own_log(&mut self, ctx: &mut Ctx<'_>) {
        let index = self.log.last_index();
        let leader = self.leader_mut();
        // Only one sync is in flight at a time. The next one covers all entries that arrive
        // meanwhile.
        let is_syncing = leader.sync_age.is_some();
        if is_syncing || leader.persisted >= index {
            return;
        }
        leader.sync_age = Some(0);
        let me = ctx.me();
        let persisted = Message::Persisted { term: self.term, index };
        planted!(self, LeaderCountsItselfEarly => return ctx.send(me, persisted));
        self.send_after_sync(ctx, me, persisted);
    }

    /// The leader's own log is durable up to `index`, so the leader now counts toward a majority.
    pub(crate) fn on_persisted(&mut self, ctx: &mut Ctx<'_>, index: Index) {
        let was_blocked = self.is_blocked_by_disk();
        let leader = self.leader_mut();
        leader.sync_age = None;
        leader.persisted = leader.persisted.max(index);
        self.maybe_commit(ctx);
        // The commit may have removed this leader from the cluster.
        if !self.is_leader() {
            return;
        }
        if was_blocked {
            self.send_heartbeats(ctx);
        }
        if was_blocked || !self.params.parallel_write {
            self.replicate_to_all(ctx);
        }
        // Sync last, so that the replies to clients above do not wait for the disk.
        self.sync_own_log(ctx);
    }
}

/// Restarting.
impl Raft {
    /// Boots from the disk. Every host starts as a follower (section 5.2).
    pub(crate) fn recover(ctx: &mut Ctx<'_>, params: &RaftParams) -> Self {
        let has_restarted = ctx.incarnation() > 1;
        let mut node = match storage::recover(ctx, params.bug) {
            Ok(recovered) => Raft::from_disk(ctx, params, recovered),
            Err(error) => Raft::refuse_to_boot(ctx, params, &error),
        };
        if has_restarted && !node.has_disk_failed {
            node.note(ctx, || format!("recovers its log up to index {}", node.log.last_index()));
        }
        // A leader's lease may rely on a heartbeat that this host acknowledged before the crash.
        // The host therefore ignores candidates, as if it had just heard from that leader.
        if has_restarted && params.reads == Reads::Lease {
            node.last_leader_contact = Some(ctx.monotonic_clock());
        }
        planted!(node, LeaseForgottenByRestart => node.last_leader_contact = None);
        planted!(node, ReadIdsReused => node.last_read_id = 0);
        planted!(node, RecoveredLogTrusted => bugs::remember_recovery(&mut node));
        node.deliver_up_to(ctx, node.commit);
        node.reset_election_timer(ctx);
        node.set_keep_alive_timer(ctx);
        node
    }

    fn from_disk(ctx: &mut Ctx<'_>, params: &RaftParams, recovered: Recovered) -> Raft {
        let Recovered { storage, term, voted_for, snapshot, base, entries } = recovered;
        let log = Log::new(ctx.incarnation(), base, entries);
        // Section 7: a snapshot stores the configuration, because the log may no longer have it.
        let stored = snapshot.as_ref();
        planted!(in params.bug, RestartForgetsMembers => let stored = None);
        let members_at_base = match stored {
            Some(snapshot) if snapshot.index > 0 => snapshot.members.clone(),
            _ => {
                let voters = params.members.as_deref().unwrap_or(ctx.members());
                Members::new(voters.to_vec(), Vec::new())
            }
        };
        let snapshot = snapshot.unwrap_or_default();
        assert!(log.contains(snapshot.last_entry()), "recovery leaves no gap after the snapshot");
        Raft {
            params: params.clone(),
            storage,
            term,
            voted_for,
            configs: ConfigHistory::of_log(members_at_base, &log),
            log,
            // The commit index is volatile, but a snapshot covers only committed entries. The
            // leader supplies the rest.
            commit: snapshot.index,
            delivered: 0,
            snapshot,
            pending_snapshot: None,
            role: Role::Follower(Follower::default()),
            last_read_id: u64::from(ctx.incarnation()) << 32,
            last_leader_contact: None,
            ticks: Ticks::start(ctx, params),
            is_recovering: ctx.incarnation() > 1,
            has_disk_failed: false,
            is_disk_stalled: false,
            links: VecMap::new(),
            bug_state: None,
        }
    }

    /// Returns an empty node that crashes after this step. Running with less than it has promised,
    /// the host could vote twice or help to elect a leader that lacks a committed entry.
    fn refuse_to_boot(ctx: &mut Ctx<'_>, params: &RaftParams, error: &RecoveryError) -> Raft {
        let mut node = Raft::from_disk(ctx, params, Recovered::default());
        node.has_disk_failed = true;
        node.note(ctx, || format!("cannot boot ({error})"));
        if let RecoveryError::Corrupt(_) = error {
            ctx.reached(metrics::DISK_DAMAGE_NOTICED);
        }
        ctx.crash();
        node
    }
}
