//! The scenarios that are built into a program.
//!
//! They form a read-only folder named `builtin:`. The loader reads it like a folder on disk, so
//! `extends` and `inputs` work as usual.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use path_clean::PathClean;

use crate::format::names::nearest;
use crate::format::{Catalog, DiskFiles, Files, read_document};

/// The folder of all built-in files, as in `builtin:/raft/quickstart.json`.
pub const ROOT: &str = "builtin:";

/// Whether `path` is in [`ROOT`]. The file need not exist.
#[must_use]
pub fn is_built_in(path: &Path) -> bool {
    path.starts_with(ROOT)
}

/// Whether a search of a folder includes this file. It takes `.json` and `.jsonc` in any case, but
/// skips hidden files, schemas (`*.schema.json`) and files that others extend (`*.base.json`).
#[must_use]
pub fn is_listed(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let Some((stem, "json" | "jsonc")) = name.rsplit_once('.') else { return false };
    !name.starts_with('.') && !stem.ends_with(".schema") && !stem.ends_with(".base")
}

/// The built-in files, by their path in [`ROOT`]. Cloning is cheap.
#[derive(Clone, Default)]
pub struct Library(Arc<BTreeMap<PathBuf, &'static [u8]>>);

impl std::fmt::Debug for Library {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Library({} files)", self.0.len())
    }
}

impl Library {
    /// Creates a library from relative paths, such as `raft/quickstart.json`, and their contents.
    #[must_use]
    pub fn new(files: Vec<(&Path, &'static [u8])>) -> Library {
        let files = files.into_iter().map(|(path, bytes)| (Path::new(ROOT).join(path), bytes));
        Library(Arc::new(files.collect()))
    }

    /// The path of the file or folder with this name.
    ///
    /// A name is a relative path, with or without `.json`, or the `name` inside a file. The two
    /// differ for most studies: `raft/messages` is `studies/raft-messages.json`.
    #[must_use]
    pub fn find(&self, name: &str) -> Option<PathBuf> {
        let path = Path::new(ROOT).join(name).clean();
        let with_extension = Path::new(ROOT).join(format!("{name}.json")).clean();
        if self.0.contains_key(&with_extension) {
            return Some(with_extension);
        }
        if self.0.contains_key(&path) || self.is_folder(&path) {
            return Some(path);
        }
        let mut files = self.files_named(name).into_iter();
        files.find(|file| self.name_inside(file).as_deref() == Some(name))
    }

    /// The scenarios whose `name` or path in the library begins with `prefix`, in order.
    #[must_use]
    pub fn files_named(&self, prefix: &str) -> Vec<PathBuf> {
        let start = format!("{ROOT}/{prefix}");
        let has_path = |file: &Path| file.to_string_lossy().replace('\\', "/").starts_with(&start);
        // Parsing all files takes a second in a development build, and few contain the prefix.
        let has_name = |file: &Path| {
            String::from_utf8_lossy(self.0[file]).contains(prefix)
                && self.name_inside(file).is_some_and(|name| name.starts_with(prefix))
        };
        let mut files = self.files_below(Path::new(ROOT));
        files.retain(|file| has_path(file) || has_name(file));
        files
    }

    /// The valid name that is most similar to `wrong`. Returns `None` for an empty library.
    #[must_use]
    pub fn nearest_name(&self, wrong: &str) -> Option<String> {
        let wrong = wrong.trim_end_matches(".json");
        let names = self.names();
        // The user may have given too many folders, or too few.
        let with_fewer_folders = names.iter().filter(|name| wrong.ends_with(&format!("/{name}")));
        let with_more_folders = names.iter().filter(|name| name.ends_with(&format!("/{wrong}")));
        let similarity = |name: &&String| strsim::jaro_winkler(wrong, name);
        let best = with_fewer_folders
            .max_by_key(|name| name.len())
            .or_else(|| with_more_folders.min_by_key(|name| name.len()))
            .map(String::as_str)
            .or_else(|| nearest(wrong, names.iter().map(String::as_str)))
            .or_else(|| {
                let most_similar =
                    names.iter().max_by(|one, other| similarity(one).total_cmp(&similarity(other)));
                most_similar.map(String::as_str)
            });
        best.map(str::to_owned)
    }

    /// Whether `path` is a folder of the library.
    #[must_use]
    pub fn is_folder(&self, path: &Path) -> bool {
        let path = path.clean();
        is_built_in(&path) && self.0.keys().any(|file| file.starts_with(&path) && *file != path)
    }

    /// The scenarios in `folder` and its subfolders, in order.
    #[must_use]
    pub fn files_below(&self, folder: &Path) -> Vec<PathBuf> {
        let folder = folder.clean();
        self.0.keys().filter(|file| file.starts_with(&folder) && is_listed(file)).cloned().collect()
    }

    /// The names of all scenarios and folders.
    fn names(&self) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        for file in self.files_below(Path::new(ROOT)) {
            names.extend(self.name_inside(&file));
            let inside = file.strip_prefix(ROOT).unwrap_or(&file).with_extension("");
            for path in inside.ancestors().filter(|path| *path != Path::new("")) {
                names.insert(path.to_string_lossy().replace('\\', "/"));
            }
        }
        names
    }

    fn name_inside(&self, file: &Path) -> Option<String> {
        let document = read_document(self, file, &[], &Catalog::default()).ok()?;
        document.value()["name"].as_str().map(str::to_owned)
    }
}

impl Files for Library {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.0.get(&path.clean()).map(|bytes| bytes.to_vec()).ok_or_else(not_found)
    }

    fn identity(&self, path: &Path) -> PathBuf {
        path.clean()
    }

    fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>> {
        let path = path.clean();
        let is_match = |file: &&PathBuf| **file == path || file.parent() == Some(&path);
        let found: Vec<PathBuf> = self.0.keys().filter(is_match).cloned().collect();
        if found.is_empty() { Err(not_found()) } else { Ok(found) }
    }

    /// The library contains no secrets, so any scenario may read it.
    fn allows(&self, _folder: &Path, _path: &Path) -> bool {
        true
    }
}

fn not_found() -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, "no such built-in file")
}

/// The disk, with the library mounted at [`ROOT`].
#[derive(Clone, Debug)]
pub struct DiskAndLibrary {
    /// All files outside [`ROOT`].
    pub disk: DiskFiles,
    /// The files in [`ROOT`].
    pub library: Library,
}

impl DiskAndLibrary {
    fn owner(&self, path: &Path) -> &dyn Files {
        if is_built_in(path) { &self.library } else { &self.disk }
    }
}

impl Files for DiskAndLibrary {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.owner(path).read(path)
    }

    fn identity(&self, path: &Path) -> PathBuf {
        self.owner(path).identity(path)
    }

    fn resolve(&self, folder: &Path, written: &str) -> PathBuf {
        if is_built_in(Path::new(written)) { PathBuf::from(written) } else { folder.join(written) }
    }

    fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>> {
        self.owner(path).list(path)
    }

    fn allows(&self, folder: &Path, path: &Path) -> bool {
        self.owner(path).allows(folder, path)
    }
}
