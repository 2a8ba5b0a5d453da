//! Conditional writes and serial reads: the coordinator's part, which is the Paxos proposer.
//!
//! A *ballot* is like a term in Raft, but it lasts for only one operation on one row. Each
//! operation takes four phases: prepare, read, propose and commit. Each phase goes to all replicas,
//! and ends when a quorum has replied. Sections refer to Lamport, "Paxos Made Simple".

use std::time::Duration;

use seedbed_common::planted;
use seedbed_services::kv::{KvOp, KvRet, Text};
use seedbed_sim::{Answer, NodeId, VecSet};
use serde::Serialize;

use super::acceptor::{PaxosState, Proposal};
use super::node::{CassandraCtx, Quorum};
use super::{Bug, Cassandra, CassandraMessage, Columns};
use crate::dynamo::replica::{ClientRequest, RingMessage, StoreTimer};
use crate::paxos::Ballot;

/// A coordinator gives up after this many ballots.
const BALLOTS_MAX: u32 = 6;

/// A serial operation at its coordinator. Each phase has a request number of its own, so a late
/// reply from an earlier phase matches nothing.
#[derive(Debug, Serialize)]
pub(super) struct SerialOperation {
    pub(super) client: ClientRequest,
    pub(super) quorum: Quorum,
    /// The current ballot, or the rival's after a `nack`.
    pub(super) ballot: Ballot,
    ballots_tried: u32,
    pub(super) phase: Phase,
    /// The replicas that have replied in this phase.
    replied: VecSet<NodeId>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Phase {
    /// No request is in flight. The next step is a new ballot.
    BackingOff,
    Preparing {
        promises: Vec<PaxosState>,
    },
    Reading {
        row: Columns,
    },
    Proposing {
        update: Columns,
        origin: Origin,
    },
    Committing {
        origin: Origin,
    },
}

/// The operation that an update belongs to.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Origin {
    /// This client's operation, which gets `result` in the end.
    ThisClient { result: KvRet },
    /// An earlier operation that its coordinator has not finished.
    EarlierOperation,
}

/// The four phases.
impl Cassandra {
    pub(super) fn start_serial_operation(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        client: ClientRequest,
        quorum: Quorum,
    ) {
        let operation = SerialOperation {
            client,
            quorum,
            ballot: Ballot::ZERO,
            ballots_tried: 0,
            phase: Phase::BackingOff,
            replied: VecSet::new(),
        };
        self.prepare(ctx, operation);
    }

    /// Section 2.2, phase 1a. As in Cassandra, the ballot is the wall clock in microseconds. That
    /// usually beats all earlier ballots without asking for them. A wrong clock costs only retries.
    fn prepare(&mut self, ctx: &mut CassandraCtx<'_>, mut operation: SerialOperation) {
        if operation.ballots_tried == BALLOTS_MAX {
            return ctx.try_elsewhere(operation.client.id, None);
        }
        let now_us = u64::try_from(ctx.wall_clock().nanos() / 1000).unwrap_or(0);
        // Acceptors ignore a repeated ballot, so a clock that stands still must not repeat one.
        self.last_ballot_us = now_us.max(self.last_ballot_us + 1);
        let ballot =
            Ballot { round: self.last_ballot_us.max(operation.ballot.round + 1), host: ctx.me() };
        operation.ballot = ballot;
        operation.ballots_tried += 1;
        let phase = Phase::Preparing { promises: Vec::new() };
        self.start_phase(ctx, operation, phase, |request, key| CassandraMessage::Prepare {
            request,
            key,
            ballot,
        });
    }

