//! Reads a text without its escapes, and remembers where each byte came from.
//!
//! Encoders differ in which characters they escape and how, so the encodings of a secret are too
//! many to list. All of them decode to the same bytes. A library's decoder would reject the rest of
//! the text, and would not tell the positions.

use std::borrow::Cow;
use std::ops::Range;

use super::Extent;

/// The most encodings within each other, as for a URL in JSON in a quoted string.
const NESTING_MAX: usize = 3;
/// The most digits of a code point in braces, and of the size of a chunk.
const DIGITS_MAX: usize = 6;

/// A text, with some of its encodings removed.
pub(super) struct Reading<'a> {
    pub(super) bytes: Cow<'a, [u8]>,
    /// The place in the original of each byte, and then of the end. Empty for the original.
    sources: Vec<Range<usize>>,
}

/// The meaning of the bytes at which an escape may begin.
enum Escape {
    /// This many bytes stand for one.
    Byte(u8, usize),
    /// This many bytes stand for a character.
    Letter(char, usize),
    /// This many bytes stand for nothing.
    Framing(usize),
}

enum NoEscape {
    /// The first byte stands for itself.
    Plain,
    /// The text ends before that is clear.
    Unfinished,
}

#[derive(Clone, Copy)]
struct Encoding {
    /// The byte with which each escape begins.
    mark: u8,
    read: fn(&[u8]) -> Result<Escape, NoEscape>,
}

const PERCENT: Encoding = Encoding { mark: b'%', read: read_percent };
const BACKSLASH: Encoding = Encoding { mark: b'\\', read: read_backslash };
const CHUNKS: Encoding = Encoding { mark: b'\r', read: read_chunk_header };

/// Calls `visit` with the text itself, and with each way to decode it.
pub(super) fn for_each_reading(text: &[u8], extent: Extent, visit: &mut dyn FnMut(&Reading<'_>)) {
    let original = Reading { bytes: Cow::Borrowed(text), sources: Vec::new() };
    original.descend(NESTING_MAX, extent, visit);
    if let Some(joined) = original.decode(CHUNKS, extent) {
        joined.descend(NESTING_MAX, extent, visit);
    }
}

impl Reading<'_> {
    /// The place in the original that these bytes come from.
    pub(super) fn source_of(&self, place: Range<usize>) -> Range<usize> {
        match self.sources.get(place.start) {
            None => place,
            Some(first) if place.is_empty() => first.start..first.start,
            Some(first) => first.start..self.sources[place.end - 1].end,
        }
    }

    fn descend(&self, depth: usize, extent: Extent, visit: &mut dyn FnMut(&Reading<'_>)) {
        visit(self);
        if depth == 0 {
            return;
        }
        for encoding in [PERCENT, BACKSLASH] {
            if let Some(decoded) = self.decode(encoding, extent) {
                decoded.descend(depth - 1, extent, visit);
            }
        }
    }

    /// `None` if it has no such escape. A text that breaks off in an escape ends before that.
    fn decode(&self, encoding: Encoding, extent: Extent) -> Option<Reading<'static>> {
        if !self.bytes.contains(&encoding.mark) {
            return None;
        }
        let (mut bytes, mut sources, mut at) = (Vec::new(), Vec::new(), 0);
        while let Some(rest @ &[first, ..]) = self.bytes.get(at..) {
            let read =
                if first == encoding.mark { (encoding.read)(rest) } else { Err(NoEscape::Plain) };
            let escape = match read {
                Ok(escape) => escape,
                Err(NoEscape::Unfinished) if extent == Extent::BrokenOff => break,
                Err(_) => Escape::Byte(first, 1),
            };
            let (Escape::Byte(_, len) | Escape::Letter(_, len) | Escape::Framing(len)) = escape;
            match escape {
                Escape::Byte(byte, _) => bytes.push(byte),
                Escape::Letter(letter, _) => bytes.extend(letter.encode_utf8(&mut [0; 4]).bytes()),
                Escape::Framing(_) => {}
            }
            sources.resize(bytes.len(), self.source_of(at..at + len));
            at += len;
        }
        sources.push(self.source_of(at..at));
        (bytes.len() < self.bytes.len()).then_some(Reading { bytes: Cow::Owned(bytes), sources })
    }
}

