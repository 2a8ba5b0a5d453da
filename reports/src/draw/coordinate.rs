//! Fits one of plotters' coordinate ranges to the values of an axis, and labels its ticks.

use std::ops::Range;

use plotters::coord::combinators::{IntoLogRange, LogCoord};
use plotters::coord::ranged1d::{KeyPointHint, NoDefaultFormatting, Ranged, ValueFormatter};
use plotters::coord::types::RangedCoordf64;

use super::pen::{TICK_SIZE, pixels, units};
use crate::figure::{Axis, Scale, distinct, grouped, grows_by_factors};
use crate::font::{shortened, text_width};

/// The share of a logarithmic axis that is reserved for the value 0, if it occurs.
pub(super) const ZERO_SHARE: f64 = 0.07;
/// The approximate spacing of labelled ticks, in pixels.
const TICK_DISTANCE: f64 = 60.0;
/// The least space between two labels, in pixels.
const LABEL_GAP: f64 = 12.0;
/// Room for half a marker, in pixels.
const MARKER_ROOM: f64 = 7.0;
/// Wider names of categories are shortened.
const NAME_WIDTH_MAX: f64 = 400.0;

/// The direction of an axis, and its length in pixels.
#[derive(Clone, Copy, Debug)]
pub(super) enum AxisRoom {
    Horizontal(f64),
    Vertical(f64),
}

impl AxisRoom {
    fn length(self) -> f64 {
        match self {
            AxisRoom::Horizontal(length) | AxisRoom::Vertical(length) => length,
        }
    }
}

/// A linear, logarithmic or categorical axis. One type for all three keeps a chart's type the same.
#[derive(Clone, Debug)]
pub(super) struct Coordinate {
    /// The values at the two ends. It runs backwards for categories that are listed downwards.
    range: Range<f64>,
    is_logarithmic: bool,
    /// Whether a logarithmic axis shows 0 before an axis break.
    pub has_break: bool,
    /// The unused length at each end, in pixels.
    padding: f64,
    pub ticks: Vec<Tick>,
    /// The values of grid lines without a label.
    minor_ticks: Vec<f64>,
}

#[derive(Clone, Debug)]
pub(super) struct Tick {
    pub value: f64,
    pub label: String,
}

impl Coordinate {
    /// Chooses the range and the ticks of `axis` for these values.
    pub(super) fn fit(axis: &Axis, values: &[f64], room: AxisRoom) -> Coordinate {
        let extent = Extent::of(values);
        let mut coordinate = match &axis.scale {
            Scale::Names(names) => Coordinate::categorical(names, room),
            Scale::Share => Coordinate::from_zero(0.0, 1.0, 0.0, room),
            Scale::Marked(marks) => Coordinate::marked(marks, values, room),
            Scale::Auto if extent.spans_two_decades() => Coordinate::logarithmic(&extent, room),
            Scale::Logarithmic if extent.lowest_positive.is_finite() => {
                Coordinate::logarithmic(&extent, room)
            }
            Scale::Span => Coordinate::spanning(&extent, room),
            Scale::Linear | Scale::Auto | Scale::Logarithmic => {
                let is_count = extent.is_whole && matches!(room, AxisRoom::Vertical(_));
                let step_min = if is_count { 1.0 } else { 0.0 };
                Coordinate::from_zero(extent.lowest, extent.highest, step_min, room)
            }
        };
        if matches!(axis.scale, Scale::Span | Scale::Marked(_)) {
            // Such an axis has points at both ends. Keep their markers off the frame.
            coordinate.padding = MARKER_ROOM;
        }
        coordinate
    }

    /// The label of `axis`. Ticks such as 1, 2 and 5 alone are easy to take for a linear scale.
    pub(super) fn title(&self, axis: &Axis) -> String {
        if self.is_logarithmic && !axis.label.is_empty() {
            format!("{}, log scale", axis.label)
        } else {
            axis.label.clone()
        }
    }

    fn linear(range: Range<f64>, ticks: Vec<Tick>) -> Coordinate {
        Coordinate {
            range,
            is_logarithmic: false,
            has_break: false,
            padding: 0.0,
            ticks,
            minor_ticks: Vec::new(),
        }
    }

