//! The effects of a step: a handler appends them, and the kernel applies them when it returns.

use std::any::Any;
use std::time::Duration;

use crate::disk::{DiskResult, SyncId, SyncRequest};
use crate::node::files::SyncToken;
use crate::node::hosted::HostedEvent;
use crate::node::logs::LogLine;
use crate::util::id::{HoldId, NodeId, OpId};

use crate::node::connections::NetworkCall;
use crate::node::payloads::Payloads;
use crate::node::{Answer, Item, Node, Ret};
use crate::util::slots::Slots;

/// One effect of a step. Messages, timers, answers and items stay in [`Effects`], so this type does
/// not depend on the protocol.
#[derive(Debug)]
pub(crate) enum RawEffect {
    Send {
        to: NodeId,
        message: MessageInfo,
    },
    /// Send to every peer.
    Broadcast {
        message: MessageInfo,
    },
    /// A call on a connection, or a datagram that ignores the transport.
    Network(Box<NetworkCall<MessageInfo>>),
    /// During the step, `timer` indexes [`Effects::timers`]. Afterwards it indexes the host's
    /// timers.
    SetTimer {
        timer: u32,
        digest: u64,
        after: Duration,
        /// Whether the timer is independent of all others with the same tag.
        is_added: bool,
    },
    CancelTimer {
        timer: u32,
    },
    /// Fire the timer after this much background work.
    Work {
        timer: u32,
        digest: u64,
        time: Duration,
    },
    /// During the step, `answer` indexes [`Effects::answers`]. Afterwards it indexes the kernel's
    /// `client_messages`.
    Reply {
        answer: u32,
    },
    Accepted {
        id: OpId,
        position: u64,
    },
    WorkReported,
    /// `item` is a slot in [`Effects::items`].
    Deliver {
        item: u32,
    },
    /// An embedded protocol's reply or delivery to the enclosing node. Only lifted invariants see
    /// it.
    Inner(InnerOutput),
    /// Later outputs wait until this sync completes.
    Sync(SyncRequest),
    /// All later effects wait until this sync completes. So do the disk operations from the number
    /// `operation` on, although the handler has already applied them to the cache.
    Block {
        request: SyncRequest,
        operation: u64,
    },
    /// Notify the node when this sync completes.
    Notify(Box<StartedSync>),
    Reached(&'static str),
    Note(String),
    Log(Box<LogLine>),
    Hosted(Box<HostedEvent>),
    /// A word for the digest of the run.
    Digest(u64),
    Crash,
    ReadyToStop,
    /// The number of the next disk operation. It shows how disk operations and outputs interleave.
    /// Steps record it only while a fault needs that order.
    DiskAt(u64),
    /// The place of a call on a socket. The runtime inserts the effects of that call later.
    Bookmark(u64),
    /// The host crashes at this point of the step, before disk operation `operation`.
    Cut {
        hold: HoldId,
        operation: u64,
    },
    /// Does nothing. Cancelling a timer that is not set produces this effect.
    Nothing,
}

impl RawEffect {
    pub(crate) fn is_block(&self) -> bool {
        matches!(self, RawEffect::Block { .. })
    }

    /// The sync for which the later outputs of the step wait, if this effect sets one.
    pub(crate) fn gate(&self) -> Option<SyncId> {
        match self {
            RawEffect::Sync(request) => request.sync(),
            _ => None,
        }
    }
}

/// A sync of which the node will be notified.
#[derive(Debug)]
pub(crate) struct StartedSync {
    pub(crate) request: SyncRequest,
    pub(crate) token: SyncToken,
    /// The disk decides the result when the sync starts.
    pub(crate) result: DiskResult,
}

/// The properties of a message that the kernel needs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MessageInfo {
    /// The slot of the message's payload.
    pub(crate) payload: u32,
    /// An index into the protocol's kinds.
    pub(crate) kind: u16,
    /// Bytes on the wire.
    pub(crate) size: u64,
    pub(crate) digest: u64,
}

impl MessageInfo {
    fn unmeasured(payload: u32) -> MessageInfo {
        MessageInfo { payload, kind: 0, size: 0, digest: 0 }
    }
}

