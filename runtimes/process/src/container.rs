//! The files that a service sees: a root, and the mounts on it.

use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};
use std::{env, fs};

use seedbed_format::imports::REFERENCE_START;
use seedbed_format::programs::is_executable;
use seedbed_sim::disk::DiskSnapshot;
use serde::{Deserialize, Serialize};

/// A mount at or around one of these paths can change the code that a program's name stands for.
const CODE_PATHS: [&str; 8] = [
    "/bin",
    "/sbin",
    "/usr/bin",
    "/usr/sbin",
    "/usr/local/bin",
    "/usr/local/sbin",
    "/etc/alternatives",
    "/etc/ld.so.preload",
];
/// As on Linux, a path may lead through this many symbolic links.
const LINKS_MAX: u32 = 40;

/// A file tree like that of a Docker container. All changes go to the host's simulated disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Container {
    /// The files outside all mounts.
    pub root: Root,
    /// A higher number stands for a new container, which has none of the changes to the root.
    pub generation: u32,
    /// Whether the program can write only to mounts.
    pub is_read_only: bool,
    /// Whether the program is process 1. Otherwise an init precedes it, as in `docker run --init`.
    pub is_process_one: bool,
    /// Whether standard input is `/dev/null`.
    pub has_null_input: bool,
    /// The mounts, in any order. They may be nested.
    pub mounts: Vec<Mount>,
    /// The working directory, or else `/`. It is created if it is missing.
    pub working_dir: Option<String>,
    /// A command that prepares the disk, unless it is empty. It runs once for all seeds.
    pub setup: Vec<String>,
    /// A higher soft limit of open files.
    pub open_files: Option<u64>,
    /// Whether it has no limit of locked memory.
    pub has_unlimited_memlock: bool,
    /// Whether set-user-ID and set-group-ID bits have no effect.
    pub has_no_new_privileges: bool,
    /// The first umask of its programs, instead of 022.
    pub umask: Option<u32>,
}

/// The origin of the files of a [`Container`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Root {
    /// This machine.
    #[default]
    Host,
    /// A folder of this machine.
    Folder(PathBuf),
    /// An image.
    Image {
        /// The folder with its unpacked files.
        folder: PathBuf,
        /// Failure files record this instead of the files.
        digest: String,
    },
}

/// A file or folder that hides a path of the root.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mount {
    /// The absolute path that the program sees. It is created if it is missing.
    pub target: String,
    /// The content.
    pub source: MountSource,
    /// Whether changes fail with `EROFS`.
    pub is_read_only: bool,
}

/// The content of a [`Mount`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MountSource {
    /// The folder of the simulated disk with this name. It starts with the files that it hides,
    /// unless those belong to this machine.
    Volume(String),
    /// A file or folder of this machine. If it does not exist, the mount is an empty folder.
    Bind(PathBuf),
    /// Files that other hosts mount too; see [`SharedVolumes`](crate::SharedVolumes).
    Shared(SharedSource),
    /// A folder in memory, which is empty at each start.
    Tmpfs(TmpfsOptions),
    /// A file in memory, which has this text at each start.
    Text(String, MountRights),
}

/// The settings of a [`MountSource::Tmpfs`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TmpfsOptions {
    /// Its size in bytes, instead of 1 GiB.
    pub size: Option<u64>,
    /// Those of its top folder.
    pub rights: MountRights,
    /// Whether its files can be neither executed nor mapped as code.
    pub is_noexec: bool,
    /// Whether the set-user-ID and set-group-ID bits of its files have no effect.
    pub is_nosuid: bool,
}

/// The permissions and the owner of a mount in memory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MountRights {
    /// The default is 0644 for a text, and 1777 for a tmpfs. As in Docker, a tmpfs with an owner
    /// takes the mode of the image's folder that it hides.
    pub mode: Option<u32>,
    /// `USER` or `USER:GROUP`, by name or number. Without one, each user counts as the owner.
    pub owner: Option<String>,
}

/// A shared volume, or a part of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedSource {
    /// It identifies the volume in the run.
    pub name: String,
    /// The file or folder of this machine with which it starts. Otherwise it starts with the files
    /// that the first mount hides in an image.
    pub bind: Option<PathBuf>,
    /// The mounted part, as a relative path.
    pub part: PathBuf,
    /// Whether this host loses power together with the volume. Otherwise it outlives a power
    /// failure of the other users, and its own changes are durable at once.
    pub shares_power: bool,
}

/// The files of a shared volume at one instant.
#[derive(Debug, Serialize, Deserialize)]
pub struct SavedVolume {
    pub(crate) layer: String,
    pub(crate) number: u8,
    pub(crate) files: DiskSnapshot,
}

/// A name in the result of [`Container::list_folder`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FolderEntry {
    /// The name.
    pub name: String,
    /// Whether it leads to a folder.
    pub is_folder: bool,
    /// Whether it leads to an executable file.
    pub is_executable: bool,
}

impl MountSource {
    /// The stated owner of a mount in memory.
    pub fn owner(&self) -> Option<&str> {
        match self {
            MountSource::Tmpfs(TmpfsOptions { rights, .. }) | MountSource::Text(_, rights) => {
                rights.owner.as_deref()
            }
            MountSource::Volume(_) | MountSource::Bind(_) | MountSource::Shared(_) => None,
        }
    }
}

