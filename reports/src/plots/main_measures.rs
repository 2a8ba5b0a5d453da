//! The median and the 99th percentile of the main measures, for the terminal and the page.

use seedbed_scenarios::run::MainMeasure;
use seedbed_scenarios::sweep::Spread;
use seedbed_scenarios::util::sample::Sample;

use super::context::{PlotContext, count_of};
use super::table::format_value;
use super::titles;
use crate::figure::grouped;
use crate::results::Quantity;

/// One main measure of a group of runs, formatted for people.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MeasureRow {
    /// The name in the record of a run.
    pub name: String,
    /// The name, in words.
    pub label: String,
    /// A one-line description.
    pub about: String,
    /// The median, or `never` if it falls among the unfinished runs.
    pub median: String,
    /// The 99th percentile, likewise.
    pub p99: String,
    /// Accounts for the runs without a value. Empty if there are none.
    pub remark: String,
}

/// A row for each measure that any run took. An unfinished run ranks after all others.
#[must_use]
pub fn measure_rows(spread: &Spread, measures: &[MainMeasure]) -> Vec<MeasureRow> {
    let mut rows = Vec::new();
    for MainMeasure { name, about } in measures {
        let runs = spread.measured_runs(name);
        if runs == 0 {
            continue;
        }
        // A sweep keeps only histograms. Round exact values too, so that all outputs agree.
        let round = |sample: &Sample| Sample::of_histogram(&sample.clone().into(), sample.parts());
        let sample = spread.measures.get(name).map(round);
        let quantile = |thousandths| {
            let value = sample.as_ref().and_then(|sample| sample.quantile(thousandths, runs));
            value.map_or("never".to_owned(), |value| format_value(name, value))
        };
        rows.push(MeasureRow {
            name: name.clone(),
            label: titles::label(&Quantity::Measure(name.clone())),
            about: about.clone(),
            median: quantile(500),
            p99: quantile(990),
            remark: remark(spread, name),
        });
    }
    rows
}

fn remark(spread: &Spread, name: &str) -> String {
    let mut parts = Vec::new();
    let runs = spread.measured_runs(name);
    if runs < spread.runs {
        parts.push(format!("in {} of {}", grouped(runs), count_of(spread.runs, "run")));
    }
    if let Some(unfinished) = spread.unfinished.get(name) {
        parts.push(format!("{} never finished", count_of(*unfinished, "run")));
    }
    parts.join("; ")
}

/// The label and the rows of each group that plots show.
pub(super) fn tables(context: &PlotContext<'_>) -> Vec<(String, Vec<MeasureRow>)> {
    let mut tables = Vec::new();
    for member in context.shown().0 {
        let rows = measure_rows(&member.group.spread, context.main_measures(member.group));
        if !rows.is_empty() {
            tables.push((member.label.clone(), rows));
        }
    }
    tables
}

/// The names of the plots that open a page. Messages by kind stand beside the first measure.
pub(super) fn opening_plots(context: &PlotContext<'_>) -> Vec<String> {
    let mut names = Vec::new();
    for member in &context.members {
        for measure in context.main_measures(member.group) {
            if !measure.is_cost() && member.group.spread.measures.contains_key(&measure.name) {
                names.push(titles::file_name(&Quantity::Measure(measure.name.clone())));
            }
        }
    }
    names.insert(names.len().min(1), "messages-by-kind".to_owned());
    names.push("messages-over-time".to_owned());
    names.iter().map(|name| context.name(name)).collect()
}

/// The notes below the plot of a main measure: its meaning, and the runs that it leaves out.
pub(super) fn notes(context: &PlotContext<'_>, quantity: &Quantity) -> Vec<String> {
    let mut groups = context.members.iter().map(|member| member.group);
    let left_out = groups
        .clone()
        .map(|group| group.spread.runs.saturating_sub(context.counted_runs(group, quantity)));
    let left_out = left_out.fold(0, u64::saturating_add);
    let Some(measure) = groups.find_map(|group| context.main_measure(group, quantity)) else {
        return Vec::new();
    };
    let mut notes = vec![format!("For each run: {}.", measure.about)];
    if left_out > 0 {
        notes.push(format!("Left out: {} with nothing to measure.", count_of(left_out, "run")));
    }
    notes
}
