//! The state that handlers and invariants may look at, and what is done to it in few lines.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use crate::client::{CLIENT_REPLY_KIND, CLIENT_REQUEST_KIND};
use crate::config::{Config, Limits};
use crate::counters::MessageCounts;
use crate::digest::Digest;
use crate::disk::{CrashModel, SyncId};
use crate::effects::Effect;
use crate::id::{HoldId, NodeId};
use crate::invariant::{Found, Watch};
use crate::kernel::host::Host;
use crate::kernel::messages::{ClientMessage, InFlight};
use crate::kernel::{Limit, Stop, Violation, limits};
use crate::network::{Links, Network, Shaping};
use crate::observer::{Observer, Seen};
use crate::queue::{Key, Queue};
use crate::rng::{Chance, Purpose};
use crate::shared::Shared;
use crate::slab::Slab;
use crate::time::SimTime;
use crate::trace::{Entry, Tracer, What};

/// An entry of the queue that is no message.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Internal {
    Timer {
        host: NodeId,
        entry: u32,
        incarnation: u32,
    },
    /// The host can go on with its inbox.
    Wake {
        host: NodeId,
        incarnation: u32,
    },
    /// A step that took time is over.
    StepEnd {
        host: NodeId,
        incarnation: u32,
    },
    SyncDone {
        host: NodeId,
        incarnation: u32,
        sync: SyncId,
    },
    /// The disk has an error to tell the host's node.
    DiskFailed {
        host: NodeId,
        incarnation: u32,
    },
    /// A host boots, unless it is no longer the one whose life number `after` has ended.
    Boot {
        host: NodeId,
        after: u32,
    },
    /// A crash that waited for a write in flight strikes.
    SharpCrash {
        host: NodeId,
        incarnation: u32,
        hold: HoldId,
    },
    /// A client goes on, unless it has been woken otherwise.
    ClientWake {
        client: u32,
        wake: u32,
    },
    /// The open loop means a client to start an operation.
    ClientArrival {
        client: u32,
    },
    /// An attempt is given up.
    ClientRetry {
        client: u32,
        op: u64,
        attempt: u32,
    },
    /// An operation is given up.
    ClientTimeout {
        client: u32,
        op: u64,
    },
    /// The current message of a limited link is transmitted, unless the plan has changed.
    Transmitted {
        from: NodeId,
        to: NodeId,
        turn: u32,
    },
    /// Something arrives on a stream, unless it has broken.
    StreamArrival {
        from: NodeId,
        to: NodeId,
        turn: u32,
    },
    /// A message of a stream is sent again.
    StreamRetry {
        from: NodeId,
        to: NodeId,
        turn: u32,
    },
    /// A link has been cut for as long as a stream bears.
    DeadLink {
        from: NodeId,
        to: NodeId,
        turn: u32,
    },
    /// A host is told that a stream is no more.
    Disconnect {
        host: NodeId,
        peer: NodeId,
        incarnation: u32,
    },
    /// Whoever drives the simulation asked to be woken.
    Director {
        tag: u64,
    },
}

/// The kind of event in a queue slot, given by its top bit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Slot {
    Message(u32),
    Internal(u32),
}

const SLAB_BITS: u32 = 23;
const SLAB_MASK: u32 = (1 << SLAB_BITS) - 1;

impl Slot {
    #[inline]
    pub(crate) fn pack(self) -> u32 {
        let (tag, slot) = match self {
            Slot::Message(slot) => (0, slot),
            Slot::Internal(slot) => (1, slot),
        };
        if slot > SLAB_MASK {
            Limit::Queue.raise();
        }
        tag << SLAB_BITS | slot
    }

    #[inline]
    pub(crate) fn unpack(raw: u32) -> Self {
        match raw >> SLAB_BITS {
            0 => Slot::Message(raw),
            _ => Slot::Internal(raw & SLAB_MASK),
        }
    }
}

/// What whoever drives the simulation waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// The milestone of this index is reached.
    Milestone(usize),
    /// This many operations have ended `ok`.
    Operations(u64),
    /// This many messages of a kind (any, if none) have left their hosts.
    Sent {
        /// Index into the protocol's kinds, [`crate::CLIENT_REQUEST_KIND`] or
        /// [`crate::CLIENT_REPLY_KIND`].
        kind: Option<u16>,
        /// How many.
        count: u64,
    },
}

