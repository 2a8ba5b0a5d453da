//! The invariants of Multi-Paxos: those of Paxos in every slot, and five of its own.

use std::time::Duration;

use seedbed_common::parts::journal::Tail;
use seedbed_common::words;
use seedbed_sim::Observation::{self, Crashed, Handled, Sent};
use seedbed_sim::{
    Invariant, InvariantError, NodeId, Premise, VecMap, View, Watch, ensure, invariant,
};

use crate::multi_paxos::machine::{Op, StateMachine};
use crate::multi_paxos::message::MultiPaxosMessage::{
    Decision, HeartbeatReply, P1a, P1b, P2a, P2b,
};
use crate::multi_paxos::message::{Command, Slot};
use crate::multi_paxos::node::MultiPaxos;
use crate::multi_paxos::replica::Replica;
use crate::multi_paxos::storage::{LOG_PREFIX, Record};
use crate::multi_paxos::{Params, ReadPath};
use crate::paxos::Ballot;
use crate::paxos::safety::{self, Claim, Fact, Synod, Value};

type BoxedInvariant<M> = Box<dyn Invariant<MultiPaxos<M>>>;

/// Returns the invariants. Those that fail soonest after a mistake come first.
pub(crate) fn all<M: StateMachine>(params: &Params) -> Vec<BoxedInvariant<M>> {
    let mut all = vec![acceptor_durable()];
    all.extend(safety::invariants());
    let elected = Premise::Milestone("leader-elected");
    all.push(lease_quorum().given(elected));
    all.push(lease_kept().given(Premise::Message("heartbeat-reply")));
    all.push(local_reads_current().given(elected));
    all.push(state_from_log(params.window.into()).given(elected));
    all
}

/// Each slot is one instance of Paxos, so the invariants of Paxos apply to it.
impl<M: StateMachine> Synod for MultiPaxos<M> {
    const HAS_SLOTS: bool = true;

    fn fact<'a>(seen: &Observation<'_, Self>, world: &View<'a, Self>) -> Option<Fact<'a>> {
        let Sent { from: host, message, .. } = *seen else { return None };
        let claim = match *message {
            P1b { ballot, .. } => Claim::Promised { instance: None, ballot },
            P2a { ballot, slot, ref command } => {
                let acceptors = world.node(host)?.replica.acceptors(slot);
                Claim::Proposed { instance: slot, ballot, value: value_of(command), acceptors }
            }
            P2b { ballot, slot } => Claim::Voted { instance: slot, ballot },
            Decision { slot, ref command } => {
                Claim::Learned { instance: slot, value: value_of(command) }
            }
            _ => return None,
        };
        Some(Fact { host, claim })
    }
}

fn value_of<O>(command: &Command<O>) -> Value {
    command.id().map_or(Value::NoOp, Value::Request)
}

/// The synced records in one host's logs.
#[derive(Default)]
struct SyncedLogs {
    /// How far the invariant has read each file.
    tails: VecMap<String, Tail>,
    round: u64,
    promised: Option<Ballot>,
    /// The ballot of the latest vote in each slot.
    votes: VecMap<Slot, Ballot>,
}

impl SyncedLogs {
    /// Reads the records that the host has synced since the last call.
    fn update<M: StateMachine>(&mut self, world: &View<'_, MultiPaxos<M>>, host: NodeId) {
        let disk = world.durable(host);
        for name in disk.list(LOG_PREFIX) {
            let tail = self.tails.entry(name.to_owned()).or_default();
            for record in tail.read::<Record<Op<M>>>(&disk, name) {
                match record {
                    Record::Round(round) => self.round = self.round.max(round),
                    Record::Promised(ballot) => self.promised = self.promised.max(Some(ballot)),
                    Record::Vote { slot, vote } => {
                        self.votes.insert(slot, vote.ballot);
                    }
                    Record::Decision { .. } => {}
                }
            }
        }
    }
}

