//! Script steps that submit operations and check their outcome.

use std::fmt;

use serde_json::{Value, json};

use super::flow::Times;
use crate::json::{JsonType, Read, read_one_or_many, record, write_one_or_many, wrong_type};
use crate::selector::Targets;
use crate::units::Nanos;

record! {
    /// Sends operations to hosts without waiting for them to commit.
    pub struct Submit {
        /// The target hosts. Each of them receives the operation.
        to: Targets,
        /// The operation, in the service's notation. `"$random"` becomes a new random number for
        /// each host and submission. `"$random:5000B"` becomes a random string of 5,000 bytes.
        op: Value,
        /// The number of operations sent to each host, without waiting for replies in between.
        #[range("0..100000", usual = "0..10000")]
        times: Times = Times::ONCE => omitted,
        /// The expected reply.
        expect: Option<ExpectReply>,
        /// Waits up to this long until some host applies the last accepted operation. A timeout is
        /// not a failure. By default the step waits only for each host to accept or answer, for up
        /// to 10 ms.
        wait: Option<Nanos>,
        /// Names the submission, for `ref` in `committed` and `not_committed`. The selector `$name`
        /// then matches the last host that accepted the submission. It prefers hosts that are not
        /// isolated.
        bind: Option<String>,
    }
}

record! {
    /// The expected reply to a submission. Every field that is set must match.
    #[derive(Default)]
    pub struct ExpectReply {
        /// Whether a host accepts it. Applies to each operation.
        accepted: Option<bool>,
        /// The expected log index, or a list of allowed indexes.
        index: Option<Indexes>,
        /// The expected result, in the service's notation.
        ret: Option<Value>,
    }
}

record! {
    /// Sends a client request, and expects a reply within a time limit. Tries the hosts in turn,
    /// with retries. The operation is part of the checked history.
    pub struct Ask {
        /// The operation, as in `submit`. Retries use the same random values.
        op: Value,
        /// The time limit for the reply.
        within: Nanos,
        /// The hosts to try. Defaults to all. Redirects to other hosts are followed.
        among: Option<Targets>,
        /// The minimum time until the reply. An earlier reply is a violation.
        not_before: Option<Nanos>,
        /// The expected result, in the service's notation.
        ret: Option<Value>,
    }
}

record! {
    /// Expects a reply, successful or not, to every operation of a submission.
    pub struct Answered {
        /// The name of the submission.
        reference as "ref": String,
        /// The time limit.
        within: Nanos,
        /// If `true`, every reply must report its operation as done. If `false`, no reply may do
        /// so.
        done: Option<bool>,
    }
}

record! {
    /// Submits an operation to the leader, and expects hosts to agree on it within a time limit.
    pub struct Agree {
        /// The operation, as in `submit`. Retries use the same random values.
        op: Value,
        /// How many hosts must have applied it.
        on: u32,
        /// The time limit.
        within: Nanos,
        /// Whether to resubmit a lost operation. Otherwise there is one attempt.
        retry: bool = false,
        /// The expected log index, or a list of allowed indexes.
        index: Option<Indexes>,
        /// A name for this operation, as in `submit`.
        bind: Option<String>,
    }
}

record! {
    /// Expects hosts to apply an operation within a time limit. Choose the operation with `op`,
    /// `ref` or `index`. By default, the step checks all operations that any host has applied so
    /// far.
    pub struct Committed {
        /// How many hosts must have applied it.
        on: u32,
        /// The time limit.
        within: Nanos,
        /// The operation.
        op: Option<Value>,
        /// The name of a submission. Selects all of its accepted operations.
        reference as "ref": Option<String>,
        /// The log index of the operation.
        index: Option<u64>,
    }
}

record! {
    /// Expects that no host applies an operation. Set exactly one of `op`, `ref` and `index`.
    pub struct NotCommitted {
        /// The operation.
        op: Option<Value>,
        /// The name of a submission.
        reference as "ref": Option<String>,
        /// The log index of the operation.
        index: Option<u64>,
        /// How long it must stay uncommitted. `"0"` checks once.
        duration as "for": Nanos,
    }
}

/// The allowed log indexes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Indexes(pub Vec<LogIndex>);

/// An expected position in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogIndex {
    /// Exactly this index.
    At(u64),
    /// `next`: the index after the last accepted or agreed entry.
    Next,
    /// `later`: any index after the last accepted or agreed entry.
    Later,
}

impl Indexes {
    /// Whether `index` is allowed. `last` is the index of the previous accepted or agreed entry.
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

/// The text after "expected" in error messages.
const EXPECTED: &str = "an index: a whole number, \"next\" or \"later\"";

impl JsonType for LogIndex {
    fn read(value: &Value) -> Read<Self> {
        match (value.as_u64(), value.as_str()) {
            (Some(index), _) => Ok(LogIndex::At(index)),
            (None, Some("next")) => Ok(LogIndex::Next),
            (None, Some("later")) => Ok(LogIndex::Later),
            (None, _) => Err(wrong_type(value, EXPECTED)),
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
