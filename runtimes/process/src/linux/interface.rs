//! The network interface that a program finds when it lists them.
//!
//! The loopback interface of the host's namespace gets the host's address. No packet uses it.

use std::fs;
use std::net::Ipv4Addr;
use std::os::fd::AsRawFd;

use nix::errno::Errno;
use nix::libc;
use nix::sys::socket::{
    AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, recv, send, socket,
};

/// The index of the loopback interface in a new namespace.
const LOOPBACK: u32 = 1;
const HEADER_BYTES: usize = size_of::<libc::nlmsghdr>();
/// All simulated hosts are in 10.0.0.0/8.
const PREFIX_BITS: u8 = 8;

pub(super) fn configure(address: Ipv4Addr) -> nix::Result<()> {
    // This fails on a kernel without IPv6, which then has no such address either.
    let _ = fs::write("/proc/sys/net/ipv6/conf/lo/disable_ipv6", "1");

    // An `ifinfomsg` has the family and the type, the index, the flags, and the mask of a change.
    let up = libc::IFF_UP as u32;
    request(libc::RTM_NEWLINK, [0, LOOPBACK, up, up].map(u32::to_le_bytes).as_flattened())?;

    // An `ifaddrmsg` is followed by one attribute: its length, its type and the address.
    let head = [libc::AF_INET as u8, PREFIX_BITS, 0, libc::RT_SCOPE_UNIVERSE];
    let attribute = [8, libc::IFA_LOCAL].map(u16::to_le_bytes);
    let parts = [&head, &LOOPBACK.to_le_bytes(), attribute.as_flattened(), &address.octets()];
    request(libc::RTM_NEWADDR, &parts.concat())
}

/// Sends a request of rtnetlink(7), and waits for its acknowledgement.
fn request(kind: u16, body: &[u8]) -> nix::Result<()> {
    let kernel = socket(
        AddressFamily::Netlink,
        SockType::Raw,
        SockFlag::SOCK_CLOEXEC,
        SockProtocol::NetlinkRoute,
    )?;
    let length = (HEADER_BYTES + body.len()) as u32;
    let flags = (libc::NLM_F_REQUEST | libc::NLM_F_ACK) as u16;
    let message =
        [&length.to_le_bytes()[..], &kind.to_le_bytes(), &flags.to_le_bytes(), &[0; 8], body];
    send(kernel.as_raw_fd(), &message.concat(), MsgFlags::empty())?;

    let mut reply = [0; HEADER_BYTES + 4];
    recv(kernel.as_raw_fd(), &mut reply, MsgFlags::empty())?;
    match i32::from_le_bytes(*reply.last_chunk().expect("an error number")) {
        0 => Ok(()),
        error => Err(Errno::from_raw(-error)),
    }
}
