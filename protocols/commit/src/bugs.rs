//! Bugs that `params.bug` plants, one at a time.

use seedbed_common::bugs;

// The order matters: two-phase commit, the bugs that it shares with Paxos Commit, Paxos Commit,
// and three-phase commit.
bugs! {
    CommitBeforeSync = "commit-before-sync" breaks "write-ahead" {
        about: "The coordinator sends `commit` before its decision is on disk.",
        source: "MartinKalema/horizontal-scaling-convex#101",
    }
    ForgetsBeforeAcks = "forgets-before-acks" breaks "agreement" {
        about: "The coordinator forgets a decision without all acks, and later presumes the other.",
        source: "Mohan, Lindsay and Obermarck 1986, omitting the wait for acks",
    }
    AckBeforeSync = "ack-before-sync" breaks "agreement" {
        about: "A participant acknowledges the outcome before it is on disk.",
        source: "Mohan, Lindsay and Obermarck 1986, omitting the forced write",
    }
    NoCollectingRecord = "no-collecting-record" breaks "commit-needs-votes" {
        about: "A coordinator presumes commit, but does not log a transaction before the votes.",
        source: "Mohan, Lindsay and Obermarck 1986, omitting the collecting record",
    }
    SilenceIsYes = "silence-is-yes" breaks "commit-needs-votes" {
        about: "The coordinator commits if no participant has voted no before the timeout.",
        source: "a timeout in place of a vote",
    }
    ReplyBeforeDecision = "reply-before-decision" breaks "agreement" {
        about: "The coordinator tells the client `committed` before its decision is on disk.",
        source: "after pingcap/tidb#33641, which replies although the commit point is missed",
    }
    AbortLeavesNoMarker = "abort-leaves-no-marker" breaks "commit-needs-votes" {
        about: "A participant forgets an abort, so duplicates prepare the transaction again.",
        source: "tikv/tikv#921",
    }
    VoteBeforeSync = "vote-before-sync" breaks "write-ahead" {
        about: "A participant votes yes before its `Prepared` record is on disk.",
        source: "MartinKalema/horizontal-scaling-convex#101",
    }
    AbortsInDoubt = "aborts-in-doubt" breaks "agreement" {
        about: "A participant that has voted yes aborts after a timeout.",
        source: "Bernstein, Hadzilacos and Goodman 1987, section 7.4",
    }
    InDoubtForgotten = "in-doubt-forgotten" breaks "clients-finished" {
        about: "A restarted participant keeps its lock, but never asks for the outcome.",
        source: "after pingcap/tidb#24384, which leaves locks unresolved",
    }
    LocksNotRestored = "locks-not-restored" breaks "locks-held" {
        about: "A restarted participant lets others read a key before it has learned the outcome.",
        source: "citusdata/citus#3780",
    }
    LostLockIgnored = "lost-lock-ignored" breaks "serializable" {
        about: "A participant votes yes although it has lost its lock since the read.",
        source: "a vote without a check of the attempt",
    }
    AcceptorSkipsSync = "acceptor-skips-sync" breaks "write-ahead" {
        about: "An acceptor replies before its promise or votes are on disk.",
        source: "Gray and Lamport 2006, section 4.3, omitting the stable write",
    }
    AbortsByDecree = "aborts-by-decree" breaks "agreement" {
        about: "A leader that does not know the outcome answers `abort` without running a ballot.",
        source: "presumed abort, applied to Paxos Commit",
    }
    FirstVoteDecides = "first-vote-decides" breaks "commit-needs-votes" {
        about: "An acceptor reports a commit before it has the votes of all participants.",
        source: "Gray and Lamport 2006, section 6, without a fixed set of participants",
    }
    LateVoteAccepted = "late-vote-accepted" breaks "agreement" {
        about: "An acceptor accepts a vote of ballot 0 although it has promised a higher ballot.",
        source: "Gray and Lamport 2006, section 4.2, omitting the check of the ballot",
    }
    CommitsAfterRestart = "commits-after-restart" breaks "agreement" {
        about: "A restarted participant commits because it was pre-committed.",
        source: "Skeen 1981, omitting the recovery protocol",
    }
    BackupAlwaysAborts = "backup-always-aborts" breaks "agreement" {
        about: "A backup coordinator aborts although a participant is pre-committed.",
        source: "Skeen 1981, omitting the termination rule",
    }
}

type List = &'static [seedbed_common::BugInfo];

pub(crate) const OF_TWO_PHASE: List = BUGS.split_at(Bug::AcceptorSkipsSync as usize).0;
pub(crate) const OF_THREE_PHASE: List = BUGS.split_at(Bug::CommitsAfterRestart as usize).1;
pub(crate) const OF_PAXOS_COMMIT: List =
    BUGS.split_at(Bug::CommitsAfterRestart as usize).0.split_at(Bug::VoteBeforeSync as usize).1;
