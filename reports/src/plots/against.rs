//! Plots a quantity against a varied parameter: the median with a p10 to p90 band, or the mean with
//! an error band.

use seedbed_scenarios::format::{PlotSpec, PlotStatistic};
use seedbed_scenarios::load::Point as GridPoint;
use seedbed_scenarios::sweep::in_words;
use serde_json::Value;

use crate::figure::{
    Axis, Curve, Figure, Moment, Point, Role, Scale, Shape, distinct, grows_by_factors,
};
use crate::results::{Group, Quantity};

use super::context::{PlotContext, host_count, study_label};
use super::measures::Observations;
use super::measures::supports_quantile;
use super::titles::sentences;
use super::unit::{Unit, numbers};
use super::{published, titles};

/// The x axis of a varied parameter, with the position of each value.
struct ParameterAxis {
    axis: Axis,
    places: Vec<(Value, f64)>,
    /// The unit of the numbers, if the values are numbers.
    word: Option<&'static str>,
    /// The unit of the axis, in that of the numbers.
    size: f64,
}

impl ParameterAxis {
    fn new(context: &PlotContext<'_>, path: &str) -> ParameterAxis {
        let values = context.values_of(path);
        let lower_ends = lower_ends(context, path, &values);
        let mut title = context.field_title(path);
        if lower_ends.is_some() {
            title += ", lower end";
        }
        let host_counts = host_counts(context, path, &values);
        if host_counts.is_some() {
            title += ", number of hosts";
        }
        let numbers = lower_ends.or(host_counts).or_else(|| numbers(&values));
        let (axis, places, word, size) = match numbers {
            Some((numbers, word)) => {
                let is_long = word == "ms" && numbers.iter().any(|number| *number >= 2000.0);
                let unit = if is_long {
                    Unit { word: "s", size: 1000.0 }
                } else {
                    Unit { word, size: 1.0 }
                };
                let places: Vec<f64> = numbers.iter().map(|number| number / unit.size).collect();
                let axis = Axis::new(unit.label(&title), Scale::Marked(places.clone()));
                (axis, places, Some(word), unit.size)
            }
            None => {
                let label = |value| study_label(context.study, path, value);
                let names = values
                    .iter()
                    .map(|value| label(value).unwrap_or_else(|| in_words(value)))
                    .collect();
                let places = (0..values.len()).map(|index| index as f64).collect();
                (Axis::new(title, Scale::Names(names)), places, None, 1.0)
            }
        };
        let places = values.into_iter().cloned().zip(places).collect();
        ParameterAxis { axis, places, word, size }
    }

    /// The position of a value. A numeric axis also accepts numbers that are not in the grid.
    fn place(&self, value: &Value) -> Option<f64> {
        if let Some((_, place)) = self.places.iter().find(|(other, _)| other == value) {
            return Some(*place);
        }
        let (found, word) = numbers(&[value])?;
        Some(found.first()? / self.size).filter(|number| self.word == Some(word) || *number == 0.0)
    }
}

/// Ranges such as election timeouts lie at their lower ends, if these tell them apart. At equal
/// distances, ranges that double would make a linear law look exponential.
fn lower_ends(
    context: &PlotContext<'_>,
    path: &str,
    values: &[&Value],
) -> Option<(Vec<f64>, &'static str)> {
    let mut ends = Vec::new();
    for value in values {
        let [lower, _] = value.as_array()?.as_slice() else { return None };
        if study_label(context.study, path, value).is_some() {
            return None;
        }
        ends.push(lower);
    }
    numbers(&ends).filter(|(ends, _)| ends.len() > 2 && distinct(ends).len() == ends.len())
}

/// Lists of hosts lie at their lengths, unless a study gives them labels.
fn host_counts(
    context: &PlotContext<'_>,
    path: &str,
    values: &[&Value],
) -> Option<(Vec<f64>, &'static str)> {
    let mut counts = Vec::new();
    for value in values {
        if study_label(context.study, path, value).is_some() {
            return None;
        }
        counts.push(host_count(context.study, path, value)? as f64);
    }
    Some((counts, ""))
}