    fn categorical(names: &[String], room: AxisRoom) -> Coordinate {
        let tick = |(index, name): (usize, &String)| Tick {
            value: index as f64,
            label: shortened(name, TICK_SIZE, NAME_WIDTH_MAX),
        };
        let (first, last) = (-0.5, names.len().max(1) as f64 - 0.5);
        let range = match room {
            AxisRoom::Horizontal(_) => first..last,
            AxisRoom::Vertical(_) => last..first,
        };
        Coordinate::linear(range, names.iter().enumerate().map(tick).collect())
    }

    /// A linear axis that includes 0. A vertical one ends at a tick; a horizontal one ends at the
    /// highest value.
    fn from_zero(lowest: f64, highest: f64, step_min: f64, room: AxisRoom) -> Coordinate {
        let lowest = lowest.min(0.0);
        let highest = if highest > lowest { highest } else { lowest + 1.0 };
        let step = tick_step(highest - lowest, room).max(step_min);
        let start = (lowest / step).floor() * step;
        let end = match room {
            AxisRoom::Horizontal(_) => highest,
            AxisRoom::Vertical(_) => (highest / step - TOLERANCE).ceil() * step,
        };
        Coordinate::linear(start..end, linear_ticks(start..end, step))
    }

    /// A linear axis from the lowest to the highest value. Whole values get only whole ticks.
    fn spanning(extent: &Extent, room: AxisRoom) -> Coordinate {
        let Extent { lowest, highest, .. } = *extent;
        let range = if highest > lowest { lowest..highest } else { lowest - 1.0..lowest + 1.0 };
        let step = tick_step(range.end - range.start, room);
        let step = if extent.is_whole { step.max(1.0) } else { step };
        Coordinate::linear(range.clone(), linear_ticks(range, step))
    }

    /// A logarithmic axis that ends at 1, 2 or 5 times a power of ten. It has its own ticks,
    /// because plotters has none below the first power of ten, and none at 2 and 5 alone.
    fn logarithmic(extent: &Extent, room: AxisRoom) -> Coordinate {
        let start = round_down(extent.lowest_positive);
        let end = round_up(extent.highest.max(start * 1.5));
        let has_break = extent.lowest <= 0.0;
        let length = if has_break { room.length() * (1.0 - ZERO_SHARE) } else { room.length() };
        let decade = length / (libm::log10(end) - libm::log10(start));
        let width_of = |value: f64| text_width(&log_label(value), TICK_SIZE, false);
        let label_room = match room {
            AxisRoom::Horizontal(_) => width_of(start).max(width_of(end)) + LABEL_GAP,
            AxisRoom::Vertical(_) => TICK_SIZE + LABEL_GAP,
        };
        let decades_per_label = (label_room / decade).ceil().max(1.0) as i32;

        let mut coordinate = Coordinate::linear(start..end, Vec::new());
        coordinate.is_logarithmic = true;
        coordinate.has_break = has_break;
        if has_break {
            coordinate.ticks.push(Tick { value: 0.0, label: "0".to_owned() });
        }
        let inside = start * (1.0 - TOLERANCE)..=end * (1.0 + TOLERANCE);
        for power in power_of(start)..=power_of(end) {
            for digit in 1..=9 {
                let value = f64::from(digit) * libm::exp10(f64::from(power));
                if !inside.contains(&value) {
                    continue;
                }
                let has_label = match digit {
                    1 => power % decades_per_label == 0,
                    // The ticks at 1, 2 and 5 are at least 0.3 decades apart.
                    2 | 5 => decade * 0.3 >= label_room,
                    _ => false,
                };
                if has_label {
                    coordinate.ticks.push(Tick { value, label: log_label(value) });
                } else if digit == 1 || decade >= TICK_DISTANCE {
                    coordinate.minor_ticks.push(value);
                }
            }
        }
        coordinate
    }

    /// An axis from the lowest to the highest of the `marks` and the `values`, with a tick at each
    /// mark.
    fn marked(marks: &[f64], values: &[f64], room: AxisRoom) -> Coordinate {
        let extent = Extent::of(&[marks, values].concat());
        let mut coordinate = Coordinate::spanning(&extent, room);
        if grows_by_factors(marks) || Extent::of(marks).spans_two_decades() {
            coordinate.range = extent.lowest_positive..extent.highest;
            coordinate.is_logarithmic = true;
            coordinate.has_break = extent.lowest <= 0.0;
        }
        let tick = |value| Tick { value, label: mark_label(value) };
        coordinate.ticks = distinct(marks).into_iter().map(tick).collect();
        coordinate
    }

