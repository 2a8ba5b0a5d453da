//! The text formats with sessions.

use std::collections::{BTreeMap, BTreeSet};

use seedbed_checkers::history::{HistoryError, Kind};
use seedbed_checkers::interner::Interner;
use serde::Deserialize;
use serde_json::Value as Json;
use serde_json::value::RawValue;

use super::{RegisterStep, SessionTransaction, number, source, source_from_zero};
use crate::formats::jepsen::{LineCounter, json_error, without_position};
use crate::formats::{Format, Source};

/// Plume gives this transaction number to the steps of all aborted transactions.
const ABORTED: i64 = -1;

/// A line of Plume's format.
struct PlumeLine {
    step: RegisterStep,
    session: i64,
    transaction: i64,
}

/// Reads lines such as `r(7,20,1,5)`: key, value, session and transaction. The lines of different
/// transactions may be interleaved. The first lines of a session's transactions give their order.
pub(in crate::formats) fn read_plume(text: &str) -> Result<Source, HistoryError> {
    let mut transactions: Vec<SessionTransaction> = Vec::new();
    let mut sessions: Interner<i64> = Interner::default();
    let mut indices: BTreeMap<(i64, i64), usize> = BTreeMap::new();
    for (line, content) in (1..).zip(text.lines()) {
        let content = content.trim();
        if content.is_empty() {
            continue;
        }
        let Some(PlumeLine { step, session, transaction }) = plume_line(content) else {
            let expected = "expected `r(key,value,session,transaction)` or the same with `w`";
            let found: String = content.chars().take(40).collect();
            return Err(HistoryError::new(format!("{expected}, found `{found}`")).on_line(line));
        };
        // Each aborted step counts as a transaction of its own.
        let (index, outcome) = if transaction == ABORTED {
            (transactions.len(), Kind::Fail)
        } else {
            (*indices.entry((session, transaction)).or_insert(transactions.len()), Kind::Ok)
        };
        if index == transactions.len() {
            let session = sessions.intern(session);
            transactions.push(SessionTransaction { session, line, outcome, steps: Vec::new() });
        }
        transactions[index].steps.push(step);
    }
    source_from_zero(Format::Plume, transactions)
}

fn plume_line(line: &str) -> Option<PlumeLine> {
    let (name, fields) = line.strip_suffix(')')?.split_once('(')?;
    let is_write = match name {
        "w" => true,
        "r" => false,
        _ => return None,
    };
    // Java writes a large hash as a negative number.
    let unsigned = |text: &str| text.parse().or_else(|_| text.parse().map(i64::cast_unsigned)).ok();
    let fields: Vec<&str> = fields.split(',').map(str::trim).collect();
    let [key, value, session, transaction] = fields[..] else { return None };
    Some(PlumeLine {
        step: RegisterStep { is_write, key: number(unsigned(key)?), value: Some(unsigned(value)?) },
        session: session.parse().ok()?,
        transaction: transaction.parse().ok()?,
    })
}

/// Whether the first line after any separators is like `w 7 20`.
pub(in crate::formats) fn is_awdit_test(head: &str) -> bool {
    let steps = head.trim_start_matches(|c: char| c == '-' || c == '=' || c.is_whitespace());
    steps.lines().next().and_then(awdit_step).is_some()
}

/// Reads AWDIT's format `test`. A line of `-` ends a transaction, and a line of `=` ends a session.
/// Keys have no initial value, so 0 is an ordinary value.
pub(in crate::formats) fn read_awdit_test(text: &str) -> Result<Source, HistoryError> {
    let mut transactions = Vec::new();
    let mut open = None;
    let mut session = 0;
    for (line, content) in (1..).zip(text.lines().map(str::trim)) {
        if content.is_empty() {
            continue;
        }
        if let Some(step) = awdit_step(content) {
            let empty = SessionTransaction { session, line, outcome: Kind::Ok, steps: Vec::new() };
            open.get_or_insert(empty).steps.push(step);
        } else if content.chars().all(|c| c == '-' || c == '=') {
            transactions.extend(open.take());
            if content.contains('=') {
                session += 1;
            }
        } else {
            let expected = "expected `r KEY VALUE`, `w KEY VALUE`, `---` or `===`";
            let found: String = content.chars().take(40).collect();
            return Err(HistoryError::new(format!("{expected}, found `{found}`")).on_line(line));
        }
    }
    transactions.extend(open);
    source(Format::AwditTest, transactions)
}

fn awdit_step(line: &str) -> Option<RegisterStep> {
    let words: Vec<&str> = line.split_whitespace().collect();
    let [name @ ("r" | "w"), key, value] = words[..] else { return None };
    let value = Some(value.parse().ok()?);
    Some(RegisterStep { is_write: name == "w", key: number(key.parse().ok()?), value })
}

