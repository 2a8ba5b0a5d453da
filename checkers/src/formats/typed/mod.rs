//! What calls mean: from names and plain values to the operations of a model.
//!
//! A record of our own [`crate::json_lines`] already holds an operation of a model. Everybody
//! else's has a name, such as `:cas`, and a value, such as `[1 2]`; [`Translate`] says for each
//! kind of operation which names it goes by and what their values are. The rules for ends are
//! the same everywhere:
//!
//! - `ok` is an answer. What was asked counts as it was asked, whatever the end repeats of it.
//! - `fail` means that the operation never took place, with three exceptions, which are answers:
//!   a compare-and-set that failed without an error or because the comparison did; a read that
//!   failed because there is nothing (`:not-found`), and a dequeue or pop that failed because
//!   there is nothing (`:empty`).
//! - `info`, and no end at all, mean that nobody knows.
//!
//! Operations on one of many objects name it with `[key value]`, as Jepsen's independent tests
//! do, or with a `:key` beside the value: see [`KeyedOp`].

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use super::jepsen::bare;
use super::untyped::Call;
use super::{Content, Source};
use crate::history::{History, HistoryError, Kind, OperationId, Outcome};
use crate::models::KeyedOp;
use crate::value::Value;

mod logs;
mod objects;
mod operations;
mod scanned;
mod transactions;

pub(crate) use operations::Operations;
pub use scanned::IdOp;
pub(super) use transactions::is_transaction;

/// What a call means.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Meaning<O, R> {
    /// What was asked.
    pub op: O,
    /// How it ended.
    pub outcome: Outcome<R>,
}

/// Why a call means nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Problem {
    /// What was asked is no operation: what was expected, and what was found.
    Asked(String),
    /// What came back is no answer to it.
    Answered(String),
}

impl From<String> for Problem {
    fn from(problem: String) -> Problem {
        Problem::Asked(problem)
    }
}

/// An operation that can be made of a name and values.
pub trait Translate: Sized {
    /// What it may be answered.
    type Ret;

    /// The names by which the operation goes in other formats, with what their values are, for
    /// people.
    const NAMES: &'static [(&'static str, &'static str)];

    /// Says what a call means.
    ///
    /// # Errors
    /// If the name or a value is not one of [`Translate::NAMES`].
    fn translate(call: &Call) -> Result<Meaning<Self, Self::Ret>, Problem>;
}

/// A typed history, and where its operations are in the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Typed<O, R> {
    /// The operations.
    pub history: History<O, R>,
    /// Whether the times are of a clock; if not, they only count the records.
    pub is_timed: bool,
    /// For each operation the lines of its invocation and of its end, if it has one.
    pub lines: Vec<(usize, Option<usize>)>,
}

impl<O, R> Typed<O, R> {
    /// Where an operation is.
    pub fn lines_of(&self, id: OperationId) -> (usize, Option<usize>) {
        self.lines[id.index()]
    }
}

/// Gives a history the types of a model's operations.
/// # Errors
/// If an operation or an answer is none of the model's, with its line.
pub fn typed<O>(source: &Source) -> Result<Typed<O, O::Ret>, HistoryError>
where
    O: Translate + DeserializeOwned,
    O::Ret: DeserializeOwned,
{
    Operations::of(source, false)?.typed()
}

/// Whether the operations of a history each name one of many objects.
///
/// Of our own records the first one tells. Of others all do: each has a key beside its value, or
/// has `[key value]`, and one at least is a read, has `[key nil]`, or is a compare-and-set
/// of one key: `[key [old new]]` or `[key old new]`.
pub fn is_keyed(source: &Source) -> bool {
    match &source.content {
        Content::JsonLines(text) => {
            #[derive(Deserialize)]
            struct Head {
                op: Json,
            }
            let first = text.lines().find(|line| !line.trim().is_empty()).unwrap_or_default();
            let head: Result<Head, _> = serde_json::from_str(first);
            head.is_ok_and(|head| head.op.get("key").is_some())
        }
        Content::Calls(untyped) => {
            let calls = &untyped.calls;
            let is_beside = calls.iter().all(|call| call.key.is_some());
            let names_key = |call: &Call| match call.argument.as_array().map(Vec::as_slice) {
                Some([_, of_key]) => Some(
                    of_key.is_null()
                        || call.f == "read"
                        || is_swap(call) && of_key.as_array().is_some(),
                ),
                Some([_, _, _]) if is_swap(call) => Some(true),
                Some(_) | None => None,
            };
            let named: Option<Vec<bool>> = calls.iter().map(names_key).collect();
            let is_named = named.is_some_and(|named| named.contains(&true));
            !calls.is_empty() && (is_beside || is_named)
        }
    }
}

