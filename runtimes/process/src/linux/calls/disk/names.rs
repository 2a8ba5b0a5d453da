//! The calls that open a file, or change a name or an attribute.

use std::fs;

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;
use nix::sys::resource::Resource;
use nix::sys::stat::{FileStat, fstat};
use seedbed_linux::files::{
    Action, DiskRequest, PathArgument, PathCall, PathRequest, Place, TimeChange,
};
use seedbed_sim::disk::FileOwner;

use super::locate::Located;
use super::owners::without_ids;
use super::{errno_of, identity_of, kind_of};
use crate::linux::calls::transfer::flags_of;
use crate::linux::calls::{Call, CallResult, Outcome};
use crate::linux::native::{file_tag, kernel};
use crate::linux::supervisor::Supervisor;

/// A [`PathCall`] whose paths the real kernel has resolved.
struct LocatedCall {
    action: Action,
    target: Located,
    source: Option<Located>,
    /// The owner that the call gives to its file, if the host has simulated users.
    owner: Option<FileOwner>,
}

impl LocatedCall {
    fn new(call: &Call, decoded: &PathCall, target: Option<Located>) -> nix::Result<LocatedCall> {
        let source = decoded.source.as_ref().map(|path| Located::find(call, path)).transpose()?;
        let target = target.map_or_else(|| Located::find(call, &decoded.path), Ok)?;
        Ok(LocatedCall { action: decoded.action.clone(), target, source, owner: None })
    }

    /// Whether the call crosses a mount point, so that the real kernel fails it.
    fn crosses_mounts(&self) -> bool {
        let device = self.target.device();
        let is_entry = self.target.is_entry_of(device);
        match (&self.action, &self.source) {
            (Action::Link, Some(source)) => source.device() != device,
            (_, Some(source)) => !is_entry || !source.is_entry_of(device),
            (Action::RemoveFile | Action::RemoveFolder, _) => !is_entry,
            _ => false,
        }
    }

    /// `number` gives the inode of a file on the call's device.
    fn request(
        &self,
        mut number: impl FnMut(&FileStat) -> nix::Result<u64>,
    ) -> nix::Result<PathRequest> {
        let mut place = |found: &Located| -> nix::Result<Place> {
            let folder = found.folder.filter(|folder| folder.st_dev == found.device());
            Ok(Place {
                folder: folder.as_ref().map_or(Ok(0), &mut number)?,
                name: found.name.clone(),
                inode: found.file.as_ref().map(&mut number).transpose()?,
                has_trailing_slash: found.has_trailing_slash,
            })
        };
        let source = self.source.as_ref().map(&mut place).transpose()?;
        let (action, place) = (self.action.clone(), place(&self.target)?);
        Ok(PathRequest { action, place, source, umask: 0, owner: self.owner })
    }
}

fn umask_of(call: &Call) -> nix::Result<u32> {
    let status = fs::read(call.thread.proc_file("status")).map_err(errno_of)?;
    let status = String::from_utf8_lossy(&status);
    let digits = status.lines().find_map(|line| line.strip_prefix("Umask:\t"));
    Ok(digits.and_then(|digits| u32::from_str_radix(digits, 8).ok()).expect("Linux 4.7 has it"))
}

fn has_free_descriptor(call: &Call) -> nix::Result<bool> {
    let [limit, _] = kernel::exchange_limit(call.process.0, Resource::RLIMIT_NOFILE, None)?;
    // The last number is nearly always free.
    Ok((0..limit).rev().any(|number| !call.thread.proc_file(&format!("fd/{number}")).is_symlink()))
}

impl Supervisor {
    /// Returns `None` for a call without a path, and for an `open` outside the writable mounts.
    /// `target` is the end of the path, if that is already known.
    pub(in crate::linux::calls) fn path_call(
        &mut self,
        call: &Call,
        target: Option<Located>,
    ) -> nix::Result<Option<Outcome>> {
        let decoded = PathCall::decode(call.name, call.arguments, &call.thread);
        match self.file_result(decoded)? {
            Some(decoded) => self.use_paths(call, &decoded, target),
            None => Ok(None),
        }
    }

    /// Handles `bind` for a Unix socket. Its name outlasts the process, like that of a file.
    pub(in crate::linux::calls) fn bind_to_path(&mut self, call: &Call, path: &[u8]) -> CallResult {
        self.provide_path(call, libc::AT_FDCWD, path);
        let decoded = PathCall::bind(path);
        self.check_path_call(call, &decoded)?;
        match self.use_paths(call, &decoded, None) {
            Err(Errno::EEXIST) => Err(Errno::EADDRINUSE),
            Err(error) => Err(error),
            Ok(outcome) => {
                self.claim_socket(call, path);
                Ok(outcome.unwrap_or(Outcome::Pass))
            }
        }
    }

    /// Each host has its own Unix sockets, even on a shared volume.
    pub(in crate::linux::calls) fn claim_socket(&mut self, call: &Call, path: &[u8]) {
        if let Ok(Located { file: Some(file), .. }) = Located::follow(call, path) {
            // An error has ended the run.
            let _ = self.claim(&file, || format!("the Unix socket `{}`", path.escape_ascii()));
        }
    }

