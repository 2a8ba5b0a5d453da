//! When a fault fires: at a time, on a trigger, or periodically.

use serde_json::Value;

use super::json::{JsonType, Read, one_key, record, wrong_type};
use super::units::Nanos;

one_key! {
    /// A condition that triggers a fault.
    #[derive(Eq)]
    pub enum Condition: "a condition" {
        /// The milestone of this name is reached for the first time.
        Milestone(String) = "milestone",
        /// Clients have completed this many operations.
        #[range("1..1000000000000", usual = "1..1000000")]
        Operations(u64) = "operations",
        /// Hosts have sent `count` messages of one kind.
        Sent(SentCondition) = "sent",
    }
}

record! {
    /// The fields of `sent`. Messages from all hosts count.
    #[derive(Eq)]
    pub struct SentCondition {
        /// The message kind.
        kind: String,
        /// The number of messages.
        #[range("1..1000000000000", usual = "1..1000000")]
        count: u64 = 1,
    }
}

/// A repeating schedule: `"5s"`, or an object with `period`, `from`, `until` and `times`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Every {
    /// The time between two firings.
    pub period: Nanos,
    /// The time of the first firing. Defaults to one period after the start.
    pub from: Option<Nanos>,
    /// The exclusive end time. Defaults to the heal, or the end of the run.
    pub until: Option<Nanos>,
    /// The maximum number of firings.
    pub times: Option<u64>,
}

record! {
    /// A repeating schedule with limits.
    pub(crate) struct EveryObject {
        /// The time between two firings.
        period: Nanos,
        /// The time of the first firing. Defaults to one period after the start.
        from: Option<Nanos>,
        /// The exclusive end time. Defaults to the heal, or the end of the run.
        until: Option<Nanos>,
        /// The maximum number of firings.
        #[range("1..1000000000000", usual = "1..10000")]
        times: Option<u64>,
    }
}

/// The validated timing of a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Placement {
    /// Fires immediately, as in scripts and sequences. A `message` fault immediately starts to wait
    /// for its message.
    Inline,
    /// At a time.
    At(Nanos),
    /// After a condition first becomes true.
    When {
        /// The trigger.
        condition: Condition,
        /// The delay after the trigger.
        after: Nanos,
    },
    /// Periodically.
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
