//! The interface of a replicated state machine, and its two implementations.

mod entries;
mod store;

use std::fmt::{Debug, Display};

use seedbed_common::generate::Declaration;
use seedbed_common::{BugInfo, Exemption, TestableService};
use seedbed_sim::{NodeId, OpId, Service};
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use self::entries::Entries;
pub(crate) use self::store::FAULTS_OF_LINKS;
pub use self::store::Store;
use crate::multi_paxos::bugs::Bug;
use crate::multi_paxos::message::{Command, Slot};

/// A client's operation.
pub(crate) type Op<M> = <<M as StateMachine>::Service as Service>::Op;
/// The result of an operation.
pub(crate) type Ret<M> = <<M as StateMachine>::Service as Service>::Ret;
/// The item that a replica delivers to the invariants when it applies a command.
pub(crate) type Item<M> = <<M as StateMachine>::Service as Service>::Item;

/// A client's operation, as far as Multi-Paxos must understand it.
pub trait Operation: Display {
    /// Classifies the operation.
    fn kind(&self) -> OpKind<'_>;
}

/// How Multi-Paxos treats an operation.
#[derive(Debug, PartialEq, Eq)]
pub enum OpKind<'a> {
    /// It changes nothing, so it may execute more than once.
    Read,
    /// It changes the state machine.
    Write,
    /// It changes the membership.
    Reconfigure {
        /// The new acceptors.
        acceptors: &'a [NodeId],
        /// The hosts that learn decisions without voting.
        learners: &'a [NodeId],
    },
    /// Multi-Paxos rejects it.
    Unsupported,
}

/// A deterministic state machine. Replicas that apply the same commands reach the same state.
pub trait StateMachine: Clone + Debug + Default + Serialize + DeserializeOwned + 'static {
    /// The client API.
    type Service: TestableService<Op: Operation>;
    /// The protocol's name in scenario files.
    const NAME: &'static str;
    /// A one-line description.
    const ABOUT: &'static str;
    /// The history check that the protocol claims to pass.
    const GUARANTEE: &'static str;
    /// The planted bugs that affect this state machine.
    const BUGS: &'static [BugInfo];

    /// See [`Protocol::generated_fields`](seedbed_common::Protocol::generated_fields).
    fn generated_fields() -> Declaration;

    /// The [exemptions](seedbed_common::Protocol::exemptions) that only this state machine has.
    fn exemptions() -> Vec<Exemption>;

    /// Executes the command of a slot. Returns the item to deliver, if any.
    fn apply(
        &mut self,
        slot: Slot,
        command: &Command<Op<Self>>,
        bug: Option<Bug>,
    ) -> Option<Item<Self>>;

    /// The result of a read in the current state, or of the command that was applied last.
    fn result(&self, id: OpId, op: &Op<Self>) -> Option<Ret<Self>>;

    /// The stored result of a write that a client sends again.
    fn stored_result(&self, id: OpId) -> Option<Ret<Self>>;

    /// The items to deliver when a snapshot has replaced the slots after `after`, up to `last`.
    fn skipped(&self, after: Slot, last: Slot) -> Vec<Item<Self>>;

    /// A digest of the state, for invariants.
    fn digest(&self) -> u64;

    /// Describes how the state differs from the `expected` one, for the message of a violation.
    /// `ids` are the requests that have been applied, in order.
    fn difference(&self, _expected: &Self, _ids: &[OpId]) -> Option<String> {
        None
    }
}
