//! Published bugs that `params.bug` plants, one at a time, and the buggy code that does not fit in
//! a `planted!` line.

use std::ops::Range;

use seedbed_common::{Content, bugs};
use seedbed_mapreduce::directory::extents::{Extents, checksum};
use seedbed_sim::{DiskResult, NodeId};

use crate::gfs::master::Master;
use crate::gfs::message::{ChunkData, ChunkVersion};
use crate::gfs::namespace::{ChunkId, Version};
use crate::gfs::node::Ctx;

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
    DuplicateExecutedAgain = "duplicate-executed-again" breaks "names-kept" {
        about: "The master executes a delayed copy of a namespace request a second time.",
        source: "an earlier version of this master",
    }
    TrimsByRoom = "trims-by-room" breaks "last-replica-kept" {
        about: "The master deletes excess replicas without checking that a good one remains.",
        source: "the paper, section 4.3, taken literally",
    }
    ChecksumsIgnored = "checksums-ignored" breaks "records-sound" {
        about: "A chunkserver does not verify checksums on reads.",
        source: "the paper, section 5.2, left out",
    }
    TornCheckpointTrusted = "torn-checkpoint-trusted" breaks "checkpoint-durable" {
        about: "The master does not write a checkpoint whose file exists. If a crash has torn that \
                file, the master deletes the only copy of the namespace.",
        source: "an earlier version of this implementation",
    }
    SurvivorNotVerified = "survivor-not-verified" breaks "last-replica-kept" {
        about: "A corrupt replica accepts a lease that leaves the intact replicas out. The master \
                then deletes those as stale.",
        source: "an earlier version of this implementation",
    }
    PlacementNeedsAll = "placement-needs-all" breaks "ask" {
        about: "The master places no chunk while fewer chunkservers than `replicas` are alive.",
        source: "a mutant that generated sweeps once missed",
    }
    ClonesUnlimited = "clones-unlimited" breaks "node-panicked" {
        about: "The master starts all due clones at once, regardless of `clones`.",
        source: "a mutant that generated sweeps once missed",
    }
    CacheNeverExpires = "cache-never-expires" breaks "ask" {
        about: "A client keeps a chunk's location for ever, and may always read a stale replica.",
        source: "the paper, section 2.7.1, omitting the timeout of the cache",
    }
    CloneNotReported = "clone-not-reported" breaks "ask" {
        about: "Heartbeats omit a cloned replica, so a restarted master does not find it.",
        source: "a mutant that generated sweeps once missed",
    }
    SnapshotDoesNotWait = "snapshot-does-not-wait" breaks "snapshots-frozen" {
        about: "A snapshot does not wait for the end of the leases, so a primary changes the copy.",
        source: "the paper, section 3.4, omitting the wait for the revocation",
    }
    ShadowsNotAwaited = "shadows-not-awaited" breaks "shadows-current" {
        about: "The master acknowledges a change as soon as it is on its own disk.",
        source: "the paper, section 2.6.3, omitting the remote flush",
    }
    FailedReplicaRetried = "failed-replica-retried" breaks "ask" {
        about: "A client repeats a failed read at the same replica, because that is the nearest.",
        source: "the paper, section 5.2, omitting the change to another replica",
    }
    HoleEndsFile = "hole-ends-file" breaks "ask" {
        about: "A client takes a short chunk in the middle of a file for the end of the file.",
        source: "a mutant that generated sweeps once missed",
    }
}

impl Master {
    /// [`Bug::TrimsByRoom`]: spares only the first chunkserver, which may not have the chunk.
    pub(crate) fn discard_on_all_but_one_host(
        &mut self,
        ctx: &mut Ctx<'_>,
        chunk: ChunkId,
        version: Version,
    ) {
        let hosts: Vec<NodeId> = self.chunkservers.keys().copied().skip(1).collect();
        for host in hosts {
            self.discard_replica(ctx, host, ChunkVersion { chunk, version });
        }
    }
}

/// [`Bug::ChecksumsIgnored`]: recomputes the checksums from the disk, so that they always match.
pub(crate) fn read_unverified(
    ctx: &mut Ctx<'_>,
    file: &Extents,
    path: &str,
    range: Range<u64>,
) -> DiskResult<Option<ChunkData>> {
    let mut disk = ctx.disk();
    let log = disk.read(path)?.into_owned();
    let mut file = file.clone();
    for block in &mut file.blocks {
        if let Some(start) = block.log_offset {
            block.checksum = checksum(&log[start as usize..(start + block.len) as usize]);
        }
    }
    let content = file.read(&mut disk, path, range)?.unwrap_or(Content::empty());
    Ok(Some(ChunkData { content, chunk_len: file.len() }))
}
