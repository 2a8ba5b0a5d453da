//! The leader: phase 2, which chooses one command for each slot (Paxos Made Simple, section 3).
//!
//! The leader proposes in one slot after another, without waiting for the earlier ones. For each
//! slot in flight it has a *commander*, which counts the votes (Moderately Complex, section 2).

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_common::planted;
use seedbed_sim::{DiskResult, NodeId, VecMap, VecSet, codec};
use serde::Serialize;

use crate::multi_paxos::backoff::{BATCH_BYTES_MAX, Backoff};
use crate::multi_paxos::bugs::{self, Bug};
use crate::multi_paxos::machine::{Op, StateMachine};
use crate::multi_paxos::message::MultiPaxosMessage::{Decision, P2a};
use crate::multi_paxos::message::{Command, Slot, Votes};
use crate::multi_paxos::node::{Ctx, MultiPaxos, Timer};
use crate::multi_paxos::replica::Replica;
use crate::paxos::{Ballot, Vote};

/// The state of one ballot at its owner, which is first a scout and then the leader. None of it is
/// on disk: a restarted host starts a new ballot.
#[derive(Debug, Serialize)]
pub(crate) struct Leadership<O> {
    pub(crate) ballot: Ballot,
    /// False on a scout. It becomes true when a majority has promised.
    pub(crate) is_elected: bool,

    // The results of phase 1.
    /// Each acceptor that has promised, with the last slot that it had applied then. It has
    /// reported its votes in all later slots.
    pub(crate) promises: VecMap<NodeId, Slot>,
    /// The reported vote with the highest ballot in each slot. The leader removes a vote when it
    /// proposes that command again.
    pub(crate) highest_votes: Votes<O>,
    /// The last slot in which an earlier ballot may have chosen a command. The leader must apply it
    /// before it reads under a lease.
    pub(crate) last_inherited: Slot,

    // Phase 2.
    /// The next slot to propose in. Invariant: it only grows, so a ballot proposes at most one
    /// command in each slot.
    pub(crate) next_slot: Slot,
    /// The slots that are proposed, but not yet known to be chosen.
    pub(crate) commanders: VecMap<Slot, Commander<O>>,
    /// The clients' commands that wait for a slot.
    queue: VecDeque<Command<O>>,

    // Failure detection and leases.
    /// The hosts that have replied since the last check for a majority.
    pub(crate) heard_from: VecSet<NodeId>,
    /// The number of consecutive checks at which the leader waited for acceptors. Each of its
    /// proposals that is chosen resets it.
    pub(crate) stalled_checks: u32,
    /// The end of the lease that each host has granted, on this host's monotonic clock.
    pub(crate) leases: VecMap<NodeId, Duration>,
}

/// The state of phase 2 in one slot.
#[derive(Debug, Serialize)]
pub(crate) struct Commander<O> {
    command: Command<O>,
    /// The acceptors that have voted for the command in this ballot.
    voters: VecSet<NodeId>,
    /// Whether the heartbeat timer has fired since the proposal. From then on, it repeats `p2a`.
    is_overdue: bool,
    backoff: Backoff,
}

impl<O> Leadership<O> {
    pub(crate) fn new(ballot: Ballot) -> Self {
        Leadership {
            ballot,
            is_elected: false,
            promises: VecMap::new(),
            highest_votes: Votes::new(),
            last_inherited: 0,
            next_slot: 1,
            commanders: VecMap::new(),
            queue: VecDeque::new(),
            heard_from: VecSet::new(),
            stalled_checks: 0,
            leases: VecMap::new(),
        }
    }

    /// Whether the acceptor has promised, and its promise shows its vote in this slot, if any.
    ///
    /// An acceptor drops its vote when it applies a slot. Its promise does not count for such a
    /// slot: the leader would take the missing vote for a hole, and replace a chosen command.
    pub(crate) fn has_report(&self, acceptor: NodeId, slot: Slot) -> bool {
        self.promises.get(&acceptor).is_some_and(|applied| *applied < slot)
    }

