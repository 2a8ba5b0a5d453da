//! A crash-safe file with random writes, stored as a log of extents.
//!
//! # Design
//!
//! A crash can tear an in-place overwrite. Each write is therefore appended as a *record* with its
//! offset and a checksum, and reads reassemble the content. A crash can only lose unsynced records
//! at the end of the log.
//!
//! Where records overlap, the higher *serial number* wins. Replicas that received the same records
//! therefore have the same content, regardless of arrival order.
//!
//! # Record header
//!
//! | bytes | content |
//! |---|---|
//! | 0..8 | one byte for the kind (1 = bytes, 2 = blank, 3 = mark), then the length |
//! | 8..16 | the offset in the file, or the value of a mark |
//! | 16..24 | the serial number |
//! | 24..32 | the checksum of the payload |
//! | 32..40 | the checksum of bytes 0..32 |
//!
//! All fields are little-endian. A long write is split into records of up to 64 KiB, so a read
//! verifies only the blocks that it needs (as in GFS, section 5.2). A *mark* is a number stored
//! with the file, such as its version.
//!
//! Overwritten data stays on disk until the file is copied.

use std::ops::Range;

use seedbed_sim::VecMap;
use seedbed_sim::digest::Digest;
use seedbed_sim::{DiskHandle, DiskResult, DiskView};
use serde::Serialize;

use seedbed_common::Content;

/// The largest payload that one checksum covers.
const BLOCK_BYTES: u64 = 64 * 1024;

const HEADER_BYTES: usize = 40;

/// The in-memory index of a file. The content stays on disk.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Extents {
    /// The file's logical length in bytes.
    len: u64,
    /// The latest mark. A mark is a number stored with the file, such as its version.
    mark: u64,
    #[serde(skip)]
    records: Vec<LogRecord>,
    /// Maps the start of each byte range to the record that holds its current content.
    #[serde(skip)]
    pieces: VecMap<u64, Extent>,
    /// The log's length on disk in bytes.
    #[serde(skip)]
    log_len: u64,
}

/// One write.
#[derive(Clone, Copy, Debug)]
struct LogRecord {
    /// The offset in the file.
    start: u64,
    end: u64,
    serial: u64,
    /// The payload's offset in the log, or `None` for blank content.
    payload: Option<u64>,
    sum: u64,
}

#[derive(Clone, Copy, Debug)]
struct Extent {
    end: u64,
    record: usize,
}

/// The result of verifying a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Integrity {
    Intact,
    /// The last record is truncated or corrupt.
    Torn,
    /// The log is corrupt in a way that a torn write cannot explain.
    Corrupt,
}

/// A checksum mismatch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ChecksumError;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RecordKind {
    Bytes = 1,
    Blank = 2,
    Mark = 3,
}

impl Extents {
    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    /// The latest mark; 0 if there was none.
    pub(crate) fn mark(&self) -> u64 {
        self.mark
    }

    /// The highest serial number of any write.
    pub(crate) fn serial_last(&self) -> u64 {
        self.records.iter().map(|record| record.serial).max().unwrap_or(0)
    }

    /// Loads the index and truncates a torn tail. A missing file is treated as empty.
    pub(crate) fn open(disk: &mut DiskHandle<'_>, path: &str) -> DiskResult<(Extents, Integrity)> {
        if !disk.exists(path) {
            return Ok((Extents::default(), Integrity::Intact));
        }
        let (extents, health) = Extents::scan(&disk.read(path)?);
        if health == Integrity::Torn {
            disk.truncate(path, extents.log_len)?;
        }
        Ok((extents, health))
    }

    /// Loads the index through a read-only view, for invariants.
    pub(crate) fn inspect(disk: &DiskView<'_>, path: &str) -> Option<(Extents, Integrity)> {
        Some(Extents::scan(&disk.read(path).ok()?))
    }

