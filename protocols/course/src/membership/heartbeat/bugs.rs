//! Published bugs that `params.bug` plants, one at a time.

use seedbed_common::bugs;

bugs! {
    CountsFromZero = "counts-from-zero" breaks "membership-agrees" {
        about: "A restarted member counts its heartbeats from 0. The others ignore it because \
             they have seen a higher count.",
        source: "edwardcapriolo/gossip#15",
    }
    ForgetsAtOnce = "forgets-at-once" breaks "no-resurrection" {
        about: "Dead members are forgotten immediately, so stale gossip brings them back.",
        source: "van Renesse et al. 1998, section 3: the cleanup timeout, left out",
    }
    StaleCountRenews = "stale-count-renews" breaks "no-resurrection" {
        about: "A count that has not grown renews the timeout, so gossip keeps a crashed member \
             alive.",
        source: "van Renesse et al. 1998, section 2: the comparison of counters, left out",
    }
}
