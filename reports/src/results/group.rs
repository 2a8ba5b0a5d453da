//! The runs with the same scenario, protocol and settings, and their quantities.

use seedbed_scenarios::VecMap;
use seedbed_scenarios::sweep::Spread;
use seedbed_scenarios::util::sample::Sample;

use super::Examples;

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

    /// The inverse of [`Quantity::parse`].
    #[must_use]
    pub fn key(&self) -> String {
        match self {
            Quantity::Milestone(name) => format!("milestones.{name}"),
            Quantity::AfterHeal(name) => format!("milestones_after_heal.{name}"),
            Quantity::Measure(key) => key.clone(),
        }
    }
}

/// All runs of one source with the same scenario, protocol and settings.
#[derive(Clone, Debug, PartialEq)]
pub struct Group {
    /// The index of the group's source.
    pub source: usize,
    /// The summary of the runs.
    pub spread: Spread,
    /// The seeds behind the values of each measure. A summary has none.
    pub examples: VecMap<String, Examples>,
}

impl Group {
    pub(super) fn new(source: usize, spread: Spread) -> Group {
        Group { source, spread, examples: VecMap::new() }
    }

    /// The values of a quantity, if any run has it.
    #[must_use]
    pub fn sample(&self, quantity: &Quantity) -> Option<&Sample> {
        match quantity {
            Quantity::Milestone(name) => self.spread.milestones.get(name),
            Quantity::AfterHeal(name) => self.spread.milestones_after_heal.get(name),
            Quantity::Measure(name) => self.spread.measures.get(name),
        }
    }

    /// The quantities that any run has, in ascending order.
    pub fn quantities(&self) -> impl Iterator<Item = Quantity> {
        let Spread { milestones, milestones_after_heal, measures, .. } = &self.spread;
        let first = milestones.keys().cloned().map(Quantity::Milestone);
        let after_heal = milestones_after_heal.keys().cloned().map(Quantity::AfterHeal);
        first.chain(after_heal).chain(measures.keys().cloned().map(Quantity::Measure))
    }

    /// Whether the values of any quantity come from a histogram.
    #[must_use]
    pub fn is_rounded(&self) -> bool {
        self.quantities().any(|quantity| self.sample(&quantity).is_some_and(Sample::is_rounded))
    }
}
