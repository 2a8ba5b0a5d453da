//! One host in its three roles: proposer, acceptor and learner.

use std::time::Duration;

use seedbed_common::parts::journal;
use seedbed_common::services::consensus::{Consensus, Decided, Propose};
use seedbed_common::{RoleKind, Status, planted};
use seedbed_sim::{Context, Message, Node, NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use crate::bugs::{self, Bug};
use crate::{Acceptor, Ballot, Params};

/// The journal. Each record is an instance number with its [`DurableState`].
pub(crate) const JOURNAL: &str = "paxos";

type Ctx<'a> = Context<'a, Paxos>;
pub(crate) type Vote = (Ballot, u64);

/// The messages of Paxos. The [chapter](crate) describes them.
#[expect(missing_docs)]
#[derive(Clone, Copy, Debug, Serialize, Deserialize, Message)]
pub enum PaxosMessage {
    Prepare { instance: u64, ballot: Ballot },
    Promise { instance: u64, ballot: Ballot, accepted: Option<Vote> },
    Accept { instance: u64, ballot: Ballot, value: u64 },
    Accepted { instance: u64, ballot: Ballot, value: u64 },
    Nack { instance: u64, promised: Ballot },
    Decided { instance: u64, value: u64 },
}
use PaxosMessage::{Accept, Accepted, Nack, Prepare, Promise};

/// A host that runs single-decree Paxos.
#[derive(Clone, Debug, Serialize)]
pub struct Paxos {
    #[serde(skip)]
    params: Params,
    durable: VecMap<u64, DurableState>,
    proposers: VecMap<u64, Proposer>,
    learned: VecMap<u64, u64>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct DurableState {
    /// The highest round that this host has used. It must never use a ballot twice.
    pub(crate) round: u64,
    pub(crate) acceptor: Acceptor<u64>,
}

#[derive(Clone, Debug, Default, Serialize)]
struct Proposer {
    /// The value of the first client.
    value: u64,
    clients: VecSet<OpId>,
    /// The current round. After a `nack`, the rival's round.
    round: u64,
    attempts: u32,
    phase: Phase,
}

#[derive(Clone, Debug, Default, Serialize)]
enum Phase {
    #[default]
    Waiting,
    /// Collects promises, each with the acceptor's last vote.
    Preparing(VecMap<NodeId, Option<Vote>>),
    /// Collects votes.
    Accepting(VecSet<NodeId>),
}

impl Node for Paxos {
    type Service = Consensus;
    type Message = PaxosMessage;
    /// The instance in which the proposer starts its next ballot.
    type Timer = u64;
    type Params = Params;

    fn boot(ctx: &mut Ctx<'_>, params: &Params) -> Self {
        let records = journal::open(&mut ctx.disk(), JOURNAL).inspect_err(|_| ctx.crash());
        let durable = records.into_iter().flatten().collect();
        Paxos { params: params.clone(), durable, proposers: VecMap::new(), learned: VecMap::new() }
    }

    fn on_request(&mut self, ctx: &mut Ctx<'_>, id: OpId, Propose { instance, value }: Propose) {
        if let Some(value) = self.learned.get(&instance) {
            return ctx.reply(id, *value);
        }
        let new = Proposer { value, ..Proposer::default() };
        let proposer = self.proposers.entry(instance).or_insert(new);
        proposer.clients.insert(id);
        if proposer.attempts == 0 {
            self.start_ballot(ctx, instance);
        }
    }

    fn try_clone(&self) -> Option<Self> {
        Some(self.clone())
    }

    fn on_timer(&mut self, ctx: &mut Ctx<'_>, instance: u64) {
        self.start_ballot(ctx, instance);
    }

    fn on_message(&mut self, ctx: &mut Ctx<'_>, from: NodeId, message: PaxosMessage) {
        match message {
            Prepare { instance, ballot } => self.answer(ctx, instance, ballot, None),
            Promise { instance, ballot, accepted } => {
                self.on_promise(ctx, from, instance, ballot, accepted);
            }
            Accept { instance, ballot, value } => self.answer(ctx, instance, ballot, Some(value)),
            Accepted { instance, ballot, value } => {
                self.on_accepted(ctx, from, instance, (ballot, value));
            }
            Nack { instance, promised } => self.on_nack(ctx, instance, promised),
            PaxosMessage::Decided { instance, value } => self.learn(ctx, instance, value),
        }
    }
}

impl Paxos {
    /// Phase 1a.
    fn start_ballot(&mut self, ctx: &mut Ctx<'_>, instance: u64) {
        let Some(proposer) = self.proposers.get_mut(&instance) else { return };
        let durable = self.durable.entry(instance).or_default();
        planted!(self, BallotReused => durable.round = 0);
        durable.round = durable.round.max(proposer.round) + 1;
        (proposer.round, proposer.phase) = (durable.round, Phase::Preparing(VecMap::new()));
        proposer.attempts += 1;
        if journal::append(&mut ctx.disk(), JOURNAL, &(instance, durable)).is_err() {
            return ctx.crash();
        }
        ctx.sync();
        send_to_all(ctx, Prepare { instance, ballot: proposer.ballot(ctx) });
        let wait = self.params.timeout.duration() + proposer.backoff(ctx, &self.params);
        ctx.set_timer(instance, wait);
    }

    /// The acceptor: phase 1b without a value, and phase 2b with one.
    fn answer(&mut self, ctx: &mut Ctx<'_>, instance: u64, ballot: Ballot, value: Option<u64>) {
        let durable = self.durable.entry(instance).or_default();
        let Acceptor { promised, accepted } = durable.acceptor;
        let reply = match value {
            None if durable.acceptor.prepare(ballot) => Promise { instance, ballot, accepted },
            Some(value) if durable.acceptor.accept(ballot, value) => {
                planted!(self, VoteWithoutPromise => durable.acceptor.promised = promised);
                Accepted { instance, ballot, value }
            }
            _ => return ctx.send(ballot.host, Nack { instance, promised }),
        };
        let is_changed = durable.acceptor != (Acceptor { promised, accepted });
        if is_changed && journal::append(&mut ctx.disk(), JOURNAL, &(instance, durable)).is_err() {
            return ctx.crash();
        }
        planted!(self, ReplyBeforeSync => return ctx.send(ballot.host, reply));
        ctx.sync();
        ctx.send(ballot.host, reply);
    }

    /// Phase 2a.
    fn on_promise(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        instance: u64,
        ballot: Ballot,
        accepted: Option<Vote>,
    ) {
        let Some(proposer) = self.proposers.get_mut(&instance) else { return };
        planted!(self, StalePromises => let ballot = proposer.ballot(ctx));
        let is_current = ballot == proposer.ballot(ctx);
        let (true, Phase::Preparing(promises)) = (is_current, &mut proposer.phase) else { return };
        promises.insert(from, accepted);
        if promises.len() <= ctx.members().len() / 2 {
            return;
        }
        let highest = promises.values().flatten().max();
        planted!(self, FirstReportedValue => let highest = promises.values().flatten().next());
        let value = highest.map_or(proposer.value, |(_, value)| *value);
        planted!(self, EmptyVoteAsZero if highest.is_none() => let value = 0);
        if value != proposer.value {
            ctx.reached("value-adopted");
            ctx.note(|| format!("adopts value {value} in instance {instance}"));
            planted!(self, ReplyAfterPhaseOne => bugs::reply_early(ctx, &proposer.clients, value));
        }
        proposer.phase = Phase::Accepting(VecSet::new());
        send_to_all(ctx, Accept { instance, ballot, value });
    }

    fn on_accepted(&mut self, ctx: &mut Ctx<'_>, from: NodeId, instance: u64, vote: Vote) {
        let Some(proposer) = self.proposers.get_mut(&instance) else { return };
        let (ballot, value) = vote;
        let is_current = ballot == proposer.ballot(ctx);
        planted!(self, VotesOfAnyBallot => let is_current = true);
        let (true, Phase::Accepting(voters)) = (is_current, &mut proposer.phase) else { return };
        planted!(self, CountsMessages => let from = NodeId::host(voters.len() as u32));
        voters.insert(from);
        if voters.len() > ctx.members().len() / 2 {
            self.learn(ctx, instance, value);
            ctx.broadcast(PaxosMessage::Decided { instance, value });
        }
    }

    fn on_nack(&mut self, ctx: &mut Ctx<'_>, instance: u64, promised: Ballot) {
        let Some(proposer) = self.proposers.get_mut(&instance) else { return };
        if promised > proposer.ballot(ctx) && !matches!(proposer.phase, Phase::Waiting) {
            ctx.reached("preempted");
            (proposer.round, proposer.phase) = (promised.round, Phase::Waiting);
            let wait = proposer.backoff(ctx, &self.params);
            ctx.set_timer(instance, wait);
        }
    }

    fn learn(&mut self, ctx: &mut Ctx<'_>, instance: u64, value: u64) {
        if self.learned.insert(instance, value) != Some(value) {
            ctx.reached("decided");
            ctx.deliver(Decided { instance, value });
        }
        if let Some(proposer) = self.proposers.remove(&instance) {
            ctx.cancel_timer(instance);
            proposer.clients.iter().for_each(|id| ctx.reply(*id, value));
        }
    }

    /// The phase of the proposer in the newest instance.
    pub(crate) fn proposer_status(&self) -> Status {
        let (name, kind) = match self.proposers.values().last().map(|it| &it.phase) {
            Some(Phase::Preparing(_)) => ("proposer in phase 1", RoleKind::Candidate),
            Some(Phase::Accepting(_)) => ("proposer in phase 2", RoleKind::Leader),
            Some(Phase::Waiting) | None => ("acceptor", RoleKind::Follower),
        };
        Status { name: name.into(), epoch: None, kind }
    }
}

impl Proposer {
    fn ballot(&self, ctx: &Ctx<'_>) -> Ballot {
        Ballot { round: self.round, host: ctx.me() }
    }

    fn backoff(&self, ctx: &mut Ctx<'_>, params: &Params) -> Duration {
        planted!(in params.bug, NoBackoff => return Duration::ZERO);
        let limit = params.backoff.duration() * (1 << (self.attempts - 1).min(5));
        ctx.rng().duration(Duration::ZERO, limit)
    }
}

fn send_to_all(ctx: &mut Ctx<'_>, message: PaxosMessage) {
    ctx.broadcast(message);
    ctx.send(ctx.me(), message);
}