    fn scan(log: &[u8]) -> (Extents, Integrity) {
        let mut extents = Extents::default();
        loop {
            let rest = &log[extents.log_len as usize..];
            match read_header(rest) {
                Some((kind, record)) => {
                    let used = record.log_len(kind);
                    let whole = rest.len() as u64 >= used;
                    let payload = rest.get(HEADER_BYTES..used as usize).unwrap_or_default();
                    if whole && (kind != RecordKind::Bytes || checksum(payload) == record.sum) {
                        extents.index(kind, record);
                        continue;
                    }
                    let is_last = rest.len() as u64 <= used;
                    return (extents, if is_last { Integrity::Torn } else { Integrity::Corrupt });
                }
                None if rest.is_empty() => return (extents, Integrity::Intact),
                // The header did not fully reach the disk.
                None if rest.len() < HEADER_BYTES
                    || rest[..HEADER_BYTES].iter().all(|it| *it == 0) =>
                {
                    return (extents, Integrity::Torn);
                }
                None => return (extents, Integrity::Corrupt),
            }
        }
    }

    /// Writes at `offset`. Existing data with a higher serial number is kept.
    pub(crate) fn write(
        &mut self,
        disk: &mut DiskHandle<'_>,
        path: &str,
        offset: u64,
        content: &Content,
        serial: u64,
    ) -> DiskResult {
        let log = encode_write(offset, content, serial);
        // A failed write can leave a torn tail, which would make later records unreadable.
        if let Err(error) = disk.append(path, &log) {
            if disk.exists(path) {
                disk.truncate(path, self.log_len)?;
            }
            return Err(error);
        }
        disk.charge_io(content.weight());
        let mut rest = &log[..];
        while let Some((kind, record)) = read_header(rest) {
            rest = &rest[record.log_len(kind) as usize..];
            self.index(kind, record);
        }
        Ok(())
    }

    pub(crate) fn set_mark(
        &mut self,
        disk: &mut DiskHandle<'_>,
        path: &str,
        mark: u64,
    ) -> DiskResult {
        let header = header(RecordKind::Mark, 0, mark, 0, 0);
        disk.append(path, &header)?;
        self.mark = mark;
        self.log_len += HEADER_BYTES as u64;
        Ok(())
    }

    /// Reads from an offset, up to the end of the file. Gaps are filled with zeros.
    pub(crate) fn read(
        &self,
        disk: &mut DiskHandle<'_>,
        path: &str,
        range: Range<u64>,
    ) -> DiskResult<Result<Content, ChecksumError>> {
        let mut failed = None;
        let content = self.assemble(range, |place, len| match disk.read_at(path, place, len) {
            Ok(bytes) => bytes.into_owned(),
            Err(error) => {
                failed = Some(error);
                Vec::new()
            }
        });
        if let Ok(Content::Blank(len)) = content {
            disk.charge_io(len);
        }
        failed.map_or(Ok(content), Err)
    }

    /// Reads without verifying checksums, for the planted bug `checksums-ignored`.
    pub(crate) fn read_unverified(
        &self,
        disk: &mut DiskHandle<'_>,
        path: &str,
        range: Range<u64>,
    ) -> DiskResult<Content> {
        let mut blind = self.clone();
        let log = disk.read(path)?.into_owned();
        for record in &mut blind.records {
            if let Some(at) = record.payload {
                record.sum = checksum(&log[at as usize..(at + record.end - record.start) as usize]);
            }
        }
        Ok(blind.read(disk, path, range)?.unwrap_or(Content::empty()))
    }

    /// Reads through a read-only view, for invariants.
    pub(crate) fn peek(
        &self,
        disk: &DiskView<'_>,
        path: &str,
        range: Range<u64>,
    ) -> Result<Content, ChecksumError> {
        let log = disk.read(path).unwrap_or_default();
        self.assemble(range, |place, len| {
            log.get(place as usize..(place + len) as usize).unwrap_or_default().to_vec()
        })
    }