/// The state of a simulation that handlers, invariants and the kernel share: everything but the
/// nodes, the clients and the holds of faults.
pub(crate) struct Core {
    pub(crate) now: SimTime,
    pub(crate) queue: Queue,
    pub(crate) sequence: u64,
    pub(crate) internals: Slab<Internal>,
    pub(crate) digest: Digest,
    pub(crate) events: u64,
    /// When the current instant began, in events.
    pub(crate) instant_since: u64,
    pub(crate) limits: Limits,
    /// The event after which limits are checked next. Invariant: `next_check <= limits.events`.
    pub(crate) next_check: u64,
    pub(crate) shared: Shared,
    pub(crate) hosts: Vec<Host>,
    /// How many members are up or about to boot for the first time.
    pub(crate) up: usize,
    /// The effect of a crash on unsynced writes, unless the crash names another.
    pub(crate) crash_model: CrashModel,
    pub(crate) network: Network,
    /// The names of the protocol's message kinds.
    pub(crate) kinds: Vec<Cow<'static, str>>,
    /// All messages that have been sent and not handled.
    pub(crate) messages: Slab<InFlight>,
    /// The contents of client requests and replies in flight.
    pub(crate) client_messages: Slab<ClientMessage>,
    /// The effects of the step that is over.
    pub(crate) effects: Vec<Effect>,
    pub(crate) counts: MessageCounts,
    /// Messages held on clogged links, in order.
    pub(crate) clogged: ClogsByLink,
    pub(crate) watches: Vec<(u64, Condition)>,
    pub(crate) watches_made: u64,
    /// The reasons for which `run` must return before it handles another event.
    pub(crate) attention: Vec<Stop>,
    /// The host whose handler is running: a panic is its violation.
    pub(crate) running: Option<NodeId>,
    /// When each milestone was reached.
    pub(crate) milestones: Vec<Reached>,
    /// The same for each host, for milestones that single hosts reach, if somebody wants to know.
    pub(crate) host_times: Vec<HostTimes>,
    pub(crate) healed_at: Option<SimTime>,
    /// The observations for which invariants watch.
    pub(crate) observed: Watch,
    /// The names of the invariants, in declared order.
    pub(crate) invariants: Vec<&'static str>,
    pub(crate) violations: Vec<Violation>,
    pub(crate) keep_going: bool,
    pub(crate) tracer: Option<Box<dyn Tracer>>,
    pub(crate) observers: Vec<Box<dyn Observer>>,
}

/// When a milestone was reached.
#[derive(Clone, Debug)]
pub(crate) struct Reached {
    pub(crate) name: &'static str,
    pub(crate) first: Option<SimTime>,
    pub(crate) after_heal: Option<SimTime>,
}

/// When each host first satisfied a milestone, by index.
#[derive(Clone, Debug)]
pub(crate) struct HostTimes {
    pub(crate) name: &'static str,
    pub(crate) first: Vec<Option<SimTime>>,
    /// Invariant: the number of `None` in `first`.
    pub(crate) missing: usize,
}

impl HostTimes {
    pub(crate) fn is_complete(&self) -> bool {
        self.missing == 0
    }
}

/// A message that waits until its link is released.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clogged {
    pub(crate) slot: u32,
    pub(crate) delay_ns: u64,
}

/// Messages that wait, by the link that holds them.
type ClogsByLink = BTreeMap<(NodeId, NodeId), Vec<Clogged>>;

impl Core {
    /// At time zero, before any host has booted.
    pub(crate) fn new(config: &Config, kinds: Vec<Cow<'static, str>>) -> Core {
        let mut shared = Shared::new(config.seed, config.buggify);
        shared.zones.clone_from(&config.network.zones.hosts);
        let mut hosts = Vec::with_capacity(config.hosts.len());
        for host in &config.hosts {
            let id = NodeId::host(hosts.len() as u32);
            shared.add_host(id, &host.role, host.clock_error, host.is_member());
            hosts.push(Host::new(id, host, &shared.streams));
        }
        Core {
            now: SimTime::ZERO,
            queue: Queue::default(),
            sequence: 0,
            internals: Slab::default(),
            digest: Digest::new(),
            events: 0,
            instant_since: 0,
            limits: config.limits,
            next_check: limits::first_check(hosts.len(), config.limits),
            up: shared.members.len(),
            shared,
            crash_model: config.crash_model,
            network: Network::new(config.network.clone(), hosts.len(), config.clients as usize),
            hosts,
            counts: MessageCounts { by_kind: vec![0; kinds.len()], ..MessageCounts::default() },
            kinds,
            messages: Slab::default(),
            client_messages: Slab::default(),
            effects: Vec::new(),
            clogged: BTreeMap::new(),
            watches: Vec::new(),
            watches_made: 0,
            attention: Vec::new(),
            running: None,
            milestones: Vec::new(),
            host_times: Vec::new(),
            healed_at: None,
            observed: Watch::NOTHING,
            invariants: Vec::new(),
            violations: Vec::new(),
            keep_going: false,
            tracer: None,
            observers: Vec::new(),
        }
    }

