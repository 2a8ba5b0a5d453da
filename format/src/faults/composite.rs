//! Faults made of others: one after the other, or drawn.

use std::iter;

use serde_json::Value;

use super::kind::{Area, CommonFields, Declared, FaultKind, Manual, fault, manual};
use super::{Fault, RandomKind};
use crate::json::{
    JsonType, Read, SelectorVisitor, only_entry, read_under, record, unknown_name, write_under,
};
use crate::path::Path;
use crate::selector::Targets;
use crate::units::Nanos;
use crate::validate::{At, check_random};

const AREA: Area = Area::Composite;

fault! {
    /// Faults and waits one after the other.
    pub struct Sequence {
        /// The steps. Faults in it have no placement of their own.
        steps: Vec<SequenceStep>,
    }
    models: "A scenario that unfolds: this first, then, a while later, that.",
    example: r#"{ "sequence": { "at": "2s", "steps": [ { "pause": { "select": "n1" } }, { "wait":
        "1s" }, { "heal": { "select": "n1" } } ] } }"#,
    evidence: "Each step is counted under its own kind.",
}

impl FaultKind for Sequence {
    fn check(&self, at: &At<'_>) {
        at.key("steps").refuse(self.steps.is_empty(), "a sequence of no steps does nothing");
    }
}

/// A step of a `sequence`.
#[derive(Clone, Debug, PartialEq)]
pub enum SequenceStep {
    /// Waits.
    Wait(Nanos),
    /// A fault, at once. Boxed: it is many times larger than a wait.
    Fault(Box<Fault>),
}

record! {
    /// Draws, per run, how many faults of some kinds happen, when, and to whom (among those on whom
    /// the kind takes effect).
    pub struct RandomFaults {
        /// No earlier than this.
        from: Nanos,
        /// No later than this.
        until: Nanos,
        /// Which kinds to draw from.
        kinds: Vec<RandomKind>,
        /// How many, at least and at most.
        #[range("0..10000", usual = "0..1000")]
        times: (u32, u32),
        /// How long each lasts, at least and at most.
        duration as "for": (Nanos, Nanos),
        /// The drawn faults follow one another: none begins before the one before it has ended and
        /// all has been well for so long. A fault that is due earlier waits; one for which no time
        /// is left before `until` is dropped. Without it, faults may overlap.
        #[range("1ns..87600h", usual = "10ms..1h")]
        stable: Option<Nanos>,
        /// The hosts it may strike; all if absent.
        select: Option<Targets>,
        /// Only these of the faults that are drawn, by their numbers from 1 on. The others are
        /// drawn and do not happen, so that these are the same as without it: what `shrink` leaves
        /// of them.
        #[range("1..10000", usual = "1..1000")]
        only: Option<Vec<u32>>,
        /// A name for reports, and for its own random stream.
        name: Option<String>,
        /// Why it may never take effect without making the run vacuous.
        optional: Option<String>,
    }
}

impl JsonType for SequenceStep {
    const NAME: &'static str = "SequenceStep";

    fn read(value: &Value) -> Read<Self> {
        match only_entry(value, "a step")? {
            ("wait", time) => read_under("wait", time).map(SequenceStep::Wait),
            // A sequence in a sequence, or a drawn one, has no time at which to happen.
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
        models: "Whatever may go wrong, drawn for each seed: how many, when, where and how hard.",
        example: r#"{ "random": { "from": "1s", "until": "4s", "kinds": ["crash", "pause",
            "partition"], "times": [2, 4], "for": ["100ms", "1s"] } }"#,
        evidence: "Each drawn fault is counted under its own kind; the failure report lists what \
                   was drawn.",
    );
}

impl Declared for RandomFaults {
    fn manual(&self) -> Manual {
        RandomFaults::MANUAL
    }

    fn common(&self) -> CommonFields<'_> {
        let (name, optional) = (self.name.as_deref(), self.optional.as_deref());
        CommonFields { name, optional, ..CommonFields::default() }
    }
}

impl FaultKind for RandomFaults {
    fn check(&self, at: &At<'_>) {
        check_random(self, at);
    }
}