    /// The position of a value on an axis between these `ends`. All positions are in pixels.
    pub(super) fn position(&self, value: f64, ends: (f64, f64)) -> f64 {
        pixels(self.map(&value, (units(ends.0), units(ends.1))))
    }

    /// The width of the widest label, in pixels.
    pub(super) fn label_width(&self) -> f64 {
        self.ticks.iter().map(|tick| text_width(&tick.label, TICK_SIZE, false)).fold(0.0, f64::max)
    }

    /// The ends of the axis without its padding, in units.
    pub(super) fn padded(&self, (start, end): (i32, i32)) -> (i32, i32) {
        let padding = units(self.padding) * (end - start).signum();
        (start + padding, end - padding)
    }
}

impl Ranged for Coordinate {
    type FormatOption = NoDefaultFormatting;
    type ValueType = f64;

    /// Values outside the range, such as the open end of a band, map to its ends.
    fn map(&self, value: &f64, ends: (i32, i32)) -> i32 {
        let (mut start, end) = self.padded(ends);
        let range = self.range();
        let inside = value.max(range.start.min(range.end)).min(range.start.max(range.end));
        if !self.is_logarithmic {
            return RangedCoordf64::from(range).map(&inside, (start, end));
        }
        if self.has_break && *value > 0.0 {
            start += (f64::from(end - start) * ZERO_SHARE) as i32;
        }
        LogCoord::from(range.log_scale()).map(&inside, (start, end))
    }

    fn key_points<Hint: KeyPointHint>(&self, hint: Hint) -> Vec<f64> {
        if hint.weight().allow_light_points() {
            return self.minor_ticks.clone();
        }
        self.ticks.iter().map(|tick| tick.value).collect()
    }

    fn range(&self) -> Range<f64> {
        self.range.clone()
    }
}

impl ValueFormatter<f64> for Coordinate {
    fn format_ext(&self, value: &f64) -> String {
        let tick = self.ticks.iter().find(|tick| tick.value == *value);
        tick.map(|tick| tick.label.clone()).unwrap_or_default()
    }
}

/// The range of the finite values on an axis.
#[derive(Clone, Copy, Debug)]
struct Extent {
    lowest: f64,
    highest: f64,
    /// Infinite if no value is positive.
    lowest_positive: f64,
    /// Whether all values are whole numbers.
    is_whole: bool,
}

impl Extent {
    fn of(values: &[f64]) -> Extent {
        let mut finite: Vec<f64> =
            values.iter().copied().filter(|value| value.is_finite()).collect();
        if finite.is_empty() {
            finite = vec![0.0, 1.0];
        }
        let positive = finite.iter().copied().filter(|value| *value > 0.0);
        Extent {
            lowest: finite.iter().copied().fold(f64::INFINITY, f64::min),
            highest: finite.iter().copied().fold(f64::NEG_INFINITY, f64::max),
            lowest_positive: positive.fold(f64::INFINITY, f64::min),
            is_whole: finite.iter().all(|value| value.fract() == 0.0),
        }
    }

    fn spans_two_decades(&self) -> bool {
        self.lowest >= 0.0 && self.highest / self.lowest_positive >= 100.0
    }
}

/// Keeps a rounding error from adding or dropping a tick.
const TOLERANCE: f64 = 1e-9;

/// The exponent of the highest power of ten that does not exceed `value`.
fn power_of(value: f64) -> i32 {
    (libm::log10(value) + TOLERANCE).floor() as i32
}

/// Rounds up to 1, 2 or 5 times a power of ten.
fn round_up(value: f64) -> f64 {
    let power = libm::exp10(f64::from(power_of(value)));
    let digit = [1.0, 2.0, 5.0].into_iter().find(|digit| digit + TOLERANCE >= value / power);
    (digit.unwrap_or(10.0) * power).min(f64::MAX)
}

