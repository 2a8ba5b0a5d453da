//! Quorums and cluster membership changes (section 6; thesis, chapter 4).
//!
//! An operator gives the leader a target configuration. The leader reaches it in steps, each of
//! which is a log entry. New hosts first catch up as learners. The voters then change through a
//! joint configuration, or one at a time.
//!
//! Each step waits until the previous one is committed and the leader has committed an entry of its
//! own term. Otherwise two leaders could commit conflicting changes (Ongaro, raft-dev, "bug in
//! single-server membership changes", July 2015).
//!
//! A configuration takes effect when it is appended. A leader that removes itself keeps replicating
//! without counting itself, and steps down when the change commits.

use std::fmt;

use seedbed_common::planted;
use seedbed_common::services::log::LogRet;
use seedbed_sim::{Answer, NodeId, OpId};
use serde::{Deserialize, Serialize};

use super::bugs::Bug;
use super::log::{Index, Payload};
use super::metrics;
use super::node::{Ctx, Leader, Raft, Role};
use super::params::Membership;
use super::pipelining::Progress;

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

    /// Whether the hosts that satisfy `has` form a quorum. A joint configuration needs a majority
    /// of both the old and the new voters.
    pub fn is_quorum(&self, has: impl Fn(NodeId) -> bool) -> bool {
        is_majority(&self.voters, &has) && (!self.is_joint() || is_majority(&self.outgoing, has))
    }

    /// The highest value that a quorum has reached.
    pub fn quorum_value(&self, value: impl Fn(NodeId) -> u64) -> u64 {
        let new = majority_value(&self.voters, &value);
        if self.is_joint() { new.min(majority_value(&self.outgoing, value)) } else { new }
    }
}

impl fmt::Display for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = |hosts: &[NodeId]| {
            hosts.iter().map(|host| host.to_string()).collect::<Vec<_>>().join(" ")
        };
        write!(f, "{{{}}}", names(&self.voters))?;
        if self.is_joint() {
            write!(f, " joint with {{{}}}", names(&self.outgoing))?;
        }
        if !self.learners.is_empty() {
            write!(f, " plus learners {{{}}}", names(&self.learners))?;
        }
        Ok(())
    }
}

/// Whether more than half of `voters` satisfy `has`. False if there are no voters.
fn is_majority(voters: &[NodeId], has: impl Fn(NodeId) -> bool) -> bool {
    voters.iter().filter(|voter| has(**voter)).count() > voters.len() / 2
}

/// Up to this number of voters, `majority_value` sorts on the stack instead of allocating.
const STACK_VOTERS_MAX: usize = 9;

/// The highest value that more than half of `voters` have reached; 0 if there are none.
fn majority_value(voters: &[NodeId], value: impl Fn(NodeId) -> u64) -> u64 {
    let mut few = [0; STACK_VOTERS_MAX];
    if let Some(values) = few.get_mut(..voters.len()) {
        for (slot, voter) in values.iter_mut().zip(voters) {
            *slot = value(*voter);
        }
        return lower_median(values);
    }
    lower_median(&mut voters.iter().map(|voter| value(*voter)).collect::<Vec<_>>())
}

/// The lower median: the highest value that a majority has reached.
fn lower_median(values: &mut [u64]) -> u64 {
    values.sort_unstable_by(|a, b| b.cmp(a));
    values.get(values.len() / 2).copied().unwrap_or(0)
}

/// The configurations in a log. A configuration takes effect when it is appended, even before it
/// commits. If it is truncated, the previous one applies again (section 6).
#[derive(Clone, Debug, Serialize)]
pub struct ConfigHistory {
    /// Invariant: sorted by index and never empty. The first configuration predates the log.
    changes: Vec<(Index, Members)>,
}

impl ConfigHistory {
    /// Starts with the configuration in effect at `index`.
    pub fn new(index: Index, members: Members) -> Self {
        ConfigHistory { changes: vec![(index, members)] }
    }

    /// The current configuration.
    #[inline]
    pub fn latest(&self) -> &Members {
        &self.changes[self.changes.len() - 1].1
    }

    /// The log index of the current configuration.
    pub fn latest_index(&self) -> Index {
        self.changes[self.changes.len() - 1].0
    }

