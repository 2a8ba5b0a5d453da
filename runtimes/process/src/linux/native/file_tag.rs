//! A number up to 64 that belongs to an open file description of the real kernel.
//!
//! It follows the description through `dup`, `fork` and Unix sockets, without any tracking. The
//! kernel takes it for the signal of asynchronous I/O, which a regular file never sends.

use std::os::fd::{AsRawFd, OwnedFd};

use nix::errno::Errno;
use nix::libc;

pub(in crate::linux) const F_SETSIG: i32 = 10;
pub(in crate::linux) const F_GETSIG: i32 = 11;

/// Returns 0 for a new description.
pub(in crate::linux) fn get(file: &OwnedFd) -> nix::Result<u8> {
    // SAFETY: The command takes no argument.
    Errno::result(unsafe { libc::fcntl(file.as_raw_fd(), F_GETSIG) }).map(|tag| tag as u8)
}

pub(in crate::linux) fn set(file: &OwnedFd, tag: u8) -> nix::Result<()> {
    // SAFETY: The command takes only a number.
    Errno::result(unsafe { libc::fcntl(file.as_raw_fd(), F_SETSIG, i32::from(tag)) }).map(drop)
}
