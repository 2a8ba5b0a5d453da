//! The invariants of waits. A wait that ends early loses no record, and clients retry. Only their
//! latency would show it.

use std::time::Duration;

use seedbed_common::parts::host_map::HostMap;
use seedbed_common::words::duration;
use seedbed_sim::Observation::{Crashed, Handled, Received};
use seedbed_sim::{InvariantError, NodeId, VecMap, Watch, ensure, invariant};

use super::KafkaInvariant;
use crate::Kafka;
use crate::broker::ShutdownPhase;
use crate::messages::Offset;
use crate::record::{Partition, Payload, TransactionPhase};

/// KIP-631: without the handover, each partition of the broker has no leader until its session
/// expires.
pub(super) fn handover() -> KafkaInvariant {
    // The time at which each broker began to stop, until it closes its logs.
    let mut stopping: HostMap<Duration> = HostMap::default();
    let about = "a stopping broker serves until its leaderships have moved, or for a whole session";
    invariant::<Kafka>("handover", about, Watch::HANDLED | Watch::CRASHED, move |seen, world| {
        if let Crashed { host } = *seen {
            stopping.remove(host);
        }
        let Handled { host, node } = *seen else { return Ok(()) };
        if node.shutdown == ShutdownPhase::Running {
            return Ok(());
        }
        let now = world.monotonic_clock(host);
        let is_released = node.is_registered && node.metadata.brokers[&host].is_shutting_down;
        let error = |text: String| InvariantError::new(text).hosts(&[host]);
        if node.shutdown != ShutdownPhase::Closing {
            stopping.get_or_insert_with(host, || now);
            return ensure(!is_released, || {
                error(format!("{host} still waits to stop, although its leaderships have moved"))
            });
        }
        let Some(since) = stopping.remove(host) else { return Ok(()) };
        let session = node.cluster.params.broker_session_timeout.duration();
        ensure(is_released || now - since >= session, || {
            let waited = duration(now - since);
            error(format!("{host} stops after {waited}, before its leaderships have moved"))
        })
    })
}

/// The record that has opened a transaction, and when its coordinator first had it.
#[derive(Clone, Copy)]
struct OpenTransaction {
    offset: Offset,
    since: Duration,
}

/// KIP-98: without a request of its producer, a transaction ends only at its timeout.
pub(super) fn transaction_timeout() -> KafkaInvariant {
    let mut coordinators: HostMap<VecMap<NodeId, OpenTransaction>> = HostMap::default();
    let mut receiver = None;
    let about = "a coordinator aborts a transaction on its own only after `transaction_timeout`";
    let watches = Watch::RECEIVED | Watch::HANDLED | Watch::CRASHED;
    invariant::<Kafka>("transaction-timeout", about, watches, move |seen, world| {
        match *seen {
            Received { to, .. } => receiver = Some(to),
            Crashed { host } => {
                coordinators.remove(host);
            }
            _ => {}
        }
        let Handled { host, node } = *seen else { return Ok(()) };
        let is_timer = receiver.take() != Some(host);
        if !node.touched.contains(&Partition::TransactionState) {
            return Ok(());
        }
        let replica = node.replicas.get(&Partition::TransactionState);
        let Some(replica) = replica.filter(|replica| replica.leadership.is_some()) else {
            coordinators.remove(host);
            return Ok(());
        };
        let open = coordinators.get_or_insert_with(host, VecMap::new);
        let now = world.monotonic_clock(host);
        let timeout = node.cluster.params.transaction_timeout.duration();
        for record in replica.log.latest.values() {
            let Payload::Transaction { producer, state } = &record.payload else { continue };
            if state.phase == TransactionPhase::Ongoing {
                if open.get(producer).is_none_or(|known| known.offset != record.offset) {
                    open.insert(*producer, OpenTransaction { offset: record.offset, since: now });
                }
            } else if let Some(OpenTransaction { since, .. }) = open.remove(producer) {
                ensure(!is_timer || now - since >= timeout, || {
                    let age = duration(now - since);
                    let text = format!("{host} aborts the transaction of {producer} after {age}");
                    InvariantError::new(text).hosts(&[host])
                })?;
            }
        }
        Ok(())
    })
}
