//! Message corruption and misdirection.

use crate::util::id::NodeId;
use crate::util::rng::{Probability, mix, scale};
use crate::util::vec_map::VecSet;

/// Lanes for [`mix`], which derives independent values from a message's word.
mod lanes {
    pub(super) const COPY: u64 = 16;
    pub(super) const CORRUPT: u64 = 17;
    pub(super) const MISDIRECT: u64 = 18;
    pub(super) const HOST: u64 = 19;
    pub(super) const BIT_COUNT: u64 = 20;
    /// Flipped bit `n` uses the lane `FIRST_BIT + n`.
    pub(super) const FIRST_BIT: u64 = 21;
}

/// The most bits that are flipped in one message.
const BITS_MAX: u32 = 8;

/// Whether a message is corrupted or misdirected.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tampering {
    pub(crate) corrupted: bool,
    pub(crate) misdirected: bool,
}

impl Tampering {
    pub(crate) const NONE: Tampering = Tampering { corrupted: false, misdirected: false };

    pub(super) fn sample(corrupt: Probability, misdirect: Probability, word: u64) -> Tampering {
        Tampering {
            corrupted: corrupt.hits(mix(word, lanes::CORRUPT) as u32),
            misdirected: misdirect.hits(mix(word, lanes::MISDIRECT) as u32),
        }
    }

    /// Combines the decisions of two faults. Corruption and misdirection each happen at most once.
    pub(super) fn add(&mut self, other: Tampering) {
        self.corrupted |= other.corrupted;
        self.misdirected |= other.misdirected;
    }
}

/// The random word that decides corruption and misdirection of a duplicate.
pub(crate) fn copy_word(word: u64) -> u64 {
    mix(word, lanes::COPY)
}

/// Flips one to eight bits. Half of the calls flip just one. Returns false if `bytes` is empty.
pub(crate) fn flip_bits(bytes: &mut [u8], word: u64) -> bool {
    let bits = bytes.len() as u64 * 8;
    let count = 1 + mix(word, lanes::BIT_COUNT).trailing_ones().min(BITS_MAX - 1);
    let mut flipped = [u64::MAX; BITS_MAX as usize];
    for (lane, place) in (lanes::FIRST_BIT..).zip(&mut flipped[..count as usize]) {
        *place = scale(mix(word, lane), bits);
    }
    for (index, bit) in flipped[..count as usize].iter().enumerate() {
        // Skip repeats, because a second flip would undo the first.
        if bits > 0 && !flipped[..index].contains(bit) {
            bytes[(bit / 8) as usize] ^= 1 << (bit % 8);
        }
    }
    bits > 0
}

/// Picks a random member other than `from` and `to`, if there is one.
pub(crate) fn other_host(
    members: &[NodeId],
    from: NodeId,
    to: NodeId,
    word: u64,
) -> Option<NodeId> {
    let skipped: VecSet<usize> =
        [from, to].iter().filter_map(|end| members.binary_search(end).ok()).collect();
    let sample = scale(mix(word, lanes::HOST), (members.len() - skipped.len()) as u64);
    let index =
        skipped.iter().fold(sample as usize, |at, skipped| at + usize::from(at >= *skipped));
    members.get(index).copied()
}
