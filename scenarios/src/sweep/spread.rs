//! The histograms of `summary.json`. Reports can plot a million runs from them without the records.

use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};

use super::over_time::OverTime;
use crate::histogram::Histogram;
use crate::run::{RunRecord, Verdict};
use crate::unit::Point;

/// Histograms over the runs with the same scenario, protocol and settings.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Spread {
    /// The scenario's name.
    pub scenario: String,
    /// The protocol.
    pub protocol: String,
    /// The values of `--set` and `--vary`.
    pub point: Point,
    /// The number of runs. A milestone's histogram counts only the runs that reached the milestone.
    pub runs: u64,
    /// When each milestone was first reached, in nanoseconds.
    pub milestones: VecMap<String, Histogram>,
    /// The time from the heal until each milestone held, in nanoseconds.
    pub milestones_after_heal: VecMap<String, Histogram>,
    /// The distribution of each measure.
    pub measures: VecMap<String, MeasureSpread>,
    /// The violations, by property.
    pub violations: VecMap<String, ViolationSpread>,
    /// How many messages of each kind were sent in a run; runs that sent none are not counted.
    pub messages: VecMap<String, Histogram>,
    /// The aggregated time series. Only with `--series`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub series: Option<OverTime>,
}

/// A measure over many runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MeasureSpread {
    /// Values are multiplied by this factor and then rounded to integers. It is 1 for nanoseconds
    /// and counts, and 1000 otherwise.
    pub parts: u64,
    /// The scaled value of each run that has the measure.
    pub histogram: Histogram,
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

/// The scale factor for a measure's histogram. See [`MeasureSpread::parts`].
#[must_use]
pub fn parts_of(measure: &str) -> u64 {
    if ["_ns", "_sent", "_ok"].iter().any(|ending| measure.ends_with(ending)) { 1 } else { 1000 }
}

impl Spread {
    /// Adds a run. `position` is its index among the unit's seeds.
    pub fn add(&mut self, position: u64, record: &RunRecord) {
        self.runs += 1;
        add_numbers(&mut self.messages, &record.messages.by_kind);
        add_numbers(&mut self.milestones, &record.milestones);
        add_numbers(&mut self.milestones_after_heal, &record.milestones_after_heal);
        for (name, number) in &record.measures {
            let spread = self.measures.entry(name.clone()).or_default();
            spread.parts = parts_of(name);
            // The cast saturates, so negative values count as 0.
            spread.histogram.record((number * spread.parts as f64).round() as u64);
        }
        if let (Verdict::Fail, Some(property)) = (record.verdict, &record.property) {
            let events = Histogram::from_iter([record.events]);
            let one = ViolationSpread { first_position: position, first_seed: record.seed, events };
            self.add_violations(property, &one);
        }
        if let Some(series) = &record.series {
            self.series.get_or_insert_with(OverTime::default).add(series, record.virtual_time_ns);
        }
    }

    /// Adds other runs with the same scenario, protocol and settings.
    pub fn merge(&mut self, other: &Spread) {
        self.runs = self.runs.saturating_add(other.runs);
        merge_all(&mut self.milestones, &other.milestones);
        merge_all(&mut self.milestones_after_heal, &other.milestones_after_heal);
        merge_all(&mut self.messages, &other.messages);
        for (name, measure) in &other.measures {
            let spread = self.measures.entry(name.clone()).or_default();
            spread.parts = measure.parts;
            spread.histogram.merge(&measure.histogram);
        }
        for (name, violation) in &other.violations {
            self.add_violations(name, violation);
        }
        if let Some(series) = &other.series {
            self.series.get_or_insert_with(OverTime::default).merge(series);
        }
    }

    fn add_violations(&mut self, property: &str, new: &ViolationSpread) {
        let known = self
            .violations
            .entry(property.to_owned())
            .or_insert_with(|| ViolationSpread { events: Histogram::default(), ..new.clone() });
        if new.first_position < known.first_position {
            (known.first_position, known.first_seed) = (new.first_position, new.first_seed);
        }
        known.events.merge(&new.events);
    }
}

fn add_numbers(histograms: &mut VecMap<String, Histogram>, numbers: &VecMap<String, u64>) {
    for (name, number) in numbers {
        histograms.entry(name.clone()).or_default().record(*number);
    }
}

fn merge_all(histograms: &mut VecMap<String, Histogram>, other: &VecMap<String, Histogram>) {
    for (name, histogram) in other {
        histograms.entry(name.clone()).or_default().merge(histogram);
    }
}

#[cfg(test)]
mod tests {
    use super::super::fakes::{Fake, Folder, NoObserver, at_points, build};
    use super::super::*;
    use super::*;
    use crate::canonical;
    use crate::run::Series;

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
        let folder = Folder::new("spread");
        let options = SweepOptions {
            jobs: 2,
            time_max: None,
            fail_fast: None,
            out: Some(folder.path().to_owned()),
            failures: folder.path().join("failures"),
            resume: false,
            series: None,
            stop: &fake.stop,
            patience: std::time::Duration::from_secs(600),
        };
        let header = header_of(&plan, &build(), &SweepSettings::default());
        let outcome =
            run_sweep(&plan, &header, &build(), &fake, &options, &NoObserver, false).unwrap();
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
            assert_eq!(spread.milestones["even"], times(&rows, |it| &it.milestones, "even"));
            let loads = rows.iter().map(|row| row.record.measures["load"] * 1000.0);
            let loads: Histogram = loads.map(|load| load.round() as u64).collect();
            assert_eq!(spread.measures["load"], MeasureSpread { parts: 1000, histogram: loads });
            // The seeds start at 5, so seed 7 is the third run.
            let violation = &spread.violations["safe"];
            assert_eq!((violation.first_position, violation.first_seed), (2, 7));
            let failing = rows.iter().filter(|row| row.record.verdict == Verdict::Fail);
            let events: Histogram = failing.map(|row| row.record.events).collect();
            assert_eq!(violation.events, events);
            let sent = rows.iter().map(|row| row.record.messages.by_kind.clone());
            for (kind, histogram) in &spread.messages {
                let counts = sent.clone().filter_map(|kinds| kinds.get(kind).copied());
                assert_eq!(*histogram, counts.collect::<Histogram>());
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
    fn a_merge_is_the_spread_of_all_runs() {
        let spread_of = |seeds: &[u64]| {
            let mut spread = Spread::default();
            seeds.iter().for_each(|seed| spread.add(*seed, &record(*seed)));
            spread
        };
        let mut merged = spread_of(&[3, 9, 4]);
        merged.merge(&spread_of(&[8, 1, 2, 7]));
        assert_eq!(merged, spread_of(&[1, 2, 3, 4, 7, 8, 9]));
        let series = merged.series.as_ref().unwrap();
        assert_eq!((series.runs, series.latency.count()), (7, 14));
        let text = canonical::line(&serde_json::to_value(&merged).unwrap());
        assert_eq!(serde_json::from_str::<Spread>(&text).unwrap(), merged);
    }
}
