//! Hosted threads that take turns on the simulator's thread.
//!
//! A *fiber* is a coroutine with its own thread-locals, which are those of its [`Donor`]. To resume
//! a fiber, the simulator switches to the fiber's stack and to the donor's thread pointer. That
//! needs no system call.

use std::cell::Cell;
use std::mem::ManuallyDrop;
use std::ops::Range;

use corosensei::stack::{Stack, StackPointer};
use corosensei::{Coroutine, CoroutineResult, Yielder};

use super::cpu::{set_thread_pointer, thread_pointer};
use super::donors::{Donor, GUARD_BYTES};
use super::statics::Statics;

thread_local! {
    static YIELDER: Cell<*const Yielder<(), ()>> = const { Cell::new(std::ptr::null()) };
    static SIMULATOR_POINTER: Cell<usize> = const { Cell::new(0) };
    static GUARD_START: Cell<usize> = const { Cell::new(0) };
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
}

impl Fiber {
    /// Creates a fiber that runs `body` when it is first resumed. Returns `None` if the machine
    /// cannot start another thread.
    pub(crate) fn new(
        statics: &'static Statics,
        stack_bytes: usize,
        body: impl FnOnce() + 'static,
    ) -> Option<Fiber> {
        let donor = Donor::take(stack_bytes)?;
        let (start, stack) = (donor.fiber_stack().start, FiberStack(donor.fiber_stack()));
        let coroutine = Coroutine::with_stack(stack, move |yielder, ()| {
            let simulator = thread_pointer();
            // SAFETY: The donor sleeps until `free`. This function uses no thread-local itself.
            unsafe { set_thread_pointer(donor.thread_pointer()) };
            run_body(yielder, simulator, start, || statics.with_thread(body));
            // SAFETY: This is the pointer of the running thread.
            unsafe { set_thread_pointer(simulator) };
        });
        Some(Fiber { coroutine: ManuallyDrop::new(coroutine), donor })
    }

    /// The value of `pthread_self` in the fiber.
    pub(crate) fn handle(&self) -> usize {
        self.donor.handle()
    }

    /// Runs the fiber until it suspends. Returns true if its body has ended instead. Its statics
    /// must be in place.
    ///
    /// The CPU mispredicts two returns for each frame that the simulator leaves after this call.
    /// The fiber therefore changes the thread pointer itself, so that callers can inline this.
    #[inline(always)]
    pub(crate) fn resume(&mut self) -> bool {
        self.coroutine.resume(()) == CoroutineResult::Return(())
    }

    /// Frees the donor and the stack of a fiber whose body has ended.
    pub(crate) fn free(self) {
        assert!(self.coroutine.done(), "the fiber still needs its stack");
        // SAFETY: The fiber has ended.
        unsafe { self.donor.release() };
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
