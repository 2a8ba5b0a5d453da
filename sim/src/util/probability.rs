//! Probabilities, and their notation in scenario files.
//!
//! Floats occur only while a probability is read or written. IEEE 754 defines each of those
//! operations exactly, so the results are the same on every machine.

use std::fmt;

use serde::de::{self, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A probability as an integer out of 2^32. Scenario files write `0.01` or `"1%"`.
///
/// Integer arithmetic gives the same results on every machine.
///
/// See the example of [`Rng`](crate::Rng).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Probability(u64);

impl Probability {
    /// The number of equally likely cases.
    const CASES: u64 = 1 << 32;

    /// Never happens.
    pub const NEVER: Probability = Probability(0);
    /// Always happens.
    pub const ALWAYS: Probability = Probability(Probability::CASES);

    /// The probability in percent, rounded up.
    pub fn percent(self) -> u64 {
        (self.0 * 100).div_ceil(Probability::CASES)
    }

    /// The probability nearest to a ratio. Panics unless the ratio is between 0 and 1.
    ///
    /// Only 0 becomes [`Probability::NEVER`] and only 1 becomes [`Probability::ALWAYS`], so a very
    /// rare event stays possible.
    pub const fn from_ratio(numerator: u64, denominator: u64) -> Probability {
        assert!(
            denominator > 0 && numerator <= denominator,
            "a probability must be between 0 and 1"
        );
        if numerator == 0 {
            return Probability::NEVER;
        }
        if numerator == denominator {
            return Probability::ALWAYS;
        }
        let scaled = numerator as u128 * Probability::CASES as u128;
        let nearest = (scaled + denominator as u128 / 2) / denominator as u128;
        match nearest as u64 {
            0 => Probability(1),
            Probability::CASES => Probability(Probability::CASES - 1),
            cases => Probability(cases),
        }
    }

    /// The probability multiplied by 2^32.
    #[inline]
    pub const fn cases(self) -> u64 {
        self.0
    }

    /// The probability that the event does not happen.
    pub const fn complement(self) -> Probability {
        Probability(Probability::CASES - self.0)
    }

    /// The probability that both of two independent events happen, rounded down.
    pub fn and(self, other: Probability) -> Probability {
        Probability(((u128::from(self.0) * u128::from(other.0)) >> 32) as u64)
    }

    /// The probability that at least one of two independent events happens, rounded up.
    pub fn or(self, other: Probability) -> Probability {
        self.complement().and(other.complement()).complement()
    }

    /// Whether the event happens for this random word.
    #[inline]
    pub const fn hits(self, word: u32) -> bool {
        (word as u64) < self.0
    }

    /// The probability as a number from 0 to 1.
    pub fn ratio(self) -> f64 {
        self.0 as f64 / Probability::CASES as f64
    }

    /// Reads `"1%"` or `"0.01"`, and rounds to a multiple of 2^-32.
    ///
    /// # Errors
    /// Returns a message if the text is invalid.
    pub fn parse(text: &str) -> Result<Probability, String> {
        let invalid = || format!("invalid probability `{text}`: write 0.05 or \"5%\"");
        let Some(percent) = text.trim_end().strip_suffix('%') else {
            return Probability::from_float(parse_plain_number(text).ok_or_else(invalid)?);
        };
        let percent = parse_plain_number(percent).ok_or_else(invalid)?;
        if percent > 100.0 {
            return Err(format!("invalid probability `{text}`: must be at most 100%"));
        }
        Probability::from_float(percent / 100.0)
    }

    /// The probability that is nearest to this number.
    ///
    /// # Errors
    /// Fails unless the number is from 0 to 1.
    pub fn from_float(ratio: f64) -> Result<Probability, String> {
        if (0.0..=1.0).contains(&ratio) {
            return Ok(Probability((ratio * Probability::CASES as f64).round() as u64));
        }
        let mut message = format!("invalid probability {ratio}: must be from 0 to 1");
        if (1.0..=100.0).contains(&ratio) {
            message.push_str(&format!("; did you mean \"{ratio}%\"?"));
        }
        Err(message)
    }
}

/// Parses digits with at most one decimal point. Rejects exponents, signs, `inf` and `NaN`.
fn parse_plain_number(text: &str) -> Option<f64> {
    let text = text.trim();
    let is_plain = text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    text.parse::<f64>().ok().filter(|number| is_plain && number.is_finite())
}

impl fmt::Display for Probability {
    /// Writes the shortest decimal that parses back to the same probability.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for digits in 0..=12 {
            let text = format!("{:.digits$}", self.ratio());
            if Probability::parse(&text) == Ok(*self) {
                return formatter.write_str(&text);
            }
        }
        write!(formatter, "{}", self.ratio())
    }
}

/// Text formats get a number from 0 to 1. Messages and digests get the exact integer.
impl Serialize for Probability {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if !serializer.is_human_readable() {
            return serializer.serialize_newtype_struct("Probability", &self.0);
        }
        let shortest = self.to_string().parse::<f64>();
        serializer.serialize_f64(shortest.unwrap_or_else(|_| self.ratio()))
    }
}

impl<'de> Deserialize<'de> for Probability {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            return deserializer.deserialize_any(NotationVisitor);
        }
        match u64::deserialize(deserializer)? {
            cases @ ..=Probability::CASES => Ok(Probability(cases)),
            _ => Err(de::Error::custom("a probability must be at most 1")),
        }
    }
}

struct NotationVisitor;

impl Visitor<'_> for NotationVisitor {
    type Value = Probability;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a probability such as 0.05 or \"5%\"")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Probability, E> {
        Probability::parse(text).map_err(E::custom)
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<Probability, E> {
        Probability::from_float(number).map_err(E::custom)
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<Probability, E> {
        self.visit_f64(number as f64)
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<Probability, E> {
        self.visit_f64(number as f64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::util::codec;

    #[test]
    fn the_codec_stores_the_exact_integer() {
        let third = Probability::from_ratio(1, 3);
        assert_eq!(codec::encode(&third), codec::encode(&third.cases()));
        assert_eq!(codec::decode(&codec::encode(&third)), Ok(third));
        assert!(codec::decode::<Probability>(&codec::encode(&u64::MAX)).is_err());
    }
}