    /// Tells the tracer something, if there is one.
    #[inline]
    pub(crate) fn trace(&mut self, host: Option<NodeId>, what: What<'_>, text: &dyn fmt::Display) {
        if let Some(tracer) = &mut self.tracer {
            tracer.record(&Entry { event: self.events, time: self.now, host, what, text });
        }
    }

    /// Shows an event to those who watch without the protocol's types.
    #[inline]
    pub(crate) fn show(&mut self, seen: &Seen<'_>) {
        if !self.observers.is_empty() {
            self.show_observers(seen);
        }
    }

    #[cold]
    fn show_observers(&mut self, seen: &Seen<'_>) {
        let mut found = Vec::new();
        self.observers.retain_mut(|observer| {
            let violation = observer.observe(seen);
            let goes_on = violation.is_none();
            found.extend(violation);
            goes_on
        });
        if !found.is_empty() {
            self.violated(found);
        }
    }

    /// The node of `host` has booted.
    pub(crate) fn booted(&mut self, host: NodeId) {
        let host = &mut self.hosts[host.index()];
        host.is_up = true;
        host.settle_ready();
        self.up += usize::from(host.machine.incarnation > 1 && !host.is_spare);
    }

    /// Properties broke at this event. The driver sees that before anything else is handled.
    #[cold]
    pub(crate) fn violated(&mut self, found: Vec<Found>) {
        for (property, message) in found {
            self.trace(None, What::Violation { property }, &message);
            if self.violations.is_empty() || self.keep_going {
                self.attention.push(Stop::Violation);
            }
            let (time, event) = (self.now, self.events);
            self.violations.push(Violation { property: property.to_owned(), message, time, event });
        }
        // An event shows invariants several things, one after the other. Its violations are
        // reported in declared order all the same; violations without an invariant come last.
        let Core { violations, invariants, events, .. } = self;
        let earlier = violations.partition_point(|violation| violation.event < *events);
        violations[earlier..].sort_by_key(|violation| {
            let place = invariants.iter().position(|name| *name == violation.property);
            place.unwrap_or(invariants.len())
        });
    }

    /// The milestone at this place is reached. It counts once before heal and once after.
    pub(crate) fn reach(&mut self, index: usize) {
        let is_healed = self.healed_at.is_some();
        let Reached { name, first, after_heal } = &mut self.milestones[index];
        if first.is_some() && (!is_healed || after_heal.is_some()) {
            return;
        }
        first.get_or_insert(self.now);
        if is_healed {
            after_heal.get_or_insert(self.now);
        }
        let name = *name;
        self.trace(None, What::Milestone { name }, &name);
        self.condition_holds(Condition::Milestone(index));
    }

    pub(crate) fn reach_by_name(&mut self, name: &str) {
        match self.milestones.iter().position(|milestone| milestone.name == name) {
            Some(index) => self.reach(index),
            None => panic!("the milestone `{name}` is reached, but the protocol declares none"),
        }
    }

    /// Keeps the answer of a step that is over until it leaves.
    pub(crate) fn keep_reply(&mut self, reply: ClientMessage) -> u32 {
        self.client_messages.insert(reply)
    }

    /// Every member boots at a moment of its own within `spread`.
    pub(crate) fn schedule_boots(&mut self, spread: Duration) {
        let spread_ns = spread.as_nanos() as u64;
        for host in self.shared.members.clone() {
            let mut at = SimTime::ZERO;
            if spread_ns > 0 {
                let mut rng = self.shared.streams.open(Purpose::Boot, u64::from(host.number()));
                at += Duration::from_nanos(rng.below(spread_ns));
            }
            self.push_internal(at, Internal::Boot { host, after: 0 });
        }
    }

