//! The chunkserver: stores replicas as files and orders mutations while it holds a lease.

mod cloning;
mod mutations;

use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use seedbed_sim::{DiskResult, NodeId, VecMap, VecSet};
use serde::Serialize;

use self::cloning::IncomingClone;
use self::mutations::{PendingMutation, PushBuffer};
use super::bugs::Bug;
use super::message::{CallId, GfsMessage, Origin, Outcome, ServerHeartbeat};
use super::namespace::ChunkId;
use super::node::{Ctx, GfsTimer};
use super::params::GfsParams;
use crate::extents::{ChecksumError, Extents, Integrity};
use seedbed_common::Content;

/// The path prefix of the replicas on disk.
pub(super) const CHUNKS: &str = "chunks/";

/// The capacity of the push buffer and of the reply cache, in mutations.
const BUFFERED_MUTATIONS: usize = 1_000;

/// The number of low bits in a serial number that count the mutations under one lease.
const SERIAL_BITS: u32 = 24;

/// The number of chunks that each heartbeat reports for the master to check (section 4.4).
const CHUNKS_PER_REPORT: usize = 20;

#[derive(Debug, Serialize)]
pub(super) struct Chunkserver {
    #[serde(skip)]
    params: GfsParams,
    /// The master first, then its shadows.
    #[serde(skip)]
    masters: Vec<NodeId>,
    pub(super) replicas: VecMap<ChunkId, Replica>,
    /// The leased chunks, to avoid scanning all replicas. May include expired leases.
    #[serde(skip)]
    leased: VecSet<ChunkId>,
    /// The buffer of pushed data. `pushed_in_order` gives the eviction order.
    #[serde(skip)]
    pushed: VecMap<CallId, PushBuffer>,
    #[serde(skip)]
    pushed_in_order: VecDeque<CallId>,
    /// On a primary: mutations that some replica has not confirmed.
    pending: VecMap<CallId, PendingMutation>,
    /// The outcomes of finished mutations, for answering retries.
    #[serde(skip)]
    settled: VecMap<CallId, Outcome>,
    #[serde(skip)]
    settled_in_order: VecDeque<CallId>,
    /// The clones in progress.
    copying: VecMap<ChunkId, IncomingClone>,
    /// The last chunk reported in a heartbeat.
    #[serde(skip)]
    named: ChunkId,
    #[serde(skip)]
    has_told_all: bool,
    /// The last chunk checked for corruption.
    #[serde(skip)]
    scanned: ChunkId,
}

/// A replica of a chunk. The file stores the version as its mark (see `extents.rs`).
#[derive(Debug, Serialize)]
pub(super) struct Replica {
    pub(super) extents: Extents,
    /// Whether a crash may have truncated the replica.
    torn: bool,
    pub(super) lease: Option<Lease>,
    /// Leases up to this version are revoked, even if their grant has not arrived yet.
    revoked: u64,
}

impl Replica {
    fn new(extents: Extents, torn: bool) -> Replica {
        Replica { extents, torn, lease: None, revoked: 0 }
    }
}

/// The right to order a chunk's mutations.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Lease {
    /// The expiry time on this host's monotonic clock.
    pub(super) until: Duration,
    secondaries: Vec<NodeId>,
    /// The serial number of the last mutation.
    serial: u64,
    /// Whether there was a mutation since the last request for an extension.
    used: bool,
}

impl Lease {
    pub(super) fn secondaries(&self) -> &[NodeId] {
        &self.secondaries
    }
}

pub(super) fn path_of(chunk: ChunkId) -> String {
    format!("{CHUNKS}{chunk}")
}

impl Chunkserver {
    /// The numbers of replicas, running clones and pending mutations.
    pub(super) fn counts(&self) -> Vec<u64> {
        [self.replicas.len(), self.copying.len(), self.pending.len()].map(|it| it as u64).to_vec()
    }

    pub(super) fn boot(
        ctx: &mut Ctx<'_>,
        params: &GfsParams,
        masters: Vec<NodeId>,
    ) -> DiskResult<Chunkserver> {
        let mut server = Chunkserver {
            params: params.clone(),
            masters,
            replicas: VecMap::new(),
            leased: VecSet::new(),
            pushed: VecMap::new(),
            pushed_in_order: VecDeque::new(),
            pending: VecMap::new(),
            settled: VecMap::new(),
            settled_in_order: VecDeque::new(),
            copying: VecMap::new(),
            named: 0,
            has_told_all: false,
            scanned: 0,
        };
        let mut disk = ctx.disk();
        for path in disk.list(CHUNKS) {
            let Ok(chunk) = path[CHUNKS.len()..].parse() else { continue };
            let (extents, health) = Extents::open(&mut disk, &path)?;
            // Version 0 marks an unfinished clone.
            if health == Integrity::Corrupt || extents.mark() == 0 {
                disk.remove(&path)?;
                continue;
            }
            let torn = health == Integrity::Torn;
            server.replicas.insert(chunk, Replica::new(extents, torn));
        }
        Ok(server)
    }

