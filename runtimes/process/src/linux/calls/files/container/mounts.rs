//! Builds the root and the mounts of a container, inside the root that `sandbox.rs` has built.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc;
use nix::mount::{MsFlags, mount};
use nix::sys::stat::stat;
use nix::unistd::{chdir, chroot};
use seedbed_linux::files::{DiskRequest, TreeEntry};
use seedbed_sim::disk::InstalledInode;

use super::imports::IfMissing;
use super::sources::{OpenMount, Source, SourceKind};
use super::{MountPoint, OpenSources, as_path};
use crate::container::{Container, Mount, MountRights, MountSource, Root, TmpfsOptions};
use crate::layers::{MOUNTED_FILE, name_of_layer, name_of_root};
use crate::linux::calls::files::{Files, identity_of, mirror};
use crate::linux::host::{Host, StepLog};
use crate::linux::native::kernel;
use crate::linux::sandbox::{NONE, bind};
use crate::linux::{cannot, sandbox};
use crate::wire::{DATA_FOLDER, HOME_FOLDER, Launch};

/// A container shares these folders with the outer root.
const SYSTEM_FOLDERS: [&str; 3] = ["proc", "seedbed", "sys"];
/// A tmpfs may always have this size, and a larger one if the host has that much memory.
const TMPFS_BYTES: u64 = 1 << 30;

/// The real folder with which a layer starts.
pub struct LayerSource {
    pub source: Source,
    /// The path of that folder in `source`.
    pub path: PathBuf,
}

pub struct TreeBuilder<'a> {
    pub files: &'a mut Files,
    pub log: &'a mut StepLog,
    /// All names on the disk, beginning with its root.
    pub tree: Vec<TreeEntry>,
    /// The first mount point of each layer, by its name.
    pub layers: BTreeMap<String, PathBuf>,
    tmpfs_bytes_max: u64,
}

