//! Remembers which seeds gave which values, so that a page can lead from a figure to its run.

use std::collections::BTreeMap;

use seedbed_scenarios::run::{RunDigest, RunRecord};

/// Values that differ only in these bits share one example. They differ by less than 0.4 %.
const IGNORED_BITS: u32 = 44;

/// A run with a certain value of a measure.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ExampleRun {
    /// The seed.
    pub seed: u64,
    /// The number of events.
    pub events: u64,
    /// The digest.
    pub digest: RunDigest,
    /// Whether the run has failed, or was too slow.
    pub has_failed: bool,
    /// The value. It is infinite if its interval never ended.
    pub value: f64,
}

impl ExampleRun {
    /// The folder for the pages of such runs, beside the results.
    pub const FOLDER: &str = "seeds";

    /// The file name of its page. The digest keeps the page of another run from being linked.
    #[must_use]
    pub fn page_name(&self) -> String {
        format!("seed-{}-{}.html", self.seed, self.digest)
    }
}

/// One run for each narrow range of a measure's values. Its size does not grow with the runs.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Examples {
    by_range: BTreeMap<u64, ExampleRun>,
}

impl Examples {
    /// Each range keeps its highest value, so the maximum is exact.
    pub(super) fn add(&mut self, record: &RunRecord, value: f64) {
        let RunRecord { seed, events, digest, .. } = *record;
        let run = ExampleRun { seed, events, digest, has_failed: record.is_kept(), value };
        let kept = self.by_range.entry(value.to_bits() >> IGNORED_BITS).or_insert(run);
        if value > kept.value {
            *kept = run;
        }
    }

    /// The run whose value is closest to `value`.
    pub(crate) fn near(&self, value: f64) -> Option<ExampleRun> {
        let distance = |run: &ExampleRun| {
            if run.value == value { 0.0 } else { (run.value - value).abs() }
        };
        let runs = self.by_range.values().copied();
        runs.min_by(|one, other| distance(one).total_cmp(&distance(other)))
            .filter(|run| distance(run).is_finite())
    }
}
