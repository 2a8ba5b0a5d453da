//! Steps that decide which steps are taken, how often, when, and beside what.

use std::fmt;

use serde_json::{Value, json};

use super::Step;
use crate::json::{JsonType, Read, record, wrong, wrong_type};
use crate::selector::{Selector, Targets};
use crate::units::{Chance, Nanos};

/// Lets time pass: `"2s"`, or `["0ms", "499ms"]` for a time drawn between the two.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wait {
    /// At least.
    pub low: Nanos,
    /// At most.
    pub high: Nanos,
}

/// How often: a number, or a range of two from which it is drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Times {
    /// At least.
    pub low: u64,
    /// At most.
    pub high: u64,
}

record! {
    /// Repeats steps.
    pub struct Repeat {
        /// How often. Beside the script it may be left out: then it ends with the script, or when
        /// the script comes to a `finish`, after the round that has begun.
        #[range("0..1000000000000", usual = "0..100000")]
        times: Option<Times>,
        /// What.
        steps: Vec<Step>,
    }
}

record! {
    /// Takes steps with a chance.
    pub struct ChanceSteps {
        /// The chance.
        p: Chance,
        /// What is done then.
        steps: Vec<Step>,
        /// What is done otherwise.
        otherwise as "else": Vec<Step> = Vec::new() => omitted,
    }
}

record! {
    /// Takes steps on a condition: exactly one of `alive`, `connected`, `reachable`, `leader`,
    /// `accepted`, `round` and `same`.
    pub struct If {
        /// How many hosts are up: `"<3"`.
        alive: Option<Comparison>,
        /// How many hosts are up that no partition isolates: `"<3"`.
        connected: Option<Comparison>,
        /// Hosts that must all be up, and isolated by no partition.
        reachable: Option<Targets>,
        /// Whether there is a leader.
        leader: Option<bool>,
        /// Whether the last submission was accepted by anybody.
        accepted: Option<bool>,
        /// In which rounds of the innermost `repeat`, the first being 1.
        round: Option<Vec<u64>>,
        /// Two selectors that mean the same host.
        same: Option<(Selector, Selector)>,
        /// What is done then.
        steps: Vec<Step>,
        /// What is done otherwise.
        otherwise as "else": Vec<Step> = Vec::new() => omitted,
    }
}

/// The condition of an [`If`], once validation has seen that exactly one is given.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepCondition {
    /// How many hosts are up.
    Alive(Comparison),
    /// How many hosts are up that no partition isolates.
    Connected(Comparison),
    /// Whether these hosts are all up, and isolated by no partition.
    Reachable(Targets),
    /// Whether there is a leader.
    Leader(bool),
    /// Whether the last submission was accepted by anybody.
    Accepted(bool),
    /// In which rounds of the innermost `repeat`.
    Round(Vec<u64>),
    /// Two selectors that mean the same host.
    Same(Selector, Selector),
}

record! {
    /// Takes steps under one leader: when one of them fails, and some host has come to a later term
    /// meanwhile, what was demanded was too much, and all are taken again.
    pub struct InOneTerm {
        /// How often they are tried.
        #[range("1..1000000", usual = "1..100")]
        tries: u64,
        /// How long it waits before it tries again.
        pause: Nanos = Nanos::ZERO,
        /// The steps.
        steps: Vec<Step>,
    }
}

record! {
    /// Takes steps beside the script, which goes on at once.
    pub struct Beside {
        /// How many do the same, each for itself: what one binds and draws is its own.
        #[range("1..100000", usual = "1..20000")]
        programs: u32 = 1 => omitted,
        /// The steps.
        steps: Vec<Step>,
    }
}

record! {
    /// Waits until everything beside the script has come to its end.
    #[derive(Copy, Eq)]
    pub struct Finish {}
}

/// A comparison with a number: `"<3"`, `">=2"`, `"=5"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Comparison {
    /// How it is compared: one of `RELATIONS`.
    sign: &'static str,
    /// With what.
    number: u64,
}

impl If {
    /// The condition. If a file gives several (which validation refuses), the first counts; none at
    /// all is taken for a leader.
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

/// Whether one number stands in a relation to another.
type Relation = fn(&u64, &u64) -> bool;

/// The signs of comparison, the longer before their prefixes, and what they mean.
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
    /// A sentence that says what is wrong with the text.
    pub fn parse(text: &str) -> Result<Comparison, String> {
        let wrong = || format!("`{text}` is no comparison: write `<3`, `>=2` or `=5`");
        let mut signs = RELATIONS.iter().map(|(sign, _)| *sign);
        let read = signs.find_map(|sign| Some((sign, text.strip_prefix(sign)?)));
        let (sign, number) = read.ok_or_else(wrong)?;
        let number = number.trim();
        if !number.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(wrong());
        }
        Ok(Comparison { sign, number: number.parse().map_err(|_| wrong())? })
    }

    /// Whether it holds of a number.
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

/// Writes a range of two equal values as the one.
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
