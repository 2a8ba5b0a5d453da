//! The cost of a commit, and the time for which locks are held.
//!
//! Gray and Lamport count until the participants know the outcome. Mohan et al. also count the
//! acknowledgements and their syncs. A message from a host to itself is free in both.

use seedbed_common::Measure;
use seedbed_common::parts::tally::{Formula, tallied};
use seedbed_services_extra::atomic_commit::{CommitEvent, CommitStep, Decision};
use seedbed_sim::Observation::{self, Crashed, Delivered, Durable, Received, Sent};
use seedbed_sim::{Message, NodeId, OpId, SimTime, VecMap, VecSet, View, Watch};

use crate::commit::invariants::meaning;
use crate::commit::{CommitProtocol, Meaning, Site};

pub(crate) fn all<P: CommitProtocol>() -> Vec<Box<dyn Measure<Site<P>>>> {
    let measure = |name, about, value: fn(&Tally) -> Option<f64>| {
        Formula::new(name, about, value).absent_because("no commit began")
    };
    let formulas = vec![
        measure(
            "commit_messages",
            "messages per commit until all participants know the outcome",
            |tally| tally.per_commit(tally.messages),
        ),
        measure("commit_messages_with_acks", "all messages per commit", |tally| {
            tally.per_commit(tally.messages + tally.acks)
        }),
        measure(
            "commit_delays",
            "message delays until all participants know the outcome",
            |tally| tally.per_commit(tally.delays_until_outcome.values().sum()),
        ),
        measure(
            "commit_syncs",
            "synced writes per commit until all participants know the outcome",
            |tally| tally.per_commit(tally.syncs),
        ),
        measure("commit_syncs_with_acks", "all synced writes per commit", |tally| {
            tally.per_commit(tally.syncs + tally.syncs_after_outcome)
        }),
        measure("committed_share", "the share of started commits that succeeded", |tally| {
            tally.per_commit(tally.committed.len() as u64)
        }),
        Formula::<Tally>::new(
            "blocked_transactions",
            "transactions that waited for a lock",
            |tally| Some(tally.blocked.len() as f64),
        ),
        Formula::new(
            "longest_lock_ns",
            "the longest time for which a participant held a lock",
            Tally::longest_lock,
        )
        .absent_because("no participant took a lock"),
    ];
    let watches =
        Watch::SENT | Watch::RECEIVED | Watch::DELIVERED | Watch::DURABLE | Watch::CRASHED;
    tallied(watches, observe::<P>, formulas)
}

/// The counts of one run.
#[derive(Default)]
struct Tally {
    /// The messages of commits, without acknowledgements.
    messages: u64,
    acks: u64,
    /// The split between these two is exact only if transactions do not overlap.
    syncs: u64,
    syncs_after_outcome: u64,
    /// The participants whose latest step was an outcome.
    informed: VecSet<NodeId>,

    /// The length of the longest chain of messages that has reached a host.
    delays_at_host: VecMap<HostTransaction, u64>,
    /// The length of the chain that ends with a message.
    delays_of_message: VecMap<MessageKey, u64>,
    /// The length of the longest chain to a participant's outcome. It has every started commit.
    delays_until_outcome: VecMap<OpId, u64>,

