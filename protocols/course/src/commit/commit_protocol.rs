//! The interface between a host and the commit protocol that it runs.

use std::fmt::{Debug, Display};
use std::time::Duration;

use seedbed_common::params::Options;
use seedbed_common::{BugInfo, ClockTolerance, Picture, Status, Tolerance};
use seedbed_sim::{DiskResult, Invariant, Message, NodeId, OpId};
use serde::Serialize;

use crate::commit::site::{Ctx, Site};
use crate::commit::{Bug, Record, Transaction};

/// One commit protocol, with its state at a host. If a handler fails to write, the host crashes.
pub trait CommitProtocol: Debug + Default + Serialize + 'static {
    /// The messages of the commit. `Display` writes their content without the transaction.
    type Body: Message + Display;
    /// The options.
    type Params: Options + Clone + Debug + Default;
    /// The name in scenario files.
    const NAME: &'static str;
    /// A one-line description.
    const ABOUT: &'static str;
    /// The planted bugs.
    const BUGS: &'static [BugInfo];
    /// The milestones beside the shared ones, each with a description.
    const MILESTONES: &'static [(&'static str, &'static str)];
    /// The message that orders a participant to commit.
    const COMMIT: Self::Body;
    /// The message that orders a participant to abort.
    const ABORT: Self::Body;

    /// The option `timeout`.
    fn timeout(params: &Self::Params) -> Duration;

    /// The option `bug`.
    fn bug(params: &Self::Params) -> Option<Bug>;

    /// The most coordinators that a generated cluster has.
    const COORDINATORS_MAX: u32 = 1;

    /// The most that a commit over `n` participants may cost in a generated run without faults.
    /// The cluster has [`COORDINATORS_MAX`](Self::COORDINATORS_MAX) coordinators.
    fn generated_cost(params: &Self::Params, n: u32) -> Cost;

    /// The tolerated faults. Crashes may block transactions, but every host keeps its log.
    fn tolerance(_: &Self::Params, hosts: usize) -> Tolerance {
        Tolerance { crashes: hosts, clocks: ClockTolerance::ANY, ..Tolerance::default() }
    }

    /// The invariants beside the shared ones.
    fn invariants() -> Vec<Box<dyn Invariant<Site<Self>>>> {
        Vec::new()
    }

    /// Classifies a message for invariants and measures.
    fn meaning(body: &Self::Body) -> Meaning;

    /// The host's status while it coordinates a transaction.
    fn coordinator_status(&self) -> Option<Status>;

    /// Draws the transactions that the host coordinates.
    fn draw_coordinator(&self, _picture: &mut Picture) {}

    /// Restores the state from a record that is not a participant's.
    fn replay(site: &mut Site<Self>, record: Record);

    /// Continues the coordinator's unfinished transactions after a restart.
    fn resume(_site: &mut Site<Self>, _ctx: &mut Ctx<'_, Self>) {}

    /// A client has asked this host, the origin, for a new transaction.
    fn begin(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, transaction: Transaction) {
        site.start_work(ctx, transaction);
    }

    /// All participants hold their locks, and the origin starts the commit.
    fn start_commit(
        site: &mut Site<Self>,
        ctx: &mut Ctx<'_, Self>,
        transaction: Transaction,
    ) -> DiskResult;

    /// Handles a message of the commit.
    fn on_message(
        site: &mut Site<Self>,
        ctx: &mut Ctx<'_, Self>,
        from: NodeId,
        transaction: Transaction,
        body: Self::Body,
    ) -> DiskResult;

    /// Runs once per timeout while this participant has voted yes and does not know the outcome.
    fn on_doubt(site: &mut Site<Self>, ctx: &mut Ctx<'_, Self>, transaction: Transaction);

    /// Handles [`Timer::Coordinator`](crate::commit::Timer::Coordinator).
    fn on_coordinator_timeout(
        site: &mut Site<Self>,
        ctx: &mut Ctx<'_, Self>,
        id: OpId,
    ) -> DiskResult;
}

/// The cost of one transaction whose origin is a coordinator, including acknowledgements. A
/// participant as the origin needs fewer messages.
#[derive(Clone, Copy, Debug)]
pub struct Cost {
    /// The messages between different hosts, if all participants vote yes.
    pub messages: u32,
    /// The synced writes, if all participants vote yes.
    pub syncs: u32,
    /// The synced writes, if all participants vote no.
    pub syncs_to_abort: u32,
}

/// The meaning of a message for invariants and measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Meaning {
    /// It precedes the commit, and is not counted.
    Setup,
    /// A yes vote. It needs a durable `Prepared` record.
    Yes,
    /// The consent of a participant that has only read. It needs no record.
    ReadOnly,
    /// A coordinator's order to commit. It needs a durable `Decided` record.
    Commit,
    /// An acceptor's promise or vote in this round. It needs a durable `Accepted` record.
    Acceptance(u64),
    /// It acknowledges the outcome.
    Acknowledgement,
    /// Any other message of the commit.
    Other,
}
