//! Bugs that `params.bug` plants, one at a time.

use std::any::Any;

use seedbed_common::{BugInfo, bugs};
use seedbed_services::kv::{KvOp, Sessions};
use seedbed_sim::{Answer, OpId, codec};

use crate::multi_paxos::machine::{Op, OpKind, Operation, Ret, StateMachine, Store};
use crate::multi_paxos::message::{Command, Image, Slot, Votes};
use crate::multi_paxos::node::{Ctx, MultiPaxos};

// The order matters: first the bugs of the log only, then those of both, then those of the store.
bugs! {
    MembersChangeAtOnce = "members-change-at-once" breaks "learned-is-chosen" {
        about: "New acceptors take over in the next slot, although later slots are in flight.",
        source: "Paxos Made Simple, section 3, omitting the window",
    }
    DeposedOperationsFailed = "deposed-operations-failed" breaks "log-consistent" {
        about: "A deposed leader reports commands as failed, although its successor adopts them.",
        source: "Kingsbury, Redis-Raft 1b3fbf6",
    }
    WaitersBySlot = "waiters-by-slot" breaks "log-consistent" {
        about: "A host answers the client whose command it voted for, whichever command is chosen.",
        source: "MIT 6.824, Students' Guide to Raft",
    }
    ReplyBeforeSync = "reply-before-sync" breaks "acceptor-durable" {
        about: "An acceptor sends `p2b` before its vote is on disk.",
        source: "Paxos Made Simple, section 2.5, omitting the sync",
    }
    FirstReportedValue = "first-reported-value" breaks "safe-proposal" {
        about: "A scout adopts the first reported vote of a slot, not that of the highest ballot.",
        source: "Paxos Made Moderately Complex, section 2.4, omitting `pmax`",
    }
    OwnVotesOnly = "own-votes-only" breaks "safe-proposal" {
        about: "A new leader keeps only its own votes, as a Raft leader keeps its own log.",
        source: "Raft's rule without Raft's election restriction",
    }
    VoteWithoutPromise = "vote-without-promise" breaks "acceptor-monotone" {
        about: "An acceptor that missed `p1a` votes without raising its promise.",
        source: "brooker.co.za, The Bug in Paxos Made Simple (2021)",
    }
    StalePromises = "stale-promises" breaks "safe-proposal" {
        about: "A scout counts promises for an earlier ballot.",
        source: "luohaha/MyPaxos#18",
    }
    BallotReused = "ballot-reused" breaks "one-value-per-ballot" {
        about: "A restarted leader uses its last ballot again.",
        source: "Tencent/phxpaxos#145 (a scenario that PhxPaxos guards against)",
    }
    CountsMessages = "counts-messages" breaks "learned-is-chosen" {
        about: "A commander counts `p2b` messages instead of distinct acceptors.",
        source: "a counter in place of a set",
    }
    VotesWithBlankDisk = "votes-with-blank-disk" breaks "one-value-chosen" {
        about: "A host that has lost its disk votes again at once.",
        source: "Paxos Made Live, section 5.1",
    }
    HolesNotFilled = "holes-not-filled" breaks "clients-finished" {
        about: "A new leader skips the slots without a reported vote, so no later slot is applied.",
        source: "Paxos Made Simple, section 3, omitting the no-ops",
    }
    AppliesOwnVote = "applies-own-vote" breaks "state-from-log" {
        about: "A replica applies its own vote in a decided slot, although that may be outdated.",
        source: "a commit index without the ballot",
    }
    DeafLeaderStays = "deaf-leader-stays" breaks "expect-leader" {
        about: "A leader that gets no replies goes on sending heartbeats, and keeps its followers.",
        source: "Ongaro's thesis, section 6.2, omitting the check for a majority",
    }
    OneBatchPerHeartbeat = "one-batch-per-heartbeat" breaks "logs-agree" {
        about: "A host that lags waits for a heartbeat before it asks for the next decisions.",
        source: "a catch-up that only a timer drives",
    }
    VotesNotCounted = "votes-not-counted" breaks "expect-disk" {
        about: "Votes do not count towards `snapshot_size`, so the log grows beyond it.",
        source: "a counter of bytes that misses one kind of record",
    }
    LeaseForgotten = "lease-forgotten" breaks "lease-kept" {
        about: "A restarted acceptor promises to a scout while its earlier lease still runs.",
        source: "Paxos Made Live, section 5.2, omitting the wait after a restart",
    }
    LeaseFromOneGrant = "lease-from-one-grant" breaks "lease-quorum" {
        about: "A leader relies on its lease while the grant of any one follower lasts.",
        source: "the latest grant in place of the grants of a majority",
    }
    LeaseNeedsAllGrants = "lease-needs-all-grants" breaks "ask" {
        about: "A leader reads its own state only after every follower has granted a lease.",
        source: "all grants in place of the grants of a majority",
    }
    ReadsBeforeReplay = "reads-before-replay" breaks "local-reads-current" {
        about: "A new leader reads under its lease before it has applied the inherited slots.",
        source: "RedisLabs/redisraft#18",
    }
    ReadsOwnState = "reads-own-state" breaks "linearizable" {
        about: "A leader answers reads from its own state without a lease.",
        source: "aphyr.com/posts/316 (etcd and Consul)",
    }
    AnswersOnPropose = "answers-on-propose" breaks "linearizable" {
        about: "A leader answers a write as soon as it has queued the command.",
        source: "a reply before the decision",
    }
    NoSessions = "no-sessions" breaks "state-from-log" {
        about: "Hosts ignore client sessions, so a retried request executes again.",
        source: "ahelwer/PaxosCluster#3",
    }
    DeduplicatesOnPropose = "deduplicates-on-propose" breaks "state-from-log" {
        about: "Only the leader looks for duplicates, so a command in two slots executes twice.",
        source: "Paxos Made Moderately Complex, section 2.2; CurvineIO/curvine#676",
    }
    OnlyLatestRecognised = "only-latest-recognised" breaks "state-from-log" {
        about: "Only a client's latest request is detected as a duplicate.",
        source: "a comparison with == instead of >=",
    }
    AnswerNotKept = "answer-not-kept" breaks "state-from-log" {
        about: "A duplicate is detected, but its reply is computed from the current state.",
        source: "Ongaro's thesis, section 6.3, omitting the stored reply",
    }
    SessionsNotInSnapshot = "sessions-not-in-snapshot" breaks "state-from-log" {
        about: "Snapshots omit the client sessions.",
        source: "openraft#2096",
    }
    AppliedIndexApart = "applied-index-apart" breaks "state-from-log" {
        about: "A snapshot's slot number is one behind its state.",
        source: "etcd-io/etcd#13766, #13967",
    }
}

