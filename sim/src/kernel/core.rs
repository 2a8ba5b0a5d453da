//! The kernel state that is visible to handlers and invariants, with its basic operations.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use crate::check::invariant::{InvariantError, NamedViolation, Watch};
use crate::check::observer::{Observer, ObserverEvent};
use crate::check::view::{NodeTable, View};
use crate::disk::{CrashModel, SyncId};
use crate::kernel::activity::LatestActivity;
use crate::kernel::config::{Config, Limits};
use crate::kernel::counters::MessageCounts;
use crate::kernel::host::Host;
use crate::kernel::messages::{ClientMessage, InFlight};
use crate::kernel::receipts::Receipts;
use crate::kernel::trace::{TraceEntry, TraceEvent, Tracer, format_truncated};
use crate::kernel::{Stop, Violation, limits};
use crate::network::{
    CLIENT_REPLY_KIND, CLIENT_REQUEST_KIND, Connections, EndId, Links, Network, Shaping,
    TransportNeeds,
};
use crate::node::Node;
use crate::node::effects::RawEffect;
use crate::node::logs::LogLine;
use crate::node::shared::Shared;
use crate::util::digest::Digest;
use crate::util::id::{HoldId, NodeId};
use crate::util::limit::Limit;
use crate::util::queue::{Key, Queue};
use crate::util::rng::{Probability, Purpose};
use crate::util::slots::Slots;
use crate::util::time::SimTime;

/// A queued event other than a message.
#[derive(Clone, Copy, Debug)]
pub(crate) enum InternalEvent {
    Timer {
        host: NodeId,
        entry: u32,
        incarnation: u32,
    },
    /// The host can process its inbox again.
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
    /// Another host has called [`crate::Context::wake`].
    WokenByPeer {
        host: NodeId,
        incarnation: u32,
    },
    /// The node is notified of a disk error, or of the end of a sync.
    DiskNotice {
        host: NodeId,
        incarnation: u32,
    },
    /// The host boots, unless its incarnation is already greater than `after`.
    Boot {
        host: NodeId,
        after: u32,
    },
    /// The host crashes while a write is in flight.
    MidWriteCrash {
        host: NodeId,
        incarnation: u32,
        hold: HoldId,
    },
    /// A client starts its next action, unless a newer wake-up replaced this one.
    ClientWake {
        client: u32,
        wake: u32,
    },
    /// The open loop schedules an operation.
    ClientArrival {
        client: u32,
    },
    /// A client retries its operation.
    ClientRetry {
        client: u32,
        op: u64,
        attempt: u32,
    },
    /// An operation times out.
    ClientTimeout {
        client: u32,
        op: u64,
    },
    /// A limited link finishes a transmission. Ignored if `turn` is stale.
    Transmitted {
        from: NodeId,
        to: NodeId,
        turn: u32,
    },
    /// The oldest segment that `end` has in flight arrives. Ignored if `turn` is stale.
    SegmentArrival {
        end: EndId,
        turn: u32,
    },
    /// A connection retransmits a segment.
    Retransmit {
        end: EndId,
        turn: u32,
    },
    /// An end has had no answer for the `dead_link` timeout.
    DeadLink {
        end: EndId,
        turn: u32,
    },
    /// An end learns that its peer has read `bytes`.
    WindowUpdate {
        end: EndId,
        bytes: u64,
    },
    /// The node handles the next entry in the receive queue of `end`.
    Readable {
        end: EndId,
    },
    /// A wake-up that the caller of `run` requested.
    FaultInjector {
        tag: u64,
    },
}

/// The slot of a queued event. In the packed form, the top bit selects the variant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Slot {
    Message(u32),
    InternalEvent(u32),
}

const SLAB_BITS: u32 = 23;
const SLAB_MASK: u32 = (1 << SLAB_BITS) - 1;

impl Slot {
    #[inline]
    pub(crate) fn pack(self) -> u32 {
        let (tag, slot) = match self {
            Slot::Message(slot) => (0, slot),
            Slot::InternalEvent(slot) => (1, slot),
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
            _ => Slot::InternalEvent(raw & SLAB_MASK),
        }
    }
}

