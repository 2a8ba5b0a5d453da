//! Benchmarks the scans and the weak consistency checkers on long histories.
//!
//! `cargo bench -p seedbed-checkers --bench scans -- [WORD]` runs the cases whose name contains
//! WORD.

use std::collections::{BTreeMap, VecDeque};

use divan::Bencher;
use seedbed_checkers::scans::{self, BankOp, BankRet, BankRules, CrashedHolders, StaleReads};
use seedbed_checkers::weak::{ConsistencyLevel, consistent, eventually_converges};
use seedbed_checkers::{
    Budget, History, Keyed, Kv, Process, QueueOp, Register, SetOp, SetRet, TakeRet,
};
use seedbed_checkers_extra::{MessageOp, MessageRet, QueueOrder};

#[path = "../tests/random/support/fuzz.rs"]
#[expect(dead_code, reason = "shared with tests")]
mod fuzz;
#[path = "../tests/random/support/objects.rs"]
#[expect(dead_code, reason = "shared with tests")]
mod objects;
#[path = "../tests/random/support/replicas.rs"]
mod replicas;
#[path = "../tests/random/support/simulated.rs"]
mod simulated;

use fuzz::Random;
use replicas::{DeliveryPolicy, replicated};
use simulated::Load;

const OPERATIONS: usize = 1_000_000;
const LOAD: Load = Load { operations: OPERATIONS, clients: 20, crashes: 1, seed: 1 };

/// The weak levels are slower than the scans, and get shorter histories.
const STORE_LOAD: Load = Load { operations: 100_000, clients: 20, crashes: 0, seed: 1 };
const REPLICA_OPERATIONS: u64 = 10_000;

fn main() {
    divan::Divan::default().sample_count(5).config_with_args().main();
}

#[divan::bench(items_count = OPERATIONS)]
fn counter(bencher: Bencher<'_, '_>) {
    let history = objects::counter(LOAD);
    bencher.bench_local(|| seedbed_checkers_extra::counter(&history, 0));
}

/// Each read returns the whole set, so the cost depends on the total size of all reads.
#[divan::bench(items_count = OPERATIONS)]
fn set_full(bencher: Bencher<'_, '_>) {
    let history = growing_set(OPERATIONS);
    bencher.bench_local(|| scans::set_full(&history, StaleReads::Forbidden));
}

#[divan::bench(items_count = OPERATIONS)]
fn mutual_exclusion(bencher: Bencher<'_, '_>) {
    let history = objects::lock(LOAD);
    bencher.bench_local(|| scans::mutual_exclusion(&history, CrashedHolders::KeepIt));
}

#[divan::bench(items_count = OPERATIONS)]
fn queue(bencher: Bencher<'_, '_>) {
    let history = queue_history(OPERATIONS);
    bencher.bench_local(|| seedbed_checkers_extra::queue(&history, QueueOrder::FirstInFirstOut));
}

#[divan::bench(items_count = OPERATIONS)]
fn message_log(bencher: Bencher<'_, '_>) {
    let history = messages(OPERATIONS);
    bencher.bench_local(|| seedbed_checkers_extra::message_log(&history));
}

#[divan::bench(items_count = OPERATIONS)]
fn bank(bencher: Bencher<'_, '_>) {
    let history = transfers(OPERATIONS);
    let rules = BankRules { total: Some(80), may_be_negative: false };
    bencher.bench_local(|| scans::bank(&history, rules));
}

#[divan::bench(items_count = OPERATIONS)]
fn unique_ids(bencher: Bencher<'_, '_>) {
    let history = sequence(OPERATIONS, |index| ("generate", index as u64 * 7919 % 1_000_000_007));
    bencher.bench_local(|| seedbed_checkers_extra::unique_ids(&history));
}

#[divan::bench(items_count = STORE_LOAD.operations)]
fn eventual_convergence(bencher: Bencher<'_, '_>) {
    let history = objects::unique_puts(STORE_LOAD, 100);
    let model = Kv::new(String::new());
    bencher.bench_local(|| eventually_converges(&model, &history, 0));
}

#[divan::bench(args = ConsistencyLevel::ALL, items_count = STORE_LOAD.operations)]
fn linearizable_store(bencher: Bencher<'_, '_>, level: ConsistencyLevel) {
    let history = objects::unique_puts(STORE_LOAD, 100);
    let model = Kv::new(String::new());
    bencher.bench_local(|| consistent(level, &model, &history, Budget::default()));
}

