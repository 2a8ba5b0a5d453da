//! Aims a random fault at the hosts or the link of the event that has triggered it.

use seedbed_format::generate::draw_between;
use seedbed_format::{
    CrashMoment, FaultKind, FaultSpec, Nanos, RandomFaults, RandomKind, TriggerTarget,
};
use seedbed_sim::NodeId;
use seedbed_sim::control::{CLIENT_REPLY, StepEvent};
use serde_json::json;

use super::chosen::{ChosenEffect, ChosenFault};
use super::partitions::target_one_way;
use super::resolver::Resolver;
use crate::faults::rare_events::{Occurrence, Strike};
use crate::world::World;

impl Resolver<'_> {
    /// Like [`Resolver::target_random`], for the target of `strike`.
    pub(crate) fn target_strike(
        &mut self,
        random: &RandomFaults,
        strike: Strike,
        (kind, lasts): (RandomKind, Nanos),
        pool: &[NodeId],
    ) -> Option<ChosenFault> {
        use RandomKind as K;
        if !pool.contains(&strike.victim()) {
            return None;
        }
        let suits_link = matches!(kind, K::Partition | K::Clog | K::Loss | K::Delay | K::Reorder);
        let mut chosen = if strike.target == TriggerTarget::Link && suits_link {
            self.target_link(strike, kind, lasts)?
        } else if kind == K::Crash && strike.precedes_send() {
            // The message may wait for a sync. Of a broadcast, only the first copy leaves.
            self.draw_crash(random, &[strike.victim()], Some(CrashMoment::Send))?
        } else {
            self.target_random(random, kind, &[strike.victim()])?
        };
        if let ChosenEffect::Holds(target) = &mut chosen.effect {
            target.text = format!("{} ({})", target.text, describe(strike.cause, self.world));
        }
        Some(chosen)
    }

    fn target_link(
        &mut self,
        strike: Strike,
        kind: RandomKind,
        lasts: Nanos,
    ) -> Option<ChosenFault> {
        let (mut from, mut to) = (strike.cause.host, strike.peer);
        let blocks_link = matches!(kind, RandomKind::Partition | RandomKind::Clog);
        // The message then arrives, but its answer does not.
        if blocks_link && self.rng.below(2) == 0 {
            std::mem::swap(&mut from, &mut to);
        }
        if kind == RandomKind::Partition {
            return Some(ChosenFault::partition(target_one_way(&[from], &[to])));
        }
        // A message that arrived after the heal could fall between two final reads.
        let ends = self.world.now().nanos().saturating_add(lasts.0);
        let room = self.heal_at.map_or(u64::MAX, |at| at.nanos().saturating_sub(ends));
        let longest = lasts.0.min(room);
        let by = Some(Nanos(draw_between(self.rng, longest / 2, longest)))
            .filter(|by| *by > Nanos::ZERO);
        let mut body = match kind {
            RandomKind::Loss => json!({ "chance": "100%" }),
            RandomKind::Delay => json!({ "by": by? }),
            RandomKind::Reorder => json!({ "chance": "50%", "by": by? }),
            _ => json!({}),
        };
        body["from"] = json!(from.to_string());
        body["to"] = json!(to.to_string());
        if let (StepEvent::Message { kind, .. }, false) = (strike.cause.event, blocks_link) {
            let name = message_name(kind, self.world);
            body["kinds"] = json!([name]);
            if name == CLIENT_REPLY {
                body["to"] = json!("clients");
            }
        }
        let target = match &FaultSpec::from_json(&json!({ FaultKind::from(kind).key(): body })) {
            Ok(FaultSpec::Clog(clog)) => self.target_clog(clog),
            Ok(FaultSpec::Loss(loss)) => self.target_shaping(loss.into()),
            Ok(FaultSpec::Delay(delay)) => self.target_shaping(delay.into()),
            Ok(FaultSpec::Reorder(reorder)) => self.target_shaping(reorder.into()),
            other => unreachable!("{other:?} is not a fault of a link"),
        };
        Some(ChosenFault::new(target?, vec![body]))
    }
}

fn message_name(kind: u16, world: &World) -> &str {
    world.kinds().get(usize::from(kind)).map_or(CLIENT_REPLY, |name| name)
}

fn describe(Occurrence { host, event, .. }: Occurrence, world: &World) -> String {
    match event {
        StepEvent::Milestone(name) => format!("when {host} reaches {name}"),
        StepEvent::Role(name) => format!("when {host} becomes {name}"),
        StepEvent::Message { kind, .. } => {
            format!("when {host} sends {}", message_name(kind, world))
        }
        StepEvent::Disk(_) => format!("when {host} changes a file"),
    }
}
