//! Three-phase commit (Skeen, "Nonblocking Commit Protocols", 1981; Bernstein, Hadzilacos and
//! Goodman 1987, section 7.5).
//!
//! # The algorithm
//!
//! 1. The coordinator sends `can-commit`, and participants vote as in two-phase commit.
//! 2. After a yes from all, it sends `pre-commit`. Participants log that and send `ack`.
//! 3. After all acks or a timeout, it sends `do-commit`.
//!
//! No host commits while a running participant is still *uncertain*. The participants that survive
//! a coordinator's crash can therefore decide alone, with the *termination protocol*:
//!
//! 1. A participant in doubt sends `state-request` to all. It adopts any decision that it hears.
//! 2. If the coordinator and all lower participants are silent or have restarted, it becomes the
//!    *backup* coordinator. It first waits out the timeout, so that their last messages have
//!    arrived. It then asks for the states again.
//! 3. If any state is pre-committed, it continues with phase 2. Otherwise it aborts.
//!
//! A participant that has restarted never acts on its own state, because the others may have
//! decided without it. It only asks. If all hosts have restarted and none has decided, it aborts.
//!
//! # The assumption
//!
//! The protocol takes silence for a crash. It is correct only if every reply arrives within
//! `timeout`. After a partition or a long delay, two backups can decide differently.
//!
//! # Left out
//!
//! Skeen's quorum-based variant, which is safe under partitions but blocks in some of them.

use std::fmt;
use std::time::Duration;

use seedbed_common::units::Nanos;
use seedbed_common::{BugInfo, RoleKind, Status, Tolerance, options, planted, words};
use seedbed_services_extra::atomic_commit::{Decision, Vote};
use seedbed_sim::{DiskResult, Invariant, Message, NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use crate::commit::invariants::acks_awaited;
use crate::commit::participant::Stage;
use crate::commit::site::{Ctx, Site, Timer, send, write};
use crate::commit::{Bug, CommitProtocol, Cost, Meaning, Record, Transaction, bugs};

options! {
    /// The options of three-phase commit.
    pub struct ThreePhaseParams {
        /// A host that does not reply within this time counts as crashed. It must exceed a round
        /// trip plus two syncs.
        #[range("1ns..24h", usual = "10ms..10s")]
        pub timeout: Nanos = Nanos::from_millis(100),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// The messages of three-phase commit.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum ThreePhaseMessage {
    /// Phase 1: the coordinator asks for a vote.
    CanCommit,
    /// A participant is prepared.
    #[message(accepts = true)]
    Yes,
    /// A participant has aborted.
    #[message(accepts = false)]
    No,
    /// Phase 2: all participants have voted yes. This is not yet a decision.
    PreCommit,
    /// A participant is pre-committed.
    Ack,
    /// Phase 3: the coordinator or a backup has decided to commit.
    DoCommit,
    /// The coordinator or a backup has decided to abort.
    Abort,
    /// The termination protocol: a participant in doubt asks for a host's state.
    StateRequest,
    /// The answer to `state-request`.
    StateReport(HostState),
}
use ThreePhaseMessage::{
    Abort, Ack, CanCommit, DoCommit, No, PreCommit, StateReport, StateRequest, Yes,
};

/// The state of a transaction at one host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HostState {
    /// The host has been running since the transaction began, and is not pre-committed.
    Uncertain,
    /// The host has been running since the transaction began, and knows that all voted yes.
    PreCommitted,
    /// The host has restarted, and does not know the outcome.
    Restarted,
    /// The host knows the outcome.
    Decided(Decision),
}

impl fmt::Display for ThreePhaseMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let StateReport(state) = self else { return Ok(()) };
        f.write_str(match state {
            HostState::Uncertain => "uncertain",
            HostState::PreCommitted => "pre-committed",
            HostState::Restarted => "restarted",
            HostState::Decided(Decision::Commit) => "committed",
            HostState::Decided(Decision::Abort) => "aborted",
        })
    }
}

