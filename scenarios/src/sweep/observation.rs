//! A value of a measure, which a run may have left uncertain.

use crate::run::RunRecord;
use crate::util::text::count_of;

/// What one run has shown about one value of a measure.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Observation {
    pub(super) seed: u64,
    /// `None` if its interval never finished, which could then have had any length.
    pub(super) value: Option<f64>,
    /// Whether clients gave up, so that the true value could be any higher.
    is_timed_out: bool,
    /// Whether the value is missing although some operations have succeeded.
    is_withheld: bool,
}

impl Observation {
    /// One observation for each time that the measure occurred in the run.
    pub(super) fn all_in(record: &RunRecord, measure: &str) -> Vec<Observation> {
        let is_timed_out = record.timed_out.iter().any(|name| name == measure);
        let mut values = record.values(measure);
        let is_withheld =
            is_timed_out && values.is_empty() && record.number("operations_ok") != Some(0.0);
        let observe = |value| Observation { seed: record.seed, value, is_timed_out, is_withheld };
        // A latency has no value if the clients gave up on every operation.
        if is_timed_out && values.is_empty() {
            values.push(None);
        }
        values.into_iter().map(observe).collect()
    }

    /// The lowest that the true value can be.
    pub(super) fn least(&self) -> f64 {
        self.value.unwrap_or(0.0)
    }

    /// The highest that the true value can be.
    pub(super) fn most(&self) -> f64 {
        self.value.filter(|_| !self.is_timed_out).unwrap_or(f64::INFINITY)
    }
}

/// The reason why some of these values are uncertain.
pub(super) fn describe_uncertainty(values: &[Observation]) -> String {
    let unfinished = values.iter().filter(|one| one.value.is_none() && !one.is_timed_out);
    let unfinished = unfinished.count() as u64;
    if unfinished > 0 {
        return format!("{} never finished", count_of(unfinished, "case"));
    }
    let withheld = values.iter().filter(|one| one.is_withheld).count() as u64;
    if withheld > 0 {
        return format!("it has no value in {}", count_of(withheld, "run"));
    }
    let runs = count_of(values.iter().filter(|one| one.is_timed_out).count() as u64, "run");
    format!("clients gave up in {runs}; raise their `timeout` above the bound")
}
