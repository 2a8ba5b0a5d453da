//! The log on disk: segment files, each named after its first index.
//!
//! A segment starts with the term of the preceding entry and a checksum seed. One record per entry
//! follows ([`seedbed_common::parts::journal`]). Checksums are chained across records and segments,
//! so a record is valid only after its original predecessors.
//!
//! The node never overwrites a byte. After a truncation, the log continues in a new segment. That
//! segment's seed is the checksum of the last remaining record. If a crash undoes the truncation,
//! the new segment supersedes the stale entries.
//!
//! Recovery truncates the log at the first invalid record. However, later data may use that
//! record's checksum as its seed. The record was then once complete, so recovery reports
//! corruption.

use seedbed_common::parts::journal::{self, HEADER_BYTES, checksum_of, read_header};
use seedbed_common::{FileRange, planted};
use seedbed_sim::digest::Digest;
use seedbed_sim::{DiskHandle, DiskResult, codec};

use super::{RecoveryError, read_words, with_one_bit_flipped};
use crate::bugs::Bug;
use crate::log::{Entry, EntryId, Index, Term};

/// The file name prefix of segments.
pub(super) const LOG: &str = "log-";

/// The size of a segment header: the preceding term, the seed and a checksum. The checksum covers
/// the term, the seed and the first index.
const SEGMENT_HEADER_BYTES: usize = 24;
/// The size of the largest entry in which recovery looks for a flipped bit. The search takes
/// quadratic time.
const SEARCHED_BYTES_MAX: usize = 4096;
/// The initial value of a checksum chain.
const SEED: u64 = 0x6c6f_6721_6c6f_6721;

/// A file of the log.
#[derive(Clone, Debug)]
pub(crate) struct Segment {
    name: String,
    /// The index of its first entry.
    pub(super) first: Index,
    /// The offset and checksum seed of the first record.
    start: Record,
    pub(super) records: Vec<Record>,
}

/// The end offset and checksum of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Record {
    pub(super) end: u64,
    pub(super) checksum: u64,
}

/// The content of a valid segment header.
#[derive(Clone, Copy, Debug)]
pub(super) struct SegmentHeader {
    /// The term of the entry before the segment.
    pub(super) prev_term: Term,
    /// The offset and checksum seed of the first record.
    pub(super) start: Record,
}

impl SegmentHeader {
    /// Whether the segment continues the checksum chain after `record`.
    pub(super) fn follows(&self, record: Record) -> bool {
        self.start.checksum == record.checksum
    }
}

pub(super) fn segment_name(first: Index) -> String {
    format!("{LOG}{first}")
}

/// The index in the name of a segment.
pub(super) fn first_index_of(name: &str) -> Option<Index> {
    name.strip_prefix(LOG)?.parse().ok()
}

impl Segment {
    /// Starts a segment after the entry `prev`, and appends its header to `bytes`. `prev_record` is
    /// the record of that entry, unless a snapshot has replaced it.
    pub(super) fn begin(
        prev: EntryId,
        prev_record: Option<Record>,
        bytes: &mut Vec<u8>,
    ) -> Segment {
        let first = prev.index + 1;
        let seed = match prev_record {
            Some(record) => record.checksum,
            None => {
                let mut new_chain = Digest::from_value(SEED);
                new_chain.fold2(first, prev.term);
                new_chain.value()
            }
        };
        for word in [prev.term, seed, header_checksum(first, prev.term, seed)] {
            bytes.extend_from_slice(&word.to_le_bytes());
        }
        Segment::new(first, Record { end: SEGMENT_HEADER_BYTES as u64, checksum: seed })
    }

