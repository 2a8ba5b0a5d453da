//! Checks on each run, and expectations over all seeds of a sweep. Invariants are on by default and
//! need no check.

use seedbed_sim::NodeId;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::json::{
    JsonType, Named, Read, json_by_serde, only_entry, read_under, record, serde_by_json,
    unknown_name, words, write_under, wrong,
};
use super::selector::{Selector, Targets};
use super::units::{Nanos, Quantity};

/// A check: `"linearizable"`, `{"name": {options}}`, `{"milestone": {..}}` or `{"without": [..]}`.
#[derive(Clone, Debug, PartialEq)]
pub enum Check {
    /// A history checker or a bound, by name, with its raw options (`null` if only named).
    Checker(Named),
    /// A milestone must be reached in time.
    Milestone(MilestoneCheck),
    /// Disables the named invariants.
    Without(Vec<String>),
}

record! {
    /// A milestone must be reached in time.
    #[derive(Eq)]
    pub struct MilestoneCheck {
        /// The milestone.
        name: String,
        /// The time limit.
        within: Nanos,
        /// The point from which `within` is counted.
        after: Since = Since::default(),
    }
}

words! {
    /// The starting point of a time limit.
    pub enum Since default Start {
        /// The start of the run.
        Start = "start",
        /// The time `end.heal_at`.
        Heal = "heal",
    }
}

impl JsonType for Check {
    const NAME: &'static str = "Check";

    fn read(value: &Value) -> Read<Self> {
        if let Some(name) = value.as_str() {
            return Ok(Check::Checker(Named { name: name.to_owned(), options: Value::Null }));
        }
        match only_entry(value, "a check")? {
            ("milestone", check) => read_under("milestone", check).map(Check::Milestone),
            ("without", names) => read_under("without", names).map(Check::Without),
            (name, options) => {
                Ok(Check::Checker(Named { name: name.to_owned(), options: options.clone() }))
            }
        }
    }

    fn write(&self) -> Value {
        match self {
            Check::Checker(check) if check.options.is_null() => json!(check.name),
            Check::Checker(check) => check.write(),
            Check::Milestone(check) => write_under("milestone", check.write()),
            Check::Without(names) => write_under("without", names.write()),
        }
    }
}

/// The expected result of a sweep.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Expect {
    /// `"pass"`: every seed passes.
    #[default]
    Pass,
    /// `{"violation": {..}}`: the property is violated in some seed.
    Violation(ExpectedViolation),
}

record! {
    /// A violation that must be found.
    #[derive(Eq)]
    pub struct ExpectedViolation {
        /// The property.
        property: String,
        /// The number of seeds within which the violation must occur.
        within_seeds: u64,
    }
}

words! {
    /// Whether a scenario stays within the faults that the protocol claims to tolerate.
    pub enum Contract default Within {
        /// The scenario uses only faults that the protocol tolerates. Every property must hold.
        Within = "within",
        /// The scenario may also use faults that the protocol does not tolerate. A property is then
        /// checked only if the protocol still guarantees it, or if `expect` or `checks` names it.
        Beyond = "beyond",
    }
}

record! {
    /// A number measured in every run. A sweep checks the bounds given in `mean`, `p50`, `p99` and
    /// `max`. Without bounds, the number is only reported.
    pub struct Measure {
        /// The name of a measure. Use `milestones.NAME` or `milestones_after_heal.NAME` for the
        /// time of a milestone, in nanoseconds.
        name: String,
        /// Measures only some operations. `name` is then a new name for the result.
        part: Option<MeasurePart>,
        /// The allowed range of the mean.
        mean: Option<Band>,
        /// The allowed range of the median.
        p50: Option<Band>,
        /// The allowed range of the 99th percentile.
        p99: Option<Band>,
        /// The allowed range of the maximum.
        max: Option<Band>,
    }
}

record! {
    /// The operations of some clients in some period, such as one side of a partition.
    pub struct MeasurePart {
        /// The measure: `availability`, `latency_p50_ns` or `latency_p99_ns`. Latency counts from
        /// the actual start of an operation, even if its client was behind schedule.
        of: String,
        /// The clients, such as `["c1", "c2"]`. Defaults to all.
        clients: Option<Targets>,
        /// Counts the operations that start at this time or later.
        #[range("0s..87600h", usual = "0s..24h")]
        from: Nanos = Nanos::ZERO => omitted,
        /// Counts the operations that start before this time.
        #[range("1ns..87600h", usual = "1ms..24h")]
        until: Option<Nanos>,
    }
}

impl MeasurePart {
    /// The measures that a part can have.
    pub const MEASURES: [&str; 3] = ["availability", "latency_p50_ns", "latency_p99_ns"];

    /// Whether an operation of this client that starts at this time belongs to the part.
    #[must_use]
    pub fn includes(&self, client: NodeId, start: Nanos) -> bool {
        let own = Selector::Client(client.index() as u32 + 1);
        self.clients
            .as_ref()
            .is_none_or(|all| all.0.iter().any(|it| *it == own && !client.is_operator()))
            && self.from <= start
            && self.until.is_none_or(|until| start < until)
    }
}

/// The allowed range of a number.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Band {
    /// An inclusive range.
    Between((Quantity, Quantity)),
    /// An inclusive upper bound.
    AtMost(Quantity),
    /// An inclusive lower bound.
    AtLeast(Quantity),
}

/// A statistic of a measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Statistic {
    /// The mean.
    Mean,
    /// The median.
    P50,
    /// The 99th percentile.
    P99,
    /// The maximum.
    Max,
}

impl Measure {
    /// The statistics that have bounds, with those bounds.
    pub fn bounds(&self) -> impl Iterator<Item = (Statistic, Band)> {
        let pairs = [
            (Statistic::Mean, self.mean),
            (Statistic::P50, self.p50),
            (Statistic::P99, self.p99),
            (Statistic::Max, self.max),
        ];
        pairs.into_iter().filter_map(|(statistic, band)| Some((statistic, band?)))
    }
}

impl Band {
    /// Whether a number is in the range.
    #[must_use]
    pub fn contains(self, number: f64) -> bool {
        match self {
            Band::Between((low, high)) => low.0 <= number && number <= high.0,
            Band::AtMost(high) => number <= high.0,
            Band::AtLeast(low) => number >= low.0,
        }
    }
}

impl JsonType for Expect {
    const NAME: &'static str = "Expect";

    fn read(value: &Value) -> Read<Self> {
        match value.as_str() {
            Some("pass") => Ok(Expect::Pass),
            Some("violation") => Err(wrong(
                "`violation` needs a property and a seed count: {\"violation\": {\"property\": \
                 .., \"within_seeds\": ..}}",
            )),
            Some(other) => Err(unknown_name(other, &["pass", "violation"])),
            None => match only_entry(value, "an expectation")? {
                ("violation", it) => read_under("violation", it).map(Expect::Violation),
                (other, _) => Err(unknown_name(other, &["violation"])),
            },
        }
    }

    fn write(&self) -> Value {
        match self {
            Expect::Pass => json!("pass"),
            Expect::Violation(violation) => write_under("violation", violation.write()),
        }
    }
}

json_by_serde!(Band: named);
serde_by_json!(Expect, Measure);
