//! Notices changes to the files that the programs of a test can read.

#![expect(clippy::disallowed_types, reason = "the times of real files; no run sees them")]

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use walkdir::{DirEntry, WalkDir};

/// A larger folder is watched only in part.
const ENTRIES_MAX: usize = 200_000;
/// git and seedbed change these folders, and programs rarely read them.
const SKIPPED_NAMES: [&str; 3] = [".git", ".seedbed", "seedbed-regressions"];

/// The length of a file, and the time of its last change.
type FileVersion = (u64, Option<SystemTime>);

/// The files below some paths, as they were at one moment.
#[derive(Debug, Default)]
pub struct WatchedFiles {
    roots: Vec<PathBuf>,
    /// The canonical paths of this command's own outputs.
    outputs: Vec<PathBuf>,
    versions: BTreeMap<PathBuf, FileVersion>,
}

impl WatchedFiles {
    /// Notes the files below `roots`, except those in the folder for results.
    pub fn new(roots: Vec<PathBuf>, results: &Path) -> WatchedFiles {
        let outputs = [results, Path::new("/dev/stdout"), Path::new("/dev/stderr")];
        let real_roots = Vec::from_iter(roots.iter().flat_map(fs::canonicalize));
        // A folder for results such as `.` must not hide the inputs in it.
        let is_in_root = |output: &PathBuf| real_roots.iter().any(|root| output.starts_with(root));
        let outputs = outputs.into_iter().flat_map(fs::canonicalize).filter(is_in_root).collect();
        let mut watched = WatchedFiles { roots, outputs, versions: BTreeMap::new() };
        watched.versions = watched.read_versions();
        watched
    }

    fn read_versions(&self) -> BTreeMap<PathBuf, FileVersion> {
        let entries = self.roots.iter().flat_map(|root| walk(root)).flatten();
        let version_of = |entry: DirEntry| {
            // A mount follows its source, if that is a link.
            let metadata = if entry.depth() == 0 {
                entry.path().metadata().ok()
            } else {
                entry.path().symlink_metadata().ok()
            };
            let metadata = metadata.filter(|metadata| !metadata.is_dir())?;
            Some((entry.into_path(), (metadata.len(), change_time(&metadata))))
        };
        entries.filter_map(version_of).collect()
    }

    fn is_output(&self, path: &Path) -> bool {
        let real = path.ancestors().find_map(|existing| existing.canonicalize().ok());
        real.is_some_and(|real| self.outputs.iter().any(|output| real.starts_with(output)))
    }

    /// Names the files that were added, changed or removed since. `None` if there are none.
    pub fn describe_changes(&self) -> Option<String> {
        let (before, now) = (&self.versions, self.read_versions());
        let mut changed = BTreeSet::from_iter(before.keys().chain(now.keys()));
        changed.retain(|path| before.get(*path) != now.get(*path) && !self.is_output(path));
        let first = changed.first()?.display();
        Some(match changed.len() - 1 {
            0 => format!("{first} changed during the test"),
            more => format!("{first} and {more} more changed during the test"),
        })
    }
}

/// Tools such as `cp -p` restore the time of modification, but not this one.
#[cfg(unix)]
fn change_time(metadata: &fs::Metadata) -> Option<SystemTime> {
    use std::os::unix::fs::MetadataExt;
    let since_epoch =
        std::time::Duration::new(metadata.ctime() as u64, metadata.ctime_nsec() as u32);
    SystemTime::UNIX_EPOCH.checked_add(since_epoch)
}

#[cfg(not(unix))]
fn change_time(metadata: &fs::Metadata) -> Option<SystemTime> {
    metadata.modified().ok()
}

/// The first file or folder below `root` that this user cannot read.
pub fn first_unreadable(root: &Path) -> Option<PathBuf> {
    walk(root).find_map(|entry| {
        let (path, problem) = match entry {
            Ok(entry) if !entry.file_type().is_file() => return None,
            Ok(entry) => (entry.path().to_owned(), File::open(entry.path()).err()?.kind()),
            Err(error) => (error.path()?.to_owned(), error.io_error()?.kind()),
        };
        (problem == ErrorKind::PermissionDenied).then_some(path)
    })
}

fn walk(root: &Path) -> impl Iterator<Item = Result<DirEntry, walkdir::Error>> {
    let is_wanted = |entry: &DirEntry| !SKIPPED_NAMES.iter().any(|name| entry.file_name() == *name);
    WalkDir::new(root).sort_by_file_name().into_iter().filter_entry(is_wanted).take(ENTRIES_MAX)
}

#[test]
fn a_changed_input_is_named_but_a_result_is_not() {
    let project = tempfile::tempdir().unwrap();
    let path = |name: &str| project.path().join(name);
    fs::create_dir(path("out")).unwrap();
    let watched = WatchedFiles::new(vec![path("")], &path("out"));
    fs::write(path("out/summary.json"), "").unwrap();
    assert_eq!(watched.describe_changes(), None);
    fs::write(path("app.py"), "").unwrap();
    assert!(watched.describe_changes().unwrap().ends_with("app.py changed during the test"));
}
