//! The master: manages the namespace, chunk locations and leases.
//!
//! | module | subject | section |
//! |---|---|---|
//! | `requests` | lookups, namespace operations and snapshots | 2.4, 3.4 |
//! | `leases` | granting, extending and revoking leases | 3.1, 4.5 |
//! | `heartbeats` | reports from chunkservers; stale and orphaned replicas | 2.6.2, 4.4, 4.5 |
//! | `repair` | re-replication and rebalancing | 4.3 |
//! | `placement` | the choice of chunkservers | 4.2 |
//! | `log` | the operation log and its checkpoints | 2.6.3 |
//! | `chunks` | the volatile state of each chunk | 2.6.2 |
//!
//! A *shadow* is a read-only master. It follows the operation log and receives the same heartbeats,
//! so files stay readable while the master is down (section 5.1.3).

mod chunks;
mod heartbeats;
mod leases;
pub(crate) mod log;
pub(crate) mod placement;
mod repair;
mod requests;

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_common::parts::lease::lease_with_drift;
use seedbed_common::planted;
use seedbed_sim::{DiskResult, NodeId, VecMap, VecSet, codec};
use serde::Serialize;

use self::chunks::{Activity, ChunkState, RepairEntry};
use self::log::OperationLog;
use crate::gfs::bugs::Bug;
use crate::gfs::message::HeartbeatId;
use crate::gfs::message::{GfsMessage, LogUpdate};
use crate::gfs::namespace::{ChunkId, LogRecord, Namespace, Version};
use crate::gfs::node::{Ctx, GfsTimer};
use crate::gfs::params::GfsParams;

/// A master, or a shadow of one. Only `namespace` survives a restart.
#[derive(Debug, Serialize)]
pub(crate) struct Master {
    #[serde(skip)]
    params: GfsParams,
    pub(crate) is_shadow: bool,
    #[serde(skip)]
    pub(crate) namespace: Namespace,
    pub(crate) log: OperationLog,
    chunks: VecMap<ChunkId, ChunkState>,
    /// An index that saves scanning every chunk. `check_leases` removes the entries that are no
    /// longer needed.
    ///
    /// Invariant: contains every chunk for which [`ChunkState::is_busy`] holds.
    #[serde(skip)]
    busy_chunks: VecSet<ChunkId>,
    /// The live chunkservers.
    pub(crate) chunkservers: VecMap<NodeId, ChunkserverState>,
    /// When this process started. The monotonic clock starts earlier, with the machine.
    #[serde(skip)]
    booted_at: Duration,
    /// Leases granted before the restart may be valid until this time.
    earlier_leases_expire: Duration,
    /// When this master first saw each entry of the trash.
    #[serde(skip)]
    in_trash_since: VecMap<u64, Duration>,
    /// The chunks with too few or too many replicas. Those with the fewest come first.
    repair_queue: VecSet<RepairEntry>,
    /// The number of placements so far. It rotates the choice among equally good chunkservers.
    placements: u64,
}

/// The master's view of a chunkserver.
#[derive(Debug, Default, Serialize)]
pub(crate) struct ChunkserverState {
    incarnation: u32,
    last_heartbeat: Duration,
    latest_id: HeartbeatId,
    /// The heartbeats from this one on were sent after the master's boot.
    #[serde(skip)]
    first_current_id: Option<HeartbeatId>,
    /// Whether `chunks` may come from heartbeats that were sent to an earlier boot of the master.
    #[serde(skip)]
    may_be_outdated: bool,
    /// Whether a full report has arrived. Until then, `chunks` may lack most of its replicas.
    #[serde(skip)]
    has_reported: bool,
    /// The chunks of which it has a current replica.
    chunks: VecSet<ChunkId>,
    incoming_clones: u64,
    /// When the master placed new chunks on it during the last `lease`, oldest first.
    #[serde(skip)]
    recent_creations: VecDeque<Duration>,
}

