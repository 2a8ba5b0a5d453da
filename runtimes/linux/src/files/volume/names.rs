//! The calls with paths. If several errors apply, a call returns the one that Linux returns.

use libc::{EBUSY, EEXIST, EINVAL, EISDIR, ENOENT, ENOTDIR, R_OK, W_OK};
use libc::{S_IFDIR, S_IFLNK, S_IFMT, S_IFREG};
use seedbed_sim::DiskResult;
use seedbed_sim::disk::Attributes;

use super::Volume;
use super::data::wrapped;
use crate::errno::{CallError, CallResult};
use crate::files::{Action, DiskReply, FileDescription, INSTALLED, PathRequest, Place, TimeChange};
use crate::files::{fail, require};
use crate::spelling::to_disk;

/// Whether a place is a name that a call can create or remove.
fn is_entry(place: &Place) -> bool {
    !matches!(&place.name[..], b"" | b"." | b"..")
}

impl Volume {
    pub(super) fn use_path(&mut self, request: &PathRequest, reply: &mut DiskReply) -> CallResult {
        let PathRequest { action, place, source, umask, owner } = request;
        self.creator = *owner;
        let source = || source.as_ref().expect("the call has two paths");
        reply.file.inode = place.inode.unwrap_or_default();
        match *action {
            Action::Open { flags, mode } if action.opens_unnamed_file() => {
                let inode = self.create_unnamed(place, flags, mode & !umask)?;
                reply.file = FileDescription { inode, flags, ..FileDescription::default() };
                reply.orphan = Some(inode);
            }
            Action::Open { flags, mode } => reply.file = self.open(place, flags, mode & !umask)?,
            Action::Create { mode, ref target } => {
                let mode = if mode & S_IFMT == S_IFLNK { mode } else { mode & !umask };
                reply.file.inode = self.create(place, mode, target)?;
            }
            Action::Link => reply.adopted = self.link(source(), place)?,
            Action::RemoveFile => reply.orphan = self.remove_file(place)?,
            Action::RemoveFolder => reply.orphan = self.remove_folder(place)?,
            Action::Rename { flags: libc::RENAME_EXCHANGE } => self.exchange(source(), place)?,
            Action::Rename { flags } => reply.orphan = self.rename(source(), place, flags)?,
            Action::SetMode(permissions) => {
                let inode = self.existing(place)?;
                require(self.kind(inode) != S_IFLNK, libc::EOPNOTSUPP)?;
                self.change_attributes(inode, permissions, TimeChange::Status)?;
            }
            Action::SetOwner { .. } => {
                let inode = self.existing(place)?;
                require(owner.is_some() || !action.gives_away(), libc::EPERM)?;
                self.drop_privileges(inode)?;
                if owner.is_some() {
                    let attributes = Attributes { owner: *owner, ..self.attributes(inode) };
                    self.inodes.change_attributes(inode, attributes)?;
                }
            }
            Action::SetTimes(times) => {
                let inode = self.existing(place)?;
                let mode = self.attributes(inode).mode;
                self.change_attributes(inode, mode, TimeChange::Explicit(times))?;
            }
            Action::SetLength(length) => {
                let inode = self.existing(place)?;
                require(self.kind(inode) != S_IFDIR, EISDIR)?;
                require(self.kind(inode) == S_IFREG, EINVAL)?;
                self.require_access(inode, W_OK)?;
                self.set_length(inode, length)?;
            }
        }
        for (inode, change) in request.time_changes() {
            self.touch(inode, change);
        }
        Ok(())
    }

    fn open(&self, place: &Place, flags: i32, permissions: u32) -> CallResult<FileDescription> {
        let mut file = FileDescription { flags, ..FileDescription::default() };
        if file.has(libc::O_CREAT) {
            require(!place.has_trailing_slash || !is_entry(place), EISDIR)?;
            if place.inode.is_none() || file.has(libc::O_EXCL) {
                file.inode = self.create(place, S_IFREG | permissions, b"")?;
                return Ok(file);
            }
        }
        file.inode = self.existing(place)?;
        let kind = self.kind(file.inode);
        require(kind == S_IFDIR || !file.has(libc::O_DIRECTORY), ENOTDIR)?;
        if file.has(libc::O_PATH) {
            return Ok(file);
        }

        let wanted = Action::access_of_open(flags);
        require(kind != S_IFLNK, libc::ELOOP)?;
        require(kind != S_IFDIR || (wanted == R_OK && !file.has(libc::O_CREAT)), EISDIR)?;
        self.require_access(file.inode, wanted)?;
        require(kind != libc::S_IFSOCK, libc::ENXIO)?;
        require(kind == S_IFREG || !file.has(libc::O_DIRECT), EINVAL)?;
        if kind == S_IFREG && file.has(libc::O_TRUNC) {
            self.set_length(file.inode, 0)?;
        }
        file.reported_failures = wrapped(self.inodes.reported_sync_failures(file.inode));
        Ok(file)
    }

    fn require_free(&self, place: &Place, is_folder: bool) -> CallResult {
        require(place.inode.is_none() && is_entry(place), EEXIST)?;
        require(is_folder || !place.has_trailing_slash, ENOENT)?;
        self.require_access(place.folder, W_OK)
    }

    fn create(&self, place: &Place, mut mode: u32, target: &[u8]) -> CallResult<u64> {
        let is_folder = mode & S_IFMT == S_IFDIR;
        self.require_free(place, is_folder)?;
        if is_folder {
            mode |= self.attributes(place.folder).mode & libc::S_ISGID;
        }
        let inode = self.inodes.create(place.folder, &to_disk(&place.name), is_folder)?;
        self.initialize(inode, mode, target);
        Ok(inode)
    }

