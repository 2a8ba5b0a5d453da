//! The master: manages the namespace, chunk locations and leases.
//!
//! A *shadow* is a read-only master. It follows the operation log and receives the same heartbeats,
//! so files stay readable while the master is down (section 5.1.3).

mod chunks;
mod leases;
pub(super) mod log;
pub(super) mod placement;
mod repair;

use std::time::Duration;

use seedbed_sim::{DiskResult, NodeId, VecMap, VecSet};
use serde::Serialize;

use self::chunks::{Activity, ChunkState};
use self::log::Log;
use super::bugs::Bug;
use super::message::{CallId, ChunkLocation, GfsMessage, Reply, Request, ServerHeartbeat};
use super::namespace::{Change, ChunkId, Namespace};
use super::node::{Ctx, GfsTimer};
use super::params::GfsParams;
use seedbed_common::services::files::{FileOp, FileRet, ListedFile};

/// A master, or a shadow of one.
#[derive(Debug, Serialize)]
pub(super) struct Master {
    #[serde(skip)]
    params: GfsParams,
    pub(super) is_shadow: bool,
    #[serde(skip)]
    pub(super) names: Namespace,
    log: Log,
    pub(super) chunk_states: VecMap<ChunkId, ChunkState>,
    /// An index of the busy chunks ([`ChunkState::is_busy`]), to avoid scanning every chunk. Insert
    /// a chunk whenever it gets an activity or a waiting client. `check_leases` removes the chunks
    /// that are no longer busy.
    #[serde(skip)]
    at_work: VecSet<ChunkId>,
    servers: VecMap<NodeId, Server>,
    /// Leases granted before the restart may be valid until this time.
    quiet_until: Duration,
    /// When this master first saw each removed file in the trash.
    #[serde(skip)]
    trash: VecMap<u64, Duration>,
    /// Chunks with too few or too many replicas, ordered by replica count.
    short: VecSet<(usize, ChunkId)>,
    /// The number of placements so far, used to break ties.
    placed: u64,
}

/// The master's view of a chunkserver.
#[derive(Debug, Default, Serialize)]
struct Server {
    incarnation: u32,
    heard: Duration,
    chunks: VecSet<ChunkId>,
    /// The version of each excess replica that this server was told to delete. A heartbeat that
    /// was already in flight may still report it.
    trimmed: VecMap<ChunkId, u64>,
    /// The number of clones in progress to this server.
    coming: u64,
}

impl Master {
    pub(super) fn boot(
        ctx: &mut Ctx<'_>,
        params: &GfsParams,
        is_shadow: bool,
    ) -> DiskResult<Master> {
        let (log, names) = Log::open(ctx)?;
        // planted bug lease-not-waited-out
        let may_grant = params.bug == Some(Bug::LeaseNotWaitedOut) || ctx.incarnation() == 1;
        let quiet_until =
            if may_grant { Duration::ZERO } else { ctx.monotonic_clock() + safe_lease(params) };
        let chunk_states = names.chunks().map(|(id, _)| (id, ChunkState::default())).collect();
        Ok(Master {
            params: params.clone(),
            is_shadow,
            names,
            log,
            chunk_states,
            at_work: VecSet::new(),
            servers: VecMap::new(),
            quiet_until,
            trash: VecMap::new(),
            short: VecSet::new(),
            placed: 0,
        })
    }

