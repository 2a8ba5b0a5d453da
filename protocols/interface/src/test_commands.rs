//! The contract between the runner and a test whose own code adds hosts and injects faults.

use std::any::Any;
use std::cell::OnceCell;
use std::rc::Rc;

use seedbed_sim::NodeId;
use serde_json::Value as Json;

use crate::AnyProtocol;

/// The field of a test's `params` that shrinking sets. The test passes it on as the `only` of each
/// `random`. The numbers count through all random faults of the run.
pub const KEPT_FAULTS_PARAM: &str = "kept_faults";

/// A `#[seedbed::test]`, as its runtime describes it to the test harness.
pub struct TestDefinition {
    /// The protocol, which all tests share.
    pub protocol: &'static dyn AnyProtocol,
    /// Replaces [`AnyProtocol::constructor`], to bring the test's body into the process of a run.
    pub constructor: fn() -> Box<dyn Any>,
    /// The scenario.
    pub scenario: Json,
    /// Overrides in the form `path=value`.
    pub settings: Vec<String>,
    /// The lines of `Cargo.toml` that would speed the test up. `None` in an optimised build.
    pub profile_hint: Option<&'static str>,
}

/// An argument of `Context::command`. The runner executes it before the next event.
#[derive(Debug)]
pub enum RunnerCommand {
    /// Gives a host its name for reports. A spare host also boots, and becomes a member.
    AddHost {
        /// The host.
        host: NodeId,
        /// Its name.
        name: String,
    },
    /// Adds a host to those that random faults choose from by default.
    AddServer(NodeId),
    /// Injects a fault.
    Inject(Rc<FaultCommand>),
    /// Ends the fault with this number.
    End(usize),
    /// Removes links from all partitions.
    Repair {
        /// The senders.
        from: Vec<NodeId>,
        /// The receivers.
        to: Vec<NodeId>,
    },
}

/// A fault that starts now.
#[derive(Debug)]
pub struct FaultCommand {
    /// The fault, as a step of a script has it. The times of a `random` count from now.
    pub fault: Json,
    /// The hosts that count as the cluster. The default is all, including the spare ones.
    pub among: Option<Vec<NodeId>>,
    /// The place of the call in the test.
    pub caller: String,
    /// The runner's answer: the number of the fault, or the reason why it is invalid.
    pub result: OnceCell<Result<usize, String>>,
}
