//! Formats values for people: in the `Display` of a message, in notes and in violations.
//!
//! ```
//! use seedbed_common::words::{bracketed, bytes, count, duration, list, or_none};
//!
//! assert_eq!(list([1, 2, 3]), "1, 2, 3");
//! assert_eq!(bracketed(["x", "y"]), "[x, y]");
//! assert_eq!(count(1, "entry", "entries"), "1 entry");
//! assert_eq!(or_none(None::<u64>), "none");
//! assert_eq!(duration(std::time::Duration::from_micros(1500)), "1.5ms");
//! assert_eq!(bytes(b"hello"), r#""hello""#);
//! assert_eq!(bytes(&[0, 255]), "2 bytes");
//! ```

use std::fmt::Display;
use std::time::Duration;

use crate::units::Nanos;

/// The longest text that [`bytes`] quotes.
const QUOTED_MAX: usize = 40;

/// The items with commas between them, or `none`.
pub fn list(items: impl IntoIterator<Item: Display>) -> String {
    let texts = texts(items);
    if texts.is_empty() { "none".to_owned() } else { texts.join(", ") }
}

/// The items in square brackets. An explanation keeps such a list together.
pub fn bracketed(items: impl IntoIterator<Item: Display>) -> String {
    format!("[{}]", texts(items).join(", "))
}

fn texts(items: impl IntoIterator<Item: Display>) -> Vec<String> {
    items.into_iter().map(|item| item.to_string()).collect()
}

/// A number with the matching form of its noun.
pub fn count(number: impl Display, singular: &str, plural: &str) -> String {
    let number = number.to_string();
    format!("{number} {}", if number == "1" { singular } else { plural })
}

/// The value, or `none`.
pub fn or_none(value: Option<impl Display>) -> String {
    value.map_or_else(|| "none".to_owned(), |value| value.to_string())
}

/// A duration with its unit, cut to a few digits.
pub fn duration(duration: Duration) -> String {
    Nanos(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)).approximate()
}

/// A short, printable text in quotes. For other bytes, their number.
pub fn bytes(bytes: &[u8]) -> String {
    let is_printable = |text: &&str| text.chars().all(|c| !c.is_control() || c == '\n');
    match std::str::from_utf8(bytes).ok().filter(is_printable) {
        Some(text) if text.len() <= QUOTED_MAX => format!("{text:?}"),
        _ => count(bytes.len(), "byte", "bytes"),
    }
}
