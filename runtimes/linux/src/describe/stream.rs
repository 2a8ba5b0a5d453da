//! Recognises the protocol of one direction of a connection, and splits its bytes into messages.

use crate::describe::Decoder;
use crate::describe::{http1, mysql, postgres, redis};

/// A longer message is described by this many of its first bytes.
pub(crate) const MESSAGE_BYTES_MAX: usize = 16 * 1024;
/// This many bytes suffice to recognise each protocol.
const SIGNATURE_BYTES_MAX: usize = 256;
/// The description of one write lists this many messages.
const PARTS_MAX: usize = 12;

/// The reason why a parser has taken no message.
pub(crate) enum Unparsed {
    Incomplete,
    Invalid,
}

/// One direction of a protocol. It cannot see the other direction, because another host sends that.
pub(crate) trait Parser {
    /// Describes the first message in `parts`, and returns its length. The length is never 0, and
    /// it may exceed the bytes so far.
    fn parse(&mut self, bytes: &[u8], parts: &mut Vec<String>) -> Result<usize, Unparsed>;

    fn separator(&self) -> &'static str {
        "; "
    }
}

/// A message of `len` bytes, or the start of a long one.
pub(crate) fn message_of(bytes: &[u8], len: usize) -> Result<&[u8], Unparsed> {
    bytes.get(..len.min(MESSAGE_BYTES_MAX)).ok_or(Unparsed::Incomplete)
}

#[derive(Default)]
pub(crate) struct StreamDecoder {
    /// `None` until a protocol is recognised, and again after invalid bytes.
    parser: Option<Box<dyn Parser>>,
    /// The start of an incomplete message.
    pending: Vec<u8>,
    /// The missing bytes of a message that has already been described.
    bytes_to_skip: usize,
}

fn detect(first: &[u8]) -> Option<Box<dyn Parser>> {
    let first = &first[..first.len().min(SIGNATURE_BYTES_MAX)];
    let detectors = [http1::detect, postgres::detect, mysql::detect, redis::detect];
    detectors.into_iter().find_map(|detect| detect(first))
}

impl StreamDecoder {
    /// Looks for a protocol at the start of the pending bytes, and of the latest write.
    fn detect(&mut self, latest: &[u8]) {
        self.parser = detect(&self.pending);
        if self.parser.is_some() {
            return;
        }
        self.parser = detect(latest);
        if self.parser.is_some() {
            self.pending = latest.to_vec();
        } else if self.pending.len() > SIGNATURE_BYTES_MAX {
            self.pending.clear();
        }
    }

    fn describe_pending(&mut self) -> Option<String> {
        let parser = self.parser.as_mut()?;
        let (mut parts, mut taken, separator) = (Vec::new(), 0, parser.separator());
        while let Some(rest @ [_, ..]) = self.pending.get(taken..) {
            match parser.parse(rest, &mut parts) {
                Ok(len) => taken = taken.saturating_add(len),
                Err(Unparsed::Incomplete) if rest.len() < MESSAGE_BYTES_MAX => break,
                Err(_) => {
                    *self = StreamDecoder::default();
                    return None;
                }
            }
        }
        self.bytes_to_skip += taken.saturating_sub(self.pending.len());
        self.pending.drain(..taken.min(self.pending.len()));

        if parts.len() > PARTS_MAX {
            let others = parts.split_off(PARTS_MAX - 1);
            parts.push(format!("and {} more", others.len()));
        }
        (!parts.is_empty()).then(|| parts.join(separator))
    }
}

impl Decoder for StreamDecoder {
    fn describe(&mut self, bytes: &[u8]) -> Option<String> {
        let (skipped, bytes) = bytes.split_at(self.bytes_to_skip.min(bytes.len()));
        self.bytes_to_skip -= skipped.len();
        self.pending.extend(bytes);
        if self.parser.is_some() {
            let text = self.describe_pending();
            if self.parser.is_some() {
                return text;
            }
            // A new connection may use the ports of an old one, and begin with this write.
            self.pending.extend(bytes);
        }
        self.detect(bytes);
        self.describe_pending()
    }
}
