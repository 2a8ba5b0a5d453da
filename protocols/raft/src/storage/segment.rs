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

use seedbed_sim::digest::Digest;
use seedbed_sim::{DiskHandle, DiskResult, codec};

use super::{RecoveryError, with_one_bit_flipped};
use crate::bugs::Bug;
use crate::log::{Entry, Index, Term};
use seedbed_common::parts::journal::{self, HEADER_BYTES, checksum_of, read_header};
use seedbed_common::{FileRange, planted};

/// The file name prefix of segments.
pub(crate) const LOG: &str = "log-";

/// The size of a segment header: the preceding term, the seed and a checksum. The checksum covers
/// the term, the seed and the first index.
const START_BYTES: usize = 24;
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
pub(crate) struct Record {
    pub(crate) end: u64,
    pub(crate) checksum: u64,
}

impl Segment {
    /// Starts a segment and appends its header to `bytes`. `last` is the index and term of the
    /// preceding entry. `before` is that entry's record, if the record still exists.
    pub(super) fn begin(
        last: (Index, Term),
        before: Option<Record>,
        bytes: &mut Vec<u8>,
    ) -> Segment {
        let (first, prev_term) = (last.0 + 1, last.1);
        let mut unchained = Digest::from_value(SEED);
        unchained.fold2(first, prev_term);
        let seed = before.map_or(unchained.value(), |record| record.checksum);
        for word in [prev_term, seed, start_checksum(first, prev_term, seed)] {
            bytes.extend_from_slice(&word.to_le_bytes());
        }
        let start = Record { end: START_BYTES as u64, checksum: seed };
        Segment::new(first, start)
    }

    fn new(first: Index, start: Record) -> Segment {
        Segment { name: format!("{LOG}{first}"), first, start, records: Vec::new() }
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// The last record, or the header if the segment is empty.
    pub(super) fn end(&self) -> Record {
        self.records.last().copied().unwrap_or(self.start)
    }

    /// The index after the last entry.
    fn next(&self) -> Index {
        self.first + self.records.len() as u64
    }

    /// Adds a record for each entry and appends the encoding to `bytes`.
    pub(super) fn encode<'a>(
        &mut self,
        entries: impl IntoIterator<Item = &'a Entry>,
        bytes: &mut Vec<u8>,
    ) {
        let mut last = self.end();
        for entry in entries {
            let start = bytes.len();
            let checksum = journal::encode_into(entry, last.checksum, bytes);
            last = Record { end: last.end + (bytes.len() - start) as u64, checksum };
            self.records.push(last);
        }
    }
}

#[derive(Debug)]
pub(crate) struct RecoveredLog {
    pub(super) segments: Vec<Segment>,
    /// The index and term before the first entry.
    pub(super) base: (Index, Term),
    pub(super) entries: Vec<Entry>,
}

/// Reads the log that follows a snapshot, and truncates the log after its last valid record.
/// `snapshot` is the snapshot's last index and term.
pub(super) fn recover(
    disk: &mut DiskHandle<'_>,
    snapshot: (Index, Term),
    bug: Option<Bug>,
) -> Result<RecoveredLog, RecoveryError> {
    let mut firsts: Vec<Index> =
        disk.list(LOG).iter().filter_map(|it| first_index_of(it)).collect();
    firsts.sort_unstable();
    // A crash may have undone the deletion of compacted segments.
    let covered = firsts.partition_point(|first| *first <= snapshot.0 + 1);
    if covered == 0 && !firsts.is_empty() {
        return Err(RecoveryError::Corrupt(format!("{LOG}{}", firsts[0])));
    }
    let mut log = RecoveredLog { segments: Vec::new(), base: snapshot, entries: Vec::new() };
    let mut next = covered.saturating_sub(1);
    while next < firsts.len() && log.read(disk, firsts[next], firsts.get(next + 1).copied(), bug)? {
        next += 1;
    }
    // A segment outside the checksum chain is obsolete. Either a crash undid the segment's
    // deletion, or the records before the segment were lost.
    let kept = |first: &Index| log.segments.iter().any(|segment| segment.first == *first);
    for gone in firsts.iter().filter(|first| !kept(first)) {
        disk.remove(&format!("{LOG}{gone}"))?;
    }
    if log.continues(snapshot) {
        return Ok(log);
    }
    // A snapshot from the leader has replaced this log.
    wipe(disk, snapshot)
}

