//! Histories: the operations of clients, with their results and times.
//!
//! A history is a list of records. An operation is *invoked* and later completes as `ok` (with a
//! result), `fail` (it had no effect) or `info` (the outcome is unknown). An operation that never
//! completes counts as `info`. A negative result, such as "no such key", is `ok`.
//!
//! **Intervals are closed.** Operation A precedes operation B only if A completes strictly before B
//! is invoked. Equal timestamps count as concurrent. The order within one clock tick is unknown,
//! and assuming one would reject correct systems.
//!
//! Times are in nanoseconds and must all come from one clock. The records of each process must be
//! in order. Records of different processes may be interleaved in any way.

use std::collections::BTreeMap;
use std::fmt;

pub use seedbed_outcome::Outcome;
use serde::{Deserialize, Deserializer, Serialize};

use crate::process::Process;
use crate::text::exact_time;

/// The type of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// The process invoked the operation.
    Invoke,
    /// The operation returned a result.
    Ok,
    /// The operation did not take effect, and never will.
    Fail,
    /// The process stopped waiting. The operation may have taken effect, or may do so later.
    Info,
}

impl Kind {
    fn of<R>(outcome: &Outcome<R>) -> Kind {
        match outcome {
            Outcome::Ok(_) => Kind::Ok,
            Outcome::Fail => Kind::Fail,
            Outcome::Info => Kind::Info,
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Kind::Invoke => "invoke",
            Kind::Ok => "ok",
            Kind::Fail => "fail",
            Kind::Info => "info",
        })
    }
}

/// One line of a history. A completion repeats the operation, so each line is self-contained.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[serde(bound(deserialize = "O: Deserialize<'de>, R: Deserialize<'de>"))]
pub struct Record<O, R> {
    /// The time in nanoseconds.
    pub time_ns: u64,
    /// The process that invoked the operation.
    pub process: Process,
    /// The type of the record.
    pub kind: Kind,
    /// The operation.
    pub op: O,
    /// The result. Present only with `ok`, where `null` is a valid result.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(default = "no_answer", deserialize_with = "present_answer")]
    pub ret: Option<R>,
}

fn no_answer<R>() -> Option<R> {
    None
}

/// By default serde reads `null` as `None`, which would lose the result "no such key".
fn present_answer<'de, D, R>(deserializer: D) -> Result<Option<R>, D::Error>
where
    D: Deserializer<'de>,
    R: Deserialize<'de>,
{
    R::deserialize(deserializer).map(Some)
}

/// Identifies an operation in its history. IDs increase in invocation order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct OperationId(u64);

impl OperationId {
    /// The index in [`History::operations`].
    pub fn index(self) -> usize {
        usize::try_from(self.0).expect("an operation index fits in usize")
    }

    /// The id of the operation at this index of its history.
    pub fn at(index: usize) -> OperationId {
        OperationId(u64::try_from(index).expect("usize fits in u64"))
    }
}

/// An invocation paired with its completion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation<O, R> {
    /// The process that invoked the operation.
    pub process: Process,
    /// The request.
    pub op: O,
    /// The invocation time.
    pub invoked_ns: u64,
    /// The completion time. An `info` operation can take effect later: see [`Operation::until_ns`].
    pub ended_ns: Option<u64>,
    /// The outcome.
    pub outcome: Outcome<R>,
}

impl<O, R> Operation<O, R> {
    /// The latest time at which the operation can take effect. `None` if the outcome is unknown,
    /// because a request that timed out can still take effect much later.
    pub fn until_ns(&self) -> Option<u64> {
        match self.outcome {
            Outcome::Ok(_) | Outcome::Fail => self.ended_ns,
            Outcome::Info => None,
        }
    }
}

impl<O, R> Operation<O, R> {
    /// The interval as it appears in the `Display` output.
    fn interval(&self) -> Interval {
        Interval { invoked_ns: self.invoked_ns, ended_ns: self.ended_ns }
    }

    /// Erases the types of the request and the result.
    pub(crate) fn any(&self) -> AnyOperation<'_>
    where
        O: fmt::Display,
        R: fmt::Display,
    {
        let outcome = match &self.outcome {
            Outcome::Ok(ret) => Outcome::Ok(ret as &dyn fmt::Display),
            Outcome::Fail => Outcome::Fail,
            Outcome::Info => Outcome::Info,
        };
        let Operation { process, invoked_ns, ended_ns, .. } = *self;
        Operation { process, op: &self.op, invoked_ns, ended_ns, outcome }
    }
}

