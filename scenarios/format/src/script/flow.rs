//! Control flow in scripts: waits, loops, conditions and background steps.

use std::fmt;

use serde::de::{self, SeqAccess};
use serde::{Deserialize, Serialize, Serializer};
use serde_with::skip_serializing_none;

use super::Step;
use crate::notation::{
    JsonNumber, Notations, deserialize_by_notations, is_default, is_one, one, read_pair,
};
use crate::schema::derive::*;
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

/// Repeats steps.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Repeat {
    /// The number of rounds. Inside `beside`, omit it to loop until the script ends or reaches
    /// `finish`. The loop then completes its current round.
    #[schemars(extend("range" = Ranges { valid: "0..1000000000000", usual: "0..100000" }))]
    pub times: Option<Times>,
    /// The steps to repeat.
    pub steps: Vec<Step>,
}

/// Runs steps with a given probability.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChanceSteps {
    /// The probability.
    #[schemars(with = "ProbabilitySchema")]
    pub p: Probability,
    /// The steps to run with probability `p`.
    pub steps: Vec<Step>,
    /// The steps to run otherwise.
    #[serde(rename = "else", default, skip_serializing_if = "is_default")]
    pub otherwise: Vec<Step>,
}

/// Runs steps conditionally. Set exactly one of `alive`, `connected`, `reachable`, `leader`,
/// `accepted`, `round` and `same`.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct If {
    /// Compares the number of hosts that are up: `"<3"`.
    pub alive: Option<Comparison>,
    /// Compares the number of hosts that are up and not isolated: `"<3"`.
    pub connected: Option<Comparison>,
    /// True if all of these hosts are up and not isolated.
    pub reachable: Option<Targets>,
    /// Whether there is a leader.
    pub leader: Option<bool>,
    /// Whether any host accepted the last submission.
    pub accepted: Option<bool>,
    /// True in these rounds of the innermost `repeat`, counted from 1.
    pub round: Option<Vec<u64>>,
    /// True if both selectors match the same host.
    pub same: Option<(Selector, Selector)>,
    /// The steps to run if the condition is true.
    pub steps: Vec<Step>,
    /// The steps to run otherwise.
    #[serde(rename = "else", default, skip_serializing_if = "is_default")]
    pub otherwise: Vec<Step>,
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

/// Runs steps that assume a stable leader. If a step fails after any host has entered a later
/// term, all steps are retried.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct InOneTerm {
    /// The maximum number of attempts.
    #[schemars(extend("range" = Ranges { valid: "1..1000000", usual: "1..100" }))]
    pub tries: u64,
    /// The delay before a retry.
    #[serde(default)]
    pub pause: Nanos,
    /// The steps.
    pub steps: Vec<Step>,
}

/// Runs steps in the background. The script continues immediately.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Beside {
    /// The number of concurrent copies. Each has its own variables and random values.
    #[schemars(extend("range" = Ranges { valid: "1..100000", usual: "1..20000" }))]
    #[serde(default = "one::<u32>", skip_serializing_if = "is_one")]
    pub programs: u32,
    /// The steps.
    pub steps: Vec<Step>,
}

/// Waits for all `beside` blocks to finish.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Finish {}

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

impl Wait {
    /// A wait that only lets the events of the current instant happen.
    pub const ZERO: Wait = Wait { low: Nanos::ZERO, high: Nanos::ZERO };
}

impl Times {
    /// Once.
    pub const ONCE: Times = Times { low: 1, high: 1 };
}

impl Default for Times {
    fn default() -> Times {
        Times::ONCE
    }
}

impl Notations for Comparison {
    const EXPECTED: &str = "a comparison such as \"<3\"";

    fn from_text<E: de::Error>(text: &str) -> Result<Self, E> {
        Comparison::parse(text).map_err(E::custom)
    }
}

deserialize_by_notations!(Comparison);

impl Serialize for Comparison {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
impl JsonSchema for Comparison {
    fn schema_name() -> Cow<'static, str> {
        "Comparison".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A comparison with a number: \"<3\", \">=2\", \"=5\".",
            "type": "string",
            "pattern": r"^(<=|>=|!=|<|>|=)\s*[0-9]+\s*$",
        })
    }
}

/// Writes a single value if both ends are equal.
fn write_range<T: Serialize + PartialEq, S: Serializer>(
    low: T,
    high: T,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    if low == high { low.serialize(serializer) } else { [low, high].serialize(serializer) }
}

impl Notations for Wait {
    const EXPECTED: &str = "a duration such as \"2s\", or a range [\"0ms\", \"499ms\"]";

    fn from_number<E: de::Error>(number: JsonNumber) -> Result<Self, E> {
        number.read().map(|time| Wait { low: time, high: time })
    }

    fn from_text<E: de::Error>(text: &str) -> Result<Self, E> {
        Nanos::parse(text).map(|time| Wait { low: time, high: time }).map_err(E::custom)
    }

    fn from_list<'de, A: SeqAccess<'de>>(list: A) -> Result<Self, A::Error> {
        read_pair(list).map(|[low, high]| Wait { low, high })
    }
}

deserialize_by_notations!(Wait);

impl Serialize for Wait {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        write_range(self.low, self.high, serializer)
    }
}

#[cfg(test)]
impl JsonSchema for Wait {
    fn schema_name() -> Cow<'static, str> {
        "Wait".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "Waits for a duration, or for a random time in [min, max].",
            "anyOf": [generator.subschema_for::<Nanos>(), generator.subschema_for::<[Nanos; 2]>()],
        })
    }
}

impl Notations for Times {
    const EXPECTED: &str = "a whole number, or a range of two";

    fn from_number<E: de::Error>(number: JsonNumber) -> Result<Self, E> {
        number.whole(Self::EXPECTED).map(|count| Times { low: count, high: count })
    }

    fn from_list<'de, A: SeqAccess<'de>>(list: A) -> Result<Self, A::Error> {
        read_pair(list).map(|[low, high]| Times { low, high })
    }
}

deserialize_by_notations!(Times);

impl Serialize for Times {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        write_range(self.low, self.high, serializer)
    }
}

#[cfg(test)]
impl JsonSchema for Times {
    fn schema_name() -> Cow<'static, str> {
        "Times".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A count, or [min, max] for a random count.",
            "anyOf": [generator.subschema_for::<u64>(), generator.subschema_for::<[u64; 2]>()],
        })
    }
}
