//! Chooses the figures and the numbers with which the page of a sweep opens.

use std::ptr;

use seedbed_scenarios::VecMap;
use seedbed_scenarios::sweep::Description;

use super::context::{Member, PlotContext};
use super::measures::{MeasureRow, ShownValue, headline};
use super::table::{StudyTable, table};
use super::{is_constant, measure_figures, plotted_contexts, reached, scenario_figures, titles};
use crate::figure::Figure;
use crate::results::{ExampleRun, Group, Quantity, Results};

/// The most plots before the fold of details, unless a comparison names more measures.
const FIGURES_MAX: usize = 4;

/// The content of the page for one scenario.
pub(crate) struct Opening<'a> {
    pub name: &'a str,
    /// The question that the first plot answers, if the sweep varies any field.
    pub headline: Option<String>,
    pub question: &'a str,
    pub description: Option<&'a Description>,
    /// The first two stand above the table of a comparison, and the others below.
    pub figures: Vec<Figure>,
    /// One row for each point, if there are several.
    pub table: Option<StudyTable>,
    /// One row for each measure, if there is a single point.
    pub measures: Vec<MeasureRow>,
    /// At most two runs that deserve a closer look, the more telling first.
    pub runs: Vec<ShownRun<'a>>,
    /// The figures inside the fold.
    pub details: Vec<Figure>,
}

/// A run that the page offers for a closer look.
#[derive(Clone, Debug)]
pub struct ShownRun<'a> {
    /// The runs of its point.
    pub group: &'a Group,
    /// Its seed and its digest.
    pub run: ExampleRun,
    /// A sentence that says why it was chosen.
    pub reason: String,
}

/// The opening of each scenario that `wanted` selects. Empty if there are too many scenarios.
pub(crate) fn openings<'a>(results: &'a Results, wanted: &[String]) -> Vec<Opening<'a>> {
    let mut openings: Vec<Opening<'a>> =
        plotted_contexts(results, wanted).iter().map(opening).collect();
    make_titles_unique(&mut openings);
    openings
}

/// Puts the scenario before each title if there are several, and numbers any title that still
/// repeats, as those that a study chooses may.
fn make_titles_unique(openings: &mut [Opening<'_>]) {
    let has_several = openings.len() > 1;
    let mut counts: VecMap<String, u32> = VecMap::new();
    for opening in openings {
        for figure in opening.figures.iter_mut().chain(&mut opening.details) {
            if has_several {
                figure.title = format!("{}: {}", opening.name, figure.title);
            }
            let count = counts.entry(figure.title.clone()).or_default();
            *count += 1;
            if *count > 1 {
                figure.title += &format!(" ({count})");
            }
        }
    }
}

/// The runs of all openings.
pub(crate) fn shown_runs(results: &Results) -> Vec<ShownRun<'_>> {
    plotted_contexts(results, &[]).iter().flat_map(telling_runs).collect()
}

fn opening_measures(context: &PlotContext<'_>) -> Vec<Quantity> {
    match context.studied() {
        [] if context.members.len() > 1 => compared_measures(context),
        [] => headline(context),
        specs => specs.iter().map(|spec| Quantity::parse(&spec.name)).collect(),
    }
}

/// The measures that the scenario names, and the main ones that are not constant. If that leaves
/// none, flat lines are the answer.
fn compared_measures(context: &PlotContext<'_>) -> Vec<Quantity> {
    let named = context.named_measures();
    let mut measures = headline(context);
    measures.retain(|quantity| named.contains(quantity) || !is_constant(context, quantity));
    // Only the first few get a plot at the top, and a cost should be among them.
    let spare = named.len().max(1);
    if let Some(others) = measures.get_mut(spare..) {
        others.sort_by_key(|quantity| !context.is_cost(quantity));
    }
    if measures.is_empty() { headline(context) } else { measures }
}

