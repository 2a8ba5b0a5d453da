//! Paxos Commit (Gray and Lamport, "Consensus on Transaction Commit", 2006, section 4).
//!
//! # The algorithm
//!
//! Two-phase commit blocks because one coordinator stores the outcome. Paxos Commit runs one
//! instance of [Paxos](seedbed_paxos) for each participant's vote. The 2F + 1 hosts with the role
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
//! the leader to begin. After a timeout, that participant sends `prepare` itself.
//!
//! # Left out
//!
//! The registrar of section 6: every message lists the participants.

use std::time::Duration;

use seedbed_common::services::atomic_commit::{Decision, Vote};
use seedbed_common::units::Nanos;
use seedbed_common::{RoleKind, Status, options, planted};
use seedbed_paxos::{Acceptor, Ballot};
use seedbed_sim::{DiskResult, Message, NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use crate::bugs::{self, Bug};
use crate::coordinator::{coordinators, order};
use crate::site::{CommitProtocol, Ctx, Meaning, Site, Timer, send, write};
use crate::transaction::{Record, Transaction};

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

/// The messages of Paxos Commit. Lists have one entry per participant, and `true` means yes.
#[expect(missing_docs)]
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum PaxosCommitMessage {
    Prepare,
    Vote(bool),
    P1a(Ballot),
    P1b(Ballot, Vec<Option<(Ballot, bool)>>),
    P2a(Ballot, Vec<bool>),
    /// The votes of one ballot, as the outcome that they imply.
    P2b(Ballot, Decision),
    Nack(Ballot),
    Commit,
    Abort,
    Inquiry,
}
use PaxosCommitMessage::{Abort, Commit, Inquiry, Nack, P1a, P1b, P2a, P2b, Prepare};

/// The state of an acceptor, a leader and a learner.
#[derive(Debug, Default, Serialize)]
pub struct PaxosCommit {
    /// One acceptor for each participant's instance. All of them have the same promise.
    acceptors: VecMap<OpId, Vec<Acceptor<bool>>>,
    /// The ballots that this host runs.
    ballots: VecMap<OpId, Leader>,
    /// The senders of `p2b` in undecided transactions.
    voters: VecMap<(OpId, Ballot), VecSet<NodeId>>,
    /// The outcomes that this coordinator has learned since it booted.
    decisions: VecMap<OpId, Decision>,
}

#[derive(Debug, Serialize)]
struct Leader {
    ballot: Ballot,
    promised: VecSet<NodeId>,
    /// The highest reported vote in each instance.
    reported: Vec<Option<(Ballot, bool)>>,
}

impl CommitProtocol for PaxosCommit {
    type Body = PaxosCommitMessage;
    type Params = PaxosCommitParams;
    const NAME: &'static str = "paxos-commit";
    const ABOUT: &'static str = "Paxos Commit, and its faster variant";
    const BUGS: &'static [seedbed_common::BugInfo] = bugs::OF_PAXOS_COMMIT;
    const MILESTONES: &'static [(&'static str, &'static str)] = &[
        ("taken-over", "a leader has finished a transaction in a higher ballot"),
        ("preempted", "a leader has met a higher ballot"),
    ];
    const COMMIT: PaxosCommitMessage = Commit;
    const ABORT: PaxosCommitMessage = Abort;

    fn settings(params: &PaxosCommitParams) -> (Duration, Option<Bug>) {
        (params.timeout.duration(), params.bug)
    }

    fn meaning(body: &PaxosCommitMessage) -> Meaning {
        match body {
            PaxosCommitMessage::Vote(true) => Meaning::Yes,
            P1a(ballot) | P1b(ballot, _) | P2b(ballot, _) => Meaning::Acceptance(ballot.round),
            Prepare
            | PaxosCommitMessage::Vote(false)
            | P2a(..)
            | Nack(_)
            | Commit
            | Abort
            | Inquiry => Meaning::Other,
        }
    }

    fn replay(site: &mut Site<Self>, record: Record) {
        if let Record::Accepted(id, acceptors) = record {
            site.protocol.acceptors.insert(id, acceptors);
        }
    }

    fn commit(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, done: Transaction) -> DiskResult {
        if ctx.me() != done.coordinator {
            return site.vote(ctx, &done);
        }
        send(ctx, done.participants(), &done, Prepare);
        Ok(())
    }

    fn on_message(
        site: &mut Site<Self>,
        ctx: &mut Ctx<'_, Self>,
        from: NodeId,
        transaction: Transaction,
        body: PaxosCommitMessage,
    ) -> DiskResult {
        let of = &transaction;
        match body {
            Prepare => site.vote(ctx, of),
            PaxosCommitMessage::Vote(is_yes) => site.on_vote(ctx, from, of, is_yes),
            P1a(ballot) => site.answer(ctx, of, ballot, None),
            P1b(ballot, votes) => {
                site.on_p1b(ctx, from, of, ballot, &votes);
                Ok(())
            }
            P2a(ballot, values) => site.answer(ctx, of, ballot, Some(values)),
            P2b(ballot, decision) => site.on_p2b(ctx, from, of, ballot, decision),
            // The host's own promise makes its next ballot higher.
            Nack(promised) => {
                ctx.reached("preempted");
                site.instances(of).iter_mut().for_each(|acceptor| _ = acceptor.prepare(promised));
                Ok(())
            }
            Commit => site.learn(ctx, of, Decision::Commit),
            Abort => site.learn(ctx, of, Decision::Abort),
            Inquiry => site.on_inquiry(ctx, from, of),
        }
    }

    /// The first inquiry skips the first leader, which has probably failed.
    fn on_doubt(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, transaction: Transaction) {
        let turn = site.active_mut(transaction.id).map_or(0, |active| active.timeouts);
        if turn == 1 && ctx.me() == transaction.origin {
            // The first leader may have failed before it sent `prepare`.
            return send(ctx, transaction.participants(), &transaction, Prepare);
        }
        let hosts = acceptors(ctx, &transaction);
        send(ctx, [hosts[turn % hosts.len()]], &transaction, Inquiry);
    }

    /// The leader gives up its ballot. The next inquiry starts a new one.
    fn on_timeout(site: &mut Site<Self>, _: &mut Ctx<'_, Self>, id: OpId) -> DiskResult {
        site.protocol.ballots.remove(&id);
        Ok(())
    }

    fn coordinating(&self) -> Option<Status> {
        self.ballots.first()?;
        Some(Status { name: "leader".into(), epoch: None, kind: RoleKind::Leader })
    }
}

