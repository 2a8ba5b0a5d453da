//! Control flow in scripts: waits, loops, conditions and background steps.

use std::fmt;

use serde_json::{Value, json};

use super::Step;
use crate::json::{JsonType, Read, record, wrong, wrong_type};
use crate::selector::{Selector, Targets};
use crate::units::{Nanos, Probability};

/// A wait: `"2s"`, or `["0ms", "499ms"]` for a random duration in that range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wait {
    /// The minimum.
    pub low: Nanos,
    /// The maximum.
    pub high: Nanos,
}

/// A count, or `[min, max]` for a random count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Times {
    /// The minimum.
    pub low: u64,
    /// The maximum.
    pub high: u64,
}

record! {
    /// Repeats steps.
    pub struct Repeat {
        /// The number of rounds. Inside `beside`, omit it to loop until the script ends or reaches
        /// `finish`. The loop then completes its current round.
        #[range("0..1000000000000", usual = "0..100000")]
        times: Option<Times>,
        /// The steps to repeat.
        steps: Vec<Step>,
    }
}

record! {
    /// Runs steps with a given probability.
    pub struct ChanceSteps {
        /// The probability.
        p: Probability,
        /// The steps to run with probability `p`.
        steps: Vec<Step>,
        /// The steps to run otherwise.
        otherwise as "else": Vec<Step> = Vec::new() => omitted,
    }
}

record! {
    /// Runs steps conditionally. Set exactly one of `alive`, `connected`, `reachable`, `leader`,
    /// `accepted`, `round` and `same`.
    pub struct If {
        /// Compares the number of hosts that are up: `"<3"`.
        alive: Option<Comparison>,
        /// Compares the number of hosts that are up and not isolated: `"<3"`.
        connected: Option<Comparison>,
        /// True if all of these hosts are up and not isolated.
        reachable: Option<Targets>,
        /// Whether there is a leader.
        leader: Option<bool>,
        /// Whether any host accepted the last submission.
        accepted: Option<bool>,
        /// True in these rounds of the innermost `repeat`, counted from 1.
        round: Option<Vec<u64>>,
        /// True if both selectors match the same host.
        same: Option<(Selector, Selector)>,
        /// The steps to run if the condition is true.
        steps: Vec<Step>,
        /// The steps to run otherwise.
        otherwise as "else": Vec<Step> = Vec::new() => omitted,
    }
}

/// The validated condition of an [`If`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepCondition {
    /// Compares the number of hosts that are up.
    Alive(Comparison),
    /// Compares the number of hosts that are up and not isolated.
    Connected(Comparison),
    /// Whether all of these hosts are up and not isolated.
    Reachable(Targets),
    /// Whether there is a leader.
    Leader(bool),
    /// Whether any host accepted the last submission.
    Accepted(bool),
    /// Whether the innermost `repeat` is in one of these rounds.
    Round(Vec<u64>),
    /// Whether both selectors match the same host.
    Same(Selector, Selector),
}

record! {
    /// Runs steps that assume a stable leader. If a step fails after any host has entered a later
    /// term, all steps are retried.
    pub struct InOneTerm {
        /// The maximum number of attempts.
        #[range("1..1000000", usual = "1..100")]
        tries: u64,
        /// The delay before a retry.
        pause: Nanos = Nanos::ZERO,
        /// The steps.
        steps: Vec<Step>,
    }
}

record! {
    /// Runs steps in the background. The script continues immediately.
    pub struct Beside {
        /// The number of concurrent copies. Each has its own variables and random values.
        #[range("1..100000", usual = "1..20000")]
        programs: u32 = 1 => omitted,
        /// The steps.
        steps: Vec<Step>,
    }
}

record! {
    /// Waits for all `beside` blocks to finish.
    #[derive(Copy, Eq)]
    pub struct Finish {}
}

/// A comparison with a number: `"<3"`, `">=2"`, `"=5"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Comparison {
    /// The operator, from `RELATIONS`.
    sign: &'static str,
    number: u64,
}

