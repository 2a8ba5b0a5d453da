//! The calls about the process and its machine. No answer depends on the real ones.

use seedbed_linux::machine::{self, MEMORY_BYTES, USER_ID};
use seedbed_linux::scheduling::are_random_flags;

use super::{CallResult, Errno, not_simulated};
use crate::linux::native::memory::{Plain, Word, page_bytes};
use crate::linux::process::Process;
use crate::linux::thread::{STACK_BYTES, Thread};

const OPEN_FILES_MAX: u64 = 1 << 20;
/// A program that sets a lower limit probably expects to reach it, and no limit is enforced.
const OPEN_FILES_MIN: u64 = 1024;

const PR_GET_AUXV: i32 = 0x4155_5856;

pub(super) fn dispatch(
    thread: &'static Thread,
    number: i64,
    all: &[Word; 6],
) -> Option<CallResult> {
    let [mut first, second, third, fourth, ..] = *all;
    let process = thread.process;
    Some(match number {
        libc::SYS_getrandom if !are_random_flags(third.int() as u32) => Err(Errno(libc::EINVAL)),
        libc::SYS_getrandom => first.bytes_mut(second.size()).map(|buffer| {
            process.fill_random(buffer);
            buffer.len()
        }),
        libc::SYS_getpid => Ok(process.id() as usize),
        libc::SYS_gettid => Ok(thread.id() as usize),
        libc::SYS_getppid => Ok(1),
        libc::SYS_getuid | libc::SYS_geteuid | libc::SYS_getgid | libc::SYS_getegid => {
            Ok(USER_ID as usize)
        }
        libc::SYS_getresuid | libc::SYS_getresgid => {
            all[..3].iter().try_for_each(|out| out.write(USER_ID)).map(|()| 0)
        }
        libc::SYS_setuid | libc::SYS_setgid => set_ids(&all[..1]),
        libc::SYS_setreuid | libc::SYS_setregid => set_ids(&all[..2]),
        libc::SYS_setresuid | libc::SYS_setresgid => set_ids(&all[..3]),
        libc::SYS_getgroups => Ok(0),
        libc::SYS_setgroups => Err(Errno(libc::EPERM)),
        libc::SYS_uname => describe_machine(process, first),
        libc::SYS_sysinfo => {
            first.write(machine::system_info(process.now(), MEMORY_BYTES)).map(|()| 0)
        }
        libc::SYS_getrusage => second.write(libc::rusage::zeroed()).map(|()| 0),
        libc::SYS_prlimit64 => change_limit(process, second.int() as u32, third, fourth),
        libc::SYS_prctl => match first.int() {
            PR_GET_AUXV => auxiliary_vector(second, third.size()),
            option => not_simulated(&format!("the option {option} of `prctl`")),
        },
        libc::SYS_exit_group => thread.exit(first.int()),
        libc::SYS_clone | libc::SYS_clone3 => not_simulated("a child process (`clone`)"),
        _ => return None,
    })
}

/// Returns the size of the vector. It omits the vDSO, whose clocks are real.
fn auxiliary_vector(out: Word, room: usize) -> CallResult {
    let vector = [[libc::AT_PAGESZ, page_bytes()], [libc::AT_CLKTCK, 100], [libc::AT_NULL, 0]];
    if room >= size_of_val(&vector) {
        out.write(vector)?;
    }
    Ok(size_of_val(&vector))
}

fn set_ids(ids: &[Word]) -> CallResult {
    let is_allowed = machine::may_assume_ids(ids.iter().map(|id| id.int() as u32));
    if is_allowed { Ok(0) } else { Err(Errno(libc::EPERM)) }
}

fn change_limit(process: &Process, resource: u32, new: Word, old: Word) -> CallResult {
    let initial = match resource {
        libc::RLIMIT_NOFILE => OPEN_FILES_MAX,
        libc::RLIMIT_STACK => STACK_BYTES as u64,
        libc::RLIMIT_CORE => 0,
        0..=libc::RLIMIT_RTTIME => libc::RLIM_INFINITY,
        _ => return Err(Errno(libc::EINVAL)),
    };
    let stored = process.limits.borrow().get(&resource).copied();
    let before = stored.unwrap_or(libc::rlimit { rlim_cur: initial, rlim_max: initial });
    if let Some(new) = new.read_optional::<libc::rlimit>() {
        if new.rlim_cur > new.rlim_max {
            return Err(Errno(libc::EINVAL));
        }
        if new.rlim_max > before.rlim_max {
            return Err(Errno(libc::EPERM));
        }
        let least = if resource == libc::RLIMIT_NOFILE { OPEN_FILES_MIN } else { initial };
        if new.rlim_cur < least {
            not_simulated(&format!("a lower limit for the resource {resource} of `setrlimit`"));
        }
        process.limits.borrow_mut().insert(resource, new);
    }
    old.write_optional(before);
    Ok(0)
}

fn describe_machine(process: &Process, mut out: Word) -> CallResult {
    let names = machine::system_names(&process.host_name());
    out.bytes_mut(names.len())?.copy_from_slice(&names);
    Ok(0)
}
