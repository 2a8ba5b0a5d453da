//! The ways in which a call fails.

use serde::{Deserialize, Serialize};

/// The reason why a call has no result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallError {
    /// Linux fails the call with this code, such as `libc::EINVAL`.
    Errno(i32),
    /// Linux has this feature, but the simulation lacks it. The run must end as unknown.
    NotSimulated(String),
}

/// The result of a rule.
pub type CallResult<T = ()> = Result<T, CallError>;