/// Rounds down to 1, 2 or 5 times a power of ten.
fn round_down(value: f64) -> f64 {
    let power = libm::exp10(f64::from(power_of(value)));
    let digit = [5.0, 2.0].into_iter().find(|digit| digit - TOLERANCE <= value / power);
    digit.unwrap_or(1.0) * power
}

/// The distance between the ticks of a linear axis that covers `span`.
fn tick_step(span: f64, room: AxisRoom) -> f64 {
    round_up(span / (room.length() / TICK_DISTANCE).clamp(2.0, 10.0))
}

fn linear_ticks(range: Range<f64>, step: f64) -> Vec<Tick> {
    let first = (range.start / step - TOLERANCE).ceil() as i64;
    let last = (range.end / step + TOLERANCE).floor() as i64;
    let tick = |index: i64| {
        let value = index as f64 * step;
        Tick { value, label: label(value, power_of(step)) }
    };
    (first..=last).map(tick).collect()
}

fn log_label(value: f64) -> String {
    label(value, power_of(value))
}

/// A whole number in full, and any other with up to four significant digits.
fn mark_label(value: f64) -> String {
    if value.fract() == 0.0 {
        return label(value, 0);
    }
    format!("{value:.3e}").parse().unwrap_or(value).to_string()
}

/// Formats a multiple of `10^power`: `0.05`, `20,000`, `5×10⁹`.
fn label(value: f64, power: i32) -> String {
    let sign = if value < 0.0 { "\u{2212}" } else { "" };
    let size = value.abs();
    if size == 0.0 {
        return "0".to_owned();
    }
    let exponent = power_of(size);
    if !(-4..7).contains(&exponent) {
        let decimals = (exponent - power).max(0) as usize;
        let factor = format!("{:.decimals$}", size / libm::exp10(f64::from(exponent)));
        let raised: String = exponent.to_string().chars().map(superscript).collect();
        return match factor.trim_end_matches('0').trim_end_matches('.') {
            "1" => format!("{sign}10{raised}"),
            factor => format!("{sign}{factor}\u{d7}10{raised}"),
        };
    }
    if power < 0 {
        return format!("{sign}{size:.*}", power.unsigned_abs() as usize);
    }
    format!("{sign}{}", grouped(size.round() as u64))
}

