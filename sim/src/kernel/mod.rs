//! The simulation: one thread, one queue, one event after another.
//!
//! The kernel knows no type of the protocol: it calls nodes through [`Nodes`], once a step, and all
//! of it is compiled once. The scenario runner or a test calls [`Kernel::run`],
//! which returns at requested wake-ups, at conditions that hold, and at violations.

mod clients;
mod clocks;
mod core;
mod crash;
mod device;
mod faults;
mod harm;
mod holds;
mod host;
mod hosts;
mod limits;
mod links;
mod messages;
mod operator;
mod sharp;
mod step;
mod streams;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use crate::client::{ClientConfig, OperationCounts, Program, Record};
use crate::config::Config;
use crate::counters::MessageCounts;
use crate::id::{HoldId, NodeId};
use crate::node::Retry;
use crate::nodes::Nodes;
use crate::observer::Observer;
use crate::rng::Streams;
use crate::time::SimTime;
use crate::trace::Tracer;
use crate::value::Value;

use self::clients::{Client, Final};
pub use self::clocks::ClockFault;
pub use self::core::Condition;
pub(crate) use self::core::Core;
use self::core::{HostTimes, Internal, Reached, Slot};
pub use self::faults::Fault;
pub use self::limits::Limit;
pub(crate) use self::messages::ClientMessage;
pub use self::operator::Submission;
use self::operator::Submitted;
pub use self::sharp::{CrashPoint, SharpPoint};

/// A running simulation, whatever its protocol. [`crate::Sim`] adds what has the protocol's types.
pub struct Kernel {
    pub(crate) core: Core,
    pub(crate) nodes: Box<dyn Nodes>,
    config: Config,
    clients: Vec<Client>,
    /// The final operations of every client, after the heal.
    finals: Vec<Final>,
    /// How clients repeat an attempt that is not answered in time.
    retry: Retry,
    /// The hosts that clients ask; every member if none.
    asked_by_clients: Option<Vec<NodeId>>,
    operator: Vec<Submitted>,
    history: Vec<Record<Value, Value>>,
    operations: OperationCounts,
    holds: holds::Holds,
    memory: limits::MemoryCount,
    /// Hosts that have left, spare ones among them.
    away: BTreeSet<NodeId>,
    /// Spare hosts that have joined at some time.
    joined: BTreeSet<NodeId>,
    /// Whether the configuration changes the processor of any host.
    has_slow_hosts: bool,
    /// Whether a fault needs to see every step: a processor is slow, or a crash waits for a step.
    always_slow: bool,
    /// Whether a tracer, an observer or a fault needs to see each message that leaves.
    watches_sends: bool,
    /// The crash that waited for a message which has just left.
    struck: Option<(NodeId, HoldId)>,
}

/// Why [`Kernel::run`] came back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The time that it was to run until has come.
    Until,
    /// A wake-up that was asked for with [`Kernel::wake_at`].
    Wake(u64),
    /// A condition that was registered with [`Kernel::watch`] holds.
    Condition(u64),
    /// A fault that had to wait for its moment has taken effect: a crash at a sharp point, or a
    /// slow processor that made a step longer. Once for each hold.
    Struck(HoldId),
    /// At least one property broke; see [`Kernel::violations`].
    Violation,
    /// The run has reached a limit.
    Limit(Limit),
    /// Nothing is left to happen. Time stays at the last thing that did.
    Idle,
}

/// A property that did not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// Its name.
    pub property: String,
    /// One sentence about what was seen.
    pub message: String,
    /// When.
    pub time: SimTime,
    /// In which event, counted from 1.
    pub event: u64,
}

