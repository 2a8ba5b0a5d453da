//! The one thread of a run that may start threads and processes.
//!
//! It exists before the seccomp filter, so that applies neither to it nor to its children. The
//! simulator waits while it works.

use std::panic::{self, AssertUnwindSafe};
use std::sync::atomic::{AtomicPtr, AtomicU32, Ordering};
use std::{mem, ptr, thread};

use super::rewind;
use super::traps::real_system_call;
use crate::linux::thread::STACK_BYTES;

// The phases of the thread.
const WORKING: u32 = 0;
const IDLE: u32 = 1;

#[unsafe(link_section = "seedbed_run")]
static PHASE: Phase = Phase::new(WORKING);
/// It points to a `&mut dyn FnMut()` on the stack of the waiting simulator.
#[unsafe(link_section = "seedbed_run")]
static JOB: AtomicPtr<()> = AtomicPtr::new(ptr::null_mut());

/// A number for whose change one real thread can wait. Its methods use no thread-local, not even
/// `errno`, because those of a donor belong to its fiber.
pub(super) struct Phase(AtomicU32);

impl Phase {
    pub(super) const fn new(phase: u32) -> Phase {
        Phase(AtomicU32::new(phase))
    }

    pub(super) fn enter(&'static self, phase: u32) {
        self.0.store(phase, Ordering::SeqCst);
        self.futex(libc::FUTEX_WAKE, 1);
    }

    pub(super) fn wait_while(&'static self, phase: u32) {
        while self.0.load(Ordering::SeqCst) == phase {
            self.futex(libc::FUTEX_WAIT, phase);
        }
    }

    fn futex(&'static self, operation: i32, value: u32) {
        let operation = (operation | libc::FUTEX_PRIVATE_FLAG) as usize;
        let arguments = [self.0.as_ptr() as usize, operation, value as usize, 0, 0, 0];
        // SAFETY: The word stays valid.
        unsafe { real_system_call(libc::SYS_futex, arguments) };
    }
}

/// Call this before the filter is installed.
pub(super) fn start() -> Result<(), String> {
    let spawned = thread::Builder::new().stack_size(STACK_BYTES).spawn(|| {
        // Only the simulator's thread handles signals.
        mask_all_signals(libc::SIG_BLOCK);
        loop {
            PHASE.enter(IDLE);
            PHASE.wait_while(IDLE);
            // SAFETY: `run` has stored the job, and sleeps during the call. So the job's borrows
            // last, and no value is used by two threads at once. The simulator's state does not
            // depend on its thread.
            unsafe { (*JOB.load(Ordering::SeqCst).cast::<&mut dyn FnMut()>())() };
        }
    });
    spawned.map_err(|error| format!("cannot start a thread: {error}"))?;
    PHASE.wait_while(WORKING);
    Ok(())
}

pub(super) fn mask_all_signals(how: i32) {
    // SAFETY: The set is initialised before its use.
    unsafe {
        let mut all = mem::zeroed();
        libc::sigfillset(&mut all);
        libc::pthread_sigmask(how, &all, ptr::null_mut());
    }
}

/// Runs `work` on this thread. It must not unwind.
pub(super) fn run<T>(work: impl FnOnce() -> T) -> T {
    rewind::rule_out();
    let (mut work, mut result) = (Some(work), None);
    let mut job: &mut dyn FnMut() = &mut || result = work.take().map(|work| work());
    JOB.store((&raw mut job).cast(), Ordering::SeqCst);
    PHASE.enter(WORKING);
    PHASE.wait_while(WORKING);
    result.expect("the job has run")
}

/// Runs the part of the simulator's step that starts a supervisor, and passes its panic on.
pub(crate) fn start_supervisor<T>(start: impl FnOnce() -> T) -> T {
    let result = run(|| {
        mask_all_signals(libc::SIG_UNBLOCK);
        // SAFETY: No handler runs. A write to a dead supervisor must fail, and not end the run.
        unsafe { libc::signal(libc::SIGPIPE, libc::SIG_IGN) };
        let result = panic::catch_unwind(AssertUnwindSafe(start));
        mask_all_signals(libc::SIG_BLOCK);
        share_core_with_simulator();
        result
    });
    result.unwrap_or_else(|payload| panic::resume_unwind(payload))
}

/// A supervisor runs on the core of the thread that has started it. A switch to it is much faster
/// on the same core.
fn share_core_with_simulator() {
    // SAFETY: The set has the given size.
    unsafe {
        let mut cores: libc::cpu_set_t = mem::zeroed();
        libc::sched_getaffinity(0, size_of_val(&cores), &mut cores);
        libc::sched_setaffinity(libc::getpid(), size_of_val(&cores), &cores);
    }
}
