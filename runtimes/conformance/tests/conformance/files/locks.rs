//! The locks of `fcntl` that belong to a process, and waits for locks.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::AsRawFd;
use std::path::Path;
use std::time::Duration;

use libc::{F_OFD_GETLK, F_OFD_SETLK, F_OFD_SETLKW, F_RDLCK, F_SETLK, F_SETLKW, F_UNLCK, F_WRLCK};
use nix::errno::Errno;

use super::support::{PAGE, file_with, map, open};
use crate::harness::Transcript;

subjects![
    any_close_releases_the_locks_of_a_process,
    a_thread_waits_for_a_lock,
    a_lock_lasts_until_its_file_is_unmapped,
    a_process_waits_for_a_lock_and_sees_a_deadlock,
];

/// The range counts from the end of the file.
fn lock(file: &File, command: i32, kind: i32, [l_start, l_len]: [i64; 2]) -> nix::Result<[i64; 3]> {
    let (l_type, l_whence) = (kind as i16, libc::SEEK_END as i16);
    let mut lock = libc::flock { l_type, l_whence, l_start, l_len, l_pid: 0 };
    Errno::result(unsafe { libc::fcntl(file.as_raw_fd(), command, &mut lock) })?;
    Ok([lock.l_type.into(), lock.l_start, lock.l_len])
}

fn any_close_releases_the_locks_of_a_process(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (file, reader) = (file_with("lock", b"text")?, open("lock", libc::O_RDONLY)?);
    log.value(lock(&reader, F_SETLKW, F_WRLCK, [0, 1]));
    log.value(lock(&file, F_SETLKW, F_WRLCK, [-5, 1]));
    log.value(lock(&file, F_SETLK, F_WRLCK, [0, -2]));
    log.value(lock(&file, F_SETLKW, F_WRLCK, [-1, 5]));
    log.value(lock(&reader, F_OFD_GETLK, F_RDLCK, [0, 0]));
    log.value(lock(&reader, F_OFD_SETLK, F_RDLCK, [0, 0]));
    drop(File::open("lock")?);
    log.value(lock(&reader, F_OFD_SETLK, F_RDLCK, [0, 0]));
    Ok(())
}

fn a_thread_waits_for_a_lock(log: &mut Transcript, _: &Path) -> io::Result<()> {
    for command in [F_OFD_SETLKW, F_SETLKW] {
        let holder = file_with("lock", b"")?;
        let file = open("lock", libc::O_RDWR | libc::O_NONBLOCK)?;
        lock(&holder, F_OFD_SETLK, F_RDLCK, [0, 0])?;
        let waiter = std::thread::spawn(move || lock(&file, command, F_WRLCK, [7, 1]));
        std::thread::sleep(Duration::from_millis(50));
        log.value(waiter.is_finished());
        lock(&holder, F_OFD_SETLK, F_UNLCK, [7, 1])?;
        log.value(waiter.join().unwrap());
    }
    Ok(())
}

fn a_lock_lasts_until_its_file_is_unmapped(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (holder, file) = (file_with("lock", b"text")?, File::open("lock")?);
    holder.lock()?;
    let mapping = map(&holder, PAGE, libc::PROT_READ)?;
    drop(holder);
    let waiter = std::thread::spawn(move || file.lock());
    std::thread::sleep(Duration::from_millis(50));
    log.value(waiter.is_finished());
    unsafe { libc::munmap(mapping, PAGE) };
    log.result(waiter.join().unwrap());
    Ok(())
}

/// Both processes upgrade a shared lock. The later one fails and gives up, so the other gets it.
fn a_process_waits_for_a_lock_and_sees_a_deadlock(
    log: &mut Transcript,
    _: &Path,
) -> io::Result<()> {
    let (file, (mut reader, mut writer)) = (file_with("lock", b"")?, io::pipe()?);
    let upgrade =
        |file: File| lock(&file, F_SETLKW, F_WRLCK, [0, 0]).map_or_else(|e| e as i32, |_| 0);
    lock(&file, F_SETLK, F_RDLCK, [0, 0])?;
    if unsafe { libc::fork() } == 0 {
        lock(&file, F_SETLKW, F_RDLCK, [0, 0])?;
        writer.write_all(b"x")?;
        unsafe { libc::_exit(upgrade(file)) };
    }
    reader.read_exact(&mut [0])?;
    let (own, mut status) = (upgrade(file), 0);
    unsafe { libc::wait(&mut status) };
    let mut codes = [own, libc::WEXITSTATUS(status)];
    codes.sort();
    log.value(codes);
    Ok(())
}
