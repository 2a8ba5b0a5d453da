//! Draws numbers with units from a range. It uses no floats, so that every machine draws the same.

use seedbed_sim::Rng;
use serde_json::Value;

use crate::units::{Nanos, Rate, Size, Throughput};

const HOUR_NS: u64 = 3_600_000_000_000;

/// A whole number of some unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Magnitude {
    /// The number.
    pub amount: u64,
    /// Its unit.
    pub unit: MagnitudeUnit,
}

/// The unit of a [`Magnitude`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MagnitudeUnit {
    /// A plain number.
    Count,
    /// Nanoseconds.
    Time,
    /// Bytes.
    Size,
    /// Whole percents.
    Percent,
    /// Operations per hour.
    Rate,
    /// Bytes per second.
    Throughput,
}

impl Magnitude {
    /// Reads a number, or a text with a unit. Returns `None` for other values.
    #[must_use]
    pub fn parse(value: &Value) -> Option<Magnitude> {
        let of = |amount, unit| Some(Magnitude { amount, unit });
        let Some(text) = value.as_str() else { return of(value.as_u64()?, MagnitudeUnit::Count) };
        if let Ok(count) = text.parse() {
            of(count, MagnitudeUnit::Count)
        } else if let Some(percent) = text.trim_end().strip_suffix('%') {
            of(percent.trim().parse().ok()?, MagnitudeUnit::Percent)
        } else if let Ok(Nanos(time)) = Nanos::parse(text) {
            of(time, MagnitudeUnit::Time)
        } else if let Ok(Size(bytes)) = Size::parse(text) {
            of(bytes, MagnitudeUnit::Size)
        } else if let Ok(Throughput(bytes)) = Throughput::parse(text) {
            of(bytes, MagnitudeUnit::Throughput)
        } else {
            let interval = Rate::parse(text).ok()?.mean_interval();
            of((HOUR_NS / interval.0.max(1)).max(1), MagnitudeUnit::Rate)
        }
    }

    /// The rate of `count` operations in `time_ns`.
    #[must_use]
    pub fn rate(count: u64, time_ns: u64) -> Magnitude {
        let amount = count.saturating_mul(HOUR_NS) / time_ns.max(1);
        Magnitude { amount: amount.max(1), unit: MagnitudeUnit::Rate }
    }

    /// The value in the notation of scenario files.
    #[must_use]
    pub fn to_json(self) -> Value {
        let amount = self.amount;
        Value::from(match self.unit {
            MagnitudeUnit::Count => return Value::from(amount),
            MagnitudeUnit::Time => Nanos(amount).to_string(),
            MagnitudeUnit::Size => Size(amount).to_string(),
            MagnitudeUnit::Percent => format!("{amount}%"),
            MagnitudeUnit::Throughput => Throughput(amount).to_string(),
            MagnitudeUnit::Rate if amount >= 5 * 3_600 => format!("{}/s", amount / 3_600),
            MagnitudeUnit::Rate if amount >= 60 => format!("{}/min", amount / 60),
            MagnitudeUnit::Rate => format!("{amount}/h"),
        })
    }
}

/// Draws from an inclusive range. Each end has an extra chance of 1 in 10. Otherwise a narrow range
/// is uniform, and in a wide one each power of two is equally likely. The result has two
/// significant digits, unless it is an end. If `high` is below `low`, the result is `low`.
#[must_use]
pub fn draw_between(rng: &mut Rng, low: u64, high: u64) -> u64 {
    let high = high.max(low);
    let amount = match rng.below(10) {
        0 => return low,
        1 => return high,
        _ if high - low <= 10 || high / 10 <= low => {
            low + rng.below((high - low).saturating_add(1))
        }
        _ => {
            // A range from 0 has no lowest order of magnitude.
            let least = if low == 0 { (high / 100).max(1) } else { low };
            let power = rng.range(u64::from(least.ilog2())..u64::from(high.ilog2()) + 1);
            let first = least.max(1 << power);
            let last = high.min(u64::MAX >> (63 - power));
            first + rng.below(last - first + 1)
        }
    };
    let last_digit = 10_u64.pow(amount.checked_ilog10().unwrap_or(0).saturating_sub(1));
    (amount - amount % last_digit).max(low)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use serde_json::json;

    use super::*;
    use crate::generate::GeneratorStreams;

    #[test]
    fn a_wide_range_gives_its_ends_and_every_order_of_magnitude() {
        let mut rng = GeneratorStreams::new(0).open("test");
        let drawn: BTreeSet<u64> = (0..500).map(|_| draw_between(&mut rng, 3, 7_777_777)).collect();
        assert_eq!((drawn.first(), drawn.last()), (Some(&3), Some(&7_777_777)));
        let orders: BTreeSet<u32> = drawn.iter().map(|amount| amount.ilog10()).collect();
        assert_eq!(orders.len(), 7);
    }

    #[test]
    fn each_unit_is_written_as_it_was_read() {
        for value in [json!(7), json!("150ms"), json!("2KiB"), json!("30%"), json!("40/s")] {
            assert_eq!(Magnitude::parse(&value).map(Magnitude::to_json), Some(value));
        }
    }
}
