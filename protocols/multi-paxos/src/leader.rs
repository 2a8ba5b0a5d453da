//! The leader. Its *scout* runs phase 1 once, and one *commander* per slot runs phase 2.

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_common::planted;
use seedbed_paxos::Ballot;
use seedbed_sim::{Answer, DiskResult, NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use crate::ReadPath;
use crate::bugs::Bug;
use crate::machine::{Op, Replica, StateMachine};
use crate::message::MultiPaxosMessage::{Decision, Heartbeat, P1a, P2a};
use crate::message::{Command, Slot, Votes};
use crate::node::{Ctx, MultiPaxos, Timer};
use crate::storage::Record;

/// The state of one ballot at its owner.
#[derive(Debug, Serialize)]
pub(crate) struct Leadership<O> {
    pub(crate) ballot: Ballot,
    /// False until a majority has promised.
    pub(crate) is_adopted: bool,
    /// Each acceptor that has promised, with its applied slot. It reported the votes after that.
    promises: VecMap<NodeId, Slot>,
    /// The highest reported vote in each slot that is not proposed yet.
    reported: Votes<O>,
    /// The highest slot that an earlier ballot may have decided.
    inherited: Slot,
    /// The next slot to propose in.
    pub(crate) next: Slot,
    commanders: VecMap<Slot, Commander<O>>,
    /// The commands that wait for a slot.
    queue: VecDeque<Command<O>>,
    /// The hosts that have replied since the last check for a majority.
    heard: VecSet<NodeId>,
    /// The end of the lease that each host has granted.
    leases: VecMap<NodeId, Duration>,
}

#[derive(Debug, Serialize)]
struct Commander<O> {
    command: Command<O>,
    voters: VecSet<NodeId>,
    /// Whether a heartbeat has passed since the proposal. The next one repeats it.
    is_overdue: bool,
}

impl<O> Leadership<O> {
    /// Whether a majority has reported its votes in this slot. `assumed` counts as one of them.
    fn has_promises<M: StateMachine>(
        &self,
        replica: &Replica<M>,
        slot: Slot,
        assumed: Option<NodeId>,
    ) -> bool {
        let has_reported = |host| self.promises.get(&host).is_some_and(|applied| *applied < slot);
        replica.is_majority(slot, &|host| has_reported(host) || Some(host) == assumed)
    }
}

impl<M: StateMachine> MultiPaxos<M> {
    pub(crate) fn is_leader(&self) -> bool {
        self.leadership.as_ref().is_some_and(|it| it.is_adopted)
    }

    /// Phase 1a.
    pub(crate) fn scout(&mut self, ctx: &mut Ctx<'_, M>) -> DiskResult {
        let (used, hosts) = (self.round.max(self.promised.round), ctx.members().len() as u64);
        planted!(self, BallotReused if used > 0 && self.promised.host == ctx.me() =>
            let used = used - 1);
        // Each member has its own rounds, so a round can serve as the leader's term.
        self.round = used + 1 + (ctx.me().index() as u64 + hosts - used % hosts) % hosts;
        self.write(ctx, &Record::Round(self.round))?;
        let ballot = Ballot { round: self.round, host: ctx.me() };
        self.leadership = Some(Leadership {
            ballot,
            is_adopted: false,
            promises: VecMap::new(),
            reported: Votes::new(),
            inherited: 0,
            next: 1,
            commanders: VecMap::new(),
            queue: VecDeque::new(),
            heard: VecSet::new(),
            leases: VecMap::new(),
        });
        (self.leader, self.attempts) = (None, self.attempts.saturating_add(1));
        self.await_leader(ctx);
        ctx.set_timer(Timer::Heartbeat, self.params.heartbeat.duration());
        ctx.sync();
        self.send_to_others(ctx, &P1a { ballot });
        self.lead(ctx)
    }

    pub(crate) fn on_p1b(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        from: NodeId,
        ballot: Ballot,
        applied: Slot,
        votes: Votes<Op<M>>,
    ) {
        let Some(own) = &mut self.leadership else { return };
        planted!(self, StalePromises => let ballot = own.ballot);
        if ballot != own.ballot || own.promises.contains_key(&from) {
            return;
        }
        own.promises.insert(from, applied);
        own.inherited = own.inherited.max(applied);
        planted!(self, OwnVotesOnly if from != ctx.me() => let votes = Votes::new());
        for (slot, vote) in votes.into_iter().filter(|(slot, _)| *slot >= own.next) {
            let is_higher = own.reported.get(&slot).is_none_or(|known| known.0 < vote.0);
            planted!(self, FirstReportedValue => let is_higher = !own.reported.contains_key(&slot));
            if is_higher {
                own.reported.insert(slot, vote);
                own.inherited = own.inherited.max(slot);
            }
        }
        self.catch_up(ctx, from, applied);
    }

    /// Takes over when a majority has promised, and proposes in as many slots as possible.
    pub(crate) fn lead(&mut self, ctx: &mut Ctx<'_, M>) -> DiskResult {
        let Some(own) = &mut self.leadership else { return Ok(()) };
        own.next = own.next.max(self.replica.applied + 1);
        if !own.is_adopted {
            if !own.has_promises(&self.replica, own.next, Some(ctx.me())) {
                return Ok(());
            }
            // The scout's own acceptor promises last. An isolated scout therefore keeps its old
            // promise, and can follow the leader again when it reconnects.
            if !own.promises.contains_key(&ctx.me()) {
                let ballot = own.ballot;
                return self.on_p1a(ctx, ballot);
            }
            own.is_adopted = true;
            (self.leader, self.attempts) = (Some(ctx.me()), 0);
            ctx.reached("leader-elected");
            ctx.set_timer(Timer::Election, self.params.election_timeout[1].duration());
            self.send_heartbeats(ctx);
        }
        while self.propose_next(ctx) {}
        Ok(())
    }

    /// Phase 2a. Returns false if the next slot must wait.
    fn propose_next(&mut self, ctx: &mut Ctx<'_, M>) -> bool {
        let Some(own) = &mut self.leadership else { return false };
        let (ballot, slot) = (own.ballot, own.next);
        let is_in_window = slot <= self.replica.applied + u64::from(self.params.window);
        if !is_in_window || !own.has_promises(&self.replica, slot, None) {
            return false;
        }
        let command = if let Some((earlier, command)) = own.reported.remove(&slot) {
            ctx.reached("value-adopted");
            ctx.note(|| format!("adopts {command:?} for slot {slot} from ballot {earlier:?}"));
            command
        } else if own.reported.range(slot..).next().is_some() {
            planted!(self, HolesNotFilled => { own.next += 1; return true });
            ctx.reached("hole-filled");
            ctx.note(|| format!("fills the hole in slot {slot} with a no-op"));
            Command::NoOp
        } else if let Some(command) = own.queue.pop_front() {
            command.id().into_iter().for_each(|id| ctx.accepted(id, slot));
            command
        } else if self.replica.configurations.range(slot..).any(|(first, _)| *first > 1) {
            // No-ops let a new configuration take effect without client requests.
            Command::NoOp
        } else {
            return false;
        };
        let acceptors = self.replica.acceptors(slot);
        // The leader always records its own vote, so that a recovering host can get it from there.
        let own_acceptor = Some(ctx.me()).filter(|me| !acceptors.contains(me));
        for host in acceptors.iter().copied().chain(own_acceptor) {
            ctx.send(host, P2a { ballot, slot, command: command.clone() });
        }
        own.commanders
            .insert(slot, Commander { command, voters: VecSet::new(), is_overdue: false });
        own.next += 1;
        true
    }

    /// Queues a command, unless this leader is already working on it.
    pub(crate) fn enqueue(&mut self, command: Command<Op<M>>) {
        let Some(own) = self.leadership.as_mut().filter(|own| own.is_adopted) else { return };
        let mut pending = own.commanders.values().map(|it| &it.command).chain(&own.queue);
        if !pending.any(|other| other.id() == command.id()) {
            own.queue.push_back(command);
        }
    }

    pub(crate) fn on_p2b(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        from: NodeId,
        ballot: Ballot,
        slot: Slot,
    ) -> DiskResult {
        let Some(own) = self.leadership.as_mut().filter(|own| own.ballot == ballot) else {
            return Ok(());
        };
        own.heard.insert(from);
        let Some(Commander { command, voters, .. }) = own.commanders.get_mut(&slot) else {
            return Ok(());
        };
        planted!(self, CountsMessages => let from = NodeId::host(voters.len() as u32));
        voters.insert(from);
        if !self.replica.is_majority(slot, &|host| voters.contains(&host)) {
            return Ok(());
        }
        let command = command.clone();
        self.send_to_others(ctx, &Decision { slot, command: command.clone() });
        self.learn(ctx, slot, command)
    }

    /// Ends the commanders of decided slots.
    pub(crate) fn dismiss_commanders(&mut self, is_decided: &dyn Fn(Slot) -> bool) {
        if let Some(own) = &mut self.leadership {
            own.commanders.retain(|slot, _| !is_decided(*slot));
        }
    }

    /// A leader tries a higher ballot at once, because its followers still ignore other scouts. A
    /// scout waits for its timer.
    pub(crate) fn on_preempted(&mut self, ctx: &mut Ctx<'_, M>, promised: Ballot) -> DiskResult {
        if self.leadership.as_ref().is_none_or(|own| own.ballot >= promised) {
            return Ok(());
        }
        let was_leader = self.is_leader();
        self.round = self.round.max(promised.round);
        self.step_down(ctx);
        if was_leader { self.scout(ctx) } else { Ok(()) }
    }

    /// Abandons this host's ballot, if it has one.
    pub(crate) fn step_down(&mut self, ctx: &mut Ctx<'_, M>) {
        if !self.leadership.take().is_some_and(|own| own.is_adopted) {
            return;
        }
        ctx.reached("leader-deposed");
        ctx.cancel_timer(Timer::Heartbeat);
        self.leader = None;
        planted!(self, WaitersBySlot => return);
        // The next leader may still adopt these commands.
        for (client, number) in std::mem::take(&mut self.waiting) {
            let answer = Answer::Unknown;
            planted!(self, DeposedOperationsFailed => let answer = Answer::Rejected);
            ctx.answer(OpId { client, number }, answer);
        }
    }

    /// Steps down without replies from a majority. Otherwise a leader that can send but not receive
    /// would keep its followers forever.
    pub(crate) fn check_quorum(&mut self, ctx: &mut Ctx<'_, M>) {
        let Some(own) = &mut self.leadership else { return };
        let (heard, me) = (std::mem::take(&mut own.heard), ctx.me());
        if self.replica.is_majority(self.replica.applied + 1, &|it| it == me || heard.contains(&it))
        {
            return ctx.set_timer(Timer::Election, self.params.election_timeout[1].duration());
        }
        self.step_down(ctx);
        self.await_leader(ctx);
    }

    /// Repeats the requests that are not answered. A leader also sends heartbeats.
    pub(crate) fn send_heartbeats(&mut self, ctx: &mut Ctx<'_, M>) {
        let Some(own) = &mut self.leadership else { return };
        let (ballot, me) = (own.ballot, ctx.me());
        ctx.set_timer(Timer::Heartbeat, self.params.heartbeat.duration());
        for (&slot, commander) in own.commanders.iter_mut() {
            if std::mem::replace(&mut commander.is_overdue, true) {
                let acceptors = self.replica.acceptors(slot).iter();
                for host in acceptors.filter(|host| !commander.voters.contains(host)) {
                    ctx.send(*host, P2a { ballot, slot, command: commander.command.clone() });
                }
            }
        }
        // A scout lacks promises, and so can a leader after a membership change.
        if !own.has_promises(&self.replica, own.next, None) {
            // The ballot's round may still be on its way to the disk.
            ctx.sync();
            let acceptors = self.replica.acceptors(own.next).iter().filter(|host| **host != me);
            for host in acceptors.filter(|host| !own.promises.contains_key(host)) {
                ctx.send(*host, P1a { ballot });
            }
        }
        if !own.is_adopted {
            return;
        }
        let sent = if self.params.reads == ReadPath::Lease {
            ctx.monotonic_clock()
        } else {
            Duration::ZERO
        };
        self.send_to_others(ctx, &Heartbeat { ballot, applied: self.replica.applied, sent });
    }

    pub(crate) fn on_heartbeat_reply(&mut self, from: NodeId, ballot: Ballot, end: Duration) {
        if let Some(own) = self.leadership.as_mut().filter(|own| own.ballot == ballot) {
            own.heard.insert(from);
            let latest = own.leases.entry(from).or_default();
            *latest = end.max(*latest);
        }
    }

    /// Whether the local state is the latest one (Paxos Made Live, section 5.2). It is if this
    /// leader has applied all inherited slots, and no other host can decide the next slot.
    pub(crate) fn may_read_locally(&self, ctx: &Ctx<'_, M>) -> bool {
        let (ReadPath::Lease, Some(own)) = (self.params.reads, &self.leadership) else {
            return false;
        };
        let next = self.replica.applied + 1;
        let is_granted =
            |host| host == ctx.me() || own.leases.get(&host) > Some(&ctx.monotonic_clock());
        let is_current = next > own.inherited && own.has_promises(&self.replica, next, None);
        planted!(self, ReadsBeforeReplay => let is_current = true);
        own.is_adopted && is_current && self.replica.is_majority(next, &is_granted)
    }
}
