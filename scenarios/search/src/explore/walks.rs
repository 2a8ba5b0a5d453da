//! Random walks that test whether the search was right to merge states.
//!
//! The search compares hosts by their serialized form. A field with `#[serde(skip)]` that changes
//! makes different hosts look equal, and hides their schedules. A walk merges nothing, and compares
//! each step with the table of transitions. The walks are a sample, so they can miss a rare effect.

use seedbed_sim::Rng;
use seedbed_sim::rng::{Purpose, Streams};

use super::{DRAWS_MAX, Explorer, Interruption};

/// Most random steps change nothing, so a walk is this many times as long as the deepest schedule.
const LENGTH_FACTOR: u32 = 10;

/// The walks take one step for every two states, but at least this many.
const STEPS_MIN: u32 = 2000;

impl Explorer<'_, '_> {
    pub(super) fn check_by_walks(&mut self) -> Result<(), Interruption> {
        if !self.rules.ends_with_walks {
            return Ok(());
        }
        // The result of the search does not depend on the run's seed.
        let mut rng = Streams::new(0).open(Purpose::Search, 0);
        self.coverage.has_reached_walks = true;
        let mut steps_left = STEPS_MIN.max(self.coverage.states / 2);
        while steps_left > 0 {
            let steps = self.walk(&mut rng)?;
            steps_left = steps_left.saturating_sub(steps.max(1));
        }
        Ok(())
    }

    /// Returns the number of its steps.
    fn walk(&mut self, rng: &mut Rng) -> Result<u32, Interruption> {
        let length = self.rules.depth.min(LENGTH_FACTOR * (self.coverage.depth + 1));
        let (mut state, mut steps) = (self.root(), Vec::new());
        self.simulator.begin_walk().map_err(Interruption::End)?;
        while state.depth < length {
            let Some(&input) = rng.pick(&self.inputs(&state)) else { break };
            // The search lacks an input that is possible only beyond its `depth`.
            let Some(known) = self.transitions.get(&self.key_of(&state, input)).cloned() else {
                break;
            };
            let digits = rng.below(u64::from(self.rules.draws).pow(DRAWS_MAX));
            let step = self.rules.step(input, Some(digits));
            steps.push(step);

            let taken = step.take(self.simulator.tried.kernel_mut());
            let taken = self.require_known_step(taken)?;
            let actual = self.latest_transition(input, digits, &taken);
            self.check(&steps, &taken)?;
            if !known.iter().any(|known| known.has_same_effect(&actual)) {
                return Err(Interruption::hidden_state());
            }
            state = self.apply(&state, input, &actual);
        }
        Ok(state.depth)
    }
}
