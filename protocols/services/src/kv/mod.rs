//! The `kv` service: a map from strings to strings.
//!
//! [`Keys::apply`] executes any operation on a local map, and [`Sessions`] deduplicates retries.
//! A store with both needs to add only replication. [`KvOnLog`] builds one from any replicated log.
//!
//! # Operations
//!
//! | [`KvOp`] | [`KvRet`] | in scripts |
//! |---|---|---|
//! | `Get` | `Value` | `{"get": "x"}` |
//! | `Put` | `Done` | `{"put": ["x", "1"]}` |
//! | `Append` | `Done` | `{"append": ["x", "1"]}` |
//! | `Delete` | `Done` | `{"delete": "x"}` |
//! | `CompareAndSet` | `Done` or `Refused` | `{"compare_and_set": ["x", "1", "2"]}` |
//! | `ReadAll` | `All` or `AllSiblings` | `"read-all"` |
//! | `Scan` | `All` | `{"scan": ["a", "z"]}` |
//! | `Transfer` | `Done` | `{"transfer": ["x", "y", 5]}` |
//! | `PutMany` | `Done` | `{"put_many": ["x", "1", "y", "2"]}` |
//! | `GetVersioned` | `Versioned` or `NoKey` | `{"get_versioned": "x"}` |
//! | `PutVersioned` | `Done`, `Refused` or `NoKey` | `{"put_versioned": ["x", "1", 0]}` |
//! | `Read` | `Siblings` | `{"read": "x"}` |
//! | `Write` | `Done` | `{"write": ["x", "1"]}` |
//! | `With` | that of the inner operation | `{"with": ["quorum", {"get": "x"}]}` |
//! | `Configure` | see [`ShardOp`] | `{"configure": {"join": [1]}}` |
//!
//! - A missing key reads as the empty string, whether it was deleted or never written.
//! - Every write increments the key's *version*, and a put can be conditional on it. If several
//!   clients put with the same version, only one succeeds.
//! - A store may keep concurrent values of a key as *siblings*. `Read` returns all of them, with
//!   a context. A `Write` with that context replaces exactly those siblings.
//!
//! # Delivered items
//!
//! A store that orders all operations delivers an [`Applied`] at each host for each operation
//! that the host applies, in index order. The script step `committed` waits for these items.
//! The invariants `state-machine-safety` and `applied-in-order` compare them. Other stores deliver
//! nothing.
//!
//! # Retries
//!
//! A client repeats an unanswered operation with the same id, perhaps at another host. The
//! operation must take effect at most once, and a repetition must get the first result.
//!
//! A store without sessions can answer with
//! [`DoneWithoutDedup`](seedbed_sim::Answer::DoneWithoutDedup). If an earlier attempt may have
//! taken effect, the operation then ends as `info` (`ErrMaybe` in MIT 6.5840, lab 2 of 2025).
//!
//! # Workloads
//!
//! | name | operations |
//! |---|---|
//! | `kv` | by default `Get`, `Put`, `Append` and `CompareAndSet`, with unique values |
//! | `bank` | `Transfer` and `ReadAll` |
//! | `lock` | a lock made of `CompareAndSet` or `PutVersioned` |
//! | `cart` | changes of one shared set, by default with `Read` and `Write` |
//! | `write-then-read` | a write at the first host, then a read at the second |
//! | `reshard` | `Configure` |
//!
//! # Final operations
//!
//! Every client sends `ReadAll` to every host. Each reply must reflect all writes that were
//! acknowledged before. A host may redirect the read, unless the protocol's contract has
//! `serves_reads_on_every_host`.
//!
//! # Checks
//!
//! Each consistency model is a check of its own. A store promises `linearizable`, unless it lists
//! other checks in its [`Protocol::contract`].
//!
//! | name | demands |
//! |---|---|
//! | `linearizable` | Each key behaves like a single copy that executes one operation at a time. |
//! | `sequential` | One total order of all operations respects the order of each process. |
//! | `causal-memory` | Each process sees an order of the writes that respects causality. |
//! | `causal-convergence` | All processes see the same causal order of writes. |
//! | `causal` | No read returns a value that was overwritten in its causal past. |
//! | `pram` | Each process sees the writes of any other process in program order. |
//! | `sessions` | The session guarantees hold for `Get`, `Put` and `Delete`. |
//! | `read-your-writes` | A process sees its own writes. |
//! | `monotonic-reads` | A process never reads an older value after a newer one. |
//! | `monotonic-writes` | The writes of each process become visible in program order. |
//! | `writes-follow-reads` | A write is ordered after the writes that its process had read. |
//! | `eventual-convergence` | Reads after the last write of their key agree. |
//! | `no-stale-reads` | No `Get` misses a newer `Put` or `Delete`, acknowledged before it began. |
//!
//! The other checks each belong to one workload, which brings them to any linearizable store. A
//! cart that is rewritten needs siblings instead, and `nothing-revived` must be named.
//!
//! | name | workload | demands |
//! |---|---|---|
//! | `bank` | `bank` | Every read of all accounts finds the same total. |
//! | `mutual-exclusion` | `lock` | No two clients hold the lock at the same time. |
//! | `nothing-lost` | `cart` | The final cart has every acknowledged addition. |
//! | `nothing-revived` | `cart` | The final cart has no removed number. |
//! | `reads-sound` | `cart` | The final cart has no number whose addition failed. |
//!
//! # Offered by
//!
//! - With consensus: `kv` (on Raft), `multi-paxos`, `sharded-kv` and `bigtable`.
//! - With quorums: `dynamo` and `cassandra`.
//! - Others: `primary-backup`, `last-writer-wins`, `lww-map`, `lww-register`, `shared-memory` and
//!   `memcache`.

