//! Availability: the share of successful operations, and the longest gap between them.

use std::fmt;

use seedbed_checkers::history::{History, Outcome};
use seedbed_checkers::scans::{Scan, VerdictBuilder};
use seedbed_checkers::text::{counted, decimal, short_time};
use serde::{Deserialize, Serialize};

/// The operations invoked in one window of time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    /// When the window begins, in nanoseconds.
    pub begins_ns: u64,
    /// The number of successful operations.
    pub ok: u64,
    /// The number of failed operations.
    pub fail: u64,
    /// The number of operations with an unknown outcome.
    pub info: u64,
}

impl Window {
    /// The total number of operations.
    pub fn invoked(&self) -> u64 {
        self.ok + self.fail + self.info
    }

    fn add<R>(&mut self, outcome: &Outcome<R>) {
        match outcome {
            Outcome::Ok(_) => self.ok += 1,
            Outcome::Fail => self.fail += 1,
            Outcome::Info => self.info += 1,
        }
    }

    fn ok_per_mille(&self) -> u64 {
        (self.ok * 1000).checked_div(self.invoked()).unwrap_or(1000)
    }
}

/// The required availability. The default requires nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AvailabilityDemand {
    /// The minimum share of successful operations, per thousand.
    pub ok_per_mille_min: u64,
    /// The longest allowed time without a successful operation, in nanoseconds.
    pub gap_ns_max: Option<u64>,
}

/// The statistics of [`availability`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AvailabilityReport {
    /// The whole history as one window, starting at the first invocation.
    pub total: Window,
    /// The share of successful operations, per thousand and rounded down.
    pub ok_per_mille: u64,
    /// The non-empty windows, in order.
    pub windows: Vec<Window>,
    /// The longest time without a successful operation, in nanoseconds. Only the time between the
    /// first invocation and the last record counts.
    pub longest_gap_ns: u64,
    /// The start of that gap, in nanoseconds.
    pub longest_gap_from_ns: u64,
}

/// Checks a history against `demand`. Also counts operations by invocation time, in windows of
/// `window_ns` that start at time 0.
///
/// # Panics
/// If `window_ns` is 0.
pub fn availability<O: fmt::Display, R: fmt::Display>(
    history: &History<O, R>,
    window_ns: u64,
    demand: AvailabilityDemand,
) -> Scan<AvailabilityReport> {
    assert!(window_ns > 0, "`window_ns` must be greater than 0");
    let mut by_time: Vec<_> = history.operations().iter().collect();
    by_time.sort_by_key(|operation| operation.invoked_ns);
    let begins_ns = by_time.first().map_or(0, |first| first.invoked_ns);
    let mut total = Window { begins_ns, ..Window::default() };
    let mut windows: Vec<Window> = Vec::new();
    for operation in &by_time {
        let begins_ns = operation.invoked_ns - operation.invoked_ns % window_ns;
        if windows.last().is_none_or(|last| last.begins_ns != begins_ns) {
            windows.push(Window { begins_ns, ..Window::default() });
        }
        windows.last_mut().expect("a window was just added").add(&operation.outcome);
        total.add(&operation.outcome);
    }
    let (longest_gap_ns, longest_gap_from_ns) = longest_gap(history, begins_ns);
    let ok_per_mille = total.ok_per_mille();
    let report =
        AvailabilityReport { total, ok_per_mille, windows, longest_gap_ns, longest_gap_from_ns };
    let mut findings = VerdictBuilder::new(history);
    if report.total.invoked() == 0 {
        findings.unknown("availability: the history has no operations");
    }
    if ok_per_mille < demand.ok_per_mille_min {
        findings.fail("ok-share", [], || {
            let (ok, all) = (report.total.ok, counted(by_time.len(), "operation"));
            let wanted = decimal(demand.ok_per_mille_min, 1);
            format!("{ok} of {all} succeeded; at least {wanted} % must succeed")
        });
    }
    if demand.gap_ns_max.is_some_and(|most| longest_gap_ns > most) {
        findings.fail("longest-gap", [], || {
            let (gap, from) = (short_time(longest_gap_ns), short_time(longest_gap_from_ns));
            format!("no operation succeeded for {gap}, starting at {from}")
        });
    }
    Scan { verdict: findings.verdict, report }
}

/// Returns the length and the start of the gap.
fn longest_gap<O, R>(history: &History<O, R>, begins_ns: u64) -> (u64, u64) {
    let mut answers: Vec<u64> = vec![begins_ns];
    let mut last_ns = begins_ns;
    for operation in history.operations() {
        last_ns = last_ns.max(operation.ended_ns.unwrap_or(operation.invoked_ns));
        if let (Outcome::Ok(_), Some(ended_ns)) = (&operation.outcome, operation.ended_ns) {
            answers.push(ended_ns);
        }
    }
    answers.push(last_ns);
    answers.sort_unstable();
    let gaps = answers.windows(2).map(|pair| (pair[1] - pair[0], pair[0]));
    // The earliest gap wins a tie.
    gaps.fold((0, begins_ns), |best, gap| if gap.0 > best.0 { gap } else { best })
}
