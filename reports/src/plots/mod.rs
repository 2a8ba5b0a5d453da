//! Chooses the plots for a set of results and builds their figures.

mod against;
mod context;
mod distribution;
mod kinds;
mod label_styles;
mod latency;
pub(crate) mod main_measures;
mod names;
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
pub(crate) use distribution::CONVERGENCE;
pub use table::StudyTable;
pub(crate) use violations::seeds_to_violation;

const WITHOUT_SERIES: &str = "sweep again with --series and --overwrite to see messages, \
                              operations, latency and hosts over time";

/// With more scenarios than this, per-scenario plots require `--scenario`.
const SCENARIOS_MAX: usize = 8;

/// Returns all figures for the results, and hints about missing data. A non-empty `wanted`
/// restricts the figures to those scenarios.
#[must_use]
pub fn figures(results: &Results, wanted: &[String]) -> (Vec<Figure>, Vec<String>) {
    let scenarios = by_scenario(results, wanted).into_iter();
    let mut figures: Vec<Figure> = scenarios.flat_map(|scenario| scenario.figures).collect();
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

/// The name and the panels of each picture that a study asks for.
#[must_use]
pub fn pictures(results: &Results, wanted: &[String]) -> Vec<(String, Vec<Figure>)> {
    let picture = |context: &PlotContext<'_>| {
        Some((context.name(context.study?.picture.as_ref()?), study_figures(context).collect()))
    };
    context::contexts(results, wanted).iter().filter_map(picture).collect()
}

/// The table of each study that asks for one.
#[must_use]
pub fn tables(results: &Results, wanted: &[String]) -> Vec<StudyTable> {
    let contexts = context::contexts(results, wanted);
    contexts
        .iter()
        .filter(|context| context.study.is_some_and(|study| study.table))
        .map(table::table)
        .collect()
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

/// The figures and the main measures of one scenario.
pub(crate) struct ScenarioPlots<'a> {
    pub name: &'a str,
    pub figures: Vec<Figure>,
    /// The names of the figures that open its page, in order.
    pub opening: Vec<String>,
    /// The label and the main measures of each group.
    pub tables: Vec<(String, Vec<main_measures::MeasureRow>)>,
}

/// The plots of each scenario that `wanted` selects. Empty if there are too many scenarios.
pub(crate) fn by_scenario<'a>(results: &'a Results, wanted: &[String]) -> Vec<ScenarioPlots<'a>> {
    let contexts = context::contexts(results, wanted);
    if contexts.len() > SCENARIOS_MAX && wanted.is_empty() {
        return Vec::new();
    }
    let draw = |context: &PlotContext<'a>| {
        let mut figures = Vec::new();
        add_figures(context, &mut figures);
        ScenarioPlots {
            name: &context.members[0].group.spread.scenario,
            figures,
            opening: main_measures::opening_plots(context),
            tables: main_measures::tables(context),
        }
    };
    contexts.iter().map(draw).collect()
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

fn add_figures(context: &PlotContext<'_>, figures: &mut Vec<Figure>) {
    match timeline::timeline(context) {
        Some(timeline) => figures.push(timeline),
        None => figures.extend(study_figures(context)),
    }
    figures.extend(over_time::all(context));
    // A study's own list of measures replaces the default plots of quantities.
    if !context.studied().is_empty() {
        figures.extend(reached::all(context));
        figures.extend(latency::operation_latency(context));
        return;
    }
    figures.extend(kinds::messages_by_kind(context));
    let quantities = context.quantities();
    figures.extend(distribution::milestones(context, &quantities));
    for quantity in quantities.iter().filter(|quantity| titles::is_drawn(quantity, context)) {
        let is_time = matches!(quantity, Quantity::Milestone(_) | Quantity::AfterHeal(_));
        if !is_time || context.members.len() > 1 {
            figures.push(distribution::distribution(context, quantity, None));
        }
    }
    for path in context.numeric_paths() {
        for quantity in quantities.iter().filter(|quantity| titles::is_drawn(quantity, context)) {
            // A milestone has no median if fewer than half of the runs reach it.
            let figure = against::against(context, quantity, &path, None);
            figures.extend(Some(figure).filter(|figure| !figure.is_empty()));
        }
    }
    figures.extend(reached::all(context));
    figures.extend(latency::operation_latency(context));
}
