//! Conditional writes: one Paxos instance after another on each row.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_common::services::kv::{KvOp, KvRet, Text};
use seedbed_paxos::{Acceptor, Ballot};
use seedbed_sim::{Answer, DiskResult, NodeId, OpId, VecSet};
use serde::{Deserialize, Serialize};

use super::CassandraMessage::{
    self, Accepted, Commit, Committed, Nack, Prepare, Promise, Propose, Ring,
};
use super::coordinator::{CassandraCtx, Quorum, result_of};
use super::{Bug, Cassandra, Columns};
use crate::replica::{RingMessage, StoreTimer, flush};

/// A coordinator gives up after this many ballots.
const BALLOTS_MAX: u32 = 6;

/// An update in a ballot. A read proposes an empty update.
pub(super) type Proposal = (Ballot, Columns);

/// An acceptor's state for one row. It is on disk before each reply.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct PaxosState {
    acceptor: Acceptor<Columns>,
    /// The commit with the highest ballot.
    committed: Option<Proposal>,
}

/// A serial operation at its coordinator. Each step has a request number of its own.
#[derive(Debug, Serialize)]
pub(super) struct PaxosRound {
    client: (OpId, KvOp),
    quorum: Quorum,
    /// The current ballot, or the rival's after a `nack`.
    ballot: Ballot,
    ballots: u32,
    step: PaxosStep,
    answered: VecSet<NodeId>,
}

/// A step with a result belongs to the client's operation. Without one, it finishes an earlier one.
#[derive(Debug, Serialize)]
enum PaxosStep {
    BackingOff,
    Preparing(Vec<PaxosState>),
    Reading(Columns),
    Proposing(Columns, Option<KvRet>),
    Committing(Option<KvRet>),
}

impl Cassandra {
    pub(super) fn start_paxos(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        client: (OpId, KvOp),
        quorum: Quorum,
    ) {
        let (ballot, step, answered) = (Ballot::ZERO, PaxosStep::BackingOff, VecSet::new());
        self.prepare(ctx, PaxosRound { client, quorum, ballot, ballots: 0, step, answered });
    }

    /// The ballot is the wall clock, as in Cassandra. A host never uses one twice, because an
    /// acceptor promises each ballot only once.
    fn prepare(&mut self, ctx: &mut CassandraCtx<'_>, mut round: PaxosRound) {
        if round.ballots == BALLOTS_MAX {
            return ctx.try_elsewhere(round.client.0, None);
        }
        let now = u64::try_from(ctx.wall_clock().nanos() / 1000).unwrap_or(0);
        let ballot = Ballot { round: now.max(round.ballot.round + 1), host: ctx.me() };
        (round.ballot, round.ballots) = (ballot, round.ballots + 1);
        let step = PaxosStep::Preparing(Vec::new());
        self.enter(ctx, round, step, |request, key| Prepare { request, key, ballot });
    }

    /// Starts a step, and sends its message to all replicas.
    fn enter(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        round: PaxosRound,
        step: PaxosStep,
        message: impl Fn(u64, Text) -> CassandraMessage,
    ) {
        let request = self.new_request(ctx);
        round
            .quorum
            .hosts
            .iter()
            .for_each(|it| ctx.send(*it, message(request, round.quorum.row.clone())));
        self.rounds.insert(request, PaxosRound { step, answered: VecSet::new(), ..round });
    }

    fn propose(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        round: PaxosRound,
        update: Columns,
        result: Option<KvRet>,
    ) {
        let proposal = (round.ballot, update.clone());
        let message = |request, key| Propose { request, key, proposal: proposal.clone() };
        self.enter(ctx, round, PaxosStep::Proposing(update, result), message);
    }

    fn commit(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        round: PaxosRound,
        proposal: Proposal,
        result: Option<KvRet>,
    ) {
        let message = |request, key| Commit { request, key, proposal: proposal.clone() };
        self.enter(ctx, round, PaxosStep::Committing(result), message);
    }

    pub(super) fn on_paxos_message(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        from: NodeId,
        message: CassandraMessage,
    ) -> DiskResult {
        match message {
            Prepare { request, ref key, .. }
            | Propose { request, ref key, .. }
            | Commit { request, ref key, .. } => {
                return self.accept(ctx, from, request, key.clone(), message);
            }
            Promise { request, .. }
            | Accepted { request }
            | Committed { request }
            | Ring(RingMessage::ReadReply { request, .. }) => {
                self.on_answer(ctx, from, request, message);
            }
            Nack { request, promised } => self.on_nack(ctx, request, promised),
            _ => {}
        }
        Ok(())
    }

    /// The acceptor.
    fn accept(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        from: NodeId,
        request: u64,
        key: Text,
        message: CassandraMessage,
    ) -> DiskResult {
        let mut state = self.paxos.entries().get(&key).cloned().unwrap_or_default();
        let promised = state.acceptor.promised;
        let reply = match message {
            Prepare { ballot, .. } if ballot > promised && state.acceptor.prepare(ballot) => {
                Promise { request, state: Box::new(state.clone()) }
            }
            // A duplicate must not look like a rival.
            Prepare { ballot, .. } if ballot == promised => return Ok(()),
            Propose { proposal, .. } if state.acceptor.accept(proposal.0, proposal.1.clone()) => {
                Accepted { request }
            }
            Commit { proposal, .. } => {
                self.storage.write(ctx, key.clone(), &proposal.1)?;
                state.committed =
                    state.committed.into_iter().chain([proposal]).max_by_key(|it| it.0);
                Committed { request }
            }
            _ => {
                ctx.send(from, Nack { request, promised });
                return Ok(());
            }
        };
        self.paxos.set(&mut ctx.disk(), key, Some(state))?;
        if self.paxos.changes() >= self.params().ring.memtable {
            flush(ctx, &mut self.paxos)?;
        }
        ctx.sync();
        ctx.send(from, reply);
        Ok(())
    }

