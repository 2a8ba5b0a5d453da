//! Bugs that `params.bug` plants, one at a time.

pub(crate) mod hat {
    seedbed_common::bugs! {
        WritesNotBuffered = "writes-not-buffered" breaks "read-committed" {
            about: "A coordinator sends each write at once, before the transaction commits.",
            source: "Bailis et al., VLDB 2014, section 5.1.1, omitting the buffer",
        }
        RevealedEarly = "revealed-early" breaks "monotonic-atomic-view" {
            about: "A replica reveals a write before all replicas have its siblings.",
            source: "Bailis et al., VLDB 2014, section 5.1.2, omitting the pending set",
        }
        NoLowerBound = "no-lower-bound" breaks "monotonic-atomic-view" {
            about: "A read does not ask for the siblings of the writes that it has seen.",
            source: "Bailis et al., VLDB 2014, appendix B, omitting `required`",
        }
        CutOnlyForValues = "cut-only-for-values" breaks "item-cut" {
            about: "A transaction remembers the values that it has read, but not missing keys.",
            source: "a cache that does not store negative results",
        }
    }
}

pub(crate) mod ramp {
    seedbed_common::bugs! {
        CommitsAfterOneAck = "commits-after-one-ack" breaks "writes-kept" {
            about: "A writer commits before all partitions have prepared.",
            source: "RAMP, algorithm 1, omitting the wait between the rounds",
        }
        NoSecondRound = "no-second-round" breaks "read-atomic" {
            about: "A reader returns the first round, although it lacks a sibling.",
            source: "RAMP, algorithm 1, omitting the repair of the read",
        }
        PrepareNotSynced = "prepare-not-synced" breaks "writes-kept" {
            about: "A partition acknowledges `prepare` before the versions are on disk.",
            source: "RAMP, section 4.6, omitting the durable prepare",
        }
        TerminatesAlone = "terminates-alone" breaks "read-atomic" {
            about: "A partition commits a stalled write without asking the other partitions.",
            source: "RAMP, section 4.6, omitting cooperative termination",
        }
    }
}
