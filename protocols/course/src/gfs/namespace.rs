//! The master's persistent state: the files, their chunks and the chunks' versions (section 2.6).
//!
//! Only [`LogRecord`]s modify this state, so a restarted master or a shadow can rebuild it by
//! replaying the operation log. The locations of replicas are not part of it (section 2.6.2).

use std::fmt;

use seedbed_services::files::FileRet;
use seedbed_sim::{NodeId, VecMap, VecSet, codec};
use serde::{Deserialize, Serialize};

/// The paper's *chunk handle*. Handles are never reused.
pub(crate) type ChunkId = u64;

// Each lease increases the version of its chunk (section 4.5). A chunk before its first lease has
// none, like a replica that is still being cloned.
pub(crate) use seedbed_mapreduce::directory::extents::{NO_VERSION, Version};

/// The master remembers the results of this many namespace operations of each client.
const RESULTS_PER_CLIENT: usize = 1000;

/// Files and chunks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Namespace {
    files: VecMap<String, Vec<ChunkId>>,
    chunks: VecMap<ChunkId, Chunk>,
    /// The chunks of removed files, by the log position of the removal. They await garbage
    /// collection (section 4.4).
    trash: VecMap<u64, Vec<ChunkId>>,
    /// The source of each copy-on-write that has no replicas yet. The copy holds a reference to
    /// its source until its first lease, so the source is neither changed nor deleted.
    copy_sources: VecMap<ChunkId, ChunkId>,
    /// The names whose files can no longer be written.
    sealed: VecSet<String>,
    /// The results of recent namespace operations, by client and operation number.
    results: VecMap<NodeId, VecMap<u64, FileRet>>,
    /// The number of log records applied.
    position: u64,
}

/// A chunk's persistent metadata.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Chunk {
    pub(crate) version: Version,
    /// The number of files that contain the chunk, including those in the trash, plus its
    /// unfinished copies. A snapshot raises it above 1.
    pub(crate) reference_count: u32,
}

impl Chunk {
    const NEW: Chunk = Chunk { version: NO_VERSION, reference_count: 1 };
}

/// A record of the operation log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LogRecord {
    /// Creates an empty file.
    Create { file: String },
    /// Renames a file. A file that has the new name moves to the trash.
    Rename { from: String, to: String },
    /// Moves a file to the trash.
    Remove { file: String },
    /// Permanently deletes an entry of the trash.
    Purge { trash_entry: u64 },
    /// Adds a new chunk to the end of a file. Creates the file if needed.
    AddChunk { file: String, chunk: ChunkId },
    /// Sets a chunk's version.
    SetVersion { chunk: ChunkId, version: Version },
    /// Creates the file `to`, which shares all chunks with `from`.
    Snapshot { from: String, to: String },
    /// Replaces the shared chunk at this index with a new, private one.
    CopyOnWrite { file: String, index: u32, chunk: ChunkId },
    /// Forbids new leases for the file with this name.
    Seal { file: String },
    /// Applies the change of a client's namespace operation, if it has one, and remembers the
    /// result for duplicates. With one record for both, a crash keeps both or neither.
    Executed { client: NodeId, operation: u64, ret: FileRet, change: Option<Box<LogRecord>> },
}

impl fmt::Display for LogRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Create { file } => write!(f, "create {file}"),
            Self::Rename { from, to } => write!(f, "rename {from} to {to}"),
            Self::Remove { file } => write!(f, "remove {file}"),
            Self::Purge { trash_entry } => write!(f, "purge trash entry {trash_entry}"),
            Self::AddChunk { file, chunk } => write!(f, "add chunk {chunk} to {file}"),
            Self::SetVersion { chunk, version } => write!(f, "version {version} of chunk {chunk}"),
            Self::Snapshot { from, to } => write!(f, "snapshot {from} as {to}"),
            Self::CopyOnWrite { file, index, chunk } => {
                write!(f, "copy index {index} of {file} to chunk {chunk}")
            }
            Self::Seal { file } => write!(f, "seal {file}"),
            Self::Executed { change: Some(change), .. } => change.fmt(f),
            Self::Executed { client, ret, .. } => write!(f, "result for {client}: {ret}"),
        }
    }
}

impl Namespace {
    /// The number of log records applied.
    pub(crate) fn position(&self) -> u64 {
        self.position
    }

