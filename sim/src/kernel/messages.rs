//! Messages in flight, as they leave a host and as they reach one. The router carries them.
//!
//! Node and client messages take the same path, but their payloads are stored separately. A client
//! uses a new connection for each attempt, so client messages are never duplicated, corrupted or
//! misdirected.

use std::borrow::Cow;

use crate::check::invariant::Watch;
use crate::check::observer::ObserverEvent;
use crate::disk::SyncId;
use crate::kernel::Kernel;
use crate::kernel::connections::HeldOutput;
use crate::kernel::core::Core;
use crate::kernel::erased_nodes::{Event, Nodes};
use crate::kernel::events::{Slot, tag};
use crate::kernel::limits::LARGE_MESSAGE_BYTES;
use crate::kernel::router::fate_of;
use crate::kernel::trace::{MessageFate, TraceEvent};
use crate::network::{
    CLIENT_REPLY, CLIENT_REPLY_KIND, CLIENT_REQUEST, CLIENT_REQUEST_KIND, Delivery, Route,
};
use crate::node::Answer;
use crate::node::effects::MessageInfo;
use crate::util::id::{NodeId, OpId};
use crate::util::value::Value;

/// The metadata of a message in flight.
#[derive(Clone, Copy, Debug)]
pub(crate) struct InFlight {
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    /// The random word that determines every network decision about this message.
    pub(crate) word: u64,
    pub(crate) digest: u64,
    /// Bytes on the wire.
    pub(crate) size: u64,
    /// A slot in the nodes' payloads or in [`Core::client_messages`], depending on `kind`.
    pub(crate) payload: u32,
    /// An index into the protocol's kinds, or one of the two kinds of client messages.
    pub(crate) kind: u16,
    /// Whether the message has entered the network. Loopback and operator messages never do.
    pub(crate) on_network: bool,
}

impl InFlight {
    #[inline]
    pub(crate) fn is_of_client(&self) -> bool {
        self.kind >= CLIENT_REPLY_KIND
    }

    pub(super) fn link(&self) -> (NodeId, NodeId) {
        (self.from, self.to)
    }
}

/// The content of a client request or its reply.
#[derive(Debug)]
pub(crate) struct ClientMessage {
    pub(crate) id: OpId,
    pub(crate) body: Body,
    digest: u64,
    size: u64,
}

#[derive(Debug)]
pub(crate) enum Body {
    Request(Value),
    Reply(Answer<Value>),
}

impl ClientMessage {
    /// `digest` and `size` are measured before the answer's type is erased.
    pub(crate) fn reply(id: OpId, answer: Answer<Value>, digest: u64, size: u64) -> ClientMessage {
        ClientMessage { id, body: Body::Reply(answer), digest, size }
    }

    pub(super) fn accepts(&self) -> Option<bool> {
        match self.body {
            Body::Reply(Answer::Done(_) | Answer::DoneWithoutDedup(_)) => Some(true),
            Body::Reply(Answer::TryElsewhere { .. } | Answer::Rejected) => Some(false),
            Body::Reply(Answer::Unknown) | Body::Request(_) => None,
        }
    }

    pub(super) fn text(&self, nodes: &dyn Nodes) -> String {
        match &self.body {
            Body::Request(op) => format!("{} {}", self.id, nodes.op_text(op)),
            Body::Reply(answer) => {
                format!("{} {}", self.id, answer.clone().map(|ret| nodes.ret_text(&ret)))
            }
        }
    }
}

impl Core {
    pub(super) fn kind_name(&self, kind: u16) -> Cow<'static, str> {
        match kind {
            CLIENT_REQUEST_KIND => CLIENT_REQUEST.into(),
            CLIENT_REPLY_KIND => CLIENT_REPLY.into(),
            kind => self.kinds[usize::from(kind)].clone(),
        }
    }

    /// The id of a message in traces. The top bit marks client and operator messages. An operator
    /// request has no send entry in the trace. Without the bit, a reader would match it with an
    /// earlier protocol message from the same slot.
    pub(super) fn message_id(&self, slot: u32) -> u32 {
        slot | (u32::from(self.messages.get(slot).is_of_client()) << (u32::BITS - 1))
    }

    /// The operation of a client request or reply.
    pub(super) fn operation_of(&self, slot: u32) -> Option<OpId> {
        let message = self.messages.get(slot);
        message.is_of_client().then(|| self.client_messages.get(message.payload).id)
    }

    #[inline]
    pub(super) fn trace_queued(&mut self, host: NodeId, slot: u32) {
        if self.tracer.is_some() {
            self.trace(Some(host), TraceEvent::Queued { message_id: self.message_id(slot) }, &"");
        }
    }

    /// Stores a request from `id.client` to `to` and returns its message slot.
    pub(super) fn insert_request(&mut self, id: OpId, to: NodeId, op: Value, word: u64) -> u32 {
        let (digest, size) = op.measure();
        let body = Body::Request(op);
        let payload = self.client_messages.insert(ClientMessage { id, body, digest, size });
        self.insert_client_message((id.client, to), word, payload)
    }

    /// `payload` is a slot in `client_messages`.
    fn insert_client_message(
        &mut self,
        (from, to): (NodeId, NodeId),
        word: u64,
        payload: u32,
    ) -> u32 {
        let ClientMessage { digest, size, ref body, .. } = *self.client_messages.get(payload);
        let kind = match body {
            Body::Request(_) => CLIENT_REQUEST_KIND,
            Body::Reply(_) => CLIENT_REPLY_KIND,
        };
        let on_network = false;
        self.messages.insert(InFlight { from, to, word, digest, size, payload, kind, on_network })
    }
}

