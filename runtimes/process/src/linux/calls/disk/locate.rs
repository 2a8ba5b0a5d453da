//! Finds the file that a path means for the calling thread. The real kernel does most of the walk.

use std::ffi::OsStr;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::fcntl::{AT_FDCWD, AtFlags, OFlag, open, openat, readlinkat};
use nix::libc;
use nix::sys::stat::{FileStat, Mode, fstat, fstatat};
use nix::sys::statfs::{PROC_SUPER_MAGIC, fstatfs};
use nix::unistd::{AccessFlags, faccessat};
use seedbed_linux::files::{PathArgument, SYMBOLIC_LINKS_MAX, split_path};

use super::{kind_of, own_path};
use crate::linux::calls::Call;

/// The end of a path.
#[derive(Debug)]
pub(super) struct Located {
    /// The folder with the last name. If the path means a descriptor, this is the file itself.
    anchor: OwnedFd,
    /// `None` if the path means a descriptor.
    pub(super) folder: Option<FileStat>,
    pub(super) name: Vec<u8>,
    /// `None` if the name does not exist.
    pub(super) file: Option<FileStat>,
    pub(super) has_trailing_slash: bool,
}

impl Located {
    /// Fails only if the caller's own lookup fails too.
    pub(super) fn find(call: &Call, argument: &PathArgument) -> nix::Result<Located> {
        let mut path = argument.path.clone();
        let mut base = None;
        if !path.starts_with(b"/") {
            let link = match argument.base {
                libc::AT_FDCWD => "cwd".to_owned(),
                number => format!("fd/{number}"),
            };
            let start = open(&call.thread.proc_file(&link), OFlag::O_PATH, Mode::empty())?;
            if path.is_empty() {
                return Located::descriptor(start, false);
            }
            base = Some(start);
        }
        let mut has_trailing_slash = false;
        for _ in 0..=SYMBOLIC_LINKS_MAX {
            has_trailing_slash |= path.ends_with(b"/");
            let found = Located::entry(call, base.as_ref(), &path, has_trailing_slash)?;
            let is_link = found.file.is_some_and(|file| kind_of(&file) == libc::S_IFLNK);
            if !is_link || !argument.follows_last_link() {
                return Ok(found);
            }
            // Such a link leads to an open file, which may have no name.
            if fstatfs(&found.anchor)?.filesystem_type() == PROC_SUPER_MAGIC {
                let file = openat(&found.anchor, &found.name[..], OFlag::O_PATH, Mode::empty())?;
                return Located::descriptor(file, has_trailing_slash);
            }
            path = readlinkat(&found.anchor, &found.name[..])?.into_vec();
            base = Some(found.anchor);
        }
        Err(Errno::ELOOP)
    }

    fn descriptor(anchor: OwnedFd, has_trailing_slash: bool) -> nix::Result<Located> {
        let file = Some(fstat(&anchor)?);
        Ok(Located { anchor, folder: None, name: Vec::new(), file, has_trailing_slash })
    }

    fn entry(
        call: &Call,
        base: Option<&OwnedFd>,
        path: &[u8],
        has_trailing_slash: bool,
    ) -> nix::Result<Located> {
        let [folder, name] = split_path(path);
        let folder = seen_from_outside(call, Path::new(OsStr::from_bytes(folder)));
        let base = base.map_or(AT_FDCWD, OwnedFd::as_fd);
        // Unlike other calls, this one ignores the supervisor's capabilities.
        faccessat(base, &folder, AccessFlags::X_OK, AtFlags::empty())?;
        let anchor = openat(base, &folder, OFlag::O_PATH | OFlag::O_DIRECTORY, Mode::empty())?;
        let (folder, name) = (Some(fstat(&anchor)?), name.to_vec());
        let mut found = Located { anchor, folder, name, file: None, has_trailing_slash };
        found.file = match found.look_up() {
            Err(Errno::ENOENT) => None,
            result => Some(result?),
        };
        Ok(found)
    }

    /// The file that has this name now.
    pub(super) fn look_up(&self) -> nix::Result<FileStat> {
        fstatat(&self.anchor, &self.name[..], AtFlags::AT_SYMLINK_NOFOLLOW | AtFlags::AT_EMPTY_PATH)
    }

    /// The supervisor's path to the file.
    pub(super) fn path(&self) -> PathBuf {
        let anchor = own_path(&self.anchor);
        if self.name.is_empty() { anchor } else { anchor.join(OsStr::from_bytes(&self.name)) }
    }

    /// The device of the file, or of its folder if it does not exist.
    pub(super) fn device(&self) -> u64 {
        self.file.or(self.folder).expect("a descriptor has a file").st_dev
    }

    /// Whether both the name and the file are on this device, unlike those of a mount point.
    pub(super) fn is_entry_of(&self, device: u64) -> bool {
        self.device() == device && self.folder.is_some_and(|folder| folder.st_dev == device)
    }
}

/// Replaces the parts of a path that mean the caller's own process.
fn seen_from_outside(call: &Call, path: &Path) -> PathBuf {
    let links = [("/proc/self", "."), ("/proc/thread-self", "."), ("/dev/fd", "fd")];
    let follow = |(link, target): (&str, &str)| {
        path.strip_prefix(link).ok().map(|rest| call.thread.proc_file(target).join(rest))
    };
    links.into_iter().find_map(follow).unwrap_or_else(|| path.to_owned())
}
