//! Joins the requests of each session into one transaction, and judges the result.

use seedbed_checkers::transactions::{
    Completed, IsolationLevel, MicroOp, Options, Seen, TransactionHistory, TransactionOp, check,
};
use seedbed_checkers::{Explanation, Operation, Outcome, Process, Verdict};
use seedbed_sim::{HistoryEvent, NodeId, VecMap};

use super::load::{OPENING_BALANCE, balance};
use super::{Access, TransactionRequest, Transactions};
use crate::protocol::history::process_of;
use crate::services::kv::Text;
use crate::{CheckKind, HistoryMeasure, HistoryRecord, calls};

type Joined = TransactionHistory<Text, u64>;
type Step = MicroOp<Text, u64>;

/// The levels that scenarios can name. `seedbed judge` knows more.
const LEVELS: [(IsolationLevel, &str); 8] = [
    (IsolationLevel::ReadUncommitted, "transactions overwrite each other in one order"),
    (IsolationLevel::ReadCommitted, "no transaction reads an aborted or intermediate write"),
    (IsolationLevel::MonotonicAtomicView, "after one write of a transaction, reads see its others"),
    (IsolationLevel::ReadAtomic, "a transaction sees all writes of another one, or none"),
    (IsolationLevel::CursorStability, "read committed, and no lost update"),
    (IsolationLevel::SnapshotIsolation, "snapshot reads, and no concurrent writes of one key"),
    (IsolationLevel::Serializable, "the transactions appear to run one at a time"),
    (IsolationLevel::StrictSerializable, "serializable in an order that respects real time"),
];

struct JoinedSession {
    process: Process,
    begun_ns: u64,
    ended_ns: u64,
    steps: Vec<Step>,
    /// A transaction is aborted until its client asks to commit.
    outcome: Outcome<()>,
}

fn sessions(records: &[HistoryRecord<Transactions>]) -> Vec<JoinedSession> {
    use TransactionRequest::{Begin, Commit, Run};
    let invoked = records.iter().filter(|it| matches!(it.event, HistoryEvent::Invoke { .. }));
    let mut sessions: Vec<JoinedSession> = Vec::new();
    let mut open: VecMap<NodeId, usize> = VecMap::new();
    for (record, call) in invoked.zip(calls::<Transactions>(records)) {
        let (process, begun_ns) = (process_of(record), call.invoked.nanos());
        if matches!(call.op, Begin | Run(_)) {
            open.insert(call.id.client, sessions.len());
            let (steps, outcome) = (Vec::new(), Outcome::Fail);
            sessions.push(JoinedSession { process, begun_ns, ended_ns: begun_ns, steps, outcome });
        }
        let Some(session) = open.get(&call.id.client).map(|at| &mut sessions[*at]) else {
            continue;
        };
        let mut values = call.ret().into_iter().flatten();
        session.steps.extend(call.op.accesses().iter().map(|access| match access {
            Access::Write(key, value) => MicroOp::Write(key.clone(), *value),
            Access::Read(key) => {
                let seen = values.next().copied().flatten().map_or(Seen::Nothing, Seen::Value);
                MicroOp::Read(key.clone(), seen)
            }
        }));
        session.ended_ns = if call.ret().is_some() { call.ended.nanos() } else { begun_ns };
        if matches!(call.op, Commit | Run(_)) {
            session.outcome = call.outcome.map(drop);
            open.remove(&call.id.client);
        }
    }
    sessions
}

pub(super) fn transactions(records: &[HistoryRecord<Transactions>]) -> Joined {
    let sessions = sessions(records);
    // A history takes its events in the order of time.
    let both = |(at, it): (usize, &JoinedSession)| [(it.begun_ns, at), (it.ended_ns, at)];
    let mut events: Vec<(u64, usize)> = sessions.iter().enumerate().flat_map(both).collect();
    events.sort();
    let (mut history, mut ids) = (Joined::new(), VecMap::new());
    for (time_ns, at) in events {
        let JoinedSession { process, steps, outcome, .. } = &sessions[at];
        match (ids.remove(&at), outcome) {
            (None, _) => {
                let op = TransactionOp::Transaction(steps.clone());
                ids.insert(at, history.invoke(*process, time_ns, op));
            }
            (Some(id), Outcome::Ok(())) => history.ok(id, time_ns, Completed(steps.clone())),
            (Some(id), Outcome::Fail) => history.fail(id, time_ns),
            (Some(id), Outcome::Info) => history.info(id, time_ns),
        }
    }
    history
}

fn is_committed<O, R>(operation: &Operation<O, R>) -> bool {
    matches!(operation.outcome, Outcome::Ok(_))
}

