//! Keeps freed small blocks for the next request of their size, as the C library's heap does.
//! dlmalloc alone would merge and split them each time, which takes three times as long.

use std::ptr;

use dlmalloc::{Allocator, Dlmalloc};

/// dlmalloc rounds each block up to a multiple of this, including the word before it.
const STEP_BYTES: usize = 16;
const CHUNK_BYTES_MIN: usize = 32;
/// Larger blocks are not kept.
const SIZES: usize = 64;
const BLOCKS_PER_SIZE: u32 = 16;

/// The first word of each block points to the next.
#[derive(Clone, Copy)]
struct FreeList {
    first: *mut u8,
    len: u32,
}

pub(super) struct CachingHeap<A> {
    pub(super) heap: Dlmalloc<A>,
    lists: [FreeList; SIZES],
}

// SAFETY: The lists point only into the heap, which moves with them.
unsafe impl<A: Send> Send for CachingHeap<A> {}

/// The size of a block of dlmalloc, including the word before it, which has that size.
///
/// # Safety
/// The pointer must be such a block.
#[inline(always)]
pub(super) unsafe fn chunk_bytes(block: *mut u8) -> usize {
    const FLAG_BITS: usize = 7;
    // SAFETY: See above.
    unsafe { *block.cast::<usize>().sub(1) & !FLAG_BITS }
}

impl<A: Allocator> CachingHeap<A> {
    pub(super) fn new(memory: A) -> CachingHeap<A> {
        let empty = FreeList { first: ptr::null_mut(), len: 0 };
        CachingHeap { heap: Dlmalloc::new_with_allocator(memory), lists: [empty; SIZES] }
    }

    #[inline(always)]
    pub(super) fn allocate(&mut self, size: usize) -> *mut u8 {
        let chunk = size.saturating_add(size_of::<usize>()).max(CHUNK_BYTES_MIN);
        // SAFETY: A block in a list is free, and begins with the address of the next.
        unsafe {
            match self.lists.get_mut(chunk.div_ceil(STEP_BYTES)) {
                Some(list) if list.len > 0 => {
                    let block = list.first;
                    *list = FreeList { first: *block.cast(), len: list.len - 1 };
                    block
                }
                _ => self.heap.c_malloc(size),
            }
        }
    }

    /// # Safety
    /// The pointer must be a block of this heap.
    #[inline(always)]
    pub(super) unsafe fn free(&mut self, block: *mut u8) {
        // SAFETY: See above. Even the smallest block has room for an address.
        unsafe {
            match self.lists.get_mut(chunk_bytes(block) / STEP_BYTES) {
                Some(list) if list.len < BLOCKS_PER_SIZE => {
                    *block.cast() = list.first;
                    *list = FreeList { first: block, len: list.len + 1 };
                }
                _ => self.heap.c_free(block),
            }
        }
    }
}