impl TreeBuilder<'_> {
    fn enter_root(&mut self, container: &Container, source: Option<Source>) -> io::Result<()> {
        let source = source.map_or_else(|| Source::open(Path::new("/"), SourceKind::Host), Ok)?;
        let (root, source) = (Path::new(DATA_FOLDER), LayerSource { source, path: PathBuf::new() });
        self.mount_layer(&name_of_root(container), root, Some(source), container.is_read_only)?;
        // The mount of `/seedbed` must not contain the root again.
        mount(NONE, root, NONE, MsFlags::MS_UNBINDABLE, NONE)?;
        for name in SYSTEM_FOLDERS {
            fs::create_dir(root.join(name))?;
            bind(&Path::new("/").join(name), &root.join(name))?;
        }
        self.add_devices(&root.join("dev"))?;
        fs::set_permissions("/dev/shm", Permissions::from_mode(0o1777))?;
        Ok(chroot(root).and_then(|()| chdir("/"))?)
    }

    /// As in Docker, `/dev` is a tmpfs in which a service can create names.
    fn add_devices(&mut self, folder: &Path) -> io::Result<()> {
        fs::create_dir(folder)?;
        self.mount_memory(folder)?;
        fs::set_permissions(folder, Permissions::from_mode(0o755))?;
        for entry in fs::read_dir("/dev")? {
            let entry = entry?;
            sandbox::expose_at(&entry.path(), &folder.join(entry.file_name()))?;
        }
        for name in ["mqueue", "pts"] {
            fs::create_dir(folder.join(name))?;
        }
        // The supervisor answers each `open` of a terminal, so any device can stand in.
        for name in ["pts/ptmx", "tty"] {
            sandbox::expose_at(Path::new("/dev/null"), &folder.join(name))?;
        }
        symlink("pts/ptmx", folder.join("ptmx"))
    }

    /// Creates a path if it is missing, and returns it without links.
    pub fn resolve(&mut self, path: &str, rule: IfMissing) -> io::Result<PathBuf> {
        let path = Path::new("/").join(path);
        self.files.importer(self.log).provide(&path, rule).map_err(|error| match error.kind() {
            io::ErrorKind::ReadOnlyFilesystem => io::Error::other(
                "it is missing in a read-only mount. Create it in the source of that mount",
            ),
            _ => error,
        })?;
        // This reads each link as text, so not even one in `/proc` leads out of the root.
        path.canonicalize()
    }

    pub fn mount_point(&mut self, target: &str, is_folder: bool) -> io::Result<PathBuf> {
        let rule = if is_folder { IfMissing::CreateFolder } else { IfMissing::CreatePlaceholder };
        let path = self.resolve(target, rule)?;
        let is_reserved = ["/proc", "/seedbed"].iter().any(|folder| path.starts_with(folder));
        let Some(parent) = path.parent().filter(|_| !is_reserved || target == HOME_FOLDER) else {
            return Err(io::Error::other(format!("seedbed needs `{}` itself", path.display())));
        };
        match (is_folder, path.is_dir()) {
            (true, false) => Err(io::Error::other("it is a file, but its source is not a file")),
            (false, true) => Err(io::Error::other("it is a folder, but its source is a file")),
            _ => {
                // A later change concerns the mount, and not the bound file below it.
                if let Some(origin) =
                    self.files.container.origin_at(&self.files.disk, &stat(parent)?, &path)
                {
                    self.files.container.bound.remove(&origin);
                }
                Ok(path)
            }
        }
    }

    fn add_mount(&mut self, OpenMount { mount, source }: OpenMount) -> io::Result<()> {
        if let MountSource::Shared(shared) = &mount.source {
            return self.mount_shared(&mount, shared, source);
        }
        let original = source.as_ref().and_then(|source| source.find(Path::new("")));
        let is_file = matches!(mount.source, MountSource::Text(..))
            || original.as_ref().is_some_and(|original| original.kind() == libc::S_IFREG);
        let path = self.mount_point(&mount.target, !is_file)?;
        let mut real = None;
        match (&mount.source, source) {
            (MountSource::Shared(_), _) => unreachable!("handled above"),
            (MountSource::Tmpfs(options), _) => self.mount_tmpfs(&path, options)?,
            (MountSource::Text(text, rights), _) => {
                fs::write(self.spare_path(), text)?;
                if let Some(mode) = rights.mode {
                    fs::set_permissions(self.spare_path(), Permissions::from_mode(mode))?;
                }
                bind(&self.spare_path(), &path)?;
            }
            (MountSource::Volume(name), _) => {
                let hidden = self.source_of_volume(&path);
                self.mount_layer(
                    &name_of_layer("volume", name),
                    &path,
                    hidden,
                    mount.is_read_only,
                )?;
            }
            (_, Some(Source { kind: SourceKind::Bind(name), .. })) if mount.is_read_only => {
                bind(&original.ok_or(Errno::ENOENT)?.path(), &path)?;
                real = Some(name);
            }
            (MountSource::Bind(_), Some(source)) if is_file => {
                self.mount_file(&name_of_layer("bind", &mount.target), &path, &source)?;
            }
            (MountSource::Bind(_), source) => {
                let name = name_of_layer("bind", &mount.target);
                let source = source.map(|source| LayerSource { source, path: PathBuf::new() });
                self.mount_layer(&name, &path, source, mount.is_read_only)?;
            }
        }
        if mount.is_read_only
            && matches!(mount.source, MountSource::Tmpfs(_) | MountSource::Text(..))
        {
            kernel::make_read_only(&path)?;
        }
        self.files.container.mounts.push(MountPoint {
            path,
            real,
            is_read_only: mount.is_read_only,
        });
        Ok(())
    }

    /// An unused path in memory for the current mount.
    fn spare_path(&self) -> PathBuf {
        Path::new(DATA_FOLDER).join(self.files.container.mounts.len().to_string())
    }

    /// The files with which a volume at `path` starts: those of the image. This machine's data must
    /// stay out. Only a folder of the project, such as `node_modules`, stands in for an image's.
    pub fn source_of_volume(&self, path: &Path) -> Option<LayerSource> {
        let source_at = |path: &Path| {
            let origin =
                self.files.container.origin_of(&self.files.disk, identity_of(&stat(path).ok()?))?;
            self.files.container.source_of(origin)
        };
        let (source, path) = match source_at(Path::new("/"))? {
            (root, _) if root.kind != SourceKind::Host => (root, path.strip_prefix("/").ok()?),
            _ => source_at(path).filter(|(source, _)| source.kind != SourceKind::Host)?,
        };
        source.find(path).filter(|original| original.kind() == libc::S_IFDIR)?;
        let mut source = source.clone();
        source.binds_files = false;
        Some(LayerSource { source, path: path.to_owned() })
    }

    fn mount_tmpfs(&mut self, path: &Path, options: &TmpfsOptions) -> io::Result<()> {
        let MountRights { mode, owner } = &options.rights;
        let mode = mode.or_else(|| self.mode_in_image(path).filter(|_| owner.is_some()));
        let device = self.mount_memory(path)?;
        if let Some(mode) = mode {
            fs::set_permissions(path, Permissions::from_mode(mode))?;
        }
        // The real kernel executes the programs, but the supervisor changes their user.
        if options.is_nosuid {
            self.files.container.nosuid_devices.insert(device);
        }
        let flags = if options.is_noexec { MsFlags::MS_NOEXEC } else { MsFlags::empty() };
        let bytes = options.size.map(|bytes| bytes.min(self.tmpfs_bytes_max));
        sandbox::remount_tmpfs(path, bytes, flags)
    }

    /// The permissions of the image's folder at this path. Other roots only stand in for an image.
    fn mode_in_image(&self, path: &Path) -> Option<u32> {
        let LayerSource { source, path } = self.source_of_volume(path)?;
        let folder = source.find(&path)?;
        Some(self.files.container.ownership_in_image(&source, &path, &folder)?.mode & 0o7777)
    }

    /// Returns the device.
    fn mount_memory(&mut self, path: &Path) -> io::Result<u64> {
        sandbox::mount_tmpfs(path)?;
        fs::set_permissions(path, Permissions::from_mode(0o1777))?;
        let device = stat(path)?.st_dev;
        self.files.memory.add_device(device);
        self.files.table.add_private(device);
        Ok(device)
    }

    pub fn mount_layer(
        &mut self,
        name: &str,
        path: &Path,
        source: Option<LayerSource>,
        is_read_only: bool,
    ) -> io::Result<()> {
        if let Some(first) = self.layers.get(name) {
            let read_only_devices = &self.files.container.read_only_devices;
            if read_only_devices.contains(&stat(first)?.st_dev) != is_read_only {
                return Err(io::Error::other("all mounts of a volume need the same `read_only`"));
            }
            return Ok(mount(Some(first), path, NONE, MsFlags::MS_BIND, NONE)?);
        }
        if !self.tree.iter().any(|entry| entry.path == name.as_bytes()) {
            let top = self.top_of(name, source.as_ref())?;
            let entry = self.files.importer(self.log).install(
                self.tree[0].status.inode,
                name.as_bytes(),
                top,
            );
            self.tree.push(entry);
        }
        self.layers.insert(name.to_owned(), path.to_owned());
        let device = self.mount_memory(path)?;
        let Files { disk, container, .. } = self.files;
        disk.mirror_devices.insert(device);
        disk.inodes.extend(mirror::create_all(&self.tree, Path::new(name), path)?);
        if is_read_only {
            container.read_only_devices.insert(device);
        }
        if let Some(LayerSource { source, .. }) = source {
            container.sources.insert(name.into(), source);
        }
        Ok(())
    }

    /// The top folder of a new layer.
    pub fn top_of(&self, name: &str, source: Option<&LayerSource>) -> io::Result<InstalledInode> {
        let Some(LayerSource { source, path }) = source else {
            return Ok(self.files.container.empty_folder());
        };
        let original = source.find(path).ok_or(Errno::ENOENT)?;
        self.files.container.copy_original(source, &Path::new(name).join(path), &original)
    }

    /// Mounts a writable copy of a real file, which has a layer of its own.
    fn mount_file(&mut self, name: &str, path: &Path, source: &Source) -> io::Result<()> {
        let folder = self.spare_path();
        fs::create_dir(&folder)?;
        self.mount_layer(name, &folder, None, false)?;
        bind(&self.provide_copy(&folder, source)?, path)
    }

    /// Returns the only file of a layer, which starts as a copy of `source`.
    pub fn provide_copy(&mut self, folder: &Path, source: &Source) -> io::Result<PathBuf> {
        let (file, itself) = (folder.join(MOUNTED_FILE), Path::new(""));
        if !file.exists() {
            let original = source.find(itself).ok_or(Errno::ENOENT)?;
            self.files.importer(self.log).record_original(source, itself, &original);
            self.files.importer(self.log).install_at(
                &stat(folder)?,
                &file,
                source.copy(itself, &original)?,
            )?;
        }
        Ok(file)
    }
}

