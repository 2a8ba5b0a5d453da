//! The passes that each [`ShrinkPolicy`] stands for.

use seedbed_interface::ShrinkPolicy;

use super::reductions::{ALL, FEWER_FAULTS, KEPT_FAULTS, POLISH, Reduction, SOME_FAULTS};
use crate::format::Scenario;

/// How the shrinker spends its runs.
pub(super) struct Strategy {
    pub(super) passes: &'static [Pass],
    /// The reductions of [`Pass::Reduce`]. They also follow a pass that has added faults.
    pub(super) reductions: &'static [Reduction],
    /// A candidate may have this many times the events of the original failure.
    pub(super) growth_max: u64,
    /// Whether the scenario can run without its faults; see [`super::control`].
    pub(super) has_control_run: bool,
    /// Whether a large failure first loses most of its load; see [`super::scale`].
    pub(super) takes_large_steps: bool,
    pub(super) tidying: Tidying,
}

/// One stage of shrinking. A candidate that passes with the current seed also gets `more_seeds`.
#[derive(Clone, Copy)]
pub(super) enum Pass {
    /// Applies the strategy's reductions until none succeeds.
    Reduce { more_seeds: u64 },
    /// Applies each of these reductions in turn, and does not return to an earlier one.
    Once { reductions: &'static [Reduction], more_seeds: u64 },
    /// Tries once to do without each option and setting.
    ResetSettings { more_seeds: u64 },
    /// Replaces a repeated fault by single firings.
    UnrollRepeats,
    /// Replaces random loss by explicit faults.
    MakeLossesExplicit,
    /// Looks for a lower seed that fails.
    LowerSeed,
}

/// When the scenario becomes a file of its own: with a new name, and without the fields of sweeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tidying {
    /// In a trial, which shows that the failure stays.
    InTrial,
    /// Before the first run, which saves a trial and a control run.
    AtStart,
    /// Never. Only its test can run the scenario, and finds it by its name.
    Never,
}

impl Strategy {
    pub(super) fn of(policy: ShrinkPolicy, scenario: &Scenario) -> &'static Strategy {
        let adds_load = !scenario.workloads.is_empty() || !scenario.script.is_empty();
        match policy {
            ShrinkPolicy::Everything => &EVERYTHING,
            ShrinkPolicy::Faults if adds_load => &EVERYTHING,
            ShrinkPolicy::Faults => &FAULTS,
            ShrinkPolicy::RandomFaults => &RANDOM_FAULTS,
        }
    }
}

const EVERYTHING: Strategy = Strategy {
    passes: &[
        // A failure with the same seed most likely has the same cause, so other seeds come later.
        Pass::Reduce { more_seeds: 0 },
        Pass::UnrollRepeats,
        Pass::Reduce { more_seeds: 12 },
        Pass::UnrollRepeats,
        Pass::MakeLossesExplicit,
        Pass::Reduce { more_seeds: 100 },
        Pass::UnrollRepeats,
        Pass::MakeLossesExplicit,
        // Unusual options often make a failure likely, so they help until the faults have gone.
        Pass::ResetSettings { more_seeds: 100 },
        // Zones have kept all hosts until now.
        Pass::Reduce { more_seeds: 12 },
        Pass::ResetSettings { more_seeds: 12 },
        Pass::LowerSeed,
    ],
    reductions: ALL,
    growth_max: 1,
    has_control_run: true,
    takes_large_steps: true,
    tidying: Tidying::InTrial,
};

const FAULTS: Strategy = Strategy {
    passes: &[
        Pass::Once { reductions: FEWER_FAULTS, more_seeds: 0 },
        Pass::UnrollRepeats,
        // A fault may only have shifted the timing for another one, and a seed can do that too.
        Pass::Once { reductions: SOME_FAULTS, more_seeds: 2 },
        Pass::Once { reductions: POLISH, more_seeds: 0 },
    ],
    reductions: FEWER_FAULTS,
    // With fewer faults, programs that make their own load get more work done.
    growth_max: 10,
    has_control_run: true,
    takes_large_steps: false,
    tidying: Tidying::AtStart,
};

const RANDOM_FAULTS: Strategy = Strategy {
    passes: &[Pass::Reduce { more_seeds: 0 }],
    reductions: KEPT_FAULTS,
    // The code that injects the faults also decides when the run ends.
    growth_max: u64::MAX,
    has_control_run: false,
    takes_large_steps: false,
    tidying: Tidying::Never,
};

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_policy_decides_unless_the_scenario_adds_load() {
        let tidying =
            |policy, json| Strategy::of(policy, &Scenario::from_json(json).unwrap()).tidying;
        let bare = json!({ "protocol": "any" });
        let loaded = json!({ "protocol": "any", "workloads": [{ "kv": {} }] });
        assert_eq!(tidying(ShrinkPolicy::Everything, &bare), EVERYTHING.tidying);
        assert_eq!(tidying(ShrinkPolicy::Faults, &bare), FAULTS.tidying);
        assert_eq!(tidying(ShrinkPolicy::Faults, &loaded), EVERYTHING.tidying);
    }
}