/// A condition for [`crate::Kernel::watch`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// The milestone with this index is reached.
    Milestone(usize),
    /// This many operations have ended `ok`.
    Operations(u64),
    /// At least `count` messages have been sent. If `kind` is `None`, all kinds count.
    Sent {
        /// Index into the protocol's kinds, [`crate::CLIENT_REQUEST_KIND`] or
        /// [`crate::CLIENT_REPLY_KIND`].
        kind: Option<u16>,
        /// The number of messages.
        count: u64,
    },
}

/// The simulation state that handlers, invariants and the kernel share. It excludes nodes, clients
/// and holds.
pub(crate) struct Core {
    pub(crate) now: SimTime,
    pub(crate) queue: Queue,
    pub(crate) sequence: u64,
    pub(crate) internals: Slots<InternalEvent>,
    pub(crate) digest: Digest,
    pub(crate) events: u64,
    /// The event count when simulated time last advanced.
    pub(crate) instant_since: u64,
    pub(crate) limits: Limits,
    /// The event count at which the kernel next checks limits. Invariant:
    /// `next_check <= limits.events`.
    pub(crate) next_check: u64,
    pub(crate) shared: Shared,
    pub(crate) hosts: Vec<Host>,
    /// How many members are up or about to boot for the first time.
    pub(crate) up: usize,
    /// The default effect of a power failure on unsynced writes.
    pub(crate) crash_model: CrashModel,
    pub(crate) network: Network,
    pub(crate) connections: Connections,
    /// The names of the protocol's message kinds.
    pub(crate) kinds: Vec<Cow<'static, str>>,
    /// All messages that have been sent and not handled.
    pub(crate) messages: Slots<InFlight>,
    /// The contents of client requests and replies in flight.
    pub(crate) client_messages: Slots<ClientMessage>,
    /// The effects of the handler that just returned.
    pub(crate) effects: Vec<RawEffect>,
    pub(crate) counts: MessageCounts,
    pub(crate) receipts: Receipts,
    /// Messages held on clogged links, in order.
    pub(crate) clogged: ClogsByLink,
    pub(crate) watches: Vec<(u64, Condition)>,
    pub(crate) watches_made: u64,
    pub(crate) step_watch: Option<Box<super::step_events::StepWatch>>,
    /// The reasons for which `run` must return before it handles another event.
    pub(crate) pending_stops: Vec<Stop>,
    /// One entry for each pending [`Stop::Command`].
    pub(crate) commands: std::collections::VecDeque<std::rc::Rc<dyn std::any::Any>>,
    pub(crate) host_watcher: Option<NodeId>,
    pub(crate) assertions: super::assertions::AssertionTable,
    /// The host whose handler is running. A panic is attributed to this host.
    pub(crate) running: Option<NodeId>,
    /// When each milestone was reached.
    pub(crate) milestones: Vec<Reached>,
    /// When each host reached each per-host milestone. Empty unless requested.
    pub(crate) host_times: Vec<HostTimes>,
    pub(crate) healed_at: Option<SimTime>,
    pub(crate) latest_activity: Option<LatestActivity>,
    pub(crate) has_begun_final_operations: bool,
    /// The observation kinds that invariants watch.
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
    pub(crate) about: &'static str,
    pub(crate) first: Option<SimTime>,
    pub(crate) after_heal: Option<SimTime>,
}

/// When each host first satisfied a milestone, by index.
#[derive(Clone, Debug)]
pub(crate) struct HostTimes {
    pub(crate) name: &'static str,
    pub(crate) first: Vec<Option<SimTime>>,
    /// Invariant: equals the number of `None` entries in `first`.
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

type ClogsByLink = BTreeMap<(NodeId, NodeId), Vec<Clogged>>;

impl Core {
    /// Creates the state at time zero, before any host has booted.
    pub(crate) fn new(config: &Config, kinds: Vec<Cow<'static, str>>) -> Core {
        assert!(
            config.crash_model != CrashModel::Process,
            "`Config::crash_model` must be a power failure; name `CrashModel::Process` in a fault"
        );
        let mut shared = Shared::new(config.seed, config.buggify);
        shared.host_names = config.host_names.clone();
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
            internals: Slots::default(),
            digest: Digest::new(),
            events: 0,
            instant_since: 0,
            limits: config.limits,
            next_check: limits::first_check(hosts.len(), config.limits),
            up: shared.members.len(),
            shared,
            crash_model: config.crash_model,
            network: Network::new(config.network.clone(), hosts.len(), config.clients as usize),
            connections: Connections::default(),
            hosts,
            counts: MessageCounts { by_kind: vec![0; kinds.len()], ..MessageCounts::default() },
            receipts: Receipts::new(kinds.len()),
            kinds,
            messages: Slots::default(),
            client_messages: Slots::default(),
            effects: Vec::new(),
            clogged: BTreeMap::new(),
            watches: Vec::new(),
            watches_made: 0,
            step_watch: None,
            pending_stops: Vec::new(),
            commands: Default::default(),
            host_watcher: None,
            assertions: Default::default(),
            running: None,
            milestones: Vec::new(),
            host_times: Vec::new(),
            healed_at: None,
            latest_activity: None,
            has_begun_final_operations: false,
            observed: Watch::empty(),
            invariants: Vec::new(),
            violations: Vec::new(),
            keep_going: false,
            tracer: None,
            observers: Vec::new(),
        }
    }

