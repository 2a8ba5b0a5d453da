//! Last-writer-wins registers and maps.

use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};

use super::lattice::{Crdt, Outcome, Replica};
use seedbed_common::services::kv::{Applied, Keys, Kv, KvOp, Text, VersionedValue};

/// A last-writer-wins register with logical timestamps (Shapiro et al. 2011, specification 8). A
/// write supersedes every write that its host has seen. One of two concurrent writes is lost.
///
/// A host does not persist writes from its peers, so it forgets them in a crash. When a peer
/// resends such an old write, the old write can override one made just after the restart.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LwwRegister {
    written: (u64, Replica),
    /// `None` if the key was deleted.
    held: Option<VersionedValue>,
}

impl LwwRegister {
    fn merge(&mut self, other: &LwwRegister) {
        if other.written > self.written {
            *self = other.clone();
        }
    }
}

/// A key/value store with one [`LwwRegister`] per key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LwwMap {
    registers: VecMap<Text, LwwRegister>,
}

impl LwwMap {
    /// The local values of the keys that `op` may access.
    fn seen_by(&self, op: &KvOp) -> Keys {
        let mut keys = Keys::default();
        let wanted: Vec<&Text> = match op.plain() {
            KvOp::ReadAll | KvOp::Scan(..) => self.registers.keys().collect(),
            _ => op.read_key().into_iter().chain(op.changes()).collect(),
        };
        for key in wanted {
            if let Some(register) = self.registers.get(key) {
                keys.replace(key.clone(), register.held.clone());
            }
        }
        keys
    }
}

impl Crdt for LwwMap {
    type Service = Kv;
    const NAME: &'static str = "lww-map";
    const ABOUT: &'static str = "a replicated map in which the later write wins, by logical time";

    fn prepare(&self, me: Replica, op: &KvOp) -> Option<Outcome<Self>> {
        let before = self.seen_by(op);
        let mut after = before.clone();
        let answer = after.apply(op);
        if before == after {
            return Some((answer, None));
        }
        let changed = op.changes().into_iter().map(|key| {
            let time = self.registers.get(key).map_or(0, |register| register.written.0);
            let written = (time + 1, me);
            (key.clone(), LwwRegister { written, held: after.get(key).cloned() })
        });
        Some((answer, Some(LwwMap { registers: changed.collect() })))
    }

    fn merge(&mut self, other: &Self) {
        for (key, theirs) in &other.registers {
            match self.registers.get_mut(key) {
                Some(register) => register.merge(theirs),
                None => {
                    self.registers.insert(key.clone(), theirs.clone());
                }
            }
        }
    }

    /// Operations have no total order, so there is no position to report.
    fn item(&self) -> Option<Applied> {
        None
    }
}

/// The only key of a [`SingleRegister`], as in workloads with `"keys": 1`.
const KEY: &str = "k1";

/// A store with one [`LwwRegister`] under the key `k1`. It rejects all other keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SingleRegister(LwwMap);

impl Crdt for SingleRegister {
    type Service = Kv;
    const NAME: &'static str = "lww-register";
    const ABOUT: &'static str = "one replicated register in which the later write wins";

    fn prepare(&self, me: Replica, op: &KvOp) -> Option<Outcome<Self>> {
        let is_known = |key: &Text| &**key == KEY;
        if !op.read_key().into_iter().chain(op.changes()).all(is_known) {
            return None;
        }
        let (answer, change) = self.0.prepare(me, op)?;
        Some((answer, change.map(SingleRegister)))
    }

    fn merge(&mut self, other: &Self) {
        self.0.merge(&other.0);
    }

    fn item(&self) -> Option<Applied> {
        None
    }
}
