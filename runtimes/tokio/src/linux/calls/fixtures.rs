//! Shows the files of a test's workspace on each host's disk.
//!
//! The first use of a path copies its file or folder to the disk, as if it had always been there.
//! The program may then change or remove the copy. As in any Rust test, a relative path also finds
//! the files of the package.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use seedbed_linux::files::{DiskRequest, INSTALLED, Volume};
use seedbed_sim::disk::{Attributes, InstalledInode};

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
    let real_folder = origins.get(&folder).map(|origin| as_path(origin)).or(real_folder)?;
    let real = real_folder.join(as_path(name));
    // Otherwise the program has removed the copy.
    let is_new = origins.values().all(|origin| origin != real.as_os_str().as_bytes());
    if is_new { install(package, volume, folder, real) } else { None }
}

/// Completes a copied folder, before its listing.
pub(super) fn import_all(process: &Process, volume: &mut Volume, folder: u64) {
    let origins = volume.origins();
    let Some((package, real_folder)) = package_folder(process).zip(origins.get(&folder)) else {
        return;
    };
    let entries = fs::read_dir(as_path(real_folder)).into_iter().flatten().flatten();
    let mut paths =
        BTreeSet::from_iter(entries.map(|entry| entry.path().into_os_string().into_vec()));
    for origin in origins.values() {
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
    Some(
        volume
            .answer(DiskRequest::Install { folder, name, inode }, INSTALLED.changed)
            .status?
            .inode,
    )
}
