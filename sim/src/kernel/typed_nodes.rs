//! The generic adapter that implements the kernel's [`Nodes`] interface for any protocol.

use std::any::Any;
use std::fmt;
use std::rc::Rc;

use serde::Serialize;

use crate::check::dispatch::InvariantDispatcher;
use crate::check::invariant::{Observation, Watch};
use crate::check::observer::ObserverEvent;
use crate::check::view::NodeTable;
use crate::kernel::blocking::DiskNotice;
use crate::kernel::core::Core;
use crate::kernel::erased_nodes::{Event, Nodes};
use crate::kernel::messages::ClientMessage;
use crate::kernel::milestone_tracker::MilestoneTracker;
use crate::kernel::trace::{TraceEvent, format_truncated};
use crate::network::{ConnectionId, PacketPorts};
use crate::node::connections::ConnectionEvent;
use crate::node::context::Context;
use crate::node::effects::{Effects, MessageInfo, RawEffect};
use crate::node::payloads::Payloads;
use crate::node::{Answer, Message, Node, Op, Ret, Service};
use crate::util::codec;
use crate::util::id::{NodeId, OpId};
use crate::util::value::Value;

pub(crate) struct TypedNodes<N: Node> {
    pub(crate) hosts: Vec<TypedHost<N>>,
    effects: Effects<N>,
    pub(crate) invariants: InvariantDispatcher<N>,
    pub(crate) milestones: MilestoneTracker<N>,
    /// See [`crate::control::Simulation::record_receivers`].
    pub(crate) status_of: Option<fn(&N) -> &'static str>,
}

/// The part of a host that has the protocol's types.
pub(crate) struct TypedHost<N: Node> {
    /// `None` while the host is down.
    node: Option<N>,
    /// Whether the node has crashed itself, in a step that is not over yet. Its handler may have
    /// gone on with data that it could not read, so no property must see it.
    has_crashed: bool,
    timers: Vec<TimerTag<N::Timer>>,
    pub(crate) params: Rc<N::Params>,
}

/// The tag of a timer. The kernel refers to the timer by this entry's index.
#[derive(Clone)]
struct TimerTag<T> {
    tag: T,
    digest: u64,
    armed: bool,
    /// Whether [`Context::add_timer`] has armed it.
    is_added: bool,
}

impl<T: Eq> TimerTag<T> {
    /// Whether setting or cancelling `tag` affects this timer.
    fn is_named_by(&self, tag: &T) -> bool {
        self.armed && !self.is_added && self.tag == *tag
    }
}

impl<N: Node> NodeTable<N> for Vec<TypedHost<N>> {
    fn node(&self, host: NodeId) -> Option<&N> {
        self.get(host.index()).filter(|host| !host.has_crashed)?.node.as_ref()
    }
}

impl<N: Node> TypedNodes<N> {
    pub(crate) fn new(params: Vec<Rc<N::Params>>, milestones: MilestoneTracker<N>) -> Self {
        let host =
            |params| TypedHost { node: None, has_crashed: false, timers: Vec::new(), params };
        TypedNodes {
            hosts: params.into_iter().map(host).collect(),
            effects: Effects::default(),
            invariants: InvariantDispatcher::new(Vec::new()),
            milestones,
            status_of: None,
        }
    }