impl Master {
    pub(crate) fn boot(
        ctx: &mut Ctx<'_>,
        params: &GfsParams,
        is_shadow: bool,
    ) -> DiskResult<Master> {
        // Section 2.6.2: the log restores the namespace, but no locations. Every chunk starts
        // without replicas, until heartbeats report them.
        let (log, namespace) = OperationLog::open(ctx, params.bug)?;
        let chunks = namespace.chunk_ids().map(|chunk| (chunk, ChunkState::default())).collect();

        // Leases are not logged either. After a restart, any chunk may have a primary whose lease
        // began just before the crash.
        let has_restarted = ctx.incarnation() != 1;
        let earlier_leases_expire = if has_restarted {
            lease_expiry(params, ctx.monotonic_clock())
        } else {
            Duration::ZERO
        };
        planted!(in params.bug, LeaseNotWaitedOut => let earlier_leases_expire = Duration::ZERO);

        Ok(Master {
            params: params.clone(),
            is_shadow,
            namespace,
            log,
            chunks,
            busy_chunks: VecSet::new(),
            chunkservers: VecMap::new(),
            booted_at: ctx.monotonic_clock(),
            earlier_leases_expire,
            in_trash_since: VecMap::new(),
            repair_queue: VecSet::new(),
            placements: 0,
        })
    }

    pub(crate) fn on_message(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        message: GfsMessage,
    ) -> DiskResult {
        // The milestone is checked around every message, because a heartbeat may report a finished
        // clone before `CloneReply` does.
        let was_repairing = !self.repair_queue.is_empty() && self.clones().next().is_some();
        match message {
            GfsMessage::MetadataRequest { call, request } => self.on_request(ctx, call, request)?,
            GfsMessage::Heartbeat(heartbeat) => self.on_heartbeat(ctx, from, *heartbeat),
            GfsMessage::PrepareReply { chunk, version, succeeded, clock } => {
                self.on_prepared(ctx, from, chunk, version, succeeded, clock)?;
            }
            GfsMessage::GrantReply(lease) => self.on_granted(ctx, from, lease),
            GfsMessage::RevokeReply(lease) => self.on_revoked(ctx, from, lease)?,
            GfsMessage::CloneReply { chunk, version, succeeded } => {
                self.on_cloned(ctx, from, chunk, version, succeeded)?;
            }
            GfsMessage::Log { position, update } if self.is_shadow => {
                self.on_log_update(ctx, from, position, *update)?;
            }
            GfsMessage::LogReply { position } if from == ctx.me() => {
                log::delete_files_before(ctx, position)?;
            }
            GfsMessage::LogReply { position } => {
                self.log.on_shadow_progress(ctx, &self.namespace, from, position);
            }
            GfsMessage::ProbeReply { boot, next } => self.on_probed(ctx, from, boot, next),
            // These are meant for chunkservers, clients or shadows.
            GfsMessage::MetadataReply { .. }
            | GfsMessage::Read { .. }
            | GfsMessage::ReadReply { .. }
            | GfsMessage::Push { .. }
            | GfsMessage::PushReply { .. }
            | GfsMessage::WriteRequest { .. }
            | GfsMessage::WriteReply { .. }
            | GfsMessage::Apply(_)
            | GfsMessage::ApplyReply { .. }
            | GfsMessage::Durable { .. }
            | GfsMessage::Prepare { .. }
            | GfsMessage::Grant { .. }
            | GfsMessage::Revoke(_)
            | GfsMessage::LeaseExtension { .. }
            | GfsMessage::ReportRequest
            | GfsMessage::Probe { .. }
            | GfsMessage::Unthrottle(_)
            | GfsMessage::Discard(..)
            | GfsMessage::Clone { .. }
            | GfsMessage::Copy { .. }
            | GfsMessage::CopyReply { .. }
            | GfsMessage::Log { .. } => {}
        }
        if was_repairing && self.repair_queue.is_empty() {
            ctx.reached("chunks-repaired");
        }
        Ok(())
    }

    /// Runs once per heartbeat interval. A shadow reports to the host `master`.
    pub(crate) fn run_background_work(&mut self, ctx: &mut Ctx<'_>, master: NodeId) -> DiskResult {
        ctx.set_timer(GfsTimer::Heartbeat, self.params.heartbeat.duration());
        self.detect_dead_chunkservers(ctx);
        if self.is_shadow {
            // The report also tells the master that this shadow is alive.
            ctx.send(master, GfsMessage::LogReply { position: self.namespace.position() });
        } else {
            self.log.update_shadows(ctx, &self.params, &self.namespace);
            self.check_leases(ctx)?;
            self.purge_trash(ctx)?;
            self.repair(ctx);
        }
        Ok(())
    }