    /// A quorum has promised the ballot. The acceptors remember only one proposal, so the previous
    /// update must be on a quorum of rows before a new one may replace it.
    fn on_promise_quorum(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        operation: SerialOperation,
        promises: &[PaxosState],
    ) {
        let commits = promises.iter().filter_map(|state| state.committed.as_ref());
        let latest_commit = commits.max_by_key(|proposal| proposal.ballot);
        let committed_ballot = latest_commit.map(|proposal| proposal.ballot);

        // Section 2.2, phase 2a: a proposal that was accepted after the latest commit may have been
        // chosen. Propose it again in this ballot, and start over when it is committed. An empty
        // update has no effect, and needs no finishing.
        let accepted = promises.iter().filter_map(|state| state.acceptor.accepted.as_ref());
        let unfinished = accepted
            .max_by_key(|(ballot, _)| *ballot)
            .filter(|(ballot, update)| Some(*ballot) > committed_ballot && !update.is_empty());
        planted!(in self.params().bug, UnfinishedIgnored => let unfinished = None);
        if let Some((ballot, update)) = unfinished {
            ctx.reached("proposal-finished");
            ctx.note(|| format!("finishes the proposal of ballot {ballot}"));
            return self.propose(ctx, operation, update.clone(), Origin::EarlierOperation);
        }

        // The latest commit may have reached only a minority, and the read could then miss it.
        // Repeat that commit, and start over.
        let is_behind = |state: &PaxosState| state.committed_ballot() < committed_ballot;
        let partial_commit = latest_commit.filter(|_| promises.iter().any(is_behind));
        planted!(in self.params().bug, CommitNotRepaired => let partial_commit = None);
        if let Some(Proposal { ballot, update }) = partial_commit {
            ctx.note(|| format!("repeats the commit of ballot {ballot}"));
            let proposal = Proposal { ballot: *ballot, update: update.clone() };
            return self.commit(ctx, operation, proposal, Origin::EarlierOperation);
        }

        let phase = Phase::Reading { row: Columns::default() };
        self.start_phase(ctx, operation, phase, |request, key| {
            CassandraMessage::Ring(RingMessage::ReplicaRead { request, key })
        });
    }

    /// `row` is merged from a quorum, so it has all earlier serial updates. If a rival changes the
    /// row after this read, it has had a higher ballot promised, and the proposal below fails.
    fn on_read_quorum(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        operation: SerialOperation,
        row: &Columns,
    ) {
        let client = &operation.client;
        let has_failed_condition = match &client.op {
            KvOp::CompareAndSet(key, expected, _) => row.value(key) != *expected,
            _ => false,
        };
        if has_failed_condition {
            return self.propose_empty_update(ctx, operation, KvRet::Refused);
        }
        if client.op.is_read() {
            let result = row.result_of_read(&client.op);
            return self.propose_empty_update(ctx, operation, result);
        }

        // The update must win over the value that it has tested, even if this clock is behind.
        let mut time_ns = self.timestamp(ctx);
        if let Some(latest_ns) = row.latest_timestamp_ns() {
            time_ns = time_ns.max(latest_ns + 1);
        }
        let update = Columns::written_by(client, time_ns);
        self.propose(ctx, operation, update, Origin::ThisClient { result: KvRet::Done });
    }

    /// An operation that changes nothing still proposes (CASSANDRA-12126). A replica outside this
    /// quorum may have accepted an older proposal. A later coordinator could finish that one, and
    /// contradict this result. The empty update has a higher ballot, and so rules that out.
    fn propose_empty_update(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        operation: SerialOperation,
        result: KvRet,
    ) {
        planted!(in self.params().bug,
            ReadWithoutProposal => return reply(ctx, &operation.client, result));
        self.propose(ctx, operation, Columns::default(), Origin::ThisClient { result });
    }

    /// Section 2.2, phase 2a.
    fn propose(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        operation: SerialOperation,
        update: Columns,
        origin: Origin,
    ) {
        let proposal = Proposal { ballot: operation.ballot, update: update.clone() };
        self.start_phase(ctx, operation, Phase::Proposing { update, origin }, |request, key| {
            CassandraMessage::Propose { request, key, proposal: proposal.clone() }
        });
    }

    /// Section 2.3: a quorum has accepted the update, so it is *chosen*.
    fn on_accept_quorum(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        operation: SerialOperation,
        update: Columns,
        origin: Origin,
    ) {
        if update.is_empty() {
            return self.on_update_complete(ctx, operation, origin);
        }
        let proposal = Proposal { ballot: operation.ballot, update };
        self.commit(ctx, operation, proposal, origin);
    }

    /// Tells the replicas to apply a chosen update to their rows.
    fn commit(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        operation: SerialOperation,
        proposal: Proposal,
        origin: Origin,
    ) {
        self.start_phase(ctx, operation, Phase::Committing { origin }, |request, key| {
            CassandraMessage::Commit { request, key, proposal: proposal.clone() }
        });
    }

    fn on_update_complete(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        operation: SerialOperation,
        origin: Origin,
    ) {
        match origin {
            Origin::ThisClient { result } => reply(ctx, &operation.client, result),
            // A ballot carries at most one proposal, so the client's own update needs a new one.
            Origin::EarlierOperation => self.prepare(ctx, operation),
        }
    }
}

