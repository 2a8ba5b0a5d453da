//! The invariants of atomic commitment (Bernstein, Hadzilacos and Goodman 1987, section 7.3).

use seedbed_common::parts::journal::Tail;
use seedbed_common::words;
use seedbed_services_extra::atomic_commit::{CommitEvent, CommitRet, CommitStep, Decision};
use seedbed_sim::Observation::{self, Crashed, Delivered, Handled, Received, Replied, Sent};
use seedbed_sim::{
    Answer, Invariant, InvariantError, Message, NodeId, OpId, VecMap, VecSet, Watch, ensure,
    invariant,
};

use crate::commit::three_phase::{ThreePhase, ThreePhaseMessage};
use crate::commit::transaction::{CommitMessage, LOG, Phase, Record};
use crate::commit::{CommitProtocol, Meaning, Site};

type SiteInvariant<P> = Box<dyn Invariant<Site<P>>>;

pub(crate) fn all<P: CommitProtocol>() -> Vec<SiteInvariant<P>> {
    let mut all = vec![write_ahead(), locks_held(), commit_needs_votes()];
    all.extend(P::invariants());
    all.push(agreement());
    all
}

pub(crate) fn meaning<P: CommitProtocol>(message: &CommitMessage<P::Body>) -> Meaning {
    match &message.phase {
        Phase::Work | Phase::WorkDone => Meaning::Setup,
        Phase::Commit(body) => P::meaning(body),
    }
}

/// The synced records of one host. They are read again after each crash.
#[derive(Default)]
struct DurableLog {
    tail: Tail,
    prepared: VecSet<OpId>,
    decided: VecSet<OpId>,
    /// The round of the acceptor's promise in each transaction.
    promised_rounds: VecMap<OpId, u64>,
}

impl DurableLog {
    fn add(&mut self, record: Record) {
        match record {
            Record::Prepared(transaction) => {
                self.prepared.insert(transaction.id);
            }
            Record::Decided(transaction, _) => {
                self.decided.insert(transaction.id);
            }
            Record::Accepted(id, instances) => {
                self.promised_rounds.insert(id, instances[0].promised.round);
            }
            Record::PreCommitted(_)
            | Record::Finished(..)
            | Record::Collecting(_)
            | Record::Ended(_) => {}
        }
    }

    /// Whether the log has the record that a message with this meaning needs.
    fn allows(&self, id: OpId, meaning: Meaning) -> bool {
        match meaning {
            Meaning::Yes => self.prepared.contains(&id),
            Meaning::Commit => self.decided.contains(&id),
            Meaning::Acceptance(round) => {
                self.promised_rounds.get(&id).is_some_and(|promised| *promised >= round)
            }
            Meaning::Setup | Meaning::ReadOnly | Meaning::Acknowledgement | Meaning::Other => true,
        }
    }
}

fn write_ahead<P: CommitProtocol>() -> SiteInvariant<P> {
    let mut logs = VecMap::<NodeId, DurableLog>::new();
    let about = "yes votes, commit decisions and acceptors' votes are on disk before they are sent";
    invariant::<Site<P>>("write-ahead", about, Watch::SENT | Watch::CRASHED, move |seen, world| {
        if let Crashed { host } = seen {
            logs.remove(host);
        }
        let Sent { from, message, .. } = *seen else { return Ok(()) };
        let log = logs.entry(from).or_default();
        for record in log.tail.read(&world.durable(from), LOG) {
            log.add(record);
        }
        let id = message.transaction.id;
        ensure(log.allows(id, meaning::<P>(message)), || {
            let kind = &CommitMessage::<P::Body>::kinds()[message.kind()];
            let text = format!("{from} sent {kind} ({message}) before it was on disk");
            InvariantError::new(text).hosts(&[from]).item(id)
        })
    })
}

/// The votes and outcomes of one participant.
#[derive(Default)]
struct ParticipantHistory {
    /// The transaction of the last yes vote, by key.
    last_yes: VecMap<u32, OpId>,
    decided: VecSet<OpId>,
}

fn locks_held<P: CommitProtocol>() -> SiteInvariant<P> {
    let mut participants = VecMap::<NodeId, ParticipantHistory>::new();
    let about = "after a yes vote, a participant keeps its lock until it knows the outcome";
    invariant::<Site<P>>("locks-held", about, Watch::SENT | Watch::DELIVERED, move |seen, world| {
        if let Sent { from, message, .. } = *seen
            && meaning::<P>(message) == Meaning::Yes
        {
            let transaction = &message.transaction;
            participants.entry(from).or_default().last_yes.insert(transaction.key, transaction.id);
        }
        let Delivered { host, item: &CommitEvent { id, key, progress } } = *seen else {
            return Ok(());
        };
        let history = participants.entry(host).or_default();
        if let CommitStep::Decided(_) = progress {
            history.decided.insert(id);
        }
        if progress != CommitStep::Locked {
            return Ok(());
        }
        let Some(&voted) = history.last_yes.get(&key) else { return Ok(()) };
        // A restarted participant reports the lock of the same transaction again.
        let is_same = voted == id;
        // A crash within a step can keep the record of an outcome, but prevent its report.
        let has_outcome = world.node(host).is_some_and(|site| site.outcomes.contains_key(&voted));
        ensure(is_same || has_outcome || history.decided.contains(&voted), || {
            let text = format!("{host} gave key {key} to {id} while it was in doubt about {voted}");
            InvariantError::new(text).hosts(&[host]).item(voted).item(id)
        })
    })
}

