//! A waker that reveals where a future waits.
//!
//! A pending future keeps a clone of the waker of its latest poll. During that clone, the stack has
//! all `async` functions that wait for it.

use std::ptr;
use std::task::{RawWaker, RawWakerVTable, Waker};

use crate::linux::hangs;

static TABLE: RawWakerVTable = RawWakerVTable::new(clone, |_| {}, |_| {}, |_| {});

fn clone(_: *const ()) -> RawWaker {
    hangs::note_task_place();
    RawWaker::new(ptr::null(), Waker::noop().vtable())
}

/// It wakes nothing.
pub(crate) fn waker() -> Waker {
    // SAFETY: No function of the table uses the pointer.
    unsafe { Waker::new(ptr::null(), &TABLE) }
}