/// Requests, replies and timeouts, which work in the same way in each phase.
impl Cassandra {
    /// Sends the message of a phase to all replicas. `message` gets the request number and the key.
    fn start_phase(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        mut operation: SerialOperation,
        phase: Phase,
        message: impl Fn(u64, Text) -> CassandraMessage,
    ) {
        assert!(operation.ballots_tried > 0, "an operation takes a ballot before its first phase");
        let request = self.new_request(ctx);
        for &host in &operation.quorum.hosts {
            ctx.send(host, message(request, operation.quorum.key.clone()));
        }
        operation.phase = phase;
        operation.replied.clear();
        self.serial_operations.insert(request, operation);
    }

    pub(super) fn on_promise(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        from: NodeId,
        request: u64,
        state: PaxosState,
    ) {
        let Some(operation) = self.serial_operations.get_mut(&request) else { return };
        if let Phase::Preparing { promises } = &mut operation.phase {
            promises.push(state);
        }
        self.count_reply(ctx, from, request);
    }

    pub(super) fn on_serial_row(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        from: NodeId,
        request: u64,
        replica_row: &Columns,
    ) {
        let Some(operation) = self.serial_operations.get_mut(&request) else { return };
        if let Phase::Reading { row } = &mut operation.phase {
            row.merge(replica_row, self.storage.params.bug);
        }
        self.count_reply(ctx, from, request);
    }

    /// Counts a positive reply. The reply that completes the quorum starts the next phase.
    pub(super) fn count_reply(&mut self, ctx: &mut CassandraCtx<'_>, from: NodeId, request: u64) {
        let Some(operation) = self.serial_operations.get_mut(&request) else { return };
        if matches!(operation.phase, Phase::BackingOff) {
            return;
        }
        operation.replied.insert(from);
        if operation.replied.len() < operation.quorum.needed {
            return;
        }

        ctx.cancel_timer(StoreTimer::Request(request));
        let Some(mut operation) = self.serial_operations.remove(&request) else { return };
        match std::mem::replace(&mut operation.phase, Phase::BackingOff) {
            Phase::Preparing { promises } => self.on_promise_quorum(ctx, operation, &promises),
            Phase::Reading { row } => self.on_read_quorum(ctx, operation, &row),
            Phase::Proposing { update, origin } => {
                self.on_accept_quorum(ctx, operation, update, origin);
            }
            Phase::Committing { origin } => self.on_update_complete(ctx, operation, origin),
            Phase::BackingOff => unreachable!("replies do not count during a backoff"),
        }
    }

    /// A replica has promised a rival's higher ballot.
    pub(super) fn on_nack(&mut self, ctx: &mut CassandraCtx<'_>, request: u64, promised: Ballot) {
        let Some(operation) = self.serial_operations.get_mut(&request) else { return };

        // The rival may finish this client's update. A retry could then apply it twice, or refuse
        // an operation that has succeeded. Wait for the other replicas instead.
        if operation.is_in_doubt() {
            return;
        }

        // Section 2.4: two proposers can outbid each other forever. A random wait lets one finish.
        operation.ballot = operation.ballot.max(promised);
        operation.phase = Phase::BackingOff;
        let backoff = ctx.rng().duration(Duration::ZERO, self.params().timeout.duration());
        ctx.set_timer(StoreTimer::Request(request), backoff);
    }

    /// A backoff has ended, or a phase has missed its quorum.
    pub(super) fn on_serial_timeout(&mut self, ctx: &mut CassandraCtx<'_>, request: u64) {
        let Some(operation) = self.serial_operations.remove(&request) else { return };
        if matches!(operation.phase, Phase::BackingOff) {
            self.prepare(ctx, operation);
        } else if operation.is_in_doubt() {
            ctx.answer(operation.client.id, Answer::Unknown);
        } else {
            ctx.try_elsewhere(operation.client.id, None);
        }
    }
}

impl SerialOperation {
    /// Whether the client's own update has left this host. From then on, another coordinator can
    /// finish it, even if this one gives up.
    fn is_in_doubt(&self) -> bool {
        match &self.phase {
            Phase::Proposing { update, origin: Origin::ThisClient { .. } } => !update.is_empty(),
            Phase::Committing { origin: Origin::ThisClient { .. } } => true,
            _ => false,
        }
    }
}

fn reply(ctx: &mut CassandraCtx<'_>, client: &ClientRequest, result: KvRet) {
    if client.op.is_read() {
        ctx.answer(client.id, Answer::Done(result));
    } else {
        // An earlier attempt at another coordinator may have executed this operation too.
        ctx.answer(client.id, Answer::DoneWithoutDedup(result));
    }
}
