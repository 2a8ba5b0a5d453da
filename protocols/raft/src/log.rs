//! The in-memory log (section 5.3).

use std::fmt;

use seedbed_common::ClientValue;
use seedbed_services::log::Command;
use seedbed_sim::codec;
use seedbed_sim::digest::Digest;
use serde::ser::SerializeStruct;
use serde::{Deserialize, Serialize, Serializer};

use crate::members::Members;

/// A term: Raft's logical clock. 0 is before the first election.
pub type Term = u64;
/// A position in the log, starting at 1. 0 is before the first entry.
pub type Index = u64;

/// The index and term of an entry. The pair identifies the entry and all entries before it (Log
/// Matching, section 5.3). The default, index 0 of term 0, is the start of every log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct EntryId {
    /// The position in the log.
    pub index: Index,
    /// The term of the leader that created the entry.
    pub term: Term,
}

impl EntryId {
    /// Compares two logs by their last entries (section 5.4.1). The log with the later last term is
    /// more up-to-date. If the last terms are equal, the longer log is more up-to-date.
    pub fn is_at_least_as_up_to_date_as(self, other: EntryId) -> bool {
        if self.term == other.term { self.index >= other.index } else { self.term > other.term }
    }
}

impl fmt::Display for EntryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == EntryId::default() {
            return f.write_str("index 0");
        }
        write!(f, "index {} of term {}", self.index, self.term)
    }
}

/// A log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The term of the leader that created it.
    pub term: Term,
    /// The content.
    pub payload: Payload,
}

/// The term of an entry, and a hash of its payload.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EntryDigest {
    pub(crate) term: Term,
    pub(crate) payload: u64,
}

/// The content of an entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Payload {
    /// A new leader's no-op.
    Noop,
    /// A client's command.
    Command(Command),
    /// A new cluster configuration (section 6). The box keeps all other entries small.
    Members(Box<Members>),
}

impl fmt::Display for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Payload::Noop => f.write_str("no-op"),
            Payload::Command(command) => f.write_str(&command.summary()),
            Payload::Members(members) => write!(f, "members {members}"),
        }
    }
}

impl Entry {
    /// Creates an entry with a client's command.
    pub fn command(term: Term, command: Command) -> Self {
        Entry { term, payload: Payload::Command(command) }
    }

    /// The approximate size in a message, in bytes.
    pub(crate) fn size(&self) -> u64 {
        const SMALLEST: u64 = 4;
        match &self.payload {
            Payload::Command(Command::Text(text)) => SMALLEST + text.len() as u64,
            Payload::Command(Command::Bytes(bytes)) => SMALLEST + bytes.len() as u64,
            Payload::Command(Command::Number(_)) | Payload::Noop | Payload::Members(_) => SMALLEST,
        }
    }

    /// Identifies the entry's content, for invariants.
    pub(crate) fn digest(&self) -> EntryDigest {
        let mut digest = Digest::new();
        match &self.payload {
            Payload::Command(Command::Number(number)) => digest.fold(*number),
            Payload::Command(Command::Bytes(bytes)) => digest.fold_bytes(bytes),
            payload => digest.fold(codec::digest_of(payload)),
        }
        EntryDigest { term: self.term, payload: digest.value() }
    }

    /// The client's command, if the entry has one.
    pub fn as_command(&self) -> Option<&Command> {
        match &self.payload {
            Payload::Command(command) => Some(command),
            Payload::Noop | Payload::Members(_) => None,
        }
    }
}

/// The consecutive entries after the *base* index. Entries up to the base are committed and have
/// been compacted into a snapshot (section 7).
///
/// - Terms never decrease along the log.
/// - Entries are appended and truncated at the end. Only compaction removes them from the start.
/// - Committed entries are never truncated.
///
/// The log records its truncations, so a reader with a [`LogCursor`] can find the first changed
/// index. Invariants use this to check each entry only once.
#[derive(Clone, Debug)]
pub struct Log {
    /// The entry before the first retained one. The consistency check still needs its term.
    base: EntryId,
    entries: Vec<Entry>,
    /// The host's incarnation. A restart invalidates all cursors.
    incarnation: u32,
    version: u64,
    /// Past truncations. Invariant: their versions and indices both increase. A new truncation
    /// replaces all earlier ones at the same or a higher index.
    truncations: Vec<Truncation>,
}

