//! Unix sockets. They are real, but reach only the processes of their own host.

use std::ffi::OsStr;
use std::fs;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;

use nix::errno::Errno;
use nix::libc;
use nix::poll::PollFlags;
use syscalls::Sysno;

use crate::linux::calls::files::absolute;
use crate::linux::calls::polling::readiness;
use crate::linux::calls::{Call, CallResult, Outcome};
use crate::linux::supervisor::Supervisor;

impl Supervisor {
    /// Handles a socket call on a descriptor that is not a simulated socket.
    pub(super) fn call_on_other(&mut self, call: &Call, descriptor: &OwnedFd) -> CallResult {
        match call.name {
            Sysno::accept | Sysno::accept4
                if readiness(descriptor, PollFlags::POLLIN).is_empty() =>
            {
                self.wait_for_descriptor(call, descriptor)
            }
            // The C library looks for daemons of the real machine, such as `nscd`.
            Sysno::connect if !self.names_own_socket(call)? => Err(Errno::ENOENT),
            Sysno::connect | Sysno::shutdown => self.pass_with_change(),
            Sysno::bind => {
                let size = (call.arguments[2] as u32 as usize).min(size_of::<libc::sockaddr_un>());
                let address = call.thread.read(call.arguments[1], size)?;
                match address.get(2..).unwrap_or_default().split(|byte| *byte == 0).next() {
                    Some(path) if !path.is_empty() => self.bind_to_path(call, path),
                    _ => Ok(Outcome::Pass),
                }
            }
            _ => Ok(Outcome::Pass),
        }
    }

    fn names_own_socket(&self, call: &Call) -> nix::Result<bool> {
        let [_, pointer, size, ..] = call.arguments;
        let size = (size as u32 as usize).min(size_of::<libc::sockaddr_un>());
        let address = call.thread.read(pointer, size)?;
        // The name follows the family, and ends with a zero.
        let name = address.get(2..).unwrap_or_default().split(|byte| *byte == 0).next();
        // An abstract name belongs to the host's network namespace.
        let Some(path) = name.filter(|name| !name.is_empty()) else { return Ok(true) };
        let path = absolute(call, libc::AT_FDCWD, OsStr::from_bytes(path).into())?;
        let is_own = |file: fs::Metadata| self.files.is_private(file.dev());
        Ok(!path.starts_with("/proc") && fs::metadata(path).is_ok_and(is_own))
    }
}