    /// Runs a handler of `host`, checks invariants and milestones, and passes the effects to the
    /// kernel.
    #[inline]
    fn step(
        &mut self,
        host: NodeId,
        core: &mut Core,
        handle: impl FnOnce(&mut N, &mut Context<'_, N>),
    ) {
        self.run_handler(host, core, handle);
        self.step_over(host, core);
    }

    #[inline(always)]
    fn run_handler(
        &mut self,
        host: NodeId,
        core: &mut Core,
        handle: impl FnOnce(&mut N, &mut Context<'_, N>),
    ) {
        let node = self.hosts[host.index()].node.as_mut().expect("a host that is up");
        context(host, core, &mut self.effects).run(|ctx| handle(node, ctx));
    }

    #[inline(always)]
    fn show_handled(&mut self, host: NodeId, core: &mut Core) {
        let node = self.hosts.node(host);
        if let Some(node) =
            node.filter(|node| self.invariants.update_fingerprint(host, node.state_fingerprint()))
        {
            let seen = Observation::Handled { host, node };
            show(&mut self.invariants, &seen, &self.hosts, core);
        }
    }

    #[inline(never)]
    fn step_over(&mut self, host: NodeId, core: &mut Core) {
        self.step_over_inline(host, core);
    }

    /// Most steps handle a message. Without a call here, a plain message takes 8 % less time.
    #[inline(always)]
    fn step_over_inline(&mut self, host: NodeId, core: &mut Core) {
        if self.effects.has_crashed {
            self.hide_crashed_node(host);
        }
        // A step that blocks is shown when its last sync has completed.
        if self.invariants.watched(Watch::HANDLED)
            && !self.effects.list.iter().any(RawEffect::is_block)
        {
            self.show_handled(host, core);
        }
        self.milestones.evaluate(host, &self.hosts, core);
        match &mut self.effects.list[..] {
            [] => return,
            // Most steps send one message.
            [RawEffect::Send { message, .. }] => measure(&self.effects.payloads, message),
            _ => self.finish_effects(host, core),
        }
        std::mem::swap(&mut self.effects.list, &mut core.effects);
    }

    #[cold]
    fn hide_crashed_node(&mut self, host: NodeId) {
        self.effects.has_crashed = false;
        self.hosts[host.index()].has_crashed = true;
    }

    /// Converts the protocol-typed values of effects to the kernel's type-erased form.
    #[inline(never)]
    fn finish_effects(&mut self, host: NodeId, core: &mut Core) {
        let Effects { list, payloads, timers: tags, answers, .. } = &mut self.effects;
        let timers = &mut self.hosts[host.index()].timers;
        for effect in list {
            match effect {
                RawEffect::Send { message, .. } | RawEffect::Broadcast { message } => {
                    measure(payloads, message);
                }
                RawEffect::Network(call) => {
                    if let Some(message) = call.message_mut() {
                        measure(payloads, message);
                    }
                }
                RawEffect::SetTimer { timer, digest, is_added, .. } => {
                    (*timer, *digest) = arm(timers, &tags[*timer as usize], *is_added);
                }
                RawEffect::Work { timer, digest, .. } => {
                    (*timer, *digest) = arm(timers, &tags[*timer as usize], false);
                }
                RawEffect::CancelTimer { timer } => {
                    let tag = &tags[*timer as usize];
                    match timers.iter().position(|known| known.is_named_by(tag)) {
                        Some(index) => {
                            timers[index].armed = false;
                            *timer = index as u32;
                        }
                        None => *effect = RawEffect::Nothing,
                    }
                }
                RawEffect::Reply { answer: slot } => {
                    let (id, answer) = answers.remove(0);
                    let (digest, size) = codec::measure(&answer);
                    let answer = answer.map(Value::new);
                    *slot = core.keep_reply(ClientMessage::reply(id, answer, digest, size));
                }
                RawEffect::Accepted { .. }
                | RawEffect::Deliver { .. }
                | RawEffect::WorkReported
                | RawEffect::Inner(_)
                | RawEffect::Sync(_)
                | RawEffect::Block { .. }
                | RawEffect::Notify(_)
                | RawEffect::Log(_)
                | RawEffect::Digest(_)
                | RawEffect::Reached(_)
                | RawEffect::Note(_)
                | RawEffect::Hosted(_)
                | RawEffect::Crash
                | RawEffect::ReadyToStop
                | RawEffect::DiskAt(_)
                | RawEffect::Bookmark(_)
                | RawEffect::Cut { .. }
                | RawEffect::Nothing => {}
            }
        }
        tags.clear();
    }

    /// Records the status in which `host` is about to handle a message.
    #[inline(always)]
    fn record_receipt(&mut self, host: NodeId, payload: u32, core: &mut Core) {
        if let Some(status_of) = self.status_of
            && let Some(node) = &self.hosts[host.index()].node
        {
            let kind = self.effects.payloads.get(payload).kind();
            core.receipts.record(kind, core.shared.roles[host.index()], status_of(node));
        }
    }

    /// Evaluates the milestones outside of an ordinary step.
    #[cold]
    fn evaluate_milestones(&mut self, host: NodeId, core: &mut Core) {
        self.milestones.evaluate(host, &self.hosts, core);
    }

    #[inline(never)]
    fn show(&mut self, seen: &Observation<'_, N>, core: &mut Core) {
        show(&mut self.invariants, seen, &self.hosts, core);
    }
}

#[inline(always)]
fn context<'a, N: Node>(
    host: NodeId,
    core: &'a mut Core,
    effects: &'a mut Effects<N>,
) -> Context<'a, N> {
    Context {
        me: host,
        time: core.now,
        shared: &core.shared,
        machine: &mut core.hosts[host.index()].machine,
        effects,
        directory: "",
        nest: 0,
    }
}

