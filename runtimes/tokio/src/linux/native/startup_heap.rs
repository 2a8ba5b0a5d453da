//! The memory that constructors allocate before `main`, such as a static `std::vector` of C++.
//!
//! Statics own these blocks, so each process needs a copy of them too. In a zygote, `malloc` takes
//! them from one range, which becomes a part of the image. They are never freed.

use std::ffi::c_void;
use std::ops::Range;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};

use super::environment::Environment;
use super::memory::map_anonymous;
use super::zygote::is_zygote;

const ADDRESS: usize = 0x0f00_0000_0000;
const BYTES_MAX: usize = 1 << 30;

#[unsafe(link_section = "seedbed_run")]
static IS_CLOSED: AtomicBool = AtomicBool::new(false);
#[unsafe(link_section = "seedbed_run")]
static START: AtomicUsize = AtomicUsize::new(0);
#[unsafe(link_section = "seedbed_run")]
static USED: AtomicUsize = AtomicUsize::new(0);

/// Returns a zeroed block, or `None` if the caller is not a constructor in a zygote.
#[inline]
pub(super) fn allocate(alignment: usize, size: usize) -> Option<*mut c_void> {
    if IS_CLOSED.load(Relaxed) { None } else { allocate_while_open(alignment, size) }
}

#[cold]
fn allocate_while_open(alignment: usize, size: usize) -> Option<*mut c_void> {
    if !Environment::current().exists() {
        return None;
    }
    // The constructors of libraries run before any other code of this crate.
    if START.load(Relaxed) == 0 {
        if !is_zygote() {
            close();
            return None;
        }
        START.store(map_anonymous(ADDRESS, BYTES_MAX, 0)?, Relaxed);
    }
    let alignment = alignment.max(align_of::<libc::max_align_t>());
    let room = size.min(BYTES_MAX).next_multiple_of(size_of::<usize>()) + alignment;
    let grow = |used: usize| Some(used + room).filter(|used| *used <= BYTES_MAX);
    #[allow(deprecated, reason = "our toolchain for aarch64 lacks the new name, `try_update`")]
    let Ok(offset) = USED.fetch_update(Relaxed, Relaxed, grow) else {
        return Some(std::ptr::null_mut());
    };
    let block = (START.load(Relaxed) + offset + size_of::<usize>()).next_multiple_of(alignment);
    // SAFETY: The word before the block is a part of its room.
    unsafe { *(block as *mut usize).sub(1) = size };
    Some(block as _)
}

/// The size of a block, if it is from this heap.
///
/// # Safety
/// The pointer must be null, or a block of any heap.
#[inline]
pub(super) unsafe fn size_of_block(block: *mut c_void) -> Option<usize> {
    let header = (block as usize).wrapping_sub(size_of::<usize>());
    // SAFETY: `allocate` has written the word.
    used_range().contains(&header).then(|| unsafe { *(header as *const usize) })
}

#[inline]
pub(super) fn used_range() -> Range<usize> {
    let start = START.load(Relaxed);
    start..start + USED.load(Relaxed)
}

/// Leaves all later allocations to the other heaps.
pub(super) fn close() {
    IS_CLOSED.store(true, Relaxed);
}
