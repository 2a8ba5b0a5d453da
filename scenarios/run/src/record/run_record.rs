//! The record of a run, as written by `run --format json` and to `results.jsonl`.

use seedbed_format::{ExpectedViolation, FORMAT_VERSION};
use seedbed_sim::VecMap;
use seedbed_sim::runtime::{Activity, Assertion};
use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;

use super::digest::RunDigest;
use crate::checks::report::CheckReport;
use crate::measure::counters::{Messages, Operations};
use crate::measure::received::{KindSet, Received};
use crate::measure::standard::TIME_TO_CONVERGE;
use crate::measure::workloads::WorkloadSuccesses;
use crate::outcome::{Verdict, Warning};
use crate::series::Series;

/// The outcome of one run. Times are integer nanoseconds of virtual time.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RunRecord {
    /// [`FORMAT_VERSION`].
    pub format_version: u32,
    /// The scenario's name.
    pub scenario: String,
    /// The protocol that ran.
    pub protocol: String,
    /// The seed. Above 2^53 it is written as a string, because JSON readers may round such numbers.
    #[serde(with = "crate::seed")]
    pub seed: u64,
    /// The verdict.
    pub verdict: Verdict,
    /// The property that was violated, or what made the run unknown.
    pub property: Option<String>,
    /// The explanation of the verdict. Every run that has not passed has one.
    pub message: Option<String>,
    /// Whether an unknown run was complete, and only lacked something to test: a fault never took
    /// effect, or a check had nothing to examine.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub tested_nothing: bool,
    /// Whether an unknown run stalled in the scenario's own world, or completed no operation of its
    /// workloads.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub made_no_progress: bool,
    /// Further properties that were violated at the same event, or afterwards with `--keep-going`.
    pub also: Vec<String>,
    /// The properties that were checked and skipped. `None` for an aborted run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checks: Option<CheckReport>,
    /// Findings that do not change the verdict, each with its explanation.
    #[serde(default, skip_serializing_if = "VecMap::is_empty")]
    pub warnings: VecMap<Warning, String>,
    /// The explanation of each fault behind [`Warning::IdleFault`], by its path in the scenario.
    #[serde(default, skip_serializing_if = "VecMap::is_empty")]
    pub idle_faults: VecMap<String, String>,
    /// The digest of the whole run.
    pub digest: RunDigest,
    /// How many events were handled.
    pub events: u64,
    /// When the run ended.
    pub virtual_time_ns: u64,
    /// When each milestone was first reached; absent if never.
    pub milestones: VecMap<String, u64>,
    /// The time from the heal until each milestone held. 0 if it held at the heal, absent if never.
    pub milestones_after_heal: VecMap<String, u64>,
    /// Numbers that the protocol, the service or a checker measured.
    #[serde(serialize_with = "plain_numbers")]
    pub measures: VecMap<String, f64>,
    /// The measures that have no value because their interval never ended, such as the time of a
    /// job that never finished.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unfinished: Vec<String>,
    /// The measures that the scenario names and that had nothing to measure, each with the reason.
    #[serde(default, skip_serializing_if = "VecMap::is_empty")]
    pub absent: VecMap<String, String>,
    /// The latencies among the scenario's `measures` that clients have cut off by giving up. Their
    /// true values may be any higher.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub timed_out: Vec<String>,
    /// All values of each measure that occurred several times, such as the spread of each rumor.
    /// `None` never finished. `measures` has the highest value.
    #[serde(default, skip_serializing_if = "VecMap::is_empty")]
    pub occurrences: VecMap<String, Vec<Option<f64>>>,
    /// Message counters.
    pub messages: Messages,
    /// The message kinds that hosts have handled, by role and status.
    #[serde(default, skip_serializing_if = "VecMap::is_empty")]
    pub received: Received,
    /// The kinds of operation that have succeeded.
    #[serde(default, skip_serializing_if = "KindSet::is_empty")]
    pub succeeded: KindSet,
    /// The same for each workload.
    #[serde(default, skip_serializing_if = "WorkloadSuccesses::is_empty")]
    pub workloads: WorkloadSuccesses,
    /// Operation counters.
    pub operations: Operations,
    /// The part of `operations` that belongs to the final operations.
    #[serde(default, skip_serializing_if = "Operations::is_empty")]
    pub final_operations: Operations,
    /// How often each kind of fault took effect.
    pub faults: VecMap<String, u64>,
    /// The outcome of each assertion in hosted code, such as a `sometimes!`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub assertions: Vec<Assertion>,
    /// The starts, exits and requests of each service of an application, by its name.
    #[serde(default, skip_serializing_if = "VecMap::is_empty")]
    pub services: VecMap<String, Activity>,
    /// The system calls of external programs that failed because seedbed does not simulate them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refused_calls: Vec<String>,
    /// The hash of each external program, and of each file of the project that it has read.
    #[serde(default, skip_serializing_if = "VecMap::is_empty")]
    pub program_files: VecMap<String, String>,
    /// Time series, if requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub series: Option<Series>,
}

impl RunRecord {
    /// The record as JSON. A sweep needs this for each seed, so this optimised package compiles it.
    #[inline(never)]
    #[must_use]
    pub fn to_json(&self) -> serde_json::Value {
        crate::util::canonical::to_json(self)
    }

