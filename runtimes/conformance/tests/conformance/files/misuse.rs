//! Invalid arguments, exhausted limits, and requests for devices.

use std::fs::{self, File};
use std::io::{self, Read, Seek, Write};
use std::os::fd::AsRawFd;
use std::path::Path;
use std::ptr;

use nix::sys::resource::{Resource, setrlimit};

use super::support::{PAGE, file_with, open};
use crate::harness::Transcript;

subjects![
    null_buffers_and_overflowing_offsets,
    a_read_into_protected_memory,
    a_creation_without_a_free_descriptor,
    requests_of_ioctl,
    a_pipe_that_sends_signals,
    a_pseudo_terminal,
];

fn null_buffers_and_overflowing_offsets(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (mut file, (mut reader, mut writer)) = (file_with("file", b"text")?, io::pipe()?);
    let (fd, mut bytes) = (file.as_raw_fd(), [0_u8; 4]);
    writer.write_all(b"x")?;
    unsafe {
        log.call(libc::read(fd, ptr::null_mut(), 1));
        log.call(libc::read(fd, ptr::null_mut(), 0));
        log.call(libc::pread(fd, ptr::null_mut(), 1, 4));
        log.call(libc::write(fd, ptr::null(), 1));
        log.call(libc::read(reader.as_raw_fd(), ptr::null_mut(), 1));
        log.call(libc::read(fd, bytes.as_mut_ptr().cast(), usize::MAX));
        log.call(libc::pread(fd, bytes.as_mut_ptr().cast(), 4, i64::MAX - 1));
        log.call(libc::pwrite(fd, bytes.as_ptr().cast(), 4, i64::MAX - 1));
    }
    log.value((file.stream_position()?, reader.read(&mut bytes)?));
    Ok(())
}

fn a_read_into_protected_memory(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (file, flags) = (file_with("file", b"text")?, libc::MAP_PRIVATE | libc::MAP_ANONYMOUS);
    let page = unsafe { libc::mmap(ptr::null_mut(), PAGE, libc::PROT_NONE, flags, -1, 0) };
    log.call(unsafe { libc::read(file.as_raw_fd(), page, 4) });
    Ok(())
}

fn a_creation_without_a_free_descriptor(log: &mut Transcript, _: &Path) -> io::Result<()> {
    fs::write("old", "text")?;
    setrlimit(Resource::RLIMIT_NOFILE, 32, 32)?;
    let files = Vec::from_iter((0..40).map_while(|_| File::open("old").ok()));
    log.outcome(File::create("new"));
    log.outcome(File::create("old"));
    drop(files);
    log.value((fs::exists("new")?, fs::read_to_string("old")?));
    Ok(())
}

fn requests_of_ioctl(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (mut file, (reader, mut writer)) = (file_with("file", b"text")?, io::pipe()?);
    file.read_exact(&mut [0])?;
    writer.write_all(b"xy")?;
    for fd in [file.as_raw_fd(), reader.as_raw_fd(), -1] {
        for request in [libc::FIONREAD, libc::FIONBIO, libc::FIOCLEX, libc::FIOASYNC, libc::TCGETS]
        {
            let mut value = [0; 16];
            log.call(unsafe { libc::ioctl(fd, request, value.as_mut_ptr()) });
            log.value(value[0]);
        }
    }
    log.call(unsafe { libc::ioctl(file.as_raw_fd(), libc::FIOASYNC, &1) });
    Ok(())
}

fn a_pipe_that_sends_signals(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (reader, _writer) = io::pipe()?;
    log.call(unsafe { libc::ioctl(reader.as_raw_fd(), libc::FIOASYNC, &1) });
    Ok(())
}

fn a_pseudo_terminal(log: &mut Transcript, _: &Path) -> io::Result<()> {
    log.outcome(open("/dev/ptmx", libc::O_RDWR | libc::O_NOCTTY));
    Ok(())
}
