//! The calls about the process and its machine. No answer depends on the real ones.

use seedbed_linux::scheduling::are_random_flags;

use super::files::USER;
use super::{CallResult, Errno, not_simulated};
use crate::linux::ending::Ending;
use crate::linux::native::memory::{Plain, Word, page_bytes};
use crate::linux::process::Process;
use crate::linux::thread::{STACK_BYTES, Thread, Wait};

/// The memory that each host reports, all of it free.
const MEMORY_BYTES: u64 = 8 << 30;
const OPEN_FILES_MAX: u64 = 1 << 20;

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
        libc::SYS_getpid => Ok(process_id(process)),
        libc::SYS_gettid => Ok(process_id(process) + thread.number as usize),
        libc::SYS_getppid => Ok(1),
        libc::SYS_getuid | libc::SYS_geteuid | libc::SYS_getgid | libc::SYS_getegid => {
            Ok(USER as usize)
        }
        libc::SYS_umask => Ok(0o022),
        libc::SYS_uname => describe_machine(process, first),
        libc::SYS_sysinfo => describe_memory(first),
        libc::SYS_getrusage => second.write(libc::rusage::zeroed()).map(|()| 0),
        libc::SYS_prlimit64 => {
            let limit = match second.int() as u32 {
                libc::RLIMIT_NOFILE => OPEN_FILES_MAX,
                libc::RLIMIT_STACK => STACK_BYTES as u64,
                _ => libc::RLIM_INFINITY,
            };
            fourth.write_optional(libc::rlimit { rlim_cur: limit, rlim_max: limit });
            Ok(0)
        }
        libc::SYS_prctl => match first.int() {
            PR_GET_AUXV => auxiliary_vector(second, third.size()),
            option => not_simulated(&format!("the option {option} of `prctl`")),
        },
        // No signal ever arrives. The earlier action is the default, and no signal was blocked.
        libc::SYS_rt_sigaction => {
            third.write_optional([0_u64; 4]);
            Ok(0)
        }
        libc::SYS_rt_sigprocmask => {
            third.write_optional(0_u64);
            Ok(0)
        }
        libc::SYS_tgkill if third.int() == libc::SIGABRT => {
            thread.end_process(Ending::fault("a thread has aborted"))
        }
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

/// Differs between the boots of a host, as it would in reality.
pub(super) fn process_id(process: &Process) -> usize {
    1_000 * process.incarnation as usize
}

fn describe_memory(out: Word) -> CallResult {
    let mut memory = libc::sysinfo::zeroed();
    memory.mem_unit = 1;
    memory.totalram = MEMORY_BYTES;
    memory.freeram = MEMORY_BYTES;
    out.write(memory).map(|()| 0)
}

fn describe_machine(process: &Process, out: Word) -> CallResult {
    let mut names = libc::utsname::zeroed();
    let host = process.host.to_string();
    let fields = [
        (&mut names.sysname, "Linux"),
        (&mut names.nodename, &host),
        (&mut names.release, "6.1.0"),
        (&mut names.machine, std::env::consts::ARCH),
    ];
    for (field, text) in fields {
        for (letter, byte) in field.iter_mut().zip(text.bytes()) {
            *letter = byte as libc::c_char;
        }
    }
    out.write(names).map(|()| 0)
}

/// `std::process::exit` remembers its first caller in a static, and makes every later one pause.
pub(super) fn pause(thread: &Thread) -> CallResult {
    if thread.process.run.has_seen_exit.get() {
        thread.end_process(Ending::Exit("exits".to_owned()));
    }
    thread.wait_for(Wait::Time, None);
    unreachable!("no signal ever arrives")
}
