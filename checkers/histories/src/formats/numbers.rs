//! Numbers in history files, which tools spell in many ways.

use std::borrow::Cow;

use serde_json::Value as Json;

/// The number of decimal places that a [`Decimal`] keeps.
const PLACES: u32 = 18;

/// The [`Decimal::scaled`] form of 1.
pub(super) const ONE: i128 = 10_i128.pow(PLACES);

/// A number as it is written. An `f64` would round today's time to about 200 ns.
#[derive(Clone, Copy)]
pub(super) struct Decimal {
    /// The number times [`ONE`].
    pub scaled: i128,
    /// Whether its fraction is zero.
    pub is_whole: bool,
}

impl Decimal {
    /// Reads `-7`, `1.5` or `1.7E9`. Returns `None` for other text, and beyond 64 bits.
    pub fn parse(text: &str) -> Option<Decimal> {
        let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let unsigned = mantissa.strip_prefix(['-', '+']).unwrap_or(mantissa);
        let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, "0"));
        if whole.is_empty() || fraction.is_empty() {
            return None;
        }
        // The power of ten of the next digit, in the scaled number.
        let mut power = i64::from(exponent.parse::<i32>().ok()?) + i64::from(PLACES);
        power += i64::try_from(whole.len()).ok()?;
        let (mut scaled, mut is_whole) = (0_i128, true);
        for digit in whole.chars().chain(fraction.chars()) {
            power -= 1;
            let digit = i128::from(digit.to_digit(10)?);
            if digit == 0 {
                continue;
            }
            is_whole &= power >= i64::from(PLACES);
            if let Ok(power) = u32::try_from(power) {
                scaled = scaled.checked_add(10_i128.checked_pow(power)?.checked_mul(digit)?)?;
            }
        }
        let sign = if mantissa.starts_with('-') { -1 } else { 1 };
        let fits = scaled <= i128::from(u64::MAX) * ONE;
        fits.then_some(Decimal { scaled: sign * scaled, is_whole })
    }
}

/// Rewrites `1.0` and `1e0` in JSON as `1`, because JSON has only one type of number. Spaces take
/// the place of the zeros, so that errors still name the right column.
pub(super) fn with_plain_integers(json: &str) -> Cow<'_, str> {
    let bytes = json.as_bytes();
    let mut rewritten = String::new();
    let (mut copied, mut offset, mut is_in_string) = (0, 0, false);
    while let Some(byte) = bytes.get(offset) {
        let start = offset;
        offset += 1;
        match byte {
            b'"' => is_in_string = !is_in_string,
            b'\\' => offset += 1,
            b'-' | b'0'..=b'9' if !is_in_string => {
                let mut is_plain = true;
                while let Some(next @ (b'0'..=b'9' | b'.' | b'e' | b'E' | b'+' | b'-')) =
                    bytes.get(offset)
                {
                    is_plain &= next.is_ascii_digit();
                    offset += 1;
                }
                let token = &json[start..offset];
                if (!is_plain || token == "-0")
                    && let Some(Decimal { scaled, is_whole: true }) = Decimal::parse(token)
                {
                    rewritten += &json[copied..start];
                    rewritten += &format!("{:<width$}", scaled / ONE, width = token.len());
                    copied = offset;
                }
            }
            _ => {}
        }
    }
    if copied == 0 { Cow::Borrowed(json) } else { Cow::Owned(rewritten + &json[copied..]) }
}

/// The value that stands for a number which is not a 64-bit integer. The models have no such
/// numbers, so it is a string, with a suffix that distinguishes `1.5` from `"1.5"`.
pub(super) fn opaque_number(written: &str) -> Json {
    // `1.50` and `15e-1` are the same number. A long integer must keep all its digits.
    let float = written.parse::<f64>().ok().filter(|_| written.contains(['.', 'e', 'E']));
    Json::String(match float {
        Some(float) => format!("{float:?} (number)"),
        None => format!("{written} (number)"),
    })
}
