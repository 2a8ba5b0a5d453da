//! Hosted threads that take turns on the simulator's thread.
//!
//! A *fiber* is a coroutine with its own thread-locals. Only the C library can create those, so
//! each fiber has a *donor*: a real thread that sleeps for its whole life. To resume a fiber, the
//! simulator switches to the fiber's stack and to the donor's thread pointer. That needs no system
//! call.
//!
//! One mapping holds both stacks. From the top: the donor's thread-locals, the donor's stack, the
//! fiber's stack, and a guard. The C library therefore reports correct bounds to hosted code.

use std::cell::Cell;
use std::ffi::c_void;
use std::mem::ManuallyDrop;
use std::ops::Range;

use std::sync::atomic::{AtomicUsize, Ordering};

use corosensei::stack::{Stack, StackPointer};
use corosensei::{Coroutine, CoroutineResult, Yielder};

use super::cpu::{set_thread_pointer, thread_pointer};
use super::memory::map_anonymous;
use super::statics::Statics;
use super::unfiltered::{self, Phase};

/// Stacks follow each other from this address, so that they lie at the same place in every run.
const STACKS_ADDRESS: usize = 0x2000_0000_0000;
const GUARD_BYTES: usize = 64 << 10;
const DONOR_BYTES: usize = 1 << 20;

// The phases of a donor.
const STARTING: u32 = 0;
const SLEEPING: u32 = 1;
const RELEASED: u32 = 2;
const FAILED: u32 = 3;

#[unsafe(link_section = "seedbed_run")]
static NEXT_STACK: AtomicUsize = AtomicUsize::new(STACKS_ADDRESS);

thread_local! {
    static YIELDER: Cell<*const Yielder<(), ()>> = const { Cell::new(std::ptr::null()) };
    static SIMULATOR_POINTER: Cell<usize> = const { Cell::new(0) };
    static GUARD_START: Cell<usize> = const { Cell::new(0) };
}

struct Donor {
    mapping: Range<usize>,
    phase: Phase,
    handle: AtomicUsize,
    thread_pointer: AtomicUsize,
}

fn start_donor(donor: &'static Donor) {
    extern "C" fn sleep(donor: *mut c_void) -> *mut c_void {
        // SAFETY: `start_donor` has passed a `&'static Donor`.
        let donor = unsafe { &*donor.cast::<Donor>() };
        // An allocator prepares for each new thread. That must not count as hosted code.
        drop(std::hint::black_box(Box::new(0_u8)));
        // SAFETY: The call has no preconditions.
        donor.handle.store(unsafe { libc::pthread_self() } as usize, Ordering::SeqCst);
        donor.thread_pointer.store(thread_pointer(), Ordering::SeqCst);
        donor.phase.enter(SLEEPING);
        donor.phase.wait_while(SLEEPING);
        std::ptr::null_mut()
    }

    let bottom = donor.mapping.start + GUARD_BYTES;
    // SAFETY: The stack is mapped until the donor has been joined.
    let error = unsafe {
        let (mut attributes, mut handle) = (std::mem::zeroed(), 0);
        libc::mprotect(donor.mapping.start as _, GUARD_BYTES, libc::PROT_NONE);
        libc::pthread_attr_init(&mut attributes);
        libc::pthread_attr_setstack(&mut attributes, bottom as _, donor.mapping.end - bottom);
        libc::pthread_create(&mut handle, &attributes, sleep, std::ptr::from_ref(donor) as _)
    };
    if error != 0 {
        donor.phase.enter(FAILED);
    }
}

/// The lower part of a donor's mapping.
struct FiberStack(Range<usize>);

// SAFETY: The range is aligned to pages, begins with the guard, and outlives the coroutine.
unsafe impl Stack for FiberStack {
    #[inline]
    fn base(&self) -> StackPointer {
        StackPointer::new(self.0.end).expect("a mapped address")
    }

    fn limit(&self) -> StackPointer {
        StackPointer::new(self.0.start).expect("a mapped address")
    }
}

/// A hosted thread. Dropping it leaks its stack and its donor, because other memory may still point
/// to them.
pub(crate) struct Fiber {
    coroutine: ManuallyDrop<Coroutine<(), (), (), FiberStack>>,
    donor: &'static Donor,
    statics: &'static Statics,
}