/// Deletes all segments and returns an empty log based at `snapshot`.
pub(crate) fn wipe(
    disk: &mut DiskHandle<'_>,
    snapshot: (Index, Term),
) -> Result<RecoveredLog, RecoveryError> {
    for gone in disk.list(LOG) {
        disk.remove(&gone)?;
    }
    Ok(RecoveredLog { segments: Vec::new(), base: snapshot, entries: Vec::new() })
}

impl RecoveredLog {
    /// Reads the segment that starts at `first`. Returns false if it does not continue the log.
    fn read(
        &mut self,
        disk: &mut DiskHandle<'_>,
        first: Index,
        following: Option<Index>,
        bug: Option<Bug>,
    ) -> Result<bool, RecoveryError> {
        let name = format!("{LOG}{first}");
        let bytes = disk.read(&name)?.into_owned();
        let Some((prev_term, start)) = read_segment_header(first, &bytes) else {
            return if header_has_bit_flip(first, &bytes) {
                Err(RecoveryError::Corrupt(name))
            } else {
                Ok(false)
            };
        };
        if !self.cut_before(disk, first, start)? {
            return Ok(false);
        }
        if self.segments.is_empty() {
            self.base = (first - 1, prev_term);
        }
        let mut segment = Segment::new(first, start);
        while let Some((entry, record)) = next_record(&bytes, 0, segment.end()) {
            self.entries.push(entry);
            segment.records.push(record);
        }
        if is_corrupt(disk, &bytes, &segment, following, bug) {
            return Err(RecoveryError::Corrupt(name));
        }
        let end = segment.end().end;
        let is_torn = end < bytes.len() as u64;
        planted!(in bug, TornTailNotCut => let is_torn = false);
        if is_torn {
            disk.truncate(&name, end)?;
        }
        self.segments.push(segment);
        Ok(true)
    }

    /// Returns whether the segment at index `first` continues the checksum chain. Removes any
    /// entries that the segment supersedes. Such entries exist if a crash undid a truncation.
    fn cut_before(
        &mut self,
        disk: &mut DiskHandle<'_>,
        first: Index,
        start: Record,
    ) -> DiskResult<bool> {
        let Some(last) = self.segments.last_mut() else { return Ok(true) };
        let kept = (first - last.first) as usize;
        if kept > last.records.len() || last.records[kept - 1].checksum != start.checksum {
            return Ok(false);
        }
        if kept < last.records.len() {
            last.records.truncate(kept);
            self.entries.truncate((first - self.base.0 - 1) as usize);
            disk.truncate(last.name(), last.end().end)?;
        }
        Ok(true)
    }

    /// Whether the log contains the snapshot's last entry. Only then are the later entries valid.
    fn continues(&self, (index, term): (Index, Term)) -> bool {
        let (base, base_term) = self.base;
        if index == base {
            return term == base_term;
        }
        let slot = index.checked_sub(base + 1).and_then(|slot| usize::try_from(slot).ok());
        slot.and_then(|slot| self.entries.get(slot)).is_some_and(|entry| entry.term == term)
    }
}

/// The index in the name of a segment.
pub(crate) fn first_index_of(name: &str) -> Option<Index> {
    name.strip_prefix(LOG)?.parse().ok()
}

/// Parses a segment header: the preceding term and the start of the records.
pub(crate) fn read_segment_header(first: Index, bytes: &[u8]) -> Option<(Term, Record)> {
    let mut words = [0; 3];
    for (word, chunk) in words.iter_mut().zip(bytes.get(..START_BYTES)?.chunks_exact(8)) {
        *word = u64::from_le_bytes(chunk.try_into().ok()?);
    }
    let [prev_term, seed, checksum] = words;
    let start = Record { end: START_BYTES as u64, checksum: seed };
    (checksum == start_checksum(first, prev_term, seed)).then_some((prev_term, start))
}

