//! Aggregates runs with the same scenario, protocol and settings.

use seedbed_scenarios::VecMap;
use seedbed_scenarios::histogram::Histogram;
use seedbed_scenarios::run::Verdict;
use seedbed_scenarios::sweep::{OverTime, Point, Spread, parts_of};

use super::read::Line;
use super::sample::Sample;

/// A metric with one value per run.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Quantity {
    /// When a milestone was first reached, in nanoseconds.
    Milestone(String),
    /// The time from the heal until a milestone was reached, in nanoseconds.
    AfterHeal(String),
    /// A number computed from a run, such as the time without a leader.
    Measure(String),
}

impl Quantity {
    /// Parses `milestones.NAME`, `milestones_after_heal.NAME` or the name of a measure.
    #[must_use]
    pub fn parse(name: &str) -> Quantity {
        if let Some(milestone) = name.strip_prefix("milestones.") {
            return Quantity::Milestone(milestone.to_owned());
        }
        match name.strip_prefix("milestones_after_heal.") {
            Some(milestone) => Quantity::AfterHeal(milestone.to_owned()),
            None => Quantity::Measure(name.to_owned()),
        }
    }

    fn parts(&self) -> u64 {
        match self {
            Quantity::Milestone(_) | Quantity::AfterHeal(_) => 1,
            Quantity::Measure(name) => parts_of(name),
        }
    }
}

/// Runs that violated one property.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ViolationCount {
    /// The number of violating runs.
    pub runs: u64,
    /// The number of runs before the first violation.
    pub first_position: u64,
}

/// The aggregate of all runs with the same scenario, protocol and settings.
#[derive(Clone, Debug, PartialEq)]
pub struct Group {
    /// The index of the group's source.
    pub source: usize,
    /// The scenario's name.
    pub scenario: String,
    /// The protocol.
    pub protocol: String,
    /// The values of `--set` and `--vary`.
    pub point: Point,
    /// The number of runs.
    pub runs: u64,
    /// The values of each quantity.
    pub quantities: VecMap<Quantity, Sample>,
    /// The number of messages per run, by kind. A kind's sample omits runs that never sent it.
    pub by_kind: VecMap<String, Sample>,
    /// The violations, by property.
    pub found: VecMap<String, ViolationCount>,
    /// The time series, if the sweep recorded them.
    pub series: Option<OverTime>,
}

impl Group {
    /// Creates an empty group.
    #[must_use]
    pub fn new(source: usize, scenario: String, protocol: String, point: Point) -> Group {
        Group {
            source,
            scenario,
            protocol,
            point,
            runs: 0,
            quantities: VecMap::new(),
            by_kind: VecMap::new(),
            found: VecMap::new(),
            series: None,
        }
    }

    /// Builds a group from the histograms of a summary.
    #[must_use]
    pub fn of_spread(source: usize, spread: Spread) -> Group {
        let mut group = Group::new(source, spread.scenario, spread.protocol, spread.point);
        group.runs = spread.runs;
        let whole = |histogram: &Histogram| Sample::of_histogram(histogram, 1);
        for (name, histogram) in &spread.milestones {
            group.quantities.insert(Quantity::Milestone(name.clone()), whole(histogram));
        }
        for (name, histogram) in &spread.milestones_after_heal {
            group.quantities.insert(Quantity::AfterHeal(name.clone()), whole(histogram));
        }
        for (name, measure) in &spread.measures {
            let sample = Sample::of_histogram(&measure.histogram, measure.parts);
            group.quantities.insert(Quantity::Measure(name.clone()), sample);
        }
        for (property, violation) in &spread.violations {
            let first_position = violation.first_position;
            let found = ViolationCount { runs: violation.events.count(), first_position };
            group.found.insert(property.clone(), found);
        }
        for (kind, histogram) in &spread.messages {
            group.by_kind.insert(kind.clone(), whole(histogram));
        }
        group.series = spread.series;
        group
    }

    pub(super) fn add(&mut self, line: &Line) {
        let position = self.runs;
        self.runs += 1;
        for (name, time) in &line.milestones {
            self.note(Quantity::Milestone(name.clone()), *time as f64);
        }
        for (name, time) in &line.milestones_after_heal {
            self.note(Quantity::AfterHeal(name.clone()), *time as f64);
        }
        for (name, number) in &line.measures {
            self.note(Quantity::Measure(name.clone()), *number);
        }
        for (kind, count) in &line.messages.by_kind {
            let sample = self.by_kind.entry(kind.clone()).or_insert_with(|| Sample::new(1));
            sample.add(*count as f64);
        }
        if let (Verdict::Fail, Some(property)) = (line.verdict, &line.property) {
            let new = ViolationCount { runs: 0, first_position: position };
            self.found.entry(property.clone()).or_insert(new).runs += 1;
        }
        if let Some(series) = &line.series {
            let over_time = self.series.get_or_insert_with(OverTime::default);
            over_time.add(series, line.virtual_time_ns);
        }
    }

    fn note(&mut self, quantity: Quantity, number: f64) {
        let parts = quantity.parts();
        self.quantities.entry(quantity).or_insert_with(|| Sample::new(parts)).add(number);
    }

    /// Sorts the samples. Call this after the last run is added.
    pub(super) fn finish(&mut self) {
        self.quantities.values_mut().for_each(Sample::finish);
        self.by_kind.values_mut().for_each(Sample::finish);
    }
}