    /// Whether a majority of the slot's acceptors has promised, and has reported on this slot.
    pub(crate) fn has_finished_phase_1<M: StateMachine>(
        &self,
        replica: &Replica<M>,
        slot: Slot,
    ) -> bool {
        replica.is_majority(slot, |acceptor| self.has_report(acceptor, slot))
    }

    /// Whether the leader lacks votes for a proposal, or promises for its next slot.
    pub(crate) fn waits_for_acceptors<M: StateMachine>(&self, replica: &Replica<M>) -> bool {
        !self.commanders.is_empty() || !self.has_finished_phase_1(replica, self.next_slot)
    }

    /// Whether the promises report no vote in this slot, but a vote in a later one.
    pub(crate) fn is_hole(&self, slot: Slot) -> bool {
        self.highest_votes.range(slot..).next().is_some_and(|(reported, _)| *reported > slot)
    }

    /// The commands that are in flight, or wait for a slot.
    fn pending_commands(&self) -> impl Iterator<Item = &Command<O>> {
        self.commanders.values().map(|commander| &commander.command).chain(&self.queue)
    }

    /// Ends the commander of a slot whose decision is known.
    pub(crate) fn end_commander(&mut self, slot: Slot) {
        if self.commanders.remove(&slot).is_some() {
            self.stalled_checks = 0;
        }
    }

    /// Ends the commanders of the slots that a snapshot covers.
    pub(crate) fn end_commanders_up_to(&mut self, last: Slot) {
        self.commanders.retain(|slot, _| *slot > last);
    }
}

impl<M: StateMachine> MultiPaxos<M> {
    pub(crate) fn is_leader(&self) -> bool {
        self.leadership.as_ref().is_some_and(|leadership| leadership.is_elected)
    }

    /// Lets a scout take over if it can, and lets a leader propose in as many slots as it may.
    pub(crate) fn advance_ballot(&mut self, ctx: &mut Ctx<'_, M>) -> DiskResult {
        let Some(leadership) = &mut self.leadership else { return Ok(()) };
        // The applied slots are chosen, and need no proposal.
        leadership.next_slot = leadership.next_slot.max(self.replica.applied + 1);
        if !leadership.is_elected {
            self.try_become_leader(ctx)?;
        }
        while self.may_propose() {
            planted!(self, HolesNotFilled => if bugs::skip_hole(self) { continue });
            let Some(command) = self.select_command(ctx) else { break };
            self.propose(ctx, command);
        }
        Ok(())
    }

    /// A majority has promised. Unlike a Raft leader, this one needs no no-op to commit what it has
    /// inherited: it proposes each of those commands again, in its own ballot.
    pub(crate) fn become_leader(&mut self, ctx: &mut Ctx<'_, M>) {
        let leadership = self.leadership.as_mut().expect("only a scout becomes the leader");
        assert!(!leadership.is_elected, "a ballot is elected only once");
        assert!(leadership.commanders.is_empty(), "a scout proposes nothing");
        leadership.is_elected = true;
        self.leader = Some(ctx.me());
        self.attempts = 0;
        ctx.reached("leader-elected");
        self.schedule_quorum_check(ctx);
        // The first heartbeats leave at once, so that no other host starts a ballot.
        self.on_heartbeat_timer(ctx);
    }

    /// Queues a client's command, unless this leader is already working on it.
    ///
    /// This check only saves slots. An earlier leader may have placed the same request in another
    /// slot, so the state machine detects duplicates when it applies them.
    pub(crate) fn enqueue(&mut self, command: Command<Op<M>>) {
        let Some(leadership) = &mut self.leadership else { return };
        if !leadership.is_elected {
            return;
        }
        let is_pending = leadership.pending_commands().any(|other| other.id() == command.id());
        if !is_pending {
            leadership.queue.push_back(command);
        }
    }

