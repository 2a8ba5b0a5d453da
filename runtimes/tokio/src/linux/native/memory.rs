//! Access to the arguments of a system call.
//!
//! Hosted code shares the simulator's address space. The caller of a system call guarantees that
//! its pointers are valid for that call, so a handler may use each one as the manual describes it.

use std::ffi::{CStr, CString, c_char};
use std::fs::File;
use std::ops::Range;
use std::os::fd::{AsRawFd, FromRawFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;
use std::slice;

use seedbed_linux::errno::CallResult as RuleResult;
use seedbed_linux::files::CallerMemory;

use super::traps::real_system_call;
use crate::linux::calls::{CallResult, Errno};

/// One argument of a system call, or a pointer in a structure that an argument leads to.
#[derive(Clone, Copy, Debug)]
#[repr(transparent)]
pub(crate) struct Word(usize);

/// A type of the kernel's interface.
///
/// # Safety
/// Every bit pattern must be a valid value.
pub(crate) unsafe trait Plain: Copy {
    fn zeroed() -> Self {
        // SAFETY: Every bit pattern is valid.
        unsafe { std::mem::zeroed() }
    }
}

macro_rules! plain {
    ($($type:ty),*) => {
        // SAFETY: The type consists of integers and raw pointers.
        $(unsafe impl Plain for $type {})*
    };
}

plain!(u8, u16, i32, u32, u64, usize, IoVector);
plain!(libc::epoll_event, libc::flock, libc::rlimit, libc::rusage);
plain!(libc::stat, libc::statx, libc::timespec, libc::timeval);

// SAFETY: An array has only the bits of its items.
unsafe impl<T: Plain, const N: usize> Plain for [T; N] {}

/// `struct iovec`.
#[derive(Clone, Copy, Debug)]
#[repr(C)]
pub(crate) struct IoVector {
    pub(crate) base: Word,
    pub(crate) len: usize,
}

impl Word {
    /// # Safety
    /// The value must be an argument of the system call in progress.
    pub(super) unsafe fn new(value: usize) -> Word {
        Word(value)
    }

    pub(crate) fn int(self) -> i32 {
        self.0 as i32
    }

    pub(crate) fn size(self) -> usize {
        self.0
    }

    pub(crate) fn bits(self) -> u64 {
        self.0 as u64
    }

    /// The argument as a position in a file.
    pub(crate) fn offset(self) -> CallResult<u64> {
        u64::try_from(self.0 as i64).map_err(|_| Errno(libc::EINVAL))
    }

    pub(crate) fn is_null(self) -> bool {
        self.0 == 0
    }

    fn pointer<T>(self) -> CallResult<*mut T> {
        if self.is_null() { Err(Errno(libc::EFAULT)) } else { Ok(self.0 as *mut T) }
    }

    /// The pointer to an item of the array that this argument points to.
    pub(crate) fn item<T>(self, index: usize) -> Word {
        Word(self.0 + index * size_of::<T>())
    }

    pub(crate) fn read<T: Plain>(self) -> CallResult<T> {
        // SAFETY: The caller of the system call has provided a `T`.
        Ok(unsafe { self.pointer::<T>()?.read_unaligned() })
    }

    /// Reads an argument that may be a null pointer.
    pub(crate) fn read_optional<T: Plain>(self) -> Option<T> {
        self.read().ok()
    }

    pub(crate) fn write<T: Plain>(self, value: T) -> CallResult<()> {
        // SAFETY: The caller of the system call has provided room for a `T`.
        unsafe { self.pointer::<T>()?.write_unaligned(value) };
        Ok(())
    }

    /// Writes a result that the caller may have declined with a null pointer.
    pub(crate) fn write_optional<T: Plain>(self, value: T) {
        let _ = self.write(value);
    }

    pub(crate) fn bytes(&self, len: usize) -> CallResult<&[u8]> {
        if len == 0 {
            return Ok(&[]);
        }
        // SAFETY: The caller of the system call has provided `len` bytes, and waits meanwhile.
        Ok(unsafe { slice::from_raw_parts(self.pointer()?, len) })
    }

    pub(crate) fn bytes_mut(&mut self, len: usize) -> CallResult<&mut [u8]> {
        if len == 0 {
            return Ok(&mut []);
        }
        // SAFETY: As for `bytes`.
        Ok(unsafe { slice::from_raw_parts_mut(self.pointer()?, len) })
    }

    /// Reads a string that ends with a zero byte.
    pub(crate) fn text(&self) -> CallResult<&str> {
        // SAFETY: The caller of the system call has provided such a string.
        let text = unsafe { CStr::from_ptr(self.pointer::<c_char>()?) };
        text.to_str().map_err(|_| Errno(libc::EINVAL))
    }
}

/// Lets the shared rules follow the pointers among the arguments of the call in progress.
pub(crate) struct HostedMemory;

impl CallerMemory for HostedMemory {
    fn path_at(&self, address: u64) -> RuleResult<Vec<u8>> {
        // SAFETY: The caller of the system call has provided a string that ends with a zero byte.
        let path = unsafe { CStr::from_ptr(Word(address as usize).pointer::<c_char>()?) };
        Ok(path.to_bytes().to_vec())
    }

    fn read_bytes(&self, address: u64, length: usize) -> RuleResult<Vec<u8>> {
        Ok(Word(address as usize).bytes(length)?.to_vec())
    }

    #[inline]
    fn read_int(&self, address: u64) -> RuleResult<i32> {
        Ok(Word(address as usize).read()?)
    }

    #[inline]
    fn write_bytes(&self, address: u64, bytes: &[u8]) -> RuleResult {
        Word(address as usize).bytes_mut(bytes.len())?.copy_from_slice(bytes);
        Ok(())
    }
}

/// Reserves zeroed memory, at `address` if that is free. Pages cost nothing until they are used.
pub(super) fn map_anonymous(address: usize, len: usize, flags: i32) -> Option<usize> {
    let flags = flags | libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_NORESERVE;
    let access = libc::PROT_READ | libc::PROT_WRITE;
    // SAFETY: Without `MAP_FIXED`, the kernel replaces no existing mapping.
    let start = unsafe { libc::mmap(address as _, len, access, flags, -1, 0) };
    (start != libc::MAP_FAILED).then_some(start as usize)
}

/// Sets anonymous pages to zero. Those in `kept` stay in memory, which saves their page faults.
///
/// # Safety
/// The pages must be mapped, and no code may need their content.
pub(super) unsafe fn clear(pages: Range<usize>, kept: Range<usize>) {
    // SAFETY: See above. A range that the kernel refuses to discard is overwritten instead.
    unsafe {
        (kept.start as *mut u8).write_bytes(0, kept.len());
        for rest in [pages.start..kept.start, kept.end..pages.end] {
            let discard = || libc::madvise(rest.start as _, rest.len(), libc::MADV_DONTNEED) == 0;
            if !rest.is_empty() && !discard() {
                (rest.start as *mut u8).write_bytes(0, rest.len());
            }
        }
    }
}

/// Executes an `mmap` with these arguments, but for a real file in memory.
pub(crate) fn map_mirror(arguments: [Word; 6], mirror: &File, offset: u64) -> CallResult {
    let [address, len, protection, flags, ..] = arguments;
    // The filter passes only this bit. It turns `MAP_SHARED` into `MAP_SHARED_VALIDATE`.
    let (flags, fd) = (flags.int() | libc::MAP_PRIVATE, mirror.as_raw_fd());
    // SAFETY: The caller of the system call has asked for a mapping at this place.
    match unsafe { libc::mmap(address.0 as _, len.0, protection.int(), flags, fd, offset as _) } {
        libc::MAP_FAILED => Err(std::io::Error::last_os_error().into()),
        start => Ok(start as usize),
    }
}

pub(crate) fn page_bytes() -> u64 {
    // SAFETY: The call has no preconditions.
    unsafe { libc::getauxval(libc::AT_PAGESZ) }
}

/// Replaces pages with a private mapping of their content. Its file has no name, and lies beside
/// the executable, because `/tmp` is often in memory.
///
/// # Safety
/// The pages must be mapped, and no other thread may use them meanwhile.
pub(super) unsafe fn move_to_file(pages: Range<usize>) -> Option<()> {
    let folder =
        CString::new(std::env::current_exe().ok()?.parent()?.as_os_str().as_bytes()).ok()?;
    let flags = libc::O_TMPFILE | libc::O_RDWR | libc::O_CLOEXEC;
    let arguments = [0, folder.as_ptr() as usize, flags as usize, 0o600, 0, 0];
    let zeros = vec![0; 64 << 10];
    // SAFETY: See above. The descriptor is new, and the mapping gets the bytes that it replaces.
    unsafe {
        let fd = real_system_call(libc::SYS_openat, arguments) as i32;
        let file = (fd >= 0).then(|| File::from_raw_fd(fd))?;
        file.set_len(pages.len() as u64).ok()?;
        let chunks =
            slice::from_raw_parts(pages.start as *const u8, pages.len()).chunks(zeros.len());
        for (index, chunk) in chunks.enumerate().filter(|(_, chunk)| *chunk != zeros) {
            file.write_all_at(chunk, (index * zeros.len()) as u64).ok()?;
        }
        let flags = libc::MAP_PRIVATE | libc::MAP_FIXED | libc::MAP_NORESERVE;
        let start = libc::mmap(
            pages.start as _,
            pages.len(),
            libc::PROT_READ | libc::PROT_WRITE,
            flags,
            fd,
            0,
        );
        (start != libc::MAP_FAILED).then_some(())
    }
}
