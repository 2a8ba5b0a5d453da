//! The events of a hosted program that only its runtime can see.

use std::any::Any;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::network::payload::Payload;
use crate::node::Node;
use crate::node::config::Config;
use crate::node::files::SharedDisk;
use crate::node::isolation::Isolation;
use crate::util::id::NodeId;
use crate::util::rng::Rng;

/// The property that a host which has been ready is ready again after the heal.
pub const RECOVERS: &str = "recovers";

/// The declarations of a node that hosts a program. See [`Node::RUNTIME`].
pub struct RuntimeSpec<N: Node> {
    /// The timer that fires when another host calls [`wake`](crate::runtime::Runtime::wake), and
    /// when a fault of the host's clocks begins or ends.
    pub wake_timer: Option<N::Timer>,
    /// How the scenario runner gets a fresh process for each run.
    pub isolation: Option<Isolation>,
    /// The name and summary of each invariant that the runtime checks itself. It reports their
    /// violations with [`violate`](crate::runtime::Runtime::violate).
    pub invariants: &'static [(&'static str, &'static str)],
    /// Present if the node's messages are the packets of sockets.
    pub packets: Option<PacketFormat<N::Message>>,
    /// Creates the state that all hosts and boots of a run share. With that, the heal fires the
    /// `wake_timer` of each host.
    pub orchestrator: Option<CreateOrchestrator<N::Params>>,
}

/// It gets the settings of the run, the params of each host, and a random stream of its own.
type CreateOrchestrator<P> = fn(&Config, &[Rc<P>], Rng) -> Option<Rc<dyn Any>>;

impl<N: Node> RuntimeSpec<N> {
    /// Declares nothing. Use it for the remaining fields of a struct expression.
    pub const EMPTY: Self = RuntimeSpec {
        wake_timer: None,
        isolation: None,
        invariants: &[],
        packets: None,
        orchestrator: None,
    };
}

/// Converts between a runtime's messages and their payloads.
pub struct PacketFormat<M> {
    /// The bytes and addresses of a message. Faults on ports need them.
    pub payload_of: fn(&M) -> &Payload,
    /// Makes the message with which a machine refuses a datagram while its process is down.
    pub wrap: fn(Payload) -> M,
}

/// The start-up of a host's program. See [`startup`](crate::runtime::Runtime::startup).
#[derive(Clone, Debug, Default)]
pub struct Startup {
    /// The reason why the current boot is not ready. `None` once it is.
    pub problem: Option<String>,
    /// Whether any boot of the host has been ready.
    pub has_been_ready: bool,
    /// At its end, a run waits this long for the host.
    pub time_max: Duration,
}

/// The starts, exits and requests of a host's program. No event depends on these counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activity {
    /// The starts of the program, including those after a crash of its host.
    pub starts: u64,
    /// The number of exits of each kind, such as `code 1 after a fault`.
    pub exits: BTreeMap<String, u64>,
    /// The requests that it has received.
    pub requests: u64,
    /// The requests that it has answered.
    pub answers: u64,
    /// The answers that report an error.
    pub errors: u64,
}

impl Activity {
    /// Adds the counts of another run.
    pub fn add(&mut self, other: &Activity) {
        self.starts += other.starts;
        self.requests += other.requests;
        self.answers += other.answers;
        self.errors += other.errors;
        for (kind, count) in &other.exits {
            *self.exits.entry(kind.clone()).or_default() += count;
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) enum HostedEvent {
    Command(Rc<dyn Any>),
    WatchHosts,
    SharesDisk { disk: SharedDisk, shares_power: bool },
    Stall(String),
    Violation { property: &'static str, message: String, calls: Vec<CitedCall> },
    Wake { host: NodeId, incarnation: u32 },
}

/// The time in which a host has executed an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct CitedCall {
    /// The host.
    pub host: NodeId,
    /// The time of the invocation, in nanoseconds.
    pub from_ns: u64,
    /// The time of the result. `None` if there was none.
    pub until_ns: Option<u64>,
    /// Whether the check has rejected its result.
    pub is_culprit: bool,
}