impl Root {
    pub(crate) fn folder(&self) -> &Path {
        match self {
            Root::Host => Path::new("/"),
            Root::Folder(folder) | Root::Image { folder, .. } => folder,
        }
    }
}

impl Container {
    /// The real paths that only the command line can allow: those outside the project, and those
    /// that take the place of this machine's programs. A text counts under its target.
    pub fn paths_needing_consent(&self) -> Vec<String> {
        let mut paths = Vec::new();
        if let Root::Folder(folder) = &self.root
            && !is_in_project(folder)
        {
            paths.push(folder.display().to_string());
        }
        for mount in &self.mounts {
            let replaces_code = self.root == Root::Host && self.hides_code(&mount.target);
            match &mount.source {
                MountSource::Bind(source) if replaces_code || !is_in_project(source) => {
                    paths.push(source.display().to_string());
                }
                MountSource::Text(..) if replaces_code => paths.push(mount.target.clone()),
                _ => {}
            }
        }
        paths
    }

    fn hides_code(&self, target: &str) -> bool {
        if target.contains(REFERENCE_START) {
            return true;
        }
        // A link in another mount may lead the target to any place.
        let mut others = self.clone();
        others.mounts.retain(|mount| mount.target != target);
        let target = others.resolve(Path::new(target));
        let overlaps =
            |code: &&str| target.starts_with(code) || Path::new(code).starts_with(&target);
        let is_library = ["/lib", "/usr/lib"].iter().any(|folder| target.starts_with(folder));
        CODE_PATHS.iter().any(overlaps) || is_executable(&target) || (is_library && target.exists())
    }

    /// The names that a folder has before the first start, sorted. This runs no program.
    pub fn list_folder(&self, path: &str) -> Vec<FolderEntry> {
        let folder = self.resolve(Path::new(path));
        let entries = self.real_path(&folder).and_then(|real| fs::read_dir(real).ok());
        let entries = entries.into_iter().flatten().flatten();
        let mut names = BTreeSet::from_iter(entries.map(|entry| entry.file_name()));
        for mount in &self.mounts {
            if let Ok(rest) = Path::new(&mount.target).strip_prefix(&folder) {
                names.extend(rest.iter().next().map(ToOwned::to_owned));
            }
        }
        let describe = |name: String| {
            let path = self.resolve(&folder.join(&name));
            let real = self.real_path(&path).unwrap_or_default();
            let mut parents =
                self.mounts.iter().filter_map(|mount| Path::new(&mount.target).parent());
            let is_folder = real.is_dir() || parents.any(|parent| parent.starts_with(&path));
            let is_executable = match self.rights_of_text(&path) {
                Some(rights) => rights.mode.is_some_and(|mode| mode & 0o111 != 0),
                None => is_executable(&real),
            };
            FolderEntry { name, is_folder, is_executable }
        };
        names.into_iter().filter_map(|name| name.into_string().ok()).map(describe).collect()
    }

    /// `None` unless a text is mounted at this path.
    pub fn rights_of_text(&self, path: &Path) -> Option<&MountRights> {
        let mount = self.mounts.iter().find(|mount| Path::new(&mount.target) == path)?;
        if let MountSource::Text(_, rights) = &mount.source { Some(rights) } else { None }
    }

    /// Follows the links in an absolute path. None of them leads out of the container.
    fn resolve(&self, path: &Path) -> PathBuf {
        let (mut resolved, mut links_left) = (PathBuf::from("/"), LINKS_MAX);
        self.walk(&mut resolved, path, &mut links_left);
        resolved
    }

    fn walk(&self, resolved: &mut PathBuf, path: &Path, links_left: &mut u32) {
        for part in path.components() {
            match part {
                Component::CurDir => {}
                Component::ParentDir => _ = resolved.pop(),
                _ => resolved.push(part),
            }
            if let Some(target) = self.real_path(resolved).and_then(|real| real.read_link().ok()) {
                resolved.pop();
                if *links_left > 0 {
                    *links_left -= 1;
                    self.walk(resolved, &target, links_left);
                }
            }
        }
    }

    /// The file of this machine behind a path whose folders are not links.
    fn real_path(&self, path: &Path) -> Option<PathBuf> {
        let around = self.mounts.iter().filter(|mount| path.starts_with(&mount.target));
        let (source, target) = match around.max_by_key(|mount| mount.target.len()) {
            Some(Mount { source: MountSource::Bind(source), target, .. }) => (&**source, &**target),
            Some(Mount { source: MountSource::Volume(_), .. }) if self.root != Root::Host => {
                (self.root.folder(), "/")
            }
            Some(_) => return None,
            None => (self.root.folder(), "/"),
        };
        let mut real = source.canonicalize().ok()?;
        real.extend(path.strip_prefix(target).ok()?);
        Some(real)
    }
}

/// Whether a path leads into the folder in which seedbed runs. The home folder and its parents do
/// not count as projects, because they hold keys and passwords.
fn is_in_project(path: &Path) -> bool {
    // An imported value may lead anywhere.
    if path.to_string_lossy().contains(REFERENCE_START) {
        return false;
    }
    let Ok(project) = env::current_dir().and_then(fs::canonicalize) else { return false };
    let home = env::home_dir().and_then(|home| home.canonicalize().ok());
    if project.parent().is_none() || home.is_some_and(|home| home.starts_with(&project)) {
        return false;
    }
    let existing = project.join(path).ancestors().find_map(|path| path.canonicalize().ok());
    existing.is_some_and(|path| path.starts_with(&project))
}