/// The names are those of the operation on one object; each value becomes `[key value]`.
impl<O: Translate> Translate for KeyedOp<Value, O> {
    type Ret = O::Ret;

    const NAMES: &'static [(&'static str, &'static str)] = O::NAMES;

    fn translate(call: &Call) -> Result<Meaning<Self, O::Ret>, Problem> {
        let (key, call) = without_key(call)?;
        let Meaning { op, outcome } = O::translate(&call)?;
        Ok(Meaning { op: KeyedOp { key, op }, outcome })
    }
}

fn is_swap(call: &Call) -> bool {
    ["cas", "compare-and-set"].contains(&call.f.as_str())
}

/// Takes the key off a call: off its value and off its answer.
fn without_key(call: &Call) -> Result<(Value, Call), Problem> {
    let mut call = call.clone();
    if let Some(key) = call.key.take() {
        return Ok((value(&key)?, call));
    }
    let (key, argument) = match call.argument.as_array().map(Vec::as_slice) {
        Some([key, old, new]) if is_swap(&call) => {
            (key.clone(), Json::Array(vec![old.clone(), new.clone()]))
        }
        Some(_) | None => {
            let [key, argument] = pair(&call.argument, "`[key value]` (the model has keys)")?;
            (key.clone(), argument.clone())
        }
    };
    call.argument = argument;
    // Some clients answer without the key.
    if let Some(end) = &mut call.end
        && let Json::Array(pair) = &end.value
        && pair.len() == 2
        && pair[0] == key
    {
        let value = pair[1].clone();
        end.whole_value = Some(std::mem::replace(&mut end.value, value));
    }
    Ok((value(&key)?, call))
}

/// What an end says of an operation; `answer` reads the value of one that is `ok`.
fn outcome<R>(
    call: &Call,
    answer: impl FnOnce(&Json) -> Result<R, String>,
) -> Result<Outcome<R>, Problem> {
    match &call.end {
        None => Ok(Outcome::Info),
        Some(end) => match end.kind {
            Kind::Ok => answer(&end.value).map(Outcome::Ok).map_err(Problem::Answered),
            Kind::Fail => Ok(Outcome::Fail),
            Kind::Info | Kind::Invoke => Ok(Outcome::Info),
        },
    }
}

/// The same, where `fail` with one of these errors is an answer as well. `None` among them
/// stands for no error at all.
fn outcome_or<R>(
    call: &Call,
    errors: &[Option<&str>],
    negative: R,
    answer: impl FnOnce(&Json) -> Result<R, String>,
) -> Result<Outcome<R>, Problem> {
    match &call.end {
        Some(end) if end.kind == Kind::Fail && errors.contains(&error_name(end.error.as_ref())) => {
            Ok(Outcome::Ok(negative))
        }
        Some(_) | None => outcome(call, answer),
    }
}

/// What an error is called: `:timeout`, or the first of `[:timeout "after 5 s"]`.
fn error_name(error: Option<&Json>) -> Option<&str> {
    match error? {
        Json::String(name) => Some(bare(name)),
        Json::Array(parts) => parts.first().and_then(Json::as_str).map(bare).or(Some("")),
        Json::Null | Json::Bool(_) | Json::Number(_) | Json::Object(_) => Some(""),
    }
}

/// Plain data as a value.
fn value(json: &Json) -> Result<Value, String> {
    match json {
        Json::Null => Ok(Value::Nil),
        Json::Bool(truth) => Ok(Value::Bool(*truth)),
        Json::Number(number) => match number.as_i64() {
            Some(number) => Ok(Value::Int(number)),
            None => Err(format!("expected an integer of 64 bits, found {number}")),
        },
        Json::String(text) => Ok(Value::Text(text.clone())),
        Json::Array(values) => values.iter().map(value).collect::<Result<_, _>>().map(Value::List),
        Json::Object(_) => Err(format!("expected a value or a list of values, found {json}")),
    }
}

/// Two values in a list.
fn pair<'a>(json: &'a Json, what: &str) -> Result<[&'a Json; 2], String> {
    match json.as_array().map(Vec::as_slice) {
        Some([first, second]) => Ok([first, second]),
        Some(_) | None => Err(format!("expected {what}, found {json}")),
    }
}

/// A name that no operation has.
fn unknown<T>(call: &Call, names: &[(&str, &str)]) -> Result<T, Problem> {
    Err(unknown_name(&call.f, names))
}

fn unknown_name(name: &str, names: &[(&str, &str)]) -> Problem {
    let names: Vec<&str> = names.iter().map(|(names, _)| *names).collect();
    format!("`{name}` is no operation of this model, which has {}", names.join(", ")).into()
}
