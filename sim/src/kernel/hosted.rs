//! Takes the reports of runtimes about their hosted programs.

use std::any::Any;
use std::collections::VecDeque;
use std::rc::Rc;

use crate::check::invariant::InvariantError;
use crate::kernel::core::Core;
use crate::kernel::events::{InternalEvent, tag};
use crate::kernel::shared_disks::SharedDisks;
use crate::kernel::trace::TraceEvent;
use crate::kernel::{Kernel, Stop};
use crate::node::assertions::{
    ASSERTIONS, Assertion, AssertionKind, AssertionOutcome, AssertionReports,
};
use crate::node::effects::RawEffect;
use crate::node::footprint::Footprint;
use crate::node::hosted::{Activity, HostedEvent, Startup};
use crate::node::isolation::Obstacle;
use crate::node::shared::Halt;
use crate::util::host_names::HostNames;
use crate::util::id::NodeId;
use crate::util::vec_map::VecMap;

/// The reports of runtimes that concern the whole run. Each host's machine keeps the others.
#[derive(Default)]
pub(crate) struct HostedState {
    /// One entry for each pending [`Stop::Command`].
    commands: VecDeque<Rc<dyn Any>>,
    host_watcher: Option<NodeId>,
    pub(super) disks: SharedDisks,
    /// For each id and kind, the first report with the greatest outcome.
    assertions: VecMap<(String, AssertionKind), Assertion>,
}

impl HostedState {
    #[cold]
    pub(super) fn on_event(&mut self, core: &mut Core, host: NodeId, event: HostedEvent) {
        match event {
            HostedEvent::Command(command) => {
                self.commands.push_back(command);
                core.pending_stops.push(Stop::Command);
            }
            HostedEvent::WatchHosts => self.host_watcher = Some(host),
            HostedEvent::SharesDisk { disk, shares_power } => {
                self.disks.add(host, disk, shares_power)
            }
            HostedEvent::Stall(text) => core.trace(Some(host), TraceEvent::Stall, &text),
            HostedEvent::Wake { .. } => schedule_peer_wake(core, &event),
            HostedEvent::Violation { property, message, calls } => {
                let is_new = core.violations.iter().all(|known| known.property != property);
                if is_new && core.invariants.contains(&property) {
                    let mut error = InvariantError::new(message).hosts(&[host]);
                    error.subject.calls = calls;
                    core.violated(vec![(property, error)]);
                }
            }
        }
    }

    /// Takes the assertions of the handler that has just returned.
    #[cold]
    pub(super) fn take_assertions(&mut self, core: &mut Core, host: NodeId) {
        let reports = core.hosts[host.index()].machine.assertion_reports_mut();
        let assertions = std::mem::take(&mut reports.new);
        if enabled_reports(core, host).is_none() {
            return;
        }
        for assertion in assertions {
            let key = (assertion.id.clone(), assertion.kind);
            let known = self.assertions.get(&key);
            if known.is_some_and(|known| known.outcome >= assertion.outcome) {
                continue;
            }
            if assertion.outcome == AssertionOutcome::Violated {
                trace_pending_log(core, host);
                let error = InvariantError::new(assertion.describe_violation()).hosts(&[host]);
                core.violated(vec![(ASSERTIONS, error)]);
            }
            self.assertions.insert(key, assertion);
        }
    }

    /// A handler gets this error as the result of a call, which has no event of its own.
    #[cold]
    pub(super) fn trace_refused_write(&self, core: &mut Core, host: NodeId) {
        let own = core.hosts[host.index()].machine.disk.take_refused_write();
        if let Some(error) = own.or_else(|| self.disks.take_refused_write(host)) {
            core.trace(Some(host), TraceEvent::WriteFailed, &error);
        }
    }

    pub(super) fn report_down(&mut self, core: &mut Core, down: NodeId) {
        self.disks.wake_neighbours(core, down);
        self.report_halt(core, Halt::Down(down));
    }

    /// Tells the caller of [`watch_hosts`](crate::runtime::Runtime::watch_hosts), if there is one.
    pub(super) fn report_halt(&self, core: &mut Core, halt: Halt) {
        let Some(host) = self.host_watcher else { return };
        core.shared.halts.push(halt);
        let incarnation = core.hosts[host.index()].machine.incarnation;
        core.wake_host(host, incarnation);
    }
}

/// The run stops before the step ends, but the step's log lines may explain the violation.
fn trace_pending_log(core: &mut Core, host: NodeId) {
    let mut effects = std::mem::take(&mut core.effects);
    for effect in &mut effects {
        if trace_evidence(core, host, effect) {
            *effect = RawEffect::Nothing;
        }
    }
    core.effects = effects;
}

/// Traces a log line or a stall of an unfinished step. Returns false for any other effect.
pub(super) fn trace_evidence(core: &mut Core, host: NodeId, effect: &RawEffect) -> bool {
    match effect {
        RawEffect::Log(line) => core.trace_log_line(host, line),
        RawEffect::Hosted(event) => {
            let HostedEvent::Stall(text) = &**event else { return false };
            core.trace(Some(host), TraceEvent::Stall, text);
        }
        _ => return false,
    }
    true
}

