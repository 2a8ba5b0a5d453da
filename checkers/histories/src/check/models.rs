//! The table of models.

use seedbed_checkers::history::HistoryError;
use seedbed_checkers::log::LogOp;
use seedbed_checkers::models::{
    CounterOp, KvOp, LockOp, QueueOp, RegisterOp, SetOp, StackOp, VersionedKvOp,
};
use seedbed_checkers::scans::BankOp;
use seedbed_checkers::value::Value;
use seedbed_checkers::weak::ConsistencyLevel as Weak;
use seedbed_checkers_extra::MessageOp;
use seedbed_checkers_extra::transactions::{IsolationLevel as Isolation, TransactionOp};

use super::levels::Level;
use super::{CheckConfig, CheckResult, etcd, objects, scanned, transactional};
use crate::etcd::EtcdRequest;
use crate::formats::Source;
use crate::formats::typed::{IdOp, Translate};

/// The kind of initial value that a model accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Initial {
    /// Any value. The default is nil.
    Value,
    /// An integer. The default is 0 for a counter, and the total of the first read for a bank.
    Number,
    /// The initial state is not configurable.
    Fixed,
}

/// A model that `seedbed check-history` can check histories against.
#[derive(Debug)]
pub struct ModelKind {
    /// Its name on the command line.
    pub name: &'static str,
    /// A one-line description.
    pub about: &'static str,
    /// The operation names in other tools' formats, each with a description of its value.
    pub operations: &'static [(&'static str, &'static str)],
    /// A short [`seedbed_checkers::json_lines`] history that uses every operation.
    pub example: &'static str,
    /// The allowed values of [`CheckConfig::initial`].
    pub initial: Initial,
    levels: fn() -> Vec<Level>,
    pub(super) check: fn(&Source, &CheckConfig) -> Result<CheckResult, HistoryError>,
}

