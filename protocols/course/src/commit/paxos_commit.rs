//! Paxos Commit (Gray and Lamport, "Consensus on Transaction Commit", 2006, section 4).
//!
//! # The algorithm
//!
//! Two-phase commit blocks because one coordinator stores the outcome. Paxos Commit runs one
//! instance of [Paxos](crate::paxos) for each participant's vote. The 2F + 1 hosts with the role
//! `coordinator` are the acceptors of all instances. The transaction commits if every instance
//! chooses yes.
//!
//! 1. The first leader sends `prepare`.
//! 2. A participant syncs its `Prepared` record. It sends its `vote` to F + 1 acceptors, as phase
//!    2a of ballot 0. Only the participant uses that ballot, so it needs no phase 1.
//! 3. An acceptor waits for all votes, syncs them once, and sends one `p2b` to the leader.
//! 4. After F + 1 of those, the leader sends `commit` or `abort`. It needs no record of its own.
//!
//! A participant in doubt asks the coordinators in turn. The one that it asks runs a higher ballot
//! in all instances. It proposes no only in the instances whose promises report no vote.
//!
//! With `faster`, the acceptors send `p2b` directly to the participants. This saves one message
//! delay. With one coordinator (F = 0), the protocol is two-phase commit.
//!
//! | | messages | message delays | synced writes |
//! |---|---|---|---|
//! | Paxos Commit | (N + 1)(F + 3) - 4 | 5 | N + F + 1 |
//! | faster | N(2F + 3) - 1 | 4 | N + F + 1 |
//!
//! These counts assume that a participant receives the client's request. Its vote then also tells
//! the leader to begin. After a timeout, that participant sends `prepare` itself. The scenarios in
//! `papers/commit` measure the same counts, which is true by construction.
//!
//! # Left out
//!
//! The registrar of section 6: every message lists the participants.

use std::fmt;
use std::time::Duration;

use seedbed_common::units::Nanos;
use seedbed_common::{BugInfo, RoleKind, Status, options, planted, words};
use seedbed_services_extra::atomic_commit::{Decision, Vote};
use seedbed_sim::{DiskResult, Invariant, Message, NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use crate::commit::acceptor_quorum::acceptor_quorum;
use crate::commit::coordinator::{coordinators, order};
use crate::commit::site::{Ctx, Site, Timer, send, write};
use crate::commit::{Bug, CommitProtocol, Cost, Meaning, Record, Transaction, bugs};
use crate::paxos::{Acceptor, Ballot};

/// A participant in doubt goes through the coordinators this many times before it slows down.
const QUICK_ROUNDS: usize = 2;

/// After this many ballots, a leader waits for one more `timeout`.
const BALLOTS_PER_INCREASE: u32 = 4;

options! {
    /// The options of Paxos Commit.
    pub struct PaxosCommitParams {
        /// How long a host waits for a reply.
        #[range("1ns..24h", usual = "10ms..10s")]
        pub timeout: Nanos = Nanos::from_millis(100),
        /// Whether acceptors send their votes directly to the participants.
        pub faster: bool = false,
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// The value that an acceptor has last accepted in one instance, with its ballot.
pub type AcceptedVote = Option<(Ballot, bool)>;

/// The messages of Paxos Commit. Lists have one entry per participant, and `true` means yes.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum PaxosCommitMessage {
    /// Asks a participant for its vote.
    Prepare,
    /// A participant's vote. This is phase 2a of ballot 0 in its own instance.
    #[message(accepts = *_0)]
    Vote(bool),
    /// A leader asks the acceptors to promise its ballot in all instances.
    P1a(Ballot),
    /// An acceptor promises the ballot, and reports the values that it has accepted.
    #[message(accepts = true)]
    P1b(Ballot, Vec<AcceptedVote>),
    /// A leader proposes a value in each instance.
    P2a(Ballot, Vec<bool>),
    /// An acceptor has accepted the values of this ballot. It sends the outcome that they imply.
    P2b(Ballot, Decision),
    /// An acceptor has promised this higher ballot.
    #[message(accepts = false)]
    Nack(Ballot),
    /// All instances have chosen yes.
    Commit,
    /// An instance has chosen no.
    Abort,
    /// A participant in doubt asks a coordinator to lead.
    Inquiry,
}
use PaxosCommitMessage::{Abort, Commit, Inquiry, Nack, P1a, P1b, P2a, P2b, Prepare};

impl fmt::Display for PaxosCommitMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = |is_yes: bool| if is_yes { "yes" } else { "no" };
        match self {
            PaxosCommitMessage::Vote(is_yes) => f.write_str(word(*is_yes)),
            P1a(ballot) => write!(f, "{}", BallotName(*ballot)),
            P1b(ballot, accepted) => {
                let votes = accepted.iter().map(|vote| vote.map_or("none", |(_, yes)| word(yes)));
                write!(f, "{}, accepted {}", BallotName(*ballot), words::bracketed(votes))
            }
            P2a(ballot, values) => {
                let votes = words::bracketed(values.iter().copied().map(word));
                write!(f, "{}, votes {votes}", BallotName(*ballot))
            }
            P2b(ballot, decision) => write!(f, "{}, {decision}", BallotName(*ballot)),
            Nack(promised) => write!(f, "promised {}", BallotName(*promised)),
            Prepare | Commit | Abort | Inquiry => Ok(()),
        }
    }
}

