//! Decides which values are masked, and lists the byte strings that reveal each.

use std::collections::BTreeSet;
use std::ops::Range;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, percent_encode};
use seedbed_format::imports::name_of;

/// A shorter value occurs in any text by chance.
const SECRET_BYTES_MIN: usize = 4;
/// A word or a number up to this length is usually a setting, such as `debug` or `8080`.
const SETTING_BYTES_MAX: usize = 5;
/// A name announces a secret if one of its words ends like this.
const SECRET_WORDS: [&str; 8] =
    ["PASS", "PASSWD", "PASSWORD", "PWD", "PIN", "SECRET", "TOKEN", "KEY"];
/// A longer form is matched in overlapping pieces, so it is still masked if a program cuts it.
pub(super) const PIECE_BYTES: usize = 32;
/// Base64 is often wrapped into lines, which cuts it anywhere.
const BASE64_PIECE_BYTES: usize = 12;
/// Fewer letters of base64 would begin or end a line by chance.
const BASE64_STUB_BYTES_MIN: usize = 4;

/// A value that no record of a run may show.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret {
    /// Its key in the scenario's `imports`.
    pub key: String,
    /// The value of the variable, or the content of the file.
    pub value: Vec<u8>,
    /// Whether it is the file of a secret. A variable may be a mere setting.
    pub is_file: bool,
}

/// A byte string that reveals a secret, or a part of it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Form {
    pub(super) anchor: Anchor,
    pub(super) bytes: Vec<u8>,
    pub(super) is_base64: bool,
    /// The index of the secret.
    pub(super) secret: usize,
}

/// Where in a line a form counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Anchor {
    Anywhere,
    LineStart,
    LineEnd,
}

impl Form {
    pub(super) fn counts_at(&self, text: &[u8], found: Range<usize>) -> bool {
        match self.anchor {
            Anchor::Anywhere => true,
            Anchor::LineStart => matches!(text[..found.start].last(), None | Some(b'\n')),
            Anchor::LineEnd => matches!(text.get(found.end), None | Some(b'\r' | b'\n')),
        }
    }

    /// The place to mask for a match. In base64, the letters beside a match have some bits of the
    /// secret, and the padding tells its length, so the whole word goes.
    pub(super) fn widen(&self, text: &[u8], found: Range<usize>) -> Range<usize> {
        if !self.is_base64 {
            return found;
        }
        let is_letter = |byte: &&u8| byte.is_ascii_alphanumeric() || b"+/-_".contains(byte);
        let start = found.start - text[..found.start].iter().rev().take_while(is_letter).count();
        let end = found.end + text[found.end..].iter().take_while(is_letter).count();
        start..end + text[end..].iter().take_while(|byte| **byte == b'=').count()
    }
}

impl Secret {
    /// The value of a variable.
    pub fn of_variable(key: &str, value: &str) -> Secret {
        Secret { key: key.to_owned(), value: value.into(), is_file: false }
    }

    /// Whether masking this part of the value would hide more of a report than it protects.
    fn is_harmless(&self, part: &[u8]) -> bool {
        let is_flag = part.eq_ignore_ascii_case(b"true") || part.eq_ignore_ascii_case(b"false");
        let is_plain =
            part.iter().all(u8::is_ascii_alphabetic) || part.iter().all(u8::is_ascii_digit);
        let is_setting = is_plain && part.len() <= SETTING_BYTES_MAX && !self.is_announced();
        part.len() < SECRET_BYTES_MIN || is_flag || is_setting
    }

    fn is_announced(&self) -> bool {
        let name = name_of(&self.key).to_ascii_uppercase();
        let mut words = name.split(|letter: char| !letter.is_ascii_alphabetic());
        self.is_file || words.any(|word| SECRET_WORDS.iter().any(|end| word.ends_with(end)))
    }