    pub(super) fn on_message(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        message: GfsMessage,
    ) -> DiskResult {
        // A heartbeat may report a clone before `Cloned` does.
        let is_repairing = !self.short.is_empty() && self.copies().next().is_some();
        match message {
            GfsMessage::Ask(call, question) => self.on_ask(ctx, call, question)?,
            GfsMessage::Beat(beat) => self.on_beat(ctx, from, *beat),
            GfsMessage::Log(first, logged) if self.is_shadow => {
                self.log.follow(ctx, &mut self.names, first, *logged)?;
                self.sync_chunk_states();
                ctx.sync();
                ctx.send(from, GfsMessage::Followed(self.names.changes()));
            }
            GfsMessage::Followed(changes) if from == ctx.me() => self.log.trim(ctx, changes)?,
            GfsMessage::Followed(changes) => {
                self.log.on_followed(ctx, &self.names, from, changes);
            }
            GfsMessage::Prepared(chunk, version, is_ready, at) => {
                self.on_prepared(ctx, from, (chunk, version), is_ready, at)?;
            }
            GfsMessage::Granted(chunk, version) => self.on_granted(ctx, from, chunk, version)?,
            GfsMessage::Revoked(chunk, version) => self.on_revoked(ctx, from, chunk, version)?,
            GfsMessage::Cloned(chunk, version, is_whole) => {
                self.on_cloned(ctx, from, (chunk, version), is_whole)?;
            }
            // For chunkservers and clients, or for a shadow.
            GfsMessage::Told(..)
            | GfsMessage::Read(..)
            | GfsMessage::Found(..)
            | GfsMessage::Push(..)
            | GfsMessage::Pushed(_)
            | GfsMessage::Change(..)
            | GfsMessage::Changed(..)
            | GfsMessage::Apply(_)
            | GfsMessage::Applied(..)
            | GfsMessage::Durable(_)
            | GfsMessage::Prepare(..)
            | GfsMessage::Grant(..)
            | GfsMessage::Revoke(..)
            | GfsMessage::Extended(..)
            | GfsMessage::TellAll
            | GfsMessage::Discard(_)
            | GfsMessage::Clone(..)
            | GfsMessage::Copy(..)
            | GfsMessage::Copied(..)
            | GfsMessage::Log(..) => {}
        }
        if is_repairing && self.short.is_empty() {
            ctx.reached("chunks-repaired");
        }
        Ok(())
    }

    /// Runs periodic maintenance: failure detection, leases, garbage collection and repair.
    pub(super) fn run_maintenance(&mut self, ctx: &mut Ctx<'_>, master: NodeId) -> DiskResult {
        ctx.set_timer(GfsTimer::Beat, self.params.heartbeat.duration());
        let (now, patience) = (ctx.monotonic_clock(), self.params.dead_after.duration());
        let is_silent = |(_, server): &(&NodeId, &Server)| now - server.heard >= patience;
        let gone: Vec<NodeId> =
            self.servers.iter().filter(is_silent).map(|(host, _)| *host).collect();
        for host in gone {
            ctx.note(|| format!("declares chunkserver {host} dead"));
            ctx.reached("chunkserver-lost");
            self.lose_server(host);
        }
        if self.is_shadow {
            ctx.send(master, GfsMessage::Followed(self.names.changes()));
            return Ok(());
        }
        self.log.replicate(ctx, &self.params, &self.names);
        self.check_leases(ctx)?;
        self.empty_trash(ctx)?;
        self.repair(ctx)
    }

    fn empty_trash(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        let now = ctx.monotonic_clock();
        let numbers: Vec<u64> = self.names.trash().collect();
        for number in numbers {
            let since = *self.trash.entry(number).or_insert(now);
            if now - since >= self.params.trash.duration() {
                self.trash.remove(&number);
                self.change(ctx, Change::Empty(number))?;
                let names = &self.names;
                self.chunk_states.retain(|id, _| names.chunk(*id).is_some());
                self.short.retain(|(_, id)| names.chunk(*id).is_some());
            }
        }
        Ok(())
    }

    fn change(&mut self, ctx: &mut Ctx<'_>, change: Change) -> DiskResult {
        if let Change::Version(chunk, version) = change {
            ctx.note(|| format!("logs version {version} of chunk {chunk}"));
        }
        self.log.write(ctx, &mut self.names, change)
    }

    fn reply(&mut self, ctx: &mut Ctx<'_>, call: CallId, reply: Reply) {
        self.log.send_when_durable(ctx, &self.params, call.host, GfsMessage::Told(call, reply));
    }
}

/// Queries for milestones.
impl Master {
    /// Whether every chunk has the configured number of replicas.
    pub(super) fn is_complete(&self) -> bool {
        !self.is_shadow && self.short.is_empty() && !self.servers.is_empty()
    }
}