/// A type-erased reply or delivery of an embedded protocol.
#[doc(hidden)]
#[derive(Debug)]
pub struct InnerOutput {
    /// The hash of the protocol's directory. It distinguishes protocols that use the same types.
    pub(crate) nest: u64,
    /// An [`EmbeddedOutput`](crate::EmbeddedOutput).
    pub(crate) output: Box<dyn Any>,
}

/// The effects of the running step, with their protocol-typed values.
#[derive(Debug)]
pub(crate) struct Effects<N: Node> {
    pub(crate) list: Vec<RawEffect>,
    pub(crate) payloads: Payloads<N::Message>,
    pub(crate) timers: Vec<N::Timer>,
    pub(crate) answers: Vec<(OpId, Answer<Ret<N>>)>,
    /// The items whose delivery the kernel has not applied yet.
    pub(crate) items: Slots<Item<N>>,
    /// Whether the handler that has just ended has called `ctx.crash()`.
    pub(crate) has_crashed: bool,
}

impl<N: Node> Default for Effects<N> {
    fn default() -> Self {
        Effects {
            list: Vec::new(),
            payloads: Payloads::default(),
            timers: Vec::new(),
            answers: Vec::new(),
            items: Slots::default(),
            has_crashed: false,
        }
    }
}

impl<N: Node> Effects<N> {
    #[inline]
    pub(crate) fn send(&mut self, to: NodeId, message: N::Message) {
        let payload = self.payloads.insert(message);
        self.send_payload(to, payload);
    }

    #[inline(always)]
    pub(crate) fn send_payload(&mut self, to: NodeId, payload: u32) {
        let message = MessageInfo::unmeasured(payload);
        self.add(|| RawEffect::Send { to, message });
    }

    /// Builds an effect at the end of the list. `push` would build it on the stack, and the copy
    /// would stall the processor.
    #[inline(always)]
    pub(crate) fn add(&mut self, effect: impl FnOnce() -> RawEffect) {
        self.list.extend(std::iter::once_with(effect));
    }

    pub(crate) fn broadcast(&mut self, message: N::Message) {
        let message = self.keep(message);
        self.add(|| RawEffect::Broadcast { message });
    }

    /// Stores a message. Its size and digest are computed after the step, because an enclosing node
    /// may still wrap the message.
    #[inline]
    pub(crate) fn keep(&mut self, message: N::Message) -> MessageInfo {
        MessageInfo::unmeasured(self.payloads.insert(message))
    }

    /// Stores a timer tag and returns its index.
    #[inline]
    pub(crate) fn keep_timer(&mut self, timer: N::Timer) -> u32 {
        self.timers.push(timer);
        (self.timers.len() - 1) as u32
    }

    #[inline]
    pub(crate) fn deliver(&mut self, item: Item<N>) {
        let item = self.items.insert(item);
        self.add(|| RawEffect::Deliver { item });
    }

    /// Removes the effects that follow the first crash, and frees their values.
    #[cold]
    pub(crate) fn discard_after_crash(&mut self) {
        self.has_crashed = true;
        let crash = self.list.iter().position(|effect| matches!(effect, RawEffect::Crash));
        let kept = crash.map_or(self.list.len(), |index| index + 1);
        for effect in self.list.drain(kept..) {
            match effect {
                RawEffect::Send { message, .. } | RawEffect::Broadcast { message } => {
                    self.payloads.discard(message.payload);
                }
                RawEffect::Network(mut call) => {
                    if let Some(message) = call.message_mut() {
                        self.payloads.discard(message.payload);
                    }
                }
                RawEffect::Reply { .. } => drop(self.answers.pop()),
                RawEffect::Deliver { item } => drop(self.items.remove(item)),
                _ => {}
            }
        }
    }

    pub(crate) fn reply(&mut self, id: OpId, answer: Answer<Ret<N>>) {
        self.list.push(RawEffect::Reply { answer: self.answers.len() as u32 });
        self.answers.push((id, answer));
    }
}
