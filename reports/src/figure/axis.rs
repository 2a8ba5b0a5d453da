//! Axes: scales, ticks and the mapping from values to pixels.

use crate::canvas::text_width;

/// An axis.
#[derive(Clone, Debug, PartialEq)]
pub struct Axis {
    /// The label, including the unit: `time (s)`.
    pub label: String,
    /// The scale.
    pub scale: Scale,
}

/// The mapping from values to positions.
#[derive(Clone, Debug, PartialEq)]
pub enum Scale {
    /// Linear, from zero.
    Linear,
    /// Linear from zero, or logarithmic if the values span two decades. A logarithmic axis shows
    /// zero below an axis break.
    Auto,
    /// Like `Auto`, but a linear axis starts at the lowest value. Used for varied parameters.
    Span,
    /// Logarithmic.
    Logarithmic,
    /// Linear, from 0 to 1.
    Share,
    /// Categorical. A value is an index into the names.
    Names(Vec<String>),
}

impl Axis {
    /// Creates an axis.
    #[must_use]
    pub fn new(label: impl Into<String>, scale: Scale) -> Axis {
        Axis { label: label.into(), scale }
    }

    /// Whether the axis is categorical.
    #[must_use]
    pub fn has_names(&self) -> bool {
        matches!(self.scale, Scale::Names(_))
    }

    /// The category names. Empty for a numeric axis.
    #[must_use]
    pub fn names(&self) -> &[String] {
        match &self.scale {
            Scale::Names(names) => names,
            Scale::Linear | Scale::Auto | Scale::Span | Scale::Logarithmic | Scale::Share => &[],
        }
    }
}

/// Maps the values of one axis to pixels.
#[derive(Clone, Debug, PartialEq)]
pub struct Projection {
    /// The pixel of the lowest value.
    start: f64,
    /// The pixel of the highest value.
    end: f64,
    mapping: Mapping,
    ticks: Vec<Tick>,
}

/// A tick of an axis.
#[derive(Clone, Debug, PartialEq)]
pub struct Tick {
    /// The position along the axis.
    pub pixel: f64,
    /// The label, or `None` for a minor tick.
    pub label: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Mapping {
    Linear {
        from: f64,
        until: f64,
    },
    /// `from` and `until` are decimal logarithms. `zero` is the share of the axis reserved for 0.
    Log {
        from: f64,
        until: f64,
        zero: f64,
    },
}

/// The share of a logarithmic axis reserved for the value 0, if it occurs.
const ZERO_SHARE: f64 = 0.07;
/// The approximate spacing of labelled ticks, in pixels.
const TICK_DISTANCE: f64 = 60.0;
/// Padding for half a marker, in pixels.
const MARK_ROOM: f64 = 7.0;
const LABEL_SIZE: f64 = 12.0;
const LABEL_GAP: f64 = 12.0;

impl Projection {
    /// Fits `axis` to `values` and to a pixel range.
    #[must_use]
    pub fn new(
        axis: &Axis,
        values: impl Iterator<Item = f64>,
        (start, end): (f64, f64),
    ) -> Projection {
        let extent = Extent::of(values);
        // A `Span` axis has points at both ends. Keep their markers off the frame.
        let pad = if axis.scale == Scale::Span { MARK_ROOM } else { 0.0 };
        let (start, end) =
            (start + pad * (end - start).signum(), end - pad * (end - start).signum());
        let room = AxisSpace { length: (end - start).abs(), is_horizontal: end > start };
        let (mapping, ticks) = match &axis.scale {
            Scale::Names(names) => category_layout(names),
            Scale::Share => linear_layout(0.0, 1.0, room),
            Scale::Linear => linear_layout(extent.lowest.min(0.0), extent.highest, room),
            Scale::Auto | Scale::Span if extent.spans_powers() => log_layout(&extent, room),
            Scale::Span => span_layout(&extent, room),
            Scale::Auto => linear_layout(extent.lowest.min(0.0), extent.highest, room),
            Scale::Logarithmic if extent.lowest_positive.is_finite() => log_layout(&extent, room),
            Scale::Logarithmic => linear_layout(0.0, extent.highest, room),
        };
        let mut projection = Projection { start, end, mapping, ticks: Vec::new() };
        let placed = |(value, label)| Tick { pixel: projection.pixel(value), label };
        projection.ticks = ticks.into_iter().map(placed).collect();
        projection
    }

