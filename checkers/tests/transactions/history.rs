//! Builds test histories from lists of transactions.

use seedbed_checkers::{Kind, Process, Record};
use seedbed_checkers_extra::transactions::{Completed, MicroOp, TransactionHistory, TransactionOp};

pub type Micro = MicroOp<String, i64>;
pub type History = TransactionHistory<String, i64>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TxnOutcome {
    Ok,
    Fail,
    Info,
}

#[derive(Clone, Debug)]
pub struct Txn {
    pub process: u32,
    pub outcome: TxnOutcome,
    pub start: u64,
    pub end: u64,
    pub ops: Vec<Micro>,
}

/// Operation indices in the result match those of `txns` only if `txns` is sorted by start time.
pub fn history(txns: &[Txn]) -> History {
    let mut records = Vec::new();
    for (index, txn) in txns.iter().enumerate() {
        let (process, op) =
            (Process::client(txn.process), TransactionOp::Transaction(txn.ops.clone()));
        let invoke =
            Record { time_ns: txn.start, process, kind: Kind::Invoke, op: op.clone(), ret: None };
        let (kind, ret) = match txn.outcome {
            TxnOutcome::Ok => (Kind::Ok, Some(Completed(txn.ops.clone()))),
            TxnOutcome::Fail => (Kind::Fail, None),
            TxnOutcome::Info => (Kind::Info, None),
        };
        records.push((txn.start, index, 0, invoke));
        records.push((txn.end, index, 1, Record { time_ns: txn.end, process, kind, op, ret }));
    }
    // Breaking ties by index keeps a completion before the next invocation of the same process.
    records.sort_by_key(|&(time, index, half, _)| (time, index, half));
    History::from_records(records.into_iter().map(|(.., record)| record))
        .expect("a well-formed history")
}
