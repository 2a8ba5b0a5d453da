//! Intermediate key/value pairs, and their grouping by key.

use serde::{Deserialize, Serialize};

/// An intermediate key/value pair. Pairs sort by key, then by value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Pair<'a> {
    key: &'a str,
    value: &'a str,
}

/// Stores pairs in one text. A map function emits a pair for each word, and two strings for each
/// would cost more than the function.
#[derive(Clone, Debug, Default)]
pub(crate) struct PairBuffer {
    text: String,
    /// Each pair begins where the previous one ends.
    ends: Vec<PairEnds>,
}

/// Offsets in [`PairBuffer::text`].
#[derive(Clone, Copy, Debug)]
struct PairEnds {
    key: usize,
    value: usize,
}

impl PairBuffer {
    pub(crate) fn push(&mut self, key: &str, value: &str) {
        self.text.push_str(key);
        let key_end = self.text.len();
        self.text.push_str(value);
        self.ends.push(PairEnds { key: key_end, value: self.text.len() });
    }

    /// The pairs, in the order in which they were pushed.
    pub(crate) fn pairs(&self) -> Vec<Pair<'_>> {
        let mut pairs = Vec::with_capacity(self.ends.len());
        let mut start = 0;
        for ends in &self.ends {
            let key = &self.text[start..ends.key];
            let value = &self.text[ends.key..ends.value];
            pairs.push(Pair { key, value });
            start = ends.value;
        }
        pairs
    }
}

/// Calls `visit` with each key and all its values, in the order of the keys. The values are sorted
/// too, so the result does not depend on the order in which pairs arrived.
pub(crate) fn for_each_key(pairs: &[Pair<'_>], mut visit: impl FnMut(&str, &[&str])) {
    let mut values = Vec::new();
    for group in sorted(pairs).chunk_by(|one, next| one.pair.key == next.pair.key) {
        values.clear();
        values.extend(group.iter().map(|entry| entry.pair.value));
        visit(group[0].pair.key, &values);
    }
}

struct SortEntry<'a> {
    /// The first eight bytes of the key. A lower prefix implies a lower key.
    prefix: u64,
    pair: &'a Pair<'a>,
}

/// Numbers are much faster to compare than texts, so the texts only break ties of the prefixes.
fn sorted<'a>(pairs: &'a [Pair<'a>]) -> Vec<SortEntry<'a>> {
    let mut entries: Vec<SortEntry<'a>> =
        pairs.iter().map(|pair| SortEntry { prefix: prefix_of(pair.key), pair }).collect();
    entries.sort_unstable_by_key(|entry| entry.prefix);
    for tied in entries.chunk_by_mut(|one, next| one.prefix == next.prefix) {
        tied.sort_unstable_by_key(|entry| entry.pair);
    }
    entries
}

/// A short key is padded with zeros.
fn prefix_of(key: &str) -> u64 {
    let mut bytes = [0; 8];
    let len = key.len().min(bytes.len());
    bytes[..len].copy_from_slice(&key.as_bytes()[..len]);
    u64::from_be_bytes(bytes)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn each_key_comes_once_and_in_order(
            mut emitted in proptest::collection::vec(("(aaaaaaa)?[\\x00aé]{0,3}", "[xy]?"), 0..40),
        ) {
            let mut buffer = PairBuffer::default();
            for (key, value) in &emitted {
                buffer.push(key, value);
            }
            let mut keys = Vec::new();
            let mut visited = Vec::new();
            for_each_key(&buffer.pairs(), |key, values| {
                keys.push(key.to_owned());
                visited.extend(values.iter().map(|value| (key.to_owned(), (*value).to_owned())));
            });
            emitted.sort();
            prop_assert_eq!(visited, emitted);
            prop_assert!(keys.is_sorted_by(|one, next| one < next));
        }
    }
}
