//! Two-phase commit (Gray 1978; Mohan, Lindsay and Obermarck, "Transaction Management in the R*
//! Distributed Database Management System", 1986).
//!
//! # The algorithm
//!
//! 1. The coordinator sends `prepare`. A participant syncs a `Prepared` record and votes yes, or it
//!    aborts and votes no. A participant that has only read votes `read-only` and leaves.
//! 2. If all participants vote yes or `read-only`, the coordinator syncs its decision and sends
//!    `commit`. Otherwise it sends `abort`.
//!
//! Between its yes and the outcome, a participant is *in doubt*. It keeps its lock, even across a
//! restart, and sends `inquiry` after each timeout. If the coordinator is down, it is *blocked*.
//!
//! With `cooperative`, it asks the other participants too (Bernstein, Hadzilacos and Goodman 1987,
//! section 7.4). Asking helps only if one of them knows the outcome or has not voted.
//!
//! # Presumptions
//!
//! A coordinator answers an inquiry about an unknown transaction with its *presumption*. It may
//! forget that outcome at once. It must keep the other one until every participant has synced it
//! and sent `ack`.
//!
//! | `presumption` | needs acks | messages to commit | synced writes to commit |
//! |---|---|---|---|
//! | `nothing` | both outcomes | 4N | 1 + 2N |
//! | `abort` | commit | 4N | 1 + 2N |
//! | `commit` | abort | 3N | 2 + N |
//!
//! Presumed commit needs a `Collecting` record before any participant prepares. Without it, a
//! coordinator that crashes before its decision would presume commit.
//!
//! # Differences from the papers
//!
//! If a participant receives the client's request, its own vote starts the commit. This saves one
//! `prepare`, as in Gray and Lamport's count of 3N - 1 messages.

use std::time::Duration;

