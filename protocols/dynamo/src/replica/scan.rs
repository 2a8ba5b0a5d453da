//! `read-all`. The papers do not have this operation. The checks use it for their final reads.
//!
//! It takes each key from one home host, and from the coordinator itself if possible. It does not
//! merge replicas, so the final reads at all hosts reveal replicas that have not converged.

use seedbed_services::kv::Text;
use seedbed_sim::{Context, NodeId, OpId, VecMap, VecSet};

use super::{RingMessage, RingStore, Storage, send};

/// A host counts as down if it has not answered a `scan` for this many gossip periods.
const SILENT_PERIODS_MAX: u32 = 5;

/// A `read-all` at its coordinator.
#[derive(Debug)]
pub(super) struct OpenScan<R> {
    asked: VecSet<NodeId>,
    /// The hosts in `asked` that have yet to answer.
    waiting: VecSet<NodeId>,
    rows: VecMap<Text, R>,
}

impl<S: RingStore> Storage<S> {
    /// Asks all owners that seem up for their rows.
    pub(crate) fn start_scan(&mut self, ctx: &mut Context<'_, S>, client: OpId) {
        let owners = self.ring.owners();
        let asked: VecSet<NodeId> =
            owners.iter().copied().filter(|host| self.is_up(*host)).collect();

        // If N hosts are down, they may be all the home hosts of some key.
        let hosts_down = owners.len() - asked.len();
        if asked.is_empty() || hosts_down >= self.options.replicas as usize {
            return ctx.try_elsewhere(client, None);
        }
        for &host in &asked {
            send(ctx, host, RingMessage::Scan { client });
        }

        // `client` identifies the operation, and `client.client` its sender. That sender has given
        // up on its other scans. A retry of this one keeps its progress.
        self.scans.retain(|other, _| other.client != client.client || *other == client);
        let scan = OpenScan { waiting: asked.clone(), asked, rows: VecMap::new() };
        self.scans.entry(client).or_insert(scan);
    }

    /// Repeats the unanswered requests, once in each gossip period.
    pub(super) fn repeat_scans(&mut self, ctx: &mut Context<'_, S>) {
        let silent_hosts: VecSet<NodeId> =
            self.scans.values().flat_map(|scan| scan.waiting.iter().copied()).collect();
        for host in silent_hosts {
            let periods = self.silent_periods.entry(host).or_default();
            *periods += 1;
            if *periods >= SILENT_PERIODS_MAX {
                self.silent_periods.remove(&host);
                self.mark_down(ctx, host);
            }
        }

        // Drop a scan that waits for a host that is down. The client's retry will avoid that host.
        self.scans.retain(|_, scan| scan.waiting.iter().all(|host| !self.down.contains_key(host)));
        for (&client, scan) in &self.scans {
            for &host in &scan.waiting {
                send(ctx, host, RingMessage::Scan { client });
            }
        }
    }

    pub(super) fn on_scan(&self, ctx: &mut Context<'_, S>, coordinator: NodeId, client: OpId) {
        let rows = self.rows.entries().clone().into_iter().collect();
        send(ctx, coordinator, RingMessage::ScanReply { client, rows });
    }

    pub(super) fn on_scan_reply(
        &mut self,
        ctx: &mut Context<'_, S>,
        from: NodeId,
        client: OpId,
        rows: Vec<(Text, S::Row)>,
    ) {
        self.silent_periods.remove(&from);
        let Some(scan) = self.scans.get_mut(&client) else { return };
        for (key, row) in rows {
            let mut homes = self.ring.homes(&key);
            homes.retain(|home| scan.asked.contains(home));
            let source =
                if homes.contains(&ctx.me()) { Some(ctx.me()) } else { homes.first().copied() };
            if source == Some(from) {
                scan.rows.insert(key, row);
            }
        }
        scan.waiting.remove(&from);
        if scan.waiting.is_empty() {
            ctx.reply(client, S::list(std::mem::take(&mut scan.rows)));
            self.scans.remove(&client);
        }
    }
}
