//! The invariants of Paxos. They read messages and synced disks, never a node's memory.

use seedbed_common::parts::journal::Tail;
use seedbed_services_extra::consensus::{Decided, instance_violation};
use seedbed_sim::Observation::{self, Crashed, Delivered, Sent};
use seedbed_sim::{Invariant, NodeId, VecMap, View, Watch, ensure, invariant};

use crate::paxos::Paxos;
use crate::paxos::PaxosMessage::{Accept, Accepted, Prepare, Promise};
use crate::paxos::node::{DurableState, JOURNAL, Record};
use crate::paxos::safety::{self, Claim, Fact, Synod, Value};

/// Returns the invariants. Those that fail soonest after a mistake come first.
pub(crate) fn all() -> Vec<Box<dyn Invariant<Paxos>>> {
    let mut all = vec![acceptor_durable()];
    all.extend(safety::invariants());
    all
}

impl Synod for Paxos {
    const HAS_SLOTS: bool = false;

    fn fact<'a>(seen: &Observation<'_, Self>, world: &View<'a, Self>) -> Option<Fact<'a>> {
        match *seen {
            Sent { from, message, .. } => {
                let claim = match *message {
                    Promise { instance, ballot, .. } => {
                        Claim::Promised { instance: Some(instance), ballot }
                    }
                    Accept { instance, ballot, value } => {
                        let value = Value::Number(value);
                        Claim::Proposed { instance, ballot, value, acceptors: world.members() }
                    }
                    Accepted { instance, ballot, .. } => Claim::Voted { instance, ballot },
                    _ => return None,
                };
                Some(Fact { host: from, claim })
            }
            Delivered { host, item: &Decided { instance, value } } => {
                Some(Fact { host, claim: Claim::Learned { instance, value: Value::Number(value) } })
            }
            _ => None,
        }
    }
}

/// The synced part of one host's journal.
#[derive(Default)]
struct SyncedJournal {
    tail: Tail,
    instances: VecMap<u64, DurableState>,
}

impl SyncedJournal {
    /// Reads the records that the host has synced since the last call.
    fn update(&mut self, world: &View<'_, Paxos>, host: NodeId) {
        for Record { instance, state } in self.tail.read(&world.durable(host), JOURNAL) {
            self.instances.insert(instance, state);
        }
    }

    fn state(&self, instance: u64) -> DurableState {
        self.instances.get(&instance).cloned().unwrap_or_default()
    }
}

/// Section 2.5: a host records a ballot, promise or vote in stable storage before it sends it.
fn acceptor_durable() -> Box<dyn Invariant<Paxos>> {
    let mut journals: VecMap<NodeId, SyncedJournal> = VecMap::new();
    let about = "ballots, promises and votes are on disk before they are sent";
    let watches = Watch::SENT | Watch::CRASHED;
    invariant::<Paxos>("acceptor-durable", about, watches, move |seen, world| {
        // A crash may shorten the journal, so the invariant reads it again from its start.
        if let Crashed { host } = seen {
            journals.remove(host);
        }
        let Sent { from, message, .. } = *seen else { return Ok(()) };
        let journal = journals.entry(from).or_default();
        journal.update(world, from);

        let require = |is_durable: bool, kind: &str, instance, ballot| {
            ensure(is_durable, || {
                let text =
                    format!("{from} sent `{kind}` for ballot {ballot} before it was on disk");
                instance_violation(instance, &[from], text)
            })
        };
        // The disk may already hold a higher ballot, which the host wrote while the message waited.
        match *message {
            Prepare { instance, ballot } => {
                let round = journal.state(instance).round;
                require(round >= ballot.round, "prepare", instance, ballot)
            }
            Promise { instance, ballot, .. } => {
                let promised = journal.state(instance).acceptor.promised;
                require(promised >= ballot, "promise", instance, ballot)
            }
            Accepted { instance, ballot, .. } => {
                let vote = journal.state(instance).acceptor.accepted;
                let is_durable = vote.is_some_and(|(voted_in, _)| voted_in >= ballot);
                require(is_durable, "accepted", instance, ballot)
            }
            _ => Ok(()),
        }
    })
}