    /// Whether this host holds any lease at local time `now`.
    pub(super) fn leads_at(&self, now: Duration) -> bool {
        let lease = |chunk| self.replicas.get(chunk)?.lease.as_ref();
        self.leased.iter().filter_map(lease).any(|lease| lease.until > now)
    }

    /// Sends a heartbeat with a full or partial report of the replicas.
    pub(super) fn beat(&mut self, ctx: &mut Ctx<'_>) {
        let now = ctx.monotonic_clock();
        let holds: Vec<(ChunkId, u64, bool)> = if self.has_told_all {
            let rest = self.replicas.range(self.named + 1..).chain(self.replicas.range(..));
            let count = CHUNKS_PER_REPORT.min(self.replicas.len());
            rest.take(count).map(|(id, it)| (*id, it.extents.mark(), it.torn)).collect()
        } else {
            let all = self.replicas.iter();
            all.map(|(id, it)| (*id, it.extents.mark(), it.torn)).collect()
        };
        self.named = holds.last().map_or(0, |(id, ..)| *id);
        let mut extend = Vec::new();
        self.leased.retain(|id| {
            let Some(replica) = self.replicas.get_mut(id) else { return false };
            let Some(lease) = &mut replica.lease else { return false };
            if lease.until > now && std::mem::take(&mut lease.used) {
                extend.push((*id, replica.extents.mark()));
            }
            lease.until > now
        });
        let beat = ServerHeartbeat {
            incarnation: ctx.incarnation(),
            at: now,
            holds,
            all: !self.has_told_all,
            count: self.replicas.len() as u64,
            extend,
        };
        for master in &self.masters {
            ctx.send(*master, GfsMessage::Beat(Box::new(beat.clone())));
        }
        self.has_told_all = true;
        ctx.set_timer(GfsTimer::Beat, self.params.heartbeat.duration());
    }

    /// Checks the next replica for corruption, paced so that a full pass takes `params.scan`.
    pub(super) fn scan(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        let Some(round) = self.params.scan else { return Ok(()) };
        let mut next = self.replicas.range(self.scanned + 1..).chain(self.replicas.range(..));
        if let Some((chunk, _)) = next.next() {
            self.scanned = *chunk;
            self.read(ctx, self.scanned, 0, 0..u64::MAX)?;
        }
        let count = self.replicas.len().max(1) as u32;
        ctx.set_timer(GfsTimer::Scan, round.duration() / count);
        Ok(())
    }

    pub(super) fn on_message(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        message: GfsMessage,
    ) -> DiskResult {
        match message {
            GfsMessage::Read(call, chunk, version, range) => {
                let found = self.read(ctx, chunk, version, range)?;
                ctx.sync();
                ctx.send(from, GfsMessage::Found(call, found));
            }
            GfsMessage::Push(call, piece, rest) => self.on_push(ctx, call, piece, rest),
            GfsMessage::Change(call, chunk, version, at) => {
                self.on_change(ctx, call, (chunk, version), at)?;
            }
            GfsMessage::Apply(order) => self.on_apply(ctx, from, *order)?,
            GfsMessage::Applied(call, is_done) => self.on_applied(ctx, from, call, is_done),
            GfsMessage::Durable(call) => self.on_applied(ctx, ctx.me(), call, true),
            GfsMessage::Prepare(chunk, version, origin) => {
                let is_ready = self.prepare(ctx, chunk, version, origin)?;
                let at = ctx.monotonic_clock();
                ctx.sync();
                ctx.send(from, GfsMessage::Prepared(chunk, version, is_ready, at));
            }
            GfsMessage::Grant(chunk, version, since, secondaries) => {
                self.on_grant(ctx, from, (chunk, version), since, secondaries);
            }
            GfsMessage::Revoke(chunk, version) => {
                if let Some(replica) = self.replicas.get_mut(&chunk) {
                    replica.lease = None;
                    replica.revoked = replica.revoked.max(version);
                }
                ctx.send(from, GfsMessage::Revoked(chunk, version));
            }
            GfsMessage::Extended(leases, since) => {
                for (chunk, version) in leases {
                    if let Some(replica) = self.replicas.get_mut(&chunk)
                        && replica.extents.mark() == version
                        && let Some(lease) = &mut replica.lease
                    {
                        lease.until = lease.until.max(since + self.params.lease.duration());
                        self.leased.insert(chunk);
                    }
                }
            }
            GfsMessage::TellAll => self.has_told_all = false,
            GfsMessage::Discard(list) => self.discard(ctx, list)?,
            GfsMessage::Clone(chunk, version, source) => {
                self.begin_copy(ctx, chunk, version, source)?;
            }
            GfsMessage::Copy(chunk, version, offset) => {
                let range = offset..offset + self.params.piece.0;
                let len = self.replicas.get(&chunk).map_or(0, |it| it.extents.len());
                let found = self.read(ctx, chunk, version, range)?;
                let found = found.map(|(content, _)| (content, len));
                ctx.sync();
                ctx.send(from, GfsMessage::Copied(chunk, offset, found));
            }
            GfsMessage::Copied(chunk, offset, found) => {
                self.on_copied(ctx, from, chunk, offset, found)?;
            }
            // For masters and clients.
            GfsMessage::Ask(..)
            | GfsMessage::Told(..)
            | GfsMessage::Found(..)
            | GfsMessage::Pushed(_)
            | GfsMessage::Changed(..)
            | GfsMessage::Prepared(..)
            | GfsMessage::Granted(..)
            | GfsMessage::Revoked(..)
            | GfsMessage::Beat(_)
            | GfsMessage::Cloned(..)
            | GfsMessage::Log(..)
            | GfsMessage::Followed(_) => {}
        }
        Ok(())
    }