pub(super) fn checks() -> Vec<CheckKind<Transactions>> {
    let kind = |name: &'static str, about, judge: Box<dyn Fn(&Joined) -> Verdict>| {
        CheckKind::new(name, about, move |records| {
            let history = transactions(records);
            match history.operations().iter().any(is_committed) {
                true => judge(&history),
                false => Verdict::unknown(format!("{name}: no transaction committed")),
            }
        })
    };
    let levels = LEVELS.map(|(level, about)| {
        kind(level.name(), about, Box::new(move |it| check(level, it, &Options::default())))
    });
    let cut = "a transaction that reads a key twice gets the same value";
    let own = "a client never reads its own older write, or nothing, after a newer one";
    let others = [
        kind("item-cut", cut, Box::new(item_cut)),
        kind("read-your-writes", own, Box::new(read_your_writes)),
    ];
    let total = "every audit of the shape `bank` finds the opening total";
    let bank = CheckKind::new("total-kept", total, total_kept);
    levels.into_iter().chain(others).chain([bank]).collect()
}

/// The final reads cover only two accounts, so they are not audits.
fn total_kept(records: &[HistoryRecord<Transactions>]) -> Verdict {
    let regular: Vec<_> = records.iter().filter(|record| !record.last).cloned().collect();
    let (history, mut verdict) = (transactions(&regular), None);
    for (id, operation) in history.iter().filter(|(_, it)| is_committed(it)) {
        let read = |step: &Step| match step {
            MicroOp::Read(_, Seen::Value(value)) => Some(balance(Some(*value))),
            MicroOp::Read(..) => Some(balance(None)),
            MicroOp::Write(..) | MicroOp::Append(..) => None,
        };
        let steps = operation.op.micro_ops();
        let Some(total) = steps.iter().map(read).sum::<Option<u64>>() else { continue };
        let opening = OPENING_BALANCE * steps.len() as u64;
        if total != opening {
            let text = format!("an audit found a total of {total} instead of {opening}");
            return Verdict::Fail(Explanation::new("total-kept", text, &history, [id]));
        }
        verdict = Some(Verdict::Pass);
    }
    verdict.unwrap_or_else(|| Verdict::unknown("total-kept: no audit succeeded".to_owned()))
}

/// Bailis et al., VLDB 2014, section 5.1.1.
fn item_cut(history: &Joined) -> Verdict {
    for (id, operation) in history.iter().filter(|(_, it)| is_committed(it)) {
        let mut known = VecMap::new();
        for step in operation.op.micro_ops() {
            match step {
                MicroOp::Read(key, seen) => {
                    let before = known.entry(key).or_insert_with(|| seen.clone());
                    if before != seen {
                        let text = format!("a transaction saw {key} as {before}, then as {seen}");
                        return Verdict::Fail(Explanation::new("item-cut", text, history, [id]));
                    }
                }
                MicroOp::Write(key, value) | MicroOp::Append(key, value) => {
                    known.insert(key, Seen::Value(*value));
                }
            }
        }
    }
    Verdict::Pass
}

/// The history does not order the writes of different clients, so their values always pass.
fn read_your_writes(history: &Joined) -> Verdict {
    let mut written = VecMap::<_, Vec<_>>::new();
    for (id, operation) in history.iter().filter(|(_, it)| is_committed(it)) {
        for step in operation.op.micro_ops() {
            let own = written.entry((operation.process, step.key())).or_default();
            match (step, own.split_last()) {
                (MicroOp::Write(_, value), _) => own.push((id, *value)),
                (MicroOp::Read(key, seen), Some((&(write, value), older)))
                    if *seen == Seen::Nothing
                        || older
                            .iter()
                            .any(|(_, old)| *old != value && *seen == Seen::Value(*old)) =>
                {
                    let text = format!("a client wrote {value} to {key}, and then read {seen}");
                    let found = Explanation::new("read-your-writes", text, history, [write, id]);
                    return Verdict::Fail(found);
                }
                _ => {}
            }
        }
    }
    Verdict::Pass
}

pub(super) fn measures() -> Vec<HistoryMeasure<Transactions>> {
    type Statistic = fn(&[u64], usize) -> Option<f64>;
    let measure = |name, about, writes: Option<bool>, of: Statistic| {
        HistoryMeasure::<Transactions>::new(name, about, move |records| {
            let regular: Vec<_> = records.iter().filter(|record| !record.last).cloned().collect();
            let mut sessions = sessions(&regular);
            let is_write = |step: &Step| !matches!(step, MicroOp::Read(..));
            sessions.retain(|it| writes.is_none_or(|w| w == it.steps.iter().any(is_write)));
            let committed = sessions.iter().filter(|it| matches!(it.outcome, Outcome::Ok(())));
            let times: Vec<u64> = committed.map(|it| it.ended_ns - it.begun_ns).collect();
            of(&times, sessions.len())
        })
    };
    let mean: Statistic = |times, _| {
        (!times.is_empty()).then(|| times.iter().sum::<u64>() as f64 / times.len() as f64)
    };
    vec![
        measure("transaction_latency_ns", "the mean time from begin to commit", None, mean),
        measure(
            "read_only_latency_ns",
            "the same for transactions that only read",
            Some(false),
            mean,
        ),
        measure("update_latency_ns", "the same for transactions that write", Some(true), mean),
        measure(
            "committed_share",
            "the share of transactions that committed",
            None,
            |times, all| (all > 0).then(|| times.len() as f64 / all as f64),
        ),
    ]
}
