//! The state machine of the `kv` service.

use std::collections::BTreeMap;

use seedbed_common::{Picture, Tile};
use serde::{Deserialize, Serialize};

use super::{KvOp, KvRet, Text};

/// Keys with their values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Keys(BTreeMap<Text, VersionedValue>);

/// The value and version of a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionedValue {
    /// The value.
    pub value: Text,
    /// The number of writes to the key. Deleting the key resets the count.
    pub version: u64,
}

impl Keys {
    /// The value of a key, or the empty string if it is missing.
    pub fn value(&self, key: &str) -> &str {
        self.get(key).map_or("", |held| &held.value)
    }

    /// The value and version of a key, if it exists.
    pub fn get(&self, key: &str) -> Option<&VersionedValue> {
        self.0.get(key)
    }

    /// All entries, sorted by key.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&Text, &VersionedValue)> {
        self.0.iter()
    }

    /// Sets the entry of a key, or removes it if `held` is `None`.
    pub fn replace(&mut self, key: Text, held: Option<VersionedValue>) {
        match held {
            Some(held) => self.0.insert(key, held),
            None => self.0.remove(&key),
        };
    }

    /// Applies an operation and returns its result.
    pub fn apply(&mut self, op: &KvOp) -> KvRet {
        match op {
            KvOp::Get(_) | KvOp::ReadAll | KvOp::GetVersioned(_) | KvOp::Read(_) => {
                return self.read(op);
            }
            KvOp::Scan(..) => return self.read(op),
            KvOp::With(_, op) => return self.apply(op),
            KvOp::Configure(_) => return KvRet::Refused,
            KvOp::Put(key, value) | KvOp::Write(key, value, _) => self.set(key, value.clone()),
            KvOp::PutMany(pairs) => {
                for (key, value) in pairs {
                    self.set(key, value.clone());
                }
            }
            KvOp::Append(key, more) => {
                let value = [self.value(key), more].concat();
                self.set(key, value.into());
            }
            KvOp::Delete(key) => self.replace(key.clone(), None),
            KvOp::CompareAndSet(key, old, _) if self.value(key) != &**old => return KvRet::Refused,
            KvOp::CompareAndSet(key, _, new) => self.set(key, new.clone()),
            KvOp::PutVersioned(key, value, version) => {
                let present = self.get(key).map(|held| held.version);
                match present {
                    None if *version > 0 => return KvRet::NoKey,
                    Some(present) if present != *version => return KvRet::Refused,
                    // Store even an empty value, so that its version survives.
                    None | Some(_) => self.insert(key, value.clone()),
                }
            }
            KvOp::Transfer(from, to, amount) => self.transfer(from, to, *amount),
        }
        KvRet::Done
    }

    /// Returns the result of a read-only operation.
    ///
    /// # Panics
    /// If `op` is not read-only.
    pub fn read(&self, op: &KvOp) -> KvRet {
        match op.plain() {
            KvOp::Read(key) => {
                let value = self.get(key).map(|held| held.value.clone());
                KvRet::Siblings(value.into_iter().collect(), Box::default())
            }
            KvOp::Get(key) => KvRet::Value(self.value(key).into()),
            KvOp::ReadAll => KvRet::All(self.clone()),
            KvOp::Scan(..) => {
                let mut keys = self.clone();
                keys.0.retain(|key, _| op.scans(key));
                KvRet::All(keys)
            }
            KvOp::GetVersioned(key) => match self.get(key) {
                Some(held) => KvRet::Versioned(held.value.clone(), held.version),
                None => KvRet::NoKey,
            },
            _ => panic!("`{op}` is not a read"),
        }
    }

    /// Setting the empty string removes the key.
    fn set(&mut self, key: &Text, value: Text) {
        if value.is_empty() {
            self.0.remove(key);
        } else {
            self.insert(key, value);
        }
    }

    fn insert(&mut self, key: &Text, value: Text) {
        if let Some(held) = self.0.get_mut(key) {
            *held = VersionedValue { value, version: held.version + 1 };
        } else {
            self.0.insert(key.clone(), VersionedValue { value, version: 1 });
        }
    }

    fn transfer(&mut self, from: &Text, to: &Text, amount: u64) {
        if from == to {
            return;
        }
        let balance = |key: &str| self.value(key).parse::<i64>().unwrap_or_default();
        let amount = i64::try_from(amount).unwrap_or(i64::MAX);
        let from_balance = balance(from).saturating_sub(amount);
        let to_balance = balance(to).saturating_add(amount);
        self.set(from, from_balance.to_string().into());
        self.set(to, to_balance.to_string().into());
    }

    /// Draws the keys as a table.
    pub fn draw(&self, picture: &mut Picture) {
        picture.table_of("keys: value and version", self.iter(), |held| {
            Tile::new(&held.value).note(format_args!("v{}", held.version)).color(held.version)
        });
    }
}
