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

/// Multiplies in GF(256), by shifting and adding. Addition and subtraction are both XOR.
fn multiply(mut factor: u8, other: u8) -> u8 {
    let mut product = 0;
    for position in 0..8 {
        let bit = (other >> position) & 1;
        product ^= factor * bit;
        let carry = factor >> 7;
        factor = (factor << 1) ^ (POLYNOMIAL * carry);
    }
    product
}

/// Every element but 0 has the 255th power 1, so its inverse is its 254th power.
fn invert(value: u8) -> u8 {
    // 254 = 2 + 4 + ... + 128
    let mut square = value;
    let mut inverse = 1;
    for _ in 0..7 {
        square = multiply(square, square);
        inverse = multiply(inverse, square);
    }
    inverse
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
