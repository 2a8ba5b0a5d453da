//! Published bugs that `params.bug` plants, one at a time.

use seedbed_services::planted::bugs;

bugs! {
    VersionKept = "version-kept" breaks "stale-not-named" {
        about: "A new lease comes without a new version of the chunk: who has missed changes does \
                not look it.",
        source: "the paper, section 4.5, left out",
    }
    VersionLoggedFirst = "version-logged-first" breaks "last-replica-kept" {
        about: "The master logs a chunk's new version before the replicas have it. After a crash \
                in between, it deletes all replicas as stale.",
        source: "lizardfs/lizardfs#338",
    }
    AnyReplicaTaken = "any-replica-taken" breaks "stale-not-named" {
        about: "The master takes every replica that a chunkserver reports, whatever its version.",
        source: "the paper, section 4.5: stale replicas are as good as none",
    }
    PrimaryAlone = "primary-alone" breaks "appends-everywhere" {
        about: "The primary answers when it has carried out a change itself, and does not care who \
                else has.",
        source: "the paper, section 3.1, step 7, left out",
    }
    LeaseNotWaitedOut = "lease-not-waited-out" breaks "one-primary" {
        about: "A master that restarts gives out leases at once, although those of its earlier \
                life may still hold.",
        source: "the paper, section 3.1, with a crash in the middle",
    }
    VersionNotCompared = "version-not-compared" breaks "appends-everywhere" {
        about: "A replica carries out what a primary of an earlier version tells it, and that one \
                takes it for done.",
        source: "apache/hadoop#8334 (HDFS-17850)",
    }
    LateReportDeletes = "late-report-deletes" breaks "last-replica-kept" {
        about: "The master finds a stale replica in a report that has been long on the way, and \
                has the chunkserver delete the new one that it has got since.",
        source: "apache/hadoop#5583 (HDFS-16987)",
    }
    AnswersBeforeLog = "answers-before-log" breaks "names-durable" {
        about: "The master answers before the change of its names is on a disk.",
        source: "the paper, section 2.6.3, left out",
    }
    TrimsByRoom = "trims-by-room" breaks "last-replica-kept" {
        about: "Of too many replicas the one on the fullest disk goes, and nobody asks which of \
                them are any good.",
        source: "the paper, section 4.3, taken by the letter",
    }
    ChecksumsIgnored = "checksums-ignored" breaks "records-sound" {
        about: "A chunkserver reads without looking at checksums.",
        source: "the paper, section 5.2, left out",
    }
}
