//! Chooses the plots for a set of results and builds their figures.

mod against;
mod context;
mod distribution;
mod histogram;
mod kinds;
mod label_styles;
mod latency;
pub(crate) mod measures;
mod names;
pub(crate) mod opening;
mod over_time;
mod published;
mod reached;
mod table;
mod timeline;
mod titles;
mod unit;
mod violations;

use seedbed_scenarios::VecSet;

use crate::figure::{Figure, grouped};
use crate::results::{Group, Quantity, Results};

use context::PlotContext;
pub(crate) use context::count_of;
pub use table::StudyTable;
pub(crate) use unit::format_value;
pub(crate) use violations::seeds_to_violation;

const WITHOUT_SERIES: &str = "sweep again with --series and --overwrite to see messages, \
                              operations, latency and hosts over time";

/// With more scenarios than this, per-scenario plots require `--scenario`.
const SCENARIOS_MAX: usize = 8;

/// Returns all figures for the results, and hints about missing data. A non-empty `wanted`
/// restricts the figures to those scenarios.
#[must_use]
pub fn figures(results: &Results, wanted: &[String]) -> (Vec<Figure>, Vec<String>) {
    let mut figures = Vec::new();
    for context in plotted_contexts(results, wanted) {
        figures.extend(scenario_figures(&context));
    }
    let mut hints = Vec::new();
    let names: VecSet<&str> =
        results.groups.iter().map(|group| group.spread.scenario.as_str()).collect();
    if names.len() > SCENARIOS_MAX && wanted.is_empty() {
        let count = names.len();
        hints.push(format!("{count} scenarios: add --scenario NAME to plot one of them"));
    }
    figures.extend(seeds_to_violation(results, wanted));
    let figures = deduplicate(figures);
    hints.extend(incomplete(results));
    hints.extend(without_series(results, wanted));
    (figures, hints)
}

/// The name and the panels of each study's picture.
#[must_use]
pub fn pictures(results: &Results, wanted: &[String]) -> Vec<(String, Vec<Figure>)> {
    let picture = |context: &PlotContext<'_>| {
        let plots = &context.study?.plots;
        if !plots.measures.is_empty() {
            return Some((context.name(plots.picture.as_ref()?), study_figures(context).collect()));
        }
        let panels = measure_figures(context, &pictured_measures(context));
        Some((context.name(plots.picture.as_deref().unwrap_or("plot")), panels))
    };
    plotted_contexts(results, wanted).iter().filter_map(picture).collect()
}

/// The measures that the scenario names. If it names none, the first main measure and the first
/// cost that are not constant.
fn pictured_measures(context: &PlotContext<'_>) -> Vec<Quantity> {
    let named = context.named_measures();
    if !named.is_empty() {
        return named;
    }
    let mut measures = context.measures();
    measures.retain(|quantity| !is_constant(context, quantity));
    let first = measures.iter().find(|quantity| !context.is_cost(quantity));
    let cost = measures.iter().find(|quantity| context.is_cost(quantity));
    first.into_iter().chain(cost).cloned().collect()
}

/// Whether the plot of a measure would be empty, or a single flat line.
fn is_constant(context: &PlotContext<'_>, quantity: &Quantity) -> bool {
    measure_figure(context, quantity).without_flat_line().is_empty()
}

/// The table of each scenario of a study.
#[must_use]
pub fn tables(results: &Results, wanted: &[String]) -> Vec<StudyTable> {
    let mut contexts = context::contexts(results, wanted);
    contexts.retain(|context| context.study.is_some());
    contexts.iter().map(table::table).collect()
}

fn study_figures<'a>(context: &'a PlotContext<'_>) -> impl Iterator<Item = Figure> + 'a {
    context.studied().iter().filter(|drawn| !drawn.table_only).map(|drawn| {
        let quantity = Quantity::parse(&drawn.name);
        match &drawn.against {
            Some(path) => against::against(context, &quantity, path, Some(drawn)),
            None => distribution::distribution(context, &quantity, Some(drawn)),
        }
    })
}

/// The scenarios that `wanted` selects. Empty if there are too many.
fn plotted_contexts<'a>(results: &'a Results, wanted: &[String]) -> Vec<PlotContext<'a>> {
    let contexts = context::contexts(results, wanted);
    if contexts.len() > SCENARIOS_MAX && wanted.is_empty() { Vec::new() } else { contexts }
}

