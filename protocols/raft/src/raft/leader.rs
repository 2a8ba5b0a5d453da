//! Leaders: how they come and go, and what they do on their own.

use std::collections::VecDeque;

use seedbed_sim::{Answer, NodeId, OpId};
use serde::Serialize;

use super::bugs::Bug;
use super::change::Change;
use super::handover::Handover;
use super::log::{Index, Payload};
use super::milestones;
use super::node::{Ctx, Raft, Role, Timer};
use super::progress::Progress;
use super::reads::Read;
use super::rounds::Rounds;
use seedbed_services::LogRet;

/// A sync has stalled after this number of the longest election timeouts. Shorter latency spikes
/// cause no election, and a replacement still fits into the liveness bound of ten timeouts.
const ELECTION_TIMEOUTS_UNTIL_STALLED: u32 = 4;

/// What only a leader knows.
#[derive(Clone, Debug, Serialize)]
pub struct Leader {
    /// What it believes of every other host's log, in the order of the hosts.
    pub progress: Vec<Progress>,
    /// The leader's own log is durable up to here.
    pub persisted: Index,
    /// The age of the log sync in flight, if any. It is counted in heartbeats, so that a process
    /// pause does not look like a disk stall.
    pub(super) sync_age: Option<u32>,
    /// Whether a majority still follows it.
    pub(super) rounds: Rounds,
    /// Clients that wait for the entry that it appended for them, in the order of the index.
    pub(super) waiting: VecDeque<(Index, OpId)>,
    /// Reads that wait for a majority to confirm that it still leads.
    pub(super) reads: Vec<Read>,
    /// A change of the members that an operator has asked for.
    pub(super) change: Option<Change>,
    /// Whom it hands over to.
    pub(super) handover: Option<Handover>,
    /// Whether it has told anybody in this term to begin an election.
    pub(super) has_called: bool,
}

impl Leader {
    /// Where a host is in `progress`.
    pub(super) fn place_of(&self, host: NodeId) -> Option<usize> {
        self.progress.iter().position(|progress| progress.host == host)
    }

    /// What it believes of a host's log; none of its own.
    pub fn progress_of(&self, host: NodeId) -> Option<&Progress> {
        self.progress.iter().find(|progress| progress.host == host)
    }
}

/// Coming and going.
impl Raft {
    /// A candidate has a majority: it leads its term, and says so at once.
    pub(super) fn become_leader(&mut self, ctx: &mut Ctx<'_>) {
        assert!(matches!(self.role, Role::Candidate(_)), "only a candidate is elected");
        let term = self.term;
        ctx.note(|| format!("leads term {term}"));
        self.role = Role::Leader(Leader {
            progress: Vec::new(),
            persisted: 0,
            sync_age: None,
            rounds: Rounds::new(ctx.elapsed()),
            waiting: VecDeque::new(),
            reads: Vec::new(),
            change: None,
            handover: None,
            has_called: false,
        });
        // planted bug progress-survives-leadership: nothing can have changed.
        self.leader_mut().progress = std::mem::take(&mut self.remembered);
        self.follow_members(ctx, self.log.last_index() + 1);
        ctx.cancel_timer(Timer::Election);
        ctx.set_timer(Timer::Heartbeat, self.params.heartbeat());
        if self.params.noop {
            self.append_entry(ctx, Payload::Noop);
            self.replicate_to_all(ctx);
        } else {
            self.send_heartbeats(ctx);
        }
        self.persist(ctx);
    }

