//! One type for all consistency and isolation levels.

use seedbed_checkers::weak::{ABOUT_CONVERGENCE, ConsistencyLevel as Weak, EVENTUAL_CONVERGENCE};
use seedbed_checkers_extra::transactions::IsolationLevel as Isolation;

/// The guarantee that a history is checked against.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Each operation takes effect at one instant between its invocation and its completion.
    Linearizable,
    /// A level of registers that is weaker than linearizability.
    Weak(Weak),
    /// Once writing stops, all reads agree.
    EventualConvergence,
    /// An isolation level of transactions.
    Isolation(Isolation),
    /// The rules of the model's own checker.
    Rules,
    /// The queue rules, ignoring order.
    Unordered,
    /// Like the lock rules, but the service may revoke a lock that is never released.
    Leases,
    /// The bank rules, allowing negative balances.
    Debts,
}

impl Level {
    /// Its name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Level::Linearizable => "linearizable",
            Level::Weak(level) => level.name(),
            Level::EventualConvergence => EVENTUAL_CONVERGENCE,
            Level::Isolation(level) => level.name(),
            Level::Rules => "rules",
            Level::Unordered => "unordered",
            Level::Leases => "leases",
            Level::Debts => "debts",
        }
    }

    /// A one-line description.
    pub fn about(self) -> &'static str {
        match self {
            Level::Linearizable => {
                "each operation takes effect at one instant between invocation and completion"
            }
            Level::Weak(level) => level.about(),
            Level::EventualConvergence => ABOUT_CONVERGENCE,
            Level::Isolation(level) => about_isolation(level),
            Level::Rules => "the rules of the model's own checker",
            Level::Unordered => "the queue rules, ignoring order",
            Level::Leases => "the lock rules, but a holder that never releases may lose the lock",
            Level::Debts => "the bank rules, allowing negative balances",
        }
    }

    /// Whether the level differs from a weaker one only by the order of operations in real time.
    pub(super) fn is_about_real_time(self) -> bool {
        match self {
            Level::Linearizable => true,
            Level::Isolation(level) => level.respects_real_time(),
            Level::Weak(_)
            | Level::EventualConvergence
            | Level::Rules
            | Level::Unordered
            | Level::Leases
            | Level::Debts => false,
        }
    }

    /// The table of the reference page that lists this level.
    pub(super) fn family(self) -> Family {
        match self {
            Level::Linearizable | Level::Weak(Weak::Sequential) => Family::Objects,
            Level::Weak(_) | Level::EventualConvergence => Family::Registers,
            Level::Isolation(_) => Family::Transactions,
            Level::Rules | Level::Unordered | Level::Leases | Level::Debts => Family::Rules,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Family {
    Objects,
    Registers,
    Transactions,
    Rules,
}

impl Family {
    pub(super) const ALL: [Family; 4] =
        [Family::Objects, Family::Registers, Family::Transactions, Family::Rules];

    pub(super) fn title(self) -> &'static str {
        match self {
            Family::Objects => "Object levels",
            Family::Registers => "Register levels",
            Family::Transactions => "Isolation levels",
            Family::Rules => "Model-specific rules",
        }
    }

    /// Describes the levels of this family and the cost of checking them.
    pub(super) fn about(self) -> &'static str {
        match self {
            Family::Objects => {
                "These levels apply to any model with a sequential specification. Both are \
                 NP-complete in general. With unique values, linearizability takes O(n log n) for \
                 registers, maps with puts or appends, sets, queues and locks. Other cases need a \
                 search, which stops when its budget runs out. For sequential consistency, the \
                 checker derives all forced orderings before it searches."
            }
            Family::Registers => {
                "These levels apply to reads and writes of registers, with or without keys, and \
                 to maps that use only get, put and delete. They consider the order within each \
                 process and ignore real time. The check is polynomial if no value is written \
                 twice to a key. Otherwise it is a search with a budget."
            }
            Family::Transactions => {
                "These levels come from Adya's thesis, from Elle, and from Biswas and Enea. The \
                 `session-` and `strong-session-` levels respect the order within each process. \
                 `strict-serializable` and the other `strong-` levels also respect real time. The \
                 check takes O(n) if the version order is known, as with lists. Read committed, \
                 monotonic atomic view, read atomic and causal always take polynomial time. \
                 Otherwise the check is a search with a budget, which needs no timestamps."
            }
            Family::Rules => {
                "These rules must hold in every interleaving. One O(n log n) pass counts \
                 anomalies: lost, stale and unread set elements; lost, duplicated and reordered \
                 queue values; counter reads out of bounds; locks held twice; wrong bank totals. \
                 A failure is always a real violation, but a pass does not prove \
                 linearizability."
            }
        }
    }
}

fn about_isolation(level: Isolation) -> &'static str {
    match level {
        Isolation::ReadUncommitted => "PL-1: no cycle of writes (G0)",
        Isolation::StrongSessionReadUncommitted => "PL-1 that respects sessions",
        Isolation::StrongReadUncommitted => "PL-1 that respects real time",
        Isolation::ReadCommitted => {
            "PL-2: no aborted reads, intermediate reads or circular information flow (G1)"
        }
        Isolation::StrongSessionReadCommitted => "PL-2 that respects sessions",
        Isolation::StrongReadCommitted => "PL-2 that respects real time",
        Isolation::CursorStability => "PL-2, and no update is lost",
        Isolation::MonotonicAtomicView => "once a transaction is observed, its writes stay visible",
        Isolation::SessionMonotonicAtomicView => {
            "monotonic atomic view, and a session commits in its order"
        }
        Isolation::ReadAtomic => "a transaction's writes are visible together or not at all",
        Isolation::SessionReadAtomic => "read atomic, and a session sees its own writes",
        Isolation::Causal => {
            "for transactions: each is visible only with all its causal predecessors"
        }
        Isolation::SessionCausal => "causal consistency that respects sessions",
        Isolation::Prefix => "every transaction reads from a prefix of one commit order",
        Isolation::SessionPrefix => "prefix consistency that respects sessions",
        Isolation::ConsistentView => "PL-2+: no cycle with exactly one anti-dependency (G-single)",
        Isolation::ParallelSnapshotIsolation => "PL-2+ that respects sessions",
        Isolation::SnapshotIsolation => "reads from a snapshot, and the first committer wins",
        Isolation::StrongSessionSnapshotIsolation => "snapshot isolation that respects sessions",
        Isolation::StrongSnapshotIsolation => "snapshot isolation that respects real time",
        Isolation::RepeatableRead => "PL-2.99: no cycle of dependencies on items (G2-item)",
        Isolation::Serializable => "PL-3: as if transactions had run one after the other (G2)",
        Isolation::StrongSessionSerializable => "serializable in an order that respects sessions",
        Isolation::StrictSerializable => "serializable in an order that respects real time",
    }
}
