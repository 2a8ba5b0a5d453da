//! Keeps the mirrors of shared volumes in step with the other hosts; see `linux/sharing.rs`.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::fcntl::{AT_FDCWD, FcntlArg, RenameFlags, fcntl, renameat2};
use nix::libc;
use nix::sys::stat::{FileStat, Mode, SFlag, lstat, mknod};
use nix::unistd::truncate;
use seedbed_linux::files::{DiskReply, FileStatus, LockKind, Mappings, TreeEntry};
use seedbed_sim::NodeId;

use super::container::as_path;
use super::{identity_of, mirror};
use crate::linux::queries::Report;
use crate::linux::sharing::{FileLock, InodeChange, InodeUse, SharedChange, SharingQuery};
use crate::linux::supervisor::Supervisor;
use crate::wire::DATA_FOLDER;

#[derive(Debug, Default)]
pub(super) struct SharedFiles {
    /// The devices of their mirrors.
    pub(super) devices: BTreeSet<u64>,
    /// The files that the program has opened for writing, by the inode on the disk.
    written: BTreeMap<u64, FileStat>,
    /// The files on which it may have locks, and the locks that the other hosts know of.
    locked: BTreeMap<u64, (FileStat, Vec<FileLock>)>,
    /// The supervisor holds the locks of each other host on each inode through one open file.
    proxies: BTreeMap<(NodeId, u64), File>,
}

/// The place of a path in the mirror. No other mount hides a name there.
fn mirrored(path: &[u8]) -> PathBuf {
    OsString::from_vec([DATA_FOLDER.as_bytes(), path].concat()).into()
}

fn hold_locks(path: &Path, locks: &[FileLock]) -> io::Result<File> {
    let needs_writer = |lock: &FileLock| !lock.is_flock && lock.range.kind == LockKind::Exclusive;
    let file = File::options().read(true).write(locks.iter().any(needs_writer)).open(path)?;
    for FileLock { is_flock, range } in locks {
        match (is_flock, range.kind) {
            (true, LockKind::Exclusive) => file.try_lock()?,
            (true, _) => file.try_lock_shared()?,
            (false, _) => _ = fcntl(&file, FcntlArg::F_OFD_SETLK(&range.encode(0)))?,
        }
    }
    Ok(file)
}

/// The actions of other hosts.
impl Supervisor {
    pub(in crate::linux) fn repeat_changes(&mut self, changes: Vec<SharedChange>) {
        let mut rewritten = BTreeSet::new();
        for change in changes {
            self.epoch += 1;
            if let SharedChange::OfInode { status, change: InodeChange::Content, .. } = &change {
                rewritten.insert(status.inode);
            }
            if let Err(error) = self.repeat(change) {
                return self.give_up(match error.kind() {
                    io::ErrorKind::ResourceBusy => {
                        "has a mount point that another service removes or renames".to_owned()
                    }
                    _ => format!("cannot follow a change of a shared volume: {error}"),
                });
            }
        }
        for inode in rewritten {
            let result = self.unwatched(|supervisor| {
                supervisor.with_mappings(|all, host| {
                    all.mirror(inode).map_or(Ok(()), |mirror| Mappings::load(inode, mirror, host))
                })
            });
            // An error has ended the run.
            let _ = self.file_result(result);
        }
        self.collect_file_events();
    }

    fn repeat(&mut self, change: SharedChange) -> io::Result<()> {
        match change {
            SharedChange::Created(entry) => self.add_to_mirror(&entry)?,
            SharedChange::Installed(entry, origin) => {
                self.unwatched(|supervisor| supervisor.add_to_mirror(&entry))?;
                if let Some(origin) = origin {
                    self.data.container.note_import(entry.status.inode, as_path(&origin));
                }
            }
            SharedChange::Linked { from, to } => fs::hard_link(mirrored(&from), mirrored(&to))?,
            SharedChange::Renamed { from, to, flags } => {
                let flags = RenameFlags::from_bits_retain(flags);
                renameat2(AT_FDCWD, &mirrored(&from), AT_FDCWD, &mirrored(&to), flags)?;
            }
            SharedChange::Removed(path) => {
                fs::remove_file(mirrored(&path)).or_else(|_| fs::remove_dir(mirrored(&path)))?;
            }
            SharedChange::Unlocked(host, inode) => {
                self.unwatched(|supervisor| {
                    drop(supervisor.data.shared.proxies.remove(&(host, inode)))
                });
            }
            SharedChange::OfInode { path, status, change } => {
                let path = path.as_deref().map(mirrored);
                if let Some(path) = path.or_else(|| self.link_to_removed(status.inode)) {
                    self.repeat_on_inode(&path, status, change)?;
                }
            }
        }
        Ok(())
    }

