//! The inputs that a test draws. proptest stays out of this crate, so that only its users build it.

use std::cell::OnceCell;
use std::panic::Location;
use std::rc::Rc;

use seedbed_format::{DrawnInput, RunnerCommand};
use seedbed_interface::SIMPLIFY;

use super::calls;

/// All that decides the next input.
#[doc(hidden)]
#[derive(Debug)]
pub struct InputRequest {
    pub seed: u64,
    /// The steps of shrinking so far.
    pub steps: Vec<ShrinkStep>,
}

#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub enum ShrinkStep {
    Simplify,
    Complicate,
}

#[doc(hidden)]
#[track_caller]
#[must_use]
pub fn next_input() -> InputRequest {
    let letters = calls::with_state(|state| state.input_steps.pop_front()).unwrap_or_default();
    let step =
        |letter| if letter == SIMPLIFY { ShrinkStep::Simplify } else { ShrinkStep::Complicate };
    let answer = Rc::new(OnceCell::new());
    calls::execute(RunnerCommand::SeedInput(answer.clone()));
    let seed = *answer.get().expect("the runner has answered");
    InputRequest { seed, steps: letters.chars().map(step).collect() }
}

#[doc(hidden)]
#[track_caller]
pub fn report_input(value: String, is_exhausted: bool) {
    let caller = Location::caller().to_string();
    calls::execute(RunnerCommand::Input(DrawnInput { caller, value, is_exhausted }));
}