    fn on_answer(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        from: NodeId,
        request: u64,
        message: CassandraMessage,
    ) {
        let Some(round) = self.rounds.get_mut(&request) else { return };
        match (&mut round.step, message) {
            (PaxosStep::Preparing(states), Promise { state, .. }) => states.push(*state),
            (PaxosStep::Reading(merged), Ring(RingMessage::ReadReply { row, .. })) => {
                merged.merge(&row, self.storage.params.bug);
            }
            (PaxosStep::BackingOff, _) => return,
            _ => {}
        }
        round.answered.insert(from);
        if round.answered.len() < round.quorum.needed {
            return;
        }
        ctx.cancel_timer(StoreTimer::Request(request));
        let Some(mut round) = self.rounds.remove(&request) else { return };
        match std::mem::replace(&mut round.step, PaxosStep::BackingOff) {
            PaxosStep::Preparing(states) => self.on_promises(ctx, round, &states),
            PaxosStep::Reading(row) => self.on_row(ctx, round, &row),
            PaxosStep::Proposing(update, result) if !update.is_empty() => {
                let proposal = (round.ballot, update);
                self.commit(ctx, round, proposal, result);
            }
            PaxosStep::Proposing(_, Some(result)) | PaxosStep::Committing(Some(result)) => {
                reply(ctx, &round.client, result);
            }
            _ => self.prepare(ctx, round),
        }
    }

    /// A new instance may start only when a quorum has applied the previous one.
    fn on_promises(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        round: PaxosRound,
        states: &[PaxosState],
    ) {
        let bug = self.params().bug;
        let commit_of = |state: &PaxosState| state.committed.as_ref().map(|it| it.0);
        let committed = states.iter().filter_map(|it| it.committed.as_ref()).max_by_key(|it| it.0);
        let latest = committed.map(|it| it.0);
        let accepted =
            states.iter().filter_map(|it| it.acceptor.accepted.as_ref()).max_by_key(|it| it.0);
        let unfinished =
            accepted.filter(|(ballot, update)| Some(*ballot) > latest && !update.is_empty());
        planted!(in bug, UnfinishedIgnored => let unfinished = None);
        if let Some((ballot, update)) = unfinished {
            ctx.reached("proposal-finished");
            ctx.note(|| format!("finishes the proposal of ballot {ballot:?}"));
            return self.propose(ctx, round, update.clone(), None);
        }
        let partial = committed.filter(|_| states.iter().any(|it| commit_of(it) < latest));
        planted!(in bug, CommitNotRepaired => let partial = None);
        if let Some(proposal) = partial {
            return self.commit(ctx, round, proposal.clone(), None);
        }
        let read = |request, key| Ring(RingMessage::ReplicaRead { request, key });
        self.enter(ctx, round, PaxosStep::Reading(Columns::default()), read);
    }

    fn on_row(&mut self, ctx: &mut CassandraCtx<'_>, round: PaxosRound, row: &Columns) {
        let (id, op) = &round.client;
        let time_ns = self.timestamp(ctx).max(row.latest_ns().map_or(i64::MIN, |it| it + 1));
        let (update, result) = match op {
            KvOp::CompareAndSet(key, old, _) if row.value(key) != *old => {
                (<_>::default(), KvRet::Refused)
            }
            _ if op.is_read() => (Columns::default(), result_of(op, row)),
            _ => (Columns::written_by(*id, op, time_ns), KvRet::Done),
        };
        let bug = self.params().bug;
        let (is_read, client) = (update.is_empty(), &round.client);
        planted!(in bug, ReadWithoutProposal if is_read => return reply(ctx, client, result));
        self.propose(ctx, round, update, Some(result));
    }

    /// Retries after a random wait. A proposed update may still succeed, so it waits for its
    /// quorum.
    fn on_nack(&mut self, ctx: &mut CassandraCtx<'_>, request: u64, promised: Ballot) {
        let Some(round) = self.rounds.get_mut(&request).filter(|it| !it.is_in_doubt()) else {
            return;
        };
        (round.ballot, round.step) = (round.ballot.max(promised), PaxosStep::BackingOff);
        let wait = ctx.rng().duration(Duration::ZERO, self.storage.params.timeout.duration());
        ctx.set_timer(StoreTimer::Request(request), wait);
    }

    pub(super) fn on_paxos_timeout(&mut self, ctx: &mut CassandraCtx<'_>, request: u64) {
        let Some(round) = self.rounds.remove(&request) else { return };
        match round.step {
            PaxosStep::BackingOff => self.prepare(ctx, round),
            // Another coordinator may still finish the proposal.
            _ if round.is_in_doubt() => ctx.answer(round.client.0, Answer::Unknown),
            _ => ctx.try_elsewhere(round.client.0, None),
        }
    }
}

impl PaxosRound {
    /// Whether the client's own update has left this host.
    fn is_in_doubt(&self) -> bool {
        matches!(
            self.step,
            PaxosStep::Proposing(_, Some(KvRet::Done)) | PaxosStep::Committing(Some(_))
        )
    }
}

fn reply(ctx: &mut CassandraCtx<'_>, (id, op): &(OpId, KvOp), result: KvRet) {
    ctx.answer(
        *id,
        if op.is_read() { Answer::Done(result) } else { Answer::DoneWithoutDedup(result) },
    );
}
