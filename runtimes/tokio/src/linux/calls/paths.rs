//! The calls that name a file by its path.

use std::os::unix::ffi::OsStringExt;

use libc::{AT_EMPTY_PATH, AT_FDCWD, AT_SYMLINK_NOFOLLOW, EINVAL, ENOENT, ENOTDIR, S_IFDIR};
use seedbed_linux::files::{Action, DiskReply, DiskRequest, FileDescription, LastLink};
use seedbed_linux::files::{PathArgument, PathCall, PathRequest, Place, XattrCall};
use syscalls::Sysno;

use super::files::{OpenFile, description_of};
use super::io::Object;
use super::locate::{Location, Target, descriptor_in, locate};
use super::status::{self, status_at};
use super::{CallResult, Errno, fixtures, not_simulated, proc_files};
use crate::linux::native::memory::{HostedMemory, Word};
use crate::linux::process::Process;
use crate::linux::thread::Thread;

pub(super) fn dispatch(
    thread: &'static Thread,
    number: i64,
    all: &[Word; 6],
) -> Option<CallResult> {
    let [first, second, third, fourth, fifth, _] = *all;
    let (process, base) = (thread.process, first.int());
    Some(match number {
        libc::SYS_newfstatat => status::stat(process, base, second, fourth.int(), third),
        libc::SYS_statx => status::statx(process, base, second, third.int(), fifth),
        libc::SYS_readlinkat => read_link(process, base, second, third, fourth.int()),
        libc::SYS_faccessat => check_access(process, base, second, third.int(), 0),
        libc::SYS_faccessat2 => check_access(process, base, second, third.int(), fourth.int()),
        libc::SYS_statfs => status_at(process, AT_FDCWD, first, 0)
            .and_then(|_| status::describe_disk(process, second)),
        libc::SYS_getcwd => working_directory(process, first, second.size()),
        libc::SYS_chdir => argument(AT_FDCWD, first, 0).and_then(|path| enter(process, &path)),
        libc::SYS_fchdir => {
            let path = PathArgument { base, ..PathArgument::new(b".", LastLink::Follow) };
            process.find(base).and_then(|_| enter(process, &path))
        }
        libc::SYS_umask => {
            let umask = &mut process.io.borrow_mut().disk.umask;
            Ok(std::mem::replace(umask, first.int() as u32 & 0o777) as usize)
        }
        _ => {
            let (name, arguments) = (Sysno::new(number as usize)?, all.map(Word::bits));
            if let Some(call) = XattrCall::decode(name, arguments, &HostedMemory).transpose() {
                return Some(call.map_err(Errno::from).and_then(|call| use_xattrs(process, &call)));
            }
            let call = PathCall::decode(name, arguments, &HostedMemory).transpose()?;
            call.map_err(Errno::from).and_then(|call| execute(process, &call))
        }
    })
}

pub(super) fn argument(base: i32, path: Word, flags: i32) -> CallResult<PathArgument> {
    Ok(PathArgument::read(&HostedMemory, base as u64, path.bits(), flags)?)
}

/// The place of a path for a call that changes it.
fn writable(location: Location) -> Place {
    match location {
        Location::Disk(place) => place,
        Location::System(path) => {
            not_simulated(&format!("the system's path `{}` for writing", path.display()))
        }
        Location::Proc(file) => {
            not_simulated(&format!("the system's path `{}` for writing", file.path))
        }
        Location::Device(_) => not_simulated("a change in `/dev`"),
    }
}

fn on_disk(process: &Process, call: &PathCall) -> CallResult<DiskReply> {
    let source =
        call.source.as_ref().map(|path| locate(process, path).map(writable)).transpose()?;
    let place = writable(locate(process, &call.path)?);
    if let Some(inode) = place.inode.filter(|_| matches!(call.action, Action::RemoveFolder)) {
        fixtures::import_all(process, &mut process.io.borrow_mut().disk.volume, inode);
    }
    let (action, umask) = (call.action.clone(), process.io.borrow().disk.umask);
    let request = PathRequest { action, place, source, umask, owner: None };
    Ok(process.ask_disk(DiskRequest::Path(request)).checked()?)
}

fn require_open_base(process: &Process, path: &PathArgument) -> CallResult<()> {
    if path.needs_open_file
        && let Some(file) = description_of(process, path.base)?
    {
        file.require_open()?;
    }
    Ok(())
}

fn use_xattrs(process: &Process, call: &XattrCall) -> CallResult {
    require_open_base(process, &call.path)?;
    let answer = match locate(process, &call.path)? {
        Location::Disk(place) => {
            let inode = process.io.borrow().disk.volume.existing(&place)?;
            process.ask_disk(DiskRequest::Xattr(inode, call.request.clone())).checked()?.bytes
        }
        Location::System(path) if !path.exists() => return Err(Errno(ENOENT)),
        _ => call.request.answer_outside_disk()?,
    };
    Ok(call.finish(&answer, &HostedMemory)?)
}

