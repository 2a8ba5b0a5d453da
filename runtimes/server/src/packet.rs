//! The messages between hosts.

mod hidden_values;

use std::borrow::Cow;
use std::fmt;

use seedbed_format::programs::HIDDEN_VALUES;
use seedbed_linux::describe::{Decoders, describe_raw};
use seedbed_sim::Message;
use seedbed_sim::runtime::PacketFormat;
use seedbed_sim::runtime::net::{Payload, SocketKind};
use serde::{Deserialize, Serialize};
use tracing_core::{Dispatch, dispatcher};

/// A datagram, or the bytes of one write to a connection.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Packet {
    pub(crate) payload: Payload,
    /// The description. Only a traced run has it, so the digest omits it.
    #[serde(skip)]
    pub(crate) text: Option<String>,
}

impl Packet {
    pub(crate) const FORMAT: PacketFormat<Self> = PacketFormat {
        payload_of: |packet| &packet.payload,
        wrap: |payload| Packet { payload, text: None },
    };

    /// Only a traced run passes its `decoders`.
    pub(crate) fn new(
        kind: SocketKind,
        payload: Payload,
        decoders: Option<&mut Decoders>,
    ) -> Packet {
        let text = decoders.map(|decoders| {
            // The decoders' libraries log, and a trace would show their lines as the server's.
            let _muted = dispatcher::set_default(&Dispatch::none());
            let description = decoders.describe(kind, &payload, |_| None);
            match &hidden_values::find(&payload.bytes, &description)[..] {
                [] => description,
                values => format!("{description}{HIDDEN_VALUES}{}", values.join(" ")),
            }
        });
        Packet { payload, text }
    }
}

impl Message for Packet {
    /// `local` is the traffic within a host, such as that between its client and its server.
    fn kinds() -> Vec<Cow<'static, str>> {
        vec!["remote".into(), "local".into()]
    }

    fn kind(&self) -> usize {
        let Payload { source, destination, .. } = &self.payload;
        if destination.ip().is_loopback() || source.ip() == destination.ip() { 1 } else { 0 }
    }
}

impl fmt::Debug for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.text {
            Some(text) => f.write_str(text),
            None => f.write_str(&describe_raw(&self.payload.bytes)),
        }
    }
}
