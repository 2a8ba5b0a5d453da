//! Keeps the mirrors of shared volumes in step with the other hosts; see `linux/sharing.rs`.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use nix::fcntl::{AT_FDCWD, FcntlArg, RenameFlags, fcntl, renameat2};
use nix::libc;
use nix::sys::stat::{FileStat, Mode, SFlag, lstat, mknod};
use nix::unistd::truncate;
use seedbed_linux::files::{DiskReply, FileStatus, LockKind, Mappings, TreeEntry};
use seedbed_sim::NodeId;

use super::container::as_path;
use super::disk::Disk;
use super::locks::locks_on;
use super::{Files, identity_of, mirror};
use crate::linux::host::{CallResult, Host, Processes};
use crate::linux::queries::{NodeChannel, Report};
use crate::linux::sharing::{FileLock, InodeChange, InodeUse, SharedChange, SharingQuery};
use crate::wire::DATA_FOLDER;

#[derive(Debug)]
pub struct SharedFiles {
    node: NodeChannel,
    /// The devices of their mirrors.
    pub devices: BTreeSet<u64>,
    /// The files that the program has opened for writing, by the inode on the disk.
    written: BTreeMap<u64, FileStat>,
    /// The files on which it may have locks, and the locks that the other hosts know of.
    locked: BTreeMap<u64, (FileStat, Vec<FileLock>)>,
    /// The supervisor holds the locks of each other host on each inode through one open file.
    proxies: BTreeMap<(NodeId, u64), File>,
}

impl SharedFiles {
    pub fn new(node: NodeChannel) -> SharedFiles {
        SharedFiles {
            node,
            devices: BTreeSet::new(),
            written: BTreeMap::new(),
            locked: BTreeMap::new(),
            proxies: BTreeMap::new(),
        }
    }

    /// Fails if the file is shared, and another host uses it in such a way too.
    pub fn claim(
        &self,
        disk: &Disk,
        file: &FileStat,
        feature: impl FnOnce() -> String,
    ) -> CallResult<()> {
        let Some(inode) = self.shared_inode(disk, file) else { return Ok(()) };
        let reply = self.publish(inode, InodeUse::Exclusive(feature()));
        reply.checked().map(drop)
    }

    pub fn note_mount(&self, disk: &Disk, folder: &FileStat) {
        if let Some(inode) = self.shared_inode(disk, folder) {
            self.publish(inode, InodeUse::Mounted);
        }
    }

    pub fn note_writer(&mut self, disk: &Disk, file: FileStat) {
        if let Some(inode) = self.shared_inode(disk, &file) {
            self.written.insert(inode, file);
        }
    }

    pub fn note_lock(&mut self, disk: &Disk, file: FileStat) {
        if let Some(inode) = self.shared_inode(disk, &file) {
            self.locked.entry(inode).or_insert((file, Vec::new()));
        }
    }

    pub fn publish_closes(&mut self, processes: &Processes) {
        for (inode, file) in std::mem::take(&mut self.written) {
            if processes.have_open_for(identity_of(&file), libc::S_IWUSR) {
                self.written.insert(inode, file);
            } else {
                self.publish(inode, InodeUse::Closed);
            }
        }
    }

    pub fn publish_locks(&mut self, processes: &Processes) {
        for (inode, (file, known)) in std::mem::take(&mut self.locked) {
            let locks = Vec::from_iter(locks_on(processes, &file).map(|held| held.lock));
            if locks != known {
                self.publish(inode, InodeUse::Locked(locks.clone()));
            }
            if !locks.is_empty() {
                self.locked.insert(inode, (file, locks));
            }
        }
    }

    fn shared_inode(&self, disk: &Disk, file: &FileStat) -> Option<u64> {
        self.devices.get(&file.st_dev)?;
        disk.inodes.get(&identity_of(file)).copied()
    }

    fn publish(&self, inode: u64, usage: InodeUse) -> DiskReply {
        self.node.ask(&Report::Sharing(SharingQuery::Use(inode, usage)))
    }
}

