//! The invariants, milestones and measures of both stores.

use seedbed_common::services::kv::Text;
use seedbed_common::{Measure, RunTotals};
use seedbed_sim::Observation::{self, Booted, Crashed, Handled, Received, Sent};
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, Message, Milestone, NodeId, SimTime, VecMap,
    VecSet, View, Watch, ensure, invariant,
};

use super::RingMessage::{
    self, Handoff, HandoffAck, RepairRows, ReplicaWrite, RingGossip, Tree, WriteAck,
};
use super::{RingStore, Storage, digest};

/// The rows that one host has received, and has not yet handed to another host.
#[derive(Default)]
struct Obligations<R> {
    /// Writes by coordinator and request, before their acknowledgement.
    received: VecMap<(NodeId, u64), (Text, R)>,
    acknowledged: VecMap<Text, R>,
    /// Whether the host may have deleted a row since its last gossip.
    has_handed_off: bool,
}

impl<R: Default + PartialEq + Clone> Obligations<R> {
    fn check<S: RingStore<Row = R>>(&self, host: NodeId, storage: &Storage<S>) -> InvariantResult {
        self.acknowledged.iter().try_for_each(|(key, row)| {
            ensure(storage.merged(Some(&storage.read(key)), row).is_none(), || {
                let text = format!("{host} has lost a write to {key} that it had acknowledged");
                InvariantError::new(text).hosts(&[host])
            })
        })
    }
}

pub(crate) fn acked_rows_kept<S: RingStore>() -> Box<dyn Invariant<S>> {
    let mut hosts: VecMap<NodeId, Obligations<S::Row>> = VecMap::new();
    let about = "a host keeps an acknowledged write until another host has confirmed it";
    let watches = Watch::RECEIVED | Watch::SENT | Watch::BOOTED;
    invariant::<S>("acked-rows-kept", about, watches, move |seen, world| {
        let (host, other, message, has_left) = match *seen {
            Received { from, to, message } => (to, from, S::unwrap(message), false),
            Sent { from, to, message } => (from, to, S::unwrap(message), true),
            Booted { host, node } if !world.disk_has_lost_writes(host) => {
                // A host that cannot read its disk crashes in its boot step.
                let own = hosts.entry(host).or_default();
                return if node.storage().is_loaded {
                    own.check(host, node.storage())
                } else {
                    Ok(())
                };
            }
            Booted { host, .. } => {
                hosts.remove(&host);
                return Ok(());
            }
            _ => return Ok(()),
        };
        let (own, Some(node)) = (hosts.entry(host).or_default(), world.node(host)) else {
            return Ok(());
        };
        match (message, has_left) {
            (Some(ReplicaWrite { request, key, row, .. }), false) => {
                own.received.insert((other, *request), (key.clone(), row.clone()));
            }
            (Some(WriteAck { request }), true) => {
                if let Some((key, row)) = own.received.remove(&(other, *request)) {
                    S::merge(
                        &node.storage().params,
                        own.acknowledged.entry(key).or_default(),
                        &row,
                    );
                }
            }
            (Some(HandoffAck { digests, .. }), false) => {
                // An ack for an older version of a row confirms nothing about later writes.
                let is_confirmed = |key: &Text| {
                    let Storage { rows, hints, .. } = node.storage();
                    let held =
                        [rows.entries().get(key), hints.entries().get(&(other, key.clone()))];
                    let acked = digests.iter().find(|(acked, _)| acked == key).map(|it| it.1);
                    held.into_iter().flatten().any(|row| Some(digest(row)) == acked)
                };
                own.has_handed_off = true;
                own.received.retain(|_, (key, _)| !is_confirmed(key));
                own.acknowledged.retain(|key, _| !is_confirmed(key));
            }
            (Some(Handoff(_)), true) => own.check(host, node.storage())?,
            (Some(RingGossip { .. }), true) if std::mem::take(&mut own.has_handed_off) => {
                own.check(host, node.storage())?;
            }
            _ => {}
        }
        Ok(())
    })
}

pub(crate) fn distinct_homes<S: RingStore>() -> Box<dyn Invariant<S>> {
    let about = "the home hosts of a written key are distinct";
    invariant::<S>("distinct-homes", about, Watch::SENT, |seen, world| {
        let Sent { from, message, .. } = *seen else { return Ok(()) };
        let (Some(ReplicaWrite { key, .. }), Some(node)) = (S::unwrap(message), world.node(from))
        else {
            return Ok(());
        };
        let homes = node.storage().ring.homes(key);
        ensure(homes.iter().collect::<VecSet<_>>().len() == homes.len(), || {
            InvariantError::new(format!("{from} places the copies of {key} on {homes:?}"))
                .hosts(&[from])
        })
    })
}

