//! The model-independent form of a file's operations. Only [`Operations::typed`] is compiled once
//! per model.

use std::borrow::Cow;

use seedbed_checkers::history::{
    History, HistoryError, Kind, OperationId, Outcome, Record, completion_mismatch,
};
use seedbed_checkers::interner::Interner;
use seedbed_checkers::models::KeyedOp;
use seedbed_checkers::value::Value;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;
use serde_json::value::RawValue;

use super::super::jepsen::{bare, without_position};
use super::super::untyped::{Completion, Untyped, UntypedCall};
use super::super::{Content, Source, contradiction};
use super::{Translate, TranslateError, Typed, TypedCall, without_key};

/// The operations of a file, paired and in order.
#[derive(Clone)]
pub(crate) struct Operations<'a> {
    /// When each operation took place.
    times: History<(), ()>,
    is_timed: bool,
    lines: Vec<(usize, Option<usize>)>,
    contents: Vec<KeyedContent<'a>>,
}

/// An operation and the key of its object. The key is nil in single-object histories.
#[derive(Clone)]
struct KeyedContent<'a> {
    key: Value,
    content: Payload<'a>,
}

#[derive(Clone)]
enum Payload<'a> {
    /// An operation in the format `json-lines`.
    Json { op: Fragment<'a>, ret: Option<Fragment<'a>> },
    /// An operation in any other format.
    Call {
        /// The call without its key.
        call: Cow<'a, UntypedCall>,
        /// The call as the file has it.
        original: &'a UntypedCall,
    },
}

/// A JSON value that is part of a line.
#[derive(Clone, Copy)]
struct Fragment<'a> {
    text: &'a str,
    line: usize,
    /// Its offset in the line, in bytes.
    column: usize,
}

impl<'a> Fragment<'a> {
    fn new(raw: &'a RawValue, text: &str, line: usize) -> Fragment<'a> {
        let column = raw.get().as_ptr().addr().saturating_sub(text.as_ptr().addr());
        Fragment { text: raw.get(), line, column }
    }

    fn read<T: Deserialize<'a>>(self) -> Result<T, HistoryError> {
        serde_json::from_str(self.text).map_err(|error| self.problem(&error))
    }

    fn problem(self, error: &serde_json::Error) -> HistoryError {
        let column = self.column + error.column();
        HistoryError::new(format!("column {column}: {}", without_position(error)))
            .on_line(self.line)
    }

    /// Compares JSON values; spaces do not matter.
    fn is_same(self, other: Fragment<'_>) -> bool {
        let parsed = |text| serde_json::from_str::<Json>(text).ok();
        self.text == other.text || parsed(self.text) == parsed(other.text)
    }
}

/// An operation on one of many objects.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawKeyedOp<'a> {
    key: Value,
    #[serde(borrow)]
    op: &'a RawValue,
}

impl<'a> Operations<'a> {
    /// Collects the operations of a source. If `has_keys` is set, each operation must have a key.
    /// # Errors
    /// If invocations and completions do not match, or a key is missing.
    pub fn of(source: &'a Source, has_keys: bool) -> Result<Operations<'a>, HistoryError> {
        match &source.content {
            Content::JsonLines(text) => Operations::of_json_lines(text, has_keys),
            Content::Calls(untyped) => Operations::of_calls(untyped, has_keys),
        }
    }

    fn new(is_timed: bool) -> Operations<'a> {
        Operations { times: History::new(), is_timed, lines: Vec::new(), contents: Vec::new() }
    }

    /// Adds a record and returns the index of its operation.
    fn push(&mut self, record: Record<(), ()>, line: usize) -> Result<usize, HistoryError> {
        let kind = record.kind;
        let id = self.times.push(record).map_err(|error| error.on_line(line))?;
        match (kind, self.lines.get_mut(id.index())) {
            (Kind::Ok | Kind::Fail | Kind::Info, Some(lines)) => lines.1 = Some(line),
            (Kind::Invoke, _) | (_, None) => self.lines.push((line, None)),
        }
        Ok(id.index())
    }

