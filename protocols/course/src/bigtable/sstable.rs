//! SSTables: immutable files of sorted cells in GFS (section 4).
//!
//! A file consists of blocks of cells, and an index of the blocks. A tablet server keeps the index
//! in memory, so it reads one key with one block read.

use std::collections::VecDeque;
use std::ops::Range;
use std::rc::Rc;

use seedbed_common::parts::journal;
use seedbed_common::parts::sstable::{self, SsTableIndex};
use seedbed_services::files::{FileOp, FileRet};
use seedbed_services::kv::{Sessions, Text};
use seedbed_sim::rng::mix;
use serde::{Deserialize, Serialize};

use crate::bigtable::calls::NextStep;
use crate::bigtable::cell::{Cells, StoredCell};
use crate::bigtable::invariants::TabletEvent;
use crate::bigtable::key::{KeyRange, TableKey};
use crate::bigtable::metadata::SsTableFile;
use crate::bigtable::{Bigtable, BigtableCtx};

/// An SSTable whose index and Bloom filter are in memory.
#[derive(Debug, Serialize)]
pub(crate) struct OpenSsTable {
    name: Text,
    index: SsTableIndex<TableKey, BloomFilter>,
}

impl OpenSsTable {
    /// The size of all blocks.
    pub fn bytes(&self) -> u64 {
        self.index.offset()
    }

    /// The part of the file that may contain these keys. `None` if it surely has none of them.
    pub fn blocks_of(&self, keys: &KeyRange) -> Option<BlockAddress> {
        // Section 6, Bloom filters: most reads of a missing key need no block.
        if keys.is_one_key() && !self.index.summary.may_contain(&keys.first) {
            return None;
        }
        let blocks = self.index.blocks_of(&keys.first, &keys.last);
        let (_, first) = blocks.first()?;
        let (_, last) = blocks.last()?;
        Some(BlockAddress { file: self.name.clone(), bytes: first.start..last.end })
    }
}

/// A set of keys with false positives. A filter without any words may contain every key.
#[derive(Debug, Default, Serialize, Deserialize)]
struct BloomFilter {
    words: Vec<u64>,
}

impl BloomFilter {
    /// With these settings, about 1 % of the missing keys pass the filter.
    const BITS_PER_KEY: usize = 10;
    const HASHES: u64 = 6;

    fn of(cells: &Cells) -> BloomFilter {
        let mut words = vec![0; (cells.len() * Self::BITS_PER_KEY).div_ceil(64)];
        for key in cells.keys() {
            for (word, mask) in Self::bits_of(key, words.len()) {
                words[word] |= mask;
            }
        }
        BloomFilter { words }
    }

    fn may_contain(&self, key: &TableKey) -> bool {
        self.words.is_empty()
            || Self::bits_of(key, self.words.len()).all(|(word, mask)| self.words[word] & mask != 0)
    }

    /// The bits that stand for a key, each as the index of a word and a mask.
    fn bits_of(key: &TableKey, word_count: usize) -> impl Iterator<Item = (usize, u64)> + use<> {
        let digest = journal::checksum_of(key.as_bytes(), 0);
        (0..Self::HASHES).map(move |round| {
            let hash = mix(digest, round);
            let word = (hash / 64 % word_count as u64) as usize;
            (word, 1 << (hash % 64))
        })
    }
}

/// One block of an SSTable, or several consecutive ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BlockAddress {
    file: Text,
    bytes: Range<u64>,
}

/// A tablet server's cache of blocks (section 6). SSTables never change, so it is never stale.
#[derive(Debug, Default)]
pub(crate) struct BlockCache {
    newest_first: VecDeque<CachedBlock>,
}

#[derive(Debug)]
struct CachedBlock {
    address: BlockAddress,
    cells: Vec<(TableKey, StoredCell)>,
}

impl BlockCache {
    fn get(&self, address: &BlockAddress) -> Option<&CachedBlock> {
        self.newest_first.iter().find(|block| block.address == *address)
    }

    fn insert(&mut self, block: CachedBlock, capacity: usize) {
        if self.get(&block.address).is_none() {
            self.newest_first.push_front(block);
            self.newest_first.truncate(capacity);
        }
    }
}

/// An SSTable that this host has just written.
pub(crate) struct WrittenSsTable {
    pub file: SsTableFile,
    pub sstable: OpenSsTable,
}

