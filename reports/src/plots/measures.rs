//! Chooses the measures that a sweep shows first, and summarizes them for people.

use seedbed_scenarios::format::measure_name;
use seedbed_scenarios::util::sample::Sample;
use seedbed_scenarios::util::text::is_time_measure;

use super::context::{PlotContext, count_of};
use super::titles;
use super::unit::format_range;
use crate::figure::grouped;
use crate::results::{ExampleRun, Group, Quantity, Source};

/// The first screen shows further main measures only until it has this many.
const HEADLINE_MEASURES: usize = 5;

/// Whether `count` values are enough for a quantile: 10 for p90, and 100 for p99.
pub(super) fn supports_quantile(count: u64, thousandths: u64) -> bool {
    thousandths <= 500 || count.saturating_mul(1000 - thousandths) >= 1000
}

/// The values of one quantity in a group, with the runs that lack one.
pub(super) struct Observations<'a> {
    pub sample: Option<&'a Sample>,
    /// The number of ranks. Those beyond the sample have no value, and count as the highest.
    pub total: u64,
    /// The number of intervals that never ended.
    pub unfinished: u64,
    /// The number of values that only show how long the clients were willing to wait.
    pub timed_out: u64,
    measured_runs: u64,
    runs: u64,
    /// Why runs have had nothing to measure, if the results say so.
    pub reason: Option<&'a str>,
    is_milestone: bool,
}

impl<'a> Observations<'a> {
    pub(super) fn of(group: &'a Group, quantity: &Quantity) -> Self {
        let (spread, key, sample) = (&group.spread, quantity.key(), group.sample(quantity));
        let unfinished = spread.unfinished.get(&key).copied().unwrap_or(0);
        let occurrences = sample.map_or(0, Sample::count).saturating_add(unfinished);
        let repeats = spread.repeats.get(&key).copied().unwrap_or(0);
        // A run that lacks a milestone has never reached it. One that lacks a measure has no data.
        let is_milestone = !matches!(quantity, Quantity::Measure(_));
        Observations {
            sample,
            total: if is_milestone { spread.runs } else { occurrences },
            unfinished,
            timed_out: spread.timed_out.get(&key).copied().unwrap_or(0),
            measured_runs: occurrences.saturating_sub(repeats),
            runs: spread.runs,
            reason: spread.absence(&key),
            is_milestone,
        }
    }

    pub(super) fn has_happened(&self) -> bool {
        self.measured_runs > 0
    }

    /// Whether clients gave up in a run that has a value.
    pub(super) fn has_given_up(&self) -> bool {
        self.timed_out > self.runs.saturating_sub(self.measured_runs)
    }

    pub(super) fn quantile(&self, thousandths: u64) -> Option<f64> {
        self.sample?.quantile(thousandths, self.total)
    }

    /// A quantile for people. A histogram may only vouch for a range.
    pub(super) fn format_quantile(&self, key: &str, thousandths: u64) -> Option<String> {
        let text = format_range(key, self.sample?.range_of(self.quantile(thousandths)?));
        let is_lower_bound = self.timed_out * 1000 > self.total * (1000 - thousandths);
        Some(if is_lower_bound { format!("\u{2265} {text}") } else { text })
    }

    /// The text in place of a quantile without a value.
    pub(super) fn absence(&self) -> &'static str {
        if self.unfinished > 0 {
            "never"
        } else if self.is_milestone {
            "did not happen"
        } else {
            "no value"
        }
    }

    /// Accounts for the missing values. Empty if there are none.
    pub(super) fn remark(&self) -> String {
        let mut parts = Vec::new();
        if self.has_happened() && self.measured_runs < self.runs {
            let runs = count_of(self.runs, "run");
            parts.push(format!("only in {} of {runs}", grouped(self.measured_runs)));
        }
        if self.unfinished > 0 {
            let (unfinished, total) = (grouped(self.unfinished), grouped(self.total));
            parts.push(format!("{unfinished} of {total} never finished"));
        }
        parts.join("; ")
    }
}

/// One measure of a group of runs, formatted for people.
#[derive(Clone, Debug, PartialEq)]
pub struct MeasureRow {
    /// The name, as in a scenario.
    pub name: String,
    /// A one-line description.
    pub about: String,
    /// The lowest value.
    pub min: ShownValue,
    /// The median.
    pub median: ShownValue,
    /// The 99th percentile, if there are at least 100 values.
    pub p99: Option<String>,
    /// The highest value.
    pub max: ShownValue,
    /// Accounts for the missing values. Empty if there are none.
    pub remark: String,
}

/// A statistic of a measure.
#[derive(Clone, Debug, PartialEq)]
pub struct ShownValue {
    /// The value with its unit, `never`, `did not happen` or `no value`.
    pub text: String,
    /// A run with this value, if it is worth a look.
    pub run: Option<ExampleRun>,
}

