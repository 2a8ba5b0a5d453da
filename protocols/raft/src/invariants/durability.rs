//! Invariants that check that acknowledged state is durable.

use std::mem::replace;

use seedbed_common::words;
use seedbed_sim::Observation::{self, Crashed, Durable, Handled, Sent};
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, View, Watch, ensure, invariant,
};

use super::commitment::{Decisions, may_decide};
use super::entry_error;
use super::history::{History, SharedHistory};
use crate::log::{Index, Term};
use crate::members::Members;
use crate::message::AppendOutcome::Matched;
use crate::message::Message::{AppendReply, Persisted, VoteReply};
use crate::node::Raft;
use crate::storage::stored_state;

/// Persist before you send (figure 2: persistent state is "updated on stable storage before
/// responding to RPCs").
///
/// Checks these messages against the sender's durable disk when they leave:
///
/// - a granted vote: term and vote are durable;
/// - an acknowledgement up to index n, including a leader's `Persisted`: the durable log matches
///   the leader's up to n.
///
/// A host whose disk lost acknowledged writes is not checked any further.
pub(super) fn persist_before_send(history: SharedHistory) -> Box<dyn Invariant<Raft>> {
    let mut verified = VerifiedAcks::default();
    let about = "a host persists votes and entries before it acknowledges them";
    let watches = History::WATCHES | Watch::SENT;
    invariant::<Raft>("persist-before-send", about, watches, move |seen, world| match *seen {
        Sent { from, to, message } => match *message {
            VoteReply { term, granted: true } => check_vote(from, to, term, world),
            AppendReply { term, outcome: Matched { index }, .. } | Persisted { term, index } => {
                verified.check(from, to, Ack { term, index }, &history, world)
            }
            _ => Ok(()),
        },
        _ => {
            verified.observe(seen);
            history.borrow_mut().observe(seen);
            Ok(())
        }
    })
}

/// By the host's index, its last verified acknowledgement.
#[derive(Default)]
struct VerifiedAcks(Vec<Ack>);

impl VerifiedAcks {
    /// A sync may change the durable log. A crash may change the term too.
    #[inline(always)]
    fn observe(&mut self, seen: &Observation<'_, Raft>) {
        match *seen {
            Durable { host } if host.index() < self.0.len() => self.0[host.index()].index = 0,
            Crashed { .. } => self.0.clear(),
            _ => {}
        }
    }

    #[inline(never)]
    fn check(
        &mut self,
        host: NodeId,
        leader: NodeId,
        ack: Ack,
        history: &SharedHistory,
        world: &View<'_, Raft>,
    ) -> InvariantResult {
        if self.0.is_empty() {
            self.0.resize(world.host_count(), Ack::default());
        }
        let previous = replace(&mut self.0[host.index()], ack);
        if previous == ack {
            return Ok(());
        }
        let excuse = |error| if world.disk_has_lost_writes(host) { Ok(()) } else { Err(error) };
        if previous.term != ack.term {
            check_term(host, ack.term, world).or_else(excuse)?;
        }
        check_entries(host, leader, ack, &mut history.borrow_mut(), world).or_else(|error| {
            // A paused host sends the message long after its sync. A later leader may have replaced
            // the entries by then, as it may while the message is in flight.
            if stored_term(host, world) > ack.term { Ok(()) } else { excuse(error) }
        })
    }
}

/// A host's claim, made in `term`, that it has the leader's log up to `index` on its disk.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Ack {
    term: Term,
    index: Index,
}

#[cold]
fn check_vote(
    host: NodeId,
    candidate: NodeId,
    term: Term,
    world: &View<'_, Raft>,
) -> InvariantResult {
    let state = stored_state(&world.durable(host));
    // A later durable term also prevents a second vote in this term.
    let is_durable = state.is_some_and(|state| {
        state.term > term || (state.term == term && state.voted_for == Some(candidate))
    });
    ensure(is_durable || world.disk_has_lost_writes(host), || {
        let message =
            format!("{host} votes for {candidate} in term {term}, but has not persisted the vote");
        InvariantError::new(message)
            .hosts(&[host])
            .item(format!("term {term}"))
            .field("voted_for")
            .field("disk")
    })
}

#[cold]
fn stored_term(host: NodeId, world: &View<'_, Raft>) -> Term {
    stored_state(&world.durable(host)).map_or(0, |state| state.term)
}

#[cold]
fn check_term(host: NodeId, term: Term, world: &View<'_, Raft>) -> InvariantResult {
    let stored = stored_term(host, world);
    ensure(stored >= term, || {
        let message = format!(
            "{host} acknowledges entries in term {term}, but only term {stored} is on its disk"
        );
        InvariantError::new(message)
            .hosts(&[host])
            .item(format!("term {term}"))
            .field("term")
            .field("disk")
    })
}

