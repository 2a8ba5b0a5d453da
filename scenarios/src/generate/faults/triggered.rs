//! The patterns whose faults wait for an event. Many bugs need a fault within a few steps of a rare
//! event, and a fault at a random time seldom falls there.

use seedbed_sim::Rng;

use super::{CRASH_MODELS, FaultDraft, percent, random_faults, some_of};
use crate::format::generate::draw_between;
use crate::format::{
    Condition, Crash, FaultSpec, Nanos, RandomFaults, RandomKind, RandomTrigger, Selector,
    SentCondition, Targets, TriggerEvent, TriggerTarget,
};
use crate::generate::pace::Pace;
use crate::generate::{chance, pick};

const EVENTS: [TriggerEvent; 4] =
    [TriggerEvent::Milestone, TriggerEvent::Role, TriggerEvent::Message, TriggerEvent::Disk];

impl FaultDraft<'_> {
    /// A `random` fault with a trigger, if the protocol tolerates one of the `kinds`.
    fn triggered(
        &self,
        rng: &mut Rng,
        mut kinds: Vec<RandomKind>,
        hits: &[TriggerTarget],
        longest: u64,
    ) -> Vec<FaultSpec> {
        kinds.retain(|kind| self.allows(*kind));
        if kinds.is_empty() {
            return Vec::new();
        }
        let Pace { shortest, scale, faults_from, heal_at, .. } = self.pace;
        // Some events occur only at the start, such as the first election or the only decision.
        let is_early = self.draft.declared.warm_up.is_none() && chance(rng, 1, 5);
        let from = if is_early { 0 } else { faults_from };
        let until = if is_early { draw_between(rng, 0, heal_at / 4).max(1) } else { heal_at };
        // Early faults are short, so that some operations still succeed.
        let longest = longest.min(heal_at / if is_early { 12 } else { 3 }).max(1);
        // Each fault is another chance to hit a bug, and short ones leave time for many.
        let most = (2 * heal_at / longest).clamp(4, 20).max(heal_at / longest / 2);
        let most = most.min(if is_early { 10 } else { 120 });
        let times = draw_between(rng, most / 3, most);
        let trigger = Some(RandomTrigger {
            on: if chance(rng, 1, 2) { EVENTS.to_vec() } else { some_of(rng, &EVENTS) },
            hits: hits.to_vec(),
            // A round trip or a sync takes a fraction of the shortest period.
            after: Some(Nanos(pick(rng, &[shortest / 10, shortest / 2, scale]))),
            again: Some(percent(pick(rng, &[25, 50, 75]))),
        });
        let random = random_faults(kinds, from..until, times, longest, rng);
        vec![RandomFaults { trigger, ..random }.into()]
    }

    /// A duration that lets the protocol's timeouts expire.
    fn beyond_timeouts(&self, rng: &mut Rng) -> u64 {
        draw_between(rng, self.pace.scale, 12 * self.pace.scale)
    }
}

fn host_or_peer(rng: &mut Rng) -> &'static [TriggerTarget] {
    use TriggerTarget::{Host, Peer};
    if chance(rng, 1, 2) { &[Host] } else { &[Host, Peer] }
}

/// A host loses its memory in the middle of an exchange, and is back before the exchange ends.
pub(super) fn restarts(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    let longest = draw_between(rng, limits.pace.shortest / 20, limits.pace.shortest);
    let hits = host_or_peer(rng);
    limits.triggered(rng, vec![RandomKind::Crash], hits, longest)
}

/// A host drops out in the middle of an exchange, until the others have taken over.
pub(super) fn failovers(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    use RandomKind as K;
    let mut kinds = some_of(rng, &[K::Crash, K::Partition, K::Pause, K::Clog]);
    if chance(rng, 1, 4) {
        kinds.push(pick(rng, &[K::DiskStuck, K::DiskFull]));
    }
    let (hits, longest) = (host_or_peer(rng), limits.beyond_timeouts(rng));
    limits.triggered(rng, kinds, hits, longest)
}

/// A rare message or its answer is lost, or arrives after the protocol has moved on.
pub(super) fn links(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    use RandomKind as K;
    let kinds = some_of(rng, &[K::Partition, K::Clog, K::Loss, K::Delay, K::Reorder]);
    let longest = limits.beyond_timeouts(rng);
    limits.triggered(rng, kinds, &[TriggerTarget::Link], longest)
}

/// All hosts crash during an exchange, so that only their disks can complete it.
pub(super) fn outage(limits: &FaultDraft<'_>, rng: &mut Rng) -> Vec<FaultSpec> {
    // A `when` could hold during the warm-up.
    if !limits.survives_outage || limits.draft.declared.warm_up.is_some() {
        return Vec::new();
    }
    let shortest = limits.pace.shortest;
    let crash = |_| {
        let count = draw_between(rng, 1, 40);
        let condition = match rng.pick(&limits.draft.generator.words.kinds) {
            Some(kind) if chance(rng, 3, 4) => {
                Condition::Sent(SentCondition { kind: kind.clone(), count })
            }
            _ => Condition::Operations(count),
        };
        FaultSpec::Crash(Crash {
            when: Some(condition),
            after: Some(Nanos(draw_between(rng, 0, shortest / 5))),
            select: Targets(vec![Selector::All]),
            lose: pick(rng, &CRASH_MODELS),
            duration: Some(Nanos(shortest)),
            ..Crash::default()
        })
    };
    (0..3).map(crash).collect()
}
