//! Handlers, masks, and the calls that a signal interrupts.

use std::io::{self, Read, Write};
use std::os::fd::AsFd;
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::time::Duration;
use std::{ptr, thread};

use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::signal::Signal::{SIGURG, SIGUSR1, SIGUSR2};
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, raise, sigaction};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use tokio::signal::unix::{SignalKind, signal};

use crate::harness::Transcript;

subjects![
    a_handler_follows_the_mask,
    a_handler_interrupts_waits,
    tokio_receives_a_raised_signal,
    a_signalfd_ends_a_poll
];

static HANDLED: AtomicU32 = AtomicU32::new(0);

/// Counts each SIGUSR1. Returns whether the signal had its default action.
fn install_counter(flags: SaFlags) -> io::Result<bool> {
    extern "C" fn count(_: i32) {
        HANDLED.fetch_add(1, SeqCst);
    }
    let action = SigAction::new(SigHandler::Handler(count), flags, SigSet::empty());
    Ok(matches!(unsafe { sigaction(SIGUSR1, &action) }?.handler(), SigHandler::SigDfl))
}

/// Sends SIGUSR1 to the calling thread, again and again, while it runs `wait`.
fn under_signals(wait: impl FnOnce()) {
    let waiter = unsafe { libc::pthread_self() };
    let (waiting, ended) = std::sync::mpsc::channel();
    let sender = thread::spawn(move || {
        while ended.recv_timeout(Duration::from_millis(20)).is_err() {
            unsafe { libc::pthread_kill(waiter, libc::SIGUSR1) };
        }
    });
    wait();
    waiting.send(()).unwrap();
    sender.join().unwrap();
}

fn a_handler_follows_the_mask(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let set = SigSet::from(SIGUSR1);
    log.value(install_counter(SaFlags::empty())?);
    log.value((raise(SIGUSR1), &HANDLED));
    set.thread_block()?;
    log.value((raise(SIGUSR1), raise(SIGUSR1), &HANDLED));
    log.value((set.thread_unblock(), &HANDLED));

    set.thread_block()?;
    log.value((raise(SIGUSR1), set.wait(), &HANDLED));
    log.value(install_counter(SaFlags::SA_RESETHAND)?);
    log.value((raise(SIGUSR1), SigSet::empty().suspend(), &HANDLED));
    log.value(install_counter(SaFlags::empty())?);
    log.value(raise(SIGURG));
    log.call(unsafe { libc::kill(libc::getpid(), 99) });
    Ok(())
}

fn a_handler_interrupts_waits(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (mut reader, mut writer) = io::pipe()?;
    install_counter(SaFlags::empty())?;
    under_signals(|| log.result(reader.read(&mut [0])));

    install_counter(SaFlags::SA_RESTART)?;
    let minute = libc::timespec { tv_sec: 60, tv_nsec: 0 };
    under_signals(|| log.call(unsafe { libc::nanosleep(&minute, ptr::null_mut()) }));
    under_signals(|| log.value(poll(&mut [], 60_000_u16)));
    thread::spawn(move || {
        thread::sleep(Duration::from_millis(80));
        writer.write_all(b"x")
    });
    under_signals(|| log.result(reader.read(&mut [0])));
    Ok(())
}

fn tokio_receives_a_raised_signal(log: &mut Transcript, _: &Path) -> io::Result<()> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let mut reload = signal(SignalKind::hangup())?;
        log.call(unsafe { libc::raise(libc::SIGHUP) });
        log.value(reload.recv().await);
        Ok(())
    })
}

fn a_signalfd_ends_a_poll(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let set = SIGUSR1 | SIGUSR2 | SIGURG;
    set.thread_block()?;
    let file = SignalFd::with_flags(&set, SfdFlags::SFD_NONBLOCK)?;
    let wait = |time: u16| poll(&mut [PollFd::new(file.as_fd(), PollFlags::POLLIN)], time);
    log.value((wait(0), file.read_signal()?.is_some()));
    under_signals(|| log.value(wait(60_000)));
    log.value(file.read_signal()?.map(|info| (info.ssi_signo, info.ssi_code)));

    raise(SIGUSR2).and(raise(SIGURG))?;
    log.value(nix::unistd::read(&file, &mut [0; 100]));
    log.value(nix::unistd::read(&file, &mut [0; 1000]));
    log.value(wait(0));
    Ok(())
}
