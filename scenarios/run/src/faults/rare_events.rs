//! Decides which event of a run triggers a waiting fault.
//!
//! The `n`th event of a class triggers a fault with a chance of about `1 / n`. So a heartbeat and a
//! snapshot get a similar number of faults, and no protocol has to say which of them is rare.

use std::collections::BTreeMap;
use std::time::Duration;

use seedbed_format::{TriggerEvent, TriggerTarget};
use seedbed_sim::NodeId;
use seedbed_sim::control::StepEvent;
use seedbed_sim::rng::{hash_name, mix};

/// A class with more events than this is frequent. Faults at random times already hit its events.
const RARE_COUNT_MAX: u64 = 50;

/// The events that are counted together, such as the messages of one kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EventClass {
    hash: u64,
    source: TriggerEvent,
}

impl EventClass {
    pub(super) fn of(event: StepEvent) -> EventClass {
        let (source, detail) = match event {
            StepEvent::Milestone(name) => (TriggerEvent::Milestone, hash_name(name)),
            StepEvent::Role(name) => (TriggerEvent::Role, hash_name(name)),
            StepEvent::Message { kind, .. } => (TriggerEvent::Message, u64::from(kind)),
            StepEvent::Disk(kind) => (TriggerEvent::Disk, u64::from(kind)),
        };
        EventClass { hash: mix(detail, source as u64), source }
    }
}

/// The events for which a fault waits.
#[derive(Clone, Copy, Debug)]
pub(super) enum Interest {
    /// A rare event of one in `thinning` classes. With all classes, the first step of an election
    /// or a transfer would use up the faults that its last step needs.
    Rare { thinning: u64 },
    /// One of the next events of this class, such as the election of the next leader.
    Class(EventClass),
    /// One of the next events of this host, such as a step of its recovery.
    Host(NodeId),
}

/// A random fault that waits for an event.
#[derive(Clone, Debug)]
pub(super) struct ArmedDraw {
    pub(super) draw: usize,
    pub(super) sources: Vec<TriggerEvent>,
    pub(super) interest: Interest,
    /// Decides for each event, independently of the other faults.
    pub(super) salt: u64,
}

impl ArmedDraw {
    /// Whether event number `count` of its class triggers the fault.
    fn accepts(&self, host: NodeId, class: EventClass, count: u64) -> bool {
        let of_class = mix(self.salt, class.hash);
        let has_chance = |cases: u64, all: u64| mix(of_class, count) % all < cases;
        let is_chosen = match self.interest {
            Interest::Rare { thinning } => {
                let is_too_frequent = thinning > 1 && count > RARE_COUNT_MAX;
                let all = if is_too_frequent { 4 * count } else { count + 3 };
                of_class.is_multiple_of(thinning) && has_chance(2, all)
            }
            Interest::Class(wanted) => {
                class == wanted && has_chance(8, count.min(RARE_COUNT_MAX) + 8)
            }
            Interest::Host(wanted) => host == wanted && has_chance(8, count.min(100) + 24),
        };
        is_chosen && self.sources.contains(&class.source)
    }
}

/// An event that has triggered a fault.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Occurrence {
    pub(super) draw: usize,
    pub(super) host: NodeId,
    pub(super) event: StepEvent,
    /// The receiver of the event's message, or of another message of the same step.
    pub(super) receiver: Option<NodeId>,
}

/// A triggered fault whose target is chosen.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Strike {
    pub(super) cause: Occurrence,
    pub(super) target: TriggerTarget,
    /// Equals the host of the event if there is no other host.
    pub(super) peer: NodeId,
    /// The time since the event.
    pub(super) delay: Duration,
}

impl Strike {
    /// Whether the victim is about to send the message of the event.
    pub(super) fn precedes_send(&self) -> bool {
        let is_message = matches!(self.cause.event, StepEvent::Message { .. });
        is_message && self.delay.is_zero() && self.victim() == self.cause.host
    }

    pub(super) fn victim(&self) -> NodeId {
        if self.target == TriggerTarget::Peer { self.peer } else { self.cause.host }
    }
}

/// The state that the fault injector shares with the kernel's watcher of steps.
#[derive(Debug, Default)]
pub(super) struct EventWatch {
    counts: BTreeMap<EventClass, u64>,
    pub(super) armed: Vec<ArmedDraw>,
    pub(super) triggered: Vec<Occurrence>,
}

impl EventWatch {
    /// Counts the events of a step. Returns whether one of them triggers a fault.
    pub(super) fn observe(&mut self, host: NodeId, events: &[StepEvent]) -> bool {
        for &event in events {
            let class = EventClass::of(event);
            let count = self.counts.entry(class).or_default();
            *count += 1;
            for armed in self.armed.extract_if(.., |armed| armed.accepts(host, class, *count)) {
                let receiver = receiver_of(&event).or_else(|| events.iter().find_map(receiver_of));
                self.triggered.push(Occurrence { draw: armed.draw, host, event, receiver });
            }
        }
        !self.triggered.is_empty()
    }
}

fn receiver_of(event: &StepEvent) -> Option<NodeId> {
    match event {
        StepEvent::Message { to, .. } => *to,
        StepEvent::Milestone(_) | StepEvent::Role(_) | StepEvent::Disk(_) => None,
    }
}