fn enabled_reports(core: &Core, host: NodeId) -> Option<&AssertionReports> {
    let reports = core.hosts[host.index()].machine.assertion_reports()?;
    (!reports.can_be_disabled || core.invariants.contains(&ASSERTIONS)).then_some(reports)
}

/// Ignores every other kind of event.
pub(super) fn schedule_peer_wake(core: &mut Core, event: &HostedEvent) {
    if let HostedEvent::Wake { host, incarnation } = *event {
        core.wake_host(host, incarnation);
    }
}

impl Core {
    /// Gives a hosted program a step at the current time, because of the current event.
    pub(super) fn wake_host(&mut self, host: NodeId, incarnation: u32) {
        let by = self.events;
        self.push_internal(self.now, InternalEvent::WokenByPeer { host, incarnation, by });
    }
}

/// The facts that runtimes have reported about their hosted programs.
#[derive(Clone, Copy)]
pub struct ProgramReports<'a> {
    pub(crate) hosted: &'a HostedState,
    pub(crate) core: &'a Core,
}

impl<'a> ProgramReports<'a> {
    /// The outcome of each assertion that a program has declared or executed, ordered by id.
    pub fn assertions(self) -> impl Iterator<Item = &'a Assertion> {
        self.hosted.assertions.values()
    }

    /// A reason why the run may have missed an assertion.
    pub fn assertion_problem(self) -> Option<String> {
        (0..).map(NodeId::host).take(self.core.hosts.len()).find_map(|host| {
            let problem = enabled_reports(self.core, host)?.problems.first()?;
            Some(format!("{host} {problem}"))
        })
    }

    /// The running hosts whose program is not ready.
    pub fn starting_hosts(self) -> impl Iterator<Item = (NodeId, &'a Startup)> {
        (0..).zip(&self.core.hosts).filter_map(|(index, host)| {
            let startup = host.machine.startup()?;
            (host.is_up && startup.problem.is_some()).then_some((NodeId::host(index), startup))
        })
    }

    /// The activity of each host whose runtime counts it.
    pub fn activities(self) -> impl Iterator<Item = (NodeId, &'a Activity)> {
        let hosts = (0..).map(NodeId::host).zip(&self.core.hosts);
        hosts.filter_map(|(id, host)| Some((id, host.machine.activity()?)))
    }

    /// The combined footprint of all hosts.
    pub fn footprint(self) -> Footprint {
        let mut all = Footprint::default();
        for footprint in self.core.hosts.iter().filter_map(|host| host.machine.footprint()) {
            all.merge(footprint.clone());
        }
        all
    }

    /// Why the run has ended with [`Limit::Obstacle`](crate::control::Limit::Obstacle).
    pub fn obstacle(self) -> Option<&'a Obstacle> {
        self.core.hosts.iter().find_map(|host| host.machine.obstacle())
    }
}

impl Kernel {
    /// Takes the command behind a [`Stop::Command`].
    pub fn take_command(&mut self) -> Rc<dyn Any> {
        self.hosted.commands.pop_front().expect("each `Stop::Command` has a command")
    }

    /// The names and aliases of all hosts.
    pub fn host_names(&self) -> &HostNames {
        &self.core.shared.host_names
    }

    /// Names a host. If it is a spare that has never joined, it boots, and counts as an initial
    /// member from now on.
    pub fn admit(&mut self, host: NodeId, name: &str) {
        self.core.shared.host_names.insert(host, name, &[]);
        self.core.shared.address_book().borrow_mut().names = self.host_names().clone();
        let state = &mut self.core.hosts[host.index()];
        if !state.is_spare || self.membership.has_joined(host) {
            return;
        }
        state.is_spare = false;
        // A member counts as up before its first boot.
        self.core.up += 1;
        let members = &mut self.core.shared.members;
        members.insert(members.partition_point(|member| *member < host), host);
        self.core.push_internal(self.core.now, InternalEvent::Boot { host, after: 0 });
    }

    pub(super) fn announce_heal(&mut self) {
        self.core.shared.has_healed = true;
        if self.core.shared.orchestrator.is_some() {
            for host in self.membership.current(&self.core.shared.members) {
                let incarnation = self.incarnation(host);
                schedule_peer_wake(&mut self.core, &HostedEvent::Wake { host, incarnation });
            }
        }
    }

    pub(super) fn deliver_peer_wake(&mut self, slot: u32, id: NodeId, by: u64) {
        self.core.internals.remove(slot);
        self.core.event(tag::PEER_WAKE | u64::from(id.number()), 0);
        self.core.trace(Some(id), TraceEvent::Woken { by }, &"");
        self.step(id, |nodes, core| nodes.woken_by_peer(id, core));
    }

    /// Whether the run checks the invariant with this name.
    pub fn checks_invariant(&self, name: &str) -> bool {
        self.core.invariants.contains(&name)
    }
}