    #[inline]
    pub(crate) fn next_sequence(&mut self) -> u64 {
        self.sequence += 1;
        self.sequence
    }

    #[inline(always)]
    pub(crate) fn push(&mut self, at: SimTime, slot: Slot) {
        let sequence = self.next_sequence();
        self.queue.push(Key::pack(at, sequence, slot.pack()));
    }

    pub(crate) fn push_internal(&mut self, at: SimTime, internal: Internal) -> u32 {
        let slot = self.internals.insert(internal);
        self.push(at, Slot::Internal(slot));
        slot
    }

    /// Counts an event and folds what it is into the digest.
    #[inline]
    pub(crate) fn event(&mut self, what: u64, payload: u64) {
        self.events += 1;
        // An odd factor keeps two different `what` different, whatever the time.
        let moment = self.now.nanos() ^ what.wrapping_mul(0x9E37_79B9_7F4A_7C15);
        self.digest.fold2(moment, payload);
    }

    #[inline]
    pub(crate) fn count_sent(&mut self, kind: u16, size: u64) {
        self.counts.sent += 1;
        self.counts.bytes += size;
        match self.counts.by_kind.get_mut(usize::from(kind)) {
            Some(count) => *count += 1,
            None if kind == CLIENT_REQUEST_KIND => self.counts.client_requests += 1,
            None => self.counts.client_replies += 1,
        }
        if !self.watches.is_empty() {
            self.check_watches();
        }
    }

    /// Moves the conditions that hold now to `attention`. Milestones are not asked here: whoever
    /// reaches one says so.
    #[cold]
    pub(crate) fn check_watches(&mut self) {
        let Core { watches, counts, attention, .. } = self;
        watches.retain(|(id, condition)| {
            let met = match *condition {
                Condition::Sent { kind, count } => match kind {
                    None => counts.sent >= count,
                    Some(CLIENT_REQUEST_KIND) => counts.client_requests >= count,
                    Some(CLIENT_REPLY_KIND) => counts.client_replies >= count,
                    Some(kind) => counts.by_kind[usize::from(kind)] >= count,
                },
                Condition::Milestone(_) | Condition::Operations(_) => false,
            };
            if met {
                attention.push(Stop::Condition(*id));
            }
            !met
        });
    }

    /// This condition holds: whoever waits for it is told.
    pub(crate) fn condition_holds(&mut self, held: Condition) {
        self.fire_watches(&|condition| *condition == held);
    }

    /// So many operations have ended `ok`.
    pub(crate) fn operations_ended(&mut self, ok: u64) {
        if !self.watches.is_empty() {
            self.fire_watches(&|it| matches!(it, Condition::Operations(count) if *count <= ok));
        }
    }

    /// Moves the watches on which `met` says yes to `attention`.
    fn fire_watches(&mut self, met: &dyn Fn(&Condition) -> bool) {
        let Core { watches, attention, .. } = self;
        watches.retain(|(id, condition)| {
            let fires = met(condition);
            if fires {
                attention.push(Stop::Condition(*id));
            }
            !fires
        });
    }

    /// Withdraws a condition.
    pub(crate) fn unwatch(&mut self, id: u64) {
        self.watches.retain(|(known, _)| *known != id);
        self.attention.retain(|stop| *stop != Stop::Condition(id));
    }

    /// Takes a change of a fault into the digest. Whoever drives the simulation may make it
    /// between two events, so its time is not in there yet.
    pub(crate) fn fold_fault(&mut self, what: u64, detail: u64) {
        self.digest.fold2(self.now.nanos(), what);
        self.digest.fold(detail);
    }

    /// Whether a shaping can do anything to what is sent on any of these links.
    pub(crate) fn would_shape(&self, links: &Links, shaping: &Shaping) -> bool {
        let members = self.shared.members.len();
        links.samples().any(|(from, to)| {
            // Nothing on a stream is doubled.
            if self.network.is_stream(from, to) {
                let single = Shaping { duplicate: Chance::NEVER, ..shaping.clone() };
                return single.touches(from, to, members);
            }
            shaping.touches(from, to, members)
        })
    }

    /// Keeps a message until its link is released.
    #[inline(never)]
    pub(crate) fn clog(&mut self, from: NodeId, to: NodeId, message: Clogged) {
        let waiting = self.clogged.entry((from, to)).or_default();
        if waiting.is_empty() {
            self.network.contacts.add(from, to);
        }
        waiting.push(message);
    }
}
