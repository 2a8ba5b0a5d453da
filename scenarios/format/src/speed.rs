//! Relative CPU speed.

use std::fmt;

use serde::de::{self};
use serde::{Serialize, Serializer};

use super::notation::{JsonNumber, Notations, deserialize_by_notations};

#[cfg(test)]
use crate::schema::derive::*;

const FULL_PPM: f64 = 1e6;
/// 1000 times the nominal speed.
const PPM_MAX: f64 = 1e9;

/// A speed: 1 is full speed, 0.5 takes twice as long. Written `0.5` or `"50%"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Speed {
    /// Parts per million of full speed; at least 1.
    pub ppm: u32,
}

impl Speed {
    /// Full speed.
    pub const FULL: Speed = Speed { ppm: 1_000_000 };

    /// The speed that is as many times slower as this one is faster.
    pub(crate) fn inverse(self) -> Speed {
        Speed { ppm: (FULL_PPM * FULL_PPM / f64::from(self.ppm)).round().min(PPM_MAX) as u32 }
    }

    fn from_ratio(ratio: f64) -> Result<Speed, String> {
        let ppm = (ratio * FULL_PPM).round();
        if !(1.0..=PPM_MAX).contains(&ppm) {
            return Err(format!("invalid speed {ratio}: must be from 0.000001 to 1000"));
        }
        Ok(Speed { ppm: ppm as u32 })
    }
}

impl fmt::Display for Speed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", f64::from(self.ppm) / FULL_PPM)
    }
}

impl Default for Speed {
    fn default() -> Speed {
        Speed::FULL
    }
}

impl Notations for Speed {
    const EXPECTED: &str = "a speed such as 0.5 or \"50%\"";

    fn from_number<E: de::Error>(number: JsonNumber) -> Result<Self, E> {
        Speed::from_ratio(number.read()?).map_err(E::custom)
    }

    fn from_text<E: de::Error>(text: &str) -> Result<Self, E> {
        let (number, scale) = match text.trim_end().strip_suffix('%') {
            Some(number) => (number, 100.0),
            None => (text, 1.0),
        };
        let Ok(number) = number.trim().parse::<f64>() else {
            return Err(E::custom(format!("invalid speed `{text}`: write 0.5 or \"50%\"")));
        };
        Speed::from_ratio(number / scale).map_err(E::custom)
    }
}

deserialize_by_notations!(Speed);

impl Serialize for Speed {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_f64(f64::from(self.ppm) / FULL_PPM)
    }
}

#[cfg(test)]
impl JsonSchema for Speed {
    fn schema_name() -> Cow<'static, str> {
        "Speed".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A relative speed: 1 is full speed, and 0.5 or \"50%\" takes twice as \
                            long.",
            "anyOf": [
                { "type": "number", "minimum": 1e-6, "maximum": 1000 },
                {
                    "type": "string",
                    "pattern": r"^\s*\+?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]+)?\s*(%\s*)?$",
                },
            ],
            "range": Ranges { valid: "0.000001..1000", usual: "0.001..10" },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Option<Speed> {
        serde_json::from_str(text).ok()
    }

    #[test]
    fn speeds_read_as_they_are_written() {
        for (text, ppm) in [("0.5", 500_000), ("\"50%\"", 500_000), ("2", 2_000_000), ("1e-6", 1)] {
            let speed = read(text).expect("a speed");
            assert_eq!(speed.ppm, ppm, "{text}");
            assert_eq!(read(&serde_json::to_string(&speed).expect("JSON")), Some(speed));
        }
        for text in ["0", "-1", "1001", "1e-9", "\"fast\"", "\"\"", "null"] {
            assert!(read(text).is_none(), "{text}");
        }
    }
}
