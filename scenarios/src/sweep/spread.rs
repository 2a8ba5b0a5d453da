//! The summary of many runs. A sweep and a report build it from the same records, so they show the
//! same values. `summary.json` has only its histograms.

use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};

use crate::load::Point;
use crate::run::{OverTime, RunRecord, Verdict, Warning};
use crate::util::histogram::Histogram;
use crate::util::sample::Sample;

/// Samples over the runs with the same scenario, protocol and settings.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Spread {
    /// The scenario's name.
    pub scenario: String,
    /// The protocol.
    pub protocol: String,
    /// The values of `--set` and `--vary`.
    pub point: Point,
    /// The number of runs. A milestone's sample counts only the runs that reached the milestone.
    pub runs: u64,
    /// How many of them made no progress.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub runs_without_progress: u64,
    /// When each milestone was first reached, in nanoseconds.
    pub milestones: VecMap<String, Sample>,
    /// The time from the heal until each milestone held, in nanoseconds.
    pub milestones_after_heal: VecMap<String, Sample>,
    /// The distribution of each measure.
    #[serde(with = "scaled")]
    pub measures: VecMap<String, Sample>,
    /// For each measure, the number of occurrences that were not the first of their run.
    #[serde(default, skip_serializing_if = "VecMap::is_empty")]
    pub repeats: VecMap<String, u64>,
    /// For each measure, the number of intervals that never ended.
    #[serde(default, skip_serializing_if = "VecMap::is_empty")]
    pub unfinished: VecMap<String, u64>,
    /// For each measure, the number of runs in which it is only a lower bound.
    #[serde(default, skip_serializing_if = "VecMap::is_empty")]
    pub timed_out: VecMap<String, u64>,
    /// For each measure that the scenario names, the runs with each reason for having no value.
    #[serde(default, skip_serializing_if = "VecMap::is_empty")]
    pub absent: VecMap<String, VecMap<String, u64>>,
    /// The number of runs with each warning.
    #[serde(default, skip_serializing_if = "VecMap::is_empty")]
    pub warnings: VecMap<Warning, u64>,
    /// The violations, by property.
    pub violations: VecMap<String, ViolationSpread>,
    /// The messages of each kind until a run was idle. Runs that never sent a kind are not counted.
    pub messages: VecMap<String, Sample>,
    /// The aggregated time series. Without `--series`, they come from a sample of the runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub series: Option<OverTime>,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

/// Runs that violated a property.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ViolationSpread {
    /// The number of runs before the first violating run, in seed order.
    pub first_position: u64,
    /// The seed of that run.
    #[serde(with = "crate::run::seed")]
    pub first_seed: u64,
    /// The number of events in each violating run.
    pub events: Histogram,
}

impl Spread {
    /// Adds a run. `position` is its index among the unit's seeds.
    pub fn add(&mut self, position: u64, record: &RunRecord) {
        self.runs += 1;
        if record.made_no_progress {
            self.runs_without_progress += 1;
        }
        for (kind, sent) in &record.messages.by_kind {
            let idle = record.messages.idle_by_kind.get(kind).copied().unwrap_or(0);
            let sample = self.messages.entry(kind.clone()).or_default();
            sample.add(sent.saturating_sub(idle) as f64);
        }
        for warning in record.warnings.keys() {
            *self.warnings.entry(*warning).or_default() += 1;
        }
        add_numbers(&mut self.milestones, &record.milestones);
        add_numbers(&mut self.milestones_after_heal, &record.milestones_after_heal);
        for name in record.measures.keys().chain(&record.unfinished) {
            self.add_measure(name, &record.values(name));
        }
        for name in &record.timed_out {
            *self.timed_out.entry(name.clone()).or_default() += 1;
        }
        for (name, reason) in &record.absent {
            *self.absent.entry(name.clone()).or_default().entry(reason.clone()).or_default() += 1;
        }
        if let (Verdict::Fail, Some(property)) = (record.verdict, &record.property) {
            let violation = self.violations.entry(property.clone()).or_default();
            if violation.events.is_empty() || position < violation.first_position {
                violation.first_position = position;
                violation.first_seed = record.seed;
            }
            violation.events.record(record.events);
        }
        if let Some(series) = &record.series {
            let until_ns = series.until_ns.unwrap_or(record.virtual_time_ns);
            self.series.get_or_insert_with(OverTime::default).add(series, until_ns);
        }
    }

