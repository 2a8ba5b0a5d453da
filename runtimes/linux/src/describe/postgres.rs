//! Describes version 3 of PostgreSQL's protocol. See "Message Formats" in its manual.

use std::collections::BTreeMap;

use crate::describe::stream::{Parser, Unparsed, message_of};
use crate::describe::values::{
    Fields, ROWS_MAX, STATEMENTS_MAX, as_text, count_rows, show_list, show_literal, show_text,
};

/// The type and the length of a message.
const HEADER_BYTES: usize = 5;
/// The server rejects longer messages.
const LEN_MAX: usize = 1 << 30;

// The codes of the messages that open a connection. These messages have no type.
const CANCEL_REQUEST: u32 = 80_877_102;
const SSL_REQUEST: u32 = 80_877_103;
const GSS_REQUEST: u32 = 80_877_104;
const MAJOR_VERSION: u32 = 3;

pub(crate) fn detect(first: &[u8]) -> Option<Box<dyn Parser>> {
    match *first {
        [0, 0, _, _, a, b, c, d, ..] => {
            let code = u32::from_be_bytes([a, b, c, d]);
            let is_known = code >> 8 == MAJOR_VERSION << 8
                || [CANCEL_REQUEST, SSL_REQUEST, GSS_REQUEST].contains(&code);
            is_known.then(|| Box::new(PostgresClient::default()) as _)
        }
        // The server declines encryption with a single letter.
        [b'N', ref rest @ ..] => detect(rest),
        [b'R', 0, 0, 0, _, 0, 0, 0, ..] | [b'E', 0, 0, _, _, b'S', ..] => {
            Some(Box::new(PostgresServer::default()))
        }
        _ => None,
    }
}

/// A message with a type.
struct Frame<'a> {
    kind: u8,
    fields: Fields<'a>,
    len: usize,
}

fn read_frame(bytes: &[u8]) -> Result<Frame<'_>, Unparsed> {
    let [kind, len @ ..] = *bytes.first_chunk::<HEADER_BYTES>().ok_or(Unparsed::Incomplete)?;
    let len = 1 + u32::from_be_bytes(len) as usize;
    if !kind.is_ascii_alphanumeric() || !(HEADER_BYTES..LEN_MAX).contains(&len) {
        return Err(Unparsed::Invalid);
    }
    Ok(Frame { kind, fields: Fields(&message_of(bytes, len)?[HEADER_BYTES..]), len })
}

fn read_count(fields: &mut Fields<'_>) -> Option<usize> {
    fields.array().map(u16::from_be_bytes).map(usize::from)
}

/// The parameters of a statement, or the columns of a row. `None` if there are none.
fn show_values(fields: &mut Fields<'_>) -> Option<String> {
    let count = read_count(fields).filter(|count| *count > 0)?;
    Some(show_list(count, |_| match usize::try_from(i32::from_be_bytes(fields.array()?)) {
        Ok(len) => fields.take(len).map(show_value),
        Err(_) => Some("NULL".to_owned()),
    }))
}

/// The type of a binary value travels in the other direction. So a value counts as an integer if it
/// has the size of one and is small. Usual floats and timestamps are not small.
fn show_value(bytes: &[u8]) -> String {
    let number = match *bytes {
        [a, b] if as_text(bytes).is_none() => i16::from_be_bytes([a, b]).into(),
        [a @ (0 | 0xff), b, c, d] => i32::from_be_bytes([a, b, c, d]).into(),
        [a @ (0 | 0xff), b, c, d, e, f, g, h] if a == b => {
            i64::from_be_bytes([a, b, c, d, e, f, g, h])
        }
        _ => return show_literal(bytes),
    };
    number.to_string()
}

#[derive(Default)]
struct PostgresClient {
    /// The text of each prepared statement, by its name.
    statements: BTreeMap<String, String>,
}

fn describe_opening(mut fields: Fields<'_>) -> Option<String> {
    let _len = fields.take(4)?;
    let mut text = match u32::from_be_bytes(fields.array()?) {
        CANCEL_REQUEST => return Some("cancel the query".to_owned()),
        SSL_REQUEST | GSS_REQUEST => return Some("request encryption".to_owned()),
        _ => "log in".to_owned(),
    };
    while !fields.0.is_empty() {
        match (fields.string(), fields.string()) {
            (b"user", user) => text += &format!(" as {}", show_text(user)),
            (b"database", database) => text += &format!(" to {}", show_text(database)),
            _ => {}
        }
    }
    Some(text)
}

