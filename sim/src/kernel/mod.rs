//! The single-threaded event loop.
//!
//! The kernel is not generic, so it is compiled once. It calls the protocol through [`Nodes`], once
//! per step. The scenario runner or a test calls [`Kernel::run`], which returns at wake-ups,
//! watched conditions and violations.

pub(crate) mod activity;
mod assertions;
mod blocking;
mod client_phases;
mod clients;
mod clocks;
mod commands;
pub(crate) mod config;
mod connections;
mod core;
pub(crate) mod counters;
mod crash;
mod crash_points;
mod device;
mod erased_nodes;
mod fast_world;
mod faults;
mod final_operations;
mod first_boot;
mod holds;
mod host;
mod hosted;
mod lifecycle;
mod limits;
mod links;
mod manual;
mod messages;
mod milestone_tracker;
mod operator;
mod point_log;
mod receipts;
mod schedule;
pub(crate) mod sim;
mod step;
mod step_events;
mod tampering;
pub(crate) mod trace;
mod typed_nodes;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use crate::check::invariant::{InvariantError, Subject};
use crate::check::milestone::MilestoneTimes;
use crate::check::observer::Observer;
use crate::kernel::config::{Config, Cpu};
use crate::kernel::counters::MessageCounts;
use crate::kernel::erased_nodes::Nodes;
use crate::kernel::trace::Tracer;
use crate::node::Retry;
use crate::node::client::{AnyWorkload, ClientConfig, ClientRecord, OperationCounts};
use crate::node::effects::RawEffect;
use crate::node::shared::Buggify;
use crate::util::id::{HoldId, NodeId};
use crate::util::limit::Limit;
use crate::util::rng::Streams;
use crate::util::time::SimTime;
use crate::util::value::Value;

use self::clients::Client;
pub use self::clocks::ClockFault;
pub use self::core::Condition;
pub(crate) use self::core::Core;
use self::core::{HostTimes, InternalEvent, Reached, Slot};
pub use self::crash_points::{CrashPoint, CrashTiming};
pub use self::fast_world::{FastWorld, Outstanding};
pub use self::faults::Fault;
use self::final_operations::FinalStep;
pub use self::final_operations::{UnfinishedClient, UnsentOperation};
pub use self::limits::TrafficSample;
pub use self::manual::PendingMessage;
pub(crate) use self::messages::ClientMessage;
use self::operator::OperatorRequest;
pub use self::operator::Submission;
pub use self::point_log::PassedPoint;
pub use self::schedule::{Input, InputEvent, Taken};
pub use self::step_events::{StepEvent, StepWatcher};

/// A running simulation of any protocol. [`crate::Sim`] adds typed access.
pub struct Kernel {
    pub(crate) core: Core,
    pub(crate) nodes: Box<dyn Nodes>,
    config: Config,
    clients: Vec<Client>,
    /// The periods in which no workload starts an operation.
    silences: Vec<Range<SimTime>>,
    /// The final operations of every client, after the heal.
    finals: Vec<FinalStep>,
    /// The hosts that have answered a final operation with a result.
    final_repliers: BTreeSet<NodeId>,
    /// When the clients stopped their workloads.
    workloads_ended: Option<SimTime>,
    /// When a [`FastWorld`] replaced the base settings.
    fast_since: Option<SimTime>,
    retry: Retry,
    /// The hosts that clients choose from. `None` means all members.
    asked_by_clients: Option<Vec<NodeId>>,
    operator: Vec<OperatorRequest>,
    history: Vec<ClientRecord<Value, Value>>,
    operations: OperationCounts,
    holds: holds::Holds,
    memory: limits::MemoryCount,
    traffic: limits::TrafficSamples,
    /// Returns true once the caller wants the run to end.
    interrupt: Option<Box<dyn Fn() -> bool>>,
    /// Hosts that have left, including spares.
    away: BTreeSet<NodeId>,
    /// Spare hosts that have joined at some time.
    joined: BTreeSet<NodeId>,
    /// The hosts that a fault has taken down before their first boot, and that have not booted.
    delayed_boots: BTreeSet<NodeId>,
    /// Whether the configuration changes the processor of any host.
    has_slow_hosts: bool,
    /// Whether the kernel needs to see every step: a processor is slow, a fault waits for a step,
    /// or hosts use streams.
    always_slow: bool,
    /// Whether a tracer, an observer, a fault or a schedule needs to see each message that leaves.
    watches_sends: bool,
    /// A crash that the latest send triggered. The kernel has not applied it yet.
    triggered: Option<(NodeId, HoldId)>,
    /// Present once a crash has waited for a numbered point.
    point_log: Option<Box<point_log::PointLog>>,
    /// Present while the caller chooses each input.
    schedule: Option<Box<schedule::Schedule>>,
    /// Present if the caller may move single messages and timers.
    manual: Option<Box<manual::ManualControl>>,
}

