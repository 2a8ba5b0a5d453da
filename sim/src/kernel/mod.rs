//! The single-threaded event loop.
//!
//! The kernel is not generic, so it is compiled once. It calls the protocol through [`Nodes`], once
//! per step. The scenario runner or a test calls [`Kernel::run`], which returns at wake-ups,
//! watched conditions and violations.
//!
//! Read `step.rs` first. [`Kernel`] itself runs steps, and starts and stops hosts. It delegates all
//! else to parts, which get only their own state and the shared [`Core`]:
//!
//! | part | subject |
//! |---|---|
//! | `router/`, `connections/` | messages between their departure and their arrival |
//! | `clients/`, `operator.rs`, `history.rs` | operations, their retries and their record |
//! | `host.rs` | the timers, inbox and outbox of one host |
//! | `holds.rs`, `membership.rs` | the active faults, and the hosts that have joined or left |
//! | `crash_points.rs`, `point_log.rs` | the place in a step at which a host crashes |
//! | `watches.rs`, `milestone_log.rs`, `limits.rs` | the progress of a run, and reasons to stop |
//! | `hosted.rs` | the reports of runtimes |
//!
//! `manual.rs`, `schedule.rs` and `inspector.rs` direct the kernel from above.

pub(crate) mod activity;
mod blocking;
mod boot;
mod clients;
mod clocks;
mod connections;
mod convergence;
mod core;
pub(crate) mod counters;
mod crash;
mod crash_points;
mod device;
mod effect_list;
mod erased_nodes;
mod events;
mod fast_world;
mod faults;
mod history;
mod holds;
mod host;
mod hosted;
mod inbox;
mod inspector;
mod lifecycle;
mod limits;
mod manual;
mod membership;
mod messages;
mod milestone_log;
mod milestone_tracker;
mod operator;
mod point_log;
mod receipts;
mod router;
mod schedule;
mod shared_disks;
pub(crate) mod simulation;
mod slow_steps;
mod step;
mod step_events;
mod timers;
pub(crate) mod trace;
mod typed_nodes;
mod watches;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use crate::check::invariant::{InvariantError, Subject};
use crate::check::observer::Observer;
use crate::kernel::clients::ClientPool;
use crate::kernel::core::Core;
use crate::kernel::counters::MessageCounts;
use crate::kernel::crash_points::CrashPoints;
use crate::kernel::erased_nodes::Nodes;
use crate::kernel::events::InternalEvent;
use crate::kernel::history::History;
pub use crate::kernel::history::LateResult;
use crate::kernel::holds::Holds;
use crate::kernel::hosted::HostedState;
use crate::kernel::limits::Watchdog;
use crate::kernel::membership::Membership;
use crate::kernel::operator::OperatorTable;
use crate::kernel::router::Router;
use crate::kernel::trace::Tracer;
use crate::network::Connections;
use crate::node::Retry;
use crate::node::client::{ClientRecord, OperationCounts};
use crate::node::config::{Config, Cpu};
use crate::node::shared::Buggify;
use crate::util::id::{HoldId, NodeId};
use crate::util::limit::Limit;
use crate::util::time::SimTime;
use crate::util::value::Value;

pub use self::clients::driver::ClientDriver;
pub use self::clients::progress::{ClientProgress, UnfinishedClient, UnsentOperation};
pub use self::clocks::ClockFault;
pub use self::convergence::ConvergenceTimes;
pub use self::crash_points::{CrashPoint, CrashTiming};
pub use self::fast_world::{FastWorld, Outstanding};
pub use self::faults::KernelFault;
pub use self::hosted::ProgramReports;
pub use self::inspector::Inspector;
pub use self::limits::TrafficSample;
pub use self::manual::{ManualDriver, ManualView, PendingMessage};
pub use self::milestone_log::MilestoneLog;
pub use self::operator::{OperatorDriver, OperatorView, Submission};
pub use self::point_log::PassedPoint;
pub use self::router::view::NetworkView;
pub use self::schedule::{Input, InputEvent, ScheduleDriver, ScheduleView, Taken};
pub use self::step_events::{StepEvent, StepWatcher};
pub use self::watches::Condition;

