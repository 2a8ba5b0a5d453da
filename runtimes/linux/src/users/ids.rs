//! The calls from `setuid` to `setfsgid`. Users and groups follow the same rules.

use std::fmt;

use super::write_numbers;
use crate::errno::{CallError, CallResult};
use crate::files::require;
use crate::memory::CallerMemory;

/// The user ids or the group ids of a thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ids {
    /// The owner of the thread.
    pub real: u32,
    /// The id for most checks.
    pub effective: u32,
    /// An id to which the thread may return.
    pub saved: u32,
    /// The id for checks on files.
    pub file_system: u32,
}

impl Ids {
    pub(super) fn all(id: u32) -> Ids {
        Ids { real: id, effective: id, saved: id, file_system: id }
    }

    pub(super) fn contains(self, id: u32) -> bool {
        [self.real, self.effective, self.saved].contains(&id)
    }

    pub(super) fn report(self, addresses: [u64; 3], memory: &dyn CallerMemory) -> CallResult<u32> {
        for (address, id) in addresses.into_iter().zip([self.real, self.effective, self.saved]) {
            write_numbers(memory, address, &[id])?;
        }
        Ok(0)
    }

    /// Executes the call with this number, and returns its result.
    pub(super) fn change(
        &mut self,
        number: i64,
        arguments: [Option<u32>; 3],
        is_privileged: bool,
    ) -> CallResult<u32> {
        let (old, [first, second, _]) = (*self, arguments);
        let permit = |is_allowed: bool| require(is_privileged || is_allowed, libc::EPERM);
        let [real, effective, saved] = match number {
            libc::SYS_setuid | libc::SYS_setgid => {
                let id = first.ok_or(CallError::Errno(libc::EINVAL))?;
                permit(id == old.real || id == old.saved)?;
                if is_privileged { [first; 3] } else { [None, first, None] }
            }
            libc::SYS_setreuid | libc::SYS_setregid => {
                permit(first.is_none_or(|id| id == old.real || id == old.effective))?;
                permit(second.is_none_or(|id| old.contains(id)))?;
                let saves = first.is_some() || second.is_some_and(|id| id != old.real);
                [first, second, saves.then(|| second.unwrap_or(old.effective))]
            }
            libc::SYS_setresuid | libc::SYS_setresgid => {
                permit(arguments.into_iter().flatten().all(|id| old.contains(id)))?;
                // A call that changes no id keeps that for the file system too.
                if let [real, None, saved] = arguments
                    && real.is_none_or(|id| id == old.real)
                    && saved.is_none_or(|id| id == old.saved)
                {
                    return Ok(0);
                }
                arguments
            }
            // `setfsuid` and `setfsgid` report no error.
            _ => {
                if let Some(id) = first.filter(|id| is_privileged || old.contains(*id)) {
                    self.file_system = id;
                }
                return Ok(old.file_system);
            }
        };
        *self = Ids {
            real: real.unwrap_or(old.real),
            saved: saved.unwrap_or(old.saved),
            ..Ids::all(effective.unwrap_or(old.effective))
        };
        Ok(0)
    }
}

impl fmt::Display for Ids {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Ids { real, effective, saved, file_system } = self;
        write!(formatter, "{real}\t{effective}\t{saved}\t{file_system}")
    }
}
