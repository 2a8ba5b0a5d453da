//! Connects the calls of a traced thread to `seedbed_linux::scheduling`.

use std::cell::Cell;

use nix::libc;
use seedbed_linux::memory::CallerMemory;
use seedbed_linux::scheduling::{self, SchedulingCall, ThreadSettings};
use syscalls::Sysno;

use super::{Call, CallResult, Outcome};
use crate::linux::supervisor::Supervisor;
use crate::linux::tracee::Tracee;

const PR_SET_SYSCALL_USER_DISPATCH: i32 = 59;
/// These options of `prctl` would hide calls or the time stamp counter from the supervisor.
const EVASIVE_OPTIONS: [(i32, &str); 3] = [
    (libc::PR_SET_SECCOMP, "`PR_SET_SECCOMP`"),
    (libc::PR_SET_TSC, "`PR_SET_TSC`"),
    (PR_SET_SYSCALL_USER_DISPATCH, "`PR_SET_SYSCALL_USER_DISPATCH`"),
];

impl Supervisor {
    pub(super) fn scheduling_call(&mut self, call: &Call) -> Option<CallResult> {
        let option = call.arguments[0] as i32;
        if call.name == Sysno::prctl
            && let Some((_, name)) = EVASIVE_OPTIONS.iter().find(|(own, _)| *own == option)
        {
            return Some(self.refuse(name));
        }
        let traced = TracedCall { supervisor: self, call };
        Some(match scheduling::answer(call.name.id().into(), &traced)? {
            Ok(value) => Ok(Outcome::Return(value.into())),
            Err(error) => self.fail_call(error),
        })
    }
}

struct TracedCall<'a> {
    supervisor: &'a Supervisor,
    call: &'a Call,
}

impl SchedulingCall for TracedCall<'_> {
    fn arguments(&self) -> [u64; 6] {
        self.call.arguments
    }

    fn memory(&self) -> &dyn CallerMemory {
        &self.call.thread
    }

    fn settings(&self, thread: i32) -> Option<&Cell<ThreadSettings>> {
        let id = if thread == 0 { self.call.thread } else { Tracee::from_argument(thread as u64) };
        Some(&self.supervisor.threads.get(&id)?.settings)
    }

    fn cpus(&self) -> u32 {
        self.supervisor.launch.cpus
    }
}
