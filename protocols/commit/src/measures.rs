//! The cost of a commit, and the time for which locks are held.

use seedbed_common::services::atomic_commit::{CommitEvent, CommitStep, Decision};
use seedbed_common::{Measure, RunTotals};
use seedbed_sim::Observation::{self, Crashed, Delivered, Durable, Received, Sent};
use seedbed_sim::{Message, NodeId, OpId, SimTime, VecMap, VecSet, View, Watch};

use crate::invariants::meaning;
use crate::site::{CommitProtocol, Meaning, Site};

/// A measure's name, its description, and its value at the end of a run.
type CostFormula = (&'static str, &'static str, fn(&Tally, SimTime) -> Option<f64>);

/// Gray and Lamport count until the participants know the outcome. Mohan et al. count everything.
/// The split of synced writes is exact only if transactions do not overlap.
const FORMULAS: [CostFormula; 8] = [
    ("commit_messages", "messages per commit until all participants know the outcome", |it, _| {
        it.per_commit(it.messages)
    }),
    ("commit_messages_with_acks", "all messages per commit", |it, _| {
        it.per_commit(it.messages + it.acks)
    }),
    ("commit_delays", "message delays until all participants know the outcome", |it, _| {
        it.per_commit(it.delays.values().sum())
    }),
    (
        "commit_syncs",
        "synced writes per commit until all participants know the outcome",
        |it, _| it.per_commit(it.syncs),
    ),
    ("commit_syncs_with_acks", "all synced writes per commit", |it, _| {
        it.per_commit(it.syncs + it.late_syncs)
    }),
    ("committed_share", "the share of started commits that succeeded", |it, _| {
        it.per_commit(it.committed.len() as u64)
    }),
    ("blocked_transactions", "transactions that waited for a lock", |it, _| {
        Some(it.blocked.len() as f64)
    }),
    ("longest_lock_ns", "the longest time for which a participant held a lock", |it, end| {
        let open =
            it.locks.values().map(|(since, crash)| crash.unwrap_or(end).nanos() - since.nanos());
        open.chain(it.longest_lock_ns).max().map(|time| time as f64)
    }),
];

pub(crate) fn all<P: CommitProtocol>() -> Vec<Box<dyn Measure<Site<P>>>> {
    let measure = |formula| Box::new(Cost(formula, Tally::default())) as Box<dyn Measure<Site<P>>>;
    FORMULAS.into_iter().map(measure).collect()
}

#[derive(Default)]
struct Tally {
    messages: u64,
    acks: u64,
    syncs: u64,
    /// The syncs of hosts in `informed`.
    late_syncs: u64,
    /// The participants whose latest event was an outcome.
    informed: VecSet<NodeId>,
    /// The longest chain of messages to each host, and to each message by link and kind.
    depths: VecMap<(OpId, NodeId), u64>,
    sent: VecMap<(OpId, NodeId, NodeId, usize), u64>,
    /// The longest chain to a participant's decision. It lists every commit that has started.
    delays: VecMap<OpId, u64>,
    committed: VecSet<OpId>,
    blocked: VecSet<OpId>,
    /// When each lock was taken, and when its host crashed unless the host has taken it again.
    locks: VecMap<(NodeId, OpId), (SimTime, Option<SimTime>)>,
    longest_lock_ns: Option<u64>,
}

impl Tally {
    fn per_commit(&self, count: u64) -> Option<f64> {
        (!self.delays.is_empty()).then(|| count as f64 / self.delays.len() as f64)
    }

    fn depth(&mut self, id: OpId, host: NodeId) -> &mut u64 {
        self.depths.entry((id, host)).or_default()
    }

    fn count_sent(&mut self, key: (OpId, NodeId, NodeId, usize), meaning: Meaning) {
        let (id, from, to, _) = key;
        let hops = u64::from(from != to);
        match meaning {
            Meaning::Setup => return,
            Meaning::Acknowledgement => self.acks += hops,
            _ => self.messages += hops,
        }
        self.delays.entry(id).or_default();
        let depth = *self.depth(id, from) + hops;
        self.sent.insert(key, depth);
    }

    fn count_event(
        &mut self,
        host: NodeId,
        &CommitEvent { id, progress, .. }: &CommitEvent,
        now: SimTime,
    ) {
        self.informed.remove(&host);
        match progress {
            CommitStep::Blocked => _ = self.blocked.insert(id),
            CommitStep::Locked => self.locks.entry((host, id)).or_insert((now, None)).1 = None,
            CommitStep::Prepared(_) => {}
            CommitStep::Released | CommitStep::Decided(_) => {
                let lock = self.locks.remove(&(host, id));
                let held = lock.map(|(since, crash)| crash.unwrap_or(now).nanos() - since.nanos());
                self.longest_lock_ns = self.longest_lock_ns.max(held);
            }
        }
        if let CommitStep::Decided(decision) = progress {
            self.informed.insert(host);
            self.committed.extend((decision == Decision::Commit).then_some(id));
            let depth = *self.depth(id, host);
            self.delays.get_mut(&id).into_iter().for_each(|longest| *longest = depth.max(*longest));
        }
    }
}

struct Cost(CostFormula, Tally);

impl<P: CommitProtocol> Measure<Site<P>> for Cost {
    fn name(&self) -> &'static str {
        self.0.0
    }

    fn about(&self) -> &'static str {
        self.0.1
    }

    fn watches(&self) -> Watch {
        Watch::SENT | Watch::RECEIVED | Watch::DELIVERED | Watch::DURABLE | Watch::CRASHED
    }

    fn observe(&mut self, seen: &Observation<'_, Site<P>>, world: &View<'_, Site<P>>) {
        let tally = &mut self.1;
        match *seen {
            Sent { from, to, message } => {
                let key = (message.transaction.id, from, to, message.kind());
                tally.count_sent(key, meaning::<P>(message));
            }
            Received { from, to, message } => {
                let id = message.transaction.id;
                let arrived = tally.sent.get(&(id, from, to, message.kind())).copied();
                let depth = tally.depth(id, to);
                *depth = arrived.unwrap_or_default().max(*depth);
            }
            Delivered { host, item } => tally.count_event(host, item, world.now()),
            Durable { host } if tally.informed.contains(&host) => tally.late_syncs += 1,
            Durable { .. } => tally.syncs += 1,
            Crashed { host } => {
                for (_, (_, crash)) in tally.locks.iter_mut().filter(|(key, _)| key.0 == host) {
                    crash.get_or_insert(world.now());
                }
            }
            _ => {}
        }
    }

    fn value(&self, run: &RunTotals<'_>, _: &View<'_, Site<P>>) -> Option<f64> {
        (self.0.2)(&self.1, run.end)
    }
}