/// A running simulation of any protocol. [`crate::control::Simulation`] adds typed access.
pub struct Kernel {
    pub(crate) core: Core,
    pub(crate) nodes: Box<dyn Nodes>,
    config: Config,
    connections: Connections,
    clients: ClientPool,
    operators: OperatorTable,
    history: History,
    holds: Holds,
    crash_points: CrashPoints,
    membership: Membership,
    hosted: HostedState,
    watchdog: Watchdog,
    /// The hosts that a fault has taken down before their first boot, and that have not booted.
    delayed_boots: BTreeSet<NodeId>,
    /// Whether the configuration changes the processor of any host.
    has_slow_hosts: bool,
    /// Whether the kernel needs to see every step: a processor is slow, a fault waits for a step,
    /// or hosts use streams.
    inspects_steps: bool,
    /// Whether a tracer, an observer, a fault or a schedule needs to see each message that leaves.
    watches_sends: bool,
    /// Present while the caller chooses each input.
    schedule: Option<Box<schedule::Schedule>>,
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
    /// A node has called [`command`](crate::runtime::Runtime::command); see
    /// [`Kernel::take_command`].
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
            clients: ClientPool::new(config.clients, retry),
            config,
            connections: Connections::default(),
            operators: OperatorTable::default(),
            history: History::default(),
            holds: Holds::default(),
            membership: Membership::default(),
            hosted: HostedState::default(),
            watchdog: Watchdog::default(),
            delayed_boots: BTreeSet::new(),
            inspects_steps: false,
            watches_sends: false,
            crash_points: CrashPoints::default(),
            schedule: None,
        };
        kernel.choose_step_path();
        kernel.core.schedule_boots(&kernel.config);
        kernel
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

    /// Makes [`Kernel::run`] return [`Stop::Wake`] with this tag at time `at`.
    pub fn wake_at(&mut self, at: SimTime, tag: u64) {
        self.core.push_internal(at.max(self.core.now), InternalEvent::CallerWake { tag });
    }

    /// Makes [`Kernel::run`] return as soon as `condition` holds, which may be immediately. Returns
    /// the id that [`Stop::Condition`] will carry.
    pub fn watch(&mut self, condition: Condition) -> u64 {
        let id = self.core.watches.add(condition);
        let met = match condition {
            Condition::Milestone(index) => self.core.milestones.reached[index].first.is_some(),
            Condition::Operations(count) => self.history.counts.ok >= count,
            Condition::Sent { .. } => {
                self.core.watches.on_sent(&self.core.counts, &mut self.core.pending_stops);
                false
            }
        };
        if met {
            self.core.watches.on_condition(condition, &mut self.core.pending_stops);
        }
        id
    }

    /// Cancels a watch.
    pub fn unwatch(&mut self, id: u64) {
        self.core.watches.remove(id);
        self.core.pending_stops.retain(|stop| *stop != Stop::Condition(id));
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

    fn panicked(&mut self, host: NodeId, payload: &(dyn std::any::Any + Send)) {
        // The errors, lines and stalls before a panic often explain it.
        let mut effects = self.nodes.take_effects();
        self.core.hosts[host.index()].machine.close_side_channels(&mut effects);
        self.hosted.trace_refused_write(&mut self.core, host);
        for effect in effects {
            hosted::trace_evidence(&mut self.core, host, &effect);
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
        &self.history.records
    }

    /// The results that came after a retry, in the order of their arrival.
    pub fn late_results(&self) -> &[LateResult] {
        &self.history.late_results
    }

    /// Operation counts by outcome.
    pub fn operations(&self) -> OperationCounts {
        self.history.counts
    }

    /// The initial members, in order.
    pub fn members(&self) -> &[NodeId] {
        &self.core.shared.members
    }

    /// The names of message kinds, by index.
    pub fn kinds(&self) -> &[Cow<'static, str>] {
        &self.core.kinds
    }

    /// Starts the phase after the heal. Milestones that already hold are reached immediately.
    fn begin_healed_phase(&mut self, has_restarts: bool) {
        // Buggify injects faults, so it ends with them. Otherwise it could prevent all progress.
        self.core.shared.buggify = Buggify::OFF;
        self.core.healed_at = Some(self.core.now);
        // Without any operation, the work of a run is whatever its hosts do until the heal.
        if self.history.records.is_empty() && self.operators.is_empty() {
            self.core.record_activity();
        }
        self.announce_heal();
        self.router().end_socket_backoffs();
        self.manual_mut().release_timers();
        let now_up = self.core.up;
        // Count restarting hosts as up, so that cluster-wide milestones wait for them. Hosts that
        // have left do not count.
        let members = self.core.shared.members.iter();
        self.core.up = members.filter(|host| !self.membership.has_left(**host)).count();
        self.nodes.heal(has_restarts, &mut self.core);
        self.core.up = now_up;
        if has_restarts {
            self.await_convergence();
        }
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

/// The parts.
impl Kernel {
    /// How far the clients have come.
    #[inline]
    pub fn clients(&self) -> ClientProgress<'_> {
        ClientProgress { pool: &self.clients, core: &self.core, nodes: &*self.nodes }
    }

    /// Adds, silences and finishes clients.
    #[inline]
    pub fn clients_mut(&mut self) -> ClientDriver<'_> {
        ClientDriver {
            pool: &mut self.clients,
            history: &mut self.history,
            core: &mut self.core,
            nodes: &*self.nodes,
            membership: &self.membership,
        }
    }

    /// The status of the operators' operations.
    #[inline]
    pub fn operators(&self) -> OperatorView<'_> {
        OperatorView { table: &self.operators, history: &self.history, nodes: &*self.nodes }
    }

    /// Passes operations directly to hosts.
    #[inline]
    pub fn operators_mut(&mut self) -> OperatorDriver<'_> {
        OperatorDriver {
            table: &mut self.operators,
            history: &mut self.history,
            watchdog: &mut self.watchdog,
            core: &mut self.core,
            nodes: &*self.nodes,
        }
    }

    /// The state of links and connections.
    #[inline]
    pub fn network(&self) -> NetworkView<'_> {
        NetworkView { core: &self.core, connections: &self.connections }
    }

    #[inline(always)]
    fn router(&mut self) -> Router<'_> {
        Router { connections: &mut self.connections, core: &mut self.core, nodes: &mut *self.nodes }
    }

    /// The reports about hosted programs.
    #[inline]
    pub fn programs(&self) -> ProgramReports<'_> {
        ProgramReports { hosted: &self.hosted, core: &self.core }
    }

    /// The pending messages and timers.
    #[inline]
    pub fn manual(&self) -> ManualView<'_> {
        ManualView { core: &self.core, nodes: &*self.nodes }
    }

    /// Moves single messages and timers.
    #[inline]
    pub fn manual_mut(&mut self) -> ManualDriver<'_> {
        ManualDriver { kernel: self }
    }

    /// The possible inputs of a scheduled run.
    #[inline]
    pub fn schedule(&self) -> ScheduleView<'_> {
        ScheduleView { kernel: self }
    }

    /// Begins, advances and ends a scheduled run.
    #[inline]
    pub fn schedule_mut(&mut self) -> ScheduleDriver<'_> {
        ScheduleDriver { kernel: self }
    }

    /// When the run reached its milestones.
    pub fn milestones(&self) -> &MilestoneLog {
        &self.core.milestones
    }
}
