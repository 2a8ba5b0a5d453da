//! The row of a file in Bigtable: a list of extents, as text.
//!
//! `;0 100 2 7 6 1 4 5` is a write at offset 0 of 100 bytes. Its stripe is number 7 of host 2. It
//! has 6 data fragments, and the remaining numbers are the holders. An append has the offset `end`.

use std::ops::Range;

use seedbed_services::kv::Text;
use seedbed_sim::{NodeId, OpId};
use serde::Serialize;

/// The writer's host, and a number that this host never reuses.
pub type StripeId = OpId;

/// The row of an empty file. Bigtable does not distinguish an empty row from a missing one.
pub(super) const EMPTY_FILE: &str = ";";

/// Replaces `/` in keys. Bigtable would otherwise keep a whole directory in one row.
const SEPARATOR: &str = "\u{1}";

/// A range of a file, and the stripe that holds it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct FileExtent {
    /// `None` for an append that is not yet in the row. [`parse`] computes its offset.
    pub offset: Option<u64>,
    pub len: u64,
    pub stripe: StripeId,
    /// The number of data fragments, which is also how many fragments a reader needs.
    pub data: u8,
    /// The D server of each fragment.
    pub holders: Vec<NodeId>,
}

impl FileExtent {
    pub fn start(&self) -> u64 {
        self.offset.unwrap_or_default()
    }

    pub fn end(&self) -> u64 {
        self.start() + self.len
    }

    pub fn overlaps(&self, range: &Range<u64>) -> bool {
        self.start() < range.end && range.start < self.end()
    }

    pub fn covers(&self, other: &FileExtent) -> bool {
        self.start() <= other.start() && other.end() <= self.end()
    }

    /// The extent's part of a row.
    pub fn encode(&self) -> String {
        let FileExtent { offset, len, stripe, data, holders } = self;
        let offset = offset.map_or_else(|| "end".to_owned(), |offset| offset.to_string());
        let holders: Vec<_> = holders.iter().map(|holder| holder.index().to_string()).collect();
        let writer = stripe.client.index();
        format!(";{offset} {len} {writer} {} {data} {}", stripe.number, holders.join(" "))
    }

    /// The inverse of [`FileExtent::encode`], without the semicolon. An append starts at
    /// `file_size`.
    fn decode(text: &str, file_size: u64) -> Option<FileExtent> {
        let mut words = text.split_ascii_whitespace();
        let offset = match words.next()? {
            "end" => file_size,
            number => number.parse().ok()?,
        };
        let len = words.next()?.parse().ok()?;
        let writer = NodeId::host(words.next()?.parse().ok()?);
        let stripe = OpId { client: writer, number: words.next()?.parse().ok()? };
        let data = words.next()?.parse().ok()?;
        let mut holders = Vec::with_capacity(2 * usize::from(data));
        for word in words {
            holders.push(NodeId::host(word.parse().ok()?));
        }
        Some(FileExtent { offset: Some(offset), len, stripe, data, holders })
    }
}

/// The extents of a row, oldest first. A later one overwrites an earlier one.
pub(super) fn parse(row: &str) -> Vec<FileExtent> {
    let mut extents = Vec::new();
    let mut file_size = 0;
    for text in row.split(';') {
        if let Some(extent) = FileExtent::decode(text, file_size) {
            file_size = file_size.max(extent.end());
            extents.push(extent);
        }
    }
    extents
}

/// The key of a file's row.
pub(super) fn key_of(name: &str) -> Text {
    name.replace('/', SEPARATOR).into()
}

/// The inverse of [`key_of`].
pub(super) fn name_of(key: &str) -> String {
    key.replace(SEPARATOR, "/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_append_starts_at_the_end_of_the_earlier_extents() {
        let row = [EMPTY_FILE, ";0 100 2 7 1 4 5", ";10 20 2 8 1 4 5", ";end 5 3 1 1 5 6"].concat();
        let extents = parse(&row);
        let ranges: Vec<_> = extents.iter().map(|extent| extent.start()..extent.end()).collect();
        assert_eq!(ranges, [0..100, 10..30, 100..105]);
        assert_eq!(extents[2].encode(), ";100 5 3 1 1 5 6");
    }
}
