//! The resource limits of a program. They do not depend on the `ulimit` of the caller's shell.
//!
//! A process cannot raise a hard limit. If the caller's is too low, it stands in for the fixed
//! value, and the program still reads the fixed one.

use nix::errno::Errno;
use nix::libc::RLIM_INFINITY;
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use syscalls::Sysno;

use super::{Call, CallResult, SUCCESS};
use crate::linux::native::kernel;
use crate::linux::supervisor::Supervisor;
use crate::linux::tracee::Tracee;
use crate::linux::usage::THREADS_MAX;

/// The soft and hard limits of a new program. That of the stack decides all addresses.
const LIMITS: [(Resource, u64); 16] = [
    (Resource::RLIMIT_AS, RLIM_INFINITY),
    (Resource::RLIMIT_CORE, 0),
    (Resource::RLIMIT_CPU, RLIM_INFINITY),
    (Resource::RLIMIT_DATA, RLIM_INFINITY),
    (Resource::RLIMIT_FSIZE, RLIM_INFINITY),
    (Resource::RLIMIT_LOCKS, RLIM_INFINITY),
    (Resource::RLIMIT_MEMLOCK, 8 << 20),
    (Resource::RLIMIT_MSGQUEUE, 819_200),
    (Resource::RLIMIT_NICE, 0),
    (Resource::RLIMIT_NOFILE, 4096),
    // A run is unknown before it reaches this limit, which Linux does not apply to root.
    (Resource::RLIMIT_NPROC, 2 * THREADS_MAX as u64),
    (Resource::RLIMIT_RSS, RLIM_INFINITY),
    (Resource::RLIMIT_RTPRIO, 0),
    (Resource::RLIMIT_RTTIME, RLIM_INFINITY),
    (Resource::RLIMIT_SIGPENDING, 4096),
    (Resource::RLIMIT_STACK, 8 << 20),
];
/// A program may not lower these limits. They depend on real time, or concern the simulated disk.
const NOT_SIMULATED: [Resource; 2] = [Resource::RLIMIT_CPU, Resource::RLIMIT_FSIZE];

/// The value that the real kernel enforces in place of `fixed`.
fn enforced(resource: Resource, fixed: u64) -> u64 {
    getrlimit(resource).map_or(fixed, |(_, hard)| fixed.min(hard))
}

/// Frees the supervisor from the caller's soft limits. Its user namespace inherits some of them.
pub(in crate::linux) fn raise_own_limits() -> nix::Result<()> {
    for (resource, _) in LIMITS.into_iter().filter(|(_, fixed)| *fixed > 0) {
        let (_, hard) = getrlimit(resource)?;
        setrlimit(resource, hard, hard)?;
    }
    Ok(())
}

/// Gives the current process the limits of a program.
pub(in crate::linux) fn set_program_limits() -> nix::Result<()> {
    for (resource, fixed) in LIMITS {
        let value = enforced(resource, fixed);
        setrlimit(resource, value, value)?;
    }
    Ok(())
}

/// Names the caller's hard limits that are too low. A program that reaches one runs differently.
pub(in crate::linux) fn describe_low_limits() -> String {
    let mut low = Vec::new();
    for (resource, fixed) in LIMITS {
        let value = enforced(resource, fixed);
        if value < fixed {
            low.push(format!("{resource:?} {value}"));
        }
    }
    if low.is_empty() { "sufficient".to_owned() } else { low.join(", ") }
}

impl Supervisor {
    pub(super) fn limit_call(&mut self, call: &Call) -> Option<CallResult> {
        let [first, second, third, fourth, ..] = call.arguments;
        Some(match call.name {
            Sysno::getrlimit | Sysno::setrlimit if second == 0 => Err(Errno::EFAULT),
            Sysno::getrlimit => self.exchange_limit(call, call.process, first, 0, second),
            Sysno::setrlimit => self.exchange_limit(call, call.process, first, second, 0),
            Sysno::prlimit64 => match first as i32 {
                0 => self.exchange_limit(call, call.process, second, third, fourth),
                // Process 1 is the supervisor.
                1 => Err(Errno::EPERM),
                _ => self.exchange_limit(call, Tracee::from_argument(first), second, third, fourth),
            },
            _ => return None,
        })
    }

    /// Sets a limit from the address `new`, and writes the previous one to `old`. Each may be null.
    fn exchange_limit(
        &mut self,
        call: &Call,
        process: Tracee,
        number: u64,
        new: u64,
        old: u64,
    ) -> CallResult {
        let limit = LIMITS.into_iter().find(|(resource, _)| *resource as u32 == number as u32);
        let (resource, fixed) = limit.ok_or(Errno::EINVAL)?;
        let most = enforced(resource, fixed);
        let mut wanted = None;
        if new != 0 {
            let [soft, hard] = call.thread.read_words(new)?;
            if soft > hard {
                return Err(Errno::EINVAL);
            }
            if hard > fixed {
                return Err(Errno::EPERM);
            }
            if soft < fixed && NOT_SIMULATED.contains(&resource) {
                return self.refuse(&format!("setrlimit with {resource:?}"));
            }
            wanted = Some([soft.min(most), hard.min(most)]);
        }
        let previous = kernel::exchange_limit(process.0, resource, wanted)?;
        let shown = previous.map(|value| if value == most { fixed } else { value });
        call.thread.write_words(old, shown).and(SUCCESS)
    }
}