/// Passes an observation to the invariants that watch its kind.
#[inline(always)]
fn show<N: Node>(
    invariants: &mut InvariantDispatcher<N>,
    seen: &Observation<'_, N>,
    nodes: &Vec<TypedHost<N>>,
    core: &mut Core,
) {
    invariants.show(seen, &core.view(nodes));
    if invariants.has_violations() {
        core.violated(invariants.take_violations());
    }
}

/// Displays a message with [`Message::describe`].
struct Described<'a, M>(&'a M);

impl<M: Message> fmt::Display for Described<'_, M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.describe(f)
    }
}

/// Fills in the kind, digest and size of a message.
#[inline]
fn measure<M: Message>(payloads: &Payloads<M>, info: &mut MessageInfo) {
    let message = payloads.get(info.payload);
    info.kind = message.kind() as u16;
    (info.digest, info.size) = message.measure();
}

/// Arms a timer. Returns the timer's index and the digest of its tag. A timer that is already armed
/// keeps its index. A new timer takes the first free index.
fn arm<T>(timers: &mut Vec<TimerTag<T>>, tag: &T, is_added: bool) -> (u32, u64)
where
    T: Clone + Eq + Serialize,
{
    let same = timers.iter().position(|known| !is_added && known.is_named_by(tag));
    let index =
        same.or_else(|| timers.iter().position(|known| !known.armed)).unwrap_or(timers.len());
    let new =
        || TimerTag { tag: tag.clone(), digest: codec::digest_of(tag), armed: true, is_added };
    match timers.get_mut(index) {
        Some(known) if !is_added && !known.is_added && known.tag == *tag => known.armed = true,
        Some(known) => *known = new(),
        None => timers.push(new()),
    }
    (index as u32, timers[index].digest)
}

impl<N: Node> Nodes for TypedNodes<N> {
    fn boot(&mut self, host: NodeId, core: &mut Core) {
        let params = self.hosts[host.index()].params.clone();
        let node = context(host, core, &mut self.effects).run(|ctx| N::boot(ctx, &params));
        self.hosts[host.index()].node = Some(node);
        self.hosts[host.index()].has_crashed = std::mem::take(&mut self.effects.has_crashed);
        core.booted(host);
        self.invariants.forget_fingerprint(host);
        if let Some(node) = self.hosts.node(host) {
            show(&mut self.invariants, &Observation::Booted { host, node }, &self.hosts, core);
        }
        self.evaluate_milestones(host, core);
    }

    fn booted(&mut self, host: NodeId, core: &mut Core) {
        self.step_over(host, core);
    }

    fn message(&mut self, host: NodeId, from: NodeId, payload: u32, core: &mut Core) {
        self.record_receipt(host, payload, core);
        self.run_handler(host, core, |node, ctx| {
            let message = ctx.effects.payloads.take(payload);
            node.on_message(ctx, from, message);
        });
        self.step_over_inline(host, core);
    }

    fn timer(&mut self, host: NodeId, timer: u32, core: &mut Core) {
        let timer = &mut self.hosts[host.index()].timers[timer as usize];
        timer.armed = false;
        let tag = timer.tag.clone();
        self.step(host, core, |node, ctx| node.on_timer(ctx, tag));
    }

