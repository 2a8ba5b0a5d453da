//! A runner that reports the progress of work that repeats a run.

#![expect(clippy::disallowed_types, reason = "progress on stderr; no run sees it")]

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use indicatif::ProgressBar;
use seedbed_scenarios::load::Reachable;
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::load::ScenarioLoader;
use seedbed_scenarios::load::Unit;
use seedbed_scenarios::run::{RunOptions, RunOutput, TraceLevel};
use serde_json::Value;

use crate::progress::new_bar;
use crate::{Console, Testbed};

/// On a terminal, progress appears after this time.
const TERMINAL_DELAY: Duration = Duration::from_millis(300);
/// A log gets one line of progress in this time.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// A testbed that shows its current run on stderr. Quick work shows nothing.
#[derive(Debug)]
pub struct Reruns<'a> {
    testbed: &'a Testbed,
    console: &'a Console,
    /// The purpose of the runs, such as `writing the page`.
    task: &'a str,
    bar: ProgressBar,
    counts: Mutex<RerunCounts>,
}

#[derive(Debug)]
struct RerunCounts {
    runs: u64,
    /// The events of the finished runs.
    events: u64,
    /// The time from which the next report is due.
    due: Instant,
}

impl<'a> Reruns<'a> {
    pub fn new(testbed: &'a Testbed, console: &'a Console, task: &'a str) -> Reruns<'a> {
        let due = Instant::now() + if console.bars { TERMINAL_DELAY } else { LOG_INTERVAL };
        let counts = Mutex::new(RerunCounts { runs: 0, events: 0, due });
        Reruns { testbed, console, task, bar: new_bar(console, None, "{wide_msg}"), counts }
    }

    fn announce(&self, options: &RunOptions) {
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        counts.runs += 1;
        if !self.console.progress || Instant::now() < counts.due {
            return;
        }
        let kind = if options.trace == TraceLevel::Full { "traced run" } else { "run" };
        let text =
            format!("{}: {kind} {}, {} events so far", self.task, counts.runs, counts.events);
        if self.console.bars {
            self.bar.set_message(text);
        } else {
            self.console.print_stderr(&format!("{text}\n"));
            counts.due = Instant::now() + LOG_INTERVAL;
        }
    }
}

impl Runner for Reruns<'_> {
    fn run(&self, unit: &Unit, seed: u64, options: &RunOptions) -> RunOutput {
        self.announce(options);
        let output = self.testbed.run(unit, seed, options);
        self.counts.lock().unwrap_or_else(PoisonError::into_inner).events += output.record.events;
        output
    }

    fn reachable(&self, protocol: &str) -> Option<Reachable> {
        self.testbed.reachable(protocol)
    }
}

impl ScenarioLoader for Reruns<'_> {
    fn prepare(&self, scenario: &Value, protocol: &str) -> Option<Unit> {
        self.testbed.prepare(scenario, protocol)
    }
}
