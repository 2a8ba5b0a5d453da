//! Steps that many subjects about files share.

use std::ffi::c_void;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;

use nix::fcntl::OFlag;
use nix::sys::stat::Mode;

pub const PAGE: usize = 4096;
pub const READ_WRITE: i32 = libc::PROT_READ | libc::PROT_WRITE;

/// Unlike `OpenOptions`, this passes any combination of flags on.
pub fn open(path: &str, flags: i32) -> io::Result<File> {
    let (flags, mode) = (OFlag::from_bits_retain(flags), Mode::from_bits_retain(0o644));
    Ok(nix::fcntl::open(path, flags, mode)?.into())
}

/// Creates a file that is open for reading and writing, at position 0.
pub fn file_with(path: &str, content: &[u8]) -> io::Result<File> {
    let file = open(path, libc::O_RDWR | libc::O_CREAT)?;
    file.write_all_at(content, 0)?;
    Ok(file)
}

/// Creates a shared mapping that is never unmapped by itself.
pub fn map(file: &File, length: usize, protection: i32) -> io::Result<*mut c_void> {
    let (anywhere, fd) = (std::ptr::null_mut(), file.as_raw_fd());
    match unsafe { libc::mmap(anywhere, length, protection, libc::MAP_SHARED, fd, 0) } {
        libc::MAP_FAILED => Err(io::Error::last_os_error()),
        start => Ok(start),
    }
}

pub fn store(mapping: *mut c_void, offset: usize, byte: u8) {
    unsafe { mapping.cast::<u8>().add(offset).write_volatile(byte) }
}

pub fn load(mapping: *mut c_void, offset: usize) -> u8 {
    unsafe { mapping.cast::<u8>().add(offset).read_volatile() }
}

pub fn write_with_flags(file: &File, bytes: &[u8], offset: i64, flags: i32) -> isize {
    let part = libc::iovec { iov_base: bytes.as_ptr() as _, iov_len: bytes.len() };
    unsafe { libc::pwritev2(file.as_raw_fd(), &part, 1, offset, flags) }
}
