//! The in-memory log.

use serde::ser::SerializeStruct;
use serde::{Deserialize, Serialize, Serializer};

use super::membership::Members;
use seedbed_common::services::log::Command;

/// A term: Raft's logical clock. 0 is before the first election.
pub type Term = u64;
/// A position in the log, starting at 1. 0 is before the first entry.
pub type Index = u64;

/// A log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The term of the leader that created it.
    pub term: Term,
    /// The content.
    pub payload: Payload,
}

/// The content of an entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Payload {
    /// A new leader's no-op.
    Noop,
    /// A client's command.
    Command(Command),
    /// A new cluster configuration (section 6).
    Members(Members),
}

impl Entry {
    /// Creates an entry with a client's command.
    pub fn command(term: Term, command: Command) -> Self {
        Entry { term, payload: Payload::Command(command) }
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
    base: Index,
    /// The term of the entry at `base`, or 0 if `base` is 0.
    base_term: Term,
    entries: Vec<Entry>,
    /// The host's incarnation. A restart invalidates all cursors.
    incarnation: u32,
    version: u64,
    /// Past truncations. Invariant: their versions and indices both increase. A new truncation
    /// replaces all earlier ones at the same or a higher index.
    cuts: Vec<Truncation>,
}

/// Everything from `index` on was removed or replaced.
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
    len: u64,
}

impl LogCursor {
    /// The log's last index at the previous read.
    pub fn len(&self) -> u64 {
        self.len
    }

    /// Whether the log was empty or has never been read.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }
}

impl Log {
    /// Creates the log of an incarnation from the recovered `entries`, which follow index `base`.
    pub fn new(incarnation: u32, (base, base_term): (Index, Term), entries: Vec<Entry>) -> Self {
        Log { base, base_term, entries, incarnation, version: 0, cuts: Vec::new() }
    }

    /// The index before the first retained entry.
    #[inline]
    pub fn base(&self) -> Index {
        self.base
    }

    /// A counter of all changes except compaction.
    #[inline]
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The index of the last entry, 0 if there never was one.
    #[inline]
    pub fn last_index(&self) -> Index {
        self.base + self.entries.len() as u64
    }

    /// The term of the last entry, 0 if there never was one.
    pub fn last_term(&self) -> Term {
        self.entries.last().map_or(self.base_term, |entry| entry.term)
    }

    /// The entry at an index, unless it is compacted or past the end.
    pub fn get(&self, index: Index) -> Option<&Entry> {
        self.entries.get(usize::try_from(index.checked_sub(self.base + 1)?).ok()?)
    }

    /// The term of the entry at `index`, or `None` outside `base..=last_index`. Index 0 has term 0.
    pub fn term_at(&self, index: Index) -> Option<Term> {
        if index == self.base { Some(self.base_term) } else { self.get(index).map(|it| it.term) }
    }

    /// At most `count` entries starting at `index`, which should be greater than the base.
    pub fn from(&self, index: Index, count: usize) -> &[Entry] {
        let start = (index.max(self.base + 1) - self.base - 1) as usize;
        let start = start.min(self.entries.len());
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
        // Terms never decrease along the log.
        self.base + self.entries.partition_point(|entry| entry.term < term) as u64 + 1
    }

    /// The index of the last entry of `term`, if any. The result may be the base index.
    pub fn last_of_term(&self, term: Term) -> Option<Index> {
        let end = self.base + self.entries.partition_point(|entry| entry.term <= term) as u64;
        (self.term_at(end) == Some(term) && end > 0).then_some(end)
    }

    /// Adds an entry; returns its index.
    pub(super) fn append(&mut self, entry: Entry) -> Index {
        self.version += 1;
        self.entries.push(entry);
        self.last_index()
    }

    /// Removes the entry at `index` and all that follow.
    pub(super) fn truncate_from(&mut self, index: Index) {
        assert!(index > self.base, "compacted entries are committed and cannot conflict");
        self.cut(index);
        self.entries.truncate((index - self.base) as usize - 1);
    }

    /// Discards the entries up to `index`, which a snapshot covers. Cursors stay valid.
    pub(super) fn compact(&mut self, index: Index) {
        if let Some(term) = self.term_at(index).filter(|_| index > self.base) {
            self.entries.drain(..(index - self.base) as usize);
            (self.base, self.base_term) = (index, term);
        }
    }

    /// Replaces all entries with a snapshot that ends at `index` and `term`.
    pub(super) fn restart(&mut self, index: Index, term: Term) {
        self.cut(1);
        self.entries.clear();
        (self.base, self.base_term) = (index, term);
    }

    /// Overwrites one entry and keeps the later ones. Only a planted bug does this.
    pub(super) fn replace(&mut self, index: Index, entry: Entry) {
        self.cut(index);
        let slot = (index - self.base) as usize - 1;
        self.entries[slot] = entry;
    }

    fn cut(&mut self, index: Index) {
        self.version += 1;
        while self.cuts.last().is_some_and(|cut| cut.index >= index) {
            self.cuts.pop();
        }
        self.cuts.push(Truncation { version: self.version, index });
    }

    /// Whether the log is unchanged since the cursor's last read.
    #[inline]
    pub fn seen_by(&self, cursor: &LogCursor) -> bool {
        cursor.version == self.version && cursor.incarnation == self.incarnation
    }

    /// Advances the cursor and returns the lowest index that may have changed since its last read.
    /// Returns the last index plus 1 if nothing changed.
    pub fn changed_since(&self, cursor: &mut LogCursor) -> Index {
        let unchanged = if cursor.incarnation == self.incarnation {
            let later = self.cuts.partition_point(|cut| cut.version <= cursor.version);
            let cut = self.cuts.get(later).map_or(u64::MAX, |cut| cut.index - 1);
            cut.min(cursor.len)
        } else {
            0
        };
        let len = self.last_index();
        *cursor = LogCursor { incarnation: self.incarnation, version: self.version, len };
        unchanged + 1
    }
}

/// Reports show only the base and the entries.
impl Serialize for Log {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut log = serializer.serialize_struct("Log", 2)?;
        log.serialize_field("base", &self.base)?;
        log.serialize_field("entries", &self.entries)?;
        log.end()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn noop(term: Term) -> Entry {
        Entry { term, payload: Payload::Noop }
    }

    fn log(terms: &[Term]) -> Log {
        Log::new(1, (0, 0), terms.iter().map(|term| noop(*term)).collect())
    }

    #[test]
    fn runs_of_a_term_are_found() {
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
        assert_eq!([3, 4, 5, 6, 7].map(|index| log.term_at(index)), {
            [None, Some(4), Some(4), Some(6), None]
        });
        assert_eq!((log.first_of_term_at(5), log.last_of_term(4)), (5, Some(5)));
        assert_eq!((log.from(5, 9).len(), log.from(6, 9).len(), log.get(4)), (2, 1, None));
        log.compact(2);
        assert_eq!(log.base(), 4);
        log.truncate_from(5);
        assert_eq!((log.last_index(), log.last_term(), log.last_of_term(4)), (4, 4, Some(4)));
        assert_eq!(log.append(noop(7)), 5);
        log.restart(20, 7);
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
            let (base, count) = (log.base(), log.entries().len() as u64);
            match draw(9) {
                0 if count > 0 => log.truncate_from(base + 1 + draw(count)),
                1 if count > 0 => log.replace(base + 1 + draw(count), noop(draw(1000))),
                2 => {
                    let kept = log.entries().to_vec();
                    let base = (log.base(), log.base_term);
                    log = Log::new(log.incarnation + 1, base, kept);
                }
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