    /// A watcher sees only `IN_CREATE`.
    fn add_to_mirror(&mut self, entry: &TreeEntry) -> io::Result<()> {
        let (path, FileStatus { inode, mode, length, .. }) = (mirrored(&entry.path), entry.status);
        let kind = mode & libc::S_IFMT;
        match kind {
            // The name is the placeholder of a mount.
            _ if lstat(&path).is_ok() => {}
            libc::S_IFLNK => mirror::create(&path, entry)?,
            libc::S_IFDIR => fs::create_dir(&path)?,
            _ => mknod(&path, SFlag::from_bits_retain(kind), Mode::empty(), 0)?,
        }
        self.data.inodes.insert(identity_of(&lstat(&path)?), inode);
        self.unwatched(|supervisor| {
            if kind == libc::S_IFREG {
                truncate(&path, length as i64)?;
            }
            supervisor.repeat_on_inode(&path, entry.status, InodeChange::Attributes)
        })
    }

    fn repeat_on_inode(
        &mut self,
        path: &Path,
        status: FileStatus,
        change: InodeChange,
    ) -> io::Result<()> {
        match change {
            InodeChange::Content => truncate(path, status.length as i64)?,
            InodeChange::Attributes => {
                self.data.owners.insert(identity_of(&lstat(path)?), status.owner);
                if status.mode & libc::S_IFMT != libc::S_IFLNK {
                    fs::set_permissions(path, Permissions::from_mode(status.mode))?;
                }
            }
            // A watcher sees only `IN_CLOSE_WRITE`.
            InodeChange::Closed => drop(self.unwatched(|_| File::options().write(true).open(path))),
            InodeChange::Locks(_, locks) if locks.is_empty() => {}
            InodeChange::Locks(host, locks) => {
                let proxy = self.unwatched(|_| hold_locks(path, &locks))?;
                self.data.shared.proxies.insert((host, status.inode), proxy);
            }
        }
        Ok(())
    }

    fn link_to_removed(&self, inode: u64) -> Option<PathBuf> {
        let (file, _) = self.data.inodes.iter().find(|(_, own)| **own == inode)?;
        self.links_to(*file).next()
    }
}

/// The actions of this host that the disk does not see.
impl Supervisor {
    fn shared_inode(&self, file: &FileStat) -> Option<u64> {
        self.data.shared.devices.get(&file.st_dev)?;
        self.data.inodes.get(&identity_of(file)).copied()
    }

    fn publish(&mut self, inode: u64, usage: InodeUse) -> DiskReply {
        self.node.ask(&Report::Sharing(SharingQuery::Use(inode, usage)))
    }

    /// Ends the run if the file is shared, and another host uses it in such a way too.
    pub(super) fn claim(
        &mut self,
        file: &FileStat,
        feature: impl FnOnce() -> String,
    ) -> Result<(), Errno> {
        let Some(inode) = self.shared_inode(file) else { return Ok(()) };
        let reply = self.publish(inode, InodeUse::Exclusive(feature()));
        self.file_result(reply.checked()).map(drop)
    }

    pub(super) fn note_writer(&mut self, file: FileStat) {
        if let Some(inode) = self.shared_inode(&file) {
            self.data.shared.written.insert(inode, file);
        }
    }

    pub(super) fn note_lock(&mut self, file: FileStat) {
        if let Some(inode) = self.shared_inode(&file) {
            self.data.shared.locked.entry(inode).or_insert((file, Vec::new()));
        }
    }

    pub(in crate::linux) fn publish_closes(&mut self) {
        for (inode, file) in std::mem::take(&mut self.data.shared.written) {
            if self.is_open_for(identity_of(&file), libc::S_IWUSR) {
                self.data.shared.written.insert(inode, file);
            } else {
                self.publish(inode, InodeUse::Closed);
            }
        }
    }

    pub(in crate::linux) fn publish_locks(&mut self) {
        for (inode, (file, known)) in std::mem::take(&mut self.data.shared.locked) {
            let locks = Vec::from_iter(self.locks_on(&file).map(|held| held.lock));
            if locks != known {
                self.publish(inode, InodeUse::Locked(locks.clone()));
            }
            if !locks.is_empty() {
                self.data.shared.locked.insert(inode, (file, locks));
            }
        }
    }
}
