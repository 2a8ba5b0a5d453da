//! Clocks, sleeps and futexes.

use libc::{CLOCK_REALTIME, timespec};
use seedbed_linux::machine::ClockKind;

use super::{CallResult, Errno, not_simulated, sharing, signals};
use crate::linux::ending::Ending;
use crate::linux::native::memory::Word;
use crate::linux::native::statics::{is_in_system_library, is_private};
use crate::linux::process::Process;
use crate::linux::thread::{Thread, Wait};

const NANOSECONDS_PER_SECOND: u64 = 1_000_000_000;

/// A thread that waits this long for a lock of the C library ends the run. The owner has probably
/// crashed, and a real restart would have freed the lock.
const LIBRARY_WAIT_MAX_NS: u64 = 5 * NANOSECONDS_PER_SECOND;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FutexKey {
    address: usize,
    /// The number of the process, if the word is in its statics. Hosts can share any other word.
    owner: Option<u32>,
}

impl FutexKey {
    fn new(thread: &Thread, address: usize) -> FutexKey {
        FutexKey { address, owner: is_private(address).then_some(thread.process.number) }
    }
}

pub(super) fn dispatch(
    thread: &'static Thread,
    number: i64,
    all: &[Word; 6],
) -> Option<CallResult> {
    let [first, second, third, fourth, ..] = *all;
    Some(match number {
        libc::SYS_clock_gettime | libc::SYS_clock_getres | libc::SYS_clock_nanosleep
            if ClockKind::of(first.int()).is_none() =>
        {
            Err(Errno(libc::EINVAL))
        }
        libc::SYS_clock_gettime => second.write(read_clock(thread, first.int())).map(|()| 0),
        libc::SYS_futex if has_partial_bitset(second.int(), all[5].int()) => {
            not_simulated("a futex with a bit set")
        }
        libc::SYS_futex => futex(thread, first, second.int(), third.int() as u32, fourth),
        libc::SYS_gettimeofday => {
            let now = read_clock(thread, CLOCK_REALTIME);
            first.write_optional(libc::timeval { tv_sec: now.tv_sec, tv_usec: now.tv_nsec / 1000 });
            Ok(0)
        }
        libc::SYS_clock_getres => {
            second.write_optional(timespec_of(1));
            Ok(0)
        }
        libc::SYS_nanosleep => sleep(thread, libc::CLOCK_MONOTONIC, 0, first, second),
        libc::SYS_clock_nanosleep => sleep(thread, first.int(), second.int(), third, fourth),
        libc::SYS_sched_yield => {
            if !thread.count_poll() {
                thread.let_others_run();
            }
            Ok(0)
        }
        _ => return None,
    })
}

pub(super) fn nanoseconds(time: timespec) -> u64 {
    let seconds = u64::try_from(time.tv_sec).unwrap_or(0);
    seconds.saturating_mul(NANOSECONDS_PER_SECOND).saturating_add(time.tv_nsec as u64)
}

pub(super) fn timespec_of(nanoseconds: u64) -> timespec {
    timespec {
        tv_sec: (nanoseconds / NANOSECONDS_PER_SECOND) as i64,
        tv_nsec: (nanoseconds % NANOSECONDS_PER_SECOND) as i64,
    }
}

fn time_on(process: &Process, clock: i32) -> u64 {
    match ClockKind::of(clock) {
        Some(ClockKind::Wall) => process.wall_clock(),
        Some(ClockKind::Process(_) | ClockKind::Thread(_)) => process.cpu_time_ns.get(),
        Some(ClockKind::Monotonic) | None => process.now(),
    }
}

/// The monotonic time at which a clock will show `time`, unless it jumps meanwhile.
pub(super) fn deadline_on(process: &Process, clock: i32, time: u64) -> u64 {
    process.now().saturating_add(time.saturating_sub(time_on(process, clock)))
}

fn read_clock(thread: &Thread, clock: i32) -> timespec {
    thread.count_clock_read();
    timespec_of(time_on(thread.process, clock))
}

fn sleep(thread: &Thread, clock: i32, flags: i32, time: Word, left: Word) -> CallResult {
    let time: timespec = time.read()?;
    if time.tv_sec < 0 || time.tv_nsec as u64 >= NANOSECONDS_PER_SECOND {
        return Err(Errno(libc::EINVAL));
    }
    if !matches!(ClockKind::of(clock), Some(ClockKind::Wall | ClockKind::Monotonic)) {
        not_simulated("a sleep on a clock of CPU time");
    }
    let (process, time) = (thread.process, nanoseconds(time));
    let start = process.now();
    // A step of the wall clock moves an absolute deadline.
    let deadline = || match flags & libc::TIMER_ABSTIME {
        0 => start.saturating_add(time),
        _ => deadline_on(process, clock, time),
    };
    thread.count_poll();
    while signals::check(thread).is_ok() {
        thread.wait_for(Wait::Signal, Some(deadline()));
        if process.now() >= deadline() {
            return Ok(0);
        }
    }
    if flags & libc::TIMER_ABSTIME == 0 {
        left.write_optional(timespec_of(deadline().saturating_sub(process.now())));
    }
    Err(Errno(libc::EINTR))
}

