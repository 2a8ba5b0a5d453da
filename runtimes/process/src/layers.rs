//! The *layers* of a container on its disks: one top-level folder for the root, and one for each
//! writable mount. `linux/calls/files/container` fills them, and this module reads them back.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use seedbed_format::programs::is_executable;
use seedbed_linux::spelling::from_disk;
use seedbed_sim::disk::{DiskSnapshot, SavedContent, SavedFile};
use seedbed_sim::rng::hash_name;
use seedbed_sim::runtime::DiskLayout;
use walkdir::WalkDir;

use crate::container::{Container, Mount, MountSource, Root};
use crate::wire::HOME_FOLDER;

/// The folder of the simulated disk with the changes to [`Root::Host`].
const HOST_LAYER: &str = "root";
/// The only name in the layer of a mounted file.
pub(crate) const MOUNTED_FILE: &str = "file";

/// As in Docker, a service loses the changes to its root when it gets another image, or a
/// new container.
pub(crate) fn name_of_root(container: &Container) -> String {
    let name = match &container.root {
        Root::Host => HOST_LAYER.to_owned(),
        Root::Folder(folder) => format!("root-{:08x}", hash_name(&folder.to_string_lossy()) as u32),
        Root::Image { digest, .. } => format!("root-{:08x}", hash_name(digest) as u32),
    };
    match container.generation {
        0 => name,
        number => format!("{name}-{number}"),
    }
}

pub(crate) fn name_of_layer(kind: &str, name: &str) -> String {
    format!("{kind}-{}", name.replace('%', "%25").replace('/', "%2F"))
}

/// The paths of this machine that a container with [`Root::Host`] has brought to its disk. They
/// include each folder in which it has looked for a name.
pub fn host_paths_behind(disk: &DiskSnapshot) -> Vec<PathBuf> {
    let origins = disk.origins.values().map(|origin| path_of(origin));
    let paths = origins.filter_map(|origin| Some(origin.strip_prefix(HOST_LAYER).ok()?.to_owned()));
    let shown = paths.filter(|path| !is_in_live_folder(path) && path != Path::new("tmp"));
    shown.map(|path| Path::new("/").join(path)).collect()
}

/// Whether a relative path belongs to the running services of this machine, and keeps changing.
pub(crate) fn is_in_live_folder(path: &Path) -> bool {
    ["run", "var/log", "var/tmp"].iter().any(|folder| path.starts_with(folder))
}

fn path_of(bytes: &[u8]) -> PathBuf {
    #[cfg(unix)]
    let text: &std::ffi::OsStr = std::os::unix::ffi::OsStrExt::from_bytes(bytes);
    #[cfg(not(unix))]
    let text = String::from_utf8_lossy(bytes).into_owned();
    text.into()
}

/// Like [`DiskSnapshot::save_tree`], with the names that the program sees.
fn save_tree(disk: &DiskSnapshot, top: u64, path: &Path) -> Vec<(u64, SavedFile)> {
    let mut files = disk.save_tree(top, path);
    for (_, file) in &mut files {
        file.path = path_of(&from_disk(&file.path.to_string_lossy()));
    }
    files
}

/// The result has each writable mount whole, and the changes to the root.
impl DiskLayout for Container {
    fn arrange(&self, disks: &[DiskSnapshot]) -> Vec<SavedFile> {
        let mut files = changes_in(&disks[0], &name_of_root(self));
        let source = MountSource::Volume(HOME_FOLDER.to_owned());
        let home = Mount { target: HOME_FOLDER.to_owned(), source, is_read_only: false };
        let mut mounts = Vec::from_iter(self.mounts.iter().chain([&home]));
        mounts.sort_by_key(|mount| Path::new(&mount.target).iter().count());
        for mount in mounts {
            let target = Path::new(mount.target.trim_start_matches('/'));
            let mounted = self.files_of(mount, target, disks).unwrap_or_default();
            let is_unused_home = *mount == home && mounted.len() == 1;
            files.retain(|file| !file.path.starts_with(target));
            if !is_unused_home {
                files.extend(mounted);
            }
        }
        files
    }
}

impl Container {
    /// `None` if the mount is on no disk.
    fn files_of(
        &self,
        mount: &Mount,
        target: &Path,
        disks: &[DiskSnapshot],
    ) -> Option<Vec<SavedFile>> {
        let (mut top, source): (PathBuf, Option<&Path>) = match &mount.source {
            MountSource::Volume(name) => (
                name_of_layer("volume", name).into(),
                (self.root != Root::Host).then(|| self.root.folder()),
            ),
            MountSource::Bind(real) => (name_of_layer("bind", &mount.target).into(), Some(real)),
            MountSource::Shared(shared) => (
                Path::new(&name_of_layer("shared", &shared.name)).join(&shared.part),
                shared.bind.as_deref(),
            ),
            MountSource::Tmpfs(_) | MountSource::Text(..) => return None,
        };
        if source.is_some_and(Path::is_file) {
            top.push(MOUNTED_FILE);
        }
        let (disk, inode) = disks.iter().find_map(|disk| Some((disk, disk.find(&top)?)))?;
        let imported = BTreeSet::from_iter(disk.origins.values().map(|origin| path_of(origin)));
        let mut files = Vec::new();
        for (inode, file) in save_tree(disk, inode, target) {
            if let (SavedContent::Folder, Some(origin), Some(source)) =
                (&file.content, disk.origins.get(&inode), source)
            {
                let unused = unused_files(source, &path_of(origin), &imported).into_iter();
                files.extend(
                    unused.map(|inner| SavedFile { path: file.path.join(&inner.path), ..inner }),
                );
            }
            files.push(file);
        }
        Some(files)
    }
}

/// A layer has a copy of each folder and link that a path has led through. This omits them.
fn changes_in(disk: &DiskSnapshot, layer: &str) -> Vec<SavedFile> {
    let Some(top) = disk.find(Path::new(layer)) else { return Vec::new() };
    let mut files = save_tree(disk, top, Path::new(""));
    files.retain(|(inode, file)| {
        matches!(file.content, SavedContent::Data { .. }) || !disk.origins.contains_key(inode)
    });
    files.into_iter().map(|(_, file)| file).collect()
}

/// The files in a folder's source that have never been on the disk, by their paths in that folder.
fn unused_files(source: &Path, origin: &Path, imported: &BTreeSet<PathBuf>) -> Vec<SavedFile> {
    let folder = source.join(PathBuf::from_iter(origin.iter().skip(1)));
    let inner = |path: &Path| path.strip_prefix(&folder).expect("it lies below").to_owned();
    let walk = WalkDir::new(&folder).min_depth(1).into_iter().filter_entry(|entry| {
        entry.file_name() != ".seedbed" && !imported.contains(&origin.join(inner(entry.path())))
    });
    let mut files = Vec::new();
    for entry in walk.flatten() {
        let real = entry.path();
        let content = match real.read_link() {
            Ok(target) => SavedContent::Link(target),
            Err(_) if real.is_dir() => SavedContent::Folder,
            Err(_) if real.is_file() => SavedContent::CopyOf(real.to_owned()),
            Err(_) => continue,
        };
        // The original may be private.
        let mode = Some(if is_executable(real) { 0o700 } else { 0o600 });
        files.push(SavedFile { path: inner(real), mode, content });
    }
    files
}