    /// Every configuration with its log index, in order. The first one predates the log.
    pub fn changes(&self) -> &[(Index, Members)] {
        &self.changes
    }

    /// The configuration in effect at `index`.
    pub fn at(&self, index: Index) -> &Members {
        let after = self.changes.partition_point(|(known, _)| *known <= index);
        &self.changes[after.saturating_sub(1)].1
    }

    pub(super) fn append(&mut self, index: Index, members: Members) {
        self.changes.push((index, members));
    }

    pub(super) fn truncate_from(&mut self, index: Index) {
        let kept = self.changes.partition_point(|(known, _)| *known < index);
        self.changes.truncate(kept.max(1));
    }

    /// Discards the configurations that were already superseded at `index`.
    pub(super) fn compact(&mut self, index: Index) {
        let after = self.changes.partition_point(|(known, _)| *known <= index);
        self.changes.drain(..after.saturating_sub(1));
    }
}

/// A membership change that an operator requested.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Change {
    target: Members,
    /// The requests that wait for the change to complete.
    clients: Vec<OpId>,
}

impl Change {
    /// Replies that the outcome is unknown.
    pub(super) fn abort(self, ctx: &mut Ctx<'_>) {
        for client in self.clients {
            ctx.answer(client, Answer::Unknown);
        }
    }
}

impl Raft {
    /// A new target configuration replaces the pending one. Otherwise an unresponsive new host
    /// could block all changes forever.
    pub(super) fn on_members_request(&mut self, ctx: &mut Ctx<'_>, client: OpId, target: Members) {
        if target.voters.is_empty() {
            return ctx.try_elsewhere(client, None);
        }
        match &mut self.leader_mut().change {
            Some(change) if change.target == target => change.clients.push(client),
            change => {
                if let Some(old) = change.replace(Change { target, clients: vec![client] }) {
                    old.abort(ctx);
                }
            }
        }
        self.advance_change(ctx);
    }

    /// Takes the next step of a change if that is safe. Called when the commit index or a match
    /// index advances.
    pub(super) fn advance_change(&mut self, ctx: &mut Ctx<'_>) {
        let members = self.configs.latest();
        let is_settled = !members.is_joint() && members.is_voter(ctx.me());
        if is_settled && self.as_leader().is_none_or(|leader| leader.change.is_none()) {
            return;
        }
        let committed_in_term = self.log.term_at(self.commit) == Some(self.term);
        planted!(self, ChangeBeforeOwnCommit => let committed_in_term = true);
        let change_pending = self.configs.latest_index() > self.commit;
        planted!(self, ChangesOverlap => let change_pending = false);
        if !committed_in_term || change_pending {
            return;
        }
        match self.next_members() {
            Some(next) => {
                ctx.note(|| {
                    format!("changes the members to {next} at index {}", self.log.last_index() + 1)
                });
                let index = self.append_entry(ctx, Payload::Members(next));
                self.track_members(ctx, index);
                self.replicate_and_persist(ctx);
            }
            None => self.end_change(ctx),
        }
    }

    /// The next configuration toward the target. `None` if the target is reached, or if a new host
    /// must catch up first.
    fn next_members(&self) -> Option<Members> {
        let now = self.configs.latest();
        // Any leader must complete a joint configuration, even one that it inherited.
        if now.is_joint() {
            return Some(Members { outgoing: Vec::new(), ..now.clone() });
        }
        let leader = self.as_leader()?;
        let target = &leader.change.as_ref()?.target;
        let newcomers: Vec<NodeId> =
            target.hosts().into_iter().filter(|host| !now.includes(*host)).collect();
        if !newcomers.is_empty() {
            let learners = [&now.learners[..], &newcomers].concat();
            return Some(Members::new(now.voters.clone(), learners));
        }
        if now.voters == target.voters {
            return (now.learners != target.learners).then(|| target.clone());
        }
        let is_behind = |host: &NodeId| !now.is_voter(*host) && !self.has_caught_up(leader, *host);
        if target.voters.iter().any(is_behind) {
            return None;
        }
        match self.params.membership {
            Membership::Joint => Some(Members { outgoing: now.voters.clone(), ..target.clone() }),
            Membership::Single => Some(one_step(now, target)),
        }
    }

