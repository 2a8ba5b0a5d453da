//! Overlays published measurements: points as hollow markers, and curves as broad pale lines.

use seedbed_scenarios::format::{self, PlotStatistic, Published, PublishedPoint};
use seedbed_scenarios::load::Point as GridPoint;
use serde_json::Value;

use crate::figure::{Curve, Point, Role, Shape, Style};
use crate::results::Quantity;

use super::context::PlotContext;
use super::unit::Unit;

fn of_quantity<'a>(
    context: &PlotContext<'a>,
    quantity: &Quantity,
) -> impl Iterator<Item = &'a Published> {
    let quantity = quantity.clone();
    let all = context.study.into_iter().flat_map(|study| &study.plots.published);
    all.filter(move |published| Quantity::parse(&published.measure) == quantity)
}

/// One note per publication. The note cites the source and says how the plot draws its data.
pub(super) fn sources(
    context: &PlotContext<'_>,
    quantity: &Quantity,
    against: Option<&str>,
) -> Vec<String> {
    let mut notes: Vec<String> = Vec::new();
    for published in of_quantity(context, quantity) {
        let has_curves = published.curves.iter().any(|curve| curve.against.as_deref() == against);
        let looks = match (has_curves, published.points.is_empty()) {
            (true, true) => "broad pale lines",
            (true, false) => "broad pale lines and hollow marks",
            (false, _) => "hollow marks",
        };
        let note = format!("{} ({looks}): {}.", published.label, published.source);
        if !notes.contains(&note) {
            notes.push(note);
        }
    }
    notes
}

/// Builds the published curves for one plot. `against` names the parameter on the x axis, if any.
/// `place` converts a pair of values to a point. `style` returns the style of the matching measured
/// curve.
pub(super) fn curves(
    context: &PlotContext<'_>,
    quantity: &Quantity,
    against: Option<&str>,
    place: impl Fn(&Value, format::Quantity) -> Option<Point>,
    style: impl Fn(&GridPoint) -> Option<Style>,
) -> Vec<Curve> {
    let mut curves = Vec::new();
    for published in of_quantity(context, quantity) {
        let fitting = published.curves.iter().filter(|curve| curve.against.as_deref() == against);
        for (index, curve) in fitting.enumerate() {
            let pairs = curve.x.iter().zip(&curve.y);
            curves.push(Curve {
                name: format!("{}{}", published.label, named(context, &curve.at)),
                style: style(&curve.at).unwrap_or(Style::of_slot(context.members.len() + index)),
                shape: Shape::Line,
                role: Role::Published,
                points: pairs.filter_map(|(x, y)| place(x, *y)).collect(),
            });
        }
    }
    curves
}

/// The style of the first group that matches `at`.
fn style_at(context: &PlotContext<'_>, at: &GridPoint) -> Option<Style> {
    let same = context.members.iter().find(|member| fits(at, &member.group.spread.point));
    same.map(|member| member.style)
}

pub(super) fn distributions(
    context: &PlotContext<'_>,
    quantity: &Quantity,
    unit: Unit,
) -> Vec<Curve> {
    let place = |x: &Value, share: format::Quantity| {
        let number: format::Quantity = serde_json::from_value(x.clone()).ok()?;
        Some(Point::new(number.0 / unit.size, share.0))
    };
    curves(context, quantity, None, place, |at| style_at(context, at))
}

/// Whether `point` has all the values in `at`.
fn fits(at: &GridPoint, point: &GridPoint) -> bool {
    at.iter().all(|(path, value)| point.get(path) == Some(value))
}

/// Published percentiles: one curve per grid point, in the style of the matching group.
pub(super) fn in_distribution(
    context: &PlotContext<'_>,
    quantity: &Quantity,
    unit: Unit,
) -> Vec<Curve> {
    let mut curves = Vec::new();
    for published in of_quantity(context, quantity) {
        for (index, at) in published.points.iter().enumerate() {
            let mut points: Vec<Point> = at
                .numbers
                .iter()
                .filter_map(|(name, number)| {
                    Some(Point::new(number.0 / unit.size, share_of(name)?))
                })
                .collect();
            points.sort_by(|one, other| one.y.total_cmp(&other.y));
            let other = Style::of_slot(context.members.len() + index);
            let style = style_at(context, &at.at).unwrap_or(other);
            let name = format!("{}{}", published.label, named(context, &at.at));
            let shape = Shape::Marks;
            curves.push(Curve { name, style, shape, role: Role::Published, points });
        }
    }
    curves
}

