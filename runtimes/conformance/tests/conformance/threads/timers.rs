//! Each timer runs on its own clock.

use std::fs::File;
use std::io::{self, Read};
use std::os::fd::{AsRawFd, FromRawFd};
use std::path::Path;
use std::time::{Duration, Instant, UNIX_EPOCH};
use std::{mem, ptr, thread};

use libc::{
    CLOCK_MONOTONIC, CLOCK_PROCESS_CPUTIME_ID, CLOCK_REALTIME, TIMER_ABSTIME, itimerspec, timespec,
};
use serde_json::json;

use crate::harness::{Runtime, Transcript, Trial};

subjects![
    a_sleep_uses_no_cpu_time,
    a_timer_of_cpu_time_ignores_a_sleep,
    a_timer_queues_one_signal_with_its_value,
    a_timerfd_works_through_a_duplicate,
    invalid_timers_and_futexes,
];
verdict_subjects![a_deadline_follows_the_wall_clock];

fn milliseconds(count: i64) -> timespec {
    timespec { tv_sec: 0, tv_nsec: count * 1_000_000 }
}

fn every(period: timespec) -> itimerspec {
    itimerspec { it_interval: period, it_value: period }
}

/// Starts a timer with a blocked signal. Returns a function that takes the signal without waiting.
fn start_timer(clock: i32, period: timespec) -> impl Fn() -> Option<libc::siginfo_t> {
    unsafe {
        let (mut set, mut timer) = (mem::zeroed(), mem::zeroed());
        libc::sigaddset(&mut set, libc::SIGRTMIN());
        libc::sigprocmask(libc::SIG_BLOCK, &set, ptr::null_mut());
        let mut event: libc::sigevent = mem::zeroed();
        event.sigev_signo = libc::SIGRTMIN();
        event.sigev_value.sival_ptr = ptr::without_provenance_mut(42);
        assert_eq!(libc::timer_create(clock, &mut event, &mut timer), 0);
        assert_eq!(libc::timer_settime(timer, 0, &every(period), ptr::null_mut()), 0);
        move || {
            let mut info = mem::zeroed();
            (libc::sigtimedwait(&set, &mut info, &milliseconds(0)) > 0).then_some(info)
        }
    }
}

fn a_sleep_uses_no_cpu_time(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let [mut before, mut after] = [milliseconds(0); 2];
    log.call(unsafe { libc::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &mut before) });
    thread::sleep(Duration::from_millis(100));
    log.call(unsafe { libc::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &mut after) });
    log.value(after.tv_nsec - before.tv_nsec < 50_000_000);
    log.call(unsafe { libc::clock_gettime(99, &mut after) });
    Ok(())
}

fn a_timer_of_cpu_time_ignores_a_sleep(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let take_signal = start_timer(CLOCK_PROCESS_CPUTIME_ID, milliseconds(30));
    thread::sleep(Duration::from_millis(100));
    log.value(take_signal().is_some());
    while take_signal().is_none() {}
    Ok(())
}

fn a_timer_queues_one_signal_with_its_value(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let take_signal = start_timer(CLOCK_MONOTONIC, milliseconds(10));
    thread::sleep(Duration::from_millis(105));
    log.value(take_signal().map(|info| (info.si_code, unsafe { info.si_value().sival_ptr })));
    // The timer may expire again meanwhile, but not that often.
    log.value(std::iter::from_fn(take_signal).count() < 5);
    Ok(())
}

fn a_timerfd_works_through_a_duplicate(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let mut copy =
        unsafe { File::from_raw_fd(libc::timerfd_create(CLOCK_MONOTONIC, 0)) }.try_clone()?;
    let setting = every(milliseconds(10));
    log.call(unsafe { libc::timerfd_settime(copy.as_raw_fd(), 0, &setting, ptr::null_mut()) });
    log.result(copy.read(&mut [0; 16]));
    thread::sleep(Duration::from_millis(35));
    let mut count = [0; 8];
    copy.read_exact(&mut count)?;
    log.value(u64::from_le_bytes(count) >= 3);
    Ok(())
}

fn invalid_timers_and_futexes(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (valid, invalid, words) = (milliseconds(1), milliseconds(1_000), [0_u32; 2]);
    for (offset, operation, value, time, bits) in [
        (0, libc::FUTEX_WAIT, 0, valid, 0),
        (0, libc::FUTEX_WAIT, 1, valid, 0),
        (0, libc::FUTEX_WAIT, 1, invalid, 0),
        (1, libc::FUTEX_WAKE, 1, valid, 0),
        (0, libc::FUTEX_WAIT_BITSET, 0, valid, 0),
        (0, libc::FUTEX_WAIT_BITSET, 0, valid, -1),
        (0, libc::FUTEX_WAKE | libc::FUTEX_CLOCK_REALTIME, 1, valid, 0),
    ] {
        let word = words.as_ptr().wrapping_byte_add(offset);
        log.call(unsafe { libc::syscall(libc::SYS_futex, word, operation, value, &time, 0, bits) });
    }
    unsafe {
        log.call(libc::ppoll(ptr::null_mut(), 0, &invalid, ptr::null()));
        log.call(libc::timerfd_create(CLOCK_PROCESS_CPUTIME_ID, 0));
        log.call(libc::timerfd_create(CLOCK_MONOTONIC, 1));
        let (timer, mut setting) = (libc::timerfd_create(CLOCK_MONOTONIC, 0), mem::zeroed());
        for (flags, period) in [(0, valid), (8, valid), (0, invalid)] {
            log.call(libc::timerfd_settime(timer, flags, &every(period), ptr::null_mut()));
        }
        log.call(libc::timerfd_gettime(timer, &mut setting));
        log.value(setting.it_interval.tv_nsec);
    }
    Ok(())
}

/// Waits in the way that its input names, until the wall clock has advanced by 100 s.
fn wait_for_the_wall_clock(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (start, now) = (Instant::now(), UNIX_EPOCH.elapsed().unwrap());
    let end = timespec { tv_sec: now.as_secs() as i64 + 100, tv_nsec: now.subsec_nanos().into() };
    match &*log.input {
        "futex" => unsafe {
            let mut semaphore = mem::zeroed();
            libc::sem_init(&mut semaphore, 0, 0);
            libc::sem_timedwait(&mut semaphore, &end);
        },
        "sleep" => unsafe {
            libc::clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &end, ptr::null_mut());
        },
        _ => unsafe {
            let timer = libc::timerfd_create(CLOCK_REALTIME, 0);
            let setting = itimerspec { it_interval: milliseconds(0), it_value: end };
            libc::timerfd_settime(timer, TIMER_ABSTIME, &setting, ptr::null_mut());
            File::from_raw_fd(timer).read_exact(&mut [0; 8])?;
        },
    }
    log.text(start.elapsed().as_secs_f64().round());
    Ok(())
}

fn a_deadline_follows_the_wall_clock(runtime: Runtime) {
    for wait in ["futex", "sleep", "timerfd"] {
        for (by, seconds) in [("-30s", "130"), ("30s", "70")] {
            let step = json!([{ "clock_step": { "at": "5s", "select": "n1", "by": by } }]);
            let trial = Trial::new(runtime, wait_for_the_wall_clock).input(wait).faults(step);
            assert_eq!(trial.run(0).texts(), [seconds], "{wait}");
        }
    }
}
