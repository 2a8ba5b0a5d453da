//! Published bugs that `params.bug` plants, one at a time. `params.raft.bug` plants Raft's bugs.

use seedbed_common::bugs;
use seedbed_services::kv::{KvOp, Sessions};
use seedbed_sim::{Context, OpId};

use crate::machine::{Machine, Request};
use crate::node::Kv;

bugs! {
    NoSessions = "no-sessions" breaks "state-from-log" {
        about: "Servers ignore client sessions, so a retried request executes again.",
        source: "sorock#317, ahelwer/PaxosCluster#3",
    }
    SessionsNotInSnapshot = "sessions-not-in-snapshot" breaks "state-from-log" {
        about: "Snapshots omit the sessions, so a server that recovers from one executes \
             duplicates.",
        source: "openraft#2096; thesis, section 6.3",
    }
    SessionsOfLeaderOnly = "sessions-of-leader-only" breaks "state-from-log" {
        about: "Duplicates are detected on arrival instead of when they are applied, so a \
             request that reaches two leaders executes twice.",
        source: "CurvineIO/curvine#676",
    }
    OnlyLatestRecognised = "only-latest-recognised" breaks "state-from-log" {
        about: "Only a client's latest request is detected as a duplicate, so a delayed copy of \
             an earlier request executes again.",
        source: "a comparison with == instead of >=",
    }
    AnswerNotKept = "answer-not-kept" breaks "state-from-log" {
        about: "A duplicate request is detected, but its reply is recomputed from the current \
             state.",
        source: "thesis, section 6.3, omitting the reply stored in the session",
    }
    ExpiryByOwnClock = "expiry-by-own-clock" breaks "state-from-log" {
        about: "Each host expires sessions by its own clock, so the replicas diverge.",
        source: "etcd-io/etcd#8214 (applying an entry depends on host-local state)",
    }
    ReadsOwnState = "reads-own-state" breaks "linearizable" {
        about: "Any server answers reads from its local state without contacting a quorum.",
        source: "aphyr.com/posts/316 (etcd and Consul)",
    }
    AnswersOnAppend = "answers-on-append" breaks "answer-truth" {
        about: "A leader executes a request and replies as soon as it has appended the entry.",
        source: "the paper, section 8, omitting the commit before the reply",
    }
    AppliedIndexApart = "applied-index-apart" breaks "state-from-log" {
        about: "A snapshot's applied index is one behind its state, so an entry is applied twice \
             after a restart.",
        source: "etcd-io/etcd#13766, #13967",
    }
}

// The buggy code that `planted!` hooks call.

pub(crate) fn omit_sessions(machine: &Machine) -> Vec<u8> {
    Machine { sessions: Sessions::default(), ..machine.clone() }.encode()
}

pub(crate) fn lower_applied(machine: &Machine) -> Vec<u8> {
    Machine { applied: machine.applied.saturating_sub(1), ..machine.clone() }.encode()
}

/// Executes a request without a check for duplicates, and reports it as new.
pub(crate) fn execute(machine: &mut Machine, request: &Request) -> bool {
    machine.execute(request);
    true
}

/// Answers a duplicate request from the current state instead of returning the stored reply.
pub(crate) fn recompute_reply(machine: &mut Machine, request: &Request) {
    if machine.sessions.latest(request.id.client) == Some(request.id.number) {
        let reply = machine.keys.clone().apply(&request.op);
        machine.sessions.record(request.id, machine.time_ns, reply);
    }
}

/// Makes the session timeout depend on this host's clock.
pub(crate) fn subtract_uptime(ctx: &Context<'_, Kv>, timeout_ns: u64) -> u64 {
    timeout_ns.saturating_sub(ctx.monotonic_clock().as_nanos() as u64)
}

/// Replies from local state, which may be stale.
pub(crate) fn read_local(server: &Kv, ctx: &mut Context<'_, Kv>, id: OpId, op: KvOp) {
    ctx.reply(id, server.machine.read(&op));
}

/// Executes the request on a copy of the state and replies without waiting for the commit.
pub(crate) fn reply_early(server: &Kv, ctx: &mut Context<'_, Kv>, request: &Request) {
    if server.raft.is_leader() {
        let mut copy = server.machine.clone();
        copy.apply(copy.applied() + 1, Some(request), u64::MAX);
        if let Some(answer) = copy.sessions().cached_reply(request.id) {
            ctx.reply(request.id, answer.clone());
        }
    }
}
