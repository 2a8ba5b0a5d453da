//! `read-all`. The papers do not have this operation. The checks use it for their final reads.
//!
//! It takes each key from one home host, and from the coordinator itself if possible. It does not
//! merge replicas, so the final reads at all hosts reveal replicas that have not converged.
//!
//! Each host returns its rows in pages, so a repeated request does not flood a slow link.

use std::ops::Bound::{Excluded, Unbounded};

use seedbed_common::parts::pacing::Batch;
use seedbed_services::kv::Text;
use seedbed_sim::{Context, NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use super::{RingMessage, RingStore, Storage, send};

/// A host counts as down if it has not answered a `scan` for this many gossip periods.
const SILENT_PERIODS_MAX: u32 = 5;

/// A request is first repeated after this many gossip periods, and then at each power of two.
const REPEAT_AFTER_PERIODS: u32 = 2;

/// The limit of a page doubles with each prompt reply, and halves with each repeated request.
const PAGE_BYTES_MIN: u64 = 8 * 1024;
const PAGE_BYTES_MAX: u64 = 1024 * 1024;

/// Some consecutive rows of a host.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Page {
    /// The last key of the previous page.
    after: Option<Text>,
    bytes_max: u64,
}

#[derive(Debug)]
struct AwaitedPage {
    page: Page,
    /// The gossip periods since the first request for this page.
    age: u32,
}

/// A `read-all` at its coordinator.
#[derive(Debug)]
pub(super) struct OpenScan<R> {
    asked: VecSet<NodeId>,
    /// The hosts in `asked` that have yet to send their last page.
    waiting: VecMap<NodeId, AwaitedPage>,
    rows: VecMap<Text, R>,
}

impl<R> OpenScan<R> {
    fn new(asked: VecSet<NodeId>) -> Self {
        let first_page = Page { after: None, bytes_max: PAGE_BYTES_MIN };
        let awaited = |host: &NodeId| (*host, AwaitedPage { page: first_page.clone(), age: 0 });
        OpenScan { waiting: asked.iter().map(awaited).collect(), asked, rows: VecMap::new() }
    }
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

        // `client` identifies the operation, and `client.client` its sender. That sender has given
        // up on its other scans. A retry of this one keeps its progress.
        self.scans.retain(|other, _| other.client != client.client || *other == client);
        let scan = self.scans.entry(client).or_insert_with(|| OpenScan::new(asked));
        for (&host, awaited) in &scan.waiting {
            send(ctx, host, RingMessage::Scan { client, page: awaited.page.clone() });
        }
    }

    /// A gossip period has passed. Repeats the unanswered requests, with a backoff.
    pub(super) fn repeat_scans(&mut self, ctx: &mut Context<'_, S>) {
        let silent_hosts: VecSet<NodeId> =
            self.scans.values().flat_map(|scan| scan.waiting.keys().copied()).collect();
        for host in silent_hosts {
            let periods = self.silent_periods.entry(host).or_default();
            *periods += 1;
            if *periods >= SILENT_PERIODS_MAX {
                self.silent_periods.remove(&host);
                self.mark_down(ctx, host);
            }
        }

        // Drop a scan that waits for a host that is down. The client's retry will avoid that host.
        self.scans.retain(|_, scan| scan.waiting.keys().all(|host| !self.down.contains_key(host)));
        for (&client, scan) in &mut self.scans {
            for (&host, AwaitedPage { page, age }) in &mut scan.waiting {
                *age += 1;
                if *age >= REPEAT_AFTER_PERIODS && age.is_power_of_two() {
                    page.bytes_max = PAGE_BYTES_MIN.max(page.bytes_max / 2);
                    send(ctx, host, RingMessage::Scan { client, page: page.clone() });
                }
            }
        }
    }

    pub(super) fn on_scan(
        &self,
        ctx: &mut Context<'_, S>,
        coordinator: NodeId,
        client: OpId,
        page: Page,
    ) {
        let Page { after, bytes_max } = page;
        let rows =
            self.rows.entries().range((after.clone().map_or(Unbounded, Excluded), Unbounded));
        let rows = rows.map(|(key, row)| (key.clone(), row.clone()));
        let Batch { items: rows, has_more, .. } = Batch::take(rows, bytes_max);
        send(ctx, coordinator, RingMessage::ScanReply { client, after, rows, has_more });
    }

    /// A host has sent the page that follows the key `after`.
    pub(super) fn on_scan_reply(
        &mut self,
        ctx: &mut Context<'_, S>,
        from: NodeId,
        client: OpId,
        after: Option<Text>,
        rows: Vec<(Text, S::Row)>,
        has_more: bool,
    ) {
        self.silent_periods.remove(&from);
        let Some(scan) = self.scans.get_mut(&client) else { return };
        let Some(AwaitedPage { page, age }) = scan.waiting.get_mut(&from) else { return };

        // A second reply to a repeated request must not cause a second request for the next page.
        if page.after != after {
            return;
        }
        if has_more {
            page.after = rows.last().map(|(key, _)| key.clone());
            if *age < REPEAT_AFTER_PERIODS {
                page.bytes_max = PAGE_BYTES_MAX.min(page.bytes_max * 2);
            }
            *age = 0;
            send(ctx, from, RingMessage::Scan { client, page: page.clone() });
        } else {
            scan.waiting.remove(&from);
        }

        for (key, row) in rows {
            let mut homes = self.ring.homes(&key);
            homes.retain(|home| scan.asked.contains(home));
            let source =
                if homes.contains(&ctx.me()) { Some(ctx.me()) } else { homes.first().copied() };
            if source == Some(from) {
                scan.rows.insert(key, row);
            }
        }
        if scan.waiting.is_empty() {
            ctx.reply(client, S::list(std::mem::take(&mut scan.rows)));
            self.scans.remove(&client);
        }
    }
}
