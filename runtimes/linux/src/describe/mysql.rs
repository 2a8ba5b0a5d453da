//! Describes the protocol of MySQL and MariaDB. See "Client/Server Protocol" in their manuals.

use std::collections::BTreeMap;

use crate::describe::stream::{Parser, Unparsed, message_of};
use crate::describe::values::{
    Fields, ROWS_MAX, STATEMENTS_MAX, count_rows, show_list, show_literal, show_text,
};

/// The length and the sequence number of a packet.
const HEADER_BYTES: usize = 4;
const PROTOCOL_VERSION: u8 = 10;
/// The bytes of a login between the capabilities and the user.
const LOGIN_GAP_BYTES: usize = 28;

// The capabilities of a client.
const COMPRESS: u32 = 1 << 5;
const SSL: u32 = 1 << 11;
const QUERY_ATTRIBUTES: u32 = 1 << 27;

// The commands.
const QUIT: u8 = 0x01;
const INIT_DB: u8 = 0x02;
const QUERY: u8 = 0x03;
const PING: u8 = 0x0e;
const PREPARE: u8 = 0x16;
const EXECUTE: u8 = 0x17;
const CLOSE: u8 = 0x19;

// The first bytes of replies and values.
const OK: u8 = 0x00;
const NULL: u8 = 0xfb;
const END: u8 = 0xfe;
const ERROR: u8 = 0xff;
/// The length of the reply to `PREPARE`, which also begins with `OK`.
const PREPARED_BYTES: usize = 12;
/// The length of the optional packet between the columns and the rows.
const SEPARATOR_BYTES: usize = 5;

// The types of parameters that have a fixed size.
const TINY: u8 = 1;
const SHORT: u8 = 2;
const LONG: u8 = 3;
const FLOAT: u8 = 4;
const DOUBLE: u8 = 5;
const LONG_LONG: u8 = 8;
const UNSIGNED: u8 = 0x80;

pub(crate) fn detect(first: &[u8]) -> Option<Box<dyn Parser>> {
    match first {
        [_, 0, 0, 0, PROTOCOL_VERSION, b'1'..=b'9', b'.' | b'0'..=b'9', ..] => {
            Some(Box::new(MysqlServer { phase: Phase::Greeting, sequence: 0 }))
        }
        // A login has 19 reserved bytes.
        [_, _, 0, 1, login @ ..] if login.get(9..28)? == [0; 19] && login[..4] != [0; 4] => {
            Some(Box::new(MysqlClient::default()))
        }
        _ => None,
    }
}

struct Packet<'a> {
    /// Each command begins with 0, and its reply with 1.
    sequence: u8,
    fields: Fields<'a>,
    len: usize,
}

fn read_packet(bytes: &[u8]) -> Result<Packet<'_>, Unparsed> {
    let [low, middle, high, sequence] = *bytes.first_chunk().ok_or(Unparsed::Incomplete)?;
    let len = HEADER_BYTES + u32::from_le_bytes([low, middle, high, 0]) as usize;
    Ok(Packet { sequence, fields: Fields(&message_of(bytes, len)?[HEADER_BYTES..]), len })
}

fn read_unsigned(fields: &mut Fields<'_>, len: usize) -> Option<u64> {
    Some(fields.take(len)?.iter().rev().fold(0, |high, byte| high << 8 | u64::from(*byte)))
}

/// Reads a length-encoded integer.
fn read_count(fields: &mut Fields<'_>) -> Option<usize> {
    let len = match fields.byte()? {
        0xfc => 2,
        0xfd => 3,
        0xfe => 8,
        count => return Some(count.into()),
    };
    read_unsigned(fields, len)?.try_into().ok()
}

fn read_value(fields: &mut Fields<'_>) -> Option<String> {
    if fields.0.first() == Some(&NULL) {
        return fields.byte().map(|_| "NULL".to_owned());
    }
    let len = read_count(fields)?;
    fields.take(len).map(show_literal)
}

