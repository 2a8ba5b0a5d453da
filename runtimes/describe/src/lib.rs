//! Describes the bytes of a connection for traces and pages.

mod http2;

use std::collections::BTreeMap;
use std::net::SocketAddrV4;

use seedbed_sim::sockets::{DatagramRole, Payload, SocketKind};

use self::http2::Http2Decoder;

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
/// impl seedbed_describe::Decoder for Names {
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
    /// the first bytes. Otherwise HTTP and text are recognised.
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
        None => Box::new(Http1Decoder),
    }
}

/// Quotes the bytes if they are text, and counts them otherwise.
pub fn describe_raw(bytes: &[u8]) -> String {
    let is_printable = |letter: char| !letter.is_control() || letter.is_ascii_whitespace();
    let text = str::from_utf8(bytes).ok().filter(|text| text.chars().all(is_printable));
    let words: Vec<&str> = text.unwrap_or_default().split_whitespace().collect();
    let text = words.join(" ");
    match text.char_indices().nth(QUOTED_MAX) {
        Some((end, _)) => format!("{}..., {} bytes", &text[..end], bytes.len()),
        None if !text.is_empty() => text,
        None if bytes.len() == 1 => "1 byte".to_owned(),
        None => format!("{} bytes", bytes.len()),
    }
}

/// Recognises a write that begins with the head of a request or a response.
struct Http1Decoder;

impl Decoder for Http1Decoder {
    fn describe(&mut self, bytes: &[u8]) -> Option<String> {
        let mut headers = [httparse::EMPTY_HEADER; 64];
        let (head, status) = if bytes.starts_with(b"HTTP/1") {
            let mut response = httparse::Response::new(&mut headers);
            let status = response.parse(bytes).ok()?;
            (format!("{} {}", response.code?, response.reason?), status)
        } else {
            let mut request = httparse::Request::new(&mut headers);
            let status = request.parse(bytes).ok()?;
            // Any two words could be a method and a path.
            request.version?;
            (format!("{} {}", request.method?, request.path?), status)
        };
        match status {
            httparse::Status::Complete(len) if len < bytes.len() => {
                Some(format!("{head}, {}", describe_raw(&bytes[len..])))
            }
            _ => Some(head),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn describe_first(bytes: &[u8]) -> String {
        detect(bytes).describe(bytes).unwrap_or_else(|| describe_raw(bytes))
    }

    #[test]
    fn http_1_is_shown_by_method_path_and_status() {
        assert_eq!(describe_first(b"GET /a?b HTTP/1.1\r\nhost: n1\r\n\r\n"), "GET /a?b");
        assert_eq!(describe_first(b"HTTP/1.1 404 Not Found\r\n\r\nsorry"), "404 Not Found, sorry");
    }

    #[test]
    fn other_bytes_are_quoted_or_counted() {
        assert_eq!(describe_first(b"SET x 1\r\n"), "SET x 1");
        assert_eq!(describe_first(&[0, 159, 3]), "3 bytes");
        assert!(describe_first("é".repeat(300).as_bytes()).ends_with("é..., 600 bytes"));
    }
}
