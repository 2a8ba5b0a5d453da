//! Script steps that submit operations and check their outcome.

use std::fmt;

use serde::de::{self, SeqAccess};
use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;
use serde_with::skip_serializing_none;

use super::flow::Times;
use crate::notation::{
    JsonNumber, Notations, deserialize_by_notations, is_default, read_list, write_one_or_many,
};
use crate::schema::derive::*;
use crate::selector::Targets;
use crate::units::Nanos;

/// Sends operations to hosts without waiting for them to commit.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Submit {
    /// The target hosts. Each of them receives the operation.
    pub to: Targets,
    /// The operation, in the service's notation. `"$random"` becomes a new random number for
    /// each host and submission. `"$random:5000B"` becomes a random string of 5,000 bytes.
    pub op: Value,
    /// The number of operations sent to each host, without waiting for replies in between.
    #[schemars(extend("range" = Ranges { valid: "0..100000", usual: "0..10000" }))]
    #[serde(default, skip_serializing_if = "is_default")]
    pub times: Times,
    /// The expected reply.
    pub expect: Option<ExpectReply>,
    /// Waits up to this long until some host applies the last accepted operation. A timeout is
    /// not a failure. By default the step waits only for each host to accept or answer, for up
    /// to 10 ms.
    pub wait: Option<Nanos>,
    /// Names the submission, for `ref` in `committed` and `not_committed`. The selector `$name`
    /// then matches the last host that accepted the submission. It prefers hosts that are not
    /// isolated.
    pub bind: Option<String>,
}

/// The expected reply to a submission. Every field that is set must match.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExpectReply {
    /// Whether a host accepts it. Applies to each operation.
    pub accepted: Option<bool>,
    /// The expected log index, or a list of allowed indexes.
    pub index: Option<Indexes>,
    /// The expected result, in the service's notation.
    pub ret: Option<Value>,
}

/// Sends a client request, and expects a reply within a time limit. Tries the hosts in turn,
/// with retries. The operation is part of the checked history.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Ask {
    /// The operation, as in `submit`. Retries use the same random values.
    pub op: Value,
    /// The time limit for the reply.
    pub within: Nanos,
    /// The hosts to try. Defaults to all. Redirects to other hosts are followed.
    pub among: Option<Targets>,
    /// The minimum time until the reply. An earlier reply is a violation.
    pub not_before: Option<Nanos>,
    /// The expected result, in the service's notation.
    pub ret: Option<Value>,
}

/// Expects a reply, successful or not, to every operation of a submission.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Answered {
    /// The name of the submission.
    #[serde(rename = "ref")]
    pub reference: String,
    /// The time limit.
    pub within: Nanos,
    /// If `true`, every reply must report its operation as done. If `false`, no reply may do
    /// so.
    pub done: Option<bool>,
}

/// Submits an operation to the leader, and expects hosts to agree on it within a time limit.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Agree {
    /// The operation, as in `submit`. Retries use the same random values.
    pub op: Value,
    /// How many hosts must have applied it.
    pub on: u32,
    /// The time limit.
    pub within: Nanos,
    /// Whether to resubmit a lost operation. Otherwise there is one attempt.
    #[serde(default)]
    pub retry: bool,
    /// The expected log index, or a list of allowed indexes.
    pub index: Option<Indexes>,
    /// A name for this operation, as in `submit`.
    pub bind: Option<String>,
}

/// Expects hosts to apply an operation within a time limit. Choose the operation with `op`,
/// `ref` or `index`. By default, the step checks all operations that any host has applied so
/// far.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Committed {
    /// How many hosts must have applied it.
    pub on: u32,
    /// The time limit.
    pub within: Nanos,
    /// The operation.
    pub op: Option<Value>,
    /// The name of a submission. Selects all of its accepted operations.
    #[serde(rename = "ref")]
    pub reference: Option<String>,
    /// The log index of the operation.
    pub index: Option<u64>,
}

/// Expects that no host applies an operation. Set exactly one of `op`, `ref` and `index`.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NotCommitted {
    /// The operation.
    pub op: Option<Value>,
    /// The name of a submission.
    #[serde(rename = "ref")]
    pub reference: Option<String>,
    /// The log index of the operation.
    pub index: Option<u64>,
    /// How long it must stay uncommitted. `"0"` checks once.
    #[serde(rename = "for")]
    pub duration: Nanos,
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

impl Notations for LogIndex {
    const EXPECTED: &str = "an index: a whole number, \"next\" or \"later\"";

    fn from_number<E: de::Error>(number: JsonNumber) -> Result<Self, E> {
        number.whole(Self::EXPECTED).map(LogIndex::At)
    }

    fn from_text<E: de::Error>(text: &str) -> Result<Self, E> {
        match text {
            "next" => Ok(LogIndex::Next),
            "later" => Ok(LogIndex::Later),
            other => Err(E::invalid_type(de::Unexpected::Str(other), &Self::EXPECTED)),
        }
    }
}

deserialize_by_notations!(LogIndex);

impl Serialize for LogIndex {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            LogIndex::At(index) => serializer.serialize_u64(*index),
            LogIndex::Next => serializer.serialize_str("next"),
            LogIndex::Later => serializer.serialize_str("later"),
        }
    }
}

impl Notations for Indexes {
    const EXPECTED: &str = "an index: a whole number, \"next\" or \"later\", or a list of them";

    fn from_number<E: de::Error>(number: JsonNumber) -> Result<Self, E> {
        Ok(Indexes(vec![LogIndex::from_number(number)?]))
    }

    fn from_text<E: de::Error>(text: &str) -> Result<Self, E> {
        Ok(Indexes(vec![LogIndex::from_text(text)?]))
    }

    fn from_list<'de, A: SeqAccess<'de>>(list: A) -> Result<Self, A::Error> {
        read_list(list).map(Indexes)
    }
}

deserialize_by_notations!(Indexes);

impl Serialize for Indexes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        write_one_or_many(&self.0, serializer)
    }
}

#[cfg(test)]
impl JsonSchema for Indexes {
    fn schema_name() -> Cow<'static, str> {
        "Indexes".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let number = json_schema!({ "type": "integer", "minimum": 0 });
        let word = json_schema!({ "type": "string", "enum": ["next", "later"] });
        json_schema!({
            "description": "A log index, or a list of allowed indexes. `next` is the index after \
                            the last accepted or agreed entry, and `later` is any index after \
                            that.",
            "anyOf": [
                number,
                word,
                { "type": "array", "items": { "anyOf": [number, word] }, "minItems": 1 },
            ],
        })
    }
}
