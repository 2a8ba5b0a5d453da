//! The master's persistent state: the files and their chunks.
//!
//! Only [`Change`]s modify this state, so a restarted master or a shadow can rebuild it by
//! replaying the log.

use seedbed_sim::{VecMap, VecSet};
use serde::{Deserialize, Serialize};

/// Chunk ids are never reused.
pub(super) type ChunkId = u64;

/// Files and chunks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Namespace {
    files: VecMap<String, Vec<ChunkId>>,
    chunks: VecMap<ChunkId, Chunk>,
    /// Removed files whose chunks await garbage collection.
    trash: VecMap<u64, Vec<ChunkId>>,
    /// The names whose files can no longer be written.
    sealed: VecSet<String>,
    /// The number of changes applied.
    changes: u64,
}

/// A chunk's persistent metadata.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Chunk {
    /// Increases with each lease.
    pub(super) version: u64,
    /// The reference count. A snapshot raises it above 1.
    pub(super) files: u32,
}

/// An entry of the operation log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Creates an empty file.
    Create(String),
    /// Renames a file, replacing any file with the new name.
    Rename(String, String),
    /// Moves a file to the trash. The number of this change identifies the trash entry.
    Remove(String),
    /// Permanently deletes this entry from the trash.
    Empty(u64),
    /// Appends a chunk to a file.
    Extend(String, ChunkId),
    /// Sets a chunk's version.
    Version(ChunkId, u64),
    /// Creates a snapshot: (source file, new file). Both files share the same chunks.
    Snapshot(String, String),
    /// Replaces the shared chunk at this index with a private one (copy on write).
    Part(String, u32, ChunkId),
    /// Forbids new leases for the file with this name.
    Seal(String),
}

impl Namespace {
    pub(super) fn changes(&self) -> u64 {
        self.changes
    }

    pub(super) fn file(&self, name: &str) -> Option<&[ChunkId]> {
        self.files.get(name).map(Vec::as_slice)
    }

    pub(super) fn is_sealed(&self, name: &str) -> bool {
        self.sealed.contains(name)
    }

    pub(super) fn chunk(&self, id: ChunkId) -> Option<Chunk> {
        self.chunks.get(&id).copied()
    }

    pub(super) fn chunks(&self) -> impl Iterator<Item = (ChunkId, Chunk)> {
        self.chunks.iter().map(|(id, chunk)| (*id, *chunk))
    }

    /// An unused chunk id: the number of the change that will create the chunk.
    pub(super) fn next_chunk(&self) -> ChunkId {
        self.changes + 1
    }

    pub(super) fn starting_with<'n>(
        &'n self,
        prefix: &'n str,
    ) -> impl Iterator<Item = (&'n str, &'n [ChunkId])> {
        let begin = self.files.range(prefix.to_owned()..);
        let same = begin.take_while(move |(name, _)| name.starts_with(prefix));
        same.map(|(name, chunks)| (name.as_str(), chunks.as_slice()))
    }

    pub(super) fn trash(&self) -> impl Iterator<Item = u64> {
        self.trash.keys().copied()
    }

    /// Applies a change that the caller has validated.
    pub(super) fn apply(&mut self, change: &Change) {
        self.changes += 1;
        match change {
            Change::Create(name) => {
                self.files.entry(name.clone()).or_default();
            }
            Change::Rename(from, to) => {
                if let Some(chunks) = self.files.remove(from) {
                    self.discard(to);
                    self.files.insert(to.clone(), chunks);
                }
            }
            Change::Seal(name) => _ = self.sealed.insert(name.clone()),
            Change::Remove(name) => self.discard(name),
            Change::Empty(number) => {
                for chunk in self.trash.remove(number).unwrap_or_default() {
                    self.release(chunk);
                }
            }
            Change::Extend(name, id) => {
                self.files.entry(name.clone()).or_default().push(*id);
                self.chunks.insert(*id, Chunk { version: 0, files: 1 });
            }
            Change::Version(id, version) => {
                if let Some(chunk) = self.chunks.get_mut(id) {
                    chunk.version = *version;
                }
            }
            Change::Snapshot(from, to) => {
                let chunks = self.files.get(from).cloned().unwrap_or_default();
                for id in &chunks {
                    self.chunks.entry(*id).or_default().files += 1;
                }
                self.discard(to);
                self.files.insert(to.clone(), chunks);
            }
            Change::Part(name, index, id) => {
                let place = self.files.get_mut(name).and_then(|it| it.get_mut(*index as usize));
                if let Some(old) = place.map(|place| std::mem::replace(place, *id)) {
                    self.chunks.insert(*id, Chunk { version: 0, files: 1 });
                    self.release(old);
                }
            }
        }
    }

    fn discard(&mut self, name: &str) {
        if let Some(chunks) = self.files.remove(name) {
            self.trash.insert(self.changes, chunks);
        }
    }

    /// Drops one reference to a chunk, and removes the chunk if no references remain.
    fn release(&mut self, id: ChunkId) {
        if let Some(chunk) = self.chunks.get_mut(&id) {
            chunk.files -= 1;
            if chunk.files == 0 {
                self.chunks.remove(&id);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_shares_chunks_until_one_is_written_to() {
        let mut names = Namespace::default();
        let mut apply = |change| {
            names.apply(&change);
            names.clone()
        };
        apply(Change::Extend("a".into(), 1));
        let names = apply(Change::Snapshot("a".into(), "b".into()));
        assert_eq!((names.file("b"), names.chunk(1).unwrap().files), (Some(&[1][..]), 2));
        let names = apply(Change::Part("b".into(), 0, 3));
        assert_eq!((names.file("a"), names.file("b")), (Some(&[1][..]), Some(&[3][..])));
        assert_eq!(names.chunk(1).unwrap().files, 1);
    }

    #[test]
    fn removed_files_keep_their_chunks_for_a_while() {
        let mut names = Namespace::default();
        names.apply(&Change::Extend("a".into(), 1));
        names.apply(&Change::Extend("b".into(), 2));
        names.apply(&Change::Rename("a".into(), "b".into()));
        assert_eq!((names.file("a"), names.file("b")), (None, Some(&[1][..])));
        assert_eq!(names.trash().collect::<Vec<u64>>(), [3], "the replaced file");
        assert!(names.chunk(2).is_some());
        names.apply(&Change::Empty(3));
        assert!(names.chunk(2).is_none() && names.chunk(1).is_some());
    }
}
