//! A systematic Reed-Solomon code over GF(256).
//!
//! Byte by byte, the fragments are the values of one polynomial at 0, 1, 2, and so on. The `k` data
//! fragments determine that polynomial, and so do any `k` others. Encoding and decoding are
//! therefore the same operation: [`interpolate`].

use seedbed_common::Content;
use seedbed_common::words::count;
use serde::{Serialize, Serializer};

/// The low bits of the field's polynomial x^8 + x^4 + x^3 + x^2 + 1.
const POLYNOMIAL: u8 = 0x1d;

/// The content of a fragment, and its index in the stripe. The data fragments come first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct IndexedFragment {
    pub index: u8,
    #[serde(serialize_with = "serialize_content")]
    pub content: Content,
}

/// Explanations show the length of a fragment instead of its bytes.
fn serialize_content<S: Serializer>(content: &Content, serializer: S) -> Result<S::Ok, S::Error> {
    if serializer.is_human_readable() {
        serializer.serialize_str(&count(content.len(), "byte", "bytes"))
    } else {
        content.serialize(serializer)
    }
}

/// The number of elements other than 0. Each of them is a power of 2.
const ORDER: usize = 255;

/// The powers of 2. They repeat once, so that the sum of two logarithms is a valid index.
const POWERS: [u8; 2 * ORDER] = {
    let mut powers = [1; 2 * ORDER];
    let mut exponent = 1;
    while exponent < powers.len() {
        let half = powers[exponent - 1];
        powers[exponent] = (half << 1) ^ (POLYNOMIAL * (half >> 7));
        exponent += 1;
    }
    powers
};

/// The inverse of [`POWERS`]. 0 has no logarithm.
const LOGARITHMS: [u8; 256] = {
    let mut logarithms = [0; 256];
    let mut exponent = 0;
    while exponent < ORDER {
        logarithms[POWERS[exponent] as usize] = exponent as u8;
        exponent += 1;
    }
    logarithms
};

fn logarithm(value: u8) -> usize {
    LOGARITHMS[usize::from(value)].into()
}

/// Multiplies in GF(256). Addition and subtraction are both XOR.
fn multiply(factor: u8, other: u8) -> u8 {
    if factor == 0 || other == 0 { 0 } else { POWERS[logarithm(factor) + logarithm(other)] }
}

/// `value` must not be 0.
fn invert(value: u8) -> u8 {
    POWERS[ORDER - logarithm(value)]
}

/// Computes the fragment with the index `wanted` from any `k` fragments of its stripe.
pub(super) fn interpolate(known: &[IndexedFragment], wanted: u8) -> Content {
    // The code is systematic, so most reads and writes have the wanted fragment already.
    if let Some(fragment) = known.iter().find(|fragment| fragment.index == wanted) {
        return fragment.content.clone();
    }
    let len = known[0].content.len();
    let mut result = Vec::new();
    for fragment in known {
        let Some(bytes) = fragment.content.bytes() else { return Content::Blank(len) };
        let weight = lagrange_weight(known, fragment.index, wanted);
        result.resize(len as usize, 0);
        for (sum, byte) in result.iter_mut().zip(bytes) {
            *sum ^= multiply(*byte, weight);
        }
    }
    result.into()
}

/// The value at `wanted` of the polynomial that is 1 at `index`, and 0 at the other known indexes.
fn lagrange_weight(known: &[IndexedFragment], index: u8, wanted: u8) -> u8 {
    let mut numerator = 1;
    let mut denominator = 1;
    for other in known.iter().filter(|other| other.index != index) {
        numerator = multiply(numerator, wanted ^ other.index);
        denominator = multiply(denominator, index ^ other.index);
    }
    multiply(numerator, invert(denominator))
}

/// Cuts the content into `count` data fragments of equal length, padded with zeros.
pub(super) fn cut(content: &Content, count: u8) -> Vec<IndexedFragment> {
    let len = content.len().div_ceil(count.into());
    let mut fragments = Vec::new();
    for index in 0..count {
        let start = u64::from(index) * len;
        let part = content.part(start..start + len);
        let padding = vec![0; (len - part.len()) as usize].into();
        fragments.push(IndexedFragment { index, content: Content::joined(&[part, padding]) });
    }
    fragments
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_six_of_nine_fragments_restore_the_others() {
        let data = cut(&(0..=255).collect::<Vec<u8>>().into(), 6);
        let encode = |index| IndexedFragment { index, content: interpolate(&data, index) };
        let stripe: Vec<_> = (0..9).map(encode).collect();
        assert_eq!(stripe[..6], data);

        // Each bit of `survivors` stands for one fragment.
        for survivors in (0..512u32).filter(|set| set.count_ones() == 6) {
            let mut known = stripe.clone();
            known.retain(|fragment| survivors & (1 << fragment.index) != 0);
            for fragment in &stripe {
                assert_eq!(interpolate(&known, fragment.index), fragment.content);
            }
        }
    }
}