    /// The inverse of [`RunRecord::to_json`].
    ///
    /// # Errors
    /// Names the first field that is missing or invalid.
    pub fn from_json(value: &serde_json::Value) -> Result<RunRecord, String> {
        seedbed_interface::decode(value).map_err(|error| error.to_string())
    }

    /// The record of a run that panicked or never returned. Such a run has no counters.
    pub fn aborted(
        scenario: &str,
        protocol: &str,
        seed: u64,
        property: &str,
        message: String,
    ) -> RunRecord {
        RunRecord {
            format_version: FORMAT_VERSION,
            scenario: scenario.to_owned(),
            protocol: protocol.to_owned(),
            seed,
            verdict: Verdict::Unknown,
            property: Some(property.to_owned()),
            message: Some(message),
            digest: RunDigest::ABORTED,
            ..RunRecord::default()
        }
    }

    /// Whether the run is unknown because something kept it from a verdict, such as a limit. A run
    /// that has only tested nothing is complete, so its measures and its digest can be trusted.
    #[must_use]
    pub fn is_cut_short(&self) -> bool {
        self.verdict == Verdict::Unknown && !self.tested_nothing
    }

    /// Whether an [`Interrupt`](crate::Interrupt) has ended the run.
    #[must_use]
    pub fn is_interrupted(&self) -> bool {
        self.verdict == Verdict::Unknown
            && self.property.as_deref() == Some(crate::outcome::INTERRUPTED)
    }

    /// Whether the run made progress only after its world had become fast.
    #[must_use]
    pub fn is_too_slow(&self) -> bool {
        self.verdict == Verdict::Unknown
            && self.property.as_deref() == Some(crate::drive::progress::TOO_SLOW)
    }

    /// Whether the run gets a failure file and a page. A run that is too slow does, because it may
    /// show a livelock under load.
    #[must_use]
    pub fn is_kept(&self) -> bool {
        self.verdict == Verdict::Fail || self.is_too_slow()
    }

    /// Whether the run shows the `property` of a failure file.
    #[must_use]
    pub fn reproduces(&self, property: &str) -> bool {
        self.violates(property)
            || (self.is_too_slow() && property == crate::drive::progress::TOO_SLOW)
    }

    /// Whether any of the run's violations concerns this property.
    #[must_use]
    pub fn violates(&self, property: &str) -> bool {
        let mut violated = self.property.iter().chain(&self.also);
        self.verdict == Verdict::Fail && violated.any(|name| name == property)
    }

    /// Whether the run failed with the expected violation.
    #[must_use]
    pub fn shows(&self, expected: &ExpectedViolation) -> bool {
        let property = self.property.as_deref().unwrap_or_default();
        let message = self.message.as_deref().unwrap_or_default();
        self.verdict == Verdict::Fail && expected.matches(property, message)
    }

    /// Looks up a measure, or the time of a milestone in nanoseconds. Milestones are named
    /// `milestones.NAME` or `milestones_after_heal.NAME`.
    #[must_use]
    pub fn number(&self, name: &str) -> Option<f64> {
        let time = match name.split_once('.') {
            Some(("milestones", milestone)) => self.milestones.get(milestone),
            Some(("milestones_after_heal", milestone)) => self.milestones_after_heal.get(milestone),
            _ => return self.measures.get(name).copied(),
        };
        time.map(|time| *time as f64)
    }

    /// Like [`RunRecord::number`], with a value for each occurrence. `None` never finished.
    #[must_use]
    pub fn values(&self, name: &str) -> Vec<Option<f64>> {
        match (self.occurrences.get(name), self.number(name)) {
            (Some(values), _) => values.clone(),
            (None, None) if !self.is_unfinished(name) => Vec::new(),
            (None, value) => vec![value],
        }
    }

    /// Whether [`RunRecord::number`] has no value because the run ended too early for it.
    fn is_unfinished(&self, name: &str) -> bool {
        let lacks = |measure: &str| self.unfinished.iter().any(|other| other == measure);
        match name.split_once('.') {
            Some(("milestones" | "milestones_after_heal", _)) => lacks(TIME_TO_CONVERGE),
            _ => lacks(name),
        }
    }
}

/// Writes whole numbers without `.0`, because times and counts are integers.
fn plain_numbers<S: Serializer>(
    numbers: &VecMap<String, f64>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    const EXACT_MAX: f64 = (1_u64 << 53) as f64;
    serializer.collect_map(numbers.iter().map(|(name, number)| {
        let whole = number.fract() == 0.0 && number.abs() <= EXACT_MAX;
        (name, if whole { Value::from(*number as i64) } else { Value::from(*number) })
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn measures_are_written_plainly_and_read_back_to_the_last_bit() {
        #[derive(Serialize, Deserialize)]
        struct Measured(#[serde(serialize_with = "plain_numbers")] VecMap<String, f64>);
        // A fast, inexact float parser gets these numbers wrong by one bit.
        let numbers = [9074.0, 21.533875338753386, 15.664772727272727, 26.363449691991786, 1e300];
        let names = ["a", "b", "c", "d", "e"].map(str::to_owned);
        let measures: VecMap<String, f64> = names.into_iter().zip(numbers).collect();
        let text = serde_json::to_string(&Measured(measures.clone())).unwrap();
        assert!(text.starts_with(r#"{"a":9074,"b":21.533875338753386,"#), "{text}");
        let again: Measured = serde_json::from_str(&text).unwrap();
        assert_eq!(again.0, measures);
    }
}
