//! Lets a sweep count a run that its caller has already made.

use std::sync::{Mutex, PoisonError};

use crate::harness::Testbed;
use crate::load::{Reachable, Runner, Unit};
use crate::run::{RunOptions, RunOutput, TraceLevel};

/// A testbed that answers the first request for one seed with a run that has already ended.
pub(super) struct ReusingRunner<'a> {
    testbed: &'a Testbed,
    finished: Mutex<Option<RunOutput>>,
}

impl<'a> ReusingRunner<'a> {
    pub(super) fn new(testbed: &'a Testbed, finished: Option<RunOutput>) -> ReusingRunner<'a> {
        ReusingRunner { testbed, finished: Mutex::new(finished) }
    }
}

impl Runner for ReusingRunner<'_> {
    fn run(&self, unit: &Unit, seed: u64, options: &RunOptions) -> RunOutput {
        let is_wanted = |output: &mut RunOutput| {
            output.record.seed == seed && options.trace == TraceLevel::default()
        };
        let reused =
            self.finished.lock().unwrap_or_else(PoisonError::into_inner).take_if(is_wanted);
        reused.unwrap_or_else(|| self.testbed.run(unit, seed, options))
    }

    fn reachable(&self, protocol: &str) -> Option<Reachable> {
        self.testbed.reachable(protocol)
    }
}
