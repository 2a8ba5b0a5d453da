//! The boundary between the kernel and a protocol.
//!
//! The kernel calls the nodes through one object-safe trait, once per step. The call returns the
//! step's effects as plain data. The kernel is therefore compiled once for all protocols.

use std::any::Any;

use crate::kernel::blocking::DiskNotice;
use crate::kernel::core::Core;
use crate::network::{ConnectionId, PacketPorts};
use crate::node::Answer;
use crate::node::connections::ConnectionEvent;
use crate::node::effects::{InnerOutput, MessageInfo, RawEffect};
use crate::util::id::{NodeId, OpId};
use crate::util::value::Value;

/// All nodes of a run, with their message payloads, invariants and milestones.
///
/// Methods that run a handler also check invariants and milestones. They leave the step's effects
/// in [`Core::effects`].
pub(crate) trait Nodes {
    /// Boots the node of `host` and notifies the invariants. [`Nodes::booted`] ends the step.
    fn boot(&mut self, host: NodeId, core: &mut Core);
    fn booted(&mut self, host: NodeId, core: &mut Core);
    fn message(&mut self, host: NodeId, from: NodeId, payload: u32, core: &mut Core);
    fn timer(&mut self, host: NodeId, timer: u32, core: &mut Core);
    fn request(&mut self, host: NodeId, id: OpId, operation: &Value, core: &mut Core);
    fn disk_notice(&mut self, host: NodeId, notice: DiskNotice, core: &mut Core);
    fn disconnect(&mut self, host: NodeId, peer: NodeId, core: &mut Core);
    /// A message in `event` is the slot of its payload.
    fn connection(
        &mut self,
        host: NodeId,
        id: ConnectionId,
        event: ConnectionEvent<u32>,
        core: &mut Core,
    );

    /// Fires [`wake_timer`](crate::runtime::RuntimeSpec::wake_timer).
    fn woken_by_peer(&mut self, host: NodeId, core: &mut Core);

    /// Takes the effects of a handler that has panicked.
    fn take_effects(&mut self) -> Vec<RawEffect>;

    /// Arms [`crate::Node::STOP_TIMER`], if the protocol has one. Returns its index and digest.
    fn arm_stop_timer(&mut self, host: NodeId) -> Option<(u32, u64)>;
    /// The same for [`wake_timer`](crate::runtime::RuntimeSpec::wake_timer).
    fn arm_wake_timer(&mut self, host: NodeId) -> Option<(u32, u64)>;

    /// The node of a running host, for traces.
    fn node(&self, host: NodeId) -> Option<&dyn Any>;
    /// The name of the status of `host`. Empty if it has none, or is down.
    fn status_name(&self, host: NodeId) -> &'static str;
    /// Drops the node of `host` and its timers.
    fn remove(&mut self, host: NodeId);

    /// Raises a payload's reference count by `more`. Returns the payload's new handle.
    fn share(&mut self, payload: u32, more: u32) -> u32;
    /// Drops one reference to a payload.
    fn discard(&mut self, payload: u32);
    /// The payload as bytes.
    fn encode(&self, payload: u32) -> Vec<u8>;
    /// Decodes a payload; `None` if the bytes are not a message of the protocol.
    fn decode(&mut self, bytes: &[u8]) -> Option<MessageInfo>;
    /// Stores the answer of a closed port to a datagram.
    fn refusal(&mut self, payload: u32) -> Option<MessageInfo>;
    /// The ports of a datagram, if it comes from a socket.
    fn ports(&self, payload: u32) -> PacketPorts;
    /// The payload as text, for traces.
    fn text(&self, payload: u32) -> String;
    /// See [`Message::accepts`](crate::Message::accepts).
    fn accepts(&self, payload: u32) -> Option<bool>;
    /// The tag of a timer as text, for traces.
    fn timer_text(&self, host: NodeId, timer: u32) -> String;
    /// A client operation as text, for traces.
    fn op_text(&self, op: &Value) -> String;
    /// A return value as text, for traces.
    fn ret_text(&self, ret: &Value) -> String;

    /// Passes a delivered item to the trace, the invariants and the observers, and drops it.
    fn deliver(&mut self, host: NodeId, item: u32, core: &mut Core);
    /// Drops an item whose step a crash has cut short.
    fn discard_item(&mut self, item: u32);

    /// Passes an event to the invariants. The handler methods report the end of a step themselves.
    fn observe(&mut self, event: Event<'_>, core: &mut Core);
    /// Like [`Nodes::observe`], for a message that leaves. Such events are the most frequent.
    fn observe_sent(&mut self, from: NodeId, to: NodeId, payload: u32, core: &mut Core);
    /// The same for a message that is about to be handled.
    fn observe_received(&mut self, from: NodeId, to: NodeId, payload: u32, core: &mut Core);
    /// Evaluates all milestones again at the heal.
    fn heal(&mut self, has_restarts: bool, core: &mut Core);
    /// Evaluates the milestones of convergence again, once the hosts in `booting` have booted.
    fn await_convergence(&mut self, booting: std::collections::BTreeSet<NodeId>, core: &mut Core);

    /// The digest of the serialized node of `host`.
    fn digest(&self, host: NodeId) -> u64;
    /// Copies all nodes, timer tags and payloads. Returns false if nodes cannot be copied.
    fn copy_from(&mut self, other: &dyn Nodes) -> bool;

    /// The encoded size of all nodes and of all payloads.
    fn encoded_bytes(&self) -> u64;

    fn as_any(&self) -> &dyn Any;
    fn as_any_mut(&mut self) -> &mut dyn Any;
}

/// A type-erased [`crate::Observation`].
#[derive(Debug)]
pub(crate) enum Event<'a> {
    Replied { host: NodeId, op: OpId, answer: &'a Answer<Value> },
    Inner { host: NodeId, inner: &'a InnerOutput },
    Unblocked { host: NodeId },
    Durable { host: NodeId },
    Crashed { host: NodeId },
}
