//! The parts that all commit protocols share: the work of a transaction, and the participant's
//! locks and log.

use std::fmt::Debug;
use std::time::Duration;

use seedbed_common::options::Options;
use seedbed_common::parts::journal;
use seedbed_common::services::atomic_commit::{
    AtomicCommit, CommitEvent, CommitOp, CommitRet, CommitStep, Decision, Vote,
};
use seedbed_common::{Status, Tolerance, planted};
use seedbed_sim::{Context, DiskResult, Message, Node, NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use crate::bugs::Bug;
use crate::coordinator::coordinators;
use crate::transaction::{Branch, CommitMessage, LOG, Phase, Record, Transaction};

pub(crate) type Ctx<'a, P> = Context<'a, Site<P>>;

/// The origin gives up after this many timeouts if it has not got all locks.
const WORK_TIMEOUTS: u32 = 2;
/// Other hosts wait longer than the origin for the commit to begin.
pub(crate) const IDLE_TIMEOUTS: u32 = WORK_TIMEOUTS + 1;

/// One commit protocol, with its state at a host. Its handlers stop at a failed write.
pub trait CommitProtocol: Debug + Default + Serialize + 'static {
    /// The messages of the commit.
    type Body: Message;
    /// The options.
    type Params: Options + Clone + Debug + Default;
    /// The name in scenario files.
    const NAME: &'static str;
    /// A one-line description.
    const ABOUT: &'static str;
    /// The planted bugs.
    const BUGS: &'static [seedbed_common::BugInfo];
    /// The milestones beside the shared ones, each with a description.
    const MILESTONES: &'static [(&'static str, &'static str)];
    /// The message that orders a participant to commit.
    const COMMIT: Self::Body;
    /// The message that orders a participant to abort.
    const ABORT: Self::Body;

    /// The options `timeout` and `bug`.
    fn settings(params: &Self::Params) -> (Duration, Option<Bug>);
    /// The tolerated faults.
    fn tolerance(hosts: usize) -> Tolerance {
        Tolerance { crashes: hosts, clocks: true, ..Tolerance::default() }
    }
    /// Classifies a message for invariants and measures.
    fn meaning(body: &Self::Body) -> Meaning;

    /// Restores the state from a record that is not a participant's.
    fn replay(site: &mut Site<Self>, record: Record);
    /// Continues the unfinished transactions after a restart.
    fn resume(_site: &mut Site<Self>, _ctx: &mut Ctx<'_, Self>) {}
    /// Handles a client's new transaction at its origin.
    fn begin(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, new: Transaction) -> DiskResult {
        site.start_work(ctx, new);
        Ok(())
    }
    /// Starts the commit at the origin. All participants hold their locks.
    fn commit(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, done: Transaction) -> DiskResult;
    /// Handles a message of the commit.
    fn on_message(
        site: &mut Site<Self>,
        ctx: &mut Ctx<'_, Self>,
        from: NodeId,
        transaction: Transaction,
        body: Self::Body,
    ) -> DiskResult;
    /// Runs once per timeout while this participant is prepared and does not know the outcome.
    fn on_doubt(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, transaction: Transaction);
    /// Handles [`Timer::Coordinator`].
    fn on_timeout(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, id: OpId) -> DiskResult;
    /// The status while this host coordinates a transaction.
    fn coordinating(&self) -> Option<Status>;
}

/// The meaning of a message for invariants and measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Meaning {
    /// It precedes the commit, and is not counted.
    Setup,
    /// A yes vote. It needs a durable `Prepared` record.
    Yes,
    /// A coordinator's order to commit. It needs a durable `Decided` record.
    Commit,
    /// An acceptor's reply in this round. It needs a durable `Accepted` record.
    Acceptance(u64),
    /// It acknowledges the outcome.
    Acknowledgement,
    /// Any other message of the commit.
    Other,
}

