//! Suspected members and their deadlines (section 4.2; Lifeguard, section IV-B).

use std::time::Duration;

use seedbed_common::parts::host_map::HostMap;
use seedbed_common::parts::logarithm::log2;
use seedbed_sim::{NodeId, VecSet};
use serde::Serialize;

/// The members that this node suspects. Times are on the monotonic clock.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Suspicions {
    of: HostMap<Suspicion>,
    /// An index of `of`, earliest deadline first.
    #[serde(skip)]
    deadlines: VecSet<Deadline>,
}

#[derive(Clone, Debug, Serialize)]
struct Suspicion {
    since: Duration,
    /// The members whose probes failed, in the order in which their reports arrived. All but the
    /// first are *confirmations*.
    accusers: Vec<NodeId>,
    deadline: Duration,
}

/// The time at which the suspicion of a member expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Deadline {
    at: Duration,
    member: NodeId,
}

/// The bounds of the suspicion timeout.
#[derive(Clone, Copy, Debug)]
pub struct TimeoutBounds {
    /// The timeout with all confirmations.
    pub shortest: Duration,
    /// The timeout without confirmations. Equal to `shortest` without Lifeguard.
    pub longest: Duration,
    /// The number of confirmations that gives `shortest` (K in Lifeguard). At least 1.
    pub confirmations: usize,
}

impl TimeoutBounds {
    /// Lifeguard, section IV-B: Max - (Max - Min) * log(C + 1) / log(K + 1).
    ///
    /// A failed member is soon accused by others too, so its timeout shrinks. A member that is
    /// itself slow receives no confirmations, and waits longest before it declares anyone dead.
    fn timeout(self, confirmations: usize) -> Duration {
        if self.longest == self.shortest {
            return self.shortest;
        }
        let range_ns = (self.longest - self.shortest).as_nanos();
        let reduction_ns = range_ns * u128::from(log2(confirmations as u64 + 1))
            / u128::from(log2(self.confirmations as u64 + 1));
        let timeout = self.longest - Duration::from_nanos(reduction_ns as u64);
        assert!((self.shortest..=self.longest).contains(&timeout), "a timeout is within bounds");
        let is_confirmed = confirmations == self.confirmations;
        assert!(!is_confirmed || timeout == self.shortest, "K confirmations give the minimum");
        timeout
    }
}

impl Suspicions {
    /// Starts a suspicion, or confirms it. Returns false if the accuser is already recorded, or if
    /// the suspicion has enough confirmations.
    pub fn add_accuser(
        &mut self,
        member: NodeId,
        accuser: NodeId,
        now: Duration,
        bounds: TimeoutBounds,
    ) -> bool {
        let suspicion = self.of.get_or_insert_with(member, || Suspicion {
            since: now,
            accusers: Vec::new(),
            deadline: now + bounds.longest,
        });
        let confirmations = suspicion.accusers.len();
        if suspicion.accusers.contains(&accuser) || confirmations > bounds.confirmations {
            return false;
        }
        suspicion.accusers.push(accuser);

        // The new timeout counts from the start of the suspicion, so it may already have expired.
        self.deadlines.remove(&Deadline { at: suspicion.deadline, member });
        suspicion.deadline = suspicion.since + bounds.timeout(confirmations);
        self.deadlines.insert(Deadline { at: suspicion.deadline, member });
        true
    }

    pub fn remove(&mut self, member: NodeId) {
        if let Some(suspicion) = self.of.remove(member) {
            self.deadlines.remove(&Deadline { at: suspicion.deadline, member });
        }
    }

    /// The accusers of `member`, earliest first. Empty if the member is not suspected.
    pub fn accusers(&self, member: NodeId) -> &[NodeId] {
        self.of.get(member).map_or(&[], |suspicion| &suspicion.accusers)
    }

    pub fn latest_accuser(&self, member: NodeId) -> Option<NodeId> {
        self.accusers(member).last().copied()
    }

    /// When the suspicion of `member` started.
    pub fn since(&self, member: NodeId) -> Option<Duration> {
        Some(self.of.get(member)?.since)
    }

    pub fn deadline(&self, member: NodeId) -> Option<Duration> {
        Some(self.of.get(member)?.deadline)
    }

    pub fn next_deadline(&self) -> Option<Duration> {
        Some(self.deadlines.first()?.at)
    }

    /// Removes one expired suspicion and returns its member.
    pub fn pop_expired(&mut self, now: Duration) -> Option<NodeId> {
        let earliest = *self.deadlines.first()?;
        if earliest.at > now {
            return None;
        }
        self.remove(earliest.member);
        Some(earliest.member)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lifeguard, section IV-B: with beta = 6 and K = 3.
    #[test]
    fn confirmations_shorten_the_timeout() {
        let seconds = Duration::from_secs;
        let bounds =
            TimeoutBounds { shortest: seconds(10), longest: seconds(60), confirmations: 3 };
        let [member, other, a, b, c, d, e] = [0, 1, 2, 3, 4, 5, 6].map(NodeId::host);
        let mut all = Suspicions::default();
        assert!(all.add_accuser(member, a, seconds(100), bounds));
        assert!(all.add_accuser(other, a, seconds(101), bounds));
        assert_eq!(all.next_deadline(), Some(seconds(160)));

        assert!(!all.add_accuser(member, a, seconds(105), bounds), "the same accuser");
        assert!(all.add_accuser(member, b, seconds(105), bounds));
        assert_eq!(all.next_deadline(), Some(seconds(135)), "halfway to the minimum");
        assert!(all.add_accuser(member, c, seconds(105), bounds));
        assert!(all.add_accuser(member, d, seconds(105), bounds));
        assert_eq!(all.next_deadline(), Some(seconds(110)));
        assert!(!all.add_accuser(member, e, seconds(105), bounds), "enough confirmations");

        assert_eq!(all.pop_expired(seconds(109)), None);
        assert_eq!(all.pop_expired(seconds(110)), Some(member));
        assert_eq!(all.next_deadline(), Some(seconds(161)));
        all.remove(other);
        assert_eq!(all.next_deadline(), None);
    }
}