    /// A file's chunks, in order.
    pub(crate) fn file(&self, name: &str) -> Option<&[ChunkId]> {
        self.files.get(name).map(Vec::as_slice)
    }

    pub(crate) fn has_file(&self, name: &str) -> bool {
        self.files.contains_key(name)
    }

    pub(crate) fn is_sealed(&self, name: &str) -> bool {
        self.sealed.contains(name)
    }

    /// The result of a namespace operation that the master has already executed.
    pub(crate) fn result_of(&self, client: NodeId, operation: u64) -> Option<&FileRet> {
        self.results.get(&client)?.get(&operation)
    }

    /// The encoded size of the remembered results.
    pub(crate) fn result_bytes(&self) -> u64 {
        codec::size_of(&self.results)
    }

    pub(crate) fn chunk(&self, chunk: ChunkId) -> Option<Chunk> {
        self.chunks.get(&chunk).copied()
    }

    /// A chunk's logged version. An unknown chunk has [`NO_VERSION`].
    pub(crate) fn version_of(&self, chunk: ChunkId) -> Version {
        self.chunk(chunk).map_or(NO_VERSION, |metadata| metadata.version)
    }

    /// The chunk that has this chunk's data, until the chunkservers have copied it (section 3.4).
    pub(crate) fn copy_source(&self, chunk: ChunkId) -> Option<ChunkId> {
        self.copy_sources.get(&chunk).copied()
    }

    pub(crate) fn chunk_ids(&self) -> impl Iterator<Item = ChunkId> {
        self.chunks.keys().copied()
    }

    /// An unused handle: the log position of the record that will create the chunk.
    pub(crate) fn next_chunk_id(&self) -> ChunkId {
        self.position + 1
    }

