//! A host: its state, its handlers, and its part as the *origin* of a client's transaction.

use std::time::Duration;

use seedbed_common::parts::journal;
use seedbed_services_extra::atomic_commit::{AtomicCommit, CommitOp, CommitRet, Decision, Vote};
use seedbed_sim::{Context, DiskResult, Node, NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use crate::commit::coordinator::coordinators;
use crate::commit::participant::{ActiveTransaction, Stage};
use crate::commit::transaction::{Branch, CommitMessage, LOG, Phase, Record, Transaction};
use crate::commit::{Bug, CommitProtocol};

pub(crate) type Ctx<'a, P> = Context<'a, Site<P>>;

/// The origin gives up after this many timeouts if it has not got all locks.
const WORK_TIMEOUTS: u32 = 2;
/// Other hosts wait longer than the origin for the commit to begin.
pub(crate) const IDLE_TIMEOUTS: u32 = WORK_TIMEOUTS + 1;

/// The timers of a host. Each belongs to one transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// The origin has not got all locks.
    Work(OpId),
    /// A participant has not been asked for its vote, or does not know the outcome.
    Participant(OpId),
    /// A coordinator misses a reply.
    Coordinator(OpId),
}

/// A host that runs the commit protocol `P`, as coordinator or as participant.
#[derive(Debug, Serialize)]
pub struct Site<P: CommitProtocol> {
    #[serde(skip)]
    pub(crate) params: P::Params,
    #[serde(skip)]
    pub(crate) timeout: Duration,
    #[serde(skip)]
    pub(crate) bug: Option<Bug>,

    /// Origin: the transactions whose client waits here.
    clients: VecMap<OpId, OriginStage>,

    /// Participant: its data, which is one counter per key.
    pub(crate) counters: VecMap<u32, u64>,
    /// Participant: its unfinished transactions. The blocked ones are in order of arrival.
    pub(crate) active: Vec<ActiveTransaction>,
    /// Participant: the outcomes that it knows.
    pub(crate) outcomes: VecMap<OpId, Decision>,
    /// Participant: the transactions that it has left without an outcome.
    pub(crate) released: VecSet<OpId>,

    /// The state that only this commit protocol has, such as that of its coordinator.
    pub(crate) protocol: P,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
enum OriginStage {
    /// The participants take their locks. None has voted, so the origin may still abort alone.
    Working,
    /// Only the commit protocol can decide the outcome.
    Committing,
}

impl<P: CommitProtocol> Node for Site<P> {
    type Service = AtomicCommit;
    type Message = CommitMessage<P::Body>;
    type Timer = Timer;
    type Params = P::Params;

    fn boot(ctx: &mut Ctx<'_, P>, params: &P::Params) -> Self {
        let mut site = Site {
            params: params.clone(),
            timeout: P::timeout(params),
            bug: P::bug(params),
            clients: VecMap::new(),
            counters: VecMap::new(),
            active: Vec::new(),
            outcomes: VecMap::new(),
            released: VecSet::new(),
            protocol: P::default(),
        };
        if site.recover(ctx).is_err() {
            ctx.crash();
        }
        site
    }

    fn on_request(&mut self, ctx: &mut Ctx<'_, P>, id: OpId, op: CommitOp) {
        match op {
            CommitOp::Begin { key, votes } => self.begin(ctx, id, key, &votes),
            CommitOp::Outcome(earlier) => match self.outcomes.get(&earlier) {
                Some(Decision::Commit) => ctx.reply(id, CommitRet::Committed(Vec::new())),
                Some(Decision::Abort) => ctx.reply(id, CommitRet::Aborted),
                None => ctx.try_elsewhere(id, None),
            },
            CommitOp::Idle => {
                if self.active.is_empty() && self.protocol.coordinator_status().is_none() {
                    ctx.reply(id, CommitRet::Idle);
                } else {
                    ctx.try_elsewhere(id, None);
                }
            }
        }
    }

    fn on_message(&mut self, ctx: &mut Ctx<'_, P>, from: NodeId, message: Self::Message) {
        let CommitMessage { transaction, phase } = message;
        let result = match phase {
            Phase::Work => return self.on_work(ctx, transaction),
            Phase::WorkDone => self.on_work_done(ctx, transaction),
            Phase::Commit(body) => P::on_message(self, ctx, from, transaction, body),
        };
        // After a failed write, only a restart shows whether the record is in the log.
        if result.is_err() {
            ctx.crash();
        }
    }

    fn on_timer(&mut self, ctx: &mut Ctx<'_, P>, timer: Timer) {
        let result = match timer {
            Timer::Work(id) => return self.on_work_timeout(ctx, id),
            Timer::Participant(id) => self.on_participant_timeout(ctx, id),
            Timer::Coordinator(id) => P::on_coordinator_timeout(self, ctx, id),
        };
        if result.is_err() {
            ctx.crash();
        }
    }