    fn new(first: Index, start: Record) -> Segment {
        Segment { name: segment_name(first), first, start, records: Vec::new() }
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// The last record, or the header if the segment is empty.
    pub(super) fn end(&self) -> Record {
        self.records.last().copied().unwrap_or(self.start)
    }

    /// The index after the last entry.
    pub(super) fn next_index(&self) -> Index {
        self.first + self.records.len() as u64
    }

    /// Adds a record for each entry and appends the encoding to `bytes`.
    pub(super) fn encode(&mut self, entries: &[Entry], bytes: &mut Vec<u8>) {
        let mut last = self.end();
        for entry in entries {
            let start = bytes.len();
            let checksum = journal::encode_into(entry, last.checksum, bytes);
            last = Record { end: last.end + (bytes.len() - start) as u64, checksum };
            self.records.push(last);
        }
    }
}

/// The log that recovery has read so far.
#[derive(Debug)]
pub(crate) struct RecoveredLog {
    pub(super) segments: Vec<Segment>,
    /// The entry before the first of `entries`.
    pub(super) base: EntryId,
    pub(super) entries: Vec<Entry>,
}

/// Reads the log that follows a snapshot, and truncates the log after its last valid record.
/// `snapshot` is the snapshot's last entry.
pub(super) fn recover(
    disk: &mut DiskHandle<'_>,
    snapshot: EntryId,
    bug: Option<Bug>,
) -> Result<RecoveredLog, RecoveryError> {
    let names = disk.list(LOG);
    let mut firsts: Vec<Index> = names.iter().filter_map(|name| first_index_of(name)).collect();
    firsts.sort_unstable();

    // The log starts with the last segment that leaves no gap after the snapshot. A crash may have
    // undone the deletion of earlier segments. If all segments leave a gap, the node has discarded
    // its log, and a crash has undone only some of those deletions.
    let start = firsts.iter().rposition(|first| *first <= snapshot.index + 1);
    let mut log = RecoveredLog::empty(snapshot);
    for position in start.unwrap_or(firsts.len())..firsts.len() {
        let following = firsts.get(position + 1).copied();
        let is_continued = log.read_segment(disk, firsts[position], following, bug)?;
        if !is_continued {
            break;
        }
    }

    // A segment outside the checksum chain is obsolete. Either a crash undid the segment's
    // deletion, or the records before the segment were lost.
    for first in firsts {
        if log.segments.iter().all(|segment| segment.first != first) {
            disk.remove(&segment_name(first))?;
        }
    }
    if log.contains(snapshot) {
        return Ok(log);
    }
    // A snapshot from the leader has replaced this log.
    wipe(disk, snapshot)
}

/// Deletes all segments and returns an empty log based at `snapshot`.
pub(crate) fn wipe(
    disk: &mut DiskHandle<'_>,
    snapshot: EntryId,
) -> Result<RecoveredLog, RecoveryError> {
    for name in disk.list(LOG) {
        disk.remove(&name)?;
    }
    Ok(RecoveredLog::empty(snapshot))
}

impl RecoveredLog {
    fn empty(base: EntryId) -> RecoveredLog {
        RecoveredLog { segments: Vec::new(), base, entries: Vec::new() }
    }

    /// Reads the segment that starts at `first`. Returns false if it does not continue the log.
    /// `following` is the first index of the next segment on the disk.
    fn read_segment(
        &mut self,
        disk: &mut DiskHandle<'_>,
        first: Index,
        following: Option<Index>,
        bug: Option<Bug>,
    ) -> Result<bool, RecoveryError> {
        let name = segment_name(first);
        let bytes = disk.read(&name)?.into_owned();
        let Some(header) = read_segment_header(first, &bytes) else {
            if header_has_bit_flip(first, &bytes) {
                return Err(RecoveryError::Corrupt(name));
            }
            // A crash tore the segment's first write.
            return Ok(false);
        };
        if !self.connect(disk, first, header)? {
            return Ok(false);
        }
        if self.segments.is_empty() {
            self.base = EntryId { index: first - 1, term: header.prev_term };
        }

        let mut segment = Segment::new(first, header.start);
        while let Some((entry, record)) = next_record(&bytes, 0, segment.end()) {
            self.entries.push(entry);
            segment.records.push(record);
        }

        // Any remaining bytes are an invalid record. If a crash tore it, it was never acknowledged,
        // and can be removed. If it is corrupt, it may be committed.
        if is_corrupt(disk, &bytes, &segment, following, bug) {
            return Err(RecoveryError::Corrupt(name));
        }
        let valid_len = segment.end().end;
        self.segments.push(segment);
        planted!(in bug, TornTailNotCut => return Ok(true));
        if valid_len < bytes.len() as u64 {
            disk.truncate(&name, valid_len)?;
        }
        Ok(true)
    }

    /// Returns whether the segment at index `first` continues the checksum chain. Removes any
    /// entries that the segment supersedes. Such entries exist if a crash undid a truncation.
    fn connect(
        &mut self,
        disk: &mut DiskHandle<'_>,
        first: Index,
        header: SegmentHeader,
    ) -> DiskResult<bool> {
        let Some(last) = self.segments.last_mut() else { return Ok(true) };
        let kept = (first - last.first) as usize;
        let prev_record = last.records.get(kept - 1);
        if !prev_record.is_some_and(|record| header.follows(*record)) {
            return Ok(false);
        }
        if kept < last.records.len() {
            last.records.truncate(kept);
            self.entries.truncate((first - self.base.index - 1) as usize);
            disk.truncate(last.name(), last.end().end)?;
        }
        Ok(true)
    }

