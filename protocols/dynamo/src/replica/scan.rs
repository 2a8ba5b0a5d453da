//! `read-all`. It takes each key from one home host, and from the coordinator itself if possible.
//! The final reads at all hosts therefore reveal replicas that have not converged.

use seedbed_common::services::kv::Text;
use seedbed_sim::{Context, NodeId, OpId, VecMap, VecSet};

use super::{RingMessage, RingStore, Storage};

/// A host counts as down if it has not answered a `scan` for this many gossip periods.
const PATIENCE: u32 = 5;

#[derive(Debug)]
pub(super) struct OpenScan<R> {
    asked: VecSet<NodeId>,
    waiting: VecSet<NodeId>,
    rows: VecMap<Text, R>,
}

impl<S: RingStore> Storage<S> {
    /// Asks all owners that seem up. Refuses if all home hosts of some key may be down.
    pub(crate) fn scan(&mut self, ctx: &mut Context<'_, S>, client: OpId) {
        let owners = self.ring.owners();
        let asked: VecSet<NodeId> = owners.iter().copied().filter(|it| self.is_up(*it)).collect();
        if asked.is_empty() || owners.len() - asked.len() >= self.options.replicas as usize {
            return ctx.try_elsewhere(client, None);
        }
        asked.iter().for_each(|host| ctx.send(*host, S::wrap(RingMessage::Scan { client })));
        self.scans.retain(|other, _| other.client != client.client || *other == client);
        let (waiting, rows) = (asked.clone(), VecMap::new());
        self.scans.entry(client).or_insert(OpenScan { asked, waiting, rows });
    }

    pub(super) fn repeat_scans(&mut self, ctx: &mut Context<'_, S>) {
        let silent = self.scans.values().flat_map(|scan| scan.waiting.iter().copied());
        for host in silent.collect::<VecSet<NodeId>>().iter().copied() {
            let periods = self.silences.entry(host).or_default();
            *periods += 1;
            if *periods >= PATIENCE {
                self.silences.remove(&host);
                self.suspect(ctx, host);
            }
        }
        self.scans.retain(|_, scan| scan.waiting.iter().all(|it| !self.down.contains_key(it)));
        for (&client, scan) in &self.scans {
            scan.waiting.iter().for_each(|it| ctx.send(*it, S::wrap(RingMessage::Scan { client })));
        }
    }

    pub(super) fn on_scan_reply(
        &mut self,
        ctx: &mut Context<'_, S>,
        from: NodeId,
        client: OpId,
        rows: Vec<(Text, S::Row)>,
    ) {
        self.silences.remove(&from);
        let Some(OpenScan { asked, waiting, rows: found }) = self.scans.get_mut(&client) else {
            return;
        };
        let source = |key: &Text| {
            let homes = self.ring.homes(key).into_iter().filter(|home| asked.contains(home));
            homes.min_by_key(|home| *home != ctx.me())
        };
        found.extend(rows.into_iter().filter(|(key, _)| source(key) == Some(from)));
        waiting.remove(&from);
        if waiting.is_empty() {
            ctx.reply(client, S::list(std::mem::take(found)));
            self.scans.remove(&client);
        }
    }
}