impl Disk {
    fn link_to_removed(&self, processes: &Processes, inode: u64) -> Option<PathBuf> {
        let (file, _) = self.inodes.iter().find(|(_, own)| **own == inode)?;
        processes.links_to(*file).next()
    }
}

/// Repeats in the mirror what other hosts have done.
pub fn repeat_changes(files: &mut Files, host: &mut Host, changes: Vec<SharedChange>) {
    let mut rewritten = BTreeSet::new();
    for change in changes {
        host.threads.note_change();
        if let SharedChange::OfInode { status, change: InodeChange::Content, .. } = &change {
            rewritten.insert(status.inode);
        }
        if let Err(error) = repeat_change(files, &host.processes, change) {
            return host.log.give_up(match error.kind() {
                io::ErrorKind::ResourceBusy => {
                    "has a mount point that another service removes or renames".to_owned()
                }
                _ => format!("cannot follow a change of a shared volume: {error}"),
            });
        }
    }
    for inode in rewritten {
        let result = files.unwatched(|files| {
            files.disk.with_mappings(&host.processes, |all, access| {
                all.mirror(inode).map_or(Ok(()), |mirror| Mappings::load(inode, mirror, access))
            })
        });
        host.log.check(result);
    }
    files.watchers.announce_events(&mut host.threads);
}

fn repeat_change(files: &mut Files, processes: &Processes, change: SharedChange) -> io::Result<()> {
    match change {
        SharedChange::Created(entry) => add_to_mirror(files, &entry)?,
        SharedChange::Installed(entry, origin) => {
            files.unwatched(|files| add_to_mirror(files, &entry))?;
            if let Some(origin) = origin {
                files.container.note_import(entry.status.inode, as_path(&origin));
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
            files.unwatched(|files| drop(files.shared.proxies.remove(&(host, inode))));
        }
        SharedChange::OfInode { path, status, change } => {
            let path = path.as_deref().map(mirrored);
            if let Some(path) = path.or_else(|| files.disk.link_to_removed(processes, status.inode))
            {
                repeat_on_inode(files, &path, status, change)?;
            }
        }
    }
    Ok(())
}

/// A watcher sees only `IN_CREATE`.
fn add_to_mirror(files: &mut Files, entry: &TreeEntry) -> io::Result<()> {
    let (path, FileStatus { inode, mode, length, .. }) = (mirrored(&entry.path), entry.status);
    let kind = mode & libc::S_IFMT;
    match kind {
        // The name is the placeholder of a mount.
        _ if lstat(&path).is_ok() => {}
        libc::S_IFLNK => mirror::create(&path, entry)?,
        libc::S_IFDIR => fs::create_dir(&path)?,
        _ => mknod(&path, SFlag::from_bits_retain(kind), Mode::empty(), 0)?,
    }
    files.disk.add_file(&lstat(&path)?, inode);
    files.unwatched(|files| {
        if kind == libc::S_IFREG {
            truncate(&path, length as i64)?;
        }
        repeat_on_inode(files, &path, entry.status, InodeChange::Attributes)
    })
}

/// The place of a path in the mirror. No other mount hides a name there.
fn mirrored(path: &[u8]) -> PathBuf {
    OsString::from_vec([DATA_FOLDER.as_bytes(), path].concat()).into()
}

fn repeat_on_inode(
    files: &mut Files,
    path: &Path,
    status: FileStatus,
    change: InodeChange,
) -> io::Result<()> {
    match change {
        InodeChange::Content => truncate(path, status.length as i64)?,
        InodeChange::Attributes => {
            files.owners.insert(identity_of(&lstat(path)?), status.owner);
            if status.mode & libc::S_IFMT != libc::S_IFLNK {
                fs::set_permissions(path, Permissions::from_mode(status.mode))?;
            }
        }
        // A watcher sees only `IN_CLOSE_WRITE`.
        InodeChange::Closed => drop(files.unwatched(|_| File::options().write(true).open(path))),
        InodeChange::Locks(_, locks) if locks.is_empty() => {}
        InodeChange::Locks(host, locks) => {
            let proxy = files.unwatched(|_| hold_locks(path, &locks))?;
            files.shared.proxies.insert((host, status.inode), proxy);
        }
    }
    Ok(())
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
