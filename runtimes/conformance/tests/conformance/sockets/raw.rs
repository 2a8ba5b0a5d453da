//! Thin wrappers of the C functions, for arguments that `std` and `nix` do not allow.

use std::fs::File;
use std::io;
use std::net::{SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::socket::{self, SockaddrStorage};

/// A busy real kernel may defer a packet on the loopback interface, but not for this long.
pub const MOMENT: Duration = Duration::from_millis(50);

pub fn settle() {
    std::thread::sleep(MOMENT);
}

pub fn open(family: i32, kind: i32) -> OwnedFd {
    let fd = Errno::result(unsafe { libc::socket(family, kind, 0) }).unwrap();
    unsafe { OwnedFd::from_raw_fd(fd) }
}

pub fn bind(socket: &impl AsRawFd, ip: &str, port: u16) -> nix::Result<()> {
    socket::bind(socket.as_raw_fd(), &address(ip, port))
}

pub fn connect(socket: &impl AsRawFd, ip: &str, port: u16) -> nix::Result<()> {
    socket::connect(socket.as_raw_fd(), &address(ip, port))
}

fn address(ip: &str, port: u16) -> SockaddrStorage {
    SocketAddr::new(ip.parse().unwrap(), port).into()
}

pub fn listen(socket: &impl AsRawFd) -> nix::Result<i32> {
    Errno::result(unsafe { libc::listen(socket.as_raw_fd(), 8) })
}

pub fn port_of(socket: &OwnedFd) -> u16 {
    TcpListener::from(socket.try_clone().unwrap()).local_addr().unwrap().port()
}

pub fn set<T>(socket: &impl AsRawFd, level: i32, name: i32, value: T) -> nix::Result<i32> {
    let (pointer, size) = ((&raw const value).cast(), size_of::<T>() as u32);
    Errno::result(unsafe { libc::setsockopt(socket.as_raw_fd(), level, name, pointer, size) })
}

pub fn get(socket: &impl AsRawFd, level: i32, name: i32) -> nix::Result<Vec<i32>> {
    let (mut value, mut size) = ([0; 8], 32);
    let pointer = value.as_mut_ptr().cast();
    Errno::result(unsafe {
        libc::getsockopt(socket.as_raw_fd(), level, name, pointer, &mut size)
    })?;
    Ok(value[..size as usize / 4].to_vec())
}

/// A client and its server.
pub fn tcp_pair() -> io::Result<(TcpStream, TcpStream)> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    Ok((TcpStream::connect(listener.local_addr()?)?, listener.accept()?.0))
}

/// The two ends of a TCP connection, and those of a Unix stream.
pub fn streams() -> io::Result<[[File; 2]; 2]> {
    let (tcp, unix) = (tcp_pair()?, UnixStream::pair()?);
    let pairs: [[OwnedFd; 2]; 2] = [[tcp.0.into(), tcp.1.into()], [unix.0.into(), unix.1.into()]];
    Ok(pairs.map(|pair| pair.map(File::from)))
}

/// A sender that is connected to a receiver.
pub fn udp_pair(ip: &str) -> io::Result<(UdpSocket, UdpSocket)> {
    let (sender, receiver) = (UdpSocket::bind((ip, 0))?, UdpSocket::bind((ip, 0))?);
    sender.connect(receiver.local_addr()?)?;
    Ok((sender, receiver))
}

/// All events of `poll`.
pub fn events(socket: &impl AsRawFd) -> String {
    let mut entry = libc::pollfd { fd: socket.as_raw_fd(), events: i16::MAX, revents: 0 };
    unsafe { libc::poll(&mut entry, 1, 0) };
    format!("{:#x}", entry.revents)
}

pub fn header(part: &mut libc::iovec, control: &mut [u8]) -> libc::msghdr {
    libc::msghdr {
        msg_iov: part,
        msg_iovlen: 1,
        msg_control: control.as_mut_ptr().cast(),
        msg_controllen: control.len(),
        ..unsafe { std::mem::zeroed() }
    }
}

pub fn part(bytes: &mut [u8]) -> libc::iovec {
    libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: bytes.len() }
}

/// Sends bytes with one control message of this level and type.
pub fn send(socket: &impl AsRawFd, bytes: &[u8], key: [i32; 2], data: &[u8]) -> nix::Result<isize> {
    let length = (size_of::<libc::cmsghdr>() + data.len()).to_ne_bytes();
    let mut control = [&length, key.map(i32::to_ne_bytes).as_flattened(), data].concat();
    let mut bytes = bytes.to_vec();
    let mut part = part(&mut bytes);
    Errno::result(unsafe { libc::sendmsg(socket.as_raw_fd(), &header(&mut part, &mut control), 0) })
}

#[derive(Debug)]
pub struct Received {
    pub count: isize,
    pub bytes: Vec<u8>,
    pub control: Vec<u8>,
    pub flags: i32,
}

pub fn receive(
    socket: &impl AsRawFd,
    room: usize,
    control_room: usize,
    flags: i32,
) -> nix::Result<Received> {
    let (mut bytes, mut control) = (vec![0; room], vec![0; control_room]);
    let mut part = part(&mut bytes);
    let mut header = header(&mut part, &mut control);
    let count = Errno::result(unsafe { libc::recvmsg(socket.as_raw_fd(), &mut header, flags) })?;
    control.truncate(header.msg_controllen);
    Ok(Received { count, bytes, control, flags: header.msg_flags })
}
