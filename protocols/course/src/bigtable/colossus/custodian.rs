//! The custodian: it rebuilds the fragments of silent D servers, one file at a time.
//!
//! 1. Scan all rows for stripes with a fragment on a dead server.
//! 2. For each such file, fetch `data` fragments of each damaged stripe.
//! 3. Compute the lost fragments, and store them on other servers.
//! 4. Write the new holders into the file's row.
//!
//! A repair thus reads `data` times as many bytes as it restores.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_services::kv::{KvOp, KvRet, Text};
use seedbed_sim::{NodeId, VecMap};
use serde::Serialize;

use super::extent::{self, FileExtent, name_of};
use super::job::FileJob;
use super::stripe::Stripe;
use super::{Bug, Colossus, ColossusCtx, ColossusMessage};

/// The state of the custodian. It is empty unless this host is Bigtable's master.
#[derive(Debug, Default, Serialize)]
pub(super) struct Custodian {
    /// The number of pings to each D server since its last answer.
    unanswered_pings: VecMap<NodeId, u32>,
    /// The keys of the damaged files that the last scan has found.
    damaged: Vec<Text>,
    /// Whether it has repaired a file since the last scan that found no damage.
    has_rebuilt: bool,
    /// No scan starts before this time on the monotonic clock.
    next_scan: Duration,
}

impl Custodian {
    pub fn on_pong(&mut self, d_server: NodeId) {
        self.unanswered_pings.remove(&d_server);
    }
}

impl Colossus {
    /// Only the custodian's host ever considers a D server dead. A wrong guess costs a needless
    /// repair, but loses no data.
    pub(super) fn is_dead(&self, d_server: NodeId) -> bool {
        let pings = self.custodian.unanswered_pings.get(&d_server).copied().unwrap_or(0);
        // The newest ping may still be in flight.
        let silence = self.params.retry.duration() * pings.saturating_sub(1);
        silence >= self.params.dead_after.duration()
    }

    /// Whether the stripe has lost a fragment, and has enough others and a server to rebuild it.
    fn is_repairable(&self, extent: &FileExtent) -> bool {
        let count_alive =
            |hosts: &[NodeId]| hosts.iter().filter(|host| !self.is_dead(**host)).count();
        let survivors = count_alive(&extent.holders);
        let is_damaged = survivors < extent.holders.len();
        planted!(self, RepairsTooLate => let is_damaged = survivors == usize::from(extent.data));
        let is_decodable = survivors >= usize::from(extent.data);
        is_damaged && is_decodable && count_alive(&self.d_servers) > survivors
    }

    /// Pings the D servers. Step 1 starts if one of them is dead.
    pub(super) fn check_d_servers(&mut self, ctx: &mut ColossusCtx<'_>) {
        // The custodian needs no election of its own. Two custodians would be harmless, because
        // step 4 is a compare-and-set.
        if !self.bigtable.is_master() {
            self.custodian = Custodian::default();
            return;
        }
        for d_server in &self.d_servers {
            *self.custodian.unanswered_pings.entry(*d_server).or_default() += 1;
            ctx.send(*d_server, ColossusMessage::Ping);
        }

        let is_idle = !self.jobs.contains_key(&ctx.me());
        let is_scan_due = ctx.monotonic_clock() >= self.custodian.next_scan;
        if is_idle && is_scan_due && self.d_servers.iter().any(|host| self.is_dead(*host)) {
            let job = FileJob::new(ctx, self.next_id(ctx));
            self.call_bigtable(ctx, job, KvOp::ReadAll, |node, ctx, _, ret| node.on_scan(ctx, ret));
        }
    }

    fn on_scan(&mut self, ctx: &mut ColossusCtx<'_>, ret: KvRet) {
        let KvRet::All(rows) = ret else { return };
        let mut damaged = Vec::new();
        for (key, row) in rows.iter() {
            if extent::parse(&row.value).iter().any(|extent| self.is_repairable(extent)) {
                damaged.push(key.clone());
            }
        }
        if damaged.is_empty() && self.custodian.has_rebuilt {
            self.custodian.has_rebuilt = false;
            ctx.reached("all-rebuilt");
        }
        // A file that cannot be repaired must not always come first.
        ctx.rng().shuffle(&mut damaged);
        self.custodian.damaged = damaged;
        self.custodian.next_scan = ctx.monotonic_clock() + self.params.dead_after.duration();
        self.repair_next_file(ctx);
    }

    /// Reads the row again, because it may have changed since the scan.
    fn repair_next_file(&mut self, ctx: &mut ColossusCtx<'_>) {
        let Some(key) = self.custodian.damaged.pop() else { return };
        let job = FileJob::new(ctx, self.next_id(ctx));
        self.read_row(ctx, job, key.clone(), |node, ctx, job, row| {
            node.fetch_survivors(ctx, job, key, &row);
        });
    }

    /// Step 2: fetches enough fragments to decode each damaged stripe.
    fn fetch_survivors(
        &mut self,
        ctx: &mut ColossusCtx<'_>,
        mut job: FileJob,
        key: Text,
        row: &str,
    ) {
        let damaged = extent::parse(row).into_iter().filter(|extent| self.is_repairable(extent));
        job.stripes = damaged.map(Stripe::stored).collect();
        self.fetch_fragments(ctx, job, |node, ctx, job| node.store_rebuilt(ctx, job, key));
    }

    /// Step 3: gives each lost fragment a new holder, if a spare D server is alive.
    fn store_rebuilt(&mut self, ctx: &mut ColossusCtx<'_>, mut job: FileJob, key: Text) {
        for Stripe { extent, unstored, .. } in &mut job.stripes {
            for index in 0..extent.holders.len() {
                if self.is_dead(extent.holders[index])
                    && let Some(spare) = self.choose_holder(ctx, &extent.holders)
                    && !self.is_dead(spare)
                {
                    extent.holders[index] = spare;
                    unstored.insert(index as u8);
                }
            }
        }
        self.store_fragments(ctx, job, |node, ctx, job| node.begin_row_update(ctx, job, key));
    }

    /// Step 4 starts from the current row, because clients may have appended to it.
    fn begin_row_update(&mut self, ctx: &mut ColossusCtx<'_>, job: FileJob, key: Text) {
        self.read_row(ctx, job, key.clone(), |node, ctx, job, row| {
            node.write_new_holders(ctx, job, key, row);
        });
    }

    fn write_new_holders(&mut self, ctx: &mut ColossusCtx<'_>, job: FileJob, key: Text, row: Text) {
        let mut extents = extent::parse(&row);
        let is_file_gone = extents.is_empty();
        if is_file_gone {
            return self.repair_next_file(ctx);
        }
        for extent in &mut extents {
            let rebuilt = job.stripes.iter().find(|stripe| stripe.extent.stripe == extent.stripe);
            if let Some(rebuilt) = rebuilt {
                extent.holders.clone_from(&rebuilt.extent.holders);
            }
        }
        let new_row: String = extents.iter().map(FileExtent::encode).collect();
        let swap = KvOp::CompareAndSet(key.clone(), row, new_row.into());
        self.call_bigtable(ctx, job, swap, |node, ctx, job, ret| match ret {
            // A client has changed the row since it was read.
            KvRet::Refused => node.begin_row_update(ctx, job, key),
            _ => node.finish_repair(ctx, &key),
        });
    }

    fn finish_repair(&mut self, ctx: &mut ColossusCtx<'_>, key: &str) {
        ctx.reached("rebuilt");
        ctx.note(|| format!("has repaired the file {}", name_of(key)));
        self.custodian.has_rebuilt = true;
        self.repair_next_file(ctx);
    }
}
