//! Published bugs that `params.bug` plants, one at a time.

use seedbed_common::bugs;

bugs! {
    VersionKept = "version-kept" breaks "stale-not-named" {
        about: "A new lease does not increase the chunk version, so stale replicas look current.",
        source: "the paper, section 4.5, left out",
    }
    VersionLoggedFirst = "version-logged-first" breaks "last-replica-kept" {
        about: "The master logs a chunk's new version before the replicas have it. After a crash \
                in between, it deletes all replicas as stale.",
        source: "lizardfs/lizardfs#338",
    }
    AnyReplicaTaken = "any-replica-taken" breaks "stale-not-named" {
        about: "The master accepts every reported replica, regardless of its version.",
        source: "the paper, section 4.5: stale replica detection, left out",
    }
    PrimaryAlone = "primary-alone" breaks "appends-everywhere" {
        about: "The primary acknowledges a mutation without waiting for the secondaries.",
        source: "the paper, section 3.1, step 7, left out",
    }
    LeaseNotWaitedOut = "lease-not-waited-out" breaks "one-primary" {
        about: "A restarted master grants leases immediately, although earlier leases may still \
             be valid.",
        source: "the paper, section 3.1, with a crash in the middle",
    }
    VersionNotCompared = "version-not-compared" breaks "appends-everywhere" {
        about: "A replica applies mutations from the primary of an older version, which then \
             acknowledges them.",
        source: "apache/hadoop#8334 (HDFS-17850)",
    }
    LateReportDeletes = "late-report-deletes" breaks "last-replica-kept" {
        about: "A delayed report lists a stale replica. The master has it deleted, although a \
             current replica has replaced it since.",
        source: "apache/hadoop#5583 (HDFS-16987)",
    }
    AnswersBeforeLog = "answers-before-log" breaks "names-durable" {
        about: "The master acknowledges a namespace change before it is durable.",
        source: "the paper, section 2.6.3, left out",
    }
    TrimsByRoom = "trims-by-room" breaks "last-replica-kept" {
        about: "The master deletes excess replicas without checking that a good one remains.",
        source: "the paper, section 4.3, taken literally",
    }
    ChecksumsIgnored = "checksums-ignored" breaks "records-sound" {
        about: "A chunkserver does not verify checksums on reads.",
        source: "the paper, section 5.2, left out",
    }
}
