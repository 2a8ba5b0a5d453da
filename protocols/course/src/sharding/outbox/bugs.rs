//! Bugs that `params.bug` plants, one at a time. The code without its `planted!` lines is the
//! correct algorithm.

use super::entity::LocalTransaction;

seedbed_common::bugs! {
    ReserveNotDeduplicated = "reserve-not-deduplicated" breaks "activities-advance" {
        about: "An entity forgets a transaction when it ends, so a late `reserve` reserves again.",
        source: "Helland 2007, omitting the activities",
    }
    EarlyCancelIgnored = "early-cancel-ignored" breaks "activities-advance" {
        about: "An entity ignores a `cancel` that arrives before its `reserve`.",
        source: "Helland 2007, assuming ordered messages",
    }
    ReadsNotReserved = "reads-not-reserved" breaks "no-write-skew" {
        about: "A reservation covers only the written keys.",
        source: "Berenson et al., SIGMOD 1995, anomaly A5B",
    }
    MessagesNotStored = "messages-not-stored" breaks "all-settled" {
        about: "The origin sends `confirm` and `cancel` once, without putting them into its \
                outbox.",
        source: "Helland 2007, omitting the transactional queue",
    }
}

impl LocalTransaction<'_> {
    /// `reserve-not-deduplicated` and `early-cancel-ignored`: a later `reserve` looks new.
    pub(super) fn forget_activity(&mut self) {
        self.entity.activities.remove(&self.tx);
    }

    /// `messages-not-stored`: the messages leave once, and the leader never repeats them.
    pub(super) fn forget_messages(&mut self) {
        self.entity.outbox.retain(|address, _| address.tx != self.tx);
    }
}