/// The state of a coordinator or a backup.
#[derive(Debug, Default, Serialize)]
pub struct ThreePhase {
    rounds: VecMap<OpId, Round>,
    /// The decisions in this host's log.
    pub(crate) decisions: VecMap<OpId, Decision>,
}

/// One round of requests. It ends with the last reply or after a timeout.
#[derive(Debug, Serialize)]
struct Round {
    transaction: Transaction,
    kind: RoundKind,
    /// The hosts that have not replied.
    missing: VecSet<NodeId>,
    /// The replies to `state-request`.
    states: VecMap<NodeId, HostState>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
enum RoundKind {
    /// The coordinator collects the votes.
    Voting,
    /// A participant in doubt finds out which hosts are running.
    Election,
    /// The backup collects the states of the running participants.
    Termination,
    /// The coordinator or the backup collects the acknowledgements of `pre-commit`.
    PreCommit,
}

impl Round {
    fn has_state(&self, state: HostState) -> bool {
        self.states.values().any(|other| *other == state)
    }

    /// The hosts that have replied, and have not crashed since the transaction began.
    fn survivors(&self) -> VecSet<NodeId> {
        let survivors = self.states.iter().filter(|(_, state)| **state != HostState::Restarted);
        survivors.map(|(host, _)| *host).collect()
    }
}

impl CommitProtocol for ThreePhase {
    type Body = ThreePhaseMessage;
    type Params = ThreePhaseParams;
    const NAME: &'static str = "three-phase-commit";
    const ABOUT: &'static str = "three-phase commit, with its termination protocol";
    const BUGS: &'static [BugInfo] = bugs::OF_THREE_PHASE;
    const MILESTONES: &'static [(&'static str, &'static str)] = &[
        ("backup-elected", "a participant has taken over from the coordinator"),
        ("total-failure", "all hosts have restarted without a decision"),
    ];
    const COMMIT: ThreePhaseMessage = DoCommit;
    const ABORT: ThreePhaseMessage = Abort;

    fn timeout(params: &ThreePhaseParams) -> Duration {
        params.timeout.duration()
    }

    fn bug(params: &ThreePhaseParams) -> Option<Bug> {
        params.bug
    }

    /// A request and its reply must fit into one timeout.
    fn tolerance(params: &ThreePhaseParams, hosts: usize) -> Tolerance {
        let delay_max = Some(params.timeout.duration() / 2);
        Tolerance { crashes: hosts, delay_max, ..Tolerance::default() }
    }

    fn invariants() -> Vec<Box<dyn Invariant<Site<Self>>>> {
        vec![acks_awaited()]
    }

    fn generated_cost(_: &ThreePhaseParams, n: u32) -> Cost {
        Cost { messages: 5 * n, syncs: 1 + 2 * n, syncs_to_abort: 1 }
    }

    fn meaning(body: &ThreePhaseMessage) -> Meaning {
        match body {
            Yes => Meaning::Yes,
            DoCommit => Meaning::Commit,
            CanCommit | No | PreCommit | Ack | Abort | StateRequest | StateReport(_) => {
                Meaning::Other
            }
        }
    }

    fn coordinator_status(&self) -> Option<Status> {
        let (name, kind) = match self.rounds.values().next_back()?.kind {
            RoundKind::Voting => ("coordinator in phase 1", RoleKind::Leader),
            RoundKind::Election => ("candidate", RoleKind::Candidate),
            RoundKind::Termination => ("backup coordinator", RoleKind::Leader),
            RoundKind::PreCommit => ("coordinator in phase 2", RoleKind::Leader),
        };
        Some(Status { name: name.into(), epoch: None, kind })
    }

    /// A restarted coordinator continues no transaction, because a backup may have taken over.
    fn replay(site: &mut Site<Self>, record: Record) {
        if let Record::Decided(transaction, decision) = record {
            site.protocol.decisions.insert(transaction.id, decision);
        }
    }