    fn of_json_lines(text: &'a str, has_keys: bool) -> Result<Operations<'a>, HistoryError> {
        let mut operations = Operations::new(true);
        for (index, text) in text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty()) {
            let line = index + 1;
            let whole = Fragment { text, line, column: 0 };
            let record: Record<&RawValue, &RawValue> = whole.read()?;
            let Record { time_ns, process, kind, op, ret } = record;
            let mut op = Fragment::new(op, text, line);
            let mut key = Value::Nil;
            if has_keys {
                let keyed: RawKeyedOp<'_> = op.read()?;
                (key, op) = (keyed.key, Fragment::new(keyed.op, text, line));
            }
            let times = Record { time_ns, process, kind, op: (), ret: ret.map(|_| ()) };
            let place = operations.push(times, line)?;
            let ret = ret.map(|ret| Fragment::new(ret, text, line));
            let Some(begun) = operations.contents.get_mut(place) else {
                operations.contents.push(KeyedContent { key, content: Payload::Json { op, ret } });
                continue;
            };
            if let Payload::Json { op: invoked, ret: answer } = &mut begun.content {
                if begun.key != key || !op.is_same(*invoked) {
                    return Err(completion_mismatch(process, kind).on_line(line));
                }
                *answer = ret;
            }
        }
        Ok(operations)
    }

