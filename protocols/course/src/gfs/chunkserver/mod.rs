//! The chunkserver: stores replicas as files, and orders mutations while it holds a lease.
//!
//! | module | subject | section |
//! |---|---|---|
//! | this one | reads, checksums, heartbeats and deletion | 2.4, 4.4, 5.2 |
//! | `leases` | versions, and becoming or ceasing to be the primary | 3.1, 4.5 |
//! | `mutations` | writes and record appends | 3.1 to 3.3 |
//! | `cloning` | copying a replica from another chunkserver | 4.3 |

mod cloning;
mod leases;
mod mutations;

use std::ops::Range;
use std::time::Duration;

use seedbed_common::{Picture, Tile, planted};
use seedbed_mapreduce::directory::extents::{ChecksumError, Extents, Integrity};
use seedbed_sim::{DiskResult, NodeId, VecMap, VecSet};
use serde::Serialize;

use self::cloning::IncomingClone;
use self::leases::Lease;
use self::mutations::{PendingMutation, PushBuffer, RecentCalls};
use crate::gfs::bugs::{self, Bug};
use crate::gfs::message::HeartbeatId;
use crate::gfs::message::{CallId, ChunkData, ChunkVersion, GfsMessage, Heartbeat, Outcome};
use crate::gfs::namespace::{ChunkId, NO_VERSION, Version};
use crate::gfs::node::{Ctx, GfsTimer};
use crate::gfs::params::GfsParams;

/// The path prefix of the replicas on disk.
pub(crate) const CHUNK_PREFIX: &str = "chunks/";

/// The number of replicas in a partial report.
const REPORTS_PER_HEARTBEAT: usize = 20;

/// A chunkserver. Only the replicas' data and versions survive a restart.
#[derive(Debug, Serialize)]
pub(crate) struct Chunkserver {
    #[serde(skip)]
    params: GfsParams,
    /// The master first, then its shadows.
    #[serde(skip)]
    masters: Vec<NodeId>,
    pub(crate) replicas: VecMap<ChunkId, Replica>,
    /// An index that saves scanning all replicas. It may include leases that have ended.
    #[serde(skip)]
    leased_chunks: VecSet<ChunkId>,
    /// The data that clients have pushed. It stays in memory until the primary orders the write.
    #[serde(skip)]
    pushed_data: RecentCalls<PushBuffer>,
    /// On a primary: the mutations that some replica has not confirmed.
    pending_mutations: VecMap<CallId, PendingMutation>,
    /// The outcomes of finished mutations, for answering duplicates.
    #[serde(skip)]
    finished_mutations: RecentCalls<Outcome>,
    clones: VecMap<ChunkId, IncomingClone>,
    /// Whether the next heartbeat must list all replicas.
    #[serde(skip)]
    owes_full_report: bool,
    /// The time of the latest full report or report of a clone.
    offered_at: Duration,
    /// Partial reports continue after this chunk.
    #[serde(skip)]
    last_reported: Option<ChunkId>,
    /// The scan for corruption continues after this chunk.
    #[serde(skip)]
    last_scanned: Option<ChunkId>,
}

/// A replica of a chunk.
#[derive(Debug, Serialize)]
pub(crate) struct Replica {
    /// The index of the replica's file, which holds the data and the version.
    file: Extents,
    /// True from the end of a clone until its data is durable. Heartbeats omit such a replica.
    awaits_sync: bool,
    /// Present on the primary. It may have expired.
    pub(crate) lease: Option<Lease>,
    /// Leases up to this version are revoked, even if their grant has not arrived yet.
    revoked_version: Version,
}

impl Replica {
    fn new(file: Extents) -> Replica {
        // A restart or a deletion may have erased the revocation of the stored version's lease, and
        // its grant may still be in flight.
        let revoked_version = file.version();
        Replica { file, awaits_sync: false, lease: None, revoked_version }
    }

    pub(crate) fn version(&self) -> Version {
        self.file.version()
    }
}

