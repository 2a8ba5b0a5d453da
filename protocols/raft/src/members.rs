//! Cluster configurations and their quorums (section 6).

use std::fmt;

use seedbed_common::words;
use seedbed_sim::NodeId;
use serde::{Deserialize, Serialize};

use crate::log::{Index, Log, Payload};

/// A cluster configuration: the voters and the learners.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Members {
    /// The hosts that count toward a quorum, sorted.
    pub voters: Vec<NodeId>,
    /// The old voters of a joint configuration (the paper's C-old,new), otherwise empty. A quorum
    /// also needs a majority of these hosts.
    pub outgoing: Vec<NodeId>,
    /// Hosts that receive the log but do not vote, sorted. New hosts catch up as learners (thesis,
    /// section 4.2.1).
    pub learners: Vec<NodeId>,
}

impl Members {
    /// Creates a configuration that is not joint.
    pub fn new(mut voters: Vec<NodeId>, mut learners: Vec<NodeId>) -> Self {
        voters.sort_unstable();
        voters.dedup();
        learners.sort_unstable();
        learners.dedup();
        learners.retain(|host| voters.binary_search(host).is_err());
        Members { voters, outgoing: Vec::new(), learners }
    }

    /// Whether this is a joint configuration.
    pub fn is_joint(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// Whether the host's vote counts.
    #[inline]
    pub fn is_voter(&self, host: NodeId) -> bool {
        self.voters.contains(&host) || self.outgoing.contains(&host)
    }

    /// Whether the host is a voter or a learner.
    pub fn includes(&self, host: NodeId) -> bool {
        self.is_voter(host) || self.learners.contains(&host)
    }

    /// All voters and learners, sorted.
    pub fn hosts(&self) -> Vec<NodeId> {
        let mut hosts = [&self.voters[..], &self.outgoing, &self.learners].concat();
        hosts.sort_unstable();
        hosts.dedup();
        hosts
    }

    /// Whether the hosts that satisfy `agrees` form a quorum.
    pub fn is_quorum(&self, agrees: impl Fn(NodeId) -> bool) -> bool {
        // Section 6: a joint configuration needs separate majorities of the old and the new voters.
        // Its quorums then overlap those of the configurations before and after it.
        if self.is_joint() && !is_majority(&self.outgoing, &agrees) {
            return false;
        }
        is_majority(&self.voters, agrees)
    }

    /// The highest value that a quorum has reached, such as a match index or a heartbeat round.
    pub fn quorum_value(&self, value: impl Fn(NodeId) -> u64) -> u64 {
        let reached = majority_value(&self.voters, &value);
        if self.is_joint() { reached.min(majority_value(&self.outgoing, value)) } else { reached }
    }
}

impl fmt::Display for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&words::bracketed(&self.voters))?;
        if self.is_joint() {
            write!(f, " joint with {}", words::bracketed(&self.outgoing))?;
        }
        if !self.learners.is_empty() {
            write!(f, " plus learners {}", words::bracketed(&self.learners))?;
        }
        Ok(())
    }
}

/// Whether more than half of `voters` satisfy `agrees`. False if there are no voters.
fn is_majority(voters: &[NodeId], agrees: impl Fn(NodeId) -> bool) -> bool {
    voters.iter().filter(|voter| agrees(**voter)).count() > voters.len() / 2
}

/// Up to this number of voters, `majority_value` sorts on the stack instead of allocating.
const STACK_VOTERS_MAX: usize = 9;

/// The highest value that more than half of `voters` have reached; 0 if there are none.
fn majority_value(voters: &[NodeId], value: impl Fn(NodeId) -> u64) -> u64 {
    let mut on_stack = [0; STACK_VOTERS_MAX];
    if let Some(values) = on_stack.get_mut(..voters.len()) {
        for (slot, voter) in values.iter_mut().zip(voters) {
            *slot = value(*voter);
        }
        return lower_median(values);
    }
    let mut values: Vec<u64> = voters.iter().map(|voter| value(*voter)).collect();
    lower_median(&mut values)
}

/// The lower median: the highest value that a majority has reached.
fn lower_median(values: &mut [u64]) -> u64 {
    // An insertion sort. For a few values, it takes half the time of the standard library's.
    for end in 1..values.len() {
        let mut position = end;
        while position > 0 && values[position - 1] < values[position] {
            values.swap(position - 1, position);
            position -= 1;
        }
    }
    values.get(values.len() / 2).copied().unwrap_or(0)
}

/// A configuration and the index of its log entry.
#[derive(Clone, Debug, Serialize)]
pub struct ConfigEntry {
    /// The index from which the configuration applies.
    pub index: Index,
    /// The configuration.
    pub members: Members,
}

/// The configurations in a log. A configuration takes effect when it is appended, even before it
/// commits. If it is truncated, the previous one applies again (section 6).
#[derive(Clone, Debug, Serialize)]
pub struct ConfigHistory {
    /// Invariant: sorted by index and never empty. The first configuration predates the log.
    changes: Vec<ConfigEntry>,
}

impl ConfigHistory {
    /// Starts with the configuration in effect at `index`.
    pub fn new(index: Index, members: Members) -> Self {
        ConfigHistory { changes: vec![ConfigEntry { index, members }] }
    }

    /// Collects the configurations in a recovered log.
    pub(crate) fn of_log(members_at_base: Members, log: &Log) -> Self {
        let mut configs = ConfigHistory::new(log.base(), members_at_base);
        for (index, entry) in (log.base() + 1..).zip(log.entries()) {
            if let Payload::Members(members) = &entry.payload {
                configs.append(index, Members::clone(members));
            }
        }
        configs
    }

