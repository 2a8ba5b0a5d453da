//! Bugs that `params.bug` plants, one at a time. The code without its `planted!` lines is the
//! correct algorithm.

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
    ReadStampsIgnored = "read-stamps-ignored" breaks "stamps-ordered" {
        about: "A coordinator with a slow clock stamps a write below the version that it has read.",
        source: "Lamport 1978, omitting rule IR2",
    }
    TerminatesAlone = "terminates-alone" breaks "read-atomic" {
        about: "A partition commits a stalled write without asking the other partitions.",
        source: "RAMP, section 4.6, omitting cooperative termination",
    }
}