    fn of_calls(untyped: &'a Untyped, has_keys: bool) -> Result<Operations<'a>, HistoryError> {
        let mut operations = Operations::new(untyped.is_timed);
        for original in &untyped.calls {
            let (key, call) = if has_keys {
                let (key, call) =
                    without_key(original).map_err(|problem| located(problem, original))?;
                (key, Cow::Owned(call))
            } else {
                (Value::Nil, Cow::Borrowed(original))
            };
            let content = Payload::Call { call, original };
            operations.contents.push(KeyedContent { key, content });
        }
        for &(index, is_end) in &untyped.order {
            let call = &untyped.calls[index];
            let (kind, time_ns, line) = match &call.end {
                Some(end) if is_end => (end.kind, end.time_ns, end.place.line),
                Some(_) | None => (Kind::Invoke, call.invoked_ns, call.place.line),
            };
            let ret = (kind == Kind::Ok).then_some(());
            operations.push(Record { time_ns, process: call.process, kind, op: (), ret }, line)?;
        }
        Ok(operations)
    }

    /// The operations that have `:final? true`.
    pub fn marked_final(&self) -> Vec<OperationId> {
        let is_final = |index: &usize| {
            let payload = &self.contents[*index].content;
            matches!(payload, Payload::Call { call, .. } if call.marks.is_final)
        };
        (0..self.contents.len()).filter(is_final).map(OperationId::at).collect()
    }

    /// The operations on each object, in the order of the keys.
    pub fn by_key(&self) -> Result<Vec<(Value, Operations<'a>)>, HistoryError> {
        let mut keys: Interner<&Value> = Interner::default();
        let mut parts: Vec<(Value, Operations<'a>)> = Vec::new();
        for (record, id) in self.times.records().zip(self.times.record_ids()) {
            let Record { time_ns, process, kind, ret, .. } = record;
            let (begin, end) = self.lines[id.index()];
            let operation = &self.contents[id.index()];
            let place = keys.intern(&operation.key) as usize;
            if place == parts.len() {
                parts.push((operation.key.clone(), Operations::new(self.is_timed)));
            }
            let part = &mut parts[place].1;
            if kind == Kind::Invoke {
                part.contents.push(operation.clone());
            }
            let line = if kind == Kind::Invoke { begin } else { end.unwrap_or(begin) };
            part.push(Record { time_ns, process, kind, op: (), ret: ret.copied() }, line)?;
        }
        parts.sort_by_key(|(key, _)| key.clone());
        Ok(parts)
    }

    /// Converts the operations and results to a model's types.
    /// # Errors
    /// If an operation or a result does not fit the model.
    pub fn typed<O>(self) -> Result<Typed<O, O::Ret>, HistoryError>
    where
        O: Translate + DeserializeOwned,
        O::Ret: DeserializeOwned,
    {
        self.typed_as(|_, op| op)
    }

    /// As [`Operations::typed`], with the key of each operation.
    /// # Errors
    /// See [`Operations::typed`].
    pub fn keyed<O>(self) -> Result<Typed<KeyedOp<Value, O>, O::Ret>, HistoryError>
    where
        O: Translate + DeserializeOwned,
        O::Ret: DeserializeOwned,
    {
        self.typed_as(|key, op| KeyedOp { key: key.clone(), op })
    }

    fn typed_as<O, P>(self, name: fn(&Value, O) -> P) -> Result<Typed<P, O::Ret>, HistoryError>
    where
        O: Translate + DeserializeOwned,
        O::Ret: DeserializeOwned,
    {
        let Operations { times, is_timed, lines, contents } = self;
        let (mut observations, mut writes) = (0, 0);
        let history = times.with(|id, recorded| {
            let KeyedContent { key, content } = &contents[id.index()];
            let TypedCall::<O, _> { op, outcome } = content.read(&recorded)?;
            if let Outcome::Ok(ret) = &outcome {
                if op.is_contradicted_by(ret) || content.has_wrong_echo(O::ECHOED) {
                    return Err(content.contradiction(lines[id.index()]));
                }
                if O::is_observation(ret) && !content.may_not_have_run() {
                    observations += 1;
                }
            }
            if op.is_write() {
                writes += 1;
            }
            Ok((name(key, op), outcome))
        })?;
        Ok(Typed { history, is_timed, lines, observations, writes })
    }
}

impl Payload<'_> {
    /// Whether the call ended in `fail` without an error. A model may read that as a result.
    fn may_not_have_run(&self) -> bool {
        let Payload::Call { call, .. } = self else { return false };
        call.end.as_ref().is_some_and(|end| end.kind == Kind::Fail && end.error.is_none())
    }

    /// Whether the call is one of `echoed`, and its `ok` record has other arguments.
    fn has_wrong_echo(&self, echoed: &[&str]) -> bool {
        let Payload::Call { original, .. } = self else { return false };
        let Some(end) = original.end.as_ref().filter(|end| end.kind == Kind::Ok) else {
            return false;
        };
        echoed.contains(&original.f.as_str()) && is_altered(&original.argument, &end.value)
    }

    /// The error for a completion that contradicts its invocation.
    fn contradiction(&self, (begin, end): (usize, Option<usize>)) -> HistoryError {
        let (invoked, completed) = match self {
            Payload::Json { op, ret } => {
                (op.text.to_owned(), ret.map(|ret| ret.text.to_owned()).unwrap_or_default())
            }
            Payload::Call { original, .. } => {
                let completed = original.end.as_ref().map(|end| end.value.to_string());
                (original.argument.to_string(), completed.unwrap_or_default())
            }
        };
        contradiction(&invoked, begin, &completed).on_line(end.unwrap_or(begin))
    }

    /// Parses the operation and its result. `ended` is the recorded outcome.
    fn read<O>(&self, ended: &Outcome<()>) -> Result<TypedCall<O, O::Ret>, HistoryError>
    where
        O: Translate + DeserializeOwned,
        O::Ret: DeserializeOwned,
    {
        match self {
            Payload::Call { call, .. } => O::translate(call)
                .or_else(|problem| {
                    // The element that was stripped as a key may belong to the result. Retry with
                    // the original value.
                    let whole = call.end.as_ref().and_then(|end| end.whole_value.clone());
                    let (TranslateError::Completion(_), Some(whole)) = (&problem, whole) else {
                        return Err(problem);
                    };
                    let mut call = call.clone().into_owned();
                    call.end = call.end.map(|end| Completion { value: whole, ..end });
                    O::translate(&call).map_err(|_| problem)
                })
                .map_err(|problem| located(problem, call)),
            Payload::Json { op, ret } => {
                let op = op.read()?;
                let outcome = match (ret, ended) {
                    (Some(ret), _) => Outcome::Ok(ret.read()?),
                    (None, Outcome::Fail) => Outcome::Fail,
                    (None, Outcome::Ok(()) | Outcome::Info) => Outcome::Info,
                };
                Ok(TypedCall { op, outcome })
            }
        }
    }
}

/// Whether `echo` looks like a copy of `argument`, but differs. A value of another type, such as
/// nil or true, is only an acknowledgement.
fn is_altered(argument: &Json, echo: &Json) -> bool {
    let is_acknowledgement = |text: &str| {
        ["ok", "done", "success"].iter().any(|word| bare(text).eq_ignore_ascii_case(word))
    };
    match (argument, echo) {
        (Json::Number(argument), Json::Number(echo)) => argument != echo,
        (Json::String(argument), Json::String(echo)) => {
            argument != echo && !is_acknowledgement(echo)
        }
        (Json::Array(arguments), Json::Array(echoes)) if arguments.len() == echoes.len() => {
            arguments.iter().zip(echoes).any(|(argument, echo)| is_altered(argument, echo))
        }
        _ => false,
    }
}

fn located(problem: TranslateError, call: &UntypedCall) -> HistoryError {
    let (problem, place) = match (problem, &call.end) {
        (TranslateError::Completion(problem), Some(end)) => (problem, end.place),
        (TranslateError::Completion(problem) | TranslateError::Invocation(problem), _) => {
            (problem, call.place)
        }
    };
    HistoryError::new(problem).on_line(place.line)
}
