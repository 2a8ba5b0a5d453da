//! Runs the invariants of the module's table in one pass.
//!
//! The checker compares a node with its previous state once per step. Most invariants then need a
//! single comparison to see that the step does not concern them. They are called directly, because
//! a call through `dyn Invariant` would cost more than that.

use std::any::Any;
use std::mem::{replace, take};

use seedbed_sim::{Invariant, InvariantError, InvariantResult, NodeId, Observation, View, Watch};

use super::check::{Check, DiskChange, NodeSummary, Outgoing, Step};
use super::history::History;
use super::{commitment, configurations, durability, elections, logs, quorums, slot_for};
use crate::log::LogCursor;
use crate::message::Message;
use crate::node::Raft;

/// The name of an invariant, and its violation.
type Violation = (&'static str, InvariantError);

/// Declares [`Checks`], with one field for each invariant.
macro_rules! checks {
    ($($field:ident: $check:ty,)+) => {
        /// The state of each invariant. `None` if it is disabled, or has been violated.
        #[derive(Default)]
        struct Checks {
            $($field: Option<$check>,)+
        }

        impl Checks {
            /// The name and the description of each invariant.
            const TEXTS: &[(&str, &str)] = &[$((<$check>::NAME, <$check>::ABOUT),)+];

            /// Enables the invariants whose names satisfy `is_wanted`.
            fn enable(&mut self, is_wanted: impl Fn(&str) -> bool) {
                $(if is_wanted(<$check>::NAME) {
                    self.$field = Some(<$check>::default());
                })+
            }

            /// Moves the enabled invariants of `other` here.
            fn take_from(&mut self, other: &mut Checks) {
                $(if other.$field.is_some() {
                    self.$field = other.$field.take();
                })+
            }

            #[inline(always)]
            fn run(&mut self, event: Event<'_>, history: &mut History, found: &mut Vec<Violation>) {
                $(run_one(&mut self.$field, event, history, found);)+
            }
        }
    };
}

checks! {
    persist_before_send: durability::PersistBeforeSend,
    one_vote: elections::OneVote,
    monotone: durability::Monotone,
    election_quorum: quorums::ElectionQuorum,
    election_safety: elections::ElectionSafety,
    heartbeat_quorum: quorums::HeartbeatQuorum,
    lease_disjoint: elections::LeaseDisjoint,
    leader_append_only: logs::LeaderAppendOnly,
    log_matching: logs::LogMatching,
    members_from_log: configurations::MembersFromLog,
    members_change_in_order: configurations::MembersChangeInOrder,
    snapshot_truth: configurations::SnapshotTruth,
    commit_rule: commitment::CommitRule,
    progress_truth: durability::ProgressTruth,
    leader_completeness: commitment::LeaderCompleteness,
    committed_prefix: commitment::CommittedPrefix,
    electable: commitment::Electable,
    commit_quorum: quorums::CommitQuorum,
    quorum_log: durability::QuorumLog,
}

/// The argument of one method of [`Check`].
#[derive(Clone, Copy)]
enum Event<'a> {
    Step(&'a Step<'a>),
    Send(&'a Outgoing<'a>),
    DiskChange(&'a DiskChange<'a>),
}

#[inline(always)]
fn run_one<C: Check>(
    slot: &mut Option<C>,
    event: Event<'_>,
    history: &mut History,
    found: &mut Vec<Violation>,
) {
    let Some(check) = slot else { return };
    let result = match event {
        Event::Step(step) => check.after_step(step, history),
        Event::Send(outgoing) => check.on_send(outgoing, history),
        Event::DiskChange(change) => check.on_disk_change(change, history),
    };
    if let Err(error) = result {
        *slot = None;
        record(found, C::NAME, error);
    }
}

#[cold]
#[expect(clippy::boxed_local, reason = "the caller stays small if the box is opened here")]
fn record(found: &mut Vec<Violation>, name: &'static str, error: Box<InvariantError>) {
    found.push((name, *error));
}