/// The reason why [`Kernel::run`] returned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stop {
    /// Simulated time reached `until`.
    Until,
    /// A wake-up from [`Kernel::wake_at`] is due, or a [`StepWatcher`] has asked for one.
    Wake(u64),
    /// A condition that was registered with [`Kernel::watch`] holds.
    Condition(u64),
    /// A deferred fault took effect: a crash reached its crash point, or a slowdown lengthened a
    /// step. Reported once per hold.
    TookEffect(HoldId),
    /// A node has called [`crate::Context::command`]; see [`Kernel::take_command`].
    Command,
    /// At least one property was violated; see [`Kernel::violations`].
    Violation,
    /// The run has reached a limit.
    Limit(Limit),
    /// The event queue is empty. Time stays at the last event.
    Idle,
}

/// A property that did not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The property's name.
    pub property: String,
    /// A one-sentence description of the violation.
    pub message: String,
    /// The hosts and items involved.
    pub subject: Subject,
    /// The simulated time of the violation.
    pub time: SimTime,
    /// The event number, starting at 1.
    pub event: u64,
}

/// The property name under which a handler panic is reported.
pub const NODE_PANICKED: &str = "node-panicked";

/// The message of a panic that was caught.
pub fn panic_message(payload: &(dyn std::any::Any + Send)) -> &str {
    let formatted = payload.downcast_ref::<String>().map(String::as_str);
    formatted.or(payload.downcast_ref().copied()).unwrap_or("a panic without a message")
}

impl fmt::Debug for Kernel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Kernel")
            .field("now", &self.core.now)
            .field("events", &self.core.events)
            .finish_non_exhaustive()
    }
}

impl Kernel {
    /// A simulation at time zero: every host is about to boot.
    pub(crate) fn new(
        config: Config,
        kinds: Vec<Cow<'static, str>>,
        nodes: Box<dyn Nodes>,
        retry: Retry,
    ) -> Kernel {
        let mut kernel = Kernel {
            core: Core::new(&config, kinds),
            nodes,
            has_slow_hosts: config.hosts.iter().any(|host| host.cpu != Cpu::PLAIN),
            config,
            clients: Vec::new(),
            silences: Vec::new(),
            finals: Vec::new(),
            final_repliers: BTreeSet::new(),
            workloads_ended: None,
            fast_since: None,
            retry,
            asked_by_clients: None,
            operator: Vec::new(),
            history: Vec::new(),
            operations: OperationCounts::default(),
            holds: holds::Holds::default(),
            memory: limits::MemoryCount::default(),
            traffic: limits::TrafficSamples::default(),
            interrupt: None,
            away: BTreeSet::new(),
            joined: BTreeSet::new(),
            delayed_boots: BTreeSet::new(),
            always_slow: false,
            watches_sends: false,
            triggered: None,
            point_log: None,
            schedule: None,
            manual: None,
        };
        kernel.choose_step_path();
        kernel.core.schedule_boots(&kernel.config);
        kernel
    }

    /// Declares the milestones. The order must match the indices that [`Nodes`] uses.
    pub(crate) fn declare_milestones(
        &mut self,
        names_and_descriptions: Vec<(&'static str, &'static str)>,
    ) {
        let awaited = |(name, about)| Reached { name, about, first: None, after_heal: None };
        self.core.milestones = names_and_descriptions.into_iter().map(awaited).collect();
    }

    /// Starts recording when each host reaches these milestones.
    pub(crate) fn keep_host_times(&mut self, names: Vec<&'static str>) {
        let hosts = self.core.hosts.len();
        let times = |name| HostTimes { name, first: vec![None; hosts], missing: hosts };
        self.core.host_times = names.into_iter().map(times).collect();
    }

    /// Adds a client that runs `program`, beginning at `start`.
    pub fn add_client(
        &mut self,
        program: Box<dyn AnyWorkload>,
        config: ClientConfig,
        start: SimTime,
    ) {
        let number = self.clients.len() as u32;
        assert!(number < self.config.clients, "too many clients: increase `Config::clients`");
        self.clients.push(Client::new(program, config));
        self.core.shared.clients = self.clients.len();
        self.start_client(number, start);
    }

    /// Sends everything that happens to `tracer`.
    pub fn set_tracer(&mut self, tracer: Box<dyn Tracer>) {
        self.core.shared.set_tracing(tracer.wants_text());
        if tracer.wants_text() {
            for host in &mut self.core.hosts {
                host.machine.side_channels.get_or_insert_default();
            }
        }
        self.core.tracer = Some(tracer);
        self.watches_sends = true;
    }