/// The legend suffix that names a grid point.
fn named(context: &PlotContext<'_>, at: &GridPoint) -> String {
    let part = |(path, value): (&String, &Value)| context.value_name(path, value);
    let parts: Vec<String> = at.iter().map(part).collect();
    if parts.is_empty() { String::new() } else { format!(", {}", parts.join(", ")) }
}

/// The quantile for a name such as `min`, `p50` or `max`.
fn share_of(name: &str) -> Option<f64> {
    match name {
        "min" => Some(0.0),
        "max" => Some(1.0),
        _ => {
            let percent: f64 = name.strip_prefix('p')?.parse().ok()?;
            (0.0..=100.0).contains(&percent).then_some(percent / 100.0)
        }
    }
}

/// A plot of a quantity against a varied parameter.
pub(super) struct ParameterPlot<'a> {
    pub path: &'a str,
    pub unit: Unit,
    pub statistic: PlotStatistic,
    /// The measured curves, each with the values of the other parameters.
    pub measured: &'a [(GridPoint, Curve)],
}

impl ParameterPlot<'_> {
    /// The style of the measured curve that matches `at`.
    fn look(&self, at: &GridPoint) -> Option<Style> {
        let same = self.measured.iter().find(|(point, _)| fits(at, point));
        same.map(|(_, curve)| curve.style)
    }
}

/// Published curves against a varied parameter. `place` maps a parameter value to x.
pub(super) fn curves_against(
    context: &PlotContext<'_>,
    quantity: &Quantity,
    picture: &ParameterPlot<'_>,
    place: impl Fn(&Value) -> Option<f64>,
) -> Vec<Curve> {
    let point =
        |x: &Value, y: format::Quantity| Some(Point::new(place(x)?, y.0 / picture.unit.size));
    curves(context, quantity, Some(picture.path), point, |at| picture.look(at))
}

/// Plots published medians or means against a varied parameter. Each combination of the other
/// parameters gets one curve per statistic.
pub(super) fn points_against(
    context: &PlotContext<'_>,
    quantity: &Quantity,
    picture: &ParameterPlot<'_>,
    place: impl Fn(&Value) -> Option<f64>,
) -> Vec<Curve> {
    let mut curves: Vec<Curve> = Vec::new();
    for published in of_quantity(context, quantity) {
        for at in &published.points {
            let Some(x) = at.at.get(picture.path).and_then(&place) else { continue };
            let mut others = at.at.clone();
            others.remove(picture.path);
            let Some((statistic, point)) = central(at, x, picture) else { continue };
            let name = format!("{}{}, {statistic}", published.label, named(context, &others));
            if let Some(curve) = curves.iter_mut().find(|curve| curve.name == name) {
                curve.points.push(point);
                continue;
            }
            let other = Style::of_slot(picture.measured.len() + curves.len());
            curves.push(Curve {
                name,
                style: picture.look(&others).unwrap_or(other),
                shape: Shape::MarkedLine,
                role: Role::Published,
                points: vec![point],
            });
        }
    }
    for curve in &mut curves {
        curve.points.sort_by(|one, other| one.x.total_cmp(&other.x));
    }
    curves
}

/// The published mean or median, with a band if available. If both were published, picks the one
/// that the plot shows.
fn central(
    at: &PublishedPoint,
    x: f64,
    picture: &ParameterPlot<'_>,
) -> Option<(&'static str, Point)> {
    let number = |name: &str| at.numbers.get(name).map(|number| number.0 / picture.unit.size);
    let mean = number("mean").map(|mean| ("mean", mean));
    let median = number("p50").map(|median| ("median", median));
    let (statistic, y) = match picture.statistic {
        PlotStatistic::Mean => mean.or(median)?,
        PlotStatistic::Median => median.or(mean)?,
    };
    let band = number("p10").zip(number("p90")).or_else(|| number("min").zip(number("max")));
    Some((statistic, Point { x, y, band }))
}