    /// Whether this host leads, and may propose in its next slot.
    fn may_propose(&self) -> bool {
        let Some(leadership) = &self.leadership else { return false };
        let slot = leadership.next_slot;
        // Paxos Made Simple, section 3: the leader runs at most `window` slots ahead (α in the
        // paper). A membership change takes effect `window` slots after its own slot, so the leader
        // does not yet know the acceptors of the slots beyond the window.
        let is_in_window = slot <= self.replica.applied + u64::from(self.params.window);
        // Phase 1 is checked for each slot, because the slot may have new acceptors.
        leadership.is_elected
            && is_in_window
            && leadership.has_finished_phase_1(&self.replica, slot)
    }

    /// Selects the command for the next slot. Returns `None` if there is nothing to propose.
    fn select_command(&mut self, ctx: &mut Ctx<'_, M>) -> Option<Command<Op<M>>> {
        let leadership = self.leadership.as_mut()?;
        let slot = leadership.next_slot;

        // 1. An acceptor has voted in this slot. The leader cannot tell whether that command is
        //    chosen, so it must propose the highest vote again (rule P2c, see `on_p1b`).
        if let Some(Vote { ballot, value: command }) = leadership.highest_votes.remove(&slot) {
            ctx.reached("value-adopted");
            ctx.note(|| format!("adopts {command} for slot {slot} from ballot {ballot}"));
            return Some(command);
        }

        // No promise reports a vote in this slot. Those acceptors form a majority (`may_propose`),
        // and refuse all lower ballots. No earlier ballot has chosen a command here, or ever will,
        // so any command is safe.

        // 2. The slot is a *hole*: an earlier leader's `p2a` got through for a later slot, but not
        //    for this one. Replicas apply slots in order, so the hole blocks the later slots. The
        //    leader fills it with a no-op, because a client's command may never arrive (Paxos Made
        //    Simple, section 3).
        if leadership.is_hole(slot) {
            ctx.reached("hole-filled");
            ctx.note(|| format!("fills the hole in slot {slot} with a no-op"));
            return Some(Command::NoOp);
        }

        // 3. The normal case: the slot follows all inherited ones, and takes a client's command.
        if let Some(command) = leadership.queue.pop_front() {
            if let Some(id) = command.id() {
                ctx.accepted(id, slot);
            }
            return Some(command);
        }

        // 4. A membership change takes effect in this slot or a later one. No-ops fill the slots up
        //    to there, so that the change does not wait for client requests.
        if self.replica.has_change_from(slot) {
            return Some(Command::NoOp);
        }
        let acceptors = self.replica.acceptors(slot);
        assert_eq!(acceptors, self.replica.acceptors(Slot::MAX), "a change must not stay pending");
        None
    }

    /// Phase 2a: asks the acceptors to vote for a command in the next slot.
    fn propose(&mut self, ctx: &mut Ctx<'_, M>, command: Command<Op<M>>) {
        let leadership = self.leadership.as_mut().expect("only a leader proposes");
        let ballot = leadership.ballot;
        let slot = leadership.next_slot;
        assert!(leadership.is_elected, "a scout proposes nothing");
        assert!(slot > self.replica.applied, "a leader does not propose in an applied slot");
        leadership.next_slot += 1;

        // The leader's own acceptor gets the message like any other, and syncs in parallel.
        let acceptors = self.replica.acceptors(slot);
        for &acceptor in acceptors {
            ctx.send(acceptor, P2a { ballot, slot, command: command.clone() });
        }
        // A leader that is no longer an acceptor still stores its vote, although that does not
        // count. A host that has lost its disk gets the command from there (see `recovery.rs`).
        if !acceptors.contains(&ctx.me()) {
            ctx.send(ctx.me(), P2a { ballot, slot, command: command.clone() });
        }

        let backoff = Backoff::default();
        let commander = Commander { command, voters: VecSet::new(), is_overdue: false, backoff };
        let previous = leadership.commanders.insert(slot, commander);
        assert!(previous.is_none(), "a ballot proposes only one command in a slot");
    }

