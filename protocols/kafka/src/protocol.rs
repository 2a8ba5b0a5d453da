//! Describes Kafka to the scenario runner.

use std::time::Duration;

use seedbed_common::{
    FaultClass, Measure, OptionsError, Protocol, RoleKind, RunTotals, Schema, Selector, Status,
    Tolerance,
};
use seedbed_raft::{Raft, reported_milestones};
use seedbed_sim::{Invariant, Milestone, NodeId, Observation, SimTime, VecSet, View, Watch};

use crate::invariants::{self, newest_metadata};
use crate::params::REMEMBERED_BATCHES;
use crate::wire::{KafkaMessage, Partition, Reply};
use crate::{Acks, Kafka, KafkaParams};

const FIRST: Partition = Partition::Topic(0);

impl Protocol for Kafka {
    const NAME: &'static str = "kafka";
    const ABOUT: &'static str = "Kafka: in-sync replicas, transactions and consumer groups";
    const OPTIONS: fn() -> Schema = KafkaParams::schema;

    fn roles() -> &'static [(&'static str, &'static str)] {
        &[
            ("broker", "stores partitions"),
            ("controller", "votes in the metadata quorum; by default the first three brokers do"),
            ("client", "runs a producer and a consumer; by default every broker does"),
        ]
    }

    fn invariants(params: &KafkaParams) -> Vec<Box<dyn Invariant<Self>>> {
        invariants::all(params)
    }

    fn milestones() -> Vec<Milestone<Self>> {
        let reported = [
            ("isr-shrunk", "a leader has proposed to remove a slow follower"),
            ("isr-expanded", "a leader has proposed to add a follower"),
            ("not-enough-replicas", "a leader has refused a request because its ISR is too small"),
            ("broker-fenced", "a broker's session has expired"),
            ("unclean-recovery", "the controller has compared logs to find a leader"),
            ("log-truncated", "a follower has removed diverging records"),
            ("log-cleaned", "retention or compaction has removed records"),
            ("duplicate-detected", "a leader has recognised a repeated batch"),
            ("producer-fenced", "the coordinator has aborted a transaction"),
            ("member-expired", "a consumer's session has expired"),
        ];
        let about = "every broker is in all its ISRs, and has only stable records";
        let in_sync = Milestone::everywhere("all-in-sync", about, |_, host, node: &Kafka| {
            node.is_registered == node.cluster.brokers.contains(&host)
                && node.replicas.values().all(|it| {
                    it.state.isr.len() == it.state.replicas.len()
                        && it.log.last_stable() == it.log.end()
                })
        });
        let reported = reported.into_iter().map(|(name, about)| Milestone::reported(name, about));
        reported.chain([in_sync, group_stable()]).chain(reported_milestones()).collect()
    }

    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        vec![Box::<AckedAlone>::default(), Box::<Elections>::default()]
    }

    fn selectors() -> Vec<Selector<Self>> {
        let leader = |name, about, partition| {
            Selector::<Kafka>::new(name, about, move |world| replicas_of(world, partition, true))
        };
        vec![
            leader("leader", "the leader of partition 0", FIRST),
            leader(
                "group-coordinator",
                "the leader of `__consumer_offsets`",
                Partition::ConsumerOffsets,
            ),
            leader(
                "transaction-coordinator",
                "the leader of `__transaction_state`",
                Partition::TransactionState,
            ),
            Selector::<Kafka>::new("follower", "the other replicas of partition 0", |world| {
                replicas_of(world, FIRST, false)
            }),
            Selector::<Kafka>::new("active-controller", "the leader of the quorum", |world| {
                world.nodes().filter(|(_, it)| it.groups.led(0).is_some()).map(|it| it.0).collect()
            }),
        ]
    }

    /// A broker shows its part in partition 0.
    fn status(&self) -> Status {
        let Some(replica) = self.replicas.get(&FIRST) else { return Status::default() };
        let leads = replica.leadership.is_some();
        let (name, kind) =
            if leads { ("leader", RoleKind::Leader) } else { ("follower", RoleKind::Follower) };
        Status { name: name.into(), epoch: Some(replica.state.leader_epoch.into()), kind }
    }

    fn bugs() -> &'static [seedbed_common::BugInfo] {
        crate::bugs::BUGS
    }

    fn check_params(params: &KafkaParams) -> Result<(), OptionsError> {
        let window = "max_in_flight_requests_per_connection";
        if params.enable_idempotence && params.acks != Acks::All {
            let text = "idempotence needs `acks: \"all\"`; set `enable_idempotence` to false";
            return Err(OptionsError::new("acks", text));
        } else if params.enable_idempotence
            && params.max_in_flight_requests_per_connection as usize > REMEMBERED_BATCHES
        {
            let text = format!("with idempotence, `{window}` must be at most {REMEMBERED_BATCHES}");
            return Err(OptionsError::new(window, text));
        }
        Ok(())
    }

    fn check_roles(_: &KafkaParams, count: &dyn Fn(&str) -> u64) -> Result<(), String> {
        if count("broker") == 0 {
            return Err("no host has the role `broker`: add one".to_owned());
        }
        Ok(())
    }

    fn guarantees(params: &KafkaParams) -> Vec<&'static str> {
        let is_durable = params.acks == Acks::All && !params.unclean_leader_election_enable;
        let checks = [
            ("message-log", params.enable_idempotence && params.bumps_epochs()),
            ("producer-order", params.enable_idempotence),
            ("nothing-lost", params.bumps_epochs()),
            ("atomic-transactions", params.bumps_epochs()),
        ];
        checks.iter().filter(|(_, holds)| is_durable && *holds).map(|(name, _)| *name).collect()
    }

    /// Without syncs, a committed record survives in the memory of `min_insync_replicas` hosts. The
    /// limit then also applies to crashes in quick succession, which validation does not count.
    fn tolerance(params: &KafkaParams, hosts: usize) -> Tolerance {
        let copies = params.min_insync_replicas.min(params.replication_factor) as usize;
        let crashes =
            if params.always_syncs() { hosts } else { copies.min(hosts).saturating_sub(1) };
        Tolerance { crashes, clocks: true, ..Tolerance::default() }
    }

    /// Lost records can also block readers: a transaction whose marker is lost never ends.
    fn holds_beyond_tolerance(params: &KafkaParams, class: FaultClass, property: &str) -> bool {
        class == FaultClass::Crashes
            && (params.always_syncs() || ["raft-safety", "fencing"].contains(&property))
    }

    /// After this time, all brokers know the leaders, and no producer still sends.
    fn convergence_bound(params: &KafkaParams, hosts: usize) -> Duration {
        let election = Raft::liveness_bound(&params.quorum(&[]).raft, hosts);
        (election + params.broker_session_timeout.duration())
            .max(params.delivery_timeout.duration())
    }

    fn liveness_bound(params: &KafkaParams, _: usize) -> Duration {
        let attempt = params.request_timeout.duration() + params.retry_backoff.duration();
        params.transaction_timeout.duration()
            + params.replica_lag_time_max.duration()
            + 10 * attempt
    }
}

