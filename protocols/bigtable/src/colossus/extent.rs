//! The row of a file in Bigtable: a list of extents, as text.
//!
//! `;0 100 2 7 6 1 4 5` is a write at offset 0 of 100 bytes. Its stripe is number 7 of host 2. It
//! has 6 data fragments, and the remaining numbers are the holders. An append has the offset `end`.

use std::fmt;

use seedbed_common::services::kv::Text;
use seedbed_sim::{NodeId, OpId};
use serde::Serialize;

/// The writer's host, and a number that this host never reuses.
pub(super) type StripeId = OpId;

/// The row of an empty file. Bigtable does not distinguish an empty row from a missing one.
pub(super) const EMPTY_FILE: &str = ";";

/// Replaces `/` in keys. Bigtable would otherwise keep a whole directory in one row.
const SEPARATOR: &str = "\u{1}";

/// A range of a file, and the stripe that holds it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct FileExtent {
    /// `None` stands for the end of the file. [`parse`] resolves it.
    pub(super) offset: Option<u64>,
    pub(super) len: u64,
    pub(super) stripe: StripeId,
    pub(super) data: u8,
    /// The D server of each fragment.
    pub(super) holders: Vec<NodeId>,
}

impl FileExtent {
    pub(super) fn start(&self) -> u64 {
        self.offset.unwrap_or_default()
    }

    pub(super) fn end(&self) -> u64 {
        self.start() + self.len
    }
}

impl fmt::Display for FileExtent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let FileExtent { offset, len, stripe, data, holders } = self;
        let offset = offset.map_or("end".to_owned(), |it| it.to_string());
        write!(f, ";{offset} {len} {} {} {data}", stripe.client.index(), stripe.number)?;
        holders.iter().try_for_each(|holder| write!(f, " {}", holder.index()))
    }
}

/// The extents of a row, oldest first. A later one overwrites an earlier one.
pub(super) fn parse(row: &str) -> Vec<FileExtent> {
    let (mut extents, mut end) = (Vec::new(), 0);
    for text in row.split(';') {
        let numbers: Vec<u64> = text.split(' ').map(|it| it.parse().unwrap_or(end)).collect();
        let &[offset, len, writer, number, data, ref holders @ ..] = &numbers[..] else { continue };
        let stripe = OpId { client: NodeId::host(writer as u32), number };
        let holders = holders.iter().map(|it| NodeId::host(*it as u32)).collect();
        extents.push(FileExtent { offset: Some(offset), len, stripe, data: data as u8, holders });
        end = end.max(offset + len);
    }
    extents
}

pub(super) fn key_of(name: &str) -> Text {
    name.replace('/', SEPARATOR).into()
}

pub(super) fn name_of(key: &str) -> String {
    key.replace(SEPARATOR, "/")
}