use seedbed_common::services::atomic_commit::{Decision, Vote};
use seedbed_common::units::Nanos;
use seedbed_common::{RoleKind, Status, options, planted};
use seedbed_sim::{DiskResult, Message, NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use crate::bugs::{self, Bug};
use crate::coordinator::order;
use crate::site::{CommitProtocol, Ctx, IDLE_TIMEOUTS, Meaning, Site, Timer, send, write};
use crate::transaction::{Record, Transaction};

options! {
    /// The options of two-phase commit.
    pub struct TwoPhaseParams {
        /// How long a host waits for a reply.
        #[range("1ns..24h", usual = "10ms..10s")]
        pub timeout: Nanos = Nanos::from_millis(100),
        /// The answer to an inquiry about an unknown transaction: `nothing`, `abort` or `commit`.
        pub presumption: Presumption = Presumption::Abort,
        /// Whether a participant in doubt also asks the other participants.
        pub cooperative: bool = false,
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// The outcome that a coordinator may forget without acknowledgements.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Presumption {
    /// The basic protocol. A transaction that is unknown was never decided, so it aborts.
    Nothing,
    /// Presumed abort.
    Abort,
    /// Presumed commit.
    Commit,
}

/// The messages of two-phase commit. The [chapter](self) describes them.
#[expect(missing_docs)]
#[derive(Clone, Copy, Debug, Serialize, Deserialize, Message)]
pub enum TwoPhaseMessage {
    /// A participant registers its client's transaction with the coordinator.
    Begin,
    Prepare,
    Vote(Vote),
    Commit,
    Abort,
    Ack,
    Inquiry,
    Outcome(Decision),
}
use TwoPhaseMessage::{Abort, Ack, Begin, Commit, Inquiry, Outcome, Prepare};

/// The state of a coordinator.
#[derive(Debug, Default, Serialize)]
pub struct TwoPhase {
    entries: VecMap<OpId, Entry>,
    /// The latest transaction of each client. A duplicate `begin` must not revive a forgotten one.
    latest: VecMap<NodeId, u64>,
}

#[derive(Debug, Serialize)]
struct Entry {
    transaction: Transaction,
    state: EntryState,
    /// The participants whose vote or acknowledgement is missing.
    missing: VecSet<NodeId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
enum EntryState {
    Working,
    Voting,
    Decided(Decision),
}

/// The participants that stay for phase 2. The origin stays, because it must tell the client.
fn writers(transaction: &Transaction) -> impl Iterator<Item = NodeId> + '_ {
    let all = transaction.branches.iter();
    all.filter(|it| it.vote != Vote::ReadOnly || it.host == transaction.origin).map(|it| it.host)
}

impl CommitProtocol for TwoPhase {
    type Body = TwoPhaseMessage;
    type Params = TwoPhaseParams;
    const NAME: &'static str = "two-phase-commit";
    const ABOUT: &'static str = "two-phase commit, with presumptions and cooperative termination";
    const BUGS: &'static [seedbed_common::BugInfo] = bugs::OF_TWO_PHASE;
    const MILESTONES: &'static [(&'static str, &'static str)] = &[
        ("outcome-presumed", "a coordinator has answered for a transaction that it does not know"),
        ("outcome-from-peer", "a participant in doubt has learned the outcome from another one"),
    ];
    const COMMIT: TwoPhaseMessage = Commit;
    const ABORT: TwoPhaseMessage = Abort;

    fn settings(params: &TwoPhaseParams) -> (Duration, Option<Bug>) {
        (params.timeout.duration(), params.bug)
    }

    fn meaning(body: &TwoPhaseMessage) -> Meaning {
        match body {
            Begin => Meaning::Setup,
            TwoPhaseMessage::Vote(Vote::Yes) => Meaning::Yes,
            Commit => Meaning::Commit,
            Ack => Meaning::Acknowledgement,
            Prepare | TwoPhaseMessage::Vote(_) | Abort | Inquiry | Outcome(_) => Meaning::Other,
        }
    }

    fn replay(site: &mut Site<Self>, record: Record) {
        match record {
            Record::Collecting(transaction) => site.track(transaction, Decision::Abort),
            Record::Decided(transaction, decision) => site.track(transaction, decision),
            Record::Ended(id) => _ = site.protocol.entries.remove(&id),
            _ => {}
        }
    }

    fn resume(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>) {
        for id in site.protocol.entries.keys() {
            ctx.set_timer(Timer::Coordinator(*id), Duration::ZERO);
        }
    }

    fn begin(_: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, new: Transaction) -> DiskResult {
        send(ctx, [new.coordinator], &new, Begin);
        Ok(())
    }

    fn commit(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, done: Transaction) -> DiskResult {
        if ctx.me() != done.coordinator {
            return site.vote(ctx, &done);
        }
        site.collect_votes(ctx, &done);
        Ok(())
    }

    fn on_message(
        site: &mut Site<Self>,
        ctx: &mut Ctx<'_, Self>,
        from: NodeId,
        transaction: Transaction,
        body: TwoPhaseMessage,
    ) -> DiskResult {
        match body {
            Begin => site.register(ctx, transaction),
            Prepare => site.vote(ctx, &transaction),
            TwoPhaseMessage::Vote(vote) => site.on_vote(ctx, from, &transaction, vote),
            Commit => site.obey(ctx, &transaction, Decision::Commit),
            Abort => site.obey(ctx, &transaction, Decision::Abort),
            Ack => site.on_ack(ctx, from, transaction.id),
            Inquiry => site.on_inquiry(ctx, from, &transaction),
            Outcome(decision) => {
                if from != transaction.coordinator && site.active_mut(transaction.id).is_some() {
                    ctx.reached("outcome-from-peer");
                }
                site.finish(ctx, &transaction, decision)
            }
        }
    }

    fn on_doubt(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, transaction: Transaction) {
        let me = ctx.me();
        let peers = writers(&transaction).filter(|host| site.params.cooperative && *host != me);
        send(ctx, peers.chain([transaction.coordinator]), &transaction, Inquiry);
    }

    fn on_timeout(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, id: OpId) -> DiskResult {
        let Some(entry) = site.protocol.entries.get(&id) else { return Ok(()) };
        let EntryState::Decided(decision) = entry.state else {
            planted!(in site.bug, SilenceIsYes if entry.state == EntryState::Voting =>
                return site.decide(ctx, id, Decision::Commit));
            return site.decide(ctx, id, Decision::Abort);
        };
        planted!(in site.bug, ForgetsBeforeAcks => return site.forget(ctx, id));
        if entry.missing.is_empty() {
            return site.forget(ctx, id);
        }
        ctx.sync();
        let missing = entry.missing.iter().copied();
        site.start_round(ctx, missing, &entry.transaction, order::<Self>(decision));
        Ok(())
    }

    fn coordinating(&self) -> Option<Status> {
        let name = match self.entries.values().map(|entry| entry.state).next_back()? {
            EntryState::Working => "coordinator before phase 1",
            EntryState::Voting => "coordinator in phase 1",
            EntryState::Decided(_) => "coordinator in phase 2",
        };
        Some(Status { name: name.into(), epoch: None, kind: RoleKind::Leader })
    }
}

impl Site<TwoPhase> {
    fn needs_acks(&self, decision: Decision) -> bool {
        !matches!(
            (self.params.presumption, decision),
            (Presumption::Abort, Decision::Abort) | (Presumption::Commit, Decision::Commit)
        )
    }

    /// Returns false for a transaction that is not newer than its client's latest one.
    fn note_latest(&mut self, id: OpId) -> bool {
        let latest = self.protocol.latest.entry(id.client).or_default();
        std::mem::replace(latest, id.number.max(*latest)) < id.number
    }

    fn register(&mut self, ctx: &mut Ctx<'_, TwoPhase>, mut new: Transaction) -> DiskResult {
        if !self.note_latest(new.id) {
            return Ok(());
        }
        new.attempt = ctx.incarnation();
        let needs_record = self.params.presumption == Presumption::Commit;
        planted!(in self.bug, NoCollectingRecord => let needs_record = false);
        if needs_record {
            write(ctx, &Record::Collecting(new.clone()))?;
            ctx.sync();
        }
        let (transaction, missing) = (new.clone(), new.participants().collect());
        self.protocol
            .entries
            .insert(new.id, Entry { transaction, state: EntryState::Working, missing });
        ctx.set_timer(Timer::Coordinator(new.id), self.timeout * IDLE_TIMEOUTS);
        self.start_work(ctx, new);
        Ok(())
    }

    /// Phase 1. An origin that is a participant has voted already.
    fn collect_votes(&mut self, ctx: &mut Ctx<'_, TwoPhase>, done: &Transaction) {
        let Some(entry) = self.protocol.entries.get_mut(&done.id) else { return };
        if entry.state == EntryState::Working && entry.transaction.attempt == done.attempt {
            entry.transaction = done.clone();
            entry.state = EntryState::Voting;
            let voters = done.participants().filter(|host| *host != done.origin);
            self.start_round(ctx, voters, done, Prepare);
        }
    }

    fn vote(&mut self, ctx: &mut Ctx<'_, TwoPhase>, transaction: &Transaction) -> DiskResult {
        if let Some(vote) = self.prepare(ctx, transaction, ctx.me() != transaction.origin)? {
            send(ctx, [transaction.coordinator], transaction, TwoPhaseMessage::Vote(vote));
        }
        Ok(())
    }

    fn on_vote(
        &mut self,
        ctx: &mut Ctx<'_, TwoPhase>,
        from: NodeId,
        transaction: &Transaction,
        vote: Vote,
    ) -> DiskResult {
        self.collect_votes(ctx, transaction);
        let entry = self.protocol.entries.get_mut(&transaction.id);
        let is_current = |entry: &&mut Entry| {
            entry.state == EntryState::Voting && entry.transaction.attempt == transaction.attempt
        };
        let Some(entry) = entry.filter(is_current) else { return Ok(()) };
        entry.missing.remove(&from);
        match vote {
            Vote::No => {
                // The voter has aborted already, so phase 2 skips it.
                entry.transaction.branches.retain(|branch| branch.host != from);
                self.decide(ctx, transaction.id, Decision::Abort)
            }
            _ if entry.missing.is_empty() => self.decide(ctx, transaction.id, Decision::Commit),
            Vote::Yes | Vote::ReadOnly => Ok(()),
        }
    }

    /// Phase 2.
    fn decide(&mut self, ctx: &mut Ctx<'_, TwoPhase>, id: OpId, decision: Decision) -> DiskResult {
        let Some(Entry { transaction, .. }) = self.protocol.entries.remove(&id) else {
            return Ok(());
        };
        ctx.note(|| format!("decides to {decision} {id}"));
        let has_writers = writers(&transaction).next().is_some();
        planted!(in self.bug, ReplyBeforeDecision => self.reply(ctx, &transaction, decision));
        // Without a record, a restarted coordinator aborts. Only the basic protocol logs an abort.
        let is_logged =
            decision == Decision::Commit || self.params.presumption == Presumption::Nothing;
        if has_writers && is_logged {
            write(ctx, &Record::Decided(transaction.clone(), decision))?;
            planted!(in self.bug, CommitBeforeSync =>
                send(ctx, writers(&transaction), &transaction, order::<TwoPhase>(decision)));
            ctx.sync();
        }
        self.announce(ctx, writers(&transaction), &transaction, decision);
        ctx.set_timer(Timer::Coordinator(id), self.timeout);
        self.track(transaction, decision);
        if !has_writers { self.forget(ctx, id) } else { Ok(()) }
    }

    /// Remembers a decision if it needs acknowledgements.
    fn track(&mut self, transaction: Transaction, decision: Decision) {
        let (id, missing) = (transaction.id, writers(&transaction).collect());
        self.note_latest(id);
        self.protocol.entries.remove(&id);
        if self.needs_acks(decision) {
            let state = EntryState::Decided(decision);
            self.protocol.entries.insert(id, Entry { transaction, state, missing });
        }
    }

    fn obey(
        &mut self,
        ctx: &mut Ctx<'_, TwoPhase>,
        of: &Transaction,
        decision: Decision,
    ) -> DiskResult {
        self.finish(ctx, of, decision)?;
        if self.needs_acks(decision) {
            planted!(in self.bug, AckBeforeSync =>
                { send(ctx, [of.coordinator], of, Ack); return Ok(()) });
            ctx.sync();
            send(ctx, [of.coordinator], of, Ack);
        }
        Ok(())
    }

    fn on_ack(&mut self, ctx: &mut Ctx<'_, TwoPhase>, from: NodeId, id: OpId) -> DiskResult {
        let Some(Entry { state: EntryState::Decided(_), missing, .. }) =
            self.protocol.entries.get_mut(&id)
        else {
            return Ok(());
        };
        missing.remove(&from);
        if missing.is_empty() { self.forget(ctx, id) } else { Ok(()) }
    }

    /// The record needs no sync. If a crash loses it, the coordinator only repeats phase 2.
    fn forget(&mut self, ctx: &mut Ctx<'_, TwoPhase>, id: OpId) -> DiskResult {
        self.protocol.entries.remove(&id);
        ctx.cancel_timer(Timer::Coordinator(id));
        write(ctx, &Record::Ended(id))
    }

    fn on_inquiry(
        &mut self,
        ctx: &mut Ctx<'_, TwoPhase>,
        from: NodeId,
        of: &Transaction,
    ) -> DiskResult {
        let decision = match self.protocol.entries.get(&of.id).map(|entry| entry.state) {
            _ if ctx.me() != of.coordinator => self.outcome_for_peer(ctx, of)?,
            Some(EntryState::Decided(decision)) => Some(decision),
            Some(EntryState::Working | EntryState::Voting) => None,
            None => {
                ctx.reached("outcome-presumed");
                ctx.note(|| format!("has no record of {}, and presumes its outcome", of.id));
                let presumes_commit = self.params.presumption == Presumption::Commit;
                Some(if presumes_commit { Decision::Commit } else { Decision::Abort })
            }
        };
        if let Some(decision) = decision {
            // The decision may still be on its way to the disk.
            ctx.sync();
            send(ctx, [from], of, Outcome(decision));
        }
        Ok(())
    }
}