mod accounts;
mod cart;
mod generated;
mod history;
mod keys;
mod load;
mod lock;
mod on_log;
mod parse;
mod probe;
mod sessions;
mod shards;
mod staleness;

use std::fmt;

use seedbed_checkers::HistoryError;
use seedbed_sim::{NodeId, Retry, Service, Target, VecMap, codec};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use smol_str::SmolStr;

pub use generated::{generated_crowd, generated_load, with_all_operations};
pub use keys::{Keys, VersionedValue};
pub use on_log::KvOnLog;
pub use sessions::Sessions;
pub use shards::{ShardConfig, ShardOp};

use crate::ordered::{self, EntryContent, Position};
use seedbed_common::compile_once;
use seedbed_common::generate::Declaration;
use seedbed_common::parts::causality::CausalContext;
use seedbed_common::words::bracketed;
use seedbed_common::{
    CheckKind, HistoryMeasure, HistoryRecord, OptionsError, Picture, Properties, Protocol,
    ShapeKind, TestableService, Tile, WorkloadCheck, WorkloadKind,
};

/// The `kv` service.
#[derive(Debug)]
pub enum Kv {}

/// A key or a value. Short strings are stored inline, and long ones are reference-counted.
pub type Text = SmolStr;

/// A client operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum KvOp {
    /// Return the key's value.
    Get(Text),
    /// Replace the key's value.
    Put(Text, Text),
    /// Append to the key's value.
    Append(Text, Text),
    /// Delete the key.
    Delete(Text),
    /// Set the key to a new value if it has the expected one: (key, expected, new).
    CompareAndSet(Text, Text, Text),
    /// Move an amount from the first account to the second. An account is a key with an integer
    /// value, which may be negative. A missing account holds 0.
    Transfer(Text, Text, u64),
    /// Return all keys with their values.
    ReadAll,
    /// Return the key's value and its version.
    GetVersioned(Text),
    /// Replace the key's value if it has this version. Version 0 requires a missing key.
    PutVersioned(Text, Text, u64),
    /// Return all siblings of the key, with their context.
    Read(Text),
    /// Replace the siblings that the context covers. A store without siblings ignores the context.
    Write(Text, Text, Box<CausalContext>),
    /// Replace the values of several keys. In Cassandra, they must be columns of one row.
    PutMany(Vec<(Text, Text)>),
    /// Execute the operation at a consistency level. Stores other than Cassandra ignore the level.
    With(Consistency, Box<KvOp>),
    /// An operator's request. Only a sharded store executes it.
    Configure(Box<ShardOp>),
    /// Return the keys from the first up to, but excluding, the second. An empty end has no limit.
    Scan(Text, Text),
}

/// How many replicas must answer a request, in Cassandra's terms.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Consistency {
    /// One replica.
    One,
    /// A majority of the replicas.
    Quorum,
    /// A majority of the replicas in the coordinator's zone.
    LocalQuorum,
    /// Every replica.
    All,
    /// A majority, through Paxos.
    Serial,
}

/// The result of a completed operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum KvRet {
    /// The value read.
    Value(Text),
    /// The operation succeeded.
    Done,
    /// The expected value or version did not match, so nothing changed.
    Refused,
    /// The result of `ReadAll` and `Scan`.
    All(Keys),
    /// A value, and its version.
    Versioned(Text, u64),
    /// The key is missing, and so has no version.
    NoKey,
    /// The siblings of a key, newest first, and their context.
    Siblings(Vec<Text>, Box<CausalContext>),
    /// The result of `ReadAll` in a store with siblings. The newest sibling comes first.
    AllSiblings(VecMap<Text, Vec<Text>>),
    /// The result of [`ShardOp::Query`].
    Config(Box<ShardConfig>),
}

