//! The permission checks on files; see path_resolution(7) and inode(7).
//!
//! A check passes if Linux would report another error first. The call itself then reports that.

use libc::{EACCES, EPERM, R_OK, S_IFDIR, S_IFMT, W_OK, X_OK};
use seedbed_sim::disk::FileOwner;

use super::{Capability, Credentials, Ids};
use crate::errno::CallResult;
use crate::files::{Action, NewTime, XattrRequest, require};

/// The properties of a file that a check needs.
#[derive(Clone, Copy, Debug)]
pub struct FileRights {
    /// `None` if each user counts as the owner, because the true one is not known.
    pub owner: Option<FileOwner>,
    /// The kind and the permissions.
    pub mode: u32,
}

impl FileRights {
    fn is_folder(self) -> bool {
        self.mode & S_IFMT == S_IFDIR
    }
}

/// The end of a path.
#[derive(Clone, Copy, Debug, Default)]
pub struct EntryRights {
    /// `None` if the path means a descriptor.
    pub folder: Option<FileRights>,
    /// `None` if the name does not exist.
    pub file: Option<FileRights>,
}

impl Credentials {
    /// Whether every check of an owner passes.
    pub fn overrides_owners(&self) -> bool {
        use Capability::{Chown, DacOverride, Fowner};
        self.has(Chown) && self.has(DacOverride) && self.has(Fowner)
    }

    /// The credentials with which `access` checks a file.
    pub fn for_real_user(&self) -> Credentials {
        Credentials {
            user: Ids::all(self.user.real),
            group: Ids::all(self.group.real),
            groups: self.groups.clone(),
            capabilities: self.capabilities.for_real_user(self.user.real),
        }
    }

    /// The owner of a new file in `folder`.
    pub fn owner_in(&self, folder: FileRights) -> FileOwner {
        let inherited = folder.owner.filter(|_| folder.mode & libc::S_ISGID != 0);
        let group = inherited.map_or(self.group.file_system, |owner| owner.group);
        FileOwner { user: self.user.file_system, group }
    }

    fn is_member(&self, group: u32) -> bool {
        group == self.group.file_system || self.groups.contains(&group)
    }

    fn owns(&self, file: FileRights) -> bool {
        file.owner.is_none_or(|owner| owner.user == self.user.file_system)
    }

    /// The three bits of the mode that apply to the caller.
    pub fn granted_by(&self, file: FileRights) -> i32 {
        let shift = match file.owner {
            _ if self.owns(file) => 6,
            Some(owner) if self.is_member(owner.group) => 3,
            _ => 0,
        };
        (file.mode >> shift & 0o7) as i32
    }

    /// `wanted` combines `R_OK`, `W_OK` and `X_OK`.
    pub fn require_access(&self, file: FileRights, wanted: i32) -> CallResult {
        let mut granted = self.granted_by(file);
        if self.has(Capability::DacOverride) {
            let is_executable = file.is_folder() || file.mode & 0o111 != 0;
            granted = if is_executable { R_OK | W_OK | X_OK } else { R_OK | W_OK };
        }
        require(granted & wanted == wanted, EACCES)
    }

    fn require_owner(&self, file: FileRights) -> CallResult {
        require(self.owns(file) || self.has(Capability::Fowner), EPERM)
    }

    /// Checks that the caller may create, replace or remove a name.
    fn require_entry(&self, entry: EntryRights) -> CallResult {
        let Some(folder) = entry.folder else { return Ok(()) };
        self.require_access(folder, W_OK)?;
        // The sticky bit matters only for a folder that others own, such as `/tmp`.
        let owns_folder = folder.owner.is_some() && self.owns(folder);
        match entry.file {
            Some(file) if folder.mode & libc::S_ISVTX != 0 && !owns_folder => {
                self.require_owner(file)
            }
            _ => Ok(()),
        }
    }

