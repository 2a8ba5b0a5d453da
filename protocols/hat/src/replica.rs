//! A replica: it stores writes, passes them on, and decides when reads may see them.

use std::collections::BTreeMap;

use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_common::services::kv::Text;
use seedbed_sim::{DiskResult, NodeId, VecMap, VecSet, View};
use serde::{Deserialize, Serialize};

use super::{Bug, Hat, HatCtx, HatMessage, Isolation};
use crate::{Stamp, pick};

const JOURNAL: &str = "writes";
/// The most write sets in one message.
const BATCH: usize = 100;

/// The stamp of a transaction, and a number that orders its own write sets.
pub(super) type WriteId = (Stamp, u32);

/// Writes that become visible together.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WriteSet {
    pub(super) id: WriteId,
    pub(super) values: VecMap<Text, u64>,
}

#[derive(Serialize, Deserialize)]
enum JournalRecord {
    Stored(WriteSet),
    Stable(WriteId),
}

#[derive(Debug, Default, Serialize)]
pub(super) struct HatReplica {
    /// The latest visible write of each key.
    visible: BTreeMap<Text, WriteSet>,
    /// The writes that are not stable, each with the replicas that have not confirmed it.
    pending: BTreeMap<WriteId, (WriteSet, VecSet<NodeId>)>,
    #[serde(skip)]
    stable: VecSet<WriteId>,
}

impl HatReplica {
    pub(super) fn has_write(&self, key: &Text, stamp: Stamp) -> bool {
        self.visible.get(key).is_some_and(|set| set.id.0 >= stamp)
            || self.pending.range((stamp, 0)..=(stamp, u32::MAX)).next().is_some()
    }

    fn reveal(&mut self, set: &WriteSet) {
        for key in set.values.keys() {
            if self.visible.get(key).is_none_or(|old| old.id < set.id) {
                self.visible.insert(key.clone(), set.clone());
            }
        }
    }

    fn stabilize(&mut self, id: WriteId) {
        self.pending.remove(&id).into_iter().for_each(|(set, _)| self.reveal(&set));
        self.stable.insert(id);
    }
}

impl Hat {
    /// Whether no write is pending here, and the running replicas have all writes of this host.
    pub(super) fn is_stable(&self, world: &View<'_, Hat>) -> bool {
        let is_everywhere = |(key, set): (&Text, &WriteSet)| {
            let replicas = self.regions.iter().map(|hosts| *pick(hosts, key, 0));
            replicas
                .filter_map(|host| world.node(host))
                .all(|other| other.replica.has_write(key, set.id.0))
        };
        self.replica.pending.is_empty() && self.replica.visible.iter().all(is_everywhere)
    }

    pub(super) fn recover(&mut self, ctx: &mut HatCtx<'_>) {
        let records = journal::open(&mut ctx.disk(), JOURNAL).inspect_err(|_| ctx.crash());
        for record in records.into_iter().flatten() {
            match record {
                JournalRecord::Stored(set) => self.add(ctx.me(), set),
                JournalRecord::Stable(id) => self.replica.stabilize(id),
            }
        }
    }

    fn add(&mut self, me: NodeId, set: WriteSet) {
        self.clock.observe(set.id.0);
        let waits = self.params.isolation == Isolation::MonotonicAtomicView;
        planted!(self, RevealedEarly => let waits = false);
        if !waits {
            self.replica.reveal(&set);
        }
        let of_key = |key| self.regions.iter().map(move |hosts| *pick(hosts, key, 0));
        let others = set.values.keys().flat_map(of_key).filter(|host| *host != me).collect();
        self.replica.pending.insert(set.id, (set, others));
    }

    pub(super) fn read(
        &self,
        ctx: &mut HatCtx<'_>,
        key: &Text,
        at_least: Option<WriteId>,
    ) -> Option<WriteSet> {
        let visible = self.replica.visible.get(key);
        let wanted = at_least.filter(|id| visible.is_none_or(|set| set.id < *id));
        let pending = wanted.and_then(|id| self.replica.pending.get(&id)).map(|(set, _)| set);
        pending.inspect(|_| ctx.reached("pending-read")).or(visible).cloned()
    }

    /// Syncs new write sets, and passes them on. `holder` is a replica that has them already.
    pub(super) fn store(
        &mut self,
        ctx: &mut HatCtx<'_>,
        holder: NodeId,
        sets: Vec<WriteSet>,
    ) -> DiskResult {
        let mut new = Vec::new();
        for set in sets {
            let id = set.id;
            if !self.replica.stable.contains(&id) && !self.replica.pending.contains_key(&id) {
                journal::append(&mut ctx.disk(), JOURNAL, &JournalRecord::Stored(set.clone()))?;
                self.add(ctx.me(), set);
                new.push(id);
            }
            self.confirm(ctx, holder, id)?;
        }
        self.replicate(ctx, new.iter());
        Ok(())
    }

    /// Notes that `holder` has a write set on disk.
    pub(super) fn confirm(
        &mut self,
        ctx: &mut HatCtx<'_>,
        holder: NodeId,
        id: WriteId,
    ) -> DiskResult {
        let Some((_, waiting)) = self.replica.pending.get_mut(&id) else { return Ok(()) };
        waiting.remove(&holder);
        if waiting.is_empty() {
            journal::append(&mut ctx.disk(), JOURNAL, &JournalRecord::Stable(id))?;
            ctx.reached("write-stable");
            self.replica.stabilize(id);
        }
        Ok(())
    }

    pub(super) fn replicate_all(&mut self, ctx: &mut HatCtx<'_>) -> DiskResult {
        // After a restart, a write set without other replicas may lack its `Stable` record.
        let ids: Vec<WriteId> = self.replica.pending.keys().copied().collect();
        ids.iter().try_for_each(|id| self.confirm(ctx, ctx.me(), *id))?;
        self.replicate(ctx, ids.iter());
        Ok(())
    }

    /// This and all later outputs of the step wait until the writes are on disk.
    fn replicate<'i>(&self, ctx: &mut HatCtx<'_>, ids: impl Iterator<Item = &'i WriteId>) {
        let mut batches: VecMap<NodeId, Vec<WriteSet>> = VecMap::new();
        for (set, waiting) in ids.filter_map(|id| self.replica.pending.get(id)) {
            for host in waiting {
                let batch = batches.entry(*host).or_default();
                batch.extend((batch.len() < BATCH).then(|| set.clone()));
            }
        }
        ctx.sync();
        batches.into_iter().for_each(|(host, sets)| ctx.send(host, HatMessage::Replicate(sets)));
    }
}