/// Plots a quantity against `path`, with one curve per combination of the other parameters.
pub(super) fn against(
    context: &PlotContext<'_>,
    quantity: &Quantity,
    path: &str,
    drawn: Option<&PlotSpec>,
) -> Figure {
    let across = ParameterAxis::new(context, path);
    let unit = unit_of(context, quantity);
    let statistic = drawn.map_or(PlotStatistic::Median, |drawn| drawn.statistic);
    let measured = measured(context, quantity, path, (unit, statistic), &across);
    let place = |value: &Value| across.place(value);
    let picture = published::ParameterPlot { path, unit, statistic, measured: &measured };
    let mut curves = published::curves_against(context, quantity, &picture, place);
    let points = published::points_against(context, quantity, &picture, place);
    curves.extend(measured.into_iter().map(|(_, curve)| curve).chain(points));
    let sources = published::sources(context, quantity, Some(path));
    let scale = match (drawn.is_some_and(|drawn| drawn.log), statistic) {
        (true, _) => Scale::Logarithmic,
        // The error band of a small probability can reach zero, which a log scale would distort.
        (false, PlotStatistic::Mean) => Scale::Linear,
        (false, PlotStatistic::Median)
            if follows_factors(&curves, &across) || is_squeezed(&curves) =>
        {
            Scale::Logarithmic
        }
        (false, PlotStatistic::Median) => Scale::Auto,
    };
    let file_name = format!("{}-by-{}", titles::file_name(quantity), context.short(path));
    let title = drawn.and_then(|drawn| drawn.title.clone());
    let title =
        title.unwrap_or(format!("{}, by {}", titles::title(quantity), context.field_title(path)));
    let y = Axis::new(unit.label(&titles::label(quantity)), scale)
        .rounded(context.is_rounded(quantity));
    Figure {
        curves,
        moments: missing_points(context, quantity, path, statistic, &across),
        note: note(context, quantity, statistic),
        source: sentences([context.source.clone()].into_iter().chain(sources)),
        if_empty: titles::if_empty(context, quantity),
        ..Figure::new(context.name(&file_name), title, across.axis, y)
    }
}

/// Whether the parameter grows by factors, and some curve changes at least like its square root.
/// Against a logarithmic x axis alone, a cost that is proportional to the hosts would look
/// exponential. A slower curve keeps its linear y axis, on which log n is a straight line.
fn follows_factors(curves: &[Curve], across: &ParameterAxis) -> bool {
    let ratio = |values: &[f64]| match distinct(values)[..] {
        [lowest, .., highest] if lowest > 0.0 => highest / lowest,
        _ => 1.0,
    };
    let tried = Vec::from_iter(across.places.iter().map(|(_, place)| *place));
    let is_logarithmic = grows_by_factors(&tried) || ratio(&tried) >= 100.0;
    curves.iter().any(|curve| {
        let (places, values): (Vec<f64>, Vec<f64>) =
            curve.points.iter().map(|point| (point.x, point.y)).unzip();
        is_logarithmic && ratio(&values) >= ratio(&places).sqrt().max(4.0)
    })
}

/// Whether most points would lie in the lowest tenth of a linear axis, although none is zero.
fn is_squeezed(curves: &[Curve]) -> bool {
    let points: Vec<&Point> = curves.iter().flat_map(|curve| &curve.points).collect();
    let tops = points.iter().flat_map(|point| [point.y, point.band.map_or(0.0, |(_, high)| high)]);
    let highest = tops.filter(|top| top.is_finite()).fold(0.0, f64::max);
    let low = points.iter().filter(|point| 10.0 * point.y < highest).count();
    2 * low > points.len() && points.iter().all(|point| point.y > 0.0)
}

