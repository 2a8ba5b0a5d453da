//! Runs several [`HostMonitor`]s behind one observer, which looks up the host once per observation.

use std::any::Any;
use std::rc::Rc;

use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, Item, Node, NodeId, Observation, View, Watch,
};

use super::monitor::{Expectation, HostMonitor, Step, blame};

/// A monitor with the texts of its invariant.
#[derive(Clone, Debug)]
pub struct NamedMonitor<M> {
    /// See [`Invariant::name`].
    pub name: &'static str,
    /// See [`Invariant::about`].
    pub about: &'static str,
    /// Each host gets a copy at each boot.
    pub initial: M,
}

/// Up to 32 monitors of one protocol.
///
/// Each is an invariant of its own: it fails under its name, and a scenario can turn it off. The
/// group only makes them cheaper than one [`monitor_hosts`](super::monitor::monitor_hosts) each.
#[derive(Debug, Default)]
pub struct MonitorGroup<L = ()> {
    texts: Vec<NamedMonitor<()>>,
    initial: L,
}

impl MonitorGroup {
    /// An empty group.
    pub fn new() -> Self {
        Self::default()
    }
}

impl<L> MonitorGroup<L> {
    /// Adds a monitor.
    pub fn with<M>(mut self, monitor: NamedMonitor<M>) -> MonitorGroup<(L, M)> {
        assert!(self.texts.len() < u32::BITS as usize, "a group has at most 32 monitors");
        let NamedMonitor { name, about, initial } = monitor;
        self.texts.push(NamedMonitor { name, about, initial: () });
        MonitorGroup { texts: self.texts, initial: (self.initial, initial) }
    }

    /// One invariant for each monitor. Adjacent ones share their work, so keep them together.
    pub fn into_invariants<N: Node>(self) -> Vec<Box<dyn Invariant<N>>>
    where
        L: MonitorList<N>,
    {
        let group = Rc::new(self);
        let member = |index| -> Box<dyn Invariant<N>> {
            Box::new(GroupMember::<N, L> {
                group: group.clone(),
                index,
                has_joined: false,
                verdicts: MonitorVerdicts { checked: 1 << index, errors: Vec::new() },
                hosts: Vec::new(),
            })
        };
        (0..L::LEN).map(member).collect()
    }
}

/// The monitors of one host as nested pairs, so that the compiler can inline all of them.
pub trait MonitorList<N: Node>: Clone + 'static {
    /// The number of monitors.
    const LEN: u8;

    /// Shows the event to each monitor that is still checked.
    fn show(
        &mut self,
        event: &StepEvent<'_, N>,
        step: &mut Step<'_, N>,
        verdicts: &mut MonitorVerdicts,
    );
}

