//! Invariants that follow each host through its steps.
//!
//! Gossip is redundant: if one mechanism is broken, another one still delivers the values, later
//! and at a higher cost. Clients cannot see that, so each mechanism has an invariant of its own.

use std::fmt::Display;
use std::time::Duration;

use seedbed_common::parts::host_map::HostMap;
use seedbed_services::broadcast::Broadcast;
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, Node, NodeId, Observation, View, Watch, codec,
    invariant, violation,
};

/// Checks one incarnation of one host. In each step, `on_received` and `on_handled` come first.
pub(crate) trait HostMonitor<N: Node>: Clone + 'static {
    /// The host is about to handle a message, and still has its old state.
    fn on_received(&mut self, step: &mut Step<'_, N>, from: NodeId, message: &N::Message);

    /// The handler has returned.
    fn on_handled(&mut self, step: &mut Step<'_, N>) -> InvariantResult;

    /// The host delivers a new value.
    fn on_delivered(&mut self, _step: &mut Step<'_, N>, _value: u64) -> InvariantResult {
        Ok(())
    }

    /// A message leaves the host. On a slow host, time has passed since the handler ran.
    fn on_sent(&mut self, step: &Step<'_, N>, to: NodeId, message: &N::Message) -> InvariantResult;
}

/// The current step of a host.
pub(crate) struct Step<'a, N: Node> {
    pub(crate) host: NodeId,
    pub(crate) node: &'a N,
    pub(crate) world: &'a View<'a, N>,
    /// The sender of the handled message. `None` for a timer, a request or a broken connection.
    pub(crate) sender: Option<NodeId>,
    expectations: &'a mut Vec<Expectation<N::Message>>,
}

/// A class of messages.
pub(crate) struct MessageClass<M> {
    /// The name in violations, with its article.
    pub(crate) name: &'static str,
    pub(crate) contains: fn(&M) -> bool,
}

/// Declares constants of [`MessageClass`], each from a name and a pattern.
macro_rules! message_classes {
    ($message:ty { $($constant:ident = $name:literal: $pattern:pat,)* }) => {$(
        const $constant: $crate::invariants::MessageClass<$message> =
            $crate::invariants::MessageClass {
                name: $name,
                contains: |message| matches!(message, $pattern),
            };
    )*};
}
pub(crate) use message_classes;

struct Expectation<M> {
    class: MessageClass<M>,
    /// `None` stands for any receiver.
    to: Option<NodeId>,
    /// If false, the step must not send such a message, or has already sent it.
    is_due: bool,
}

impl<N: Node> Step<'_, N> {
    /// The host's monotonic clock.
    pub(crate) fn now(&self) -> Duration {
        self.world.monotonic_clock(self.host)
    }

    /// This step must send one message of the class if `is_due`, and none otherwise.
    pub(crate) fn expect(&mut self, class: MessageClass<N::Message>, is_due: bool) {
        self.expectations.push(Expectation { class, to: None, is_due });
    }

    /// Like [`Step::expect`], for the messages to one host.
    pub(crate) fn expect_to(&mut self, to: NodeId, class: MessageClass<N::Message>, is_due: bool) {
        self.expectations.push(Expectation { class, to: Some(to), is_due });
    }

    /// Calls [`Step::fail`] unless `holds`.
    pub(crate) fn ensure(&self, holds: bool, problem: impl FnOnce() -> String) -> InvariantResult {
        if holds { Ok(()) } else { self.fail(problem()) }
    }

    /// Reports a violation. The message is the host's name, followed by `problem`.
    #[cold]
    pub(crate) fn fail(&self, problem: impl Display) -> InvariantResult {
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
    fn close_previous(&mut self) -> InvariantResult {
        while let Some(Expectation { class, to, is_due }) = self.expectations.pop() {
            self.ensure(!is_due, || {
                let receiver = to.map(|host| format!(" to {host}")).unwrap_or_default();
                format!("did not send {}{receiver} in its previous step", class.name)
            })?;
        }
        Ok(())
    }
}

struct MonitoredHost<N: Node, M> {
    monitor: M,
    sender: Option<NodeId>,
    is_receiving: bool,
    expectations: Vec<Expectation<N::Message>>,
}

/// An invariant that gives each host a copy of `initial` at each boot.
pub(crate) fn monitor_hosts<N: Node<Service = Broadcast>, M: HostMonitor<N>>(
    name: &'static str,
    about: &'static str,
    initial: M,
) -> Box<dyn Invariant<N>> {
    let mut hosts: HostMap<MonitoredHost<N, M>> = HostMap::default();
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
        Observation::Received { to: host, .. }
        | Observation::Handled { host, .. }
        | Observation::Delivered { host, .. }
        | Observation::Sent { from: host, .. } => {
            hosts.get_mut(host).map_or(Ok(()), |monitored| monitored.observe(host, seen, world))
        }
        _ => Ok(()),
    })
}

impl<N: Node<Service = Broadcast>, M: HostMonitor<N>> MonitoredHost<N, M> {
    fn observe(
        &mut self,
        host: NodeId,
        seen: &Observation<'_, N>,
        world: &View<'_, N>,
    ) -> InvariantResult {
        let Some(node) = world.node(host) else { return Ok(()) };
        let expectations = &mut self.expectations;
        let mut step = Step { host, node, world, sender: self.sender, expectations };
        match *seen {
            Observation::Received { from, message, .. } => {
                step.close_previous()?;
                step.sender = Some(from);
                self.is_receiving = true;
                self.monitor.on_received(&mut step, from, message);
            }
            Observation::Handled { .. } => {
                if !std::mem::take(&mut self.is_receiving) {
                    step.close_previous()?;
                    step.sender = None;
                }
                self.monitor.on_handled(&mut step)?;
            }
            Observation::Delivered { item, .. } => self.monitor.on_delivered(&mut step, *item)?,
            Observation::Sent { to, message, .. } => {
                step.ensure(to != host, || "sent a message to itself".to_owned())?;
                step.count_sent(to, message)?;
                self.monitor.on_sent(&step, to, message)?;
            }
            _ => {}
        }
        self.sender = step.sender;
        Ok(())
    }
}

/// The last checksum of a host that matched its values. Most comparisons repeat it.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct VerifiedChecksum {
    checksum: u64,
    value_count: usize,
}

impl VerifiedChecksum {
    /// A checksum depends only on the present values, and not on how the host came to have them.
    pub(crate) fn verify<'a, N: Node>(
        &mut self,
        step: &Step<'_, N>,
        checksum: u64,
        values: impl ExactSizeIterator<Item = &'a u64>,
    ) -> InvariantResult {
        let claimed = VerifiedChecksum { checksum, value_count: values.len() };
        if std::mem::replace(self, claimed) == claimed {
            return Ok(());
        }
        let actual = values.fold(0, |sum, value| sum ^ codec::digest_of(value));
        step.ensure(checksum == actual, || "sent a checksum that does not match its values".into())
    }
}
