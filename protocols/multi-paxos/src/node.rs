//! One host: its state, its handlers, and its failure detector.

use seedbed_common::planted;
use seedbed_paxos::Ballot;
use seedbed_sim::{Context, DiskResult, Node, NodeId, OpId, VecMap};
use serde::Serialize;

use crate::bugs::Bug;
use crate::leader::Leadership;
use crate::machine::{Op, Replica, StateMachine};
use crate::message::MultiPaxosMessage::{self, *};
use crate::message::{Command, Slot, Votes};
use crate::storage::{Files, Record};
use crate::{Params, ReadPath};

pub(crate) type Ctx<'a, M> = Context<'a, MultiPaxos<M>>;

/// A lease is shorter by this fraction, because two clocks may each drift by 500 ppm.
const DRIFT_DIVISOR: u32 = 500;

/// A host that runs Multi-Paxos as replica, acceptor and potential leader.
#[derive(Debug, Serialize)]
pub struct MultiPaxos<M: StateMachine> {
    #[serde(skip)]
    pub(crate) params: Params,

    /// The acceptor refuses lower ballots in all slots. Invariant: it never decreases.
    pub(crate) promised: Ballot,
    /// The acceptor's votes. Invariant: all slots are after `replica.applied`.
    pub(crate) votes: Votes<Op<M>>,
    /// Present while the acceptor rebuilds a lost disk: each reply so far, with its applied slot.
    pub(crate) recovery: Option<VecMap<NodeId, Slot>>,

    pub(crate) replica: Replica<M>,
    /// The known decisions since the previous snapshot. Those after `applied` may have gaps.
    pub(crate) decisions: VecMap<Slot, Command<Op<M>>>,
    /// The number of the request that each client waits for at this host.
    pub(crate) waiting: VecMap<NodeId, u64>,

    /// The leader that this host has heard from recently. The host ignores all other scouts.
    pub(crate) leader: Option<NodeId>,
    /// The highest round that this host has used or seen in `preempted`.
    pub(crate) round: u64,
    /// The number of ballots that this host has started since it last knew a leader.
    pub(crate) attempts: u32,
    /// Present while this host is a scout or the leader.
    pub(crate) leadership: Option<Leadership<Op<M>>>,

    pub(crate) files: Files,
}

/// The timers of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// A follower forgets its leader, or starts a ballot. A leader checks for a majority.
    Election,
    /// A leader sends heartbeats. A scout or a recovering host asks again.
    Heartbeat,
}

impl<M: StateMachine> Node for MultiPaxos<M> {
    type Service = M::Service;
    type Message = MultiPaxosMessage<Op<M>>;
    type Timer = Timer;
    type Params = Params;

    fn boot(ctx: &mut Ctx<'_, M>, params: &Params) -> Self {
        let mut node = MultiPaxos {
            params: params.clone(),
            promised: Ballot::ZERO,
            votes: Votes::new(),
            recovery: None,
            replica: Replica::new(ctx.members()),
            decisions: VecMap::new(),
            waiting: VecMap::new(),
            leader: None,
            round: 0,
            attempts: 0,
            leadership: None,
            files: Files::default(),
        };
        let result = node.start(ctx);
        crash_on_error(ctx, result);
        node
    }

    fn on_request(&mut self, ctx: &mut Ctx<'_, M>, id: OpId, op: Op<M>) {
        let result = self.on_client(ctx, id, op);
        crash_on_error(ctx, result);
    }

    fn on_message(&mut self, ctx: &mut Ctx<'_, M>, from: NodeId, message: Self::Message) {
        let result = self.handle(ctx, from, message).and_then(|()| self.proceed(ctx));
        crash_on_error(ctx, result);
    }

    fn on_timer(&mut self, ctx: &mut Ctx<'_, M>, timer: Timer) {
        match timer {
            Timer::Heartbeat if self.recovery.is_some() => self.ask_for_state(ctx),
            Timer::Heartbeat => self.send_heartbeats(ctx),
            Timer::Election if self.is_leader() => self.check_quorum(ctx),
            Timer::Election if self.leader.is_some() => self.await_leader(ctx),
            Timer::Election if self.recovery.is_some() => {}
            Timer::Election => {
                let result = self.scout(ctx);
                crash_on_error(ctx, result);
            }
        }
    }
}

/// A handler stops at a failed write, so it never acknowledges one.
fn crash_on_error<M: StateMachine>(ctx: &mut Ctx<'_, M>, result: DiskResult) {
    if result.is_err() {
        ctx.crash();
    }
}

