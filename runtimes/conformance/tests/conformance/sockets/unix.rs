//! Unix sockets: names, waits, datagrams, and descriptors in messages.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::Shutdown;
use std::os::fd::{AsRawFd, FromRawFd};
use std::os::unix::net::{UnixDatagram, UnixListener, UnixStream};
use std::path::Path;
use std::thread;

use nix::sys::socket::{self, Backlog, UnixAddr};

use super::raw::{MOMENT, Received, get, open, receive, send, settle, tcp_pair};
use crate::harness::Transcript;

subjects![names, timeouts, a_full_backlog, long_and_many_writes, datagrams, passed_descriptors];

fn names(log: &mut Transcript, folder: &Path) -> io::Result<()> {
    let (path, moved) = (folder.join("admin"), folder.join("moved"));
    log.outcome(UnixStream::connect(&path));
    let listener = UnixListener::bind(&path)?;
    fs::rename(&path, &moved)?;
    let mut client = UnixStream::connect(&moved)?;
    log.value(client.peer_addr()?.as_pathname() == Some(&path));
    log.value(client.local_addr()?.is_unnamed());
    log.value(get(&client, libc::SOL_SOCKET, libc::SO_PEERCRED)?[0] as u32 == std::process::id());
    log.result(UnixDatagram::unbound()?.connect(&moved));
    drop(listener);
    log.result(client.read(&mut [0]));
    log.outcome(UnixStream::connect(&moved));
    log.outcome(UnixListener::bind(&moved));

    let unnamed = open(libc::AF_UNIX, libc::SOCK_STREAM);
    socket::bind(unnamed.as_raw_fd(), &UnixAddr::new_unnamed())?;
    let name: UnixAddr = socket::getsockname(unnamed.as_raw_fd())?;
    log.value(name.as_abstract().map(<[u8]>::len));
    log.value(socket::bind(open(libc::AF_UNIX, libc::SOCK_STREAM).as_raw_fd(), &name));
    Ok(())
}

fn timeouts(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (mut one, _other) = UnixStream::pair()?;
    one.set_read_timeout(Some(MOMENT))?;
    one.set_write_timeout(Some(MOMENT))?;
    log.result(one.read(&mut [0]));
    log.value(one.write(&vec![0; 4 << 20])? < 4 << 20);
    log.result(one.write(&[0]));
    Ok(())
}

fn a_full_backlog(log: &mut Transcript, folder: &Path) -> io::Result<()> {
    let path = folder.join("busy");
    let listener = UnixListener::bind(&path)?;
    socket::listen(&listener, Backlog::new(0)?)?;
    let _first = UnixStream::connect(&path)?;
    let second = thread::spawn(move || UnixStream::connect(path));
    settle();
    log.value(second.is_finished());
    listener.accept()?;
    log.outcome(second.join().unwrap());
    Ok(())
}

fn long_and_many_writes(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (mut writer, reader) = UnixStream::pair()?;
    // `poll` soon stops reporting room, but these writes still do not block.
    for _ in 0..100 {
        writer.write_all(b"0123456")?;
    }
    let writing = thread::spawn(move || writer.write(&b"0123456".repeat(99_900)));
    log.value(receive(&reader, 700_000, 0, libc::MSG_WAITALL)?.bytes == b"0123456".repeat(100_000));
    log.result(writing.join().unwrap());
    Ok(())
}

fn datagrams(log: &mut Transcript, folder: &Path) -> io::Result<()> {
    let paths = ["one", "other"].map(|name| folder.join(name));
    let (one, other) = (UnixDatagram::bind(&paths[0])?, UnixDatagram::bind(&paths[1])?);
    log.result(one.send(b"x"));
    log.result(one.send_to(b"cut short", &paths[1]));
    let (count, from) = other.recv_from(&mut [0; 3])?;
    log.value((count, from.as_pathname() == Some(&paths[0])));
    one.connect(&paths[1])?;
    log.result(UnixDatagram::unbound()?.send_to(b"x", &paths[0]));
    other.shutdown(Shutdown::Read)?;
    log.result(other.recv(&mut [0]));
    drop(other);
    for _ in 0..2 {
        log.result(one.send(b"x"));
    }
    Ok(())
}

fn passed_descriptors(log: &mut Transcript, _: &Path) -> io::Result<()> {
    const RIGHTS: [i32; 2] = [libc::SOL_SOCKET, libc::SCM_RIGHTS];
    let (mut sender, receiver) = UnixStream::pair()?;
    log.value(send(&sender, b"x", RIGHTS, &(-1_i32).to_ne_bytes()));
    for control_room in [64, 0] {
        let (client, server) = tcp_pair()?;
        log.value(send(&sender, b"a", RIGHTS, &server.as_raw_fd().to_ne_bytes()));
        sender.write_all(b"b")?;
        drop(server);
        let Received { count, bytes, control, flags } = receive(&receiver, 4, control_room, 0)?;
        log.value((count, bytes, control.len(), flags));
        if let Some(number) = control.get(16..20) {
            let fd = i32::from_ne_bytes(number.try_into().unwrap());
            unsafe { File::from_raw_fd(fd) }.write_all(b"passed")?;
        }
        log.result(io::read_to_string(client));
    }
    Ok(())
}
