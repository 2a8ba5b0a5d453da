//! Chooses the figures and the numbers with which the page of a sweep opens.

use seedbed_scenarios::sweep::Description;

use super::context::{Member, PlotContext};
use super::measures::{MeasureRow, headline};
use super::table::{StudyTable, table};
use super::{measure_figures, plotted_contexts, series_figures, titles};
use crate::figure::Figure;
use crate::results::{Group, Quantity, Results};

/// The most plots before the fold of details.
const FIGURES_MAX: usize = 4;

/// The content of the page for one scenario.
pub(crate) struct Opening<'a> {
    pub name: &'a str,
    /// The question that the first plot answers, if the sweep varies any field.
    pub headline: Option<String>,
    pub question: &'a str,
    pub description: Option<&'a Description>,
    /// The first two stand above the tables, and the others below.
    pub figures: Vec<Figure>,
    /// One row for each point, if there are several.
    pub table: Option<StudyTable>,
    pub measures: Vec<ShownMeasure<'a>>,
    /// The figures inside the fold.
    pub details: Vec<Figure>,
}

/// A measure at the point that has its highest value.
pub(crate) struct ShownMeasure<'a> {
    pub group: &'a Group,
    /// The label of that point. Empty if it is the only one.
    pub point: String,
    pub row: MeasureRow,
}

/// The opening of each scenario that `wanted` selects. Empty if there are too many scenarios.
pub(crate) fn openings<'a>(results: &'a Results, wanted: &[String]) -> Vec<Opening<'a>> {
    plotted_contexts(results, wanted).iter().map(opening).collect()
}

fn opening<'a>(context: &PlotContext<'a>) -> Opening<'a> {
    let mut measures = headline(context);
    if !context.studied().is_empty() {
        measures = context.studied().iter().map(|spec| Quantity::parse(&spec.name)).collect();
        measures.dedup();
    }
    let is_comparison = context.members.len() > 1 || !context.studied().is_empty();
    let mut figures = measure_figures(context, &measures);
    let mut details = measure_figures(context, &context.measures());
    details.extend(series_figures(context));
    if !is_comparison {
        figures = story(context, figures, &details);
    }
    figures.truncate(FIGURES_MAX);
    details.retain(|figure| !figures.contains(figure));
    Opening {
        name: &context.members[0].group.spread.scenario,
        headline: measures.first().and_then(|measure| question_about(context, measure)),
        question: context.question(),
        description: context.description(),
        figures,
        table: is_comparison.then(|| table(context)),
        measures: measures.iter().map(|quantity| at_highest(context, quantity)).collect(),
        details,
    }
}

fn question_about(context: &PlotContext<'_>, measure: &Quantity) -> Option<String> {
    let fields = Vec::from_iter(context.varied.iter().map(|path| context.field_title(path)));
    let (name, measure) = (&context.members[0].group.spread.scenario, titles::label(measure));
    (!fields.is_empty())
        .then(|| format!("{name}: how does {measure} depend on {}?", fields.join(" and ")))
}

/// The plots of a single point. Those over time stand in the left column, and share their axis.
fn story(context: &PlotContext<'_>, mut histograms: Vec<Figure>, all: &[Figure]) -> Vec<Figure> {
    let find = |name: &str| {
        all.iter().find(|figure| figure.name == context.name(name) && !figure.is_empty())
    };
    // The spread over the hosts says something about a fault only if the two overlap.
    let spread = find("hosts-reached").filter(|figure| !figure.lanes.is_empty());
    let progress = spread.or(find("flows-over-time")).or(find("operations-over-time"));
    let messages = find("messages-over-time").or(find("messages-by-kind"));
    histograms.retain(|figure| !figure.is_empty());
    let mut histograms = histograms.into_iter();
    let first = [messages.cloned(), histograms.next(), progress.cloned()];
    first.into_iter().flatten().chain(histograms).collect()
}

fn at_highest<'a>(context: &PlotContext<'a>, quantity: &Quantity) -> ShownMeasure<'a> {
    let highest = |member: &Member<'_>| {
        let observed = context.observations(member.group, quantity);
        let finite = observed.sample.and_then(|sample| sample.at_rank(sample.count()));
        (observed.unfinished, finite)
    };
    let member = context
        .members
        .iter()
        .reduce(|worst, next| if highest(next) > highest(worst) { next } else { worst });
    let Member { group, label, .. } = member.expect("a scenario has a group");
    let row = MeasureRow::new(&context.sources[group.source], group, quantity);
    ShownMeasure { group, point: label.clone(), row }
}