impl PostgresClient {
    fn prepare(&mut self, fields: &mut Fields<'_>) -> String {
        let (name, statement) = (show_text(fields.string()), show_text(fields.string()));
        if self.statements.len() == STATEMENTS_MAX {
            self.statements.pop_first();
        }
        self.statements.insert(name, statement.clone());
        format!("prepare {statement}")
    }

    fn bind(&self, fields: &mut Fields<'_>, parts: &mut Vec<String>) -> Option<String> {
        let (_portal, name) = (fields.string(), show_text(fields.string()));
        let statement = self.statements.get(&name).cloned();
        let statement = statement.unwrap_or_else(|| format!("execute {name}"));
        // Many drivers prepare and execute a statement in one write.
        parts.pop_if(|last| *last == format!("prepare {statement}"));
        let formats = read_count(fields)?;
        fields.take(2 * formats)?;
        let values = show_values(fields).map(|values| format!(" with {values}"));
        Some(statement + &values.unwrap_or_default())
    }
}

impl Parser for PostgresClient {
    fn parse(&mut self, bytes: &[u8], parts: &mut Vec<String>) -> Result<usize, Unparsed> {
        if let [0, 0, high, low, ..] = *bytes {
            let len = usize::from(u16::from_be_bytes([high, low]));
            parts.push(describe_opening(Fields(message_of(bytes, len)?)).ok_or(Unparsed::Invalid)?);
            return Ok(len);
        }
        let Frame { kind, mut fields, len } = read_frame(bytes)?;
        let text = match kind {
            b'Q' => Some(show_text(fields.string())),
            b'P' => Some(self.prepare(&mut fields)),
            b'B' => self.bind(&mut fields, parts),
            b'p' => Some("credentials".to_owned()),
            b'd' => Some(format!("copy {}", show_literal(fields.0))),
            b'c' => Some("end of the copy".to_owned()),
            b'X' => Some("log out".to_owned()),
            b'S' if parts.is_empty() => Some("sync".to_owned()),
            _ => None,
        };
        parts.extend(text);
        Ok(len)
    }
}

#[derive(Default)]
struct PostgresServer {
    /// The rows of the current result so far.
    rows: usize,
}

/// An error or a notice, with its severity, code, message and detail.
fn describe_report(fields: &mut Fields<'_>) -> String {
    let mut text = Vec::new();
    while let Some(kind) = fields.byte() {
        let (value, separator) = match (kind, fields.string()) {
            (b'S' | b'C', value) => (value, " "),
            (b'M', value) => (value, ": "),
            (b'D', value) => (value, ". "),
            _ => continue,
        };
        text.extend([separator.as_bytes(), value].concat());
    }
    show_text(&text)
}

/// The tag `SELECT 2` would look like a query, and `INSERT 0 1` has an obsolete field.
fn describe_completion(tag: &str) -> String {
    let command = tag.split(' ').next().unwrap_or_default();
    match tag.rsplit(' ').next().and_then(|count| count.parse().ok()) {
        Some(count) if command == "SELECT" => count_rows(count),
        Some(count) => format!("{command} done, {}", count_rows(count)),
        None => format!("{tag} done"),
    }
}

impl Parser for PostgresServer {
    fn parse(&mut self, bytes: &[u8], parts: &mut Vec<String>) -> Result<usize, Unparsed> {
        // This `N` has declined encryption. A notice cannot be so long.
        if let [b'N', b'N' | b'R' | b'E', ..] = bytes {
            return Ok(1);
        }
        let Frame { kind, mut fields, len } = read_frame(bytes)?;
        self.rows = if kind == b'D' { self.rows + 1 } else { 0 };
        let text = match kind {
            b'R' if fields.0 == [0; 4] => Some("logged in".to_owned()),
            b'R' => Some("authentication".to_owned()),
            b'D' if self.rows <= ROWS_MAX => show_values(&mut fields),
            b'D' if self.rows == ROWS_MAX + 1 => Some("...".to_owned()),
            b'C' => Some(describe_completion(&show_text(fields.string()))),
            b'E' | b'N' => Some(describe_report(&mut fields)),
            b'A' => fields.take(4).map(|_sender| format!("notification {}", show_text(fields.0))),
            b't' => Some("prepared".to_owned()),
            b'Z' if parts.is_empty() => Some("ready".to_owned()),
            _ => None,
        };
        parts.extend(text);
        Ok(len)
    }
}
