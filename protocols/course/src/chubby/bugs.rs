//! Published bugs that `params.bug` plants, one at a time.

use std::time::Duration;

seedbed_common::bugs! {
    LeaseFromReply = "lease-from-reply" breaks "leases-respected" {
        about: "The library counts its lease from the arrival of the master's reply.",
        source: "the paper, section 2.8, omitting the time in flight",
    }
    OldLeasesIgnored = "old-leases-ignored" breaks "leases-respected" {
        about: "A new master expires every session that does not answer at once.",
        source: "the paper, section 2.9, omitting step 3",
    }
    WriteBeforeInvalidation = "write-before-invalidation" breaks "caches-current" {
        about: "The master sends its invalidations, but does not wait for their confirmation.",
        source: "the paper, section 2.7",
    }
    CoarseTimer = "coarse-timer" breaks "linearizable" {
        about: "The library measures its lease by counting timer ticks, which a pause delays.",
        source: "tikv/tikv#964",
    }
    SharedBesideExclusive = "shared-beside-exclusive" breaks "mutual-exclusion" {
        about: "A request in shared mode ignores the mode of the current holder.",
        source: "the paper, section 2.4",
    }
    DelayNotRenewed = "delay-not-renewed" breaks "locks-kept" {
        about: "A shared lock that loses a second holder keeps the lock-delay of the first.",
        source: "the paper, section 2.4; an earlier version of this protocol",
    }
    TokensIgnored = "tokens-ignored" breaks "fencing" {
        about: "The guarded store accepts every write, whatever its token.",
        source: "the paper, section 2.4; Kleppmann, How to do distributed locking, 2016",
    }
    GraceNeverEnds = "grace-never-ends" breaks "sessions_lost" {
        about: "A library that is cut off never gives up its session, so its calls block.",
        source: "the paper, section 2.8, omitting the end of the grace period",
    }
    OldEpochConfirms = "old-epoch-confirms" breaks "caches-current" {
        about: "A new master takes a keep-alive of the old epoch as proof of an empty cache.",
        source: "the paper, section 2.9, omitting the check of the epoch in step 6",
    }
    DeleteIgnoresLock = "delete-ignores-lock" breaks "locks-kept" {
        about: "A session deletes a file that another has locked. The holder loses its lock.",
        source: "the paper, section 2.4, omitting the check of the holders",
    }
}

/// `coarse-timer`: a clock that advances only when a timer fires. It stands still during a pause.
#[derive(Debug)]
pub(crate) struct TickClock {
    pub now: Duration,
}