/// Clients.
impl Master {
    fn on_ask(&mut self, ctx: &mut Ctx<'_>, call: CallId, question: Request) -> DiskResult {
        match question {
            Request::Find(name, index) => {
                let reply = self.find(&name, index);
                // If no replica is known yet, let the client time out and retry.
                if !matches!(&reply, Reply::Place(place) if place.holders.is_empty()) {
                    ctx.send(call.host, GfsMessage::Told(call, reply));
                }
                Ok(())
            }
            Request::Names(FileOp::List(prefix)) => {
                let reply = Reply::Done(FileRet::Listed(self.list(&prefix)));
                ctx.send(call.host, GfsMessage::Told(call, reply));
                Ok(())
            }
            _ if self.is_shadow => Ok(()),
            Request::Names(op) => self.on_names(ctx, call, op),
            Request::Lease(name, ..) if self.names.is_sealed(&name) => {
                self.reply(ctx, call, Reply::Done(FileRet::Sealed));
                Ok(())
            }
            Request::Lease(name, index, failed) => self.on_lease(ctx, call, name, index, failed),
        }
    }

    fn find(&self, name: &str, index: Option<u32>) -> Reply {
        let Some(mut chunks) = self.names.file(name) else { return Reply::NoFile };
        // The last chunk of a sealed file may never get its first lease, and so has no replicas.
        while let [rest @ .., last] = chunks
            && self.names.is_sealed(name)
            && self.names.chunk(*last).is_some_and(|it| it.version == 0)
        {
            chunks = rest;
        }
        let count = chunks.len() as u32;
        let index = index.unwrap_or(count.saturating_sub(1));
        match chunks.get(index as usize) {
            None => Reply::Beyond(count),
            Some(chunk) => Reply::Place(self.locate(*chunk, index, count)),
        }
    }

    /// A chunk's location, with the primary listed first.
    fn locate(&self, chunk: ChunkId, index: u32, count: u32) -> ChunkLocation {
        let version = self.names.chunk(chunk).map_or(0, |it| it.version);
        let state = self.chunk_states.get(&chunk);
        let mut holders = state.map(|it| it.holders.clone()).unwrap_or_default();
        // The primary may have lost its replica.
        if let Some(Activity::Leased { primary, .. }) = state.map(|it| &it.work)
            && let Some(at) = holders.iter().position(|host| host == primary)
        {
            holders[..=at].rotate_right(1);
        }
        ChunkLocation { chunk, version, index, count, holders }
    }

    fn list(&self, prefix: &str) -> Vec<ListedFile> {
        let files = self.names.starting_with(prefix);
        let listed = files.map(|(name, chunks)| {
            let state = chunks.first().and_then(|chunk| self.chunk_states.get(chunk));
            let holders = state.map(|it| it.holders.clone()).unwrap_or_default();
            ListedFile { name: name.to_owned(), holders }
        });
        listed.collect()
    }

    /// Applies a namespace operation immediately and replies once it is durable.
    fn on_names(&mut self, ctx: &mut Ctx<'_>, call: CallId, op: FileOp) -> DiskResult {
        let is_there = |name: &String| self.names.file(name).is_some();
        let (change, ret) = match op {
            FileOp::Create(name) if is_there(&name) => (None, FileRet::Done),
            FileOp::Create(name) => (Some(Change::Create(name)), FileRet::Done),
            FileOp::Rename(from, to) if is_there(&from) => {
                (Some(Change::Rename(from, to)), FileRet::Done)
            }
            // A retry of a completed rename.
            FileOp::Rename(_, to) if is_there(&to) => (None, FileRet::Done),
            FileOp::Remove(name) if is_there(&name) => (Some(Change::Remove(name)), FileRet::Done),
            FileOp::Remove(_) => (None, FileRet::Done),
            FileOp::Snapshot(from, to) if is_there(&from) => {
                return self.snapshot(ctx, call, from, to);
            }
            FileOp::Seal(name) => return self.seal(ctx, call, name),
            FileOp::Rename(..) | FileOp::Snapshot(..) => (None, FileRet::NoFile),
            FileOp::Read(..)
            | FileOp::Write(..)
            | FileOp::Append(..)
            | FileOp::List(_)
            | FileOp::Length(_) => return Ok(()),
        };
        if let Some(change) = change {
            self.change(ctx, change)?;
        }
        self.reply(ctx, call, Reply::Done(ret));
        Ok(())
    }

