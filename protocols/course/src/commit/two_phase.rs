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
//! The scenarios in `papers/commit` measure the same counts, which is true by construction.
//!
//! Presumed commit needs a `Collecting` record before any participant prepares. Without it, a
//! coordinator that crashes before its decision would presume commit.
//!
//! # Differences from the papers
//!
//! If a participant receives the client's request, its own vote starts the commit. This saves one
//! `prepare`, as in Gray and Lamport's count of 3N - 1 messages.

use std::fmt;
use std::time::Duration;

use seedbed_common::units::Nanos;
use seedbed_common::{BugInfo, Picture, RoleKind, Status, Tile, options, planted, words};
use seedbed_services_extra::atomic_commit::{Decision, Vote};
use seedbed_sim::{DiskResult, Message, NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use crate::commit::coordinator::order;
use crate::commit::site::{Ctx, IDLE_TIMEOUTS, Site, Timer, send, write};
use crate::commit::{Bug, CommitProtocol, Cost, Meaning, Record, Transaction, bugs};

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

impl Presumption {
    /// The answer to an inquiry about an unknown transaction.
    fn outcome(self) -> Decision {
        match self {
            Presumption::Nothing | Presumption::Abort => Decision::Abort,
            Presumption::Commit => Decision::Commit,
        }
    }

    /// Whether the coordinator must remember this decision until no participant can ask for it.
    fn needs_acks(self, decision: Decision) -> bool {
        self == Presumption::Nothing || decision != self.outcome()
    }
}

/// The messages of two-phase commit.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum TwoPhaseMessage {
    /// The origin registers its client's transaction with the coordinator.
    Begin,
    /// Phase 1: the coordinator asks for a vote.
    Prepare,
    /// A participant's answer to `prepare`.
    #[message(accepts = !matches!(_0, Vote::No))]
    Vote(Vote),
    /// Phase 2: the coordinator has decided to commit.
    Commit,
    /// Phase 2: the coordinator has decided to abort.
    Abort,
    /// A participant has the outcome on disk, and will never ask for it.
    Ack,
    /// A participant in doubt asks for the outcome.
    Inquiry,
    /// The answer to `inquiry`.
    Outcome(Decision),
}
use TwoPhaseMessage::{Abort, Ack, Begin, Commit, Inquiry, Outcome, Prepare};

impl fmt::Display for TwoPhaseMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TwoPhaseMessage::Vote(vote) => write!(f, "{vote}"),
            Outcome(decision) => write!(f, "{decision}"),
            Begin | Prepare | Commit | Abort | Ack | Inquiry => Ok(()),
        }
    }
}

/// The volatile state of a coordinator.
#[derive(Debug, Default, Serialize)]
pub struct TwoPhase {
    /// The transactions that it has not forgotten.
    entries: VecMap<OpId, Entry>,
    /// The number of each client's latest transaction.
    latest_numbers: VecMap<NodeId, u64>,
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
    /// The participants take their locks.
    Working,
    /// Phase 1: the coordinator waits for votes.
    Voting,
    /// Phase 2: the coordinator waits for acknowledgements.
    Decided(Decision),
}

impl Entry {
    fn decision(&self) -> Option<Decision> {
        match self.state {
            EntryState::Decided(decision) => Some(decision),
            EntryState::Working | EntryState::Voting => None,
        }
    }
}

/// The participants that stay for phase 2. The origin stays even if it has only read, because it
/// must tell the client.
fn phase_two_participants(transaction: &Transaction) -> impl Iterator<Item = NodeId> + '_ {
    let branches = transaction.branches.iter();
    branches
        .filter(|branch| branch.vote != Vote::ReadOnly || branch.host == transaction.origin)
        .map(|branch| branch.host)
}

