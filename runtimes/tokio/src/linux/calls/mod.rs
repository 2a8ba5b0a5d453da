//! The simulated system calls. Each follows its manual page of Linux.
//!
//! A call arrives from a replaced function of the C library, or from the seccomp filter. A call
//! that [`dispatch`] does not list ends the run as unknown. To add one, list it there, and compare
//! it with the real system in `runtimes/conformance`.

mod copy;
mod descriptors;
mod disk;
mod exec_flags;
mod files;
mod fixtures;
mod io;
#[cfg(target_arch = "x86_64")]
mod legacy;
mod locate;
mod locks;
mod mappings;
mod names;
mod paths;
mod pipes;
mod polling;
mod proc_files;
mod scheduling;
mod sharing;
pub(super) mod signals;
mod sockets;
mod status;
mod system;
mod waiting;

use seedbed_linux::catalog;
use seedbed_linux::errno::CallError;
use seedbed_linux::stalls::StallPoint;
use syscalls::Sysno;

pub(super) use self::io::{FIRST_DESCRIPTOR, Io};
pub(super) use self::names::resolve;
pub(super) use self::waiting::FutexKey;
use super::ending::Ending;
use super::native::Mode;
use super::native::memory::Word;
use super::thread::Thread;

/// The error code of a call that fails as it would on Linux.
///
/// The alignment puts it where a [`CallResult`] has its number. Otherwise each move of a result
/// would read parts of two recent writes, which stalls the processor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(align(8))]
pub(crate) struct Errno(pub(crate) i32);

pub(crate) type CallResult<T = usize> = Result<T, Errno>;

/// Ends the run as unknown, because the calling thread needs this feature.
#[cold]
fn not_simulated(feature: &str) -> ! {
    Thread::current().expect("a hosted thread").end_process(Ending::not_simulated(feature))
}

/// Applies the error of a shared rule.
#[inline(always)]
fn fail_call<T>(error: CallError) -> CallResult<T> {
    match error {
        CallError::Errno(code) => Err(Errno(code)),
        CallError::NotSimulated(feature) => not_simulated(&feature),
    }
}

/// Whether the call manages memory. The seccomp filter decides about those.
#[inline]
pub(super) fn manages_memory(number: i64) -> bool {
    use libc::{SYS_brk, SYS_madvise, SYS_mmap, SYS_mprotect, SYS_mremap, SYS_munmap};
    [SYS_brk, SYS_madvise, SYS_mmap, SYS_mprotect, SYS_mremap, SYS_munmap].contains(&number)
}

/// Simulates a call of hosted code, and returns its result or `-errno`. It may suspend the thread.
///
/// Most callers pass a constant number. Inlining then leaves only the code for that call.
#[inline(always)]
pub(super) fn simulate(number: i64, arguments: &[Word; 6]) -> isize {
    Mode::Simulator.enter();
    let thread = Thread::current().expect("hosted code runs on a hosted thread");
    let result = simulate_on(thread, number, arguments);
    Mode::Hosted.enter();
    result
}

#[inline(always)]
fn simulate_on(thread: &'static Thread, number: i64, arguments: &[Word; 6]) -> isize {
    if number != libc::SYS_clock_gettime && number != libc::SYS_gettimeofday {
        thread.clock_reads.set(0);
    }
    if let Some(result) = sharing::dispatch(thread, number, arguments) {
        return raw_result(result);
    }
    let may_switch = touches_shared_state(number, arguments);
    if may_switch {
        thread.maybe_switch(number, StallPoint::Before);
    }
    let result = raw_result(match dispatch(thread, number, arguments) {
        Ok(result) => exec_flags::record(thread.process, number, arguments, result),
        error => error,
    });
    sockets::await_local_delivery(thread);
    signals::deliver(thread);
    if may_switch {
        thread.maybe_switch(number, StallPoint::After);
    }
    result
}

/// Handles `clock_gettime` for the monotonic clock. Returns false, and does nothing, if the call
/// needs any other part of [`simulate`].
#[inline(always)]
pub(super) fn read_plain_clock(thread: &Thread, clock: i32, out: Word) -> bool {
    let is_plain = clock == libc::CLOCK_MONOTONIC
        && !out.is_null()
        && !thread.is_next_clock_read_a_wait()
        && !signals::has_pending(thread)
        && !thread.process.io.borrow().socket_table.has_local_output();
    if is_plain {
        thread.count_clock_read();
        let now = waiting::timespec_of(thread.process.read_clock(libc::CLOCK_MONOTONIC));
        // A bad address must count as a fault within the call.
        Mode::Simulator.during(|| out.write_optional(now));
    }
    is_plain
}

#[inline]
fn raw_result(result: CallResult) -> isize {
    match result {
        Ok(result) => result as isize,
        Err(Errno(code)) => -code as isize,
    }
}

/// Whether another thread could notice the order of this call and its own.
#[inline]
fn touches_shared_state(number: i64, arguments: &[Word; 6]) -> bool {
    match number {
        // Adding a line of output must not change the schedule.
        libc::SYS_write | libc::SYS_writev => arguments[0].int() > libc::STDERR_FILENO,
        libc::SYS_clock_gettime
        | libc::SYS_gettimeofday
        | libc::SYS_getrandom
        | libc::SYS_getpid
        | libc::SYS_gettid
        | libc::SYS_prctl
        | libc::SYS_rt_sigprocmask
        | libc::SYS_sched_getaffinity => false,
        _ => true,
    }
}

/// Each group returns `None` for the calls of the other groups.
#[inline(always)]
fn dispatch(thread: &'static Thread, number: i64, arguments: &[Word; 6]) -> CallResult {
    if let Some(result) = waiting::dispatch(thread, number, arguments) {
        return result;
    }
    if let Some(result) = polling::dispatch(thread, number, arguments) {
        return result;
    }
    if let Some(result) = sockets::dispatch_plain(thread, number, arguments) {
        return result;
    }
    if let Some(result) = sockets::dispatch(thread, number, arguments) {
        return result;
    }
    dispatch_rare(thread, number, arguments)
}

fn dispatch_rare(thread: &'static Thread, number: i64, arguments: &[Word; 6]) -> CallResult {
    if seedbed_linux::files::has_negative_offset(number, arguments.map(|word| word.size() as u64)) {
        return Err(Errno(libc::EINVAL));
    }
    let result = files::dispatch(thread, number, arguments)
        .or_else(|| descriptors::dispatch(thread, number, arguments))
        .or_else(|| paths::dispatch(thread, number, arguments))
        .or_else(|| scheduling::dispatch(thread, number, arguments))
        .or_else(|| signals::dispatch(thread, number, arguments))
        .or_else(|| system::dispatch(thread, number, arguments));
    #[cfg(target_arch = "x86_64")]
    let result = result.or_else(|| legacy::dispatch(thread, number, arguments));
    result.unwrap_or_else(|| {
        fail_call(catalog::answer_unhandled(Sysno::new(number as usize).map(|call| call.name())))
    })
}