/// Shows ballot 0 without a host, because each participant owns it in its own instance.
struct BallotName(Ballot);

impl fmt::Display for BallotName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Ballot::ZERO => f.write_str("ballot 0"),
            ballot => write!(f, "ballot {ballot}"),
        }
    }
}

/// The state of an acceptor, a leader and a learner.
#[derive(Debug, Default, Serialize)]
pub struct PaxosCommit {
    /// Acceptor: its state in each participant's instance.
    /// Invariant: all instances of a transaction have the same promise.
    acceptors: VecMap<OpId, Vec<Acceptor<bool>>>,
    /// Leader: the ballots that it runs.
    ballots: VecMap<OpId, LeaderBallot>,
    /// Learner: the senders of `p2b` in each ballot of an undecided transaction.
    accepted_by: VecMap<OpId, VecMap<Ballot, VecSet<NodeId>>>,
    /// Learner: the outcomes that this coordinator has learned since it booted.
    decisions: VecMap<OpId, Decision>,
}

#[derive(Debug, Serialize)]
struct LeaderBallot {
    ballot: Ballot,
    promised_by: VecSet<NodeId>,
    /// For each instance, the reported value with the highest ballot.
    highest_reported: Vec<AcceptedVote>,
}

impl CommitProtocol for PaxosCommit {
    type Body = PaxosCommitMessage;
    type Params = PaxosCommitParams;
    const NAME: &'static str = "paxos-commit";
    const COORDINATORS_MAX: u32 = 3;
    const ABOUT: &'static str = "Paxos Commit, and its faster variant";
    const BUGS: &'static [BugInfo] = bugs::OF_PAXOS_COMMIT;
    const MILESTONES: &'static [(&'static str, &'static str)] = &[
        ("taken-over", "a leader has finished a transaction in a higher ballot"),
        ("preempted", "a leader has met a higher ballot"),
    ];
    const COMMIT: PaxosCommitMessage = Commit;
    const ABORT: PaxosCommitMessage = Abort;

    fn timeout(params: &PaxosCommitParams) -> Duration {
        params.timeout.duration()
    }

    fn bug(params: &PaxosCommitParams) -> Option<Bug> {
        params.bug
    }

    fn invariants() -> Vec<Box<dyn Invariant<Site<Self>>>> {
        vec![acceptor_quorum()]
    }

    fn generated_cost(params: &PaxosCommitParams, n: u32) -> Cost {
        let f = Self::COORDINATORS_MAX / 2;
        let messages = if params.faster { n * (2 * f + 3) + f } else { n * (f + 3) + f };
        Cost { messages, syncs: n + f + 1, syncs_to_abort: n * (f + 1) }
    }

    fn meaning(body: &PaxosCommitMessage) -> Meaning {
        match body {
            PaxosCommitMessage::Vote(true) => Meaning::Yes,
            P1a(ballot) | P1b(ballot, _) | P2b(ballot, _) => Meaning::Acceptance(ballot.round),
            PaxosCommitMessage::Vote(false) => Meaning::Other,
            Prepare | P2a(..) | Nack(_) | Commit | Abort | Inquiry => Meaning::Other,
        }
    }

    fn coordinator_status(&self) -> Option<Status> {
        let status = || Status { name: "leader".into(), epoch: None, kind: RoleKind::Leader };
        (!self.ballots.is_empty()).then(status)
    }

    fn replay(site: &mut Site<Self>, record: Record) {
        if let Record::Accepted(id, instances) = record {
            site.protocol.acceptors.insert(id, instances);
        }
    }

    fn start_commit(
        site: &mut Site<Self>,
        ctx: &mut Ctx<'_, Self>,
        transaction: Transaction,
    ) -> DiskResult {
        if ctx.me() == transaction.coordinator {
            send(ctx, transaction.participants(), &transaction, Prepare);
            return Ok(());
        }
        // A participant's own vote serves as the paper's BeginCommit (section 4.2).
        site.vote(ctx, &transaction)
    }

    fn on_message(
        site: &mut Site<Self>,
        ctx: &mut Ctx<'_, Self>,
        from: NodeId,
        transaction: Transaction,
        body: PaxosCommitMessage,
    ) -> DiskResult {
        let transaction = &transaction;
        match body {
            Prepare => site.vote(ctx, transaction)?,
            PaxosCommitMessage::Vote(is_yes) => site.on_vote(ctx, from, transaction, is_yes)?,
            Inquiry => site.on_inquiry(ctx, from, transaction)?,
            P1a(ballot) => site.on_p1a(ctx, transaction, ballot)?,
            P1b(ballot, accepted) => site.on_p1b(ctx, from, transaction, ballot, &accepted),
            P2a(ballot, values) => site.on_p2a(ctx, transaction, ballot, &values)?,
            P2b(ballot, decision) => site.on_p2b(ctx, from, transaction, ballot, decision)?,
            Nack(promised) => site.on_nack(ctx, transaction, promised),
            Commit => site.learn(ctx, transaction, Decision::Commit)?,
            Abort => site.learn(ctx, transaction, Decision::Abort)?,
        }
        Ok(())
    }

    /// Any coordinator can finish the transaction, so the participant asks them in turn.
    fn on_doubt(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, transaction: Transaction) {
        let timeouts = site.active(transaction.id).map_or(0, |active| active.timeouts);
        // The first leader may have failed before it sent `prepare`. A new leader would then abort,
        // so the origin first asks for the missing votes itself.
        if timeouts == 1 && ctx.me() == transaction.origin {
            send(ctx, transaction.participants(), &transaction, Prepare);
            return;
        }
        // The count starts at 1, which skips the first leader. That one has probably failed.
        let hosts = acceptors(ctx, &transaction);
        // Each new leader preempts the previous one. On a slow network no ballot would ever finish,
        // so the participant later stays longer and longer with each coordinator.
        let quick_turns = timeouts.min(QUICK_ROUNDS * hosts.len());
        let turn = quick_turns + (timeouts - quick_turns).isqrt();
        send(ctx, [hosts[turn % hosts.len()]], &transaction, Inquiry);
    }

    /// The leader gives up its ballot. The next inquiry starts a new one.
    fn on_coordinator_timeout(
        site: &mut Site<Self>,
        _: &mut Ctx<'_, Self>,
        id: OpId,
    ) -> DiskResult {
        site.protocol.ballots.remove(&id);
        Ok(())
    }
}

