//! Last-writer-wins registers and maps (Shapiro et al. 2011, section 3.2).

use std::fmt;

use seedbed_common::ScenarioDefaults;
use seedbed_common::generate::{Declaration, Json, between, json, one_of};
use seedbed_common::{Exemption, words};
use seedbed_services::kv::{Applied, Keys, Kv, KvOp, Text, VersionedValue};
use seedbed_services::kv::{generated_crowd, generated_load};
use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};

use crate::crdt::lattice::{Crdt, Outcome, Replica, describe_replica};

/// A Lamport timestamp. The replica breaks ties, so all hosts order two writes in the same way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Timestamp {
    time: u64,
    writer: Replica,
}

/// A last-writer-wins register with logical timestamps (Shapiro et al. 2011, specification 8). A
/// write supersedes every write that its host has seen. One of two concurrent writes is lost.
///
/// A host does not persist writes from its peers, so it forgets them in a crash. When a peer
/// resends such an old write, the old write can override one made just after the restart.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LwwRegister {
    timestamp: Timestamp,
    /// `None` if the key was deleted. The register stays, so that an older write cannot return.
    value: Option<VersionedValue>,
}

/// A key/value store with one [`LwwRegister`] per key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LwwMap {
    registers: VecMap<Text, LwwRegister>,
}

impl LwwMap {
    /// The local values of the keys that `op` may access.
    fn keys_accessed_by(&self, op: &KvOp) -> Keys {
        let accessed: Vec<&Text> = match op.plain() {
            KvOp::ReadAll | KvOp::Scan(..) => self.registers.keys().collect(),
            _ => op.read_key().into_iter().chain(op.changes()).collect(),
        };
        let mut keys = Keys::default();
        for key in accessed {
            if let Some(register) = self.registers.get(key) {
                keys.replace(key.clone(), register.value.clone());
            }
        }
        keys
    }

    /// A new write must win over the one that this host has, so its time is one higher.
    fn next_timestamp(&self, me: Replica, key: &Text) -> Timestamp {
        let latest = self.registers.get(key).map_or(0, |register| register.timestamp.time);
        Timestamp { time: latest + 1, writer: me }
    }
}

impl Crdt for LwwMap {
    type Service = Kv;
    const NAME: &'static str = "lww-map";
    const ABOUT: &'static str = "a replicated map in which the later write wins, by logical time";

    fn guarantees() -> Vec<&'static str> {
        vec!["eventual-convergence"]
    }

    fn exemptions() -> Vec<Exemption> {
        vec![Exemption::not_offered(&["configure"], "each host has all keys")]
    }

    fn generated_fields() -> Declaration {
        let bank = json!({ "bank": { "accounts": between(2, 10) } });
        let [plain, all] = generated_loads(&["versioned"]);
        let load = one_of([plain.clone(), plain, all.clone(), all, bank]);
        Declaration::new().workloads([load]).checks(["promised"]).crowds([generated_crowd()])
    }

    /// Runs the operation on a copy of the local values, and writes the results. A condition
    /// therefore sees only this host's values, and two hosts can both succeed.
    fn prepare(&self, me: Replica, op: &KvOp) -> Option<Outcome<Self>> {
        let before = self.keys_accessed_by(op);
        let mut after = before.clone();
        let reply = after.apply(op);
        if before == after {
            return Some(Outcome::read(reply));
        }
        let mut delta = LwwMap::default();
        for key in op.changes() {
            let timestamp = self.next_timestamp(me, key);
            let register = LwwRegister { timestamp, value: after.get(key).cloned() };
            delta.registers.insert(key.clone(), register);
        }
        let mut merged = self.clone();
        merged.merge(&delta);
        assert!(
            merged.keys_accessed_by(op) == after,
            "a write supersedes all that its host has seen"
        );
        Some(Outcome::update(reply, delta))
    }

    /// For each key, the higher timestamp wins.
    fn merge(&mut self, other: &Self) {
        for (key, theirs) in &other.registers {
            let ours = self.registers.get(key);
            if ours.is_none_or(|ours| theirs.timestamp > ours.timestamp) {
                self.registers.insert(key.clone(), theirs.clone());
            }
        }
    }

    /// Operations have no total order, so there is no position to report.
    fn item(&self) -> Option<Applied> {
        None
    }
}

/// Two workloads. The first has only `get` and `put`, so its final reads must return a written
/// value. The second has the operations that need only one key, and the `others`.
fn generated_loads(others: &[&str]) -> [Json; 2] {
    let operations =
        ["get", "append", "delete", "compare_and_set", "scan", "put_empty", "put_many", "siblings"];
    let mut all = generated_load(&[&operations, others].concat());
    all["kv"]["write_level"] = one_of([None, None, Some("quorum")]);
    [generated_load(&["get"]), all]
}

/// The only key of a [`SingleRegister`], as in workloads with `"keys": 1`.
const ONLY_KEY: &str = "k1";

/// A store with one [`LwwRegister`] under the key `k1`. It rejects all other keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SingleRegister(LwwMap);

impl Crdt for SingleRegister {
    type Service = Kv;
    const NAME: &'static str = "lww-register";
    const ABOUT: &'static str = "one replicated register in which the later write wins";

    fn guarantees() -> Vec<&'static str> {
        vec!["eventual-convergence"]
    }

    fn scenario_defaults() -> ScenarioDefaults {
        let load = json!({ "clients": 10, "rate": "10/s", "even": true, "keys": 1,
 "mix": { "get": 1, "put": 1 } });
        ScenarioDefaults { workloads: Some(json!([{ "kv": load }])), ..ScenarioDefaults::default() }
    }

    fn exemptions() -> Vec<Exemption> {
        let on_other_keys = ["transfer", "get-versioned", "put-versioned"];
        let mut all = LwwMap::exemptions();
        all.push(Exemption::not_offered(
            &on_other_keys,
            "their workloads need other keys than `k1`",
        ));
        all
    }

    fn generated_fields() -> Declaration {
        let mut loads = generated_loads(&[]);
        for load in &mut loads {
            load["kv"]["keys"] = json!(1);
        }
        Declaration::new().workloads([one_of(loads)]).checks(["promised"])
    }

    fn prepare(&self, me: Replica, op: &KvOp) -> Option<Outcome<Self>> {
        let mut keys = op.read_key().into_iter().chain(op.changes());
        if keys.any(|key| key != ONLY_KEY) {
            return None;
        }
        let Outcome { reply, delta } = self.0.prepare(me, op)?;
        Some(Outcome { reply, delta: delta.map(SingleRegister) })
    }

    fn merge(&mut self, other: &Self) {
        self.0.merge(&other.0);
    }

    fn item(&self) -> Option<Applied> {
        None
    }
}

/// For example `k1 = "a" at time 3 by n1/1, k2 deleted at time 1 by n2/1`.
impl fmt::Display for LwwMap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.registers.is_empty() {
            return f.write_str("no keys");
        }
        let describe = |(key, register): (&Text, &LwwRegister)| {
            let write = match &register.value {
                Some(versioned) => format!("= {:?}", versioned.value.as_str()),
                None => "deleted".to_owned(),
            };
            let Timestamp { time, writer } = register.timestamp;
            format!("{key} {write} at time {time} by {}", describe_replica(writer))
        };
        f.write_str(&words::list(self.registers.iter().map(describe)))
    }
}

impl fmt::Display for SingleRegister {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}
