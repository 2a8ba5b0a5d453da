//! The owners and the permissions of files, on a host with simulated users.
//!
//! Neither the real kernel nor the simulated disk checks permissions there. This module does so,
//! before any handler sees a call.

use std::ffi::OsStr;
use std::mem::offset_of;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc;
use nix::sys::stat::{FileStat, lstat, stat};
use seedbed_linux::files::{
    Action, LastLink, PathArgument, PathCall, SYMBOLIC_LINKS_MAX, XattrCall,
};
use seedbed_linux::users::{Credentials, EntryRights, FileRights, write_numbers};
use seedbed_sim::disk::FileOwner;
use syscalls::Sysno;

use super::locate::Located;
use super::lookups::Lookup;
use super::memory::MemoryFiles;
use super::table::FileTable;
use super::{Files, identity_of, kind_of};
use crate::linux::host::{Call, CallResult, Processes, StepLog, Users};
use crate::linux::tracee::Registers;

/// The end of a path. Both fields are `None` if its folder does not exist.
#[derive(Clone, Copy, Default)]
struct PathEnd {
    folder: Option<FileStat>,
    file: Option<FileStat>,
}

/// A walk that takes one name at a time, because each folder on the way needs a permission.
struct FolderSearch {
    /// The supervisor's path to `end`.
    path: PathBuf,
    end: PathEnd,
    searched: Vec<FileStat>,
    links: u32,
}

impl FolderSearch {
    /// Returns the searched folders, and the end.
    fn run(call: &Call<'_>, argument: &PathArgument) -> (Vec<FileStat>, PathEnd) {
        let path = match argument.base {
            _ if argument.path.starts_with(b"/") => "/".into(),
            libc::AT_FDCWD => call.thread.proc_file("cwd"),
            base => call.thread.proc_file(&format!("fd/{base}")),
        };
        let end = PathEnd { folder: None, file: stat(&path).ok() };
        let mut search = FolderSearch { path, end, searched: Vec::new(), links: 0 };
        let end = search.walk(&argument.path, argument.follows_last_link()).or_else(|| {
            let Located { folder, file, .. } = Located::find(call, argument).ok()?;
            Some(PathEnd { folder, file })
        });
        (search.searched, end.unwrap_or_default())
    }

    /// Returns `None` at an error, and in `/proc`, whose links depend on the caller.
    fn walk(&mut self, path: &[u8], follows_last: bool) -> Option<PathEnd> {
        let mut names = path.split(|byte| *byte == b'/').filter(|name| !name.is_empty()).peekable();
        while let Some(name) = names.next() {
            let folder = self.end.file.filter(|file| kind_of(file) == libc::S_IFDIR)?;
            self.searched.push(folder);
            self.path.push(OsStr::from_bytes(name));
            self.end = PathEnd { folder: Some(folder), file: lstat(&self.path).ok() };
            if self.path == Path::new("/proc") || self.links > SYMBOLIC_LINKS_MAX {
                return None;
            }
            let is_link = self.end.file.is_some_and(|file| kind_of(&file) == libc::S_IFLNK);
            if is_link && (follows_last || names.peek().is_some()) {
                let target = self.path.read_link().ok()?;
                self.path.pop();
                if target.is_absolute() {
                    self.path.push("/");
                }
                self.end.file = stat(&self.path).ok();
                self.links += 1;
                self.walk(target.as_os_str().as_bytes(), true)?;
            }
        }
        Some(self.end)
    }
}

impl Files {
    pub fn rights_of(
        &mut self,
        processes: &Processes,
        log: &mut StepLog,
        file: &FileStat,
    ) -> FileRights {
        self.rights_at(processes, log, identity_of(file), file.st_mode)
    }

    /// The same for a program that starts. On a `nosuid` mount, it has no set-ID bits.
    pub fn rights_of_program(
        &mut self,
        processes: &Processes,
        log: &mut StepLog,
        program: &FileStat,
    ) -> FileRights {
        let mut rights = self.rights_of(processes, log, program);
        // The real kernel clears the set-ID bits of a mirror when the supervisor loads its content.
        if let Some(status) = self.status_on_disk(processes, log, identity_of(program)) {
            rights.mode = status.mode;
        }
        if self.container.nosuid_devices.contains(&program.st_dev) {
            rights.mode &= !(libc::S_ISUID | libc::S_ISGID);
        }
        rights
    }

