//! Display units, and parsing of grid values as numbers.

use seedbed_scenarios::format::{Bandwidth, Nanos, Rate, Size};
use seedbed_scenarios::util::text::is_time_measure;
use serde_json::Value;

use crate::figure::grouped;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Unit {
    /// The unit symbol. Empty for plain numbers.
    pub word: &'static str,
    /// The divisor that converts raw values to this unit.
    pub size: f64,
}

impl Unit {
    pub(super) const PLAIN: Unit = Unit { word: "", size: 1.0 };

    /// A suitable unit for times of up to `highest` nanoseconds.
    pub(super) fn of_time(highest: f64) -> Unit {
        let units = [("s", 1e9, 2e9), ("ms", 1e6, 2e6), ("\u{3bc}s", 1e3, 10e3)];
        let found = units.into_iter().find(|(_, _, least)| highest >= *least);
        let (word, size, _) = found.unwrap_or(("ns", 1.0, 0.0));
        Unit { word, size }
    }

    /// A label with the unit.
    pub(super) fn label(self, text: &str) -> String {
        if self.word.is_empty() { text.to_owned() } else { format!("{text} ({})", self.word) }
    }
}

/// Like [`format_value`], for a value that is only known to lie in this range.
pub(super) fn format_range(key: &str, (low, high): (f64, f64)) -> String {
    let (low, high) = (format_value(key, low), format_value(key, high));
    if low == high { low } else { format!("{low} to {high}") }
}

/// Rounds a value of the quantity with this key. A time gets a unit. A large count keeps all its
/// digits, because zeros in their place would be wrong.
pub(crate) fn format_value(key: &str, value: f64) -> String {
    // A share that is nearly 1 must show its nines, and the first digit after them.
    if !is_time_measure(key) && value < 1.0 && rounded(value) >= 1.0 {
        let decimals = 1 + (-(1.0 - value).log10()).floor() as usize;
        return format!("{value:.decimals$}");
    }
    if !is_time_measure(key) || value == 0.0 {
        let value = if value.abs() < 100.0 { rounded(value) } else { value.round() };
        let is_long = (1e6..1e18).contains(&value);
        return if is_long { grouped(value as u64) } else { value.to_string() };
    }
    let value = if value < 1e12 { rounded(value) } else { (value / 1e9).round() * 1e9 };
    let units = [(1e9, "s"), (1e6, "ms"), (1e3, "us")];
    let (size, unit) = units.into_iter().find(|(size, _)| value >= *size).unwrap_or((1.0, "ns"));
    format!("{} {unit}", value / size)
}

/// Rounds to three significant digits.
fn rounded(value: f64) -> f64 {
    format!("{value:.2e}").parse().unwrap_or(value)
}

/// Parses values as numbers with a common unit: `3,5`, `0,1%,2%`, `1ms,2s` or `50/s`. Returns
/// `None` if a value is not a number or the units are incompatible.
pub(super) fn numbers(values: &[&Value]) -> Option<(Vec<f64>, &'static str)> {
    let parsed: Option<Vec<(f64, &'static str)>> =
        values.iter().map(|value| number(value)).collect();
    let parsed = parsed?;
    // Zero is compatible with any unit.
    let unit = parsed.iter().find(|(number, _)| *number != 0.0).map_or("", |(_, unit)| *unit);
    let fits = parsed.iter().all(|(number, other)| *number == 0.0 || *other == unit);
    (fits && !parsed.is_empty()).then(|| (parsed.iter().map(|(number, _)| *number).collect(), unit))
}

fn number(value: &Value) -> Option<(f64, &'static str)> {
    match value {
        Value::Number(number) => Some((number.as_f64()?, "")),
        Value::String(text) => number_with_unit(text.trim()),
        Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => None,
    }
}

fn number_with_unit(text: &str) -> Option<(f64, &'static str)> {
    let plain = |text: &str| text.trim_end().parse().ok().filter(|number: &f64| number.is_finite());
    if let Some(number) = plain(text) {
        Some((number, ""))
    } else if let Some(percent) = text.strip_suffix('%') {
        Some((plain(percent)?, "%"))
    } else if let Ok(Nanos(time)) = Nanos::parse(text) {
        Some((time as f64 / 1e6, "ms"))
    } else if let Ok(Bandwidth(bits)) = Bandwidth::parse(text) {
        Some((bits as f64 / 1e6, "Mbit/s"))
    } else if let Ok(Size(bytes)) = Size::parse(text) {
        Some((bytes as f64 / 1024.0, "KiB"))
    } else {
        let Rate { count, per } = Rate::parse(text).ok()?;
        Some((count as f64 * 1e9 / per.0 as f64, "per second"))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_printed_digit_is_right() {
        assert_eq!(format_value("latency_ns", 50.056e6), "50.1 ms");
        assert_eq!(format_value("latency_ns", 999.7e6), "1 s");
        assert_eq!(format_value("availability", 0.999_83), "0.9998");
        assert_eq!(format_value("availability", 0.999_96), "0.99996");
        assert_eq!(format_value("messages", 12_345.0), "12345");
        assert_eq!(format_range("latency_ns", (112.1e6, 112.4e6)), "112 ms");
        assert_eq!(format_range("latency_ns", (49.81e6, 50.07e6)), "49.8 ms to 50.1 ms");
    }

    #[test]
    fn values_of_one_unit_are_numbers() {
        let parse = |list: Value| {
            let items = list.as_array().cloned().unwrap_or_default();
            numbers(&items.iter().collect::<Vec<&Value>>())
        };
        assert_eq!(parse(json!([3, 5])), Some((vec![3.0, 5.0], "")));
        assert_eq!(parse(json!([0, "1%", "2.5%"])), Some((vec![0.0, 1.0, 2.5], "%")));
        assert_eq!(parse(json!(["1ms", "2s"])), Some((vec![1.0, 2000.0], "ms")));
        assert_eq!(parse(json!(["100kbit", "1gbit"])), Some((vec![0.1, 1000.0], "Mbit/s")));
        assert_eq!(parse(json!(["512B", "1MiB"])), Some((vec![0.5, 1024.0], "KiB")));
        assert_eq!(parse(json!([".5s", "1m30s"])), Some((vec![500.0, 90_000.0], "ms")));
        assert_eq!(parse(json!(["1 %", "2 %"])), Some((vec![1.0, 2.0], "%")));
        assert_eq!(parse(json!(["0.5/s", "120/min"])), Some((vec![0.5, 2.0], "per second")));
        assert_eq!(parse(json!(["10Mbit", "1Gbps"])), Some((vec![10.0, 1000.0], "Mbit/s")));
        assert_eq!(parse(json!(["1ms", "2%"])), None);
        assert_eq!(parse(json!([["150ms", "300ms"]])), None);
        assert_eq!(parse(json!(["ring", "full"])), None);
    }
}
