//! Bugs that `params.bug` plants, one at a time.

use seedbed_common::{BugInfo, bugs};

// The order matters: only Ben-Or has the first bug.
bugs! {
    MajorityOfReceived = "majority-of-received" breaks "one-proposal-per-round" {
        about: "A host proposes a majority of the reports that it received, not of all hosts.",
        source: "Ben-Or 1983, with n - f in place of n",
    }
    OtherRoundsCounted = "other-rounds-counted" breaks "phase-quorum" {
        about: "A host counts proposals from other rounds.",
        source: "Ben-Or 1983, omitting the round number",
    }
    DecidesWithF = "decides-with-f" breaks "phase-quorum" {
        about: "A host decides with f proposals of a value instead of f + 1.",
        source: "Ben-Or 1983, with >= in place of >",
    }
    ProposalNotAdopted = "proposal-not-adopted" breaks "agreement" {
        about: "A host keeps its estimate although it has seen a proposal.",
        source: "Ben-Or 1983, omitting the adoption",
    }
    SilentAfterDeciding = "silent-after-deciding" breaks "clients-finished" {
        about: "A host stops sending when it decides, so the others lack a quorum.",
        source: "Aguilera and Toueg, The correctness proof of Ben-Or's algorithm (2012)",
    }
}

/// The bugs of `rotating-coordinator`: all but the one in Ben-Or's phase 1.
pub(crate) const OF_ROTATING_COORDINATOR: &[BugInfo] =
    BUGS.split_at(Bug::OtherRoundsCounted as usize).1;