/// Writing.
impl Bigtable {
    /// Writes a new SSTable to GFS. No tablet uses it until a row in METADATA names it.
    ///
    /// `sessions` has each client's last mutation of the tablet. It follows the index.
    pub(crate) fn write_sstable(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        cells: Cells,
        sessions: &Sessions,
        then: impl FnOnce(&mut Bigtable, &mut BigtableCtx<'_>, WrittenSsTable) + 'static,
    ) {
        let filter =
            if self.params.bloom_filter { BloomFilter::of(&cells) } else { BloomFilter::default() };
        let cells: Vec<_> = cells.into_iter().collect();
        let (mut bytes, index) = sstable::encode(&cells, self.params.block.0, filter);
        bytes.extend(journal::encoded(sessions));

        let name = Text::from(format!("sstable/{}", self.next_id(ctx)));
        let write = FileOp::Write(name.to_string(), 0, bytes.into());
        let index_at = Some(index.offset());
        let file = SsTableFile { name: name.clone(), index_at, is_shared: false };
        let written = WrittenSsTable { file, sstable: OpenSsTable { name, index } };
        self.call_gfs(ctx, write, |node, ctx, _| then(node, ctx, written));
    }
}

/// An SSTable that this host has just opened.
pub(crate) struct OpenedFile {
    pub sstable: Rc<OpenSsTable>,
    pub sessions: Sessions,
}

/// The opening of several SSTables, one after the other.
struct Opening {
    unopened: VecDeque<SsTableFile>,
    opened: Vec<OpenedFile>,
    then: NextStep<Option<Vec<OpenedFile>>>,
}

/// Opening.
impl Bigtable {
    /// Reads the index of each file. `then` gets them in order, or `None` if a file is missing.
    pub(crate) fn open_sstables(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        files: Vec<SsTableFile>,
        then: impl FnOnce(&mut Bigtable, &mut BigtableCtx<'_>, Option<Vec<OpenedFile>>) + 'static,
    ) {
        let opening = Opening { unopened: files.into(), opened: Vec::new(), then: Box::new(then) };
        self.open_next_sstable(ctx, opening);
    }

    fn open_next_sstable(&mut self, ctx: &mut BigtableCtx<'_>, mut opening: Opening) {
        while let Some(SsTableFile { name, index_at, .. }) = opening.unopened.pop_front() {
            if let Some(offset) = index_at {
                let read = FileOp::Read(name.to_string(), offset, u64::MAX);
                return self.call_gfs(ctx, read, |node, ctx, ret| {
                    node.on_index_read(ctx, opening, name, ret);
                });
            }
            // A file of the option `blank_data` is one block without an index.
            let blocks = vec![(TableKey::default(), 0..self.params.block.0)];
            let index = SsTableIndex { blocks, summary: BloomFilter::default() };
            let sstable = Rc::new(OpenSsTable { name, index });
            opening.opened.push(OpenedFile { sstable, sessions: Sessions::default() });
        }
        (opening.then)(self, ctx, Some(opening.opened));
    }

    fn on_index_read(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        mut opening: Opening,
        name: Text,
        ret: FileRet,
    ) {
        let FileRet::Content(content) = ret else { return (opening.then)(self, ctx, None) };
        // A late copy of the write's request can create a removed file again, without its data.
        let Some((index, rest)) = journal::split_first(content.bytes().unwrap_or_default()) else {
            return (opening.then)(self, ctx, None);
        };
        let (sessions, _) = journal::split_first(rest).expect("the file is complete");
        opening.opened.push(OpenedFile { sstable: Rc::new(OpenSsTable { name, index }), sessions });
        self.open_next_sstable(ctx, opening);
    }
}

/// A read of the *merged view* of some cells in memory and several SSTables (section 5.3).
pub(crate) struct MergedRead {
    pub keys: KeyRange,
    /// The cells so far. They are newer than those of all `unread` SSTables.
    pub found: Cells,
    /// Oldest first.
    pub unread: Vec<Rc<OpenSsTable>>,
}

impl MergedRead {
    /// The newest SSTable that is still needed. A read of one key ends at the key's newest cell,
    /// even if that is a deletion entry.
    fn next_sstable(&mut self) -> Option<Rc<OpenSsTable>> {
        let has_its_key = self.keys.is_one_key() && !self.found.is_empty();
        if has_its_key { None } else { self.unread.pop() }
    }

    /// Adds the cells of an older block. A key keeps its newer cell.
    fn add_older(&mut self, block: &CachedBlock) {
        for (key, cell) in &block.cells {
            if self.keys.contains(key) {
                self.found.entry(key.clone()).or_insert_with(|| cell.clone());
            }
        }
    }
}

/// Reading.
impl Bigtable {
    /// Finds the newest cell of each key. `then` gets them, or `None` if a file is missing. It runs
    /// at once if the read needs nothing from GFS.
    pub(crate) fn read_merged(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        read: MergedRead,
        then: impl FnOnce(&mut Bigtable, &mut BigtableCtx<'_>, Option<Cells>) + 'static,
    ) {
        self.read_next_block(ctx, read, Box::new(then));
    }

    fn read_next_block(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        mut read: MergedRead,
        then: NextStep<Option<Cells>>,
    ) {
        while let Some(sstable) = read.next_sstable() {
            let Some(address) = sstable.blocks_of(&read.keys) else { continue };
            let cached = self.server.as_ref().and_then(|server| server.block_cache.get(&address));
            if let Some(block) = cached {
                read.add_older(block);
                continue;
            }
            let Range { start, end } = address.bytes;
            let op = FileOp::Read(address.file.to_string(), start, end - start);
            if !self.calls.is_reading(&op) {
                self.events.push(TabletEvent::BlockRead);
            }
            return self.share_gfs_read(ctx, op, |node, ctx, ret| {
                node.on_block_read(ctx, read, address, ret, then);
            });
        }
        then(self, ctx, Some(read.found));
    }

    fn on_block_read(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        mut read: MergedRead,
        address: BlockAddress,
        ret: FileRet,
        then: NextStep<Option<Cells>>,
    ) {
        let FileRet::Content(content) = ret else { return then(self, ctx, None) };
        let cells = sstable::decode_blocks(content.bytes().unwrap_or_default());
        // Each block has a cell, unless it is blank. So this file was removed and created again.
        if cells.is_empty() && content.bytes().is_some() {
            return then(self, ctx, None);
        }
        let block = CachedBlock { address, cells };
        read.add_older(&block);
        if let Some(server) = &mut self.server {
            server.block_cache.insert(block, self.params.block_cache as usize);
        }
        self.read_next_block(ctx, read, then);
    }
}