fn superscript(letter: char) -> char {
    const DIGITS: [char; 10] = ['⁰', '¹', '²', '³', '⁴', '⁵', '⁶', '⁷', '⁸', '⁹'];
    letter.to_digit(10).map_or('⁻', |digit| DIGITS[digit as usize])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn across(scale: Scale, values: &[f64], length: f64) -> Coordinate {
        Coordinate::fit(&Axis::new("", scale), values, AxisRoom::Horizontal(length))
    }

    fn marked(marks: &[f64]) -> Coordinate {
        across(Scale::Marked(marks.to_vec()), marks, 600.0)
    }

    fn labels_of(coordinate: Coordinate) -> Vec<String> {
        coordinate.ticks.into_iter().map(|tick| tick.label).collect()
    }

    fn labels(scale: Scale, values: &[f64], length: f64) -> Vec<String> {
        labels_of(Coordinate::fit(&Axis::new("", scale), values, AxisRoom::Vertical(length)))
    }

    #[test]
    fn even_ticks_are_round() {
        let hundred = labels(Scale::Linear, &[3.0, 97.0], 300.0);
        assert_eq!(hundred, ["0", "20", "40", "60", "80", "100"]);
        assert_eq!(labels(Scale::Linear, &[0.31], 300.0), ["0", "0.1", "0.2", "0.3", "0.4"]);
        assert_eq!(labels(Scale::Linear, &[1.0, 2.0], 300.0), ["0", "1", "2"]);
        let thousands = labels(Scale::Linear, &[11_000.0], 300.0);
        assert_eq!(thousands, ["0", "5,000", "10,000", "15,000"]);
        let below = labels(Scale::Linear, &[-4.0, 4.0], 300.0);
        assert_eq!(below, ["\u{2212}4", "\u{2212}2", "0", "2", "4"]);
        let millions = labels(Scale::Linear, &[1.9e7], 300.0);
        assert_eq!(millions, ["0", "5,000,000", "10⁷", "1.5×10⁷", "2×10⁷"]);
    }

    #[test]
    fn a_horizontal_axis_ends_at_the_highest_value() {
        let axis = across(Scale::Linear, &[20.3], 609.0);
        assert_eq!([20.0, 20.3].map(|value| axis.map(&value, (0, 609))), [600, 609]);
        assert_eq!(labels_of(axis).last().unwrap(), "20");
    }

    #[test]
    fn a_span_has_whole_ticks_and_room_for_markers() {
        let span = |values: [f64; 3]| across(Scale::Span, &values, 600.0);
        assert_eq!(labels_of(span([3.0, 4.0, 5.0])), ["3", "4", "5"]);
        assert!(span([0.5, 1.0, 1.5]).ticks.len() > 3);
        assert_eq!(span([3.0, 5.0, 9.0]).map(&3.0, (0, 2400)), units(MARKER_ROOM));
        assert_eq!(marked(&[1.0, 10.0, 1000.0]).map(&1.0, (0, 2400)), units(MARKER_ROOM));
    }

    #[test]
    fn values_that_span_powers_of_ten_get_a_logarithmic_axis() {
        assert_eq!(labels(Scale::Auto, &[1.0, 90.0], 400.0)[0], "0");
        assert_eq!(labels(Scale::Auto, &[1.0, 1000.0], 200.0), ["1", "10", "100", "1,000"]);
        assert_eq!(labels(Scale::Auto, &[0.0, 1.0, 1000.0], 200.0)[0], "0");
        assert_eq!(labels(Scale::Logarithmic, &[0.3, 4.0], 300.0), ["0.2", "0.5", "1", "2", "5"]);
        let wide = labels(Scale::Logarithmic, &[1e-6, 1e9], 600.0);
        assert_eq!([&wide[0], &wide[15]], ["10⁻⁶", "10⁹"]);
    }

    #[test]
    fn a_parameter_that_grows_by_factors_gets_a_logarithmic_axis() {
        let is_logarithmic = |values: &[f64]| marked(values).is_logarithmic;
        let doubling = [8.0, 16.0, 32.0, 64.0, 128.0];
        assert!(is_logarithmic(&doubling) && is_logarithmic(&[10.0, 25.0, 50.0, 100.0]));
        let even = [10.0, 40.0, 70.0, 100.0];
        for values in [&even[..], &[1.0, 2.0, 4.0], &[0.0, 1.0, 5.0, 20.0], &[3.0, 50.0]] {
            assert!(!is_logarithmic(values), "{values:?}");
        }
    }

    #[test]
    fn the_axis_of_a_parameter_marks_its_values_and_ends_at_them() {
        for (marks, expected) in [
            (&[1.0, 2.0, 4.0, 8.0, 9.0, 16.0, 32.0][..], "1 2 4 8 9 16 32"),
            (&[9.0, 3.0, 5.0], "3 5 9"),
            (&[0.0, 0.1 + 0.2, 3.0, 1200.0], "0 0.3 3 1,200"),
        ] {
            let axis = marked(marks);
            let ends = [0, marks.len() - 1].map(|end| axis.map(&axis.ticks[end].value, (0, 2400)));
            assert_eq!(ends, [units(MARKER_ROOM), 2400 - units(MARKER_ROOM)], "{marks:?}");
            assert_eq!(labels_of(axis).join(" "), expected);
        }
    }

    #[test]
    fn zero_has_its_own_place_on_a_logarithmic_axis() {
        let values = [0.0, 1.0, 1000.0];
        let axis = across(Scale::Auto, &values, 100.0);
        assert_eq!(values.map(|value| axis.map(&value, (0, 100))), [0, 7, 100]);
    }

    #[test]
    fn odd_values_do_not_break_an_axis() {
        for values in [&[][..], &[0.0], &[f64::NAN, f64::INFINITY], &[1e-300, 1e300], &[5.0]] {
            for scale in [Scale::Linear, Scale::Auto, Scale::Logarithmic, Scale::Span] {
                let axis = across(scale, values, 500.0);
                assert!(axis.ticks.len() >= 2, "{values:?} {axis:?}");
                for value in axis.ticks.iter().map(|tick| &tick.value).chain(values) {
                    assert!((0..=500).contains(&axis.map(value, (0, 500))), "{value} {axis:?}");
                }
            }
        }
    }
}
