//! The settings of threads, and the calls that fail or are refused.

use std::path::Path;
use std::{io, mem, thread};

use libc::*;
use seedbed_linux::catalog::FAILING_CALLS;
use syscalls::Sysno;

use crate::harness::Transcript;

subjects![
    priorities_and_policies,
    affinity,
    thread_names,
    invalid_flags,
    failing_calls,
    a_program_survives_a_refused_call,
];

const MISSING_THREAD: i32 = i32::MAX;

fn priorities_and_policies(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let current = || unsafe { (getpriority(PRIO_PROCESS, 0), sched_getscheduler(0)) };
    unsafe {
        log.call(setpriority(PRIO_PROCESS, 0, 30));
        log.call(setpriority(PRIO_PROCESS, 0, 5));
        log.call(setpriority(9, 0, 19));
        log.call(sched_getscheduler(-1));
        log.call(sched_getscheduler(MISSING_THREAD));
        for (policy, sched_priority) in [(SCHED_FIFO, 1), (SCHED_RR, 0), (99, 0), (SCHED_BATCH, 0)]
        {
            log.call(sched_get_priority_max(policy));
            log.call(sched_setscheduler(0, policy, &sched_param { sched_priority }));
            log.call(sched_setparam(0, &sched_param { sched_priority }));
        }
        log.call(sched_rr_get_interval(0, &mut mem::zeroed()));
        for class in [2, 1, 7] {
            log.call(syscall(SYS_ioprio_set, 1, 0, (class << 13) + 5));
            log.call(syscall(SYS_ioprio_get, 1, 0));
        }
    }
    log.value(current());
    log.value(thread::spawn(current).join().unwrap());
    Ok(())
}

fn affinity(log: &mut Transcript, _: &Path) -> io::Result<()> {
    const BYTES: usize = size_of::<cpu_set_t>();
    unsafe {
        let [mut all, mut one]: [cpu_set_t; 2] = mem::zeroed();
        log.call(sched_setaffinity(0, BYTES, &one));
        log.call(sched_getaffinity(0, 3, &mut all));
        log.call(sched_getaffinity(MISSING_THREAD, BYTES, &mut all));
        log.call(sched_getaffinity(getpid(), BYTES, &mut all));
        let last = (0..8 * BYTES).rfind(|cpu| CPU_ISSET(*cpu, &all)).unwrap();
        CPU_SET(last, &mut one);
        log.call(sched_setaffinity(0, BYTES, &one));
        log.call(sched_getaffinity(0, BYTES, &mut all));
        log.value(CPU_EQUAL(&all, &one));
        log.value(sched_getcpu() as usize == last);
    }
    Ok(())
}

fn thread_names(log: &mut Transcript, _: &Path) -> io::Result<()> {
    nix::sys::prctl::set_name(c"a name of more than 15 bytes")?;
    log.value(nix::sys::prctl::get_name());
    log.value(thread::spawn(nix::sys::prctl::get_name).join().unwrap());
    Ok(())
}

fn invalid_flags(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let mut bytes = [0_u8; 4];
    unsafe {
        for flags in [GRND_NONBLOCK, GRND_RANDOM | GRND_INSECURE, 64] {
            log.call(getrandom(bytes.as_mut_ptr().cast(), bytes.len(), flags));
        }
        log.call(mlockall(MCL_ONFAULT));
        log.call(mlock2(bytes.as_ptr().cast(), 1, 8));
        log.call(syscall(SYS_membarrier, 3, 0, 0));
    }
    Ok(())
}

fn failing_calls(log: &mut Transcript, _: &Path) -> io::Result<()> {
    unsafe {
        log.call(syscall(9_999));
        log.call(chroot(c".".as_ptr()));
        // The length is invalid, so even a privileged process would change nothing.
        log.call(sethostname(c"".as_ptr(), 9_999));
    }
    Ok(())
}

/// This is a gap of both runtimes. A pass would claim a behaviour that Linux does not show.
fn a_program_survives_a_refused_call(log: &mut Transcript, _: &Path) -> io::Result<()> {
    log.call(unsafe { unshare(0) });
    Ok(())
}

#[test]
fn the_catalog_names_each_call_at_most_once() {
    let mut seen = std::collections::BTreeSet::new();
    for name in FAILING_CALLS.iter().flat_map(|group| group.names()) {
        assert!(name.parse::<Sysno>().is_ok() && seen.insert(name), "{name}");
    }
}
