//! Brute-force reference implementations of the isolation levels, independent of the checker.
//!
//! There are two definitions. Each tries every choice of which `info` transactions committed. A
//! level holds if:
//! - Adya: some version order gives a serialization graph with no forbidden cycle.
//! - Biswas and Enea: some commit order satisfies the level's axiom.

use std::collections::BTreeMap;

use seedbed_checkers_extra::transactions::{IsolationLevel, MicroOp, Seen};

use super::history::{Txn, TxnOutcome};
use super::relation::{Relation, permutations};

/// A version: `None` is the initial state.
type Version = Option<i64>;

struct Read {
    txn: usize,
    position: usize,
    key: String,
    state: Vec<i64>,
}

impl Read {
    fn version(&self) -> Version {
        self.state.last().copied()
    }
}

/// A history with one choice of committed transactions.
struct World<'t> {
    txns: &'t [Txn],
    committed: Vec<usize>,
    /// Maps (key, value) to the writer, and whether this was its last write to the key.
    writers: BTreeMap<(String, i64), (usize, bool)>,
    /// The committed (transaction, value) pairs of each key, in program order.
    written: BTreeMap<String, Vec<(usize, i64)>>,
    reads: Vec<Read>,
    session: Relation,
    real_time: Relation,
    lists: bool,
}

/// Anomalies that do not depend on the version or commit order.
#[derive(Clone, Copy, Default)]
struct Flaws {
    /// Forbidden at every level.
    nonsense: bool,
    /// Forbidden at read committed and above.
    dirty: bool,
    /// Forbidden at read atomic and above.
    internal: bool,
}

/// Decides each level with Adya's dependency graphs.
pub fn adya(txns: &[Txn], lists: bool) -> BTreeMap<IsolationLevel, bool> {
    over_worlds(txns, lists, |world, holds| {
        let flaws = world.flaws();
        if flaws.nonsense {
            return;
        }
        let (orders, contradictory) = world.version_orders();
        for order in &orders {
            let graph = world.graph(order);
            for (&level, held) in holds.iter_mut().filter(|(_, held)| !**held) {
                let strict = !is_uncommitted(level);
                let spoilt = strict && (flaws.dirty || contradictory)
                    || needs_internal(level) && flaws.internal;
                *held = !spoilt && graph.keeps(level, world);
            }
        }
    })
}

/// Decides each level with the commit-order axioms. Omits levels that have no axiom.
pub fn axioms(txns: &[Txn], lists: bool) -> BTreeMap<IsolationLevel, bool> {
    let mut verdicts = over_worlds(txns, lists, |world, holds| {
        let flaws = world.flaws();
        if flaws.nonsense || flaws.dirty {
            return;
        }
        for order in permutations(&world.committed) {
            if !world.fits(&order) {
                continue;
            }
            for (&level, held) in
                holds.iter_mut().filter(|(level, held)| !**held && has_axiom(**level))
            {
                *held =
                    !(needs_internal(level) && flaws.internal) && world.keeps_axiom(level, &order);
            }
        }
    });
    verdicts.retain(|&level, _| has_axiom(level));
    verdicts
}

fn is_uncommitted(level: IsolationLevel) -> bool {
    matches!(
        level,
        IsolationLevel::ReadUncommitted
            | IsolationLevel::StrongSessionReadUncommitted
            | IsolationLevel::StrongReadUncommitted
    )
}

fn needs_internal(level: IsolationLevel) -> bool {
    !is_uncommitted(level)
        && !matches!(
            level,
            IsolationLevel::ReadCommitted
                | IsolationLevel::StrongSessionReadCommitted
                | IsolationLevel::StrongReadCommitted
                | IsolationLevel::CursorStability
                | IsolationLevel::MonotonicAtomicView
                | IsolationLevel::SessionMonotonicAtomicView
        )
}

fn has_axiom(level: IsolationLevel) -> bool {
    !is_uncommitted(level)
        && !matches!(
            level,
            IsolationLevel::CursorStability
                | IsolationLevel::ConsistentView
                | IsolationLevel::ParallelSnapshotIsolation
        )
}

