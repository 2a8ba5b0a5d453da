//! SSTables in GFS: writing, opening, and reading through the block cache.

use std::ops::Range;
use std::rc::Rc;

use seedbed_common::parts::journal;
use seedbed_common::parts::sstable::{self, SsTableIndex};
use seedbed_common::services::files::{FileOp, FileRet};
use seedbed_common::services::kv::{KvRet, Sessions, Text};
use seedbed_sim::rng::mix;
use seedbed_sim::{OpId, VecMap};
use serde::{Deserialize, Serialize};

use super::metadata::{SsTableFile, TabletRow};
use super::node::TabletEvent;
use super::{Bigtable, BigtableCtx};

/// With these settings, about 1 % of the missing keys pass a Bloom filter.
const FILTER_BITS_PER_KEY: usize = 10;
const FILTER_HASHES: u64 = 6;

/// The content of a table key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum StoredCell {
    /// The empty string is a deletion entry.
    Value(Text),
    Tablet(Box<TabletRow>),
    /// In a sorted log: the entries of this key, by sequence number.
    Logged(VecMap<u64, LogEntry>),
}

/// A mutation of one key in the commit log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LogEntry {
    /// `None` if the mutation was refused.
    pub(super) cell: Option<StoredCell>,
    /// The client's operation and its result, to detect retries.
    pub(super) reply: Option<(OpId, KvRet)>,
}

/// Cells by table key.
pub(super) type Cells = VecMap<Text, StoredCell>;

/// The cached result of a block read: the file, the bytes, and their cells.
pub(super) type CachedBlock = (Text, Range<u64>, Rc<[(Text, StoredCell)]>);

/// An SSTable whose index is in memory. The summary is its Bloom filter, which may be empty.
#[derive(Debug, Serialize)]
pub(super) struct OpenTable {
    name: Text,
    index: SsTableIndex<Text, Vec<u64>>,
}

/// A procedure that continues with a value, or with `None` if a file has been deleted.
type Then<T> = Box<dyn FnOnce(&mut Bigtable, &mut BigtableCtx<'_>, Option<T>)>;

/// The state of a read that merges several SSTables.
pub(super) struct RangeRead {
    /// The tables that are still to be read, oldest first.
    pub(super) tables: Vec<Rc<OpenTable>>,
    /// The first and the last key.
    pub(super) keys: (Text, Text),
    /// Newer cells take precedence.
    pub(super) found: Cells,
}

impl OpenTable {
    pub(super) fn bytes(&self) -> u64 {
        self.index.offset()
    }

    fn may_have(&self, key: &str) -> bool {
        let filter = &self.index.summary;
        filter.is_empty()
            || filter_bits(key, filter.len()).all(|(word, bit)| filter[word] & bit != 0)
    }
}

fn filter_bits(key: &str, words: usize) -> impl Iterator<Item = (usize, u64)> {
    let digest = journal::checksum_of(key.as_bytes(), 0);
    let hashes = (0..FILTER_HASHES).map(move |round| mix(digest, round));
    hashes.map(move |hash| ((hash / 64 % words as u64) as usize, 1 << (hash % 64)))
}

impl Bigtable {
    /// Writes a new SSTable. The tablet's sessions follow its index.
    pub(super) fn write_table(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        (cells, sessions): (Cells, &Sessions),
        then: impl FnOnce(&mut Bigtable, &mut BigtableCtx<'_>, SsTableFile, OpenTable) + 'static,
    ) {
        let bits = cells.len() * FILTER_BITS_PER_KEY * usize::from(self.params.bloom_filter);
        let mut filter = vec![0; bits.div_ceil(64)];
        for key in cells.keys().filter(|_| bits > 0) {
            filter_bits(key, filter.len()).for_each(|(word, bit)| filter[word] |= bit);
        }
        let cells: Vec<_> = cells.into_iter().collect();
        let (mut bytes, index) = sstable::encode(&cells, self.params.block.0, filter);
        bytes.extend(journal::encoded(sessions));
        let name = Text::from(format!("sstable/{}", self.next_id(ctx)));
        let file =
            SsTableFile { name: name.clone(), index_at: Some(index.offset()), is_shared: false };
        self.file(ctx, FileOp::Write(name.to_string(), 0, bytes.into()), |node, ctx, _| {
            then(node, ctx, file, OpenTable { name, index });
        });
    }

    /// Adds the tables of `files` to `opened`, in order, each with its sessions.
    pub(super) fn open_tables(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        mut files: Vec<SsTableFile>,
        mut opened: Vec<(Rc<OpenTable>, Sessions)>,
        then: Then<Vec<(Rc<OpenTable>, Sessions)>>,
    ) {
        if files.is_empty() {
            return then(self, ctx, Some(opened));
        }
        let SsTableFile { name, index_at, .. } = files.remove(0);
        let Some(offset) = index_at else {
            let blocks = vec![(Text::default(), 0..self.params.block.0)];
            let table = OpenTable { name, index: SsTableIndex { blocks, summary: Vec::new() } };
            opened.push((Rc::new(table), Sessions::default()));
            return self.open_tables(ctx, files, opened, then);
        };
        self.file(ctx, FileOp::Read(name.to_string(), offset, u64::MAX), |node, ctx, ret| {
            let FileRet::Content(content) = ret else { return then(node, ctx, None) };
            let bytes = content.bytes().unwrap_or_default();
            let (index, rest) = journal::split_first(bytes).expect("the file is complete");
            let (sessions, _) = journal::split_first(rest).expect("the file is complete");
            opened.push((Rc::new(OpenTable { name, index }), sessions));
            node.open_tables(ctx, files, opened, then);
        });
    }

    /// Merges the tables, newest first. A read of one key stops at the first table that has it.
    pub(super) fn read_range(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        mut read: RangeRead,
        then: Then<Cells>,
    ) {
        let is_point = read.keys.0 == read.keys.1;
        while let Some(table) = read.tables.pop().filter(|_| !is_point || read.found.is_empty()) {
            let blocks = table.index.blocks_of(&read.keys.0, &read.keys.1);
            let Some((first, last)) = blocks.first().zip(blocks.last()) else { continue };
            if is_point && !table.may_have(&read.keys.0) {
                continue;
            }
            let (name, bytes) = (table.name.clone(), first.1.start..last.1.end);
            let mut cache = self.server.iter().flat_map(|server| &server.cache);
            if let Some((_, _, cells)) = cache.find(|it| it.0 == name && it.1 == bytes) {
                read.add(cells);
                continue;
            }
            self.events.push(TabletEvent::BlockRead);
            let op = FileOp::Read(name.to_string(), bytes.start, bytes.end - bytes.start);
            return self.file(ctx, op, move |node, ctx, ret| {
                let FileRet::Content(content) = ret else { return then(node, ctx, None) };
                let cells = sstable::decode_blocks(content.bytes().unwrap_or_default());
                read.add(&cells);
                if let Some(server) = &mut node.server {
                    server.cache.insert(0, (name, bytes, cells.into()));
                    server.cache.truncate(node.params.block_cache as usize);
                }
                node.read_range(ctx, read, then);
            });
        }
        then(self, ctx, Some(read.found));
    }
}

impl RangeRead {
    fn add(&mut self, cells: &[(Text, StoredCell)]) {
        for (key, cell) in cells.iter().filter(|it| self.keys.0 <= it.0 && it.0 <= self.keys.1) {
            self.found.entry(key.clone()).or_insert_with(|| cell.clone());
        }
    }
}
