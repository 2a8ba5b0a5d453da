//! The label and the scale of an axis.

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