    /// The pixel of a value.
    #[must_use]
    pub fn pixel(&self, value: f64) -> f64 {
        let share = match self.mapping {
            Mapping::Linear { from, until } => (value - from) / (until - from),
            Mapping::Log { from, until, zero } if value > 0.0 => {
                zero + (1.0 - zero) * (libm::log10(value) - from) / (until - from)
            }
            Mapping::Log { .. } => 0.0,
        };
        self.start + (self.end - self.start) * share.clamp(0.0, 1.0)
    }

    /// The ticks, in the order of their values.
    #[must_use]
    pub fn ticks(&self) -> &[Tick] {
        &self.ticks
    }

    /// The pixel range of the axis break after zero, if there is one.
    #[must_use]
    pub fn gap(&self) -> Option<(f64, f64)> {
        match self.mapping {
            Mapping::Log { zero, .. } if zero > 0.0 => {
                Some((self.start, self.start + (self.end - self.start) * zero))
            }
            Mapping::Log { .. } | Mapping::Linear { .. } => None,
        }
    }
}

/// The length and orientation of an axis.
#[derive(Clone, Copy, Debug)]
struct AxisSpace {
    length: f64,
    is_horizontal: bool,
}

/// The range of the values on an axis.
#[derive(Clone, Copy, Debug)]
struct Extent {
    lowest: f64,
    highest: f64,
    lowest_positive: f64,
    /// Whether all values are whole numbers.
    is_whole: bool,
}

impl Extent {
    fn of(values: impl Iterator<Item = f64>) -> Extent {
        let none = Extent {
            lowest: f64::INFINITY,
            highest: f64::NEG_INFINITY,
            lowest_positive: f64::INFINITY,
            is_whole: true,
        };
        let mut extent = values.filter(|value| value.is_finite()).fold(none, |extent, value| {
            let positive = if value > 0.0 { value } else { f64::INFINITY };
            Extent {
                lowest: extent.lowest.min(value),
                highest: extent.highest.max(value),
                lowest_positive: extent.lowest_positive.min(positive),
                is_whole: extent.is_whole && value.fract() == 0.0,
            }
        });
        if extent.lowest > extent.highest {
            extent = Extent { lowest: 0.0, highest: 1.0, lowest_positive: 1.0, is_whole: true };
        }
        extent
    }

    fn spans_powers(&self) -> bool {
        self.lowest >= 0.0 && self.highest / self.lowest_positive >= 100.0
    }
}

type AxisLayout = (Mapping, Vec<(f64, Option<String>)>);

fn category_layout(names: &[String]) -> AxisLayout {
    let until = names.len() as f64 - 0.5;
    let ticks = names.iter().enumerate().map(|(index, name)| (index as f64, Some(name.clone())));
    (Mapping::Linear { from: -0.5, until: until.max(0.5) }, ticks.collect())
}

/// A linear axis. A vertical one ends at a tick; a horizontal one ends at the highest value.
fn linear_layout(lowest: f64, highest: f64, room: AxisSpace) -> AxisLayout {
    let highest = if highest > lowest { highest } else { lowest + 1.0 };
    let parts = (room.length / TICK_DISTANCE).clamp(2.0, 10.0);
    let step = step_above((highest - lowest) / parts);
    let first = (lowest / step.size()).floor() as i64;
    // The tolerance keeps a rounding error from adding a tick.
    let above = ((highest / step.size()) - 1e-9).ceil() as i64;
    let within = ((highest / step.size()) + 1e-9).floor() as i64;
    let last = if room.is_horizontal { within } else { above };
    let until = step.times(last).max(highest);
    let ticks = (first..=last).map(|index| (step.times(index), Some(step.label(index))));
    (Mapping::Linear { from: step.times(first), until }, ticks.collect())
}

/// A linear axis from the lowest to the highest value. Integer values get only integer ticks.
fn span_layout(extent: &Extent, room: AxisSpace) -> AxisLayout {
    let (lowest, highest) = (extent.lowest, extent.highest);
    // Centre a single value.
    let (from, until) =
        if highest > lowest { (lowest, highest) } else { (lowest - 1.0, lowest + 1.0) };
    let parts = (room.length / TICK_DISTANCE).clamp(2.0, 10.0);
    let finest = (until - from) / parts;
    let step = step_above(if extent.is_whole { finest.max(1.0) } else { finest });
    let first = (from / step.size() - 1e-9).ceil() as i64;
    let last = (until / step.size() + 1e-9).floor() as i64;
    let ticks = (first..=last).map(|index| (step.times(index), Some(step.label(index))));
    (Mapping::Linear { from, until }, ticks.collect())
}

/// 1, 2 or 5 times a power of ten.
#[derive(Clone, Copy, Debug, PartialEq)]
struct TickStep {
    digit: i64,
    power: i32,
}

/// The smallest step of at least `size`.
fn step_above(size: f64) -> TickStep {
    let power = libm::log10(size).floor() as i32;
    for (digit, power) in [(1, power), (2, power), (5, power)] {
        let step = TickStep { digit, power };
        if step.size() >= size * (1.0 - 1e-9) {
            return step;
        }
    }
    TickStep { digit: 1, power: power + 1 }
}

impl TickStep {
    fn size(self) -> f64 {
        self.times(1)
    }

