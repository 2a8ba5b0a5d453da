//! The ways in which a call fails.

use seedbed_sim::{DiskError, DiskErrorKind};
use serde::{Deserialize, Serialize};

/// The reason why a call has no result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallError {
    /// Linux fails the call with this code, such as `libc::EINVAL`.
    Errno(i32),
    /// Linux has this feature, but the simulation lacks it. The run must end as unknown.
    NotSimulated(String),
}

impl From<DiskError> for CallError {
    fn from(error: DiskError) -> CallError {
        CallError::Errno(match error.kind {
            DiskErrorKind::NotFound => libc::ENOENT,
            DiskErrorKind::TooLarge => libc::EFBIG,
            DiskErrorKind::Io | DiskErrorKind::OutsideStep => libc::EIO,
            DiskErrorKind::NoSpace => libc::ENOSPC,
            DiskErrorKind::AlreadyExists => libc::EEXIST,
            DiskErrorKind::NotADirectory => libc::ENOTDIR,
            DiskErrorKind::IsADirectory => libc::EISDIR,
            DiskErrorKind::DirectoryNotEmpty => libc::ENOTEMPTY,
            DiskErrorKind::InvalidInput => libc::EINVAL,
            DiskErrorKind::WrongMode => libc::EBADF,
        })
    }
}

/// The result of a rule.
pub type CallResult<T = ()> = Result<T, CallError>;
