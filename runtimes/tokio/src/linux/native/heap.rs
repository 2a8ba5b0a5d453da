//! A separate heap for hosted code, at a fixed address.
//!
//! Hashers such as `ahash` and `foldhash` take their seeds from addresses. On the simulator's heap,
//! those would depend on whether the run is traced. So `malloc` serves hosted code from a heap that
//! only hosted code allocates on. Any code may free a block of either heap.

use std::cell::{Cell, UnsafeCell};
use std::ffi::{c_int, c_void};
use std::sync::OnceLock;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use dlmalloc::{Allocator, Dlmalloc};

use super::memory::{map_anonymous, move_to_file};
use super::overrides::original;
use super::{Mode, startup_heap};

const HEAP_ADDRESS: usize = 0x1000_0000_0000;
const HEAP_BYTES: usize = 16 << 30;
/// The rest is for the formatting of log lines.
const PROGRAM_BYTES: usize = 15 << 30;
/// A multiple of the page size of every supported machine.
const PAGE_BYTES: usize = 64 << 10;

/// Hands out the reserved range from its start, and never takes anything back.
struct Reservation {
    next: &'static AtomicUsize,
    end: usize,
}

// SAFETY: `alloc` returns each byte of the mapping at most once.
unsafe impl Allocator for Reservation {
    fn alloc(&self, size: usize) -> (*mut u8, usize, u32) {
        if size > self.end - self.next.load(Relaxed) {
            return (std::ptr::null_mut(), 0, 0);
        }
        (self.next.fetch_add(size, Relaxed) as *mut u8, size, 0)
    }

    fn remap(&self, _: *mut u8, _: usize, _: usize, _: bool) -> *mut u8 {
        std::ptr::null_mut()
    }

    fn free_part(&self, _: *mut u8, _: usize, _: usize) -> bool {
        false
    }

    fn free(&self, _: *mut u8, _: usize) -> bool {
        false
    }

    fn can_release_part(&self, _: u32) -> bool {
        false
    }

    fn allocates_zeros(&self) -> bool {
        true
    }

    fn page_size(&self) -> usize {
        PAGE_BYTES
    }
}

struct Heap {
    start: usize,
    /// The end of the memory that `for_program` has used.
    program_end: &'static AtomicUsize,
    released_end: Cell<usize>,
    for_program: UnsafeCell<Dlmalloc<Reservation>>,
    for_logs: UnsafeCell<Dlmalloc<Reservation>>,
}

// SAFETY: In the process of a run, only one thread at a time executes code that can allocate.
unsafe impl Sync for Heap {}

/// Set only in the process of a run.
#[unsafe(link_section = "seedbed_run")]
static HEAP: OnceLock<Heap> = OnceLock::new();

thread_local! {
    static IS_LOGGING: Cell<bool> = const { Cell::new(false) };
}

/// Runs hosted code that must not change the addresses, the clocks or the schedule of the program.
pub(crate) fn for_logs<T>(work: impl FnOnce() -> T) -> T {
    struct Restore(bool);
    impl Drop for Restore {
        fn drop(&mut self) {
            IS_LOGGING.set(self.0);
        }
    }
    let _even_after_a_panic = Restore(IS_LOGGING.replace(true));
    work()
}

#[inline]
pub(crate) fn is_logging() -> bool {
    IS_LOGGING.get()
}

/// Gives the memory of crashed boots back to the machine, once it is worth the time.
///
/// A shared value may still point to any of their blocks. So the new part of the heap moves to a
/// file, and a page returns only if a host uses it.
pub(crate) fn release_after_crash() {
    const WORTHWHILE_BYTES: usize = 32 << 20;
    let heap = HEAP.get().expect("the run has a heap");
    let new = heap.released_end.get()..heap.program_end.load(Relaxed);
    if new.len() >= WORTHWHILE_BYTES {
        heap.released_end.set(new.end);
        // SAFETY: No hosted thread runs during a boot. After an error, the pages stay in memory.
        let _ = unsafe { move_to_file(new) };
    }
}

pub(super) fn install() -> Result<(), String> {
    let start = map_anonymous(HEAP_ADDRESS, HEAP_BYTES, 0)
        .ok_or("cannot reserve 16 GiB of address space: check `ulimit -v`")?;
    let [program_end, logs_end] =
        &*Box::leak(Box::new([start, start + PROGRAM_BYTES].map(AtomicUsize::new)));
    let allocator = |next, until: usize| {
        let reservation = Reservation { next, end: start + until };
        UnsafeCell::new(Dlmalloc::new_with_allocator(reservation))
    };
    HEAP.get_or_init(|| Heap {
        start,
        program_end,
        released_end: Cell::new(start),
        for_program: allocator(program_end, PROGRAM_BYTES),
        for_logs: allocator(logs_end, HEAP_BYTES),
    });
    Ok(())
}

