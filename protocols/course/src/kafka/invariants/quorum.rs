//! The invariant that counts the fetches with which followers acknowledge records.

use seedbed_common::words;
use seedbed_sim::Observation::{Crashed, Handled, Sent};
use seedbed_sim::{InvariantError, InvariantResult, NodeId, VecMap, Watch, ensure, invariant};

use super::KafkaInvariant;
use crate::kafka::broker::Replica;
use crate::kafka::messages::Offset;
use crate::kafka::record::{Epoch, Partition};
use crate::kafka::wire::KafkaMessage;
use crate::kafka::{Kafka, KafkaParams};

/// The highest offset of a sent fetch, by partition, leader epoch and follower.
type SentFetches = VecMap<(Partition, Epoch, NodeId), Offset>;

/// Kafka's quorum is the whole ISR, with at least `min_insync_replicas` members. Unlike
/// `candidate-completeness`, this also covers followers that are down, and unclean elections.
pub(super) fn isr_quorum() -> KafkaInvariant {
    let mut fetches = SentFetches::new();
    let mut watermarks = VecMap::<(NodeId, Partition), Offset>::new();
    let about = "a leader commits a record only after all in-sync followers have fetched past it";
    let watches = Watch::SENT | Watch::HANDLED | Watch::CRASHED;
    invariant::<Kafka>("isr-quorum", about, watches, move |seen, _| {
        match *seen {
            Sent { from, message: &KafkaMessage::Fetch { partition, request }, .. } => {
                let highest = fetches.entry((partition, request.leader_epoch, from)).or_default();
                *highest = request.offset.max(*highest);
            }
            // A restarted broker reads its first high watermark from its disk.
            Crashed { host } => watermarks.retain(|(broker, _), _| *broker != host),
            Handled { host, node } => {
                for partition in &node.touched {
                    let Some(replica) = node.replicas.get(partition) else { continue };
                    let watermark = replica.log.high_watermark;
                    let previous = watermarks.insert((host, *partition), watermark);
                    let has_risen = previous.is_some_and(|previous| previous < watermark);
                    if has_risen && replica.leadership.is_some() {
                        check_commit(host, replica, &fetches, &node.cluster.params)?;
                    }
                }
            }
            _ => {}
        }
        Ok(())
    })
}

fn check_commit(
    leader: NodeId,
    replica: &Replica,
    fetches: &SentFetches,
    params: &KafkaParams,
) -> InvariantResult {
    let Replica { log, state, .. } = replica;
    let has_acknowledged = |host: &NodeId| {
        let fetched = fetches.get(&(log.partition, state.leader_epoch, *host));
        *host == leader || fetched.is_some_and(|offset| *offset >= log.high_watermark)
    };
    let minimum = state.replicas.len().min(params.min_insync_replicas as usize);
    ensure(state.isr.len() >= minimum && state.isr.iter().all(has_acknowledged), || {
        let text = format!(
            "{}: {leader} commits offset {} with the acknowledgements of {}, but the ISR is {}, \
             and its minimum size is {minimum}",
            log.partition,
            log.high_watermark - 1,
            words::bracketed(state.isr.iter().copied().filter(has_acknowledged)),
            words::bracketed(state.isr.iter())
        );
        InvariantError::new(text).hosts(&[leader])
    })
}
