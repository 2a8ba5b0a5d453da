//! Connects the calls of a hosted thread to `seedbed_linux::scheduling`, and keeps its name.

use std::cell::Cell;

use seedbed_linux::machine::CPUS;
use seedbed_linux::memory::CallerMemory;
use seedbed_linux::scheduling::{self, SchedulingCall, ThreadSettings};

use super::{CallResult, fail_call};
use crate::linux::native::memory::{HostedMemory, Word};
use crate::linux::native::overrides::donor_id;
use crate::linux::thread::{NAME_BYTES, Thread};

pub(super) fn dispatch(
    thread: &'static Thread,
    number: i64,
    all: &[Word; 6],
) -> Option<CallResult> {
    Some(match (number, all[0].int()) {
        (libc::SYS_prctl, libc::PR_SET_NAME) => set_name(thread, all[1]),
        (libc::SYS_prctl, libc::PR_GET_NAME) => all[1].write(thread.name.get()).map(|()| 0),
        _ => match scheduling::answer(number, &HostedCall { thread, arguments: *all })? {
            Ok(value) => Ok(value as usize),
            Err(error) => fail_call(error),
        },
    })
}

fn set_name(thread: &Thread, text: Word) -> CallResult {
    let mut name = [0; NAME_BYTES];
    for (index, byte) in name[..NAME_BYTES - 1].iter_mut().enumerate() {
        *byte = text.item::<u8>(index).read()?;
        if *byte == 0 {
            break;
        }
    }
    thread.name.set(name);
    Ok(0)
}

struct HostedCall {
    thread: &'static Thread,
    arguments: [Word; 6],
}

impl SchedulingCall for HostedCall {
    fn arguments(&self) -> [u64; 6] {
        self.arguments.map(|word| word.size() as u64)
    }

    fn memory(&self) -> &dyn CallerMemory {
        &HostedMemory
    }

    fn settings(&self, id: i32) -> Option<&Cell<ThreadSettings>> {
        if id == 0 {
            return Some(&self.thread.settings);
        }
        let process = self.thread.process;
        let found = process.find_thread(|thread| thread.id() == id);
        // Functions such as `pthread_setaffinity_np` pass the id that the C library has stored.
        let found = found.or_else(|| process.find_thread(|thread| donor_id(thread) == id));
        Some(&found?.settings)
    }

    fn cpus(&self) -> u32 {
        CPUS
    }
}
