//! Keeps the thread of a run, its supervisors and their programs on one core.
//!
//! Only one of them runs at a time. On one core, a switch between them needs no interrupt.

use std::cell::RefCell;
use std::rc::{Rc, Weak};
use std::sync::{Mutex, PoisonError};

use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use nix::unistd::Pid;

const THIS_THREAD: Pid = Pid::from_raw(0);

/// The core of each lease in this process.
static LEASED: Mutex<Vec<usize>> = Mutex::new(Vec::new());

thread_local! {
    static OWN_LEASE: RefCell<Weak<CoreLease>> = const { RefCell::new(Weak::new()) };
}

/// Pins the current thread to one core until the lease is dropped.
#[derive(Debug)]
pub(super) struct CoreLease {
    core: usize,
    allowed_before: CpuSet,
}

impl CoreLease {
    /// The lease that all hosts of this thread's run share. `None` if the system forbids pinning,
    /// which only costs speed.
    pub(super) fn of_this_thread() -> Option<Rc<CoreLease>> {
        if let Some(lease) = OWN_LEASE.with_borrow(Weak::upgrade) {
            return Some(lease);
        }
        let lease = Rc::new(CoreLease::take()?);
        OWN_LEASE.set(Rc::downgrade(&lease));
        Some(lease)
    }

    /// Takes the core with the fewest leases. Among equals, the thread stays where it is, because
    /// the system's scheduler knows the load of other processes.
    fn take() -> Option<CoreLease> {
        let allowed_before = sched_getaffinity(THIS_THREAD).ok()?;
        let current = sched_getcpu().ok()?;
        let mut leased = LEASED.lock().unwrap_or_else(PoisonError::into_inner);
        let leases_of = |core: usize| leased.iter().filter(|other| **other == core).count();
        let allowed = (0..CpuSet::count()).filter(|core| allowed_before.is_set(*core) == Ok(true));
        let core = allowed.min_by_key(|core| (leases_of(*core), *core != current))?;

        let mut only = CpuSet::new();
        only.set(core).ok()?;
        sched_setaffinity(THIS_THREAD, &only).ok()?;
        leased.push(core);
        Some(CoreLease { core, allowed_before })
    }
}

impl Drop for CoreLease {
    fn drop(&mut self) {
        // If this fails, the thread merely stays on its core.
        let _ = sched_setaffinity(THIS_THREAD, &self.allowed_before);
        let mut leased = LEASED.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(index) = leased.iter().position(|core| *core == self.core) {
            leased.swap_remove(index);
        }
    }
}
