//! Masks streams, in which a secret may be split over several writes.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::escapes::framing_len;
use super::{Extent, Masker};

/// Masks the writes to several streams, which it tells apart by a key.
#[derive(Debug)]
pub struct StreamMasker<K> {
    masker: Masker,
    /// The last bytes of each stream, while they may be the beginning of a secret.
    open_ends: BTreeMap<K, Vec<u8>>,
}

impl<K: Ord> StreamMasker<K> {
    /// For the secrets of the run on this thread.
    pub fn of_run() -> StreamMasker<K> {
        StreamMasker { masker: Masker::of_run(), open_ends: BTreeMap::new() }
    }

    /// Overwrites the secrets in the next write with `*`. That keeps all lengths, so the messages
    /// of a protocol can still be decoded.
    ///
    /// The next write is not known yet, so this also masks an end with which a secret begins.
    pub fn mask<'a>(&mut self, stream: K, write: &'a [u8]) -> Cow<'a, [u8]> {
        let Some(patterns) = &self.masker.0 else { return Cow::Borrowed(write) };
        let mut text = self.open_ends.remove(&stream).unwrap_or_default();
        let earlier = text.len();
        text.extend(write);
        let findings = patterns.search(&text, Extent::BrokenOff);
        if let Some(start) = findings.open_from.filter(|start| *start < text.len()) {
            self.open_ends.insert(stream, text[start..].to_vec());
        }
        let mut masked = Cow::Borrowed(write);
        for found in findings.occurrences {
            let mut at = found.place.start;
            while at < found.place.end {
                let framing = framing_len(&text[at..]);
                if framing == 0 && at >= earlier {
                    masked.to_mut()[at - earlier] = b'*';
                }
                at += framing.max(1);
            }
        }
        masked
    }
}