/// The name of the violation that a panic in a handler is.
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
            has_slow_hosts: config.hosts.iter().any(|host| host.cpu != crate::Cpu::PLAIN),
            config,
            clients: Vec::new(),
            finals: Vec::new(),
            retry,
            asked_by_clients: None,
            operator: Vec::new(),
            history: Vec::new(),
            operations: OperationCounts::default(),
            holds: holds::Holds::default(),
            memory: limits::MemoryCount::default(),
            away: BTreeSet::new(),
            joined: BTreeSet::new(),
            always_slow: false,
            watches_sends: false,
            struck: None,
        };
        kernel.always_slow = kernel.watches_steps();
        kernel.core.schedule_boots(kernel.config.boot_spread);
        kernel
    }

    /// Declares the milestones: their names, in the order in which the nodes ask for them.
    pub(crate) fn declare_milestones(&mut self, names: impl Iterator<Item = &'static str>) {
        let awaited = |name| Reached { name, first: None, after_heal: None };
        self.core.milestones = names.map(awaited).collect();
    }

    /// Keeps the time of each host for these milestones.
    pub(crate) fn keep_host_times(&mut self, names: Vec<&'static str>) {
        let hosts = self.core.hosts.len();
        let times = |name| HostTimes { name, first: vec![None; hosts], missing: hosts };
        self.core.host_times = names.into_iter().map(times).collect();
    }

    /// Adds a client that runs `program`, beginning at `start`.
    pub fn add_client(&mut self, program: Box<dyn Program>, config: ClientConfig, start: SimTime) {
        let number = self.clients.len() as u32;
        assert!(number < self.config.clients, "more clients than the configuration has");
        self.clients.push(Client::new(program, config));
        self.start_client(number, start);
    }

    /// Sends everything that happens to `tracer`.
    pub fn set_tracer(&mut self, tracer: Box<dyn Tracer>) {
        self.core.tracer = Some(tracer);
        self.core.shared.tracing = true;
        self.watches_sends = true;
    }

    /// Adds somebody who watches without the types of the protocol.
    pub fn add_observer(&mut self, observer: Box<dyn Observer>) {
        self.core.observers.push(observer);
        self.watches_sends = true;
    }

    /// Goes on after violations; each property is reported once.
    pub fn keep_going(&mut self) {
        self.core.keep_going = true;
    }

    /// Draws everything from another seed from now on. What has been drawn stays: latencies of
    /// messages on their way, timers that are set, whatever nodes and clients remember.
    pub fn reseed(&mut self, seed: u64) {
        let streams = Streams::new(seed);
        self.core.shared.streams = streams;
        for (index, host) in self.core.hosts.iter_mut().enumerate() {
            host.machine.reseed(&streams, NodeId::host(index as u32));
        }
        self.clients.iter_mut().for_each(Client::reseed);
    }

    /// Asks for control at `at`: [`Kernel::run`] returns [`Stop::Wake`] with this tag.
    pub fn wake_at(&mut self, at: SimTime, tag: u64) {
        self.core.push_internal(at.max(self.core.now), Internal::Director { tag });
    }

    /// Asks for control when a condition holds, at once if it does already. Returns the number
    /// that [`Stop::Condition`] will carry.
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

    /// Withdraws a condition.
    pub fn unwatch(&mut self, id: u64) {
        self.core.unwatch(id);
    }

    /// Runs until something wants the driver's attention, at most through `until`.
    ///
    /// A panic in a handler is the violation [`NODE_PANICKED`]; afterwards the simulation can be
    /// looked at, but has nothing left to happen.
    pub fn run(&mut self, until: SimTime) -> Stop {
        match catch_unwind(AssertUnwindSafe(|| self.run_loop(until))) {
            Ok(stop) => stop,
            Err(payload) => match (payload.downcast_ref(), self.core.running.take()) {
                (Some(limit), _) => {
                    // The event is incomplete, so nothing may follow it.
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

    fn run_loop(&mut self, until: SimTime) -> Stop {
        loop {
            if !self.core.attention.is_empty() {
                return self.core.attention.remove(0);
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
            self.core.queue.pop();
            if self.core.queue.take_refilled() {
                self.warm();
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

    /// Reads what the next events will need, in one loop: the reads do not depend on each other, so
    /// their cache misses overlap. Only a simulation with thousands of pending events comes here.
    #[cold]
    fn warm(&self) {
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

    /// Looks at the limits after an event, and tells the tracer.
    #[inline]
    fn event_over(&mut self) {
        if self.core.events >= self.core.next_check {
            self.check_limits();
        }
        let core = &mut self.core;
        if core.events - core.instant_since >= core.limits.events_per_instant {
            core.attention.push(Stop::Limit(Limit::EventsPerInstant));
        }
        if let Some(tracer) = &mut core.tracer {
            tracer.event_over(core.events, core.digest.value());
        }
    }

    fn panicked(&mut self, host: NodeId, payload: &(dyn std::any::Any + Send)) {
        let text = panic_message(payload);
        self.core.attention.clear();
        self.core.violated(vec![(NODE_PANICKED, format!("a handler of {host} panicked: {text}"))]);
        self.core.attention.clear();
        // What the handler had done by then is half a step: nothing may build on it.
        self.core.queue.clear();
    }

    #[inline]
    fn dispatch(&mut self, raw: u32) {
        match Slot::unpack(raw) {
            Slot::Message(slot) => self.on_message(slot),
            Slot::Internal(slot) => self.on_internal(slot),
        }
    }

    /// The true time, which no host knows.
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

    /// What broke, in order.
    pub fn violations(&self) -> &[Violation] {
        &self.core.violations
    }

    /// The history of client operations, without the types of their service.
    pub fn records(&self) -> &[Record<Value, Value>] {
        &self.history
    }

    /// How operations ended.
    pub fn operations(&self) -> OperationCounts {
        self.operations
    }

    /// The hosts that the run began with, in order.
    pub fn members(&self) -> &[NodeId] {
        &self.core.shared.members
    }

    /// The names of message kinds, by index.
    pub fn kinds(&self) -> &[Cow<'static, str>] {
        &self.core.kinds
    }

    /// Every milestone by name: when it was first reached, and when after heal.
    pub fn milestones(
        &self,
    ) -> impl Iterator<Item = (&'static str, Option<SimTime>, Option<SimTime>)> + '_ {
        self.core.milestones.iter().map(|it| (it.name, it.first, it.after_heal))
    }

    /// The index of a milestone, for [`Condition::Milestone`].
    pub fn milestone_index(&self, name: &str) -> Option<usize> {
        self.core.milestones.iter().position(|milestone| milestone.name == name)
    }

    /// The times that [`crate::Sim::keep_host_times`] asked for: by milestone, each host that has
    /// reached it, in the order of hosts.
    pub fn host_times(&self) -> Vec<(&'static str, Vec<(NodeId, SimTime)>)> {
        let reached = |HostTimes { name, first, .. }: &HostTimes| {
            let hosts = (0_u32..).map(NodeId::host).zip(first);
            (*name, hosts.filter_map(|(host, first)| Some((host, (*first)?))).collect())
        };
        self.core.host_times.iter().map(reached).collect()
    }

    /// From here on milestones count as reached after heal; those that hold now did so at once.
    fn restart_milestones(&mut self) {
        self.core.healed_at = Some(self.core.now);
        let now_up = self.core.up;
        // Hosts that were down boot at this instant, so nothing holds everywhere before. Those that
        // have left do not count.
        let members = self.core.shared.members.iter();
        self.core.up = members.filter(|host| !self.away.contains(host)).count();
        self.nodes.heal(&mut self.core);
        self.core.up = now_up;
    }

    /// How many messages have been handed to a handler.
    pub fn delivered(&self) -> u64 {
        self.core.counts.delivered
    }

    /// The counters so far, without `in_flight_at_end`, which would need a pass over all messages.
    pub fn counts(&self) -> &MessageCounts {
        &self.core.counts
    }

    /// Messages and what became of them until now.
    pub fn messages(&self) -> MessageCounts {
        let mut counts = self.core.counts.clone();
        let in_flight = self.core.messages.iter().filter(|message| message.on_network);
        counts.in_flight_at_end = in_flight.count() as u64;
        counts
    }
}