/// The item that a store delivers after it applies an operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Applied {
    /// The position of the operation in the total order, from 1. There may be gaps.
    pub index: u64,
    /// The operation, or `None` if the store installed a snapshot up to `index`.
    pub op: Option<KvOp>,
}

/// The format in traces: `delete x as applied at index 3`.
impl fmt::Display for Applied {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.op {
            Some(op) => write!(f, "{op} as applied at index {}", self.index),
            None => write!(f, "a snapshot as applied up to index {}", self.index),
        }
    }
}

impl KvOp {
    /// The operation without its consistency level.
    pub fn plain(&self) -> &KvOp {
        if let KvOp::With(_, op) = self { op.plain() } else { self }
    }

    /// The key of a single-key read.
    pub fn read_key(&self) -> Option<&Text> {
        match self.plain() {
            KvOp::Get(key) | KvOp::GetVersioned(key) | KvOp::Read(key) => Some(key),
            _ => None,
        }
    }

    /// The keys that the operation may change.
    pub fn changes(&self) -> Vec<&Text> {
        match self {
            KvOp::Get(_) | KvOp::GetVersioned(_) | KvOp::Read(_) | KvOp::ReadAll => Vec::new(),
            KvOp::Configure(_) | KvOp::Scan(..) => Vec::new(),
            KvOp::Put(key, _)
            | KvOp::Append(key, _)
            | KvOp::Delete(key)
            | KvOp::CompareAndSet(key, ..)
            | KvOp::Write(key, ..)
            | KvOp::PutVersioned(key, ..) => vec![key],
            KvOp::PutMany(pairs) => pairs.iter().map(|(key, _)| key).collect(),
            KvOp::With(_, op) => op.changes(),
            KvOp::Transfer(from, to, _) => vec![from, to],
        }
    }

    /// Whether the operation is `ReadAll`, or a `Scan` that includes the key.
    pub fn scans(&self, key: &str) -> bool {
        match self.plain() {
            KvOp::Scan(from, to) => **from <= *key && (to.is_empty() || *key < **to),
            op => *op == KvOp::ReadAll,
        }
    }

    /// Whether the operation is read-only.
    pub fn is_read(&self) -> bool {
        self.read_key().is_some() || matches!(self.plain(), KvOp::ReadAll | KvOp::Scan(..))
    }
}

impl fmt::Display for KvOp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            KvOp::Get(key) => write!(f, "get {key}"),
            KvOp::Put(key, value) => write!(f, "put {key} {value:?}"),
            KvOp::Append(key, value) => write!(f, "append {key} {value:?}"),
            KvOp::Delete(key) => write!(f, "delete {key}"),
            KvOp::CompareAndSet(key, old, new) => write!(f, "set {key} from {old:?} to {new:?}"),
            KvOp::Transfer(from, to, amount) => write!(f, "transfer {amount} from {from} to {to}"),
            KvOp::ReadAll => f.write_str("read all"),
            KvOp::Scan(from, to) => write!(f, "scan from {from:?} to {to:?}"),
            KvOp::GetVersioned(key) => write!(f, "get {key} and its version"),
            KvOp::PutVersioned(key, value, version) => {
                write!(f, "put {key} {value:?} at version {version}")
            }
            KvOp::Read(key) => write!(f, "read the siblings of {key}"),
            KvOp::Write(key, value, _) => write!(f, "write {key} {value:?}"),
            KvOp::PutMany(pairs) => {
                let pairs = pairs.iter().map(|(key, value)| format!("{key} {value:?}"));
                write!(f, "put {}", bracketed(pairs))
            }
            KvOp::Configure(op) => op.fmt(f),
            KvOp::With(level, op) => write!(f, "{op} at level {level}"),
        }
    }
}

impl fmt::Display for Consistency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Consistency::One => "ONE",
            Consistency::Quorum => "QUORUM",
            Consistency::LocalQuorum => "LOCAL_QUORUM",
            Consistency::All => "ALL",
            Consistency::Serial => "SERIAL",
        })
    }
}

impl fmt::Display for KvRet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quoted = |values: &[Text]| bracketed(values.iter().map(|value| format!("{value:?}")));
        match self {
            KvRet::Value(value) => write!(f, "{value:?}"),
            KvRet::Done => f.write_str("done"),
            KvRet::Refused => f.write_str("refused"),
            KvRet::All(keys) => {
                let pairs = keys.iter().map(|(key, held)| format!("{key} {:?}", held.value));
                f.write_str(&bracketed(pairs))
            }
            KvRet::Versioned(value, version) => write!(f, "{value:?} at version {version}"),
            KvRet::NoKey => f.write_str("no such key"),
            KvRet::Siblings(values, _) => write!(f, "siblings {}", quoted(values)),
            KvRet::AllSiblings(keys) => {
                let pairs = keys.iter().map(|(key, values)| format!("{key} {}", quoted(values)));
                f.write_str(&bracketed(pairs))
            }
            KvRet::Config(config) => config.fmt(f),
        }
    }
}