/// Makes the container the supervisor's root, and changes to its working directory.
pub fn enter_container(
    files: &mut Files,
    host: &mut Host,
    sources: OpenSources,
) -> Result<(), String> {
    let container = host.launch.container.clone().expect("the sources belong to it");
    if let Root::Image { digest, .. } = &container.root {
        let setting = format!("the image of {}", host.launch.host_name);
        host.log.output.settings.push((setting, digest.clone()));
    }
    let mut mounts = standard_mounts(&host.launch);
    mounts.extend(sources.mounts);
    mounts.sort_by_key(|open| Path::new(&open.mount.target).components().count());

    let disk = files.disk.ask(&host.processes, DiskRequest::Tree);
    for (inode, origin) in &disk.origins {
        files.container.note_import(*inode, as_path(origin));
    }
    let mut builder = TreeBuilder {
        files,
        log: &mut host.log,
        tree: disk.tree,
        layers: BTreeMap::new(),
        tmpfs_bytes_max: host.launch.memory_bytes.max(TMPFS_BYTES),
    };
    builder.enter_root(&container, sources.root).map_err(cannot("build its root"))?;
    for open in mounts {
        let action = format!("mount `{}`", open.mount.target);
        builder.add_mount(open).map_err(cannot(&action))?;
    }
    let folder = container.working_dir.as_deref().unwrap_or("/");
    builder
        .resolve(folder, IfMissing::CreateFolder)
        .and_then(|path| Ok(chdir(&path)?))
        .map_err(cannot(&format!("enter the working directory `{folder}`")))
}

fn standard_mounts(launch: &Launch) -> Vec<OpenMount> {
    let mut mounts = Vec::new();
    let mut add = |target: String, source| {
        let mount = Mount { target, source, is_read_only: false };
        mounts.push(OpenMount { mount, source: None });
    };
    let file_with = |text| MountSource::Text(text, MountRights::default());
    add(HOME_FOLDER.to_owned(), MountSource::Volume(HOME_FOLDER.to_owned()));
    add("/.dockerenv".to_owned(), file_with(String::new()));
    add("/etc/hostname".to_owned(), file_with(format!("{}\n", launch.host_name)));
    for (name, text) in sandbox::resolver_files(launch) {
        // As in Docker, a root keeps its own order of sources.
        if name != "nsswitch.conf" {
            add(format!("/etc/{name}"), file_with(text));
        }
    }
    mounts
}
