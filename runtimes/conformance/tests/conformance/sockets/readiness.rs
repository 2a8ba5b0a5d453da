//! The results of `poll`, `epoll` and `select`.

use std::io::{self, Write};
use std::net::Shutdown;
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::net::UnixStream;
use std::path::Path;

use libc::{AF_INET, SOCK_STREAM};
use nix::poll::PollTimeout;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};
use nix::sys::select::{FdSet, select};
use nix::sys::time::TimeVal;

use super::raw::{
    MOMENT, bind, connect, events, get, listen, open, settle, streams, tcp_pair, udp_pair,
};
use crate::harness::Transcript;

subjects![
    events_of_each_state,
    select_counts_down,
    close_does_not_wake_a_reader,
    epoll_outlives_its_descriptor
];

#[track_caller]
fn report(log: &Transcript, socket: &impl AsFd) -> io::Result<()> {
    settle();
    let fd = socket.as_fd();
    let (epoll, mut found) = (Epoll::new(EpollCreateFlags::empty())?, [EpollEvent::empty()]);
    let wanted = EpollFlags::EPOLLIN | EpollFlags::EPOLLOUT | EpollFlags::EPOLLRDHUP;
    epoll.add(fd, EpollEvent::new(wanted, 0xabc))?;
    epoll.wait(&mut found, PollTimeout::ZERO)?;

    let mut set = FdSet::new();
    set.insert(fd);
    let [mut readers, mut writers, mut urgent] = [set; 3];
    select(None, &mut readers, &mut writers, &mut urgent, &mut TimeVal::new(0, 0))?;
    log.value((
        events(&fd),
        found[0].events(),
        [readers, writers, urgent].map(|set| set.contains(fd)),
    ));
    Ok(())
}

fn events_of_each_state(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let refused = open(AF_INET, SOCK_STREAM | libc::SOCK_NONBLOCK);
    report(log, &refused)?;
    log.value(connect(&refused, "127.0.0.1", 1));
    report(log, &refused)?;
    log.value(get(&refused, libc::SOL_SOCKET, libc::SO_ERROR));
    report(log, &refused)?;

    let listener = open(AF_INET, SOCK_STREAM);
    bind(&listener, "127.0.0.1", 0)?;
    listen(&listener)?;
    report(log, &listener)?;
    log.call(unsafe { libc::shutdown(listener.as_raw_fd(), libc::SHUT_RD) });
    report(log, &listener)?;

    let (mut client, _) = tcp_pair()?;
    report(log, &client)?;
    client.write_all(b"late")?;
    report(log, &client)?;

    let (sender, _) = udp_pair("127.0.0.1")?;
    sender.send(b"x")?;
    report(log, &sender)?;

    let (mut one, other) = UnixStream::pair()?;
    other.shutdown(Shutdown::Write)?;
    report(log, &one)?;
    one.write_all(b"unread")?;
    drop(other);
    report(log, &one)
}

fn select_counts_down(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let mut time = TimeVal::new(0, 20_000);
    log.value((select(0, None, None, None, &mut time), time));
    log.value(select(-1, None, None, None, &mut time));

    let (client, server) = tcp_pair()?;
    std::thread::spawn(move || {
        settle();
        drop(client);
    });
    let (mut readers, mut time) = (FdSet::new(), TimeVal::new(99, 0));
    readers.insert(server.as_fd());
    log.value((select(None, &mut readers, None, None, &mut time), time.tv_sec() / 10));
    Ok(())
}

fn epoll_outlives_its_descriptor(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (mut peer, own) = UnixStream::pair()?;
    let (epoll, duplicate) = (Epoll::new(EpollCreateFlags::empty())?, own.try_clone()?);
    epoll.add(&own, EpollEvent::new(EpollFlags::EPOLLIN, 1))?;
    epoll.add(&duplicate, EpollEvent::new(EpollFlags::EPOLLIN, 2))?;
    let fd = epoll.0.as_raw_fd();
    let waiter = std::thread::spawn(move || {
        let mut found = [libc::epoll_event { events: 0, u64: 0 }; 2];
        unsafe { libc::epoll_wait(fd, found.as_mut_ptr(), 2, -1) > 0 }
    });
    std::thread::sleep(10 * MOMENT);
    epoll.delete(&own)?;
    drop(epoll);
    settle();
    log.value(waiter.is_finished());
    peer.write_all(b"x")?;
    log.value(waiter.join().unwrap());
    Ok(())
}

/// A program that closes a socket to stop its reading thread hangs on Linux.
fn close_does_not_wake_a_reader(log: &mut Transcript, _: &Path) -> io::Result<()> {
    for [peer, own] in streams()? {
        let fd = own.as_raw_fd();
        let reader =
            std::thread::spawn(move || unsafe { libc::read(fd, [0_u8].as_mut_ptr().cast(), 1) });
        std::thread::sleep(10 * MOMENT);
        drop(own);
        settle();
        log.value((reader.is_finished(), events(&peer)));
        drop(peer);
        log.value(reader.join().unwrap());
    }
    Ok(())
}
