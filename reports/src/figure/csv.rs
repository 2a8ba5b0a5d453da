//! Writes a figure as CSV: one row per plotted value, in the units of the axes.
//!
//! | column | content |
//! |---|---|
//! | `kind` | `curve`, `quantile`, `published`, `fault`, `moment` or `guide` (reference lines) |
//! | `name` | the curve name, fault kind or label |
//! | the x axis | a number, or a name; for a fault, when it begins |
//! | `until` | for a fault, when it ends |
//! | the y axis | a number, or a name; for a fault, the share of runs in which it was active |
//! | `low`, `high` | the band, if any; an open end is empty |

use seedbed_scenarios::util::histogram::ERROR_MAX;

use super::{Axis, Figure};

const IN_MEMORY: &str = "writing into memory cannot fail";

/// The table, with a header line.
#[must_use]
pub fn to_csv(figure: &Figure) -> String {
    let mut writer = csv::Writer::from_writer(Vec::new());
    let mut push = |fields: [&str; 7]| writer.write_record(fields.map(inert)).expect(IN_MEMORY);
    push(["kind", "name", &figure.x.label, "until", &figure.y.label, "low", "high"]);
    for curve in &figure.curves {
        for point in &curve.points {
            let (x, y) = (value(&figure.x, point.x), value(&figure.y, point.y));
            let (low, high) = point.band.unwrap_or((f64::NAN, f64::NAN));
            let axis = if figure.y.names().is_empty() { &figure.y } else { &figure.x };
            let [low, high] = [low, high].map(|end| value(axis, end));
            push([curve.role.word(), &curve.name, &x, "", &y, &low, &high]);
        }
    }
    for lane in &figure.lanes {
        for span in &lane.spans {
            let [from, until, share] = [span.from, span.until, span.share].map(number);
            push(["fault", &lane.name, &from, &until, &share, "", ""]);
        }
    }
    for moment in &figure.moments {
        push(["moment", &moment.label, &number(moment.x), "", "", "", ""]);
    }
    for guide in &figure.guides {
        push(["guide", &guide.label, "", "", &value(&figure.y, guide.y), "", ""]);
    }
    let bytes = writer.into_inner().expect(IN_MEMORY);
    String::from_utf8(bytes).expect("all fields are text")
}

/// Makes a field safe to print and to open in a spreadsheet, because labels come from scenarios.
/// Control characters become question marks, and a formula gets a leading apostrophe.
fn inert(field: &str) -> String {
    let text = field.replace(char::is_control, "?");
    let is_formula = text.trim_start().starts_with(['=', '+', '-', '@']);
    if is_formula && text.parse::<f64>().is_err() { format!("'{text}") } else { text }
}

fn value(axis: &Axis, value: f64) -> String {
    match axis.names() {
        [] if axis.is_rounded => number(vouched_digits(value)),
        [] => number(value),
        names => names.get(value.max(0.0) as usize).cloned().unwrap_or_default(),
    }
}

/// Rounds the midpoint of a bucket, so that its error is less than one in the last digit.
fn vouched_digits(value: f64) -> f64 {
    let error = value * ERROR_MAX;
    if error <= 0.0 || !error.is_finite() {
        return value;
    }
    let dropped = (2.0 * error).log10().ceil();
    let decimals = (value.log10().floor() - dropped) as usize;
    format!("{value:.decimals$e}").parse().unwrap_or(value)
}

/// The shortest text that round-trips, or an empty field for a non-finite value.
fn number(value: f64) -> String {
    if value.is_finite() { value.to_string() } else { String::new() }
}

#[test]
fn a_value_from_a_histogram_keeps_only_the_digits_that_are_right() {
    assert_eq!([49.938_431, 1.126_171, 0.0].map(vouched_digits), [50.0, 1.13, 0.0]);
}
