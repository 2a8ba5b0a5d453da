//! Samples abstract cluster states for novelty search.
//!
//! A state consists of the role of each host (`leader`, `down`) and its approximate lag behind the
//! others. Host names are ignored, so symmetric states are equal.

use seedbed_sim::SimTime;
use seedbed_sim::rng::{hash_name, mix};

/// The sampling interval, in virtual nanoseconds.
const PERIOD_NS: u64 = 50_000_000;

/// An abstract cluster state that a run reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Situation {
    /// The time of its first occurrence, in nanoseconds.
    pub at_ns: u64,
    /// The hash that identifies the state.
    pub hash: u64,
}

/// The abstract state of one host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct HostSample {
    /// The protocol's selectors that match the host, or `down`.
    pub(crate) role: String,
    /// The protocol's progress counters, such as the term and the commit index.
    pub(crate) counters: Vec<u64>,
}

/// Samples the cluster periodically, between events.
#[derive(Debug, Default)]
pub(crate) struct StateSampler {
    looks: u64,
    pub(crate) seen: Vec<Situation>,
}

impl StateSampler {
    /// The time of the next sample.
    pub(crate) fn next(&self) -> SimTime {
        SimTime::from_nanos((self.looks + 1) * PERIOD_NS)
    }

    /// Records the current state if it is new.
    pub(crate) fn look(&mut self, hosts: &[HostSample]) {
        self.looks += 1;
        let hash = hash_of(hosts);
        if self.seen.iter().all(|known| known.hash != hash) {
            self.seen.push(Situation { at_ns: self.looks * PERIOD_NS, hash });
        }
    }
}

fn hash_of(hosts: &[HostSample]) -> u64 {
    let count = hosts.iter().map(|host| host.counters.len()).max().unwrap_or(0);
    let counter = |host: &HostSample, index: usize| host.counters.get(index).copied();
    let highest: Vec<u64> = (0..count)
        .map(|index| hosts.iter().filter_map(|host| counter(host, index)).max().unwrap_or(0))
        .collect();
    let mut words: Vec<u64> = Vec::with_capacity(hosts.len());
    for host in hosts {
        let behind = host.counters.iter().zip(&highest).map(|(own, highest)| highest - own);
        // Logarithmic buckets: 0, 1, 2 to 3, 4 to 7, and so on.
        let steps = behind.map(|behind| u64::from(u64::BITS - behind.leading_zeros()));
        words.push(steps.fold(hash_name(&host.role), mix));
    }
    words.sort_unstable();
    words.into_iter().fold(0, |hash, word| mix(hash ^ word, 0))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hosts(standings: &[(&str, &[u64])]) -> Vec<HostSample> {
        let host = |(role, counters): &(&str, &[u64])| HostSample {
            role: (*role).to_owned(),
            counters: counters.to_vec(),
        };
        standings.iter().map(host).collect()
    }

    fn count(all: &[Vec<HostSample>]) -> usize {
        let mut sampler = StateSampler::default();
        for hosts in all.iter() {
            sampler.look(hosts);
        }
        sampler.seen.len()
    }

    #[test]
    fn only_what_hosts_are_and_how_far_behind_tells_situations_apart() {
        let plain = hosts(&[("leader", &[3, 40]), ("follower", &[3, 38])]);
        let same = [
            hosts(&[("follower", &[3, 38]), ("leader", &[3, 40])]),
            hosts(&[("leader", &[9, 99]), ("follower", &[9, 96])]),
        ];
        for other in same {
            assert_eq!(count(&[plain.clone(), other]), 1);
        }
        let others = [
            hosts(&[("leader", &[3, 40]), ("follower", &[3, 36])]),
            hosts(&[("leader", &[3, 40]), ("follower", &[2, 38])]),
            hosts(&[("leader", &[3, 40]), ("down", &[])]),
            hosts(&[("leader", &[3, 40]), ("leader", &[3, 38])]),
        ];
        for other in others {
            assert_eq!(count(&[plain.clone(), other]), 2);
        }
    }

    #[test]
    fn a_situation_is_noted_when_it_is_first_seen() {
        let (calm, split) = (hosts(&[("leader", &[1])]), hosts(&[("candidate", &[2])]));
        let mut sampler = StateSampler::default();
        for hosts in [&calm, &calm, &split, &calm] {
            sampler.look(hosts);
        }
        let times: Vec<u64> = sampler.seen.iter().map(|seen| seen.at_ns).collect();
        assert_eq!(times, [PERIOD_NS, 3 * PERIOD_NS]);
    }
}