fn execute(process: &'static Process, call: &PathCall) -> CallResult {
    require_open_base(process, &call.path)?;
    let Action::Open { flags, .. } = call.action else { return on_disk(process, call).map(|_| 0) };
    let only_reads = flags & (libc::O_ACCMODE | libc::O_CREAT | libc::O_TRUNC) == 0;
    let object = match locate(process, &call.path)? {
        Location::Device(device) => device,
        Location::Proc(file) if only_reads => {
            let description = FileDescription { flags, ..FileDescription::default() };
            Object::File(OpenFile { target: Target::Proc(file), description })
        }
        Location::System(path) if only_reads => {
            let real = std::fs::File::open(&path)?;
            if flags & libc::O_DIRECTORY != 0 && !real.metadata()?.is_dir() {
                return Err(Errno(ENOTDIR));
            }
            let description = FileDescription { flags, ..FileDescription::default() };
            Object::File(OpenFile { target: Target::System(path), description })
        }
        _ => {
            let description = on_disk(process, call)?.file;
            let kind = process.io.borrow().disk.volume.kind(description.inode);
            if kind == libc::S_IFIFO && !description.has(libc::O_PATH) {
                not_simulated("a named pipe");
            }
            Object::File(OpenFile { target: Target::Disk(description.inode), description })
        }
    };
    Ok(process.open(object, flags & libc::O_NONBLOCK != 0).descriptor())
}

/// Creates the name of a Unix socket, and returns its inode.
pub(super) fn create_socket(process: &Process, path: &[u8]) -> CallResult<u64> {
    match on_disk(process, &PathCall::bind(path)) {
        Err(Errno(libc::EEXIST)) => Err(Errno(libc::EADDRINUSE)),
        result => Ok(result?.file.inode),
    }
}

/// The inode to which the address of a Unix socket leads.
pub(super) fn find_socket(process: &Process, path: &[u8]) -> CallResult<u64> {
    let Location::Disk(place) = locate(process, &PathArgument::new(path, LastLink::Follow))? else {
        return Err(Errno(ENOENT));
    };
    let volume = &process.io.borrow().disk.volume;
    let inode = volume.existing(&place)?;
    volume.require_access(inode, libc::W_OK)?;
    Ok(inode)
}

pub(super) fn check_access(
    process: &Process,
    base: i32,
    path: Word,
    wanted: i32,
    flags: i32,
) -> CallResult {
    if wanted & !(libc::R_OK | libc::W_OK | libc::X_OK) != 0 {
        return Err(Errno(EINVAL));
    }
    let granted = (status_at(process, base, path, flags & !libc::AT_EACCESS)?.mode >> 6) as i32;
    if granted & wanted == wanted { Ok(0) } else { Err(Errno(libc::EACCES)) }
}

/// The system's links seem to be plain files, because their targets may lie in hidden folders.
pub(super) fn read_link(
    process: &Process,
    base: i32,
    path: Word,
    mut out: Word,
    room: i32,
) -> CallResult {
    let room = usize::try_from(room).ok().filter(|room| *room > 0).ok_or(Errno(EINVAL))?;
    let flags = AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH;
    let text = argument(base, path, flags)?.path;
    let target = if let Some(target) = proc_files::link_target(process, &text) {
        target.into_bytes()
    } else if let Some(fd) = descriptor_in(&text) {
        name_of_descriptor(process, fd)?
    } else {
        let status = status_at(process, base, path, flags)?;
        if status.mode & libc::S_IFMT != libc::S_IFLNK {
            return Err(Errno(if text.is_empty() { ENOENT } else { EINVAL }));
        }
        process.io.borrow().disk.volume.attributes(status.inode).target
    };
    let length = target.len().min(room);
    out.bytes_mut(length)?.copy_from_slice(&target[..length]);
    Ok(length)
}

fn name_of_descriptor(process: &Process, fd: i32) -> CallResult<Vec<u8>> {
    let status = status::status_of(process, fd).map_err(|_| Errno(ENOENT))?;
    let id = process.find(fd)?;
    let target = process.io.borrow_mut().file(id).map(|file| file.target.clone());
    let name = match (target, status.mode & libc::S_IFMT) {
        (Ok(target), _) => path_of(process, target),
        (_, libc::S_IFSOCK) => Some(format!("socket:[{}]", status.inode).into()),
        (_, libc::S_IFIFO) => Some(format!("pipe:[{}]", status.inode).into()),
        _ => None,
    };
    Ok(name.unwrap_or_else(|| not_simulated("the name of a removed or special file")))
}

/// `None` after the file's removal.
pub(super) fn path_of(process: &Process, target: Target) -> Option<Vec<u8>> {
    let mut path = match target {
        Target::Disk(inode) => process.io.borrow().disk.volume.path_of(inode)?,
        Target::Proc(file) => file.path.into(),
        Target::System(path) => path.into_os_string().into_vec(),
    };
    if path.len() > 1 && path.ends_with(b"/") {
        path.pop();
    }
    Some(path)
}

fn working_directory(process: &Process, mut out: Word, room: usize) -> CallResult {
    let folder = process.io.borrow().disk.working_directory.clone();
    let mut path = path_of(process, folder).ok_or(Errno(ENOENT))?;
    path.push(0);
    if path.len() > room {
        return Err(Errno(libc::ERANGE));
    }
    out.bytes_mut(path.len())?.copy_from_slice(&path);
    Ok(path.len())
}

fn enter(process: &Process, path: &PathArgument) -> CallResult {
    let location = locate(process, path)?;
    let disk = &mut process.io.borrow_mut().disk;
    disk.working_directory = match location {
        Location::Disk(place) => {
            let inode = disk.volume.existing(&place)?;
            if disk.volume.kind(inode) != S_IFDIR {
                return Err(Errno(ENOTDIR));
            }
            disk.volume.require_access(inode, libc::X_OK)?;
            Target::Disk(inode)
        }
        Location::System(path) if path.metadata()?.is_dir() => Target::System(path),
        Location::System(_) | Location::Proc(_) | Location::Device(_) => {
            return Err(Errno(ENOTDIR));
        }
    };
    Ok(0)
}
