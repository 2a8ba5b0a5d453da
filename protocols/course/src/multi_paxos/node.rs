//! One host: its state, and the dispatch of events to its roles.
//!
//! Every host is an *acceptor*, which stores votes, and a *replica*, which applies the chosen
//! commands. In addition it is a follower, a *scout* (Raft's candidate) or the leader:
//!
//! ```text
//!             election timer            promises from a majority
//!  follower ------------------> scout ---------------------------> leader
//!     ^                          | ^                                 | |
//!     +----- a higher ballot ----+ +---------- `preempted` ----------+ |
//!     +--------- another leader, or no replies from a majority --------+
//! ```
//!
//! Two idioms occur in most files:
//!
//! - `ctx.sync()` does not block. It holds back the later messages of the same handler until all
//!   earlier writes are durable. Other handlers run in the meantime.
//! - `planted!` inserts a bug from `bugs.rs` if a scenario asks for it. Skip those lines.

use seedbed_sim::{Context, DiskResult, Node, NodeId, OpId, VecMap};
use serde::Serialize;

use crate::multi_paxos::Params;
use crate::multi_paxos::backoff::LargeReply;
use crate::multi_paxos::clients::WaitingClients;
use crate::multi_paxos::leader::Leadership;
use crate::multi_paxos::machine::{Op, StateMachine};
use crate::multi_paxos::message::MultiPaxosMessage::{self, *};
use crate::multi_paxos::message::{Command, Slot, Votes};
use crate::multi_paxos::recovery::Recovery;
use crate::multi_paxos::replica::Replica;
use crate::multi_paxos::storage::Files;
use crate::paxos::Ballot;

pub(crate) type Ctx<'a, M> = Context<'a, MultiPaxos<M>>;

/// A host that runs Multi-Paxos as acceptor, replica and potential leader.
#[derive(Debug, Serialize)]
pub struct MultiPaxos<M: StateMachine> {
    #[serde(skip)]
    pub(crate) params: Params,

    // The acceptor. It syncs `promised` and `votes` before it sends `p1b` or `p2b`.
    /// The acceptor refuses lower ballots in all slots. Invariant: it never decreases.
    pub(crate) promised: Ballot,
    /// The acceptor's latest vote in each slot. Unlike a Raft log, the slots may have gaps.
    /// Invariant: all slots are after `replica.applied`.
    pub(crate) votes: Votes<Op<M>>,
    /// Present while the acceptor rebuilds a lost disk. It then neither promises nor votes.
    pub(crate) recovery: Option<Recovery>,

    // The replica.
    /// The result of the applied commands.
    pub(crate) replica: Replica<M>,
    /// The chosen commands that this host knows. Those after `replica.applied` wait for a gap to
    /// close. The applied ones stay for hosts that lag, until a snapshot discards them.
    pub(crate) decisions: VecMap<Slot, Command<Op<M>>>,
    /// The requests that this host answers when it applies them.
    pub(crate) waiting: WaitingClients,

    // The follower, scout or leader.
    /// The leader that this host has heard from recently. The host ignores all other scouts.
    /// Invariant: on a leader, it is the host itself. With leases, a restarted follower also names
    /// itself for a while (see `wait_after_boot`).
    pub(crate) leader: Option<NodeId>,
    /// The highest round that this host has used or seen in `preempted`.
    pub(crate) round: u64,
    /// The number of ballots that this host has started since it last knew a leader.
    pub(crate) attempts: u32,
    /// Present while this host is a scout or the leader.
    pub(crate) leadership: Option<Leadership<Op<M>>>,

    pub(crate) files: Files,
    /// Invariant: it has at most one reply for each host and kind of request.
    #[serde(skip)]
    pub(crate) large_replies: Vec<LargeReply>,
}