    fn woken_by_peer(&mut self, host: NodeId, core: &mut Core) {
        if let Some(tag) = N::RUNTIME.and_then(|spec| spec.wake_timer) {
            self.step(host, core, |node, ctx| node.on_timer(ctx, tag));
        }
    }

    fn request(&mut self, host: NodeId, id: OpId, operation: &Value, core: &mut Core) {
        let operation = operation.get::<Op<N>>().clone();
        self.step(host, core, |node, ctx| node.on_request(ctx, id, operation));
    }

    fn disk_notice(&mut self, host: NodeId, notice: DiskNotice, core: &mut Core) {
        self.step(host, core, |node, ctx| match notice {
            DiskNotice::Failed(error) => node.on_disk_error(ctx, error),
            DiskNotice::Synced { token, result } => node.on_synced(ctx, token, result),
        });
    }

    fn disconnect(&mut self, host: NodeId, peer: NodeId, core: &mut Core) {
        self.step(host, core, |node, ctx| node.on_disconnect(ctx, peer));
    }

    fn connection(
        &mut self,
        host: NodeId,
        id: ConnectionId,
        event: ConnectionEvent<u32>,
        core: &mut Core,
    ) {
        let event = event.map(|payload| {
            self.record_receipt(host, payload, core);
            self.effects.payloads.take(payload)
        });
        self.step(host, core, |node, ctx| node.on_connection(ctx, id, event));
    }

    fn take_effects(&mut self) -> Vec<RawEffect> {
        std::mem::take(&mut self.effects.list)
    }

    fn arm_stop_timer(&mut self, host: NodeId) -> Option<(u32, u64)> {
        Some(arm(&mut self.hosts[host.index()].timers, &N::STOP_TIMER?, false))
    }

    fn arm_wake_timer(&mut self, host: NodeId) -> Option<(u32, u64)> {
        Some(arm(&mut self.hosts[host.index()].timers, &N::RUNTIME?.wake_timer?, false))
    }

