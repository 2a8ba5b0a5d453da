//! The keys of the three levels of tablets (section 5.1).
//!
//! | level | its cells hold | prefix |
//! |---|---|---|
//! | root tablet | the rows that describe the METADATA tablets | `0:` |
//! | METADATA | the rows that describe the user's tablets | `1:` |
//! | the user's table | values | `2:` |
//!
//! The prefixes put all levels into one sorted key space, so the same code serves all tablets.
//!
//! A *tablet's row* is the record that describes the tablet (`metadata.rs`), not a row of the user.
//! It is stored one level up, under the tablet's *last* key. To find the tablet of the key `2:k5`,
//! a router therefore reads the first row at or after `1:k5`. To find the tablet that has this row,
//! it reads the first row at or after `0:k5`.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt;
use std::rc::Rc;

use seedbed_services::kv::Text;
use serde::{Deserialize, Serialize, Serializer};

/// Sorts after every key of a client. It ends each level, and each row of the user's table.
const END: &str = "\u{10FFFF}";

/// The length of a level's prefix.
const PREFIX_BYTES: usize = 2;

/// A key of at most this many bytes is compared as one number.
const HEAD_BYTES: usize = 7;

/// A level of the hierarchy of tablets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Level {
    Root,
    Metadata,
    User,
}

impl Level {
    /// The table key of a key in this level.
    pub fn key(self, key: &str) -> TableKey {
        let prefix = match self {
            Level::Root => "0:",
            Level::Metadata => "1:",
            Level::User => "2:",
        };
        TableKey::joined(prefix, key)
    }

    /// The last key of this level's last tablet.
    pub fn end(self) -> TableKey {
        self.key(END)
    }
}

/// A key with the prefix of its level. The default is the position before all keys.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(from = "Text")]
pub struct TableKey {
    /// The first seven bytes of `text`, padded with zeros, and then its length up to eight. It
    /// sorts like the text, and so decides most comparisons.
    head: u64,
    text: Rc<str>,
}

impl From<Text> for TableKey {
    fn from(text: Text) -> TableKey {
        TableKey::new(&text)
    }
}

impl Ord for TableKey {
    #[inline]
    fn cmp(&self, other: &TableKey) -> Ordering {
        match self.head.cmp(&other.head) {
            Ordering::Equal if self.text.len() > HEAD_BYTES => self.text.cmp(&other.text),
            order => order,
        }
    }
}

