//! The invariants of atomic commitment (Bernstein, Hadzilacos and Goodman 1987, section 7.3).

use seedbed_common::parts::journal::Tail;
use seedbed_common::services::atomic_commit::{CommitEvent, CommitRet, CommitStep, Decision};
use seedbed_sim::Observation::{Crashed, Delivered, Replied, Sent};
use seedbed_sim::{
    Answer, Invariant, InvariantError, NodeId, OpId, VecMap, VecSet, Watch, ensure, invariant,
};

use crate::site::{CommitProtocol, Meaning, Site};
use crate::transaction::{CommitMessage, LOG, Phase, Record};

type Boxed<P> = Box<dyn Invariant<Site<P>>>;

pub(crate) fn all<P: CommitProtocol>() -> Vec<Boxed<P>> {
    vec![write_ahead(), locks_held(), commit_needs_votes(), agreement()]
}

pub(crate) fn meaning<P: CommitProtocol>(message: &CommitMessage<P::Body>) -> Meaning {
    if let Phase::Commit(body) = &message.phase { P::meaning(body) } else { Meaning::Setup }
}

fn about_transaction(id: OpId, hosts: &[NodeId], text: String) -> InvariantError {
    InvariantError::new(text).hosts(hosts).item(id)
}

/// The synced records of one host since its last crash.
#[derive(Default)]
struct Synced {
    tail: Tail,
    prepared: VecSet<OpId>,
    decided: VecSet<OpId>,
    rounds: VecMap<OpId, u64>,
}

impl Synced {
    fn add(&mut self, record: Record) {
        match record {
            Record::Prepared(transaction) => _ = self.prepared.insert(transaction.id),
            Record::Decided(transaction, _) => _ = self.decided.insert(transaction.id),
            Record::Accepted(id, all) => _ = self.rounds.insert(id, all[0].promised.round),
            Record::PreCommitted(_)
            | Record::Finished(..)
            | Record::Collecting(_)
            | Record::Ended(_) => {}
        }
    }
}

fn write_ahead<P: CommitProtocol>() -> Boxed<P> {
    let mut disks: VecMap<NodeId, Synced> = VecMap::new();
    let about = "yes votes, commit decisions and acceptors' votes are on disk before they are sent";
    invariant("write-ahead", about, Watch::SENT | Watch::CRASHED, move |seen, world| {
        if let Crashed { host } = seen {
            disks.remove(host);
        }
        let Sent { from, message, .. } = *seen else { return Ok(()) };
        let (synced, meaning) = (disks.entry(from).or_default(), meaning::<P>(message));
        synced.tail.read(&world.durable(from), LOG).into_iter().for_each(|it| synced.add(it));
        let id = message.transaction.id;
        let is_durable = match meaning {
            Meaning::Yes => synced.prepared.contains(&id),
            Meaning::Commit => synced.decided.contains(&id),
            Meaning::Acceptance(round) => synced.rounds.get(&id) >= Some(&round),
            Meaning::Setup | Meaning::Acknowledgement | Meaning::Other => true,
        };
        ensure(is_durable, || {
            about_transaction(id, &[from], format!("{from} sent {message:?} before it was on disk"))
        })
    })
}

fn locks_held<P: CommitProtocol>() -> Boxed<P> {
    let (mut promised, mut decided) = (VecMap::new(), VecSet::new());
    let about = "after a yes vote, a participant keeps its lock until it knows the outcome";
    invariant::<Site<P>>("locks-held", about, Watch::SENT | Watch::DELIVERED, move |seen, _| {
        if let Sent { from, message, .. } = *seen
            && meaning::<P>(message) == Meaning::Yes
        {
            promised.insert((from, message.transaction.key), message.transaction.id);
        }
        let Delivered { host, item: &CommitEvent { id, key, progress } } = *seen else {
            return Ok(());
        };
        if let CommitStep::Decided(_) = progress {
            decided.insert((id, host));
        }
        let holder = promised.get(&(host, key)).filter(|_| progress == CommitStep::Locked);
        let Some(&holder) = holder.filter(|holder| **holder != id) else { return Ok(()) };
        ensure(decided.contains(&(holder, host)), || {
            let text =
                format!("{host} gave key {key} to {id} while it was in doubt about {holder}");
            about_transaction(holder, &[host], text).item(id)
        })
    })
}

/// Rule AC3.
fn commit_needs_votes<P: CommitProtocol>() -> Boxed<P> {
    let mut voters: VecMap<OpId, (usize, VecSet<NodeId>)> = VecMap::new();
    let about = "a participant commits only if all participants have agreed";
    invariant::<Site<P>>("commit-needs-votes", about, Watch::DELIVERED, move |seen, _| {
        let Delivered { host, item: &CommitEvent { id, progress, .. } } = *seen else {
            return Ok(());
        };
        let (needed, agreed) = voters.entry(id).or_insert((usize::MAX, VecSet::new()));
        if let CommitStep::Prepared(participants) = progress {
            *needed = participants;
            agreed.insert(host);
        }
        ensure(progress != CommitStep::Decided(Decision::Commit) || agreed.len() == *needed, || {
            about_transaction(
                id,
                &[host],
                format!("{host} committed {id}, but only {agreed:?} had agreed"),
            )
        })
    })
}

/// Rules AC1 and AC2. The reply to a client counts as a decision.
fn agreement<P: CommitProtocol>() -> Boxed<P> {
    let mut first = VecMap::new();
    let about = "all participants and the client get the same outcome, and it never changes";
    invariant::<Site<P>>("agreement", about, Watch::DELIVERED | Watch::REPLIED, move |seen, _| {
        let (host, id, verb, decision) = match *seen {
            Delivered {
                host,
                item: &CommitEvent { id, progress: CommitStep::Decided(it), .. },
            } => (host, id, "decided", it),
            Replied { host, op, answer: Answer::Done(CommitRet::Committed(_)) } => {
                (host, op, "told the client", Decision::Commit)
            }
            Replied { host, op, answer: Answer::Done(CommitRet::Aborted) } => {
                (host, op, "told the client", Decision::Abort)
            }
            _ => return Ok(()),
        };
        let (other, other_verb, earlier) = *first.entry(id).or_insert((host, verb, decision));
        ensure(earlier == decision, || {
            let text = format!("{host} {verb} `{decision}`, but {other} {other_verb} `{earlier}`");
            about_transaction(id, &[host, other], format!("in {id}, {text}"))
        })
    })
}
