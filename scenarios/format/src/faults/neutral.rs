//! Neutral values, with which a fault does nothing: a chance of 0 %, or a speed of 1.
//!
//! In a comparison such a value is the baseline. Anywhere else it is probably a mistake, so only an
//! `optional` fault may have one.

use super::Fault;
use crate::{Document, Nanos, Probability, Scenario, Speed};

/// A value that turns its fault off.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NeutralValue {
    /// The field. It is missing from the file if its default is neutral.
    pub(crate) key: &'static str,
    /// The error for a fault that is not optional.
    pub(crate) message: &'static str,
}

fn neutral_if(is_neutral: bool, key: &'static str, message: &'static str) -> Option<NeutralValue> {
    is_neutral.then_some(NeutralValue { key, message })
}

impl Fault {
    /// Whether one of its values turns the fault off.
    #[must_use]
    pub fn is_neutral(&self) -> bool {
        self.neutral_value().is_some()
    }

    pub(crate) fn neutral_value(&self) -> Option<NeutralValue> {
        let is_instant = self.common().is_some_and(|common| common.duration == Some(Nanos::ZERO));
        let is_impossible = self.chance() == Some(Probability::NEVER);
        neutral_if(is_instant, "for", "`for` must be greater than 0")
            .or(neutral_if(is_impossible, "chance", "`chance` must be greater than 0"))
            .or(neutral_if(self.selects_no_host(), "select", "the list of hosts is empty"))
            .or(self.neutral_amount())
    }

    fn chance(&self) -> Option<Probability> {
        Some(match self {
            Fault::Loss(fault) => fault.chance,
            Fault::Duplicate(fault) => fault.chance,
            Fault::Reorder(fault) => fault.chance,
            Fault::Corrupt(fault) => fault.chance,
            Fault::Misdirect(fault) => fault.chance,
            Fault::LostWrites(fault) => fault.chance,
            Fault::TornWrites(fault) => fault.chance,
            Fault::MisdirectedWrites(fault) => fault.chance,
            Fault::ReadErrors(fault) => fault.chance,
            Fault::WriteErrors(fault) => fault.chance,
            Fault::FailedSync(fault) => fault.chance,
            _ => return None,
        })
    }

    fn selects_no_host(&self) -> bool {
        let targets = match self {
            Fault::Crash(fault) => &fault.select,
            Fault::Pause(fault) => &fault.select,
            Fault::Slow(fault) => &fault.select,
            Fault::Leave(fault) => &fault.select,
            Fault::DiskSlow(fault) => &fault.select,
            Fault::DiskStuck(fault) => &fault.select,
            _ => return false,
        };
        targets.0.is_empty()
    }

    fn neutral_amount(&self) -> Option<NeutralValue> {
        let delay = |is_zero| neutral_if(is_zero, "by", "`by` must be greater than 0");
        let step = |is_zero| neutral_if(is_zero, "by", "`by` must not be 0");
        match self {
            Fault::Delay(fault) => delay(fault.by.is_always_zero()),
            Fault::Reorder(fault) => delay(fault.by.as_ref()?.is_always_zero()),
            Fault::ClockStep(fault) => step(fault.by.0 == 0),
            Fault::ClockStrobe(fault) => step(fault.by.0 == 0),
            Fault::ClockDrift(fault) => {
                neutral_if(fault.drift.ppm == 0, "drift", "`drift` must not be 0")
            }
            Fault::Slow(fault) => neutral_if(
                fault.factor == Speed::FULL && fault.step == Nanos::ZERO,
                "factor",
                "this fault does not slow the host: set `factor` below 1, or `step` above 0",
            ),
            Fault::DiskSlow(fault) => neutral_if(
                fault.factor.unwrap_or(1.0) == 1.0 && fault.by.unwrap_or_default() == Nanos::ZERO,
                "factor",
                "this fault does not slow the disk: set `factor` above 1, or `by` above 0",
            ),
            Fault::Random(fault) => {
                let message = "the maximum of `times` must be at least 1";
                neutral_if(fault.times == (0, 0), "times", message)
            }
            _ => None,
        }
    }
}

/// Makes each neutral fault optional if `vary` or `--set` chooses its neutral value. Returns
/// whether the document has changed.
pub(crate) fn mark_baselines(document: &mut Document, scenario: &Scenario) -> bool {
    let mut has_changed = false;
    for (place, fault) in scenario.all_faults() {
        let place = place.key(fault.key());
        let Some(neutral) = fault.neutral_value() else { continue };
        // `step` and `by` slow a host or a disk as `factor` does.
        let keys: &[&str] =
            if neutral.key == "factor" { &["factor", "step", "by"] } else { &[neutral.key] };
        if keys.iter().any(|key| document.chooses(&place.key(*key)))
            && let Some(fields) = place.find_mut(&mut document.value)
        {
            fields["optional"] = "a neutral value makes this the baseline".into();
            has_changed = true;
        }
    }
    has_changed
}
