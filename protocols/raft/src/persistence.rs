//! Persisted state and restarts (thesis, section 3.8). `storage` defines the file formats.

use seedbed_sim::{DiskResult, NodeId};

use super::bugs::Bug;
use super::log::{Entry, Index, Log, Payload};
use super::membership::{ConfigHistory, Members};
use super::message::Message;
use super::metrics;
use super::node::{Ctx, Follower, Raft, Role};
use super::params::{RaftParams, Reads};
use super::storage::{self, Recovered, RecoveryError};
use seedbed_common::planted;

/// Writing.
impl Raft {
    /// Sends a message once all of this host's earlier writes are durable.
    pub(super) fn send_after_sync(&self, ctx: &mut Ctx<'_>, to: NodeId, message: Message) {
        // Never acknowledge a failed write.
        if !self.failed {
            ctx.sync();
            ctx.send(to, message);
        }
    }

    /// Writes term and vote. They become durable with the next sync.
    pub(super) fn save_state(&mut self, ctx: &mut Ctx<'_>) {
        let voted_for = self.voted_for;
        planted!(self, VoteNotPersisted => let voted_for = None);
        let written = self.storage.save_state(ctx.disk(), self.term, voted_for);
        self.check_write(ctx, written);
    }

    /// Appends an entry of the current term, in memory and on the disk; returns its index.
    pub(super) fn append_entry(&mut self, ctx: &mut Ctx<'_>, payload: Payload) -> Index {
        let entry = Entry { term: self.term, payload };
        self.append_entries(ctx, vec![entry]);
        self.log.last_index()
    }

    /// Appends entries in memory and on disk. Configurations take effect immediately.
    pub(super) fn append_entries(&mut self, ctx: &mut Ctx<'_>, entries: Vec<Entry>) {
        self.write_entries(ctx, &entries);
        for entry in entries {
            if let Payload::Members(members) = &entry.payload {
                self.configs.append(self.log.last_index() + 1, members.clone());
            }
            self.log.append(entry);
        }
    }

    fn write_entries(&mut self, ctx: &mut Ctx<'_>, entries: &[Entry]) {
        planted!(self, FollowerWritesNothing if !self.is_leader() => return);
        let last = (self.log.last_index(), self.log.last_term());
        let written = self.storage.append(ctx.disk(), last, entries);
        self.check_write(ctx, written);
    }

    /// Removes the entries from `index` onward, and rolls back any configurations among them
    /// (thesis, section 4.1).
    pub(super) fn truncate_log(&mut self, ctx: &mut Ctx<'_>, index: Index) {
        self.log.truncate_from(index);
        let written = self.storage.truncate_from(ctx.disk(), index);
        self.check_write(ctx, written);
        planted!(self, RemovedMembersStay => return);
        self.configs.truncate_from(index);
    }

    /// Crashes the host if a write failed. A supervisor restarts it.
    pub(super) fn check_write(&mut self, ctx: &mut Ctx<'_>, result: DiskResult) {
        if let Err(error) = result {
            ctx.note(|| format!("fails to write: {error}"));
            self.failed = true;
            planted!(self, FailedWriteTakenBack if self.is_leader() => return);
            ctx.crash();
        }
    }
}

/// The leader's own sync (thesis, section 10.2.1).
impl Raft {
    /// Syncs the leader's log. Only one sync is in flight at a time, so appends are batched.
    pub(super) fn persist(&mut self, ctx: &mut Ctx<'_>) {
        let (term, index) = (self.term, self.log.last_index());
        let leader = self.leader_mut();
        if leader.sync_age.is_some() || leader.persisted >= index {
            return;
        }
        leader.sync_age = Some(0);
        let message = Message::Persisted { term, index };
        let me = ctx.me();
        planted!(self, LeaderCountsItselfEarly => return ctx.send(me, message));
        self.send_after_sync(ctx, me, message);
    }

    /// The leader's own log is durable up to `index`.
    pub(super) fn on_persisted(&mut self, ctx: &mut Ctx<'_>, index: Index) {
        let leader = self.leader_mut();
        leader.sync_age = None;
        leader.persisted = leader.persisted.max(index);
        self.maybe_commit(ctx);
        if self.is_leader() && !self.params.parallel_write {
            self.replicate_to_all(ctx);
        }
        // Sync last, so that the replies to clients above do not wait for the disk.
        if self.is_leader() {
            self.persist(ctx);
        }
    }
}

/// Restarting.
impl Raft {
    pub(super) fn recover(ctx: &mut Ctx<'_>, params: &RaftParams) -> Self {
        let (found, failed) = match storage::recover(ctx, params.bug) {
            Ok(found) => (found, false),
            Err(RecoveryError::Failed(error)) => {
                ctx.note(|| format!("cannot boot: {error}"));
                (Recovered::default(), true)
            }
            Err(RecoveryError::Corrupt(file)) => {
                ctx.note(|| format!("cannot boot: the file {file:?} is corrupt"));
                ctx.reached(metrics::DISK_DAMAGE_NOTICED);
                (Recovered::default(), true)
            }
        };
        if failed {
            ctx.crash();
        }
        let restarted = ctx.incarnation() > 1;
        let voters = params.members.as_deref().unwrap_or(ctx.members());
        let first = Members::new(voters.to_vec(), Vec::new());
        let snapshot = found.snapshot.unwrap_or_default();
        let members = if snapshot.index > 0 { snapshot.members.clone() } else { first };
        let mut node = Raft {
            params: params.clone(),
            storage: found.storage,
            term: found.term,
            voted_for: found.voted_for,
            log: Log::new(ctx.incarnation(), found.base, found.entries),
            configs: ConfigHistory::new(found.base.0, members),
            commit: snapshot.index,
            delivered: 0,
            snapshot,
            saving: None,
            role: Role::Follower(Follower::default()),
            serial: u64::from(ctx.incarnation()) << 32,
            heard_at: None,
            remembered: Vec::new(),
            restarted,
            failed,
            stalled: false,
        };
        node.find_members();
        if restarted && !failed {
            ctx.note(|| format!("recovers its log up to index {}", node.log.last_index()));
        }
        // A leader's lease may rely on a heartbeat that this host acknowledged before the crash.
        node.heard_at = (restarted && params.reads == Reads::Lease).then(|| ctx.monotonic_clock());
        planted!(node, LeaseForgottenByRestart => node.heard_at = None);
        node.deliver_up_to(ctx, node.commit);
        node.reset_election_timer(ctx);
        node
    }

    /// Collects the configurations in the recovered log.
    fn find_members(&mut self) {
        for (index, entry) in (self.log.base() + 1..).zip(self.log.entries()) {
            if let Payload::Members(members) = &entry.payload {
                self.configs.append(index, members.clone());
            }
        }
    }
}