    /// The state that invariants and milestones see.
    #[inline]
    pub(crate) fn view<'a, N: Node>(&'a self, nodes: &'a dyn NodeTable<N>) -> View<'a, N> {
        View { nodes, machines: &self.hosts, shared: &self.shared, now: self.now, directory: None }
    }

    #[inline]
    pub(crate) fn trace(
        &mut self,
        host: Option<NodeId>,
        what: TraceEvent<'_>,
        text: &dyn fmt::Display,
    ) {
        if let Some(tracer) = &mut self.tracer {
            tracer.record(&TraceEntry { event: self.events, time: self.now, host, what, text });
        }
    }

    #[cold]
    pub(crate) fn trace_log_line(&mut self, host: NodeId, line: &LogLine) {
        let text = format_truncated(format_args!("{}", line.text));
        self.trace(Some(host), TraceEvent::Log { level: line.level }, &text);
    }

    /// Passes an event to the observers.
    #[inline]
    pub(crate) fn show(&mut self, seen: &ObserverEvent<'_>) {
        if !self.observers.is_empty() {
            self.show_observers(seen);
        }
    }

    #[cold]
    fn show_observers(&mut self, seen: &ObserverEvent<'_>) {
        let mut found = Vec::new();
        self.observers.retain_mut(|observer| {
            let violation = observer.observe(seen);
            let goes_on = violation.is_none();
            found.extend(
                violation.map(|(property, message)| (property, InvariantError::new(message))),
            );
            goes_on
        });
        if !found.is_empty() {
            self.violated(found);
        }
    }

    pub(crate) fn booted(&mut self, host: NodeId) {
        let host = &mut self.hosts[host.index()];
        host.is_up = true;
        host.update_ready();
        self.up += usize::from(host.machine.incarnation > 1 && !host.is_spare);
    }

    /// Records violations of the current event. `run` reports them before it handles another event.
    #[cold]
    pub(crate) fn violated(&mut self, found: Vec<NamedViolation>) {
        for (property, InvariantError { message, subject, .. }) in found {
            self.trace(None, TraceEvent::Violation { property }, &message);
            if self.violations.is_empty() || self.keep_going {
                self.pending_stops.push(Stop::Violation);
            }
            let (time, event) = (self.now, self.events);
            let property = property.to_owned();
            self.violations.push(Violation { property, message, subject, time, event });
        }
        // One event can produce several observations. Sort its violations into the declared order
        // of the invariants, with all other violations last.
        let Core { violations, invariants, events, .. } = self;
        let earlier = violations.partition_point(|violation| violation.event < *events);
        violations[earlier..].sort_by_key(|violation| {
            let index = invariants.iter().position(|name| *name == violation.property);
            index.unwrap_or(invariants.len())
        });
    }

    /// Marks a milestone as reached. Records the first time overall and the first after the heal.
    pub(crate) fn reach(&mut self, index: usize) {
        let is_healed = self.healed_at.is_some();
        let Reached { name, about, first, after_heal } = &mut self.milestones[index];
        if first.is_some() && (!is_healed || after_heal.is_some()) {
            return;
        }
        first.get_or_insert(self.now);
        if is_healed {
            after_heal.get_or_insert(self.now);
        }
        let (name, about) = (*name, *about);
        self.trace(None, TraceEvent::Milestone { name }, &about);
        self.condition_holds(Condition::Milestone(index));
    }

