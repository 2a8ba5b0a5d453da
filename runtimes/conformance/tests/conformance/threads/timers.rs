//! Each timer runs on its own clock.

use std::fs::File;
use std::io::{self, Read};
use std::os::fd::{AsRawFd, FromRawFd};
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};
use std::{mem, ptr, thread};

use libc::{CLOCK_MONOTONIC, CLOCK_PROCESS_CPUTIME_ID, itimerspec, timespec};
use serde_json::json;

use crate::harness::{Runtime, Transcript, Trial};

subjects![
    a_sleep_uses_no_cpu_time,
    a_timer_of_cpu_time_ignores_a_sleep,
    a_timer_queues_one_signal_with_its_value,
    a_timerfd_works_through_a_duplicate
];
verdict_subjects![a_deadline_follows_the_wall_clock_back];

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

fn a_deadline_follows_the_wall_clock_back(runtime: Runtime) {
    let trial = Trial::new(runtime, |log, _| {
        let seconds = || UNIX_EPOCH.elapsed().unwrap().as_secs() as i64;
        let deadline = timespec { tv_sec: seconds() + 10, tv_nsec: 0 };
        unsafe {
            let mut semaphore = mem::zeroed();
            libc::sem_init(&mut semaphore, 0, 0);
            log.call(libc::sem_timedwait(&mut semaphore, &deadline));
        }
        log.value(seconds() >= deadline.tv_sec);
        Ok(())
    });
    let step = json!([{ "clock_step": { "at": "5s", "select": "n1", "by": "-30s" } }]);
    assert_eq!(trial.faults(step).run(0).texts(), ["Err(ETIMEDOUT)", "true"]);
}
