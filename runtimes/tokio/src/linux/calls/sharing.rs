//! The calls that reach another process, through a value that a test has given to both.
//!
//! A waker writes to the `eventfd` of its runtime, or wakes a futex. Both give the other host a
//! step. No stall may delay them: after a crash of the caller, the task would count as woken, and
//! never run. Sockets and files belong to one host, and [`Process::find`] refuses them.

use super::io::Object;
use super::{CallResult, waiting};
use crate::linux::ending::Ending;
use crate::linux::native::memory::Word;
use crate::linux::native::statics;
use crate::linux::process::Process;
use crate::linux::thread::Thread;

#[inline(always)]
pub(super) fn dispatch(thread: &Thread, number: i64, all: &[Word; 6]) -> Option<CallResult> {
    let [first, second, third, ..] = *all;
    let owner = || thread.process.foreign_owner(first.int());
    match number {
        libc::SYS_futex => waiting::wake_shared(thread, first.size(), second.int()).map(Ok),
        libc::SYS_write => {
            let owner = owner()?;
            let id = owner.find(first.int()).ok()?;
            if !matches!(owner.io.borrow_mut().object(id), Ok(Object::Counter(_))) {
                return None;
            }
            wake(thread, owner);
            let bytes = second.bytes(third.size());
            Some(bytes.and_then(|bytes| owner.io.borrow_mut().add_to_counter(id, bytes)))
        }
        // The last waker of a runtime closes its descriptors. A debug build first looks at each.
        libc::SYS_fcntl if second.int() == libc::F_GETFD => {
            Some(owner()?.find(first.int()).map(|_| libc::FD_CLOEXEC as usize))
        }
        libc::SYS_close => {
            let owner = owner()?;
            wake(thread, owner);
            Some(owner.io.borrow_mut().close(first.int()))
        }
        _ => None,
    }
}

/// Gives another process a step, unless it has crashed.
pub(super) fn wake(thread: &Thread, other: &'static Process) {
    if !statics::has_symbols() {
        let problem = "wakes another host, which needs the symbols of the executable. Set `strip = \
                       \"debuginfo\"` in the profile";
        thread.end_process(Ending::shared_value(problem));
    }
    other.run.shares_values.set(true);
    other.request_step();
}
