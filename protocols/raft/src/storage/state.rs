//! The file `state`: term and vote.
//!
//! The file is one sector, which a crash leaves either old or new. Writes rotate through its
//! slots. A slot holds a sequence number, the term, the vote and a checksum. Recovery uses the
//! valid slot with the highest number.
//!
//! A failed write may tear its slot. Two slots would not be enough: a host often writes a term and
//! then a vote before it syncs, and the second write would hit the only durable state.

use seedbed_common::FileRange;
use seedbed_sim::digest::Digest;
use seedbed_sim::{DiskHandle, DiskResult, NodeId};

use super::{RecoveryError, read_words, with_one_bit_flipped};
use crate::log::Term;

pub(super) const STATE: &str = "state";

const SLOTS: u64 = 16;
/// Sequence number, term, vote, checksum.
const STATE_BYTES: usize = 32;
/// The checksum seed.
const SEED: u64 = 0x7365_6564_6265_6421;

/// The content of a slot. The default is the state of a new host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct State {
    pub(super) sequence: u64,
    pub(crate) term: Term,
    pub(crate) voted_for: Option<NodeId>,
}

pub(super) fn recover(disk: &mut DiskHandle<'_>) -> Result<Option<State>, RecoveryError> {
    if !disk.exists(STATE) {
        return Ok(None);
    }
    let bytes = disk.read(STATE)?;
    // Falling back to an older slot could undo a vote that the host has already sent.
    if has_bit_flip(&bytes) {
        return Err(RecoveryError::Corrupt(STATE.to_owned()));
    }
    Ok(read_state(&bytes))
}

/// Overwrites the oldest slot.
pub(super) fn write(mut disk: DiskHandle<'_>, state: State) -> DiskResult {
    let State { sequence, term, voted_for } = state;
    assert!(sequence > 0, "a slot with the number 0 counts as blank");
    // On disk, 0 means no vote, and hosts count from 1.
    let vote = voted_for.map_or(0, |host| u64::from(host.number()) + 1);
    let words = [sequence, term, vote, checksum_of(sequence, term, vote)];
    let mut bytes = [0; STATE_BYTES];
    for (chunk, word) in bytes.as_chunks_mut().0.iter_mut().zip(words) {
        *chunk = word.to_le_bytes();
    }
    disk.write_at(STATE, offset_of(sequence), &bytes)
}

fn offset_of(sequence: u64) -> u64 {
    (sequence - 1) % SLOTS * STATE_BYTES as u64
}

/// The newest valid slot.
pub(super) fn read_state(bytes: &[u8]) -> Option<State> {
    // Invariants call this often, and one checksum is usually enough.
    let highest = slots(bytes).max_by_key(|slot| read_words::<1>(slot))?;
    read_slot(highest)
        .or_else(|| slots(bytes).filter_map(read_slot).max_by_key(|state| state.sequence))
}

/// The range in which recovery detects a flipped bit: the newest slot.
pub(super) fn checked_range(bytes: &[u8]) -> Option<FileRange> {
    let start = offset_of(read_state(bytes)?.sequence);
    Some((STATE.to_owned(), start..start + STATE_BYTES as u64))
}

fn slots(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    bytes.as_chunks::<STATE_BYTES>().0.iter().map(|slot| slot.as_slice())
}

/// Whether the newest slot has exactly one flipped bit. Corruption of an older slot is harmless.
fn has_bit_flip(bytes: &[u8]) -> bool {
    let newest = read_state(bytes).map_or(0, |state| state.sequence);
    slots(bytes).filter_map(corrected).any(|state| state.sequence > newest)
}

/// Repairs an invalid slot that has exactly one flipped bit.
fn corrected(slot: &[u8]) -> Option<State> {
    if read_slot(slot).is_some() {
        return None;
    }
    with_one_bit_flipped(slot, read_slot)
}

fn read_slot(bytes: &[u8]) -> Option<State> {
    let [sequence, term, vote, checksum] = read_words(bytes)?;
    if sequence == 0 || checksum != checksum_of(sequence, term, vote) {
        return None;
    }
    let host_number = vote.checked_sub(1).and_then(|number| u32::try_from(number).ok());
    Some(State { sequence, term, voted_for: host_number.map(NodeId::from_number) })
}

fn checksum_of(sequence: u64, term: Term, vote: u64) -> u64 {
    let mut digest = Digest::from_value(SEED);
    digest.fold2(sequence, term);
    digest.fold(vote);
    // A failed write may store only its first bytes. If the rest differed from the old slot in one
    // bit, recovery would take it for bit rot. So the last byte alternates with each use of a slot.
    let last_byte: u64 = if (sequence / SLOTS).is_multiple_of(2) { 0x0f } else { 0xf0 };
    (last_byte << 56) | (digest.value() >> 8)
}