/// The acceptors, starting with the first leader.
fn acceptors(ctx: &Ctx<'_, PaxosCommit>, of: &Transaction) -> Vec<NodeId> {
    let mut hosts = coordinators(ctx);
    let first = hosts.iter().position(|host| *host == of.coordinator).unwrap_or_default();
    hosts.rotate_left(first);
    hosts
}

/// F + 1.
fn quorum(ctx: &Ctx<'_, PaxosCommit>) -> usize {
    coordinators(ctx).len() / 2 + 1
}

/// The outcome that an acceptor's latest votes imply, if any.
fn implied(instances: &[Acceptor<bool>]) -> Option<Decision> {
    let values = || instances.iter().map(|acceptor| acceptor.accepted.map(|(_, is_yes)| is_yes));
    if values().any(|value| value == Some(false)) {
        return Some(Decision::Abort);
    }
    values().all(|value| value.is_some()).then_some(Decision::Commit)
}

impl Site<PaxosCommit> {
    fn instances(&mut self, of: &Transaction) -> &mut Vec<Acceptor<bool>> {
        let blank = || vec![Acceptor::default(); of.branches.len()];
        self.protocol.acceptors.entry(of.id).or_insert_with(blank)
    }

    fn save(&mut self, ctx: &mut Ctx<'_, PaxosCommit>, of: &Transaction) -> DiskResult {
        write(ctx, &Record::Accepted(of.id, self.instances(of).clone()))?;
        planted!(in self.bug, AcceptorSkipsSync => return Ok(()));
        ctx.sync();
        Ok(())
    }

    fn vote(&mut self, ctx: &mut Ctx<'_, PaxosCommit>, of: &Transaction) -> DiskResult {
        if let Some(vote) = self.prepare(ctx, of, false)? {
            let hosts = acceptors(ctx, of).into_iter().take(quorum(ctx));
            send(ctx, hosts, of, PaxosCommitMessage::Vote(vote == Vote::Yes));
        }
        Ok(())
    }

    /// Phase 2b of ballot 0, for all instances at once.
    fn on_vote(
        &mut self,
        ctx: &mut Ctx<'_, PaxosCommit>,
        from: NodeId,
        of: &Transaction,
        is_yes: bool,
    ) -> DiskResult {
        let (Some(index), bug) = (of.index_of(from), self.bug) else { return Ok(()) };
        let instances = self.instances(of);
        planted!(in bug, LateVoteAccepted if instances[index].accepted.is_none() =>
            instances[index].promised = Ballot::ZERO);
        if instances[index].accepted.is_some() || !instances[index].accept(Ballot::ZERO, is_yes) {
            return Ok(());
        }
        if from == of.origin && ctx.me() == of.coordinator {
            send(ctx, of.participants().filter(|host| *host != from), of, Prepare);
        }
        let decision = implied(instances);
        planted!(in bug, FirstVoteDecides => let decision = decision.or(Some(Decision::Commit)));
        let Some(decision) = decision else { return Ok(()) };
        self.save(ctx, of)?;
        let learners: VecSet<NodeId> = match self.params.faster {
            true => of.participants().chain([of.origin]).collect(),
            false => VecSet::from([of.coordinator]),
        };
        send(ctx, learners, of, P2b(Ballot::ZERO, decision));
        Ok(())
    }

