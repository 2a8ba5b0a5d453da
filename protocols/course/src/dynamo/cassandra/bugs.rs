//! Bugs that `params.bug` plants, one at a time.

use seedbed_common::bugs;

bugs! {
    TombstonesPurgedAtOnce = "tombstones-purged-at-once" breaks "nothing-revived" {
        about: "A compaction ignores the grace period, so repair brings deleted values back.",
        source: "after scylladb#3560, where a purged tombstone no longer covers its data",
    }
    TiesKeepOwnValue = "ties-keep-own-value" breaks "replicas-converged" {
        about: "If two timestamps are equal, each replica keeps the value that it got first.",
        source: "Cassandra's reconciliation of cells, omitting the comparison of values",
    }
    MajorityOfLiveReplicas = "majority-of-live-replicas" breaks "reply-quorum" {
        about: "A coordinator waits for a majority of the replicas that seem up.",
        source: "the live replicas in place of the replication factor",
    }
    NackCounted = "nack-counted" breaks "reply-quorum" {
        about: "A coordinator counts a `nack` toward the quorum of a Paxos phase.",
        source: "a count of all replies in place of the positive ones",
    }
    ReadWithoutProposal = "read-without-proposal" breaks "ask" {
        about: "A serial read replies without a proposal, so an older one can still succeed.",
        source: "CASSANDRA-12126; scylladb#6299",
    }
    UnfinishedIgnored = "unfinished-ignored" breaks "linearizable" {
        about: "A coordinator ignores a proposal that was accepted but not committed.",
        source: "Paxos Made Simple, section 2.2, omitting the adoption of a value",
    }
    CommitNotRepaired = "commit-not-repaired" breaks "linearizable" {
        about: "A coordinator proposes although the last commit has not reached a quorum.",
        source: "Cassandra's Paxos, omitting the repair of the most recent commit",
    }
    NoHintAfterTimeout = "no-hint-after-timeout" breaks "replicas-converged" {
        about: "A coordinator keeps hints only for replicas that seem down, not for silent ones.",
        source: "Cassandra's hinted handoff, omitting the hints at a timeout",
    }
}
