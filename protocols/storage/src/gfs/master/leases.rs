//! Leases: for each chunk that is written to, one of its replicas orders the changes, for a while
//! (section 3.1).
//!
//! Each lease comes with a new version of the chunk. Whoever was away when it was given out has an
//! older one, and is known by that when it comes back (section 4.5). So a lease takes three steps:
//! the replicas take the version, it is written down, and one of them is told that it is the
//! primary. In another order a crash of the master would make all replicas stale. Versions of each
//! life of the master are higher than those of the one before: what was offered then and not
//! written down is never offered again.
//!
//! A replica that was asked to take a version and does not answer may have it all the same, and
//! miss what is changed afterwards. So the others get another version, until all that were asked
//! have answered: whoever has the version of a lease has been there from its beginning.
//!
//! A lease counts from a moment on the primary's own clock at which it had answered already: it
//! ends there before it ends here, however long messages take.

use std::time::Duration;

use seedbed_sim::{DiskResult, NodeId};

use super::chunks::{Holding, Waiting, Work};
use super::placement::{self, Candidate};
use super::{Ctx, Master, safe_lease};
use crate::gfs::bugs::Bug;
use crate::gfs::message::{CallId, Message, Origin, Reply};
use crate::gfs::names::{Change, ChunkId};

/// In how many bits the versions of one life of the master are counted.
const VERSIONS: u32 = 20;

impl Master {
    /// A client wants to write to a chunk: finds out which it is, and who orders its changes.
    pub(super) fn on_lease(
        &mut self,
        ctx: &mut Ctx<'_>,
        call: CallId,
        name: String,
        index: Option<u32>,
        failed: Option<u64>,
    ) -> DiskResult {
        let count = self.names.file(&name).map_or(0, <[ChunkId]>::len) as u32;
        let index = index.unwrap_or(count.saturating_sub(1));
        for _ in count..=index {
            let chunk = self.names.next_chunk();
            self.change(ctx, Change::Extend(name.clone(), chunk))?;
            let planned = self.plan(ctx);
            self.holdings.entry(chunk).or_default().planned = planned;
        }
        let chunks = self.names.file(&name).unwrap_or_default();
        let (mut chunk, count) = (chunks[index as usize], chunks.len() as u32);
        // Somebody else has it, too: the file gets one of its own.
        if self.names.chunk(chunk).is_some_and(|it| it.files > 1) {
            let (old, new) = (chunk, self.names.next_chunk());
            self.change(ctx, Change::Part(name, index, new))?;
            let holding = self.holdings.entry(new).or_default();
            holding.origin = Some(old);
            let holders = self.holdings.get(&old).map(|it| it.holders.clone()).unwrap_or_default();
            self.holdings.entry(new).or_default().planned = holders;
            chunk = new;
        }
        let version = self.names.chunk(chunk).map_or(0, |it| it.version);
        let holding = self.holdings.entry(chunk).or_default();
        holding
            .waiting
            .retain(|waiting| (waiting.call.host, waiting.call.number) != (call.host, call.number));
        holding.waiting.push(Waiting { call, index, count });
        self.at_work.insert(chunk);
        if let Work::Leased { primary, until } = holding.work {
            if failed == Some(version) {
                holding.work = Work::Revokes { primary, until };
                ctx.send(primary, Message::Revoke(chunk, version));
                return Ok(());
            }
            if until > ctx.elapsed() {
                self.answer_waiting(ctx, chunk);
                return Ok(());
            }
        }
        self.prepare(ctx, chunk)
    }

    /// Where a new chunk goes.
    fn plan(&mut self, ctx: &Ctx<'_>) -> Vec<NodeId> {
        self.placed += 1;
        let candidates = self.candidates(ctx, &[]);
        let count = self.params.replicas as usize;
        // In the beginning not all have been heard of.
        if candidates.len() < count && ctx.elapsed() < self.params.dead_after.duration() {
            return Vec::new();
        }
        placement::choose(&candidates, Default::default(), count, self.placed)
    }

    pub(super) fn candidates(&self, ctx: &Ctx<'_>, without: &[NodeId]) -> Vec<Candidate> {
        let others = self.servers.iter().filter(|(host, _)| !without.contains(host));
        let candidate = |(host, server): (&NodeId, &super::Server)| Candidate {
            host: *host,
            rack: ctx.zone_of(*host),
            load: server.chunks.len() as u64 + server.coming,
        };
        others.map(candidate).collect()
    }

