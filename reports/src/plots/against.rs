//! Plots a quantity against a varied parameter: the median with a p10 to p90 band, or the mean with
//! an error band.

use seedbed_scenarios::format::{PlotSpec, PlotStatistic};
use seedbed_scenarios::load::Point as GridPoint;
use seedbed_scenarios::util::sample::Sample;
use serde_json::Value;

use crate::figure::{Axis, Curve, Figure, Point, Role, Scale, Shape};
use crate::results::{Group, Quantity};

use super::context::{PlotContext, count_of, study_label};
use super::unit::{Unit, numbers, value_text};
use super::{main_measures, published, titles};

/// The x axis of a varied parameter, with the position of each value.
struct ParameterAxis {
    axis: Axis,
    places: Vec<(Value, f64)>,
    /// The unit of the numbers, if the values are numbers.
    word: Option<&'static str>,
}

impl ParameterAxis {
    fn new(context: &PlotContext<'_>, path: &str) -> ParameterAxis {
        let values = context.values_of(path);
        let (axis, places, word) = match numbers(&values) {
            Some((numbers, word)) => {
                let label = Unit { word, size: 1.0 }.label(path);
                (Axis::new(label, Scale::Span), numbers, Some(word))
            }
            None => {
                let label = |value| study_label(context.study, path, value);
                let names = values
                    .iter()
                    .map(|value| label(value).unwrap_or_else(|| value_text(value)))
                    .collect();
                let places = (0..values.len()).map(|index| index as f64).collect();
                // Labels explain themselves.
                let title =
                    if values.iter().all(|value| label(value).is_some()) { "" } else { path };
                (Axis::new(title, Scale::Names(names)), places, None)
            }
        };
        let places = values.into_iter().cloned().zip(places).collect();
        ParameterAxis { axis, places, word }
    }

    /// The position of a value. A numeric axis also accepts numbers that are not in the grid.
    fn place(&self, value: &Value) -> Option<f64> {
        if let Some((_, place)) = self.places.iter().find(|(other, _)| other == value) {
            return Some(*place);
        }
        let (found, word) = numbers(&[value])?;
        found.first().copied().filter(|number| self.word == Some(word) || *number == 0.0)
    }
}

/// Plots a quantity against `path`, with one curve per combination of the other parameters.
pub(super) fn against(
    context: &PlotContext<'_>,
    quantity: &Quantity,
    path: &str,
    drawn: Option<&PlotSpec>,
) -> Figure {
    let across = ParameterAxis::new(context, path);
    let highest = context.members.iter().filter_map(|member| {
        let sample = member.group.sample(quantity)?;
        sample.quantile(900, sample.count())
    });
    let unit = titles::unit(quantity, highest.fold(0.0, f64::max));
    let statistic = drawn.map_or(PlotStatistic::Median, |drawn| drawn.statistic);
    let measured = measured(context, quantity, path, (unit, statistic), &across);
    let place = |value: &Value| across.place(value);
    let picture = published::ParameterPlot { path, unit, statistic, measured: &measured };
    let mut curves = published::curves_against(context, quantity, &picture, place);
    let points = published::points_against(context, quantity, &picture, place);
    curves.extend(measured.into_iter().map(|(_, curve)| curve).chain(points));
    let (middle, spread) =
        if across.word.is_some() { ("Lines", "bands") } else { ("Dots", "bars") };
    let mut notes = vec![match statistic {
        PlotStatistic::Median => {
            format!("{middle} are medians over runs; {spread} span p10 to p90.")
        }
        PlotStatistic::Mean => format!(
            "{middle} are means over runs; {spread} span three standard errors on each side."
        ),
    }];
    notes.extend(main_measures::notes(context, quantity));
    notes.extend(missing_values_note(context, quantity, statistic));
    notes.extend(published::sources(context, quantity, Some(path)));
    let scale = match (drawn.is_some_and(|drawn| drawn.log), statistic) {
        (true, _) => Scale::Logarithmic,
        // The error band of a small probability can reach zero, which a log scale would distort.
        (false, PlotStatistic::Mean) => Scale::Linear,
        (false, PlotStatistic::Median) => Scale::Auto,
    };
    let file_name = format!("{}-by-{}", titles::file_name(quantity), context.short(path));
    let title = || format!("{}, by {}", titles::title(quantity), context.short(path));
    Figure {
        name: context.name(&file_name),
        title: drawn.map_or_else(title, |drawn| drawn.title.clone()),
        x: across.axis,
        y: Axis::new(unit.label(&titles::label(quantity)), scale),
        curves,
        lanes: Vec::new(),
        guides: Vec::new(),
        moments: Vec::new(),
        notes,
        source: context.source.clone(),
        if_empty: format!("No run has a value for {}.", titles::label(quantity)),
    }
}