impl CommitProtocol for TwoPhase {
    type Body = TwoPhaseMessage;
    type Params = TwoPhaseParams;
    const NAME: &'static str = "two-phase-commit";
    const ABOUT: &'static str = "two-phase commit, with presumptions and cooperative termination";
    const BUGS: &'static [BugInfo] = bugs::OF_TWO_PHASE;
    const MILESTONES: &'static [(&'static str, &'static str)] = &[
        ("outcome-presumed", "a coordinator has answered for a transaction that it does not know"),
        ("outcome-from-peer", "a participant in doubt has learned the outcome from another one"),
    ];
    const COMMIT: TwoPhaseMessage = Commit;
    const ABORT: TwoPhaseMessage = Abort;

    fn timeout(params: &TwoPhaseParams) -> Duration {
        params.timeout.duration()
    }

    fn bug(params: &TwoPhaseParams) -> Option<Bug> {
        params.bug
    }

    fn generated_cost(params: &TwoPhaseParams, n: u32) -> Cost {
        match params.presumption {
            Presumption::Nothing => Cost { messages: 4 * n, syncs: 1 + 2 * n, syncs_to_abort: 1 },
            Presumption::Abort => Cost { messages: 4 * n, syncs: 1 + 2 * n, syncs_to_abort: 0 },
            Presumption::Commit => Cost { messages: 3 * n, syncs: 2 + n, syncs_to_abort: 1 },
        }
    }

    fn meaning(body: &TwoPhaseMessage) -> Meaning {
        match body {
            Begin => Meaning::Setup,
            TwoPhaseMessage::Vote(Vote::Yes) => Meaning::Yes,
            TwoPhaseMessage::Vote(Vote::ReadOnly) => Meaning::ReadOnly,
            Commit => Meaning::Commit,
            Ack => Meaning::Acknowledgement,
            Prepare | TwoPhaseMessage::Vote(_) | Abort | Inquiry | Outcome(_) => Meaning::Other,
        }
    }

    fn coordinator_status(&self) -> Option<Status> {
        let name = match self.entries.values().next_back()?.state {
            EntryState::Working => "coordinator before phase 1",
            EntryState::Voting => "coordinator in phase 1",
            EntryState::Decided(_) => "coordinator in phase 2",
        };
        Some(Status { name: name.into(), epoch: None, kind: RoleKind::Leader })
    }

    fn draw_coordinator(&self, picture: &mut Picture) {
        let tiles = self.entries.iter().map(|(id, entry)| {
            let tile = match entry.state {
                EntryState::Working => return (id, Tile::new("working")),
                EntryState::Voting => Tile::new("voting").pending(),
                EntryState::Decided(decision) => decision.tile(),
            };
            (id, tile.note(format_args!("awaits {}", words::list(&entry.missing))))
        });
        picture.table("transactions at the coordinator", tiles);
    }

    fn replay(site: &mut Site<Self>, record: Record) {
        match record {
            // The transaction aborts, unless a later record has a decision.
            Record::Collecting(transaction) => site.await_acks(transaction, Decision::Abort),
            Record::Decided(transaction, decision) => site.await_acks(transaction, decision),
            Record::Ended(id) => {
                site.protocol.entries.remove(&id);
            }
            _ => {}
        }
    }

    /// A restarted coordinator does not know which acknowledgements it had, and repeats phase 2.
    fn resume(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>) {
        for &id in site.protocol.entries.keys() {
            ctx.set_timer(Timer::Coordinator(id), Duration::ZERO);
        }
    }

    fn begin(_: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, transaction: Transaction) {
        send(ctx, [transaction.coordinator], &transaction, Begin);
    }

    fn start_commit(
        site: &mut Site<Self>,
        ctx: &mut Ctx<'_, Self>,
        transaction: Transaction,
    ) -> DiskResult {
        if ctx.me() == transaction.coordinator {
            site.start_phase_one(ctx, &transaction);
            return Ok(());
        }
        // A participant asks for the commit with its own vote (Gray and Lamport 2006, section 3.1).
        site.vote(ctx, &transaction)
    }

    fn on_message(
        site: &mut Site<Self>,
        ctx: &mut Ctx<'_, Self>,
        from: NodeId,
        transaction: Transaction,
        body: TwoPhaseMessage,
    ) -> DiskResult {
        match body {
            Begin => site.on_begin(ctx, transaction),
            Prepare => site.vote(ctx, &transaction),
            TwoPhaseMessage::Vote(vote) => site.on_vote(ctx, from, &transaction, vote),
            Commit => site.on_decision(ctx, &transaction, Decision::Commit),
            Abort => site.on_decision(ctx, &transaction, Decision::Abort),
            Ack => site.on_ack(ctx, from, transaction.id),
            Inquiry => site.on_inquiry(ctx, from, &transaction),
            Outcome(decision) => site.on_outcome(ctx, from, &transaction, decision),
        }
    }

    /// The participant can only ask. If no running host knows the outcome, it is *blocked*.
    fn on_doubt(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, transaction: Transaction) {
        // Cooperative termination (Bernstein et al. 1987, section 7.4). A read-only participant is
        // not asked, because it leaves without a record of its vote and would answer `abort`.
        if site.params.cooperative {
            let me = ctx.me();
            let peers = phase_two_participants(&transaction).filter(|host| *host != me);
            send(ctx, peers, &transaction, Inquiry);
        }
        send(ctx, [transaction.coordinator], &transaction, Inquiry);
    }

    fn on_coordinator_timeout(
        site: &mut Site<Self>,
        ctx: &mut Ctx<'_, Self>,
        id: OpId,
    ) -> DiskResult {
        let Some(entry) = site.protocol.entries.get(&id) else { return Ok(()) };
        // A missing vote may be a no. Until it has decided, the coordinator is free to abort.
        let Some(decision) = entry.decision() else {
            planted!(site, SilenceIsYes if entry.state == EntryState::Voting
                => return site.decide(ctx, id, Decision::Commit));
            return site.decide(ctx, id, Decision::Abort);
        };

        // The coordinator repeats its decision until all participants have acknowledged it.
        planted!(site, ForgetsBeforeAcks => return site.forget(ctx, id));
        if entry.missing.is_empty() {
            return site.forget(ctx, id);
        }
        // The decision may still be on its way to the disk.
        ctx.sync();
        let missing = entry.missing.iter().copied();
        site.send_with_timeout(ctx, missing, &entry.transaction, order::<Self>(decision));
        Ok(())
    }
}

