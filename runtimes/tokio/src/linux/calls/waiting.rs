//! Clocks, sleeps and futexes.

use libc::{CLOCK_REALTIME, timespec};
use seedbed_linux::futex::{ALL_BITS, FutexCall};
use seedbed_linux::machine::{ClockKind, SECOND_NS};
use seedbed_linux::time::{Deadline, Fraction, Timeout, is_cpu_clock, split_time};

use super::{CallResult, Errno, fail_call, not_simulated, sharing, signals};
use crate::linux::ending::Ending;
use crate::linux::native::memory::{HostedMemory, Word};
use crate::linux::native::statics::{is_in_system_library, is_private};
use crate::linux::thread::{Thread, Wait};

/// A thread that waits this long for a lock of the C library ends the run. The owner has probably
/// crashed, and a real restart would have freed the lock.
const LIBRARY_WAIT_MAX_NS: u64 = 5 * SECOND_NS;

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

#[inline(always)]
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
        libc::SYS_futex => futex(thread, all),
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

/// Reads a relative timeout. A null pointer means no limit.
pub(super) fn read_timeout(time: Word) -> CallResult<Timeout> {
    Timeout::read(&HostedMemory, time.size() as u64, Fraction::Nanoseconds).or_else(fail_call)
}

pub(super) fn timespec_of(time_ns: u64) -> timespec {
    let [tv_sec, tv_nsec] = split_time(time_ns, Fraction::Nanoseconds).map(|part| part as i64);
    timespec { tv_sec, tv_nsec }
}

#[inline]
fn read_clock(thread: &Thread, clock: i32) -> timespec {
    thread.count_clock_read();
    timespec_of(thread.process.read_clock(clock))
}

fn sleep(thread: &Thread, clock: i32, flags: i32, time: Word, left: Word) -> CallResult {
    let process = thread.process;
    let timeout = Timeout::of_sleep(&HostedMemory, process, clock, flags, time.size() as u64);
    let deadline = timeout.or_else(fail_call)?.deadline(process).expect("a sleep has a limit");
    if is_cpu_clock(clock) {
        not_simulated("a sleep on a clock of CPU time");
    }
    thread.count_poll();
    while signals::check(thread).is_ok() {
        thread.wait_until(Wait::Signal, Some(deadline));
        if deadline.is_due(process) {
            return Ok(0);
        }
    }
    if flags & libc::TIMER_ABSTIME == 0 {
        left.write_optional(timespec_of(deadline.left_ns(process)));
    }
    Err(Errno(libc::EINTR))
}

fn futex(thread: &'static Thread, all: &[Word; 6]) -> CallResult {
    let (word, arguments) = (all[0], all.map(|word| word.size() as u64));
    match FutexCall::decode(&HostedMemory, arguments).or_else(fail_call)? {
        FutexCall::Wake { count, bits: ALL_BITS } => Ok(wake(thread, word.size(), count)),
        FutexCall::Wait { expected, bits: ALL_BITS, timeout } => {
            let deadline = timeout.deadline(thread.process);
            // Threads that only wake each other must let time pass, too.
            thread.count_poll();
            if word.read::<u32>()? != expected {
                return Err(Errno(libc::EAGAIN));
            }
            wait(thread, word.size(), deadline)
        }
        FutexCall::Wake { .. } | FutexCall::Wait { .. } => not_simulated("a futex with a bit set"),
        FutexCall::Lock(_) | FutexCall::Unlock => {
            not_simulated("a mutex with priority inheritance")
        }
        FutexCall::Requeue { .. } => not_simulated("`FUTEX_REQUEUE`"),
    }
}

fn wait(thread: &'static Thread, address: usize, deadline: Option<Deadline>) -> CallResult {
    signals::check(thread)?;
    let key = FutexKey::new(thread, address);
    let futexes = &thread.process.run.futexes;
    let limit = is_in_system_library(address).then(|| thread.process.now() + LIBRARY_WAIT_MAX_NS);
    futexes.borrow_mut().entry(key).or_default().push(thread);
    let end = deadline.or(limit.map(Deadline::monotonic));
    thread.wait_until(Wait::Futex, end);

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
    if end.is_none_or(|end| !end.is_due(thread.process)) {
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
