//! The sinks: they encode a value, compute its digest and size, or estimate its memory.

use super::walk::Sink;
use crate::util::digest::Digest;

/// Returns the length of a varint: one byte per seven significant bits, and at least one.
///
/// Multiplying by 9/64 avoids a division by 7 and gives the same result for up to 64 bits.
#[inline(always)]
fn len_of(value: u64) -> u64 {
    let bits = u64::from(u64::BITS - (value | 1).leading_zeros());
    (bits * 9 + 64) >> 6
}

/// Writes the encoding.
pub(super) struct Write<'a>(pub(super) &'a mut Vec<u8>);

impl Sink for Write<'_> {
    #[inline(always)]
    fn byte(&mut self, value: u8) {
        self.0.push(value);
    }

    #[inline]
    fn integer(&mut self, _word: u64, mut written: u64) {
        while written > 0x7f {
            self.0.push(written as u8 | 0x80);
            written >>= 7;
        }
        self.0.push(written as u8);
    }

    fn wide_integer(&mut self, _word: u128, mut written: u128) {
        while written > 0x7f {
            self.0.push(written as u8 | 0x80);
            written >>= 7;
        }
        self.0.push(written as u8);
    }

    #[inline]
    fn float(&mut self, _bits: u64, written: &[u8]) {
        self.0.extend_from_slice(written);
    }

    #[inline]
    fn bytes(&mut self, value: &[u8]) {
        self.unsigned(value.len() as u64);
        self.0.extend_from_slice(value);
    }

    #[inline(always)]
    fn variant(&mut self, index: u32) {
        self.unsigned(u64::from(index));
    }
}

/// Computes the digest and the encoded length.
///
/// Single bytes are packed eight per word. A `Vec<u8>` arrives byte by byte, and one multiplication
/// per byte would dominate the cost of an event. The compiler removes the packing code for values
/// without single bytes.
#[derive(Default)]
pub(super) struct Measure {
    digest: Digest,
    pending: u64,
    pending_count: u32,
    size: u64,
}

impl Measure {
    #[inline(always)]
    pub(super) fn finish(mut self) -> (u64, u64) {
        self.flush();
        (self.digest.value(), self.size)
    }

    #[inline(always)]
    fn flush(&mut self) {
        if self.pending_count > 0 {
            self.digest.fold2(self.pending, u64::from(self.pending_count));
            self.pending = 0;
            self.pending_count = 0;
        }
    }

    /// Hashes a word and adds `size` to the encoded length.
    #[inline(always)]
    fn word(&mut self, value: u64, size: u64) {
        self.flush();
        self.digest.fold(value);
        self.add(size);
    }

    /// Skips the overflow check: no value in memory encodes to 2^64 bytes.
    #[inline(always)]
    fn add(&mut self, size: u64) {
        self.size = self.size.wrapping_add(size);
    }
}

impl Sink for Measure {
    #[inline(always)]
    fn byte(&mut self, value: u8) {
        self.add(1);
        self.pending |= u64::from(value) << (8 * self.pending_count);
        self.pending_count += 1;
        if self.pending_count == 8 {
            self.digest.fold(self.pending);
            self.pending = 0;
            self.pending_count = 0;
        }
    }

    #[inline(always)]
    fn integer(&mut self, word: u64, written: u64) {
        self.word(word, len_of(written));
    }

    fn wide_integer(&mut self, word: u128, written: u128) {
        self.flush();
        self.digest.fold2(word as u64, (word >> 64) as u64);
        self.add(u64::from((u128::BITS - (written | 1).leading_zeros()).div_ceil(7)));
    }

    #[inline(always)]
    fn float(&mut self, bits: u64, written: &[u8]) {
        self.word(bits, written.len() as u64);
    }

    #[inline(always)]
    fn bytes(&mut self, value: &[u8]) {
        self.flush();
        self.digest.fold_bytes(value);
        self.add(len_of(value.len() as u64) + value.len() as u64);
    }

    #[inline(always)]
    fn variant(&mut self, index: u32) {
        self.flush();
        self.digest.tag(index);
        self.add(len_of(u64::from(index)));
    }
}

/// Estimates the memory of a value, in bytes. The encoding would give too little for a list of
/// small numbers.
pub(super) struct Memory(pub(super) u64);

/// The memory of a number, of the tag of an enum, and of a pointer.
const WORD_BYTES: u64 = 8;

impl Sink for Memory {
    fn byte(&mut self, _: u8) {
        self.0 += 1;
    }

    fn integer(&mut self, _: u64, _: u64) {
        self.0 += WORD_BYTES;
    }

    fn wide_integer(&mut self, _: u128, _: u128) {
        self.0 += 2 * WORD_BYTES;
    }

    fn float(&mut self, _: u64, _: &[u8]) {
        self.0 += WORD_BYTES;
    }

    fn bytes(&mut self, value: &[u8]) {
        self.0 += 2 * WORD_BYTES + value.len() as u64;
    }

    fn variant(&mut self, _: u32) {
        self.0 += WORD_BYTES;
    }
}
