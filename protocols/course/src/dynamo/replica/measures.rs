//! The measures of both stores.

use seedbed_common::{Measure, RunTotals};
use seedbed_services::kv::Text;
use seedbed_sim::{Message, NodeId, Observation, SimTime, VecMap, VecSet, View, Watch, codec};

use super::{RingMessage, RingStore};

pub(crate) fn measures<S: RingStore>() -> Vec<Box<dyn Measure<S>>> {
    vec![
        Box::new(RingMeasure::LoadBalance),
        Box::new(RingMeasure::KeysMoved(VecSet::new())),
        Box::new(RingMeasure::HandoffBytes(0)),
        Box::new(RingMeasure::RepairBytes(0)),
        Box::new(RingMeasure::StoredBytes),
        Box::new(DetectionTime::default()),
    ]
}

/// A measure of the placement or movement of rows, with its total so far.
enum RingMeasure {
    LoadBalance,
    KeysMoved(VecSet<Text>),
    HandoffBytes(u64),
    RepairBytes(u64),
    StoredBytes,
}

impl<S: RingStore> Measure<S> for RingMeasure {
    fn name(&self) -> &'static str {
        match self {
            Self::LoadBalance => "load_balance",
            Self::KeysMoved(_) => "keys_moved",
            Self::HandoffBytes(_) => "handoff_bytes",
            Self::RepairBytes(_) => "repair_bytes",
            Self::StoredBytes => "stored_bytes",
        }
    }

    fn about(&self) -> &'static str {
        match self {
            Self::LoadBalance => "the mean share of the ring, divided by the largest",
            Self::KeysMoved(_) => "the share of keys that moved to another host",
            Self::HandoffBytes(_) => "the bytes of `handoff` messages",
            Self::RepairBytes(_) => "the bytes of `tree`, `repair-rows` and `repair-ack` messages",
            Self::StoredBytes => "the size of all rows on the fullest host",
        }
    }

    fn watches(&self) -> Watch {
        Watch::SENT
    }

    fn observe(&mut self, seen: &Observation<'_, S>, _: &View<'_, S>) {
        let Observation::Sent { message, .. } = *seen else { return };
        let Some(message) = S::unwrap(message) else { return };
        match (self, message) {
            (Self::KeysMoved(keys), RingMessage::Handoff(rows)) => {
                keys.extend(rows.iter().map(|(key, _)| key.clone()));
            }
            (Self::HandoffBytes(bytes), RingMessage::Handoff(_))
            | (
                Self::RepairBytes(bytes),
                RingMessage::Tree(_)
                | RingMessage::RepairRows { .. }
                | RingMessage::RepairAck { .. },
            ) => {
                *bytes += message.size();
            }
            _ => {}
        }
    }

    fn value(&self, _: &RunTotals<'_>, world: &View<'_, S>) -> Option<f64> {
        let mut hosts = world.all_nodes().map(|(_, node)| node.storage());
        match self {
            Self::LoadBalance => hosts.next()?.ring.balance(),
            Self::KeysMoved(moved) => {
                let keys: VecSet<&Text> =
                    hosts.flat_map(|storage| storage.rows.entries().keys()).collect();
                (!keys.is_empty()).then(|| moved.len() as f64 / keys.len() as f64)
            }
            Self::HandoffBytes(bytes) | Self::RepairBytes(bytes) => Some(*bytes as f64),
            Self::StoredBytes => {
                let fullest = hosts.map(|storage| codec::size_of(&storage.rows)).max()?;
                Some(fullest as f64)
            }
        }
    }

    fn absence(&self) -> &'static str {
        match self {
            Self::LoadBalance => "keys are not placed on a ring, or no host was running at the end",
            Self::KeysMoved(_) => "no host stored a key at the end",
            _ => "no host was running at the end",
        }
    }
}

/// The time from the first crash until the other hosts consider that host down.
#[derive(Default)]
struct DetectionTime {
    first_crash: Option<Crash>,
    /// The delay of each host that has noticed the crash.
    delays_ns: VecMap<NodeId, u64>,
}

#[derive(Clone, Copy)]
struct Crash {
    host: NodeId,
    at: SimTime,
}

impl<S: RingStore> Measure<S> for DetectionTime {
    fn name(&self) -> &'static str {
        "detection_time_ns"
    }

    fn about(&self) -> &'static str {
        "the mean time that the other hosts take to notice the first crash"
    }

    fn watches(&self) -> Watch {
        Watch::CRASHED | Watch::HANDLED
    }

    fn observe(&mut self, seen: &Observation<'_, S>, world: &View<'_, S>) {
        match (seen, self.first_crash) {
            (Observation::Crashed { host }, None) => {
                self.first_crash = Some(Crash { host: *host, at: world.now() });
            }
            (Observation::Handled { host, node }, Some(crash))
                if !node.storage().is_up(crash.host) =>
            {
                self.delays_ns.entry(*host).or_insert(world.now().nanos() - crash.at.nanos());
            }
            _ => {}
        }
    }

    fn value(&self, _: &RunTotals<'_>, world: &View<'_, S>) -> Option<f64> {
        let is_still_down = world.node(self.first_crash?.host).is_none();
        if is_still_down && world.nodes().any(|(host, _)| !self.delays_ns.contains_key(&host)) {
            return Some(f64::INFINITY);
        }
        let total_ns: u64 = self.delays_ns.values().sum();
        (!self.delays_ns.is_empty()).then(|| total_ns as f64 / self.delays_ns.len() as f64)
    }

    fn absence(&self) -> &'static str {
        match self.first_crash {
            Some(_) => "the crashed host restarted before another noticed",
            None => "no host crashed",
        }
    }
}