    fn add_measure(&mut self, name: &str, values: &[Option<f64>]) {
        let unfinished = values.iter().filter(|value| value.is_none()).count();
        if unfinished > 0 {
            *self.unfinished.entry(name.to_owned()).or_default() += unfinished as u64;
        }
        if values.len() > 1 {
            *self.repeats.entry(name.to_owned()).or_default() += values.len() as u64 - 1;
        }
        if unfinished < values.len() {
            let sample = self.measures.entry(name.to_owned()).or_default();
            for value in values.iter().flatten() {
                sample.add(*value);
            }
        }
    }

    /// The number of values of a measure, including the intervals that never ended.
    #[must_use]
    pub fn occurrences(&self, measure: &str) -> u64 {
        let unfinished = self.unfinished.get(measure).copied().unwrap_or(0);
        self.measures.get(measure).map_or(0, Sample::count).saturating_add(unfinished)
    }

    /// The most frequent reason why a run has no value for this measure.
    #[must_use]
    pub fn absence(&self, measure: &str) -> Option<&str> {
        let reasons = self.absent.get(measure)?.iter();
        reasons.max_by_key(|(_, runs)| **runs).map(|(reason, _)| reason.as_str())
    }

    /// Whether most runs made no progress.
    #[must_use]
    pub fn lacks_progress(&self) -> bool {
        self.runs_without_progress > self.runs / 2
    }

    pub(super) fn finished(mut self) -> Spread {
        self.finish();
        self
    }

    /// Sorts the exact samples. Call this after the last run is added.
    pub fn finish(&mut self) {
        let times = self.milestones.values_mut().chain(self.milestones_after_heal.values_mut());
        for sample in times.chain(self.measures.values_mut()).chain(self.messages.values_mut()) {
            sample.finish();
        }
    }
}

fn add_numbers(samples: &mut VecMap<String, Sample>, numbers: &VecMap<String, u64>) {
    for (name, number) in numbers {
        let sample = samples.entry(name.clone()).or_default();
        sample.add(*number as f64);
    }
}

/// Serializes each sample together with the scale factor of its histogram.
mod scaled {
    use seedbed_sim::VecMap;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use crate::util::histogram::Histogram;
    use crate::util::sample::Sample;

    #[derive(Serialize, Deserialize)]
    #[serde(deny_unknown_fields)]
    struct ScaledHistogram {
        parts: u64,
        histogram: Histogram,
    }

