//! Shows the files of a test's workspace on each host's disk.
//!
//! The first use of a path copies its file or folder to the disk, as if it had always been there.
//! The program may then change or remove the copy. The root is the working directory, so it also
//! has the files of the package.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use seedbed_linux::files::{DiskRequest, INSTALLED, Volume};
use seedbed_sim::disk::{Attributes, InstalledInode};

use super::disk::FOLDERS;
use super::locate::as_path;
use super::not_simulated;
use crate::linux::process::Process;

const FILE_BYTES_MAX: u64 = 256 << 20;

fn package_folder(process: &Process) -> Option<&'static Path> {
    process.run.test.try_borrow().ok()?.package.folder.map(Path::new)
}

/// The real folder at which a path begins, if it begins at the root of the disk.
pub(super) fn start_of(process: &Process, path: &[u8], is_at_root: bool) -> Option<PathBuf> {
    let package = package_folder(process).filter(|_| is_at_root)?;
    // The dot gives the copy of a relative path another origin than that of the absolute one.
    Some(if path.starts_with(b"/") { "/".into() } else { package.join(".") })
}

/// Whether a relative path from the root begins with a name of the package, such as its own `etc`.
pub(super) fn is_in_package(process: &Process, path: &[u8]) -> bool {
    let path = path_clean::clean(as_path(path));
    let first = path.iter().next().filter(|first| path.is_relative() && *first != "..");
    package_folder(process).zip(first).is_some_and(|(package, first)| package.join(first).exists())
}

/// The real folder whose files a folder of the disk shows.
fn source_of(package: &Path, volume: &Volume, folder: u64) -> Option<PathBuf> {
    if let Some(origin) = volume.origins().get(&folder) {
        return Some(as_path(origin).to_owned());
    }
    let path = volume.path_of(folder)?;
    let name = str::from_utf8(&path).ok()?.trim_matches('/');
    let has_always_existed = name.is_empty() || FOLDERS.iter().any(|(first, _)| *first == name);
    has_always_existed.then(|| package.join(".").join(name))
}

/// Copies a name that `folder` lacks. `real_folder` is the result of following the same path on
/// this machine. It counts unless `folder` is a copy itself.
pub(super) fn import(
    process: &Process,
    volume: &mut Volume,
    folder: u64,
    real_folder: Option<&Path>,
    name: &[u8],
) -> Option<u64> {
    let (package, origins) = (package_folder(process)?, volume.origins());
    let followed = real_folder.filter(|_| !origins.contains_key(&folder)).map(Path::to_owned);
    followed.into_iter().chain(source_of(package, volume, folder)).find_map(|source| {
        let real = source.join(as_path(name));
        // Otherwise the program has removed the copy.
        let is_new = origins.values().all(|origin| origin != real.as_os_str().as_bytes());
        if is_new { install(package, volume, folder, real) } else { None }
    })
}

/// Completes a folder, before its listing or its removal.
pub(super) fn import_all(process: &Process, volume: &mut Volume, folder: u64) {
    let Some(package) = package_folder(process) else { return };
    let Some(source) = source_of(package, volume, folder) else { return };
    let entries = fs::read_dir(source).into_iter().flatten().flatten();
    let mut paths =
        BTreeSet::from_iter(entries.map(|entry| entry.path().into_os_string().into_vec()));
    for origin in volume.origins().values() {
        paths.remove(origin);
    }
    for path in paths {
        install(package, volume, folder, as_path(&path).to_owned());
    }
}

fn install(package: &Path, volume: &mut Volume, folder: u64, real: PathBuf) -> Option<u64> {
    let (status, name) = (real.metadata().ok()?, real.file_name()?.as_bytes().to_vec());
    let workspace = package.ancestors().find(|folder| folder.join("Cargo.lock").exists());
    let (workspace, clean) = (workspace.unwrap_or(package), path_clean::clean(&real));
    let is_visible = clean.starts_with(workspace) || workspace.starts_with(&clean);
    if !is_visible || !matches!(volume.lookup(folder, &name), Ok(None)) {
        return None;
    }
    if status.len() > FILE_BYTES_MAX {
        not_simulated(&format!("a fixture of over 256 MiB, `{}`", clean.display()));
    }
    // Git keeps only this bit, so the others differ between clones.
    let permissions = if status.mode() & libc::S_IXUSR == 0 { 0o644 } else { 0o755 };
    let content = match status.mode() & libc::S_IFMT {
        libc::S_IFDIR => Vec::new(),
        libc::S_IFREG => fs::read(&real).ok()?,
        _ => return None,
    };
    let mode = status.mode() & libc::S_IFMT | permissions;
    let inode = Box::new(InstalledInode {
        is_directory: status.is_dir(),
        attributes: Attributes { mode, times: INSTALLED, ..Attributes::default() },
        content,
        origin: Some(real.into_os_string().into_vec()),
    });
    let reply = volume.answer(DiskRequest::Install { folder, name, inode }, INSTALLED.changed);
    Some(reply.status?.inode)
}