/// The timers of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// A follower forgets its leader, or starts a ballot. A leader checks for a majority.
    Election,
    /// A leader sends heartbeats. A leader, scout or recovering host repeats its requests.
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
            waiting: WaitingClients::default(),
            leader: None,
            round: 0,
            attempts: 0,
            leadership: None,
            files: Files::default(),
            large_replies: Vec::new(),
        };
        let result = node.start(ctx);
        crash_on_error(ctx, result);
        node
    }

    fn on_request(&mut self, ctx: &mut Ctx<'_, M>, id: OpId, op: Op<M>) {
        self.on_client_request(ctx, id, op);
        let result = self.advance_ballot(ctx);
        crash_on_error(ctx, result);
    }

    fn on_message(&mut self, ctx: &mut Ctx<'_, M>, from: NodeId, message: Self::Message) {
        let result = self.dispatch(ctx, from, message).and_then(|()| self.advance(ctx));
        crash_on_error(ctx, result);
    }

    fn on_timer(&mut self, ctx: &mut Ctx<'_, M>, timer: Timer) {
        match timer {
            Timer::Heartbeat if self.recovery.is_some() => self.request_recovery(ctx),
            Timer::Heartbeat => self.on_heartbeat_timer(ctx),
            Timer::Election => {
                let result = self.on_election_timer(ctx);
                crash_on_error(ctx, result);
            }
        }
    }

    fn describe_timer(timer: Timer) -> String {
        match timer {
            Timer::Election => "election".to_owned(),
            Timer::Heartbeat => "heartbeat".to_owned(),
        }
    }
}

impl<M: StateMachine> MultiPaxos<M> {
    /// Every host starts as a follower, also one that led before its crash.
    fn start(&mut self, ctx: &mut Ctx<'_, M>) -> DiskResult {
        let has_acceptor_state = self.load(ctx)?;
        if !has_acceptor_state {
            self.start_with_blank_disk(ctx)?;
        }
        self.wait_after_boot(ctx);
        self.advance(ctx)
    }

    fn dispatch(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        from: NodeId,
        message: MultiPaxosMessage<Op<M>>,
    ) -> DiskResult {
        match message {
            // acceptor.rs
            P1a { ballot, applied } => self.on_p1a(ctx, ballot, applied)?,
            P2a { ballot, slot, command } => self.on_p2a(ctx, ballot, slot, command)?,

            // scout.rs
            P1b { ballot, applied, votes } => self.on_p1b(ctx, from, ballot, applied, votes),

            // leader.rs
            Propose { command } => self.enqueue(command),
            P2b { ballot, slot } => self.on_p2b(ctx, from, ballot, slot)?,
            Preempted { promised } => self.on_preempted(ctx, promised)?,

            // replica.rs
            Decision { slot, command } => self.learn(ctx, slot, command)?,

            // failure_detector.rs
            Heartbeat { ballot, applied, sent } => {
                self.on_heartbeat(ctx, from, ballot, applied, sent)?;
            }
            HeartbeatReply { ballot, applied, lease_end } => {
                self.on_heartbeat_reply(ctx, from, ballot, applied, lease_end);
            }

            // catch_up.rs
            CatchUp { applied } => self.send_decisions_after(ctx, from, applied),
            Decisions { applied, first, commands } => {
                self.on_decisions(ctx, from, applied, first, commands)?;
            }
            Snapshot { applied, image } => self.on_snapshot(ctx, applied, &image)?,

            // recovery.rs
            Recover { boot } => self.on_recover(ctx, from, boot),
            RecoverReply { boot, highest, applied, votes } => {
                // A reply to an earlier boot lacks the promises and votes since that boot.
                if boot == ctx.incarnation() {
                    self.on_recover_reply(ctx, from, highest, applied, votes)?;
                }
            }

            // storage.rs
            Compacted { generation } => self.delete_generations_before(ctx, generation)?,
        }
        Ok(())
    }

    /// Takes all steps that the latest message has made possible. For example, a decision lets the
    /// replica apply a slot, and that lets the leader propose in one more slot.
    fn advance(&mut self, ctx: &mut Ctx<'_, M>) -> DiskResult {
        self.apply_decisions(ctx);
        if self.is_recovery_complete(ctx) {
            self.finish_recovery(ctx)?;
        }
        self.advance_ballot(ctx)?;
        if self.is_snapshot_due() {
            self.take_snapshot(ctx)?;
        }
        self.assert_log_is_bounded();
        let has_old_vote = self.votes.range(..=self.replica.applied).next().is_some();
        assert!(!has_old_vote, "an acceptor keeps no vote in an applied slot");
        Ok(())
    }

    /// Sends to all other hosts, including those that only learn.
    pub(crate) fn send_to_others(&self, ctx: &mut Ctx<'_, M>, message: &MultiPaxosMessage<Op<M>>) {
        for &host in &self.replica.hosts {
            if host != ctx.me() {
                ctx.send(host, message.clone());
            }
        }
    }
}

/// A handler stops at a failed write, so it never acknowledges one. The host then crashes, because
/// its memory is ahead of its disk.
fn crash_on_error<M: StateMachine>(ctx: &mut Ctx<'_, M>, result: DiskResult) {
    if result.is_err() {
        ctx.crash();
    }
}
