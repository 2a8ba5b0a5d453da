//! When a fault happens: at a time, on a condition, or again and again.

use serde_json::Value;

use super::json::{JsonType, Read, one_key, record, wrong_type};
use super::units::Nanos;

one_key! {
    /// What a fault may wait for.
    #[derive(Eq)]
    pub enum Condition: "a condition" {
        /// The milestone of this name is reached for the first time.
        Milestone(String) = "milestone",
        /// This number of client operations has ended.
        #[range("1..1000000000000", usual = "1..1000000")]
        Operations(u64) = "operations",
        /// A number of messages of one kind has been sent.
        Sent(SentCondition) = "sent",
    }
}

record! {
    /// A number of messages of one kind has been sent, by any host.
    #[derive(Eq)]
    pub struct SentCondition {
        /// The message kind.
        kind: String,
        /// How many of them.
        #[range("1..1000000000000", usual = "1..1000000")]
        count: u64 = 1,
    }
}

/// Again and again: `"5s"`, or an object with `from`, `until` and `times`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Every {
    /// The time between two firings.
    pub period: Nanos,
    /// The first firing; one period after the start if absent.
    pub from: Option<Nanos>,
    /// No firing at or after this; the heal, or the end, if absent.
    pub until: Option<Nanos>,
    /// How many firings at most.
    pub times: Option<u64>,
}

record! {
    /// Again and again, with bounds.
    pub(crate) struct EveryObject {
        /// The time between two firings.
        period: Nanos,
        /// The first firing; one period after the start if absent.
        from: Option<Nanos>,
        /// No firing at or after this; the heal, or the end, if absent.
        until: Option<Nanos>,
        /// How many firings at most.
        #[range("1..1000000000000", usual = "1..10000")]
        times: Option<u64>,
    }
}

/// When a fault happens, once validation has seen that exactly one way is given.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Placement {
    /// At once: a fault inside a script or a sequence, or a `message` fault, which waits for its
    /// message.
    Inline,
    /// At a time.
    At(Nanos),
    /// So long after a condition first holds.
    When {
        /// What is waited for.
        condition: Condition,
        /// How long after it.
        after: Nanos,
    },
    /// Again and again.
    Every(Every),
}

impl JsonType for Every {
    const NAME: &'static str = "Every";

    fn read(value: &Value) -> Read<Self> {
        match value {
            Value::Object(_) => {
                let EveryObject { period, from, until, times } = EveryObject::read(value)?;
                Ok(Every { period, from, until, times })
            }
            Value::String(_) | Value::Number(_) => {
                Ok(Every { period: Nanos::read(value)?, from: None, until: None, times: None })
            }
            _ => Err(wrong_type(value, "a period such as \"5s\", or an object with `period`")),
        }
    }

    fn write(&self) -> Value {
        let Every { period, from, until, times } = *self;
        if from.is_none() && until.is_none() && times.is_none() {
            return period.write();
        }
        EveryObject { period, from, until, times }.write()
    }
}