fn byte_at(bytes: &[u8], at: usize) -> Result<u8, NoEscape> {
    bytes.get(at).copied().ok_or(NoEscape::Unfinished)
}

fn expect(bytes: &[u8], start: usize, wanted: &[u8]) -> Result<(), NoEscape> {
    for (at, byte) in (start..).zip(wanted) {
        if byte_at(bytes, at)? != *byte {
            return Err(NoEscape::Plain);
        }
    }
    Ok(())
}

fn hex_number(bytes: &[u8], place: Range<usize>) -> Result<u32, NoEscape> {
    let mut number = 0;
    for at in place {
        number =
            16 * number + char::from(byte_at(bytes, at)?).to_digit(16).ok_or(NoEscape::Plain)?;
    }
    Ok(number)
}

/// The end of the hex digits at `start`. There is at least one.
fn end_of_digits(bytes: &[u8], start: usize) -> Result<usize, NoEscape> {
    hex_number(bytes, start..start + 1)?;
    let digits = bytes[start..].iter().take(DIGITS_MAX).take_while(|byte| byte.is_ascii_hexdigit());
    Ok(start + digits.count())
}

fn letter(code: u32, len: usize) -> Result<Escape, NoEscape> {
    Ok(Escape::Letter(char::from_u32(code).ok_or(NoEscape::Plain)?, len))
}

fn read_percent(bytes: &[u8]) -> Result<Escape, NoEscape> {
    Ok(Escape::Byte(hex_number(bytes, 1..3)? as u8, 3))
}

/// The escapes of JSON, and those with which Rust, Python, Go and shells quote a string.
fn read_backslash(bytes: &[u8]) -> Result<Escape, NoEscape> {
    let byte = match byte_at(bytes, 1)? {
        b'u' => return read_code_point(bytes),
        b'U' => return letter(hex_number(bytes, 2..10)?, 10),
        b'x' => return Ok(Escape::Byte(hex_number(bytes, 2..4)? as u8, 4)),
        b'0' => 0,
        b'b' => 0x08,
        b'f' => 0x0c,
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        sign if sign.is_ascii_punctuation() || sign == b' ' => sign,
        _ => return Err(NoEscape::Plain),
    };
    Ok(Escape::Byte(byte, 2))
}

/// Reads `\u{e9}`, `\u00e9`, or a pair of surrogates such as `\ud83d\udd11`.
fn read_code_point(bytes: &[u8]) -> Result<Escape, NoEscape> {
    if byte_at(bytes, 2)? == b'{' {
        let end = end_of_digits(bytes, 3)?;
        expect(bytes, end, b"}")?;
        return letter(hex_number(bytes, 3..end)?, end + 1);
    }
    let first = hex_number(bytes, 2..6)?;
    if let Ok(escape) = letter(first, 6) {
        return Ok(escape);
    }
    expect(bytes, 6, b"\\u")?;
    let pair = [first as u16, hex_number(bytes, 8..12)? as u16];
    let decoded = char::decode_utf16(pair).next().and_then(Result::ok);
    Ok(Escape::Letter(decoded.ok_or(NoEscape::Plain)?, 12))
}

/// The end of one chunk of an HTTP body, and the size of the next (RFC 9112, section 7.1).
fn read_chunk_header(bytes: &[u8]) -> Result<Escape, NoEscape> {
    expect(bytes, 0, b"\r\n")?;
    let end = end_of_digits(bytes, 2)?;
    expect(bytes, end, b"\r\n")?;
    Ok(Escape::Framing(end + 2))
}

/// The number of the first bytes that may lie between two chunks of an HTTP body.
pub(super) fn framing_len(bytes: &[u8]) -> usize {
    match read_chunk_header(bytes) {
        Ok(Escape::Framing(len)) => len,
        Err(NoEscape::Unfinished) => bytes.len(),
        Ok(Escape::Byte(..) | Escape::Letter(..)) | Err(NoEscape::Plain) => 0,
    }
}