    /// Assembles a range of the file. The callback reads from the log, given an offset and a
    /// length.
    fn assemble(
        &self,
        range: Range<u64>,
        mut read: impl FnMut(u64, u64) -> Vec<u8>,
    ) -> Result<Content, ChecksumError> {
        let (start, end) = (range.start.min(self.len), range.end.min(self.len));
        let first = self.pieces.range(..=start).next_back().map_or(start, |(first, _)| *first);
        let pieces = || self.pieces.range(first..end).filter(|(_, piece)| piece.end > start);
        if pieces().any(|(_, piece)| self.records[piece.record].payload.is_none()) {
            return Ok(Content::Blank(end - start));
        }
        let mut content = vec![0; (end - start) as usize];
        for (from, piece) in pieces() {
            let record = self.records[piece.record];
            let payload = read(record.payload.unwrap_or_default(), record.end - record.start);
            if payload.len() as u64 != record.end - record.start || checksum(&payload) != record.sum
            {
                return Err(ChecksumError);
            }
            let (from, to) = ((*from).max(start), piece.end.min(end));
            content[(from - start) as usize..(to - start) as usize].copy_from_slice(
                &payload[(from - record.start) as usize..(to - record.start) as usize],
            );
        }
        Ok(content.into())
    }

    /// Adds the log's next record to the index.
    fn index(&mut self, kind: RecordKind, mut record: LogRecord) {
        if let Some(payload) = &mut record.payload {
            *payload = self.log_len + HEADER_BYTES as u64;
        }
        self.log_len += record.log_len(kind);
        if kind == RecordKind::Mark {
            self.mark = record.start;
            return;
        }
        let number = self.records.len();
        self.records.push(record);
        self.len = self.len.max(record.end);
        self.split(record.start);
        self.split(record.end);
        let inside: Vec<(u64, Extent)> =
            self.pieces.range(record.start..record.end).map(|(from, it)| (*from, *it)).collect();
        let mut free_from = record.start;
        for (from, piece) in inside {
            if free_from < from {
                self.pieces.insert(free_from, Extent { end: from, record: number });
            }
            if self.records[piece.record].serial <= record.serial {
                self.pieces.insert(from, Extent { record: number, ..piece });
            }
            free_from = piece.end;
        }
        if free_from < record.end {
            self.pieces.insert(free_from, Extent { end: record.end, record: number });
        }
    }

    /// Splits the extent that spans the given offset, if any.
    fn split(&mut self, at: u64) {
        if let Some((_, piece)) = self.pieces.range_mut(..at).next_back()
            && piece.end > at
        {
            let behind = *piece;
            piece.end = at;
            self.pieces.insert(at, behind);
        }
    }
}

/// Encodes a complete file.
pub(crate) fn image(content: &Content, mark: u64) -> Vec<u8> {
    let mut log = header(RecordKind::Mark, 0, mark, 0, 0).to_vec();
    log.extend(encode_write(0, content, 0));
    log
}

impl LogRecord {
    fn log_len(&self, kind: RecordKind) -> u64 {
        let payload = if kind == RecordKind::Bytes { self.end - self.start } else { 0 };
        HEADER_BYTES as u64 + payload
    }
}

/// Encodes the records of one write.
fn encode_write(offset: u64, content: &Content, serial: u64) -> Vec<u8> {
    let Some(bytes) = content.bytes() else {
        return header(RecordKind::Blank, content.len(), offset, serial, 0).to_vec();
    };
    let mut log = Vec::with_capacity(bytes.len() + HEADER_BYTES);
    let mut offset = offset;
    for block in bytes.chunks(BLOCK_BYTES as usize) {
        log.extend(header(RecordKind::Bytes, block.len() as u64, offset, serial, checksum(block)));
        log.extend(block);
        offset += block.len() as u64;
    }
    log
}

