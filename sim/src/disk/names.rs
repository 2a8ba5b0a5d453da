//! The directories of one tree, and an index of its files by path.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use super::inode::InodeId;
use crate::util::digest::Digest;

/// Up to this many files, lookups use linear search. The length or last character rules out most
/// paths cheaply.
const LINEAR_SEARCH_MAX: usize = 8;

/// The number of hints of a larger tree. Most nodes use only a few files at a time.
const HINT_COUNT: usize = 64;

/// A name in a directory. It identifies the directory by id, so it survives a rename of that
/// directory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EntryName {
    pub(super) directory: InodeId,
    pub(super) name: Box<str>,
}

#[derive(Clone, Debug)]
struct Directory {
    /// The path with a trailing slash, or `""` for the root. `None` if no path leads here, for
    /// example in the durable tree before the parent is synced.
    prefix: Option<Box<str>>,
    entries: BTreeMap<Box<str>, InodeId>,
}

/// An index that a lookup may replace. It is atomic only because the empty tree is a static.
#[derive(Debug, Default)]
struct Hint(AtomicUsize);

impl Clone for Hint {
    fn clone(&self) -> Hint {
        Hint(AtomicUsize::new(self.0.load(Relaxed)))
    }
}

/// Invariant: a directory has at most one name.
#[derive(Clone, Debug, Default)]
pub(super) struct Names {
    /// A directory that never had a name or an entry is missing here.
    directories: BTreeMap<InodeId, Directory>,
    /// Every file that a path leads to, sorted by that path. Most calls name a file by its whole
    /// path, and this index spares them the walk.
    paths: Vec<(Box<str>, InodeId)>,
    /// The indices in `paths` that recent lookups have found. A lookup verifies its hint, so an
    /// outdated one costs only time. Empty until the tree is too large for linear search.
    hints: Vec<Hint>,
    /// The number of names of each inode that has any, including those to which no path leads.
    counts: BTreeMap<InodeId, u32>,
}

impl Names {
    pub(super) const EMPTY: Names = Names {
        directories: BTreeMap::new(),
        paths: Vec::new(),
        hints: Vec::new(),
        counts: BTreeMap::new(),
    };

    /// The file at `directory` followed by `path`.
    #[inline]
    pub(super) fn find_file(&self, directory: &str, path: &str) -> Option<InodeId> {
        let place = if self.paths.len() <= LINEAR_SEARCH_MAX {
            self.paths.iter().position(|(name, _)| is_path(name, directory, path))?
        } else {
            self.search_with_hint(directory, path)?
        };
        Some(self.paths[place].1)
    }

    fn search_with_hint(&self, directory: &str, path: &str) -> Option<usize> {
        let Hint(hint) = &self.hints[hint_index(directory, path)];
        let mut place = hint.load(Relaxed);
        if !self.paths.get(place).is_some_and(|(name, _)| is_path(name, directory, path)) {
            place = self.place(directory, path).ok()?;
            hint.store(place, Relaxed);
        }
        Some(place)
    }

    /// The directory at `path`. The root is `""`.
    pub(super) fn find_directory(&self, path: &str) -> Option<InodeId> {
        let mut found = InodeId::ROOT;
        for name in path.split_terminator('/') {
            found = self.lookup(found, name)?;
        }
        found.is_directory().then_some(found)
    }

    pub(super) fn lookup(&self, directory: InodeId, name: &str) -> Option<InodeId> {
        self.directories.get(&directory)?.entries.get(name).copied()
    }

    pub(super) fn count(&self, inode: InodeId) -> u32 {
        self.counts.get(&inode).copied().unwrap_or(0)
    }

    /// The entries of a directory, sorted by name.
    pub(super) fn entries(&self, directory: InodeId) -> impl Iterator<Item = (&str, InodeId)> {
        let entries = self.directories.get(&directory).into_iter().flat_map(|found| &found.entries);
        entries.map(|(name, inode)| (&**name, *inode))
    }

    /// Every file with its path, sorted by path.
    pub(super) fn files(&self) -> impl Iterator<Item = (&str, InodeId)> {
        self.paths.iter().map(|(path, file)| (&**path, *file))
    }