impl Kernel {
    /// Sends a message now, or after the sync `gate` completes. Either way, the message draws its
    /// random word now, so the draws follow program order.
    #[inline(always)]
    pub(super) fn send(
        &mut self,
        from: NodeId,
        to: NodeId,
        info: MessageInfo,
        gate: Option<SyncId>,
    ) {
        let mut word = 0;
        if to != from {
            word = self.core.hosts[from.index()].machine.streams.network.next();
        }
        let MessageInfo { payload, kind, size, digest } = info;
        let on_network = gate.is_none() && to != from;
        let message = InFlight { from, to, word, digest, size, payload, kind, on_network };
        let slot = self.core.messages.insert(message);
        match gate {
            None => self.leave_host(slot, &message),
            Some(sync) => self.hold_back(from, slot, sync),
        }
    }

    /// Keeps a message until `sync` has completed.
    fn hold_back(&mut self, from: NodeId, slot: u32, sync: SyncId) {
        self.core.hosts[from.index()].cold().outbox.push_back((sync, HeldOutput::Message(slot)));
        self.core.trace_queued(from, slot);
    }

    /// Sends the reply in the client message slot `payload`.
    #[inline(never)]
    pub(super) fn send_reply(&mut self, host: NodeId, payload: u32, gate: Option<SyncId>) {
        let id = self.core.client_messages.get(payload).id;
        let client = id.client;
        let is_known = client.is_client() && client.index() < self.core.shared.clients;
        assert!(
            is_known || client.is_operator(),
            "{host} replies to {id}, which no client has invoked"
        );
        let mut word = 0;
        if !client.is_operator() {
            word = self.core.hosts[host.index()].machine.streams.network.next();
        }
        let slot = self.core.insert_client_message((host, client), word, payload);
        match gate {
            None => self.client_message_leaves(slot),
            Some(sync) => self.hold_back(host, slot, sync),
        }
    }

    /// Counts a message that is about to be handled, and frees its slot.
    #[inline(always)]
    pub(super) fn record_delivery(&mut self, slot: u32, message: &InFlight) {
        let InFlight { from, to, digest, payload, .. } = *message;
        if self.core.tracer.is_some() {
            self.router().trace_handled(slot);
        }
        if self.core.observed.contains(Watch::RECEIVED) {
            self.nodes.observe_received(from, to, payload, &mut self.core);
        }
        self.core.messages.remove(slot);
        let link = u64::from(from.number()) << 32 | u64::from(to.number());
        self.core.event(link, digest);
        if from != to {
            self.core.counts.delivered += 1;
        }
    }

    /// Passes a client request to its host, which must be ready.
    #[inline(never)]
    pub(super) fn deliver_request(&mut self, slot: u32) {
        if self.core.tracer.is_some() {
            self.router().trace_handled(slot);
        }
        let InFlight { to, digest, payload, on_network, .. } = self.core.messages.remove(slot);
        let ClientMessage { id, body, .. } = self.core.client_messages.remove(payload);
        let Body::Request(op) = body else {
            unreachable!("hosts get requests only");
        };
        self.core.event(tag::REQUEST | u64::from(to.number()), digest);
        self.core.counts.delivered += u64::from(on_network);
        self.step(to, |nodes, core| nodes.request(to, id, &op, core));
    }

    /// Passes a reply to its client.
    pub(super) fn deliver_reply(&mut self, slot: u32) {
        if self.core.tracer.is_some() {
            self.router().trace_handled(slot);
        }
        self.clients_mut().on_reply(slot);
    }

    /// Sends a message to every peer.
    #[inline(never)]
    pub(super) fn send_copies(
        &mut self,
        from: NodeId,
        mut info: MessageInfo,
        gate: Option<SyncId>,
    ) {
        let members = &self.core.shared.members;
        let peers = members.len() - usize::from(members.binary_search(&from).is_ok());
        match peers {
            0 => return self.nodes.discard(info.payload),
            1 => {}
            _ => info.payload = self.nodes.share(info.payload, peers as u32 - 1),
        }
        for index in 0..self.core.shared.members.len() {
            let to = self.core.shared.members[index];
            if to != from {
                self.send(from, to, info, gate);
            }
        }
    }

