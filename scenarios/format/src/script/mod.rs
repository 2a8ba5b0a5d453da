//! Scripts: sequences of operator actions and assertions.
//!
//! To add a built-in verb, declare a struct in this module and add it to [`Step`]. Implement it in
//! `scenarios/src/run/script/`.

mod assertions;
mod flow;
mod operations;
mod random;

use serde_json::{Value, json};

pub use self::assertions::*;
pub use self::flow::*;
pub use self::operations::*;
pub use self::random::{RandomValue, with_random};
use super::faults::Fault;
use super::json::{
    JsonType, Named, Read, Schemas, SelectorVisitor, only_entry, read_under, schema_under,
    serde_by_json, write_under,
};
use super::path::Path;
use super::selector::Selector;

/// Declares the built-in verbs, and adds variants for faults and service verbs.
macro_rules! steps {
    ($($(#[doc = $doc:literal])+ $variant:ident($type:ty) = $name:literal,)+) => {
        /// A step of a script.
        #[derive(Clone, Debug, PartialEq)]
        pub enum Step {
            $($(#[doc = $doc])+ $variant($type),)+
            /// Fires a fault immediately. Boxed because it is much larger than the other steps.
            Fault(Box<Fault>),
            /// A verb defined by the protocol's service, with its raw options.
            Service(Named),
        }

        impl Step {
            /// The built-in verbs, excluding faults.
            pub const NAMES: &'static [&'static str] = &[$($name),+];

            /// The JSON key of this step.
            #[must_use]
            pub fn key(&self) -> &str {
                match self {
                    $(Step::$variant(_) => $name,)+
                    Step::Fault(fault) => fault.key(),
                    Step::Service(verb) => &verb.name,
                }
            }
        }

        impl JsonType for Step {
            const NAME: &'static str = "Step";

            fn read(value: &Value) -> Read<Self> {
                let (key, inner) = only_entry(value, "a step")?;
                match key {
                    $($name => read_under(key, inner).map(Step::$variant),)+
                    _ if Fault::NAMES.contains(&key) => Box::read(value).map(Step::Fault),
                    _ => Named::read(value).map(Step::Service),
                }
            }

            fn write(&self) -> Value {
                match self {
                    $(Step::$variant(step) => write_under($name, step.write()),)+
                    Step::Fault(fault) => fault.write(),
                    Step::Service(verb) => verb.write(),
                }
            }

            fn schema(schemas: &mut Schemas) -> Value {
                schemas.define(Self::NAME, &|schemas| {
                    let mut forms = vec![
                        $(schema_under($name, <$type>::schema(schemas), None, &[$($doc),+]),)+
                        Fault::schema(schemas),
                    ];
                    let known = [Step::NAMES, Fault::NAMES].concat();
                    forms.push(json!({
                        "type": "object", "minProperties": 1, "maxProperties": 2,
                        "description": "A verb of the protocol's service.",
                        "propertyNames": { "not": { "enum": known } }
                    }));
                    json!({ "description": "A step of a script.", "anyOf": forms })
                })
            }

            fn visit_selectors(&mut self, path: &Path, visit: &mut SelectorVisitor<'_>) {
                match self {
                    $(Step::$variant(step) => step.visit_selectors(&path.key($name), visit),)+
                    Step::Fault(fault) => fault.visit_selectors(path, visit),
                    Step::Service(_) => {}
                }
            }
        }
    };
}

steps! {
    /// Sends operations to hosts without waiting for them to commit.
    Submit(Submit) = "submit",
    /// Sends a client request, and expects a reply within a time limit.
    Ask(Ask) = "ask",
    /// Expects hosts to have replied to a submission.
    Answered(Answered) = "answered",
    /// Submits an operation, and expects hosts to agree on it within a time limit.
    Agree(Agree) = "agree",
    /// Expects hosts to apply an operation within a time limit.
    Committed(Committed) = "committed",
    /// Expects an operation not to be committed.
    NotCommitted(NotCommitted) = "not_committed",
    /// Waits for a duration.
    Wait(Wait) = "wait",
    /// Repeats steps.
    Repeat(Repeat) = "repeat",
    /// Runs steps with a given probability.
    Probability(ChanceSteps) = "chance",
    /// Runs steps conditionally.
    If(If) = "if",
    /// Retries failed steps if the term changed.
    InOneTerm(InOneTerm) = "in_one_term",
    /// Runs steps in the background. The script continues immediately.
    Beside(Beside) = "beside",
    /// Waits for all `beside` blocks to finish.
    Finish(Finish) = "finish",
    /// Runs steps and checks how much traffic they cause.
    Measure(MeasureSteps) = "measure",
    /// Expects exactly one leader within a time limit.
    ExpectLeader(ExpectLeader) = "expect_leader",
    /// Expects no leader for a period.
    ExpectNoLeader(ExpectNoLeader) = "expect_no_leader",
    /// Expects all hosts to be in the same term.
    ExpectOneTerm(ExpectOneTerm) = "expect_one_term",
    /// Checks the disk use of hosts.
    ExpectDisk(ExpectDisk) = "expect_disk",
    /// Checks the memory use of hosts.
    ExpectMemory(ExpectMemory) = "expect_memory",
    /// Binds variables to the hosts that selectors match now.
    Bind(Bind) = "bind",
}

impl Step {
    /// The lists of steps inside it, each with its key.
    #[must_use]
    pub fn lists(&self) -> Vec<(&'static str, &Vec<Step>)> {
        match self {
            Step::Repeat(Repeat { steps, .. })
            | Step::InOneTerm(InOneTerm { steps, .. })
            | Step::Beside(Beside { steps, .. })
            | Step::Measure(MeasureSteps { steps, .. }) => vec![("steps", steps)],
            Step::Probability(ChanceSteps { steps, otherwise, .. })
            | Step::If(If { steps, otherwise, .. }) => vec![("steps", steps), ("else", otherwise)],
            _ => Vec::new(),
        }
    }

    /// The steps inside it.
    pub fn inner(&self) -> impl Iterator<Item = &Step> {
        self.lists().into_iter().flat_map(|(_, steps)| steps)
    }
}

/// Binds variables to the hosts that selectors match now: `{"L1": "leader"}`.
pub type Bind = seedbed_sim::VecMap<String, Selector>;

serde_by_json!(Step);
