//! The calls that create, rename and remove names on the simulated disk.

use std::fs;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc::{self, AT_FDCWD};
use procfs_core::process::MemoryMap;
use syscalls::Sysno;

use super::non_negative;
use crate::linux::calls::files::absolute;
use crate::linux::calls::{Call, CallResult, Outcome};
use crate::linux::queries::{FileQuery, PathQuery, Query, Response};
use crate::linux::supervisor::Supervisor;
use crate::linux::tracee::Tracee;
use crate::wire::DATA_FOLDER;

/// A path on the simulated disk, for a path without links below the data folder.
fn on_disk(path: &Path) -> nix::Result<String> {
    let inside = path.strip_prefix(DATA_FOLDER).ok().and_then(Path::to_str);
    Ok(format!("/{}", inside.ok_or(Errno::EINVAL)?))
}

/// Resolves the links in all but the last name. `None` unless the result is in the data folder.
fn in_data_folder(path: &Path) -> Option<PathBuf> {
    let folder = fs::canonicalize(path.parent()?).ok()?;
    folder.starts_with(DATA_FOLDER).then_some(folder.join(path.file_name()?))
}

/// The path argument of a call, if it names an entry of the data folder.
fn argument(call: &Call, folder: u64, pointer: u64) -> Option<PathBuf> {
    let path = absolute(call, folder as i32, call.thread.read_path(pointer).ok()?).ok()?;
    in_data_folder(&seen_from_outside(call, &path))
}

/// Replaces the parts of a path that mean the caller's own process.
fn seen_from_outside(call: &Call, path: &Path) -> PathBuf {
    let links =
        [("/proc/self", "."), ("/dev/fd", "fd"), ("/dev/stdout", "fd/1"), ("/dev/stderr", "fd/2")];
    let follow = |(link, target): (&str, &str)| {
        let mut followed = call.thread.proc_file(target);
        followed.extend(path.strip_prefix(link).ok()?);
        Some(followed)
    };
    links.into_iter().find_map(follow).unwrap_or_else(|| path.to_owned())
}

/// Only the mirror has the names of Unix sockets.
fn is_socket(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|file| file.file_type().is_socket())
}

impl Supervisor {
    /// Returns `None` for a call that does not concern the simulated disk.
    pub(super) fn name_call(&mut self, call: &Call) -> Option<CallResult> {
        let [first, second, third, fourth, fifth, _] = call.arguments;
        let plain = |pointer| argument(call, AT_FDCWD as u64, pointer);
        let at = |folder, pointer| argument(call, folder, pointer);
        let removes_folder = third as i32 & libc::AT_REMOVEDIR != 0;
        Some(match call.name {
            Sysno::mkdir => self.change_name(call, &plain(first)?, PathQuery::CreateFolder),
            Sysno::mkdirat => self.change_name(call, &at(first, second)?, PathQuery::CreateFolder),
            Sysno::rmdir => self.remove(call, &plain(first)?, PathQuery::RemoveFolder),
            Sysno::unlink => self.remove(call, &plain(first)?, PathQuery::RemoveFile),
            Sysno::unlinkat if removes_folder => {
                self.remove(call, &at(first, second)?, PathQuery::RemoveFolder)
            }
            Sysno::unlinkat => self.remove(call, &at(first, second)?, PathQuery::RemoveFile),
            Sysno::rename => self.rename(call, &plain(first)?, &plain(second)?, 0),
            Sysno::renameat => self.rename(call, &at(first, second)?, &at(third, fourth)?, 0),
            Sysno::renameat2 => {
                self.rename(call, &at(first, second)?, &at(third, fourth)?, fifth as u32)
            }
            Sysno::truncate => self.truncate(call, &plain(first)?, second),
            Sysno::link | Sysno::symlink => self.give_up_on(&plain(second)?, "creates the link"),
            Sysno::linkat => self.give_up_on(&at(third, fourth)?, "creates the link"),
            Sysno::symlinkat => self.give_up_on(&at(second, third)?, "creates the link"),
            Sysno::execve => {
                self.give_up_on(&plain(first).filter(|path| path.exists())?, "executes")
            }
            _ => return None,
        })
    }