    /// A learner may be promoted once it has all committed entries (thesis, section 4.2.1).
    fn has_caught_up(&self, leader: &Leader, host: NodeId) -> bool {
        leader.progress_of(host).is_some_and(|progress| progress.matched >= self.commit)
    }

    /// Completes the change if its target is reached.
    fn end_change(&mut self, ctx: &mut Ctx<'_>) {
        let members = self.configs.latest().clone();
        let is_reached = |change: &mut Change| change.target == members;
        if let Some(change) = self.leader_mut().change.take_if(is_reached) {
            ctx.reached(metrics::MEMBERS_CHANGED);
            for client in change.clients {
                ctx.reply(client, LogRet::Done);
            }
        }
        // Section 6: a leader that is not part of the new configuration steps down once it is
        // committed.
        if !members.is_voter(ctx.me()) {
            self.hand_over_to_best_voter(ctx);
            self.become_follower(ctx, None);
        }
    }

    /// Drops the progress of removed members, and starts to probe new members at index `next`.
    pub(super) fn track_members(&mut self, ctx: &mut Ctx<'_>, next: Index) {
        let me = ctx.me();
        let hosts = self.configs.latest().hosts();
        let Role::Leader(leader) = &mut self.role else { return };
        let mut known = std::mem::take(&mut leader.progress);
        for host in hosts.into_iter().filter(|host| *host != me) {
            let slot = known.iter().position(|progress| progress.host == host);
            let progress = slot.map(|slot| known.swap_remove(slot));
            leader.progress.push(progress.unwrap_or_else(|| Progress::new(host, next)));
        }
    }
}

/// Adds or removes one voter. Additions come first, to preserve fault tolerance.
fn one_step(now: &Members, target: &Members) -> Members {
    let mut voters = now.voters.clone();
    let new = target.voters.iter().find(|host| !now.voters.contains(host));
    let old = now.voters.iter().find(|host| !target.voters.contains(host));
    match (new, old) {
        (Some(new), _) => voters.push(*new),
        (None, Some(old)) => voters.retain(|host| host != old),
        (None, None) => {}
    }
    Members::new(voters, now.learners.clone())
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
    fn many_voters_are_counted_as_few_are() {
        for count in [8, 9, 10, 11, 40] {
            assert_eq!(majority_value(&first_hosts(count), |voter| u64::from(voter.number())), {
                u64::from((count - 1) / 2)
            });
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
        let [first, second, third] = [[1, 2], [2, 3], [3, 4]].map(|it| members(&it, &[], &[]));
        let mut configs = ConfigHistory::new(0, first.clone());
        configs.append(4, second.clone());
        configs.append(9, third.clone());
        assert_eq!((configs.latest(), configs.latest_index()), (&third, 9));
        assert_eq!([0, 3, 4, 8, 9, 20].map(|index| configs.at(index).clone()), {
            let [one, two, three] = [&first, &second, &third].map(Clone::clone);
            [one.clone(), one, two.clone(), two, three.clone(), three]
        });
        configs.truncate_from(9);
        assert_eq!((configs.latest(), configs.latest_index()), (&second, 4));
        configs.compact(6);
        configs.truncate_from(7);
        assert_eq!((configs.latest(), configs.latest_index()), (&second, 4));
    }

    /// Thesis, section 4.1: if a change adds or removes a single server, every old majority
    /// overlaps every new majority.
    #[test]
    fn single_steps_change_one_voter_at_a_time() {
        let members = |numbers: &[u32]| {
            Members::new(numbers.iter().copied().map(NodeId::host).collect(), Vec::new())
        };
        let target = members(&[2, 3, 6, 7]);
        let mut now = members(&[1, 2, 3, 4, 5]);
        let mut sizes = Vec::new();
        while now != target {
            let next = one_step(&now, &target);
            let differ = |a: &Members, b: &Members| {
                a.voters.iter().filter(|host| !b.voters.contains(host)).count()
            };
            assert_eq!(differ(&now, &next) + differ(&next, &now), 1, "{now:?} to {next:?}");
            sizes.push(next.voters.len());
            now = next;
        }
        assert_eq!(sizes, [6, 7, 6, 5, 4]);
    }
}
