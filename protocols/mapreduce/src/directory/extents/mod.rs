//! A crash-safe file with random writes, stored as a log of extents.
//!
//! A crash can tear an in-place overwrite, and so damage acknowledged data. Each write is therefore
//! appended as a *record* with its offset and a checksum, and reads reassemble the content. A crash
//! can only lose unsynced records at the end of the log. Overwritten data stays on disk until the
//! file is copied.
//!
//! Where records overlap, the higher *serial number* wins. Replicas that received the same records
//! therefore have the same content, regardless of arrival order.

mod format;

use std::ops::Range;

use seedbed_common::Content;
use seedbed_sim::{Cursor, DiskHandle, DiskResult, DiskView, VecMap};
use serde::Serialize;

pub use self::format::checksum;
use self::format::{HEADER_BYTES, Header, RecordKind, encode_version, encode_write};

/// A number that is stored with a file. GFS keeps the version of a chunk in it.
pub type Version = u64;

/// The version of a file that has not been given one.
pub const NO_VERSION: Version = 0;

/// The serial number of initial data and padding, which every mutation overwrites.
pub const LOWEST_SERIAL: u64 = 0;

/// The in-memory index of a file. The content stays on disk.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Extents {
    /// The file's logical length in bytes.
    len: u64,
    /// The chunk version that was stored last.
    version: Version,
    /// All writes, in the order of the log.
    #[serde(skip)]
    pub blocks: Vec<Block>,
    /// The written byte ranges of the file, by their start. Invariant: they do not overlap.
    #[serde(skip)]
    extents: VecMap<u64, Extent>,
    /// The log's length on disk in bytes.
    #[serde(skip)]
    log_len: u64,
}

/// The record of a write, or of one block of a long write.
#[derive(Clone, Copy, Debug)]
pub struct Block {
    /// The offset in the file.
    start: u64,
    /// The payload's length in bytes.
    pub len: u64,
    serial: u64,
    /// The payload's offset in the log, or `None` for blank content.
    pub log_offset: Option<u64>,
    /// The payload's checksum.
    pub checksum: u64,
}

/// A byte range of the file whose current content comes from one block.
#[derive(Clone, Copy, Debug)]
struct Extent {
    end: u64,
    /// An index into `blocks`.
    block: usize,
}

/// The result of verifying a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Integrity {
    /// All records are complete, and their checksums match.
    Intact,
    /// A crash has cut the log short, or has left a hole in it. Only unsynced records are lost.
    Torn,
    /// The log is corrupt in a way that a torn write cannot explain.
    Corrupt,
}

/// A checksum mismatch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChecksumError;

/// Encodes a complete file, for placing it on a disk before the run.
pub fn encode_file(content: &Content, version: Version) -> Vec<u8> {
    let mut log = encode_version(version).to_vec();
    log.extend(encode_write(0, content, LOWEST_SERIAL));
    log
}

/// Loading.
impl Extents {
    /// Loads the index and truncates a torn tail. A missing file is treated as empty.
    pub fn open(disk: &mut DiskHandle<'_>, path: &str) -> DiskResult<(Extents, Integrity)> {
        if !disk.exists(path) {
            return Ok((Extents::default(), Integrity::Intact));
        }
        let (extents, integrity) = Extents::scan(&disk.read(path)?);
        if integrity == Integrity::Torn {
            disk.truncate(path, extents.log_len)?;
        }
        Ok((extents, integrity))
    }

    /// Verifies every record, including those that later ones have overwritten.
    pub fn verify(disk: &mut DiskHandle<'_>, path: &str) -> DiskResult<Integrity> {
        let (_, integrity) = Extents::scan(&disk.read(path)?);
        Ok(integrity)
    }

    /// Loads the index through a read-only view, for invariants.
    pub fn inspect(disk: &DiskView<'_>, path: &str) -> Option<(Extents, Integrity)> {
        Some(Extents::scan(&disk.read(path).ok()?))
    }

    /// Indexes the records up to the first damaged one.
    fn scan(log: &[u8]) -> (Extents, Integrity) {
        let mut extents = Extents::default();
        let integrity = extents.scan_more(log);
        (extents, integrity)
    }

    /// Continues a scan. `rest` is the log after the indexed records.
    fn scan_more(&mut self, mut rest: &[u8]) -> Integrity {
        while !rest.is_empty() {
            match verify_record(rest) {
                Ok(header) => {
                    rest = &rest[header.record_len() as usize..];
                    self.add_record(header);
                }
                Err(damage) => return damage,
            }
        }
        Integrity::Intact
    }

    /// The file's logical length in bytes.
    #[expect(clippy::len_without_is_empty, reason = "no caller asks that")]
    pub fn len(&self) -> u64 {
        self.len
    }