/// A type-erased operation that can only be displayed.
pub type AnyOperation<'a> = Operation<&'a dyn fmt::Display, &'a dyn fmt::Display>;

/// A type-erased history, so that code for displaying operations is compiled only once.
#[expect(clippy::len_without_is_empty, reason = "no checker asks that")]
pub trait AnyHistory {
    /// The number of operations.
    fn len(&self) -> usize;

    /// One operation, without its types.
    fn any(&self, id: OperationId) -> AnyOperation<'_>;
}

impl<O: fmt::Display, R: fmt::Display> AnyHistory for History<O, R> {
    fn len(&self) -> usize {
        self.operations.len()
    }

    fn any(&self, id: OperationId) -> AnyOperation<'_> {
        self.operation(id).any()
    }
}

struct Interval {
    invoked_ns: u64,
    ended_ns: Option<u64>,
}

impl fmt::Display for Interval {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, " from {}", exact_time(self.invoked_ns))?;
        if let Some(ended_ns) = self.ended_ns {
            write!(formatter, " to {}", exact_time(ended_ns))?;
        }
        Ok(())
    }
}

impl<O: fmt::Display, R: fmt::Display> fmt::Display for Operation<O, R> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.any().show(formatter, &self.interval())
    }
}

impl AnyOperation<'_> {
    /// The `Display` output without the interval.
    pub(crate) fn untimed(&self) -> String {
        let mut text = String::new();
        let _ = self.show(&mut text, &"");
        text
    }

    fn show(&self, formatter: &mut dyn fmt::Write, interval: &dyn fmt::Display) -> fmt::Result {
        write!(formatter, "{} {}{interval}", self.process, self.op)?;
        match &self.outcome {
            Outcome::Ok(ret) => write!(formatter, ": ok, {ret}"),
            Outcome::Fail => formatter.write_str(": fail"),
            Outcome::Info if self.ended_ns.is_some() => formatter.write_str(": info"),
            Outcome::Info => formatter.write_str(": pending"),
        }
    }
}

/// An invalid record or line of a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryError {
    line: Option<usize>,
    problem: String,
}

impl HistoryError {
    /// An error without a line.
    pub fn new(problem: String) -> HistoryError {
        HistoryError { line: None, problem }
    }

    /// Adds the line of the file.
    pub fn on_line(self, line: usize) -> HistoryError {
        HistoryError { line: Some(line), ..self }
    }

    /// The error message, without the line number.
    pub fn problem(&self) -> &str {
        &self.problem
    }

    /// The 1-based number of the invalid record or line, if known.
    pub fn line(&self) -> Option<usize> {
        self.line
    }
}

impl fmt::Display for HistoryError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            Some(line) => write!(formatter, "line {line}: {}", self.problem),
            None => formatter.write_str(&self.problem),
        }
    }
}

impl std::error::Error for HistoryError {}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ProcessState {
    Busy(OperationId),
    Idle {
        since_ns: u64,
    },
    /// The last operation ended in `info`, so the process cannot invoke another one.
    Retired,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Entry {
    id: OperationId,
    kind: Kind,
}

/// Pairs invocations with completions. It is not generic, so it is compiled once.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Pairing {
    entries: Vec<Entry>,
    activities: BTreeMap<Process, ProcessState>,
}

impl Pairing {
    fn invoke(
        &mut self,
        process: Process,
        time_ns: u64,
        id: OperationId,
    ) -> Result<(), HistoryError> {
        let problem = match self.activities.get(&process) {
            Some(ProcessState::Busy(_)) => {
                format!("{process} invokes an operation while one is outstanding")
            }
            Some(ProcessState::Retired) => {
                let next = process.next_generation();
                format!(
                    "{process} invokes an operation after an `info`; use the process name {next}"
                )
            }
            Some(&ProcessState::Idle { since_ns }) if time_ns < since_ns => format!(
                "{process} invokes an operation at {time_ns} ns, before its previous one \
                 completes at {since_ns} ns"
            ),
            Some(ProcessState::Idle { .. }) | None => {
                self.entries.push(Entry { id, kind: Kind::Invoke });
                self.activities.insert(process, ProcessState::Busy(id));
                return Ok(());
            }
        };
        Err(HistoryError::new(problem))
    }

    fn outstanding(&self, process: Process, kind: Kind) -> Result<OperationId, HistoryError> {
        match self.activities.get(&process) {
            Some(&ProcessState::Busy(id)) => Ok(id),
            Some(ProcessState::Idle { .. } | ProcessState::Retired) | None => {
                Err(HistoryError::new(format!(
                    "{process} has a completion (`{kind}`) without an invocation"
                )))
            }
        }
    }