/// The entries from `index` on were removed in this version of the log.
#[derive(Clone, Copy, Debug)]
struct Truncation {
    version: u64,
    index: Index,
}

/// A reader's position in a log. A new cursor has read nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogCursor {
    incarnation: u32,
    version: u64,
    last_index: Index,
}

impl LogCursor {
    /// The log's last index at the latest read.
    pub(crate) fn last_index(&self) -> Index {
        self.last_index
    }
}

/// Reading.
impl Log {
    /// Creates the log of an incarnation from the recovered `entries`, which follow `base`.
    pub fn new(incarnation: u32, base: EntryId, entries: Vec<Entry>) -> Self {
        Log { base, entries, incarnation, version: 0, truncations: Vec::new() }
    }

    /// The index before the first retained entry.
    #[inline]
    pub fn base(&self) -> Index {
        self.base.index
    }

    /// The index of the last entry, 0 if there never was one.
    #[inline]
    pub fn last_index(&self) -> Index {
        self.base.index + self.entries.len() as u64
    }

    /// The term of the last entry, 0 if there never was one.
    pub fn last_term(&self) -> Term {
        self.entries.last().map_or(self.base.term, |entry| entry.term)
    }

    /// The index and term of the last entry.
    pub fn last(&self) -> EntryId {
        EntryId { index: self.last_index(), term: self.last_term() }
    }

    /// The entry at an index, unless it is compacted or past the end.
    pub fn get(&self, index: Index) -> Option<&Entry> {
        let offset = index.checked_sub(self.base.index + 1)?;
        self.entries.get(usize::try_from(offset).ok()?)
    }

    /// The term of the entry at `index`, or `None` outside `base..=last_index`. Index 0 has term 0.
    pub fn term_at(&self, index: Index) -> Option<Term> {
        if index == self.base.index {
            return Some(self.base.term);
        }
        self.get(index).map(|entry| entry.term)
    }

    /// Whether the log has an entry with this index and term. The base counts as one.
    pub fn contains(&self, id: EntryId) -> bool {
        self.term_at(id.index) == Some(id.term)
    }

    /// At most `count` entries starting at `index`, which should be greater than the base.
    pub fn from(&self, index: Index, count: usize) -> &[Entry] {
        let offset = index.saturating_sub(self.base.index + 1) as usize;
        let start = offset.min(self.entries.len());
        let end = start.saturating_add(count).min(self.entries.len());
        &self.entries[start..end]
    }

    /// All retained entries.
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// The first retained index that has the same term as `index`.
    pub fn first_of_term_at(&self, index: Index) -> Index {
        let Some(term) = self.term_at(index) else { return self.last_index() + 1 };
        // Terms never decrease along the log, so a binary search works.
        let earlier_count = self.entries.partition_point(|entry| entry.term < term);
        self.base.index + earlier_count as u64 + 1
    }

    /// The index of the last entry of `term`, if any. The result may be the base index.
    pub fn last_of_term(&self, term: Term) -> Option<Index> {
        let count = self.entries.partition_point(|entry| entry.term <= term);
        let index = self.base.index + count as u64;
        (index > 0 && self.contains(EntryId { index, term })).then_some(index)
    }
}

/// Changing. These methods change only memory; `persistence.rs` also writes to the disk.
impl Log {
    /// Adds an entry, and returns its index.
    pub(crate) fn append(&mut self, entry: Entry) -> Index {
        self.version += 1;
        self.entries.push(entry);
        self.last_index()
    }

    /// Removes the entry at `index` and all that follow.
    pub(crate) fn truncate_from(&mut self, index: Index) {
        assert!(index > self.base.index, "compacted entries are committed and cannot conflict");
        assert!(index <= self.last_index() + 1, "a truncation leaves no gap");
        self.record_truncation(index);
        self.entries.truncate((index - self.base.index) as usize - 1);
        assert_eq!(self.last_index() + 1, index, "the log ends before the removed entries");
    }