/// Suggests `--series` if some results have no time series. Studies are exempt.
pub(crate) fn without_series(results: &Results, wanted: &[String]) -> Option<String> {
    let is_wanted = |group: &&Group| wanted.is_empty() || wanted.contains(&group.spread.scenario);
    let is_plain = |group: &&Group| {
        group.spread.series.is_none() && results.sources[group.source].study.is_none()
    };
    let groups: Vec<&Group> = results.groups.iter().filter(is_wanted).collect();
    let plain: Vec<&Group> = groups.iter().copied().filter(is_plain).collect();
    if plain.is_empty() {
        return None;
    }
    if plain.len() == groups.len() {
        return Some(WITHOUT_SERIES.to_owned());
    }
    let mut labels: Vec<&str> =
        plain.iter().map(|group| results.sources[group.source].label.as_str()).collect();
    labels.dedup();
    Some(format!("no time series in {}; {WITHOUT_SERIES}", labels.join(", ")))
}

/// Warns about sweeps with missing runs, because the plots do not reveal that runs are missing.
fn incomplete(results: &Results) -> Vec<String> {
    let mut hints = Vec::new();
    for (index, source) in results.sources.iter().enumerate() {
        let file = source.file.display();
        let groups = results.groups.iter().filter(|group| group.source == index);
        let runs: u64 = groups.map(|group| group.spread.runs).sum();
        if let Some(planned) = source.planned.filter(|planned| *planned > runs) {
            let (runs, planned) = (grouped(runs), count_of(planned, "run"));
            hints.push(format!(
                "{file} has {runs} of {planned}: it is a shard or an unfinished sweep (complete \
                 it with --resume)"
            ));
        }
        if source.is_cut {
            hints.push(format!("{file}: the last line was cut off; its run is ignored"));
        }
    }
    hints
}

/// Drops exact duplicates. If different figures share a name, adds a number to it so that their
/// files do not overwrite each other.
fn deduplicate(figures: Vec<Figure>) -> Vec<Figure> {
    let mut kept: Vec<Figure> = Vec::new();
    for mut figure in figures {
        let plain = figure.name.clone();
        let mut number = 1;
        while let Some(other) = kept.iter().find(|other| other.name == figure.name) {
            if *other == figure {
                break;
            }
            number += 1;
            figure.name = format!("{plain}-{number}");
        }
        if kept.iter().all(|other| other.name != figure.name) {
            kept.push(figure);
        }
    }
    kept
}

/// All figures of one scenario. Its page and `report --plots` show the same ones.
fn scenario_figures(context: &PlotContext<'_>) -> Vec<Figure> {
    let mut figures = measure_figures(context, &measures::headline(context));
    figures.extend(further_figures(context));
    figures.extend(series_figures(context));
    figures
}

/// One figure for each of the `measures`. A study's own list replaces them.
fn measure_figures(context: &PlotContext<'_>, measures: &[Quantity]) -> Vec<Figure> {
    if !context.studied().is_empty() {
        return match timeline::timeline(context) {
            Some(timeline) => vec![timeline],
            None => study_figures(context).collect(),
        };
    }
    measures.iter().map(|quantity| measure_figure(context, quantity)).collect()
}

fn measure_figure(context: &PlotContext<'_>, quantity: &Quantity) -> Figure {
    match context.main_field() {
        Some(path) => against::against(context, quantity, path, None),
        None if context.members.len() > 1 => against::side_by_side(context, quantity),
        None => histogram::histogram(context, quantity),
    }
}

/// The figures of messages, operations and hosts.
fn series_figures(context: &PlotContext<'_>) -> Vec<Figure> {
    let mut figures = over_time::all(context);
    if context.studied().is_empty() {
        figures.extend(kinds::between_hosts(context));
        figures.extend(kinds::of_clients(context));
    }
    figures.extend(reached::all(context));
    figures.extend(latency::operation_latency(context));
    figures
}

/// The times of convergence, and other views of the measures that the scenario asks about: their
/// distributions, and their values against each varied field.
fn further_figures(context: &PlotContext<'_>) -> Vec<Figure> {
    if !context.studied().is_empty() {
        return Vec::new();
    }
    let mut figures = distribution::milestones(context, &context.quantities());
    let headline = measures::headline(context);
    for quantity in &measures::asked_about(context) {
        if context.members.len() > 1 {
            figures.push(distribution::distribution(context, quantity, None));
        } else if matches!(quantity, Quantity::Measure(_)) && !headline.contains(quantity) {
            figures.push(histogram::histogram(context, quantity));
        }
        for path in context.numeric_paths() {
            if context.main_field() != Some(&path) || !headline.contains(quantity) {
                figures.push(against::against(context, quantity, &path, None));
            }
        }
    }
    figures
}
