//! Mounts a shared volume. Its whole mirror is in the data folder, and each mount shows a part.

use std::path::{Path, PathBuf};
use std::{fs, io};

use nix::errno::Errno;
use nix::libc;
use nix::sys::stat::stat;
use seedbed_linux::files::DiskReply;

use super::imports::IfMissing;
use super::mounts::{LayerSource, TreeBuilder};
use super::sources::Source;
use super::{MountPoint, as_path};
use crate::container::{Mount, SharedSource};
use crate::layers::name_of_layer;
use crate::linux::queries::Report;
use crate::linux::sandbox::bind;
use crate::linux::sharing::SharingQuery;
use crate::wire::DATA_FOLDER;

impl TreeBuilder<'_> {
    pub fn mount_shared(
        &mut self,
        Mount { target, is_read_only, .. }: &Mount,
        shared: &SharedSource,
        mut source: Option<Source>,
    ) -> io::Result<()> {
        let file = source.take_if(|source| {
            source.find(Path::new("")).is_some_and(|top| top.kind() == libc::S_IFREG)
        });
        let layer = name_of_layer("shared", &shared.name);
        let folder = Path::new(DATA_FOLDER).join(&layer);
        if !self.layers.contains_key(&layer) {
            let source = if shared.bind.is_some() {
                source.map(|source| LayerSource { source, path: PathBuf::new() })
            } else {
                let path = self.mount_point(target, true)?;
                self.source_of_volume(&path)
            };
            self.attach(&layer, &folder, shared, source)?;
        }
        let part = match file {
            Some(file) => self.provide_copy(&folder, &file)?,
            None => {
                self.resolve(&folder.join(&shared.part).to_string_lossy(), IfMissing::CreateFolder)?
            }
        };
        if part.is_dir() {
            self.files.shared.note_mount(&self.files.disk, &stat(&part)?);
        }
        let path = self.mount_point(target, part.is_dir())?;
        bind(&part, &path)?;
        self.files.container.mounts.push(MountPoint {
            path,
            real: None,
            is_read_only: *is_read_only,
        });
        Ok(())
    }

    fn attach(
        &mut self,
        layer: &str,
        folder: &Path,
        shared: &SharedSource,
        mut source: Option<LayerSource>,
    ) -> io::Result<()> {
        let mut top = Box::new(self.top_of(layer, source.as_ref())?);
        // The other services may have other images, so they could not import from this one.
        let image = source.take_if(|_| shared.bind.is_none());
        if image.is_some() {
            top.origin = None;
        }
        let (can_fill, shares_power) = (image.is_some(), shared.shares_power);
        let query = SharingQuery::Mount { layer: layer.to_owned(), top, can_fill, shares_power };
        let reply: DiskReply = self.files.disk.node.ask(&Report::Sharing(query));
        let reply = reply.checked().map_err(io::Error::other)?;
        for (inode, origin) in &reply.origins {
            self.files.container.note_import(*inode, as_path(origin));
        }
        self.tree.extend(reply.tree);
        fs::create_dir(folder)?;
        self.mount_layer(layer, folder, source, false)?;
        self.files.shared.devices.insert(stat(folder)?.st_dev);
        match image {
            Some(LayerSource { source, path }) if reply.value == 1 => {
                self.fill(folder, &source, &path)
            }
            _ => Ok(()),
        }
    }

    /// Copies all that a source has below `path`.
    fn fill(&mut self, folder: &Path, source: &Source, path: &Path) -> io::Result<()> {
        let original = source.find(path).ok_or(Errno::ENOENT)?;
        let entries = fs::read_dir(original.path())?.flatten();
        let mut names = Vec::from_iter(entries.map(|entry| entry.file_name()));
        names.sort();
        for name in names {
            let (from, to) = (path.join(&name), folder.join(&name));
            let Some(original) = source.find(&from) else { continue };
            let origin = Path::new("image").join(&from);
            let mut copy = self.files.container.copy_original(source, &origin, &original)?;
            copy.origin = None;
            self.files.importer(self.log).install_at(&stat(folder)?, &to, copy)?;
            match original.kind() {
                libc::S_IFDIR => self.fill(&to, source, &from)?,
                libc::S_IFREG => {
                    self.files.importer(self.log).record_original(source, &from, &original)
                }
                _ => {}
            }
        }
        Ok(())
    }
}
