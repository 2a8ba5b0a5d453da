//! The rounds that both protocols share.

use std::marker::PhantomData;

use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_common::services::consensus::{Consensus, Decided, Propose};
use seedbed_sim::{Context, DiskResult, Message, Node, NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use crate::bugs::Bug;
use crate::{Params, Rules};

/// The journal. Each record is an instance number with its [`Position`].
const JOURNAL: &str = "rounds";

type Ctx<'a, R> = Context<'a, Rounds<R>>;

/// The messages. The [chapter](crate) describes them.
#[expect(missing_docs)]
#[derive(Clone, Copy, Debug, Serialize, Deserialize, Message)]
pub enum RoundsMessage {
    Report { instance: u64, round: u64, estimate: u64 },
    Proposal { instance: u64, round: u64, value: Option<u64> },
    Decided { instance: u64, value: u64 },
}
use RoundsMessage::{Proposal, Report};

/// A host that reaches consensus in rounds, by the rules `R`.
#[derive(Clone, Debug, Serialize)]
pub struct Rounds<R: Rules> {
    #[serde(skip)]
    params: Params,
    pub(crate) instances: VecMap<u64, Instance>,
    #[serde(skip)]
    rules: PhantomData<R>,
}

/// The durable state of an instance. A restarted host must not contradict its own messages.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Position {
    /// The current round, from 1. It is 0 until the host has a value.
    pub(crate) round: u64,
    estimate: u64,
    /// The host's proposal in this round, once it has sent one.
    pub(crate) proposal: Option<Option<u64>>,
    pub(crate) decision: Option<u64>,
}

#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Instance {
    pub(crate) position: Position,
    clients: VecSet<OpId>,
    /// The messages of this round and of later ones, in order of arrival.
    reports: VecMap<u64, Vec<(NodeId, u64)>>,
    proposals: VecMap<u64, Vec<(NodeId, Option<u64>)>>,
}

/// The information with which a host ends a phase.
#[derive(Debug)]
pub struct RoundView<'a> {
    /// The round.
    pub round: u64,
    /// All hosts.
    pub members: &'a [NodeId],
    /// The number of messages to wait for: n - f.
    pub quorum: usize,
    /// The estimates of this round, with their senders. The host's own comes first.
    pub reports: &'a [(NodeId, u64)],
    /// Whether the timer of this phase has fired.
    pub has_timed_out: bool,
    /// The planted bug.
    pub bug: Option<Bug>,
}

impl<R: Rules> Node for Rounds<R> {
    type Service = Consensus;
    type Message = RoundsMessage;
    /// The instance whose phase has taken too long.
    type Timer = u64;
    type Params = Params;

    fn boot(ctx: &mut Ctx<'_, R>, params: &Params) -> Self {
        let records = journal::open(&mut ctx.disk(), JOURNAL).inspect_err(|_| ctx.crash());
        let instance = |(number, position)| (number, Instance { position, ..Instance::default() });
        let instances: VecMap<u64, Instance> =
            records.into_iter().flatten().map(instance).collect();
        for (number, _) in instances.iter().filter(|(_, it)| it.position.decision.is_none()) {
            ctx.set_timer(*number, params.timeout.duration());
        }
        Rounds { params: params.clone(), instances, rules: PhantomData }
    }

    fn on_request(&mut self, ctx: &mut Ctx<'_, R>, id: OpId, Propose { instance, value }: Propose) {
        let state = self.instances.entry(instance).or_default();
        if let Some(value) = state.position.decision {
            return ctx.reply(id, value);
        }
        state.clients.insert(id);
        if state.position.round == 0 {
            self.enter(ctx, instance, 1, value).unwrap_or_else(|_| ctx.crash());
        }
    }

    fn on_message(&mut self, ctx: &mut Ctx<'_, R>, from: NodeId, message: RoundsMessage) {
        self.handle(ctx, from, message).unwrap_or_else(|_| ctx.crash());
    }

    fn on_timer(&mut self, ctx: &mut Ctx<'_, R>, instance: u64) {
        self.on_timeout(ctx, instance).unwrap_or_else(|_| ctx.crash());
    }

    fn try_clone(&self) -> Option<Self> {
        Some(self.clone())
    }
}

/// Adds a message unless its sender is already listed. The host's own message always counts.
fn add<T>(list: &mut Vec<(NodeId, T)>, from: NodeId, me: NodeId, value: T) {
    if list.iter().all(|(sender, _)| *sender != from) {
        list.insert(if from == me { 0 } else { list.len() }, (from, value));
    }
}

impl<R: Rules> Rounds<R> {
    fn handle(&mut self, ctx: &mut Ctx<'_, R>, from: NodeId, message: RoundsMessage) -> DiskResult {
        let (instance, round) = match message {
            Report { instance, round, .. } | Proposal { instance, round, .. } => (instance, round),
            RoundsMessage::Decided { instance, value } => return self.decide(ctx, instance, value),
        };
        let state = self.instances.entry(instance).or_default();
        if let Some(value) = state.position.decision {
            planted!(self, SilentAfterDeciding => return Ok(()));
            ctx.send(from, RoundsMessage::Decided { instance, value });
            return Ok(());
        }
        planted!(self, OtherRoundsCounted if matches!(message, Proposal { .. }) =>
            let round = state.position.round);
        match message {
            _ if round < state.position.round => return Ok(()),
            Report { estimate, .. } => {
                add(state.reports.entry(round).or_default(), from, ctx.me(), estimate);
                // A host without a client adopts the first estimate that it hears.
                if state.position.round == 0 {
                    self.enter(ctx, instance, round, estimate)?;
                }
            }
            Proposal { value, .. } => {
                add(state.proposals.entry(round).or_default(), from, ctx.me(), value);
            }
            RoundsMessage::Decided { .. } => {}
        }
        self.advance(ctx, instance, false).map(drop)
    }