    fn describe_timer(timer: Timer) -> String {
        match timer {
            Timer::Work(id) => format!("wait for the locks of {id}"),
            Timer::Participant(id) => format!("participant's timeout of {id}"),
            Timer::Coordinator(id) => format!("coordinator's timeout of {id}"),
        }
    }
}

/// Sends a message of the commit to each of `hosts`.
pub(crate) fn send<P: CommitProtocol>(
    ctx: &mut Ctx<'_, P>,
    hosts: impl IntoIterator<Item = NodeId>,
    transaction: &Transaction,
    body: P::Body,
) {
    for host in hosts {
        let phase = Phase::Commit(body.clone());
        ctx.send(host, CommitMessage { transaction: transaction.clone(), phase });
    }
}

/// Appends a record without a sync. The papers call a write with a sync *forced*. Messages that
/// follow `ctx.sync()` leave only when the disk has finished.
pub(crate) fn write<P: CommitProtocol>(ctx: &mut Ctx<'_, P>, record: &Record) -> DiskResult {
    journal::append(&mut ctx.disk(), LOG, record)
}

impl<P: CommitProtocol> Site<P> {
    /// Replays the log. A transaction without a `Prepared` record has left no trace, and its lock
    /// is gone.
    fn recover(&mut self, ctx: &mut Ctx<'_, P>) -> DiskResult {
        for record in journal::open(&mut ctx.disk(), LOG)? {
            match record {
                Record::Prepared(transaction) => {
                    self.active.push(ActiveTransaction::recovered(transaction));
                }
                Record::PreCommitted(id) => {
                    if let Some(active) = self.active_mut(id) {
                        active.stage = Stage::PreCommitted;
                    }
                }
                Record::Finished(id, decision) => self.apply(ctx.me(), id, decision),
                other => P::replay(self, other),
            }
        }
        self.resume_in_doubt(ctx);
        P::resume(self, ctx);
        Ok(())
    }

    /// A client asks for a transaction on `key`, and dictates the participants' votes.
    fn begin(&mut self, ctx: &mut Ctx<'_, P>, id: OpId, key: u32, votes: &[Vote]) {
        let origin = ctx.me();
        let coordinators = coordinators(ctx);
        let participants = ctx.members().iter().filter(|host| !coordinators.contains(host));
        let mut branches = Vec::new();
        for (index, &host) in participants.enumerate() {
            branches.push(Branch { host, vote: Vote::at(votes, index), read: 0, incarnation: 0 });
        }
        if branches.is_empty() || !ctx.members().contains(&origin) {
            ctx.reject(id);
            return;
        }
        let coordinator = if coordinators.contains(&origin) { origin } else { coordinators[0] };
        self.clients.insert(id, OriginStage::Working);
        ctx.set_timer(Timer::Work(id), self.timeout * WORK_TIMEOUTS);
        let transaction =
            Transaction { id, key, origin, coordinator, coordinator_incarnation: 0, branches };
        P::begin(self, ctx, transaction);
    }

    /// Sends the client to the coordinator instead of running its transaction here.
    pub(crate) fn redirect(&mut self, ctx: &mut Ctx<'_, P>, transaction: &Transaction) {
        self.clients.remove(&transaction.id);
        ctx.cancel_timer(Timer::Work(transaction.id));
        ctx.try_elsewhere(transaction.id, Some(transaction.coordinator));
    }

    /// All transactions visit the participants in the same order, so they cannot deadlock.
    pub(crate) fn start_work(&self, ctx: &mut Ctx<'_, P>, transaction: Transaction) {
        let first = transaction.branches[0].host;
        ctx.send(first, CommitMessage { transaction, phase: Phase::Work });
    }

    /// The last participant has taken its lock. The commit starts, unless it has started already or
    /// the origin has given up.
    fn on_work_done(&mut self, ctx: &mut Ctx<'_, P>, transaction: Transaction) -> DiskResult {
        if self.clients.get(&transaction.id) != Some(&OriginStage::Working) {
            return Ok(());
        }
        self.clients.insert(transaction.id, OriginStage::Committing);
        ctx.cancel_timer(Timer::Work(transaction.id));
        P::start_commit(self, ctx, transaction)
    }

    /// Only the origin starts the commit, so it can abort without telling any participant. Each
    /// releases its lock after its own timeout.
    fn on_work_timeout(&mut self, ctx: &mut Ctx<'_, P>, id: OpId) {
        if self.clients.remove(&id).is_some() {
            ctx.reply(id, CommitRet::Aborted);
        }
    }

    /// Tells the client the outcome, if it waits at this host.
    pub(crate) fn reply_to_client(
        &mut self,
        ctx: &mut Ctx<'_, P>,
        transaction: &Transaction,
        decision: Decision,
    ) {
        match decision {
            Decision::Commit => ctx.reached("committed"),
            Decision::Abort => ctx.reached("aborted"),
        }
        if self.clients.remove(&transaction.id).is_none() {
            return;
        }
        let reads = transaction.branches.iter().map(|branch| branch.read);
        match decision {
            Decision::Commit => ctx.reply(transaction.id, CommitRet::Committed(reads.collect())),
            Decision::Abort => ctx.reply(transaction.id, CommitRet::Aborted),
        }
    }
}