    /// Handles an `open` that may create or empty a file on the simulated disk.
    pub(in crate::linux::calls) fn open_data(
        &mut self,
        call: &Call,
        path: &Path,
        flags: i32,
    ) -> Option<CallResult> {
        self.data.device?;
        let is_temporary = flags & libc::O_TMPFILE == libc::O_TMPFILE;
        if flags & (libc::O_CREAT | libc::O_TRUNC) == 0 && !is_temporary {
            return None;
        }
        let path = &seen_from_outside(call, path);
        let existing = fs::canonicalize(path).ok();
        if is_temporary {
            return existing?.starts_with(DATA_FOLDER).then_some(Err(Errno::EOPNOTSUPP));
        }
        let path = in_data_folder(existing.as_deref().unwrap_or(path))?;
        let result = self.change_name(call, &path, PathQuery::Prepare { flags });
        if let Ok(file) = fs::metadata(&path) {
            self.accept_mirror(file.ino());
        }
        Some(result)
    }

    pub(super) fn ask_path(&mut self, path: &Path, query: PathQuery) -> nix::Result<Response> {
        self.ask(Query::Path(on_disk(path)?, query)).checked()
    }

    fn change_name(&mut self, call: &Call, path: &Path, query: PathQuery) -> CallResult {
        self.ask_path(path, query)?;
        self.execute_on_mirror(call, path)
    }

    /// Executes a call that the simulated disk has accepted.
    fn execute_on_mirror(&mut self, call: &Call, path: &Path) -> CallResult {
        let result = self.execute(call, None);
        if result < 0 {
            let error = Errno::from_raw(-result as i32);
            return self.give_up_on(path, &format!("gets {error:?} in `{}` for", call.name));
        }
        Ok(Outcome::Executed(result))
    }

    fn give_up_on(&mut self, path: &Path, action: &str) -> CallResult {
        self.give_up(format!(
            "{action} {}, which the simulated disk does not model",
            path.display()
        ));
        Err(Errno::ENOSYS)
    }

    fn remove(&mut self, call: &Call, path: &Path, query: PathQuery) -> CallResult {
        if is_socket(path) {
            return Ok(Outcome::Pass);
        }
        let removed = self.keep_open(path)?;
        let outcome = self.change_name(call, path, query)?;
        self.note_removal(removed);
        Ok(outcome)
    }

    fn rename(&mut self, call: &Call, from: &Path, to: &Path, flags: u32) -> CallResult {
        match flags {
            _ if is_socket(from) && !to.is_file() => return Ok(Outcome::Pass),
            libc::RENAME_NOREPLACE if from.exists() && to.exists() => return Err(Errno::EEXIST),
            0 | libc::RENAME_NOREPLACE => {}
            // As on a file system without the other flags.
            _ => return Err(Errno::EINVAL),
        }
        let replaced = if from == to { None } else { self.keep_open(to)? };
        let outcome = self.change_name(call, from, PathQuery::Rename { to: on_disk(to)? })?;
        self.note_removal(replaced);
        Ok(outcome)
    }

    fn truncate(&mut self, call: &Call, path: &Path, length: u64) -> CallResult {
        let inode = self.keep_open(path)?.ok_or(Errno::ENOENT)?;
        if path.is_dir() {
            return Err(Errno::EISDIR);
        }
        let query = FileQuery::SetLength(non_negative(length)?);
        self.ask(Query::File(self.data.handles[&inode], query)).checked()?;
        let result = self.execute_on_mirror(call, path);
        self.accept_mirror(inode);
        result
    }

    /// Gets a handle while the file still has its name. Returns the inode, if the file exists.
    fn keep_open(&mut self, path: &Path) -> nix::Result<Option<u64>> {
        let Ok(file) = fs::metadata(path) else { return Ok(None) };
        self.handle_at(path, file.ino())?;
        Ok(Some(file.ino()))
    }

    fn note_removal(&mut self, inode: Option<u64>) {
        self.data.removed.extend(inode);
        self.close_removed_files();
    }

    /// Frees the space of the removed files that no process uses any longer.
    pub(in crate::linux) fn close_removed_files(&mut self) {
        for inode in std::mem::take(&mut self.data.removed) {
            if self.processes.keys().any(|process| self.uses_file(*process, inode)) {
                self.data.removed.push(inode);
            } else if let Some(handle) = self.data.handles.remove(&inode) {
                self.data.mappings.remove(&inode);
                self.ask(Query::File(handle, FileQuery::Close));
            }
        }
    }

    fn uses_file(&self, process: Tracee, inode: u64) -> bool {
        let is_this_file = |map: &MemoryMap| self.data.inode_of(map) == Some(inode);
        let is_mapped = self.data.mappings.contains_key(&inode)
            && process.memory_maps().iter().any(is_this_file);
        is_mapped || self.data.device.is_some_and(|device| process.has_open(device, inode))
    }
}