    /// Discards the entries up to `index`, which a snapshot covers. Cursors stay valid.
    pub(crate) fn compact(&mut self, index: Index) {
        if let Some(entry) = self.get(index) {
            let new_base = EntryId { index, term: entry.term };
            let last = self.last();
            self.entries.drain(..(index - self.base.index) as usize);
            self.base = new_base;
            assert_eq!(self.last(), last, "compaction keeps the end of the log");
        }
    }

    /// Discards all entries. The log continues after `base`, the last entry of a snapshot.
    pub(crate) fn reset(&mut self, base: EntryId) {
        self.record_truncation(1);
        self.entries.clear();
        self.base = base;
    }
}

/// Tracking changes, for invariants. The algorithm does not use these methods.
impl Log {
    /// A counter of all changes except compaction.
    #[inline]
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Whether the log is unchanged since the cursor's last read.
    #[inline]
    pub fn seen_by(&self, cursor: &LogCursor) -> bool {
        cursor.version == self.version && cursor.incarnation == self.incarnation
    }

    /// Advances the cursor and returns the lowest index that may have changed since its last read.
    /// Returns the last index plus 1 if nothing changed.
    pub fn changed_since(&self, cursor: &mut LogCursor) -> Index {
        let first_changed = self.first_change_after(cursor);
        cursor.incarnation = self.incarnation;
        cursor.version = self.version;
        cursor.last_index = self.last_index();
        first_changed
    }

    fn first_change_after(&self, cursor: &LogCursor) -> Index {
        if cursor.incarnation != self.incarnation {
            return 1;
        }
        let first_unread = cursor.last_index + 1;
        if self.truncations.last().is_none_or(|latest| latest.version <= cursor.version) {
            return first_unread;
        }
        // Of the truncations that the reader has not seen, the oldest has the lowest index.
        let seen_count = self.truncations.partition_point(|past| past.version <= cursor.version);
        self.truncations[seen_count].index.min(first_unread)
    }

    fn record_truncation(&mut self, index: Index) {
        self.version += 1;
        while self.truncations.last().is_some_and(|past| past.index >= index) {
            self.truncations.pop();
        }
        self.truncations.push(Truncation { version: self.version, index });
    }
}

/// Explanations show the base index and the entries, with their payloads in words.
impl Serialize for Log {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let is_for_people = serializer.is_human_readable();
        let mut log = serializer.serialize_struct("Log", 2)?;
        log.serialize_field("base", &self.base.index)?;
        if is_for_people {
            log.serialize_field("entries", &ShownEntries(self))?;
        } else {
            // The kernel hashes and measures the state, so it needs every byte.
            log.serialize_field("entries", &self.entries)?;
        }
        log.end()
    }
}

struct ShownEntries<'a>(&'a Log);

impl Serialize for ShownEntries<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Log { base, entries, .. } = self.0;
        // A trace skips the early entries. With wrapping sums, that takes constant time.
        let first = base.index + 1;
        let with_index = |(offset, entry)| (first.wrapping_add(offset), ShownEntry(entry));
        serializer.collect_map((0..entries.len() as Index).zip(entries).map(with_index))
    }
}

struct ShownEntry<'a>(&'a Entry);

impl Serialize for ShownEntry<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let ShownEntry(Entry { term, payload }) = self;
        let mut entry = serializer.serialize_struct("Entry", 2)?;
        entry.serialize_field("term", term)?;
        entry.serialize_field("payload", &ShownPayload(payload))?;
        entry.end()
    }
}

struct ShownPayload<'a>(&'a Payload);