/// Reads dbcop's `.hist` files: `[x:=1 y==2 z==?]` is a transaction, `[...]!` an aborted one, and a
/// line of dashes starts the next session.
pub(in crate::formats) fn read_dbcop_text(text: &str) -> Result<Source, HistoryError> {
    let mut transactions = Vec::new();
    let mut session = 1;
    for (line, content) in (1..).zip(text.lines()) {
        let mut rest = content.split("//").next().unwrap_or_default().trim();
        if !rest.is_empty() && rest.chars().all(|c| c == '-') {
            session += 1;
            continue;
        }
        while !rest.is_empty() {
            let parts = rest.strip_prefix('[').and_then(|inside| inside.split_once(']'));
            let steps = parts.and_then(|(inside, _)| inside.split_whitespace().map(step).collect());
            let (Some((_, after)), Some(steps)) = (parts, steps) else {
                let problem =
                    format!("expected a transaction such as `[x:=1 y==2]`, found `{rest}`");
                return Err(HistoryError::new(problem).on_line(line));
            };
            let outcome = if after.starts_with('!') { Kind::Fail } else { Kind::Ok };
            transactions.push(SessionTransaction { session, line, outcome, steps });
            rest = after.trim_start_matches('!').trim_start();
        }
    }
    dbcop_source(Format::DbcopText, transactions)
}

fn step(word: &str) -> Option<RegisterStep> {
    if let Some((key, version)) = word.split_once(":=") {
        let value = Some(version.parse().ok()?);
        return Some(RegisterStep { is_write: true, key: key.into(), value });
    }
    let (key, version) = word.split_once("==")?;
    let value = if version == "?" { None } else { Some(version.parse().ok()?) };
    Some(RegisterStep { is_write: false, key: key.into(), value })
}

/// A file of `dbcop generate`. The sessions may also stand alone, without this wrapper.
#[derive(Deserialize)]
struct DbcopFile<'a> {
    #[serde(borrow)]
    data: Vec<Vec<&'a RawValue>>,
}

#[derive(Deserialize)]
struct DbcopTransaction {
    events: Vec<DbcopEvent>,
    committed: bool,
}

#[derive(Deserialize)]
enum DbcopEvent {
    Read {
        variable: Json,
        version: Option<u64>,
    },
    Write {
        variable: Json,
        version: u64,
    },
    /// `["r", 1, null]` or `["w", 0, 1]`.
    #[serde(untagged)]
    Compact(CompactName, Json, Option<u64>),
}

#[derive(PartialEq, Deserialize)]
enum CompactName {
    #[serde(rename = "r")]
    Read,
    #[serde(rename = "w")]
    Write,
}

pub(in crate::formats) fn read_dbcop_json(text: &str) -> Result<Source, HistoryError> {
    let sessions: Vec<Vec<&RawValue>> = if text.trim_start().starts_with('{') {
        serde_json::from_str::<DbcopFile<'_>>(text).map_err(json_error)?.data
    } else {
        serde_json::from_str(text).map_err(json_error)?
    };
    let mut lines = LineCounter { text, offset: 0, line: 1 };
    let mut transactions = Vec::new();
    for (session, raw_transactions) in (1..).zip(sessions) {
        for raw in raw_transactions {
            let line = lines.line_of(raw.get());
            let DbcopTransaction { events, committed } = serde_json::from_str(raw.get())
                .map_err(|error| HistoryError::new(without_position(&error)).on_line(line))?;
            let steps = events.into_iter().map(|event| match event {
                DbcopEvent::Read { variable, version } => {
                    RegisterStep { is_write: false, key: variable, value: version }
                }
                DbcopEvent::Write { variable, version } => {
                    RegisterStep { is_write: true, key: variable, value: Some(version) }
                }
                DbcopEvent::Compact(name, key, value) => {
                    RegisterStep { is_write: name == CompactName::Write, key, value }
                }
            });
            let outcome = if committed { Kind::Ok } else { Kind::Fail };
            transactions.push(SessionTransaction {
                session,
                line,
                outcome,
                steps: steps.collect(),
            });
        }
    }
    dbcop_source(Format::DbcopJson, transactions)
}

/// In these formats, version 0 of a variable is its initial state, unless a committed transaction
/// writes that version.
fn dbcop_source(
    format: Format,
    mut transactions: Vec<SessionTransaction>,
) -> Result<Source, HistoryError> {
    let committed = transactions.iter().filter(|transaction| transaction.outcome == Kind::Ok);
    let steps = committed.flat_map(|transaction| &transaction.steps);
    let with_written_zero: BTreeSet<String> =
        steps.filter(|step| step.writes_zero()).map(|step| step.key.to_string()).collect();
    for step in transactions.iter_mut().flat_map(|transaction| &mut transaction.steps) {
        let reads_zero = !step.is_write && step.value == Some(0);
        if reads_zero && !with_written_zero.contains(&step.key.to_string()) {
            step.value = None;
        }
    }
    source(format, transactions)
}