/// The acceptors, starting with the first leader.
fn acceptors(ctx: &Ctx<'_, PaxosCommit>, transaction: &Transaction) -> Vec<NodeId> {
    let mut hosts = coordinators(ctx);
    let first = hosts.iter().position(|host| *host == transaction.coordinator).unwrap_or(0);
    hosts.rotate_left(first);
    hosts
}

/// F + 1 of the 2F + 1 acceptors.
fn majority(ctx: &Ctx<'_, PaxosCommit>) -> usize {
    coordinators(ctx).len() / 2 + 1
}

/// The outcome if an acceptor's values are chosen: commit if all are yes, and abort if one is no.
fn implied_outcome(instances: &[Acceptor<bool>]) -> Option<Decision> {
    let values = || instances.iter().map(|instance| instance.accepted.map(|(_, is_yes)| is_yes));
    if values().any(|value| value == Some(false)) {
        Some(Decision::Abort)
    } else if values().all(|value| value == Some(true)) {
        Some(Decision::Commit)
    } else {
        None
    }
}

/// The participant and the acceptor (section 4.2).
impl Site<PaxosCommit> {
    /// The participant proposes its vote in ballot 0 of its own instance. No ballot is lower, so it
    /// needs no phase 1. A majority of the acceptors suffices unless one fails (section 4.3).
    fn vote(&mut self, ctx: &mut Ctx<'_, PaxosCommit>, transaction: &Transaction) -> DiskResult {
        if let Some(vote) = self.prepare(ctx, transaction, false)? {
            let hosts = acceptors(ctx, transaction).into_iter().take(majority(ctx));
            send(ctx, hosts, transaction, PaxosCommitMessage::Vote(vote == Vote::Yes));
        }
        Ok(())
    }

