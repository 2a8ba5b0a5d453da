//! [`Packet`], the message of a hosted program.

use std::borrow::Cow;
use std::fmt;
use std::marker::PhantomData;

use seedbed_linux::describe::Decoders;
use seedbed_sim::Message;
use seedbed_sim::runtime::PacketFormat;
use seedbed_sim::runtime::net::{Payload, SocketKind};
use serde::{Deserialize, Serialize};

use crate::Program;

/// A datagram, or the bytes of one write to a connection. Invariants can observe these messages.
#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Packet<P> {
    /// The bytes and their addresses.
    pub payload: Payload,
    /// The description. Only a traced run has it, so the digest omits it.
    #[serde(skip)]
    text: Option<Box<str>>,
    #[serde(skip)]
    program: PhantomData<fn() -> P>,
}

impl<P> Packet<P> {
    pub(crate) const FORMAT: PacketFormat<Self> = PacketFormat {
        payload_of: |packet| &packet.payload,
        wrap: |payload| Packet::new(payload, None),
    };

    pub(crate) fn new(payload: Payload, text: Option<String>) -> Packet<P> {
        Packet { payload, text: text.map(String::into_boxed_str), program: PhantomData }
    }
}

impl<P: Program> Packet<P> {
    /// Only a traced run passes its `decoders`.
    #[inline(always)]
    pub(crate) fn described(
        kind: SocketKind,
        payload: Payload,
        decoders: Option<&mut Decoders>,
    ) -> Packet<P> {
        let text = decoders.map(|decoders| decoders.describe(kind, &payload, P::decoder));
        Packet::new(payload, text)
    }
}

impl<P: Program> Message for Packet<P> {
    fn kinds() -> Vec<Cow<'static, str>> {
        P::KINDS.iter().map(|kind| Cow::Borrowed(*kind)).collect()
    }

    fn kind(&self) -> usize {
        let kind = P::kind_of(&self.payload);
        assert!(kind < P::KINDS.len(), "`kind_of` has returned {kind}, which is not in `KINDS`");
        kind
    }

    fn measure(&self) -> (u64, u64) {
        self.payload.measure()
    }
}

impl<P> Clone for Packet<P> {
    fn clone(&self) -> Packet<P> {
        Packet { payload: self.payload.clone(), text: self.text.clone(), program: PhantomData }
    }
}

impl<P> fmt::Debug for Packet<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.text {
            Some(text) => f.write_str(text),
            None => f.write_str(&seedbed_linux::describe::describe_raw(&self.payload.bytes)),
        }
    }
}