    /// The version that was stored last.
    pub fn version(&self) -> Version {
        self.version
    }

    /// The highest serial number of any write.
    pub fn highest_serial(&self) -> u64 {
        self.blocks.iter().map(|block| block.serial).max().unwrap_or(LOWEST_SERIAL)
    }
}

/// Like [`Extents::inspect`], for an invariant that inspects one file again and again. It verifies
/// only the records that are new, unless earlier bytes have changed.
#[derive(Debug)]
pub struct ExtentsInspector {
    path: String,
    extents: Extents,
    cursor: Cursor,
}

impl ExtentsInspector {
    /// Inspects the file at `path`. Every call must pass the durable view of the same disk.
    pub fn new(path: String) -> ExtentsInspector {
        ExtentsInspector { path, extents: Extents::default(), cursor: Cursor::default() }
    }

    /// Updates the index. Returns `None` if the file is missing.
    pub fn refresh(&mut self, disk: &DiskView<'_>) -> Option<Integrity> {
        let changes = disk.changed_since(&self.path, &mut self.cursor);
        if changes.keep < self.extents.log_len {
            self.extents = Extents::default();
        }
        let indexed = self.extents.log_len;
        // Usually the file has only grown. A missing file has no changes either.
        let rest = if indexed > 0 && changes.keep == indexed {
            changes.new
        } else {
            disk.read_at(&self.path, indexed, u64::MAX).ok()?
        };
        Some(self.extents.scan_more(&rest))
    }

    /// The version at the last refresh.
    pub fn version(&self) -> Version {
        self.extents.version
    }

    /// Like [`Extents::peek`]. The disk must not have changed since the last refresh.
    pub fn peek(&self, disk: &DiskView<'_>, range: Range<u64>) -> Result<Content, ChecksumError> {
        self.extents.peek(disk, &self.path, range)
    }
}

/// Verifies the record at the start of `log`. If it is damaged, tells whether a crash explains
/// that.
fn verify_record(log: &[u8]) -> Result<Header, Integrity> {
    let Some(header) = Header::decode(log) else {
        // A header that never reached the disk is cut short or consists of zeros.
        let is_unwritten = log.len() < HEADER_BYTES || log[..HEADER_BYTES] == [0; HEADER_BYTES];
        return Err(if is_unwritten { Integrity::Torn } else { Integrity::Corrupt });
    };
    let record_len = header.record_len() as usize;
    let Some(payload) = log.get(HEADER_BYTES..record_len) else { return Err(Integrity::Torn) };
    // A record of full length may have been acknowledged, even if it is the last one. Cutting it
    // off would leave a replica that looks intact and current, but lacks a mutation.
    if header.kind == RecordKind::Bytes && checksum(payload) != header.payload_checksum {
        return Err(Integrity::Corrupt);
    }
    Ok(header)
}

/// Writing. The caller syncs.
impl Extents {
    /// Writes at `offset`. Existing data with a higher serial number is kept.
    pub fn write(
        &mut self,
        disk: &mut DiskHandle<'_>,
        path: &str,
        offset: u64,
        content: &Content,
        serial: u64,
    ) -> DiskResult {
        let records = encode_write(offset, content, serial);
        self.append_records(disk, path, &records)?;
        // Blank content is not stored, but takes the same time as real bytes.
        disk.charge_io(content.weight());
        let mut rest = &records[..];
        while let Some(header) = Header::decode(rest) {
            rest = &rest[header.record_len() as usize..];
            self.add_record(header);
        }
        Ok(())
    }

    /// Appends a record with a new version.
    pub fn set_version(
        &mut self,
        disk: &mut DiskHandle<'_>,
        path: &str,
        version: Version,
    ) -> DiskResult {
        assert!(version >= self.version, "the version of {path} must not decrease");
        self.append_records(disk, path, &encode_version(version))?;
        self.version = version;
        self.log_len += HEADER_BYTES as u64;
        Ok(())
    }

    fn append_records(&self, disk: &mut DiskHandle<'_>, path: &str, records: &[u8]) -> DiskResult {
        // A failed write can leave a torn tail, which would make later records unreadable. It is
        // cut off before the next write, because a truncation right after the error can fail too.
        if disk.len(path).is_some_and(|len| len > self.log_len) {
            disk.truncate(path, self.log_len)?;
        }
        disk.append(path, records)
    }

    /// Adds the log's next record to the index.
    fn add_record(&mut self, header: Header) {
        let payload_offset = self.log_len + HEADER_BYTES as u64;
        self.log_len += header.record_len();
        let log_offset = match header.kind {
            RecordKind::Bytes => Some(payload_offset),
            RecordKind::Blank => None,
            RecordKind::Version => {
                self.version = header.offset;
                return;
            }
        };
        let Header { offset: start, len, serial, payload_checksum: checksum, .. } = header;
        self.add_block(Block { start, len, serial, log_offset, checksum });
    }