/// The coordinator.
impl Site<TwoPhase> {
    /// The origin has a new transaction. The coordinator registers it, and starts its work.
    fn on_begin(
        &mut self,
        ctx: &mut Ctx<'_, TwoPhase>,
        mut transaction: Transaction,
    ) -> DiskResult {
        // A late copy of the message must not revive a transaction that is decided and forgotten.
        let id = transaction.id;
        let latest = self.protocol.latest_numbers.entry(id.client).or_default();
        if id.number <= *latest {
            return Ok(());
        }
        *latest = id.number;

        transaction.coordinator_incarnation = ctx.incarnation();
        if self.params.presumption == Presumption::Commit {
            self.log_participants(ctx, &transaction)?;
        }
        let entry = Entry {
            transaction: transaction.clone(),
            state: EntryState::Working,
            missing: transaction.participants().collect(),
        };
        self.protocol.entries.insert(id, entry);
        ctx.set_timer(Timer::Coordinator(id), self.timeout * IDLE_TIMEOUTS);
        self.start_work(ctx, transaction);
        Ok(())
    }

    /// Presumed commit (Mohan et al. 1986) needs the *collecting* record before any participant can
    /// prepare. After a crash, an undecided transaction would otherwise be presumed committed.
    fn log_participants(
        &self,
        ctx: &mut Ctx<'_, TwoPhase>,
        transaction: &Transaction,
    ) -> DiskResult {
        planted!(self, NoCollectingRecord => return Ok(()));
        write(ctx, &Record::Collecting(transaction.clone()))?;
        ctx.sync();
        Ok(())
    }