/// The timers of a host. Each belongs to one transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// The origin has not got all locks.
    Work(OpId),
    /// A participant has not heard `prepare`, or does not know the outcome.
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
    /// The transactions whose client waits here, each with whether its work is still running.
    clients: VecMap<OpId, bool>,
    counters: VecMap<u32, u64>,
    /// The participant's unfinished transactions, in order of arrival.
    pub(crate) active: Vec<Active>,
    /// The outcomes that this participant knows.
    pub(crate) outcomes: VecMap<OpId, Decision>,
    /// The transactions that this participant has left without an outcome.
    released: VecSet<OpId>,
    pub(crate) protocol: P,
}

#[derive(Debug, Serialize)]
pub(crate) struct Active {
    pub(crate) transaction: Transaction,
    pub(crate) stage: Stage,
    /// Whether the transaction comes from the log of an earlier incarnation.
    pub(crate) is_recovered: bool,
    /// The number of timeouts since the yes vote.
    pub(crate) timeouts: usize,
}

/// Invariant: at most one transaction per key is past `Blocked`. It holds the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) enum Stage {
    Blocked,
    Working,
    Prepared,
    PreCommitted,
}

impl<P: CommitProtocol> Node for Site<P> {
    type Service = AtomicCommit;
    type Message = CommitMessage<P::Body>;
    type Timer = Timer;
    type Params = P::Params;

    fn boot(ctx: &mut Ctx<'_, P>, params: &P::Params) -> Self {
        let (timeout, bug) = P::settings(params);
        let mut site = Site {
            params: params.clone(),
            timeout,
            bug,
            clients: VecMap::new(),
            counters: VecMap::new(),
            active: Vec::new(),
            outcomes: VecMap::new(),
            released: VecSet::new(),
            protocol: P::default(),
        };
        site.recover(ctx).unwrap_or_else(|_| ctx.crash());
        site
    }

    fn on_request(&mut self, ctx: &mut Ctx<'_, P>, id: OpId, op: CommitOp) {
        let is_idle = self.active.is_empty() && self.protocol.coordinating().is_none();
        match op {
            CommitOp::Begin { key, votes } => {
                self.begin(ctx, id, key, &votes).unwrap_or_else(|_| ctx.crash());
            }
            CommitOp::Outcome(earlier) => match self.outcomes.get(&earlier) {
                Some(Decision::Commit) => ctx.reply(id, CommitRet::Committed(Vec::new())),
                Some(Decision::Abort) => ctx.reply(id, CommitRet::Aborted),
                None => ctx.try_elsewhere(id, None),
            },
            CommitOp::Idle if is_idle => ctx.reply(id, CommitRet::Idle),
            CommitOp::Idle => ctx.try_elsewhere(id, None),
        }
    }

    fn on_message(&mut self, ctx: &mut Ctx<'_, P>, from: NodeId, message: Self::Message) {
        let CommitMessage { transaction, phase } = message;
        let result = match phase {
            Phase::Work => return self.on_work(ctx, transaction),
            Phase::WorkDone if self.clients.get(&transaction.id) == Some(&true) => {
                self.clients.insert(transaction.id, false);
                ctx.cancel_timer(Timer::Work(transaction.id));
                P::commit(self, ctx, transaction)
            }
            Phase::WorkDone => return,
            Phase::Commit(body) => P::on_message(self, ctx, from, transaction, body),
        };
        result.unwrap_or_else(|_| ctx.crash());
    }

    fn on_timer(&mut self, ctx: &mut Ctx<'_, P>, timer: Timer) {
        let result = match timer {
            // Only the origin starts the commit, so it may still abort alone.
            Timer::Work(id) if self.clients.remove(&id).is_some() => {
                return ctx.reply(id, CommitRet::Aborted);
            }
            Timer::Work(_) => return,
            Timer::Participant(id) => self.on_participant_timeout(ctx, id),
            Timer::Coordinator(id) => P::on_timeout(self, ctx, id),
        };
        result.unwrap_or_else(|_| ctx.crash());
    }
}