    fn end(
        &mut self,
        entry: Entry,
        process: Process,
        invoked_ns: u64,
        ended_ns: Option<u64>,
        time_ns: u64,
    ) -> Result<(), HistoryError> {
        if ended_ns.is_some() {
            let problem = format!("an operation of {process} completes twice");
            return Err(HistoryError::new(problem));
        }
        if time_ns < invoked_ns {
            return Err(HistoryError::new(format!(
                "an operation of {process} completes at {time_ns} ns, before its invocation at \
                 {invoked_ns} ns"
            )));
        }
        let activity = match entry.kind {
            Kind::Info => ProcessState::Retired,
            Kind::Ok | Kind::Fail | Kind::Invoke => ProcessState::Idle { since_ns: time_ns },
        };
        self.entries.push(entry);
        self.activities.insert(process, activity);
        Ok(())
    }
}

fn check_result(kind: Kind, has_answer: bool) -> Result<(), HistoryError> {
    match (kind, has_answer) {
        (Kind::Ok, true) | (Kind::Invoke | Kind::Fail | Kind::Info, false) => Ok(()),
        (Kind::Ok, false) => Err(HistoryError::new("`ok` requires a result (`ret`)".to_owned())),
        (Kind::Invoke | Kind::Fail | Kind::Info, true) => {
            Err(HistoryError::new(format!("`{kind}` cannot have a result; remove `ret`")))
        }
    }
}

/// The error for a completion of another operation than the one that the process invoked.
pub fn completion_mismatch(process: Process, kind: Kind) -> HistoryError {
    HistoryError::new(format!(
        "{process} completes (`{kind}`) a different operation than it invoked"
    ))
}

/// A history of operations `O` with results `R`. Records are paired as they are added.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct History<O, R> {
    operations: Vec<Operation<O, R>>,
    ledger: Pairing,
}

impl<O, R> Default for History<O, R> {
    fn default() -> History<O, R> {
        History { operations: Vec::new(), ledger: Pairing::default() }
    }
}

impl<O, R> History<O, R> {
    /// An empty history.
    pub fn new() -> History<O, R> {
        History::default()
    }

    /// Records that `process` invokes `op`.
    ///
    /// # Panics
    /// If the previous operation of the process is outstanding, ended in `info`, or completed after
    /// `time_ns`.
    pub fn invoke(&mut self, process: Process, time_ns: u64, op: O) -> OperationId {
        self.try_invoke(process, time_ns, op).unwrap_or_else(|error| panic!("{error}"))
    }

    /// Records that operation `id` returned `ret`.
    ///
    /// # Panics
    /// If the operation has already completed, or was invoked after `time_ns`.
    pub fn ok(&mut self, id: OperationId, time_ns: u64, ret: R) {
        self.end(id, time_ns, Outcome::Ok(ret));
    }

    /// Records that operation `id` did not take effect, and never will.
    ///
    /// # Panics
    /// As [`History::ok`].
    pub fn fail(&mut self, id: OperationId, time_ns: u64) {
        self.end(id, time_ns, Outcome::Fail);
    }

    /// Records that the outcome of operation `id` is unknown. This retires its process. The client
    /// continues as [`Process::next_generation`].
    ///
    /// # Panics
    /// As [`History::ok`].
    pub fn info(&mut self, id: OperationId, time_ns: u64) {
        self.end(id, time_ns, Outcome::Info);
    }

    /// The operations, in the order in which their invocations were recorded.
    pub fn operations(&self) -> &[Operation<O, R>] {
        &self.operations
    }

    /// One operation.
    ///
    /// # Panics
    /// If `id` is out of range for this history.
    pub fn operation(&self, id: OperationId) -> &Operation<O, R> {
        &self.operations[id.index()]
    }

    /// Iterates over [`History::operations`] with their IDs.
    pub fn iter(&self) -> impl Iterator<Item = (OperationId, &Operation<O, R>)> {
        let named = |(index, operation)| (OperationId::at(index), operation);
        self.operations.iter().enumerate().map(named)
    }

    /// The records, in the order in which they were made.
    pub fn records(&self) -> impl Iterator<Item = Record<&O, &R>> {
        self.ledger.entries.iter().map(|entry| {
            let operation = self.operation(entry.id);
            let (time_ns, ret) = match (entry.kind, &operation.outcome) {
                (Kind::Invoke, _) => (operation.invoked_ns, None),
                (Kind::Ok, Outcome::Ok(ret)) => (self.ended_ns(entry.id), Some(ret)),
                (Kind::Ok | Kind::Fail | Kind::Info, _) => (self.ended_ns(entry.id), None),
            };
            let process = operation.process;
            Record { time_ns, process, kind: entry.kind, op: &operation.op, ret }
        })
    }

