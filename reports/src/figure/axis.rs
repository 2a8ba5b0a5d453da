//! The label and the scale of an axis.

/// An axis.
#[derive(Clone, Debug, PartialEq)]
pub struct Axis {
    /// The label, including the unit: `time (s)`.
    pub label: String,
    /// The scale.
    pub scale: Scale,
    /// Whether its values come from histograms, so that only their first digits are right.
    pub is_rounded: bool,
}

/// The mapping from values to positions.
#[derive(Clone, Debug, PartialEq)]
pub enum Scale {
    /// Linear, from zero.
    Linear,
    /// Linear from zero, or logarithmic if the values span two decades. A logarithmic axis shows
    /// zero below an axis break.
    Auto,
    /// Linear, from the lowest value to the highest.
    Span,
    /// With a tick at each of these values, such as those that a sweep has tried. It is logarithmic
    /// if they span two decades or grow by factors, as 8, 16, 32 and 64 do, and else like `Span`.
    Marked(Vec<f64>),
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
        Axis { label: label.into(), scale, is_rounded: false }
    }

    pub(crate) fn rounded(self, is_rounded: bool) -> Axis {
        Axis { is_rounded, ..self }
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
            Scale::Linear
            | Scale::Auto
            | Scale::Span
            | Scale::Marked(_)
            | Scale::Logarithmic
            | Scale::Share => &[],
        }
    }
}

/// The finite values in ascending order, without repetitions.
pub(crate) fn distinct(values: &[f64]) -> Vec<f64> {
    let mut values: Vec<f64> = values.iter().copied().filter(|value| value.is_finite()).collect();
    values.sort_by(f64::total_cmp);
    values.dedup();
    values
}

/// Whether the values double at least three times, and a logarithmic axis spreads them more evenly
/// than a linear one.
pub(crate) fn grows_by_factors(values: &[f64]) -> bool {
    let values = distinct(values);
    let [lowest, _, .., highest] = values[..] else { return false };
    let widest_gap = |place: fn(f64) -> f64| {
        let gaps = values.windows(2).map(|pair| place(pair[1]) - place(pair[0]));
        gaps.fold(0.0, f64::max) / (place(highest) - place(lowest))
    };
    lowest > 0.0 && highest >= 8.0 * lowest && widest_gap(libm::log10) < widest_gap(|value| value)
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
