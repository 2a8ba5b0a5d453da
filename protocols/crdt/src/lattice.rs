//! The trait that all replicated data types implement.

use std::fmt::Debug;

use seedbed_sim::Service;
use serde::Serialize;
use serde::de::DeserializeOwned;

use seedbed_common::TestableService;
pub use seedbed_common::parts::causality::Replica;

/// A replicated data type: its states form a lattice, and [`Crdt::merge`] is the join.
///
/// Merging is commutative, associative and idempotent. Hosts that have received the same updates
/// therefore have the same state, regardless of order and duplicates. An update is itself a small
/// state, called a *delta* (Almeida, Shoker, Baquero 2018).
pub trait Crdt:
    Clone + Debug + Default + PartialEq + Serialize + DeserializeOwned + 'static
{
    /// The service offered to clients.
    type Service: TestableService;
    /// The protocol's name in scenario files.
    const NAME: &'static str;
    /// A one-line description.
    const ABOUT: &'static str;

    /// Computes an operation's result and delta on the given replica. Returns `None` if this type
    /// does not support the operation.
    fn prepare(&self, me: Replica, op: &<Self::Service as Service>::Op) -> Option<Outcome<Self>>;

    /// Merges another state into this one.
    fn merge(&mut self, other: &Self);

    /// The item to deliver after a state change, if any.
    fn item(&self) -> Option<<Self::Service as Service>::Item>;
}

/// An operation's result, and its delta if it changes the state.
pub type Outcome<C> = (<<C as Crdt>::Service as Service>::Ret, Option<C>);
