//! The invariants of Multi-Paxos: those of Paxos in every slot, and two of its own.

use seedbed_common::parts::journal::Tail;
use seedbed_paxos::Ballot;
use seedbed_paxos::safety::{self, Claim, Fact, Synod, Value};
use seedbed_sim::Observation::{self, Crashed, Handled, Sent};
use seedbed_sim::{Invariant, InvariantError, NodeId, VecMap, View, Watch, ensure, invariant};

use crate::Params;
use crate::machine::{Op, Replica, StateMachine};
use crate::message::MultiPaxosMessage::{Decision, P1a, P1b, P2a, P2b};
use crate::message::Slot;
use crate::node::MultiPaxos;
use crate::storage::{LOG, Record};

type Boxed<M> = Box<dyn Invariant<MultiPaxos<M>>>;

pub(crate) fn all<M: StateMachine>(params: &Params) -> Vec<Boxed<M>> {
    let mut all = vec![acceptor_durable()];
    all.extend(safety::invariants());
    all.push(state_from_log(params.window.into()));
    all
}

impl<M: StateMachine> Synod for MultiPaxos<M> {
    const HAS_SLOTS: bool = true;

    fn fact<'a>(seen: &Observation<'_, Self>, world: &View<'a, Self>) -> Option<Fact<'a>> {
        let Sent { from: host, message, .. } = *seen else { return None };
        let (instance, claim) = match *message {
            P1b { ballot, .. } => (0, Claim::Promised(ballot)),
            P2a { ballot, slot, ref command } => {
                let acceptors = world.node(host)?.replica.acceptors(slot);
                (slot, Claim::Proposed(ballot, Value::Command(command.id()), acceptors))
            }
            P2b { ballot, slot } => (slot, Claim::Voted(ballot)),
            Decision { slot, ref command } => (slot, Claim::Learned(Value::Command(command.id()))),
            _ => return None,
        };
        Some(Fact { host, instance, claim })
    }
}

/// The synced records of one host since its last crash.
#[derive(Default)]
struct Synced {
    tails: VecMap<String, Tail>,
    round: u64,
    promised: Option<Ballot>,
    votes: VecMap<Slot, Ballot>,
}

impl Synced {
    fn update<M: StateMachine>(&mut self, world: &View<'_, MultiPaxos<M>>, host: NodeId) {
        let disk = world.durable(host);
        for name in disk.list(LOG) {
            let tail = self.tails.entry(name.to_owned()).or_default();
            for record in tail.read::<Record<Op<M>>>(&disk, name) {
                match record {
                    Record::Round(round) => self.round = self.round.max(round),
                    Record::Promised(ballot) => self.promised = self.promised.max(Some(ballot)),
                    Record::Vote(slot, ballot, _) => _ = self.votes.insert(slot, ballot),
                    Record::Decision(..) => {}
                }
            }
        }
    }
}

fn acceptor_durable<M: StateMachine>() -> Boxed<M> {
    let mut disks: VecMap<NodeId, Synced> = VecMap::new();
    let about = "ballots, promises and votes are on disk before they are sent";
    invariant("acceptor-durable", about, Watch::SENT | Watch::CRASHED, move |seen, world| {
        if let Crashed { host } = seen {
            disks.remove(host);
        }
        let Sent { from, message: message @ (P1a { .. } | P1b { .. } | P2b { .. }), .. } = *seen
        else {
            return Ok(());
        };
        let synced = disks.entry(from).or_default();
        synced.update(world, from);
        let is_durable = match *message {
            P1a { ballot } => synced.round >= ballot.round,
            P1b { ballot, .. } => synced.promised >= Some(ballot),
            P2b { ballot, slot } => synced.votes.get(&slot) >= Some(&ballot),
            _ => true,
        };
        ensure(is_durable, || {
            InvariantError::new(format!("{from} sent {message:?} before it was on disk"))
                .hosts(&[from])
        })
    })
}

/// Compares each host with a reference replica. The reference applies each slot once, when the
/// first host has applied it.
fn state_from_log<M: StateMachine>(window: u64) -> Boxed<M> {
    let (mut reference, mut checked) = (None, VecMap::new());
    // For each slot from 0 on: the digest of the state, and the host that applied the slot first.
    let mut states = vec![(M::default().digest(), None)];
    let about = "every host's state equals the result of the chosen commands, without duplicates";
    let watches = Watch::HANDLED | Watch::CRASHED;
    invariant::<MultiPaxos<M>>("state-from-log", about, watches, move |seen, world| {
        if let Crashed { host } = seen {
            checked.remove(host);
        }
        let Handled { host, node } = *seen else { return Ok(()) };
        let slot = node.replica.applied;
        if checked.insert(host, slot) == Some(slot) {
            return Ok(());
        }
        let reference = reference.get_or_insert_with(|| Replica::<M>::new(world.members()));
        while reference.applied < slot
            && let Some(command) = node.decisions.get(&(reference.applied + 1))
        {
            reference.apply(command, window, None);
            states.push((reference.machine.digest(), Some(host)));
        }
        let (digest, first) = states.get(slot as usize).copied().unzip();
        ensure(digest == Some(node.replica.machine.digest()), || {
            let text = format!("the state of {host} differs from the log's result at slot {slot}");
            let hosts: Vec<NodeId> = [host].into_iter().chain(first.flatten()).collect();
            let error = InvariantError::new(text).hosts(&hosts).item(format!("slot {slot}"));
            let id = node.decisions.get(&slot).and_then(|command| command.id());
            id.into_iter().fold(error, InvariantError::item)
        })
    })
}
