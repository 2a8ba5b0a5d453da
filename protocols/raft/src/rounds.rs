//! Heartbeat rounds, with which a leader confirms that it still leads (thesis, section 6.4).

use std::collections::VecDeque;
use std::time::Duration;

use serde::Serialize;

/// While fewer rounds than this are open, each read starts its own.
const OPEN_ROUNDS_UNSHARED: usize = 8;
/// Beyond that, reads share this many rounds per round trip. With a single one, a read would wait
/// for half of another round trip on average.
const ROUNDS_PER_ROUND_TRIP: u32 = 32;

/// The heartbeat rounds of one term. Times are on the leader's monotonic clock.
///
/// Every AppendEntries carries the current round number, and the reply echoes it. Replies from a
/// quorum prove that no newer leader existed when that round started. Reads, leases and
/// `check_quorum` rely on this.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Rounds {
    /// The number of the latest round.
    current: u64,
    /// The unconfirmed rounds, oldest first.
    open: VecDeque<OpenRound>,
    /// The latest round that a quorum has acknowledged, or 0.
    confirmed: u64,
    /// The start time of that round.
    confirmed_at: Duration,
    /// The time that it took.
    #[serde(skip)]
    round_trip: Duration,
}

#[derive(Clone, Copy, Debug, Serialize)]
struct OpenRound {
    number: u64,
    started_at: Duration,
}

impl Rounds {
    /// Starts tracking rounds for a leader elected at time `now`. The election itself counts as
    /// contact with a quorum.
    pub(crate) fn new(now: Duration) -> Self {
        let open = VecDeque::new();
        Rounds { current: 0, open, confirmed: 0, confirmed_at: now, round_trip: Duration::ZERO }
    }

    #[inline]
    pub(crate) fn current(&self) -> u64 {
        self.current
    }

    pub(crate) fn confirmed(&self) -> u64 {
        self.confirmed
    }

    /// The start time of the latest confirmed round. No newer leader existed at that time.
    pub(crate) fn confirmed_at(&self) -> Duration {
        self.confirmed_at
    }

    /// Begins the next round. A round that is older than `timeout` can neither grant a lease nor
    /// keep the leader in office, so its start time is dropped. A bound on the number of rounds
    /// would instead drop those that a busy leader is about to confirm.
    pub(crate) fn begin(&mut self, now: Duration, timeout: Duration) {
        self.current += 1;
        while self.open.pop_front_if(|oldest| now - oldest.started_at > timeout).is_some() {}
        self.open.push_back(OpenRound { number: self.current, started_at: now });
    }

    /// How long a read should wait for its round, so that later reads can share it.
    pub(crate) fn time_until_next(&self, now: Duration) -> Duration {
        match self.open.back() {
            Some(latest) if self.open.len() >= OPEN_ROUNDS_UNSHARED => {
                let due = latest.started_at + self.round_trip / ROUNDS_PER_ROUND_TRIP;
                due.saturating_sub(now)
            }
            _ => Duration::ZERO,
        }
    }

    /// Records that a quorum has acknowledged `round`. Returns whether the confirmed round
    /// advanced.
    pub(crate) fn confirm(&mut self, round: u64, now: Duration) -> bool {
        while let Some(oldest) = self.open.pop_front_if(|oldest| oldest.number <= round) {
            self.confirmed_at = oldest.started_at;
            self.round_trip = now - oldest.started_at;
        }
        let has_advanced = round > self.confirmed;
        self.confirmed = self.confirmed.max(round);
        has_advanced
    }

    /// For a planted bug: keeps only the latest `count` open rounds.
    pub(crate) fn keep_latest(&mut self, count: usize) {
        self.open.drain(..self.open.len().saturating_sub(count));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_millis(300);

    fn at(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    #[test]
    fn a_round_confirms_its_start_time() {
        let mut rounds = Rounds::new(at(5));
        for (number, millis) in [(1, 10), (2, 20), (3, 30)] {
            rounds.begin(at(millis), TIMEOUT);
            assert_eq!(rounds.current(), number);
        }
        assert_eq!((rounds.confirmed(), rounds.confirmed_at()), (0, at(5)));
        assert!(rounds.confirm(2, at(40)));
        assert_eq!((rounds.confirmed(), rounds.confirmed_at()), (2, at(20)));
        assert!(!rounds.confirm(1, at(41)) && !rounds.confirm(2, at(42)));
        assert_eq!((rounds.confirmed(), rounds.confirmed_at()), (2, at(20)));
    }

    #[test]
    fn only_rounds_older_than_the_timeout_are_dropped() {
        let mut rounds = Rounds::new(Duration::ZERO);
        for millis in 1..=5_000 {
            rounds.begin(at(millis), TIMEOUT);
        }
        assert_eq!(rounds.open.len(), 301);
        assert!(rounds.confirm(4_700, at(5_000)));
        assert_eq!(rounds.confirmed_at(), at(4_700));
    }

    #[test]
    fn reads_share_a_round_only_while_many_are_open() {
        let mut rounds = Rounds::new(Duration::ZERO);
        rounds.begin(at(0), TIMEOUT);
        rounds.confirm(1, at(64));
        for _ in 0..OPEN_ROUNDS_UNSHARED {
            assert_eq!(rounds.time_until_next(at(100)), Duration::ZERO);
            rounds.begin(at(100), TIMEOUT);
        }
        assert_eq!(rounds.time_until_next(at(100)), at(2));
        assert_eq!(rounds.time_until_next(at(103)), Duration::ZERO);
    }
}
