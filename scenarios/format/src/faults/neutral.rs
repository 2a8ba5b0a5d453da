//! Neutral values, with which a fault does nothing: a chance of 0 %, or a speed of 1.
//!
//! In a comparison such a value is the baseline. Anywhere else it is probably a mistake, so only an
//! `optional` fault may have one.

use crate::latency::Latency;
use crate::selector::Targets;
use crate::units::Probability;

/// A value that turns its fault off.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NeutralValue {
    /// The fields that together are neutral. The error points at the first.
    pub(crate) keys: &'static [&'static str],
    /// The error for a fault that is not optional.
    pub(crate) message: &'static str,
}

impl NeutralValue {
    pub(super) fn when(
        is_neutral: bool,
        keys: &'static [&'static str],
        message: &'static str,
    ) -> Option<NeutralValue> {
        is_neutral.then_some(NeutralValue { keys, message })
    }

    /// A `chance` of 0.
    pub(super) fn chance(chance: Probability) -> Option<NeutralValue> {
        NeutralValue::when(
            chance == Probability::NEVER,
            &["chance"],
            "`chance` must be greater than 0",
        )
    }

    /// An empty `select`.
    pub(super) fn hosts(select: &Targets) -> Option<NeutralValue> {
        NeutralValue::when(select.0.is_empty(), &["select"], "the list of hosts is empty")
    }

    /// A `by` that is always 0.
    pub(super) fn delay(by: &Latency) -> Option<NeutralValue> {
        NeutralValue::when(by.is_always_zero(), &["by"], "`by` must be greater than 0")
    }
}