    fn initialize(&self, inode: u64, mode: u32, target: &[u8]) {
        let (times, target) = (TimeChange::Creation.apply(INSTALLED, self.now), target.to_vec());
        let attributes =
            Attributes { mode, owner: self.creator, times, target, ..Attributes::default() };
        self.inodes.initialize_attributes(inode, attributes);
    }

    fn create_unnamed(&mut self, place: &Place, flags: i32, permissions: u32) -> CallResult<u64> {
        let folder = self.existing(place)?;
        require(self.kind(folder) == S_IFDIR, ENOTDIR)?;
        self.require_access(folder, W_OK | libc::X_OK)?;
        let inode = self.inodes.create_unnamed(folder)?;
        self.initialize(inode, S_IFREG | permissions, b"");
        if flags & libc::O_EXCL == 0 {
            self.linkable.insert(inode);
        }
        Ok(inode)
    }

    /// Returns the file if this is its first name.
    fn link(&mut self, source: &Place, place: &Place) -> CallResult<Option<u64>> {
        let file = self.existing(source)?;
        self.require_free(place, false)?;
        require(self.kind(file) != S_IFDIR, libc::EPERM)?;
        require(self.inodes.links(file) > 0 || self.linkable.contains(&file), ENOENT)?;
        self.inodes.link(place.folder, &to_disk(&place.name), file)?;
        let adopted = self.linkable.take(&file);
        if adopted.is_some() {
            self.inodes.release(file);
        }
        Ok(adopted)
    }

    /// The path of a name that the caller may change.
    fn writable_path(&self, place: &Place) -> CallResult<String> {
        let Some(folder) = self.inodes.path_of(place.folder) else { return fail(ENOENT) };
        self.require_access(place.folder, W_OK)?;
        Ok(folder + &to_disk(&place.name))
    }

    /// Runs a call that takes the name at `place` from its inode. Returns that inode if it has no
    /// name left. The program may still have it open.
    fn unlink(&self, place: &Place, call: impl FnOnce() -> DiskResult) -> CallResult<Option<u64>> {
        let Some(inode) = place.inode else { return Ok(call().map(|()| None)?) };
        self.inodes.hold(inode);
        let result = call();
        if self.inodes.links(inode) == 0 {
            return Ok(Some(inode));
        }
        self.inodes.release(inode);
        Ok(result.map(|()| None)?)
    }

    fn remove_file(&self, place: &Place) -> CallResult<Option<u64>> {
        self.existing(place)?;
        require(is_entry(place) && !place.has_trailing_slash, EISDIR)?;
        let path = self.writable_path(place)?;
        self.unlink(place, || self.inodes.files().remove_file(path))
    }

    fn remove_folder(&self, place: &Place) -> CallResult<Option<u64>> {
        match &place.name[..] {
            b"" => return fail(EBUSY),
            b"." => return fail(EINVAL),
            b".." => return fail(libc::ENOTEMPTY),
            _ => require(place.inode.is_some(), ENOENT)?,
        }
        let path = self.writable_path(place)?;
        self.unlink(place, || self.inodes.files().remove_dir(path))
    }

    fn rename(&self, source: &Place, place: &Place, flags: u32) -> CallResult<Option<u64>> {
        if flags & !libc::RENAME_NOREPLACE == libc::RENAME_WHITEOUT {
            return Err(CallError::NotSimulated("`RENAME_WHITEOUT`".to_owned()));
        }
        require(flags & !libc::RENAME_NOREPLACE == 0, EINVAL)?;
        let replaces = flags == 0;
        require(is_entry(source), EBUSY)?;
        require(is_entry(place), if replaces { EBUSY } else { EEXIST })?;
        require(source.inode.is_some(), ENOENT)?;
        require(replaces || place.inode.is_none(), EEXIST)?;
        let inode = self.existing(source)?;
        let is_folder = self.kind(inode) == S_IFDIR;
        require(is_folder || !place.has_trailing_slash, ENOTDIR)?;
        if place.inode == Some(inode) {
            return Ok(None);
        }
        // Linux looks for a cycle before it checks permissions.
        require(!self.encloses(source, place), EINVAL)?;
        require(!self.encloses(place, source), libc::ENOTEMPTY)?;
        let (from, to) = (self.writable_path(source)?, self.writable_path(place)?);
        // The move changes the folder's entry `..`.
        if is_folder && source.folder != place.folder {
            self.require_access(inode, W_OK)?;
        }
        self.unlink(place, || self.inodes.files().rename(from, to))
    }

    fn exchange(&self, one: &Place, other: &Place) -> CallResult {
        require(is_entry(one) && is_entry(other), EBUSY)?;
        require(one.inode.is_some() && other.inode.is_some(), ENOENT)?;
        let inodes = [self.existing(one)?, self.existing(other)?];
        require(!self.encloses(one, other) && !self.encloses(other, one), EINVAL)?;
        if one.inode == other.inode {
            return Ok(());
        }
        for (place, inode) in [one, other].into_iter().zip(inodes) {
            self.require_access(place.folder, W_OK)?;
            if self.kind(inode) == S_IFDIR && one.folder != other.folder {
                self.require_access(inode, W_OK)?;
            }
        }
        let [first, second] = [one, other].map(|place| to_disk(&place.name));
        Ok(self.inodes.exchange([(one.folder, &first), (other.folder, &second)])?)
    }

    /// Whether `inner` lies anywhere below the folder at `outer`.
    fn encloses(&self, outer: &Place, inner: &Place) -> bool {
        let folder = outer.inode.filter(|inode| self.kind(*inode) == S_IFDIR);
        let Some(prefix) = folder.and_then(|inode| self.inodes.path_of(inode)) else {
            return false;
        };
        self.inodes.path_of(inner.folder).is_some_and(|path| path.starts_with(&prefix))
    }
}
