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

use std::time::Duration;

use seedbed_common::services::atomic_commit::{Decision, Vote};
use seedbed_common::units::Nanos;
use seedbed_common::{RoleKind, Status, Tolerance, options, planted};
use seedbed_sim::{DiskResult, Message, NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use crate::bugs::{self, Bug};
use crate::site::{CommitProtocol, Ctx, Meaning, Site, Stage, Timer, send, write};
use crate::transaction::{Record, Transaction};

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

/// The messages of three-phase commit. The [chapter](self) describes them.
#[expect(missing_docs)]
#[derive(Clone, Copy, Debug, Serialize, Deserialize, Message)]
pub enum ThreePhaseMessage {
    CanCommit,
    Yes,
    No,
    PreCommit,
    Ack,
    DoCommit,
    Abort,
    StateRequest,
    StateReport(HostState),
}
use ThreePhaseMessage::*;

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

/// The state of a coordinator or a backup.
#[derive(Debug, Default, Serialize)]
pub struct ThreePhase {
    polls: VecMap<OpId, Poll>,
    decisions: VecMap<OpId, Decision>,
}

/// One round of requests. It ends with the last reply or after a timeout.
#[derive(Debug, Serialize)]
struct Poll {
    transaction: Transaction,
    purpose: Purpose,
    missing: VecSet<NodeId>,
    states: VecMap<NodeId, HostState>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
enum Purpose {
    Votes,
    Election,
    Termination,
    Acks,
}

impl CommitProtocol for ThreePhase {
    type Body = ThreePhaseMessage;
    type Params = ThreePhaseParams;
    const NAME: &'static str = "three-phase-commit";
    const ABOUT: &'static str = "three-phase commit, with its termination protocol";
    const BUGS: &'static [seedbed_common::BugInfo] = bugs::OF_THREE_PHASE;
    const MILESTONES: &'static [(&'static str, &'static str)] = &[
        ("backup-elected", "a participant has taken over from the coordinator"),
        ("total-failure", "all hosts have restarted without a decision"),
    ];
    const COMMIT: ThreePhaseMessage = DoCommit;
    const ABORT: ThreePhaseMessage = Abort;

    fn settings(params: &ThreePhaseParams) -> (Duration, Option<Bug>) {
        (params.timeout.duration(), params.bug)
    }

    fn tolerance(hosts: usize) -> Tolerance {
        Tolerance { crashes: hosts, needs_synchrony: true, ..Tolerance::default() }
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

    fn replay(site: &mut Site<Self>, record: Record) {
        if let Record::Decided(transaction, decision) = record {
            site.protocol.decisions.insert(transaction.id, decision);
        }
    }

    fn begin(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, new: Transaction) -> DiskResult {
        if ctx.me() == new.coordinator {
            site.start_work(ctx, new)
        } else {
            site.redirect(ctx, &new)
        }
        Ok(())
    }

    fn commit(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, done: Transaction) -> DiskResult {
        site.poll(ctx, done.participants().collect(), done, Purpose::Votes);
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
        let purpose = site.protocol.polls.get(&id).map(|poll| poll.purpose);
        match (body, purpose) {
            (CanCommit, _) => {
                let vote = site.prepare(ctx, &transaction, false)?;
                send(ctx, [from], &transaction, if vote == Some(Vote::Yes) { Yes } else { No });
                Ok(())
            }
            (Yes, Some(Purpose::Votes)) | (Ack, Some(Purpose::Acks)) => {
                site.count(ctx, id, from, None)
            }
            (No, Some(Purpose::Votes)) => site.decide(ctx, transaction, Decision::Abort),
            (PreCommit, _) => site.pre_commit(ctx, from, &transaction),
            (DoCommit, _) => site.adopt(ctx, &transaction, Decision::Commit),
            (Abort, _) => site.adopt(ctx, &transaction, Decision::Abort),
            (StateReport(HostState::Decided(decision)), _) => {
                site.adopt(ctx, &transaction, decision)
            }
            (StateRequest, _) => {
                let state = site.state_of(ctx, &transaction)?;
                ctx.sync();
                send(ctx, [from], &transaction, StateReport(state));
                Ok(())
            }
            (StateReport(state), Some(Purpose::Election | Purpose::Termination)) => {
                site.count(ctx, id, from, Some(state))
            }
            (Yes | No | Ack | StateReport(_), _) => Ok(()),
        }
    }

    fn on_doubt(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, transaction: Transaction) {
        if !site.protocol.polls.contains_key(&transaction.id) {
            let hosts = transaction.participants().chain([transaction.coordinator]).collect();
            site.poll(ctx, hosts, transaction, Purpose::Election);
        }
    }

    fn on_timeout(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, id: OpId) -> DiskResult {
        let Some(Poll { transaction, purpose, missing, states }) = site.protocol.polls.remove(&id)
        else {
            return Ok(());
        };
        ctx.cancel_timer(Timer::Coordinator(id));
        let running = states.iter().filter(|(_, state)| **state != HostState::Restarted);
        let running: VecSet<NodeId> = running.map(|(host, _)| *host).collect();
        let is_pre_committed = states.values().any(|state| *state == HostState::PreCommitted);
        planted!(in site.bug, BackupAlwaysAborts => let is_pre_committed = false);
        match purpose {
            Purpose::Votes if missing.is_empty() => {
                site.poll(ctx, transaction.participants().collect(), transaction, Purpose::Acks);
            }
            Purpose::Election if running.is_empty() && missing.is_empty() => {
                ctx.reached("total-failure");
                return site.decide(ctx, transaction, Decision::Abort);
            }
            Purpose::Election => {
                if running.first() == Some(&ctx.me()) && !running.contains(&transaction.coordinator)
                {
                    ctx.reached("backup-elected");
                    ctx.note(|| format!("takes over {id} with the participants {running:?}"));
                    site.poll(ctx, running, transaction, Purpose::Termination);
                }
            }
            Purpose::Termination if is_pre_committed => {
                site.poll(ctx, running, transaction, Purpose::Acks);
            }
            Purpose::Votes | Purpose::Termination => {
                return site.decide(ctx, transaction, Decision::Abort);
            }
            // A participant without an ack has crashed. It will ask for the outcome.
            Purpose::Acks => return site.decide(ctx, transaction, Decision::Commit),
        }
        Ok(())
    }

    fn coordinating(&self) -> Option<Status> {
        let (name, kind) = match self.polls.values().next_back()?.purpose {
            Purpose::Votes => ("coordinator in phase 1", RoleKind::Leader),
            Purpose::Election => ("candidate", RoleKind::Candidate),
            Purpose::Termination => ("backup coordinator", RoleKind::Leader),
            Purpose::Acks => ("coordinator in phase 2", RoleKind::Leader),
        };
        Some(Status { name: name.into(), epoch: None, kind })
    }
}

impl Site<ThreePhase> {
    fn poll(
        &mut self,
        ctx: &mut Ctx<'_, ThreePhase>,
        missing: VecSet<NodeId>,
        transaction: Transaction,
        purpose: Purpose,
    ) {
        let request = match purpose {
            Purpose::Votes => CanCommit,
            Purpose::Election | Purpose::Termination => StateRequest,
            Purpose::Acks => PreCommit,
        };
        self.start_round(ctx, missing.iter().copied(), &transaction, request);
        let states = VecMap::new();
        self.protocol.polls.insert(transaction.id, Poll { transaction, purpose, missing, states });
    }

    /// Counts a reply, and ends the poll if it was the last one.
    fn count(
        &mut self,
        ctx: &mut Ctx<'_, ThreePhase>,
        id: OpId,
        from: NodeId,
        state: Option<HostState>,
    ) -> DiskResult {
        let Some(poll) = self.protocol.polls.get_mut(&id) else { return Ok(()) };
        poll.missing.remove(&from);
        state.map(|state| poll.states.insert(from, state));
        // A `pre-commit` from before a restart may still be in flight until the timeout.
        let has_restarts = poll.states.values().any(|state| *state == HostState::Restarted);
        let is_complete = poll.missing.is_empty() && !has_restarts;
        if is_complete { ThreePhase::on_timeout(self, ctx, id) } else { Ok(()) }
    }

    fn pre_commit(
        &mut self,
        ctx: &mut Ctx<'_, ThreePhase>,
        from: NodeId,
        of: &Transaction,
    ) -> DiskResult {
        let Some(active) = self.active_mut(of.id) else { return Ok(()) };
        if std::mem::replace(&mut active.stage, Stage::PreCommitted) != Stage::PreCommitted {
            write(ctx, &Record::PreCommitted(of.id))?;
            ctx.note(|| format!("is pre-committed in {}", of.id));
        }
        ctx.set_timer(Timer::Participant(of.id), self.timeout);
        ctx.sync();
        send(ctx, [from], of, Ack);
        Ok(())
    }

    fn state_of(
        &mut self,
        ctx: &mut Ctx<'_, ThreePhase>,
        of: &Transaction,
    ) -> DiskResult<HostState> {
        let mut known = self.protocol.decisions.get(&of.id).copied();
        if known.is_none() && ctx.me() != of.coordinator {
            known = self.outcome_for_peer(ctx, of)?;
        }
        let is_coordinating =
            ctx.me() == of.coordinator && self.protocol.polls.contains_key(&of.id);
        Ok(match (known, self.active_mut(of.id).filter(|it| !it.is_recovered)) {
            (Some(decision), _) => HostState::Decided(decision),
            (None, Some(active)) if active.stage == Stage::PreCommitted => HostState::PreCommitted,
            (None, Some(_)) => HostState::Uncertain,
            (None, None) if is_coordinating => HostState::Uncertain,
            (None, None) => HostState::Restarted,
        })
    }

    fn decide(
        &mut self,
        ctx: &mut Ctx<'_, ThreePhase>,
        of: Transaction,
        decision: Decision,
    ) -> DiskResult {
        self.protocol.polls.remove(&of.id);
        self.protocol.decisions.insert(of.id, decision);
        ctx.note(|| format!("decides to {decision} {}", of.id));
        write(ctx, &Record::Decided(of.clone(), decision))?;
        ctx.sync();
        self.announce(ctx, of.participants(), &of, decision);
        Ok(())
    }

    fn adopt(
        &mut self,
        ctx: &mut Ctx<'_, ThreePhase>,
        of: &Transaction,
        decision: Decision,
    ) -> DiskResult {
        self.protocol.polls.remove(&of.id);
        self.finish(ctx, of, decision)
    }
}