/// Plots a quantity for groups that differ only in their protocol or their source.
pub(super) fn side_by_side(context: &PlotContext<'_>, quantity: &Quantity) -> Figure {
    let unit = unit_of(context, quantity);
    let labels = context.members.iter().map(|member| member.label.clone()).collect();
    let mut figure = Figure::new(
        context.name(&format!("{}-compared", titles::file_name(quantity))),
        titles::title(quantity),
        Axis::new("", Scale::Names(labels)),
        Axis::new(unit.label(&titles::label(quantity)), Scale::Auto)
            .rounded(context.is_rounded(quantity)),
    );
    let mut points = Vec::new();
    for (index, member) in context.members.iter().enumerate() {
        let x = index as f64;
        match median_of(member.group, quantity, x, unit) {
            Some(point) => points.push(point),
            None => {
                let label = Observations::of(member.group, quantity).absence().to_owned();
                figure.moments.push(Moment { x, label });
            }
        }
    }
    let (name, style) = (String::new(), context.members[0].style);
    Figure {
        curves: vec![Curve { name, style, shape: Shape::Marks, role: Role::Measured, points }],
        note: note(context, quantity, PlotStatistic::Median),
        source: context.source.clone(),
        if_empty: titles::if_empty(context, quantity),
        ..figure
    }
}

fn unit_of(context: &PlotContext<'_>, quantity: &Quantity) -> Unit {
    let highest = context.members.iter().filter_map(|member| {
        let sample = member.group.sample(quantity)?;
        sample.quantile(900, sample.count())
    });
    titles::unit(quantity, highest.fold(0.0, f64::max))
}

fn note(context: &PlotContext<'_>, quantity: &Quantity, statistic: PlotStatistic) -> String {
    let members = context.members.iter();
    let most = members.map(|member| Observations::of(member.group, quantity).total).max();
    let spread = match statistic {
        PlotStatistic::Mean => "Mean, with 3 standard errors.",
        PlotStatistic::Median => median_and_spread(most.unwrap_or(0)),
    };
    let mut spreads = context.members.iter().map(|member| &member.group.spread);
    let is_mixed = spreads.any(|runs| runs.runs_without_progress > 0);
    let caveat = is_mixed.then(|| "Some runs made no progress; see the table.".to_owned());
    let mut members = context.members.iter();
    let has_timeouts = members.any(|one| Observations::of(one.group, quantity).has_given_up());
    let bound = has_timeouts.then(|| "Where clients gave up, this is a lower bound.".to_owned());
    let caveats = caveat.into_iter().chain(bound);
    sentences([context.meaning(quantity), spread.to_owned()].into_iter().chain(caveats))
}

/// Explains a band from p10 to p90. With few values, those are the lowest and the highest.
pub(super) fn median_and_spread(count: u64) -> &'static str {
    if supports_quantile(count, 900) { "Median, with p10 to p90." } else { "Median and range." }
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
    let has_published = context.study.is_some_and(|study| !study.plots.published.is_empty());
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
            PlotStatistic::Median => median_of(member.group, quantity, x, unit),
            PlotStatistic::Mean => mean_of(member.group, quantity, x, unit),
        });
    }
    for (_, curve) in &mut curves {
        curve.points.sort_by(|one, other| one.x.total_cmp(&other.x));
    }
    curves
}

/// The median of a group, with a band from p10 to p90. Runs without a value sort last.
fn median_of(group: &Group, quantity: &Quantity, x: f64, unit: Unit) -> Option<Point> {
    let observed = Observations::of(group, quantity);
    let number = |thousandths: u64| observed.quantile(thousandths);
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

/// A labelled line in place of each point without a value.
fn missing_points(
    context: &PlotContext<'_>,
    quantity: &Quantity,
    path: &str,
    statistic: PlotStatistic,
    across: &ParameterAxis,
) -> Vec<Moment> {
    let mut moments = Vec::new();
    for member in &context.members {
        let observed = Observations::of(member.group, quantity);
        let is_missing = match statistic {
            PlotStatistic::Median => observed.quantile(500).is_none(),
            PlotStatistic::Mean => observed.sample.is_none(),
        };
        let x = member.group.spread.point.get(path).and_then(|value| across.place(value));
        let Some(x) = x.filter(|_| is_missing) else { continue };
        let why =
            if observed.has_happened() { observed.remark() } else { observed.absence().into() };
        let series = member.label_without(path);
        let label = if series.is_empty() { why } else { format!("{series}: {why}") };
        moments.push(Moment { x, label });
    }
    moments
}
