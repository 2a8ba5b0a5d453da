//! The packets of sockets, as the network and the faults on ports see them.

use std::net::SocketAddrV4;

use serde::ser::SerializeTuple;
use serde::{Deserialize, Serialize, Serializer};

use crate::network::addresses::is_for_many;
use crate::util::codec;

/// The protocol of a socket. Each has its own ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SocketKind {
    /// A byte stream on a connection.
    Tcp,
    /// Datagrams.
    Udp,
}

/// Bytes with their addresses. The runtime wraps them in a message, and so chooses their kind and
/// their description.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Payload {
    /// The address of the sending socket.
    pub source: SocketAddrV4,
    /// The address of the receiving socket.
    pub destination: SocketAddrV4,
    /// A stream always has the default.
    pub header: DatagramHeader,
    /// One datagram, or a part of a stream.
    #[serde(with = "codec::bytes")]
    pub bytes: Vec<u8>,
}

/// A payload with the same binary encoding. The compiler inlines all of its code, unlike serde's
/// code for addresses.
struct FlatPayload<'a>(&'a Payload);

impl Serialize for FlatPayload<'_> {
    #[inline(always)]
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct ByteString<'a>(#[serde(with = "codec::bytes")] &'a [u8]);

        let Payload { source, destination, header, bytes } = self.0;
        let mut fields = serializer.serialize_tuple(12)?;
        for address in [source, destination] {
            for octet in address.ip().octets() {
                fields.serialize_element(&octet)?;
            }
            fields.serialize_element(&address.port())?;
        }
        fields.serialize_element(header)?;
        fields.serialize_element(&ByteString(bytes))?;
        fields.end()
    }
}

impl Payload {
    /// A faster way to the result of [`codec::measure`].
    pub fn measure(&self) -> (u64, u64) {
        codec::measure(&FlatPayload(self))
    }

    /// The answer of a closed port, if the sender would notice it.
    pub fn refusal(&self) -> Option<Payload> {
        let is_for_one = !is_for_many(*self.destination.ip());
        (is_for_one && self.header.role == DatagramRole::Refusable).then(|| Payload {
            source: self.destination,
            destination: self.source,
            header: DatagramHeader { role: DatagramRole::Refusal, ..self.header },
            bytes: self.bytes.clone(),
        })
    }
}

/// The fields of a datagram's IP header that programs can use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatagramHeader {
    /// The type of service, with the bits of ECN.
    pub traffic_class: u8,
    /// The time to live. All hosts share one link, so it arrives unchanged.
    pub hop_limit: u8,
    /// Tells data from an error.
    pub role: DatagramRole,
}

impl DatagramHeader {
    /// `ip_default_ttl`
    pub const HOP_LIMIT: u8 = 64;
}

impl Default for DatagramHeader {
    fn default() -> Self {
        DatagramHeader { traffic_class: 0, hop_limit: Self::HOP_LIMIT, role: DatagramRole::Plain }
    }
}

/// The part of a datagram in the reports of closed ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DatagramRole {
    /// Its socket would ignore an error, so a closed port sends none.
    Plain,
    /// A closed port answers with a refusal.
    Refusable,
    /// ICMP's "port unreachable". It quotes the bytes of the refused datagram.
    Refusal,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_payload_has_the_measure_of_its_encoding() {
        let payload = Payload {
            source: "10.0.200.1:7".parse().unwrap(),
            destination: "127.0.0.1:40000".parse().unwrap(),
            header: DatagramHeader { role: DatagramRole::Refusal, ..DatagramHeader::default() },
            bytes: vec![9; 300],
        };
        assert_eq!(payload.measure(), codec::measure(&payload));
    }
}