    /// Section 5.1.3: a shadow applies the same sequence of records as the master.
    fn on_log_update(
        &mut self,
        ctx: &mut Ctx<'_>,
        master: NodeId,
        position: u64,
        update: LogUpdate,
    ) -> DiskResult {
        assert!(self.is_shadow, "only a shadow follows another host's log");
        let version_of = |chunk: &ChunkId| (*chunk, self.namespace.version_of(*chunk));
        let old_versions: VecMap<ChunkId, Version> = self.chunks.keys().map(version_of).collect();
        self.log.follow(ctx, &mut self.namespace, position, update)?;

        // Section 4.5: the log does not say which replicas have missed a new version. The shadow
        // forgets them all, and the next heartbeats report the current ones.
        for (chunk, old_version) in old_versions {
            if self.namespace.version_of(chunk) != old_version {
                self.replace_replicas(chunk, &[]);
            }
        }

        // The records may have created or deleted chunks.
        let namespace = &self.namespace;
        self.chunks.retain(|chunk, _| namespace.chunk(*chunk).is_some());
        for chunk in namespace.chunk_ids() {
            self.chunks.entry(chunk).or_default();
        }

        ctx.sync();
        ctx.send(master, GfsMessage::LogReply { position: namespace.position() });
        Ok(())
    }

    /// Section 4.4.1: the master forgets the chunks of files that were removed long enough ago. It
    /// sends no message about them. Their replicas are deleted when heartbeats report them.
    fn purge_trash(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        let now = ctx.monotonic_clock();
        let entries: Vec<u64> = self.namespace.trash_entries().collect();
        for trash_entry in entries {
            let since = *self.in_trash_since.entry(trash_entry).or_insert(now);
            if now - since < self.params.trash.duration() {
                continue;
            }
            self.in_trash_since.remove(&trash_entry);
            self.log_and_apply(ctx, LogRecord::Purge { trash_entry })?;
            self.forget_deleted_chunks();
        }
        Ok(())
    }

    /// Drops the volatile state of the chunks that the namespace no longer has.
    fn forget_deleted_chunks(&mut self) {
        let chunks = self.chunks.keys().copied();
        let deleted: Vec<ChunkId> =
            chunks.filter(|chunk| self.namespace.chunk(*chunk).is_none()).collect();
        for chunk in deleted {
            // The chunk must no longer count as load. Rebalancing would try to move it for ever.
            self.replace_replicas(chunk, &[]);
            if let Activity::Cloning { .. } = self.chunks[&chunk].activity {
                self.end_clone(chunk);
            }
            self.chunks.remove(&chunk);
        }
    }

    /// Changes the namespace. The record is not durable yet: see `send_when_durable`.
    fn log_and_apply(&mut self, ctx: &mut Ctx<'_>, record: LogRecord) -> DiskResult {
        assert!(!self.is_shadow, "a shadow must not create log records");
        if let LogRecord::SetVersion { .. } = record {
            ctx.note(|| format!("logs {record}"));
        }
        self.log.append(ctx, &mut self.namespace, record)
    }

    /// Section 2.6.3: a message that depends on a change leaves only after the change is durable.
    /// Otherwise a crash could undo a change that another host has already acted on.
    fn send_when_durable(&mut self, ctx: &mut Ctx<'_>, to: NodeId, message: GfsMessage) {
        planted!(self, AnswersBeforeLog => return ctx.send(to, message));
        self.log.send_after_flush(ctx, to, message);
    }

    /// Whether a live chunkserver may not have been heard since the master's boot. One that stays
    /// silent for longer counts as dead anyway.
    fn has_just_booted(&self, ctx: &Ctx<'_>) -> bool {
        ctx.monotonic_clock() - self.booted_at < self.params.dead_after.duration()
    }

    /// Whether every chunk has the configured number of replicas.
    pub(crate) fn is_fully_replicated(&self) -> bool {
        self.repair_queue.is_empty() && !self.chunkservers.is_empty()
    }

    /// The size of the metadata that the master keeps in memory (section 2.6.1).
    pub(crate) fn metadata_bytes(&self) -> u64 {
        // The results for duplicates do not grow with the number of files.
        codec::size_of(&(&self.namespace, &self.chunks)) - self.namespace.result_bytes()
    }
}

/// When a lease that has started by `now` has certainly expired, even on a slower clock.
fn lease_expiry(params: &GfsParams, now: Duration) -> Duration {
    now + lease_with_drift(params.lease.duration())
}