    committed: VecSet<OpId>,
    blocked: VecSet<OpId>,
    held_locks: VecMap<HostTransaction, HeldLock>,
    longest_released_lock_ns: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct HostTransaction {
    id: OpId,
    host: NodeId,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct MessageKey {
    id: OpId,
    from: NodeId,
    to: NodeId,
    kind: usize,
}

struct HeldLock {
    since: SimTime,
    /// A crash ends the lock, unless the host takes it again after its restart.
    lost_at: Option<SimTime>,
}

impl HeldLock {
    fn duration_ns(&self, now: SimTime) -> u64 {
        self.lost_at.unwrap_or(now).nanos() - self.since.nanos()
    }
}

impl Tally {
    fn per_commit(&self, count: u64) -> Option<f64> {
        let commits = self.delays_until_outcome.len();
        (commits > 0).then(|| count as f64 / commits as f64)
    }

    fn longest_lock(&self) -> Option<f64> {
        let mut longest_ns = self.longest_released_lock_ns;
        for lock in self.held_locks.values() {
            let Some(lost_at) = lock.lost_at else { return Some(f64::INFINITY) };
            longest_ns = longest_ns.max(Some(lock.duration_ns(lost_at)));
        }
        longest_ns.map(|time_ns| time_ns as f64)
    }

    fn delays_at(&mut self, id: OpId, host: NodeId) -> &mut u64 {
        self.delays_at_host.entry(HostTransaction { id, host }).or_default()
    }

    fn count_sent(&mut self, message: MessageKey, meaning: Meaning) {
        let cost = if message.from == message.to { 0 } else { 1 };
        match meaning {
            Meaning::Setup => return,
            Meaning::Acknowledgement => self.acks += cost,
            _ => self.messages += cost,
        }
        self.delays_until_outcome.entry(message.id).or_default();
        let delays = *self.delays_at(message.id, message.from) + cost;
        self.delays_of_message.insert(message, delays);
    }

    fn count_received(&mut self, message: MessageKey) {
        let Some(&delays) = self.delays_of_message.get(&message) else { return };
        let longest = self.delays_at(message.id, message.to);
        *longest = delays.max(*longest);
    }

    fn count_step(&mut self, host: NodeId, event: &CommitEvent, now: SimTime) {
        let holder = HostTransaction { id: event.id, host };
        self.informed.remove(&host);
        match event.progress {
            CommitStep::Blocked => {
                self.blocked.insert(event.id);
            }
            CommitStep::Locked => {
                let new_lock = HeldLock { since: now, lost_at: None };
                self.held_locks.entry(holder).or_insert(new_lock).lost_at = None;
            }
            CommitStep::Prepared(_) => {}
            CommitStep::Released => self.end_lock(holder, now),
            CommitStep::Decided(decision) => {
                self.end_lock(holder, now);
                self.count_outcome(event.id, host, decision);
            }
        }
    }

    fn end_lock(&mut self, holder: HostTransaction, now: SimTime) {
        let duration_ns = self.held_locks.remove(&holder).map(|lock| lock.duration_ns(now));
        self.longest_released_lock_ns = self.longest_released_lock_ns.max(duration_ns);
    }

    fn count_outcome(&mut self, id: OpId, host: NodeId, decision: Decision) {
        self.informed.insert(host);
        if decision == Decision::Commit {
            self.committed.insert(id);
        }
        let delays = *self.delays_at(id, host);
        if let Some(longest) = self.delays_until_outcome.get_mut(&id) {
            *longest = delays.max(*longest);
        }
    }

    fn count_crash(&mut self, host: NodeId, now: SimTime) {
        for (holder, lock) in &mut self.held_locks {
            if holder.host == host && lock.lost_at.is_none() {
                lock.lost_at = Some(now);
            }
        }
    }
}

fn observe<P: CommitProtocol>(
    tally: &mut Tally,
    seen: &Observation<'_, Site<P>>,
    world: &View<'_, Site<P>>,
) {
    match *seen {
        Sent { from, to, message } => {
            let key = MessageKey { id: message.transaction.id, from, to, kind: message.kind() };
            tally.count_sent(key, meaning::<P>(message));
        }
        Received { from, to, message } => {
            let key = MessageKey { id: message.transaction.id, from, to, kind: message.kind() };
            tally.count_received(key);
        }
        Delivered { host, item } => tally.count_step(host, item, world.now()),
        Durable { host } if tally.informed.contains(&host) => tally.syncs_after_outcome += 1,
        Durable { .. } => tally.syncs += 1,
        Crashed { host } => tally.count_crash(host, world.now()),
        _ => {}
    }
}