pub(crate) fn path_of(chunk: ChunkId) -> String {
    format!("{CHUNK_PREFIX}{chunk}")
}

/// The inverse of [`path_of`].
pub(crate) fn chunk_at(path: &str) -> Option<ChunkId> {
    path.strip_prefix(CHUNK_PREFIX)?.parse().ok()
}

impl Chunkserver {
    pub(crate) fn boot(
        ctx: &mut Ctx<'_>,
        params: &GfsParams,
        masters: Vec<NodeId>,
    ) -> DiskResult<Chunkserver> {
        let mut replicas = VecMap::new();
        let mut has_truncated = false;
        let mut disk = ctx.disk();
        // The master takes each reported version as durable.
        disk.sync_before_recovery()?;
        for path in disk.list(CHUNK_PREFIX) {
            let Some(chunk) = chunk_at(&path) else { continue };
            let (file, integrity) = Extents::open(&mut disk, &path)?;
            // A new replica gets its version last, so a file without one is incomplete. The master
            // re-replicates whatever is deleted here.
            if integrity == Integrity::Corrupt || file.version() == NO_VERSION {
                disk.remove(&path)?;
                continue;
            }
            // A torn replica is as good as any other: it has every record that it has confirmed.
            has_truncated |= integrity == Integrity::Torn;
            replicas.insert(chunk, Replica::new(file));
        }
        // Another crash must not bring a torn tail back behind newer records.
        if has_truncated {
            ctx.sync();
        }
        Ok(Chunkserver {
            params: params.clone(),
            masters,
            replicas,
            leased_chunks: VecSet::new(),
            pushed_data: RecentCalls::new(),
            pending_mutations: VecMap::new(),
            finished_mutations: RecentCalls::new(),
            clones: VecMap::new(),
            owes_full_report: true,
            offered_at: Duration::ZERO,
            last_reported: None,
            last_scanned: None,
        })
    }

    pub(crate) fn on_message(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        message: GfsMessage,
    ) -> DiskResult {
        match message {
            GfsMessage::Read { call, chunk, version, range } => {
                let data = self.read(ctx, chunk, version, range)?;
                // The reply leaves when the disk has finished the read.
                ctx.sync();
                ctx.send(from, GfsMessage::ReadReply { call, data });
            }
            GfsMessage::ReportRequest => self.owes_full_report = true,
            GfsMessage::Probe { boot } => self.on_probe(ctx, from, boot),
            GfsMessage::Discard(replicas, seen) => self.on_discard(ctx, replicas, seen)?,

            GfsMessage::Prepare { chunk, version, origin, must_verify } => {
                self.on_prepare(ctx, from, ChunkVersion { chunk, version }, origin, must_verify)?;
            }
            GfsMessage::Grant { chunk, version, start, secondaries } => {
                self.on_grant(ctx, from, ChunkVersion { chunk, version }, start, secondaries);
            }
            GfsMessage::LeaseExtension { leases, start } => self.on_extended(leases, start),
            GfsMessage::Revoke(lease) => self.on_revoke(ctx, from, lease),

            GfsMessage::Push { call, piece, chain } => self.on_push(ctx, call, piece, chain),
            GfsMessage::WriteRequest { call, data, chunk, version, offset } => {
                self.on_write_request(ctx, call, data, chunk, version, offset)?;
            }
            GfsMessage::Apply(mutation) => self.on_apply(ctx, from, *mutation)?,
            GfsMessage::ApplyReply { call, succeeded: true } => self.on_confirmed(ctx, from, call),
            GfsMessage::ApplyReply { call, succeeded: false } => {
                self.on_secondary_failed(ctx, call)
            }
            GfsMessage::Durable { call } => self.on_confirmed(ctx, ctx.me(), call),

            GfsMessage::Clone { chunk, version, source } => {
                self.on_clone(ctx, chunk, version, source)?;
            }
            GfsMessage::Unthrottle(chunk) => self.on_unthrottle(ctx, chunk),
            GfsMessage::Copy { chunk, version, offset } => {
                self.on_copy(ctx, from, chunk, version, offset)?;
            }
            GfsMessage::CopyReply { chunk, version, offset, data } => {
                self.on_copied(ctx, from, chunk, version, offset, data)?;
            }

            GfsMessage::CloneReply { chunk, version, .. } if from == ctx.me() => {
                planted!(self, CloneNotReported => return Ok(()));
                self.on_clone_durable(chunk, version);
            }

            // These are meant for masters and clients.
            GfsMessage::MetadataRequest { .. }
            | GfsMessage::MetadataReply { .. }
            | GfsMessage::ReadReply { .. }
            | GfsMessage::PushReply { .. }
            | GfsMessage::WriteReply { .. }
            | GfsMessage::PrepareReply { .. }
            | GfsMessage::GrantReply(_)
            | GfsMessage::RevokeReply(_)
            | GfsMessage::Heartbeat(_)
            | GfsMessage::ProbeReply { .. }
            | GfsMessage::CloneReply { .. }
            | GfsMessage::Log { .. }
            | GfsMessage::LogReply { .. } => {}
        }
        Ok(())
    }