/// Paxos Made Simple, section 2.5: a host records a ballot, promise or vote in stable storage
/// before it sends it.
fn acceptor_durable<M: StateMachine>() -> BoxedInvariant<M> {
    let mut logs: VecMap<NodeId, SyncedLogs> = VecMap::new();
    let about = "ballots, promises and votes are on disk before they are sent";
    invariant("acceptor-durable", about, Watch::SENT | Watch::CRASHED, move |seen, world| {
        // A crash may shorten the logs, so the invariant reads them again from their start.
        if let Crashed { host } = seen {
            logs.remove(host);
        }
        let Sent { from, message, .. } = *seen else { return Ok(()) };
        if !matches!(message, P1a { .. } | P1b { .. } | P2b { .. }) {
            return Ok(());
        }
        let synced = logs.entry(from).or_default();
        synced.update(world, from);

        // The disk may already hold a higher ballot, which the host wrote while the message waited.
        let (kind, is_durable) = match *message {
            P1a { ballot, .. } => ("p1a", synced.round >= ballot.round),
            P1b { ballot, .. } => ("p1b", synced.promised >= Some(ballot)),
            P2b { ballot, slot } => ("p2b", synced.votes.get(&slot) >= Some(&ballot)),
            _ => return Ok(()),
        };
        ensure(is_durable, || {
            let text = format!("{from} sent `{kind}` ({message}) before it was on disk");
            InvariantError::new(text).hosts(&[from])
        })
    })
}

/// Compares a leader's belief in its lease with the grants that its followers have sent.
fn lease_quorum<M: StateMachine>() -> BoxedInvariant<M> {
    // The latest end of a lease, by ballot and follower.
    let mut grants: VecMap<(Ballot, NodeId), Duration> = VecMap::new();
    let about = "a leader holds a lease only while the grants that a majority has sent last";
    let watches = Watch::SENT | Watch::HANDLED;
    invariant::<MultiPaxos<M>>("lease-quorum", about, watches, move |seen, world| {
        if let Sent { from, message: &HeartbeatReply { ballot, lease_end, .. }, .. } = *seen {
            let latest = grants.entry((ballot, from)).or_default();
            *latest = lease_end.max(*latest);
        }
        let Handled { host, node } = *seen else { return Ok(()) };
        let Some(leadership) = &node.leadership else { return Ok(()) };
        let now = world.monotonic_clock(host);
        if node.params.reads != ReadPath::Lease || !node.holds_lease(host, now) {
            return Ok(());
        }
        let has_granted = |acceptor: &NodeId| {
            let end = grants.get(&(leadership.ballot, *acceptor));
            *acceptor == host || end.is_some_and(|end| *end > now)
        };
        let acceptors = node.replica.acceptors(node.replica.applied + 1);
        let grantors = || acceptors.iter().copied().filter(has_granted);
        ensure(grantors().count() > acceptors.len() / 2, || {
            let text = format!(
                "{host} holds a lease with the grants of {}, which is not a majority of {}",
                words::bracketed(grantors()),
                words::bracketed(acceptors)
            );
            InvariantError::new(text).hosts(&[host])
        })
    })
}

/// The followers' side of a lease. A breach rarely leads to a stale read that a client notices.
fn lease_kept<M: StateMachine>() -> BoxedInvariant<M> {
    // The ballot and the end of each follower's latest grant.
    let mut grants: VecMap<NodeId, (Ballot, Duration)> = VecMap::new();
    let about = "an acceptor helps no other host's ballot while its grant of a lease lasts";
    invariant::<MultiPaxos<M>>("lease-kept", about, Watch::SENT, move |seen, world| {
        let Sent { from, message, .. } = *seen else { return Ok(()) };
        if let HeartbeatReply { ballot, lease_end, .. } = *message {
            let latest = grants.entry(from).or_insert((ballot, lease_end));
            *latest = (ballot, lease_end).max(*latest);
        }
        let (P1b { ballot, .. } | P2b { ballot, .. }) = *message else { return Ok(()) };
        let Some(&(granted, end)) = grants.get(&from) else { return Ok(()) };
        // A reply for a lower ballot may have waited for a sync since before the grant.
        if ballot < granted || ballot.host == granted.host {
            return Ok(());
        }
        let leader = granted.host;
        let relies_on_lease = world.node(leader).is_some_and(|node| {
            let has_ballot = node.leadership.as_ref().is_some_and(|own| own.ballot == granted);
            has_ballot && node.params.reads == ReadPath::Lease
        });
        ensure(!relies_on_lease || end <= world.monotonic_clock(leader), || {
            let text = format!("{from} joins ballot {ballot} while {leader} still has its lease");
            InvariantError::new(text).hosts(&[from, leader])
        })
    })
}

/// Checks every state in which a leader would answer a read, even if no client asks just then.
fn local_reads_current<M: StateMachine>() -> BoxedInvariant<M> {
    let mut last_applied: Slot = 0;
    let about = "a leader that may read its own state has every slot that any host has applied";
    invariant::<MultiPaxos<M>>("local-reads-current", about, Watch::HANDLED, move |seen, world| {
        let Handled { host, node } = *seen else { return Ok(()) };
        let applied = node.replica.applied;
        last_applied = last_applied.max(applied);
        let is_current = applied == last_applied;
        ensure(is_current || !node.may_read_locally(host, world.monotonic_clock(host)), || {
            let text = format!("{host} may answer reads without the applied slot {last_applied}");
            InvariantError::new(text).hosts(&[host])
        })
    })
}