fn read_parameter(fields: &mut Fields<'_>, [kind, flags]: [u8; 2]) -> Option<String> {
    let len = match kind {
        TINY => 1,
        SHORT => 2,
        LONG => 4,
        LONG_LONG => 8,
        FLOAT => return Some(format!("{:?}", f32::from_le_bytes(fields.array()?))),
        DOUBLE => return Some(format!("{:?}", f64::from_le_bytes(fields.array()?))),
        _ => return read_value(fields),
    };
    let (number, unused_bits) = (read_unsigned(fields, len)?, 64 - 8 * len);
    let signed = ((number << unused_bits) as i64) >> unused_bits;
    Some(if flags & UNSIGNED == 0 { signed.to_string() } else { number.to_string() })
}

struct Statement {
    text: String,
    parameters: usize,
    /// The type and flags of each parameter. A client may send them only once.
    types: Vec<[u8; 2]>,
}

impl Statement {
    fn new(text: &[u8]) -> Statement {
        let outside_quotes = text.split(|byte| *byte == b'\'').step_by(2).flatten();
        let parameters = outside_quotes.filter(|byte| **byte == b'?').count();
        Statement { text: show_text(text), parameters, types: Vec::new() }
    }

    fn show_parameters(&mut self, fields: &mut Fields<'_>, has_names: bool) -> Option<String> {
        let _flags_and_iterations = fields.take(5)?;
        let count = if has_names { read_count(fields)? } else { self.parameters };
        let nulls = fields.take(count.div_ceil(8))?;
        let has_types = fields.byte()? == 1;
        if has_types {
            self.types.clear();
            for _ in 0..count {
                self.types.push(fields.array()?);
                if has_names {
                    read_value(fields)?;
                }
            }
        }
        Some(show_list(count, |index| match nulls[index / 8] >> (index % 8) & 1 {
            0 => read_parameter(fields, *self.types.get(index)?),
            _ => Some("NULL".to_owned()),
        }))
    }
}

#[derive(Default)]
struct MysqlClient {
    /// `None` before the login.
    capabilities: Option<u32>,
    statements: BTreeMap<u64, Statement>,
    /// The statements that have not been executed. Only the server's direction has their ids.
    unused: Vec<Statement>,
}

impl MysqlClient {
    fn has(&self, capabilities: u32) -> bool {
        self.capabilities.is_some_and(|own| own & capabilities != 0)
    }

    fn log_in(&mut self, fields: &mut Fields<'_>) -> Option<String> {
        self.capabilities = Some(u32::from_le_bytes(fields.array()?));
        fields.take(LOGIN_GAP_BYTES)?;
        if self.has(SSL) {
            return Some("request encryption".to_owned());
        }
        Some(format!("log in as {}", show_text(fields.string())))
    }

    fn describe_command(&mut self, fields: &mut Fields<'_>) -> Option<String> {
        Some(match fields.byte()? {
            QUIT => "log out".to_owned(),
            INIT_DB => format!("USE {}", show_text(fields.0)),
            QUERY => show_text(fields.0),
            PING => "ping".to_owned(),
            PREPARE => {
                self.unused.truncate(STATEMENTS_MAX);
                self.unused.push(Statement::new(fields.0));
                format!("prepare {}", show_text(fields.0))
            }
            EXECUTE => self.execute(fields)?,
            CLOSE => {
                self.statements.remove(&read_unsigned(fields, 4)?);
                "close a statement".to_owned()
            }
            _ => return None,
        })
    }

    fn execute(&mut self, fields: &mut Fields<'_>) -> Option<String> {
        let (id, has_names) = (read_unsigned(fields, 4)?, self.has(QUERY_ATTRIBUTES));
        // With several candidates for a new id, a guess could show the wrong statement.
        if !self.statements.contains_key(&id) && self.unused.len() == 1 {
            if self.statements.len() == STATEMENTS_MAX {
                self.statements.pop_first();
            }
            self.statements.insert(id, self.unused.remove(0));
        }
        let Some(statement) = self.statements.get_mut(&id) else {
            return Some(format!("execute statement {id}"));
        };
        Some(match statement.show_parameters(fields, has_names) {
            Some(values) => format!("{} with {values}", statement.text),
            None => statement.text.clone(),
        })
    }
}

