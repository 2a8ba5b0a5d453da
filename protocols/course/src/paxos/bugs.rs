//! Bugs that `params.bug` plants, one at a time.

use seedbed_common::bugs;
use seedbed_sim::{Context, OpId, VecSet};

use crate::paxos::Paxos;

bugs! {
    ReplyBeforeSync = "reply-before-sync" breaks "acceptor-durable" {
        about: "An acceptor replies before its promise or vote is on disk.",
        source: "Paxos Made Simple, section 2.5, omitting the sync",
    }
    FirstReportedValue = "first-reported-value" breaks "safe-proposal" {
        about: "A proposer adopts the first reported value, not that of the highest ballot.",
        source: "Paxos Made Simple, section 2.2, omitting the comparison",
    }
    VoteWithoutPromise = "vote-without-promise" breaks "acceptor-monotone" {
        about: "An acceptor that missed `prepare` votes without raising its promise.",
        source: "brooker.co.za, The Bug in Paxos Made Simple (2021)",
    }
    StalePromises = "stale-promises" breaks "safe-proposal" {
        about: "A proposer counts promises for an earlier ballot.",
        source: "luohaha/MyPaxos#18",
    }
    BallotReused = "ballot-reused" breaks "one-value-per-ballot" {
        about: "A restarted proposer uses a ballot again.",
        source: "Tencent/phxpaxos#145 (a scenario that PhxPaxos guards against)",
    }
    CountsMessages = "counts-messages" breaks "learned-is-chosen" {
        about: "A learner counts `accepted` messages instead of distinct acceptors.",
        source: "a counter in place of a set",
    }
    VotesOfAnyBallot = "votes-of-any-ballot" breaks "learned-is-chosen" {
        about: "A learner adds up votes from different ballots.",
        source: "Paxos Made Simple, section 2.3, omitting the ballot",
    }
    ReplyAfterPhaseOne = "reply-after-phase-one" breaks "consensus" {
        about: "A proposer returns a half-accepted value before it has finished phase 2.",
        source: "after CASSANDRA-12126 and scylladb#6299, which reply without finishing a round",
    }
    EmptyVoteAsZero = "empty-vote-as-zero" breaks "consensus" {
        about: "A proposer reads a promise without a vote as a vote for 0.",
        source: "a default value in place of an option",
    }
    NoBackoff = "no-backoff" breaks "decided" {
        about: "A preempted proposer starts its next ballot at once, so two of them duel forever.",
        source: "Paxos Made Simple, section 2.4",
    }
}

/// `reply-after-phase-one`: answers the clients with a value that may never be chosen.
pub(crate) fn reply_early(ctx: &mut Context<'_, Paxos>, clients: &VecSet<OpId>, value: u64) {
    for id in clients {
        ctx.reply(*id, value);
    }
}