impl Serialize for ShownPayload<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        // A trace serializes the log after every step. It formats numbers and bytes only if they
        // changed, which is much cheaper than formatting each entry here.
        match self.0 {
            Payload::Noop => serializer.serialize_str("no-op"),
            Payload::Command(Command::Number(number)) => ClientValue(*number).serialize(serializer),
            Payload::Command(Command::Bytes(bytes)) => serializer.serialize_bytes(bytes),
            payload => serializer.collect_str(payload),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn noop(term: Term) -> Entry {
        Entry { term, payload: Payload::Noop }
    }

    fn log(terms: &[Term]) -> Log {
        Log::new(1, EntryId::default(), terms.iter().map(|term| noop(*term)).collect())
    }

    #[test]
    fn the_first_and_last_entry_of_a_term_are_found() {
        let log = log(&[1, 1, 4, 4, 4, 6]);
        assert_eq!([1, 2, 3, 5, 6].map(|index| log.first_of_term_at(index)), [1, 1, 3, 3, 6]);
        assert_eq!(log.first_of_term_at(9), 7);
        let last = [0, 1, 2, 4, 6, 7].map(|term| log.last_of_term(term));
        assert_eq!(last, [None, Some(2), None, Some(5), Some(6), None]);
    }

    /// Section 7: compaction keeps the term of the last compacted entry for the next consistency
    /// check.
    #[test]
    fn a_compacted_log_keeps_its_indices() {
        let mut log = log(&[1, 1, 4, 4, 4, 6]);
        log.compact(4);
        assert_eq!((log.base(), log.last_index(), log.last_term()), (4, 6, 6));
        let terms = [3, 4, 5, 6, 7].map(|index| log.term_at(index));
        assert_eq!(terms, [None, Some(4), Some(4), Some(6), None]);
        assert_eq!((log.first_of_term_at(5), log.last_of_term(4)), (5, Some(5)));
        assert_eq!((log.from(5, 9).len(), log.from(6, 9).len(), log.get(4)), (2, 1, None));
        log.compact(2);
        assert_eq!(log.base(), 4);
        log.truncate_from(5);
        assert_eq!((log.last_index(), log.last_term(), log.last_of_term(4)), (4, 4, Some(4)));
        assert_eq!(log.append(noop(7)), 5);
        log.reset(EntryId { index: 20, term: 7 });
        assert_eq!((log.last_index(), log.last_term(), log.entries()), (20, 7, &[][..]));
    }

    /// Incremental reads with a cursor give the same log as a full read.
    #[test]
    fn a_cursor_misses_nothing() {
        let mut state = 7_u64;
        let mut draw = |bound: u64| {
            state = seedbed_sim::digest::Digest::from_value(state).value().wrapping_add(1);
            state = state.wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(23);
            state % bound
        };
        let mut log = log(&[]);
        let mut cursors = [LogCursor::default(); 3];
        let mut copies: [Vec<Entry>; 3] = Default::default();
        for _ in 0..20_000 {
            let base = log.base();
            let count = log.entries().len() as u64;
            match draw(9) {
                0 if count > 0 => log.truncate_from(base + 1 + draw(count)),
                1 if count > 0 => {
                    // Replace one entry, and keep the length.
                    let index = base + 1 + draw(count);
                    let mut tail = log.from(index, usize::MAX).to_vec();
                    tail[0] = noop(draw(1000));
                    log.truncate_from(index);
                    for entry in tail {
                        log.append(entry);
                    }
                }
                2 => log = Log::new(log.incarnation + 1, log.base, log.entries().to_vec()),
                3 if count > 20 => log.compact(base + 1 + draw(count)),
                4..=6 => drop(log.append(noop(draw(1000)))),
                reader => {
                    let reader = (reader as usize + draw(2) as usize) % 3;
                    let from = log.changed_since(&mut cursors[reader]) as usize - 1;
                    let copy = &mut copies[reader];
                    // Placeholders stand in for compacted entries. The comparison skips them.
                    copy.truncate(from);
                    copy.resize(copy.len().max(log.base() as usize), noop(0));
                    copy.extend_from_slice(log.from(copy.len() as u64 + 1, usize::MAX));
                    assert_eq!(copy[log.base() as usize..], *log.entries());
                    assert!(log.seen_by(&cursors[reader]));
                }
            }
        }
    }
}
