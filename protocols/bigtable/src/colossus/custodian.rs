//! The custodian: it rebuilds the fragments of silent D servers, one file at a time.

use std::time::Duration;

use seedbed_common::services::files::FileOp;
use seedbed_common::services::kv::{KvOp, KvRet, Text};
use seedbed_sim::{NodeId, OpId, VecMap};
use serde::Serialize;

use super::extent::{self, FileExtent, key_of, name_of};
use super::library::{FileJob, JobWait, Stripe};
use super::{Colossus, ColossusCtx, ColossusMessage};

#[derive(Debug, Default, Serialize)]
pub(super) struct Custodian {
    /// The number of unanswered pings of each D server.
    pub(super) misses: VecMap<NodeId, u32>,
    /// The keys of the damaged files that the last scan has found.
    damaged: Vec<Text>,
    has_rebuilt: bool,
    /// No scan starts before this time on the monotonic clock.
    next_scan: Duration,
}

impl Colossus {
    /// Only the custodian's host ever considers a D server dead.
    pub(super) fn is_dead(&self, host: NodeId) -> bool {
        let misses = self.custodian.misses.get(&host).copied().unwrap_or_default();
        self.params.retry.duration() * misses.saturating_sub(1) >= self.params.dead_after.duration()
    }

    /// Whether the stripe has lost a fragment, and has enough others and a server to rebuild it.
    fn is_repairable(&self, extent: &FileExtent) -> bool {
        let alive = |hosts: &[NodeId]| hosts.iter().filter(|host| !self.is_dead(**host)).count();
        let survivors = alive(&extent.holders);
        (extent.data.into()..extent.holders.len()).contains(&survivors)
            && alive(&self.d_servers) > survivors
    }

    /// Pings the D servers, and starts a scan if one is dead.
    pub(super) fn check_servers(&mut self, ctx: &mut ColossusCtx<'_>) {
        if !self.bigtable.is_master() {
            self.custodian = Custodian::default();
            return;
        }
        for host in &self.d_servers {
            *self.custodian.misses.entry(*host).or_default() += 1;
            ctx.send(*host, ColossusMessage::Ping);
        }
        let is_busy =
            self.jobs.contains_key(&ctx.me()) || ctx.monotonic_clock() < self.custodian.next_scan;
        if is_busy || !self.d_servers.iter().any(|it| self.is_dead(*it)) {
            return;
        }
        let job = self.custodian_job(ctx, FileOp::List(String::new()));
        self.wait(ctx, job, JobWait::Row(KvOp::ReadAll), |node, ctx, job| {
            let KvRet::All(rows) = &job.ret else { return };
            let is_damaged = |row: &str| extent::parse(row).iter().any(|it| node.is_repairable(it));
            let damaged: Vec<_> =
                rows.iter().filter(|it| is_damaged(&it.1.value)).map(|it| it.0.clone()).collect();
            if damaged.is_empty() && std::mem::take(&mut node.custodian.has_rebuilt) {
                ctx.reached("all-rebuilt");
            }
            node.custodian.next_scan = ctx.monotonic_clock() + node.params.dead_after.duration();
            node.custodian.damaged = damaged;
            // A file that cannot be repaired must not always come first.
            ctx.rng().shuffle(&mut node.custodian.damaged);
            node.repair_next(ctx);
        });
    }

    fn custodian_job(&mut self, ctx: &ColossusCtx<'_>, op: FileOp) -> FileJob {
        self.last_number += 1;
        FileJob::new(ctx, OpId { client: ctx.me(), number: self.last_number }, op)
    }

    fn repair_next(&mut self, ctx: &mut ColossusCtx<'_>) {
        let Some(key) = self.custodian.damaged.pop() else { return };
        let job = self.custodian_job(ctx, FileOp::Length(name_of(&key)));
        self.wait(ctx, job, JobWait::Row(KvOp::Get(key)), |node, ctx, mut job| {
            let damaged = extent::parse(&job.row()).into_iter().filter(|it| node.is_repairable(it));
            job.stripes = damaged.map(Stripe::of).collect();
            node.wait(ctx, job, JobWait::Fetch, Self::store_rebuilt);
        });
    }

    fn store_rebuilt(&mut self, ctx: &mut ColossusCtx<'_>, mut job: FileJob) {
        for Stripe { extent, unstored, .. } in &mut job.stripes {
            for place in 0..extent.holders.len() {
                if self.is_dead(extent.holders[place])
                    && let Some(spare) =
                        self.spare_server(ctx, &extent.holders).filter(|it| !self.is_dead(*it))
                {
                    extent.holders[place] = spare;
                    unstored.insert(place as u8);
                }
            }
        }
        self.wait(ctx, job, JobWait::Store, Self::record_holders);
    }

    /// Writes the new holders into the row. It starts again if a client changes the row meanwhile.
    fn record_holders(&mut self, ctx: &mut ColossusCtx<'_>, job: FileJob) {
        let FileOp::Length(name) = &job.op else { return };
        let get = KvOp::Get(key_of(name));
        self.wait(ctx, job, JobWait::Row(get), |node, ctx, job| {
            let (FileOp::Length(name), mut extents) = (&job.op, extent::parse(&job.row())) else {
                return;
            };
            if extents.is_empty() {
                return node.repair_next(ctx);
            }
            for extent in &mut extents {
                let rebuilt = job.stripes.iter().find(|it| it.extent.stripe == extent.stripe);
                rebuilt.into_iter().for_each(|it| extent.holders.clone_from(&it.extent.holders));
            }
            let row: String = extents.iter().map(FileExtent::to_string).collect();
            let swap = KvOp::CompareAndSet(key_of(name), job.row(), row.into());
            node.wait(ctx, job, JobWait::Row(swap), |node, ctx, job| {
                if job.ret == KvRet::Refused {
                    return node.record_holders(ctx, job);
                }
                ctx.reached("rebuilt");
                node.custodian.has_rebuilt = true;
                node.repair_next(ctx);
            });
        });
    }
}