fn order_of(level: IsolationLevel) -> (bool, bool) {
    let name = level.name();
    let real_time =
        name.starts_with("strict") || name.starts_with("strong") && !name.contains("session");
    let session = real_time || name.contains("session") || name.starts_with("parallel");
    (session, real_time)
}

fn over_worlds(
    txns: &[Txn],
    lists: bool,
    mut judge: impl FnMut(&World<'_>, &mut BTreeMap<IsolationLevel, bool>),
) -> BTreeMap<IsolationLevel, bool> {
    let mut holds: BTreeMap<IsolationLevel, bool> =
        IsolationLevel::ALL.map(|level| (level, false)).into();
    let unknown: Vec<usize> =
        (0..txns.len()).filter(|&txn| txns[txn].outcome == TxnOutcome::Info).collect();
    for chosen in 0..1_u32 << unknown.len() {
        let committed = |txn: &usize| match txns[*txn].outcome {
            TxnOutcome::Ok => true,
            TxnOutcome::Fail => false,
            TxnOutcome::Info => {
                let place = unknown.iter().position(|other| other == txn).unwrap();
                chosen >> place & 1 == 1
            }
        };
        let world = World::of(txns, (0..txns.len()).filter(committed).collect(), lists);
        judge(&world, &mut holds);
    }
    holds
}

impl<'t> World<'t> {
    fn of(txns: &'t [Txn], committed: Vec<usize>, lists: bool) -> World<'t> {
        let mut world = World {
            txns,
            committed,
            writers: BTreeMap::new(),
            written: BTreeMap::new(),
            reads: Vec::new(),
            session: Relation::empty(txns.len()),
            real_time: Relation::empty(txns.len()),
            lists,
        };
        for (index, txn) in txns.iter().enumerate() {
            for (position, op) in txn.ops.iter().enumerate() {
                world.enter(index, position, op);
            }
        }
        for &before in &world.committed {
            for &after in &world.committed {
                let (first, second) = (&txns[before], &txns[after]);
                if first.outcome != TxnOutcome::Ok || before == after {
                    continue;
                }
                if first.process == second.process && before < after {
                    world.session.add(before, after);
                }
                if first.end < second.start {
                    world.real_time.add(before, after);
                }
            }
        }
        world
    }

    fn enter(&mut self, txn: usize, position: usize, op: &MicroOp<String, i64>) {
        match op {
            MicroOp::Append(key, value) | MicroOp::Write(key, value) => {
                for ((other_key, _), (writer, last)) in &mut self.writers {
                    if other_key == key && *writer == txn {
                        *last = false;
                    }
                }
                self.writers.insert((key.clone(), *value), (txn, true));
                if self.committed.contains(&txn) {
                    self.written.entry(key.clone()).or_default().push((txn, *value));
                }
            }
            MicroOp::Read(key, seen) if self.txns[txn].outcome == TxnOutcome::Ok => {
                let state = match seen {
                    Seen::Nothing => Vec::new(),
                    Seen::Value(value) => vec![*value],
                    Seen::List(values) => values.clone(),
                };
                self.reads.push(Read { txn, position, key: key.clone(), state });
            }
            MicroOp::Read(..) => {}
        }
    }

    fn writer(&self, key: &str, version: Version) -> Option<usize> {
        version.map(|value| self.writers[&(key.to_owned(), value)].0)
    }

    fn flaws(&self) -> Flaws {
        let mut flaws = Flaws::default();
        for read in &self.reads {
            for (place, value) in read.state.iter().enumerate() {
                let Some((writer, last)) = self.writers.get(&(read.key.clone(), *value)) else {
                    flaws.nonsense = true;
                    continue;
                };
                flaws.nonsense |= read.state[..place].contains(value);
                flaws.dirty |= !self.committed.contains(writer);
                let newest = place + 1 == read.state.len();
                flaws.dirty |= newest && !last && *writer != read.txn;
            }
            // As in Elle, a transaction that depends on itself forms a cycle.
            flaws.dirty |= self.is_future_read(read);
            flaws.internal |= !self.is_internal(read);
        }
        flaws
    }

    /// Whether a read is consistent with the earlier operations of its transaction.
    fn is_internal(&self, read: &Read) -> bool {
        let ops = &self.txns[read.txn].ops;
        let mut expected: Option<Vec<i64>> = None;
        let mut tail: Vec<i64> = Vec::new();
        for op in &ops[..read.position] {
            match op {
                MicroOp::Append(key, value) if *key == read.key => tail.push(*value),
                MicroOp::Write(key, value) if *key == read.key => {
                    expected = Some(vec![*value]);
                }
                MicroOp::Read(key, seen) if *key == read.key => {
                    tail.clear();
                    expected = Some(match seen {
                        Seen::Nothing => Vec::new(),
                        Seen::Value(value) => vec![*value],
                        Seen::List(values) => values.clone(),
                    });
                }
                MicroOp::Append(..) | MicroOp::Write(..) | MicroOp::Read(..) => {}
            }
        }
        match expected {
            Some(mut state) => {
                state.extend(&tail);
                read.state == state
            }
            None => read.state.ends_with(&tail),
        }
    }

    /// Whether a read returns a value that its own transaction writes later.
    fn is_future_read(&self, read: &Read) -> bool {
        self.txns[read.txn].ops[read.position..].iter().any(|op| match op {
            MicroOp::Append(key, value) | MicroOp::Write(key, value) => {
                *key == read.key && read.state.contains(value)
            }
            MicroOp::Read(..) => false,
        })
    }

    /// All version orders of the committed writes. A transaction's appends stay in program order,
    /// and only its last write to a register counts. If no order matches the reads of a list,
    /// returns all orders and `true`.
    fn version_orders(&self) -> (Vec<BTreeMap<String, Vec<i64>>>, bool) {
        let mut orders = vec![BTreeMap::new()];
        let mut contradictory = false;
        for (key, written) in &self.written {
            let kept: Vec<(usize, i64)> = written
                .iter()
                .filter(|(_, value)| self.lists || self.writers[&(key.clone(), *value)].1)
                .copied()
                .collect();
            let ascending = |order: &Vec<(usize, i64)>| {
                (1..order.len()).all(|high| {
                    (0..high)
                        .all(|low| order[low].0 != order[high].0 || order[low].1 < order[high].1)
                })
            };
            let values = |order: Vec<(usize, i64)>| -> Vec<i64> {
                order.into_iter().map(|(_, value)| value).collect()
            };
            let all: Vec<Vec<i64>> =
                permutations(&kept).into_iter().filter(ascending).map(values).collect();
            let mut candidates = all.clone();
            candidates.retain(|order| !self.lists || self.agrees(key, order));
            if candidates.is_empty() {
                contradictory = true;
                candidates = all;
            }
            orders = orders
                .iter()
                .flat_map(|order| {
                    candidates.iter().map(|candidate| {
                        let mut order: BTreeMap<String, Vec<i64>> = order.clone();
                        order.insert(key.clone(), candidate.clone());
                        order
                    })
                })
                .collect();
        }
        (orders, contradictory)
    }

    /// Whether all reads of a list are prefixes of `order`, ignoring aborted elements.
    fn agrees(&self, key: &str, order: &[i64]) -> bool {
        self.reads.iter().filter(|read| read.key == key).all(|read| {
            let committed = read.state.iter().filter(|value| order.contains(value));
            order.iter().zip(committed).all(|(one, two)| one == two)
        })
    }

    fn graph(&self, order: &BTreeMap<String, Vec<i64>>) -> Graph {
        let empty = || Relation::empty(self.txns.len());
        let mut graph =
            Graph { ww: empty(), wr: empty(), rw: BTreeMap::new(), keys: BTreeMap::new() };
        for (key, versions) in order {
            let writers: Vec<usize> =
                versions.iter().map(|&value| self.writers[&(key.clone(), value)].0).collect();
            let own = graph.keys.entry(key.clone()).or_insert_with(empty);
            for pair in writers.windows(2).filter(|pair| pair[0] != pair[1]) {
                graph.ww.add(pair[0], pair[1]);
                own.add(pair[0], pair[1]);
            }
        }
        for read in &self.reads {
            let writer = self.writer(&read.key, read.version());
            if writer == Some(read.txn)
                || writer.is_some_and(|writer| !self.committed.contains(&writer))
            {
                continue;
            }
            if let Some(writer) = writer {
                graph.wr.add(writer, read.txn);
            }
            let versions = order.get(&read.key).map_or(&[][..], Vec::as_slice);
            let place = versions.iter().position(|&value| Some(value) == read.version());
            let from = match (read.version(), place) {
                (None, _) => 0,
                (Some(_), Some(place)) => place + 1,
                (Some(_), None) => continue,
            };
            let next = versions[from..]
                .iter()
                .map(|&value| self.writers[&(read.key.clone(), value)].0)
                .find(|&next| Some(next) != writer);
            if let Some(next) = next.filter(|&next| next != read.txn) {
                graph.rw.entry(read.key.clone()).or_insert_with(empty).add(read.txn, next);
            }
        }
        graph
    }

    /// Whether a commit order produces the lists that were read.
    fn fits(&self, order: &[usize]) -> bool {
        !self.lists
            || self.written.iter().all(|(key, written)| {
                let of = |txn: &usize| {
                    let txn = *txn;
                    written.iter().filter(move |(writer, _)| *writer == txn)
                };
                let list: Vec<i64> = order.iter().flat_map(of).map(|&(_, value)| value).collect();
                self.reads
                    .iter()
                    .filter(|read| read.key == *key)
                    .all(|read| list.starts_with(&read.state))
            })
    }

    /// Biswas and Enea, OOPSLA 2019, figure 2.
    fn keeps_axiom(&self, level: IsolationLevel, order: &[usize]) -> bool {
        let place = |txn: usize| order.iter().position(|&other| other == txn).unwrap();
        let (session, real_time) = order_of(level);
        let before = |one: usize, two: usize| {
            session && self.session.has(one, two) || real_time && self.real_time.has(one, two)
        };
        let mut base = Relation::empty(self.txns.len());
        for &one in &self.committed {
            for &two in &self.committed {
                if before(one, two) {
                    base.add(one, two);
                }
            }
        }
        for read in &self.reads {
            if let Some(writer) = self.writer(&read.key, read.version()).filter(|&w| w != read.txn)
            {
                base.add(writer, read.txn);
            }
        }
        let forward = |one: usize, two: usize| place(one) < place(two);
        let all = || self.committed.iter().copied();
        if all().any(|one| all().any(|two| base.has(one, two) && !forward(one, two))) {
            return false;
        }
        let past = base.closure();
        self.reads.iter().all(|read| {
            let from = self.writer(&read.key, read.version());
            from == Some(read.txn)
                || all().all(|seen| {
                    let writes = self
                        .written
                        .get(&read.key)
                        .is_some_and(|written| written.iter().any(|&(txn, _)| txn == seen));
                    !writes
                        || Some(seen) == from
                        || seen == read.txn
                        || !self.sees(level, read, seen, &base, &past, &forward)
                        || from.is_some_and(|from| forward(seen, from))
                })
        })
    }

    fn sees(
        &self,
        level: IsolationLevel,
        read: &Read,
        seen: usize,
        base: &Relation,
        past: &Relation,
        forward: &impl Fn(usize, usize) -> bool,
    ) -> bool {
        let reader = read.txn;
        let up_to = |end: usize| seen == end || forward(seen, end);
        let prefix = || self.committed.iter().any(|&end| base.has(end, reader) && up_to(end));
        let conflict = || {
            self.written.values().any(|written| {
                let writes = |txn: usize| written.iter().any(|&(writer, _)| writer == txn);
                writes(reader)
                    && self
                        .committed
                        .iter()
                        .any(|&other| writes(other) && forward(other, reader) && up_to(other))
            })
        };
        match level {
            IsolationLevel::ReadCommitted
            | IsolationLevel::StrongSessionReadCommitted
            | IsolationLevel::StrongReadCommitted => false,
            IsolationLevel::MonotonicAtomicView | IsolationLevel::SessionMonotonicAtomicView => {
                self.reads.iter().any(|earlier| {
                    earlier.txn == reader
                        && earlier.position < read.position
                        && self.writer(&earlier.key, earlier.version()) == Some(seen)
                })
            }
            IsolationLevel::ReadAtomic | IsolationLevel::SessionReadAtomic => {
                base.has(seen, reader)
            }
            IsolationLevel::Causal | IsolationLevel::SessionCausal => past.has(seen, reader),
            IsolationLevel::Prefix | IsolationLevel::SessionPrefix => prefix(),
            IsolationLevel::SnapshotIsolation
            | IsolationLevel::StrongSessionSnapshotIsolation
            | IsolationLevel::StrongSnapshotIsolation => prefix() || conflict(),
            IsolationLevel::RepeatableRead
            | IsolationLevel::Serializable
            | IsolationLevel::StrongSessionSerializable
            | IsolationLevel::StrictSerializable => forward(seen, reader),
            IsolationLevel::ReadUncommitted
            | IsolationLevel::StrongSessionReadUncommitted
            | IsolationLevel::StrongReadUncommitted
            | IsolationLevel::CursorStability
            | IsolationLevel::ConsistentView
            | IsolationLevel::ParallelSnapshotIsolation => unreachable!("{level} has no axiom"),
        }
    }
}

/// A serialization graph.
struct Graph {
    ww: Relation,
    wr: Relation,
    /// Anti-dependencies by key.
    rw: BTreeMap<String, Relation>,
    /// Write dependencies by key.
    keys: BTreeMap<String, Relation>,
}

impl Graph {
    fn keeps(&self, level: IsolationLevel, world: &World<'_>) -> bool {
        let (session, real_time) = order_of(level);
        let mut order = Relation::empty(world.txns.len());
        if session {
            order = order.union(&world.session);
        }
        if real_time {
            order = order.union(&world.real_time);
        }
        let rw = self.rw.values().fold(Relation::empty(order.0.len()), |all, one| all.union(one));
        let writes = self.ww.union(&order);
        let dependencies = writes.union(&self.wr);
        let single = || {
            let paths = dependencies.closure();
            paths.is_irreflexive() && paths.then(&rw).is_irreflexive()
        };
        match level {
            IsolationLevel::ReadUncommitted
            | IsolationLevel::StrongSessionReadUncommitted
            | IsolationLevel::StrongReadUncommitted => writes.is_acyclic(),
            IsolationLevel::ReadCommitted
            | IsolationLevel::StrongSessionReadCommitted
            | IsolationLevel::StrongReadCommitted => dependencies.is_acyclic(),
            IsolationLevel::CursorStability => {
                // G-cursor: a cycle of write dependencies and one anti-dependency on one key.
                dependencies.is_acyclic()
                    && self.rw.iter().all(|(key, rw)| {
                        let writes = self.keys.get(key).map(Relation::closure);
                        writes.is_none_or(|writes| writes.then(rw).is_irreflexive())
                    })
            }
            IsolationLevel::ConsistentView | IsolationLevel::ParallelSnapshotIsolation => single(),
            IsolationLevel::SnapshotIsolation
            | IsolationLevel::StrongSessionSnapshotIsolation
            | IsolationLevel::StrongSnapshotIsolation => {
                dependencies.union(&dependencies.then(&rw)).is_acyclic()
            }
            IsolationLevel::RepeatableRead
            | IsolationLevel::Serializable
            | IsolationLevel::StrongSessionSerializable
            | IsolationLevel::StrictSerializable => dependencies.union(&rw).is_acyclic(),
            // These levels are not defined by cycles; `axioms` decides them.
            IsolationLevel::MonotonicAtomicView
            | IsolationLevel::SessionMonotonicAtomicView
            | IsolationLevel::ReadAtomic
            | IsolationLevel::SessionReadAtomic
            | IsolationLevel::Causal
            | IsolationLevel::SessionCausal
            | IsolationLevel::Prefix
            | IsolationLevel::SessionPrefix => false,
        }
    }
}

/// Whether the graph definition decides a level.
pub fn has_graph(level: IsolationLevel) -> bool {
    !matches!(
        level,
        IsolationLevel::MonotonicAtomicView
            | IsolationLevel::SessionMonotonicAtomicView
            | IsolationLevel::ReadAtomic
            | IsolationLevel::SessionReadAtomic
            | IsolationLevel::Causal
            | IsolationLevel::SessionCausal
            | IsolationLevel::Prefix
            | IsolationLevel::SessionPrefix
    )
}
