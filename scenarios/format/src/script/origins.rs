//! The two ways to give a step outside a script: at a fixed time, or from the code of a test.

use std::cell::OnceCell;
use std::rc::Rc;

use seedbed_sim::NodeId;
use serde::{Deserialize, Serialize};

use super::Step;
use crate::schema::derive::*;
use crate::units::Nanos;

/// A step with its time. Each click in the playground adds one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TimedAction {
    /// The action happens after all other events of this time.
    pub at: Nanos,
    /// The step. It must take no time.
    #[serde(rename = "do")]
    pub action: Step,
}

/// A command from the code of a test. The runner executes it before the next event.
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
    /// Performs a step.
    Perform(Rc<StepCommand>),
    /// Ends the fault with this number.
    End(usize),
    /// Takes the faults and inputs from this seed, and only the timing from that of the run.
    ChooseWith(u64),
    /// Makes random faults prefer these hosts, in place of the earlier holders of the role.
    Role {
        /// The role.
        name: String,
        /// Its holders.
        hosts: Vec<NodeId>,
    },
    /// May fire a random fault at once.
    Moment {
        /// The name under which its occurrences are counted.
        name: String,
        /// The host that has reached it.
        host: NodeId,
    },
    /// Asks for the seed of the next input.
    SeedInput(Rc<OnceCell<u64>>),
    /// Reports the input that the test has drawn from that seed.
    Input(DrawnInput),
}

/// A value that a test has drawn from a strategy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrawnInput {
    /// The place of the call in the test.
    pub caller: String,
    /// The value, as `Debug` prints it.
    pub value: String,
    /// Whether the strategy could not take the last step of shrinking.
    pub is_exhausted: bool,
}

/// A step that a test performs now.
#[derive(Debug)]
pub struct StepCommand {
    /// The step. It must take no time. The times of a `random` count from now.
    pub step: Step,
    /// The hosts that count as the cluster. The default is all, including the spare ones.
    pub among: Option<Vec<NodeId>>,
    /// The place of the call in the test.
    pub caller: String,
    /// The runner's answer to a fault: its number, for [`RunnerCommand::End`].
    pub fault_number: OnceCell<usize>,
}
