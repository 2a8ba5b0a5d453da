//! The invariants of Paxos. They read messages and synced disks, never a node's memory.

use seedbed_common::parts::journal::Tail;
use seedbed_common::services::consensus::{Decided, agreement, instance_violation};
use seedbed_sim::Observation::{self, Crashed, Delivered, Sent};
use seedbed_sim::{Invariant, NodeId, VecMap, View, Watch, ensure, invariant};

use crate::Paxos;
use crate::PaxosMessage::{Accept, Accepted, Prepare, Promise};
use crate::node::{DurableState, JOURNAL};
use crate::safety::{self, Claim, Fact, Synod, Value};

type Boxed = Box<dyn Invariant<Paxos>>;

pub(crate) fn all() -> Vec<Boxed> {
    [acceptor_durable()].into_iter().chain(safety::invariants()).chain([agreement()]).collect()
}

impl Synod for Paxos {
    const HAS_SLOTS: bool = false;

    fn fact<'a>(seen: &Observation<'_, Self>, world: &View<'a, Self>) -> Option<Fact<'a>> {
        let (host, instance, claim) = match *seen {
            Sent { from, message: &Promise { instance, ballot, .. }, .. } => {
                (from, instance, Claim::Promised(ballot))
            }
            Sent { from, message: &Accept { instance, ballot, value }, .. } => {
                (from, instance, Claim::Proposed(ballot, Value::Number(value), world.members()))
            }
            Sent { from, message: &Accepted { instance, ballot, .. }, .. } => {
                (from, instance, Claim::Voted(ballot))
            }
            Delivered { host, item: &Decided { instance, value } } => {
                (host, instance, Claim::Learned(Value::Number(value)))
            }
            _ => return None,
        };
        Some(Fact { host, instance, claim })
    }
}

fn acceptor_durable() -> Boxed {
    let mut disks: VecMap<NodeId, (Tail, VecMap<u64, DurableState>)> = VecMap::new();
    let about = "ballots, promises and votes are on disk before they are sent";
    let watches = Watch::SENT | Watch::CRASHED;
    invariant::<Paxos>("acceptor-durable", about, watches, move |seen, world| {
        if let Crashed { host } = seen {
            disks.remove(host);
        }
        let Sent { from, message, .. } = *seen else { return Ok(()) };
        let (tail, states) = disks.entry(from).or_default();
        for (instance, state) in tail.read(&world.durable(from), JOURNAL) {
            states.insert(instance, state);
        }
        let state = |instance| states.get(&instance).cloned().unwrap_or_default();
        let (instance, ballot, kind, is_durable) = match *message {
            Prepare { instance, ballot } => {
                (instance, ballot, "prepare", state(instance).round >= ballot.round)
            }
            Promise { instance, ballot, .. } => {
                (instance, ballot, "promise", state(instance).acceptor.promised >= ballot)
            }
            Accepted { instance, ballot, .. } => {
                let voted = state(instance).acceptor.accepted.map(|(ballot, _)| ballot);
                (instance, ballot, "accepted", voted >= Some(ballot))
            }
            _ => return Ok(()),
        };
        ensure(is_durable, || {
            let text = format!("{from} sent `{kind}` for ballot {ballot:?} before it was on disk");
            instance_violation(instance, &[from], text)
        })
    })
}