    /// Gives the replicas of a chunk a new version, if nothing else is being done with it.
    pub(super) fn prepare(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) -> DiskResult {
        let now = ctx.elapsed();
        let (before, quiet) =
            (self.names.chunk(chunk).map_or(0, |it| it.version), self.quiet_until);
        let plan_again = self
            .holdings
            .get(&chunk)
            .is_some_and(|it| before == 0 && it.origin.is_none() && it.planned.is_empty());
        if plan_again {
            let planned = self.plan(ctx);
            self.holdings.entry(chunk).or_default().planned = planned;
        }
        let Some(holding) = self.holdings.get_mut(&chunk) else { return Ok(()) };
        let is_free = match holding.work {
            Work::Nothing => before == 0 || now >= quiet,
            Work::Leased { until, .. } | Work::Revokes { until, .. } => now >= until,
            Work::Prepares { .. } | Work::Grants { .. } | Work::Copies { .. } => false,
        };
        let is_new = before == 0;
        let hosts = if is_new { holding.planned.clone() } else { holding.holders.clone() };
        if !is_free || hosts.is_empty() || holding.waiting.is_empty() {
            return Ok(());
        }
        let origin = match holding.origin {
            _ if !is_new => None,
            Some(other) => Some(Origin::CopyOf(other)),
            None => Some(Origin::Empty),
        };
        self.give_version(ctx, chunk, hosts, origin)
    }

    /// Asks some replicas to take the next version.
    fn give_version(
        &mut self,
        ctx: &mut Ctx<'_>,
        chunk: ChunkId,
        hosts: Vec<NodeId>,
        origin: Option<Origin>,
    ) -> DiskResult {
        let before = self.names.chunk(chunk).map_or(0, |it| it.version);
        let Some(holding) = self.holdings.get_mut(&chunk) else { return Ok(()) };
        let missing = hosts.iter().copied().collect();
        holding.work = Work::Prepares { since: ctx.elapsed(), missing, ready: Vec::new() };
        self.at_work.insert(chunk);
        let lowest = u64::from(ctx.incarnation()) << VERSIONS;
        // planted bug version-kept
        let is_kept = self.params.bug == Some(Bug::VersionKept) && before > 0;
        let version = if is_kept { before } else { (holding.offered.max(before) + 1).max(lowest) };
        holding.offered = version;
        // planted bug version-logged-first. A new chunk has no data to lose.
        if self.params.bug == Some(Bug::VersionLoggedFirst) && before > 0 {
            self.change(ctx, Change::Version(chunk, version))?;
        }
        for host in hosts {
            self.log.promise(ctx, &self.params, host, Message::Prepare(chunk, version, origin));
        }
        Ok(())
    }

    pub(super) fn on_prepared(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        (chunk, version): (ChunkId, u64),
        is_ready: bool,
        at: Duration,
    ) -> DiskResult {
        let Some(holding) = self.holdings.get_mut(&chunk) else { return Ok(()) };
        let Work::Prepares { missing, ready, .. } = &mut holding.work else { return Ok(()) };
        if version != holding.offered || !missing.remove(&from) {
            return Ok(());
        }
        if is_ready {
            ready.push((from, at));
        }
        if missing.is_empty() {
            return self.grant(ctx, chunk);
        }
        Ok(())
    }

    /// Nobody else will answer: if all have, the first of them becomes the primary.
    fn grant(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) -> DiskResult {
        let Some(holding) = self.holdings.get_mut(&chunk) else { return Ok(()) };
        let version = holding.offered;
        let Work::Prepares { ready, missing, .. } = std::mem::take(&mut holding.work) else {
            return Ok(());
        };
        let hosts: Vec<NodeId> = ready.iter().map(|(host, _)| *host).collect();
        let Some((primary, at)) = ready.first().copied() else {
            // Nobody has: a new chunk is tried elsewhere.
            holding.planned.clear();
            return Ok(());
        };
        if !missing.is_empty() && self.params.bug != Some(Bug::VersionKept) {
            return self.give_version(ctx, chunk, hosts, None);
        }
        let now = ctx.elapsed();
        let until = now + safe_lease(&self.params);
        holding.work = Work::Grants { since: now, primary, until };
        self.change(ctx, Change::Version(chunk, version))?;
        self.set_replicas(chunk, hosts.clone());
        let secondaries = hosts.into_iter().filter(|host| *host != primary).collect();
        let grant = Message::Grant(chunk, version, at, secondaries);
        self.log.promise(ctx, &self.params, primary, grant);
        Ok(())
    }

