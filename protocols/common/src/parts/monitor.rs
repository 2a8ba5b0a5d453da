//! Invariants that follow each host through its steps.
//!
//! Gossip is redundant: if one mechanism is broken, another one still delivers the values, later
//! and at a higher cost. Clients cannot see that, so each mechanism has an invariant of its own.
//!
//! The node must not have a `state_fingerprint`, which hides steps. [`Step::expect`] is only for
//! messages that never wait for a sync, because they must leave before the host's next step.

use std::fmt::{self, Display};
use std::time::Duration;

use seedbed_sim::Observation::Sent;
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, Item, Node, NodeId, View, invariant,
};

pub use super::monitor_group::{MonitorGroup, NamedMonitor};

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
    pub(super) expectations: &'a mut Vec<Expectation<N::Message>>,
    /// The index of the running monitor in its group.
    pub(super) monitor: u8,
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

pub(super) struct Expectation<M> {
    class: MessageClass<M>,
    /// `None` stands for any receiver.
    to: Option<NodeId>,
    /// If false, the step must not send such a message, or has already sent it.
    pub(super) is_due: bool,
    /// The index of the monitor that has this expectation.
    pub(super) monitor: u8,
}

impl<M> Expectation<M> {
    #[inline]
    pub(super) fn matches(&self, to: NodeId, message: &M) -> bool {
        self.to.is_none_or(|host| host == to) && (self.class.contains)(message)
    }

    #[cold]
    pub(super) fn blame_missed(&self, host: NodeId) -> Box<InvariantError> {
        let receiver = self.to.map(|host| format!(" to {host}")).unwrap_or_default();
        blame(host, &format!("did not send {}{receiver} in its previous step", self.class.name))
    }

    #[cold]
    pub(super) fn blame_unexpected(&self, host: NodeId, to: NodeId) -> Box<InvariantError> {
        blame(host, &format!("sent {} to {to} without a reason", self.class.name))
    }
}

impl<N: Node> Step<'_, N> {
    /// The host's monotonic clock.
    pub fn now(&self) -> Duration {
        self.world.monotonic_clock(self.host)
    }

    /// This step must send one message of the class if `is_due`, and none otherwise.
    pub fn expect(&mut self, class: MessageClass<N::Message>, is_due: bool) {
        self.expectations.push(Expectation { class, to: None, is_due, monitor: self.monitor });
    }

    /// Like [`Step::expect`], for the messages to one host.
    pub fn expect_to(&mut self, to: NodeId, class: MessageClass<N::Message>, is_due: bool) {
        self.expectations.push(Expectation { class, to: Some(to), is_due, monitor: self.monitor });
    }

    /// Calls [`Step::fail`] unless `holds`.
    #[inline]
    pub fn ensure(&self, holds: bool, problem: impl FnOnce() -> String) -> InvariantResult {
        if holds { Ok(()) } else { self.fail(problem()) }
    }

    /// Reports a violation. The message is the host's name, followed by `problem`.
    #[inline]
    pub fn fail(&self, problem: impl Display) -> InvariantResult {
        Err(blame(self.host, &problem))
    }
}

#[cold]
pub(super) fn blame(host: NodeId, problem: &dyn Display) -> Box<InvariantError> {
    Box::new(InvariantError::new(format!("{host} {problem}")).hosts(&[host]))
}

/// An invariant that gives each host a copy of `initial` at each boot. A message of a host to
/// itself violates it. Several monitors of one protocol cost less in a [`MonitorGroup`].
pub fn monitor_hosts<N: Node, M: HostMonitor<N>>(
    name: &'static str,
    about: &'static str,
    initial: M,
) -> Box<dyn Invariant<N>> {
    MonitorGroup::new().with(NamedMonitor { name, about, initial }).into_invariants().remove(0)
}

/// Like [`monitor_hosts`], for a host with several roles. The monitor does not see the host send a
/// message to itself if `is_between_roles` accepts it.
pub fn monitor_roles<N: Node>(
    name: &'static str,
    about: &'static str,
    initial: impl HostMonitor<N>,
    is_between_roles: fn(&N::Message) -> bool,
) -> Box<dyn Invariant<N>> {
    let mut hosts = monitor_hosts(name, about, initial);
    invariant::<N>(name, about, hosts.watches(), move |seen, world| match *seen {
        Sent { from, to, message } if from == to && is_between_roles(message) => Ok(()),
        _ => hosts.observe(seen, world),
    })
}
