//! Cluster membership changes (section 6; thesis, chapter 4).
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

use seedbed_common::planted;
use seedbed_services::log::LogRet;
use seedbed_sim::{Answer, NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use crate::bugs::Bug;
use crate::catch_up::CatchUp;
use crate::log::{Index, Payload};
use crate::members::Members;
use crate::metrics;
use crate::node::{Ctx, Raft, Role};
use crate::params::Membership;
use crate::pipelining::Progress;

/// A membership change that an operator requested.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Change {
    target: Members,
    /// The requests that wait for the change to complete.
    clients: Vec<OpId>,
    /// The learners that are to become voters.
    #[serde(skip)]
    catch_ups: VecMap<NodeId, CatchUp>,
}

impl Change {
    fn new(target: Members, client: OpId) -> Change {
        Change { target, clients: vec![client], catch_ups: VecMap::new() }
    }

    /// Replies that the outcome is unknown, because the steps in the log may still commit.
    pub(crate) fn abort(self, ctx: &mut Ctx<'_>) {
        for client in self.clients {
            ctx.answer(client, Answer::Unknown);
        }
    }
}

impl Raft {
    pub(crate) fn on_members_request(&mut self, ctx: &mut Ctx<'_>, client: OpId, target: Members) {
        // A cluster without voters could never commit again.
        if target.voters.is_empty() {
            return ctx.try_elsewhere(client, None);
        }
        let leader = self.leader_mut();
        if let Some(change) = &mut leader.change
            && change.target == target
        {
            change.clients.push(client);
        } else if let Some(old) = leader.change.replace(Change::new(target, client)) {
            // A new target replaces the pending one. Otherwise an unresponsive new host could block
            // all changes forever.
            old.abort(ctx);
        }
        self.advance_change(ctx);
    }

    /// Takes the next step of a change if that is safe. Called when the commit index or a match
    /// index advances.
    pub(crate) fn advance_change(&mut self, ctx: &mut Ctx<'_>) {
        // Even without a request, a leader must finish a change that it inherited.
        let members = self.members();
        let is_unfinished = members.is_joint() || !members.is_voter(ctx.me());
        let is_requested = self.as_leader().is_some_and(|leader| leader.change.is_some());
        if !is_requested && !is_unfinished {
            return;
        }

        // Thesis, section 4.1: only the quorums of consecutive configurations overlap, so at most
        // one change may be uncommitted.
        let is_previous_committed = self.configs.latest_index() <= self.commit;
        planted!(self, ChangesOverlap => let is_previous_committed = true);
        if !is_previous_committed {
            return;
        }
        planted!(self, ChangeBeforeOwnCommit => return self.take_next_step(ctx));
        // Ongaro, July 2015: an earlier leader's uncommitted change may be in another host's log.
        // A commit in this term prevents that host from winning an election with that log.
        if self.has_committed_in_term() {
            self.take_next_step(ctx);
        }
    }

    fn take_next_step(&mut self, ctx: &mut Ctx<'_>) {
        let have_caught_up = self.have_learners_caught_up(ctx);
        let Some(next) = self.next_members(have_caught_up) else {
            return self.finish_change_if_done(ctx);
        };
        assert_ne!(next, *self.members(), "a step changes the members");
        assert!(!next.voters.is_empty(), "a configuration needs a voter");
        assert!(!(next.is_joint() && self.members().is_joint()), "joint changes do not nest");
        self.note(ctx, || {
            format!("changes the members to {next} at index {}", self.log.last_index() + 1)
        });
        // The new configuration applies at once, so it decides when its own entry commits.
        let index = self.append_own_entry(ctx, Payload::Members(Box::new(next)));
        self.track_members(ctx, index);
        self.replicate_and_sync(ctx);
    }

    /// The next configuration toward the target. `None` if the target is reached, or if a new host
    /// must catch up first.
    fn next_members(&self, have_caught_up: bool) -> Option<Members> {
        // Section 6: once the joint configuration has committed, the new one follows. Any leader
        // takes this step, even one that inherited the joint configuration.
        let current = self.members();
        if current.is_joint() {
            return Some(Members { outgoing: Vec::new(), ..current.clone() });
        }
        let target = &self.as_leader()?.change.as_ref()?.target;

        // Thesis, section 4.2.1: new hosts join as learners. As voters with empty logs, they could
        // block commits until they have caught up.
        let mut new_hosts = target.hosts();
        new_hosts.retain(|host| !current.includes(*host));
        if !new_hosts.is_empty() {
            let learners = [&current.learners[..], &new_hosts].concat();
            return Some(Members::new(current.voters.clone(), learners));
        }

        // Learners are in no quorum, so they can change in a single step.
        if current.voters == target.voters {
            let is_reached = current.learners == target.learners;
            return if is_reached { None } else { Some(target.clone()) };
        }

        if !have_caught_up {
            return None;
        }
        // A direct switch is unsafe: the old and the new voters could form disjoint majorities, and
        // elect two leaders in one term (figure 10).
        Some(match self.params.membership {
            Membership::Joint => Members { outgoing: current.voters.clone(), ..target.clone() },
            Membership::Single => change_one_voter(current, target),
        })
    }

