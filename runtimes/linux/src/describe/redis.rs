//! Describes the commands and replies of Redis, in the protocols RESP2 and RESP3.

use crate::describe::stream::{Parser, Unparsed, message_of};
use crate::describe::values::{
    VALUE_CHARS_MAX, VALUES_MAX, as_text, one_line, show_binary, show_text,
};

const LINE_END: &[u8] = b"\r\n";
/// Real replies are nested far less deeply.
const DEPTH_MAX: usize = 32;

pub(crate) fn detect(first: &[u8]) -> Option<Box<dyn Parser>> {
    let (kind, line) = first_line(first).ok()?;
    let is_redis = match kind {
        b'+' | b'-' => line.starts_with(|letter: char| letter.is_ascii_uppercase()),
        b'*' | b'%' | b'$' | b':' => line.parse::<i64>().is_ok(),
        _ => false,
    };
    is_redis.then(|| Box::new(Redis::default()) as _)
}

/// It reads one value at a time, so neither a long nor a deep reply needs much memory.
#[derive(Default)]
struct Redis {
    /// The number of missing items of each open list, outermost first.
    missing: Vec<usize>,
    /// The first values and brackets of the current message.
    words: Vec<String>,
}

/// The type of the next value, and the rest of its first line.
fn first_line(bytes: &[u8]) -> Result<(u8, &str), Unparsed> {
    let (kind, rest) = bytes.split_first().ok_or(Unparsed::Incomplete)?;
    let end = rest.windows(2).position(|pair| pair == LINE_END).ok_or(Unparsed::Incomplete)?;
    Ok((*kind, as_text(&rest[..end]).ok_or(Unparsed::Invalid)?))
}

fn show_string(bytes: &[u8]) -> String {
    match as_text(bytes).map(|text| one_line(text, VALUE_CHARS_MAX)) {
        Some(text) if text.is_empty() || text.contains(' ') => format!("\"{text}\""),
        Some(text) => text,
        None => show_binary(bytes),
    }
}

impl Redis {
    fn push_word(&mut self, word: &str) {
        if self.words.len() <= VALUES_MAX {
            self.words.push(if self.words.len() < VALUES_MAX { word } else { "..." }.to_owned());
        }
    }

    /// The outermost list has no brackets, so that a command looks as it is typed.
    fn open_list(&mut self, items: usize) {
        if !self.missing.is_empty() {
            self.push_word("[");
        }
        self.missing.push(items);
    }

    /// Returns the message, if this value completes it.
    fn add_value(&mut self, value: &str) -> Option<String> {
        self.push_word(value);
        while let Some(missing) = self.missing.pop() {
            if missing > 1 {
                self.missing.push(missing - 1);
                return None;
            }
            if !self.missing.is_empty() {
                self.push_word("]");
            }
        }
        let mut words = std::mem::take(&mut self.words);
        // People share pages, so a login shows no password.
        if ["AUTH", "HELLO"].iter().any(|login| words[0].eq_ignore_ascii_case(login))
            && let Some(start) = words.iter().position(|word| word.eq_ignore_ascii_case("AUTH"))
        {
            words.truncate(start + 1);
        }
        Some(words.join(" "))
    }
}

impl Parser for Redis {
    fn parse(&mut self, bytes: &[u8], parts: &mut Vec<String>) -> Result<usize, Unparsed> {
        let (kind, line) = first_line(bytes)?;
        let mut len = 1 + line.len() + LINE_END.len();
        let count = line.parse::<u32>().map(|count| count as usize).map_err(|_| Unparsed::Invalid);
        let value = match (kind, line) {
            (b'+' | b':' | b',' | b'(', _) => show_text(line.as_bytes()),
            (b'-', _) => format!("(error) {}", show_text(line.as_bytes())),
            (b'#', _) => (line == "t").to_string(),
            (b'_', _) | (b'$' | b'*', "-1") => "(nil)".to_owned(),
            (b'$' | b'=' | b'!', _) => {
                let (start, size) = (len, count?);
                len += size + LINE_END.len();
                match message_of(bytes, len)?.get(start..start + size) {
                    Some(string) => show_string(string),
                    None => format!("<{size} bytes>"),
                }
            }
            (b'*' | b'~' | b'>' | b'%', "0") => "(empty)".to_owned(),
            (b'*' | b'~' | b'>' | b'%', _) if self.missing.len() < DEPTH_MAX => {
                // A map has a key and a value for each entry.
                self.open_list(if kind == b'%' { 2 * count? } else { count? });
                return Ok(len);
            }
            _ => return Err(Unparsed::Invalid),
        };
        parts.extend(self.add_value(&value));
        Ok(len)
    }
}
