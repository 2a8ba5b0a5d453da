//! A separate heap for hosted code, at a fixed address.
//!
//! Hashers such as `ahash` and `foldhash` take their seeds from addresses. On the simulator's heap,
//! those would depend on whether the run is traced. So `malloc` serves hosted code from a heap that
//! only hosted code allocates on. Any code may free a block of any heap.
//!
//! While the process can be [rewound](super::rewind), the simulator has a heap of the run too, and
//! the C library's heap is *frozen*: it frees nothing, and serves no new block. After that, the two
//! swap their roles, because only the C library's heap is safe for several real threads.

use std::cell::{Cell, UnsafeCell};
use std::ffi::{c_int, c_void};
use std::sync::OnceLock;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use dlmalloc::Allocator;

use super::memory::{clear, map_anonymous, move_to_file};
use super::overrides::original;
use super::small_blocks::{CachingHeap, chunk_bytes};
use super::{Mode, rewind, startup_heap};

const HEAP_ADDRESS: usize = 0x1000_0000_0000;
const HEAP_BYTES: usize = 16 << 30;
const PROGRAM_BYTES: usize = 15 << 30;
/// The heap for log lines lies between that of the program and that of the simulator.
const SIMULATOR_START: usize = HEAP_BYTES - (64 << 20);
/// A rewind leaves this much of each heap in memory.
const KEPT_BYTES: usize = 4 << 20;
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
    released_end: Cell<usize>,
    for_program: UnsafeCell<CachingHeap<Reservation>>,
    for_logs: UnsafeCell<CachingHeap<Reservation>>,
    for_simulator: UnsafeCell<CachingHeap<Reservation>>,
}

// SAFETY: In the process of a run, only one thread at a time executes code that can allocate.
unsafe impl Sync for Heap {}

/// Set only in the process of a run.
#[unsafe(link_section = "seedbed_run")]
static HEAP: OnceLock<Heap> = OnceLock::new();
/// The offsets of the three heaps.
const OFFSETS: [usize; 3] = [0, PROGRAM_BYTES, SIMULATOR_START];
/// The end of the memory that each of them has used.
#[unsafe(link_section = "seedbed_run")]
static USED_ENDS: [AtomicUsize; 3] = [const { AtomicUsize::new(0) }; 3];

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
    let new = heap.released_end.get()..USED_ENDS[0].load(Relaxed);
    if new.len() >= WORTHWHILE_BYTES {
        heap.released_end.set(new.end);
        rewind::rule_out();
        // SAFETY: No hosted thread runs during a boot. After an error, the pages stay in memory.
        let _ = unsafe { move_to_file(new) };
    }
}

/// Returns the address for [`open`].
pub(super) fn reserve() -> Result<usize, String> {
    let start = map_anonymous(HEAP_ADDRESS, HEAP_BYTES, 0);
    Ok(start.ok_or("cannot reserve 16 GiB of address space: check `ulimit -v`")?)
}

/// Begins to serve the blocks of a run. This allocates nothing.
pub(super) fn open(start: usize) {
    let allocator = |index: usize| {
        USED_ENDS[index].store(start + OFFSETS[index], Relaxed);
        let end = start + OFFSETS.get(index + 1).unwrap_or(&HEAP_BYTES);
        UnsafeCell::new(CachingHeap::new(Reservation { next: &USED_ENDS[index], end }))
    };
    let [for_program, for_logs, for_simulator] = std::array::from_fn(allocator);
    let released_end = Cell::new(start);
    HEAP.get_or_init(|| Heap { start, released_end, for_program, for_logs, for_simulator });
}

/// Sets all memory that the run has used to zero.
///
/// # Safety
/// No code may use any block again.
pub(super) unsafe fn clear_all() {
    let heap = HEAP.get().expect("the run has a heap");
    for (offset, end) in OFFSETS.iter().zip(&USED_ENDS) {
        let (start, end) = (heap.start + offset, end.load(Relaxed));
        // SAFETY: See above.
        unsafe { clear(start..end, start..end.min(start + KEPT_BYTES)) };
    }
}

/// Takes a new block from the heap of the caller. `None` if that is the C library's.
#[inline(always)]
fn allocate(take: impl FnOnce(&mut CachingHeap<Reservation>) -> *mut u8) -> Option<*mut c_void> {
    let heap = HEAP.get()?;
    // SAFETY: No other reference to the allocator exists; see `Heap`.
    let take_from = |allocator: &UnsafeCell<_>| take(unsafe { &mut *allocator.get() }).cast();
    if Mode::current() == Mode::Hosted {
        return Some(take_from(if IS_LOGGING.get() { &heap.for_logs } else { &heap.for_program }));
    }
    if !rewind::is_possible() {
        return None;
    }
    let block = take_from(&heap.for_simulator);
    // A run that needs so much memory gains nothing from a rewind.
    if block.is_null() {
        rewind::rule_out();
        return None;
    }
    Some(block)
}