    /// Makes `new` the content of its range, except where a higher serial number has written.
    fn add_block(&mut self, new: Block) {
        let block = self.blocks.len();
        let end = new.start.saturating_add(new.len);
        self.blocks.push(new);
        let is_append = self.len <= new.start && new.start < end;
        self.len = self.len.max(end);
        if is_append {
            self.extents.insert(new.start, Extent { end, block });
            return;
        }

        // After the splits, each extent lies entirely inside or outside the new range.
        self.split_extent_at(new.start);
        self.split_extent_at(end);
        let overlapped: Vec<(u64, Extent)> =
            self.extents.range(new.start..end).map(|(start, old)| (*start, *old)).collect();

        // The new block fills every gap, and replaces the extents that are not newer.
        let mut gap_start = new.start;
        for (start, old) in overlapped {
            if gap_start < start {
                self.extents.insert(gap_start, Extent { end: start, block });
            }
            if self.blocks[old.block].serial <= new.serial {
                self.extents.insert(start, Extent { end: old.end, block });
            }
            gap_start = old.end;
        }
        if gap_start < end {
            self.extents.insert(gap_start, Extent { end, block });
        }
        let lengths = self.extents.range(new.start..end).map(|(start, extent)| extent.end - start);
        assert_eq!(lengths.sum::<u64>(), end - new.start, "extents must cover a write exactly");
    }

    fn split_extent_at(&mut self, offset: u64) {
        if let Some((_, extent)) = self.extents.range_mut(..offset).next_back()
            && extent.end > offset
        {
            let second_half = *extent;
            extent.end = offset;
            self.extents.insert(offset, second_half);
        }
    }
}

/// Reading.
impl Extents {
    /// Reads a range, up to the end of the file, and verifies its checksums. Gaps read as zeros.
    pub fn read(
        &self,
        disk: &mut DiskHandle<'_>,
        path: &str,
        range: Range<u64>,
    ) -> DiskResult<Result<Content, ChecksumError>> {
        // One sequential read covers all the needed records. A read for each record would cost a
        // seek for each append.
        let span = self.log_span(range.clone());
        let mut log = Vec::new();
        if !span.is_empty() {
            log = disk.read_at(path, span.start, span.end - span.start)?.into_owned();
        }
        let content = self.assemble(range, &log, span.start);
        if let Ok(Content::Blank(len)) = content {
            disk.charge_io(len);
        }
        Ok(content)
    }

    /// Reads through a read-only view, for invariants.
    pub fn peek(
        &self,
        disk: &DiskView<'_>,
        path: &str,
        range: Range<u64>,
    ) -> Result<Content, ChecksumError> {
        let span = self.log_span(range.clone());
        let log = disk.read_at(path, span.start, span.end - span.start).unwrap_or_default();
        self.assemble(range, &log, span.start)
    }

    /// The extents that overlap a range of the file, with their starts.
    fn overlapping(&self, range: Range<u64>) -> &[(u64, Extent)] {
        let before = self.extents.partition_point(|(_, extent)| extent.end <= range.start);
        let (_, rest) = self.extents.split_at(before);
        &rest[..rest.partition_point(|(start, _)| *start < range.end)]
    }

    /// The part of the log with the payloads of a range of the file. It is empty for blank content.
    fn log_span(&self, range: Range<u64>) -> Range<u64> {
        let mut span: Option<Range<u64>> = None;
        for (_, extent) in self.overlapping(range) {
            let block = self.blocks[extent.block];
            let Some(start) = block.log_offset else { return 0..0 };
            let end = start + block.len;
            span = Some(span.map_or(start..end, |span| span.start.min(start)..span.end.max(end)));
        }
        span.unwrap_or_default()
    }