/// The checks of a workload that every linearizable store passes.
fn if_linearizable(names: &[&'static str]) -> Vec<WorkloadCheck> {
    names.iter().map(|name| WorkloadCheck { name, follows_from: "linearizable" }).collect()
}

impl Service for Kv {
    const NAME: &'static str = "kv";
    type Op = KvOp;
    type Ret = KvRet;
    type Item = Applied;
    const RETRY: Retry = Retry::SameOperation;

    fn describe_op(op: &KvOp) -> String {
        op.to_string()
    }

    fn describe_ret(ret: &KvRet) -> String {
        ret.to_string()
    }

    fn describe_item(item: &Applied) -> String {
        item.to_string()
    }
}

impl TestableService for Kv {
    const ABOUT: &'static str = "a key/value store";
    const IS_READ: Option<fn(&Self::Op) -> bool> = Some(KvOp::is_read);
    const EXAMPLES: &'static [&'static str] = &["put x #", "get x", "put y #", "get y"];

    compile_once!();

    fn workloads() -> Vec<WorkloadKind<Self>> {
        vec![
            load::workload(),
            accounts::workload(),
            lock::workload(),
            cart::workload(),
            probe::workload(),
            shards::workload(),
        ]
    }

    /// Every store has these two operations, and the measures of staleness need them alone.
    fn default_options() -> Value {
        serde_json::json!({ "mix": { "get": 1, "put": 1 } })
    }

    fn final_operations(members: &[NodeId]) -> Vec<(KvOp, Target)> {
        members.iter().map(|host| (KvOp::ReadAll, Target::Preferred(*host))).collect()
    }

    fn is_observation(op: &KvOp, ret: &KvRet) -> bool {
        let is_conditional = matches!(op.plain(), KvOp::CompareAndSet(..) | KvOp::PutVersioned(..));
        is_conditional || *ret != KvRet::Done
    }

    fn checks() -> Vec<CheckKind<Self>> {
        let mut checks = vec![history::linearizable(), history::sessions()];
        checks.extend(history::weak_levels());
        checks.extend([staleness::check(), accounts::check(), lock::check()]);
        checks.extend(cart::checks());
        // The store begins empty, so deletes alone change nothing.
        let is_write =
            |op: &KvOp| !matches!(op.plain(), KvOp::Delete(_)) && !op.changes().is_empty();
        checks.into_iter().map(|check| check.needing_write(is_write)).collect()
    }

    fn history_measures() -> Vec<HistoryMeasure<Self>> {
        let others = staleness::measures().into_iter().chain(cart::measures());
        others.chain([history::strongest_level()]).collect()
    }

    fn history_text(records: &[HistoryRecord<Kv>]) -> Result<String, HistoryError> {
        history::text(records)
    }

    fn parse_op(value: &Value) -> Result<KvOp, OptionsError> {
        parse::parse(value)
    }

    fn committed(item: &Applied) -> Option<(u64, Value)> {
        Some((item.index, parse::to_script(item.op.as_ref()?)))
    }

    fn caught_up(item: &Applied) -> Option<u64> {
        item.op.is_none().then_some(item.index)
    }

    fn guarantees() -> Vec<&'static str> {
        vec!["linearizable"]
    }

    fn properties<P: Protocol<Service = Kv>>(_: &[&str]) -> Properties<P> {
        let content_of = |applied: &Applied| {
            let digest = codec::digest_of(applied.op.as_ref()?);
            Some(EntryContent { index: applied.index, digest, term: None })
        };
        let position_of = |applied: &Applied| match applied.op {
            Some(_) => Position::Operation(applied.index),
            None => Position::Snapshot(applied.index),
        };
        let invariants =
            vec![ordered::state_machine_safety(content_of), ordered::applied_in_order(position_of)];
        Properties { invariants, ..Properties::default() }
    }

    fn generated_fields(guarantees: &[&str]) -> Declaration {
        generated::fields(guarantees)
    }

    fn view(applied: &Applied, picture: &mut Picture) {
        let tile = applied.op.as_ref().map_or_else(|| Tile::new("snapshot"), Tile::new);
        picture.shape("applied operations", ShapeKind::Row).set(applied.index, tile.done());
    }
}
