//! The one thread of a run that may start threads and processes.
//!
//! It exists before the seccomp filter, so that applies neither to it nor to its children. The
//! simulator waits while it works.

use std::panic::{self, AssertUnwindSafe};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::mpsc::{self, Sender};
use std::{mem, ptr, thread};

use super::traps::real_system_call;
use crate::linux::thread::STACK_BYTES;

/// A job is never freed, because hosted code may already run at its end.
type Job = &'static mut (dyn FnMut() + Send);

#[unsafe(link_section = "seedbed_run")]
static JOBS: OnceLock<Sender<Job>> = OnceLock::new();

/// A number for whose change one real thread can wait. Its methods use no thread-local, not even
/// `errno`, because those of a donor belong to its fiber.
pub(super) struct Phase(AtomicU32);

impl Phase {
    pub(super) fn new(phase: u32) -> Phase {
        Phase(AtomicU32::new(phase))
    }

    pub(super) fn enter(&'static self, phase: u32) {
        self.0.store(phase, Ordering::SeqCst);
        self.futex(libc::FUTEX_WAKE, 1);
    }

    /// Returns the new phase.
    pub(super) fn wait_while(&'static self, phase: u32) -> u32 {
        while self.0.load(Ordering::SeqCst) == phase {
            self.futex(libc::FUTEX_WAIT, phase);
        }
        self.0.load(Ordering::SeqCst)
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
    let (sender, jobs) = mpsc::channel::<Job>();
    JOBS.get_or_init(|| sender);
    let spawned = thread::Builder::new().stack_size(STACK_BYTES).spawn(move || {
        // Donors inherit the mask, so only the simulator's thread handles signals.
        mask_all_signals(libc::SIG_BLOCK);
        for job in jobs {
            job();
        }
    });
    spawned.map(drop).map_err(|error| format!("cannot start a thread: {error}"))
}

fn mask_all_signals(how: i32) {
    // SAFETY: The set is initialised before its use.
    unsafe {
        let mut all = mem::zeroed();
        libc::sigfillset(&mut all);
        libc::pthread_sigmask(how, &all, ptr::null_mut());
    }
}

/// The caller must then wait for a [`Phase`] that the job changes.
pub(super) fn submit(job: Job) {
    JOBS.get().and_then(|jobs| jobs.send(job).ok()).expect("the thread runs");
}

/// Runs the part of the simulator's step that starts a supervisor, and passes its panic on.
pub(crate) fn start_supervisor<T>(start: impl FnOnce() -> T) -> T {
    const WORKING: u32 = 0;
    const DONE: u32 = 1;
    let (mut start, mut result) = (Some(start), None);
    let mut work =
        || result = start.take().map(|start| panic::catch_unwind(AssertUnwindSafe(start)));
    // SAFETY: The caller sleeps during the call, so the borrows last, and no value is used by two
    // threads at once. The simulator's state does not depend on its thread.
    let work = unsafe { mem::transmute::<&mut dyn FnMut(), Job>(&mut work) };
    let phase: &Phase = Box::leak(Box::new(Phase::new(WORKING)));
    submit(Box::leak(Box::new(move || {
        mask_all_signals(libc::SIG_UNBLOCK);
        // SAFETY: No handler runs. A write to a dead supervisor must fail, and not end the run.
        unsafe { libc::signal(libc::SIGPIPE, libc::SIG_IGN) };
        work();
        mask_all_signals(libc::SIG_BLOCK);
        share_core_with_simulator();
        phase.enter(DONE);
    })));
    phase.wait_while(WORKING);
    result.expect("the job has run").unwrap_or_else(|payload| panic::resume_unwind(payload))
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
