//! The measures of the outbox: the time in which readers can see only a part of a transaction, and
//! the work that retries and timeouts cause.

use seedbed_common::Measure;
use seedbed_common::parts::repeats::repeated_requests;
use seedbed_common::parts::tally::{Formula, tallied};
use seedbed_sim::{Observation, SimTime, VecMap, VecSet, View, Watch};

use super::entity::Activity;
use super::message::{EntityMessage, EntityRequest};
use super::{Outbox, OutboxMessage};
use crate::multi_raft::GroupId;
use crate::sharding::transaction::TxId;

pub(super) fn all() -> Vec<Box<dyn Measure<Outbox>>> {
    let about = "the longest time from the first to the last confirmation of a transaction";
    let half_visible = Formula::new("half_visible_ns", about, Confirmations::longest_span_ns)
        .absent_because("no transaction was confirmed");
    let about = "the transactions that an origin cancelled although no entity had refused them";
    let timed_out = Formula::new("timed_out_transactions", about, Cancellations::unrefused);

    let mut all = tallied(Watch::HANDLED, Confirmations::observe, vec![half_visible]);
    all.extend(tallied(Watch::SENT, Cancellations::observe, vec![timed_out]));
    all.push(repeated_requests(|message| matches!(message, OutboxMessage::ToGroup(_))));
    all
}

#[derive(Default)]
struct Cancellations {
    refused: VecSet<TxId>,
    unrefused: VecSet<TxId>,
}

impl Cancellations {
    fn observe(&mut self, seen: &Observation<'_, Outbox>, _: &View<'_, Outbox>) {
        let Observation::Sent { message: OutboxMessage::ToGroup(envelope), .. } = seen else {
            return;
        };
        let EntityRequest::Logged { message, .. } = &envelope.request else { return };
        let tx = envelope.address.tx;
        if matches!(message, EntityMessage::Refused) {
            self.refused.insert(tx);
        } else if matches!(message, EntityMessage::Cancel) && !self.refused.contains(&tx) {
            self.unrefused.insert(tx);
        }
    }

    fn unrefused(&self) -> Option<f64> {
        Some(self.unrefused.len() as f64)
    }
}

#[derive(Default)]
struct Confirmations {
    /// When the first replica of each entity has confirmed each transaction.
    times: VecMap<TxId, VecMap<GroupId, SimTime>>,
    /// The entities that have reserved keys for each transaction.
    reserved: VecMap<TxId, VecSet<GroupId>>,
}

impl Confirmations {
    fn observe(&mut self, seen: &Observation<'_, Outbox>, world: &View<'_, Outbox>) {
        let Observation::Handled { node, .. } = seen else { return };
        for (group, effect) in node.groups.effects() {
            if effect.activity == Some(Activity::Confirmed) {
                self.times.entry(effect.tx).or_default().entry(*group).or_insert(world.now());
            } else if effect.activity == Some(Activity::Reserved) {
                self.reserved.entry(effect.tx).or_default().insert(*group);
            }
        }
    }

    fn longest_span_ns(&self) -> Option<f64> {
        for (tx, reserved) in &self.reserved {
            let Some(confirmed) = self.times.get(tx) else { continue };
            if reserved.iter().any(|group| !confirmed.contains_key(group)) {
                return Some(f64::INFINITY);
            }
        }
        let spans = self.times.values().filter_map(|by_group| {
            let first = by_group.values().min()?;
            let last = by_group.values().max()?;
            Some(*last - *first)
        });
        spans.max().map(|span| span.as_nanos() as f64)
    }
}