    /// Whether the log has this entry. The base counts as one.
    fn contains(&self, id: EntryId) -> bool {
        if id.index <= self.base.index {
            return id == self.base;
        }
        let offset = (id.index - self.base.index - 1) as usize;
        self.entries.get(offset).is_some_and(|entry| entry.term == id.term)
    }
}

/// Parses the header of the segment that starts at index `first`.
pub(super) fn read_segment_header(first: Index, bytes: &[u8]) -> Option<SegmentHeader> {
    let [prev_term, seed, checksum] = read_words(bytes)?;
    let start = Record { end: SEGMENT_HEADER_BYTES as u64, checksum: seed };
    let is_valid = checksum == header_checksum(first, prev_term, seed);
    is_valid.then_some(SegmentHeader { prev_term, start })
}

/// The record after `last`, if it is valid. `bytes` is the file's content from offset `base`.
fn next_record(bytes: &[u8], base: u64, last: Record) -> Option<(Entry, Record)> {
    let (payload, record) = next_payload(bytes, base, last)?;
    Some((decode_entry(payload)?, record))
}

/// Like [`next_record`], without decoding the entry.
pub(super) fn next_payload(bytes: &[u8], base: u64, last: Record) -> Option<(&[u8], Record)> {
    let rest = bytes.get(usize::try_from(last.end.checked_sub(base)?).ok()?..)?;
    let (payload, checksum) = journal::first_payload(rest, last.checksum)?;
    Some((payload, Record { end: last.end + (HEADER_BYTES + payload.len()) as u64, checksum }))
}

pub(super) fn decode_entry(payload: &[u8]) -> Option<Entry> {
    codec::decode(payload).ok()
}

/// Whether the bytes after the segment's last valid record are corrupt rather than torn.
fn is_corrupt(
    disk: &mut DiskHandle<'_>,
    bytes: &[u8],
    segment: &Segment,
    following: Option<Index>,
    bug: Option<Bug>,
) -> bool {
    let last = segment.end();
    planted!(in bug, DamageIsEndOfLog => return false);
    planted!(in bug, TornTailIsDamage => return last.end < bytes.len() as u64);
    if has_bit_flip(bytes, last) {
        return true;
    }
    // Data that builds on the invalid record's checksum shows that the record was once complete.
    let Some(invalid) = unverified_record(bytes, last) else { return false };
    let has_valid_successor = next_record(bytes, 0, invalid).is_some();
    let successor_index = segment.next_index() + 1;
    has_valid_successor
        || (following == Some(successor_index) && has_seed(disk, successor_index, invalid.checksum))
}

/// Whether the record after `last` is valid except for one bit. A crash cannot cause that.
fn has_bit_flip(bytes: &[u8], last: Record) -> bool {
    let record = &bytes[last.end as usize..];
    let Some((len, stored_checksum)) = read_header(record) else { return false };
    let payload_of = |len: u32| record[HEADER_BYTES..].get(..len as usize).filter(|_| len > 0);
    let is_valid = |payload: &[u8]| checksum_of(payload, last.checksum) == stored_checksum;

    // The flipped bit is in the length, in the checksum, or in the payload.
    let other_lengths = (0..u32::BITS).map(|bit| len as u32 ^ (1 << bit));
    if other_lengths.filter_map(payload_of).any(is_valid) {
        return true;
    }
    let Some(payload) = payload_of(len as u32) else { return false };
    let differing_bits = checksum_of(payload, last.checksum) ^ stored_checksum;
    if differing_bits.count_ones() == 1 {
        return true;
    }
    payload.len() <= SEARCHED_BYTES_MAX
        && with_one_bit_flipped(payload, |repaired| is_valid(repaired).then_some(())).is_some()
}

/// Reads the header of the invalid record that follows `last`, and returns its end offset and
/// checksum. If later data uses that checksum as its seed, the record was once complete.
fn unverified_record(bytes: &[u8], last: Record) -> Option<Record> {
    let (len, checksum) = read_header(bytes.get(last.end as usize..)?)?;
    let end = last.end + (HEADER_BYTES + len) as u64;
    (len > 0 && end <= bytes.len() as u64).then_some(Record { end, checksum })
}

/// Whether the segment that starts at index `first` has this checksum seed.
fn has_seed(disk: &mut DiskHandle<'_>, first: Index, seed: u64) -> bool {
    let Ok(bytes) = disk.read(&segment_name(first)) else { return false };
    read_segment_header(first, &bytes).is_some_and(|header| header.start.checksum == seed)
}

fn header_has_bit_flip(first: Index, bytes: &[u8]) -> bool {
    let Some(header) = bytes.get(..SEGMENT_HEADER_BYTES) else { return false };
    with_one_bit_flipped(header, |repaired| read_segment_header(first, repaired)).is_some()
}

/// The byte ranges of a segment in which recovery detects a single flipped bit.
pub(super) fn checked_ranges(name: &str, first: Index, bytes: &[u8]) -> Vec<FileRange> {
    let Some(header) = read_segment_header(first, bytes) else { return Vec::new() };
    let mut last = header.start;
    let mut checked = vec![(name.to_owned(), 0..last.end)];
    while let Some((_, next)) = next_record(bytes, 0, last) {
        if next.end - last.end <= SEARCHED_BYTES_MAX as u64 {
            checked.push((name.to_owned(), last.end..next.end));
        }
        last = next;
    }
    checked
}

fn header_checksum(first: Index, prev_term: Term, seed: u64) -> u64 {
    let mut digest = Digest::from_value(SEED);
    digest.fold2(first, prev_term);
    digest.fold(seed);
    digest.value()
}