/// The record after `last`, if it is valid. `bytes` is the file's content from offset `base`.
pub(crate) fn next_record(bytes: &[u8], base: u64, last: Record) -> Option<(Entry, Record)> {
    let (payload, record) = next_payload(bytes, base, last)?;
    Some((codec::decode(payload).ok()?, record))
}

/// Like [`next_record`], without decoding the entry.
pub(crate) fn next_payload(bytes: &[u8], base: u64, last: Record) -> Option<(&[u8], Record)> {
    let rest = bytes.get(usize::try_from(last.end.checked_sub(base)?).ok()?..)?;
    let (payload, checksum) = journal::first_payload(rest, last.checksum)?;
    Some((payload, Record { end: last.end + (HEADER_BYTES + payload.len()) as u64, checksum }))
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
    let bad = unverified_record(bytes, last);
    bad.is_some_and(|bad| next_record(bytes, 0, bad).is_some())
        || has_bit_flip(bytes, last)
        || bad.is_some_and(|bad| is_chained(disk, following, bad, segment.next() + 1))
}

/// Whether the record after `last` is valid except for one bit. A crash cannot cause that.
fn has_bit_flip(bytes: &[u8], last: Record) -> bool {
    let rest = &bytes[last.end as usize..];
    let Some((len, stored)) = read_header(rest) else { return false };
    let payload = &rest[HEADER_BYTES..];
    let first = |len: u32| payload.get(..len as usize).filter(|_| len > 0);
    let in_length = || {
        let lens = (0..u32::BITS).map(|bit| len as u32 ^ 1 << bit);
        lens.filter_map(first).any(|payload| checksum_of(payload, last.checksum) == stored)
    };
    let Some(payload) = first(len as u32) else { return in_length() };
    let wrong = checksum_of(payload, last.checksum) ^ stored;
    let is_good = |payload: &[u8]| (checksum_of(payload, last.checksum) == stored).then_some(());
    wrong.count_ones() == 1
        || in_length()
        || payload.len() <= SEARCHED_BYTES_MAX && with_one_bit_flipped(payload, is_good).is_some()
}

/// Reads the header of the invalid record that follows `last`, and returns its end offset and
/// checksum. If later data uses that checksum as its seed, the record was once complete.
fn unverified_record(bytes: &[u8], last: Record) -> Option<Record> {
    let (len, checksum) = read_header(bytes.get(last.end as usize..)?)?;
    let end = last.end + (HEADER_BYTES + len) as u64;
    (len > 0 && end <= bytes.len() as u64).then_some(Record { end, checksum })
}

/// Whether the following segment starts at index `next` and uses the bad record's checksum as its
/// seed.
fn is_chained(
    disk: &mut DiskHandle<'_>,
    following: Option<Index>,
    bad: Record,
    next: Index,
) -> bool {
    let Some(first) = following.filter(|first| *first == next) else { return false };
    let bytes = disk.read(&format!("{LOG}{first}"));
    let start = bytes.ok().and_then(|bytes| read_segment_header(first, &bytes));
    start.is_some_and(|(_, start)| start.checksum == bad.checksum)
}

fn header_has_bit_flip(first: Index, bytes: &[u8]) -> bool {
    let start = bytes.get(..START_BYTES);
    start.is_some_and(|start| {
        with_one_bit_flipped(start, |it| read_segment_header(first, it)).is_some()
    })
}

/// The byte ranges of a segment in which recovery detects a single flipped bit.
pub(super) fn checked_ranges(name: &str, first: Index, bytes: &[u8]) -> Vec<FileRange> {
    let Some((_, mut last)) = read_segment_header(first, bytes) else { return Vec::new() };
    let mut checked = vec![(name.to_owned(), 0..last.end)];
    while let Some((_, next)) = next_record(bytes, 0, last) {
        if next.end - last.end <= SEARCHED_BYTES_MAX as u64 {
            checked.push((name.to_owned(), last.end..next.end));
        }
        last = next;
    }
    checked
}

fn start_checksum(first: Index, prev_term: Term, seed: u64) -> u64 {
    let mut digest = Digest::from_value(SEED);
    digest.fold2(first, prev_term);
    digest.fold(seed);
    digest.value()
}