    /// Nobody may be told that an operation failed: a later leader may have it and commit it.
    pub(super) fn leave_leadership(&mut self, ctx: &mut Ctx<'_>, deposed: Leader) {
        for read in deposed.reads {
            read.refuse(ctx);
        }
        if let Some(change) = deposed.change {
            change.give_up(ctx);
        }
        if let Some(Handover { client: Some(client), .. }) = deposed.handover {
            ctx.reply(client, LogRet::Done);
        }
        if self.has(Bug::ProgressSurvivesLeadership) {
            self.remembered = deposed.progress;
        }
        // planted bug waiters-by-index: they go on waiting, for their index.
        if let (true, Role::Follower(follower)) = (self.has(Bug::WaitersByIndex), &mut self.role) {
            follower.waiting = deposed.waiting.into_iter().collect();
            return;
        }
        for (_, id) in deposed.waiting {
            // planted bug deposed-operations-failed: a definite no.
            if self.has(Bug::DeposedOperationsFailed) {
                ctx.refuse(id, None);
            } else {
                ctx.answer(id, Answer::Unknown);
            }
        }
    }

    pub(super) fn leader_mut(&mut self) -> &mut Leader {
        match &mut self.role {
            Role::Leader(leader) => leader,
            Role::Follower(_) | Role::Candidate(_) => unreachable!("only a leader does this"),
        }
    }
}

/// On its own.
impl Raft {
    /// Lets every follower know that the leader is there. Entries that got lost are sent again
    /// when the answer shows that the follower lacks them.
    pub(super) fn on_heartbeat_timer(&mut self, ctx: &mut Ctx<'_>) {
        ctx.set_timer(Timer::Heartbeat, self.params.heartbeat());
        // The network may lose any of them.
        if ctx.buggify("skip-heartbeat") {
            return;
        }
        let now = ctx.elapsed();
        let patience = self.params.election_timeout().1;
        let heard = now.saturating_sub(self.leader_mut().rounds.confirmed_at());
        // planted bug deaf-leader-stays: it goes on whoever answers.
        if self.params.check_quorum && heard > patience && !self.has(Bug::DeafLeaderStays) {
            // Thesis, section 6.2: so that clients look for the leader that the others may have.
            ctx.reached(milestones::QUORUM_LOST);
            ctx.note(|| "is answered by no majority".to_owned());
            self.abandon_handover(ctx, |_| true);
            return self.become_follower(ctx, None);
        }
        if let Some(age) = &mut self.leader_mut().sync_age {
            *age = age.saturating_add(1);
            // planted bug stalled-leader-stays: the leader ignores the stall.
            if self.needs_replacement() && !self.has(Bug::StalledLeaderStays) {
                ctx.note(|| "detects a disk stall".to_owned());
                self.stalled = true;
                self.abandon_handover(ctx, |_| true);
                self.call_successor(ctx);
                return self.become_follower(ctx, None);
            }
        }
        self.give_up_handover(ctx, now);
        // The call may have been lost.
        self.hand_over_if_ready(ctx);
        for progress in &mut self.leader_mut().progress {
            progress.forget_waiting();
        }
        self.send_heartbeats(ctx);
        for place in 0..self.leader_mut().progress.len() {
            self.send_piece(ctx, place);
        }
    }

    /// Whether the leader's sync has stalled while a majority without the leader responds.
    /// Without that majority, an election would have to wait for the same disk.
    fn needs_replacement(&self) -> bool {
        let Some(leader @ Leader { sync_age: Some(age), .. }) = self.as_leader() else {
            return false;
        };
        let (heartbeat, timeout) = (self.params.heartbeat(), self.params.election_timeout().1);
        let responds =
            |host| leader.progress_of(host).is_some_and(|it| heartbeat * it.silent < timeout);
        self.params.check_quorum
            && heartbeat * *age > timeout * ELECTION_TIMEOUTS_UNTIL_STALLED
            && self.members().decide(responds)
    }

    /// Begins a round, and tells everybody.
    pub(super) fn send_heartbeats(&mut self, ctx: &mut Ctx<'_>) {
        let now = ctx.elapsed();
        self.leader_mut().rounds.begin(now);
        for place in 0..self.leader_mut().progress.len() {
            self.send_append(ctx, place, 0);
        }
        // Who is a majority alone has heard from one.
        self.confirm_rounds(ctx);
    }
}