    pub(super) fn on_granted(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        chunk: ChunkId,
        version: u64,
    ) -> DiskResult {
        let known = self.names.chunk(chunk).map_or(0, |it| it.version);
        let Some(holding) = self.holdings.get_mut(&chunk) else { return Ok(()) };
        if let Work::Grants { primary, until, .. } = holding.work
            && (primary, known) == (from, version)
        {
            holding.work = Work::Leased { primary, until };
            self.answer_waiting(ctx, chunk);
        }
        Ok(())
    }

    pub(super) fn on_revoked(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        chunk: ChunkId,
        version: u64,
    ) -> DiskResult {
        let known = self.names.chunk(chunk).map_or(0, |it| it.version);
        let Some(holding) = self.holdings.get_mut(&chunk) else { return Ok(()) };
        if let Work::Revokes { primary, .. } = holding.work
            && (primary, known) == (from, version)
        {
            holding.work = Work::Nothing;
            return self.go_on(ctx, chunk);
        }
        Ok(())
    }

    /// Nobody may change a chunk any more: it is copied, if it is to be, or somebody else may.
    fn go_on(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) -> DiskResult {
        let wants_copy = match self.holdings.get_mut(&chunk) {
            Some(holding) if matches!(holding.work, Work::Nothing) => {
                std::mem::take(&mut holding.wants_copy)
            }
            _ => false,
        };
        if wants_copy && self.begin_clone(ctx, chunk, None) {
            return Ok(());
        }
        self.prepare(ctx, chunk)
    }

    fn answer_waiting(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) {
        let waiting = match self.holdings.get_mut(&chunk) {
            Some(holding) => std::mem::take(&mut holding.waiting),
            None => return,
        };
        for Waiting { call, index, count } in waiting {
            let place = self.place(chunk, index, count);
            self.tell(ctx, call, Reply::Place(place));
        }
    }

    /// Nobody may change a chunk for now: true if that is so, else its primary is told to stop.
    pub(super) fn free(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) -> bool {
        let version = self.names.chunk(chunk).map_or(0, |it| it.version);
        let (now, quiet) = (ctx.elapsed(), self.quiet_until);
        let Some(holding) = self.holdings.get_mut(&chunk) else { return true };
        match holding.work {
            Work::Nothing => now >= quiet,
            Work::Leased { primary, until } if until > now => {
                holding.work = Work::Revokes { primary, until };
                self.at_work.insert(chunk);
                ctx.send(primary, Message::Revoke(chunk, version));
                false
            }
            Work::Revokes { until, .. } | Work::Leased { until, .. } if until <= now => {
                holding.work = Work::Nothing;
                true
            }
            Work::Revokes { .. }
            | Work::Leased { .. }
            | Work::Prepares { .. }
            | Work::Grants { .. }
            | Work::Copies { .. } => false,
        }
    }

    /// Goes on where somebody has not answered.
    pub(super) fn look_at_leases(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        let (now, timeout) = (ctx.elapsed(), self.params.answer_timeout.duration());
        let holdings = &self.holdings;
        self.at_work.retain(|chunk| holdings.get(chunk).is_some_and(Holding::is_at_work));
        for chunk in self.at_work.clone() {
            let version = self.names.chunk(chunk).map_or(0, |it| it.version);
            let Some(holding) = self.holdings.get_mut(&chunk) else { continue };
            match &holding.work {
                Work::Prepares { since, .. } if now - *since >= timeout => {
                    self.grant(ctx, chunk)?;
                }
                // It may have heard, and believe in its lease: so does the master.
                Work::Grants { since, primary, until } if now - *since >= timeout => {
                    holding.work = Work::Leased { primary: *primary, until: *until };
                    self.answer_waiting(ctx, chunk);
                }
                Work::Revokes { primary, until } if *until > now => {
                    ctx.send(*primary, Message::Revoke(chunk, version));
                }
                Work::Revokes { .. } => holding.work = Work::Nothing,
                _ => {}
            }
            self.go_on(ctx, chunk)?;
        }
        Ok(())
    }

    /// Primaries that have had something to do keep their leases.
    pub(super) fn extend_leases(
        &mut self,
        ctx: &Ctx<'_>,
        host: NodeId,
        wanted: Vec<(ChunkId, u64)>,
    ) -> Vec<(ChunkId, u64)> {
        let now = ctx.elapsed();
        let names = &self.names;
        let mut extended = Vec::new();
        for (chunk, version) in wanted {
            let is_current = names.chunk(chunk).is_some_and(|it| it.version == version);
            if let Some(holding) = self.holdings.get_mut(&chunk)
                && let Work::Leased { primary, until } = &mut holding.work
                && is_current
                && *primary == host
                && *until > now
            {
                *until = now + safe_lease(&self.params);
                extended.push((chunk, version));
            }
        }
        extended
    }
}