impl<M: StateMachine> MultiPaxos<M> {
    fn start(&mut self, ctx: &mut Ctx<'_, M>) -> DiskResult {
        let has_state = self.load(ctx)?;
        // The boot count stands in for a marker outside the host (Paxos Made Live, section 5.1).
        let is_new = ctx.incarnation() == 1 || !self.params.rebuild;
        planted!(self, VotesWithBlankDisk => let is_new = true);
        if !has_state && is_new {
            self.write(ctx, &Record::Promised(self.promised))?;
            ctx.sync();
        } else if !has_state {
            self.recovery = Some(VecMap::new());
            self.ask_for_state(ctx);
        }
        // The host may have granted a lease before its crash. It ignores all leaders until that
        // ends.
        let may_have_granted = self.params.reads == ReadPath::Lease && ctx.incarnation() > 1;
        planted!(self, LeaseForgotten => let may_have_granted = false);
        if may_have_granted {
            self.trust(ctx, ctx.me());
        } else {
            self.await_leader(ctx);
        }
        self.proceed(ctx)
    }

    fn handle(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        from: NodeId,
        message: MultiPaxosMessage<Op<M>>,
    ) -> DiskResult {
        match message {
            P1a { ballot } => self.on_p1a(ctx, ballot)?,
            P1b { ballot, applied, votes } => self.on_p1b(ctx, from, ballot, applied, votes),
            P2a { ballot, slot, command } => self.on_p2a(ctx, ballot, slot, command)?,
            P2b { ballot, slot } => self.on_p2b(ctx, from, ballot, slot)?,
            Preempted { promised } => self.on_preempted(ctx, promised)?,
            Propose { command } => self.enqueue(command),
            Decision { slot, command } => self.learn(ctx, slot, command)?,
            Heartbeat { ballot, applied, sent } => {
                if self.follow(ctx, ballot)? {
                    let own = self.replica.applied;
                    let lease = self.params.election_timeout[0].duration();
                    let lease_end = sent + lease - lease / DRIFT_DIVISOR;
                    ctx.send(from, HeartbeatReply { ballot, applied: own, lease_end });
                }
                self.catch_up(ctx, from, applied);
            }
            HeartbeatReply { ballot, applied, lease_end } => {
                self.on_heartbeat_reply(from, ballot, lease_end);
                self.catch_up(ctx, from, applied);
            }
            CatchUp { applied } => self.send_decisions(ctx, from, applied),
            Decisions { applied, first, commands } => {
                self.on_decisions(ctx, from, applied, first, commands)?;
            }
            Snapshot { applied, image } => self.install(ctx, applied, &image)?,
            Recover { nonce } => self.on_recover(ctx, from, nonce),
            RecoverReply { nonce, highest, applied, votes } if nonce == ctx.incarnation() => {
                self.on_recover_reply(ctx, from, highest, applied, votes)?;
            }
            RecoverReply { .. } => {}
            Compacted { generation } => self.delete_before(ctx, generation)?,
        }
        Ok(())
    }

    /// Does all work that the latest event has made possible.
    pub(crate) fn proceed(&mut self, ctx: &mut Ctx<'_, M>) -> DiskResult {
        self.apply_decisions(ctx);
        self.finish_recovery(ctx)?;
        self.lead(ctx)?;
        if self.is_snapshot_due() { self.compact(ctx) } else { Ok(()) }
    }

    /// Stays with this leader for the shortest election timeout. That time is also its lease.
    pub(crate) fn trust(&mut self, ctx: &mut Ctx<'_, M>, leader: NodeId) {
        (self.leader, self.attempts) = (Some(leader), 0);
        ctx.set_timer(Timer::Election, self.params.election_timeout[0].duration());
    }

    /// Forgets the leader, and waits for a random time before it starts a ballot.
    pub(crate) fn await_leader(&mut self, ctx: &mut Ctx<'_, M>) {
        let [shortest, longest] = self.params.election_timeout.map(|time| time.duration());
        // The timeout grows, so that a ballot eventually gets enough time on a slow network.
        let spread = (longest - shortest) * (1 << self.attempts.saturating_sub(1).min(2));
        // A follower has already waited for the shortest timeout.
        let base = if self.leader.take().is_some() { Default::default() } else { shortest };
        let wait = ctx.rng().duration(base, base + spread);
        ctx.set_timer(Timer::Election, wait);
    }

    /// Sends to all other hosts, including learners.
    pub(crate) fn send_to_others(&self, ctx: &mut Ctx<'_, M>, message: &MultiPaxosMessage<Op<M>>) {
        let me = ctx.me();
        for host in self.replica.hosts.iter().filter(|host| **host != me) {
            ctx.send(*host, message.clone());
        }
    }
}
