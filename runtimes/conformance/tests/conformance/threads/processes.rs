//! The ids of a process, its files in `/proc`, and the objects that it shares with its children.

use std::io::Write;
use std::os::fd::AsRawFd;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};
use std::{fs, io, mem, process, ptr, thread};

use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::{Pid, Uid, getgid, getuid, setgid, setgroups, setuid};

use crate::harness::{Runtime, Transcript, Trial};

subjects![
    a_process_keeps_its_ids,
    a_signal_outlasts_execve,
    kill_accepts_the_id_of_a_thread,
    proc_describes_the_process,
    system_v_memory_and_semaphores,
    a_robust_mutex_reports_its_dead_owner,
    a_descriptor_stands_for_a_child
];
verdict_subjects![proc_shows_no_real_value, a_failure_after_a_hidden_file_is_unknown];

const MOMENT: Duration = Duration::from_millis(30);

fn in_child(work: impl FnOnce()) -> Pid {
    let child = unsafe { libc::fork() };
    if child == 0 {
        work();
        unsafe { libc::_exit(0) };
    }
    Pid::from_raw(child)
}

fn a_process_keeps_its_ids(log: &mut Transcript, _: &Path) -> io::Result<()> {
    log.value((setgid(getgid()), setuid(getuid())));
    log.value((setuid(Uid::from_raw(0)), setgroups(&[])));
    Ok(())
}

fn proc_describes_the_process(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let id = process::id();
    log.value(std::env::current_exe()?.is_absolute());
    for folder in ["/proc/self".to_owned(), format!("/etc/../proc/{id}")] {
        let read = |name: &str| fs::read_to_string(format!("{folder}/{name}"));
        log.value(read("stat")?.split(' ').count());
        log.value(read("statm")?.split(' ').count());
        log.value(read("status")?.contains(&format!("\nPid:\t{id}\n")));
        log.value(fs::metadata(format!("{folder}/status"))?.is_file());
        log.result(read("no-such-file"));
    }
    log.value(fs::read_to_string("/proc/meminfo")?.starts_with("MemTotal:"));
    Ok(())
}

fn proc_shows_no_real_value(runtime: Runtime) {
    let trial = Trial::new(runtime, |log, _| {
        let (reader, _) = io::pipe()?;
        log.result(fs::read_link(format!("/proc/self/fd/{}", reader.as_raw_fd())));
        for name in ["sys/kernel/random/uuid", "uptime", "self/stat", "self/sched", "1/environ"] {
            log.result(fs::read_to_string(format!("/etc/../proc/{name}")));
        }
        Ok(())
    });
    assert_eq!(trial.run(0).texts(), trial.run(0).texts());
}

fn a_failure_after_a_hidden_file_is_unknown(runtime: Runtime) {
    let run = Trial::new(runtime, |_, _| fs::read("/proc/zoneinfo").map(drop)).run(0);
    assert!(run.is_not_simulated() && run.describe().contains("zoneinfo"), "{}", run.describe());
}

fn system_v_memory_and_semaphores(log: &mut Transcript, _: &Path) -> io::Result<()> {
    unsafe {
        let segment = libc::shmget(libc::IPC_PRIVATE, 56, 0o600);
        let shared = libc::shmat(segment, ptr::null(), 0).cast::<u8>();
        let mut status = mem::zeroed();
        log.call(libc::shmctl(segment, libc::IPC_STAT, &mut status));
        log.call(libc::shmctl(segment, libc::IPC_RMID, ptr::null_mut()));
        let age = UNIX_EPOCH.elapsed().unwrap().as_secs().abs_diff(status.shm_ctime as u64);
        log.value((status.shm_segsz, status.shm_nattch, status.shm_dtime, age < 60));

        let set = libc::semget(libc::IPC_PRIVATE, 1, 0o600);
        let change = |sem_op, flags: i32| {
            libc::semop(set, &mut libc::sembuf { sem_num: 0, sem_op, sem_flg: flags as i16 }, 1)
        };
        log.call(change(-1, libc::IPC_NOWAIT));
        let child = in_child(|| {
            thread::sleep(MOMENT);
            shared.write_volatile(7);
            change(1, 0);
        });
        log.call(change(-1, 0));
        log.value(shared.read_volatile());
        log.call(libc::semctl(set, 0, libc::IPC_RMID));
        log.call(libc::shmdt(shared.cast()));
        waitpid(child, None)?;
    }
    Ok(())
}

fn a_robust_mutex_reports_its_dead_owner(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (access, flags) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_SHARED | libc::MAP_ANON);
    let (reader, writer) = io::pipe()?;
    unsafe {
        let mutex = libc::mmap(ptr::null_mut(), 4096, access, flags, -1, 0).cast();
        let mut kind = mem::zeroed();
        libc::pthread_mutexattr_setpshared(&mut kind, libc::PTHREAD_PROCESS_SHARED);
        libc::pthread_mutexattr_setrobust(&mut kind, libc::PTHREAD_MUTEX_ROBUST);
        libc::pthread_mutex_init(mutex, &kind);
        let child = in_child(|| {
            libc::pthread_mutex_lock(mutex);
            drop(writer);
            thread::sleep(MOMENT);
        });
        io::read_to_string(reader)?;
        log.value(libc::pthread_mutex_lock(mutex));
        waitpid(child, None)?;
    }
    Ok(())
}

fn a_descriptor_stands_for_a_child(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let child = in_child(|| thread::sleep(Duration::from_secs(60)));
    unsafe {
        let file = libc::syscall(libc::SYS_pidfd_open, child.as_raw(), 0);
        log.call(libc::syscall(libc::SYS_pidfd_send_signal, file, libc::SIGTERM, 0_usize, 0));
        let mut info = mem::zeroed();
        log.call(libc::waitid(libc::P_PIDFD, file as u32, &mut info, libc::WEXITED));
        log.value((info.si_code, info.si_status()));
    }
    Ok(())
}

/// In some rounds, the signal finds the child at the entry of the call.
fn a_signal_outlasts_execve(log: &mut Transcript, _: &Path) -> io::Result<()> {
    for _ in 0..40 {
        let (reader, writer) = io::pipe()?;
        let child = in_child(|| {
            drop(writer);
            let _ = nix::unistd::execv(c"/bin/sleep", &[c"sleep", c"60"]);
        });
        io::read_to_string(reader)?;
        kill(child, Signal::SIGTERM)?;
        log.value(matches!(waitpid(child, None)?, WaitStatus::Signaled(..)));
    }
    Ok(())
}

fn kill_accepts_the_id_of_a_thread(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (reader, mut writer) = io::pipe()?;
    let child = in_child(|| {
        let second = thread::spawn(move || {
            write!(writer, "{}", nix::unistd::gettid()).unwrap();
            drop(writer);
            nix::unistd::pause();
        });
        second.join().unwrap();
    });
    let second = Pid::from_raw(io::read_to_string(reader)?.parse().unwrap());
    thread::sleep(MOMENT);
    kill(second, Signal::SIGTERM)?;
    log.value(matches!(waitpid(child, None)?, WaitStatus::Signaled(..)));
    Ok(())
}
