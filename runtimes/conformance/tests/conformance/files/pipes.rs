//! A call on a pipe waits exactly when it does on Linux.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::thread;
use std::time::Duration;

use nix::sys::stat::Mode;

use super::support::open;
use crate::harness::{Runtime, Transcript, Trial};

subjects![
    some_calls_never_wait,
    a_named_pipe_without_a_writer_is_at_its_end,
    each_end_of_a_named_pipe_waits_for_the_other
];
verdict_subjects![close_does_not_end_a_wait, a_broken_write_reports_its_progress];

/// No stall is this long. A native run could not be sure of the order of its threads.
const PAUSE: Duration = Duration::from_secs(60);

fn some_calls_never_wait(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (reader, writer) = io::pipe()?;
    let [mut reader, mut writer] = [OwnedFd::from(reader), writer.into()].map(File::from);
    log.result(reader.read(&mut []));
    log.result(reader.read_at(&mut [0], 0));
    log.result(writer.write_at(&[0; 5000], 0));
    for length in [65_535, 1, 0] {
        log.result(writer.write(&vec![0; length]));
    }
    Ok(())
}

fn a_named_pipe_without_a_writer_is_at_its_end(log: &mut Transcript, _: &Path) -> io::Result<()> {
    nix::unistd::mkfifo("pipe", Mode::S_IRWXU)?;
    log.result(open("pipe", libc::O_NONBLOCK)?.read(&mut [0]));
    Ok(())
}

fn each_end_of_a_named_pipe_waits_for_the_other(log: &mut Transcript, _: &Path) -> io::Result<()> {
    for delays_ms in [[0, 20], [20, 0]] {
        let [of_reader, of_writer] = delays_ms.map(Duration::from_millis);
        nix::unistd::mkfifo("pipe", Mode::S_IRWXU)?;
        let reader = thread::spawn(move || {
            thread::sleep(of_reader);
            std::fs::read_to_string("pipe")
        });
        thread::sleep(of_writer);
        std::fs::write("pipe", "hello")?;
        std::fs::remove_file("pipe")?;
        log.result(reader.join().unwrap());
    }
    Ok(())
}

fn close_does_not_end_a_wait(runtime: Runtime) {
    let trial = Trial::new(runtime, |log, _| {
        let (reader, mut writer) = io::pipe()?;
        let (pipe, epoll) = (reader.as_raw_fd(), unsafe { libc::epoll_create1(0) });
        let read =
            thread::spawn(move || unsafe { libc::read(pipe, [0_u8].as_mut_ptr().cast(), 1) });
        let poll = thread::spawn(move || unsafe {
            libc::epoll_wait(epoll, &mut std::mem::zeroed(), 1, 3 * PAUSE.as_millis() as i32)
        });
        thread::sleep(PAUSE);
        drop(reader);
        unsafe { libc::close(epoll) };
        thread::sleep(PAUSE);
        log.value((writer.write(b"x").ok(), read.join().unwrap(), poll.join().unwrap()));
        Ok(())
    });
    assert_eq!(trial.run(0).texts(), ["(Some(1), 1, 0)"]);
}

fn a_broken_write_reports_its_progress(runtime: Runtime) {
    let trial = Trial::new(runtime, |log, _| {
        unsafe { libc::signal(libc::SIGPIPE, libc::SIG_IGN) };
        let (reader, mut writer) = io::pipe()?;
        thread::spawn(move || {
            thread::sleep(PAUSE);
            drop(reader);
        });
        log.result(writer.write(&vec![0; 1 << 17]));
        Ok(())
    });
    assert_eq!(trial.run(0).texts(), ["Ok(65536)"]);
}
