//! Suspected members and their deadlines.

use std::time::Duration;

use seedbed_sim::{NodeId, VecSet};
use serde::Serialize;

use seedbed_common::parts::host_map::HostMap;
use seedbed_common::parts::logarithm::log2;

/// The number of confirmations that reduces the timeout to its minimum (K in Lifeguard).
pub(super) const CONFIRMATIONS: usize = 3;

/// `SHARES[n]` is the binary logarithm of n + 1.
const SHARES: [u64; CONFIRMATIONS + 1] = [log2(1), log2(2), log2(3), log2(4)];

/// The members that this node suspects.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Suspicions {
    of: HostMap<Suspicion>,
    /// The deadlines, earliest first.
    ends: VecSet<(Duration, NodeId)>,
}

/// One suspicion. Times are on the monotonic clock.
#[derive(Clone, Debug, Serialize)]
struct Suspicion {
    since: Duration,
    /// The members whose probes failed, in the order in which their reports arrived.
    witnesses: Vec<NodeId>,
    ends: Duration,
}

/// The bounds of the suspicion timeout.
#[derive(Clone, Copy, Debug)]
pub struct TimeoutBounds {
    /// The timeout with at least [`CONFIRMATIONS`] confirmations.
    pub shortest: Duration,
    /// The timeout without confirmations. Equal to `shortest` without Lifeguard.
    pub longest: Duration,
}

impl TimeoutBounds {
    /// The timeout falls logarithmically with the confirmations (Lifeguard, section IV-B).
    fn with(self, others: usize) -> Duration {
        let others = others.min(CONFIRMATIONS);
        let spare = (self.longest - self.shortest).as_nanos();
        let gone = spare * u128::from(SHARES[others]) / u128::from(SHARES[CONFIRMATIONS]);
        self.longest - Duration::from_nanos(gone as u64)
    }
}

impl Suspicions {
    /// How many members are suspected.
    pub fn count(&self) -> usize {
        self.of.count()
    }

    /// Records an accuser of a member. Returns false if the accuser is already recorded, or if the
    /// suspicion has enough confirmations.
    pub fn confirm(
        &mut self,
        member: NodeId,
        witness: NodeId,
        now: Duration,
        span: TimeoutBounds,
    ) -> bool {
        let suspicion = self.of.get_or_insert_with(member, || {
            let ends = now + span.longest;
            Suspicion { since: now, witnesses: Vec::new(), ends }
        });
        let is_news = !suspicion.witnesses.contains(&witness);
        if !is_news || suspicion.witnesses.len() > CONFIRMATIONS {
            return false;
        }
        suspicion.witnesses.push(witness);
        self.ends.remove(&(suspicion.ends, member));
        suspicion.ends = suspicion.since + span.with(suspicion.witnesses.len() - 1);
        self.ends.insert((suspicion.ends, member));
        true
    }

    pub fn end(&mut self, member: NodeId) {
        if let Some(suspicion) = self.of.remove(member) {
            self.ends.remove(&(suspicion.ends, member));
        }
    }

    /// Restarts a suspicion's timeout. Used only by the planted bug `suspicion-restarts`.
    pub fn restart(&mut self, member: NodeId, now: Duration, span: TimeoutBounds) {
        let witnesses = self.of.get(member).map(|it| it.witnesses.clone()).unwrap_or_default();
        self.end(member);
        for witness in witnesses {
            self.confirm(member, witness, now, span);
        }
    }

    /// The latest accuser of `member`.
    pub fn witness(&self, member: NodeId) -> Option<NodeId> {
        self.of.get(member)?.witnesses.last().copied()
    }

    /// The deadline of the suspicion of `member`.
    pub fn deadline(&self, member: NodeId) -> Option<Duration> {
        Some(self.of.get(member)?.ends)
    }

    /// The earliest deadline.
    pub fn next_end(&self) -> Option<Duration> {
        self.ends.first().map(|(end, _)| *end)
    }

    /// Removes one expired suspicion and returns its member.
    pub fn take_due(&mut self, now: Duration) -> Option<NodeId> {
        let &(_, member) = self.ends.first().filter(|(end, _)| *end <= now)?;
        self.end(member);
        Some(member)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lifeguard, section IV-B: with beta = 6 and K = 3.
    #[test]
    fn a_suspicion_that_others_share_ends_earlier() {
        let seconds = Duration::from_secs;
        let span = TimeoutBounds { shortest: seconds(10), longest: seconds(60) };
        let [member, other, a, b, c, d] = [0, 1, 2, 3, 4, 5].map(NodeId::host);
        let mut all = Suspicions::default();
        assert!(all.confirm(member, a, seconds(100), span));
        assert!(all.confirm(other, a, seconds(101), span));
        assert_eq!(all.next_end(), Some(seconds(160)));
        assert!(!all.confirm(member, a, seconds(105), span), "the same witness");
        assert!(all.confirm(member, b, seconds(105), span));
        assert_eq!(all.next_end(), Some(seconds(135)), "halfway to the minimum");
        assert!(all.confirm(member, c, seconds(105), span));
        assert!(all.confirm(member, d, seconds(105), span));
        assert_eq!(all.next_end(), Some(seconds(110)));
        assert!(!all.confirm(member, NodeId::host(6), seconds(105), span), "enough");
        assert_eq!(all.take_due(seconds(109)), None);
        assert_eq!(all.take_due(seconds(110)), Some(member));
        assert_eq!(all.next_end(), Some(seconds(161)));
        all.end(other);
        assert_eq!(all.next_end(), None);
    }
}