impl PartialOrd for TableKey {
    #[inline]
    fn partial_cmp(&self, other: &TableKey) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for TableKey {
    #[inline]
    fn eq(&self, other: &TableKey) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for TableKey {}

impl TableKey {
    fn new(text: &str) -> TableKey {
        let mut head = [0; HEAD_BYTES + 1];
        for (slot, byte) in head.iter_mut().zip(text.bytes()) {
            *slot = byte;
        }
        head[HEAD_BYTES] = text.len().min(HEAD_BYTES + 1) as u8;
        TableKey { head: u64::from_be_bytes(head), text: text.into() }
    }

    fn joined(first: &str, second: &str) -> TableKey {
        let mut text = String::with_capacity(first.len() + second.len());
        text.push_str(first);
        text.push_str(second);
        TableKey::new(&text)
    }

    pub(crate) fn level(&self) -> Level {
        match self.text.as_bytes().first() {
            Some(b'2') => Level::User,
            Some(b'1') => Level::Metadata,
            _ => Level::Root,
        }
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        self.text.as_bytes()
    }

    /// The key as a client knows it.
    pub(crate) fn without_level(&self) -> &str {
        self.text.get(PREFIX_BYTES..).unwrap_or_default()
    }

    /// Whether this is the last key of its level.
    pub(crate) fn is_end(&self) -> bool {
        self.without_level() == END
    }

    /// The same key one level up, where the row of its tablet is. `None` in the root tablet, whose
    /// row is in Chubby.
    pub(crate) fn parent(&self) -> Option<TableKey> {
        match self.level() {
            Level::User => Some(Level::Metadata.key(self.without_level())),
            Level::Metadata => Some(Level::Root.key(self.without_level())),
            Level::Root => None,
        }
    }

    /// The smallest key after this one.
    pub(crate) fn successor(&self) -> TableKey {
        match self.level() {
            _ if self.text.is_empty() => Level::Root.key(""),
            Level::Root if self.is_end() => Level::Metadata.key(""),
            Level::Metadata if self.is_end() => Level::User.key(""),
            _ => TableKey::joined(&self.text, "\0"),
        }
    }

    /// The last key that can belong to the same row. A user's key `row/column` shares its row with
    /// the other columns. Any other key is a row of its own.
    pub(crate) fn end_of_row(&self) -> TableKey {
        match self.without_level().split_once('/') {
            Some((row, _)) if self.level() == Level::User => {
                Level::User.key(&format!("{row}/{END}"))
            }
            _ => self.clone(),
        }
    }

    /// Names the tablet that ends at this key, such as `tablet up to k5`.
    pub(crate) fn tablet_name(&self) -> String {
        match self.level() {
            Level::Root => "root tablet".to_owned(),
            Level::Metadata if self.is_end() => "last METADATA tablet".to_owned(),
            Level::Metadata => format!("METADATA tablet up to {}", self.readable()),
            Level::User if self.is_end() => "last tablet".to_owned(),
            Level::User => format!("tablet up to {}", self.readable()),
        }
    }

    /// The key without its level, with words for the special characters.
    fn readable(&self) -> Cow<'_, str> {
        match self.without_level() {
            "" => "(start)".into(),
            END => "(end)".into(),
            // A trace formats every key of a host after each step, and most keys are plain.
            key if key.bytes().all(|byte| byte.is_ascii_graphic()) => key.into(),
            key => key.replace(END, "(end)").replace('\0', "(next)").into(),
        }
    }
}

impl fmt::Display for TableKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let level = match self.level() {
            Level::Root => "root:",
            Level::Metadata => "METADATA:",
            Level::User => "",
        };
        write!(f, "{level}{}", self.readable())
    }
}

/// Explanations show the keys in a host's state in the same words as those in messages.
impl Serialize for TableKey {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.collect_str(self)
        } else {
            self.text.serialize(serializer)
        }
    }
}

/// The keys from `first` to `last`, including both.
#[derive(Clone, Debug)]
pub(crate) struct KeyRange {
    pub first: TableKey,
    pub last: TableKey,
}

impl KeyRange {
    pub fn is_one_key(&self) -> bool {
        self.first == self.last
    }

    pub fn contains(&self, key: &TableKey) -> bool {
        self.first <= *key && *key <= self.last
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lookup_climbs_from_the_users_key_to_the_root_tablet() {
        let keys = std::iter::successors(Some(Level::User.key("k5")), TableKey::parent);
        let names: Vec<_> = keys.map(|key| key.to_string()).collect();
        assert_eq!(names, ["k5", "METADATA:k5", "root:k5"]);
    }

    #[test]
    fn keys_sort_like_their_text() {
        let mut texts = vec![String::new(), END.to_owned()];
        for start in ["2:", "2:k123", "2:k1234", "2:k12345"] {
            texts.extend(["", "\0", "\0\0", "a", "b", END].map(|end| format!("{start}{end}")));
        }
        for one in &texts {
            for other in &texts {
                let order = TableKey::new(one).cmp(&TableKey::new(other));
                assert_eq!(order, one.cmp(other), "{one:?} and {other:?}");
            }
        }
        assert_eq!(TableKey::default(), TableKey::new(""));
    }

    #[test]
    fn each_level_follows_the_one_above() {
        assert_eq!(TableKey::default().successor(), Level::Root.key(""));
        assert_eq!(Level::Root.end().successor(), Level::Metadata.key(""));
        assert_eq!(Level::Metadata.end().successor(), Level::User.key(""));
    }

    #[test]
    fn the_end_of_a_row_follows_all_its_columns() {
        let end = Level::User.key("row/a").end_of_row();
        assert!(Level::User.key("row/z") < end && end < Level::User.key("row2/a"));
        assert_eq!(end.tablet_name(), "tablet up to row/(end)");
    }
}
