//! Reads untrusted files safely.

use std::fs::{self, File};
use std::io::{self, Read, Take};
use std::path::{Path, PathBuf};

use seedbed_sim::VecMap;

use crate::names::nearest;

/// The longest file that is read into memory, in bytes.
const FILE_MAX: u64 = 1 << 30;

/// Opens a regular file. Reading stops at the length in the file's metadata, so files in `/proc`
/// read as empty.
///
/// # Errors
/// Fails for a folder, device or pipe. For a missing file, the error suggests a similar name.
pub fn open_regular(path: &Path) -> io::Result<Take<File>> {
    let metadata = fs::metadata(path).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => {
            let hint = nearest_path(path).map(|meant| format!("; did you mean `{meant}`?"));
            io::Error::new(error.kind(), format!("no such file{}", hint.unwrap_or_default()))
        }
        _ => error,
    })?;
    if !metadata.is_file() {
        let kind = if metadata.is_dir() { "a folder" } else { "a device or a pipe" };
        let message = format!("it is {kind}, not a regular file");
        return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
    }
    Ok(File::open(path)?.take(metadata.len()))
}

/// Reads a regular file.
///
/// # Errors
/// Fails like [`open_regular`], or if the file is larger than 1 GiB.
pub fn read_regular(path: &Path) -> io::Result<Vec<u8>> {
    let (mut file, mut bytes) = (open_regular(path)?, Vec::new());
    if file.limit() > FILE_MAX {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "it is larger than 1GiB"));
    }
    file.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// The existing path closest to a misspelt one.
#[must_use]
pub fn nearest_path(path: &Path) -> Option<String> {
    let mut found = PathBuf::new();
    for part in path {
        if found.join(part).exists() {
            found.push(part);
            continue;
        }
        let entries = fs::read_dir(Path::new(".").join(&found)).ok()?.flatten();
        let mut names: Vec<String> =
            entries.flat_map(|entry| entry.file_name().into_string()).collect();
        names.sort();
        let near = |name: &str| nearest(name, names.iter().map(String::as_str));
        let part = part.to_str()?;
        found.push(near(part).or_else(|| near(&format!("{part}.json")))?);
    }
    found.exists().then(|| found.display().to_string())
}

/// A file system: the disk, or memory in tests.
pub trait Files {
    /// Reads a file.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    fn read(&self, path: &Path) -> io::Result<Vec<u8>>;

    /// The canonical path of a file, used to detect cycles.
    fn identity(&self, path: &Path) -> PathBuf;

    /// The path that a file in `folder` means by `written`.
    fn resolve(&self, folder: &Path, written: &str) -> PathBuf {
        folder.join(written)
    }

    /// Lists the files in a folder, sorted. For a file, returns only that file.
    ///
    /// # Errors
    /// Fails if the path is neither a file nor a folder.
    fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>>;

    /// Whether a scenario in `folder` may read `path` as an input.
    fn allows(&self, folder: &Path, path: &Path) -> bool {
        self.identity(path).starts_with(self.identity(folder))
    }
}

/// The real file system.
#[derive(Clone, Debug, Default)]
pub struct DiskFiles {
    /// Folders from which inputs may be read, in addition to the scenario's folder.
    pub allowed: Vec<PathBuf>,
}

/// Files in memory, by path.
#[derive(Clone, Debug, Default)]
pub struct MemoryFiles(pub VecMap<PathBuf, Vec<u8>>);

impl Files for DiskFiles {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        read_regular(path)
    }

    fn identity(&self, path: &Path) -> PathBuf {
        fs::canonicalize(path).unwrap_or_else(|_| path.to_owned())
    }

    fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>> {
        list_disk(path)
    }

    fn allows(&self, folder: &Path, path: &Path) -> bool {
        let real = |path: &Path| Path::new(".").join(path).canonicalize();
        let roots = self.allowed.iter().map(PathBuf::as_path).chain([folder]);
        real(path).is_ok_and(|path| roots.flat_map(real).any(|root| path.starts_with(root)))
    }
}

impl Files for MemoryFiles {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let found = self.0.get(&self.identity(path)).cloned();
        found.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "no such file"))
    }

    fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>> {
        let path = self.identity(path);
        let is_in = |file: &&PathBuf| **file == path || file.parent() == Some(&path);
        let found: Vec<PathBuf> = self.0.keys().filter(is_in).cloned().collect();
        if found.is_empty() {
            return Err(io::Error::new(io::ErrorKind::NotFound, "no such file or folder"));
        }
        Ok(found)
    }

    /// Resolves `.` and `..`.
    fn identity(&self, path: &Path) -> PathBuf {
        let mut plain = PathBuf::new();
        for part in path.components() {
            match part {
                std::path::Component::CurDir => {}
                std::path::Component::ParentDir => {
                    plain.pop();
                }
                std::path::Component::Normal(_)
                | std::path::Component::RootDir
                | std::path::Component::Prefix(_) => plain.push(part),
            }
        }
        plain
    }
}

/// Lists the regular, non-hidden files in a folder, sorted by name. For a file, returns only that
/// file.
fn list_disk(path: &Path) -> io::Result<Vec<PathBuf>> {
    if path.is_file() {
        return Ok(vec![path.to_owned()]);
    }
    let mut found = Vec::new();
    for entry in fs::read_dir(path)? {
        let path = entry?.path();
        let is_hidden =
            path.file_name().is_some_and(|name| name.to_string_lossy().starts_with('.'));
        if path.is_file() && !is_hidden {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}
