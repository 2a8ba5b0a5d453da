//! The events of a hosted program that only its runtime can see.

use std::any::Any;
use std::rc::Rc;
use std::time::Duration;

use crate::node::Node;
use crate::node::context::Context;
use crate::node::effects::RawEffect;
use crate::util::host_names::HostNames;
use crate::util::id::NodeId;
use crate::util::rng::{Purpose, Rng};

/// The property that a host which has been ready is ready again after the heal.
pub const RECOVERS: &str = "recovers";
/// If a protocol has this milestone, a healed run goes on until it is reached. The protocol must
/// limit that time itself.
pub const TEST_COMPLETE: &str = "test-complete";

/// The start-up of a host's program. See [`Context::startup`].
#[derive(Clone, Debug, Default)]
pub struct Startup {
    /// The reason why the current boot is not ready. `None` once it is.
    pub problem: Option<String>,
    /// Whether any boot of the host has been ready.
    pub has_been_ready: bool,
    /// At its end, a run waits this long for the host.
    pub time_max: Duration,
}

#[derive(Clone, Debug)]
pub(crate) enum HostedEvent {
    Command(Rc<dyn Any>),
    WatchHosts,
    Stall(String),
    Violation { property: &'static str, message: String },
    Wake { host: NodeId, incarnation: u32 },
}

/// Methods for runtimes of hosted programs.
impl<N: Node> Context<'_, N> {
    /// The names and aliases of all hosts.
    pub fn host_names(&self) -> &HostNames {
        &self.shared.host_names
    }

    /// The name of this host, or else its id.
    pub fn host_name(&self) -> String {
        self.shared.host_names.of(self.me)
    }

    /// Violates one of the [`Node::RUNTIME_INVARIANTS`], unless the run does not check it.
    pub fn violate(&mut self, property: &'static str, message: String) {
        let event = HostedEvent::Violation { property, message };
        self.effects().list.push(RawEffect::Hosted(Box::new(event)));
    }

    /// Fires the [`Node::WAKE_TIMER`] of another host, if that is still in this incarnation. It
    /// reports a change of memory that both hosts share, so no fault can lose it.
    pub fn wake(&mut self, host: NodeId, incarnation: u32) {
        let event = HostedEvent::Wake { host, incarnation };
        self.effects().list.push(RawEffect::Hosted(Box::new(event)));
    }

    /// Adds the stall of a thread to the trace. An explanation shows those near its violation.
    pub fn note_stall(&mut self, text: impl FnOnce() -> String) {
        if self.is_traced() {
            self.effects().list.push(RawEffect::Hosted(Box::new(HostedEvent::Stall(text()))));
        }
    }

    /// The start-up of this host's program. It survives restarts. A healed run does not pass while
    /// a running host has a [problem](Startup::problem).
    pub fn startup(&mut self) -> &mut Startup {
        self.machine.startup_mut()
    }
}

/// Methods for a runtime that models an orchestrator, which no fault can reach.
impl<N: Node> Context<'_, N> {
    /// The orchestrator, which all hosts and boots share. The first call of a run creates it. From
    /// then on, the heal fires the [`Node::WAKE_TIMER`] of each host.
    ///
    /// Panics if the calls of one run name different types.
    pub fn orchestrator<T: 'static>(&self, create: impl FnOnce(Rng) -> T) -> Rc<T> {
        let rng = self.shared.first_streams.open_named(Purpose::Fault, u64::MAX, "orchestrator");
        let shared = self.shared.orchestrator.get_or_init(|| Rc::new(create(rng)));
        shared.clone().downcast().expect("a run has one type of orchestrator")
    }

    /// Whether any fault has been injected in this run.
    pub fn has_had_faults(&self) -> bool {
        !self.shared.disturbed.is_empty()
    }

    /// Whether the final heal has happened.
    pub fn has_healed(&self) -> bool {
        self.shared.has_healed
    }
}

/// Methods for the runtime of a test whose own code directs the run.
impl<N: Node> Context<'_, N> {
    /// Hands a command to the caller of the kernel, before the next event.
    pub fn command(&mut self, command: Rc<dyn Any>) {
        self.effects().list.push(RawEffect::Hosted(Box::new(HostedEvent::Command(command))));
    }

    /// Fires this host's [`Node::WAKE_TIMER`] whenever a host goes down.
    pub fn watch_hosts(&mut self) {
        self.effects().list.push(RawEffect::Hosted(Box::new(HostedEvent::WatchHosts)));
    }

    /// One entry for each crash or stop since any host has called [`Context::watch_hosts`].
    pub fn hosts_gone_down(&self) -> &[NodeId] {
        &self.shared.gone_down
    }

    /// The true time since the start of the run. A protocol must use its own clocks instead.
    #[doc(hidden)]
    pub fn simulated_time(&self) -> Duration {
        Duration::from_nanos(self.time.nanos())
    }
}