    /// An acceptor has voted. A command is *chosen* when a majority has voted for it in one ballot
    /// (Paxos Made Simple, sections 2.2 and 2.3).
    pub(crate) fn on_p2b(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        from: NodeId,
        ballot: Ballot,
        slot: Slot,
    ) -> DiskResult {
        let Some(leadership) = &mut self.leadership else { return Ok(()) };
        // Votes from different ballots do not add up, even for the same command. For the same
        // reason, Raft counts replicas only for entries of the current term.
        if ballot != leadership.ballot {
            return Ok(());
        }
        leadership.heard_from.insert(from);
        // Without a commander, the slot is already chosen.
        let Some(commander) = leadership.commanders.get_mut(&slot) else { return Ok(()) };

        // A vote may arrive twice, so the commander counts acceptors instead of messages.
        planted!(self, CountsMessages => let from = NodeId::host(commander.voters.len() as u32));
        commander.voters.insert(from);
        if !self.replica.is_majority(slot, |acceptor| commander.voters.contains(&acceptor)) {
            return Ok(());
        }

        // The command is chosen, even if earlier slots are still open. There is no commit index, so
        // the leader announces each slot on its own. The message carries the command, because a
        // host may have no vote in the slot, or an outdated one.
        let command = commander.command.clone();
        self.send_to_others(ctx, &Decision { slot, command: command.clone() });
        self.learn(ctx, slot, command)
    }

    /// Repeats `p2a` to the acceptors that have not voted. Each proposal first gets at least one
    /// whole heartbeat interval. The copies form one batch, which starts with the oldest slot.
    pub(crate) fn repeat_p2a(&mut self, ctx: &mut Ctx<'_, M>) {
        let Some(leadership) = &mut self.leadership else { return };
        let ballot = leadership.ballot;
        let mut bytes = 0;
        for (&slot, commander) in &mut leadership.commanders {
            if !commander.is_overdue {
                commander.is_overdue = true;
                continue;
            }
            let is_first = bytes == 0;
            bytes += codec::size_of(&commander.command);
            let fits = is_first || bytes <= BATCH_BYTES_MAX;
            if !fits || !commander.backoff.tick(bytes) {
                continue;
            }
            for &acceptor in self.replica.acceptors(slot) {
                if !commander.voters.contains(&acceptor) {
                    ctx.send(acceptor, P2a { ballot, slot, command: commander.command.clone() });
                }
            }
        }
    }

    /// An acceptor has promised a higher ballot, so this host abandons its own. That only saves
    /// time: the acceptors' promises already keep the lower ballot from doing harm.
    pub(crate) fn on_preempted(&mut self, ctx: &mut Ctx<'_, M>, promised: Ballot) -> DiskResult {
        let Some(leadership) = &self.leadership else { return Ok(()) };
        // The message answers an earlier ballot of this host.
        if promised <= leadership.ballot {
            return Ok(());
        }
        let was_leader = leadership.is_elected;
        self.round = self.round.max(promised.round);
        self.step_down(ctx);

        // A leader tries a higher ballot at once, because its followers still ignore other scouts.
        // A scout waits for its random timer. Otherwise two scouts could preempt each other forever
        // (Moderately Complex, section 3).
        if was_leader {
            self.become_scout(ctx)?;
        }
        Ok(())
    }

    /// Abandons this host's ballot, if it has one. The host's acceptor keeps its votes.
    pub(crate) fn step_down(&mut self, ctx: &mut Ctx<'_, M>) {
        let Some(leadership) = self.leadership.take() else { return };
        // A scout has no followers, and has accepted no writes.
        if !leadership.is_elected {
            return;
        }
        assert_eq!(self.leader, Some(ctx.me()), "a leader follows no other host");
        ctx.reached("leader-deposed");
        ctx.cancel_timer(Timer::Heartbeat);
        self.leader = None;
        self.abandon_waiting_clients(ctx);
    }
}
