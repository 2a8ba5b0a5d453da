//! A replica: it stores writes, passes them on, and decides when reads may see them.
//!
//! A write set is *pending* until all replicas of all its keys have it on disk, and then *stable*.
//! Each replica finds this out for itself: it sends the set to the others until they confirm it.

use std::collections::BTreeMap;

use seedbed_common::parts::journal;
use seedbed_common::parts::pacing::Pacer;
use seedbed_common::planted;
use seedbed_services::kv::Text;
use seedbed_sim::{DiskResult, NodeId, VecMap, VecSet, View};
use serde::{Deserialize, Serialize};

use crate::hat::message::{WriteId, WriteSet};
use crate::hat::{Bug, Hat, HatCtx, HatMessage, Isolation, Stamp};

const JOURNAL: &str = "writes";

#[derive(Serialize, Deserialize)]
enum JournalRecord {
    Stored(WriteSet),
    Stable(WriteId),
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct HatReplica {
    /// The latest write of each key that reads may see. Appendix B calls this `good`.
    visible: BTreeMap<Text, WriteSet>,
    /// Invariant: no write set is both here and in `stable`.
    pending: BTreeMap<WriteId, PendingWrite>,
    /// Kept so that a late copy of a write set does not become pending again.
    #[serde(skip)]
    stable: VecSet<WriteId>,
    /// The batch of anti-entropy that is in flight to each other replica.
    #[serde(skip)]
    pacer: Pacer<WriteId>,
}

#[derive(Debug, Serialize)]
struct PendingWrite {
    set: WriteSet,
    /// The other replicas that have not confirmed the set.
    unconfirmed: VecSet<NodeId>,
}

impl HatReplica {
    /// Answers a read. It never waits.
    pub(crate) fn read(
        &self,
        ctx: &mut HatCtx<'_>,
        key: &Text,
        at_least: Option<WriteId>,
    ) -> Option<&WriteSet> {
        let visible = self.visible.get(key);
        // Section 5.1.2: the transaction has read a sibling of the write `required`. That sibling
        // was visible, so all replicas have the whole set. Here it may still be pending, because
        // some confirmations are on their way.
        if let Some(required) = at_least
            && visible.is_none_or(|set| set.id < required)
            && let Some(pending) = self.pending.get(&required)
        {
            ctx.reached("pending-read");
            return Some(&pending.set);
        }
        visible
    }

    /// Whether this replica has the write of a key with this stamp, or a newer visible one.
    pub(crate) fn has_write(&self, key: &Text, stamp: Stamp) -> bool {
        let of_transaction = WriteId { stamp, number: 0 }..=WriteId { stamp, number: u32::MAX };
        self.visible.get(key).is_some_and(|set| set.id.stamp >= stamp)
            || self.pending.range(of_transaction).next().is_some()
    }

    fn knows(&self, id: WriteId) -> bool {
        self.stable.contains(&id) || self.pending.contains_key(&id)
    }

    /// Lets reads see a write set. Section 5.1.1: the highest stamp wins, in whichever order the
    /// writes arrive. All replicas and all keys thus order two transactions in the same way.
    fn reveal(&mut self, set: &WriteSet) {
        for key in set.values.keys() {
            if self.visible.get(key).is_none_or(|old| old.id < set.id) {
                self.visible.insert(key.clone(), set.clone());
            }
        }
    }

    fn make_stable(&mut self, id: WriteId) {
        if let Some(pending) = self.pending.remove(&id) {
            self.reveal(&pending.set);
        }
        self.stable.insert(id);
    }
}

impl Hat {
    /// Rebuilds the replica from its journal. The confirmations of pending writes are lost, so the
    /// replica asks for them again.
    pub(crate) fn recover(&mut self, ctx: &mut HatCtx<'_>) -> DiskResult {
        for record in journal::open(&mut ctx.disk(), JOURNAL)? {
            match record {
                JournalRecord::Stored(set) => self.add_pending(ctx.me(), set),
                JournalRecord::Stable(id) => self.replica.make_stable(id),
            }
        }
        Ok(())
    }

    /// Stores the write sets that are new, and passes them on. `holder` is a replica that has them.
    /// All later messages of this step wait until the sets are on disk.
    pub(crate) fn store_and_sync(
        &mut self,
        ctx: &mut HatCtx<'_>,
        holder: NodeId,
        sets: Vec<WriteSet>,
    ) -> DiskResult {
        let mut new_ids = Vec::new();
        for set in sets {
            let id = set.id;
            if !self.replica.knows(id) {
                self.log_write_set(ctx, set)?;
                new_ids.push(id);
            }
            self.on_stored_by(ctx, holder, id)?;
        }
        self.sync_and_replicate(ctx, &new_ids);
        Ok(())
    }

    fn log_write_set(&mut self, ctx: &mut HatCtx<'_>, set: WriteSet) -> DiskResult {
        assert!(
            !self.replica.pending.contains_key(&set.id),
            "a replica logs a write set only once"
        );
        journal::append(&mut ctx.disk(), JOURNAL, &JournalRecord::Stored(set.clone()))?;
        self.add_pending(ctx.me(), set);
        Ok(())
    }