    /// Whether each new voter of the target is ready for its promotion (thesis, section 4.2.1).
    fn have_learners_caught_up(&mut self, ctx: &Ctx<'_>) -> bool {
        let Role::Leader(leader) = &mut self.role else { return false };
        let Some(Change { target, catch_ups, .. }) = &mut leader.change else { return false };
        let (now, timeout) = (ctx.monotonic_clock(), self.params.election_timeout_max());
        let (members, last_index) = (self.configs.latest(), self.log.last_index());
        let mut are_all_ready = true;
        for &host in target.voters.iter().filter(|host| !members.is_voter(**host)) {
            let Some(progress) = leader.progress.iter().find(|progress| progress.host == host)
            else {
                return false;
            };
            let catch_up = catch_ups.entry(host).or_insert(CatchUp::new(last_index, now));
            let keeps_up = catch_up.advance(progress.matched, last_index, now, timeout);
            planted!(self, LearnerNeedsAllCommits => let keeps_up = false);
            // In an idle cluster, no further reply may come to end another round.
            are_all_ready &= keeps_up || progress.matched >= self.commit;
        }
        are_all_ready
    }

    /// Called when the latest configuration is committed, and no further step is possible.
    fn finish_change_if_done(&mut self, ctx: &mut Ctx<'_>) {
        let members = self.members().clone();
        assert!(!members.is_joint(), "a change does not end in a joint configuration");
        let is_reached = |change: &mut Change| change.target == members;
        if let Some(change) = self.leader_mut().change.take_if(is_reached) {
            ctx.reached(metrics::MEMBERS_CHANGED);
            for client in change.clients {
                ctx.reply(client, LogRet::Done);
            }
        }
        // Section 6: a leader that is not part of the new configuration steps down once it is
        // committed. From then on, the new voters can elect a leader by themselves.
        if !members.is_voter(ctx.me()) {
            self.send_timeout_now_to_best_voter(ctx);
            self.become_follower(ctx, None);
        }
    }

    /// Drops the progress of removed members, and starts to probe new members at index `next`.
    pub(crate) fn track_members(&mut self, ctx: &mut Ctx<'_>, next: Index) {
        let mut followers = self.members().hosts();
        followers.retain(|host| *host != ctx.me());
        assert!(followers.is_sorted(), "the slots follow the order of the hosts");
        let mut previous = std::mem::take(&mut self.leader_mut().progress);
        for host in followers {
            let progress = match previous.iter().position(|progress| progress.host == host) {
                Some(slot) => previous.swap_remove(slot),
                None => {
                    Progress::new(host, next, self.links.get(&host).copied().unwrap_or_default())
                }
            };
            self.leader_mut().progress.push(progress);
        }
    }
}

/// Adds or removes one voter, so that every old majority overlaps every new one (thesis, section
/// 4.1). Additions come first, to preserve fault tolerance.
fn change_one_voter(current: &Members, target: &Members) -> Members {
    let mut voters = current.voters.clone();
    let to_add = target.voters.iter().find(|host| !current.voters.contains(host));
    let to_remove = current.voters.iter().find(|host| !target.voters.contains(host));
    if let Some(added) = to_add {
        voters.push(*added);
    } else if let Some(removed) = to_remove {
        voters.retain(|host| host != removed);
    }
    // A step that does not approach the target would make the change endless.
    let remaining = count_differences(&current.voters, &target.voters);
    assert_eq!(
        count_differences(&voters, &target.voters),
        remaining.saturating_sub(1),
        "a step changes one voter"
    );
    Members::new(voters, current.learners.clone())
}

/// The number of hosts that only one of the lists has.
fn count_differences(first: &[NodeId], second: &[NodeId]) -> usize {
    let hosts: VecSet<&NodeId> = first.iter().chain(second).collect();
    hosts.iter().filter(|host| first.contains(host) != second.contains(host)).count()
}

#[cfg(test)]
mod tests {
    use super::*;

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
            let next = change_one_voter(&now, &target);
            assert_eq!(count_differences(&now.voters, &next.voters), 1, "{now:?} to {next:?}");
            sizes.push(next.voters.len());
            now = next;
        }
        assert_eq!(sizes, [6, 7, 6, 5, 4]);
    }
}
