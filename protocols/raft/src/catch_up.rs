//! When a learner has caught up, and may become a voter (thesis, section 4.2.1).
//!
//! While clients write, a distant learner never has all committed entries: the nearer voters commit
//! more before its reply arrives. The leader therefore replicates in *rounds*. Each round covers
//! the entries that the leader had at its start. If one takes less than an election timeout, then
//! so few entries are left that the new voter cannot hold up the cluster for long.

use std::time::Duration;

use crate::log::Index;

/// The round in which a learner is. Times are on the leader's monotonic clock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CatchUp {
    /// The round ends when the learner has this index.
    last_index: Index,
    started_at: Duration,
    /// Whether the previous round took less than an election timeout.
    was_previous_short: bool,
}

impl CatchUp {
    /// Starts the first round.
    pub(crate) fn new(last_index: Index, now: Duration) -> CatchUp {
        CatchUp { last_index, started_at: now, was_previous_short: false }
    }

    /// Starts the next round, up to the leader's `last_index`, if the learner has completed this
    /// one. Returns whether the learner has caught up.
    pub(crate) fn advance(
        &mut self,
        matched: Index,
        last_index: Index,
        now: Duration,
        timeout: Duration,
    ) -> bool {
        if matched >= self.last_index {
            let was_previous_short = now - self.started_at < timeout;
            *self = CatchUp { last_index, started_at: now, was_previous_short };
        }
        // The learner may have failed since, while the change waited for another one.
        self.was_previous_short && now - self.started_at < timeout
    }
}

#[test]
fn a_learner_has_caught_up_after_a_round_that_is_shorter_than_the_timeout() {
    let at = Duration::from_millis;
    let timeout = at(300);
    let mut catch_up = CatchUp::new(1_000, at(0));
    assert!(!catch_up.advance(999, 1_100, at(100), timeout), "the first round is not over");
    assert!(!catch_up.advance(1_000, 1_400, at(400), timeout), "it took too long");
    assert!(catch_up.advance(1_400, 1_500, at(500), timeout), "it need not have all entries");
    assert!(!catch_up.advance(1_400, 1_900, at(800), timeout), "it has stopped answering");
}
