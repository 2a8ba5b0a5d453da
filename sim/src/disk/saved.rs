//! Files on their way from a run to a real folder.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::snapshot::{DiskSnapshot, Extent};

// The kinds of file in a mode; see inode(7).
const KIND_MASK: u32 = 0o170_000;
const REGULAR_FILE: u32 = 0o100_000;
const SYMBOLIC_LINK: u32 = 0o120_000;

/// A file, folder or link. A hosted program has chosen its names, so the writer must check them.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SavedFile {
    /// A relative path.
    pub path: PathBuf,
    /// The permissions, as in `st_mode`. `None` stands for the usual ones.
    pub mode: Option<u32>,
    /// Its kind, and its data.
    pub content: SavedContent,
}

/// The kind of a [`SavedFile`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum SavedContent {
    /// A folder. Its entries are files of their own.
    Folder,
    /// A symbolic link. An absolute target starts at the top of the saved files.
    Link(PathBuf),
    /// A regular file.
    Data {
        /// The length in bytes.
        length: u64,
        /// All other bytes are zero.
        extents: Vec<Extent>,
    },
    /// A regular file that equals this file of the real machine.
    CopyOf(PathBuf),
}

impl SavedFile {
    /// The same file, after its whole tree has moved into a folder.
    #[must_use]
    pub fn below(mut self, folder: &Path) -> SavedFile {
        if let SavedContent::Link(target) = &mut self.content
            && let Ok(rest) = target.strip_prefix("/")
        {
            *target = Path::new("/").join(folder).join(rest);
        }
        SavedFile { path: folder.join(&self.path), ..self }
    }
}

impl DiskSnapshot {
    /// The inode at a relative path. It follows no link.
    pub fn find(&self, path: &Path) -> Option<u64> {
        let mut inode = DiskSnapshot::ROOT;
        for name in path {
            inode = *self.inodes[&inode].entries.as_ref()?.get(name.to_str()?)?;
        }
        Some(inode)
    }

    /// The inode `top` under the name `path`, and everything below it, each with its inode.
    /// A folder precedes its entries. Pipes and sockets are left out.
    pub fn save_tree(&self, top: u64, path: &Path) -> Vec<(u64, SavedFile)> {
        let (mut files, mut pending) = (Vec::new(), vec![(top, path.to_owned())]);
        while let Some((number, path)) = pending.pop() {
            let inode = &self.inodes[&number];
            for (name, child) in inode.entries.iter().flatten() {
                pending.push((*child, path.join(name)));
            }
            let content = match &inode.attributes {
                _ if inode.entries.is_some() => SavedContent::Folder,
                Some(link) if link.mode & KIND_MASK == SYMBOLIC_LINK => {
                    SavedContent::Link(String::from_utf8_lossy(&link.target).into_owned().into())
                }
                Some(other) if other.mode & KIND_MASK != REGULAR_FILE => continue,
                _ => SavedContent::Data { length: inode.length, extents: inode.extents.clone() },
            };
            let mode = inode.attributes.as_ref().map(|attributes| attributes.mode);
            files.push((number, SavedFile { path, mode, content }));
        }
        files
    }
}