fn header(kind: RecordKind, len: u64, offset: u64, serial: u64, sum: u64) -> [u8; HEADER_BYTES] {
    let mut header = [0; HEADER_BYTES];
    for (place, word) in [kind as u64 | len << 8, offset, serial, sum].into_iter().enumerate() {
        header[place * 8..place * 8 + 8].copy_from_slice(&word.to_le_bytes());
    }
    let sum = checksum(&header[..32]);
    header[32..].copy_from_slice(&sum.to_le_bytes());
    header
}

/// Decodes the header at the start of `log`, if it is valid.
fn read_header(log: &[u8]) -> Option<(RecordKind, LogRecord)> {
    let (words, _) = log.get(..HEADER_BYTES)?.as_chunks::<8>();
    let [first, start, serial, sum, own] = [0, 1, 2, 3, 4].map(|at| u64::from_le_bytes(words[at]));
    if own != checksum(&log[..32]) {
        return None;
    }
    let (kind, payload) = match first & 0xff {
        1 => (RecordKind::Bytes, Some(0)),
        2 => (RecordKind::Blank, None),
        3 => (RecordKind::Mark, None),
        _ => return None,
    };
    let end = start.saturating_add(first >> 8);
    Some((kind, LogRecord { start, end, serial, payload, sum }))
}

/// The checksum is never 0, so zeroed bytes are not a valid header.
fn checksum(bytes: &[u8]) -> u64 {
    let mut digest = Digest::new();
    digest.fold_bytes(bytes);
    digest.value() | 1
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(log: &[u8], range: Range<u64>) -> Result<Content, ChecksumError> {
        let (extents, _) = Extents::scan(log);
        extents.assemble(range, |place, len| log[place as usize..(place + len) as usize].to_vec())
    }

    #[test]
    fn a_file_is_what_was_written_to_it() {
        let mut log = image(&b"hello, world".to_vec().into(), 7);
        assert_eq!(read(&log, 0..99), Ok(b"hello, world".to_vec().into()));
        log.extend(encode_write(7, &b"there".to_vec().into(), 2));
        log.extend(encode_write(5, &b"!!!".to_vec().into(), 1));
        log.extend(encode_write(14, &b"...".to_vec().into(), 1));
        assert_eq!(read(&log, 0..99), Ok(b"hello!!there\0\0...".to_vec().into()));
        assert_eq!(read(&log, 3..8), Ok(b"lo!!t".to_vec().into()));
        log.extend(encode_write(20, &Content::Blank(1 << 40), 3));
        let (extents, health) = Extents::scan(&log);
        assert_eq!((extents.len(), extents.mark(), health), (20 + (1 << 40), 7, Integrity::Intact));
        assert_eq!(read(&log, 10..50), Ok(Content::Blank(40)));
        assert_eq!(read(&log, 0..5), Ok(b"hello".to_vec().into()));
    }

    #[test]
    fn a_cut_takes_the_last_records_only() {
        let mut log = image(&b"first".to_vec().into(), 1);
        let whole = log.len();
        log.extend(encode_write(5, &b" second".to_vec().into(), 1));
        for len in whole + 1..log.len() {
            let (extents, health) = Extents::scan(&log[..len]);
            assert_eq!((extents.log_len, health), (whole as u64, Integrity::Torn), "cut to {len}");
        }
        let behind = [&log[..whole], &[0; 40], &log[whole..]].concat();
        assert_eq!(Extents::scan(&behind).1, Integrity::Torn, "a hole that a crash has left");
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
                let (from, to) = (*offset as usize, *offset as usize + len);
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
        fn a_wrong_bit_is_noticed(bit in 0..(3 * 40 + 30) * 8_usize) {
            let mut log = image(&b"aaaaaaaaaaaaaaa".to_vec().into(), 1);
            log.extend(encode_write(15, &b"bbbbbbbbbbbbbbb".to_vec().into(), 1));
            log[bit / 8] ^= 1 << (bit % 8);
            prop_assert_ne!(Extents::scan(&log).1, Integrity::Intact);
        }
    }
}