    /// Ends the current phase if its messages suffice. Returns whether it did.
    fn advance(
        &mut self,
        ctx: &mut Ctx<'_, R>,
        instance: u64,
        has_timed_out: bool,
    ) -> DiskResult<bool> {
        let (members, bug) = (ctx.members().to_vec(), self.params.bug);
        let faults = self.params.faults_among(members.len());
        let state = self.instances.entry(instance).or_default();
        let Position { round, estimate, proposal, .. } = state.position;
        let reports = state.reports.get(&round).map_or(&[][..], |list| list);
        let quorum = members.len() - faults;
        let view = RoundView { round, members: &members, quorum, reports, has_timed_out, bug };
        if round == 0 {
            return Ok(false);
        }
        if proposal.is_none() {
            let Some(value) = R::proposal(&view) else { return Ok(false) };
            state.position.proposal = Some(value);
            self.save_and_send(ctx, instance, Proposal { instance, round, value })?;
            return Ok(true);
        }
        let proposals = state.proposals.get(&round).and_then(|list| list.get(..quorum));
        let Some(proposals) = proposals else { return Ok(false) };
        let mut values = proposals.iter().filter_map(|(_, value)| *value);
        let needed = faults + 1;
        planted!(self, DecidesWithF => let needed = faults.max(1));
        let next = match values.next() {
            Some(value) if 1 + values.count() >= needed => {
                ctx.note(|| format!("decides {value} in round {round} of instance {instance}"));
                self.decide(ctx, instance, value)?;
                planted!(self, SilentAfterDeciding => return Ok(true));
                ctx.broadcast(RoundsMessage::Decided { instance, value });
                return Ok(true);
            }
            // Another host may have decided this value.
            Some(value) => {
                planted!(self, ProposalNotAdopted => let value = estimate);
                value
            }
            None => R::next_estimate(&view, estimate, ctx.rng()),
        };
        self.enter(ctx, instance, round + 1, next).map(|()| true)
    }

    /// The papers assume that no message is lost. Here a waiting host repeats its messages, or
    /// skips to a later round whose estimate it has heard.
    fn on_timeout(&mut self, ctx: &mut Ctx<'_, R>, instance: u64) -> DiskResult {
        if self.advance(ctx, instance, true)? {
            return Ok(());
        }
        let state = self.instances.entry(instance).or_default();
        let Position { round, estimate, proposal, .. } = state.position;
        if let Some((later, reports)) = state.reports.range(round + 1..).next_back() {
            let (later, estimate) = (*later, reports[0].1);
            ctx.reached("rounds-skipped");
            return self.enter(ctx, instance, later, estimate);
        }
        self.send(ctx, instance, Report { instance, round, estimate });
        if let Some(value) = proposal {
            self.send(ctx, instance, Proposal { instance, round, value });
        }
        Ok(())
    }

    fn enter(
        &mut self,
        ctx: &mut Ctx<'_, R>,
        instance: u64,
        round: u64,
        estimate: u64,
    ) -> DiskResult {
        let state = self.instances.entry(instance).or_default();
        state.position = Position { round, estimate, proposal: None, decision: None };
        state.reports.retain(|other, _| *other >= round);
        state.proposals.retain(|other, _| *other >= round);
        if round > 1 {
            ctx.reached("round-repeated");
        }
        self.save_and_send(ctx, instance, Report { instance, round, estimate })
    }

    fn save_and_send(
        &self,
        ctx: &mut Ctx<'_, R>,
        instance: u64,
        message: RoundsMessage,
    ) -> DiskResult {
        journal::append(&mut ctx.disk(), JOURNAL, &(instance, self.instances[&instance].position))?;
        self.send(ctx, instance, message);
        Ok(())
    }

    fn send(&self, ctx: &mut Ctx<'_, R>, instance: u64, message: RoundsMessage) {
        ctx.sync();
        ctx.broadcast(message);
        ctx.send(ctx.me(), message);
        ctx.set_timer(instance, self.params.timeout.duration());
    }

    /// The record needs no sync. If a crash loses it, the host returns to its last round.
    fn decide(&mut self, ctx: &mut Ctx<'_, R>, instance: u64, value: u64) -> DiskResult {
        let state = self.instances.entry(instance).or_default();
        if state.position.decision.replace(value) == Some(value) {
            return Ok(());
        }
        ctx.reached("decided");
        ctx.deliver(Decided { instance, value });
        ctx.cancel_timer(instance);
        state.clients.iter().for_each(|id| ctx.reply(*id, value));
        *state = Instance { position: state.position, ..Instance::default() };
        journal::append(&mut ctx.disk(), JOURNAL, &(instance, state.position))
    }
}
