//! Decodes the calls on extended attributes; see xattr(7).

use libc::{AT_FDCWD, AT_SYMLINK_NOFOLLOW, ERANGE};
use serde::{Deserialize, Serialize};
use syscalls::Sysno;

use super::{CallerMemory, NAME_BYTES_MAX, PathArgument, fail, require};
use crate::errno::CallResult;

/// `XATTR_SIZE_MAX`
const VALUE_BYTES_MAX: u64 = 64 << 10;

/// Each operation has a call for a path, one that follows no last link, and one for a descriptor.
const CALLS: [[Sysno; 3]; 4] = [
    [Sysno::getxattr, Sysno::lgetxattr, Sysno::fgetxattr],
    [Sysno::listxattr, Sysno::llistxattr, Sysno::flistxattr],
    [Sysno::setxattr, Sysno::lsetxattr, Sysno::fsetxattr],
    [Sysno::removexattr, Sysno::lremovexattr, Sysno::fremovexattr],
];

/// An operation on the extended attributes of one inode.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the fields are the arguments of the calls")]
pub enum XattrRequest {
    /// `getxattr`.
    Get { name: Vec<u8> },
    /// `listxattr`.
    List,
    /// `setxattr`.
    Set { name: Vec<u8>, value: Vec<u8>, flags: i32 },
    /// `removexattr`.
    Remove { name: Vec<u8> },
}

impl XattrRequest {
    /// Whether the request changes the inode.
    pub fn is_change(&self) -> bool {
        matches!(self, XattrRequest::Set { .. } | XattrRequest::Remove { .. })
    }

    /// The answer for a file outside the simulated disk. As on a tmpfs before Linux 6.6, such a
    /// file has no attributes, and takes none.
    pub fn answer_outside_disk(&self) -> CallResult<Vec<u8>> {
        match self {
            XattrRequest::List => Ok(Vec::new()),
            XattrRequest::Get { .. } | XattrRequest::Remove { .. } => fail(libc::ENODATA),
            XattrRequest::Set { .. } => fail(libc::EOPNOTSUPP),
        }
    }
}

/// A call with checked arguments.
#[derive(Debug)]
pub struct XattrCall {
    /// The file.
    pub path: PathArgument,
    /// The operation.
    pub request: XattrRequest,
    buffer: u64,
    room: u64,
}

impl XattrCall {
    /// Returns `None` for any other call.
    pub fn decode(
        call: Sysno,
        [file, second, third, fourth, flags, _]: [u64; 6],
        memory: &impl CallerMemory,
    ) -> CallResult<Option<XattrCall>> {
        let Some([plain, for_link, for_descriptor]) =
            CALLS.into_iter().find(|row| row.contains(&call))
        else {
            return Ok(None);
        };
        let path = if call == for_descriptor {
            PathArgument::open_file(file)
        } else {
            let flags = if call == for_link { AT_SYMLINK_NOFOLLOW } else { 0 };
            PathArgument::read(memory, AT_FDCWD as u64, file, flags)?
        };
        if plain == Sysno::listxattr {
            let request = XattrRequest::List;
            return Ok(Some(XattrCall { path, request, buffer: second, room: third }));
        }
        let (name, flags) = (memory.path_at(second)?, flags as i32);
        require((1..=NAME_BYTES_MAX).contains(&name.len()), ERANGE)?;
        let request = match plain {
            Sysno::getxattr => XattrRequest::Get { name },
            Sysno::removexattr => XattrRequest::Remove { name },
            _ => {
                require(flags & !(libc::XATTR_CREATE | libc::XATTR_REPLACE) == 0, libc::EINVAL)?;
                require(fourth <= VALUE_BYTES_MAX, libc::E2BIG)?;
                XattrRequest::Set { name, value: memory.read_bytes(third, fourth as usize)?, flags }
            }
        };
        Ok(Some(XattrCall { path, request, buffer: third, room: fourth }))
    }

    /// Stores the answer, and returns the result of the call. A caller without room gets the size.
    pub fn finish(&self, answer: &[u8], memory: &impl CallerMemory) -> CallResult<usize> {
        if self.room > 0 && !self.request.is_change() {
            require(answer.len() as u64 <= self.room, ERANGE)?;
            memory.write_bytes(self.buffer, answer)?;
        }
        Ok(answer.len())
    }
}