    pub(crate) fn on_timer(&mut self, ctx: &mut Ctx<'_>, timer: GfsTimer) -> DiskResult {
        match timer {
            GfsTimer::Heartbeat => self.send_heartbeat(ctx),
            GfsTimer::Mutations => self.check_pending_mutations(ctx),
            GfsTimer::Clone(chunk) => self.request_next_piece(ctx, chunk),
            GfsTimer::Scan => self.scan_next_replica(ctx)?,
            // The client library handles this timer.
            GfsTimer::Operation(_) => {}
        }
        Ok(())
    }

    /// Reads part of a chunk, for a client or a clone. Returns `None` without a usable replica.
    fn read(
        &mut self,
        ctx: &mut Ctx<'_>,
        chunk: ChunkId,
        version: Version,
        range: Range<u64>,
    ) -> DiskResult<Option<ChunkData>> {
        // Section 4.5: the reader has the version from the master. An older replica is stale.
        let current = self.replicas.get(&chunk).filter(|replica| replica.version() >= version);
        let Some(Replica { file, .. }) = current else {
            // The master may have sent the reader here, so its view needs correcting.
            self.owes_full_report = true;
            return Ok(None);
        };

        // Section 5.2: the chunkserver verifies the checksums before it returns any data, so
        // corruption never spreads to a client or a clone.
        let path = path_of(chunk);
        planted!(self, ChecksumsIgnored => return bugs::read_unverified(ctx, file, &path, range));
        match file.read(&mut ctx.disk(), &path, range)? {
            Ok(content) => Ok(Some(ChunkData { content, chunk_len: file.len() })),
            Err(ChecksumError) => {
                self.delete_corrupt_replica(ctx, chunk)?;
                Ok(None)
            }
        }
    }

    /// The master misses the replica in the next full report, and re-replicates the chunk.
    fn delete_corrupt_replica(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) -> DiskResult {
        ctx.note(|| format!("deletes its corrupt replica of chunk {chunk}"));
        self.owes_full_report = true;
        self.delete_replica(ctx, chunk)
    }

    /// Section 5.2: a background scan finds corruption in chunks that are rarely read. Otherwise
    /// the master would count a corrupt replica as a good one.
    fn scan_next_replica(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        let Some(full_pass) = self.params.scan else { return Ok(()) };
        let next = self.replicas_after(self.last_scanned).next().map(|(chunk, _)| *chunk);
        if let Some(chunk) = next {
            self.last_scanned = Some(chunk);
            self.read(ctx, chunk, NO_VERSION, 0..u64::MAX)?;
        }
        let replica_count = self.replicas.len().max(1) as u32;
        ctx.set_timer(GfsTimer::Scan, full_pass.duration() / replica_count);
        Ok(())
    }