    /// Phase 2b of ballot 0: an acceptor has received a participant's vote.
    fn on_vote(
        &mut self,
        ctx: &mut Ctx<'_, PaxosCommit>,
        from: NodeId,
        transaction: &Transaction,
        is_yes: bool,
    ) -> DiskResult {
        let Some(index) = transaction.index_of(from) else { return Ok(()) };
        let instances = self.protocol.instances(transaction);
        let instance = &mut instances[index];
        if instance.accepted.is_some() {
            return Ok(());
        }
        // A promise of a higher ballot shuts the vote out. That ballot's leader may have heard of
        // no vote, and may be choosing no for this participant.
        planted!(self, LateVoteAccepted => instance.promised = Ballot::ZERO);
        if !instance.accept(Ballot::ZERO, is_yes) {
            return Ok(());
        }
        // The origin's vote tells the first leader to ask for the other votes.
        if from == transaction.origin && ctx.me() == transaction.coordinator {
            let others = transaction.participants().filter(|host| *host != from);
            send(ctx, others, transaction, Prepare);
        }

        // The acceptor waits until the votes imply an outcome. One write and one `p2b` then cover
        // all instances (section 4.3).
        let outcome = implied_outcome(instances);
        planted!(self, FirstVoteDecides => let outcome = outcome.or(Some(Decision::Commit)));
        let Some(decision) = outcome else { return Ok(()) };
        self.save_instances(ctx, transaction)?;
        let p2b = P2b(Ballot::ZERO, decision);
        if self.params.faster {
            // Faster Paxos Commit: each participant counts the acceptors itself (section 4.3).
            let learners: VecSet<NodeId> =
                transaction.participants().chain([transaction.origin]).collect();
            send(ctx, learners, transaction, p2b);
        } else {
            send(ctx, [transaction.coordinator], transaction, p2b);
        }
        Ok(())
    }

    /// Phase 1b: the acceptor promises to accept no lower ballot, and reports its values.
    fn on_p1a(
        &mut self,
        ctx: &mut Ctx<'_, PaxosCommit>,
        transaction: &Transaction,
        ballot: Ballot,
    ) -> DiskResult {
        if !self.promise_or_nack(ctx, transaction, ballot) {
            return Ok(());
        }
        let instances = self.protocol.instances(transaction);
        let accepted = instances.iter().map(|instance| instance.accepted).collect();
        self.save_instances(ctx, transaction)?;
        send(ctx, [ballot.host], transaction, P1b(ballot, accepted));
        Ok(())
    }

    /// Phase 2b of a higher ballot: the acceptor accepts the leader's value in every instance.
    fn on_p2a(
        &mut self,
        ctx: &mut Ctx<'_, PaxosCommit>,
        transaction: &Transaction,
        ballot: Ballot,
        values: &[bool],
    ) -> DiskResult {
        if !self.promise_or_nack(ctx, transaction, ballot) {
            return Ok(());
        }
        let instances = self.protocol.instances(transaction);
        for (instance, &value) in instances.iter_mut().zip(values) {
            let has_accepted = instance.accept(ballot, value);
            assert!(has_accepted, "an acceptor must accept the ballot that it has just promised");
        }
        let outcome = implied_outcome(instances);
        self.save_instances(ctx, transaction)?;
        if let Some(decision) = outcome {
            send(ctx, [ballot.host], transaction, P2b(ballot, decision));
        }
        Ok(())
    }