    /// The value, and the parts of it that a program is likely to use alone.
    fn parts(&self) -> Vec<Vec<u8>> {
        let whole = self.value.trim_ascii();
        let mut parts = vec![whole.to_vec()];
        // A log is masked line by line.
        parts.extend(whole.split(|byte| *byte == b'\n').map(|line| line.trim_ascii().to_vec()));
        parts.retain(|part| !self.is_harmless(part));
        if let Some(password) = str::from_utf8(whole).ok().and_then(password_of_url) {
            let decoded = percent_decode_str(password).collect();
            let spellings = [password.into(), decoded].into_iter();
            parts.extend(spellings.filter(|bytes: &Vec<u8>| bytes.len() >= SECRET_BYTES_MIN));
        }
        parts.dedup();
        parts
    }
}

/// The password in `scheme://user:password@host`.
fn password_of_url(value: &str) -> Option<&str> {
    let (_, rest) = value.split_once("://")?;
    let (login, _) = rest.split(['/', '?', '#']).next()?.rsplit_once('@')?;
    Some(login.split_once(':')?.1)
}

/// Escapes need no forms, because the search also reads the text behind them.
pub(super) fn forms_of(secret: &Secret, index: usize) -> Vec<Form> {
    let mut forms = Vec::new();
    let mut add = |anchor: Anchor, bytes: &[u8], is_base64: bool| {
        forms.push(Form { anchor, bytes: bytes.to_vec(), is_base64, secret: index });
    };
    for part in secret.parts() {
        for spelling in plain_spellings(&part) {
            for piece in pieces_of(&spelling, PIECE_BYTES) {
                add(Anchor::Anywhere, piece, false);
            }
        }
        for encoded in spellings_within_base64(&part).iter().flat_map(|bytes| in_base64(bytes)) {
            let letters = encoded.as_bytes();
            for piece in pieces_of(letters, BASE64_PIECE_BYTES) {
                add(Anchor::Anywhere, piece, true);
            }
            // The break of a line may leave less than a piece on either side.
            for len in BASE64_STUB_BYTES_MIN..letters.len().min(BASE64_PIECE_BYTES) {
                add(Anchor::LineEnd, &letters[..len], true);
                add(Anchor::LineStart, &letters[letters.len() - len..], true);
            }
        }
    }
    forms
}

fn plain_spellings(part: &[u8]) -> BTreeSet<Vec<u8>> {
    // A log shows a binary value in this way.
    let text = String::from_utf8_lossy(part);
    let (in_form_data, in_sql) = (text.replace(' ', "+"), text.replace('\'', "''"));
    // HTTP headers have one byte for `é`, and so has Python's escape `\xe9`.
    let mut in_latin_1 = Vec::new();
    for letter in text.chars() {
        match u8::try_from(letter) {
            Ok(byte) => in_latin_1.push(byte),
            Err(_) => in_latin_1.extend(letter.to_string().bytes()),
        }
    }
    [part.into(), text.as_bytes().into(), in_form_data.into(), in_sql.into(), in_latin_1].into()
}

/// Tokens and jobs are often JSON within base64, and the logins of OAuth are escaped as in a URL.
fn spellings_within_base64(part: &[u8]) -> BTreeSet<Vec<u8>> {
    const RESERVED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    let quoted = serde_json::Value::from(String::from_utf8_lossy(part)).to_string();
    let in_json = &quoted[1..quoted.len() - 1];
    [part.into(), in_json.into(), percent_encode(part, RESERVED).to_string().into()].into()
}

/// Pieces that cover all bytes, and overlap by half.
fn pieces_of(bytes: &[u8], len: usize) -> impl Iterator<Item = &[u8]> {
    let last = &bytes[bytes.len().saturating_sub(len)..];
    bytes.windows(len).step_by(len / 2).chain([last])
}

/// Base64 turns three bytes into four letters, so the letters of a value depend on the number of
/// bytes before it. Returns those that depend on nothing else, for each number and each alphabet.
fn in_base64(value: &[u8]) -> Vec<String> {
    const BITS_PER_LETTER: usize = 6;
    let mut spellings = Vec::new();
    for before in 0..3 {
        let shifted = [&[0, 0][..before], value].concat();
        let own = (8 * before).div_ceil(BITS_PER_LETTER)..8 * shifted.len() / BITS_PER_LETTER;
        for alphabet in [STANDARD_NO_PAD, URL_SAFE_NO_PAD] {
            spellings.push(alphabet.encode(&shifted)[own.clone()].to_owned());
        }
    }
    spellings.dedup();
    spellings
}
