//! Steps that hand operations to hosts, and demand what becomes of them.

use std::fmt;

use serde_json::{Value, json};

use super::flow::Times;
use crate::json::{JsonType, Read, read_one_or_many, record, write_one_or_many, wrong, wrong_type};
use crate::selector::Targets;
use crate::units::Nanos;

record! {
    /// Hands operations to hosts, and does not wait for what becomes of them.
    pub struct Submit {
        /// Which hosts are asked; each of them is, if there are several.
        to: Targets,
        /// The operation, in the words of the service. `"$random"` in it is a number that is drawn
        /// for each host and each time, `"$random:5000B"` a text of 5,000 bytes.
        op: Value,
        /// How many operations each host is handed at once: before it has answered any.
        #[range("0..100000", usual = "0..10000")]
        times: Times = Times::ONCE => omitted,
        /// What the answer to the submission must be.
        expect: Option<ExpectReply>,
        /// How long it waits at most until some host has applied what was taken last; without it,
        /// it does not wait. Operations that are not applied by then are not a failure.
        wait: Option<Nanos>,
        /// A name for what is submitted: `ref` of `committed` and `not_committed` takes it, and as
        /// the selector `$name` it means the last host that accepted; one that a partition isolates
        /// only if no other did.
        bind: Option<String>,
    }
}

record! {
    /// What the answer to a submission must be; every field that is given must hold.
    #[derive(Default)]
    pub struct ExpectReply {
        /// Whether a host took it; if there are several operations, each of them.
        accepted: Option<bool>,
        /// At which index of the log, or at one of which.
        index: Option<Indexes>,
        /// What was returned, in the words of the service.
        ret: Option<Value>,
    }
}

record! {
    /// Asks hosts for an operation as a client does, one after the other and again, and demands an
    /// answer in time. It is in the history that checkers judge.
    pub struct Ask {
        /// The operation, as in `submit`; what is drawn in it stays the same when it is asked
        /// again.
        op: Value,
        /// How soon it must be answered.
        within: Nanos,
        /// Whom it asks, and beyond these whom a refusal names; if absent, all.
        among: Option<Targets>,
        /// It must not be answered before that: an answer that comes sooner is a violation.
        not_before: Option<Nanos>,
        /// What must be returned, in the words of the service.
        ret: Option<Value>,
    }
}

record! {
    /// Demands that hosts have answered all that they were handed, whatever they say.
    pub struct Answered {
        /// The submission of that name.
        reference as "ref": String,
        /// How soon.
        within: Nanos,
        /// Whether each operation took place, as far as its host knows: `false` if none may have.
        done: Option<bool>,
    }
}

record! {
    /// Hands an operation to whoever leads, and demands that hosts agree on it in time.
    pub struct Agree {
        /// The operation, as in `submit`; what is drawn in it stays the same when it is submitted
        /// again.
        op: Value,
        /// How many hosts must have applied it.
        on: u32,
        /// How soon.
        within: Nanos,
        /// Whether it is submitted again when it gets lost; else there is one attempt.
        retry: bool = false,
        /// At which index of the log it must be, or at one of which.
        index: Option<Indexes>,
        /// A name for this operation, as in `submit`.
        bind: Option<String>,
    }
}

record! {
    /// Demands that hosts apply something in time: what `op`, `ref` or `index` says; without any of
    /// them, everything that any host has applied so far.
    pub struct Committed {
        /// How many hosts must have applied it.
        on: u32,
        /// How soon.
        within: Nanos,
        /// The operation.
        op: Option<Value>,
        /// All that was accepted of the submission of that name.
        reference as "ref": Option<String>,
        /// Whatever is at that index of the log.
        index: Option<u64>,
    }
}

record! {
    /// Demands that no host applies something: exactly one of `op`, `ref` and `index` says what.
    pub struct NotCommitted {
        /// The operation.
        op: Option<Value>,
        /// The submission of that name.
        reference as "ref": Option<String>,
        /// Whatever is at that index of the log.
        index: Option<u64>,
        /// How long it must stay so; `"0"` looks once.
        duration as "for": Nanos,
    }
}

/// An index of the log, or a list of them: one of those.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Indexes(pub Vec<LogIndex>);

/// Where in the log something must be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogIndex {
    /// There.
    At(u64),
    /// `next`: right after what was taken or agreed on last.
    Next,
    /// `later`: anywhere after that.
    Later,
}

impl Indexes {
    /// Whether something may be at `index`, where `last` is what was taken or agreed on before it.
    #[must_use]
    pub fn allow(&self, index: u64, last: u64) -> bool {
        self.0.iter().any(|allowed| match allowed {
            LogIndex::At(wanted) => index == *wanted,
            LogIndex::Next => index == last + 1,
            LogIndex::Later => index > last,
        })
    }
}

impl fmt::Display for Indexes {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = self.0.iter().map(|index| match index {
            LogIndex::At(number) => number.to_string(),
            LogIndex::Next => "the next one".to_owned(),
            LogIndex::Later => "a later one".to_owned(),
        });
        formatter.write_str(&words.collect::<Vec<String>>().join(" or "))
    }
}

/// Completes "expected ...".
const EXPECTED: &str = "an index: a whole number, \"next\" or \"later\"";

impl JsonType for LogIndex {
    fn read(value: &Value) -> Read<Self> {
        match (value.as_u64(), value.as_str()) {
            (Some(index), _) => Ok(LogIndex::At(index)),
            (None, Some("next")) => Ok(LogIndex::Next),
            (None, Some("later")) => Ok(LogIndex::Later),
            (None, Some(other)) => {
                Err(wrong(format!("invalid value: string \"{other}\", expected {EXPECTED}")))
            }
            (None, None) => Err(wrong_type(value, EXPECTED)),
        }
    }

    fn write(&self) -> Value {
        match self {
            LogIndex::At(index) => json!(index),
            LogIndex::Next => json!("next"),
            LogIndex::Later => json!("later"),
        }
    }
}

impl JsonType for Indexes {
    const NAME: &'static str = "Indexes";

    fn read(value: &Value) -> Read<Self> {
        read_one_or_many(value, EXPECTED).map(Indexes)
    }

    fn write(&self) -> Value {
        write_one_or_many(&self.0)
    }
}