    /// Assembles a range of the file from `log`, which holds the log's bytes from `log_start` on.
    fn assemble(
        &self,
        range: Range<u64>,
        log: &[u8],
        log_start: u64,
    ) -> Result<Content, ChecksumError> {
        let start = range.start.min(self.len);
        let end = range.end.min(self.len);
        let overlapping = self.overlapping(start..end);

        // Content is either real or blank, so one blank extent makes the whole result blank.
        if overlapping.iter().any(|(_, extent)| self.blocks[extent.block].log_offset.is_none()) {
            return Ok(Content::Blank(end - start));
        }
        let mut content = vec![0; (end - start) as usize];
        for &(extent_start, extent) in overlapping {
            // A checksum covers a whole block, even if only a part of it is needed.
            let block = self.blocks[extent.block];
            let offset = (block.log_offset.expect("no block is blank") - log_start) as usize;
            let payload = log.get(offset..offset + block.len as usize).ok_or(ChecksumError)?;
            if checksum(payload) != block.checksum {
                return Err(ChecksumError);
            }
            let needed = extent_start.max(start)..extent.end.min(end);
            let relative_to = |base| (needed.start - base) as usize..(needed.end - base) as usize;
            content[relative_to(start)].copy_from_slice(&payload[relative_to(block.start)]);
        }
        Ok(content.into())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(log: &[u8], range: Range<u64>) -> Result<Content, ChecksumError> {
        let (extents, _) = Extents::scan(log);
        let span = extents.log_span(range.clone());
        extents.assemble(range, &log[span.start as usize..span.end as usize], span.start)
    }

    #[test]
    fn reads_return_the_write_with_the_highest_serial_number() {
        let mut log = encode_file(&b"hello, world".to_vec().into(), 7);
        assert_eq!(read(&log, 0..99), Ok(b"hello, world".to_vec().into()));
        log.extend(encode_write(7, &b"there".to_vec().into(), 2));
        log.extend(encode_write(5, &b"!!!".to_vec().into(), 1));
        log.extend(encode_write(14, &b"...".to_vec().into(), 1));
        assert_eq!(read(&log, 0..99), Ok(b"hello!!there\0\0...".to_vec().into()));
        assert_eq!(read(&log, 3..8), Ok(b"lo!!t".to_vec().into()));
        log.extend(encode_write(20, &Content::Blank(1 << 40), 3));
        let (extents, integrity) = Extents::scan(&log);
        assert_eq!(
            (extents.len(), extents.version(), integrity),
            (20 + (1 << 40), 7, Integrity::Intact)
        );
        assert_eq!(read(&log, 10..50), Ok(Content::Blank(40)));
        assert_eq!(read(&log, 0..5), Ok(b"hello".to_vec().into()));
    }

    #[test]
    fn a_scan_continues_after_a_torn_record() {
        let mut log = encode_file(&b"first".to_vec().into(), 1);
        log.extend(encode_write(5, &b" second".to_vec().into(), 1));
        let (mut extents, integrity) = Extents::scan(&log[..log.len() - 1]);
        assert_eq!((extents.len(), integrity), (5, Integrity::Torn));
        assert_eq!(extents.scan_more(&log[extents.log_len as usize..]), Integrity::Intact);
        assert_eq!(extents.assemble(0..99, &log, 0), Ok(b"first second".to_vec().into()));
    }

    #[test]
    fn truncation_loses_only_the_last_record() {
        let mut log = encode_file(&b"first".to_vec().into(), 1);
        let intact_len = log.len();
        log.extend(encode_write(5, &b" second".to_vec().into(), 1));
        for len in intact_len + 1..log.len() {
            let (extents, integrity) = Extents::scan(&log[..len]);
            assert_eq!(
                (extents.log_len, integrity),
                (intact_len as u64, Integrity::Torn),
                "cut to {len}"
            );
        }
        let with_hole = [&log[..intact_len], &[0; 40], &log[intact_len..]].concat();
        assert_eq!(Extents::scan(&with_hole).1, Integrity::Torn, "a hole that a crash has left");
    }

    proptest! {
        #[test]
        fn the_order_of_records_does_not_matter(
            writes in proptest::collection::vec((0..40_u64, 1..20_usize), 1..12),
            swaps in proptest::collection::vec((0..12_usize, 0..12_usize), 0..12),
        ) {
            let mut expected = Vec::new();
            let mut logs = Vec::new();
            for (serial, (offset, len)) in (1_u64..).zip(&writes) {
                let from = *offset as usize;
                let to = from + len;
                if expected.len() < to {
                    expected.resize(to, 0);
                }
                expected[from..to].fill(serial as u8);
                logs.push(encode_write(*offset, &vec![serial as u8; *len].into(), serial));
            }
            for (one, other) in swaps {
                let count = logs.len();
                logs.swap(one % count, other % count);
            }
            prop_assert_eq!(read(&logs.concat(), 0..99), Ok(expected.into()));
        }

        #[test]
        fn a_flipped_bit_is_never_taken_for_a_torn_write(bit in 0..(3 * 40 + 30) * 8_usize) {
            let mut log = encode_file(&b"aaaaaaaaaaaaaaa".to_vec().into(), 1);
            log.extend(encode_write(15, &b"bbbbbbbbbbbbbbb".to_vec().into(), 1));
            log[bit / 8] ^= 1 << (bit % 8);
            prop_assert_eq!(Extents::scan(&log).1, Integrity::Corrupt);
        }
    }
}
