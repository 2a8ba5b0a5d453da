//! The invariants of both stores.

use seedbed_common::words;
use seedbed_services::kv::Text;
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, Observation, VecMap, VecSet, Watch, ensure,
    invariant,
};

use super::{HintKey, RingMessage, RingStore, Storage, digest};

/// Sections 4.5 and 4.6: an acknowledgement promises a durable copy. The host must keep that copy,
/// as a row or a hint, until a handoff of it is confirmed.
///
/// A check of all rows is expensive, so it runs only where a row can disappear: at a boot, when a
/// handoff is sent, and at the first gossip after a handoff was confirmed.
pub(crate) fn acked_rows_kept<S: RingStore>() -> Box<dyn Invariant<S>> {
    let mut hosts: VecMap<NodeId, Obligations<S>> = VecMap::new();
    let about = "a host keeps an acknowledged write until another host has confirmed it";
    let watches = Watch::RECEIVED | Watch::SENT | Watch::BOOTED;
    invariant::<S>("acked-rows-kept", about, watches, move |seen, world| {
        match *seen {
            Observation::Received { from, to, message } => {
                if let (Some(message), Some(node)) = (S::unwrap(message), world.node(to)) {
                    let obligations = hosts.entry(to).or_insert_with(Obligations::new);
                    obligations.on_received(from, message, node.storage());
                }
            }
            Observation::Sent { from, to, message } => {
                if let (Some(message), Some(node)) = (S::unwrap(message), world.node(from)) {
                    let obligations = hosts.entry(from).or_insert_with(Obligations::new);
                    obligations.on_sent(from, to, message, node.storage())?;
                }
            }
            // The invariant does not apply to writes that the disk itself has lost.
            Observation::Booted { host, .. } if world.disk_has_lost_writes(host) => {
                hosts.remove(&host);
            }
            // A host that cannot read its disk crashes in its boot step, and is checked later.
            Observation::Booted { host, node } if node.storage().is_loaded => {
                if let Some(obligations) = hosts.get(&host) {
                    obligations.check(host, node.storage())?;
                }
            }
            _ => {}
        }
        Ok(())
    })
}

/// The writes that one host has received, and has not yet handed to another host.
struct Obligations<S: RingStore> {
    unacknowledged: VecMap<WriteId, ReceivedWrite<S::Row>>,
    /// For each key, all acknowledged writes merged into one row.
    acknowledged: VecMap<Text, S::Row>,
    /// Whether the host may have deleted a row since its last gossip.
    may_have_deleted: bool,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct WriteId {
    coordinator: NodeId,
    request: u64,
}

struct ReceivedWrite<R> {
    key: Text,
    row: R,
}

impl<S: RingStore> Obligations<S> {
    fn new() -> Self {
        Obligations {
            unacknowledged: VecMap::new(),
            acknowledged: VecMap::new(),
            may_have_deleted: false,
        }
    }

    fn on_received(&mut self, from: NodeId, message: &RingMessage<S::Row>, storage: &Storage<S>) {
        match message {
            RingMessage::ReplicaWrite { request, key, row, .. } => {
                let id = WriteId { coordinator: from, request: *request };
                let write = ReceivedWrite { key: key.clone(), row: row.clone() };
                self.unacknowledged.insert(id, write);
            }
            RingMessage::HandoffAck { digests, .. } => {
                // A confirmation of an older version of a row does not cover later writes.
                let is_confirmed = |key: &Text| {
                    let row = storage.rows.entries().get(key);
                    let hint =
                        storage.hints.entries().get(&HintKey { home: from, key: key.clone() });
                    // A message lists a key twice if it confirms both a hint and a row.
                    let mut confirmed = digests.iter().filter(|(other, _)| other == key);
                    confirmed.any(|(_, confirmed)| {
                        row.into_iter().chain(hint).any(|held| digest(held) == *confirmed)
                    })
                };
                self.may_have_deleted = true;
                self.unacknowledged.retain(|_, write| !is_confirmed(&write.key));
                self.acknowledged.retain(|key, _| !is_confirmed(key));
            }
            _ => {}
        }
    }

    fn on_sent(
        &mut self,
        host: NodeId,
        to: NodeId,
        message: &RingMessage<S::Row>,
        storage: &Storage<S>,
    ) -> InvariantResult {
        match message {
            RingMessage::WriteAck { request } => {
                let id = WriteId { coordinator: to, request: *request };
                if let Some(write) = self.unacknowledged.remove(&id) {
                    let acknowledged = self.acknowledged.entry(write.key).or_default();
                    S::merge(&storage.params, acknowledged, &write.row);
                }
            }
            RingMessage::Handoff(_) => self.check(host, storage)?,
            RingMessage::RingGossip { .. } if self.may_have_deleted => {
                self.may_have_deleted = false;
                self.check(host, storage)?;
            }
            _ => {}
        }
        Ok(())
    }

    /// A write is kept, or was replaced by a later one, if merging it again changes nothing.
    fn check(&self, host: NodeId, storage: &Storage<S>) -> InvariantResult {
        for (key, acknowledged) in &self.acknowledged {
            let held = storage.row_with_hints(key);
            let is_kept = storage.merge_if_new(Some(&held), acknowledged).is_none();
            ensure(is_kept, || {
                let text = format!("{host} has lost a write to {key} that it had acknowledged");
                InvariantError::new(text).hosts(&[host])
            })?;
        }
        Ok(())
    }
}

/// Section 4.3: the N copies of a key are on N different hosts.
pub(crate) fn distinct_homes<S: RingStore>() -> Box<dyn Invariant<S>> {
    let about = "a written key has N distinct home hosts";
    invariant::<S>("distinct-homes", about, Watch::SENT, |seen, world| {
        let Observation::Sent { from, message, .. } = *seen else { return Ok(()) };
        let Some(RingMessage::ReplicaWrite { key, .. }) = S::unwrap(message) else { return Ok(()) };
        let Some(node) = world.node(from) else { return Ok(()) };
        let Storage { ring, options, .. } = node.storage();
        let homes = ring.homes(key);
        let distinct: VecSet<&NodeId> = homes.iter().collect();
        // Without `per_zone`, all hosts count as one zone.
        let zone_of = |host: &NodeId| ring.members[host].zone.filter(|_| options.per_zone);
        let zones: VecSet<Option<u16>> = ring.owners().iter().map(zone_of).collect();
        let has_enough_homes = zones.iter().all(|zone| {
            let count =
                |hosts: &[NodeId]| hosts.iter().filter(|host| zone_of(host) == *zone).count();
            count(&homes) == count(ring.owners()).min(options.replicas as usize)
        });
        ensure(distinct.len() == homes.len() && has_enough_homes, || {
            let text = format!("{from} places the copies of {key} on {}", words::list(&homes));
            InvariantError::new(text).hosts(&[from])
        })
    })
}