    /// Reads part of a chunk. A corrupt replica is deleted, and the next heartbeat tells the
    /// master.
    fn read(
        &mut self,
        ctx: &mut Ctx<'_>,
        chunk: ChunkId,
        version: u64,
        range: Range<u64>,
    ) -> DiskResult<Option<(Content, u64)>> {
        let path = path_of(chunk);
        let Some(replica) =
            self.replicas.get(&chunk).filter(|replica| replica.extents.mark() >= version)
        else {
            // The master's view may be out of date, so send it a full report.
            self.has_told_all = false;
            return Ok(None);
        };
        // planted bug checksums-ignored
        if self.params.bug == Some(Bug::ChecksumsIgnored) {
            let content = replica.extents.read_unverified(&mut ctx.disk(), &path, range)?;
            return Ok(Some((content, replica.extents.len())));
        }
        match replica.extents.read(&mut ctx.disk(), &path, range)? {
            Ok(content) => Ok(Some((content, replica.extents.len()))),
            Err(ChecksumError) => {
                ctx.note(|| format!("deletes its corrupt replica of chunk {chunk}"));
                self.replicas.remove(&chunk);
                ctx.disk().remove(&path)?;
                self.has_told_all = false;
                Ok(None)
            }
        }
    }

    /// Sets a replica's version, creating it from `origin` if needed. Returns false on failure.
    fn prepare(
        &mut self,
        ctx: &mut Ctx<'_>,
        chunk: ChunkId,
        version: u64,
        origin: Option<Origin>,
    ) -> DiskResult<bool> {
        let path = path_of(chunk);
        if !self.replicas.contains_key(&chunk) {
            let Some(origin) = origin else { return Ok(false) };
            // This request is late: the chunk already exists elsewhere and is being cloned here.
            if self.copying.contains_key(&chunk) {
                return Ok(false);
            }
            let mut extents = Extents::default();
            if let Origin::CopyOf(other) = origin {
                let Some(other_replica) = self.replicas.get(&other) else { return Ok(false) };
                let range = 0..u64::MAX;
                let Ok(content) =
                    other_replica.extents.read(&mut ctx.disk(), &path_of(other), range)?
                else {
                    return Ok(false);
                };
                extents.write(&mut ctx.disk(), &path, 0, &content, 0)?;
            }
            self.replicas.insert(chunk, Replica::new(extents, false));
        }
        let replica = self.replicas.get_mut(&chunk).expect("inserted above");
        if replica.extents.mark() > version {
            return Ok(false);
        }
        ctx.note(|| format!("stores version {version} of chunk {chunk}"));
        replica.lease = None;
        replica.torn = false;
        replica.extents.set_mark(&mut ctx.disk(), &path, version)?;
        Ok(true)
    }

    fn on_grant(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        (chunk, version): (ChunkId, u64),
        since: Duration,
        secondaries: Vec<NodeId>,
    ) {
        let Some(replica) = self.replicas.get_mut(&chunk) else { return };
        // The lease may have been revoked or may have expired while the grant was in flight.
        let until = since + self.params.lease.duration();
        let is_over = replica.revoked >= version || until <= ctx.monotonic_clock();
        if replica.extents.mark() != version || is_over {
            return;
        }
        // The high bits hold the version, so a later primary assigns higher serial numbers.
        let serial = (version << SERIAL_BITS).max(replica.extents.serial_last());
        replica.lease = Some(Lease { until, secondaries, serial, used: false });
        self.leased.insert(chunk);
        ctx.note(|| {
            format!("holds the lease on chunk {chunk} for {:.1?}", self.params.lease.duration())
        });
        ctx.send(from, GfsMessage::Granted(chunk, version));
    }

    /// Deletes the listed replicas, unless they are newer than the version that the master saw.
    fn discard(&mut self, ctx: &mut Ctx<'_>, list: Vec<(ChunkId, u64)>) -> DiskResult {
        for (chunk, version) in list {
            let Some(replica) = self.replicas.get(&chunk) else { continue };
            // planted bug late-report-deletes
            let is_meant = replica.extents.mark() <= version
                || self.params.bug == Some(Bug::LateReportDeletes);
            if is_meant {
                ctx.note(|| {
                    format!(
                        "deletes its replica of chunk {chunk} (version {})",
                        replica.extents.mark()
                    )
                });
                self.replicas.remove(&chunk);
                ctx.disk().remove(&path_of(chunk))?;
            }
        }
        Ok(())
    }
}
