//! Ties random faults to the events of a run.

use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

use super::check::FieldCursor;
use crate::schema::derive::*;
use crate::units::{Nanos, Probability};

/// Makes each random fault wait for an event. The less often an event has occurred in the run, the
/// more likely it triggers a fault.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RandomTrigger {
    /// The types of events that can trigger a fault.
    pub on: Vec<TriggerEvent>,
    /// The targets that each fault chooses from.
    pub hits: Vec<TriggerTarget>,
    /// Half of the faults start up to this long after their event. By default all start at once.
    pub after: Option<Nanos>,
    /// The share of the faults that follow the previous one, to disturb the recovery from it.
    #[schemars(with = "Option<ProbabilitySchema>")]
    pub again: Option<Probability>,
}

/// A type of event that can trigger a random fault.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum TriggerEvent {
    /// A host reaches a milestone. A milestone that the protocol reports counts each time.
    Milestone,
    /// The status of a host gets another name, such as `leader`.
    Role,
    /// A host sends a message, or replies to a client.
    Message,
    /// A host creates, writes, truncates, renames or removes a file.
    Disk,
}

/// The target of a triggered fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum TriggerTarget {
    /// The host at which the event occurs.
    Host,
    /// The receiver of the message. For other events, a receiver of the same handler call, or else
    /// any other host.
    Peer,
    /// The link between those two. A `partition` or `clog` blocks one direction. A `loss`, `delay`
    /// or `reorder` affects only the kind of the message. All other kinds hit the host.
    Link,
}

impl RandomTrigger {
    pub(crate) fn check(&self, at: &FieldCursor<'_>) {
        at.key("on").error_if(self.on.is_empty(), "`on` must name at least one type of event");
        at.key("hits").error_if(self.hits.is_empty(), "`hits` must name at least one target");
    }
}
