//! The seeds of a sweep.

use seedbed_sim::VecMap;
use seedbed_sim::rng::mix;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};
use serde_json::{Value, json};

use crate::util::canonical;

/// The greatest number of random seeds. A sweep keeps a table of them.
pub(super) const RANDOM_MAX: u64 = 10_000_000;

/// The value of `--seeds`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SeedRange {
    /// `200`: this many consecutive seeds.
    Count(u64),
    /// `5..10`: a half-open range.
    Span {
        /// The first seed.
        from: u64,
        /// The exclusive end.
        until: u64,
    },
    /// `random:50`: this many random seeds.
    Random(u64),
}

/// The seeds of every unit of a sweep.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase", remote = "Self")]
pub enum Seeds {
    /// Each scenario's own number of seeds.
    Own {
        /// The first seed.
        from: u64,
    },
    /// The same range for all units.
    Range {
        /// The first seed.
        from: u64,
        /// The number of seeds.
        count: u64,
    },
    /// Pseudo-random seeds, reproducible from their base.
    Random {
        /// The value from which the seeds are derived.
        base: u64,
        /// The number of seeds.
        count: u64,
    },
    /// Consecutive seeds until the time limit.
    Rounds {
        /// The first seed.
        from: u64,
    },
    /// Explicit seeds, by unit index.
    Picked(VecMap<usize, Vec<u64>>),
}

impl SeedRange {
    /// Reads `200`, `5..10` or `random:50`.
    ///
    /// # Errors
    /// Fails if the text is not a valid count or range.
    pub fn parse(text: &str) -> Result<SeedRange, String> {
        if let Some(count) = text.strip_prefix("random:") {
            return match number(count)? {
                count @ ..=RANDOM_MAX => Ok(SeedRange::Random(count)),
                _ => Err(format!("at most {RANDOM_MAX} seeds can be random: use --campaign")),
            };
        }
        let Some((from, until)) = text.split_once("..") else {
            return Ok(SeedRange::Count(number(text)?));
        };
        if until.starts_with('=') {
            return Err(format!("`{text}`: the end is excluded; write `A..B`"));
        }
        let (from, until) = (number(from)?, number(until)?);
        if until < from {
            return Err(format!("`{text}` ends before it begins"));
        }
        Ok(SeedRange::Span { from, until })
    }
}

pub(super) fn number(text: &str) -> Result<u64, String> {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| is_plain).ok_or_else(|| {
        format!("invalid number of seeds `{text}`: write `200`, `5..10` or `random:50`")
    })
}

/// Derives a first seed from a text, such as a commit hash or a date.
///
/// The result is below 2^52, so the following seeds are still exact as JSON numbers.
#[must_use]
pub fn first_seed_of(text: &str) -> u64 {
    canonical::hash_bytes(text.as_bytes()) >> 12
}

impl Seeds {
    /// The seed at `position`, or `None` past the end. `own` is the unit's default number of seeds.
    #[must_use]
    pub fn at(&self, unit: usize, own: u64, position: u64) -> Option<u64> {
        let inside = self.count(unit, own).is_none_or(|count| position < count);
        match self {
            _ if !inside => None,
            Seeds::Own { from } | Seeds::Range { from, .. } | Seeds::Rounds { from } => {
                from.checked_add(position)
            }
            Seeds::Random { base, .. } => Some(mix(*base, position)),
            Seeds::Picked(picked) => picked.get(&unit)?.get(position as usize).copied(),
        }
    }

    /// The number of seeds of a unit. `None` if unbounded.
    #[must_use]
    pub fn count(&self, unit: usize, own: u64) -> Option<u64> {
        match self {
            Seeds::Own { .. } => Some(own),
            Seeds::Range { count, .. } | Seeds::Random { count, .. } => Some(*count),
            Seeds::Rounds { .. } => None,
            Seeds::Picked(picked) => Some(picked.get(&unit).map_or(0, Vec::len) as u64),
        }
    }
}

/// Wraps the derived form. Numbers become strings, because they may exceed 2^53.
impl Serialize for Seeds {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let plain =
            Seeds::serialize(self, serde_json::value::Serializer).map_err(ser::Error::custom)?;
        each_leaf(plain, &|number| json!(number.to_string())).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Seeds {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Seeds, D::Error> {
        let number = |text: Value| json!(text.as_str().and_then(|text| text.parse::<u64>().ok()));
        let plain = each_leaf(Value::deserialize(deserializer)?, &number);
        Seeds::deserialize(plain).map_err(de::Error::custom)
    }
}

/// Applies `change` to every scalar in `value`.
fn each_leaf(value: Value, change: &dyn Fn(Value) -> Value) -> Value {
    match value {
        Value::Array(items) => items.into_iter().map(|item| each_leaf(item, change)).collect(),
        Value::Object(fields) => {
            fields.into_iter().map(|(name, value)| (name, each_leaf(value, change))).collect()
        }
        leaf => change(leaf),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_read_and_mistakes_named() {
        assert_eq!(SeedRange::parse("200"), Ok(SeedRange::Count(200)));
        assert_eq!(SeedRange::parse("5..10"), Ok(SeedRange::Span { from: 5, until: 10 }));
        assert_eq!(SeedRange::parse("5..5"), Ok(SeedRange::Span { from: 5, until: 5 }));
        assert_eq!(SeedRange::parse("random:7"), Ok(SeedRange::Random(7)));
        for wrong in ["", "x", "-1", "+1", "10..5", "5..=10", "random:", "1..", "..2", "1e3"] {
            assert!(SeedRange::parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn the_header_s_seeds_can_be_read_back() {
        let all = [
            Seeds::Own { from: 3 },
            Seeds::Range { from: 1, count: u64::MAX },
            Seeds::Random { base: u64::MAX, count: 9 },
            Seeds::Rounds { from: 0 },
            Seeds::Picked(VecMap::from([(2, vec![5, u64::MAX])])),
        ];
        for seeds in all {
            assert_eq!(serde_json::from_value(json!(seeds)).ok(), Some(seeds));
        }
    }

    #[test]
    fn random_seeds_differ_and_repeat_with_their_base() {
        let seeds = Seeds::Random { base: 5, count: 100 };
        let drawn: seedbed_sim::VecSet<u64> =
            (0..100).map(|position| seeds.at(0, 1, position).unwrap()).collect();
        assert_eq!(drawn.len(), 100);
        assert_eq!(seeds.at(0, 1, 100), None);
        assert_eq!(seeds.at(0, 1, 7), Seeds::Random { base: 5, count: 8 }.at(3, 1, 7));
    }

    #[test]
    fn a_text_stands_for_one_small_enough_seed() {
        assert_eq!(first_seed_of("abc"), first_seed_of("abc"));
        assert_ne!(first_seed_of("abc"), first_seed_of("abd"));
        assert!(first_seed_of("abc") < 1 << 52);
    }
}
