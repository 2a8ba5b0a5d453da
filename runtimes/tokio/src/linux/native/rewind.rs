//! Returns a used process to the state that it had before its first run.
//!
//! A new process pays for hundreds of page faults, and for each thread. That is most of the cost of
//! a short run. So the process saves all memory that a run can change, and puts it back afterwards:
//!
//! | memory | afterwards |
//! |---|---|
//! | the statics of the executable and of all libraries | the saved bytes |
//! | the thread-locals of the simulator and of the donors | the saved bytes |
//! | the heaps of the run, and the stacks of its fibers | zeros |
//! | the dynamic linker's record of each library | the saved bytes |
//! | the C library's heap | untouched, because the simulator has a heap of the run |
//!
//! A block of that last heap must therefore never come to point into a heap of the run. The
//! zygote's tables there are constant. The simulator's copy of the statics does change, but it
//! never grows, and each switch writes it before it is read.
//!
//! A run may also change what only the kernel knows, for example by leaving a mapping or a file
//! open, or by starting a thread. The process then ends, and the zygote forks a new one.

use std::fs::File;
use std::mem::MaybeUninit;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::slice;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicIsize};

use super::donors::{self, DONOR_BYTES, GUARD_BYTES};
use super::executable::{link_maps, loaded_objects};
use super::memory::{clear, page_bytes};
use super::{heap, startup_heap, statics};
use crate::linux::logs;

/// Most fibers stay within this part of their stack.
const USUAL_STACK_BYTES: usize = 32 << 10;

/// Whether the process has a snapshot, and its run has done nothing that would outlast a rewind.
#[unsafe(link_section = "seedbed_run")]
static IS_POSSIBLE: AtomicBool = AtomicBool::new(false);
/// The real files that the run has opened, less those that it has closed.
#[unsafe(link_section = "seedbed_run")]
static OPEN_FILES: AtomicIsize = AtomicIsize::new(0);

#[inline]
pub(super) fn is_possible() -> bool {
    IS_POSSIBLE.load(Relaxed)
}

/// Makes the process end after this run.
pub(super) fn rule_out() {
    IS_POSSIBLE.store(false, Relaxed);
}

/// Records the lasting effect of a real system call that has succeeded.
pub(super) fn note_call(number: i64, arguments: &[usize; 6]) {
    let duplicates = matches!(arguments[1] as i32, libc::F_DUPFD | libc::F_DUPFD_CLOEXEC);
    match number {
        libc::SYS_openat | libc::SYS_memfd_create => _ = OPEN_FILES.fetch_add(1, Relaxed),
        libc::SYS_fcntl if duplicates => _ = OPEN_FILES.fetch_add(1, Relaxed),
        libc::SYS_close => _ = OPEN_FILES.fetch_sub(1, Relaxed),
        // After `mprotect`, a program may have written to its code or its constants.
        libc::SYS_mprotect | libc::SYS_rt_sigaction => rule_out(),
        _ => {}
    }
}

/// Grows the simulator's stack in advance, so that a deep call does not look like a new mapping.
#[inline(never)]
pub(super) fn reserve_stack() {
    std::hint::black_box(&MaybeUninit::<[u8; 1 << 20]>::uninit());
}

/// A range of memory, and its earlier bytes.
struct SavedRange {
    start: usize,
    bytes: Vec<MaybeUninit<u8>>,
}

impl SavedRange {
    fn room_for(range: Range<usize>) -> SavedRange {
        SavedRange { start: range.start, bytes: vec![MaybeUninit::uninit(); range.len()] }
    }

    /// # Safety
    /// The range must be mapped and writable, and no other thread may use it meanwhile.
    unsafe fn memory(&self) -> &'static mut [MaybeUninit<u8>] {
        // SAFETY: See above.
        unsafe { slice::from_raw_parts_mut(self.start as _, self.bytes.len()) }
    }
}

/// The type `fenv_t`, with the rounding mode. It has 32 bytes at most.
type FloatSettings = [u64; 4];

unsafe extern "C" {
    fn fegetenv(settings: *mut FloatSettings) -> i32;
    fn fesetenv(settings: *const FloatSettings) -> i32;
}