impl ModelKind {
    /// Looks up a model by name.
    pub fn named(name: &str) -> Option<&'static ModelKind> {
        MODELS.iter().find(|model| model.name == name)
    }

    /// Whether the model has an operation of this name in any format.
    pub fn knows(&self, operation: &str) -> bool {
        let mut names = self.operations.iter().flat_map(|(names, _)| names.split(", "));
        names.any(|name| name == operation)
            || self.example.contains(&format!(r#""op":"{operation}""#))
            || self.example.contains(&format!(r#""op":{{"{operation}""#))
    }

    /// The supported levels. The first is the default.
    pub fn levels(&self) -> Vec<Level> {
        (self.levels)()
    }

    /// Looks up a level by name, ignoring case. Also accepts Adya's and Elle's names for isolation
    /// levels.
    pub fn level(&self, name: &str) -> Option<Level> {
        let levels = self.levels();
        let same = |level: &&Level| level.name().eq_ignore_ascii_case(name);
        let other =
            || name.parse().ok().map(Level::Isolation).filter(|parsed| levels.contains(parsed));
        levels.iter().find(same).copied().or_else(other)
    }
}

/// All models.
pub static MODELS: &[ModelKind] = &[
    ModelKind {
        name: "register",
        about: "a value that is read and written",
        operations: RegisterOp::<Value>::NAMES,
        example: include_str!("examples/register.jsonl"),
        initial: Initial::Value,
        levels: registers,
        check: objects::register,
    },
    ModelKind {
        name: "cas-register",
        about: "a register with compare-and-set",
        operations: RegisterOp::<Value>::NAMES,
        example: include_str!("examples/cas-register.jsonl"),
        initial: Initial::Value,
        levels: registers,
        check: objects::register,
    },
    ModelKind {
        name: "kv",
        about: "a map: get, put, append, delete, compare-and-set by key",
        operations: KvOp::<Value, Value>::NAMES,
        example: include_str!("examples/kv.jsonl"),
        initial: Initial::Value,
        levels: registers,
        check: objects::kv,
    },
    ModelKind {
        name: "versioned-kv",
        about: "a map whose puts are conditional on a version",
        operations: VersionedKvOp::<Value, Value>::NAMES,
        example: include_str!("examples/versioned-kv.jsonl"),
        initial: Initial::Fixed,
        levels: others,
        check: objects::versioned_kv,
    },
    ModelKind {
        name: "etcd",
        about: "the store of etcd: ranges, transactions, revisions, leases and compaction",
        operations: EtcdRequest::NAMES,
        example: include_str!("examples/etcd.jsonl"),
        initial: Initial::Fixed,
        levels: || vec![Level::Linearizable],
        check: etcd::etcd,
    },
    ModelKind {
        name: "counter",
        about: "a counter: add, read",
        operations: CounterOp::NAMES,
        example: include_str!("examples/counter.jsonl"),
        initial: Initial::Number,
        levels: || [with_rules(), vec![Level::EventualConvergence]].concat(),
        check: objects::counter,
    },
    ModelKind {
        name: "set",
        about: "a set: add, remove, contains, read",
        operations: SetOp::<Value>::NAMES,
        example: include_str!("examples/set.jsonl"),
        initial: Initial::Fixed,
        levels: with_rules,
        check: objects::set,
    },
    ModelKind {
        name: "queue",
        about: "a first-in first-out queue",
        operations: QueueOp::<Value>::NAMES,
        example: include_str!("examples/queue.jsonl"),
        initial: Initial::Fixed,
        levels: of_queues,
        check: objects::queue,
    },
    ModelKind {
        name: "stack",
        about: "a last-in first-out stack",
        operations: StackOp::<Value>::NAMES,
        example: include_str!("examples/stack.jsonl"),
        initial: Initial::Fixed,
        levels: others,
        check: objects::stack,
    },
    ModelKind {
        name: "lock",
        about: "a lock that is acquired and released",
        operations: LockOp::NAMES,
        example: include_str!("examples/lock.jsonl"),
        initial: Initial::Fixed,
        levels: of_locks,
        check: objects::lock,
    },
    ModelKind {
        name: "list-append",
        about: "transactions that append to lists and read them",
        operations: TransactionOp::<Value, Value>::NAMES,
        example: include_str!("examples/list-append.jsonl"),
        initial: Initial::Fixed,
        levels: isolation,
        check: transactional::transactions,
    },
    ModelKind {
        name: "rw-register",
        about: "transactions that write registers and read them",
        operations: TransactionOp::<Value, Value>::NAMES,
        example: include_str!("examples/rw-register.jsonl"),
        initial: Initial::Value,
        levels: isolation,
        check: transactional::transactions,
    },
    ModelKind {
        name: "log",
        about: "a replicated log: append, read",
        operations: LogOp::<Value>::NAMES,
        example: include_str!("examples/log.jsonl"),
        initial: Initial::Fixed,
        levels: rules,
        check: scanned::of_log,
    },
    ModelKind {
        name: "message-log",
        about: "messages by key and offset: send, poll",
        operations: MessageOp::<Value, Value>::NAMES,
        example: include_str!("examples/message-log.jsonl"),
        initial: Initial::Fixed,
        levels: rules,
        check: scanned::of_messages,
    },
    ModelKind {
        name: "bank",
        about: "accounts with transfers that preserve the total",
        operations: BankOp::<Value>::NAMES,
        example: include_str!("examples/bank.jsonl"),
        initial: Initial::Number,
        levels: || vec![Level::Rules, Level::Debts],
        check: scanned::of_bank,
    },
    ModelKind {
        name: "unique-ids",
        about: "a generator of unique identifiers",
        operations: IdOp::NAMES,
        example: include_str!("examples/unique-ids.jsonl"),
        initial: Initial::Fixed,
        levels: rules,
        check: scanned::of_ids,
    },
];

fn registers() -> Vec<Level> {
    let weaker = Weak::ALL.into_iter().map(Level::Weak);
    [Level::Linearizable].into_iter().chain(weaker).chain([Level::EventualConvergence]).collect()
}

fn others() -> Vec<Level> {
    vec![Level::Linearizable, Level::Weak(Weak::Sequential)]
}

/// Strict serializability comes first because it is also Jepsen's default.
fn isolation() -> Vec<Level> {
    Isolation::ALL.into_iter().rev().map(Level::Isolation).collect()
}

fn with_rules() -> Vec<Level> {
    [others(), rules()].concat()
}

fn of_queues() -> Vec<Level> {
    [with_rules(), vec![Level::Unordered]].concat()
}

fn of_locks() -> Vec<Level> {
    [with_rules(), vec![Level::Leases]].concat()
}

fn rules() -> Vec<Level> {
    vec![Level::Rules]
}
