//! The folders and files that seedbed writes.
//!
//! A cloned project may contain links that lead anywhere. So a writer follows links only in a path
//! that the user has typed. Below that path, it replaces a link that has a file's name, and refuses
//! one that has a folder's name. This does not stop a process that adds links at the same time.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Write};
use std::ops::Deref;
use std::path::{Component, Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// A folder for results, which need not exist yet. It dereferences to its path.
///
/// The default is the working directory. Each error of a method names its path.
#[derive(Clone, Debug, Default)]
pub struct OutputFolder {
    /// The start of `path` that the user has typed.
    typed: PathBuf,
    path: PathBuf,
    /// Clones and subfolders share the lock.
    lock: Option<Arc<File>>,
}

/// A file in an [`OutputFolder`]. It dereferences to its path.
#[derive(Clone, Debug)]
pub struct OutputFile {
    folder: OutputFolder,
    path: PathBuf,
}

fn named(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

impl OutputFolder {
    /// The folder at a path that the user has typed.
    pub fn typed(path: impl Into<PathBuf>) -> OutputFolder {
        let path = path.into();
        OutputFolder { typed: path.clone(), path, lock: None }
    }

    /// A folder below this one.
    #[must_use]
    pub fn folder(&self, name: impl AsRef<Path>) -> OutputFolder {
        OutputFolder { path: self.path.join(name), ..self.clone() }
    }

    /// A file in this folder, or below it.
    pub fn file(&self, name: impl AsRef<Path>) -> OutputFile {
        let path = self.path.join(name);
        let parent = path.parent().unwrap_or(&path).to_owned();
        OutputFile { folder: OutputFolder { path: parent, ..self.clone() }, path }
    }

    /// Checks that the path stays below its typed part.
    pub fn check(&self) -> io::Result<()> {
        let refuse = |path: &Path, problem: &str| {
            Err(io::Error::new(ErrorKind::InvalidInput, format!("`{}` {problem}", path.display())))
        };
        let is_plain = |below: &&Path| below.components().all(is_name);
        let Some(below) = self.path.strip_prefix(&self.typed).ok().filter(is_plain) else {
            return refuse(&self.path, "is outside the folder for results");
        };
        let mut path = self.typed.clone();
        for name in below {
            path.push(name);
            if path.is_symlink() {
                let problem = "is a link, and seedbed writes only through links that you name: \
                               remove it, or choose a folder with --out";
                return refuse(&path, problem);
            }
        }
        Ok(())
    }

    /// Creates the folder, unless it exists.
    pub fn create(&self) -> io::Result<()> {
        self.check()?;
        fs::create_dir_all(&self.path).map_err(named(&self.path))
    }

    /// Creates the folder, and keeps other commands out until the last clone is dropped. Does
    /// nothing if it has its lock, or if the file system cannot lock folders.
    ///
    /// The error has the kind `ResourceBusy` if another command has the lock.
    pub fn lock(mut self) -> io::Result<OutputFolder> {
        if self.lock.is_some() && self.path.exists() {
            return Ok(self);
        }
        self.create()?;
        let Ok(file) = File::open(&self.path) else { return Ok(self) };
        if let Err(TryLockError::WouldBlock) = file.try_lock() {
            let message = format!(
                "another command is writing to `{}`: choose another folder, or wait for it",
                self.path.display()
            );
            return Err(io::Error::new(ErrorKind::ResourceBusy, message));
        }
        self.lock = Some(Arc::new(file));
        Ok(self)
    }

    /// Removes the drafts that killed commands have left. A living writer holds a lock on its own.
    pub fn remove_abandoned_drafts(&self) {
        for draft in self.files().into_iter().filter(OutputFile::is_draft) {
            if let Ok(file) = File::open(&*draft)
                && file.try_lock().is_ok()
            {
                _ = draft.remove();
            }
        }
    }

    /// Creates a locked file with a name that [`OutputFile::is_draft`] accepts.
    fn create_draft(&self) -> io::Result<(OutputFile, File)> {
        /// Threads and processes may share a folder for failures.
        static DRAFTS: AtomicU64 = AtomicU64::new(0);
        static TIDIED: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

        if TIDIED.lock().unwrap_or_else(PoisonError::into_inner).insert(self.path.clone()) {
            self.remove_abandoned_drafts();
        }
        loop {
            let number = DRAFTS.fetch_add(1, Ordering::Relaxed);
            let draft = self.file(format!(".{}-{number}.new", std::process::id()));
            let file = draft.create()?;
            // Where locks do not work, no other command can take one either.
            _ = file.lock();
            // Another command may have removed the draft just before it was locked.
            if draft.exists() {
                return Ok((draft, file));
            }
        }
    }

    /// Its entries, in the order of their names. A missing folder or a link has none.
    pub fn files(&self) -> Vec<OutputFile> {
        let entries = self.check().and_then(|()| fs::read_dir(Path::new(".").join(&self.path)));
        let entries = entries.into_iter().flatten().flatten();
        let mut names = Vec::from_iter(entries.map(|entry| entry.file_name()));
        names.sort();
        names.into_iter().map(|name| self.file(name)).collect()
    }
}

fn is_name(part: Component<'_>) -> bool {
    matches!(part, Component::Normal(_))
}

impl OutputFile {
    /// A file in a folder that the user has typed.
    pub fn in_typed_folder(path: &Path) -> OutputFile {
        let folder = OutputFolder::typed(path.parent().unwrap_or(path));
        OutputFile { folder, path: path.to_owned() }
    }

    /// The folder that has the file.
    pub fn folder(&self) -> &OutputFolder {
        &self.folder
    }

    /// The file beside this one, with another extension.
    #[must_use]
    pub fn with_extension(&self, extension: impl AsRef<OsStr>) -> OutputFile {
        OutputFile { folder: self.folder.clone(), path: self.path.with_extension(extension) }
    }

    /// Replaces the file in one step, so that no reader sees a part of it.
    pub fn write(&self, bytes: impl AsRef<[u8]>) -> io::Result<()> {
        self.write_with(|file| file.write_all(bytes.as_ref()))
    }

    /// Like [`OutputFile::write`], with the content that `fill` writes.
    pub fn write_with(&self, fill: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<()> {
        let (draft, mut file) = self.folder.create_draft()?;
        let filled = fill(&mut file).map_err(named(&self.path));
        filled.and_then(|()| draft.rename(self)).inspect_err(|_| _ = draft.remove())
    }

    /// Whether this is a regular file with a name like `.5335-10.new`.
    fn is_draft(&self) -> bool {
        let name = self.file_name().and_then(OsStr::to_str).unwrap_or_default();
        let numbers =
            name.strip_prefix('.').and_then(|name| name.strip_suffix(".new")?.split_once('-'));
        let is_number = |text: &str| text.parse::<u64>().is_ok();
        numbers.is_some_and(|(process, count)| is_number(process) && is_number(count))
            && self.symlink_metadata().is_ok_and(|metadata| metadata.is_file())
    }

    /// Replaces the file with an empty one, and opens that for reading and writing.
    pub fn create(&self) -> io::Result<File> {
        self.folder.create()?;
        self.remove()?;
        File::create_new(&self.path).map_err(named(&self.path))
    }

    /// Moves the file to the place of `target`.
    pub fn rename(&self, target: &OutputFile) -> io::Result<()> {
        self.folder.check()?;
        target.folder.check()?;
        fs::rename(&self.path, &target.path).map_err(named(&target.path))
    }

    /// Removes the file, if it exists.
    pub fn remove(&self) -> io::Result<()> {
        self.folder.check()?;
        match fs::remove_file(&self.path) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(named(&self.path)(error)),
            _ => Ok(()),
        }
    }
}

impl Deref for OutputFolder {
    type Target = Path;

    fn deref(&self) -> &Path {
        &self.path
    }
}

impl Deref for OutputFile {
    type Target = Path;

    fn deref(&self) -> &Path {
        &self.path
    }
}

#[cfg(all(test, unix))]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn only_a_typed_link_is_followed() {
        let top = tempfile::tempdir().unwrap();
        let path = |name: &str| top.path().join(name);
        fs::create_dir(path("real")).unwrap();
        fs::write(path("marker"), "kept").unwrap();
        symlink("real", path("typed")).unwrap();
        symlink("..", path("real/folder")).unwrap();
        symlink("../marker", path("real/soft")).unwrap();
        fs::hard_link(path("marker"), path("real/hard")).unwrap();

        let out = OutputFolder::typed(path("typed"));
        out.file("soft").write("new").unwrap();
        out.file("hard").create().unwrap();
        for name in ["folder/marker".into(), "../marker".into(), path("marker")] {
            assert!(out.file(&name).write("new").is_err(), "{name:?}");
            assert!(out.file(&name).remove().is_err(), "{name:?}");
        }
        assert!(out.folder("folder").files().is_empty());
        assert_eq!(fs::read_to_string(path("real/soft")).unwrap(), "new");
        assert_eq!(fs::read_to_string(path("marker")).unwrap(), "kept");
    }

    #[test]
    fn a_write_removes_the_drafts_of_dead_commands_only() {
        let top = tempfile::tempdir().unwrap();
        let folder = OutputFolder::typed(top.path());
        for name in [".1-0.new", ".2-0.new", ".mine.new"] {
            fs::write(top.path().join(name), "").unwrap();
        }
        let living = File::open(top.path().join(".2-0.new")).unwrap();
        living.lock().unwrap();
        folder.file("result").write("done").unwrap();
        let names = folder.files().into_iter().map(|file| file.file_name().unwrap().to_owned());
        assert_eq!(Vec::from_iter(names), [".2-0.new", ".mine.new", "result"]);
    }

    #[test]
    fn a_file_keeps_the_lock_of_its_folder() {
        let top = tempfile::tempdir().unwrap();
        let lock = || OutputFolder::typed(top.path()).lock();
        let file = lock().unwrap().file("failures/a.json");
        assert_eq!(lock().unwrap_err().kind(), ErrorKind::ResourceBusy);
        drop(file);
        lock().unwrap();
    }
}