/// The allocator for a new block, unless that is the C library's.
fn allocator_of_caller() -> Option<*mut Dlmalloc<Reservation>> {
    let heap = HEAP.get().filter(|_| Mode::current() == Mode::Hosted)?;
    Some(if IS_LOGGING.get() { heap.for_logs.get() } else { heap.for_program.get() })
}

/// The allocator of an existing block, unless that is the C library's.
fn allocator_of(block: *mut c_void) -> Option<*mut Dlmalloc<Reservation>> {
    let heap = HEAP.get()?;
    match (block as usize).wrapping_sub(heap.start) {
        ..PROGRAM_BYTES => Some(heap.for_program.get()),
        PROGRAM_BYTES..HEAP_BYTES => Some(heap.for_logs.get()),
        _ => None,
    }
}

unsafe extern "C" {
    fn __libc_malloc(size: usize) -> *mut c_void;
    fn __libc_calloc(count: usize, size: usize) -> *mut c_void;
    fn __libc_realloc(block: *mut c_void, size: usize) -> *mut c_void;
    fn __libc_memalign(alignment: usize, size: usize) -> *mut c_void;
    fn __libc_free(block: *mut c_void);
}

#[unsafe(no_mangle)]
unsafe extern "C" fn malloc(size: usize) -> *mut c_void {
    // SAFETY: No other reference to the allocator exists; see `Heap`.
    unsafe {
        match allocator_of_caller() {
            Some(allocator) => (*allocator).c_malloc(size).cast(),
            None => startup_heap::allocate(1, size).unwrap_or_else(|| __libc_malloc(size)),
        }
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn calloc(count: usize, size: usize) -> *mut c_void {
    // SAFETY: As for `malloc`.
    unsafe {
        match allocator_of_caller() {
            Some(allocator) => (*allocator).calloc(count.saturating_mul(size), 1).cast(),
            None => startup_heap::allocate(1, count.saturating_mul(size))
                .unwrap_or_else(|| __libc_calloc(count, size)),
        }
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn memalign(alignment: usize, size: usize) -> *mut c_void {
    // SAFETY: As for `malloc`.
    unsafe {
        match allocator_of_caller() {
            Some(allocator) => (*allocator).c_memalign(alignment, size).cast(),
            None => startup_heap::allocate(alignment, size)
                .unwrap_or_else(|| __libc_memalign(alignment, size)),
        }
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn aligned_alloc(alignment: usize, size: usize) -> *mut c_void {
    // SAFETY: Both functions have the same contract.
    unsafe { memalign(alignment, size) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn posix_memalign(out: *mut *mut c_void, alignment: usize, size: usize) -> c_int {
    // SAFETY: The caller has provided a valid alignment, and room for the result.
    unsafe {
        *out = memalign(alignment, size);
        if (*out).is_null() { libc::ENOMEM } else { 0 }
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn realloc(block: *mut c_void, size: usize) -> *mut c_void {
    // SAFETY: The block goes back to the allocator that it came from.
    unsafe {
        match allocator_of(block) {
            Some(allocator) => (*allocator).c_realloc(block.cast(), size).cast(),
            None if block.is_null() => malloc(size),
            None => {
                let Some(old_size) = startup_heap::size_of_block(block) else {
                    return __libc_realloc(block, size);
                };
                let moved = malloc(size);
                if !moved.is_null() {
                    moved.copy_from(block, size.min(old_size));
                }
                moved
            }
        }
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn free(block: *mut c_void) {
    // SAFETY: As for `realloc`.
    unsafe {
        match allocator_of(block) {
            Some(allocator) => (*allocator).c_free(block.cast()),
            None if startup_heap::size_of_block(block).is_some() => {}
            None => __libc_free(block),
        }
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn malloc_usable_size(block: *mut c_void) -> usize {
    const FLAG_BITS: usize = 7;
    // SAFETY: The caller has provided a block.
    if let Some(size) = unsafe { startup_heap::size_of_block(block) } {
        return size;
    }
    if allocator_of(block).is_none() {
        // SAFETY: The type is that of the C library's function, and the block is the library's.
        return unsafe { original!(malloc_usable_size: fn(*mut c_void) -> usize)(block) };
    }
    // SAFETY: dlmalloc keeps the size of a block, including that word, in the word before it.
    let header = unsafe { *block.cast::<usize>().sub(1) };
    (header & !FLAG_BITS) - size_of::<usize>()
}
