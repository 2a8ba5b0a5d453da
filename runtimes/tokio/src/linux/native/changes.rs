//! A copy of the small statics, stored as its differences from their initial bytes.
//!
//! A program writes to few of its statics. Comparing all of them is faster than copying them in and
//! out, and all copies share the initial bytes in the CPU's cache.

use std::mem::MaybeUninit;
use std::ops::Range;
use std::{ptr, slice};

const BLOCK_BYTES: usize = 32;

type BlockBytes = [MaybeUninit<u8>; BLOCK_BYTES];

/// A range of memory, and the bytes with which each copy starts.
pub(super) struct Baseline {
    start: usize,
    bytes: Vec<MaybeUninit<u8>>,
}

impl Baseline {
    /// # Safety
    /// The range must stay mapped and writable, and no other thread may write to it.
    pub(super) unsafe fn save(range: &Range<usize>) -> Baseline {
        // SAFETY: See above.
        let bytes = unsafe { slice::from_raw_parts(range.start as _, range.len()) }.to_vec();
        Baseline { start: range.start, bytes }
    }

    /// Whether the memory at this offset has these initial bytes.
    fn is_intact(&self, offset: usize, initial: &[MaybeUninit<u8>]) -> bool {
        // SAFETY: The range is mapped. Unlike Rust, `memcmp` may read the padding of a value.
        unsafe {
            libc::memcmp((self.start + offset) as _, initial.as_ptr() as _, initial.len()) == 0
        }
    }
}

/// A part of a [`Baseline`] that one copy has changed.
struct ChangedBlock {
    address: usize,
    /// Only the last block of a range is shorter than [`BLOCK_BYTES`].
    len: usize,
    initial: BlockBytes,
    own: BlockBytes,
}

impl ChangedBlock {
    /// Saves the bytes in memory, and restores the initial ones.
    ///
    /// # Safety
    /// As for [`Changes::take_out`].
    unsafe fn take_out(&mut self) {
        // SAFETY: The block is mapped, and both arrays have room for it.
        unsafe {
            copy_block(self.address as _, self.own.as_mut_ptr(), self.len);
            copy_block(self.initial.as_ptr(), self.address as _, self.len);
        }
    }
}

/// # Safety
/// As for [`ptr::copy_nonoverlapping`].
unsafe fn copy_block(from: *const MaybeUninit<u8>, to: *mut MaybeUninit<u8>, len: usize) {
    // SAFETY: See above. The copy of a whole block needs no call of `memcpy`.
    unsafe {
        if len == BLOCK_BYTES {
            to.cast::<BlockBytes>().write(from.cast::<BlockBytes>().read());
        } else {
            ptr::copy_nonoverlapping(from, to, len);
        }
    }
}

/// The blocks in which one copy has ever differed from the baselines.
pub(super) struct Changes(Vec<ChangedBlock>);

impl Changes {
    /// Reserves room for all blocks. A switch must not allocate, because a `#[global_allocator]`
    /// may have statics.
    pub(super) fn new(baselines: &[Baseline]) -> Changes {
        let blocks = baselines.iter().map(|baseline| baseline.bytes.len().div_ceil(BLOCK_BYTES));
        Changes(Vec::with_capacity(blocks.sum()))
    }

    /// Saves this copy. The memory then equals the baselines.
    ///
    /// # Safety
    /// This copy must be in place, and its code must not run until [`Changes::put_in`].
    pub(super) unsafe fn take_out(&mut self, baselines: &[Baseline]) {
        // SAFETY: See above.
        unsafe {
            for block in &mut self.0 {
                block.take_out();
            }
            for baseline in baselines {
                if !baseline.is_intact(0, &baseline.bytes) {
                    self.take_out_new_blocks(baseline);
                }
            }
        }
    }

    /// # Safety
    /// As for [`Changes::take_out`].
    #[cold]
    unsafe fn take_out_new_blocks(&mut self, baseline: &Baseline) {
        for (offset, bytes) in (0..).step_by(BLOCK_BYTES).zip(baseline.bytes.chunks(BLOCK_BYTES)) {
            if baseline.is_intact(offset, bytes) {
                continue;
            }
            let mut initial = [MaybeUninit::uninit(); BLOCK_BYTES];
            initial[..bytes.len()].copy_from_slice(bytes);
            let address = baseline.start + offset;
            let mut block = ChangedBlock { address, len: bytes.len(), initial, own: initial };
            // SAFETY: See above.
            unsafe { block.take_out() };
            self.0.push(block);
        }
    }

    /// Puts this copy in place.
    ///
    /// # Safety
    /// The memory must equal the baselines.
    pub(super) unsafe fn put_in(&self) {
        for block in &self.0 {
            // SAFETY: The block is mapped, and no other copy is in place.
            unsafe { copy_block(block.own.as_ptr(), block.address as _, block.len) };
        }
    }
}