fn check_entries(
    host: NodeId,
    leader: NodeId,
    ack: Ack,
    history: &mut History,
    world: &View<'_, Raft>,
) -> InvariantResult {
    let Ack { term, index } = ack;
    let log = history.durable_log(host, world);
    let len = log.len();
    let copy = log.get(index);
    ensure(len >= index, move || {
        let message =
            format!("{host} acknowledges entries up to {index}, but its durable log ends at {len}");
        entry_error(message, &[host], index).field("disk")
    })?;
    // A deposed leader's log may have changed since it sent the entries.
    let Some(node) = world.node(leader).filter(|node| node.leading_term() == Some(term)) else {
        return Ok(());
    };
    ensure(history.memory_log(leader, node).get(index) == copy, move || {
        let message = format!(
            "{host} acknowledges entries up to {index}, but its durable log differs from the log \
             of {leader}"
        );
        entry_error(message, &[host, leader], index).field("disk")
    })
}

/// Quorum log (section 5.4.3): a committed entry is on a majority of disks, so every election
/// quorum includes a host that has it.
///
/// Checks the durable log of every host, up or down. When a leader commits, a quorum must have all
/// committed entries. When a disk loses committed entries, the hosts without those entries must not
/// form a quorum.
pub(super) fn quorum_log(history: SharedHistory) -> Box<dyn Invariant<Raft>> {
    let mut decisions = Decisions::default();
    let mut copies = Copies::default();
    let about = "a committed entry is on the disks of a majority";
    invariant::<Raft>("quorum-log", about, History::WATCHES, move |seen, world| {
        let mut history = history.borrow_mut();
        history.observe(seen);
        match *seen {
            Handled { node, .. } => match decisions.record(node) {
                Some(before) => copies.check_commit(node, before, &mut history, world),
                None => Ok(()),
            },
            Durable { host } | Crashed { host } => copies.check_disk(host, &mut history, world),
            _ => Ok(()),
        }
    })
}

/// The copies of the committed log at the last count.
#[derive(Default)]
struct Copies {
    /// The number of committed entries.
    counted: Index,
    /// The configuration at that index.
    members: Members,
    /// By the host's index: whether its disk had all those entries.
    holders: Vec<bool>,
}

impl Copies {
    /// `node` has raised the highest commit index from `before`.
    #[inline(never)]
    fn check_commit(
        &mut self,
        node: &Raft,
        before: Index,
        history: &mut History,
        world: &View<'_, Raft>,
    ) -> InvariantResult {
        let members = node.configs().at(node.commit());
        if self.members != *members {
            self.members = members.clone();
        }
        self.recount(history, world);
        // A host that does not lead may know another configuration than the deciding one.
        if !node.is_leader() {
            return self.check_no_quorum_lacks();
        }
        // An uncommitted configuration may have further voters.
        if node.configs().latest_index() > node.commit() {
            for &host in &node.members().voters {
                self.holders[host.index()] = holds_all(history, host, world);
            }
        }
        let is_held = |members: &Members| members.is_quorum(|host| self.holds(host));
        ensure(may_decide(node, before, is_held), || self.too_few_copies())
    }

    #[inline(never)]
    fn check_disk(
        &mut self,
        host: NodeId,
        history: &mut History,
        world: &View<'_, Raft>,
    ) -> InvariantResult {
        if !self.holds(host) || holds_all(history, host, world) {
            return Ok(());
        }
        self.recount(history, world);
        self.check_no_quorum_lacks()
    }

    fn recount(&mut self, history: &mut History, world: &View<'_, Raft>) {
        self.counted = history.committed();
        self.holders.resize(world.host_count(), false);
        for hosts in [&self.members.voters, &self.members.outgoing] {
            for &host in hosts {
                self.holders[host.index()] = holds_all(history, host, world);
            }
        }
    }

    fn holds(&self, host: NodeId) -> bool {
        self.holders.get(host.index()) == Some(&true)
    }

    fn check_no_quorum_lacks(&self) -> InvariantResult {
        ensure(!self.members.is_quorum(|host| !self.holds(host)), || self.too_few_copies())
    }

    #[cold]
    fn too_few_copies(&self) -> InvariantError {
        let index = self.counted;
        let holders = self.members.hosts().into_iter().filter(|host| self.holds(*host));
        let message = format!(
            "index {index} is committed, but is durable only on {}, which is not a quorum of {}",
            words::bracketed(holders),
            self.members
        );
        let members = Vec::from_iter(self.members.hosts());
        entry_error(message, &members, index).field("disk")
    }
}

/// Whether the durable log of `host` has every committed entry. Always true if the host's disk lost
/// acknowledged writes.
fn holds_all(history: &mut History, host: NodeId, world: &View<'_, Raft>) -> bool {
    let index = history.committed();
    let committed = history.ledger(index).map(|committed| committed.entry);
    history.durable_log(host, world).get(index) == committed || world.disk_has_lost_writes(host)
}