    fn status_name(&self, host: NodeId) -> &'static str {
        self.status_of.zip(self.hosts.node(host)).map_or("", |(status_of, node)| status_of(node))
    }

    fn node(&self, host: NodeId) -> Option<&dyn Any> {
        Some(self.hosts.node(host)?)
    }

    fn remove(&mut self, host: NodeId) {
        let host = &mut self.hosts[host.index()];
        host.node = None;
        host.timers.clear();
    }

    fn share(&mut self, payload: u32, more: u32) -> u32 {
        self.effects.payloads.share(payload, more)
    }

    fn discard(&mut self, payload: u32) {
        self.effects.payloads.discard(payload);
    }

    fn encode(&self, payload: u32) -> Vec<u8> {
        codec::encode(self.effects.payloads.get(payload))
    }

    fn decode(&mut self, bytes: &[u8]) -> Option<MessageInfo> {
        let message = codec::decode::<N::Message>(bytes).ok()?;
        // A corrupted message may claim a kind that the protocol does not have.
        if message.kind() >= N::Message::kinds().len() {
            return None;
        }
        let mut info = self.effects.keep(message);
        measure(&self.effects.payloads, &mut info);
        Some(info)
    }

    fn ports(&self, payload: u32) -> PacketPorts {
        let format = N::RUNTIME.and_then(|spec| spec.packets);
        let datagram = format.map(|format| (format.payload_of)(self.effects.payloads.get(payload)));
        datagram.map_or(PacketPorts::None, |datagram| PacketPorts::Datagram {
            source: datagram.source.port(),
            destination: datagram.destination.port(),
        })
    }

    fn refusal(&mut self, payload: u32) -> Option<MessageInfo> {
        let format = N::RUNTIME?.packets?;
        let refusal = (format.payload_of)(self.effects.payloads.get(payload)).refusal()?;
        let mut info = self.effects.keep((format.wrap)(refusal));
        measure(&self.effects.payloads, &mut info);
        Some(info)
    }

    fn text(&self, payload: u32) -> String {
        format_truncated(format_args!("{}", Described(self.effects.payloads.get(payload))))
    }

    fn accepts(&self, payload: u32) -> Option<bool> {
        self.effects.payloads.get(payload).accepts()
    }

    fn timer_text(&self, host: NodeId, timer: u32) -> String {
        N::describe_timer(self.hosts[host.index()].timers[timer as usize].tag.clone())
    }

    fn op_text(&self, op: &Value) -> String {
        format_truncated(format_args!("{}", N::Service::describe_op(op.get())))
    }

    fn ret_text(&self, ret: &Value) -> String {
        format_truncated(format_args!("{}", N::Service::describe_ret(ret.get())))
    }

    fn observe_sent(&mut self, from: NodeId, to: NodeId, payload: u32, core: &mut Core) {
        let seen = Observation::Sent { from, to, message: self.effects.payloads.get(payload) };
        show(&mut self.invariants, &seen, &self.hosts, core);
    }

    fn observe_received(&mut self, from: NodeId, to: NodeId, payload: u32, core: &mut Core) {
        let seen = Observation::Received { from, to, message: self.effects.payloads.get(payload) };
        show(&mut self.invariants, &seen, &self.hosts, core);
    }

    fn deliver(&mut self, host: NodeId, item: u32, core: &mut Core) {
        let item = &self.effects.items.remove(item);
        if core.shared.tracing {
            let text = format_truncated(format_args!("{}", N::Service::describe_item(item)));
            core.trace(Some(host), TraceEvent::Delivered, &text);
        }
        show(&mut self.invariants, &Observation::Delivered { host, item }, &self.hosts, core);
        core.show(&ObserverEvent::Delivered { host, item });
    }

    fn discard_item(&mut self, item: u32) {
        self.effects.items.remove(item);
    }

    fn observe(&mut self, event: Event<'_>, core: &mut Core) {
        match event {
            Event::Replied { host, op, answer } => {
                let answer: &Answer<Ret<N>> =
                    &answer.clone().map(|ret| ret.get::<Ret<N>>().clone());
                self.show(&Observation::Replied { host, op, answer }, core);
            }
            Event::Inner { host, inner } => self.show(&Observation::Inner { host, inner }, core),
            Event::Unblocked { host } => self.show_handled(host, core),
            Event::Durable { host } => self.show(&Observation::Durable { host }, core),
            Event::Crashed { host } => {
                self.invariants.forget_fingerprint(host);
                self.show(&Observation::Crashed { host }, core);
                self.evaluate_milestones(host, core);
            }
        }
    }

    fn heal(&mut self, has_restarts: bool, core: &mut Core) {
        let complete: Vec<bool> =
            core.milestones.host_times.iter().map(|times| times.is_complete()).collect();
        self.milestones.restart(&complete);
        for host in core.shared.members.clone() {
            self.evaluate_milestones(host, core);
        }
        if has_restarts {
            self.milestones.await_restarts();
        }
    }

    fn await_convergence(&mut self, booting: std::collections::BTreeSet<NodeId>, core: &mut Core) {
        self.milestones.await_convergence(booting, &self.hosts, core);
    }

    fn digest(&self, host: NodeId) -> u64 {
        self.hosts.node(host).map_or(0, codec::digest_of)
    }

    fn copy_from(&mut self, other: &dyn Nodes) -> bool {
        let other: &Self = other.as_any().downcast_ref().expect("a run of the same protocol");
        for (host, original) in self.hosts.iter_mut().zip(&other.hosts) {
            let Some(node) = &original.node else { continue };
            let Some(copy) = node.try_clone() else { return false };
            (host.node, host.timers) = (Some(copy), original.timers.clone());
        }
        self.effects.payloads = other.effects.payloads.clone();
        true
    }

    fn encoded_bytes(&self) -> u64 {
        let nodes = self.hosts.iter().filter_map(|host| host.node.as_ref()).map(codec::size_of);
        nodes.sum::<u64>() + self.effects.payloads.iter().map(codec::size_of).sum::<u64>()
    }

    fn as_any(&self) -> &dyn Any {
        self
    }

    fn as_any_mut(&mut self) -> &mut dyn Any {
        self
    }
}