    /// Lists the files below `directory` that start with `prefix`, relative to `directory`.
    pub(super) fn list<'t>(
        &'t self,
        directory: &str,
        prefix: &str,
    ) -> impl Iterator<Item = &'t str> + use<'t> {
        let under = |name: &str| {
            let rest = name.strip_prefix(directory);
            rest.is_some_and(|rest| rest.starts_with(prefix))
        };
        let first = self.place(directory, prefix).unwrap_or_else(|place| place);
        let rest = &self.paths[first..];
        let count = rest.iter().take_while(|(name, _)| under(name)).count();
        let skipped = directory.len();
        rest[..count].iter().map(move |(name, _)| &name[skipped..])
    }

    /// The paths of the directories, each with a trailing slash.
    pub(super) fn directory_paths(&self) -> impl Iterator<Item = &str> {
        self.directories.values().filter_map(|directory| directory.prefix.as_deref())
    }

    /// The path of a file or directory. The path of a directory ends with a slash.
    pub(super) fn path_of(&self, inode: InodeId) -> Option<&str> {
        if inode == InodeId::ROOT {
            return Some("");
        }
        if inode.is_directory() {
            return self.directories.get(&inode)?.prefix.as_deref();
        }
        self.files().find(|(_, file)| *file == inode).map(|(path, _)| path)
    }

    pub(super) fn path_of_entry(&self, entry: &EntryName) -> Option<String> {
        Some([self.path_of(entry.directory)?, &entry.name].concat())
    }

    /// Gives `inode` a name. Returns the inode that had this name before, if any.
    pub(super) fn link(&mut self, entry: &EntryName, inode: InodeId) -> Option<InodeId> {
        let replaced = self.unlink(entry);
        *self.counts.entry(inode).or_default() += 1;
        self.directory_mut(entry.directory).entries.insert(entry.name.clone(), inode);
        if let Some(path) = self.path_of_entry(entry) {
            self.add_to_index(path, inode);
        }
        replaced
    }

    /// Removes a name. Returns the inode that had it, if any.
    pub(super) fn unlink(&mut self, entry: &EntryName) -> Option<InodeId> {
        let inode = self.directories.get_mut(&entry.directory)?.entries.remove(&entry.name)?;
        match self.count(inode) {
            1 => self.counts.remove(&inode),
            count => self.counts.insert(inode, count - 1),
        };
        if let Some(path) = self.path_of_entry(entry) {
            self.remove_from_index(&path, inode);
        }
        Some(inode)
    }

    pub(super) fn drop_directory(&mut self, directory: InodeId) {
        self.directories.remove(&directory);
    }

    pub(super) fn drop_unreachable(&mut self) {
        self.directories.retain(|_, directory| directory.prefix.is_some());
        self.counts.clear();
        for inode in self.directories.values().flat_map(|directory| directory.entries.values()) {
            *self.counts.entry(*inode).or_default() += 1;
        }
    }

    fn directory_mut(&mut self, id: InodeId) -> &mut Directory {
        self.directories.entry(id).or_insert_with(|| Directory {
            prefix: (id == InodeId::ROOT).then(Box::default),
            entries: BTreeMap::new(),
        })
    }

    /// Records that `path` now leads to `inode`, and so to everything below it.
    fn add_to_index(&mut self, path: String, inode: InodeId) {
        if !inode.is_directory() {
            let place = self.place("", &path).expect_err("the path is not in use");
            self.paths.insert(place, (path.into(), inode));
            if self.paths.len() > LINEAR_SEARCH_MAX {
                self.hints.resize_with(HINT_COUNT, Hint::default);
            }
            return;
        }
        let prefix = path + "/";
        let directory = self.directory_mut(inode);
        directory.prefix = Some(prefix.as_str().into());
        for (name, child) in directory.entries.clone() {
            self.add_to_index([&*prefix, &name].concat(), child);
        }
    }

    fn remove_from_index(&mut self, path: &str, inode: InodeId) {
        if !inode.is_directory() {
            let place = self.place("", path).expect("the file is in the index");
            self.paths.remove(place);
            return;
        }
        let directory = self.directory_mut(inode);
        directory.prefix = None;
        for (name, child) in directory.entries.clone() {
            self.remove_from_index(&[path, "/", &name].concat(), child);
        }
    }

    fn place(&self, directory: &str, path: &str) -> Result<usize, usize> {
        self.paths.binary_search_by(|(name, _)| compare(name, directory, path))
    }
}

/// Chooses the hint of a file. Paths usually differ in their last characters.
fn hint_index(directory: &str, path: &str) -> usize {
    let mut digest = Digest::new();
    for part in [directory, path] {
        digest.fold_bytes(&part.as_bytes()[part.len().saturating_sub(8)..]);
    }
    digest.value() as usize % HINT_COUNT
}

/// Whether `name` is `directory` followed by `path`.
#[inline]
fn is_path(name: &str, directory: &str, path: &str) -> bool {
    let (name, path) = (name.as_bytes(), path.as_bytes());
    name.len() == directory.len() + path.len()
        && path.last().is_none_or(|last| name.last() == Some(last))
        && name.ends_with(path)
        && (directory.is_empty() || name.starts_with(directory.as_bytes()))
}

/// Compares `name` with `directory` followed by `path`, without joining the two.
fn compare(name: &str, directory: &str, path: &str) -> Ordering {
    let (head, tail) = name.as_bytes().split_at(directory.len().min(name.len()));
    head.cmp(directory.as_bytes()).then_with(|| tail.cmp(path.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outdated_hint_never_finds_the_wrong_file() {
        let name = |number: u64| format!("file-{number}");
        let entry = |number| EntryName { directory: InodeId::ROOT, name: name(number).into() };
        let mut names = Names::EMPTY;
        // Each change moves other files in the index, and several files share a hint.
        for newest in 1..200 {
            names.link(&entry(newest), InodeId(newest));
            if newest % 3 == 0 {
                names.unlink(&entry(newest / 3));
            }
            for number in 1..200 {
                let exists = newest / 3 < number && number <= newest;
                assert_eq!(names.find_file("", &name(number)), exists.then_some(InodeId(number)));
            }
        }
    }
}
