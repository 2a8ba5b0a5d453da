//! A copy of the small statics, stored as its differences from their initial bytes.
//!
//! A program writes to few of its statics. Comparing all of them is faster than copying them in and
//! out, and all copies share the initial bytes in the CPU's cache.

use std::cell::UnsafeCell;
use std::mem::MaybeUninit;
use std::ops::Range;

const BLOCK_BYTES: usize = 32;

/// One comparison also covers a gap of up to this length, which is faster than a second comparison.
const GAP_BYTES_MAX: usize = 64;
/// A change in a gap repeats the comparison, so a long range has none.
const JOINED_BYTES_MAX: usize = 4 << 10;

/// A span of memory, and the bytes with which each copy starts.
pub(super) struct Baseline {
    span: Range<usize>,
    /// The ranges of `span` that belong to each copy, in order. All copies share the gaps.
    parts: Vec<Range<usize>>,
    /// The initial bytes of the parts, and the last known bytes of the gaps. Each byte has the same
    /// place in its line as in memory, which makes comparisons faster.
    lines: Vec<CacheLine>,
}

#[repr(align(64))]
struct CacheLine(
    #[expect(dead_code, reason = "pointers read it")] UnsafeCell<MaybeUninit<[u8; 64]>>,
);

// SAFETY: Only the simulator's thread switches the statics.
unsafe impl Sync for Baseline {}

impl Baseline {
    /// Saves ranges that are in order of address.
    ///
    /// # Safety
    /// The ranges must stay mapped and writable, and no other thread may write to them.
    pub(super) unsafe fn save(ranges: &[Range<usize>]) -> Vec<Baseline> {
        let mut all: Vec<Baseline> = Vec::new();
        for range in ranges {
            if let Some(last) = all.last_mut()
                && range.start - last.span.end <= GAP_BYTES_MAX
                && range.end - last.span.start <= JOINED_BYTES_MAX
            {
                last.span.end = range.end;
                last.parts.push(range.clone());
            } else {
                all.push(Baseline {
                    span: range.clone(),
                    parts: Vec::from([range.clone()]),
                    lines: Vec::new(),
                });
            }
        }
        for baseline in &mut all {
            let count = baseline.span.len().div_ceil(size_of::<CacheLine>()) + 1;
            baseline.lines.resize_with(count, || CacheLine(MaybeUninit::uninit().into()));
            // SAFETY: See above. A gap is shorter than a page, so it is mapped too.
            unsafe { baseline.read(baseline.span.clone()) };
        }
        all
    }

    /// The saved byte for an address in the span.
    fn saved(&self, address: usize) -> *mut MaybeUninit<u8> {
        let first_line = self.span.start & !(size_of::<CacheLine>() - 1);
        self.lines.as_ptr().wrapping_byte_add(address.wrapping_sub(first_line)).cast_mut().cast()
    }

    /// Saves the present bytes of a range.
    ///
    /// # Safety
    /// The range must lie in the span.
    unsafe fn read(&self, range: Range<usize>) {
        // SAFETY: See above. No reference points to the saved bytes.
        unsafe { self.saved(range.start).copy_from(range.start as _, range.len()) };
    }

    /// Whether a range has its saved bytes.
    ///
    /// # Safety
    /// The range must lie in the span.
    unsafe fn is_intact(&self, range: &Range<usize>) -> bool {
        // SAFETY: See above. Unlike Rust, `memcmp` may read the padding of a value.
        unsafe { libc::memcmp(range.start as _, self.saved(range.start) as _, range.len()) == 0 }
    }
}

/// A piece of a [`Baseline`] that one copy has changed.
struct ChangedBlock<const BYTES: usize> {
    address: *mut [MaybeUninit<u8>; BYTES],
    initial: [MaybeUninit<u8>; BYTES],
    own: [MaybeUninit<u8>; BYTES],
}

/// Blocks of one size. Their copies need no call of `memcpy`.
struct ChangedBlocks<const BYTES: usize>(Vec<ChangedBlock<BYTES>>);

/// Whether a byte is neither 0 nor its initial value.
pub(super) fn is_set(own: MaybeUninit<u8>, initial: MaybeUninit<u8>) -> bool {
    // SAFETY: Both bytes exist. Unlike Rust, `memcmp` may read the padding of a value.
    let differs = |other: &MaybeUninit<u8>| unsafe {
        libc::memcmp(own.as_ptr() as _, other.as_ptr() as _, 1) != 0
    };
    [initial, MaybeUninit::zeroed()].iter().all(differs)
}

impl<const BYTES: usize> ChangedBlocks<BYTES> {
    fn has_set(&self, address: usize) -> bool {
        self.0.iter().any(|block| {
            let offset = address.wrapping_sub(block.address as usize);
            offset < BYTES && is_set(block.own[offset], block.initial[offset])
        })
    }

