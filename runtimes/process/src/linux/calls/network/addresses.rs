//! Socket addresses in a program's memory.

use std::net::{Ipv4Addr, SocketAddrV4};

use nix::errno::Errno;
use nix::libc;
use syscalls::Sysno;

use crate::linux::calls::Call;
use crate::linux::tracee::Tracee;

/// Reads a `sockaddr_in`: the family, the port and the address.
pub(super) fn read_address(thread: Tracee, pointer: u64) -> nix::Result<SocketAddrV4> {
    let [family_low, family_high, port_high, port_low, address @ ..]: [u8; 8] =
        thread.read_array(pointer)?;
    if i32::from(u16::from_le_bytes([family_low, family_high])) != libc::AF_INET {
        return Err(Errno::EAFNOSUPPORT);
    }
    Ok(SocketAddrV4::new(Ipv4Addr::from(address), u16::from_be_bytes([port_high, port_low])))
}

pub(super) fn encode_address(address: Option<SocketAddrV4>) -> Vec<u8> {
    let address = address.unwrap_or(SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0));
    let family = (libc::AF_INET as u16).to_le_bytes();
    [&family[..], &address.port().to_be_bytes(), &address.ip().octets(), &[0; 8]].concat()
}

/// Fills a buffer whose size is at `size_pointer`, and replaces that size by the length of `bytes`.
pub(super) fn write_sized(
    thread: Tracee,
    pointer: u64,
    size_pointer: u64,
    bytes: &[u8],
) -> nix::Result<()> {
    if pointer == 0 {
        return Ok(());
    }
    let room = u32::from_le_bytes(thread.read_array(size_pointer)?) as usize;
    thread.write(pointer, &bytes[..bytes.len().min(room)])?;
    thread.write(size_pointer, &(bytes.len() as u32).to_le_bytes())
}

/// The pointer to the address that a sending call names, or 0.
pub(in crate::linux::calls) fn destination_of(call: &Call) -> nix::Result<u64> {
    match call.name {
        Sysno::sendto => Ok(call.arguments[4]),
        // It is the first field of a `msghdr`.
        Sysno::sendmsg => call.thread.read_words(call.arguments[1]).map(|[pointer]| pointer),
        _ => Ok(0),
    }
}
