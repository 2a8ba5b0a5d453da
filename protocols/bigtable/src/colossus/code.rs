//! A systematic Reed-Solomon code over GF(256).
//!
//! Byte by byte, the fragments are the values of one polynomial at 0, 1, 2, and so on. The `k` data
//! fragments determine that polynomial, and so do any `k` others.

use seedbed_common::Content;

/// Multiplies modulo x^8 + x^4 + x^3 + x^2 + 1. Addition and subtraction are XOR.
fn multiply(mut one: u8, other: u8) -> u8 {
    let mut product = 0;
    for bit in 0..8 {
        product ^= one * (other >> bit & 1);
        one = (one << 1) ^ (0x1d * (one >> 7));
    }
    product
}

/// The inverse is the 254th power.
fn invert(value: u8) -> u8 {
    let (mut square, mut inverse) = (value, 1);
    for _ in 0..7 {
        square = multiply(square, square);
        inverse = multiply(inverse, square);
    }
    inverse
}

/// Computes the fragment at `place` from `k` fragments with their places (Lagrange's formula).
pub(super) fn interpolate(known: &[(u8, Content)], place: u8) -> Content {
    let len = known[0].1.len();
    let mut result = Vec::new();
    for (from, fragment) in known {
        let Some(bytes) = fragment.bytes() else { return Content::Blank(len) };
        let others = known.iter().filter(|(other, _)| other != from);
        let weight = others.fold(1, |weight, (other, _)| {
            multiply(weight, multiply(place ^ other, invert(from ^ other)))
        });
        result.resize(len as usize, 0);
        result.iter_mut().zip(bytes).for_each(|(sum, byte)| *sum ^= multiply(*byte, weight));
    }
    result.into()
}

/// Cuts the content into `count` data fragments of equal length, padded with zeros.
pub(super) fn cut(content: &Content, count: u8) -> Vec<(u8, Content)> {
    let len = content.len().div_ceil(count.into());
    let fragment = |place: u8| {
        let part = content.part(u64::from(place) * len..u64::from(place + 1) * len);
        let padding = vec![0; (len - part.len()) as usize].into();
        (place, Content::joined(&[part, padding]))
    };
    (0..count).map(fragment).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_six_of_nine_fragments_restore_the_others() {
        let data = cut(&(0..=255).collect::<Vec<u8>>().into(), 6);
        let all: Vec<_> = (0..9).map(|place| (place, interpolate(&data, place))).collect();
        assert_eq!(all[..6], data);
        for survivors in (0..512u32).filter(|set| set.count_ones() == 6) {
            let known: Vec<_> =
                all.iter().filter(|it| survivors >> it.0 & 1 == 1).cloned().collect();
            all.iter().for_each(|(place, it)| assert_eq!(interpolate(&known, *place), *it));
        }
    }
}
