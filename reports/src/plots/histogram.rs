//! Plots the values of one measure as a histogram.

use seedbed_scenarios::util::sample::Sample;

use super::context::PlotContext;
use super::measures::MeasureRow;
use super::measures::Observations;
use super::titles;
use super::unit::{Unit, format_value};
use crate::figure::{Axis, Curve, Figure, Moment, Point, Role, Scale, Shape, Style, grouped};
use crate::results::Quantity;

const BINS_MAX: f64 = 40.0;

/// The histogram of the first group.
pub(super) fn histogram(context: &PlotContext<'_>, quantity: &Quantity) -> Figure {
    let (group, key) = (context.members[0].group, quantity.key());
    let observed = Observations::of(group, quantity);
    let lowest = observed.quantile(0).unwrap_or(0.0);
    let highest = observed.sample.and_then(|sample| sample.at_rank(sample.count())).unwrap_or(0.0);
    let unit = titles::unit(quantity, highest);
    // An axis from zero would squeeze similar values into a few bars.
    let is_narrow = lowest > highest / 2.0;
    let (start, scale) =
        if is_narrow { (lowest, Scale::Span) } else { (lowest.min(0.0), Scale::Linear) };
    let counted = if group.spread.repeats.contains_key(&key) { "occurrences" } else { "runs" };
    let mut figure = Figure::new(
        context.name(&titles::file_name(quantity)),
        titles::title(quantity),
        Axis::new(unit.label(&titles::label(quantity)), scale),
        Axis::new(format!("{counted} (of {})", grouped(observed.total)), Scale::Linear),
    );
    let remark = observed.remark();
    if !remark.is_empty() {
        figure.title += &format!(" ({remark})");
    }
    figure.note = context.meaning(quantity);
    figure.source = context.source.clone();
    figure.if_empty = titles::if_empty(context, quantity);
    let Some(sample) = observed.sample else { return figure };
    if format_value(&key, lowest) == format_value(&key, highest) {
        figure.if_empty = format!("Each value is {}.", format_value(&key, lowest));
        return figure;
    }
    let width = bin_width(sample, highest - start, highest);
    let mut points = bins(sample, start, width, unit);
    // The bar of a single whole number stands above that number.
    if width == 1.0 && sample.parts() == 1 {
        for point in &mut points {
            point.x = (point.x - 0.5 / unit.size).max(start.min(0.0));
        }
    }
    let (name, style) = (String::new(), Style::of_slot(0));
    figure.curves.push(Curve { name, style, shape: Shape::Bars, role: Role::Measured, points });
    if let Some(median) = observed.quantile(500) {
        // The table rounds its values, and the label should agree with it.
        let row = MeasureRow::new(context.first_source(), group, quantity);
        let label = format!("median {}", row.median.text);
        figure.moments.push(Moment { x: median / unit.size, label });
    }
    figure
}

/// The least of 1, 2 or 5 times a power of ten that suits the precision of the values.
fn bin_width(sample: &Sample, range: f64, highest: f64) -> f64 {
    let step = if sample.is_rounded() { highest / 100.0 } else { 0.0 };
    let least = (range / BINS_MAX).max(step).max(1.0 / sample.parts() as f64);
    let power = libm::pow(10.0, libm::log10(least).floor());
    let mut widths = [1.0, 2.0, 5.0].into_iter().map(|digit| digit * power);
    widths.find(|width| *width >= least).unwrap_or(10.0 * power)
}

/// The left edge and the count of each bin. The last point is the right edge.
fn bins(sample: &Sample, start: f64, width: f64, unit: Unit) -> Vec<Point> {
    let mut points = Vec::new();
    let mut counted = 0;
    for bin in 0..=BINS_MAX as u32 + 2 {
        let left = ((start / width).floor() + f64::from(bin)) * width;
        let below_right = count_below(sample, left + width);
        points.push(Point::new(left / unit.size, (below_right - counted) as f64));
        if counted == sample.count() {
            break;
        }
        counted = below_right;
    }
    points
}

/// The number of values below `limit`, by a binary search over the ranks.
fn count_below(sample: &Sample, limit: f64) -> u64 {
    let (mut least, mut most) = (0, sample.count());
    while least < most {
        let rank = least + (most - least).div_ceil(2);
        if sample.at_rank(rank).is_some_and(|value| value < limit) {
            least = rank;
        } else {
            most = rank - 1;
        }
    }
    least
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn each_value_is_in_the_bin_that_begins_at_or_before_it() {
        let mut sample = Sample::default();
        for value in [10.0, 19.0, 20.0, 40.0] {
            sample.add(value);
        }
        let points = bins(&sample, 10.0, 10.0, Unit::PLAIN);
        let counts: Vec<(f64, f64)> = points.iter().map(|point| (point.x, point.y)).collect();
        assert_eq!(counts, [(10.0, 2.0), (20.0, 1.0), (30.0, 0.0), (40.0, 1.0), (50.0, 0.0)]);
    }
}