    pub(super) fn serialize<S: Serializer>(
        samples: &VecMap<String, Sample>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_map(samples.iter().map(|(name, sample)| {
            (name, ScaledHistogram { parts: sample.parts(), histogram: sample.clone().into() })
        }))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<VecMap<String, Sample>, D::Error> {
        let mut samples = VecMap::new();
        for (name, scaled) in VecMap::<String, ScaledHistogram>::deserialize(deserializer)? {
            samples.insert(name, Sample::of_histogram(&scaled.histogram, scaled.parts));
        }
        Ok(samples)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::{Runner, plan_units};
    use crate::run::Series;
    use crate::sweep::fakes::{Fake, Folder, NoObserver, at_points, build, run_plan};
    use crate::sweep::*;
    use crate::util::canonical;

    fn times(rows: &[Row], of: fn(&RunRecord) -> &VecMap<String, u64>, name: &str) -> Histogram {
        rows.iter().filter_map(|row| of(&row.record).get(name).copied()).collect()
    }

    #[test]
    fn the_summary_holds_what_the_rows_do() {
        let points: Vec<Point> =
            [1, 2].map(|k| Point::from([("params.k".to_owned(), k.into())])).to_vec();
        let fake = Fake::new(|_, seed| match seed % 10 {
            7 => (Verdict::Fail, "safe"),
            _ => (Verdict::Pass, ""),
        });
        let units = plan_units(vec![at_points("a", serde_json::json!({}), &points)]).unwrap();
        let plan = SweepPlan::new(units, Seeds::Range { from: 5, count: 40 }, Shard::WHOLE);
        let folder = Folder::new();
        let options = SweepOptions {
            jobs: 2,
            out: Some(crate::output::OutputFolder::typed(folder.path())),
            failures: Some(crate::output::OutputFolder::typed(folder.path()).folder("failures")),
            limit: TimeLimit::new(None, &fake.stop),
            ..SweepOptions::default()
        };
        let header = header_of(&plan, &build(), &SweepSettings::default());
        let outcome = run_plan(&plan, &header, &build(), &fake, &options, &NoObserver).unwrap();
        assert_eq!(outcome.summary.histograms.len(), 2);
        for spread in &outcome.summary.histograms {
            let mut rows = Vec::new();
            read_rows(&folder.path().join("results.jsonl"), |row| {
                if row.point == spread.point {
                    rows.push(row);
                }
                Ok(())
            })
            .unwrap();
            assert_eq!((spread.runs, rows.len()), (40, 40));
            assert_eq!(
                Histogram::from(spread.milestones["even"].clone()),
                times(&rows, |run| &run.milestones, "even")
            );
            let mut loads = Sample::default();
            for row in &rows {
                loads.add(row.record.measures["load"]);
            }
            loads.finish();
            assert_eq!(spread.measures["load"], loads);
            // The seeds start at 5, so seed 7 is the third run.
            let violation = &spread.violations["safe"];
            assert_eq!((violation.first_position, violation.first_seed), (2, 7));
            let failing = rows.iter().filter(|row| row.record.verdict == Verdict::Fail);
            let events: Histogram = failing.map(|row| row.record.events).collect();
            assert_eq!(violation.events, events);
            let sent = rows.iter().map(|row| row.record.messages.by_kind.clone());
            for (kind, sample) in &spread.messages {
                let counts = sent.clone().filter_map(|kinds| kinds.get(kind).copied());
                assert_eq!(Histogram::from(sample.clone()), counts.collect::<Histogram>());
            }
        }
    }

    fn record(seed: u64) -> RunRecord {
        let fake = Fake::new(|_, _| (Verdict::Fail, "safe"));
        let units = plan_units(vec![at_points("a", serde_json::json!({}), &[Point::new()])]);
        let mut record =
            fake.run(&units.unwrap()[0], seed, &crate::run::RunOptions::default()).record;
        let hosts = VecMap::from([("n1".to_owned(), seed * 1000)]);
        record.series = Some(Series {
            latency: Histogram::from_iter([seed * 999, 5]),
            host_milestones: VecMap::from([("heard".to_owned(), hosts)]),
            hosts: 3,
            ..Series::default()
        });
        record
    }

    #[test]
    fn the_summary_does_not_depend_on_the_order_of_runs_and_is_stored_as_histograms() {
        let spread_of = |seeds: &[u64]| {
            let mut spread = Spread::default();
            for seed in seeds {
                spread.add(*seed, &record(*seed));
            }
            spread.finish();
            spread
        };
        let spread = spread_of(&[3, 9, 4, 8, 1, 2, 7]);
        assert_eq!(spread, spread_of(&[1, 2, 3, 4, 7, 8, 9]));
        let series = spread.series.as_ref().unwrap();
        assert_eq!((series.runs, series.latency.count()), (7, 14));
        let text_of = |spread: &Spread| canonical::line(&serde_json::to_value(spread).unwrap());
        let stored: Spread = serde_json::from_str(&text_of(&spread)).unwrap();
        assert!(stored.measures["load"].is_rounded() && !spread.measures["load"].is_rounded());
        assert_eq!(text_of(&stored), text_of(&spread));
    }
}