    /// Multiplies with a single rounding, so that 3 times 0.1 is 0.3.
    fn times(self, count: i64) -> f64 {
        scaled(self.digit * count, self.power)
    }

    fn label(self, count: i64) -> String {
        labelled(self.digit * count, self.power)
    }
}

fn scaled(digits: i64, power: i32) -> f64 {
    let ten = |power: i32| (0..power).fold(1.0_f64, |number, _| number * 10.0);
    if power >= 0 { digits as f64 * ten(power) } else { digits as f64 / ten(-power) }
}

/// Formats `digits * 10^power`: `0.05`, `20,000`, `5×10⁹`.
fn labelled(digits: i64, power: i32) -> String {
    let value = scaled(digits, power);
    if digits == 0 {
        return "0".to_owned();
    }
    if value.abs() >= 1e7 || value.abs() < 1e-4 {
        return by_power(digits, power);
    }
    if power < 0 {
        return format!("{value:.*}", power.unsigned_abs() as usize);
    }
    let sign = if digits < 0 { "\u{2212}" } else { "" };
    format!("{sign}{}", grouped(value.abs() as u64))
}

/// Formats a number with thousands separators: `1,200`.
#[must_use]
pub fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

fn by_power(digits: i64, power: i32) -> String {
    let (mut digits, mut power) = (digits, power);
    while digits % 10 == 0 {
        digits /= 10;
        power += 1;
    }
    let raised: String = power.to_string().chars().map(superscript).collect();
    if digits == 1 { format!("10{raised}") } else { format!("{digits}\u{d7}10{raised}") }
}

fn superscript(letter: char) -> char {
    match letter {
        '-' => '\u{207b}',
        '1' => '\u{b9}',
        '2' => '\u{b2}',
        '3' => '\u{b3}',
        digit => digit.to_digit(10).and_then(|digit| char::from_u32(0x2070 + digit)).unwrap_or('?'),
    }
}

/// A logarithmic axis that ends at 1, 2 or 5 times a power of ten.
fn log_layout(extent: &Extent, room: AxisSpace) -> AxisLayout {
    let lowest = step_below(extent.lowest_positive);
    let highest = step_above(extent.highest.max(extent.lowest_positive));
    let highest = if highest == lowest { step_above(highest.size() * 1.5) } else { highest };
    let (from, until) = (libm::log10(lowest.size()), libm::log10(highest.size()));
    let zero = if extent.lowest <= 0.0 { ZERO_SHARE } else { 0.0 };
    let mut ticks = Vec::new();
    if zero > 0.0 {
        ticks.push((0.0, Some("0".to_owned())));
    }
    let decade = room.length * (1.0 - zero) / (until - from);
    let widest = [lowest, highest].map(|step| text_width(&step.label(1), LABEL_SIZE, false));
    let across = widest[0].max(widest[1]) + LABEL_GAP;
    let need = if room.is_horizontal { across } else { LABEL_SIZE + LABEL_GAP };
    // Skip labels that would not fit. The ticks at 1, 2 and 5 are at least 0.3 decades apart.
    let every = (need / decade).ceil().max(1.0) as i32;
    let has_between = decade * 0.3 >= need;
    for power in lowest.power..=highest.power {
        for digit in 1..=9 {
            let value = scaled(digit, power);
            let outside = value < lowest.size() * 0.999 || value > highest.size() * 1.001;
            let wide = match digit {
                1 => power % every == 0,
                2 | 5 => has_between,
                _ => false,
            };
            if !outside && (wide || decade >= TICK_DISTANCE * 0.5 || digit == 1) {
                ticks.push((value, wide.then(|| labelled(digit, power))));
            }
        }
    }
    (Mapping::Log { from, until, zero }, ticks)
}

/// The largest step of at most `size`.
fn step_below(size: f64) -> TickStep {
    let above = step_above(size);
    if above.size() <= size * (1.0 + 1e-9) {
        return above;
    }
    match above.digit {
        1 => TickStep { digit: 5, power: above.power - 1 },
        2 => TickStep { digit: 1, power: above.power },
        _ => TickStep { digit: 2, power: above.power },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(scale: Scale, values: &[f64], length: f64) -> Vec<String> {
        let axis = Axis::new("", scale);
        let projection = Projection::new(&axis, values.iter().copied(), (length, 0.0));
        projection.ticks().iter().filter_map(|tick| tick.label.clone()).collect()
    }

    #[test]
    fn even_ticks_are_round() {
        assert_eq!(
            labels(Scale::Linear, &[3.0, 97.0], 300.0),
            ["0", "20", "40", "60", "80", "100"]
        );
        assert_eq!(labels(Scale::Linear, &[0.31], 300.0), ["0", "0.1", "0.2", "0.3", "0.4"]);
        let thousands = labels(Scale::Linear, &[11_000.0], 300.0);
        assert_eq!(thousands, ["0", "5,000", "10,000", "15,000"]);
        let below = labels(Scale::Linear, &[-4.0, 4.0], 300.0);
        assert_eq!(below, ["\u{2212}4", "\u{2212}2", "0", "2", "4"]);
    }

    #[test]
    fn an_axis_across_ends_where_values_do() {
        let axis = Axis::new("", Scale::Linear);
        let projection = Projection::new(&axis, [20.3].into_iter(), (0.0, 609.0));
        assert!((projection.pixel(20.3) - 609.0).abs() < 1e-9);
        let last = projection.ticks().last().map(|tick| (tick.label.clone(), tick.pixel));
        assert_eq!(last, Some((Some("20".to_owned()), 600.0)));
    }

    #[test]
    fn an_axis_of_what_was_varied_has_whole_ticks_and_room_for_marks() {
        let axis = Axis::new("nodes", Scale::Span);
        let laid = |values: [f64; 3]| {
            let projection = Projection::new(&axis, values.into_iter(), (100.0, 700.0));
            let labels = projection.ticks().iter().filter_map(|tick| tick.label.clone());
            (labels.collect::<Vec<String>>(), projection.pixel(values[0]))
        };
        assert_eq!(laid([3.0, 4.0, 5.0]).0, ["3", "4", "5"]);
        assert!(laid([0.5, 1.0, 1.5]).0.len() > 3);
        assert!((laid([3.0, 5.0, 9.0]).1 - 107.0).abs() < 1e-9);
        assert!(laid([1.0, 10.0, 1000.0]).1 > 106.0);
    }

    #[test]
    fn values_that_span_powers_of_ten_get_a_logarithmic_axis() {
        assert_eq!(labels(Scale::Auto, &[1.0, 90.0], 400.0)[0], "0");
        assert_eq!(labels(Scale::Auto, &[1.0, 1000.0], 200.0), ["1", "10", "100", "1,000"]);
        assert_eq!(labels(Scale::Auto, &[0.0, 1.0, 1000.0], 200.0)[0], "0");
        let wide = labels(Scale::Logarithmic, &[1e-6, 1e9], 600.0);
        assert!(wide.contains(&"10\u{2079}".to_owned()) || wide.len() < 16, "{wide:?}");
    }

    #[test]
    fn zero_has_its_own_place_on_a_logarithmic_axis() {
        let axis = Axis::new("", Scale::Auto);
        let values = [0.0, 1.0, 1000.0];
        let projection = Projection::new(&axis, values.into_iter(), (0.0, 100.0));
        assert_eq!(projection.pixel(0.0), 0.0);
        assert!((projection.pixel(1.0) - 7.0).abs() < 1e-9);
        assert!((projection.pixel(1000.0) - 100.0).abs() < 1e-9);
    }

    #[test]
    fn odd_values_do_not_break_an_axis() {
        for values in [&[][..], &[0.0], &[f64::NAN, f64::INFINITY], &[1e-300, 1e300], &[5.0]] {
            for scale in [Scale::Linear, Scale::Auto, Scale::Logarithmic] {
                let axis = Axis::new("", scale);
                let projection = Projection::new(&axis, values.iter().copied(), (0.0, 500.0));
                assert!(projection.ticks().len() >= 2, "{values:?} {axis:?}");
                let inside = |tick: &Tick| (0.0..=500.0).contains(&tick.pixel);
                assert!(projection.ticks().iter().all(inside), "{values:?} {axis:?}");
            }
        }
    }
}