    /// Promises the ballot in all instances, or tells its leader of a higher promise. Returns
    /// whether the acceptor has promised.
    fn promise_or_nack(
        &mut self,
        ctx: &mut Ctx<'_, PaxosCommit>,
        transaction: &Transaction,
        ballot: Ballot,
    ) -> bool {
        let instances = self.protocol.instances(transaction);
        for instance in instances.iter_mut() {
            if !instance.prepare(ballot) {
                send(ctx, [ballot.host], transaction, Nack(instances[0].promised));
                return false;
            }
        }
        true
    }

    /// The acceptors' disks take the place of the coordinator's log in two-phase commit.
    fn save_instances(
        &mut self,
        ctx: &mut Ctx<'_, PaxosCommit>,
        transaction: &Transaction,
    ) -> DiskResult {
        let instances = self.protocol.instances(transaction).to_vec();
        write(ctx, &Record::Accepted(transaction.id, instances))?;
        planted!(self, AcceptorSkipsSync => return Ok(()));
        ctx.sync();
        Ok(())
    }
}

impl PaxosCommit {
    /// This acceptor's state in each instance of the transaction.
    fn instances(&mut self, transaction: &Transaction) -> &mut [Acceptor<bool>] {
        let unused = || vec![Acceptor::default(); transaction.branches.len()];
        self.acceptors.entry(transaction.id).or_insert_with(unused)
    }

    /// Promises the ballot in each instance that has not promised a higher one.
    fn raise_promises(&mut self, transaction: &Transaction, ballot: Ballot) {
        for instance in self.instances(transaction) {
            instance.prepare(ballot);
        }
    }
}

/// The leader and the learner (section 4.2).
impl Site<PaxosCommit> {
    /// A participant is in doubt. This coordinator tells it the outcome, or sets out to learn it.
    fn on_inquiry(
        &mut self,
        ctx: &mut Ctx<'_, PaxosCommit>,
        from: NodeId,
        transaction: &Transaction,
    ) -> DiskResult {
        if let Some(&decision) = self.protocol.decisions.get(&transaction.id) {
            send(ctx, [from], transaction, order::<PaxosCommit>(decision));
            return Ok(());
        }
        if self.protocol.ballots.contains_key(&transaction.id) {
            return Ok(());
        }
        // Unlike the coordinator of two-phase commit, a leader must not abort by its own decision.
        // All instances may have chosen yes without its knowledge.
        planted!(self, AbortsByDecree => { send(ctx, [from], transaction, Abort); return Ok(()) });
        self.become_leader(ctx, transaction)
    }

    /// Phase 1a, in all instances at once. Several leaders may run at the same time.
    fn become_leader(
        &mut self,
        ctx: &mut Ctx<'_, PaxosCommit>,
        transaction: &Transaction,
    ) -> DiskResult {
        let instances = self.protocol.instances(transaction);
        let ballot = Ballot { round: instances[0].promised.round + 1, host: ctx.me() };
        let highest_reported = vec![None; instances.len()];
        let leader = LeaderBallot { ballot, promised_by: VecSet::new(), highest_reported };
        let previous = self.protocol.ballots.insert(transaction.id, leader);
        assert!(previous.is_none(), "a leader runs one ballot of a transaction at a time");
        // Many failed ballots suggest that the timeout is too short for two round trips.
        let factor = 1 + ballot.round as u32 / BALLOTS_PER_INCREASE;
        ctx.set_timer(Timer::Coordinator(transaction.id), self.timeout * factor);

        // The leader's own promise is durable first, so it never uses a ballot twice.
        self.protocol.raise_promises(transaction, ballot);
        self.save_instances(ctx, transaction)?;
        send(ctx, coordinators(ctx), transaction, P1a(ballot));
        Ok(())
    }