pub(crate) fn send<P: CommitProtocol>(
    ctx: &mut Ctx<'_, P>,
    hosts: impl IntoIterator<Item = NodeId>,
    transaction: &Transaction,
    body: P::Body,
) {
    let message = CommitMessage { transaction: transaction.clone(), phase: Phase::Commit(body) };
    hosts.into_iter().for_each(|host| ctx.send(host, message.clone()));
}

/// Appends a record without a sync.
pub(crate) fn write<P: CommitProtocol>(ctx: &mut Ctx<'_, P>, record: &Record) -> DiskResult {
    journal::append(&mut ctx.disk(), LOG, record)
}

fn report<P: CommitProtocol>(ctx: &mut Ctx<'_, P>, of: &Transaction, progress: CommitStep) {
    ctx.deliver(CommitEvent { id: of.id, key: of.key, progress });
}

impl<P: CommitProtocol> Site<P> {
    /// Redoes the committed transactions, and takes the locks of the prepared ones again.
    fn recover(&mut self, ctx: &mut Ctx<'_, P>) -> DiskResult {
        for record in journal::open(&mut ctx.disk(), LOG)? {
            match record {
                Record::Prepared(transaction) => {
                    let stage = Stage::Prepared;
                    self.active.push(Active {
                        transaction,
                        stage,
                        is_recovered: true,
                        timeouts: 0,
                    });
                }
                Record::PreCommitted(id) => {
                    self.active_mut(id).into_iter().for_each(|it| it.stage = Stage::PreCommitted);
                }
                Record::Finished(id, decision) => _ = self.apply(ctx.me(), id, decision),
                other => P::replay(self, other),
            }
        }
        for transaction in self.active.iter().map(|it| it.transaction.clone()).collect::<Vec<_>>() {
            ctx.reached("restarted-in-doubt");
            report(ctx, &transaction, CommitStep::Locked);
            planted!(in self.bug, InDoubtForgotten => continue);
            ctx.set_timer(Timer::Participant(transaction.id), Duration::ZERO);
        }
        P::resume(self, ctx);
        Ok(())
    }

    fn begin(&mut self, ctx: &mut Ctx<'_, P>, id: OpId, key: u32, votes: &[Vote]) -> DiskResult {
        let (origin, coordinators) = (ctx.me(), coordinators(ctx));
        let participants = ctx.members().iter().filter(|host| !coordinators.contains(host));
        let branch =
            |(index, &host)| Branch { host, vote: Vote::at(votes, index), read: 0, attempt: 0 };
        let branches: Vec<Branch> = participants.enumerate().map(branch).collect();
        if branches.is_empty() || !ctx.members().contains(&origin) {
            ctx.reject(id);
            return Ok(());
        }
        let coordinator = if coordinators.contains(&origin) { origin } else { coordinators[0] };
        self.clients.insert(id, true);
        ctx.set_timer(Timer::Work(id), self.timeout * WORK_TIMEOUTS);
        P::begin(self, ctx, Transaction { id, key, origin, coordinator, attempt: 0, branches })
    }

    /// Sends the client to the coordinator instead of running its transaction here.
    pub(crate) fn redirect(&mut self, ctx: &mut Ctx<'_, P>, transaction: &Transaction) {
        self.clients.remove(&transaction.id);
        ctx.cancel_timer(Timer::Work(transaction.id));
        ctx.try_elsewhere(transaction.id, Some(transaction.coordinator));
    }

    /// All transactions visit the participants in the same order, so they cannot deadlock.
    pub(crate) fn start_work(&mut self, ctx: &mut Ctx<'_, P>, transaction: Transaction) {
        ctx.send(transaction.branches[0].host, CommitMessage { transaction, phase: Phase::Work });
    }

    fn on_work(&mut self, ctx: &mut Ctx<'_, P>, transaction: Transaction) {
        let (id, key) = (transaction.id, transaction.key);
        let has_ended = self.outcomes.contains_key(&id) || self.released.contains(&id);
        planted!(in self.bug, AbortLeavesNoMarker =>
            let has_ended = self.outcomes.get(&id) == Some(&Decision::Commit));
        if has_ended || self.active_mut(id).is_some() {
            return;
        }
        planted!(in self.bug, AbortLeavesNoMarker => _ = self.outcomes.remove(&id));
        if self.is_locked(key) {
            report(ctx, &transaction, CommitStep::Blocked);
        }
        let stage = Stage::Blocked;
        self.active.push(Active { transaction, stage, is_recovered: false, timeouts: 0 });
        ctx.set_timer(Timer::Participant(id), self.timeout * IDLE_TIMEOUTS);
        self.grant_lock(ctx, key);
    }