/// The state of a process before its first run.
pub(super) struct Snapshot {
    statics: Vec<SavedRange>,
    /// The thread-locals of each donor of the pool, after its handle.
    donors: Vec<(usize, SavedRange)>,
    float_settings: FloatSettings,
    /// `/proc/self/statm`
    memory_sizes: File,
    mapped_pages: Option<[u64; 2]>,
}

impl Snapshot {
    /// Finds the memory to save. Call this after the start of the pool, and before the filter is
    /// installed. Returns `None` if no run of this process could be rewound.
    pub(super) fn prepare() -> Option<Snapshot> {
        // Each boot maps its own copy of a large static, and a regular expression has a cache.
        if statics::has_large_statics() || logs::has_pattern() {
            return None;
        }
        let above = donors::pooled().next()?.bytes_above_handle();
        let objects = loaded_objects();
        // SAFETY: The call has no preconditions.
        let own_handle = unsafe { libc::pthread_self() } as usize;
        // All threads have the same layout around their handle.
        let distances = objects.iter().map(|object| own_handle.wrapping_sub(object.thread_locals));
        // The block of a library from `dlopen` lies in the start-up heap instead.
        let below = distances.filter(|bytes| *bytes < DONOR_BYTES).max().unwrap_or(0);
        let of_thread = |handle: usize| SavedRange::room_for(handle - below..handle + above);

        let writable = objects.into_iter().flat_map(|object| object.writable);
        let writable = writable.chain([startup_heap::used_range()]).chain(link_maps());
        let writable = writable.filter(|range| !range.is_empty()).map(SavedRange::room_for);
        let donors = donors::pooled().map(|donor| (donor.handle(), of_thread(donor.handle())));
        Some(Snapshot {
            statics: writable.chain([of_thread(own_handle)]).collect(),
            donors: donors.collect(),
            float_settings: FloatSettings::default(),
            memory_sizes: File::open("/proc/self/statm").ok()?,
            mapped_pages: None,
        })
    }

    /// Saves the state. The caller must allocate nothing until it has called [`heap::open`].
    pub(super) fn save(&mut self) {
        self.mapped_pages = self.read_mapped_pages();
        IS_POSSIBLE.store(self.mapped_pages.is_some(), Relaxed);
        OPEN_FILES.store(0, Relaxed);
        // SAFETY: The ranges are mapped, and all other threads sleep.
        unsafe {
            fegetenv(&raw mut self.float_settings);
            for range in self.statics.iter_mut().chain(self.donors.iter_mut().map(|one| &mut one.1))
            {
                let memory = range.memory();
                range.bytes.copy_from_slice(memory);
            }
        }
    }

    /// The size of all mappings, and that of the writable ones. This allocates nothing.
    fn read_mapped_pages(&self) -> Option<[u64; 2]> {
        let mut line = [0; 160];
        let len = self.memory_sizes.read_at(&mut line, 0).ok()?;
        let field = |index| str::from_utf8(&line[..len]).ok()?.split(' ').nth(index)?.parse().ok();
        Some([field(0)?, field(5)?])
    }

    /// Returns to the saved state. Returns false, and changes nothing, if that is not possible.
    ///
    /// # Safety
    /// The run must be over, and the caller must keep no value from it.
    pub(super) unsafe fn rewind(&self) -> bool {
        let has_same_mappings = || self.read_mapped_pages() == self.mapped_pages;
        if !is_possible() || OPEN_FILES.load(Relaxed) != 0 || !has_same_mappings() {
            return false;
        }
        // SAFETY: No fiber runs again, and all other threads sleep. The statics come last, because
        // they say how much of the rest was used.
        unsafe {
            let mut saved = self.donors.iter();
            for donor in donors::used() {
                let Range { start, end } = donor.fiber_stack();
                let kept = USUAL_STACK_BYTES.max(page_bytes() as usize);
                clear(start + GUARD_BYTES..end, end - kept..end);
                let own = saved.find(|(handle, _)| *handle == donor.handle());
                let (_, range) = own.expect("both lists have the order of the pool");
                range.memory().copy_from_slice(&range.bytes);
            }
            heap::clear_all();
            for range in &self.statics {
                range.memory().copy_from_slice(&range.bytes);
            }
            fesetenv(&raw const self.float_settings);
        }
        true
    }
}