pub(crate) fn milestones<S: RingStore>() -> Vec<Milestone<S>> {
    let converged = "all home hosts have equal rows, and no hint or stray row is left";
    vec![
        Milestone::anywhere("replicas-converged", converged, |world, _, _| is_converged(world)),
        Milestone::reported("hint-stored", "a host has kept a write for another one"),
        Milestone::reported("hint-delivered", "a hint has reached its home host"),
        Milestone::reported("read-repaired", "a read has updated a stale replica"),
        Milestone::reported("tree-repaired", "Merkle trees have revealed a difference"),
        Milestone::reported("ring-changed", "a host has learned of new or removed tokens"),
        Milestone::reported("row-moved", "a host has deleted a row that has moved"),
        Milestone::reported("compacted", "a host has merged its SSTables"),
    ]
}

fn is_converged<S: RingStore>(world: &View<'_, S>) -> bool {
    let hosts = || world.all_nodes().map(|(_, node)| node.storage());
    let row_at = |host, key: &Text| world.node(host)?.storage().rows.entries().get(key);
    let is_replicated = |it: &Storage<S>| {
        let mut rows = it.rows.entries().iter();
        rows.all(|(key, row)| it.ring.homes(key).iter().all(|home| row_at(*home, key) == Some(row)))
    };
    hosts().any(|it| !it.rows.entries().is_empty())
        && hosts().all(|it| it.hints.entries().is_empty() && it.strays.is_empty())
        && hosts().all(is_replicated)
}

#[derive(Clone, Copy)]
enum RingQuantity {
    Balance,
    KeysMoved,
    HandoffBytes,
    RepairBytes,
    StoredBytes,
    DetectionTime,
}

struct RingMeasure {
    quantity: RingQuantity,
    bytes: u64,
    moved: VecSet<Text>,
    /// The first crash, and how long each other host took to notice it.
    crash: Option<(NodeId, SimTime)>,
    noticed: VecMap<NodeId, u64>,
}

pub(crate) fn measures<S: RingStore>() -> Vec<Box<dyn Measure<S>>> {
    use RingQuantity::*;
    let measure = |quantity| -> Box<dyn Measure<S>> {
        let (moved, noticed) = (VecSet::new(), VecMap::new());
        Box::new(RingMeasure { quantity, bytes: 0, moved, crash: None, noticed })
    };
    [Balance, KeysMoved, HandoffBytes, RepairBytes, StoredBytes, DetectionTime].map(measure).into()
}

impl RingQuantity {
    fn describe(self) -> (&'static str, &'static str) {
        match self {
            Self::Balance => ("load_balance", "the mean share of the ring, divided by the largest"),
            Self::KeysMoved => ("keys_moved", "the share of keys that moved to another host"),
            Self::HandoffBytes => ("handoff_bytes", "the bytes of `handoff` messages"),
            Self::RepairBytes => ("repair_bytes", "the bytes of `tree` and `repair-rows` messages"),
            Self::StoredBytes => ("stored_bytes", "the size of all rows on the fullest host"),
            Self::DetectionTime => ("detection_time_ns", "the mean time to notice the first crash"),
        }
    }
}

impl RingMeasure {
    fn count<S: RingStore>(&mut self, message: &RingMessage<S::Row>) {
        match (self.quantity, message) {
            (RingQuantity::KeysMoved, Handoff(rows)) => {
                self.moved.extend(rows.iter().map(|(key, _)| key.clone()));
            }
            (RingQuantity::HandoffBytes, Handoff(_))
            | (RingQuantity::RepairBytes, Tree(_) | RepairRows { .. }) => {
                self.bytes += message.size()
            }
            _ => {}
        }
    }
}

impl<S: RingStore> Measure<S> for RingMeasure {
    fn name(&self) -> &'static str {
        self.quantity.describe().0
    }

    fn about(&self) -> &'static str {
        self.quantity.describe().1
    }

    fn watches(&self) -> Watch {
        Watch::SENT | Watch::CRASHED | Watch::HANDLED
    }

    fn observe(&mut self, seen: &Observation<'_, S>, world: &View<'_, S>) {
        match (seen, self.crash) {
            (Sent { message, .. }, _) => {
                S::unwrap(message).into_iter().for_each(|it| self.count::<S>(it))
            }
            (Crashed { host }, None) => self.crash = Some((*host, world.now())),
            (Handled { host, node }, Some((crashed, at))) if !node.storage().is_up(crashed) => {
                self.noticed.entry(*host).or_insert(world.now().nanos() - at.nanos());
            }
            _ => {}
        }
    }

    fn value(&self, _: &RunTotals<'_>, world: &View<'_, S>) -> Option<f64> {
        let mut hosts = world.all_nodes().map(|(_, node)| node.storage());
        let share = |part: u64, all: usize| (all > 0).then(|| part as f64 / all as f64);
        match self.quantity {
            RingQuantity::Balance => hosts.next()?.ring.balance(),
            RingQuantity::KeysMoved => {
                let keys: VecSet<&Text> = hosts.flat_map(|it| it.rows.entries().keys()).collect();
                share(self.moved.len() as u64, keys.len())
            }
            RingQuantity::HandoffBytes | RingQuantity::RepairBytes => Some(self.bytes as f64),
            RingQuantity::StoredBytes => {
                hosts.map(|it| seedbed_sim::codec::size_of(&it.rows)).max().map(|it| it as f64)
            }
            RingQuantity::DetectionTime => share(self.noticed.values().sum(), self.noticed.len()),
        }
    }
}