    pub(super) fn require_open_base(&self, call: &Call, path: &PathArgument) -> nix::Result<()> {
        if path.needs_open_file
            && flags_of(&self.borrow(call, path.base as u64)?)?.contains(OFlag::O_PATH)
        {
            return Err(Errno::EBADF);
        }
        Ok(())
    }

    fn use_paths(
        &mut self,
        call: &Call,
        decoded: &PathCall,
        target: Option<Located>,
    ) -> nix::Result<Option<Outcome>> {
        self.require_open_base(call, &decoded.path)?;
        let located = LocatedCall::new(call, decoded, target).ok();
        if let Some(located) = &located {
            self.check_target(decoded, &located.target)?;
        }
        let is_writable = |located: &LocatedCall| {
            self.data.writable_devices.contains(&located.target.device())
                && !located.crosses_mounts()
        };
        let Some(mut located) = located.filter(is_writable) else {
            // Entry scripts give `/dev/stdout` to the next user, who can open it here anyway.
            if let Some(changed) = self.users.as_ref().and(without_ids(call)) {
                return Ok(Some(Outcome::Executed(self.execute(call, Some(changed)))));
            }
            let opens = matches!(decoded.action, Action::Open { .. });
            return Ok(if opens { None } else { Some(Outcome::Pass) });
        };
        self.record_argument(&decoded.path.path);
        located.owner = self.new_owner(call, &located.action, &located.target);
        let result = match (&located.action, located.target.file) {
            (&Action::Open { flags, .. }, Some(file)) if kind_of(&file) == libc::S_IFIFO => {
                return self.open_named_pipe(call, &located.target, flags).map(Some);
            }
            // The real kernel would fail with `EINVAL`, because the namespace has only one user.
            (action, Some(_)) if self.users.is_none() && action.gives_away() => Err(Errno::EPERM),
            // Programs search many folders for a file, and the mirror knows the answer.
            (Action::Open { flags, .. }, None) if flags & libc::O_CREAT == 0 => Err(Errno::ENOENT),
            _ if self.data.is_mirror(located.target.device()) => self.on_disk(call, &located),
            _ => self.in_memory(call, &located),
        };
        if let (Some(_), Ok(Outcome::Executed(number @ 0..))) = (located.owner, result) {
            let file = match located.action {
                Action::Open { .. } => fstat(self.borrow(call, number as u64)?)?,
                _ => located.target.look_up()?,
            };
            self.data.owners.insert(identity_of(&file), located.owner);
        }
        result.map(Some)
    }

    fn in_memory(&mut self, call: &Call, located: &LocatedCall) -> CallResult {
        let request = located.request(|file| Ok(file.st_ino))?;
        let result = self.execute(call, without_ids(call));
        if result >= 0 {
            let mut changes = request.time_changes();
            if request.creates() {
                changes.push((located.target.look_up()?.st_ino, TimeChange::Creation));
            } else if request.action.opens_unnamed_file() {
                let file = fstat(self.borrow(call, result as u64)?)?;
                changes.push((file.st_ino, TimeChange::Creation));
            }
            for (inode, change) in changes {
                self.touch_inode([located.target.device(), inode], change);
            }
        }
        Ok(Outcome::Executed(result))
    }

    fn on_disk(&mut self, call: &Call, located: &LocatedCall) -> CallResult {
        let mut request = located.request(|file| self.inode_on_disk(file))?;
        let (creates, changes) = (request.creates(), !request.time_changes().is_empty());
        let is_unnamed = request.action.opens_unnamed_file();
        if creates || is_unnamed {
            request.umask = umask_of(call)?;
        }
        // The disk must not change if the real call will find no descriptor.
        let opens = matches!(request.action, Action::Open { .. });
        if opens && (changes || is_unnamed) && !has_free_descriptor(call)? {
            return Err(Errno::EMFILE);
        }
        let reply = self.ask_disk(DiskRequest::Path(request)).checked();
        let reply = self.file_result(reply)?;

        let result = self.execute(call, without_ids(call));
        let is_shared = self.data.shared.devices.contains(&located.target.device());
        self.has_sent |= is_shared && changes;
        if result < 0 {
            // The mirror rejects `O_DIRECT` before Linux 6.6.
            let error = Errno::from_raw(-result as i32);
            if changes || is_unnamed || error == Errno::EINVAL {
                let (name, file) = (call.name, located.target.name.escape_ascii());
                self.lack(&format!("`{name}` for `{file}` with the result {error:?}"));
            }
        } else if creates {
            self.data.inodes.insert(identity_of(&located.target.look_up()?), reply.file.inode);
        } else if is_unnamed {
            let file = fstat(self.borrow(call, result as u64)?)?;
            self.data.inodes.insert(identity_of(&file), reply.file.inode);
            self.data.removed.push(file);
        } else if let Some(inode) = reply.adopted {
            self.data.removed.retain(|file| self.data.inodes[&identity_of(file)] != inode);
        } else if reply.orphan.is_some() {
            self.data.removed.extend(located.target.file);
            self.close_removed_files();
        } else if reply.file.reported_failures != 0 {
            file_tag::set(&self.borrow(call, result as u64)?, reply.file.reported_failures)?;
        }
        if is_shared && opens && result >= 0 && reply.file.can_write() {
            self.note_writer(fstat(self.borrow(call, result as u64)?)?);
        }
        Ok(Outcome::Executed(result))
    }
}
