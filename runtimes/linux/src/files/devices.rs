//! Terminals, and `ioctl` on all descriptors but sockets.

use libc::{ENOTTY, EOPNOTSUPP};

use super::{CallerMemory, fail};
use crate::errno::{CallError, CallResult};
use crate::sockets::DESCRIPTOR_REQUESTS;

/// The groups of requests in which the VFS, ext4 or `/dev/random` has any.
const KNOWN_GROUPS: [u8; 5] = [0, b'f', b'v', b'X', b'R'];
const FIOQSIZE: u64 = 0x5460;
const XFS_IOC_DIOINFO: u64 = 0x800c_581e;
const RNDGETENTCNT: u64 = 0x8004_5200;
const FS_EXTENT_FL: i32 = 0x8_0000;
const ENTROPY_BITS: i32 = 256;

/// The answer to an `open` of an absolute path without links, if that names a terminal.
pub fn open_terminal(path: &[u8]) -> Option<CallError> {
    match path {
        // A server has no controlling terminal.
        b"/dev/tty" => Some(CallError::Errno(libc::ENXIO)),
        b"/dev/ptmx" | b"/dev/pts/ptmx" => {
            Some(CallError::NotSimulated("a pseudo-terminal".to_owned()))
        }
        _ => None,
    }
}

/// The part of an `ioctl` that is left for the runtime.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileControl {
    /// The call has succeeded.
    Done,
    /// One of the [`DESCRIPTOR_REQUESTS`].
    ChangeDescriptor,
    /// `FIONREAD` on a regular file or a pipe.
    CountUnread,
}

impl FileControl {
    /// Answers a request. `kind` is a constant such as `S_IFREG`.
    pub fn answer(
        [_, request, pointer, ..]: [u64; 6],
        kind: u32,
        memory: &impl CallerMemory,
    ) -> CallResult<FileControl> {
        let request = u64::from(request as u32);
        let is_on_disk = matches!(kind, libc::S_IFREG | libc::S_IFDIR);
        let lack = |feature: String| Err(CallError::NotSimulated(feature));
        let value = match request {
            _ if DESCRIPTOR_REQUESTS.contains(&request) => {
                return Ok(FileControl::ChangeDescriptor);
            }
            libc::FIONREAD if matches!(kind, libc::S_IFREG | libc::S_IFIFO) => {
                return Ok(FileControl::CountUnread);
            }
            libc::FIOASYNC if memory.read_int(pointer)? == 0 => return Ok(FileControl::Done),
            libc::FIOASYNC if !is_on_disk => return lack("`FIOASYNC`".to_owned()),
            // ext4 shares no blocks between files.
            libc::FICLONE | libc::FICLONERANGE => return fail(EOPNOTSUPP),
            libc::FS_IOC_GETFLAGS | libc::FS_IOC_GETVERSION if !is_on_disk => return fail(ENOTTY),
            libc::FS_IOC_GETFLAGS => FS_EXTENT_FL,
            // The disk never reuses the number of an inode, so one generation is enough.
            libc::FS_IOC_GETVERSION => 1,
            RNDGETENTCNT if kind == libc::S_IFCHR => ENTROPY_BITS,
            0 | XFS_IOC_DIOINFO => return fail(ENOTTY),
            _ if request == FIOQSIZE || KNOWN_GROUPS.contains(&((request >> 8) as u8)) => {
                return lack(format!("the request {request:#x} of `ioctl`"));
            }
            // The other groups belong to terminals, devices and other file systems.
            _ => return fail(ENOTTY),
        };
        memory.write_bytes(pointer, &value.to_ne_bytes()).and(Ok(FileControl::Done))
    }
}