    pub(crate) fn reach_by_name(&mut self, name: &str) {
        match self.milestones.iter().position(|milestone| milestone.name == name) {
            Some(index) => {
                self.trace_occurrence(index);
                self.reach(index);
            }
            None => panic!(
                "unknown milestone `{name}`: add `Milestone::reported({name:?}, \"description\")` \
                 to the list that `fn milestones() -> Vec<Milestone<Self>>` returns in your \
                 `impl Protocol`"
            ),
        }
    }

    /// Stores a reply and returns its slot.
    pub(crate) fn keep_reply(&mut self, reply: ClientMessage) -> u32 {
        self.client_messages.insert(reply)
    }

    /// Schedules each member's boot at a random time within `spread`.
    pub(crate) fn schedule_boots(&mut self, config: &Config) {
        // Members may rely on the auxiliary hosts from their first step on.
        for (host, settings) in (0..).map(NodeId::host).zip(&config.hosts) {
            if settings.auxiliary {
                self.push_internal(SimTime::ZERO, InternalEvent::Boot { host, after: 0 });
            }
        }
        let spread_ns = config.boot_spread.as_nanos() as u64;
        for host in self.shared.members.clone() {
            let mut at = SimTime::ZERO;
            if spread_ns > 0 {
                let mut rng = self.shared.streams.open(Purpose::Boot, u64::from(host.number()));
                at += Duration::from_nanos(rng.below(spread_ns));
            }
            self.push_internal(at, InternalEvent::Boot { host, after: 0 });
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

    #[inline(always)]
    pub(crate) fn push_internal(&mut self, at: SimTime, internal: InternalEvent) -> u32 {
        let slot = self.internals.insert(internal);
        self.push(at, Slot::InternalEvent(slot));
        slot
    }

    /// Counts an event and folds it into the digest.
    #[inline]
    pub(crate) fn event(&mut self, what: u64, payload: u64) {
        self.events += 1;
        // Multiplication by an odd number is a bijection, so distinct tags stay distinct.
        let moment = self.now.nanos() ^ what.wrapping_mul(0x9E37_79B9_7F4A_7C15);
        self.digest.fold2(moment, payload);
    }

    #[inline(always)]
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

    /// Fires the watches on message counts. Other watches fire when the kernel records a milestone
    /// or the end of an operation.
    #[cold]
    pub(crate) fn check_watches(&mut self) {
        let Core { watches, counts, pending_stops, .. } = self;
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
                pending_stops.push(Stop::Condition(*id));
            }
            !met
        });
    }

    /// Fires all watches on this condition.
    pub(crate) fn condition_holds(&mut self, held: Condition) {
        self.fire_watches(&|condition| *condition == held);
    }

    /// Fires the watches on operation counts. `ok` is the number of successful operations so far.
    pub(crate) fn operations_ended(&mut self, ok: u64) {
        if !self.watches.is_empty() {
            self.fire_watches(
                &|condition| matches!(condition, Condition::Operations(count) if *count <= ok),
            );
        }
    }

    fn fire_watches(&mut self, met: &dyn Fn(&Condition) -> bool) {
        let Core { watches, pending_stops, .. } = self;
        watches.retain(|(id, condition)| {
            let fires = met(condition);
            if fires {
                pending_stops.push(Stop::Condition(*id));
            }
            !fires
        });
    }

    pub(crate) fn unwatch(&mut self, id: u64) {
        self.watches.retain(|(known, _)| *known != id);
        self.pending_stops.retain(|stop| *stop != Stop::Condition(id));
    }

    /// Folds a fault change into the digest. The time is included, because faults can change
    /// between events.
    pub(crate) fn fold_fault(&mut self, what: u64, detail: u64) {
        self.digest.fold2(self.now.nanos(), what);
        self.digest.fold(detail);
    }

    /// Whether `shaping` can affect messages on any of these links.
    pub(crate) fn would_shape(&self, links: &Links, shaping: &Shaping) -> bool {
        let members = self.shared.members.len();
        let sends_datagrams = self.network.needs.contains(TransportNeeds::DATAGRAMS);
        links.samples().any(|(from, to)| {
            // Streams never duplicate messages.
            if self.network.is_stream(from, to) && !sends_datagrams {
                let single = Shaping { duplicate: Probability::NEVER, ..shaping.clone() };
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
