//! The file tree of a [`Container`](crate::Container).
//!
//! The root, each volume and each writable bind mount is a *layer*: a top-level folder of the
//! simulated disk, with a mirror of its own. A layer starts empty. When a path first leads to a
//! name, the supervisor *imports* it from the layer's *source*, which is a real folder.
//!
//! An imported inode is durable at once, so the program cannot tell that it was missing. The disk
//! keeps its *origin* for ever. A removed name therefore does not return, and a renamed folder
//! keeps its source.
//!
//! The regular files of the root are large and rarely change. They are *bound*: the mirror has a
//! read-only mount of the real file, until a call is about to change it.
//!
//! overlayfs cannot do this. Without privileges it changes nothing in a folder that root owns, and
//! its writes would not reach the simulated disk.

pub mod imports;
mod mount_table;
mod mounts;
mod paths;
mod programs;
mod shared_mounts;
mod sources;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use seedbed_linux::owners::{FileOwners, Ownership};

pub use self::mounts::enter_container;
pub use self::paths::{dynamic_linker, provide_paths};
pub use self::programs::{find_main_program, find_program};
pub use self::sources::OpenSources;
use self::sources::Source;
use crate::linux::layout::is_compiled_python;
use crate::wire::{Launch, RealFile};

/// All fields are empty for a program without a container.
#[derive(Debug, Default)]
pub struct ContainerFiles {
    /// Whether the program runs in a container.
    pub exists: bool,
    /// The owners and modes that its image states. The user namespace hides those of real files.
    image_owners: Option<FileOwners>,
    /// The source of each layer that has one, by the layer's name.
    sources: BTreeMap<PathBuf, Source>,
    /// The origins by inode on the disk. An origin is a layer's name, and a path in its source.
    origins: BTreeMap<u64, PathBuf>,
    /// The values of `origins`.
    imported: BTreeSet<PathBuf>,
    /// The real device and inode of each bound file, by its origin.
    bound: BTreeMap<PathBuf, [u64; 2]>,
    /// The device of its layer and its visible inode number, by the same real values.
    bound_identities: BTreeMap<[u64; 2], [u64; 2]>,
    /// The owners and modes of an image's bound files, by the real device and inode.
    pub bound_owners: BTreeMap<[u64; 2], Ownership>,
    /// The mirrors that only the supervisor may change.
    read_only_devices: BTreeSet<u64>,
    /// The mounts on which set-user-ID and set-group-ID bits have no effect.
    pub nosuid_devices: BTreeSet<u64>,
    /// Invariant: a mount precedes those that hide a part of it.
    mounts: Vec<MountPoint>,
}

#[derive(Debug)]
struct MountPoint {
    /// The path in the container, without links.
    path: PathBuf,
    /// The source of a read-only bind mount.
    real: Option<PathBuf>,
    is_read_only: bool,
}

impl ContainerFiles {
    pub fn new(launch: &Launch) -> ContainerFiles {
        let (exists, image_owners) = (launch.container.is_some(), launch.owners.clone());
        ContainerFiles { exists, image_owners, ..ContainerFiles::default() }
    }

    fn mount_of(&self, path: &Path) -> Option<&MountPoint> {
        self.mounts.iter().rfind(|mount| path.starts_with(&mount.path))
    }

    /// The real path of a file in a read-only bind mount. `path` has no links.
    pub fn real_path(&self, path: &Path) -> Option<PathBuf> {
        let mount = self.mount_of(path)?;
        let mut real = mount.real.clone()?;
        real.extend(path.strip_prefix(&mount.path).ok()?);
        Some(real)
    }

    /// The footprint's entry for a file in a read-only bind mount. An import records the others.
    pub fn real_file(&self, path: &Path) -> Option<RealFile> {
        let name = self.real_path(&path.canonicalize().ok()?)?.display().to_string();
        let is_program = path.is_file() && !is_compiled_python(path);
        Some(RealFile { path: name.clone(), name, is_program })
    }

    /// The source of an origin, and the path in it.
    fn source_of<'a>(&self, origin: &'a Path) -> Option<(&Source, &'a Path)> {
        let mut parts = origin.iter();
        let source = self.sources.get(Path::new(parts.next()?))?;
        Some((source, parts.as_path()))
    }

    pub fn note_import(&mut self, inode: u64, origin: &Path) {
        self.origins.insert(inode, origin.to_owned());
        self.imported.insert(origin.to_owned());
    }
}

pub fn as_path(bytes: &[u8]) -> &Path {
    Path::new(OsStr::from_bytes(bytes))
}
