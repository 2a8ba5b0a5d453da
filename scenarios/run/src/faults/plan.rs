//! The faults of a scenario: their random streams, and whether each has taken effect.

use seedbed_format::FaultSpec;
use seedbed_sim::SimTime;
use seedbed_sim::rng::{Purpose, Rng};

use super::{FaultInjector, Span};
use crate::outcome::Reason;
use crate::trace::recording::FaultSource;

/// The state of one fault of the scenario, across all its firings.
#[derive(Clone, Debug)]
pub(super) struct FaultState {
    pub(super) fault: FaultSpec,
    /// The path in the scenario, such as `faults[0].partition`.
    pub(super) path: String,
    /// The entry of `faults` or `script` that contains it.
    pub(super) source: FaultSource,
    pub(super) rng: Rng,
    /// Whether the run can pass even if the fault never takes effect.
    pub(super) optional: bool,
    /// Whether its trigger has yet to fire.
    pub(super) awaits_condition: bool,
    /// The number of attempts to fire it.
    pub(super) attempts: u64,
    /// The number of times it took effect. Invariant: 0 while `attempts` is 0.
    pub(super) took: u64,
    /// For a `random` with `stable`: the earliest time of its next fault.
    pub(super) stable_until: SimTime,
}

impl FaultState {
    /// The reason why this fault leaves the run untested, if it does.
    fn why_ineffective(&self) -> Option<&'static str> {
        if self.optional || self.fault.is_neutral() {
            return None;
        }
        if self.awaits_condition {
            return Some("waited for a condition that was never met");
        }
        match self.fault {
            // The steps of a sequence are checked separately.
            FaultSpec::Sequence(_) => None,
            FaultSpec::Random(ref random) if self.took == 0 && random.trigger.is_some() => Some(
                "generated no fault that took effect: add a workload, or events to `trigger.on`",
            ),
            FaultSpec::Random(_) if self.took == 0 => Some("generated no fault that took effect"),
            _ if self.attempts > 0 && self.took == 0 => Some("never took effect"),
            _ => None,
        }
    }
}

impl FaultInjector {
    /// Registers a fault and returns its id. The steps of a sequence get the following ids.
    pub(super) fn add_fault(
        &mut self,
        fault: &FaultSpec,
        path: String,
        source: FaultSource,
        optional: bool,
    ) -> usize {
        let optional = optional || fault.optional().is_some();
        let fault_id = self.faults.len();
        self.faults.push(FaultState {
            rng: self.streams.open_named(Purpose::Fault, 0, fault.name().unwrap_or(&path)),
            fault: fault.clone(),
            path: path.clone(),
            source,
            optional,
            awaits_condition: false,
            attempts: 0,
            took: 0,
            stable_until: SimTime::ZERO,
        });
        for (index, inner) in fault.inner() {
            let path = format!("{path}.steps[{index}].{}", inner.key());
            self.add_fault(inner, path, source, optional);
        }
        fault_id
    }

    /// The start, the end and the label of each fault, for time series. The label is the kind, with
    /// the name that the scenario gives to an explicit fault.
    pub(crate) fn intervals(&self, end: SimTime) -> Vec<(u64, u64, String)> {
        let interval = |span: &Span| {
            let fault = span.exposure.fault_id.map(|id| &self.faults[id].fault);
            let label =
                match fault.filter(|fault| fault.kind() == span.kind).and_then(FaultSpec::name) {
                    Some(name) => format!("{}: {name}", span.kind),
                    None => span.kind.to_string(),
                };
            (span.from.nanos(), span.until(end).nanos(), label)
        };
        self.spans.iter().map(interval).collect()
    }

    /// Explains a required fault that an early heal has prevented.
    fn why_too_late(&self, fault: &FaultState) -> Option<String> {
        let cause = self.healed_by.as_ref()?;
        let is_required = !fault.optional && !fault.fault.is_neutral();
        if fault.attempts > 0 || !is_required || fault.source.in_script {
            return None;
        }
        let window = self.offset_of(self.heal_at?).approximate();
        Some(format!(
            "never fired, because {cause} ended the faults after {window}: let the faults \
             begin sooner, or the test last longer"
        ))
    }

    /// Finds the first required fault that never took effect. The property is its path.
    pub(crate) fn first_ineffective(&self) -> Option<Reason> {
        self.faults.iter().find_map(|fault| {
            let why =
                self.why_too_late(fault).or_else(|| fault.why_ineffective().map(str::to_owned))?;
            Some(Reason::new(&fault.path, format!("{} {why}", fault.path)))
        })
    }
}
