//! Owned handles of a host's disk, for code that has no [`Context`].

mod file;
mod inodes;
pub(crate) mod mount;
mod shared_disk;

use std::fmt;
use std::path::Path;

use serde::{Serialize, Serializer};

pub use self::file::File;
pub use self::inodes::Inodes;
use self::mount::Mount;
pub use self::shared_disk::SharedDisk;
use crate::disk::{
    CallResult, Contents, DirEntry, DiskError, DiskErrorKind, DiskOperation, DiskResult, InodeId,
    Metadata, OpenFlags,
};
use crate::node::Node;
use crate::node::context::Context;

/// Identifies a sync in [`Node::on_synced`]. Tokens are unique within one boot of a host.
///
/// See [`Context::start_sync`] for an example.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct SyncToken {
    number: u64,
    /// The directory of the protocol that started the sync.
    #[serde(skip)]
    pub(super) root: InodeId,
}

impl SyncToken {
    /// The number of the sync, for a caller in another process.
    pub fn number(self) -> u64 {
        self.number
    }
}

/// An owned handle of a host's disk, with the standard library's file calls and Linux's errors.
///
/// The handle is `Clone`, `Send`, `Sync` and `'static`, so it fits behind the storage trait of
/// another crate. Absolute and relative paths both start at the root of the disk, or at the
/// directory of an embedded protocol. [`Context::disk`] sees the same files.
///
/// Calls work while a handler of the host runs. At any other time they fail with
/// [`DiskErrorKind::OutsideStep`], for example in an invariant, or in a destructor after a crash.
///
/// ```
/// # use seedbed_sim::*;
/// use std::io::{self, Write};
///
/// struct Store {
///     files: FileSystem,
/// }
///
/// impl Store {
///     /// Replaces the state atomically. It is durable when the call returns.
///     fn save(&self, state: &[u8]) -> io::Result<()> {
///         let mut file = self.files.create("state.tmp")?;
///         file.write_all(state)?;
///         file.sync()?; // Without this, a power failure can leave an empty `state`.
///         self.files.rename("state.tmp", "state")?;
///         self.files.sync_dir("/")?; // Without this, it can bring the old `state` back.
///         Ok(())
///     }
/// }
///
/// fn open<N: Node>(ctx: &mut Context<'_, N>) -> Store {
///     Store { files: ctx.file_system() }
/// }
/// ```
///
/// # Errors
/// Each call returns a [`DiskError`], which `?` converts to an [`std::io::Error`]. Disk faults
/// reach the call that they affect.
#[derive(Clone)]
pub struct FileSystem {
    mount: Mount,
    root: InodeId,
}

impl<N: Node> Context<'_, N> {
    /// Returns an owned handle of the host's disk. See [`FileSystem`] for an example.
    ///
    /// # Panics
    /// If a file has the name of this embedded protocol's directory.
    pub fn file_system(&mut self) -> FileSystem {
        let directory = self.directory;
        let root = self.machine.with_disk(|disk| disk.contents_mut().provide_directory(directory));
        let root = root.unwrap_or_else(|_| panic!("`{directory}` is a file, not a directory"));
        FileSystem { mount: self.machine.mount(self.shared), root }
    }

    /// Starts a sync of all earlier writes. Unlike [`Context::sync`], it holds back no output. The
    /// node gets the result in [`Node::on_synced`].
    ///
    /// ```
    /// # use seedbed_sim::*;
    /// /// A leader writes its log while it replicates the entry.
    /// fn propose<N: Node>(ctx: &mut Context<'_, N>, entry: N::Message) -> DiskResult<SyncToken> {
    ///     ctx.disk().append("log", &codec::encode(&entry))?;
    ///     let token = ctx.start_sync(); // Count the own vote when `on_synced` has this token.
    ///     ctx.broadcast(entry); // Leaves at once.
    ///     Ok(token)
    /// }
    /// ```
    pub fn start_sync(&mut self) -> SyncToken {
        let FileSystem { mount, root } = self.file_system();
        mount.start_sync(None, root).expect("a handler is running")
    }
}

impl FileSystem {
    /// Opens a file. With only [`OpenFlags::READ`], it also opens a directory, for a sync.
    pub fn open(&self, path: impl AsRef<Path>, flags: OpenFlags) -> DiskResult<File> {
        self.call(DiskOperation::Open, path.as_ref(), |contents, path| {
            File::open(self, contents, path, flags)
        })
    }

    /// Opens a file for writing. Creates the file, or empties it if it exists.
    pub fn create(&self, path: impl AsRef<Path>) -> DiskResult<File> {
        self.open(path, OpenFlags::WRITE | OpenFlags::CREATE | OpenFlags::TRUNCATE)
    }

    /// Reads a whole file.
    pub fn read(&self, path: impl AsRef<Path>) -> DiskResult<Vec<u8>> {
        let file = self.open(path, OpenFlags::READ)?;
        let mut bytes = vec![0; file.metadata()?.len as usize];
        file.read_at(&mut bytes, 0)?;
        Ok(bytes)
    }