    /// Saves the bytes in memory, and restores the initial ones.
    ///
    /// # Safety
    /// As for [`Changes::take_out`].
    #[inline(always)]
    unsafe fn take_out(&mut self) {
        for block in &mut self.0 {
            // SAFETY: The block is mapped.
            unsafe {
                block.own = block.address.read();
                block.address.write(block.initial);
            }
        }
    }

    /// Adds each block of a range that differs from the baseline, and takes it out.
    ///
    /// # Safety
    /// As for [`Changes::take_out`]. The range must consist of whole blocks of one part.
    unsafe fn take_out_new(&mut self, baseline: &Baseline, range: Range<usize>) {
        for start in range.step_by(BYTES) {
            // SAFETY: See above.
            unsafe {
                if !baseline.is_intact(&(start..start + BYTES)) {
                    let address = start as *mut [MaybeUninit<u8>; BYTES];
                    let initial = *baseline.saved(start).cast();
                    self.0.push(ChangedBlock { address, initial, own: address.replace(initial) });
                }
            }
        }
    }

    /// # Safety
    /// As for [`Changes::put_in`].
    #[inline(always)]
    unsafe fn put_in(&self) {
        for block in &self.0 {
            // SAFETY: The block is mapped, and no other copy is in place.
            unsafe { block.address.write(block.own) };
        }
    }
}

/// The places in which one copy has ever differed from the baselines.
pub(super) struct Changes {
    blocks: ChangedBlocks<BLOCK_BYTES>,
    /// The bytes after the last whole block of a part.
    bytes: ChangedBlocks<1>,
}

impl Changes {
    /// Reserves room for all blocks. A switch must not allocate, because a `#[global_allocator]`
    /// may have statics.
    pub(super) fn new(baselines: &[Baseline]) -> Changes {
        let parts = || baselines.iter().flat_map(|baseline| &baseline.parts);
        let blocks = parts().map(|part| part.len() / BLOCK_BYTES).sum();
        let bytes = parts().map(|part| part.len() % BLOCK_BYTES).sum();
        Changes {
            blocks: ChangedBlocks(Vec::with_capacity(blocks)),
            bytes: ChangedBlocks(Vec::with_capacity(bytes)),
        }
    }

    /// Applies [`is_set`] to a byte of a copy that is not in place.
    pub(super) fn has_set(&self, address: usize) -> bool {
        self.blocks.has_set(address) || self.bytes.has_set(address)
    }

    /// Saves this copy. The memory then equals the baselines.
    ///
    /// # Safety
    /// This copy must be in place, and its code must not run until [`Changes::put_in`].
    #[inline]
    pub(super) unsafe fn take_out(&mut self, baselines: &[Baseline]) {
        // SAFETY: See above.
        unsafe {
            self.blocks.take_out();
            self.bytes.take_out();
            for baseline in baselines {
                if !baseline.is_intact(&baseline.span) {
                    self.take_out_new_blocks(baseline);
                }
            }
        }
    }

    /// # Safety
    /// As for [`Changes::take_out`].
    #[cold]
    unsafe fn take_out_new_blocks(&mut self, baseline: &Baseline) {
        // SAFETY: See above. Each gap and each part lies in the span.
        unsafe {
            for pair in baseline.parts.windows(2) {
                baseline.read(pair[0].end..pair[1].start);
            }
            for part in baseline.parts.iter().filter(|part| !baseline.is_intact(part)) {
                let end_of_blocks = part.end - part.len() % BLOCK_BYTES;
                self.blocks.take_out_new(baseline, part.start..end_of_blocks);
                self.bytes.take_out_new(baseline, end_of_blocks..part.end);
            }
        }
    }

    /// Puts this copy in place.
    ///
    /// # Safety
    /// The memory must equal the baselines.
    #[inline]
    pub(super) unsafe fn put_in(&self) {
        // SAFETY: See above.
        unsafe {
            self.blocks.put_in();
            self.bytes.put_in();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_share_only_the_gaps() {
        let start = vec![7_u8; 100].leak().as_mut_ptr() as usize;
        // A whole block, the end of a part, the gap, and the next part.
        let places = [0, 39, 40, 48].map(|offset| (start + offset) as *mut u8);
        // SAFETY: The memory is leaked, and only one copy at a time is in place.
        unsafe {
            let baselines = Baseline::save(&[start..start + 40, start + 48..start + 100]);
            assert_eq!(baselines.len(), 1);
            let mut copies = [1, 2].map(|_| Changes::new(&baselines));
            for (value, copy) in (1..).zip(&mut copies) {
                for place in places {
                    place.write(value);
                }
                copy.take_out(&baselines);
                assert_eq!(places.map(|place| place.read()), [7, 7, value, 7]);
            }
            copies[0].put_in();
            assert_eq!(places.map(|place| place.read()), [1, 1, 2, 1]);
        }
    }
}