#[divan::bench(args = ConsistencyLevel::ALL, items_count = REPLICA_OPERATIONS)]
fn causal_memory_replicas(bencher: Bencher<'_, '_>, level: ConsistencyLevel) {
    check_replicas(bencher, DeliveryPolicy::of(ConsistencyLevel::CausalMemory), level);
}

#[divan::bench(args = ConsistencyLevel::ALL, items_count = REPLICA_OPERATIONS)]
fn causal_convergence_replicas(bencher: Bencher<'_, '_>, level: ConsistencyLevel) {
    check_replicas(bencher, DeliveryPolicy::of(ConsistencyLevel::CausalConvergence), level);
}

/// Checks `level` on a history of 5 clients and 10 keys.
fn check_replicas(bencher: Bencher<'_, '_>, policy: DeliveryPolicy, level: ConsistencyLevel) {
    let history = replicated(policy, &mut Random(1), (REPLICA_OPERATIONS, 5, 10), true);
    let model: Keyed<u64, Register<u64>> = Keyed::new(Register::new(0));
    bencher.bench_local(|| consistent(level, &model, &history, Budget::default()));
}

/// A history in which 20 clients invoke operations round-robin.
fn sequence<O, R>(operations: usize, mut draw: impl FnMut(usize) -> (O, R)) -> History<O, R> {
    let mut history = History::new();
    for index in 0..operations {
        let (op, ret) = draw(index);
        let time_ns = index as u64 * 10;
        let id = history.invoke(Process::client(index as u32 % 20), time_ns, op);
        history.ok(id, time_ns + 25, ret);
    }
    history
}

/// A history of adds, with 20 reads in between.
fn growing_set(operations: usize) -> History<SetOp<u64>, SetRet<u64>> {
    let mut members = Vec::new();
    sequence(operations, |index| {
        if (index + 1) % (operations / 20) == 0 {
            return (SetOp::Read, SetRet::Members(members.clone()));
        }
        members.push(index as u64);
        (SetOp::Add(index as u64), SetRet::Done)
    })
}

/// Enqueues and dequeues that keep about 30 values in the queue.
fn queue_history(operations: usize) -> History<QueueOp<u64>, TakeRet<u64>> {
    let mut inside = VecDeque::new();
    sequence(operations, |index| {
        if index % 2 == 1 && inside.len() > 30 {
            return (QueueOp::Dequeue, TakeRet::Value(inside.pop_front().unwrap()));
        }
        inside.push_back(index as u64);
        (QueueOp::Enqueue(index as u64), TakeRet::Done)
    })
}

/// Cycles through ten keys, each time sending nine messages and then polling them.
fn messages(operations: usize) -> History<MessageOp<u64, u64>, MessageRet<u64>> {
    let mut logs: Vec<Vec<u64>> = vec![Vec::new(); 10];
    sequence(operations, |index| {
        let key = index / 10 % 10;
        let log = &mut logs[key];
        if index % 10 < 9 {
            log.push(index as u64);
            let offset = log.len() as u64 - 1;
            return (MessageOp::Send(key as u64, index as u64), MessageRet::Offset(offset));
        }
        let from = log.len() - 9;
        let polled = (from..log.len()).map(|offset| (offset as u64, log[offset])).collect();
        (MessageOp::Poll(key as u64, from as u64), MessageRet::Messages(polled))
    })
}

fn transfers(operations: usize) -> History<BankOp<u32>, BankRet<u32>> {
    let mut random = Random(3);
    let mut balances: BTreeMap<u32, i64> = (0..8).map(|account| (account, 10)).collect();
    sequence(operations, |index| {
        if index % 2 == 0 {
            let found = balances.iter().map(|(account, balance)| (*account, Some(*balance)));
            return (BankOp::Read, BankRet::Balances(found.collect()));
        }
        let (from, to) = (random.below(8) as u32, random.below(8) as u32);
        let amount = balances[&from].min(3);
        *balances.get_mut(&from).unwrap() -= amount;
        *balances.get_mut(&to).unwrap() += amount;
        (BankOp::Transfer { from, to, amount }, BankRet::Done)
    })
}