/// The measured curves, each with the values of the other parameters.
fn measured(
    context: &PlotContext<'_>,
    quantity: &Quantity,
    path: &str,
    (unit, statistic): (Unit, PlotStatistic),
    across: &ParameterAxis,
) -> Vec<(GridPoint, Curve)> {
    let shape = if across.axis.has_names() { Shape::Marks } else { Shape::MarkedLine };
    let has_published = context.study.is_some_and(|study| !study.published.is_empty());
    let mut keys: Vec<String> = Vec::new();
    let mut curves: Vec<(GridPoint, Curve)> = Vec::new();
    for member in &context.members {
        let Some(value) = member.group.spread.point.get(path) else { continue };
        let Some(x) = across.place(value) else { continue };
        let key = member.label_without(path);
        let index = keys.iter().position(|other| *other == key).unwrap_or(keys.len());
        if index == keys.len() {
            keys.push(key.clone());
            let alone = key.is_empty() && has_published;
            let word = match statistic {
                PlotStatistic::Median => "median",
                PlotStatistic::Mean => "mean",
            };
            let name = if alone { format!("seedbed, {word}") } else { key };
            let (style, role) =
                (context.label_styles.style(&member.label_without(path)), Role::Measured);
            let mut rest = member.group.spread.point.clone();
            rest.remove(path);
            curves.push((rest, Curve { name, style, shape, role, points: Vec::new() }));
        }
        curves[index].1.points.extend(match statistic {
            PlotStatistic::Median => median_of(context, member.group, quantity, x, unit),
            PlotStatistic::Mean => mean_of(member.group, quantity, x, unit),
        });
    }
    for (_, curve) in &mut curves {
        curve.points.sort_by(|one, other| one.x.total_cmp(&other.x));
    }
    curves
}

/// The median of a group, with a band from p10 to p90. Runs without a value sort last.
fn median_of(
    context: &PlotContext<'_>,
    group: &Group,
    quantity: &Quantity,
    x: f64,
    unit: Unit,
) -> Option<Point> {
    let sample = group.sample(quantity)?;
    let number =
        |thousandths: u64| sample.quantile(thousandths, context.counted_runs(group, quantity));
    let y = number(500)? / unit.size;
    // If more than a tenth of the runs have no value, the band has no upper end.
    let high = number(900).unwrap_or(f64::INFINITY);
    let band = number(100).map(|low| (low / unit.size, high / unit.size));
    Some(Point { x, y, band })
}

/// The mean over the runs that have a value, with a band of three standard errors.
fn mean_of(group: &Group, quantity: &Quantity, x: f64, unit: Unit) -> Option<Point> {
    let sample = group.sample(quantity)?;
    let Some((mean, error)) = sample.mean() else {
        return Some(Point { x, y: sample.at_rank(1)? / unit.size, band: None });
    };
    // The band should not exceed the range of the sample.
    let (least, greatest) = (sample.at_rank(1)?, sample.at_rank(sample.count())?);
    let edge = |errors: f64| (mean + errors * error).clamp(least, greatest) / unit.size;
    Some(Point { x, y: mean / unit.size, band: Some((edge(-3.0), edge(3.0))) })
}

/// A note on how runs without a value are treated.
fn missing_values_note(
    context: &PlotContext<'_>,
    quantity: &Quantity,
    statistic: PlotStatistic,
) -> Option<String> {
    let missing: u64 = context
        .members
        .iter()
        .map(|member| {
            let sample = member.group.sample(quantity);
            let runs = context.counted_runs(member.group, quantity);
            runs.saturating_sub(sample.map_or(0, Sample::count))
        })
        .sum();
    let runs = count_of(missing, "run");
    (missing > 0).then(|| match statistic {
        PlotStatistic::Median => format!(
            "The value is missing in {runs}. Missing values count as infinite. The band is open \
             above if more than 10 % are missing, and the point is omitted if more than half \
             are."
        ),
        PlotStatistic::Mean => format!("The means exclude {runs} without a value."),
    })
}
