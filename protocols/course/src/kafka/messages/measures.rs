//! The measures of a history of `messages`.

use seedbed_common::{HistoryMeasure, calls};
use seedbed_sim::{Outcome, VecSet};

use super::history::{Calls, acknowledged, fetched, final_read, lost};
use super::{Messages, MessagesOp};

pub(super) fn all() -> Vec<HistoryMeasure<Messages>> {
    let measure = |name, about, value: fn(&Calls) -> Option<f64>| {
        HistoryMeasure::<Messages>::new(name, about, move |records| {
            value(&calls::<Messages>(records))
        })
    };
    vec![
        measure("lost_share", "the share of acknowledged messages that are lost", lost_share)
            .absent_because("no final read followed an acknowledged message"),
        measure("refused_share", "the share of sends that failed without an effect", refused_share)
            .absent_because("no client sent a message"),
        measure("records_per_second", "the rate of acknowledged records", records_per_second)
            .absent_because("fewer than two sends were acknowledged at different times"),
        measure("redelivered", "how often the consumer group got a message again", redelivered)
            .absent_because("the consumer group got no message"),
    ]
}

fn share(part: usize, whole: usize) -> Option<f64> {
    (whole > 0).then(|| part as f64 / whole as f64)
}

fn lost_share(calls: &Calls) -> Option<f64> {
    share(lost(calls, final_read(calls)?).len(), acknowledged(calls).len())
}

fn refused_share(calls: &Calls) -> Option<f64> {
    let sends = || calls.iter().filter(|call| !call.op.records().is_empty());
    let refused = sends().filter(|call| call.outcome == Outcome::Fail);
    share(refused.count(), sends().count())
}

/// The interval begins at the first acknowledgement, so the messages of that one do not count.
fn records_per_second(calls: &Calls) -> Option<f64> {
    let times: Vec<_> = acknowledged(calls).iter().map(|message| message.call.ended).collect();
    let first = *times.iter().min()?;
    let last = *times.iter().max()?;
    let count = times.iter().filter(|time| **time > first).count();
    (count > 0).then(|| count as f64 / (last - first).as_secs_f64())
}

fn redelivered(calls: &Calls) -> Option<f64> {
    let mut deliveries = 0;
    let mut distinct = VecSet::new();
    for part in calls.iter().filter(|call| call.op == MessagesOp::Consume).flat_map(fetched) {
        for &(offset, _) in &part.records {
            deliveries += 1;
            distinct.insert((part.partition, offset));
        }
    }
    (deliveries > 0).then(|| (deliveries - distinct.len()) as f64)
}
