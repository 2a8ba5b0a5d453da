//! Reads the fields of binary messages, and shows statements and values.

/// The most characters of a statement or an error.
const STATEMENT_CHARS_MAX: usize = 500;
/// The most characters of a parameter, a column or an argument.
pub(crate) const VALUE_CHARS_MAX: usize = 100;
/// A list shows this many values.
pub(crate) const VALUES_MAX: usize = 16;
/// A result shows this many rows.
pub(crate) const ROWS_MAX: usize = 3;
/// A connection remembers this many prepared statements.
pub(crate) const STATEMENTS_MAX: usize = 1_000;
/// Longer binary values are only counted. A UUID has this length.
const HEX_BYTES_MAX: usize = 16;

/// The unread fields of a message. Each method returns `None` if the message is too short.
pub(crate) struct Fields<'a>(pub(crate) &'a [u8]);

impl<'a> Fields<'a> {
    pub(crate) fn take(&mut self, len: usize) -> Option<&'a [u8]> {
        self.0.split_off(..len)
    }

    pub(crate) fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.take(N)?.try_into().ok()
    }

    pub(crate) fn byte(&mut self) -> Option<u8> {
        self.array().map(u8::from_be_bytes)
    }

    /// The bytes up to the next NUL, or else up to the end.
    pub(crate) fn string(&mut self) -> &'a [u8] {
        let text = self.0.split(|byte| *byte == 0).next().unwrap_or_default();
        self.0 = self.0.get(text.len() + 1..).unwrap_or_default();
        text
    }
}

pub(crate) fn as_text(bytes: &[u8]) -> Option<&str> {
    let is_printable = |letter: char| !letter.is_control() || letter.is_ascii_whitespace();
    str::from_utf8(bytes).ok().filter(|text| text.chars().all(is_printable))
}

/// A text on one line, without control characters.
pub(crate) fn one_line(text: &str, chars_max: usize) -> String {
    let words = text.split(|letter: char| letter.is_whitespace() || letter.is_control());
    let line = words.filter(|word| !word.is_empty()).collect::<Vec<&str>>().join(" ");
    match line.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}...", &line[..end]),
        None => line,
    }
}

/// Shows a statement, an error or a name.
pub(crate) fn show_text(bytes: &[u8]) -> String {
    one_line(&String::from_utf8_lossy(bytes), STATEMENT_CHARS_MAX)
}

pub(crate) fn show_binary(bytes: &[u8]) -> String {
    if bytes.len() > HEX_BYTES_MAX {
        return format!("<{} bytes>", bytes.len());
    }
    bytes.iter().fold("0x".to_owned(), |text, byte| format!("{text}{byte:02x}"))
}

/// Shows a value like a literal of SQL.
pub(crate) fn show_literal(bytes: &[u8]) -> String {
    let Some(text) = as_text(bytes) else { return show_binary(bytes) };
    let text = one_line(text, VALUE_CHARS_MAX);
    if text.parse::<f64>().is_ok_and(f64::is_finite) { text } else { format!("'{text}'") }
}

/// Lists `count` values in parentheses, as far as they can be read.
pub(crate) fn show_list(count: usize, value: impl FnMut(usize) -> Option<String>) -> String {
    let mut values: Vec<String> = (0..count.min(VALUES_MAX)).map_while(value).collect();
    if values.len() < count {
        values.push("...".to_owned());
    }
    format!("({})", values.join(", "))
}

pub(crate) fn count_rows(count: usize) -> String {
    if count == 1 { "1 row".to_owned() } else { format!("{count} rows") }
}
