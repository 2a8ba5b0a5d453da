//! Published bugs that `params.bug` plants, one at a time.

use seedbed_common::bugs;

bugs! {
    NoKeepers = "no-keepers" breaks "nothing-revived" {
        about: "Death certificates expire on all hosts. A host that was unreachable for longer \
             brings the withdrawn value back.",
        source: "scylladb/scylladb#3560; quickwit-oss/chitchat#122",
    }
    LearnsWithdrawn = "learns-withdrawn" breaks "withdrawn-not-known" {
        about: "A host accepts a value although it has a death certificate for that value.",
        source: "Demers et al. 1987, section 2: certificates cancel old copies, left out",
    }
}
