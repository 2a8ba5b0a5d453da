//! Relative CPU speed.

use std::fmt;

use serde_json::{Value, json};

use super::json::{JsonType, Read, wrong, wrong_type};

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
}

impl fmt::Display for Speed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", f64::from(self.ppm) / FULL_PPM)
    }
}

impl JsonType for Speed {
    const NAME: &'static str = "Speed";

    fn read(value: &Value) -> Read<Self> {
        let ratio = match value {
            Value::String(text) => {
                let (number, scale) = match text.strip_suffix('%') {
                    Some(number) => (number, 100.0),
                    None => (text.as_str(), 1.0),
                };
                let wrong = |_| wrong(format!("invalid speed `{text}`: write 0.5 or \"50%\""));
                number.trim().parse::<f64>().map_err(wrong)? / scale
            }
            Value::Number(number) => number.as_f64().unwrap_or(f64::NAN),
            _ => return Err(wrong_type(value, "a speed such as 0.5 or \"50%\"")),
        };
        let ppm = (ratio * FULL_PPM).round();
        if !(1.0..=PPM_MAX).contains(&ppm) {
            return Err(wrong(format!("invalid speed {ratio}: must be from 0.000001 to 1000")));
        }
        Ok(Speed { ppm: ppm as u32 })
    }

    fn write(&self) -> Value {
        json!(f64::from(self.ppm) / FULL_PPM)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Read<Speed> {
        Speed::read(&serde_json::from_str(text).expect("JSON"))
    }

    #[test]
    fn speeds_read_as_they_are_written() {
        for (text, ppm) in [("0.5", 500_000), ("\"50%\"", 500_000), ("2", 2_000_000), ("1e-6", 1)] {
            let speed = read(text).expect("a speed");
            assert_eq!(speed.ppm, ppm, "{text}");
            assert_eq!(read(&speed.write().to_string()), Ok(speed));
        }
        for text in ["0", "-1", "1001", "1e-9", "\"fast\"", "\"\"", "null"] {
            assert!(read(text).is_err(), "{text}");
        }
    }
}
