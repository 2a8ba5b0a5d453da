//! The files of a disk as plain data, which can outlive the run.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::attributes::Attributes;
use super::contents::Contents;
use super::inode::InodeId;
use super::names::EntryName;
use super::{CLEAN, Disk};
use crate::util::codec;

/// A snapshot omits each piece of this size that has only zeros.
const EXTENT_BYTES: usize = 64 << 10;

/// The files of a disk at one instant.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct DiskSnapshot {
    /// The files and directories to which a path leads. One of them is [`DiskSnapshot::ROOT`].
    pub inodes: BTreeMap<u64, InodeSnapshot>,
    /// Each [`origin`](super::InstalledInode::origin) by its inode, which may no longer exist.
    pub origins: BTreeMap<u64, Vec<u8>>,
    files_created: u64,
    directories_created: u64,
}

/// A file or a directory in a [`DiskSnapshot`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct InodeSnapshot {
    /// The inodes in a directory, by name. `None` for a file.
    pub entries: Option<BTreeMap<String, u64>>,
    /// Only a hosted program has attributes.
    pub attributes: Option<Attributes>,
    /// The length of a file, in bytes.
    pub length: u64,
    /// Its data. All other bytes are zero.
    pub extents: Vec<Extent>,
    holes: Vec<Range<u64>>,
    reserved_end: u64,
}

/// A part of a file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Extent {
    /// The position of its first byte.
    pub offset: u64,
    /// The data.
    #[serde(with = "codec::bytes")]
    pub bytes: Vec<u8>,
}

impl DiskSnapshot {
    /// The inode of the root directory.
    pub const ROOT: u64 = InodeId::ROOT.0;
}

impl Disk {
    /// The files as the node reads them, whether or not they are durable.
    pub fn snapshot(&self) -> DiskSnapshot {
        let unused = Contents::default();
        let contents = self.contents.as_deref().unwrap_or(&unused);
        let (mut inodes, mut pending) = (BTreeMap::new(), vec![DiskSnapshot::ROOT]);
        while let Some(number) = pending.pop() {
            let inode = contents.snapshot_inode(InodeId(number));
            pending.extend(inode.entries.iter().flat_map(BTreeMap::values));
            inodes.insert(number, inode);
        }
        let Contents { files_created, directories_created, .. } = *contents;
        DiskSnapshot {
            inodes,
            origins: contents.origins.clone(),
            files_created,
            directories_created,
        }
    }
}

impl Contents {
    fn snapshot_inode(&self, id: InodeId) -> InodeSnapshot {
        let mut saved =
            InodeSnapshot { attributes: self.attributes(id).cloned(), ..InodeSnapshot::default() };
        if id.is_directory() {
            let entries = self.cache.names.entries(id);
            saved.entries = Some(entries.map(|(name, inode)| (name.to_owned(), inode.0)).collect());
        }
        let Some(file) = self.cache.file(id) else { return saved };
        saved.length = file.len();
        saved.holes = file.holes.iter().collect();
        saved.reserved_end = file.reserved_end;

        let rot = self.fault_state.as_ref().map_or(&CLEAN, |faults| &faults.rot);
        let zeros = vec![0; EXTENT_BYTES];
        for offset in (0..file.len()).step_by(EXTENT_BYTES) {
            let bytes = rot.apply(id, offset, file.slice(offset, offset + EXTENT_BYTES as u64));
            if !zeros.starts_with(&bytes) {
                saved.extents.push(Extent { offset, bytes: bytes.into_owned() });
            }
        }
        saved
    }

    /// Replaces all files. The settings and the faults of the disk stay.
    pub(crate) fn restore(&mut self, snapshot: &DiskSnapshot) {
        self.blank();
        for (&number, saved) in &snapshot.inodes {
            self.restore_inode(InodeId(number), saved);
        }
        self.cache.names_version = self.store.next_stamp();
        self.durable = self.cache.clone();
        self.origins = snapshot.origins.clone();
        self.files_created = self.files_created.max(snapshot.files_created);
        self.directories_created = self.directories_created.max(snapshot.directories_created);
    }

    fn restore_inode(&mut self, id: InodeId, saved: &InodeSnapshot) {
        if let Some(attributes) = &saved.attributes {
            self.initialize_attributes(id, attributes.clone());
        }
        if let Some(entries) = &saved.entries {
            for (name, &inode) in entries {
                let entry = EntryName { directory: id, name: name.as_str().into() };
                self.cache.names.link(&entry, InodeId(inode));
            }
            return;
        }
        let file = self.cache.file_mut(id, &mut self.store);
        file.allocate(0..saved.length, false, &mut self.store);
        for Extent { offset, bytes } in &saved.extents {
            file.write(*offset, bytes, &mut self.store);
        }
        for hole in &saved.holes {
            file.holes.push(hole.clone());
        }
        file.reserved_end = saved.reserved_end;
    }
}

#[test]
fn a_restored_disk_has_the_same_files_and_holes() {
    let mut disk = Disk::default();
    disk.append("a/b/small", b"text").unwrap();
    disk.write_at("sparse", 5 << 20, b"end").unwrap();
    let encoded = codec::encode(&disk.snapshot());
    assert!(encoded.len() < 200);

    let mut copy = Disk::default();
    copy.contents_mut().restore(&codec::decode(&encoded).unwrap());
    for path in ["a/b/small", "sparse"] {
        assert_eq!(copy.durable().read(path).unwrap(), disk.view().read(path).unwrap());
    }
    assert_eq!(copy.contents_mut().used_bytes(), 7);
}