    /// Gives a file in memory its first owner.
    pub fn set_owner(&mut self, file: &FileStat, owner: FileOwner) {
        self.owners.insert(identity_of(file), Some(owner));
    }

    /// The rights of the file with this real device, inode and mode.
    fn rights_at(
        &mut self,
        processes: &Processes,
        log: &mut StepLog,
        file: [u64; 2],
        mode: u32,
    ) -> FileRights {
        if let Some(bound) = self.container.bound_owners.get(&file) {
            return FileRights { owner: Some(bound.owner), mode: bound.mode };
        }
        if !self.owners.contains_key(&file) {
            self.status_on_disk(processes, log, file);
        }
        FileRights { owner: self.owners.get(&file).copied().flatten(), mode }
    }
}

/// The same `chown` with ids that mean "unchanged", because the real kernel knows only one user.
pub fn without_ids(call: &Call<'_>) -> Option<Registers> {
    let (same, registers) = (u64::MAX, call.registers);
    match call.name {
        Sysno::chown | Sysno::lchown | Sysno::fchown => {
            Some(Registers { rsi: same, rdx: same, ..registers })
        }
        Sysno::fchownat => Some(Registers { rdx: same, r10: same, ..registers }),
        _ => None,
    }
}

/// Corrects the `stat` at `address`, for the file with this real device and inode.
pub fn show_owner(
    call: &mut Call<'_>,
    files: &mut Files,
    file: [u64; 2],
    address: u64,
) -> CallResult<()> {
    let Some(caller) = call.credentials() else { return Ok(()) };
    // The user and the group follow the mode.
    let address = address + offset_of!(libc::stat, st_mode) as u64;
    let mut rights = files.rights_at(
        &call.host.processes,
        &mut call.host.log,
        file,
        u32::from_ne_bytes(call.thread.read_array(address)?),
    );
    rights.owner = rights.owner.or_else(|| match rights.mode & libc::S_IFMT {
        libc::S_IFIFO | libc::S_IFSOCK => Some(caller.effective()),
        libc::S_IFCHR => Some(FileOwner::ROOT),
        libc::S_IFDIR => owner_of_process_folder(
            &files.table,
            &files.memory,
            &call.host.processes,
            &call.host.users,
            file,
        ),
        _ => None,
    });
    let FileOwner { user, group } =
        visible_owner(&call.host.users, rights).expect("the host has users");
    write_numbers(&call.thread, address, &[rights.mode, user, group])
}

/// `ps` takes the user of a process from its folder in `/proc`.
fn owner_of_process_folder(
    table: &FileTable,
    memory: &MemoryFiles,
    processes: &Processes,
    users: &Users,
    file @ [device, _]: [u64; 2],
) -> Option<FileOwner> {
    if !table.is_private(device) || memory.is_writable(device) {
        return None;
    }
    let process = processes.ids().find(|process| {
        stat(&*format!("/proc/{}", process.0)).is_ok_and(|folder| identity_of(&folder) == file)
    })?;
    Some(users.credentials(process)?.effective())
}

/// The owner that programs see. A file without a known owner shows the first user.
fn visible_owner(users: &Users, rights: FileRights) -> Option<FileOwner> {
    Some(rights.owner.unwrap_or(users.first_owner()?))
}

/// The owner that a call gives to the file that it creates or changes.
pub fn new_owner(
    call: &mut Call<'_>,
    files: &mut Files,
    action: &Action,
    target: &Located,
) -> Option<FileOwner> {
    let caller = call.credentials()?;
    let folder = match (action, target.file) {
        (Action::SetOwner { user: None, group: None }, _) => return None,
        (Action::SetOwner { user, group }, Some(file)) => {
            let rights = files.rights_of(&call.host.processes, &mut call.host.log, &file);
            let old = visible_owner(&call.host.users, rights)?;
            let (user, group) = (user.unwrap_or(old.user), group.unwrap_or(old.group));
            return Some(FileOwner { user, group });
        }
        (_, Some(folder)) if action.opens_unnamed_file() => folder,
        (_, None) if action.may_create() => target.folder?,
        _ => return None,
    };
    Some(caller.owner_in(files.rights_of(&call.host.processes, &mut call.host.log, &folder)))
}