impl Fiber {
    /// Creates a fiber that runs `body` when it is first resumed. Returns `None` if the machine
    /// cannot start another thread.
    pub(crate) fn new(
        statics: &'static Statics,
        stack_bytes: usize,
        body: impl FnOnce() + 'static,
    ) -> Option<Fiber> {
        let len = GUARD_BYTES + stack_bytes.next_multiple_of(GUARD_BYTES) + DONOR_BYTES;
        let address = NEXT_STACK.fetch_add(len, Ordering::Relaxed);
        let start = map_anonymous(address, len, libc::MAP_STACK)?;
        let donor: &Donor = Box::leak(Box::new(Donor {
            mapping: start..start + len,
            phase: Phase::new(STARTING),
            handle: AtomicUsize::new(0),
            thread_pointer: AtomicUsize::new(0),
        }));
        unfiltered::submit(Box::leak(Box::new(|| start_donor(donor))));
        if donor.phase.wait_while(STARTING) == FAILED {
            return None;
        }

        let stack = FiberStack(start..start + len - DONOR_BYTES);
        let coroutine = Coroutine::with_stack(stack, move |yielder, ()| {
            let simulator = thread_pointer();
            // SAFETY: The donor sleeps until `free`. This function uses no thread-local itself.
            unsafe { set_thread_pointer(donor.thread_pointer.load(Ordering::Relaxed)) };
            run_body(yielder, simulator, start, || statics.with_thread(body));
            // SAFETY: This is the pointer of the running thread.
            unsafe { set_thread_pointer(simulator) };
        });
        Some(Fiber { coroutine: ManuallyDrop::new(coroutine), donor, statics })
    }

    /// The value of `pthread_self` in the fiber.
    pub(crate) fn handle(&self) -> usize {
        self.donor.handle.load(Ordering::Relaxed)
    }

    /// Runs the fiber until it suspends. Returns true if its body has ended instead.
    ///
    /// The CPU mispredicts two returns for each frame that the simulator leaves after this call.
    /// The fiber therefore changes the thread pointer itself, so that callers can inline this.
    #[inline(always)]
    pub(crate) fn resume(&mut self) -> bool {
        self.statics.during(
            #[inline(always)]
            || self.coroutine.resume(()) == CoroutineResult::Return(()),
        )
    }

    /// Ends the donor and frees the stack of a fiber whose body has ended.
    pub(crate) fn free(self) {
        assert!(self.coroutine.done(), "the fiber still needs its stack");
        self.donor.phase.enter(RELEASED);
        // SAFETY: After the join, neither the fiber nor the donor uses the mapping.
        unsafe {
            libc::pthread_join(self.handle() as libc::pthread_t, std::ptr::null_mut());
            libc::munmap(self.donor.mapping.start as _, self.donor.mapping.len());
        }
    }
}

/// The part of a fiber that uses its thread-locals.
#[inline(never)]
fn run_body(yielder: &Yielder<(), ()>, simulator: usize, guard_start: usize, body: impl FnOnce()) {
    YIELDER.set(yielder);
    SIMULATOR_POINTER.set(simulator);
    GUARD_START.set(guard_start);
    body();
    YIELDER.set(std::ptr::null());
}

/// Returns from [`Fiber::resume`]. The call itself returns when the fiber is resumed again.
#[inline(never)]
pub(crate) fn suspend() {
    // SAFETY: The yielder lies on the stack of the running fiber, and is set only during its body.
    let yielder = unsafe { YIELDER.get().as_ref() }.expect("only a fiber can suspend");
    let own = thread_pointer();
    // SAFETY: Each pointer belongs to the side that runs next. No thread-local is used in between.
    unsafe {
        set_thread_pointer(SIMULATOR_POINTER.get());
        yielder.suspend(());
        set_thread_pointer(own);
    }
}

/// Whether the address lies in the guard below the running fiber's stack.
pub(super) fn is_in_guard(address: usize) -> bool {
    (GUARD_START.get()..GUARD_START.get() + GUARD_BYTES).contains(&address)
        && !YIELDER.get().is_null()
}
