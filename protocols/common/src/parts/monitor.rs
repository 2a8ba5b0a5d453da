//! Invariants that follow each host through its steps.
//!
//! Gossip is redundant: if one mechanism is broken, another one still delivers the values, later
//! and at a higher cost. Clients cannot see that, so each mechanism has an invariant of its own.
//!
//! The node must not sync its disk, because its messages must leave before its next step. It must
//! not have a `state_fingerprint`, which hides steps, and must not send messages to itself.

use std::fmt::{self, Display};
use std::time::Duration;

use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, Item, Node, NodeId, Observation, View, Watch,
    invariant, violation,
};

/// Checks one incarnation of one host. In each step, `on_received` and `on_handled` come first.
pub trait HostMonitor<N: Node>: Clone + 'static {
    /// The host is about to handle a message, and still has its old state.
    fn on_received(&mut self, step: &mut Step<'_, N>, from: NodeId, message: &N::Message);

    /// The handler has returned.
    fn on_handled(&mut self, step: &mut Step<'_, N>) -> InvariantResult;

    /// The host delivers an item.
    fn on_delivered(&mut self, _step: &mut Step<'_, N>, _item: &Item<N>) -> InvariantResult {
        Ok(())
    }

    /// A message leaves the host. On a slow host, time has passed since the handler ran.
    fn on_sent(&mut self, step: &Step<'_, N>, to: NodeId, message: &N::Message) -> InvariantResult;
}

/// The current step of a host.
pub struct Step<'a, N: Node> {
    /// The host.
    pub host: NodeId,
    /// Its state at this moment.
    pub node: &'a N,
    /// All hosts.
    pub world: &'a View<'a, N>,
    /// The sender of the handled message. `None` for a timer, a request or a broken connection.
    pub sender: Option<NodeId>,
    expectations: &'a mut Vec<Expectation<N::Message>>,
}

impl<N: Node> fmt::Debug for Step<'_, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Step").field("host", &self.host).finish_non_exhaustive()
    }
}

/// A class of messages.
#[derive(Debug)]
pub struct MessageClass<M> {
    /// The name in violations, with its article.
    pub name: &'static str,
    /// Whether a message belongs to the class.
    pub contains: fn(&M) -> bool,
}

/// Declares constants of [`MessageClass`], each from a name and a pattern.
#[macro_export]
macro_rules! message_classes {
    ($message:ty { $($constant:ident = $name:literal: $pattern:pat,)* }) => {$(
        const $constant: $crate::parts::monitor::MessageClass<$message> =
            $crate::parts::monitor::MessageClass {
                name: $name,
                contains: |message| matches!(message, $pattern),
            };
    )*};
}

struct Expectation<M> {
    class: MessageClass<M>,
    /// `None` stands for any receiver.
    to: Option<NodeId>,
    /// If false, the step must not send such a message, or has already sent it.
    is_due: bool,
}

impl<N: Node> Step<'_, N> {
    /// The host's monotonic clock.
    pub fn now(&self) -> Duration {
        self.world.monotonic_clock(self.host)
    }

    /// This step must send one message of the class if `is_due`, and none otherwise.
    pub fn expect(&mut self, class: MessageClass<N::Message>, is_due: bool) {
        self.expectations.push(Expectation { class, to: None, is_due });
    }

    /// Like [`Step::expect`], for the messages to one host.
    pub fn expect_to(&mut self, to: NodeId, class: MessageClass<N::Message>, is_due: bool) {
        self.expectations.push(Expectation { class, to: Some(to), is_due });
    }

    /// Calls [`Step::fail`] unless `holds`.
    pub fn ensure(&self, holds: bool, problem: impl FnOnce() -> String) -> InvariantResult {
        if holds { Ok(()) } else { self.fail(problem()) }
    }

    /// Reports a violation. The message is the host's name, followed by `problem`.
    #[cold]
    pub fn fail(&self, problem: impl Display) -> InvariantResult {
        violation(InvariantError::new(format!("{} {problem}", self.host)).hosts(&[self.host]))
    }

    fn count_sent(&mut self, to: NodeId, message: &N::Message) -> InvariantResult {
        let expectation = self.expectations.iter_mut().find(|expectation| {
            expectation.to.is_none_or(|host| host == to) && (expectation.class.contains)(message)
        });
        let Some(expectation) = expectation else { return Ok(()) };
        let name = expectation.class.name;
        let was_due = std::mem::take(&mut expectation.is_due);
        self.ensure(was_due, || format!("sent {name} to {to} without a reason"))
    }

    /// A host begins a step only after all messages of its previous step have left.
    #[inline]
    fn close_previous(&mut self) -> InvariantResult {
        if let Some(missed) = self.expectations.iter().rfind(|expectation| expectation.is_due) {
            return self.fail_to_send(missed);
        }
        self.expectations.clear();
        Ok(())
    }

    #[cold]
    fn fail_to_send(&self, missed: &Expectation<N::Message>) -> InvariantResult {
        let receiver = missed.to.map(|host| format!(" to {host}")).unwrap_or_default();
        self.fail(format!("did not send {}{receiver} in its previous step", missed.class.name))
    }
}