/// A replica without bugs, crashes or snapshots. It applies each slot once, when the first host has
/// applied it.
struct Reference<M: StateMachine> {
    replica: Replica<M>,
    window: u64,
    /// The state after each slot. Index 0 is the initial state.
    states: Vec<ReferenceState>,
    /// The command of each slot, from slot 1.
    commands: Vec<Command<Op<M>>>,
}

struct ReferenceState {
    digest: u64,
    /// The host that applied the slot first, and so supplied its command.
    first_host: Option<NodeId>,
}

impl<M: StateMachine> Reference<M> {
    fn new(members: &[NodeId], window: u64) -> Self {
        let replica = Replica::<M>::new(members);
        let initial = ReferenceState { digest: replica.machine.digest(), first_host: None };
        Reference { replica, window, states: vec![initial], commands: Vec::new() }
    }

    /// Applies the slots that `node` is the first to have applied.
    fn catch_up_with(&mut self, host: NodeId, node: &MultiPaxos<M>) {
        while self.replica.applied < node.replica.applied
            && let Some(command) = node.decisions.get(&(self.replica.applied + 1))
        {
            self.replica.apply(command, self.window, None);
            let digest = self.replica.machine.digest();
            self.states.push(ReferenceState { digest, first_host: Some(host) });
            self.commands.push(command.clone());
        }
    }

    /// Replays the log, and describes how the state of `node` differs from the result. Also returns
    /// the slot that explains the difference.
    #[cold]
    fn difference(&self, members: &[NodeId], node: &MultiPaxos<M>) -> Option<(String, Slot)> {
        let mut expected = Replica::<M>::new(members);
        let mut ids = Vec::new();
        for (slot, chosen) in (1..=node.replica.applied).zip(&self.commands) {
            if let Some(own) = node.decisions.get(&slot).filter(|own| own.id() != chosen.id()) {
                let [own, chosen] = [own, chosen].map(|command| match command.id() {
                    Some(id) => id.to_string(),
                    None => "a no-op".to_owned(),
                });
                return Some((
                    format!("it applied {own} in slot {slot} instead of {chosen}"),
                    slot,
                ));
            }
            expected.apply(chosen, self.window, None);
            ids.extend(chosen.id());
        }
        let text = node.replica.machine.difference(&expected.machine, &ids)?;
        Some((text, node.replica.applied))
    }
}

/// Compares each host with the [`Reference`] whenever the host has applied further slots.
fn state_from_log<M: StateMachine>(window: u64) -> BoxedInvariant<M> {
    let mut reference: Option<Reference<M>> = None;
    let mut last_checked: VecMap<NodeId, Slot> = VecMap::new();
    let about = "every host's state equals the result of the chosen commands, without duplicates";
    let watches = Watch::HANDLED | Watch::CRASHED;
    invariant::<MultiPaxos<M>>("state-from-log", about, watches, move |seen, world| {
        // A restart rebuilds the state, so the same slot needs another check.
        if let Crashed { host } = seen {
            last_checked.remove(host);
        }
        let Handled { host, node } = *seen else { return Ok(()) };
        let slot = node.replica.applied;
        if last_checked.insert(host, slot) == Some(slot) {
            return Ok(());
        }
        let reference = reference.get_or_insert_with(|| Reference::new(world.members(), window));
        reference.catch_up_with(host, node);

        let expected = reference.states.get(slot as usize);
        let is_equal = expected.is_some_and(|state| state.digest == node.replica.machine.digest());
        ensure(is_equal, || {
            let mut hosts = vec![host];
            if let Some(first_host) = expected.and_then(|state| state.first_host) {
                hosts.push(first_host);
            }
            let mut text =
                format!("the state of {host} differs from the log's result at slot {slot}");
            let mut slot = slot;
            if let Some((difference, cause)) = reference.difference(world.members(), node) {
                text += &format!(": {difference}");
                slot = cause;
            }
            let error = InvariantError::new(text).hosts(&hosts).item(format!("slot {slot}"));
            match node.decisions.get(&slot).and_then(Command::id) {
                Some(id) => error.item(id),
                None => error,
            }
        })
    })
}
