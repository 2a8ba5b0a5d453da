//! Invariants of the indices that a server keeps (figure 2).

use std::mem::replace;

use seedbed_common::parts::host_map::HostMap;
use seedbed_sim::Observation::{Crashed, Handled};
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, VecMap, View, Watch, ensure, invariant,
};

use super::entry_error;
use super::history::{History, SharedHistory};
use crate::log::{Index, Term};
use crate::node::{Leader, Raft};

/// Monotone (figure 2): the term and the commit index never decrease within an incarnation. A match
/// index never decreases within a term.
///
/// A crash may roll back the term if the host acknowledged nothing in that term.
/// `persist-before-send` covers the other cases.
pub(super) fn monotone() -> Box<dyn Invariant<Raft>> {
    let mut hosts: HostMap<Counters> = HostMap::default();
    let about = "terms, commit indices and match indices never decrease";
    let watches = Watch::HANDLED | Watch::CRASHED;
    invariant::<Raft>("monotone", about, watches, move |seen, _| match *seen {
        Handled { host, node } => {
            hosts.get_or_insert_with(host, Counters::default).check(host, node)
        }
        Crashed { host } => {
            hosts.insert(host, Counters::default());
            Ok(())
        }
        _ => Ok(()),
    })
}

/// A host's counters after its previous step.
#[derive(Default)]
struct Counters {
    term: Term,
    commit: Index,
    /// Its followers in that term, with their match indices.
    matches: Vec<(NodeId, Index)>,
}

impl Counters {
    fn check(&mut self, host: NodeId, node: &Raft) -> InvariantResult {
        let term = replace(&mut self.term, node.term());
        ensure(node.term() >= term, move || {
            let message = format!("the term of {host} fell from {term} to {}", node.term());
            InvariantError::new(message).field("status")
        })?;
        let commit = replace(&mut self.commit, node.commit());
        ensure(node.commit() >= commit, move || {
            let message =
                format!("the commit index of {host} fell from {commit} to {}", node.commit());
            InvariantError::new(message).field("commit")
        })?;
        if node.term() > term {
            self.matches.clear();
        }
        node.as_leader().map_or(Ok(()), |leader| self.check_matches(host, leader))
    }

    fn check_matches(&mut self, host: NodeId, leader: &Leader) -> InvariantResult {
        let followers = &leader.progress;
        let are_same = self.matches.len() == followers.len()
            && self.matches.iter().zip(followers).all(|((host, _), now)| *host == now.host);
        if !are_same {
            self.set_followers(leader);
        }
        let term = self.term;
        for ((_, known), progress) in self.matches.iter_mut().zip(followers) {
            let before = replace(known, progress.matched);
            ensure(progress.matched >= before, move || {
                let message = format!(
                    "{host} leads term {term}, and its match index for {} fell from {before} to {}",
                    progress.host, progress.matched
                );
                let field = format!("progress.{}.matched", progress.host);
                InvariantError::new(message).hosts(&[host]).field(field)
            })?;
        }
        Ok(())
    }

    /// If a member is removed and added again, its match index restarts at 0.
    #[cold]
    fn set_followers(&mut self, leader: &Leader) {
        let old: VecMap<NodeId, Index> = self.matches.drain(..).collect();
        for progress in &leader.progress {
            self.matches.push((progress.host, old.get(&progress.host).copied().unwrap_or(0)));
        }
    }
}

/// Progress truth (section 5.3): each follower's disk has the leader's log up to `matchIndex`. The
/// leader's own disk has it up to `persisted`.
///
/// Checks only the newest leader. An older leader's match indices may be out of date, because its
/// successor can overwrite the followers' entries.
pub(super) fn progress_truth(history: SharedHistory) -> Box<dyn Invariant<Raft>> {
    let mut verified = VerifiedMatches::default();
    let about = "a follower's disk has the leader's log up to its match index";
    invariant::<Raft>("progress-truth", about, History::WATCHES, move |seen, world| {
        let mut history = history.borrow_mut();
        history.observe(seen);
        match *seen {
            Handled { host, node } if node.is_leader() && node.term() >= verified.term => {
                verified.check(host, node, &mut history, world)
            }
            _ => Ok(()),
        }
    })
}

/// The match indices of the newest leader that the invariant has compared with the disks.
#[derive(Default)]
struct VerifiedMatches {
    term: Term,
    /// By the host's index.
    matched: Vec<Index>,
}

impl VerifiedMatches {
    #[inline(never)]
    fn check(
        &mut self,
        host: NodeId,
        node: &Raft,
        history: &mut History,
        world: &View<'_, Raft>,
    ) -> InvariantResult {
        let Some(leader) = node.as_leader() else { return Ok(()) };
        if replace(&mut self.term, node.term()) != node.term() {
            self.matched = vec![0; world.host_count()];
        }
        let mut check_copy = |holder: NodeId, matched: Index| {
            let is_true = history.is_replicated(host, node, holder, matched, world);
            ensure(is_true || world.disk_has_lost_writes(holder), move || {
                let message = format!(
                    "{host} has match index {matched} for {holder}, whose durable log does not \
                     match up to that index"
                );
                let error = entry_error(message, &[host, holder], matched);
                error.field(format!("progress.{holder}.matched")).field("disk")
            })
        };
        for progress in &leader.progress {
            if self.record_change(progress.host, progress.matched) {
                check_copy(progress.host, progress.matched)?;
            }
        }
        if self.record_change(host, leader.persisted) {
            check_copy(host, leader.persisted)?;
        }
        Ok(())
    }

    /// Records the match index of `host`, and returns whether it has changed.
    #[inline(always)]
    fn record_change(&mut self, host: NodeId, matched: Index) -> bool {
        self.matched.get_mut(host.index()).is_some_and(|known| replace(known, matched) != matched)
    }
}