    /// All replicas, starting after the chunk `previous` and wrapping around.
    fn replicas_after(
        &self,
        previous: Option<ChunkId>,
    ) -> impl Iterator<Item = (&ChunkId, &Replica)> {
        let first = previous.map_or(0, |chunk| chunk + 1);
        self.replicas.range(first..).chain(self.replicas.range(..first))
    }

    fn send_heartbeat(&mut self, ctx: &mut Ctx<'_>) {
        // Section 4.4.1: a regular heartbeat reports only a subset of the replicas. The subsets
        // take turns, so the master eventually sees every orphaned or stale replica.
        let previous = if self.owes_full_report { None } else { self.last_reported };
        let limit = if self.owes_full_report { usize::MAX } else { REPORTS_PER_HEARTBEAT };
        let mut reports = Vec::with_capacity(limit.min(self.replicas.len()));
        let durable = self.replicas_after(previous).filter(|(_, replica)| !replica.awaits_sync);
        for (chunk, replica) in durable.take(limit) {
            reports.push(ChunkVersion { chunk: *chunk, version: replica.version() });
        }
        self.last_reported = reports.last().map(|report| report.chunk);

        let now = ctx.monotonic_clock();
        let heartbeat = Heartbeat {
            incarnation: ctx.incarnation(),
            clock: now,
            reports,
            is_full_report: self.owes_full_report,
            replica_count: self.replicas.len() as u64,
            leases_to_extend: self.take_leases_to_extend(now),
        };
        let copies = std::iter::repeat_n(Box::new(heartbeat), self.masters.len());
        for (master, copy) in self.masters.iter().zip(copies) {
            ctx.send(*master, GfsMessage::Heartbeat(copy));
        }
        if std::mem::take(&mut self.owes_full_report) {
            self.offered_at = now;
        }
        ctx.set_timer(GfsTimer::Heartbeat, self.params.heartbeat.duration());
    }

    fn on_probe(&mut self, ctx: &mut Ctx<'_>, master: NodeId, boot: u32) {
        self.owes_full_report = true;
        let next = HeartbeatId { incarnation: ctx.incarnation(), clock: ctx.monotonic_clock() };
        ctx.send(master, GfsMessage::ProbeReply { boot, next });
    }

    /// The master has found these replicas orphaned, stale or excess.
    fn on_discard(
        &mut self,
        ctx: &mut Ctx<'_>,
        replicas: Vec<ChunkVersion>,
        seen: HeartbeatId,
    ) -> DiskResult {
        // The master may count on a replica that this host has offered since, even if its version
        // is the same. A later heartbeat makes the master repeat an order that still holds.
        let is_late = seen < HeartbeatId { incarnation: ctx.incarnation(), clock: self.offered_at };
        planted!(self, LateReportDeletes => let is_late = false);
        if is_late {
            return Ok(());
        }
        for ChunkVersion { chunk, version: judged_version } in replicas {
            let Some(replica) = self.replicas.get(&chunk) else { continue };
            // A clone or a lease may have updated the replica since the report that the master
            // judged. It may even be the last current one by now.
            let version = replica.version();
            planted!(self, LateReportDeletes => let judged_version = version);
            if version <= judged_version {
                ctx.note(|| format!("deletes its replica of chunk {chunk} (version {version})"));
                self.delete_replica(ctx, chunk)?;
            }
        }
        Ok(())
    }

    fn delete_replica(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) -> DiskResult {
        let removed = self.replicas.remove(&chunk);
        assert!(removed.is_some(), "there is no replica of chunk {chunk} to delete");
        ctx.disk().remove(&path_of(chunk))
    }

    /// Draws the replicas, newest first. Those of equal length have equal colours.
    pub(crate) fn draw(&self, picture: &mut Picture) {
        let tiles = self.replicas.iter().rev().map(|(chunk, replica)| {
            let length = replica.file.len();
            let tile = Tile::new(format_args!("{length} B")).color(length);
            (chunk, tile.note(format_args!("v{}", replica.version())))
        });
        picture.table("chunks: length and version", tiles);
    }
}
