//! Timeouts, threads and their synchronisation.

use std::cell::RefCell;
use std::io::{self, Write};
use std::os::fd::{AsRawFd, FromRawFd};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Barrier, Condvar, Mutex, mpsc};
use std::time::{Duration, Instant};

use crate::harness::Transcript;

subjects![timeouts, threads, c_thread_keys, c_condition_variable, epoll_modes, tokio_timers];

const PAUSE: Duration = Duration::from_millis(20);

fn timeouts(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let start = Instant::now();
    std::thread::sleep(PAUSE);
    let (_sender, receiver) = mpsc::channel::<()>();
    log.value(receiver.recv_timeout(PAUSE));
    let (mutex, condition) = (Mutex::new(()), Condvar::new());
    log.value(condition.wait_timeout_while(mutex.lock().unwrap(), PAUSE, |()| true).unwrap().1);
    log.value(start.elapsed() >= 3 * PAUSE);
    Ok(())
}

fn threads(log: &mut Transcript, _: &Path) -> io::Result<()> {
    struct Farewell(mpsc::Sender<&'static str>);
    impl Drop for Farewell {
        fn drop(&mut self) {
            std::thread::sleep(PAUSE);
            self.0.send("destructor").unwrap();
        }
    }
    thread_local!(static FAREWELL: RefCell<Option<Farewell>> = const { RefCell::new(None) });

    let (sender, farewells) = mpsc::channel();
    let barrier = Arc::new(Barrier::new(4));
    let mut handles = Vec::new();
    for number in 0..4 {
        let (sender, barrier) = (sender.clone(), barrier.clone());
        let builder = std::thread::Builder::new().name(format!("worker {number}"));
        handles.push(builder.spawn(move || {
            FAREWELL.set(Some(Farewell(sender)));
            barrier.wait();
            std::thread::current().name().map(str::to_owned)
        })?);
    }
    for handle in handles {
        log.value(handle.join().unwrap());
    }
    log.value(farewells.try_iter().count());
    Ok(())
}

fn c_thread_keys(log: &mut Transcript, folder: &Path) -> io::Result<()> {
    extern "C" fn write_file(path: *mut libc::c_void) {
        let path = unsafe { Box::from_raw(path.cast::<PathBuf>()) };
        std::fs::write(*path, "destroyed").unwrap();
    }
    let (mut key, path) = (0, Box::new(folder.join("file")));
    unsafe { libc::pthread_key_create(&mut key, Some(write_file)) };
    let store = move || unsafe { libc::pthread_setspecific(key, Box::into_raw(path).cast()) };
    log.value(std::thread::spawn(store).join().unwrap());
    log.result(std::fs::read_to_string(folder.join("file")));
    Ok(())
}

/// C libraries wait through these functions, which call `futex` directly.
fn c_condition_variable(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (mut mutex, mut condition) =
        (libc::PTHREAD_MUTEX_INITIALIZER, libc::PTHREAD_COND_INITIALIZER);
    let (mutex, condition) = (&raw mut mutex as usize, &raw mut condition as usize);
    unsafe {
        let mut deadline = std::mem::zeroed();
        libc::clock_gettime(libc::CLOCK_REALTIME, &mut deadline);
        libc::pthread_mutex_lock(mutex as _);
        log.value(libc::pthread_cond_timedwait(condition as _, mutex as _, &deadline));
        let signaller = std::thread::spawn(move || {
            libc::pthread_mutex_lock(mutex as _);
            libc::pthread_cond_signal(condition as _);
            libc::pthread_mutex_unlock(mutex as _)
        });
        log.value(libc::pthread_cond_wait(condition as _, mutex as _));
        libc::pthread_mutex_unlock(mutex as _);
        log.value(signaller.join().unwrap());
    }
    Ok(())
}

fn epoll_modes(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let epoll = unsafe { libc::epoll_create1(0) };
    let control = |operation, fd, events: i32| {
        let mut event = libc::epoll_event { events: events as u32, u64: 0 };
        match unsafe { libc::epoll_ctl(epoll, operation, fd, &mut event) } {
            0 => Ok(()),
            _ => Err(io::Error::last_os_error()),
        }
    };
    let wait = |milliseconds| {
        let mut event = libc::epoll_event { events: 0, u64: 0 };
        (unsafe { libc::epoll_wait(epoll, &mut event, 1, milliseconds) }, event.events)
    };

    for mode in [0, libc::EPOLLET, libc::EPOLLONESHOT] {
        let mut counter = unsafe { std::fs::File::from_raw_fd(libc::eventfd(0, 0)) };
        log.result(control(libc::EPOLL_CTL_MOD, counter.as_raw_fd(), libc::EPOLLIN));
        log.result(control(libc::EPOLL_CTL_ADD, counter.as_raw_fd(), libc::EPOLLIN | mode));
        log.result(control(libc::EPOLL_CTL_ADD, counter.as_raw_fd(), libc::EPOLLIN));
        log.value(wait(0));
        for _ in 0..2 {
            counter.write_all(&1_u64.to_ne_bytes())?;
            log.value([wait(0), wait(0)]);
        }
        log.result(control(libc::EPOLL_CTL_DEL, counter.as_raw_fd(), 0));
    }

    let timer = unsafe { libc::timerfd_create(libc::CLOCK_MONOTONIC, 0) };
    let mut setting: libc::itimerspec = unsafe { std::mem::zeroed() };
    setting.it_value.tv_nsec = PAUSE.as_nanos() as i64;
    unsafe { libc::timerfd_settime(timer, 0, &setting, std::ptr::null_mut()) };
    control(libc::EPOLL_CTL_ADD, timer, libc::EPOLLIN)?;
    log.value(wait(-1));
    let mut count = 0_u64;
    log.value((unsafe { libc::read(timer, (&raw mut count).cast(), 8) }, count, wait(0)));
    Ok(())
}

#[tokio::main(flavor = "current_thread")]
async fn tokio_timers(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let start = Instant::now();
    log.value(tokio::time::timeout(PAUSE, std::future::pending::<()>()).await);
    log.value(tokio::time::timeout(500 * PAUSE, tokio::time::sleep(PAUSE)).await);
    let mut interval = tokio::time::interval(PAUSE);
    for _ in 0..3 {
        interval.tick().await;
    }
    log.value(start.elapsed() >= 4 * PAUSE);
    Ok(())
}
