//! Published bugs that `params.bug` plants, one at a time.

use seedbed_common::bugs;

bugs! {
    TakesOver = "takes-over" breaks "merge-is-join" {
        about: "A host overwrites its state with a received one instead of merging the two.",
        source: "a common mistake: assignment in place of merge",
    }
    AnswersBeforeDisk = "answers-before-disk" breaks "all-counted" {
        about: "An update is acknowledged before it is durable, so a crash can lose it.",
        source: "Almeida et al. 2018, algorithm 2: durable state, left out",
    }
    OneNameForAllLives = "one-name-for-all-lives" breaks "nothing-lost" {
        about: "A restarted host keeps its replica id and reuses sequence numbers that its disk \
             lost. Other hosts ignore the new updates as duplicates.",
        source: "basho/riak_dt#79 (an actor loses its own history)",
    }
    SkipsDelta = "skips-delta" breaks "deltas-suffice" {
        about: "A host leaves out the first unacknowledged delta. Only a transfer of the full \
             state repairs the gap.",
        source: "a common mistake: an interval that is off by one",
    }
}