    fn begin(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, transaction: Transaction) {
        if ctx.me() == transaction.coordinator {
            site.start_work(ctx, transaction);
        } else {
            site.redirect(ctx, &transaction);
        }
    }

    fn start_commit(
        site: &mut Site<Self>,
        ctx: &mut Ctx<'_, Self>,
        transaction: Transaction,
    ) -> DiskResult {
        site.start_round(ctx, RoundKind::Voting, transaction.participants().collect(), transaction);
        Ok(())
    }

    fn on_message(
        site: &mut Site<Self>,
        ctx: &mut Ctx<'_, Self>,
        from: NodeId,
        transaction: Transaction,
        body: ThreePhaseMessage,
    ) -> DiskResult {
        let id = transaction.id;
        let round = site.protocol.rounds.get(&id).map(|round| round.kind);
        let awaits_votes = round == Some(RoundKind::Voting);
        let awaits_acks = round == Some(RoundKind::PreCommit);
        let awaits_states = matches!(round, Some(RoundKind::Election | RoundKind::Termination));
        planted!(site, VoteCountedAsAck if awaits_acks && matches!(body, Yes)
            => return site.count_reply(ctx, id, from, None));
        match body {
            CanCommit => site.on_can_commit(ctx, from, &transaction),
            PreCommit => site.on_pre_commit(ctx, from, &transaction),
            StateRequest => site.on_state_request(ctx, from, &transaction),
            DoCommit => site.adopt(ctx, &transaction, Decision::Commit),
            Abort => site.adopt(ctx, &transaction, Decision::Abort),
            // Termination rules 1 and 2: a decision at any host is the outcome.
            StateReport(HostState::Decided(decision)) => site.adopt(ctx, &transaction, decision),

            Yes if awaits_votes => site.count_reply(ctx, id, from, None),
            No if awaits_votes => site.decide(ctx, transaction, Decision::Abort),
            Ack if awaits_acks => site.count_reply(ctx, id, from, None),
            StateReport(state) if awaits_states => site.count_reply(ctx, id, from, Some(state)),
            // The round of this reply has ended.
            Yes | No | Ack | StateReport(_) => Ok(()),
        }
    }

    /// The coordinator is silent, so the participant starts the termination protocol.
    fn on_doubt(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, transaction: Transaction) {
        if !site.protocol.rounds.contains_key(&transaction.id) {
            let hosts = transaction.participants().chain([transaction.coordinator]).collect();
            site.start_round(ctx, RoundKind::Election, hosts, transaction);
        }
    }

    /// The hosts that have not replied count as crashed. This is the protocol's assumption, and it
    /// is wrong in a partition.
    fn on_coordinator_timeout(
        site: &mut Site<Self>,
        ctx: &mut Ctx<'_, Self>,
        id: OpId,
    ) -> DiskResult {
        site.end_round(ctx, id)
    }
}

/// The coordinator and the backup. The termination rules have the numbers that they have in
/// Bernstein et al. 1987, section 7.5.
impl Site<ThreePhase> {
    fn start_round(
        &mut self,
        ctx: &mut Ctx<'_, ThreePhase>,
        kind: RoundKind,
        hosts: VecSet<NodeId>,
        transaction: Transaction,
    ) {
        let request = match kind {
            RoundKind::Voting => CanCommit,
            RoundKind::Election | RoundKind::Termination => StateRequest,
            RoundKind::PreCommit => PreCommit,
        };
        self.send_with_timeout(ctx, hosts.iter().copied(), &transaction, request);
        let id = transaction.id;
        let round = Round { transaction, kind, missing: hosts, states: VecMap::new() };
        self.protocol.rounds.insert(id, round);
    }