fn opening<'a>(context: &PlotContext<'a>) -> Opening<'a> {
    let measures = opening_measures(context);
    let is_comparison = context.members.len() > 1 || !context.studied().is_empty();
    let mut figures = measure_figures(context, &measures);
    let mut details = scenario_figures(context);
    let mut spread = reached::convergence(context);
    spread.retain(|figure| !figure.is_empty());
    if is_comparison && context.studied().is_empty() {
        figures = comparison(context, figures, spread);
    } else {
        if !is_comparison {
            figures = story(context, figures, spread, &details);
        }
        figures.truncate(FIGURES_MAX);
    }
    details.retain(|figure| !figures.contains(figure));
    let group = context.members[0].group;
    let row = |quantity| MeasureRow::new(context.first_source(), group, quantity);
    Opening {
        name: &group.spread.scenario,
        headline: measures.first().and_then(|measure| question_about(context, measure)),
        question: context.question(),
        description: context.description(),
        figures,
        table: is_comparison.then(|| table(context)),
        measures: if is_comparison { Vec::new() } else { measures.iter().map(row).collect() },
        runs: telling_runs(context),
        details,
    }
}

fn question_about(context: &PlotContext<'_>, measure: &Quantity) -> Option<String> {
    let fields = Vec::from_iter(context.varied.iter().map(|path| context.field_title(path)));
    let (name, measure) = (&context.members[0].group.spread.scenario, titles::label(measure));
    (!fields.is_empty())
        .then(|| format!("{name}: how does {measure} depend on {}?", fields.join(" and ")))
}

/// The plots of several points. The `measures` begin with those that the scenario names, and all of
/// these stay.
fn comparison(
    context: &PlotContext<'_>,
    mut measures: Vec<Figure>,
    spread: Vec<Figure>,
) -> Vec<Figure> {
    let rest = measures.split_off(context.named_measures().len().max(2).min(measures.len()));
    let room = FIGURES_MAX.saturating_sub(measures.len());
    measures.extend(spread.into_iter().chain(rest).take(room));
    measures
}

/// The plots of a single point. Those over time stand in the left column.
fn story(
    context: &PlotContext<'_>,
    mut histograms: Vec<Figure>,
    mut spread: Vec<Figure>,
    all: &[Figure],
) -> Vec<Figure> {
    let find = |name: &str| {
        all.iter().find(|figure| figure.name == context.name(name) && !figure.is_empty())
    };
    if spread.is_empty() {
        spread.extend(find("flows-over-time").or(find("operations-over-time")).cloned());
    }
    let messages = find("messages-over-time").or(find("messages-by-kind"));
    histograms.retain(|figure| !figure.is_empty());
    let mut histograms = histograms.into_iter();
    let first = [messages.cloned(), histograms.next()];
    first.into_iter().flatten().chain(spread).chain(histograms).collect()
}

/// The runs of the first measure that has any.
fn telling_runs<'a>(context: &PlotContext<'a>) -> Vec<ShownRun<'a>> {
    let measures = opening_measures(context);
    let mut all = measures.iter().map(|quantity| runs_of(context, quantity));
    all.find(|runs| !runs.is_empty()).unwrap_or_default()
}

/// The run with the highest value of a measure, and the median run of its point. If a low value may
/// be the bad one, the run with the lowest value replaces the median.
fn runs_of<'a>(context: &PlotContext<'a>, quantity: &Quantity) -> Vec<ShownRun<'a>> {
    let rows = context.members.iter().map(|member| {
        (member, MeasureRow::new(&context.sources[member.group.source], member.group, quantity))
    });
    let rows: Vec<(&Member<'a>, MeasureRow)> = rows.collect();
    let shown = |member: &Member<'a>, rank: &str, value: &ShownValue| {
        let (run, name) = (value.run?, titles::label(quantity));
        let start = match member.label.as_str() {
            "" => "Seed".to_owned(),
            point => format!("With {point}, seed"),
        };
        let reason = format!("{start} {} has the {rank} {name}: {}.", run.seed, value.text);
        Some(ShownRun { group: member.group, run, reason })
    };
    let by_value =
        |one: &ShownRun<'_>, other: &ShownRun<'_>| one.run.value.total_cmp(&other.run.value);
    let maxima = rows.iter().filter_map(|(member, row)| shown(member, "highest", &row.max));
    let Some(highest) = maxima.max_by(by_value) else { return Vec::new() };
    let minima = rows.iter().filter_map(|(member, row)| shown(member, "lowest", &row.min));
    let other = minima.min_by(by_value).or_else(|| {
        let (member, row) = rows.iter().find(|(member, _)| ptr::eq(member.group, highest.group))?;
        shown(member, "median", &row.median)
    });
    let other = other.filter(|other| other.run.page_name() != highest.run.page_name());
    [highest].into_iter().chain(other).collect()
}