struct MonitoredHost<N: Node, M> {
    monitor: M,
    sender: Option<NodeId>,
    is_receiving: bool,
    expectations: Vec<Expectation<N::Message>>,
}

/// Indexed by host. Hosts boot in random order, so a sorted map would take quadratic time to fill.
struct MonitoredHosts<N: Node, M>(Vec<Option<MonitoredHost<N, M>>>);

impl<N: Node, M> MonitoredHosts<N, M> {
    fn insert(&mut self, host: NodeId, monitored: MonitoredHost<N, M>) {
        if self.0.len() <= host.index() {
            self.0.resize_with(host.index() + 1, || None);
        }
        self.0[host.index()] = Some(monitored);
    }

    #[inline]
    fn get_mut(&mut self, host: NodeId) -> Option<&mut MonitoredHost<N, M>> {
        self.0.get_mut(host.index())?.as_mut()
    }
}

/// An invariant that gives each host a copy of `initial` at each boot.
pub fn monitor_hosts<N: Node, M: HostMonitor<N>>(
    name: &'static str,
    about: &'static str,
    initial: M,
) -> Box<dyn Invariant<N>> {
    let mut hosts = MonitoredHosts::<N, M>(Vec::new());
    let watches = Watch::BOOTED | Watch::RECEIVED | Watch::HANDLED | Watch::DELIVERED | Watch::SENT;
    invariant::<N>(name, about, watches, move |seen, world| match *seen {
        Observation::Booted { host, .. } => {
            let monitored = MonitoredHost {
                monitor: initial.clone(),
                sender: None,
                is_receiving: false,
                expectations: Vec::new(),
            };
            hosts.insert(host, monitored);
            Ok(())
        }
        Observation::Received { from, to, message } => match (hosts.get_mut(to), world.node(to)) {
            (Some(monitored), Some(node)) => monitored.on_received(to, node, world, from, message),
            _ => Ok(()),
        },
        Observation::Handled { host, node } => {
            hosts.get_mut(host).map_or(Ok(()), |monitored| monitored.on_handled(host, node, world))
        }
        Observation::Delivered { host, item } => match (hosts.get_mut(host), world.node(host)) {
            (Some(monitored), Some(node)) => {
                let (monitor, mut step) = monitored.step(host, node, world);
                monitor.on_delivered(&mut step, item)
            }
            _ => Ok(()),
        },
        Observation::Sent { from, to, message } => match (hosts.get_mut(from), world.node(from)) {
            (Some(monitored), Some(node)) => {
                let (monitor, mut step) = monitored.step(from, node, world);
                step.ensure(to != from, || "sent a message to itself".to_owned())?;
                step.count_sent(to, message)?;
                monitor.on_sent(&step, to, message)
            }
            _ => Ok(()),
        },
        _ => Ok(()),
    })
}

impl<N: Node, M: HostMonitor<N>> MonitoredHost<N, M> {
    #[inline(always)]
    fn step<'a>(
        &'a mut self,
        host: NodeId,
        node: &'a N,
        world: &'a View<'a, N>,
    ) -> (&'a mut M, Step<'a, N>) {
        let expectations = &mut self.expectations;
        (&mut self.monitor, Step { host, node, world, sender: self.sender, expectations })
    }

    #[inline(always)]
    fn on_received(
        &mut self,
        host: NodeId,
        node: &N,
        world: &View<'_, N>,
        from: NodeId,
        message: &N::Message,
    ) -> InvariantResult {
        self.sender = Some(from);
        self.is_receiving = true;
        let (monitor, mut step) = self.step(host, node, world);
        step.close_previous()?;
        monitor.on_received(&mut step, from, message);
        Ok(())
    }

    #[inline(always)]
    fn on_handled(&mut self, host: NodeId, node: &N, world: &View<'_, N>) -> InvariantResult {
        let has_received = std::mem::take(&mut self.is_receiving);
        if !has_received {
            self.sender = None;
        }
        let (monitor, mut step) = self.step(host, node, world);
        if !has_received {
            step.close_previous()?;
        }
        monitor.on_handled(&mut step)
    }
}
