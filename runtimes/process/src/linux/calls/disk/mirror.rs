//! The start and the end of the files in the mirror.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use nix::libc;
use nix::sys::stat::{FileStat, Mode, SFlag, lstat, mknod};
use seedbed_linux::files::{DiskRequest, TreeEntry};

use super::{identity_of, kind_of};
use crate::linux::supervisor::Supervisor;
use crate::wire::DATA_FOLDER;

pub(super) fn create(path: &Path, TreeEntry { status, target, .. }: &TreeEntry) -> io::Result<()> {
    match status.mode & libc::S_IFMT {
        libc::S_IFLNK => return symlink(OsStr::from_bytes(target), path),
        libc::S_IFDIR => fs::create_dir_all(path)?,
        libc::S_IFREG => File::create_new(path)?.set_len(status.length)?,
        kind => mknod(path, SFlag::from_bits_retain(kind), Mode::empty(), 0)?,
    }
    // The supervisor's capabilities let it fill a folder with any mode.
    fs::set_permissions(path, Permissions::from_mode(status.mode))
}

/// Mirrors one folder of the disk. Returns its inodes, by the real device and inode in the mirror.
pub(super) fn create_all(
    tree: &[TreeEntry],
    folder: &Path,
    mirror: &Path,
) -> io::Result<BTreeMap<[u64; 2], u64>> {
    let (mut inodes, mut paths) = (BTreeMap::new(), BTreeMap::new());
    for entry in tree {
        let Ok(rest) = Path::new(OsStr::from_bytes(&entry.path)).strip_prefix(folder) else {
            continue;
        };
        let path = mirror.join(rest);
        match paths.insert(entry.status.inode, path.clone()) {
            Some(other_name) => fs::hard_link(other_name, &path)?,
            None => create(&path, entry)?,
        }
        inodes.insert(identity_of(&lstat(&path)?), entry.status.inode);
    }
    Ok(inodes)
}

impl Supervisor {
    /// Fills the mirror of the data folder at the first step.
    pub(in crate::linux) fn fill_mirror(&mut self) {
        if self.data.mirror_devices.is_empty() || !self.data.inodes.is_empty() {
            return;
        }
        let tree = self.ask_disk(DiskRequest::Tree).tree;
        match create_all(&tree, Path::new(""), Path::new(DATA_FOLDER)) {
            Ok(inodes) => self.data.inodes = inodes,
            Err(error) => self.give_up(format!("cannot fill its data folder: {error}")),
        }
    }

    /// The inode on the simulated disk, for a file in the mirror.
    pub(super) fn inode_on_disk(&mut self, file: &FileStat) -> nix::Result<u64> {
        let inode = self.data.inodes.get(&identity_of(file)).copied();
        // For example, the only descriptor of a removed file was in flight on a Unix socket.
        inode.ok_or_else(|| self.lack("a file in its data folder that is not on the disk"))
    }

    pub(super) fn is_open_anywhere(&self, file: &FileStat) -> bool {
        self.processes.keys().any(|process| process.has_open(file.st_dev, file.st_ino))
    }

    /// The links in `/proc` of all descriptors for the file with this real device and inode.
    pub(super) fn links_to(&self, file: [u64; 2]) -> impl Iterator<Item = PathBuf> {
        self.processes.keys().flat_map(move |process| process.links_to(file))
    }

    /// `access` is `S_IRUSR` or `S_IWUSR`. The mode of a link shows that of its descriptor.
    pub(super) fn is_open_for(&self, file: [u64; 2], access: u32) -> bool {
        self.links_to(file).any(|link| lstat(&link).is_ok_and(|link| link.st_mode & access != 0))
    }

    /// Frees the space of the removed files that no process uses any longer.
    pub(in crate::linux) fn close_removed_files(&mut self) {
        for file in std::mem::take(&mut self.data.removed) {
            let inode = self.data.inodes[&identity_of(&file)];
            let is_freed = !self.is_open_anywhere(&file)
                && self.with_mappings(|mappings, host| mappings.release(inode, host));
            // A removed folder keeps its number, because it may still be a working directory.
            if !is_freed {
                self.data.removed.push(file);
            } else if kind_of(&file) != libc::S_IFDIR {
                self.data.owners.remove(&identity_of(&file));
                self.data.inodes.remove(&identity_of(&file));
            }
        }
    }
}