    /// The names and chunks of the files whose names start with `prefix`.
    pub(crate) fn files_with_prefix<'n>(
        &'n self,
        prefix: &'n str,
    ) -> impl Iterator<Item = (&'n str, &'n [ChunkId])> {
        self.files
            .range(prefix.to_owned()..)
            .take_while(move |(name, _)| name.starts_with(prefix))
            .map(|(name, chunks)| (name.as_str(), chunks.as_slice()))
    }

    pub(crate) fn trash_entries(&self) -> impl Iterator<Item = u64> {
        self.trash.keys().copied()
    }

    /// Applies the next record of the operation log.
    pub(crate) fn apply(&mut self, record: &LogRecord) {
        self.position += 1;
        self.change(record);
    }

    fn change(&mut self, record: &LogRecord) {
        match record {
            LogRecord::Create { file } => {
                self.files.entry(file.clone()).or_default();
            }
            LogRecord::Rename { from, to } => {
                if let Some(chunks) = self.files.remove(from) {
                    self.move_to_trash(to);
                    self.files.insert(to.clone(), chunks);
                }
            }
            LogRecord::Remove { file } => self.move_to_trash(file),
            LogRecord::Purge { trash_entry } => {
                for chunk in self.trash.remove(trash_entry).unwrap_or_default() {
                    self.drop_reference(chunk);
                }
            }
            LogRecord::AddChunk { file, chunk } => {
                self.files.entry(file.clone()).or_default().push(*chunk);
                self.chunks.insert(*chunk, Chunk::NEW);
            }
            LogRecord::SetVersion { chunk, version } => {
                if let Some(metadata) = self.chunks.get_mut(chunk) {
                    metadata.version = *version;
                }
                self.release_copy_source(*chunk);
            }
            LogRecord::Snapshot { from, to } => self.snapshot(from, to),
            LogRecord::CopyOnWrite { file, index, chunk } => {
                self.replace_chunk(file, *index, *chunk);
            }
            LogRecord::Seal { file } => {
                self.sealed.insert(file.clone());
            }
            LogRecord::Executed { client, operation, ret, change } => {
                if let Some(change) = change {
                    self.change(change);
                }
                let results = self.results.entry(*client).or_default();
                results.insert(*operation, ret.clone());
                if results.len() > RESULTS_PER_CLIENT {
                    results.pop_first();
                }
            }
        }
    }

    /// Section 3.4: a snapshot duplicates only the metadata. Both files point to the same chunks.
    fn snapshot(&mut self, from: &str, to: &str) {
        let chunks = self.files.get(from).cloned().unwrap_or_default();
        for chunk in &chunks {
            self.chunks.entry(*chunk).or_default().reference_count += 1;
        }
        self.move_to_trash(to);
        self.files.insert(to.to_owned(), chunks);
    }

    fn replace_chunk(&mut self, file: &str, index: u32, new_chunk: ChunkId) {
        let Some(chunks) = self.files.get_mut(file) else { return };
        let Some(entry) = chunks.get_mut(index as usize) else { return };
        let old_chunk = std::mem::replace(entry, new_chunk);
        self.chunks.insert(new_chunk, Chunk::NEW);

        // The old chunk may itself be an unfinished copy. If it was never written, there is nothing
        // to copy.
        let source = self.copy_source(old_chunk).unwrap_or(old_chunk);
        if let Some(metadata) = self.chunks.get_mut(&source)
            && metadata.version != NO_VERSION
        {
            metadata.reference_count += 1;
            self.copy_sources.insert(new_chunk, source);
        }
        self.drop_reference(old_chunk);
    }

    fn release_copy_source(&mut self, copy: ChunkId) {
        if let Some(source) = self.copy_sources.remove(&copy) {
            self.drop_reference(source);
        }
    }

    /// Section 4.4.1: a removed file loses its name at once, but keeps its chunks for a while.
    fn move_to_trash(&mut self, file: &str) {
        if let Some(chunks) = self.files.remove(file) {
            self.trash.insert(self.position, chunks);
        }
    }

    /// Forgets the chunk if this was its last reference. Its replicas are then orphans, which the
    /// master has deleted when heartbeats report them.
    fn drop_reference(&mut self, chunk: ChunkId) {
        let Some(metadata) = self.chunks.get_mut(&chunk) else { return };
        metadata.reference_count -= 1;
        if metadata.reference_count == 0 {
            self.chunks.remove(&chunk);
            self.release_copy_source(chunk);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_shares_chunks_until_one_is_written_to() {
        let mut namespace = Namespace::default();
        namespace.apply(&LogRecord::AddChunk { file: "a".into(), chunk: 1 });
        namespace.apply(&LogRecord::Snapshot { from: "a".into(), to: "b".into() });
        assert_eq!(namespace.file("b").unwrap(), [1]);
        assert_eq!(namespace.chunk(1).unwrap().reference_count, 2);

        namespace.apply(&LogRecord::CopyOnWrite { file: "b".into(), index: 0, chunk: 3 });
        assert_eq!(namespace.file("a").unwrap(), [1]);
        assert_eq!(namespace.file("b").unwrap(), [3]);
        assert_eq!(namespace.chunk(1).unwrap().reference_count, 1);
    }

    #[test]
    fn a_copy_keeps_its_source_until_its_first_lease() {
        let mut namespace = Namespace::default();
        namespace.apply(&LogRecord::AddChunk { file: "a".into(), chunk: 1 });
        namespace.apply(&LogRecord::SetVersion { chunk: 1, version: 1 });
        namespace.apply(&LogRecord::Snapshot { from: "a".into(), to: "b".into() });
        namespace.apply(&LogRecord::CopyOnWrite { file: "a".into(), index: 0, chunk: 4 });
        namespace.apply(&LogRecord::Remove { file: "b".into() });
        namespace.apply(&LogRecord::Purge { trash_entry: 5 });
        assert_eq!(namespace.copy_source(4), Some(1));
        assert!(namespace.chunk(1).is_some());

        namespace.apply(&LogRecord::SetVersion { chunk: 4, version: 1 });
        assert_eq!(namespace.copy_source(4), None);
        assert!(namespace.chunk(1).is_none());
    }

    #[test]
    fn removed_files_keep_their_chunks_until_they_are_purged() {
        let mut namespace = Namespace::default();
        namespace.apply(&LogRecord::AddChunk { file: "a".into(), chunk: 1 });
        namespace.apply(&LogRecord::AddChunk { file: "b".into(), chunk: 2 });
        namespace.apply(&LogRecord::Rename { from: "a".into(), to: "b".into() });
        assert!(!namespace.has_file("a"));
        assert_eq!(namespace.file("b").unwrap(), [1]);
        assert_eq!(namespace.trash_entries().collect::<Vec<u64>>(), [3], "the replaced file");
        assert!(namespace.chunk(2).is_some());

        namespace.apply(&LogRecord::Purge { trash_entry: 3 });
        assert!(namespace.chunk(2).is_none());
        assert!(namespace.chunk(1).is_some());
    }
}
