//! A simulated multi-version database, with workloads like the benchmarks of Cobra and PolySI.
//!
//! The sessions run concurrently, one operation at a time. The history gives no hint of the commit
//! order: it has no times, it lists the sessions one after the other in a random order, and its
//! keys and values are renamed.

use std::collections::BTreeMap;

use seedbed_checkers::Process;
use seedbed_checkers_extra::transactions::{
    Completed, IsolationLevel, MicroOp, Seen, TransactionHistory, TransactionOp,
};

use super::rng::Rng;

pub type Access = MicroOp<u64, u64>;

/// The committed transactions of each session.
pub type Sessions = Vec<Vec<Vec<Access>>>;

/// How a transaction chooses its operations. `reads` is a percentage.
#[derive(Clone, Copy, Debug)]
pub enum Mix {
    /// Each operation is a read or a blind write, as in PolySI's general workloads.
    Operations { reads: usize },
    /// A transaction only reads or only writes, as in Cobra's BlindW.
    Transactions { reads: usize },
    /// Each operation reads a key, and may then write it, as in TPC-C, RUBiS and C-Twitter.
    Updates { reads: usize },
}

/// The popularity of the keys.
#[derive(Clone, Copy, Debug)]
pub enum Skew {
    Uniform,
    /// 80 % of the operations go to 20 % of the keys.
    Hotspot,
    /// The key of rank r is chosen with a probability proportional to 1 / r.
    Zipf,
}

/// The keys that a transaction validates when it commits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Engine {
    /// The keys that it read, unless it wrote nothing.
    Serializable,
    /// The keys that it wrote: the first committer wins.
    Snapshot,
    /// Both.
    Both,
}

#[derive(Clone, Copy, Debug)]
pub struct Workload {
    pub sessions: usize,
    pub transactions: usize,
    pub operations: usize,
    pub keys: usize,
    pub mix: Mix,
    pub skew: Skew,
    pub engine: Engine,
    /// A read-only transaction misses up to this many of the latest commits, as on a replica.
    pub lag: usize,
    pub anomaly: Option<Planted>,
}

/// An anomaly in the middle of a run. It shows only once the order of versions is considered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planted {
    /// Two readers see two writes in opposite orders. This violates snapshot isolation.
    LongFork,
    /// Two transactions each overwrite what the other one read. This violates serializability.
    WriteSkew,
    /// A session reads a value that it has overwritten. This violates the session levels.
    StaleRead,
}

impl Planted {
    /// Whether the anomaly violates a level of snapshot isolation or serializability.
    pub fn violates(self, level: IsolationLevel) -> bool {
        match self {
            Planted::LongFork => true,
            Planted::WriteSkew => level.implies(IsolationLevel::Serializable),
            Planted::StaleRead => level.implies(IsolationLevel::SessionReadAtomic),
        }
    }
}

#[derive(Clone, Copy)]
struct StoredVersion {
    commit: usize,
    value: u64,
}

struct OpenTransaction {
    /// The number of commits before the transaction began.
    snapshot: usize,
    accesses: Vec<Access>,
    /// The operations that the transaction still has to run.
    remaining: usize,
    /// Whether this is a read-only transaction of [`Mix::Transactions`].
    is_reader: bool,
}

struct Database {
    workload: Workload,
    rng: Rng,
    /// For each key, the sum of the weights up to it.
    weights: Vec<usize>,
    versions: BTreeMap<u64, Vec<StoredVersion>>,
    commits: usize,
}

/// Runs the workload until enough transactions have committed. Aborted ones are not recorded.
pub fn run(seed: u64, workload: Workload) -> Sessions {
    let mut database = Database::new(seed, workload);
    let mut sessions: Sessions = vec![Vec::new(); workload.sessions];
    let mut open: Vec<Option<OpenTransaction>> = sessions.iter().map(|_| None).collect();
    let mut anomaly = workload.anomaly;
    while database.commits < workload.transactions {
        if let Some(anomaly) = anomaly.take_if(|_| database.commits == workload.transactions / 2) {
            for (session, transactions) in planted(anomaly).into_iter().enumerate() {
                open[session] = None;
                sessions[session].extend(transactions);
            }
        }
        // The smaller of two draws, so that the sessions run at different speeds.
        let draws = [workload.sessions, 2 * workload.sessions].map(|end| database.rng.below(end));
        let session = draws[0].min(draws[1]);
        let mut transaction = open[session].take().unwrap_or_else(|| database.begin());
        if transaction.remaining > 0 {
            database.execute(&mut transaction);
            open[session] = Some(transaction);
        } else if database.commit(&transaction) {
            sessions[session].push(transaction.accesses);
        }
    }
    sessions
}