    /// Counts a reply, and ends the round if it was the last one.
    fn count_reply(
        &mut self,
        ctx: &mut Ctx<'_, ThreePhase>,
        id: OpId,
        from: NodeId,
        state: Option<HostState>,
    ) -> DiskResult {
        let Some(round) = self.protocol.rounds.get_mut(&id) else { return Ok(()) };
        round.missing.remove(&from);
        if let Some(state) = state {
            round.states.insert(from, state);
        }
        // A restarted host may have sent `pre-commit` before its crash. That message may be in
        // flight until the timeout, so such a round does not end early.
        if round.missing.is_empty() && !round.has_state(HostState::Restarted) {
            self.end_round(ctx, id)?;
        }
        Ok(())
    }

    fn end_round(&mut self, ctx: &mut Ctx<'_, ThreePhase>, id: OpId) -> DiskResult {
        let Some(round) = self.protocol.rounds.remove(&id) else { return Ok(()) };
        ctx.cancel_timer(Timer::Coordinator(id));
        match round.kind {
            RoundKind::Voting => self.end_voting(ctx, round),
            RoundKind::Election => self.end_election(ctx, round),
            RoundKind::Termination => self.terminate(ctx, round),
            // Phase 3. No running participant is uncertain now, so no backup will abort. A
            // participant without an ack has crashed, and will ask for the outcome.
            RoundKind::PreCommit => self.decide(ctx, round.transaction, Decision::Commit),
        }
    }

    fn end_voting(&mut self, ctx: &mut Ctx<'_, ThreePhase>, round: Round) -> DiskResult {
        let Round { transaction, missing, .. } = round;
        // A missing vote may be a no.
        if !missing.is_empty() {
            return self.decide(ctx, transaction, Decision::Abort);
        }
        // Two-phase commit would commit here. This protocol first tells all participants the result
        // of the vote, so that no host commits while a running one is uncertain (Skeen 1981).
        let participants = transaction.participants().collect();
        self.start_round(ctx, RoundKind::PreCommit, participants, transaction);
        Ok(())
    }

    /// The lowest survivor replaces a crashed coordinator. The other survivors wait for it.
    fn end_election(&mut self, ctx: &mut Ctx<'_, ThreePhase>, round: Round) -> DiskResult {
        let survivors = round.survivors();
        let Round { transaction, missing, .. } = round;

        // After a *total failure*, the last host to crash may have decided. Only the replies of all
        // hosts prove that none has, so the protocol blocks until all have restarted.
        if survivors.is_empty() && missing.is_empty() {
            ctx.reached("total-failure");
            return self.decide(ctx, transaction, Decision::Abort);
        }
        let has_coordinator = survivors.contains(&transaction.coordinator);
        if !has_coordinator && survivors.first() == Some(&ctx.me()) {
            self.become_backup(ctx, transaction, survivors);
        }
        Ok(())
    }

    /// The backup asks for the states again. The crashed hosts' last messages have arrived by now,
    /// and may have changed them.
    fn become_backup(
        &mut self,
        ctx: &mut Ctx<'_, ThreePhase>,
        transaction: Transaction,
        survivors: VecSet<NodeId>,
    ) {
        assert_ne!(ctx.me(), transaction.coordinator, "only a participant becomes the backup");
        ctx.reached("backup-elected");
        ctx.note(|| {
            let survivors = words::bracketed(&survivors);
            format!("takes over {} with the participants {survivors}", transaction.id)
        });
        self.start_round(ctx, RoundKind::Termination, survivors, transaction);
    }

    /// The backup has the survivors' states, and none of them has decided.
    fn terminate(&mut self, ctx: &mut Ctx<'_, ThreePhase>, round: Round) -> DiskResult {
        planted!(self, BackupAlwaysAborts
            => return self.decide(ctx, round.transaction, Decision::Abort));
        if round.has_state(HostState::PreCommitted) {
            // Termination rule 4: all have voted yes, and a crashed host may have committed. The
            // backup repeats phase 2 before it commits, because it may crash too.
            self.start_round(ctx, RoundKind::PreCommit, round.survivors(), round.transaction);
            Ok(())
        } else {
            // Termination rule 3: all survivors are uncertain, so no host can have committed.
            self.decide(ctx, round.transaction, Decision::Abort)
        }
    }

