//! SSTables: immutable files of sorted entries (Chang et al., Bigtable, section 4).
//!
//! A file is a sequence of *blocks*, followed by an *index* of their first keys. Each of them is a
//! [`journal`] record. With the index in memory, a lookup reads only one block.

use std::ops::Range;

use seedbed_sim::codec;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::parts::journal;

/// The end of an SSTable. `S` describes the whole table.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SsTableIndex<K, S> {
    /// The first key and the bytes of each block.
    pub blocks: Vec<(K, Range<u64>)>,
    /// The writer's summary.
    pub summary: S,
}

impl<K: Ord, S> SsTableIndex<K, S> {
    /// The offset of the index in the file.
    pub fn offset(&self) -> u64 {
        self.blocks.last().map_or(0, |(_, bytes)| bytes.end)
    }

    /// The blocks that may contain the keys from `first` to `last`.
    pub fn blocks_of(&self, first: &K, last: &K) -> &[(K, Range<u64>)] {
        let start = self.blocks.partition_point(|(key, _)| key <= first).saturating_sub(1);
        let end = self.blocks.partition_point(|(key, _)| key <= last);
        &self.blocks[start..end.max(start)]
    }
}

/// Returns the file and its index. The keys must ascend. A block ends once it has `block_bytes`.
pub fn encode<K: Clone + Serialize, V: Serialize, S: Serialize>(
    entries: &[(K, V)],
    block_bytes: u64,
    summary: S,
) -> (Vec<u8>, SsTableIndex<K, S>) {
    let (mut file, mut blocks, mut first, mut size) = (Vec::new(), Vec::new(), 0, 0);
    for (place, entry) in entries.iter().enumerate() {
        size += codec::size_of(entry);
        if size >= block_bytes || place + 1 == entries.len() {
            let start = file.len() as u64;
            file.extend(journal::encoded(&&entries[first..=place]));
            blocks.push((entries[first].0.clone(), start..file.len() as u64));
            (first, size) = (place + 1, 0);
        }
    }
    let index = SsTableIndex { blocks, summary };
    file.extend(journal::encoded(&index));
    (file, index)
}

/// Decodes the consecutive blocks in `bytes`.
pub fn decode_blocks<K: DeserializeOwned, V: DeserializeOwned>(bytes: &[u8]) -> Vec<(K, V)> {
    journal::read::<Vec<(K, V)>>(bytes).0.into_iter().flatten().collect()
}

/// Returns the entries and the summary of a whole file, or `None` if a crash has damaged it.
pub fn decode<K: DeserializeOwned, V: DeserializeOwned, S: DeserializeOwned>(
    file: &[u8],
) -> Option<(Vec<(K, V)>, S)> {
    let (blocks, index) = file.split_at(journal::last_offset(file)?);
    let index: SsTableIndex<K, S> = journal::read(index).0.pop()?;
    let end = index.blocks.last().map_or(0, |(_, bytes)| bytes.end);
    (end == blocks.len() as u64).then(|| (decode_blocks(blocks), index.summary))
}