    /// The current configuration.
    #[inline]
    pub fn latest(&self) -> &Members {
        &self.changes[self.changes.len() - 1].members
    }

    /// The log index of the current configuration.
    pub fn latest_index(&self) -> Index {
        self.changes[self.changes.len() - 1].index
    }

    /// Every configuration, in order. The first one predates the log.
    pub fn changes(&self) -> &[ConfigEntry] {
        &self.changes
    }

    /// The configuration in effect at `index`.
    pub fn at(&self, index: Index) -> &Members {
        &self.entry_at(index).members
    }

    /// The configuration in effect at `index`, with the index of its own entry.
    pub(crate) fn entry_at(&self, index: Index) -> &ConfigEntry {
        &self.changes[self.position_at(index)]
    }

    pub(crate) fn append(&mut self, index: Index, members: Members) {
        self.changes.push(ConfigEntry { index, members });
    }

    pub(crate) fn truncate_from(&mut self, index: Index) {
        let kept = self.changes.partition_point(|change| change.index < index);
        self.changes.truncate(kept.max(1));
    }

    /// Discards the configurations that were already superseded at `index`.
    pub(crate) fn compact(&mut self, index: Index) {
        self.changes.drain(..self.position_at(index));
    }

    fn position_at(&self, index: Index) -> usize {
        self.changes.partition_point(|change| change.index <= index).saturating_sub(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn first_hosts(count: u32) -> Vec<NodeId> {
        (0..count).map(NodeId::host).collect()
    }

    #[test]
    fn more_than_half_are_a_majority() {
        let least = |count: u32| {
            let voters = first_hosts(count);
            (0..=count).find(|some| is_majority(&voters, |voter| voter.number() < *some))
        };
        assert_eq!([1, 2, 3, 4, 5, 6, 7].map(least), [1, 2, 2, 3, 3, 4, 4].map(Some));
        assert_eq!(least(0), None);
    }

    #[test]
    fn the_highest_value_of_a_majority_is_found() {
        for code in 0..3_u32.pow(5) {
            for count in 0..=5 {
                let value = |voter: NodeId| u64::from(code / 3_u32.pow(voter.number()) % 3);
                let voters = first_hosts(count);
                let least = |wanted| is_majority(&voters, |voter| value(voter) >= wanted);
                let highest = (1..4).rev().find(|wanted| least(*wanted)).unwrap_or(0);
                assert_eq!(majority_value(&voters, value), highest, "{code} of {count}");
            }
        }
    }

    #[test]
    fn the_stack_and_the_heap_give_the_same_value() {
        for count in [8, 9, 10, 11, 40] {
            let reached = majority_value(&first_hosts(count), |voter| u64::from(voter.number()));
            assert_eq!(reached, u64::from((count - 1) / 2));
        }
    }

    fn hosts(numbers: &[u32]) -> Vec<NodeId> {
        numbers.iter().copied().map(NodeId::host).collect()
    }

    fn members(voters: &[u32], outgoing: &[u32], learners: &[u32]) -> Members {
        let [voters, outgoing, learners] = [voters, outgoing, learners].map(hosts);
        Members { voters, outgoing, learners }
    }

    /// Section 6: agreement requires separate majorities of the old and the new voters. Three of
    /// the five hosts can be a majority of one set but not of the other.
    #[test]
    fn a_joint_configuration_decides_with_two_majorities() {
        let joint = members(&[3, 4, 5], &[1, 2, 3], &[6]);
        let is_quorum = |having: &[u32]| joint.is_quorum(|host| having.contains(&host.number()));
        assert!(!is_quorum(&[3, 4, 5]) && !is_quorum(&[1, 2, 3]) && !is_quorum(&[1, 2, 4, 6]));
        assert!(is_quorum(&[2, 3, 4]) && is_quorum(&[1, 2, 4, 5]));
        let value = |host: NodeId| [0, 9, 7, 2, 5, 1, 9][host.number() as usize];
        assert_eq!(joint.quorum_value(value), 2);
        assert!(joint.is_voter(NodeId::host(1)) && !joint.is_voter(NodeId::host(6)));
        assert_eq!(joint.hosts(), hosts(&[1, 2, 3, 4, 5, 6]));
    }

    #[test]
    fn a_host_is_voter_or_learner_once() {
        let doubled = Members::new(hosts(&[2, 1, 2]), hosts(&[3, 1]));
        assert_eq!(doubled, members(&[1, 2], &[], &[3]));
    }

    /// Section 6: a server uses the latest configuration in its log. Thesis, section 4.1: it falls
    /// back to the previous one if that entry is removed.
    #[test]
    fn the_latest_configuration_in_the_log_counts() {
        let [first, second, third] =
            [[1, 2], [2, 3], [3, 4]].map(|voters| members(&voters, &[], &[]));
        let mut configs = ConfigHistory::new(0, first.clone());
        configs.append(4, second.clone());
        configs.append(9, third.clone());
        assert_eq!((configs.latest(), configs.latest_index()), (&third, 9));
        let in_effect = [0, 3, 4, 8, 9, 20].map(|index| configs.at(index));
        assert_eq!(in_effect, [&first, &first, &second, &second, &third, &third]);
        configs.truncate_from(9);
        assert_eq!((configs.latest(), configs.latest_index()), (&second, 4));
        configs.compact(6);
        configs.truncate_from(7);
        assert_eq!((configs.latest(), configs.latest_index()), (&second, 4));
    }
}
