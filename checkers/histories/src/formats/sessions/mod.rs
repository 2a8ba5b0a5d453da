//! The formats of other isolation checkers: Plume, PolySI, AWDIT, dbcop and Cobra.
//!
//! They all list sessions of transactions that read and write registers. They have no times, so
//! only the transactions of one session are ordered. A reader produces a list of
//! [`SessionTransaction`]s, and [`source`] turns it into a history for the model `rw-register`.

mod binary;
mod text;

use std::collections::BTreeSet;

use serde_json::Value as Json;

pub(super) use binary::{has_bincode_header, read_cobra, read_dbcop_bincode};
pub(super) use text::{
    is_awdit_test, read_awdit_test, read_dbcop_json, read_dbcop_text, read_plume,
};

use super::untyped::{Actor, Event, Marks, RecordPosition, Untyped};
use super::{Format, Source};
use seedbed_checkers::history::{HistoryError, Kind};
use seedbed_checkers::value::Value;

/// A transaction as these formats record it.
struct SessionTransaction {
    session: u32,
    /// The line of its first step, or its number in a binary file.
    line: usize,
    outcome: Kind,
    steps: Vec<RegisterStep>,
}

struct RegisterStep {
    is_write: bool,
    key: Json,
    /// `None` if a read found the initial state.
    value: Option<u64>,
}

impl RegisterStep {
    fn writes_zero(&self) -> bool {
        self.is_write && self.value == Some(0)
    }

    fn micro_op(&self) -> Json {
        let name = if self.is_write { "w" } else { "r" };
        Json::Array(vec![name.into(), self.key.clone(), self.value.map_or(Json::Null, number)])
    }

    /// The step as its invocation has it: a read has no value yet.
    fn invoked_micro_op(&self) -> Json {
        let value = self.value.filter(|_| self.is_write);
        RegisterStep { is_write: self.is_write, key: self.key.clone(), value }.micro_op()
    }
}

/// A key or a value. Hashes may exceed the range of [`Value::Int`], so they become strings.
fn number(number: u64) -> Json {
    i64::try_from(number).map_or_else(|_| number.to_string().into(), Json::from)
}

/// Builds a history in which every key starts with the value 0.
///
/// Some tools write that initial state in transactions at the start of a session. Nothing in the
/// file would order them before the other sessions, so they are left out.
fn source_from_zero(
    format: Format,
    mut transactions: Vec<SessionTransaction>,
) -> Result<Source, HistoryError> {
    let mut started_sessions = BTreeSet::new();
    transactions.retain(|transaction| {
        if !transaction.steps.iter().all(RegisterStep::writes_zero) {
            started_sessions.insert(transaction.session);
        }
        !transaction.steps.is_empty() && started_sessions.contains(&transaction.session)
    });
    Ok(Source { initial: Some(Value::Int(0)), ..source(format, transactions)? })
}

fn source(format: Format, transactions: Vec<SessionTransaction>) -> Result<Source, HistoryError> {
    let mut events = Vec::new();
    for (index, transaction) in transactions.into_iter().enumerate() {
        let completion = Event {
            place: RecordPosition { line: transaction.line, record: index + 1 },
            actor: Actor::Number(transaction.session),
            kind: transaction.outcome,
            f: "txn".to_owned(),
            key: None,
            value: transaction.steps.iter().map(RegisterStep::micro_op).collect(),
            time: None,
            error: None,
            marks: Marks::default(),
        };
        let value = transaction.steps.iter().map(RegisterStep::invoked_micro_op).collect();
        events.push(Event { kind: Kind::Invoke, value, ..completion.clone() });
        events.push(completion);
    }
    let calls = Untyped { has_only_ends: true, ..Untyped::pair_as_timed(events)? };
    let mut source = Source::of_calls(format, calls);
    source.notes.push("the file has no times, so no level checks real-time order".to_owned());
    Ok(source)
}
