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

impl Explorer<'_, '_> {
    pub(super) fn check_by_walks(&mut self) -> Result<(), Interruption> {
        // The result of the search does not depend on the run's seed.
        let mut rng = Streams::new(0).open(Purpose::Search, 0);
        self.coverage.has_reached_walks = true;
        (0..self.rules.checking_walks).try_for_each(|_| self.walk(&mut rng))
    }

    fn walk(&mut self, rng: &mut Rng) -> Result<(), Interruption> {
        let length = self.rules.depth.min(LENGTH_FACTOR * (self.coverage.depth + 1));
        let (mut state, mut steps) = (self.root(), Vec::new());
        self.simulator.attempt(&[]).map_err(Interruption::End)?;
        while state.depth < length {
            let Some(&input) = rng.pick(&self.inputs(&state)) else { break };
            let Some(known) = self.transitions.get(&self.key_of(&state, input)).cloned() else {
                break;
            };
            let digits = rng.below(u64::from(self.rules.draws).pow(DRAWS_MAX));
            let step = self.rules.step(input, Some(digits));
            steps.push(step);

            let taken = self.simulator.continue_attempt(step).map_err(Interruption::End)?;
            let taken = self.require_known_step(taken)?;
            let actual = self.latest_transition(input, digits, &taken);
            self.check(&steps, &taken)?;
            if !known.iter().any(|known| known.has_same_effect(&actual)) {
                return Err(Interruption::hidden_state());
            }
            state = self.apply(&state, input, &actual);
        }
        Ok(())
    }
}
