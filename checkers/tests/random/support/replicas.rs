//! Simulates weakly consistent replicated registers and their clients.
//!
//! Each client has its own replica, which applies a write immediately and sends it to the others.
//! Updates arrive in any order that the consistency level allows.

use seedbed_checkers::weak::ConsistencyLevel;
use seedbed_checkers::{History, KeyedOp, Process, RegisterOp, RegisterRet};

use super::fuzz::Random;

pub type Registers = History<KeyedOp<u64, RegisterOp<u64>>, RegisterRet<u64>>;

/// A write in flight.
#[derive(Clone)]
struct Update {
    from: usize,
    key: u64,
    value: u64,
    /// The sender's vector clock, including this write.
    clock: Vec<u64>,
    /// A Lamport timestamp.
    stamp: (u64, usize),
}

struct Replica {
    /// The value of each key with the stamp of its write.
    values: Vec<(u64, (u64, usize))>,
    clock: Vec<u64>,
    time: u64,
    inbox: Vec<Update>,
}

/// The rules for delivering and applying updates.
#[derive(Clone, Copy, Debug)]
pub struct DeliveryPolicy {
    /// Updates from one sender arrive in FIFO order.
    pub in_order: bool,
    /// An update waits for its causal dependencies.
    pub causal: bool,
    /// The highest timestamp wins, rather than the last update to arrive.
    pub stamped: bool,
}

impl DeliveryPolicy {
    /// The weakest policy that guarantees `level`.
    pub fn of(level: ConsistencyLevel) -> DeliveryPolicy {
        let (in_order, causal) = (true, true);
        match level {
            ConsistencyLevel::CausalMemory => DeliveryPolicy { in_order, causal, stamped: false },
            ConsistencyLevel::CausalConvergence => {
                DeliveryPolicy { in_order, causal, stamped: true }
            }
            ConsistencyLevel::Pram => DeliveryPolicy { in_order, causal: false, stamped: false },
            other => panic!("no delivery policy for {other}"),
        }
    }
}

/// Generates a history of the given size. With `is_unique`, no value is written twice.
pub fn replicated(
    policy: DeliveryPolicy,
    random: &mut Random,
    (operations, clients, keys): (u64, usize, u64),
    is_unique: bool,
) -> Registers {
    let nothing = vec![(0, (0, 0)); usize::try_from(keys).unwrap()];
    let mut replicas: Vec<Replica> = (0..clients)
        .map(|_| Replica {
            values: nothing.clone(),
            clock: vec![0; clients],
            time: 0,
            inbox: Vec::new(),
        })
        .collect();
    let mut history = History::new();
    for index in 1..=operations {
        for replica in &mut replicas {
            while random.chance(20) && replica.receive(policy, random) {}
        }
        let client = usize::try_from(random.below(clients as u64)).unwrap();
        let (process, key) = (Process::client(client as u32), random.below(keys));
        let replica = &mut replicas[client];
        if random.chance(60) {
            let id = history.invoke(process, index * 10, KeyedOp { key, op: RegisterOp::Read });
            let value = replica.values[key as usize].0;
            history.ok(id, index * 10 + 5, RegisterRet::Value(value));
            continue;
        }
        let value = if is_unique { index } else { 1 + random.below(3) };
        let op = RegisterOp::Write(value);
        let id = history.invoke(process, index * 10, KeyedOp { key, op });
        history.ok(id, index * 10 + 5, RegisterRet::Done);
        replica.clock[client] += 1;
        replica.time += 1;
        let (clock, stamp) = (replica.clock.clone(), (replica.time, client));
        let update = Update { from: client, key, value, clock, stamp };
        replica.apply(&update, policy);
        for other in (0..clients).filter(|&other| other != client) {
            replicas[other].inbox.push(update.clone());
        }
    }
    history
}

impl Replica {
    /// Applies one random deliverable update. Returns `false` if there is none.
    fn receive(&mut self, policy: DeliveryPolicy, random: &mut Random) -> bool {
        let may_be = |update: &Update| {
            let is_next = update.clock[update.from] == self.clock[update.from] + 1;
            let is_ready = update
                .clock
                .iter()
                .zip(&self.clock)
                .enumerate()
                .all(|(replica, (needed, seen))| replica == update.from || needed <= seen);
            (!policy.in_order || is_next) && (!policy.causal || is_ready)
        };
        let ready: Vec<usize> =
            (0..self.inbox.len()).filter(|&place| may_be(&self.inbox[place])).collect();
        if ready.is_empty() {
            return false;
        }
        let update = self.inbox.remove(*random.pick(&ready));
        self.clock[update.from] = self.clock[update.from].max(update.clock[update.from]);
        self.time = self.time.max(update.stamp.0);
        self.apply(&update, policy);
        true
    }

    fn apply(&mut self, update: &Update, policy: DeliveryPolicy) {
        let place = &mut self.values[usize::try_from(update.key).unwrap()];
        if !policy.stamped || update.stamp > place.1 {
            *place = (update.value, update.stamp);
        }
    }
}