    /// Makes a trace list the system calls of external programs.
    pub fn trace_calls(&mut self) {
        self.core.shared.traces_calls = true;
    }

    /// Adds a protocol-independent observer.
    pub fn add_observer(&mut self, observer: Box<dyn Observer>) {
        self.core.observers.push(observer);
        self.watches_sends = true;
    }

    /// Continues after violations. Each property is reported once.
    pub fn keep_going(&mut self) {
        self.core.keep_going = true;
    }

    /// Uses `seed` for all future random choices. Messages in flight, timers, and the state of
    /// nodes and clients are unchanged.
    pub fn reseed(&mut self, seed: u64) {
        let streams = Streams::new(seed);
        self.core.shared.streams = streams;
        for (index, host) in self.core.hosts.iter_mut().enumerate() {
            host.machine.reseed(&streams, NodeId::host(index as u32));
        }
        self.clients.iter_mut().for_each(Client::reseed);
    }

    /// Makes [`Kernel::run`] return [`Stop::Wake`] with this tag at time `at`.
    pub fn wake_at(&mut self, at: SimTime, tag: u64) {
        self.core.push_internal(at.max(self.core.now), InternalEvent::FaultInjector { tag });
    }

    /// Makes [`Kernel::run`] return as soon as `condition` holds, which may be immediately. Returns
    /// the id that [`Stop::Condition`] will carry.
    pub fn watch(&mut self, condition: Condition) -> u64 {
        self.core.watches_made += 1;
        let id = self.core.watches_made;
        self.core.watches.push((id, condition));
        let met = match condition {
            Condition::Milestone(index) => self.core.milestones[index].first.is_some(),
            Condition::Operations(count) => self.operations.ok >= count,
            Condition::Sent { .. } => {
                self.core.check_watches();
                false
            }
        };
        if met {
            self.core.condition_holds(condition);
        }
        id
    }

    /// Cancels a watch.
    pub fn unwatch(&mut self, id: u64) {
        self.core.unwatch(id);
    }

    /// Handles events up to and including `until`, or until another [`Stop`] reason occurs.
    ///
    /// A handler panic is reported as the violation [`NODE_PANICKED`]. The simulation can still be
    /// inspected afterwards, but its queue is empty.
    pub fn run(&mut self, until: SimTime) -> Stop {
        match catch_unwind(AssertUnwindSafe(|| self.run_loop(until))) {
            Ok(stop) => stop,
            Err(payload) => match (payload.downcast_ref(), self.core.running.take()) {
                (Some(limit), _) => {
                    // The event is incomplete, so the run must not continue.
                    self.core.queue.clear();
                    Stop::Limit(*limit)
                }
                (None, Some(host)) => {
                    self.panicked(host, &*payload);
                    Stop::Violation
                }
                (None, None) => resume_unwind(payload),
            },
        }
    }

    #[inline(never)]
    fn run_loop(&mut self, until: SimTime) -> Stop {
        loop {
            if !self.core.pending_stops.is_empty() {
                return self.core.pending_stops.remove(0);
            }
            let Some(key) = self.core.queue.peek() else {
                return Stop::Idle;
            };
            if key.time() > until {
                if until > self.core.now {
                    self.core.now = until;
                    self.core.instant_since = self.core.events;
                }
                return Stop::Until;
            }
            self.core.queue.remove_next(key);
            if self.core.queue.take_refilled() {
                self.prefetch();
            }
            if key.time() > self.core.now {
                self.core.now = key.time();
                self.core.instant_since = self.core.events;
            }
            let before = self.core.events;
            self.dispatch(key.slot());
            if self.core.events != before {
                self.event_over();
            }
        }
    }

    /// Prefetches the data of upcoming events. The reads are independent, so their cache misses
    /// overlap. This runs only when thousands of events are pending.
    #[cold]
    fn prefetch(&self) {
        let mut seen = 0;
        for key in self.core.queue.near_keys() {
            if let Slot::Message(slot) = Slot::unpack(key.slot()) {
                let to = self.core.messages.get(slot).to;
                let host = self.core.hosts.get(to.number() as usize);
                seen ^= host.map_or(0, |host| host.ready_at.nanos());
            }
        }
        std::hint::black_box(seen);
    }

    /// Checks the limits and notifies the tracer after an event.
    #[inline]
    fn event_over(&mut self) {
        if self.core.events >= self.core.next_check {
            self.check_limits();
        }
        let core = &mut self.core;
        if core.events - core.instant_since >= core.limits.events_per_instant {
            core.pending_stops.push(Stop::Limit(Limit::EventsPerInstant));
        }
        if let Some(tracer) = &mut core.tracer {
            tracer.event_over(core.events, core.digest.value());
            tracer.inspect(&|host| self.nodes.node(host));
        }
    }