    /// Creates or replaces the contents of a file. This is neither atomic nor durable.
    pub fn write(&self, path: impl AsRef<Path>, bytes: impl AsRef<[u8]>) -> DiskResult {
        self.create(path)?.write_all_at(bytes.as_ref(), 0)
    }

    /// Returns the properties of a file or directory.
    pub fn metadata(&self, path: impl AsRef<Path>) -> DiskResult<Metadata> {
        self.call(DiskOperation::Stat, path.as_ref(), |contents, path| {
            Ok(contents.metadata(contents.find(self.root, path)?))
        })
    }

    /// Whether a file or directory has this path.
    pub fn exists(&self, path: impl AsRef<Path>) -> DiskResult<bool> {
        match self.metadata(path) {
            Ok(_) => Ok(true),
            Err(error) if error.kind == DiskErrorKind::NotFound => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Renames a file or directory atomically. A file replaces an existing file, and a directory
    /// replaces an empty directory.
    pub fn rename(&self, from: impl AsRef<Path>, to: impl AsRef<Path>) -> DiskResult {
        self.call(DiskOperation::Rename, from.as_ref(), |contents, from| {
            let to = to.as_ref().to_str().ok_or(DiskErrorKind::InvalidInput)?;
            contents.rename_path(self.root, from, to)
        })
    }

    /// Removes the name of a file. An open file stays usable, and takes space until it is closed.
    pub fn remove_file(&self, path: impl AsRef<Path>) -> DiskResult {
        self.call(DiskOperation::Remove, path.as_ref(), |contents, path| {
            contents.remove_file(self.root, path)
        })
    }

    /// Creates a directory. It is durable after a sync of its parent.
    pub fn create_dir(&self, path: impl AsRef<Path>) -> DiskResult {
        self.call(DiskOperation::CreateDirectory, path.as_ref(), |contents, path| {
            contents.make_directory(self.root, path)
        })
    }

    /// Creates a directory and its missing parents.
    pub fn create_dir_all(&self, path: impl AsRef<Path>) -> DiskResult {
        let path = path.as_ref();
        let Some(parent) = path.parent() else { return Ok(()) };
        if self.metadata(parent).is_err_and(|error| error.kind == DiskErrorKind::NotFound) {
            self.create_dir_all(parent)?;
        }
        if self.metadata(path).is_ok_and(|found| found.is_dir) {
            return Ok(());
        }
        self.create_dir(path)
    }

    /// Creates a directory and its parents as an installer would have: they are durable at once,
    /// and no disk fault applies. The path starts at the root of the disk, without a leading `/`.
    pub fn install_dir(&self, path: &str) -> DiskResult {
        self.mount.call(DiskOperation::CreateDirectory, path, |contents| {
            contents.provide_directory(path).map(|_| ())
        })
    }

    /// Lists a directory, sorted by name.
    pub fn read_dir(&self, path: impl AsRef<Path>) -> DiskResult<Vec<DirEntry>> {
        self.call(DiskOperation::List, path.as_ref(), |contents, path| {
            contents.list(self.root, path)
        })
    }

    /// Removes an empty directory.
    pub fn remove_dir(&self, path: impl AsRef<Path>) -> DiskResult {
        self.call(DiskOperation::Remove, path.as_ref(), |contents, path| {
            contents.remove_directory(self.root, path)
        })
    }

    /// Removes a directory and its contents, one name at a time. A crash can leave some of them.
    pub fn remove_dir_all(&self, path: impl AsRef<Path>) -> DiskResult {
        let path = path.as_ref();
        for entry in self.read_dir(path)? {
            if entry.metadata.is_dir {
                self.remove_dir_all(path.join(entry.name))?;
            } else {
                self.remove_file(path.join(entry.name))?;
            }
        }
        self.remove_dir(path)
    }

    /// Makes the names in a directory durable. It opens the directory and calls [`File::sync`].
    pub fn sync_dir(&self, path: impl AsRef<Path>) -> DiskResult {
        self.open(path, OpenFlags::READ)?.sync()
    }

    /// Makes the whole disk durable, like `syncfs`. It blocks like [`File::sync`].
    pub fn sync_all(&self) -> DiskResult {
        self.mount.sync(None)
    }

    fn call<T>(
        &self,
        operation: DiskOperation,
        path: &Path,
        call: impl FnOnce(&mut Contents, &str) -> CallResult<T>,
    ) -> DiskResult<T> {
        let Some(path) = path.to_str() else {
            let path = path.to_string_lossy();
            return Err(DiskError::new(operation, &path, DiskErrorKind::InvalidInput));
        };
        self.mount.call(operation, path, |contents| call(contents, path))
    }
}

/// A handle has no state of its own to show.
impl Serialize for FileSystem {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_unit()
    }
}

/// Omits the contents of the disk, because crates log their storage.
impl fmt::Debug for FileSystem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FileSystem")
    }
}