    fn is_locked(&self, key: u32) -> bool {
        let mut holders = self.active.iter().filter(|it| it.stage > Stage::Blocked);
        planted!(in self.bug, LocksNotRestored =>
            return holders.any(|it| it.transaction.key == key && !it.is_recovered));
        holders.any(|it| it.transaction.key == key)
    }

    /// Gives a free lock to the transaction that has waited longest.
    fn grant_lock(&mut self, ctx: &mut Ctx<'_, P>, key: u32) {
        if self.is_locked(key) {
            return;
        }
        let is_next = |it: &&mut Active| it.transaction.key == key && it.stage == Stage::Blocked;
        let Some(Active { transaction, stage, .. }) = self.active.iter_mut().find(is_next) else {
            return;
        };
        let Some(index) = transaction.index_of(ctx.me()) else { return };
        let branch = &mut transaction.branches[index];
        branch.read = self.counters.get(&key).copied().unwrap_or_default();
        (branch.attempt, *stage) = (ctx.incarnation(), Stage::Working);
        report(ctx, transaction, CommitStep::Locked);
        let (to, phase) = match transaction.branches.get(index + 1) {
            Some(next) => (next.host, Phase::Work),
            None => (transaction.origin, Phase::WorkDone),
        };
        ctx.send(to, CommitMessage { transaction: transaction.clone(), phase });
    }

    pub(crate) fn active_mut(&mut self, id: OpId) -> Option<&mut Active> {
        self.active.iter_mut().find(|it| it.transaction.id == id)
    }

    /// Returns this participant's vote, or `None` if it already knows the outcome. After a yes, the
    /// step's later messages wait for the log. `may_leave` allows the vote `read-only`.
    pub(crate) fn prepare(
        &mut self,
        ctx: &mut Ctx<'_, P>,
        transaction: &Transaction,
        may_leave: bool,
    ) -> DiskResult<Option<Vote>> {
        let (id, bug) = (transaction.id, self.bug);
        let Some(index) = transaction.index_of(ctx.me()) else { return Ok(None) };
        if self.outcomes.contains_key(&id) {
            return Ok(None);
        }
        let Branch { vote, attempt, .. } = transaction.branches[index];
        let stage = self.active_mut(id).map(|it| it.stage);
        let has_lock = stage == Some(Stage::Working) && attempt == ctx.incarnation();
        planted!(in bug, LostLockIgnored if stage.is_none() && !self.is_locked(transaction.key) =>
            let has_lock = true);
        let (leaves, count) = (may_leave && vote == Vote::ReadOnly, transaction.branches.len());
        if leaves && stage <= Some(Stage::Working) {
            has_lock.then(|| report(ctx, transaction, CommitStep::Prepared(count)));
            self.release(ctx, transaction);
            return Ok(Some(if has_lock { Vote::ReadOnly } else { Vote::No }));
        }
        if has_lock && vote != Vote::No {
            let (transaction, stage) = (transaction.clone(), Stage::Prepared);
            write(ctx, &Record::Prepared(transaction.clone()))?;
            report(ctx, &transaction, CommitStep::Prepared(count));
            self.active.retain(|it| it.transaction.id != id);
            self.active.push(Active { transaction, stage, is_recovered: false, timeouts: 0 });
            ctx.set_timer(Timer::Participant(id), self.timeout);
        } else if stage < Some(Stage::Prepared) {
            self.finish(ctx, transaction, Decision::Abort)?;
            return Ok(Some(Vote::No));
        }
        planted!(in bug, VoteBeforeSync => return Ok(Some(Vote::Yes)));
        ctx.sync();
        Ok(Some(Vote::Yes))
    }