    fn panicked(&mut self, host: NodeId, payload: &(dyn std::any::Any + Send)) {
        // The lines before a panic often explain it.
        let mut effects = self.nodes.take_effects();
        self.core.hosts[host.index()].machine.close_side_channels(&mut effects);
        for effect in effects {
            if let RawEffect::Log(line) = effect {
                self.core.trace_log_line(host, &line);
            }
        }
        let text = panic_message(payload);
        self.core.pending_stops.clear();
        self.core.violated(vec![(
            NODE_PANICKED,
            InvariantError::new(format!("a handler of {host} panicked: {text}")).hosts(&[host]),
        )]);
        self.core.pending_stops.clear();
        // The step is incomplete, so the run must not continue.
        self.core.queue.clear();
    }

    #[inline]
    fn dispatch(&mut self, raw: u32) {
        match Slot::unpack(raw) {
            Slot::Message(slot) => self.on_message(slot),
            Slot::InternalEvent(slot) => self.on_internal(slot),
        }
    }

    /// The base settings. A [`FastWorld`] replaces those of the hosts.
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// The simulated time. Nodes cannot read it.
    pub fn now(&self) -> SimTime {
        self.core.now
    }

    /// How many events have been handled.
    pub fn events(&self) -> u64 {
        self.core.events
    }

    /// The digest of everything so far.
    pub fn digest(&self) -> u64 {
        self.core.digest.value()
    }

    /// The node of a running host, without its type.
    pub fn any_node(&self, host: NodeId) -> Option<&dyn std::any::Any> {
        self.nodes.node(host)
    }

    /// The violations so far, in order.
    pub fn violations(&self) -> &[Violation] {
        &self.core.violations
    }

    /// The type-erased history of client operations.
    pub fn records(&self) -> &[ClientRecord<Value, Value>] {
        &self.history
    }

    /// Operation counts by outcome.
    pub fn operations(&self) -> OperationCounts {
        self.operations
    }

    /// The initial members, in order.
    pub fn members(&self) -> &[NodeId] {
        &self.core.shared.members
    }

    /// The names of message kinds, by index.
    pub fn kinds(&self) -> &[Cow<'static, str>] {
        &self.core.kinds
    }

    /// When the run reached each milestone.
    pub fn milestones(&self) -> impl Iterator<Item = MilestoneTimes> + '_ {
        self.core.milestones.iter().map(|milestone| MilestoneTimes {
            name: milestone.name,
            first: milestone.first,
            after_heal: milestone.after_heal,
        })
    }

    /// The index of a milestone, for [`Condition::Milestone`].
    pub fn milestone_index(&self, name: &str) -> Option<usize> {
        self.core.milestones.iter().position(|milestone| milestone.name == name)
    }

    /// For each milestone, the time at which each host reached it, in host order. Requires
    /// [`crate::Sim::keep_host_times`].
    pub fn host_times(&self) -> Vec<(&'static str, Vec<(NodeId, SimTime)>)> {
        let reached = |HostTimes { name, first, .. }: &HostTimes| {
            let hosts = (0_u32..).map(NodeId::host).zip(first);
            (*name, hosts.filter_map(|(host, first)| Some((host, (*first)?))).collect())
        };
        self.core.host_times.iter().map(reached).collect()
    }

    /// Starts the phase after the heal. Milestones that already hold are reached immediately.
    fn begin_healed_phase(&mut self, has_restarts: bool) {
        // Buggify injects faults, so it ends with them. Otherwise it could prevent all progress.
        self.core.shared.buggify = Buggify::OFF;
        self.core.healed_at = Some(self.core.now);
        self.announce_heal();
        self.end_socket_backoffs();
        self.release_timers();
        let now_up = self.core.up;
        // Count restarting hosts as up, so that cluster-wide milestones wait for them. Hosts that
        // have left do not count.
        let members = self.core.shared.members.iter();
        self.core.up = members.filter(|host| !self.away.contains(host)).count();
        self.nodes.heal(has_restarts, &mut self.core);
        self.core.up = now_up;
    }

    /// How many messages have been handed to a handler.
    pub fn delivered(&self) -> u64 {
        self.core.counts.delivered
    }

    /// The counters so far. Omits `in_flight_at_end`, because computing it scans all messages.
    pub fn counts(&self) -> &MessageCounts {
        &self.core.counts
    }

    /// The message counters so far, including messages in flight.
    pub fn messages(&self) -> MessageCounts {
        let mut counts = self.core.counts.clone();
        let in_flight = self.core.messages.iter().filter(|message| message.on_network);
        counts.in_flight_at_end = in_flight.count() as u64;
        counts
    }
}