impl Database {
    fn new(seed: u64, workload: Workload) -> Database {
        let mut weights = Vec::new();
        let mut sum = 0;
        for rank in 1..=workload.keys {
            sum += match workload.skew {
                Skew::Hotspot if rank <= workload.keys / 5 => 16,
                Skew::Uniform | Skew::Hotspot => 1,
                Skew::Zipf => 10_000_000 / rank,
            };
            weights.push(sum);
        }
        Database { workload, rng: Rng(seed), weights, versions: BTreeMap::new(), commits: 0 }
    }

    fn begin(&mut self) -> OpenTransaction {
        let (Mix::Operations { reads } | Mix::Transactions { reads } | Mix::Updates { reads }) =
            self.workload.mix;
        let is_reader =
            self.rng.percent(reads) && matches!(self.workload.mix, Mix::Transactions { .. });
        let lag = if is_reader { self.rng.below(self.workload.lag + 1) } else { 0 };
        OpenTransaction {
            snapshot: self.commits.saturating_sub(lag),
            accesses: Vec::new(),
            remaining: self.workload.operations,
            is_reader,
        }
    }

    fn execute(&mut self, transaction: &mut OpenTransaction) {
        transaction.remaining -= 1;
        let draw = self.rng.below(self.weights[self.weights.len() - 1]);
        let key = scramble(self.weights.partition_point(|&sum| sum <= draw));
        let is_read = match self.workload.mix {
            Mix::Operations { reads } | Mix::Updates { reads } => self.rng.percent(reads),
            Mix::Transactions { .. } => transaction.is_reader,
        };
        if is_read || matches!(self.workload.mix, Mix::Updates { .. }) {
            let seen = self.read(transaction, key).map_or(Seen::Nothing, Seen::Value);
            transaction.accesses.push(MicroOp::Read(key, seen));
        }
        if !is_read {
            transaction.accesses.push(MicroOp::Write(key, self.rng.next()));
        }
    }

    fn read(&self, transaction: &OpenTransaction, key: u64) -> Option<u64> {
        let own = transaction.accesses.iter().rev().find_map(|access| match access {
            MicroOp::Write(written, value) if *written == key => Some(*value),
            _ => None,
        });
        own.or_else(|| {
            let mut versions = self.versions.get(&key)?.iter().rev();
            versions.find(|version| version.commit < transaction.snapshot).map(|found| found.value)
        })
    }

    fn commit(&mut self, transaction: &OpenTransaction) -> bool {
        let is_write = |access: &Access| matches!(access, MicroOp::Write(..));
        let has_writes = transaction.accesses.iter().any(is_write);
        let is_validated = |access: &&Access| match self.workload.engine {
            Engine::Serializable => has_writes && !is_write(access),
            Engine::Snapshot => is_write(access),
            Engine::Both => has_writes,
        };
        let has_changed = |access: &Access| {
            let newest = self.versions.get(access.key()).and_then(|versions| versions.last());
            newest.is_some_and(|version| version.commit >= transaction.snapshot)
        };
        if transaction.accesses.iter().filter(is_validated).any(has_changed) {
            return false;
        }
        for access in &transaction.accesses {
            if let &MicroOp::Write(key, value) = access {
                let version = StoredVersion { commit: self.commits, value };
                self.versions.entry(key).or_default().push(version);
            }
        }
        self.commits += 1;
        true
    }
}

/// A name for a key that does not reveal its popularity. Different ranks get different names.
fn scramble(rank: usize) -> u64 {
    Rng(u64::try_from(rank).unwrap()).next()
}

/// The transactions of an anomaly, with keys of their own.
fn planted(anomaly: Planted) -> Sessions {
    let [x, y] = [usize::MAX, usize::MAX - 1].map(scramble);
    let read = |key, value| MicroOp::Read(key, Seen::Value(value));
    let write = MicroOp::Write;
    let first = vec![write(x, 1), write(y, 1)];
    match anomaly {
        Planted::LongFork => vec![
            vec![first],
            vec![vec![read(x, 1), write(x, 2)]],
            vec![vec![read(y, 1), write(y, 2)]],
            vec![vec![read(x, 2), read(y, 1)]],
            vec![vec![read(x, 1), read(y, 2)]],
        ],
        Planted::WriteSkew => {
            vec![
                vec![first],
                vec![vec![read(x, 1), write(y, 2)]],
                vec![vec![read(y, 1), write(x, 2)]],
            ]
        }
        Planted::StaleRead => vec![vec![first, vec![write(x, 2)], vec![read(x, 1)]]],
    }
}

/// Lists the sessions in a random order, without times.
pub fn history(seed: u64, mut sessions: Sessions) -> TransactionHistory<u64, u64> {
    let mut rng = Rng(seed);
    sessions.sort_by_cached_key(|_| rng.next());
    let mut history = TransactionHistory::new();
    for (client, session) in (0..).zip(sessions) {
        for accesses in session {
            let op = TransactionOp::Transaction(accesses.clone());
            let id = history.invoke(Process::client(client), 0, op);
            history.ok(id, 0, Completed(accesses));
        }
    }
    history
}