impl MeasureRow {
    pub(super) fn new(source: &Source, group: &Group, quantity: &Quantity) -> MeasureRow {
        let key = quantity.key();
        let shown = Observations::of(group, quantity);
        let text = |thousandths| {
            shown.format_quantile(&key, thousandths).unwrap_or_else(|| shown.absence().to_owned())
        };
        let examples = group.examples.get(&key);
        let run_at = |rank| examples?.near(shown.quantile(rank).unwrap_or(f64::INFINITY));
        // Times and costs are worst at their highest. A share of successes is worst at its lowest.
        let is_own = source.measures_of(&group.spread).0.iter().any(|own| own.name == key);
        let lowest = run_at(0).filter(|_| is_own && !is_time_measure(&key));
        let has_p99 = shown.has_happened() && supports_quantile(shown.total, 990);
        MeasureRow {
            name: measure_name(&key).to_owned(),
            about: about(source, group, quantity).unwrap_or_else(|| titles::label(quantity)),
            min: ShownValue { text: text(0), run: lowest },
            median: ShownValue { text: text(500), run: run_at(500) },
            p99: has_p99.then(|| text(990)),
            max: ShownValue { text: text(1000), run: run_at(1000) },
            remark: match (shown.remark(), shown.reason) {
                (remark, None) => remark,
                (remark, Some(reason)) if remark.is_empty() => reason.to_owned(),
                (remark, Some(reason)) => format!("{remark}; in others, {reason}"),
            },
        }
    }
}

/// The one-line description of a measure, if the results have it.
pub(super) fn about(source: &Source, group: &Group, quantity: &Quantity) -> Option<String> {
    let ((own, main), key) = (source.measures_of(&group.spread), quantity.key());
    let of_own = own.iter().find(|measure| measure.name == key).and_then(|own| own.about.clone());
    of_own.or_else(|| Some(main.iter().find(|measure| measure.name == key)?.about.clone()))
}

/// The scenario's own measures, and then the main ones that any of the `groups` has.
pub(super) fn all_measures(sources: &[Source], groups: &[&Group]) -> Vec<Quantity> {
    let (mut own_keys, mut main_measures) = (Vec::new(), Vec::new());
    for group in groups {
        let (own, main) = sources[group.source].measures_of(&group.spread);
        own_keys.extend(own.iter().map(|measure| &measure.name));
        main_measures.extend(main);
    }
    main_measures
        .retain(|main| groups.iter().any(|group| group.spread.occurrences(&main.name) > 0));
    // Only a measure that all protocols have can compare them.
    let is_shared = |name: &str| {
        let mut lists =
            groups.iter().map(|group| sources[group.source].measures_of(&group.spread).1);
        lists.all(|list| list.iter().any(|main| main.name == name))
    };
    main_measures.sort_by_cached_key(|main| (!is_shared(&main.name), main.is_cost()));
    let mut all = Vec::new();
    for key in own_keys.into_iter().chain(main_measures.iter().map(|main| &main.name)) {
        let quantity = Quantity::parse(key);
        if !all.contains(&quantity) {
            all.push(quantity);
        }
    }
    all
}

/// The measures of the first screen. A single point has all that the terminal prints. A comparison
/// has those that the scenario names, and a few more, with only one of the costs.
pub(super) fn headline(context: &PlotContext<'_>) -> Vec<Quantity> {
    let mut measures = context.measures();
    if context.members.len() == 1 {
        return measures;
    }
    let named = context.named_measures();
    let first_cost = measures.iter().find(|quantity| context.is_cost(quantity)).cloned();
    measures.retain(|quantity| {
        let is_further_cost = context.is_cost(quantity) && first_cost.as_ref() != Some(quantity);
        named.contains(quantity) || !is_further_cost
    });
    // The cost comes last, but must not lose its place.
    let others_max = (HEADLINE_MEASURES - 1).max(named.len());
    let mut position = 0;
    measures.retain(|quantity| {
        position += 1;
        position <= others_max || first_cost.as_ref() == Some(quantity)
    });
    measures
}

/// The measures that the scenario names, or else the first main one. Results from elsewhere may
/// name neither, and then any of their quantities may matter.
pub(super) fn asked_about(context: &PlotContext<'_>) -> Vec<Quantity> {
    let named = context.criteria().map_or(0, |criteria| criteria.measures.len());
    let measures = context.measures();
    if measures.is_empty() {
        return context.quantities();
    }
    measures.into_iter().take(named.max(1)).collect()
}

/// The rows of a group: the scenario's own measures, and then the main ones that any run took.
#[must_use]
pub fn measure_rows(sources: &[Source], group: &Group) -> Vec<MeasureRow> {
    let row = |quantity| MeasureRow::new(&sources[group.source], group, quantity);
    all_measures(sources, &[group]).iter().map(row).collect()
}
