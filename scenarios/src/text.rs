//! Formatting of values for people.

use crate::format::Nanos;

/// Whether a measure is in nanoseconds.
pub(crate) fn is_time_measure(name: &str) -> bool {
    name.ends_with("_ns") || name.starts_with("milestones")
}

/// Rounds a value of the measure `name`. Times get a unit.
#[must_use]
pub fn format_measure(name: &str, value: f64) -> String {
    match is_time_measure(name) {
        true => Nanos(value as u64).approximate(),
        false if value.abs() >= 1e4 => value.round().to_string(),
        false => ((value * 1e4).round() / 1e4).to_string(),
    }
}

/// A count with its noun: `1 run`, `2 runs`.
#[must_use]
pub fn count_of(count: u64, noun: &str) -> String {
    format!("{count} {}", pluralize(count, noun))
}

/// The form of `noun` that follows `count`: `run` or `runs`.
#[must_use]
pub fn pluralize(count: u64, noun: &str) -> String {
    format!("{noun}{}", if count == 1 { "" } else { "s" })
}

/// Virtual time: `3.412s`.
#[must_use]
pub fn seconds(time_ns: u64) -> String {
    let text = format!("{}.{:09}", time_ns / 1_000_000_000, time_ns % 1_000_000_000);
    // Less than a millisecond is shown to the nanosecond.
    let kept = if (1..1_000_000).contains(&time_ns) { text.len() } else { text.len() - 6 };
    format!("{}s", &text[..kept])
}

/// Replaces the middle of a text by ` ... ` if it has more than `room` characters. The end stays,
/// because logs and appended values change there.
#[must_use]
pub fn abridge(text: &str, room: usize) -> String {
    let count = text.chars().count();
    if count <= room {
        return text.to_owned();
    }
    let tail = room / 3;
    let head = text.chars().take(room.saturating_sub(tail + 5));
    head.chain(" ... ".chars()).chain(text.chars().skip(count - tail)).collect()
}

/// Truncates the durations in `Debug` output to three decimals. `Duration` prints up to nine.
pub(crate) fn shorten_durations(text: &str) -> String {
    // This fast path matters because every trace line passes through here. Few lines contain a
    // decimal number.
    if !text.as_bytes().windows(2).any(|pair| pair[1] == b'.' && pair[0].is_ascii_digit()) {
        return text.to_owned();
    }
    let mut short = String::with_capacity(text.len());
    for (index, part) in text.split_inclusive('.').enumerate() {
        let rest = part.trim_start_matches(|letter: char| letter.is_ascii_digit());
        let unit = rest.split(|letter: char| !letter.is_alphanumeric()).next();
        if index > 0 && part.len() - rest.len() > 3 && matches!(unit, Some("s" | "ms")) {
            short.extend([&part[..3], rest]);
        } else {
            short.push_str(part);
        }
    }
    short
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_times_are_shown_to_the_nanosecond() {
        assert_eq!(seconds(3_412_345_678), "3.412s");
        assert_eq!(seconds(0), "0.000s");
        assert_eq!(seconds(999), "0.000000999s");
        assert_eq!(seconds(60_000_000_000), "60.000s");
    }

    #[test]
    fn only_durations_are_shortened() {
        let short = shorten_durations("Grant(2.852980745s, 1.234567ms, 1.5s, n1#1.12345)");
        assert_eq!(short, "Grant(2.852s, 1.234ms, 1.5s, n1#1.12345)");
    }
}
