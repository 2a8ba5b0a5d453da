//! The measures that need the state of brokers. `messages/measures.rs` has those of the history.

use std::time::Duration;

use seedbed_common::parts::tally::{Formula, tallied};
use seedbed_common::{Measure, RunTotals};
use seedbed_sim::{NodeId, Observation, SimTime, VecMap, VecSet, View, Watch};

use crate::kafka::Kafka;
use crate::kafka::controller::FIRST_LEADER_EPOCH;
use crate::kafka::record::{Epoch, Partition};
use crate::kafka::wire::{KafkaMessage, Reply};

pub fn all() -> Vec<Box<dyn Measure<Kafka>>> {
    let formulas: Vec<Formula<Upkeep>> = vec![
        Formula::new("leader_changes", "the most leader epochs that a partition ended", |upkeep| {
            Some(upkeep.highest_epoch.saturating_sub(FIRST_LEADER_EPOCH).into())
        }),
        Formula::new("metadata_requests", "how often clients asked for the leaders", |upkeep| {
            Some(upkeep.metadata_requests as f64)
        }),
        Formula::new(
            "early_heartbeats",
            "the heartbeats that registered brokers sent before their interval had passed",
            |upkeep| Some(upkeep.early_heartbeats as f64),
        ),
    ];
    let mut all: Vec<Box<dyn Measure<Kafka>>> =
        vec![Box::<AckedAlone>::default(), Box::<ElectionSpan>::default()];
    all.extend(tallied(Watch::SENT, Upkeep::observe, formulas));
    all
}

/// The work of detecting failures and of recovering from them.
#[derive(Default)]
struct Upkeep {
    highest_epoch: Epoch,
    metadata_requests: u64,
    early_heartbeats: u64,
    /// When each registered broker last sent a heartbeat to each controller, on its own clock.
    heartbeat_times: VecMap<(NodeId, NodeId), Duration>,
}

impl Upkeep {
    fn observe(&mut self, seen: &Observation<'_, Kafka>, world: &View<'_, Kafka>) {
        let Observation::Sent { from, to, message } = *seen else { return };
        match message {
            KafkaMessage::Metadata { changes, .. } => {
                for state in changes.partitions.values() {
                    self.highest_epoch = self.highest_epoch.max(state.leader_epoch);
                }
            }
            KafkaMessage::MetadataRequest => self.metadata_requests += 1,
            KafkaMessage::BrokerHeartbeat(_) => {
                let Some(node) = world.node(from).filter(|node| node.is_registered) else { return };
                let interval = node.cluster.params.broker_heartbeat_interval.duration();
                let now = world.monotonic_clock(from);
                let previous = self.heartbeat_times.insert((from, to), now);
                if previous.is_some_and(|previous| now < previous + interval) {
                    self.early_heartbeats += 1;
                }
            }
            _ => {}
        }
    }
}

/// Counts the acknowledged messages, and those among them that had a single copy.
#[derive(Default)]
struct AckedAlone {
    acknowledged: u64,
    alone: u64,
}

impl Measure<Kafka> for AckedAlone {
    fn name(&self) -> &'static str {
        "acked_alone_share"
    }

    fn about(&self) -> &'static str {
        "the share of messages that a leader acknowledged while it was the whole ISR"
    }

    fn watches(&self) -> Watch {
        Watch::SENT
    }

    fn observe(&mut self, seen: &Observation<'_, Kafka>, world: &View<'_, Kafka>) {
        if let Observation::Sent { from, message: KafkaMessage::Response(response), .. } = *seen
            && let Ok(Reply::Produced { count, .. }) = response.result
            && let Some(leader) = world.node(from)
            && let Some(replica) = leader.replicas.get(&response.partition)
        {
            self.acknowledged += u64::from(count);
            if replica.state.isr.len() == 1 {
                self.alone += u64::from(count);
            }
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, Kafka>) -> Option<f64> {
        (self.acknowledged > 0).then(|| self.alone as f64 / self.acknowledged as f64)
    }

    fn absence(&self) -> &'static str {
        "no leader acknowledged a message"
    }
}

/// The times at which the first and the last partition got a leader after their initial one.
#[derive(Default)]
struct ElectionSpan {
    elected: VecSet<Partition>,
    first: Option<SimTime>,
    last: Option<SimTime>,
}

impl Measure<Kafka> for ElectionSpan {
    fn name(&self) -> &'static str {
        "election_span_ns"
    }

    fn about(&self) -> &'static str {
        "the time between the first and the last partition that get their second leader"
    }

    fn watches(&self) -> Watch {
        Watch::HANDLED
    }

    fn observe(&mut self, seen: &Observation<'_, Kafka>, world: &View<'_, Kafka>) {
        let Observation::Handled { node, .. } = *seen else { return };
        for partition in &node.touched {
            let Some(replica) = node.replicas.get(partition) else { continue };
            let is_successor = replica.leadership.is_some() && replica.state.leader_epoch > 1;
            if is_successor && self.elected.insert(*partition) {
                self.first.get_or_insert(world.now());
                self.last = Some(world.now());
            }
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, Kafka>) -> Option<f64> {
        Some((self.last? - self.first?).as_nanos() as f64)
    }

    fn absence(&self) -> &'static str {
        "no partition got a second leader"
    }
}