    fn on_participant_timeout(&mut self, ctx: &mut Ctx<'_, P>, id: OpId) -> DiskResult {
        let (timeout, bug) = (self.timeout, self.bug);
        let Some(active) = self.active_mut(id) else { return Ok(()) };
        let transaction = active.transaction.clone();
        if active.stage < Stage::Prepared {
            self.release(ctx, &transaction);
            return Ok(());
        }
        active.timeouts += 1;
        ctx.reached("outcome-overdue");
        planted!(in bug, AbortsInDoubt => return self.finish(ctx, &transaction, Decision::Abort));
        planted!(in bug, CommitsAfterRestart
            if active.is_recovered && active.stage == Stage::PreCommitted =>
            return self.finish(ctx, &transaction, Decision::Commit));
        ctx.set_timer(Timer::Participant(id), timeout);
        P::on_doubt(self, ctx, transaction);
        Ok(())
    }

    /// Leaves a transaction that this participant has not prepared. A later `prepare` gets a no.
    fn release(&mut self, ctx: &mut Ctx<'_, P>, transaction: &Transaction) {
        self.active.retain(|it| it.transaction.id != transaction.id);
        self.released.insert(transaction.id);
        report(ctx, transaction, CommitStep::Released);
        self.unlock(ctx, transaction);
    }

    /// The outcome, for another participant that asks. Without a yes vote, this host aborts first.
    pub(crate) fn outcome_for_peer(
        &mut self,
        ctx: &mut Ctx<'_, P>,
        transaction: &Transaction,
    ) -> DiskResult<Option<Decision>> {
        if self.active_mut(transaction.id).is_none_or(|it| it.stage < Stage::Prepared) {
            self.finish(ctx, transaction, Decision::Abort)?;
        }
        Ok(self.outcomes.get(&transaction.id).copied())
    }

    /// Acts on the outcome, unless this participant already has. The record is not synced.
    pub(crate) fn finish(
        &mut self,
        ctx: &mut Ctx<'_, P>,
        transaction: &Transaction,
        decision: Decision,
    ) -> DiskResult {
        if self.outcomes.contains_key(&transaction.id) {
            return Ok(());
        }
        // Report first: the record can survive even if its write fails.
        report(ctx, transaction, CommitStep::Decided(decision));
        if self.apply(ctx.me(), transaction.id, decision) {
            write(ctx, &Record::Finished(transaction.id, decision))?;
        }
        self.unlock(ctx, transaction);
        self.reply(ctx, transaction, decision);
        Ok(())
    }

    /// Ends a transaction in memory. Returns whether it was prepared.
    fn apply(&mut self, me: NodeId, id: OpId, decision: Decision) -> bool {
        self.outcomes.insert(id, decision);
        let position = self.active.iter().position(|it| it.transaction.id == id);
        let Some(active) = position.map(|position| self.active.remove(position)) else {
            return false;
        };
        let Transaction { key, branches, .. } = active.transaction;
        let writes = branches.iter().any(|branch| branch.host == me && branch.vote == Vote::Yes);
        if decision == Decision::Commit && writes {
            *self.counters.entry(key).or_default() += 1;
        }
        active.stage >= Stage::Prepared
    }

    fn unlock(&mut self, ctx: &mut Ctx<'_, P>, transaction: &Transaction) {
        ctx.cancel_timer(Timer::Participant(transaction.id));
        self.grant_lock(ctx, transaction.key);
    }

    /// Tells the client the outcome, if it waits at this host.
    pub(crate) fn reply(&mut self, ctx: &mut Ctx<'_, P>, of: &Transaction, decision: Decision) {
        let (milestone, ret) = match decision {
            Decision::Commit => {
                ("committed", CommitRet::Committed(of.branches.iter().map(|it| it.read).collect()))
            }
            Decision::Abort => ("aborted", CommitRet::Aborted),
        };
        ctx.reached(milestone);
        if self.clients.remove(&of.id).is_some() {
            ctx.reply(of.id, ret);
        }
    }
}
