//! `splice` and `sendfile` move bytes through a pipe.

use std::io::{self, Read, Seek, Write};
use std::os::fd::AsRawFd;
use std::path::Path;
use std::ptr::null_mut;
use std::{fs, thread};

use nix::errno::Errno;

use super::support::{file_with, open};
use crate::harness::Transcript;
use crate::sockets::raw::{settle, streams};

subjects![
    between_files_and_pipes,
    invalid_ends,
    a_proxy_between_sockets,
    a_full_pipe_delays_a_copy
];

fn splice(from: &impl AsRawFd, to: &impl AsRawFd, length: usize, flags: u32) -> nix::Result<isize> {
    let (from, to) = (from.as_raw_fd(), to.as_raw_fd());
    Errno::result(unsafe { libc::splice(from, null_mut(), to, null_mut(), length, flags) })
}

fn between_files_and_pipes(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (mut source, mut target) = (file_with("source", b"abcdefgh")?, file_with("target", b"")?);
    let (first, second, mut offset) = (io::pipe()?, io::pipe()?, 6);
    let (file, pipe) = (source.as_raw_fd(), first.1.as_raw_fd());
    log.value(splice(&source, &first.1, 2, 0));
    log.call(unsafe { libc::splice(file, &mut offset, pipe, null_mut(), 9, 0) });
    log.call(unsafe { libc::sendfile(pipe, file, null_mut(), 3) });
    log.value(splice(&first.0, &second.1, 99, 0));
    log.value(splice(&second.0, &target, 3, 0));
    let (file, pipe) = (target.as_raw_fd(), second.0.as_raw_fd());
    log.call(unsafe { libc::splice(pipe, null_mut(), file, &mut offset, 99, 0) });
    log.value(splice(&second.0, &target, 1, libc::SPLICE_F_NONBLOCK));
    drop(second.1);
    log.value(splice(&second.0, &target, 1, 0));
    log.value((offset, source.stream_position()?, target.stream_position()?));
    log.result(fs::read_to_string("target"));
    Ok(())
}

fn invalid_ends(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (file, (reader, mut writer)) = (file_with("file", b"text")?, io::pipe()?);
    writer.write_all(b"x")?;
    log.value(splice(&file, &file, 1, 0));
    log.value(splice(&file, &reader, 1, 0));
    log.value(splice(&reader, &writer, 1, 0));
    log.value(splice(&reader, &file, 0, 0));
    log.value(splice(&reader, &file, 1, 1 << 9));
    log.value(splice(&reader, &open("file", libc::O_RDONLY)?, 1, 0));
    log.value(splice(&reader, &open("file", libc::O_WRONLY | libc::O_APPEND)?, 1, 0));
    log.call(unsafe { libc::splice(reader.as_raw_fd(), &mut 0, file.as_raw_fd(), &mut 0, 1, 0) });
    drop(reader);
    log.value(splice(&file, &writer, 1, 0));
    Ok(())
}

/// Go's `io.Copy` and HAProxy work in this way.
fn a_proxy_between_sockets(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let sent = Vec::from_iter((0..300_000).map(|index| (index % 251) as u8));
    for ([mut client, front], [back, mut server]) in streams()?.into_iter().zip(streams()?) {
        let ((reader, writer), mut received, sent) = (io::pipe()?, Vec::new(), &sent);
        thread::scope(|scope| {
            scope.spawn(move || client.write_all(sent).unwrap());
            scope.spawn(move || while splice(&front, &writer, 1 << 20, 0).unwrap() > 0 {});
            scope.spawn(move || while splice(&reader, &back, 1 << 20, 0).unwrap() > 0 {});
            settle();
            log.result(server.read_to_end(&mut received));
        });
        log.value(received == *sent);
    }
    Ok(())
}

fn a_full_pipe_delays_a_copy(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (mut source, (mut reader, mut writer)) = (file_with("source", &[7; 200_000])?, io::pipe()?);
    let sender = thread::spawn(move || io::copy(&mut source, &mut writer));
    settle();
    log.value(sender.is_finished());
    log.result(io::copy(&mut reader, &mut file_with("target", b"")?));
    log.result(sender.join().unwrap());
    log.value(fs::read("target")? == fs::read("source")?);
    Ok(())
}