    /// The operation ID of each record in [`History::records`].
    pub fn record_ids(&self) -> impl Iterator<Item = OperationId> {
        self.ledger.entries.iter().map(|entry| entry.id)
    }

    fn ended_ns(&self, id: OperationId) -> u64 {
        self.operation(id).ended_ns.expect("a completed operation has a completion time")
    }

    /// Builds a history by pairing `records`.
    ///
    /// # Errors
    /// The error has the 1-based number of the first invalid record. A record is invalid if:
    ///
    /// - it is an invocation, and the previous operation of its process is outstanding or `info`;
    /// - it is earlier than the previous record of its process;
    /// - it is a completion without a matching invocation;
    /// - it is `ok` without a result, or has a result without being `ok`.
    pub fn from_records<I>(records: I) -> Result<History<O, R>, HistoryError>
    where
        I: IntoIterator<Item = Record<O, R>>,
        O: PartialEq,
    {
        let mut history = History::new();
        for (index, record) in records.into_iter().enumerate() {
            history.push(record).map_err(|error| error.on_line(index + 1))?;
        }
        Ok(history)
    }

    /// Adds a record and returns the ID of its operation.
    ///
    /// # Errors
    /// See [`History::from_records`]. An error leaves the history unchanged.
    pub fn push(&mut self, record: Record<O, R>) -> Result<OperationId, HistoryError>
    where
        O: PartialEq,
    {
        let Record { time_ns, process, kind, op, ret } = record;
        check_result(kind, ret.is_some())?;
        let outcome = match (kind, ret) {
            (Kind::Invoke, _) => return self.try_invoke(process, time_ns, op),
            (_, Some(ret)) => Outcome::Ok(ret),
            (Kind::Fail, None) => Outcome::Fail,
            (Kind::Ok | Kind::Info, None) => Outcome::Info,
        };
        let id = self.ledger.outstanding(process, kind)?;
        if self.operation(id).op != op {
            return Err(completion_mismatch(process, kind));
        }
        self.try_end(id, time_ns, outcome)?;
        Ok(id)
    }

    fn try_invoke(
        &mut self,
        process: Process,
        time_ns: u64,
        op: O,
    ) -> Result<OperationId, HistoryError> {
        let id = OperationId::at(self.operations.len());
        self.ledger.invoke(process, time_ns, id)?;
        let outcome = Outcome::Info;
        let operation = Operation { process, op, invoked_ns: time_ns, ended_ns: None, outcome };
        self.operations.push(operation);
        Ok(id)
    }

    fn end(&mut self, id: OperationId, time_ns: u64, outcome: Outcome<R>) {
        self.try_end(id, time_ns, outcome).unwrap_or_else(|error| panic!("{error}"));
    }

    fn try_end(
        &mut self,
        id: OperationId,
        time_ns: u64,
        outcome: Outcome<R>,
    ) -> Result<(), HistoryError> {
        let operation = &mut self.operations[id.index()];
        let entry = Entry { id, kind: Kind::of(&outcome) };
        let (invoked_ns, ended_ns) = (operation.invoked_ns, operation.ended_ns);
        self.ledger.end(entry, operation.process, invoked_ns, ended_ns, time_ns)?;
        operation.ended_ns = Some(time_ns);
        operation.outcome = outcome;
        Ok(())
    }
}

impl History<(), ()> {
    /// Fills in the requests and results, and keeps the times.
    pub fn with<O, R, F>(self, mut content_of: F) -> Result<History<O, R>, HistoryError>
    where
        F: FnMut(OperationId, Outcome<()>) -> Result<(O, Outcome<R>), HistoryError>,
    {
        let History { operations: times, mut ledger } = self;
        let mut operations = Vec::with_capacity(times.len());
        for Operation { process, invoked_ns, ended_ns, outcome, .. } in times {
            let (op, outcome) = content_of(OperationId::at(operations.len()), outcome)?;
            operations.push(Operation { process, op, invoked_ns, ended_ns, outcome });
        }
        for entry in ledger.entries.iter_mut().filter(|entry| entry.kind != Kind::Invoke) {
            entry.kind = Kind::of(&operations[entry.id.index()].outcome);
        }
        Ok(History { operations, ledger })
    }
}
