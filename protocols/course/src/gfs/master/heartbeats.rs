//! Heartbeats: the master learns which chunkservers are alive and which replicas they have
//! (section 2.6.2). It answers with the replicas to delete (sections 4.4 and 4.5).

use seedbed_common::planted;
use seedbed_sim::{NodeId, VecSet};

use super::chunks::Activity;
use super::{ChunkserverState, Master};
use crate::gfs::bugs::Bug;
use crate::gfs::message::{ChunkVersion, GfsMessage, Heartbeat, HeartbeatId};
use crate::gfs::namespace::{ChunkId, NO_VERSION};
use crate::gfs::node::Ctx;

/// The master's decision about a reported replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReportDecision {
    /// Add it to the chunk's replicas.
    Accept,
    /// Change nothing. It is already listed, or a later report will decide.
    Ignore,
    /// Have the chunkserver delete it.
    Reject,
}

impl Master {
    pub(super) fn on_heartbeat(&mut self, ctx: &mut Ctx<'_>, from: NodeId, heartbeat: Heartbeat) {
        // An overtaken heartbeat may list replicas that are gone. If the master counted them, it
        // could discard the real ones as excess.
        let is_late =
            self.chunkservers.get(&from).is_some_and(|known| heartbeat.id() < known.latest_id);
        planted!(self, LateReportDeletes => let is_late = false);
        if is_late {
            return;
        }
        // Section 2.6.2: the chunkserver has the final word on which replicas it has. If it is new
        // or has restarted, the master forgets what it knew and needs a full report.
        let incarnation = heartbeat.incarnation;
        let known = self.chunkservers.get(&from);
        if known.is_none_or(|chunkserver| chunkserver.incarnation != incarnation) {
            self.forget_chunkserver(from);
            let may_be_outdated = ctx.incarnation() > 1;
            let state = ChunkserverState { incarnation, may_be_outdated, ..Default::default() };
            self.chunkservers.insert(from, state);
        }
        let chunkserver = self.chunkservers.get_mut(&from).expect("inserted above");
        chunkserver.last_heartbeat = ctx.monotonic_clock();
        chunkserver.latest_id = chunkserver.latest_id.max(heartbeat.id());
        // The master keeps asking, because the request or the report may be lost.
        chunkserver.has_reported |= heartbeat.is_full_report;
        if !chunkserver.has_reported {
            ctx.send(from, GfsMessage::ReportRequest);
        }

        // A replica that a full report omits is gone, for example because it was corrupt.
        if heartbeat.is_full_report {
            if chunkserver.first_current_id.is_some_and(|first| first <= heartbeat.id()) {
                chunkserver.may_be_outdated = false;
            }
            let reported: VecSet<ChunkId> =
                heartbeat.reports.iter().map(|report| report.chunk).collect();
            let lost: Vec<ChunkId> = chunkserver.chunks.difference(&reported).copied().collect();
            for chunk in lost {
                self.forget_replica(chunk, from);
            }
        }
        let rejected = self.process_reports(ctx, from, &heartbeat.reports);

        // Section 5.1.3: a shadow only observes. The master makes all decisions.
        if self.is_shadow {
            return;
        }
        // A crash may undo the records that have made a replica an orphan, unless they are durable.
        if rejected.iter().any(|replica| self.namespace.chunk(replica.chunk).is_none()) {
            self.send_when_durable(ctx, from, GfsMessage::Discard(rejected, heartbeat.id()));
        } else if !rejected.is_empty() {
            ctx.send(from, GfsMessage::Discard(rejected, heartbeat.id()));
        }
        let leases = self.extend_leases(ctx, from, heartbeat.leases_to_extend);
        if !leases.is_empty() {
            ctx.send(from, GfsMessage::LeaseExtension { leases, start: heartbeat.clock });
        }
    }

    pub(super) fn on_probed(&mut self, ctx: &Ctx<'_>, from: NodeId, boot: u32, next: HeartbeatId) {
        if boot == ctx.incarnation()
            && let Some(chunkserver) = self.chunkservers.get_mut(&from)
        {
            chunkserver.first_current_id.get_or_insert(next);
        }
    }

