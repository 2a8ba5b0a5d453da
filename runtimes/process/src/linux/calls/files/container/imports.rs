//! Brings the names of a source into its layer.

use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc;
use nix::mount::{MntFlags, umount2};
use nix::sys::stat::{FileStat, lstat, stat};
use seedbed_linux::files::{DiskRequest, INSTALLED, ListedName, TreeEntry, split_path};
use seedbed_linux::owners::Ownership;
use seedbed_sim::disk::{Attributes, FileOwner, InstalledInode};

use super::sources::{Original, Source, SourceKind};
use super::{ContainerFiles, as_path};
use crate::linux::calls::files::disk::Disk;
use crate::linux::calls::files::locate::Located;
use crate::linux::calls::files::project::inode_of;
use crate::linux::calls::files::table::FileTable;
use crate::linux::calls::files::{Files, identity_of, mirror};
use crate::linux::host::StepLog;
use crate::linux::sandbox;

/// The treatment of a name that neither a layer nor its source has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IfMissing {
    Leave,
    CreateFolder,
    /// Creates an empty file only in the mirror. A mount must then hide it.
    CreatePlaceholder,
}

/// The parts that an import changes.
pub struct Importer<'a> {
    container: &'a mut ContainerFiles,
    disk: &'a mut Disk,
    table: &'a FileTable,
    /// It gets each real file that an import reads, for the run's footprint.
    log: &'a mut StepLog,
}

impl Files {
    pub fn importer<'a>(&'a mut self, log: &'a mut StepLog) -> Importer<'a> {
        Importer { container: &mut self.container, disk: &mut self.disk, table: &self.table, log }
    }
}

impl Importer<'_> {
    /// Imports all names along an absolute path, and follows all links. The container is the
    /// supervisor's root too, so no link leads out of it. Returns the file at the end.
    pub fn provide(&mut self, path: &Path, rule: IfMissing) -> io::Result<Option<FileStat>> {
        match stat(path) {
            Err(Errno::ENOENT) => {}
            // `ELOOP` ends the recursion once all links of a cycle are imported.
            result => return Ok(result.ok()),
        }
        let [parent, name] = split_path(path.as_os_str().as_bytes()).map(as_path);
        let for_parent = if rule == IfMissing::Leave { rule } else { IfMissing::CreateFolder };
        let Some(folder) = self.provide(parent, for_parent)? else { return Ok(None) };
        let path = parent.join(name);
        let is_missing = matches!(lstat(&path), Err(Errno::ENOENT));
        if is_missing && !self.import(&folder, &path, true)? {
            match rule {
                IfMissing::Leave => return Ok(None),
                IfMissing::CreatePlaceholder => _ = File::create_new(&path)?,
                IfMissing::CreateFolder if self.disk.is_mirror(folder.st_dev) => {
                    self.install_at(&folder, &path, self.container.empty_folder())?;
                }
                IfMissing::CreateFolder => fs::create_dir(&path)?,
            }
        }
        match path.read_link() {
            Ok(target) => self.provide(&parent.join(target), rule),
            Err(_) => Ok(stat(&path).ok()),
        }
    }

    /// Imports a name that is missing in `folder`. Returns whether the source has it.
    fn import(&mut self, folder: &FileStat, path: &Path, may_bind: bool) -> io::Result<bool> {
        let container = &*self.container;
        let origin = self
            .container
            .origin_at(self.disk, folder, path)
            .filter(|new| !container.imported.contains(new));
        let Some(origin) = origin else { return Ok(false) };
        let Some((source, inner)) = container.source_of(&origin) else { return Ok(false) };
        let Some(original) = source.find(inner) else {
            self.log.output.refused_calls.extend(source.describe_unreadable(inner));
            return Ok(false);
        };
        let source = source.clone();
        if original.kind() == libc::S_IFREG && !source.has_real_passwords(inner) {
            self.record_original(&source, inner, &original);
            if may_bind && source.binds_files {
                File::create_new(path)?;
                sandbox::bind(&original.path(), path)?;
                let file = identity_of(&original.status);
                if let Some(ownership) =
                    self.container.ownership_in_image(&source, inner, &original)
                {
                    self.container.bound_owners.insert(file, ownership);
                }
                let container = &mut *self.container;
                container
                    .bound_identities
                    .entry(file)
                    .or_insert([folder.st_dev, inode_of(&origin)]);
                container.bound.insert(origin, file);
                return Ok(true);
            }
        }
        let copy = self.container.copy_original(&source, &origin, &original)?;
        self.install_at(folder, path, copy)?;
        Ok(true)
    }

    /// Moves a file to the disk, if it is bound.
    pub fn unbind(&mut self, found: &Located) {
        if let Some(folder) = self.container.folder_of_bound(self.disk, found) {
            let result = self.copy_to_disk(&folder, &found.path());
            require_import(self.log, &found.path(), result);
        }
    }

    /// Puts a name of the source on the disk, even if it is a file that is or would be bound.
    pub fn copy_to_disk(&mut self, folder: &FileStat, path: &Path) -> io::Result<()> {
        let origin = self.container.origin_at(self.disk, folder, path).unwrap_or_default();
        if self.container.bound.remove(&origin).is_some() {
            umount2(path, MntFlags::MNT_DETACH)?;
            fs::remove_file(path)?;
        }
        if lstat(path).is_err() {
            self.import(folder, path, false)?;
        }
        Ok(())
    }

    pub fn record_original(&mut self, source: &Source, path: &Path, original: &Original) {
        if !self.table.is_private(original.status.st_dev) {
            self.log.output.files_read.extend(source.real_file(path, original));
        }
    }

    /// Creates an inode on the disk and in the mirror.
    pub fn install_at(
        &mut self,
        folder: &FileStat,
        path: &Path,
        new: InstalledInode,
    ) -> io::Result<()> {
        let folder = self.disk.inode(folder).map_err(io::Error::other)?;
        let entry = self.install(folder, path.file_name().unwrap_or_default().as_bytes(), new);
        mirror::create(path, &entry)?;
        self.disk.add_file(&lstat(path)?, entry.status.inode);
        Ok(())
    }

    /// Creates an inode on the disk. The path of the result is only its name.
    pub fn install(&mut self, folder: u64, name: &[u8], new: InstalledInode) -> TreeEntry {
        let (origin, target) = (new.origin.clone(), new.attributes.target.clone());
        let request = DiskRequest::Install { folder, name: name.to_vec(), inode: Box::new(new) };
        let status =
            self.disk.node.ask_disk(request, INSTALLED.changed).status.expect("it cannot fail");
        if let Some(origin) = origin {
            self.container.note_import(status.inode, as_path(&origin));
        }
        TreeEntry { path: name.to_vec(), status, target }
    }

    /// The names in a folder's source that have never been on the disk, sorted. `None` if the
    /// folder has no source.
    pub fn names_in_source(&mut self, folder: &FileStat) -> Option<Vec<ListedName>> {
        let origin = self.container.origin_of(self.disk, identity_of(folder))?.to_owned();
        let (source, inner) = self.container.source_of(&origin)?;
        let (source, original) = (source.clone(), source.find(inner)?);
        self.record_original(&source, inner, &original);
        let mut names = Vec::new();
        let entries = fs::read_dir(original.path());
        // Under Docker the folder would have files, so it must not seem empty.
        if let (Err(error), SourceKind::Bind(top)) = (&entries, &source.kind) {
            self.log.give_up(format!("cannot list `{}`: {error}", top.join(inner).display()));
        }
        for entry in entries.ok()?.flatten() {
            let name = entry.file_name();
            let origin = origin.join(&name);
            if !self.container.imported.contains(&origin)
                && let Some(child) = source.find(&inner.join(&name))
            {
                let (inode, mode) = (inode_of(&origin), child.kind());
                names.push(ListedName { name: name.into_vec(), inode, mode });
            }
        }
        names.sort();
        Some(names)
    }
}

