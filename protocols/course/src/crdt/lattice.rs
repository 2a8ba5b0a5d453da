//! The trait that all replicated data types implement.

use std::fmt::{Debug, Display};

use seedbed_common::generate::Declaration;
pub use seedbed_common::parts::causality::Replica;
use seedbed_common::{Exemption, ScenarioDefaults, TestableService};
use seedbed_sim::Service;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// A replicated data type: its states form a lattice, and [`Crdt::merge`] is the join.
///
/// Merging is commutative, associative and idempotent. Hosts that have received the same updates
/// therefore have the same state, regardless of order and duplicates. An update is itself a small
/// state, called a *delta* (Almeida, Shoker, Baquero 2018).
///
/// `Default` is the state without any update. `Display` shows a state or a delta in traces.
pub trait Crdt:
    Clone + Debug + Display + Default + PartialEq + Serialize + DeserializeOwned + 'static
{
    /// The service offered to clients.
    type Service: TestableService;
    /// The protocol's name in scenario files.
    const NAME: &'static str;
    /// A one-line description.
    const ABOUT: &'static str;
    /// The history checks that the replicated type passes.
    fn guarantees() -> Vec<&'static str> {
        Self::Service::guarantees()
    }
    /// See [`ProtocolInfo::defaults`](seedbed_common::ProtocolInfo::defaults).
    fn scenario_defaults() -> ScenarioDefaults {
        ScenarioDefaults::default()
    }
    /// See [`Protocol::exemptions`](seedbed_common::Protocol::exemptions).
    fn exemptions() -> Vec<Exemption> {
        Vec::new()
    }
    /// See [`Protocol::generated_fields`](seedbed_common::Protocol::generated_fields).
    fn generated_fields() -> Declaration {
        Declaration::new()
    }

    /// Computes an operation's result and delta on the replica `me`, without changing the state.
    /// Returns `None` if this type does not support the operation.
    fn prepare(&self, me: Replica, op: &<Self::Service as Service>::Op) -> Option<Outcome<Self>>;

    /// Merges another state or a delta into this one.
    fn merge(&mut self, other: &Self);

    /// The item to deliver after a state change, if any.
    fn item(&self) -> Option<<Self::Service as Service>::Item>;
}

/// The effect of an operation.
pub struct Outcome<C: Crdt> {
    /// The reply to the client.
    pub reply: <C::Service as Service>::Ret,
    /// The update, or `None` if the operation changes nothing.
    pub delta: Option<C>,
}

impl<C: Crdt> Outcome<C> {
    /// The outcome of an operation that changes nothing.
    pub fn read(reply: <C::Service as Service>::Ret) -> Self {
        Outcome { reply, delta: None }
    }

    /// The outcome of an operation that takes effect when `delta` is merged.
    pub fn update(reply: <C::Service as Service>::Ret, delta: C) -> Self {
        Outcome { reply, delta: Some(delta) }
    }
}

/// A replica as `n1/2`: the host and its incarnation.
pub(crate) fn describe_replica(replica: Replica) -> String {
    format!("{}/{}", replica.host, replica.incarnation)
}