/// The bugs of `multi-paxos-log`: all before the first one that needs the store.
pub(crate) const OF_LOG: &[BugInfo] = BUGS.split_at(Bug::LeaseForgotten as usize).0;
/// The bugs of `multi-paxos`: all after the last one that needs the log.
pub(crate) const OF_STORE: &[BugInfo] = BUGS.split_at(Bug::ReplyBeforeSync as usize).1;

// The buggy code that `planted!` hooks call.

/// `deposed-operations-failed`: tells the waiting clients that their requests will never execute.
pub(crate) fn reject_waiting_clients<M: StateMachine>(
    node: &mut MultiPaxos<M>,
    ctx: &mut Ctx<'_, M>,
) {
    for id in node.waiting.take_all() {
        ctx.answer(id, Answer::Rejected);
    }
}

/// `waiters-by-slot` and `applies-own-vote`: takes the host's own vote for the chosen command.
pub(crate) fn prefer_own_vote<'a, O>(
    votes: &'a Votes<O>,
    slot: Slot,
    chosen: &'a Command<O>,
) -> &'a Command<O> {
    votes.get(&slot).map_or(chosen, |vote| &vote.value)
}

/// `holes-not-filled`: moves past the leader's next slot if that is a hole. Returns whether it did.
pub(crate) fn skip_hole<M: StateMachine>(node: &mut MultiPaxos<M>) -> bool {
    let Some(leadership) = &mut node.leadership else { return false };
    let is_hole = leadership.is_hole(leadership.next_slot);
    if is_hole {
        leadership.next_slot += 1;
    }
    is_hole
}

/// `answers-on-propose`: queues a write at the leader, and returns the result that it would have
/// now.
pub(crate) fn enqueue_and_guess_result<M: StateMachine>(
    node: &mut MultiPaxos<M>,
    id: OpId,
    op: &Op<M>,
) -> Option<Ret<M>> {
    if !node.is_leader() || op.kind() != OpKind::Write {
        return None;
    }
    let command = Command::Request { id, op: op.clone() };
    let mut copy = node.replica.machine.clone();
    copy.apply(node.replica.applied + 1, &command, None);
    node.enqueue(command);
    copy.result(id, op)
}

/// `answer-not-kept`: replaces the stored result of a duplicate with the one that it would have
/// now.
pub(crate) fn recompute_result(store: &mut Store, id: OpId, op: &KvOp) {
    if store.sessions.latest(id.client) == Some(id.number) {
        let result = store.keys.clone().apply(op);
        store.sessions.record(id, 0, result);
    }
}

/// `sessions-not-in-snapshot`: encodes the replica with an empty session table.
pub(crate) fn image_without_sessions<M: StateMachine>(node: &MultiPaxos<M>) -> Image {
    let mut replica = node.replica.clone();
    let machine: &mut dyn Any = &mut replica.machine;
    if let Some(store) = machine.downcast_mut::<Store>() {
        store.sessions = Sessions::default();
    }
    Image(codec::encode(&replica).into())
}

/// `applied-index-apart`: encodes the current state with the number of the previous slot.
pub(crate) fn image_with_previous_slot<M: StateMachine>(node: &MultiPaxos<M>) -> Image {
    let mut replica = node.replica.clone();
    replica.applied = replica.applied.saturating_sub(1);
    Image(codec::encode(&replica).into())
}
