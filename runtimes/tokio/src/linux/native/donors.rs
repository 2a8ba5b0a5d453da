//! The real threads that lend their thread-locals to fibers.
//!
//! Only the C library can create thread-locals, so each fiber has a *donor*: a real thread that
//! sleeps for its whole life. One mapping holds both stacks. From the top: the donor's
//! thread-locals, the donor's stack, the fiber's stack, and a guard. The C library therefore
//! reports correct bounds to hosted code.
//!
//! Starting a thread costs as much as dozens of messages. A process therefore begins with a *pool*
//! of as many donors as earlier runs have needed, which all its runs use. A donor has the same
//! address whether or not it is from the pool, so no run can tell the difference.

use std::ffi::c_void;
use std::ops::Range;
use std::sync::OnceLock;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicU32, AtomicUsize};

use super::cpu::thread_pointer;
use super::memory::map_anonymous;
use super::unfiltered::{self, Phase};

pub(super) const GUARD_BYTES: usize = 64 << 10;
pub(super) const DONOR_BYTES: usize = 1 << 20;

/// Stacks of one class follow each other, so that they lie at the same place in every run.
const STACKS_ADDRESS: usize = 0x2000_0000_0000;
const CLASS_BYTES: usize = 1 << 40;
/// Class `n` has the stacks of `2^n` bytes, and class 0 all others. That one has no pool.
const CLASSES: usize = 32;
/// A pool keeps its threads until the test ends, and many containers allow only a few thousand.
const POOL_MAX: usize = 128;

// The phases of a donor.
const STARTING: u32 = 0;
const SLEEPING: u32 = 1;
const RELEASED: u32 = 2;

/// The bytes of each class that this run has taken.
#[unsafe(link_section = "seedbed_run")]
static TAKEN_BYTES: [AtomicUsize; CLASSES] = [const { AtomicUsize::new(0) }; CLASSES];
#[unsafe(link_section = "seedbed_run")]
static POOL: OnceLock<[Vec<&Donor>; CLASSES]> = OnceLock::new();

fn class_of(stack_bytes: usize) -> usize {
    let class = stack_bytes.trailing_zeros() as usize;
    if stack_bytes.is_power_of_two() && class < CLASSES { class } else { 0 }
}

fn mapping_bytes(stack_bytes: usize) -> usize {
    GUARD_BYTES + stack_bytes + DONOR_BYTES
}

/// The number of donors that this run has taken from a class with a pool.
fn taken_from(class: usize) -> usize {
    TAKEN_BYTES[class].load(Relaxed) / mapping_bytes(1 << class)
}

/// The size of the next pool, by class. A zygote shares it with its children.
pub(super) struct PoolSizes([AtomicU32; CLASSES]);

impl PoolSizes {
    pub(super) fn shared() -> Option<&'static PoolSizes> {
        let flags = libc::MAP_SHARED | libc::MAP_ANONYMOUS;
        let (access, len) = (libc::PROT_READ | libc::PROT_WRITE, size_of::<PoolSizes>());
        // SAFETY: The mapping is new and stays, and its zeros are valid numbers.
        unsafe {
            let start = libc::mmap(std::ptr::null_mut(), len, access, flags, -1, 0);
            (start != libc::MAP_FAILED).then(|| &*start.cast())
        }
    }

    /// Starts the pool of this process, or as much of it as the machine allows. Call this before
    /// the filter is installed.
    pub(super) fn start_pool(&self) {
        let start_class = |class: usize| {
            let start = |index| Donor::start(1 << class, index * mapping_bytes(1 << class), true);
            (0..self.0[class].load(Relaxed) as usize).map_while(start).collect()
        };
        POOL.get_or_init(|| std::array::from_fn(start_class));
    }

    /// Chooses the next pool, after a run that has ended its process. It grows if the run has
    /// lacked donors. Any other run has wasted its pool, and the next one probably would too.
    pub(super) fn fit_to_run(&self) {
        let size = |class: usize| self.0[class].load(Relaxed) as usize;
        let sizes: [usize; CLASSES] = std::array::from_fn(|class| match taken_from(class) {
            // The next run may need a few more.
            taken if taken > size(class) => taken + taken / 4,
            _ => size(class),
        });
        let has_grown = (0..CLASSES).any(|class| sizes[class] > size(class));
        let would_help = has_grown && sizes[0] == 0 && sizes.iter().sum::<usize>() <= POOL_MAX;
        for (shared, size) in self.0.iter().zip(sizes) {
            shared.store(if would_help { size as u32 } else { 0 }, Relaxed);
        }
    }
}

fn pool() -> &'static [Vec<&'static Donor>; CLASSES] {
    POOL.get().expect("the process has started its pool")
}