    /// Checks any action with one path.
    pub fn check_action(&self, action: &Action, target: EntryRights) -> CallResult {
        let Some(file) = target.file else {
            return if action.may_create() { self.require_entry(target) } else { Ok(()) };
        };
        match *action {
            _ if action.opens_unnamed_file() => self.require_access(file, W_OK | X_OK),
            Action::Open { flags, .. } => self.check_open(file, flags),
            Action::RemoveFile | Action::RemoveFolder => self.require_entry(target),
            Action::SetOwner { user, group } => self.check_new_owner(file, user, group),
            Action::SetTimes([NewTime::Unchanged, NewTime::Unchanged]) => Ok(()),
            Action::SetTimes([NewTime::Now, NewTime::Now]) => {
                self.require_owner(file).or(self.require_access(file, W_OK))
            }
            Action::SetMode(_) | Action::SetTimes(_) => self.require_owner(file),
            Action::SetLength(_) if file.is_folder() => Ok(()),
            Action::SetLength(_) => self.require_access(file, W_OK),
            Action::Create { .. } | Action::Link | Action::Rename { .. } => Ok(()),
        }
    }

    /// Checks a new hard link, with `fs.protected_hardlinks` as distributions set it.
    pub fn check_link(&self, [source, target]: [EntryRights; 2]) -> CallResult {
        let (Some(file), Some(_), None) = (source.file, target.folder, target.file) else {
            return Ok(());
        };
        let is_plain = file.mode & (S_IFMT | libc::S_ISUID) == libc::S_IFREG;
        if !is_plain || self.require_access(file, R_OK | W_OK).is_err() {
            self.require_owner(file)?;
        }
        self.require_entry(target)
    }

    /// Checks a rename. `changes_folder` says that the two names are in different folders.
    pub fn check_rename(
        &self,
        [source, target]: [EntryRights; 2],
        flags: u32,
        changes_folder: bool,
    ) -> CallResult {
        let is_missing = source.file.is_none() || target.folder.is_none();
        if is_missing || (flags == libc::RENAME_NOREPLACE && target.file.is_some()) {
            return Ok(());
        }
        self.require_entry(source)?;
        self.require_entry(target)?;
        let exchanged = target.file.filter(|_| flags == libc::RENAME_EXCHANGE);
        for moved in source.file.into_iter().chain(exchanged) {
            // The move changes the folder's entry `..`.
            if changes_folder && moved.is_folder() {
                self.require_access(moved, W_OK)?;
            }
        }
        Ok(())
    }

    /// Checks a call on extended attributes.
    pub fn check_xattr(&self, file: FileRights, request: &XattrRequest) -> CallResult {
        use XattrRequest::{Get, Remove, Set};
        match request {
            Get { name } | Set { name, .. } | Remove { name } if name.starts_with(b"user.") => {
                self.require_access(file, if request.is_change() { W_OK } else { R_OK })
            }
            Set { .. } | Remove { .. } => self.require_owner(file),
            _ => Ok(()),
        }
    }

    fn check_open(&self, file: FileRights, flags: i32) -> CallResult {
        let has = |bits: i32| flags & bits == bits;
        let wanted = Action::access_of_open(flags);
        let has_wrong_kind = if file.is_folder() {
            wanted != R_OK || has(libc::O_CREAT)
        } else {
            has(libc::O_DIRECTORY)
        };
        if has_wrong_kind || has(libc::O_PATH) || has(libc::O_CREAT | libc::O_EXCL) {
            return Ok(());
        }
        self.require_access(file, wanted)?;
        if has(libc::O_NOATIME) { self.require_owner(file) } else { Ok(()) }
    }

    /// Without the capability, only the owner may change the group, and only to one of its own.
    fn check_new_owner(
        &self,
        file: FileRights,
        user: Option<u32>,
        group: Option<u32>,
    ) -> CallResult {
        if self.has(Capability::Chown) || user.or(group).is_none() {
            return Ok(());
        }
        let keeps_user = user.is_none_or(|user| user == self.user.file_system);
        let keeps_group = group == file.owner.map(|owner| owner.group);
        let is_own_group = group.is_none_or(|group| self.is_member(group));
        require(self.owns(file) && keeps_user && (keeps_group || is_own_group), EPERM)
    }
}