/// A restarted consumer subscribes only with its next operation, so the group may be empty.
fn group_stable() -> Milestone<Kafka> {
    let about = "the consumer group is empty, or has one generation and one owner per partition";
    Milestone::anywhere("group-stable", about, |world, _, node: &Kafka| {
        let all = || world.nodes().map(|(_, node)| &node.client.consumer);
        let members = || all().filter(|it| it.is_subscribed());
        let Some(generation) = members().next().map(|it| it.stable_generation()) else {
            return true;
        };
        let has_one_owner = |partition| members().filter(|it| it.owns(partition)).count() == 1;
        generation.is_some()
            && members().all(|it| it.stable_generation() == generation)
            && (0..node.cluster.params.num_partitions).all(has_one_owner)
    })
}

fn replicas_of(world: &View<'_, Kafka>, partition: Partition, leads: bool) -> Vec<NodeId> {
    let Some(state) = newest_metadata(world).and_then(|it| it.partitions.get(&partition)) else {
        return Vec::new();
    };
    let matches =
        |host: &NodeId| (state.leader == Some(*host)) == leads && world.node(*host).is_some();
    state.replicas.iter().copied().filter(matches).collect()
}

#[derive(Default)]
struct AckedAlone {
    alone: u64,
    all: u64,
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
        if let Observation::Sent { from, message, .. } = *seen
            && let KafkaMessage::Response { partition, result, .. } = message
            && let Ok(Reply::Produced { count, .. }) = *result
            && let Some(replica) = world.node(from).and_then(|node| node.replicas.get(partition))
        {
            self.all += u64::from(count);
            self.alone += if replica.state.isr.len() == 1 { count.into() } else { 0 };
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, Kafka>) -> Option<f64> {
        (self.all > 0).then(|| self.alone as f64 / self.all as f64)
    }
}

#[derive(Default)]
struct Elections {
    moved: VecSet<Partition>,
    span: Option<(SimTime, SimTime)>,
}

impl Measure<Kafka> for Elections {
    fn name(&self) -> &'static str {
        "elections_ns"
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
            if is_successor && self.moved.insert(*partition) {
                self.span = Some((self.span.map_or(world.now(), |it| it.0), world.now()));
            }
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, Kafka>) -> Option<f64> {
        self.span.map(|(first, last)| (last - first).as_nanos() as f64)
    }
}