/// All donors of the pool.
pub(super) fn pooled() -> impl Iterator<Item = &'static Donor> {
    pool().iter().flatten().copied()
}

/// The donors that this run has taken from the pool.
pub(super) fn used() -> impl Iterator<Item = &'static Donor> {
    let classes = pool().iter().enumerate();
    classes.flat_map(|(class, donors)| donors.iter().copied().take(taken_from(class)))
}

pub(super) struct Donor {
    mapping: Range<usize>,
    is_pooled: bool,
    phase: Phase,
    handle: AtomicUsize,
    thread_pointer: AtomicUsize,
}

impl Donor {
    /// A donor that this run has not used. `None` if the machine cannot start another thread.
    pub(super) fn take(stack_bytes: usize) -> Option<&'static Donor> {
        let stack_bytes = stack_bytes.next_multiple_of(GUARD_BYTES);
        let (class, len) = (class_of(stack_bytes), mapping_bytes(stack_bytes));
        let offset = TAKEN_BYTES[class].fetch_add(len, Relaxed);
        let pooled = pool()[class].get(offset / len).copied();
        pooled.or_else(|| unfiltered::run(|| Donor::start(stack_bytes, offset, false)))
    }

    /// The calling thread must not have the filter.
    fn start(stack_bytes: usize, offset: usize, is_pooled: bool) -> Option<&'static Donor> {
        extern "C" fn sleep(donor: *mut c_void) -> *mut c_void {
            // SAFETY: `start` has passed a `&'static Donor`.
            let donor = unsafe { &*donor.cast::<Donor>() };
            unfiltered::mask_all_signals(libc::SIG_BLOCK);
            // An allocator prepares for each new thread. That must not count as hosted code.
            drop(std::hint::black_box(Box::new(0_u8)));
            // SAFETY: The call has no preconditions.
            donor.handle.store(unsafe { libc::pthread_self() } as usize, SeqCst);
            donor.thread_pointer.store(thread_pointer(), SeqCst);
            donor.phase.enter(SLEEPING);
            donor.phase.wait_while(SLEEPING);
            std::ptr::null_mut()
        }

        let address = STACKS_ADDRESS + class_of(stack_bytes) * CLASS_BYTES + offset;
        let len = mapping_bytes(stack_bytes);
        let start = map_anonymous(address, len, libc::MAP_STACK)?;
        let donor: &Donor = Box::leak(Box::new(Donor {
            mapping: start..start + len,
            is_pooled,
            phase: Phase::new(STARTING),
            handle: AtomicUsize::new(0),
            thread_pointer: AtomicUsize::new(0),
        }));
        let bottom = start + GUARD_BYTES;
        // SAFETY: The stack is mapped until the donor has been joined.
        let error = unsafe {
            let (mut attributes, mut handle) = (std::mem::zeroed(), 0);
            libc::mprotect(start as _, GUARD_BYTES, libc::PROT_NONE);
            libc::pthread_attr_init(&mut attributes);
            libc::pthread_attr_setstack(&mut attributes, bottom as _, donor.mapping.end - bottom);
            libc::pthread_create(&mut handle, &attributes, sleep, std::ptr::from_ref(donor) as _)
        };
        if error != 0 {
            // SAFETY: No thread uses the mapping.
            unsafe { libc::munmap(start as _, len) };
            return None;
        }
        donor.phase.wait_while(STARTING);
        Some(donor)
    }

    /// The lower part of its mapping, which begins with the guard.
    pub(super) fn fiber_stack(&self) -> Range<usize> {
        self.mapping.start..self.mapping.end - DONOR_BYTES
    }

    /// The bytes from [`Donor::handle`] to the end of the C library's memory for this thread.
    pub(super) fn bytes_above_handle(&self) -> usize {
        self.mapping.end - self.handle()
    }

    /// The value of `pthread_self` on this thread.
    pub(super) fn handle(&self) -> usize {
        self.handle.load(Relaxed)
    }

    pub(super) fn thread_pointer(&self) -> usize {
        self.thread_pointer.load(Relaxed)
    }

    /// Ends the thread and frees its mapping, unless a later run may need them.
    ///
    /// # Safety
    /// Its fiber must have ended.
    pub(super) unsafe fn release(&'static self) {
        if self.is_pooled {
            return;
        }
        self.phase.enter(RELEASED);
        // SAFETY: After the join, neither the fiber nor the donor uses the mapping.
        unsafe {
            libc::pthread_join(self.handle() as libc::pthread_t, std::ptr::null_mut());
            libc::munmap(self.mapping.start as _, self.mapping.len());
        }
    }
}
