//! The kernel state that is visible to handlers and invariants, with its basic operations.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use crate::check::invariant::{InvariantError, NamedViolation, Watch};
use crate::check::observer::{Observer, ObserverEvent};
use crate::check::view::{NodeTable, View};
use crate::disk::CrashModel;
use crate::kernel::activity::TrafficMark;
use crate::kernel::counters::MessageCounts;
use crate::kernel::events::{InternalEvent, Slot};
use crate::kernel::host::Host;
use crate::kernel::manual::ManualState;
use crate::kernel::messages::{ClientMessage, InFlight};
use crate::kernel::milestone_log::{MilestoneLog, Reached};
use crate::kernel::receipts::Receipts;
use crate::kernel::trace::{TraceEntry, TraceEvent, Tracer, format_truncated};
use crate::kernel::watches::{Condition, Watches};
use crate::kernel::{Stop, Violation, limits};
use crate::network::{CLIENT_REQUEST_KIND, Links, Network, Shaping, TransportNeeds};
use crate::node::Node;
use crate::node::config::{Config, Limits};
use crate::node::effects::RawEffect;
use crate::node::logs::LogLine;
use crate::node::shared::Shared;
use crate::util::digest::Digest;
use crate::util::id::NodeId;
use crate::util::queue::{Key, Queue};
use crate::util::rng::{Probability, Purpose};
use crate::util::slots::Slots;
use crate::util::time::SimTime;

/// The simulation state that handlers, invariants and all parts of the kernel share.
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
    pub(crate) watches: Watches,
    pub(crate) step_watch: Option<Box<super::step_events::StepWatch>>,
    /// The reasons for which `run` must return before it handles another event.
    pub(crate) pending_stops: Vec<Stop>,
    /// The host whose handler is running. A panic is attributed to this host.
    pub(crate) running: Option<NodeId>,
    /// When each milestone was reached.
    pub(crate) milestones: MilestoneLog,
    pub(crate) healed_at: Option<SimTime>,
    /// When a fast world replaced the base settings.
    pub(crate) fast_since: Option<SimTime>,
    /// The longest time that a sync has taken, with its wait for earlier ones.
    pub(crate) longest_sync: Duration,
    /// Present if the caller may move single messages and timers.
    pub(crate) manual: Option<Box<ManualState>>,
    pub(crate) first_success: Option<TrafficMark>,
    pub(crate) latest_activity: Option<TrafficMark>,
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
            hosts,
            counts: MessageCounts { by_kind: vec![0; kinds.len()], ..MessageCounts::default() },
            receipts: Receipts::new(kinds.len()),
            kinds,
            messages: Slots::default(),
            client_messages: Slots::default(),
            effects: Vec::new(),
            clogged: BTreeMap::new(),
            watches: Watches::default(),
            step_watch: None,
            pending_stops: Vec::new(),
            running: None,
            milestones: MilestoneLog::default(),
            healed_at: None,
            fast_since: None,
            longest_sync: Duration::ZERO,
            manual: None,
            first_success: None,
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
        let Reached { name, about, first, after_heal } = &mut self.milestones.reached[index];
        if first.is_some() && (!is_healed || after_heal.is_some()) {
            return;
        }
        first.get_or_insert(self.now);
        if is_healed {
            after_heal.get_or_insert(self.now);
        }
        let (name, about) = (*name, *about);
        self.trace(None, TraceEvent::Milestone { name }, &about);
        self.watches.on_condition(Condition::Milestone(index), &mut self.pending_stops);
    }

    pub(crate) fn reach_by_name(&mut self, name: &str) {
        match self.milestones.reached.iter().position(|milestone| milestone.name == name) {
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

    /// Moves the clock, unless `time` has already come.
    #[inline(always)]
    pub(crate) fn advance_to(&mut self, time: SimTime) {
        if time > self.now {
            self.now = time;
            self.instant_since = self.events;
        }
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
        let bytes = size + self.network.overhead;
        self.counts.bytes += bytes;
        if let Some(count) = self.counts.by_kind.get_mut(usize::from(kind)) {
            *count += 1;
        } else {
            self.counts.client_bytes += bytes;
            match kind {
                CLIENT_REQUEST_KIND => self.counts.client_requests += 1,
                _ => self.counts.client_replies += 1,
            }
        }
        if !self.watches.is_empty() {
            self.watches.on_sent(&self.counts, &mut self.pending_stops);
        }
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
