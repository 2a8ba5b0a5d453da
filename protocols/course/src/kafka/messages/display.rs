//! Operations and their results in words, for traces and explanations.

use std::fmt::{self, Display, Formatter};

use seedbed_common::words;

use super::{Fetched, MessagesOp, MessagesRet, ProducerRecord};
use crate::kafka::record::Partition;

/// A longer list shows only its ends, because a batch or a final read may have thousands of items.
const ITEMS_SHOWN: usize = 6;

/// `[1, 2, 3]`, or `[1 ... 500]`.
fn short_list(mut items: impl ExactSizeIterator<Item = impl Display>) -> String {
    if items.len() <= ITEMS_SHOWN {
        return words::bracketed(items);
    }
    let first = words::or_none(items.next());
    format!("[{first} ... {}]", words::or_none(items.last()))
}

/// `no values`, `value 7`, `values [7, 8]`, or `500 values [1 ... 500]`.
pub(crate) fn describe_values(values: impl ExactSizeIterator<Item = u64>) -> String {
    match values.len() {
        0 => "no values".to_owned(),
        1 => format!("value {}", words::list(values)),
        2..=ITEMS_SHOWN => format!("values {}", short_list(values)),
        count => format!("{count} values {}", short_list(values)),
    }
}

impl Display for ProducerRecord {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if let Some(key) = self.key {
            write!(f, "key {key} = ")?;
        }
        write!(f, "{} to {}", self.value, Partition::Topic(self.partition))
    }
}

impl Display for Fetched {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let values = describe_values(self.records.iter().map(|(_, value)| *value));
        let partition = Partition::Topic(self.partition);
        write!(f, "{partition} from offset {}: {values}, next offset {}", self.from, self.next)
    }
}

impl Display for MessagesOp {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let records = || match self.records() {
            [only] => only.to_string(),
            all => short_list(all.iter()),
        };
        let partition = Partition::Topic(self.highest_partition());
        match self {
            MessagesOp::Send(_) => write!(f, "send {}", records()),
            MessagesOp::Transact(_) => write!(f, "send {} and commit", records()),
            MessagesOp::Abort(_) => write!(f, "send {} and abort", records()),
            MessagesOp::Poll(_, offset) => write!(f, "poll {partition} from offset {offset}"),
            MessagesOp::Consume => f.write_str("consume"),
            MessagesOp::CommitOffset(_, offset) => {
                write!(f, "commit offset {offset} of {partition}")
            }
            MessagesOp::CommittedOffset(_) => write!(f, "get the committed offset of {partition}"),
            MessagesOp::ReadAll => f.write_str("read all"),
        }
    }
}

impl Display for MessagesRet {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            MessagesRet::Offsets(offsets) => match &offsets[..] {
                [] => f.write_str("sent"),
                [only] => write!(f, "offset {only}"),
                all => write!(f, "offsets {}", short_list(all.iter())),
            },
            MessagesRet::Records(parts) if parts.len() <= ITEMS_SHOWN => {
                let parts: Vec<String> = parts.iter().map(Fetched::to_string).collect();
                f.write_str(&parts.join("; "))
            }
            MessagesRet::Records(parts) => {
                let count: usize = parts.iter().map(|part| part.records.len()).sum();
                let values = words::count(count, "value", "values");
                write!(f, "{values} from {} partitions", parts.len())
            }
            MessagesRet::Consumed(Some(part)) => write!(f, "{part}"),
            MessagesRet::Consumed(None) => f.write_str("nothing"),
            MessagesRet::Committed(Some(offset)) => write!(f, "offset {offset}"),
            MessagesRet::Committed(None) => f.write_str("no offset"),
            MessagesRet::Done => f.write_str("done"),
        }
    }
}