    /// Phase 1a. The leader's own promise is durable first, so it never uses a ballot twice.
    fn on_inquiry(
        &mut self,
        ctx: &mut Ctx<'_, PaxosCommit>,
        from: NodeId,
        of: &Transaction,
    ) -> DiskResult {
        if let Some(&decision) = self.protocol.decisions.get(&of.id) {
            send(ctx, [from], of, order::<PaxosCommit>(decision));
        } else if !self.protocol.ballots.contains_key(&of.id) {
            planted!(in self.bug, AbortsByDecree =>
                { send(ctx, [from], of, Abort); return Ok(()) });
            let instances = self.instances(of);
            let ballot = Ballot { round: instances[0].promised.round + 1, host: ctx.me() };
            instances.iter_mut().for_each(|acceptor| _ = acceptor.prepare(ballot));
            let (promised, reported) = (VecSet::new(), vec![None; instances.len()]);
            self.protocol.ballots.insert(of.id, Leader { ballot, promised, reported });
            ctx.set_timer(Timer::Coordinator(of.id), self.timeout);
            self.save(ctx, of)?;
            send(ctx, coordinators(ctx), of, P1a(ballot));
        }
        Ok(())
    }

    /// Phase 1b without values, and phase 2b with them.
    fn answer(
        &mut self,
        ctx: &mut Ctx<'_, PaxosCommit>,
        of: &Transaction,
        ballot: Ballot,
        values: Option<Vec<bool>>,
    ) -> DiskResult {
        let instances = self.instances(of);
        if !instances.iter_mut().all(|acceptor| acceptor.prepare(ballot)) {
            send(ctx, [ballot.host], of, Nack(instances[0].promised));
            return Ok(());
        }
        for (acceptor, value) in instances.iter_mut().zip(values.iter().flatten()) {
            acceptor.accept(ballot, *value);
        }
        let reply = match values.and(implied(instances)) {
            Some(decision) => P2b(ballot, decision),
            None => P1b(ballot, instances.iter().map(|acceptor| acceptor.accepted).collect()),
        };
        self.save(ctx, of)?;
        send(ctx, [ballot.host], of, reply);
        Ok(())
    }

    /// Phase 2a.
    fn on_p1b(
        &mut self,
        ctx: &mut Ctx<'_, PaxosCommit>,
        from: NodeId,
        of: &Transaction,
        ballot: Ballot,
        votes: &[Option<(Ballot, bool)>],
    ) {
        let leader = self.protocol.ballots.get_mut(&of.id).filter(|it| it.ballot == ballot);
        let Some(Leader { promised, reported, .. }) = leader else { return };
        if promised.len() == quorum(ctx) || !promised.insert(from) {
            return;
        }
        reported.iter_mut().zip(votes).for_each(|(highest, vote)| *highest = *vote.max(highest));
        if promised.len() == quorum(ctx) {
            let values = reported.iter().map(|vote| vote.is_some_and(|(_, is_yes)| is_yes));
            send(ctx, coordinators(ctx), of, P2a(ballot, values.collect()));
        }
    }

    fn on_p2b(
        &mut self,
        ctx: &mut Ctx<'_, PaxosCommit>,
        from: NodeId,
        of: &Transaction,
        ballot: Ballot,
        decision: Decision,
    ) -> DiskResult {
        if self.protocol.decisions.contains_key(&of.id) || self.outcomes.contains_key(&of.id) {
            return Ok(());
        }
        let voters = self.protocol.voters.entry((of.id, ballot)).or_default();
        voters.insert(from);
        // A participant's own no needs no quorum: no ballot can propose yes for it.
        let is_first = ballot == Ballot::ZERO;
        if voters.len() < quorum(ctx) && !(is_first && decision == Decision::Abort) {
            return Ok(());
        }
        ctx.note(|| format!("learns that ballot {ballot:?} chose to {decision} {}", of.id));
        if !is_first {
            ctx.reached("taken-over");
        }
        if !is_first || !self.params.faster {
            let origin = Some(of.origin).filter(|it| *it == of.coordinator && *it != ctx.me());
            send(ctx, of.participants().chain(origin), of, order::<PaxosCommit>(decision));
        }
        self.learn(ctx, of, decision)
    }

    fn learn(
        &mut self,
        ctx: &mut Ctx<'_, PaxosCommit>,
        of: &Transaction,
        decision: Decision,
    ) -> DiskResult {
        self.protocol.voters.retain(|(id, _), _| *id != of.id);
        if of.index_of(ctx.me()).is_some() {
            return self.finish(ctx, of, decision);
        }
        self.protocol.ballots.remove(&of.id);
        self.protocol.decisions.insert(of.id, decision);
        self.reply(ctx, of, decision);
        Ok(())
    }
}
