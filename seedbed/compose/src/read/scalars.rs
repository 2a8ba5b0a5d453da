//! The values without quotes that Compose reads or prints differently from our libraries.

use serde_json::{Number, Value};

/// The value that Compose reads, where the YAML library has read `value` from the text `written`.
pub(super) fn as_in_compose(value: Value, written: &str, tag: Option<&str>) -> Value {
    // A tag that YAML does not define, such as `!override`, turns each scalar into a string.
    if tag.is_some_and(|tag| tag.starts_with('!') && !tag.starts_with("!!")) {
        return match value {
            Value::String(_) => value,
            Value::Null if !is_null(written) => "".into(),
            _ => written.into(),
        };
    }
    match (&value, tag) {
        (Value::Null, None) if written.eq_ignore_ascii_case("null") && !is_null(written) => {
            written.into()
        }
        (Value::Number(_), None) if written == "-0" => (-0.0).into(),
        (Value::String(text), None) if text == written => parse_number(text).unwrap_or(value),
        _ => value,
    }
}

fn is_null(text: &str) -> bool {
    ["~", "null", "Null", "NULL"].contains(&text)
}

/// Compose skips all underscores, and reads `08` as a fraction because it is not octal.
fn parse_number(text: &str) -> Option<Value> {
    let is_numeric = |letter: char| letter.is_ascii_digit() || "+-.".contains(letter);
    let digits = text.replace('_', "");
    if !text.starts_with(is_numeric) {
        return None;
    }
    let has_leading_zero = digits.trim_start_matches(['+', '-']).starts_with('0');
    match digits.parse::<i64>() {
        Ok(number) if !has_leading_zero => Some(number.into()),
        _ => Number::from_f64(digits.parse().ok()?).map(Value::Number),
    }
}

/// Prints a fraction as Go does: `1.0` becomes `1`, and `1234567.0` becomes `1.234567e+06`.
pub(super) fn print_fraction(number: f64) -> String {
    if number == 0.0 || (1e-4..1e6).contains(&number.abs()) {
        return number.to_string();
    }
    let scientific = format!("{number:e}");
    let (digits, exponent) = scientific.split_once('e').unwrap_or_default();
    format!("{digits}e{:+03}", exponent.parse::<i32>().unwrap_or_default())
}