fn has_partial_bitset(operation: i32, bits: i32) -> bool {
    let command = operation & libc::FUTEX_CMD_MASK;
    matches!(command, libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAKE_BITSET) && bits != -1
}

fn futex(
    thread: &'static Thread,
    word: Word,
    operation: i32,
    value: u32,
    time: Word,
) -> CallResult {
    let process = thread.process;
    let time = || time.read_optional().map(nanoseconds);
    let is_wall = operation & libc::FUTEX_CLOCK_REALTIME != 0;
    let deadline = match operation & libc::FUTEX_CMD_MASK {
        libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET => return Ok(wake(thread, word.size(), value)),
        libc::FUTEX_WAIT => time().map(|after| process.now().saturating_add(after)),
        libc::FUTEX_WAIT_BITSET => {
            let clock = if is_wall { CLOCK_REALTIME } else { libc::CLOCK_MONOTONIC };
            time().map(|at| deadline_on(process, clock, at))
        }
        other => not_simulated(&format!("the operation {other} of `futex`")),
    };
    // Threads that only wake each other must let time pass, too.
    thread.count_poll();
    if word.read::<u32>()? != value {
        return Err(Errno(libc::EAGAIN));
    }
    let is_early = || is_wall && time().is_some_and(|at| process.wall_clock() < at);
    match wait(thread, word.size(), deadline) {
        // The wall clock has stepped back. A spurious wake-up makes the caller wait again.
        Err(Errno(libc::ETIMEDOUT)) if is_early() => Ok(0),
        result => result,
    }
}

fn wait(thread: &'static Thread, address: usize, deadline: Option<u64>) -> CallResult {
    signals::check(thread)?;
    let key = FutexKey::new(thread, address);
    let futexes = &thread.process.run.futexes;
    let limit = is_in_system_library(address).then(|| thread.process.now() + LIBRARY_WAIT_MAX_NS);
    futexes.borrow_mut().entry(key).or_default().push(thread);
    thread.wait_for(Wait::Futex, deadline.or(limit));

    // A thread that is still listed has not been woken.
    let mut futexes = futexes.borrow_mut();
    let Some(waiters) = futexes.get_mut(&key) else { return Ok(0) };
    let Some(place) = waiters.iter().position(|other| std::ptr::eq(*other, thread)) else {
        return Ok(0);
    };
    waiters.remove(place);
    if waiters.is_empty() {
        futexes.remove(&key);
    }
    drop(futexes);
    if deadline.or(limit).is_none_or(|end| thread.process.now() < end) {
        // A signal has ended the wait. Another thread may have taken it meanwhile.
        return signals::check_restartable(thread).map(|()| 0);
    }
    if deadline.is_none() {
        let problem = "has waited for 5 s on a lock of the C library, which all hosts share";
        thread.end_process(Ending::shared_value(problem));
    }
    Err(Errno(libc::ETIMEDOUT))
}

/// Wakes up to `count` threads, oldest first, and returns their number.
fn wake(thread: &Thread, address: usize, count: u32) -> usize {
    let key = FutexKey::new(thread, address);
    let mut futexes = thread.process.run.futexes.borrow_mut();
    let Some(waiters) = futexes.get_mut(&key) else { return 0 };
    let woken: Vec<&Thread> = waiters.drain(..waiters.len().min(count as usize)).collect();
    if waiters.is_empty() {
        futexes.remove(&key);
    }
    drop(futexes);

    for waiter in &woken {
        wake_waiter(thread, waiter, address);
    }
    // On a real machine, a woken thread may overtake the one that has woken it.
    thread.let_others_run();
    woken.len()
}

/// Handles a `FUTEX_WAKE` for which a thread of another process waits. That process may have
/// crashed, so this wakes all threads, and counts only the caller's. Futexes allow spurious
/// wake-ups.
pub(super) fn wake_shared(thread: &Thread, address: usize, operation: i32) -> Option<usize> {
    if !matches!(operation & libc::FUTEX_CMD_MASK, libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET) {
        return None;
    }
    let (futexes, key) = (&thread.process.run.futexes, FutexKey { address, owner: None });
    let is_own = |waiter: &&Thread| waiter.process.number == thread.process.number;
    if futexes.borrow().get(&key)?.iter().all(is_own) {
        return None;
    }
    let waiters = futexes.borrow_mut().remove(&key)?;
    for waiter in &waiters {
        wake_waiter(thread, waiter, address);
    }
    Some(waiters.into_iter().filter(is_own).count())
}

fn wake_waiter(thread: &Thread, waiter: &Thread, address: usize) {
    waiter.wait.set(Wait::Nothing);
    if waiter.process.number == thread.process.number {
        return;
    }
    if is_in_system_library(address) {
        waiter.process.request_step();
    } else {
        sharing::wake(thread, waiter.process);
    }
}