    /// Forbids new leases, and replies once the current ones have ended. The client retries until
    /// then.
    fn seal(&mut self, ctx: &mut Ctx<'_>, call: CallId, name: String) -> DiskResult {
        let mut is_free = true;
        for chunk in self.names.file(&name).unwrap_or_default().to_vec() {
            self.chunk_states.entry(chunk).or_default().waiting.clear();
            is_free &= self.try_quiesce(ctx, chunk);
        }
        if !self.names.is_sealed(&name) {
            self.change(ctx, Change::Seal(name))?;
        }
        if is_free {
            self.reply(ctx, call, Reply::Done(FileRet::Done));
        }
        Ok(())
    }

    /// Creates a copy-on-write snapshot (section 3.4). The master must first revoke all leases on
    /// the file. The client retries until then.
    fn snapshot(
        &mut self,
        ctx: &mut Ctx<'_>,
        call: CallId,
        from: String,
        to: String,
    ) -> DiskResult {
        let chunks = self.names.file(&from).unwrap_or_default().to_vec();
        // A retry of a completed snapshot.
        if self.names.file(&to).is_some() {
            self.reply(ctx, call, Reply::Done(FileRet::Done));
            return Ok(());
        }
        let mut is_free = true;
        for chunk in chunks {
            is_free &= self.try_quiesce(ctx, chunk);
        }
        if is_free {
            self.change(ctx, Change::Snapshot(from, to))?;
            self.reply(ctx, call, Reply::Done(FileRet::Done));
        }
        Ok(())
    }
}

/// Chunkservers.
impl Master {
    fn on_beat(&mut self, ctx: &mut Ctx<'_>, from: NodeId, beat: ServerHeartbeat) {
        let is_new =
            self.servers.get(&from).is_none_or(|server| server.incarnation != beat.incarnation);
        if is_new {
            self.lose_server(from);
            self.servers
                .insert(from, Server { incarnation: beat.incarnation, ..Server::default() });
            if !beat.all {
                ctx.send(from, GfsMessage::TellAll);
            }
        }
        let server = self.servers.get_mut(&from).expect("inserted above");
        server.heard = ctx.monotonic_clock();
        if beat.all {
            let named: VecSet<ChunkId> = beat.holds.iter().map(|(chunk, ..)| *chunk).collect();
            let missing: Vec<ChunkId> = server.chunks.difference(&named).copied().collect();
            missing.into_iter().for_each(|chunk| self.lose_replica(chunk, from));
        }
        let mut unwanted = Vec::new();
        for (chunk, version, torn) in beat.holds {
            if !self.on_replica_report(ctx, from, chunk, version, torn) {
                ctx.note(|| format!("rejects chunk {chunk} on {from} (version {version})"));
                unwanted.push((chunk, version));
            }
        }
        if self.is_shadow {
            return;
        }
        if !unwanted.is_empty() {
            ctx.send(from, GfsMessage::Discard(unwanted));
        }
        let extended = self.extend_leases(ctx, from, beat.extend);
        if !extended.is_empty() {
            ctx.send(from, GfsMessage::Extended(extended, beat.at));
        }
    }

    /// Forgets a chunkserver and its replicas until it reports again.
    fn lose_server(&mut self, host: NodeId) {
        let Some(server) = self.servers.remove(&host) else { return };
        server.chunks.into_iter().for_each(|chunk| self.lose_replica(chunk, host));
        self.end_copies_to(host);
    }
}

fn safe_lease(params: &GfsParams) -> Duration {
    seedbed_common::parts::lease::lease_with_drift(params.lease.duration())
}