    /// Phase 2a: with the promises of a majority, the leader proposes a value in every instance.
    fn on_p1b(
        &mut self,
        ctx: &mut Ctx<'_, PaxosCommit>,
        from: NodeId,
        transaction: &Transaction,
        ballot: Ballot,
        accepted: &[AcceptedVote],
    ) {
        let Some(leader) = self.protocol.ballots.get_mut(&transaction.id) else { return };
        let needed = majority(ctx);
        planted!(self, OnePromiseSuffices => let needed = 1);
        // A ballot proposes only once, so promises after the majority must not change its values.
        let has_proposed = leader.promised_by.len() == needed;
        if leader.ballot != ballot || has_proposed || leader.promised_by.contains(&from) {
            return;
        }
        leader.promised_by.insert(from);
        for (highest, &reported) in leader.highest_reported.iter_mut().zip(accepted) {
            *highest = reported.max(*highest);
        }
        if leader.promised_by.len() < needed {
            return;
        }
        let value_of = |highest: &AcceptedVote| match *highest {
            // The instance is *forced*: this value may have been chosen.
            Some((_, is_yes)) => is_yes,
            // The instance is *free*. Only the participant itself may say yes, so this is a no.
            None => false,
        };
        let values = leader.highest_reported.iter().map(value_of).collect();
        send(ctx, coordinators(ctx), transaction, P2a(ballot, values));
    }

    /// Another leader has a higher ballot. This host promises it, so its next ballot exceeds it.
    fn on_nack(
        &mut self,
        ctx: &mut Ctx<'_, PaxosCommit>,
        transaction: &Transaction,
        higher: Ballot,
    ) {
        ctx.reached("preempted");
        self.protocol.raise_promises(transaction, higher);
    }

    /// The outcome is chosen when a majority has accepted the values of one ballot.
    fn on_p2b(
        &mut self,
        ctx: &mut Ctx<'_, PaxosCommit>,
        from: NodeId,
        transaction: &Transaction,
        ballot: Ballot,
        decision: Decision,
    ) -> DiskResult {
        let id = transaction.id;
        if self.protocol.decisions.contains_key(&id) || self.outcomes.contains_key(&id) {
            return Ok(());
        }
        let acceptors = self.protocol.accepted_by.entry(id).or_default().entry(ballot).or_default();
        acceptors.insert(from);
        // A participant's own no needs no majority, because no ballot can propose yes for it.
        let is_first_ballot = ballot == Ballot::ZERO;
        let has_voted_no = is_first_ballot && decision == Decision::Abort;
        let needed = majority(ctx);
        planted!(self, OneAcceptorDecides => let needed = 1);
        if acceptors.len() < needed && !has_voted_no {
            return Ok(());
        }
        ctx.note(|| format!("learns that {} chose to {decision} {id}", BallotName(ballot)));
        if !is_first_ballot {
            ctx.reached("taken-over");
        }

        // Phase 3. The leader writes no record, because any other leader would find the same
        // outcome. In ballot 0 of the faster variant, the acceptors have told all learners.
        if !(is_first_ballot && self.params.faster) {
            send(ctx, transaction.participants(), transaction, order::<PaxosCommit>(decision));
            // The client may be waiting at the first leader.
            let origin = transaction.origin;
            if origin == transaction.coordinator && origin != ctx.me() {
                send(ctx, [origin], transaction, order::<PaxosCommit>(decision));
            }
        }
        self.learn(ctx, transaction, decision)
    }

    /// A participant acts on the outcome. A coordinator keeps it for later inquiries.
    fn learn(
        &mut self,
        ctx: &mut Ctx<'_, PaxosCommit>,
        transaction: &Transaction,
        decision: Decision,
    ) -> DiskResult {
        self.protocol.accepted_by.remove(&transaction.id);
        let is_participant = transaction.index_of(ctx.me()).is_some();
        if is_participant {
            return self.finish(ctx, transaction, decision);
        }
        self.protocol.ballots.remove(&transaction.id);
        self.protocol.decisions.insert(transaction.id, decision);
        self.reply_to_client(ctx, transaction, decision);
        Ok(())
    }
}