impl If {
    /// The condition. Validation requires exactly one. If several are set, returns the first. If
    /// none is set, returns `Leader(true)`.
    #[must_use]
    pub fn condition(&self) -> StepCondition {
        self.conditions().next().unwrap_or(StepCondition::Leader(true))
    }

    /// Every condition that the file gives.
    pub fn conditions(&self) -> impl Iterator<Item = StepCondition> {
        let (reachable, same) = (self.reachable.clone(), self.same.clone());
        let given = [
            self.alive.map(StepCondition::Alive),
            self.connected.map(StepCondition::Connected),
            reachable.map(StepCondition::Reachable),
            self.leader.map(StepCondition::Leader),
            self.accepted.map(StepCondition::Accepted),
            self.round.clone().map(StepCondition::Round),
            same.map(|(one, other)| StepCondition::Same(one, other)),
        ];
        given.into_iter().flatten()
    }
}

type Relation = fn(&u64, &u64) -> bool;

/// The comparison operators. Longer ones come first, so that `<` does not match `<=`.
const RELATIONS: &[(&str, Relation)] = &[
    ("<=", u64::le),
    (">=", u64::ge),
    ("!=", u64::ne),
    ("<", u64::lt),
    (">", u64::gt),
    ("=", u64::eq),
];

impl Comparison {
    /// Reads `"<3"`.
    ///
    /// # Errors
    /// Returns a message if the text is invalid.
    pub fn parse(text: &str) -> Result<Comparison, String> {
        let wrong = || format!("invalid comparison `{text}`: write `<3`, `>=2` or `=5`");
        let mut signs = RELATIONS.iter().map(|(sign, _)| *sign);
        let read = signs.find_map(|sign| Some((sign, text.strip_prefix(sign)?)));
        let (sign, number) = read.ok_or_else(wrong)?;
        let number = number.trim();
        if !number.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(wrong());
        }
        Ok(Comparison { sign, number: number.parse().map_err(|_| wrong())? })
    }

    /// Whether `number` satisfies the comparison.
    #[must_use]
    pub fn holds(self, number: u64) -> bool {
        let mut relations = RELATIONS.iter();
        relations.any(|(sign, holds)| *sign == self.sign && holds(&number, &self.number))
    }
}

impl fmt::Display for Comparison {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}{}", self.sign, self.number)
    }
}

impl Times {
    /// Once.
    pub const ONCE: Times = Times { low: 1, high: 1 };
}

impl JsonType for Comparison {
    const NAME: &'static str = "Comparison";

    fn read(value: &Value) -> Read<Self> {
        Comparison::parse(&String::read(value)?).map_err(wrong)
    }

    fn write(&self) -> Value {
        json!(self.to_string())
    }
}

/// Reads one value, or a range of two.
fn read_range<T: JsonType + Copy>(value: &Value, expected: &str) -> Read<(T, T)> {
    match value {
        Value::Array(_) => <(T, T)>::read(value),
        Value::String(_) | Value::Number(_) => T::read(value).map(|one| (one, one)),
        _ => Err(wrong_type(value, expected)),
    }
}

/// Writes a single value if both ends are equal.
fn write_range<T: JsonType + PartialEq>(low: &T, high: &T) -> Value {
    if low == high { low.write() } else { json!([low.write(), high.write()]) }
}

impl JsonType for Wait {
    const NAME: &'static str = "Wait";

    fn read(value: &Value) -> Read<Self> {
        let expected = "a duration such as \"2s\", or a range [\"0ms\", \"499ms\"]";
        read_range(value, expected).map(|(low, high)| Wait { low, high })
    }

    fn write(&self) -> Value {
        write_range(&self.low, &self.high)
    }
}

impl JsonType for Times {
    const NAME: &'static str = "Times";

    fn read(value: &Value) -> Read<Self> {
        let read = read_range(value, "a whole number, or a range of two");
        read.map(|(low, high)| Times { low, high })
    }

    fn write(&self) -> Value {
        write_range(&self.low, &self.high)
    }
}
