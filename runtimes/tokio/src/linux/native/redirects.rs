//! Replaces functions of other crates in a zygote. The linker cannot do that, because it would find
//! two definitions.

use std::ffi::{c_int, c_void};
use std::hint::black_box;

use libc::{calloc, free, malloc, malloc_usable_size, memalign, realloc};
use log::{Log, SetLoggerError};

use super::executable::{STT_FUNC, redirect, visit_symbols};
use super::startup_heap;
use crate::linux::logs::adopt_logger;

/// `log` accepts one logger, and seedbed has installed it. This lets a program install its own.
pub(super) fn redirect_logger() {
    fn set_logger(logger: &'static dyn Log) -> Result<(), SetLoggerError> {
        // SAFETY: The error has no bytes, and no public constructor.
        adopt_logger(logger).ok_or(unsafe { std::mem::transmute::<(), SetLoggerError>(()) })
    }
    fn set_boxed_logger(logger: Box<dyn Log>) -> Result<(), SetLoggerError> {
        set_logger(Box::leak(logger))
    }
    // SAFETY: The signatures are the same, and the zygote has one thread.
    unsafe {
        redirect(log::set_logger as _, set_logger as _);
        redirect(log::set_boxed_logger as _, set_boxed_logger as _);
    }
}

/// Whether Rust's global allocator calls `malloc`. The start-up heap must be open.
pub(super) fn allocator_uses_malloc() -> bool {
    let block = black_box(Box::new(0_u8));
    startup_heap::used_range().contains(&(&raw const *block as usize))
}

/// Turns mimalloc and jemalloc into `malloc`. An allocator keeps its state in statics, and their
/// copies would hand out the same memory. Call this before the executable's constructors.
pub(super) fn redirect_allocator() {
    if allocator_uses_malloc() {
        return;
    }
    visit_symbols(&[STT_FUNC], &mut |symbol| {
        let replacement: *const () = match symbol.name {
            "mi_malloc" | "_rjem_malloc" => malloc as _,
            "mi_calloc" | "_rjem_calloc" => calloc as _,
            "mi_realloc" | "_rjem_realloc" => realloc as _,
            "mi_free" | "_rjem_free" | "_rjem_dallocx" | "_rjem_sdallocx" => free as _,
            "mi_free_small_nonnull" => free as _,
            "mi_usable_size" | "_rjem_malloc_usable_size" => malloc_usable_size as _,
            "mi_zalloc" => allocate_zeroed as _,
            "mi_wmalloc_small" => allocate_words as _,
            "mi_wzalloc_small" => allocate_words_zeroed as _,
            "mi_malloc_aligned" => allocate_aligned as _,
            "mi_zalloc_aligned" => allocate_aligned_zeroed as _,
            "mi_realloc_aligned" => resize_aligned as _,
            "_rjem_mallocx" => allocate_with_flags as _,
            "_rjem_rallocx" => resize_with_flags as _,
            _ => return,
        };
        // SAFETY: Each replacement takes the same arguments, or ignores the last ones. No block of
        // the allocator exists yet.
        unsafe { redirect(symbol.range.start as _, replacement) };
    });
}

const USUAL_ALIGNMENT: usize = align_of::<libc::max_align_t>();
/// jemalloc's flags have the logarithm of the alignment in these bits.
const ALIGNMENT_BITS: c_int = 0x3f;
const ZERO_FLAG: c_int = 0x40;

extern "C" fn allocate_zeroed(size: usize) -> *mut c_void {
    // SAFETY: The call has no preconditions.
    unsafe { calloc(1, size) }
}

extern "C" fn allocate_words(count: usize) -> *mut c_void {
    // SAFETY: The call has no preconditions.
    unsafe { malloc(count * size_of::<usize>()) }
}

extern "C" fn allocate_words_zeroed(count: usize) -> *mut c_void {
    allocate_zeroed(count * size_of::<usize>())
}

extern "C" fn allocate_aligned(size: usize, alignment: usize) -> *mut c_void {
    // SAFETY: The alignment is a power of two.
    unsafe { if alignment <= USUAL_ALIGNMENT { malloc(size) } else { memalign(alignment, size) } }
}

extern "C" fn allocate_aligned_zeroed(size: usize, alignment: usize) -> *mut c_void {
    if alignment <= USUAL_ALIGNMENT {
        return allocate_zeroed(size);
    }
    let block = allocate_aligned(size, alignment);
    if !block.is_null() {
        // SAFETY: The block has this size.
        unsafe { block.write_bytes(0, size) };
    }
    block
}

extern "C" fn allocate_with_flags(size: usize, flags: c_int) -> *mut c_void {
    let allocate = if flags & ZERO_FLAG == 0 { allocate_aligned } else { allocate_aligned_zeroed };
    allocate(size, 1 << (flags & ALIGNMENT_BITS))
}

unsafe extern "C" fn resize_aligned(old: *mut c_void, size: usize, align: usize) -> *mut c_void {
    // SAFETY: The caller has provided a block, and both blocks have the copied bytes.
    unsafe {
        if align <= USUAL_ALIGNMENT {
            return realloc(old, size);
        }
        let new = memalign(align, size);
        if !new.is_null() {
            new.copy_from(old, size.min(malloc_usable_size(old)));
            free(old);
        }
        new
    }
}

unsafe extern "C" fn resize_with_flags(old: *mut c_void, size: usize, flags: c_int) -> *mut c_void {
    // SAFETY: The caller has provided a block.
    unsafe { resize_aligned(old, size, 1 << (flags & ALIGNMENT_BITS)) }
}
