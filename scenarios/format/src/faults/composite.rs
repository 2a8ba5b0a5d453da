//! Composite faults: sequences and random faults.

use std::iter;

use serde_json::Value;

use super::kind::{Area, CommonFields, FaultDeclaration, FaultKind, Manual, fault, manual};
use super::{Fault, RandomKind};
use crate::json::{
    JsonType, Read, SelectorVisitor, only_entry, read_under, record, unknown_name, write_under,
};
use crate::path::Path;
use crate::selector::Targets;
use crate::units::Nanos;
use crate::validate::{Cursor, check_random};

const AREA: Area = Area::Composite;

fault! {
    /// Runs a list of steps in order. Each step is a fault or a `wait`.
    pub struct Sequence {
        /// The steps. Faults in a sequence cannot have `at`, `when` or `every`.
        steps: Vec<SequenceStep>,
    }
    models: "An incident in several stages.",
    example: r#"{ "sequence": { "at": "2s", "steps": [ { "pause": { "select": "n1" } }, { "wait":
        "1s" }, { "heal": { "select": "n1" } } ] } }"#,
    evidence: "Each step is counted under its own kind.",
}

impl FaultKind for Sequence {
    fn check(&self, at: &Cursor<'_>) {
        at.key("steps").error_if(self.steps.is_empty(), "`steps` must not be empty");
    }
}

/// A step of a `sequence`.
#[derive(Clone, Debug, PartialEq)]
pub enum SequenceStep {
    /// Waits.
    Wait(Nanos),
    /// Fires a fault immediately. Boxed because it is much larger than a wait.
    Fault(Box<Fault>),
}

record! {
    /// Injects random faults. Each run chooses their number, kinds, times and targets. A fault only
    /// picks a target that it can affect.
    pub struct RandomFaults {
        /// The earliest start time.
        from: Nanos,
        /// The latest start time.
        until: Nanos,
        /// The fault kinds to choose from.
        kinds: Vec<RandomKind>,
        /// The number of faults, as `[min, max]`.
        #[range("0..10000", usual = "0..1000")]
        times: (u32, u32),
        /// The duration of each fault, as `[min, max]`.
        duration as "for": (Nanos, Nanos),
        /// The minimum quiet time between the end of one fault and the start of the next. A fault
        /// that is due earlier waits, and is dropped if it cannot start before `until`. By default,
        /// faults may overlap.
        #[range("1ns..87600h", usual = "10ms..1h")]
        stable: Option<Nanos>,
        /// The candidate hosts. Defaults to all.
        select: Option<Targets>,
        /// Injects only the faults with these numbers, counted from 1. The run still generates the
        /// others, so the listed faults keep their times and targets. `shrink` writes this field.
        #[range("1..10000", usual = "1..1000")]
        only: Option<Vec<u32>>,
        /// A name for reports. It also selects the fault's random stream.
        name: Option<String>,
        /// Allows this fault to have no effect without making the run vacuous. The text gives the
        /// reason.
        optional: Option<String>,
    }
}

impl JsonType for SequenceStep {
    const NAME: &'static str = "SequenceStep";

    fn read(value: &Value) -> Read<Self> {
        match only_entry(value, "a step")? {
            ("wait", time) => read_under("wait", time).map(SequenceStep::Wait),
            // `sequence` and `random` need their own timing, so they cannot be steps.
            (kind, _)
                if !Fault::NAMES.contains(&kind) || ["sequence", "random"].contains(&kind) =>
            {
                let steps =
                    Fault::NAMES.iter().filter(|name| !["sequence", "random"].contains(name));
                let valid: Vec<&str> = iter::once(&"wait").chain(steps).copied().collect();
                Err(unknown_name(kind, &valid))
            }
            _ => Fault::read(value).map(Box::new).map(SequenceStep::Fault),
        }
    }

    fn write(&self) -> Value {
        match self {
            SequenceStep::Wait(time) => write_under("wait", time.write()),
            SequenceStep::Fault(fault) => fault.write(),
        }
    }

    fn visit_selectors(&mut self, path: &Path, visit: &mut SelectorVisitor<'_>) {
        if let SequenceStep::Fault(fault) = self {
            fault.visit_selectors(path, visit);
        }
    }
}

impl RandomFaults {
    pub(crate) const MANUAL: Manual = manual!(
        models: "Unpredictable failures. Their number, time, target and severity differ for each \
             seed.",
        example: r#"{ "random": { "from": "1s", "until": "4s", "kinds": ["crash", "pause",
            "partition"], "times": [2, 4], "for": ["100ms", "1s"] } }"#,
        evidence: "Each fault is counted under its own kind. The failure report lists the chosen \
             faults.",
    );
}

impl FaultDeclaration for RandomFaults {
    fn manual(&self) -> Manual {
        RandomFaults::MANUAL
    }

    fn common(&self) -> CommonFields<'_> {
        let (name, optional) = (self.name.as_deref(), self.optional.as_deref());
        CommonFields { name, optional, ..CommonFields::default() }
    }
}

impl FaultKind for RandomFaults {
    fn check(&self, at: &Cursor<'_>) {
        check_random(self, at);
    }
}