    /// The hosts that are listed for `chunk`, but may have deleted it on the order of an earlier
    /// boot of the master.
    pub(super) fn unconfirmed_replicas(&self, chunk: ChunkId) -> impl Iterator<Item = NodeId> + '_ {
        let may_be_outdated =
            |host: &NodeId| self.chunkservers.get(host).is_some_and(|known| known.may_be_outdated);
        self.replicas_of(chunk).iter().copied().filter(may_be_outdated)
    }

    /// Lists the acceptable replicas, and returns those that `host` should delete.
    fn process_reports(
        &mut self,
        ctx: &mut Ctx<'_>,
        host: NodeId,
        reports: &[ChunkVersion],
    ) -> Vec<ChunkVersion> {
        let mut rejected = Vec::new();
        for report in reports {
            let ChunkVersion { chunk, version } = *report;
            match self.judge_report(host, *report) {
                ReportDecision::Accept => {
                    ctx.note(|| {
                        let latest = self.namespace.version_of(chunk);
                        format!(
                            "accepts chunk {chunk} on {host} (version {version}, latest {latest})"
                        )
                    });
                    self.add_replica(chunk, host);
                }
                ReportDecision::Ignore => {}
                ReportDecision::Reject => {
                    ctx.note(|| format!("rejects chunk {chunk} on {host} (version {version})"));
                    rejected.push(ChunkVersion { chunk, version });
                }
            }
        }
        rejected
    }

    fn judge_report(&mut self, host: NodeId, report: ChunkVersion) -> ReportDecision {
        let ChunkVersion { chunk, version } = report;

        // Section 4.4.1: no file contains this chunk, so the replica is an orphan.
        let Some(logged) = self.namespace.chunk(chunk) else { return ReportDecision::Reject };
        let state = self.chunks.entry(chunk).or_default();

        // A listed replica stays listed, whatever its reported version. The heartbeat may have been
        // in flight while the replica moved to the current version.
        let is_listed = state.replicas.contains(&host);
        planted!(self, LateReportDeletes if version < logged.version => let is_listed = false);
        if is_listed {
            return ReportDecision::Ignore;
        }

        // The chunk is being created. Its first lease determines its replicas.
        if logged.version == NO_VERSION {
            return ReportDecision::Ignore;
        }

        // Section 4.5: the replica has missed a lease, and so may have missed mutations. It is
        // never listed. Deletion waits while a new version or a clone may be replacing it.
        let is_stale = version < logged.version;
        planted!(self, AnyReplicaTaken => let is_stale = false);
        if is_stale {
            let must_wait = self.is_shadow || state.awaits_reply();
            return if must_wait { ReportDecision::Ignore } else { ReportDecision::Reject };
        }

        // During a version change, the replies to `Prepare` determine the replicas.
        if let Activity::Preparing { .. } = state.activity {
            return ReportDecision::Ignore;
        }

        // The master has already told this host to delete the replica as excess. If it counted the
        // replica again, it would delete another one, and finally the last. That order named the
        // logged version, so the host has ignored it if an unfinished grant left it a higher one.
        let is_needless = !state.replicas.is_empty() && !state.replicas.contains(&host);
        if state.was_trimmed(host, logged.version) && is_needless {
            return match state.activity {
                Activity::Cloning { target, .. } if target == host => ReportDecision::Ignore,
                _ => ReportDecision::Reject,
            };
        }

        // The replica took part in the last lease, so it has every acknowledged mutation. Its
        // version may exceed the logged one, if the master never completed a later grant.
        ReportDecision::Accept
    }

    /// Declares silent chunkservers dead. Their chunks then enter the repair queue.
    pub(super) fn detect_dead_chunkservers(&mut self, ctx: &mut Ctx<'_>) {
        let now = ctx.monotonic_clock();
        let mut dead = Vec::new();
        for (host, chunkserver) in self.chunkservers.iter() {
            if now - chunkserver.last_heartbeat >= self.params.dead_after.duration() {
                dead.push(*host);
            }
        }
        for host in dead {
            ctx.note(|| format!("declares chunkserver {host} dead"));
            ctx.reached("chunkserver-lost");
            self.forget_chunkserver(host);
        }
    }

    /// Forgets a chunkserver and its replicas until it reports again. Its leases remain, because it
    /// may only be cut off from the master and still serve clients.
    fn forget_chunkserver(&mut self, host: NodeId) {
        let Some(chunkserver) = self.chunkservers.remove(&host) else { return };
        for chunk in chunkserver.chunks {
            self.forget_replica(chunk, host);
        }
        self.cancel_clones_to(host);
    }
}
