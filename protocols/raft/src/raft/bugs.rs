//! Published bugs that `params.bug` plants, one at a time.

use seedbed_services::planted::bugs;

bugs! {
    // Elections.
    VoteNotPersisted = "vote-not-persisted" breaks "persist-before-send" {
        about: "A vote is granted without writing it to the disk; only the term is.",
        source: "robustmq/robustmq#2039",
    }
    SameTermStepDownClearsVote = "same-term-step-down-clears-vote" breaks "one-vote" {
        about: "A candidate that yields to a leader of its own term forgets whom it voted for.",
        source: "ktoso/akka-raft#56, microsoft/CCF#8094",
    }
    StaleVoteCounted = "stale-vote-counted" breaks "election-safety" {
        about: "A candidate counts a granted vote without looking at its term.",
        source: "xnnyygn/xraft#33, andreev-io/little-raft#44",
    }
    VoteReplyCountedTwice = "vote-reply-counted-twice" breaks "election-safety" {
        about: "Votes are tallied as a number, not as a set of voters: a duplicate counts.",
        source: "xnnyygn/xraft#27, microsoft/coyote-samples#8",
    }
    ElectionRestrictionByLength = "election-restriction-by-length" breaks "leader-completeness" {
        about: "A voter compares the lengths of the logs, not the terms of their last entries.",
        source: "the paper, section 5.4.1, with the comparison left out",
    }
    BothLogEndsCompared = "both-log-ends-compared" breaks "clients-finished" {
        about: "A voter asks that both the term and the index of the candidate's last entry are \
                as high as its own: two hosts may refuse each other for ever.",
        source: "openraft, change log a48a3282",
    }
    PreVoteHidesTerm = "pre-vote-hides-term" breaks "clients-finished" {
        about: "Neither the questions before an election nor their refusals tell of a higher term: \
                a host that lags never learns.",
        source: "etcd-io/etcd#8243, #8501; openraft#1796",
    }
    CandidatesDeposeLeaders = "candidates-depose-leaders" breaks "expect-leader" {
        about: "Candidates are heard although a leader is there, and nobody asks before an \
                election.",
        source: "logcabin/logcabin#56, hashicorp/raft#524, #526",
    }
    StaleAppendResetsTimer = "stale-append-resets-timer" breaks "clients-finished" {
        about: "Appends of an earlier term keep a follower from an election.",
        source: "resetius/miniraft-cpp#28",
    }
    LeaderIgnoresHigherTerm = "leader-ignores-higher-term" breaks "clients-finished" {
        about: "A leader does not look at the term of an answer: a host with a higher one never \
                follows it.",
        source: "uwplse/verdi-raft#29, matrixarkai/TemporalStore#116",
    }
    DeafLeaderStays = "deaf-leader-stays" breaks "clients-finished" {
        about: "A leader that nobody answers stays in office.",
        source: "RedisLabs/raft#24",
    }
    StalledLeaderStays = "stalled-leader-stays" breaks "agree" {
        about: "A leader whose disk hangs keeps sending heartbeats, so no election starts.",
        source: "hashicorp/raft#503",
    }
    // Commitment.
    PriorTermCommit = "prior-term-commit" breaks "commit-rule" {
        about: "A leader commits entries of earlier terms by counting replicas.",
        source: "logcabin/logcabin#44, canonical/raft#220, async-raft#108, nats-server#7955",
    }
    CommitBeyondLastNewEntry = "commit-beyond-last-new-entry" breaks "committed-prefix" {
        about: "A follower commits up to the end of its own log instead of the last entry that \
                the message has shown to match.",
        source: "atomix/copycat#265, scylladb/scylladb#9965",
    }
    CommitRegresses = "commit-regresses" breaks "monotone" {
        about: "A follower takes over the leader's commit index even if its own is higher.",
        source: "bakwc/PySyncObj#166",
    }
    CommitByHalf = "commit-by-half" breaks "electable" {
        about: "A leader commits with half of the hosts instead of a majority.",
        source: "openraft change-log d60f1e85 (there in the read path)",
    }
    AppliesUncommitted = "applies-uncommitted" breaks "state-machine-safety" {
        about: "A follower applies entries when it appends them.",
        source: "the paper, section 5.3: applied once committed, left out",
    }
    CommitStopsAtOlderTerm = "commit-stops-at-older-term" breaks "clients-finished" {
        about: "A leader looks for what to commit from its commit index on, and stops at the \
                first entry of an earlier term.",
        source: "zhebrak/raftos#30",
    }
    // Replication.
    MatchingSuffixErased = "matching-suffix-erased" breaks "quorum-log" {
        about: "A follower cuts its log after prev_index before it appends, also where the logs \
                agree.",
        source: "zhebrak/raftos#26, microsoft/CCF#5991",
    }
    ConflictKeepsTail = "conflict-keeps-tail" breaks "log-matching" {
        about: "A follower overwrites conflicting entries in place and keeps what follows them.",
        source: "mofa-org/mofa#1150",
    }
    MatchFromOwnLastIndex = "match-from-own-last-index" breaks "progress-truth" {
        about: "A leader takes a success to mean that the follower has its whole log.",
        source: "zhebrak/raftos#25, bakwc/PySyncObj#167",
    }
    MatchRegresses = "match-regresses" breaks "monotone" {
        about: "A leader believes a late answer, and forgets how far the follower already was.",
        source: "zhebrak/raftos#25, without the maximum",
    }
    DeposedLeaderStampsNewTerm = "deposed-leader-stamps-new-term" breaks "log-matching" {
        about: "A leader that learns of a higher term still appends an entry, with that term.",
        source: "hashicorp/raft#695, camunda/camunda#5360, eliben/raft#13",
    }
    StaleAppendAccepted = "stale-append-accepted" breaks "leader-append-only" {
        about: "Entries of a leader of an earlier term are taken, even by a leader.",
        source: "the paper, figure 2, AppendEntries rule 1, left out",
    }
    ProgressSurvivesLeadership = "progress-survives-leadership" breaks "progress-truth" {
        about: "A new leader believes of its followers what it believed when it led before.",
        source: "atomix/copycat#29",
    }
    AckOwnLastIndex = "ack-own-last-index" breaks "committed-prefix" {
        about: "A follower acknowledges its whole log, not what the message has shown to match.",
        source: "rabbitmq/ra#637",
    }
    BackUpIgnoresHint = "back-up-ignores-hint" breaks "clients-finished" {
        about: "A leader goes back one entry at a time, whatever the follower says.",
        source: "openraft, change log 6d53aa12; RedisLabs/raft#58",
    }
    // Snapshots.
    InstallErasesSuffix = "install-erases-suffix" breaks "committed-prefix" {
        about: "A snapshot from the leader replaces entries behind its end as well.",
        source: "camunda/camunda#6092",
    }
    InstallRollsBack = "install-rolls-back" breaks "monotone" {
        about: "An old snapshot that comes late replaces a newer state.",
        source: "the paper, section 7, without looking at the index; the trigger is \
                 camunda/camunda#14367",
    }
    CompactedIsConflict = "compacted-is-conflict" breaks "committed-prefix" {
        about: "An append behind an entry that is in the snapshot already is refused, and the log \
                is thrown away.",
        source: "databendlabs/openraft#511",
    }
    SnapshotOfUncommitted = "snapshot-of-uncommitted" breaks "electable" {
        about: "A snapshot takes all that is in the log, committed or not.",
        source: "the paper, section 7: a snapshot covers just the committed entries, left out",
    }
    SnapshotWithLatestMembers = "snapshot-with-latest-members" breaks "snapshot-truth" {
        about: "A snapshot holds the latest configuration in the log, not the one as of its end.",
        source: "the paper, section 7: the latest configuration as of the last included index",
    }
    LogCutBeforeSnapshot = "log-cut-before-snapshot" breaks "progress-truth" {
        about: "Entries are removed before the snapshot that covers them is durable.",
        source: "baidu/braft, commit 10cd9e3",
    }
    SnapshotRenamedBeforeSync = "snapshot-renamed-before-sync" breaks "snapshot-truth" {
        about: "A snapshot gets its name, and the old one goes, while it is in the cache.",
        source: "Pillai et al., OSDI 2014, section 4",
    }
    // Members.
    JointDecidedByUnion = "joint-decided-by-union" breaks "quorum-log" {
        about: "On the way between two configurations, a majority of all hosts together decides.",
        source: "async-raft/async-raft#62",
    }
    ChangeBeforeOwnCommit = "change-before-own-commit" breaks "members-change-in-order" {
        about: "A leader begins a change before it has committed an entry of its term.",
        source: "Ongaro, raft-dev, July 2015; hydro-project/hydro#3192, atomix/copycat#23",
    }
    ChangesOverlap = "changes-overlap" breaks "members-change-in-order" {
        about: "A leader begins a change before the last one is committed.",
        source: "the thesis, section 4.1: at most one uncommitted change, left out",
    }
    RemovedMembersStay = "removed-members-stay" breaks "members-from-log" {
        about: "A configuration goes on to count although its entry was removed from the log.",
        source: "andrewjstone/rafter#34, canonical/raft#323",
    }
    RemovedTooEarly = "removed-too-early" breaks "agree" {
        about: "A host whose removal is not committed calls no elections, though only it has the \
                entry that removes it.",
        source: "the thesis, section 4.2.2 and figure 4.6, left out",
    }
    LearnerRefusesToVote = "learner-refuses-to-vote" breaks "agree" {
        about: "A host that has not heard of its promotion yet gives no vote.",
        source: "tikv/raft-rs#57, etcd-io/etcd#10998",
    }
    // Reads.
    ReadBeforeOwnCommit = "read-before-own-commit" breaks "log-consistent" {
        about: "A new leader answers reads before it has committed an entry of its term.",
        source: "etcd-io/etcd#7331, RedisLabs/redisraft#22, tikv/tikv#9240",
    }
    ReadWithoutRound = "read-without-round" breaks "log-consistent" {
        about: "A leader answers reads without asking whether it still is one.",
        source: "deventlab/d-engine#381",
    }
    StaleRoundConfirmed = "stale-round-confirmed" breaks "lease-disjoint" {
        about: "The answer to an append of an earlier term confirms a round of the sender's new \
                leadership.",
        source: "this project: seed 360 of three hectic hosts with leases",
    }
    LeaseOfLongestTimeout = "lease-of-longest-timeout" breaks "lease-disjoint" {
        about: "A lease lasts as long as the longest election timeout.",
        source: "tikv/tikv#964, sofastack/sofa-jraft#34",
    }
    LeaseKeptInHandover = "lease-kept-in-handover" breaks "lease-disjoint" {
        about: "A leader that has called its successor goes on to rely on its lease.",
        source: "tikv/tikv#1593, tikv/raft-rs#234, etcd-io/etcd#12704",
    }
    LeaseForgottenByRestart = "lease-forgotten-by-restart" breaks "lease-disjoint" {
        about: "A host that restarts votes at once, although a lease may rest on its silence.",
        source: "the thesis, section 6.4.1: a lease rests on followers that remember",
    }
    HandoverWithoutEnd = "handover-without-end" breaks "agree" {
        about: "A leader whose successor does not answer takes no more requests.",
        source: "the thesis, section 3.10: the transfer is given up after an election timeout, \
                 left out",
    }
    // Disks.
    AckBeforeSync = "ack-before-sync" breaks "persist-before-send" {
        about: "A follower acknowledges entries that are still in its cache.",
        source: "nats-io/nats-server#7564, hiqlite#361, tikv/tikv#994",
    }
    LeaderCountsItselfEarly = "leader-counts-itself-early" breaks "persist-before-send" {
        about: "A leader counts itself before its own disk has the entry.",
        source: "nats-io/nats-server#7567, goraft#150",
    }
    TornTailNotCut = "torn-tail-not-cut" breaks "persist-before-send" {
        about: "Recovery stops at a torn record but leaves it in the file; later records land \
                behind it.",
        source: "amelielabs/amelie#17",
    }
    FollowerWritesNothing = "follower-writes-nothing" breaks "persist-before-send" {
        about: "A follower acknowledges entries that it keeps in memory only.",
        source: "RedisLabs/redisraft#14",
    }
    NamesNotSynced = "names-not-synced" breaks "persist-before-send" {
        about: "Only the data of a log file is synced, not its name: a new file vanishes as a \
                whole.",
        source: "mongodb-partners/mongo-rocks#35, baidu/ins#32",
    }
    SyncErrorRetried = "sync-error-retried" breaks "persist-before-send" {
        about: "A failed sync is tried again, and the second success is believed.",
        source: "Rebello et al., USENIX ATC 2020 (fsyncgate)",
    }
    FailedWriteTakenBack = "failed-write-taken-back" breaks "persist-before-send" {
        about: "A leader whose disk refuses an entry takes it back, after its followers have got \
                it.",
        source: "canonical/raft#320",
    }
    DamageIsEndOfLog = "damage-is-end-of-log" breaks "quorum-log" {
        about: "A bad record is taken for the end of the log, wherever it is.",
        source: "camunda/camunda#6098, nats-io/nats-server#7549; Alagappan et al., FAST 2018",
    }
    TornTailIsDamage = "torn-tail-is-damage" breaks "clients-finished" {
        about: "A host whose last record was torn by a crash refuses to start.",
        source: "asonnino/mysticeti#219",
    }
    DamagedLogStartsEmpty = "damaged-log-starts-empty" breaks "quorum-log" {
        about: "A host whose log is damaged begins with an empty one, and votes.",
        source: "nats-io/nats-server#7587",
    }
    // Clients.
    AnswersOnAppend = "answers-on-append" breaks "log-consistent" {
        about: "A client is answered when its entry is appended, not when it is committed.",
        source: "the paper, section 5.3: applied before the client is answered, left out",
    }
    WaitersByIndex = "waiters-by-index" breaks "log-consistent" {
        about: "Clients that wait at a deposed leader are told ok when any entry is committed at \
                their index.",
        source: "a known trap of course implementations of Raft",
    }
    DeposedOperationsFailed = "deposed-operations-failed" breaks "log-consistent" {
        about: "A deposed leader tells its clients that their operations never took place.",
        source: "Jepsen, Redis-Raft 1b3fbf6 (aborted reads)",
    }
    IndexFromZero = "index-from-zero" breaks "log-consistent" {
        about: "Clients are told indices that count from 0.",
        source: "an off-by-one, for the checker's sake",
    }
    NoopReadAsCommand = "noop-read-as-command" breaks "log-consistent" {
        about: "A read shows a leader's no-op as if it were a command, number 0.",
        source: "an encoding without an empty entry, for the checker's sake",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_names_each_bug_as_scenarios_do() {
        for (place, bug) in Bug::ALL.iter().enumerate() {
            assert_eq!(serde_json::to_value(bug).expect("a name"), BUGS[place].name);
            assert_eq!(bug.name(), BUGS[place].name);
        }
    }
}