/// The participants that have agreed to commit a transaction.
#[derive(Default)]
struct Consent {
    agreed: VecSet<NodeId>,
    /// The number of all participants. It comes from the first vote, because a crash can keep a
    /// `Prepared` record and prevent its report.
    needed: Option<usize>,
}

/// Rule AC3. A vote counts when it leaves its host.
fn commit_needs_votes<P: CommitProtocol>() -> SiteInvariant<P> {
    let mut transactions = VecMap::<OpId, Consent>::new();
    let about = "a participant commits only if all participants have agreed";
    let watches = Watch::SENT | Watch::DELIVERED;
    invariant::<Site<P>>("commit-needs-votes", about, watches, move |seen, _| {
        if let Sent { from, message, .. } = *seen
            && matches!(meaning::<P>(message), Meaning::Yes | Meaning::ReadOnly)
        {
            let consent = transactions.entry(message.transaction.id).or_default();
            consent.agreed.insert(from);
            consent.needed.get_or_insert(message.transaction.branches.len());
        }
        let Delivered { host, item: &CommitEvent { id, progress, .. } } = *seen else {
            return Ok(());
        };
        let consent = transactions.entry(id).or_default();
        let commits = progress == CommitStep::Decided(Decision::Commit);
        let is_unanimous = consent.needed == Some(consent.agreed.len());
        ensure(!commits || is_unanimous, || {
            let agreed = words::bracketed(&consent.agreed);
            let text = format!("{host} committed {id}, but only {agreed} had agreed");
            InvariantError::new(text).hosts(&[host]).item(id)
        })
    })
}

/// An outcome on which a host has acted.
#[derive(Clone, Copy)]
pub(crate) struct ObservedOutcome {
    pub(crate) id: OpId,
    pub(crate) host: NodeId,
    /// The action, for the violation's message.
    pub(crate) verb: &'static str,
    pub(crate) decision: Decision,
}

/// The reply to a client counts as a decision.
pub(crate) fn observed_outcome<P: CommitProtocol>(
    seen: &Observation<'_, Site<P>>,
) -> Option<ObservedOutcome> {
    match *seen {
        Delivered { host, item: &CommitEvent { id, progress, .. } } => {
            let CommitStep::Decided(decision) = progress else { return None };
            Some(ObservedOutcome { id, host, verb: "decided", decision })
        }
        Replied { host, op: id, answer: Answer::Done(ret) } => {
            let decision = match ret {
                CommitRet::Committed(_) => Decision::Commit,
                CommitRet::Aborted => Decision::Abort,
                CommitRet::Idle => return None,
            };
            Some(ObservedOutcome { id, host, verb: "told the client", decision })
        }
        _ => None,
    }
}

/// Rules AC1 and AC2.
fn agreement<P: CommitProtocol>() -> SiteInvariant<P> {
    let mut first_outcomes = VecMap::<OpId, ObservedOutcome>::new();
    let about = "all participants and the client get the same outcome, and it never changes";
    invariant::<Site<P>>("agreement", about, Watch::DELIVERED | Watch::REPLIED, move |seen, _| {
        let Some(outcome) = observed_outcome(seen) else { return Ok(()) };
        let ObservedOutcome { id, host, verb, decision } = outcome;
        let first = *first_outcomes.entry(id).or_insert(outcome);
        ensure(decision == first.decision, || {
            let text = format!(
                "in {id}, {host} {verb} `{decision}`, but {} {} `{}`",
                first.host, first.verb, first.decision
            );
            InvariantError::new(text).hosts(&[host, first.host]).item(id)
        })
    })
}

/// Three-phase commit does not block, because no host commits while a running participant is
/// uncertain (Skeen 1981). Only a timeout may therefore end phase 2 without all acknowledgements.
pub(crate) fn acks_awaited() -> SiteInvariant<ThreePhase> {
    // For each host and transaction, the receivers of `pre-commit` that have not answered.
    let mut silent = VecMap::<(NodeId, OpId), VecSet<NodeId>>::new();
    // The undecided transaction whose message the current step handles.
    let mut current: Option<OpId> = None;
    let about = "a commit follows the acknowledgements of all participants, or a timeout";
    let watches = Watch::SENT | Watch::RECEIVED | Watch::HANDLED | Watch::CRASHED;
    invariant::<Site<ThreePhase>>("acks-awaited", about, watches, move |seen, world| {
        match *seen {
            Crashed { host } => silent.retain(|(sender, _), _| *sender != host),
            Sent { from, to, message } => {
                let id = message.transaction.id;
                if let Phase::Commit(ThreePhaseMessage::PreCommit) = message.phase {
                    silent.entry((from, id)).or_default().insert(to);
                } else if let Phase::Commit(ThreePhaseMessage::Ack) = message.phase {
                    silent.entry((to, id)).or_default().remove(&from);
                }
            }
            Received { to, message, .. } => {
                let id = message.transaction.id;
                let site = world.node(to).filter(|site| !site.protocol.decisions.contains_key(&id));
                current = site.map(|_| id);
            }
            Handled { host, node } => {
                if let Some(id) = current.take()
                    && node.protocol.decisions.get(&id) == Some(&Decision::Commit)
                    && let Some(missing) = silent.remove(&(host, id))
                {
                    ensure(missing.is_empty(), || {
                        let missing = words::bracketed(&missing);
                        let text = format!("{host} commits {id} without the acks of {missing}");
                        InvariantError::new(text).hosts(&[host]).item(id)
                    })?;
                }
            }
            _ => {}
        }
        Ok(())
    })
}