/// The enabled invariants, and the state that they share.
#[derive(Default)]
pub(crate) struct Checker {
    checks: Checks,
    history: History,
    /// By host.
    hosts: Vec<LastStep>,
    /// The violations that the caller has not taken yet, in the order of the table.
    pub(crate) violations: Vec<Violation>,
}

/// A host after its previous step.
#[derive(Default)]
struct LastStep {
    summary: NodeSummary,
    cursor: LogCursor,
}

impl Checker {
    pub(crate) fn with_all_invariants() -> Checker {
        let mut checker = Checker::default();
        checker.checks.enable(|_| true);
        checker
    }

    /// Checks an observation, and adds to [`Checker::violations`].
    #[inline]
    pub(crate) fn observe(&mut self, seen: &Observation<'_, Raft>, world: &View<'_, Raft>) {
        match *seen {
            Observation::Handled { host, node } => self.after_step(host, node, world),
            Observation::Sent { from, to, message } => self.on_send(from, to, message, world),
            Observation::Durable { host } => self.on_disk_change(host, world),
            Observation::Crashed { host } => {
                slot_for(&mut self.hosts, host).summary = NodeSummary::default();
                self.on_disk_change(host, world);
            }
            _ => {}
        }
    }

    #[inline(never)]
    fn after_step(&mut self, host: NodeId, node: &Raft, world: &View<'_, Raft>) {
        let LastStep { summary, cursor } = slot_for(&mut self.hosts, host);
        let before = replace(summary, NodeSummary::of(node));
        let log = node.log();
        let log_changed_from = (!log.seen_by(cursor)).then(|| log.changed_since(cursor));
        self.history.record_commits(host, node);
        let step = Step { host, node, before, log_changed_from, world };
        self.checks.run(Event::Step(&step), &mut self.history, &mut self.violations);
    }

    #[inline(never)]
    fn on_send(&mut self, from: NodeId, to: NodeId, message: &Message, world: &View<'_, Raft>) {
        let outgoing = Outgoing { from, to, message, sender: world.node(from), world };
        self.checks.run(Event::Send(&outgoing), &mut self.history, &mut self.violations);
    }

    #[inline(never)]
    fn on_disk_change(&mut self, host: NodeId, world: &View<'_, Raft>) {
        self.history.disk_changed(host);
        let change = DiskChange { host, world };
        self.checks.run(Event::DiskChange(&change), &mut self.history, &mut self.violations);
    }
}

/// One entry for each invariant, so that scenarios can list and disable them by name.
pub(super) fn invariants() -> Vec<Box<dyn Invariant<Raft>>> {
    let mut invariants: Vec<Box<dyn Invariant<Raft>>> = Vec::new();
    for &(name, about) in Checks::TEXTS {
        let mut checker = Checker::default();
        checker.checks.enable(|other| other == name);
        invariants.push(Box::new(NamedChecker { name, about, checker }));
    }
    invariants
}

/// A checker with one invariant. The simulator merges the next entries into it before the run.
struct NamedChecker {
    name: &'static str,
    about: &'static str,
    checker: Checker,
}

impl Invariant<Raft> for NamedChecker {
    fn name(&self) -> &'static str {
        self.name
    }

    fn about(&self) -> &'static str {
        self.about
    }

    fn watches(&self) -> Watch {
        Watch::HANDLED | Watch::SENT | Watch::DURABLE | Watch::CRASHED
    }

    fn observe(&mut self, seen: &Observation<'_, Raft>, world: &View<'_, Raft>) -> InvariantResult {
        self.checker.observe(seen, world);
        if self.checker.violations.is_empty() {
            return Ok(());
        }
        Err(Box::new(InvariantError::of_joined(take(&mut self.checker.violations))))
    }

    fn join(&mut self, next: &mut dyn Invariant<Raft>) -> bool {
        let Some(next) = next.as_joinable().and_then(|next| next.downcast_mut::<Self>()) else {
            return false;
        };
        self.checker.checks.take_from(&mut next.checker.checks);
        true
    }

    fn as_joinable(&mut self) -> Option<&mut dyn Any> {
        Some(self)
    }
}
