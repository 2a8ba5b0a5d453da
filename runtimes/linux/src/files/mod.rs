//! The calls on files.
//!
//! A runtime decodes a call with [`PathCall`] or [`Operation`], and resolves its paths and
//! descriptors. It then sends a [`DiskRequest`] to the [`Volume`], which applies the rules of Linux
//! to the host's disk. Where file systems differ, the rules are those of ext4.
//!
//! A host has one user without privileges, who owns all files. If it has simulated users instead,
//! its runtime checks the permissions with the rules in `users/`.

mod copy;
mod devices;
mod file_calls;
mod listing;
mod locks;
mod mappings;
mod path_calls;
mod requests;
mod splice;
mod times;
mod volume;
mod xattrs;

pub use copy::{CopiedFile, CopyCaller, SentPart, copy};
pub use devices::{FileControl, open_terminal};
pub use file_calls::{FileDescription, Operation, Transfer, has_negative_offset};
pub use listing::{ListedName, Listing};
pub use locks::{LockKind, RangeLock};
pub use mappings::{MappedRange, Mappings, MappingsHost};
pub use path_calls::{Action, LastLink, PathArgument, PathCall, Place, split_path};
pub use requests::{DiskReply, DiskRequest, DiskSpace, FileStatus, PathRequest, TreeEntry};
pub use splice::{Splice, SpliceCaller};
pub use times::{INSTALLED, NewTime, TimeChange, file_time};
pub use volume::Volume;
pub use xattrs::{XattrCall, XattrRequest};

use crate::errno::{CallError, CallResult};
pub use crate::memory::CallerMemory;

/// The unit in which Linux caches a file and writes it back.
pub const PAGE_BYTES: u64 = 4096;
/// The longest name in a folder.
pub const NAME_BYTES_MAX: usize = 255;
/// A path may lead through this many symbolic links.
pub const SYMBOLIC_LINKS_MAX: u32 = 40;

/// The flags and calls that are accepted and have no effect, each with the reason.
pub const HARMLESS: &[(&str, &str)] = &[
    ("`O_NOCTTY` of `open`", "A host has no terminal."),
    ("`O_NONBLOCK` on a regular file", "Linux ignores it too."),
    ("`RWF_HIPRI` of `preadv2` and `pwritev2`", "It only changes how the kernel waits."),
    ("`RWF_NOWAIT` of `preadv2`", "All data counts as cached."),
    ("`MS_ASYNC` and `MS_INVALIDATE` of `msync`", "Linux stores nothing for them either."),
    ("`SPLICE_F_MOVE`, `SPLICE_F_MORE`, `SPLICE_F_GIFT`", "They are hints for the speed."),
    ("the advice of `fadvise64`, and `readahead`", "They are hints for the cache."),
    ("the flags of `sync_file_range`", "Its manual page promises no durability."),
    ("`AT_NO_AUTOMOUNT` and the `AT_STATX_` flags", "The disk is local, and always mounted."),
    ("`AT_EACCESS` of `faccessat2`", "The real and the effective user are the same."),
];

pub(crate) fn fail<T>(code: i32) -> CallResult<T> {
    Err(CallError::Errno(code))
}

pub(crate) fn require(condition: bool, code: i32) -> CallResult {
    if condition { Ok(()) } else { fail(code) }
}

/// Checks an argument of the type `off_t`.
fn non_negative(argument: u64) -> CallResult<u64> {
    require(argument as i64 >= 0, libc::EINVAL).and(Ok(argument))
}