impl Parser for MysqlClient {
    fn parse(&mut self, bytes: &[u8], parts: &mut Vec<String>) -> Result<usize, Unparsed> {
        if self.has(SSL | COMPRESS) {
            return Err(Unparsed::Invalid);
        }
        let Packet { sequence, mut fields, len } = read_packet(bytes)?;
        match sequence {
            0 => parts.extend(self.describe_command(&mut fields)),
            1 => {
                *self = MysqlClient::default();
                parts.extend(self.log_in(&mut fields));
            }
            // The raw bytes could be a password.
            _ => parts.push("credentials or data".to_owned()),
        }
        Ok(len)
    }
}

struct MysqlServer {
    phase: Phase,
    /// The sequence number of the previous packet.
    sequence: u8,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Greeting,
    Login,
    Idle,
    Columns { count: usize },
    Rows { columns: usize, count: usize },
}

impl MysqlServer {
    fn begin_reply(&mut self, fields: &mut Fields<'_>) -> Option<String> {
        self.phase = Phase::Idle;
        match fields.0 {
            [OK, ..] if fields.0.len() == PREPARED_BYTES => Some("prepared".to_owned()),
            [OK, rest @ ..] => Some(format!("OK, {}", count_rows(read_count(&mut Fields(rest))?))),
            _ => {
                self.phase = Phase::Columns { count: read_count(fields)? };
                None
            }
        }
    }

    fn describe(&mut self, fields: &mut Fields<'_>, is_first: bool) -> Option<String> {
        match (self.phase, fields.0) {
            (
                _,
                [ERROR, low, high, b'#', _, _, _, _, _, text @ ..] | [ERROR, low, high, text @ ..],
            ) => Some(format!("ERROR {}: {}", u16::from_le_bytes([*low, *high]), show_text(text))),
            _ if is_first => self.begin_reply(fields),
            (Phase::Greeting, _) => {
                self.phase = Phase::Login;
                Some(format!("server {}", show_text(fields.string())))
            }
            (Phase::Login, [OK, ..]) => Some("logged in".to_owned()),
            (Phase::Login, _) => Some("authentication".to_owned()),
            (Phase::Idle, _) | (Phase::Columns { .. }, [3, b'd', b'e', b'f', _, ..]) => None,
            (Phase::Columns { count }, body) => {
                self.phase = Phase::Rows { columns: count, count: 0 };
                let is_separator = body.len() == SEPARATOR_BYTES && body[0] == END;
                if is_separator { None } else { self.describe(fields, false) }
            }
            (Phase::Rows { count, .. }, [END, ..]) => {
                self.phase = Phase::Idle;
                Some(count_rows(count))
            }
            (Phase::Rows { columns, count }, body) => {
                self.phase = Phase::Rows { columns, count: count + 1 };
                // The binary rows of a prepared statement begin with 0. They are only counted.
                let is_shown = count < ROWS_MAX && body.first() != Some(&0);
                is_shown.then(|| show_list(columns, |_| read_value(fields)))
            }
        }
    }
}

impl Parser for MysqlServer {
    fn parse(&mut self, bytes: &[u8], parts: &mut Vec<String>) -> Result<usize, Unparsed> {
        // The packets of a login are short. The header of TLS would read as a long one.
        if self.phase == Phase::Login && matches!(bytes, [_, _, 1..=u8::MAX, ..]) {
            return Err(Unparsed::Invalid);
        }
        let Packet { sequence, mut fields, len } = read_packet(bytes)?;
        // In a long result, the sequence number wraps around.
        let is_within_result = matches!(self.phase, Phase::Columns { .. } | Phase::Rows { .. });
        let is_first = sequence == 1 && !(is_within_result && self.sequence == 0);
        self.sequence = sequence;
        parts.extend(self.describe(&mut fields, is_first));
        Ok(len)
    }
}