impl ContainerFiles {
    pub fn empty_folder(&self) -> InstalledInode {
        let mode = libc::S_IFDIR | 0o755;
        let owner = self.image_owners.as_ref().and(Some(FileOwner::ROOT));
        let attributes = Attributes { mode, owner, times: INSTALLED, ..Attributes::default() };
        InstalledInode { is_directory: true, attributes, ..InstalledInode::default() }
    }

    /// The origin of a file or folder in a mirror, which has this real device and inode.
    pub fn origin_of(&self, disk: &Disk, file: [u64; 2]) -> Option<&Path> {
        self.origins.get(disk.inodes.get(&file)?).map(PathBuf::as_path)
    }

    /// The device of its layer and a fixed inode number, for a file that comes from a source. A
    /// program therefore cannot tell whether the file is only listed, bound, or on the disk.
    pub fn identity_in_layer(&self, disk: &Disk, file: [u64; 2]) -> Option<[u64; 2]> {
        let [device, _] = file;
        let bound = self.bound_identities.get(&file).copied();
        bound.or_else(|| Some([device, inode_of(self.origin_of(disk, file)?)]))
    }

    /// The origin that the last name of `path` in `folder` would have.
    pub fn origin_at(&self, disk: &Disk, folder: &FileStat, path: &Path) -> Option<PathBuf> {
        Some(self.origin_of(disk, identity_of(folder))?.join(path.file_name()?))
    }

    /// Only an image has known owners. The user namespace hides those of real files.
    pub(super) fn ownership_in_image(
        &self,
        source: &Source,
        path: &Path,
        original: &Original,
    ) -> Option<Ownership> {
        let owners = self.image_owners.as_ref().filter(|_| source.kind == SourceKind::Image)?;
        Some(owners.of(&Path::new("/").join(path), original.status.st_mode))
    }

    pub fn copy_original(
        &self,
        source: &Source,
        origin: &Path,
        original: &Original,
    ) -> io::Result<InstalledInode> {
        let inner = PathBuf::from_iter(origin.iter().skip(1));
        let mut copy = source.copy(&inner, original)?;
        if let Some(Ownership { owner, mode }) = self.ownership_in_image(source, &inner, original) {
            copy.attributes.owner = Some(owner);
            copy.attributes.mode = mode;
        }
        copy.origin = Some(origin.as_os_str().as_bytes().to_vec());
        Ok(copy)
    }
}

/// Ends the run if an import has failed.
pub fn require_import(log: &mut StepLog, path: &Path, result: io::Result<()>) {
    if let Err(error) = result {
        let name = path.file_name().unwrap_or_default().display();
        log.give_up(format!("cannot bring `{name}` to its simulated disk: {error}"));
    }
}
