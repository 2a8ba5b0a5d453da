//! Writes the files of a run to a real folder.

use std::fs::{self, File};
use std::io::{self, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use seedbed_sim::disk::{SavedContent, SavedFile};

use crate::harness::CommandError;
use crate::output::OutputFolder;

/// A mix of two moments would mislead, so the folder must be new or empty.
pub(super) fn require_empty(path: &Path) -> Result<(), CommandError> {
    if path.exists() && !fs::read_dir(path).is_ok_and(|mut entries| entries.next().is_none()) {
        return Err(CommandError::usage(format!(
            "`{}` is not an empty folder: remove it, or choose another",
            path.display()
        )));
    }
    Ok(())
}

/// Writes all files that it can, and then fails if it has left one out.
pub(super) fn write_all(path: &Path, files: &[SavedFile]) -> io::Result<()> {
    let folder = OutputFolder::typed(path);
    let mut result = folder.create();
    for file in files {
        result = result.and(write(&folder, file));
    }
    result
}

fn write(folder: &OutputFolder, SavedFile { path, mode, content }: &SavedFile) -> io::Result<()> {
    let file = folder.file(path);
    let mut own_rights = 0o600;
    match content {
        SavedContent::Folder => {
            folder.folder(path).create()?;
            own_rights = 0o700;
        }
        SavedContent::Link(target) => {
            file.folder().create()?;
            file.remove()?;
            return create_link(confine(path, target), &*file);
        }
        SavedContent::CopyOf(source) => {
            _ = io::copy(&mut File::open(source)?, &mut file.create()?)?
        }
        SavedContent::Data { length, extents } => {
            let mut written = file.create()?;
            written.set_len(*length)?;
            for extent in extents {
                written.seek(SeekFrom::Start(extent.offset))?;
                written.write_all(&extent.bytes)?;
            }
        }
    }
    // No file gets a set-ID bit, and no other user can change one.
    mode.map_or(Ok(()), |mode| set_mode(&file, mode & 0o755 | own_rights))
}

/// A relative target that stays in the folder, so that no later program writes outside it either.
fn confine(link: &Path, target: &Path) -> PathBuf {
    let start = Path::new("/").join(link.parent().unwrap_or(link));
    let end = path_clean::clean(start.join(target));
    let common = start.iter().zip(&end).take_while(|(one, other)| one == other).count();
    let up = start.iter().skip(common).map(|_| "..".as_ref());
    path_clean::clean(PathBuf::from_iter(up.chain(end.iter().skip(common))))
}

#[cfg(unix)]
use std::os::unix::fs::symlink as create_link;

#[cfg(unix)]
fn set_mode(path: &Path, mode: u32) -> io::Result<()> {
    fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(mode))
}

/// Only hosted programs have links and modes, and they need Linux.
#[cfg(not(unix))]
fn create_link(_: PathBuf, _: &Path) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

#[cfg(not(unix))]
fn set_mode(_: &Path, _: u32) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

#[cfg(unix)]
#[test]
fn no_name_or_link_leads_out_of_the_folder() {
    let top = tempfile::tempdir().unwrap();
    let entry = |path: &str, content| SavedFile { path: path.into(), mode: Some(0o4777), content };
    let file = |path| entry(path, SavedContent::Data { length: 1, extents: Vec::new() });
    let link = |path, target: &str| entry(path, SavedContent::Link(target.into()));
    let absolute = top.path().join("absolute");
    let files = [
        file("../escaped"),
        file(absolute.to_str().unwrap()),
        entry("..", SavedContent::Folder),
        link("a/up", "../../.."),
        file("a/up/through"),
        link("a/chain", "up/../../.."),
        link("a/root", "/kept"),
        file("kept"),
    ];
    let out = top.path().canonicalize().unwrap().join("out");
    assert!(write_all(&out, &files).is_err());

    assert_eq!(fs::read_dir(top.path()).unwrap().count(), 1);
    for (link, end) in [("a/up", ""), ("a/chain", ""), ("a/root", "kept")] {
        assert_eq!(out.join(link).canonicalize().unwrap(), out.join(end));
    }
}