/// Fails if the caller lacks a permission for a path of the call.
pub fn check_permissions(call: &mut Call<'_>, files: &mut Files) -> CallResult<()> {
    let Some(caller) = call.credentials() else { return Ok(()) };
    if caller.overrides_owners() && caller.user.real == 0 {
        return Ok(());
    }
    let Call { name, arguments, thread, .. } = *call;
    if let Ok(Some(decoded)) = PathCall::decode(name, arguments, &thread) {
        return check_path_call(call, files, &decoded);
    }
    if let Ok(Some(decoded)) = XattrCall::decode(name, arguments, &thread) {
        let Some(file) = search_path(call, files, &caller, &decoded.path)?.file else {
            return Ok(());
        };
        let rights = files.rights_of(&call.host.processes, &mut call.host.log, &file);
        return caller.check_xattr(rights, &decoded.request);
    }
    Lookup::of(call).map_or(Ok(()), |lookup| check_lookup(call, files, &lookup))
}

fn search_path(
    call: &mut Call<'_>,
    files: &mut Files,
    caller: &Credentials,
    path: &PathArgument,
) -> CallResult<PathEnd> {
    let (folders, end) = FolderSearch::run(call, path);
    for folder in &folders {
        require_access(
            files,
            &call.host.processes,
            &mut call.host.log,
            caller,
            folder,
            libc::X_OK,
        )?;
    }
    Ok(end)
}

fn require_access(
    files: &mut Files,
    processes: &Processes,
    log: &mut StepLog,
    caller: &Credentials,
    file: &FileStat,
    wanted: i32,
) -> CallResult<()> {
    // The owner may cost a query, and most modes grant the same to all users.
    let for_all = wanted as u32 * 0o111;
    if file.st_mode & for_all == for_all && files.table.is_private(file.st_dev) {
        return Ok(());
    }

    caller.require_access(files.rights_of(processes, log, file), wanted)
}

fn check_lookup(call: &mut Call<'_>, files: &mut Files, lookup: &Lookup) -> CallResult<()> {
    let Some(mut caller) = call.credentials() else { return Ok(()) };
    if lookup.is_for_real_user {
        caller = caller.for_real_user().into();
    }
    match search_path(call, files, &caller, &lookup.path)?.file {
        Some(file) if call.name == Sysno::chdir && kind_of(&file) != libc::S_IFDIR => {
            Err(Errno::ENOTDIR.into())
        }
        Some(file) => require_access(
            files,
            &call.host.processes,
            &mut call.host.log,
            &caller,
            &file,
            lookup.access,
        ),
        None => Ok(()),
    }
}

/// Fails if the caller may not connect to the Unix socket at `path`.
pub fn check_socket(call: &mut Call<'_>, files: &mut Files, path: &[u8]) -> CallResult<()> {
    let path = PathArgument::new(path, LastLink::Follow);
    check_lookup(call, files, &Lookup { path, access: libc::W_OK, is_for_real_user: false })
}

pub fn check_path_call(
    call: &mut Call<'_>,
    files: &mut Files,
    decoded: &PathCall,
) -> CallResult<()> {
    let Some(caller) = call.credentials() else { return Ok(()) };
    let source = match &decoded.source {
        Some(path) => search_path(call, files, &caller, path)?,
        None => PathEnd::default(),
    };
    let is_source_missing = match decoded.action {
        Action::Link => source.file.is_none(),
        Action::Rename { .. } => source.folder.is_none(),
        _ => false,
    };
    if is_source_missing {
        return Ok(());
    }
    let target = search_path(call, files, &caller, &decoded.path)?;
    let rights @ [_, of_target] = [source, target].map(|end| EntryRights {
        folder: end
            .folder
            .map(|folder| files.rights_of(&call.host.processes, &mut call.host.log, &folder)),
        file: end.file.map(|file| files.rights_of(&call.host.processes, &mut call.host.log, &file)),
    });

    match decoded.action {
        Action::Link => caller.check_link(rights),
        // Linux renames a file to itself without any check.
        Action::Rename { .. } if source.file == target.file => Ok(()),
        Action::Rename { flags } => {
            let [from, to] = [source, target].map(|end| end.folder.as_ref().map(identity_of));
            caller.check_rename(rights, flags, from != to)
        }
        _ => caller.check_action(&decoded.action, of_target),
    }
}
