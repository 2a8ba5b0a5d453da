//! The invariant that counts the replies of the acceptors in Paxos Commit.

use std::collections::BTreeMap;

use seedbed_common::words;
use seedbed_services_extra::atomic_commit::Decision;
use seedbed_sim::Observation::Sent;
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, OpId, VecMap, VecSet, View, Watch, ensure,
    invariant,
};

use crate::commit::Site;
use crate::commit::coordinator::COORDINATOR;
use crate::commit::invariants::{ObservedOutcome, observed_outcome};
use crate::commit::paxos_commit::PaxosCommit;
use crate::commit::paxos_commit::PaxosCommitMessage::{P1b, P2a, P2b, Vote};
use crate::commit::transaction::Phase;
use crate::paxos::Ballot;

type SendersByBallot = VecMap<Ballot, VecSet<NodeId>>;

/// The messages that hosts have sent in one transaction.
#[derive(Default)]
struct SentReplies {
    yes_voters: VecSet<NodeId>,
    /// Whether all participants have voted yes.
    is_unanimous: bool,
    promises: SendersByBallot,
    commits: SendersByBallot,
    aborts: SendersByBallot,
}

/// A proposal needs `p1b` from a majority, and an outcome needs `p2b` from a majority in one
/// ballot.
pub(crate) fn acceptor_quorum() -> Box<dyn Invariant<Site<PaxosCommit>>> {
    let mut transactions = BTreeMap::<OpId, SentReplies>::new();
    let about = "a proposal or an outcome follows the replies of a majority of the acceptors";
    let watches = Watch::SENT | Watch::DELIVERED | Watch::REPLIED;
    invariant::<Site<PaxosCommit>>("acceptor-quorum", about, watches, move |seen, world| {
        if let Some(outcome) = observed_outcome(seen) {
            // A query for an earlier outcome has an id of its own, and no messages.
            let Some(sent) = transactions.get_mut(&outcome.id) else { return Ok(()) };
            return sent.check(outcome, majority(world));
        }
        let Sent { from, message, .. } = *seen else { return Ok(()) };
        let Phase::Commit(body) = &message.phase else { return Ok(()) };
        let id = message.transaction.id;
        let sent = transactions.entry(id).or_default();
        match *body {
            Vote(true) => {
                sent.yes_voters.insert(from);
                sent.is_unanimous = sent.yes_voters.len() == message.transaction.branches.len();
            }
            P1b(ballot, _) => {
                sent.promises.entry(ballot).or_default().insert(from);
            }
            P2b(ballot, decision) => {
                sent.acceptances(decision).entry(ballot).or_default().insert(from);
            }
            P2a(ballot, _) => {
                let promised = &*sent.promises.entry(ballot).or_default();
                ensure(promised.len() >= majority(world), || {
                    let text = format!(
                        "in {id}, {from} proposed in ballot {ballot} with promises only from {}",
                        words::bracketed(promised)
                    );
                    InvariantError::new(text).hosts(&[from]).item(id)
                })?;
            }
            _ => {}
        }
        Ok(())
    })
}

impl SentReplies {
    fn acceptances(&mut self, decision: Decision) -> &mut SendersByBallot {
        match decision {
            Decision::Commit => &mut self.commits,
            Decision::Abort => &mut self.aborts,
        }
    }

    fn check(&mut self, outcome: ObservedOutcome, majority: usize) -> InvariantResult {
        let ObservedOutcome { id, host, verb, decision } = outcome;
        // A participant that has not voted yes may abort without any acceptor.
        if decision == Decision::Abort && !self.is_unanimous {
            return Ok(());
        }
        let ballots = self.acceptances(decision).values();
        let count = ballots.map(|senders| senders.len()).max().unwrap_or(0);
        ensure(count >= majority, || {
            let text = format!(
                "in {id}, {host} {verb} `{decision}`, but only {count} of the required {majority} \
                 acceptors had accepted it in one ballot"
            );
            InvariantError::new(text).hosts(&[host]).item(id)
        })
    }
}

/// Without the role `coordinator`, the first host is the only acceptor, and the result is 1.
fn majority(world: &View<'_, Site<PaxosCommit>>) -> usize {
    let acceptors = world.members().iter().filter(|host| world.role_of(**host) == COORDINATOR);
    acceptors.count() / 2 + 1
}
