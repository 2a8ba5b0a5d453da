//! If a plot would show only a flat line, this module replaces it with a sentence.

use seedbed_scenarios::util::text::abridge;

use super::{Curve, Figure, Role, Shape, grouped};

/// A distribution looks flat if it rises by less than this share after its first value.
const RISE_MIN: f64 = 0.095;
/// A line looks flat if its values differ by at most this fraction of the largest one.
const SPREAD_MIN: f64 = 0.01;
/// An empty plot has room for this many characters.
const MESSAGE_MAX: usize = 300;

impl Figure {
    /// Returns the figure to draw. If all curves form one flat line, replaces them with a message
    /// that gives the values.
    #[must_use]
    pub fn without_flat_line(&self) -> Figure {
        match self.describe_flat() {
            Some(text) => {
                Figure { curves: Vec::new(), if_empty: abridge(&text, MESSAGE_MAX), ..self.clone() }
            }
            None => self.clone(),
        }
    }

    fn describe_flat(&self) -> Option<String> {
        // The sentence would hide that a series has no values.
        if !self.describe_empty_curves().is_empty() {
            return None;
        }
        let is_drawn = |curve: &&Curve| curve.role != Role::Quantiles && !curve.points.is_empty();
        let curves: Vec<&Curve> = self.curves.iter().filter(is_drawn).collect();
        let first = curves.first()?;
        // Keep the plot if it compares the results with published data.
        if curves.iter().any(|curve| curve.role == Role::Published) {
            return None;
        }
        // A point without a value, such as one that made no progress, is not part of a flat line.
        if matches!(first.shape, Shape::Marks | Shape::MarkedLine) && !self.moments.is_empty() {
            return None;
        }
        if first.shape == Shape::Steps {
            let parts = curves.iter().map(|curve| self.describe_step(curve, first.points[0].x));
            let parts = parts.collect::<Option<Vec<String>>>()?;
            return Some(format!("{}: {}.", self.x.label, parts.join("; ")));
        }
        let (mut low, mut high) = (f64::INFINITY, f64::NEG_INFINITY);
        for point in curves.iter().flat_map(|curve| &curve.points) {
            let value = if self.y.has_names() { point.x } else { point.y };
            let (below, above) = point.band.unwrap_or((value, value));
            (low, high) = (low.min(below), high.max(above));
        }
        let is_flat = high.is_finite() && high - low <= SPREAD_MIN * high.abs();
        let (low, high) = (number(low), number(high));
        let range = if low == high { low } else { format!("{low} to {high}") };
        if self.y.has_names() {
            let rows = self.y.names().join(", ");
            return is_flat.then(|| format!("{}: {range} for {rows}.", self.x.label));
        }
        let name = if curves.len() == 1 { name_of(first) } else { String::new() };
        is_flat.then(|| format!("{}: {name}{range} throughout.", self.y.label))
    }

    /// Describes a distribution whose only notable step is at `start`.
    fn describe_step(&self, curve: &Curve, start: f64) -> Option<String> {
        let (first, last) = (curve.points.first()?, curve.points.last()?);
        if first.x != start || last.y - first.y >= RISE_MIN {
            return None;
        }
        let whole = self.y.label.trim_start_matches("share ");
        let (value, share) = (number(first.x), number(first.y * 100.0));
        let mut text = format!("{}{value} for {share} % {whole}", name_of(curve));
        if last.y > first.y {
            let (value, share) = (number(last.x), number((last.y - first.y) * 100.0));
            text += &format!(", up to {value} for another {share} %");
        }
        Some(text)
    }
}

fn name_of(curve: &Curve) -> String {
    if curve.name.is_empty() { String::new() } else { format!("{} at ", curve.name) }
}

/// Rounds to three significant digits. Values of 100 or more keep all their integer digits.
fn number(value: f64) -> String {
    if value >= 100.0 {
        return grouped(value.round() as u64);
    }
    format!("{value:.2e}").parse().unwrap_or(value).to_string()
}