    /// The entry of a transaction that the coordinator has registered since its last restart. Votes
    /// from before the restart do not count, because it may have presumed an outcome since.
    fn current_entry(&mut self, transaction: &Transaction) -> Option<&mut Entry> {
        let entry = self.protocol.entries.get_mut(&transaction.id)?;
        let is_current =
            entry.transaction.coordinator_incarnation == transaction.coordinator_incarnation;
        is_current.then_some(entry)
    }

    /// Asks for the votes, unless phase 1 has started already.
    fn start_phase_one(&mut self, ctx: &mut Ctx<'_, TwoPhase>, transaction: &Transaction) {
        let Some(entry) = self.current_entry(transaction) else { return };
        if entry.state != EntryState::Working {
            return;
        }
        // This copy has the participants' reads.
        entry.transaction = transaction.clone();
        entry.state = EntryState::Voting;
        // An origin that is a participant has voted already.
        let voters = transaction.participants().filter(|host| *host != transaction.origin);
        self.send_with_timeout(ctx, voters, transaction, Prepare);
    }

    /// One no aborts the transaction. A commit needs the consent of *all* participants.
    fn on_vote(
        &mut self,
        ctx: &mut Ctx<'_, TwoPhase>,
        from: NodeId,
        transaction: &Transaction,
        vote: Vote,
    ) -> DiskResult {
        // The origin's vote is also its request to commit.
        self.start_phase_one(ctx, transaction);
        let Some(entry) = self.current_entry(transaction) else { return Ok(()) };
        if entry.state != EntryState::Voting {
            return Ok(());
        }
        entry.missing.remove(&from);
        if vote == Vote::No {
            // The voter has aborted already, so phase 2 skips it.
            entry.transaction.branches.retain(|branch| branch.host != from);
            self.decide(ctx, transaction.id, Decision::Abort)?;
        } else if entry.missing.is_empty() {
            self.decide(ctx, transaction.id, Decision::Commit)?;
        }
        Ok(())
    }

    /// Phase 2. The transaction is committed at the moment when its `Decided` record is durable.
    fn decide(&mut self, ctx: &mut Ctx<'_, TwoPhase>, id: OpId, decision: Decision) -> DiskResult {
        let Some(entry) = self.protocol.entries.remove(&id) else { return Ok(()) };
        assert_eq!(entry.decision(), None, "a coordinator decides only once");
        let transaction = entry.transaction;
        ctx.note(|| format!("decides to {decision} {id}"));
        planted!(self, ReplyBeforeDecision => self.reply_to_client(ctx, &transaction, decision));

        // If all participants have only read, none will ask for the outcome. An abort needs no
        // record either, because a restarted coordinator aborts. Only the basic protocol logs it.
        let has_phase_two = phase_two_participants(&transaction).next().is_some();
        let is_basic = self.params.presumption == Presumption::Nothing;
        if has_phase_two && (decision == Decision::Commit || is_basic) {
            write(ctx, &Record::Decided(transaction.clone(), decision))?;
            planted!(self, CommitBeforeSync => send(
                ctx, phase_two_participants(&transaction), &transaction, order::<TwoPhase>(decision)
            ));
            ctx.sync();
        }
        self.announce(ctx, phase_two_participants(&transaction), &transaction, decision);
        ctx.set_timer(Timer::Coordinator(id), self.timeout);
        self.await_acks(transaction, decision);
        if !has_phase_two {
            self.forget(ctx, id)?;
        }
        Ok(())
    }

    /// Remembers a decision that needs acknowledgements. The presumption stands in for any other.
    fn await_acks(&mut self, transaction: Transaction, decision: Decision) {
        let id = transaction.id;
        let latest = self.protocol.latest_numbers.entry(id.client).or_default();
        *latest = id.number.max(*latest);
        if self.params.presumption.needs_acks(decision) {
            let missing = phase_two_participants(&transaction).collect();
            let state = EntryState::Decided(decision);
            self.protocol.entries.insert(id, Entry { transaction, state, missing });
        } else {
            self.protocol.entries.remove(&id);
        }
    }

