//! Bugs that `params.bug` plants, one at a time, and their longer code.

use super::stripe::Stripe;

seedbed_common::bugs! {
    FragmentNotSynced = "fragment-not-synced" breaks "fragments-durable" {
        about: "A D server acknowledges a fragment before it is on the disk.",
        source: "Pillai et al., OSDI 2014",
    }
    LastFragmentSkipped = "last-fragment-skipped" breaks "fragments-durable" {
        about: "The library names a stripe in its row without waiting for the slowest D server.",
        source: "a mutation of this protocol",
    }
    SurvivorsMisplaced = "survivors-misplaced" breaks "appends-kept" {
        about: "The decoder takes the surviving fragments for the first ones of the stripe.",
        source: "Reed and Solomon 1960, omitting the positions",
    }
    ReadsWithoutBackoff = "reads-without-backoff" breaks "measure" {
        about: "A read repeats its requests at a fixed rate, which keeps a busy disk overloaded.",
        source: "a mutation of this protocol",
    }
    RepairsTooLate = "repairs-too-late" breaks "rebuilt" {
        about: "The custodian repairs a stripe only when one more failure would destroy it.",
        source: "a mutation of this protocol",
    }
}

/// `survivors-misplaced`: the index under which the decoder files a parity fragment.
pub(super) fn first_missing_index(stripe: &Stripe) -> u8 {
    (0..stripe.extent.data).find(|index| !stripe.knows(*index)).unwrap_or_default()
}