    fn add_pending(&mut self, me: NodeId, set: WriteSet) {
        self.clock.observe(set.id.stamp);
        // Section 5.1.2: in a monotonic atomic view, a write stays hidden until it is stable.
        // Otherwise a reader could see it, and then ask for a sibling that its replica lacks.
        if self.params.isolation != Isolation::MonotonicAtomicView {
            self.replica.reveal(&set);
        }
        planted!(self, RevealedEarly => self.replica.reveal(&set));

        let replicas = set.values.keys().flat_map(|key| self.replicas_of(key));
        let unconfirmed = replicas.filter(|host| *host != me).collect();
        self.replica.pending.insert(set.id, PendingWrite { set, unconfirmed });
    }

    /// `holder` has a write set on disk. With the last confirmation, the set becomes stable.
    fn on_stored_by(&mut self, ctx: &mut HatCtx<'_>, holder: NodeId, id: WriteId) -> DiskResult {
        let Some(pending) = self.replica.pending.get_mut(&id) else { return Ok(()) };
        pending.unconfirmed.remove(&holder);
        if pending.unconfirmed.is_empty() {
            self.log_stable(ctx, id)?;
        }
        Ok(())
    }

    fn log_stable(&mut self, ctx: &mut HatCtx<'_>, id: WriteId) -> DiskResult {
        assert!(
            self.replica.pending[&id].unconfirmed.is_empty(),
            "a write is stable only when all its replicas have it"
        );
        journal::append(&mut ctx.disk(), JOURNAL, &JournalRecord::Stable(id))?;
        ctx.reached("write-stable");
        self.replica.make_stable(id);
        Ok(())
    }

    /// Runs once in each `retry` period. This *anti-entropy* carries the writes to the other
    /// regions after a partition has healed.
    pub(crate) fn replicate_pending(&mut self, ctx: &mut HatCtx<'_>) -> DiskResult {
        let ids: Vec<WriteId> = self.replica.pending.keys().copied().collect();
        // After a restart, a write set without other replicas may lack its `Stable` record.
        for &id in &ids {
            self.on_stored_by(ctx, ctx.me(), id)?;
        }
        self.replica.pacer.tick();
        let mut hosts = VecSet::new();
        for pending in self.replica.pending.values() {
            hosts.extend(pending.unconfirmed.iter().copied());
        }
        ctx.sync();
        for host in hosts {
            self.repeat_unconfirmed(ctx, host);
        }
        Ok(())
    }

    /// `holder` has confirmed these write sets.
    pub(crate) fn on_stored(
        &mut self,
        ctx: &mut HatCtx<'_>,
        holder: NodeId,
        ids: &[WriteId],
    ) -> DiskResult {
        for &id in ids {
            self.on_stored_by(ctx, holder, id)?;
        }
        let has_more = self.replica.pacer.acknowledge(holder, |id| ids.contains(id));
        if has_more {
            ctx.sync();
            self.repeat_unconfirmed(ctx, holder);
        }
        Ok(())
    }

    /// Sends the first write sets that `host` has not confirmed, unless the last batch may still be
    /// in flight. The journal must be synced.
    fn repeat_unconfirmed(&mut self, ctx: &mut HatCtx<'_>, host: NodeId) {
        let HatReplica { pending, pacer, .. } = &mut self.replica;
        let unconfirmed = pending.values().filter(|write| write.unconfirmed.contains(&host));
        let sets = unconfirmed.map(|write| write.set.clone());
        if let Some(batch) = pacer.next_batch(host, sets, |set| set.id) {
            ctx.send(host, HatMessage::Replicate(batch.items));
        }
    }

    /// Passes new write sets on to the replicas that have not confirmed them.
    fn sync_and_replicate(&self, ctx: &mut HatCtx<'_>, ids: &[WriteId]) {
        let mut batches: VecMap<NodeId, Vec<WriteSet>> = VecMap::new();
        for pending in ids.iter().filter_map(|id| self.replica.pending.get(id)) {
            for &host in &pending.unconfirmed {
                batches.entry(host).or_default().push(pending.set.clone());
            }
        }
        // The receiver counts the message as this replica's confirmation.
        ctx.sync();
        for (host, sets) in batches {
            ctx.send(host, HatMessage::Replicate(sets));
        }
    }

    /// For the milestone `all-stable`: whether no write is pending here, and all running replicas
    /// have the writes that are visible here.
    pub(crate) fn is_stable(&self, world: &View<'_, Hat>) -> bool {
        let is_everywhere = |(key, set): (&Text, &WriteSet)| {
            let mut running = self.replicas_of(key).filter_map(|host| world.node(host));
            running.all(|other| other.replica.has_write(key, set.id.stamp))
        };
        self.replica.pending.is_empty() && self.replica.visible.iter().all(is_everywhere)
    }
}
