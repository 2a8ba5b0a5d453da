//! Describes HTTP/2 without TLS, which includes gRPC (RFC 9113).

use super::Decoder;

/// The first bytes from a client (section 3.4).
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// The length, type, flags and stream of a frame (section 4.1).
const FRAME_HEADER_BYTES: usize = 9;

// The types of frames (section 6).
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const GOAWAY: u8 = 7;
const WINDOW_UPDATE: u8 = 8;
const CONTINUATION: u8 = 9;

// The flags of a `HEADERS` frame (section 6.2).
const END_HEADERS: u8 = 0x4;
const PADDED: u8 = 0x8;
const PRIORITY: u8 = 0x20;
const PRIORITY_BYTES: usize = 5;

#[derive(Default)]
pub(super) struct Http2Decoder {
    /// The bytes of the preface that have yet to be written.
    preface_left: usize,
    /// The start of an incomplete frame.
    pending: Vec<u8>,
    /// The start of an incomplete block of headers.
    header_block: Vec<u8>,
    headers: loona_hpack::Decoder<'static>,
}

impl Http2Decoder {
    /// A client begins with the preface, and a server with its settings on stream 0.
    pub(super) fn detect(first: &[u8]) -> Option<Http2Decoder> {
        let is_client =
            first.starts_with(PREFACE) || (first.len() > 2 && PREFACE.starts_with(first));
        let is_server = matches!(first, [0, 0, _, SETTINGS, 0, 0, 0, 0, 0, ..]);
        let preface_left = if is_client { PREFACE.len() } else { 0 };
        (is_client || is_server).then(|| Http2Decoder { preface_left, ..Http2Decoder::default() })
    }

    fn take_frame(&mut self) -> Option<Vec<u8>> {
        let &[high, middle, low, ..] = self.pending.first_chunk::<FRAME_HEADER_BYTES>()?;
        let len = FRAME_HEADER_BYTES + u32::from_be_bytes([0, high, middle, low]) as usize;
        (self.pending.len() >= len).then(|| self.pending.drain(..len).collect())
    }

    fn describe_frame(&mut self, frame: &[u8]) -> Option<String> {
        let (&[_, _, _, kind, flags, ..], body) =
            frame.split_first_chunk::<FRAME_HEADER_BYTES>()?;
        let name = match kind {
            DATA => return Some(format!("{} bytes of data", body.len())),
            HEADERS => return self.add_headers(fragment_of(body, flags)?, flags),
            CONTINUATION => return self.add_headers(body, flags),
            RST_STREAM => "reset of a stream",
            SETTINGS => "settings",
            PING => "ping",
            GOAWAY => "go away",
            WINDOW_UPDATE => "window update",
            _ => return None,
        };
        Some(name.to_owned())
    }

    fn add_headers(&mut self, fragment: &[u8], flags: u8) -> Option<String> {
        self.header_block.extend(fragment);
        if flags & END_HEADERS == 0 {
            return None;
        }
        let mut words = Vec::new();
        for (name, value) in self.headers.decode(&std::mem::take(&mut self.header_block)).ok()? {
            let value = String::from_utf8_lossy(&value);
            match &name[..] {
                b":method" | b":path" => words.push(value.into_owned()),
                b":status" => words.push(format!("status {value}")),
                b"grpc-status" => words.push(format!("grpc-status {value}")),
                _ => {}
            }
        }
        Some(if words.is_empty() { "headers".to_owned() } else { words.join(" ") })
    }
}

/// The part of a `HEADERS` frame without its padding and its priority.
fn fragment_of(mut body: &[u8], flags: u8) -> Option<&[u8]> {
    if flags & PADDED != 0 {
        let (padding, rest) = body.split_first()?;
        body = rest.get(..rest.len().checked_sub(usize::from(*padding))?)?;
    }
    if flags & PRIORITY != 0 { body.get(PRIORITY_BYTES..) } else { Some(body) }
}

impl Decoder for Http2Decoder {
    fn describe(&mut self, bytes: &[u8]) -> Option<String> {
        let skipped = self.preface_left.min(bytes.len());
        self.preface_left -= skipped;
        self.pending.extend(&bytes[skipped..]);
        let mut parts = Vec::new();
        if skipped > 0 {
            parts.push("HTTP/2 preface".to_owned());
        }
        while let Some(frame) = self.take_frame() {
            parts.extend(self.describe_frame(&frame));
        }
        parts.dedup();
        (!parts.is_empty()).then(|| parts.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers_frame(block: &[u8]) -> Vec<u8> {
        [&[0, 0, block.len() as u8, HEADERS, END_HEADERS, 0, 0, 0, 1], block].concat()
    }

    #[test]
    fn a_request_is_named_across_writes_and_from_the_dynamic_table() {
        let mut decoder = Http2Decoder::detect(PREFACE).unwrap();
        assert_eq!(decoder.describe(PREFACE).unwrap(), "HTTP/2 preface");

        // RFC 7541: `:method: POST` is entry 3, and a new `:path` becomes entry 62.
        let first = headers_frame(b"\x83\x44\x04/Add");
        assert_eq!(decoder.describe(&first[..11]), None);
        assert_eq!(decoder.describe(&first[11..]).unwrap(), "POST /Add");
        assert_eq!(decoder.describe(&headers_frame(b"\x83\xbe")).unwrap(), "POST /Add");
    }
}
