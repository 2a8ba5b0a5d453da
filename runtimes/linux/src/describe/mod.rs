//! Describes the bytes of a connection for traces and pages.
//!
//! Every tokio test builds this module, so it uses no database driver. A driver's parser also
//! reads only the server's direction, and only complete messages.

mod http1;
mod http2;
mod mysql;
mod postgres;
mod redis;
mod stream;
#[cfg(test)]
mod tests;
mod values;

use std::collections::BTreeMap;
use std::net::SocketAddrV4;

use seedbed_sim::runtime::net::{DatagramRole, NAME_SERVER, Payload, SocketKind};

use self::http2::Http2Decoder;
use self::stream::StreamDecoder;

/// The most characters of a text that a description quotes.
const QUOTED_MAX: usize = 200;

/// Describes one direction of a connection.
///
/// It runs only in traced runs, and outside the program. It sees every byte in order, so it can
/// keep the start of a message until the rest is written.
///
/// ```
/// /// Each message is one byte of length, and then a name.
/// #[derive(Default)]
/// struct Names(Vec<u8>);
///
/// impl seedbed_linux::describe::Decoder for Names {
///     fn describe(&mut self, bytes: &[u8]) -> Option<String> {
///         self.0.extend(bytes);
///         let len = usize::from(*self.0.first()?);
///         let name = String::from_utf8_lossy(self.0.get(1..=len)?).into_owned();
///         self.0.drain(..=len);
///         Some(name)
///     }
/// }
/// ```
pub trait Decoder {
    /// Describes the bytes of the next write. With `None`, pages show their text or their number.
    fn describe(&mut self, bytes: &[u8]) -> Option<String>;
}

/// The decoders of one process, by source and destination.
#[derive(Default)]
pub struct Decoders(BTreeMap<(SocketAddrV4, SocketAddrV4), Box<dyn Decoder>>);

impl Decoders {
    /// Describes a datagram, or the next bytes of a connection. `custom` may choose a decoder from
    /// the first bytes. Otherwise HTTP, PostgreSQL, MySQL, Redis and text are recognised.
    pub fn describe(
        &mut self,
        kind: SocketKind,
        payload: &Payload,
        custom: fn(&Payload) -> Option<Box<dyn Decoder>>,
    ) -> String {
        if payload.header.role == DatagramRole::Refusal {
            return format!("ICMP: port {} is unreachable", payload.source.port());
        }
        let new_decoder = || custom(payload).unwrap_or_else(|| detect(&payload.bytes));
        let described = match kind {
            SocketKind::Udp if payload.destination == NAME_SERVER => Some("DNS query".to_owned()),
            SocketKind::Udp if payload.source == NAME_SERVER => Some("DNS answer".to_owned()),
            SocketKind::Udp => new_decoder().describe(&payload.bytes),
            SocketKind::Tcp => {
                let direction = (payload.source, payload.destination);
                self.0.entry(direction).or_insert_with(new_decoder).describe(&payload.bytes)
            }
        };
        described.unwrap_or_else(|| describe_raw(&payload.bytes))
    }
}

fn detect(first: &[u8]) -> Box<dyn Decoder> {
    match Http2Decoder::detect(first) {
        Some(decoder) => Box::new(decoder),
        None => Box::new(StreamDecoder::default()),
    }
}

/// Quotes the bytes if they are text, and counts them otherwise.
pub fn describe_raw(bytes: &[u8]) -> String {
    let text = values::as_text(bytes);
    let words: Vec<&str> = text.unwrap_or_default().split_whitespace().collect();
    let text = words.join(" ");
    match text.char_indices().nth(QUOTED_MAX) {
        Some((end, _)) => format!("{}..., {} bytes", &text[..end], bytes.len()),
        None if !text.is_empty() => text,
        None if bytes.len() == 1 => "1 byte".to_owned(),
        None => format!("{} bytes", bytes.len()),
    }
}
