//! Random faults that wait for an event, and then hit the hosts or the link of that event.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use seedbed_format::generate::draw_between;
use seedbed_format::{
    CrashMoment, FaultKind, FaultSpec, Nanos, RandomFaults, RandomKind, RandomTrigger,
    TriggerTarget,
};
use seedbed_sim::NodeId;
use seedbed_sim::control::{CLIENT_REPLY, StepEvent};
use seedbed_sim::rng::Rng;
use serde_json::json;

use super::decisions::{ChosenEffect, ChosenFault};
use super::partitions::target_one_way;
use super::random::Draw;
use super::rare_events::{ArmedDraw, EventClass, EventWatch, Interest, Occurrence};
use super::select::Resolver;
use super::{Action, FaultInjector, FireResult};
use crate::world::World;

/// The tag of the wake-up at an event. The tags of scheduled actions start at 1.
pub(super) const EVENT_TAG: u64 = 0;

/// A triggered fault whose target is chosen.
#[derive(Clone, Copy, Debug)]
pub(super) struct Strike {
    cause: Occurrence,
    target: TriggerTarget,
    /// Equals the host of the event if there is no other host.
    peer: NodeId,
    /// The time since the event.
    delay: Duration,
}

impl Strike {
    /// Whether the victim is about to send the message of the event.
    fn precedes_send(&self) -> bool {
        let is_message = matches!(self.cause.event, StepEvent::Message { .. });
        is_message && self.delay.is_zero() && self.victim() == self.cause.host
    }

    fn victim(&self) -> NodeId {
        if self.target == TriggerTarget::Peer { self.peer } else { self.cause.host }
    }
}

impl FaultInjector {
    /// Starts to count events, so that their rarity is known when the first fault waits.
    pub(super) fn watch_events(&mut self, world: &mut World) {
        let watch: Rc<RefCell<EventWatch>> = Rc::clone(&self.event_watch);
        world.watch_steps(Some(Box::new(move |host, events| {
            watch.borrow_mut().observe(host, events).then_some(EVENT_TAG)
        })));
    }

    fn trigger_of(&self, draw: usize) -> &RandomTrigger {
        self.random_of(draw).trigger.as_ref().expect("only a fault with `trigger` waits")
    }

    /// Lets a fault wait for a rare event.
    pub(super) fn await_rare_event(&mut self, draw: usize) {
        // The first fault of an entry takes every class, so that the entry has an effect.
        let Draw { number, rng, .. } = &mut self.draws[draw];
        let thinning = if *number == 1 { 1 } else { 1 << rng.below(4) };
        self.await_event(draw, Interest::Rare { thinning });
    }

    fn await_event(&mut self, draw: usize, interest: Interest) {
        let sources = self.trigger_of(draw).on.clone();
        let salt = self.draws[draw].rng.next();
        self.event_watch.borrow_mut().armed.push(ArmedDraw { draw, sources, interest, salt });
    }

    /// Fires or schedules the faults that the running step has triggered.
    pub(super) fn on_event(&mut self, world: &mut World) {
        let triggered = std::mem::take(&mut self.event_watch.borrow_mut().triggered);
        for cause in triggered {
            let trigger = self.trigger_of(cause.draw).clone();
            let mut others = self.topology.hosts.to_vec();
            others.retain(|host| *host != cause.host && world.takes_part(*host));
            let Draw { kind, rng, .. } = &mut self.draws[cause.draw];
            let target = *rng.pick(&trigger.hits).expect("validation rejects an empty `hits`");
            let any_other = rng.pick(&others).copied().unwrap_or(cause.host);
            let peer = cause.receiver.filter(|host| others.contains(host)).unwrap_or(any_other);
            let delay = draw_delay(rng, *kind, trigger.after);
            let strike = Strike { cause, target, peer, delay };
            match delay {
                Duration::ZERO => self.strike(strike, world),
                delay => self.schedule(world, world.now() + delay, Action::Strike(strike)),
            }
        }
    }

    /// Fires a triggered fault. If it cannot affect its target now, it waits for another event.
    pub(super) fn strike(&mut self, strike: Strike, world: &mut World) {
        let draw = strike.cause.draw;
        let Draw { fault_id, number, .. } = self.draws[draw];
        // An omitted fault still waits for its event, because the next fault may follow it.
        if self.random_of(draw).includes(number) {
            let spans = self.spans.len();
            let is_stable = world.now() < self.faults[fault_id].stable_until;
            if is_stable || self.fire_draw(draw, Some(strike), world) == FireResult::NoEffect {
                return self.await_rare_event(draw);
            }
            self.attribute_spans(spans, fault_id, Some(number));
        }
        if let Some(next) = self.draws.get_mut(draw + 1).filter(|next| next.follows_previous) {
            let interest = match next.rng.below(3) {
                0 => Interest::Class(EventClass::of(strike.cause.event)),
                1 => Interest::Host(strike.victim()),
                _ => Interest::Rare { thinning: 1 },
            };
            self.await_event(draw + 1, interest);
        }
    }
}

/// The time from an event to its fault. With 0 the fault precedes the outputs of the step, and with
/// 1 ns it follows them.
fn draw_delay(rng: &mut Rng, kind: RandomKind, longest: Option<Nanos>) -> Duration {
    let longest = longest.filter(|_| rng.below(2) == 0);
    Duration::from_nanos(match (longest, kind) {
        (Some(longest), _) => draw_between(rng, 0, longest.0).max(1),
        // An explicit pause cannot interrupt a step that takes no time, so `shrink` would fail.
        (None, RandomKind::Pause) => 1,
        (None, RandomKind::Crash | RandomKind::Partition) => rng.below(2),
        (None, _) => 0,
    })
}

impl Resolver<'_> {
    /// Like [`Resolver::target_random`], for the target of `strike`.
    pub(super) fn target_strike(
        &mut self,
        random: &RandomFaults,
        strike: Strike,
        pool: &[NodeId],
    ) -> Option<ChosenFault> {
        use RandomKind as K;
        if !pool.contains(&strike.victim()) {
            return None;
        }
        let Draw { kind, lasts, .. } = self.injector.draws[strike.cause.draw];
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
        let room = self.injector.heal_at.map_or(u64::MAX, |at| at.nanos().saturating_sub(ends));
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
        let target = match &seedbed_interface::decode::<FaultSpec>(
            &json!({ FaultKind::from(kind).key(): body }),
        ) {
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