    /// Sends a stored message from its host or client.
    pub(super) fn leave(&mut self, slot: u32) {
        let message = self.core.messages.get_mut(slot);
        if message.is_of_client() {
            return self.client_message_leaves(slot);
        }
        message.on_network = message.from != message.to;
        let message = *message;
        self.leave_host(slot, &message);
    }

    #[inline(always)]
    fn leave_host(&mut self, slot: u32, message: &InFlight) {
        let InFlight { from, to, digest, size, kind, payload, .. } = *message;
        let link = u64::from(from.number()) << 32 | u64::from(to.number());
        self.core.digest.fold2(link, digest);
        if from == to {
            self.observe_left(from, to, payload);
            self.core.push(self.core.now, Slot::Message(slot));
            return self.core.trace_queued(from, slot);
        }
        self.core.count_sent(kind, size);
        self.observe_left(from, to, payload);
        self.enter_network(slot, message);
    }

    /// Like [`Kernel::leave`], for a message that the caller routes itself.
    pub(super) fn record_departure(&mut self, slot: u32) {
        let message = self.core.messages.get_mut(slot);
        message.on_network = message.from != message.to;
        let InFlight { from, to, digest, size, kind, payload, .. } = *message;
        self.core.digest.fold2(u64::from(from.number()) << 32 | u64::from(to.number()), digest);
        if from == to {
            self.observe_left(from, to, payload);
            return self.core.trace_queued(from, slot);
        }
        self.core.count_sent(kind, size);
        self.observe_left(from, to, payload);
        if self.watches_sends {
            self.watch_sent(slot, Route::of(Delivery::SlowPath));
        }
    }

    #[inline]
    fn observe_left(&mut self, from: NodeId, to: NodeId, payload: u32) {
        if self.core.observed.contains(Watch::SENT) {
            self.nodes.observe_sent(from, to, payload, &mut self.core);
        }
    }

    #[inline(never)]
    fn client_message_leaves(&mut self, slot: u32) {
        let message = self.core.messages.get_mut(slot);
        message.on_network = !message.to.is_operator();
        let message = *message;
        let InFlight { from, to, digest, size, kind, payload, .. } = message;
        let id = self.core.client_messages.get(payload).id;
        let link = u64::from(from.number()) << 32 | u64::from(to.number());
        self.core.digest.fold2(link, digest ^ id.number);
        if kind == CLIENT_REPLY_KIND && self.core.observed.contains(Watch::REPLIED) {
            self.observe_replied(from, payload);
        }
        if to.is_operator() {
            if let Some(schedule) = &mut self.schedule {
                schedule.note_reply(self.core.client_messages.get(payload));
            }
            return self.operators_mut().on_reply(slot);
        }
        self.core.count_sent(kind, size);
        if size >= LARGE_MESSAGE_BYTES {
            self.core.next_check = self.core.next_check.min(self.core.events);
        }
        self.enter_network(slot, &message);
    }

    fn observe_replied(&mut self, host: NodeId, payload: u32) {
        let message = self.core.client_messages.get(payload);
        if let Body::Reply(answer) = &message.body {
            let (op, answer) = (message.id, &answer.clone());
            self.nodes.observe(Event::Replied { host, op, answer }, &mut self.core);
        }
    }

    #[inline(always)]
    fn enter_network(&mut self, slot: u32, message: &InFlight) {
        let InFlight { from, to, kind, word, .. } = *message;
        let now = self.core.now;
        if !self.watches_sends
            && let Some(at) = self.core.network.quiet_arrival(word, now)
        {
            return self.core.push(at, Slot::Message(slot));
        }
        if let Some(schedule) = &mut self.schedule {
            schedule.hold(slot, now);
            return self.router().trace_sent(slot, MessageFate::Arrives, None);
        }
        let route = self.core.network.route(from, to, kind, word, now);
        if self.watches_sends {
            self.watch_sent(slot, route);
        }
        match route.fate {
            Delivery::Arrives(at) if route.copy.is_none() && !route.is_tampered() => {
                self.core.push(at, Slot::Message(slot));
            }
            _ => self.router().take_route(slot, (from, to), route),
        }
    }

    /// Reports a sent message to pending crashes, observers and the tracer.
    #[cold]
    fn watch_sent(&mut self, slot: u32, route: Route) {
        let InFlight { from, to, kind, size, .. } = *self.core.messages.get(slot);
        self.crash_points.note_sent(&self.core, from, kind);
        if kind < CLIENT_REPLY_KIND {
            let size = size + self.core.network.overhead;
            self.core.show(&ObserverEvent::Sent { from, to, kind, size });
        }
        if route.fate != Delivery::SlowPath {
            self.router().trace_sent(slot, fate_of(route.fate), None);
        }
    }
}
