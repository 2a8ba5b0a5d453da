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
    AgeFromArrival = "age-from-arrival" breaks "active_certificates" {
        about: "A host dates a death certificate from its arrival. Hosts then keep renewing the \
             certificates of each other.",
        source: "Demers et al. 1987, section 2: the timestamp of a certificate, left out",
    }
    StaleChecksum = "stale-checksum" breaks "nothing-revived" {
        about: "A deleted value stays in the checksum. Hosts with different values can then have \
             equal checksums.",
        source: "Demers et al. 1987, section 1.3: the update of the checksum, left out",
    }
    IgnoresFeedback = "ignores-feedback" breaks "rumor_residue" {
        about: "A contact counts as unnecessary although the partner needed the rumor, so rumors \
             die out early.",
        source: "Demers et al. 1987, section 1.4: feedback, left out",
    }
    LimitNeverResets = "limit-never-resets" breaks "reliability" {
        about: "A host counts its contacts since the boot instead of per cycle, and soon refuses \
             all rumors.",
        source: "a common mistake: a rate limit without a reset",
    }
    IgnoresDistance = "ignores-distance" breaks "message_distance" {
        about: "Rumors go to all hosts with equal probability despite `nearness`, which loads \
             the long links.",
        source: "Demers et al. 1987, section 3: the spatial distribution, left out",
    }
}