/// The heap of an existing block.
enum BlockOwner {
    Hosted(*mut CachingHeap<Reservation>),
    Simulator(*mut CachingHeap<Reservation>),
    Library,
    /// The block is never freed.
    Frozen,
}

/// # Safety
/// The pointer must be null, or a block of any heap.
#[inline(always)]
unsafe fn owner_of(block: *mut c_void) -> BlockOwner {
    if let Some(heap) = HEAP.get() {
        match (block as usize).wrapping_sub(heap.start) {
            ..PROGRAM_BYTES => return BlockOwner::Hosted(heap.for_program.get()),
            PROGRAM_BYTES..SIMULATOR_START => return BlockOwner::Hosted(heap.for_logs.get()),
            SIMULATOR_START..HEAP_BYTES if rewind::is_possible() => {
                return BlockOwner::Simulator(heap.for_simulator.get());
            }
            SIMULATOR_START..HEAP_BYTES => return BlockOwner::Frozen,
            _ => {}
        }
    }
    // SAFETY: See above.
    let is_frozen =
        rewind::is_possible() || unsafe { startup_heap::size_of_block(block) }.is_some();
    if is_frozen { BlockOwner::Frozen } else { BlockOwner::Library }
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
    // SAFETY: The calls have no preconditions.
    unsafe {
        allocate(|own| own.allocate(size))
            .or_else(|| startup_heap::allocate(1, size))
            .unwrap_or_else(|| __libc_malloc(size))
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn calloc(count: usize, size: usize) -> *mut c_void {
    // SAFETY: As for `malloc`.
    unsafe {
        allocate(|own| own.heap.calloc(count.saturating_mul(size), 1))
            .or_else(|| startup_heap::allocate(1, count.saturating_mul(size)))
            .unwrap_or_else(|| __libc_calloc(count, size))
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn memalign(alignment: usize, size: usize) -> *mut c_void {
    // SAFETY: The caller has provided a valid alignment.
    unsafe {
        allocate(|own| own.heap.c_memalign(alignment, size))
            .or_else(|| startup_heap::allocate(alignment, size))
            .unwrap_or_else(|| __libc_memalign(alignment, size))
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
        match owner_of(block) {
            _ if block.is_null() => return malloc(size),
            BlockOwner::Hosted(own) => return (*own).heap.c_realloc(block.cast(), size).cast(),
            BlockOwner::Library => return __libc_realloc(block, size),
            BlockOwner::Simulator(own) => {
                let resized = (*own).heap.c_realloc(block.cast(), size);
                if !resized.is_null() || size == 0 {
                    return resized.cast();
                }
            }
            BlockOwner::Frozen => {}
        }
        // Hosted code may resize a block of the simulator, which must not move to the hosted heap.
        let is_of_hosts = startup_heap::size_of_block(block).is_some();
        let mode = if is_of_hosts { Mode::current() } else { Mode::Simulator };
        let moved = mode.during(|| malloc(size));
        if !moved.is_null() {
            moved.copy_from(block, size.min(Mode::Simulator.during(|| malloc_usable_size(block))));
        }
        moved
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn free(block: *mut c_void) {
    // SAFETY: As for `realloc`.
    unsafe {
        match owner_of(block) {
            BlockOwner::Hosted(own) | BlockOwner::Simulator(own) => (*own).free(block.cast()),
            BlockOwner::Library => __libc_free(block),
            BlockOwner::Frozen => {}
        }
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn malloc_usable_size(block: *mut c_void) -> usize {
    // SAFETY: The caller has provided a block.
    if let Some(size) = unsafe { startup_heap::size_of_block(block) } {
        return size;
    }
    if HEAP.get().is_none_or(|heap| (block as usize).wrapping_sub(heap.start) >= HEAP_BYTES) {
        // SAFETY: The type is that of the C library's function, and the block is the library's.
        return unsafe { original!(malloc_usable_size: fn(*mut c_void) -> usize)(block) };
    }
    // SAFETY: The block is from a heap of the run.
    unsafe { chunk_bytes(block.cast()) - size_of::<usize>() }
}