    /// After the last acknowledgement, no participant can be in doubt again.
    fn on_ack(&mut self, ctx: &mut Ctx<'_, TwoPhase>, from: NodeId, id: OpId) -> DiskResult {
        if let Some(entry) = self.protocol.entries.get_mut(&id)
            && entry.decision().is_some()
        {
            entry.missing.remove(&from);
            if entry.missing.is_empty() {
                self.forget(ctx, id)?;
            }
        }
        Ok(())
    }

    /// The record needs no sync. If a crash loses it, the coordinator only repeats phase 2.
    fn forget(&mut self, ctx: &mut Ctx<'_, TwoPhase>, id: OpId) -> DiskResult {
        if let Some(entry) = self.protocol.entries.remove(&id) {
            assert!(entry.decision().is_some(), "only a decided transaction may be forgotten");
        }
        ctx.cancel_timer(Timer::Coordinator(id));
        write(ctx, &Record::Ended(id))
    }

    /// The coordinator's answer to an inquiry, or `None` while it has not decided.
    fn known_or_presumed_outcome(&self, ctx: &mut Ctx<'_, TwoPhase>, id: OpId) -> Option<Decision> {
        if let Some(entry) = self.protocol.entries.get(&id) {
            return entry.decision();
        }
        // If the outcome were the other one, the coordinator would still be waiting for this
        // participant's acknowledgement (Mohan et al. 1986).
        let presumed = self.params.presumption.outcome();
        ctx.reached("outcome-presumed");
        ctx.note(|| format!("has no record of {id}, and presumes {presumed}"));
        Some(presumed)
    }
}

/// The participant. `participant.rs` has its locks and its log.
impl Site<TwoPhase> {
    /// Phase 1.
    fn vote(&mut self, ctx: &mut Ctx<'_, TwoPhase>, transaction: &Transaction) -> DiskResult {
        let may_leave = ctx.me() != transaction.origin;
        if let Some(vote) = self.prepare(ctx, transaction, may_leave)? {
            send(ctx, [transaction.coordinator], transaction, TwoPhaseMessage::Vote(vote));
        }
        Ok(())
    }

    /// Phase 2.
    fn on_decision(
        &mut self,
        ctx: &mut Ctx<'_, TwoPhase>,
        transaction: &Transaction,
        decision: Decision,
    ) -> DiskResult {
        self.finish(ctx, transaction, decision)?;
        // The `ack` lets the coordinator forget. If a crash then put this participant in doubt
        // again, it would get the presumed outcome, which may be the wrong one. So it syncs first.
        if self.params.presumption.needs_acks(decision) {
            planted!(self, AckBeforeSync
                => { send(ctx, [transaction.coordinator], transaction, Ack); return Ok(()) });
            ctx.sync();
            send(ctx, [transaction.coordinator], transaction, Ack);
        }
        Ok(())
    }

    /// A participant in doubt asks the coordinator or, with `cooperative`, this participant. A host
    /// that does not know the outcome stays silent.
    fn on_inquiry(
        &mut self,
        ctx: &mut Ctx<'_, TwoPhase>,
        from: NodeId,
        transaction: &Transaction,
    ) -> DiskResult {
        let outcome = if ctx.me() == transaction.coordinator {
            self.known_or_presumed_outcome(ctx, transaction.id)
        } else {
            self.outcome_for_peer(ctx, transaction)?
        };
        if let Some(decision) = outcome {
            // The decision may still be on its way to the disk.
            ctx.sync();
            send(ctx, [from], transaction, Outcome(decision));
        }
        Ok(())
    }

    /// An inquiry has been answered. The coordinator gets its `ack` when it repeats phase 2.
    fn on_outcome(
        &mut self,
        ctx: &mut Ctx<'_, TwoPhase>,
        from: NodeId,
        transaction: &Transaction,
        decision: Decision,
    ) -> DiskResult {
        // The answer may be a presumption, which is right only for a host that is still in doubt.
        if !self.is_in_doubt(transaction.id) {
            return Ok(());
        }
        if from != transaction.coordinator && self.active(transaction.id).is_some() {
            ctx.reached("outcome-from-peer");
        }
        self.finish(ctx, transaction, decision)
    }
}