    /// The decision is durable before any host hears it. A total failure would otherwise hide it.
    fn decide(
        &mut self,
        ctx: &mut Ctx<'_, ThreePhase>,
        transaction: Transaction,
        decision: Decision,
    ) -> DiskResult {
        let id = transaction.id;
        self.protocol.rounds.remove(&id);
        self.protocol.decisions.insert(id, decision);
        ctx.note(|| format!("decides to {decision} {id}"));
        write(ctx, &Record::Decided(transaction.clone(), decision))?;
        ctx.sync();
        self.announce(ctx, transaction.participants(), &transaction, decision);
        Ok(())
    }
}

/// The participant. `participant.rs` has its locks and its log.
impl Site<ThreePhase> {
    /// Phase 1. A participant that has only read stays, because a backup may need its state.
    fn on_can_commit(
        &mut self,
        ctx: &mut Ctx<'_, ThreePhase>,
        from: NodeId,
        transaction: &Transaction,
    ) -> DiskResult {
        let vote = self.prepare(ctx, transaction, false)?;
        let reply = if vote == Some(Vote::Yes) { Yes } else { No };
        send(ctx, [from], transaction, reply);
        Ok(())
    }

    /// Phase 2. The participant must not commit yet. If it crashes, the others may still abort.
    fn on_pre_commit(
        &mut self,
        ctx: &mut Ctx<'_, ThreePhase>,
        from: NodeId,
        transaction: &Transaction,
    ) -> DiskResult {
        let id = transaction.id;
        let Some(active) = self.active_mut(id) else { return Ok(()) };
        if active.stage != Stage::PreCommitted {
            active.stage = Stage::PreCommitted;
            write(ctx, &Record::PreCommitted(id))?;
            ctx.note(|| format!("is pre-committed in {id}"));
        }
        // The sender was running a moment ago, so it gets a whole timeout for phase 3.
        ctx.set_timer(Timer::Participant(id), self.timeout);
        ctx.sync();
        send(ctx, [from], transaction, Ack);
        Ok(())
    }

    /// A participant in doubt asks for the state of this host, which may be the coordinator.
    fn on_state_request(
        &mut self,
        ctx: &mut Ctx<'_, ThreePhase>,
        from: NodeId,
        transaction: &Transaction,
    ) -> DiskResult {
        let state = self.own_state(ctx, transaction)?;
        // The state may still be on its way to the disk.
        ctx.sync();
        send(ctx, [from], transaction, StateReport(state));
        Ok(())
    }

    fn own_state(
        &mut self,
        ctx: &mut Ctx<'_, ThreePhase>,
        transaction: &Transaction,
    ) -> DiskResult<HostState> {
        let id = transaction.id;
        if let Some(&decision) = self.protocol.decisions.get(&id) {
            return Ok(HostState::Decided(decision));
        }
        if ctx.me() == transaction.coordinator {
            // A coordinator has a round until it decides, unless a crash has taken it away.
            let is_coordinating = self.protocol.rounds.contains_key(&id);
            return Ok(if is_coordinating { HostState::Uncertain } else { HostState::Restarted });
        }
        if let Some(decision) = self.outcome_for_peer(ctx, transaction)? {
            return Ok(HostState::Decided(decision));
        }
        // The state in a restarted participant's log does not count, even if it is pre-committed.
        // The survivors may have aborted while it was down.
        let stage =
            self.active(id).filter(|active| !active.is_recovered).map(|active| active.stage);
        Ok(match stage {
            Some(Stage::PreCommitted) => HostState::PreCommitted,
            Some(_) => HostState::Uncertain,
            None => HostState::Restarted,
        })
    }

    /// Another host has decided, so this one ends its own termination protocol.
    fn adopt(
        &mut self,
        ctx: &mut Ctx<'_, ThreePhase>,
        transaction: &Transaction,
        decision: Decision,
    ) -> DiskResult {
        self.protocol.rounds.remove(&transaction.id);
        self.finish(ctx, transaction, decision)
    }
}