/// The arguments of a method of [`HostMonitor`].
pub enum StepEvent<'a, N: Node> {
    Received { from: NodeId, message: &'a N::Message },
    Handled,
    Delivered { item: &'a Item<N> },
    Sent { to: NodeId, message: &'a N::Message },
}

impl<N: Node> MonitorList<N> for () {
    const LEN: u8 = 0;

    #[inline(always)]
    fn show(&mut self, _: &StepEvent<'_, N>, _: &mut Step<'_, N>, _: &mut MonitorVerdicts) {}
}

impl<N: Node, L: MonitorList<N>, M: HostMonitor<N>> MonitorList<N> for (L, M) {
    const LEN: u8 = L::LEN + 1;

    #[inline(always)]
    fn show(
        &mut self,
        event: &StepEvent<'_, N>,
        step: &mut Step<'_, N>,
        verdicts: &mut MonitorVerdicts,
    ) {
        let (earlier, monitor) = self;
        earlier.show(event, step, verdicts);
        let index = L::LEN;
        if !verdicts.is_checked(index) {
            return;
        }
        step.monitor = index;
        let result = match *event {
            StepEvent::Received { from, message } => {
                return monitor.on_received(step, from, message);
            }
            StepEvent::Handled => monitor.on_handled(step),
            StepEvent::Delivered { item } => monitor.on_delivered(step, item),
            StepEvent::Sent { to, message } => monitor.on_sent(step, to, message),
        };
        if let Err(error) = result {
            verdicts.record(index, error);
        }
    }
}

/// The monitors that still run, and their violations in the current observation.
pub struct MonitorVerdicts {
    /// One bit for each monitor. A violation clears it.
    checked: u32,
    errors: Vec<(u8, Box<InvariantError>)>,
}

impl MonitorVerdicts {
    #[inline(always)]
    fn is_checked(&self, monitor: u8) -> bool {
        self.checked & (1 << monitor) != 0
    }

    #[cold]
    fn record(&mut self, monitor: u8, error: Box<InvariantError>) {
        if self.is_checked(monitor) {
            self.checked &= !(1 << monitor);
            self.errors.push((monitor, error));
        }
    }

    /// A host begins a step only after all messages of its previous step have left.
    #[inline(always)]
    fn close_previous<N: Node>(&mut self, step: &mut Step<'_, N>) {
        for expectation in step.expectations.iter().rev() {
            if expectation.is_due {
                self.record(expectation.monitor, expectation.blame_missed(step.host));
            }
        }
        step.expectations.clear();
    }

    /// Counts a message against the first matching expectation of each monitor.
    #[inline(always)]
    fn count_sent<N: Node>(&mut self, step: &mut Step<'_, N>, to: NodeId, message: &N::Message) {
        // One bit for each monitor that has found its expectation.
        let mut matched = 0_u32;
        for expectation in step.expectations.iter_mut() {
            let bit = 1 << expectation.monitor;
            if matched & bit == 0 && expectation.matches(to, message) {
                matched |= bit;
                if !std::mem::take(&mut expectation.is_due) {
                    self.record(expectation.monitor, expectation.blame_unexpected(step.host, to));
                }
            }
        }
    }
}

struct MonitoredHost<N: Node, L> {
    monitors: L,
    sender: Option<NodeId>,
    is_receiving: bool,
    expectations: Vec<Expectation<N::Message>>,
}

impl<N: Node, L: MonitorList<N>> MonitoredHost<N, L> {
    #[inline(always)]
    fn show(
        &mut self,
        event: &StepEvent<'_, N>,
        host: NodeId,
        node: &N,
        world: &View<'_, N>,
        verdicts: &mut MonitorVerdicts,
    ) {
        let begins_step = self.track_sender(event);
        let expectations = &mut self.expectations;
        let mut step = Step { host, node, world, sender: self.sender, expectations, monitor: 0 };
        if begins_step {
            verdicts.close_previous(&mut step);
        }
        if let StepEvent::Sent { to, message } = *event {
            if to == host {
                for monitor in 0..L::LEN {
                    verdicts.record(monitor, blame(host, &"sent a message to itself"));
                }
            }
            verdicts.count_sent(&mut step, to, message);
        }
        self.monitors.show(event, &mut step, verdicts);
    }

    /// Returns whether the event is the first one of its step.
    #[inline(always)]
    fn track_sender(&mut self, event: &StepEvent<'_, N>) -> bool {
        match *event {
            StepEvent::Received { from, .. } => {
                self.sender = Some(from);
                self.is_receiving = true;
                true
            }
            StepEvent::Handled => {
                let has_received = std::mem::take(&mut self.is_receiving);
                if !has_received {
                    self.sender = None;
                }
                !has_received
            }
            StepEvent::Delivered { .. } | StepEvent::Sent { .. } => false,
        }
    }
}

/// The invariant of one monitor. It also runs the monitors of the members that have joined it.
struct GroupMember<N: Node, L> {
    group: Rc<MonitorGroup<L>>,
    index: u8,
    has_joined: bool,
    verdicts: MonitorVerdicts,
    /// Indexed by host. Hosts boot in random order, so a sorted map would fill in quadratic time.
    hosts: Vec<Option<MonitoredHost<N, L>>>,
}

impl<N: Node, L: MonitorList<N>> GroupMember<N, L> {
    #[cold]
    fn boot(&mut self, host: NodeId) {
        if self.hosts.len() <= host.index() {
            self.hosts.resize_with(host.index() + 1, || None);
        }
        self.hosts[host.index()] = Some(MonitoredHost {
            monitors: self.group.initial.clone(),
            sender: None,
            is_receiving: false,
            expectations: Vec::new(),
        });
    }

    #[inline(always)]
    fn show(
        &mut self,
        event: StepEvent<'_, N>,
        host: NodeId,
        node: Option<&N>,
        world: &View<'_, N>,
    ) {
        if let (Some(Some(monitored)), Some(node)) = (self.hosts.get_mut(host.index()), node) {
            monitored.show(&event, host, node, world, &mut self.verdicts);
        }
    }

    #[cold]
    fn take_errors(&mut self) -> Box<InvariantError> {
        let mut errors = std::mem::take(&mut self.verdicts.errors);
        if !self.has_joined {
            return errors.remove(0).1;
        }
        errors.sort_by_key(|(monitor, _)| *monitor);
        let texts = &self.group.texts;
        let named =
            errors.into_iter().map(|(index, error)| (texts[usize::from(index)].name, *error));
        Box::new(InvariantError::of_joined(named.collect()))
    }
}

impl<N: Node, L: MonitorList<N>> Invariant<N> for GroupMember<N, L> {
    fn name(&self) -> &'static str {
        self.group.texts[usize::from(self.index)].name
    }

    fn about(&self) -> &'static str {
        self.group.texts[usize::from(self.index)].about
    }

    fn watches(&self) -> Watch {
        Watch::BOOTED | Watch::RECEIVED | Watch::HANDLED | Watch::DELIVERED | Watch::SENT
    }

    fn observe(&mut self, seen: &Observation<'_, N>, world: &View<'_, N>) -> InvariantResult {
        match *seen {
            Observation::Booted { host, .. } => self.boot(host),
            Observation::Received { from, to, message } => {
                self.show(StepEvent::Received { from, message }, to, world.node(to), world);
            }
            Observation::Handled { host, node } => {
                self.show(StepEvent::Handled, host, Some(node), world);
            }
            Observation::Delivered { host, item } => {
                self.show(StepEvent::Delivered { item }, host, world.node(host), world);
            }
            Observation::Sent { from, to, message } => {
                self.show(StepEvent::Sent { to, message }, from, world.node(from), world);
            }
            _ => {}
        }
        if self.verdicts.errors.is_empty() { Ok(()) } else { Err(self.take_errors()) }
    }

    fn join(&mut self, next: &mut dyn Invariant<N>) -> bool {
        let Some(next) = next.as_joinable().and_then(|next| next.downcast_mut::<Self>()) else {
            return false;
        };
        let is_same_group = Rc::ptr_eq(&self.group, &next.group);
        if is_same_group {
            self.verdicts.checked |= next.verdicts.checked;
            self.has_joined = true;
        }
        is_same_group
    }

    fn as_joinable(&mut self) -> Option<&mut dyn Any> {
        Some(self)
    }
}
