//! Scripts: steps that an operator takes one after the other.
//!
//! A verb of the kernel is a struct in one of the files here and a line in the table of [`Step`];
//! what it does is in `run/script/`.

mod demands;
mod flow;
mod operations;
mod random;

use serde_json::{Value, json};

pub use self::demands::*;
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

/// Declares the verbs that need no service. After them come faults and the verbs of the service.
macro_rules! steps {
    ($($(#[doc = $doc:literal])+ $variant:ident($type:ty) = $name:literal,)+) => {
        /// A step of a script.
        #[derive(Clone, Debug, PartialEq)]
        pub enum Step {
            $($(#[doc = $doc])+ $variant($type),)+
            /// A fault, at once. Boxed: it is many times larger than any other step.
            Fault(Box<Fault>),
            /// A verb that the protocol's service brings, with its raw options.
            Service(Named),
        }

        impl Step {
            /// The verbs that need no service, beside the faults.
            pub const NAMES: &'static [&'static str] = &[$($name),+];

            /// The verb under which this is written.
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
    /// Hands operations to hosts, and does not wait for them.
    Submit(Submit) = "submit",
    /// Asks hosts as a client does, and demands an answer in time.
    Ask(Ask) = "ask",
    /// Demands that hosts have answered a submission.
    Answered(Answered) = "answered",
    /// Submits an operation and demands that hosts agree on it in time.
    Agree(Agree) = "agree",
    /// Demands that hosts apply something in time.
    Committed(Committed) = "committed",
    /// Demands that something is not committed.
    NotCommitted(NotCommitted) = "not_committed",
    /// Lets time pass.
    Wait(Wait) = "wait",
    /// Repeats steps.
    Repeat(Repeat) = "repeat",
    /// Takes steps with a chance.
    Chance(ChanceSteps) = "chance",
    /// Takes steps on a condition.
    If(If) = "if",
    /// Tries steps again if the term changed.
    InOneTerm(InOneTerm) = "in_one_term",
    /// Takes steps beside the script, which goes on at once.
    Beside(Beside) = "beside",
    /// Waits until everything beside the script has come to its end.
    Finish(Finish) = "finish",
    /// Bounds what steps cost.
    Measure(MeasureSteps) = "measure",
    /// Demands exactly one leader in time.
    ExpectLeader(ExpectLeader) = "expect_leader",
    /// Demands that nobody leads for a while.
    ExpectNoLeader(ExpectNoLeader) = "expect_no_leader",
    /// Demands that hosts are in one term.
    ExpectOneTerm(ExpectOneTerm) = "expect_one_term",
    /// Bounds what hosts keep on their disks.
    ExpectDisk(ExpectDisk) = "expect_disk",
    /// Bounds what hosts have in memory.
    ExpectMemory(ExpectMemory) = "expect_memory",
    /// Gives names to what selectors resolve to now.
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
            Step::Chance(ChanceSteps { steps, otherwise, .. })
            | Step::If(If { steps, otherwise, .. }) => vec![("steps", steps), ("else", otherwise)],
            _ => Vec::new(),
        }
    }

    /// The steps inside it.
    pub fn inner(&self) -> impl Iterator<Item = &Step> {
        self.lists().into_iter().flat_map(|(_, steps)| steps)
    }
}

/// Gives names to what selectors resolve to now: `{"L1": "leader"}`.
pub type Bind = seedbed_sim::VecMap<String, Selector>;

serde_by_json!(Step);
