//! Chooses the parts of a failing run that its explanation traces.
//!
//! A traced event costs several times a plain one, and its state changes cost as much again. A
//! stuck system repeats itself until its deadline, and may spend most of its events that way.

use std::ops::Range;

use super::output::RunOutput;
use crate::request::{RunOptions, TraceLevel};

/// States are recorded for this many events before the violation, and a tenth as many after it.
const STATES_MAX: u64 = 10_000;
/// States also reach back to a cited operation that is this close to a stretch without progress.
const LOOK_BACK_MAX: u64 = 50_000;
/// Each end of a stretch without progress keeps at least this many events.
const MARGIN_MIN: u64 = 5_000;
/// In a large cluster, each end keeps this many events per host.
const MARGIN_PER_HOST: u64 = 10;
/// The start of such a stretch keeps a tenth of its events, up to this number. That tenth reaches
/// the time by which the protocol should have recovered.
const HEAD_MAX: u64 = 30_000;
/// Up to this many events, the trace of an application omits nothing.
const COMPLETE_EVENTS_MAX: u64 = 300_000;
/// A [shortened](TraceWindow::shortened) trace tries to stay below this many events. Each needs
/// about 1.5 kB of memory.
const SHORT_EVENTS_MAX: u64 = 100_000;
/// A shortened trace keeps this many events before the first one with states.
const SHORT_LEAD: u64 = 20_000;

/// The parts of a failing run that its explanation traces.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TraceWindow {
    /// The event that shows the violation.
    focus: u64,
    /// The first success that the violation cites.
    first_cited: Option<u64>,
    /// The longest stretch of events without progress.
    idle: Range<u64>,
    /// The number of events to keep at each end of `idle`.
    margin: u64,
    /// The number of events in the run.
    events: u64,
    /// Whether the trace may omit a stretch with progress.
    is_shortened: bool,
    /// Whether the trace must omit nothing.
    is_complete: bool,
}

impl TraceWindow {
    /// The window for a run on this many hosts, whose digests were recorded. `None` if the run has
    /// no violating event or deadline.
    #[must_use]
    pub fn of(output: &RunOutput, hosts: u64) -> Option<TraceWindow> {
        let (point, recording) = (output.violation.as_ref()?, output.recording.as_ref()?);
        // A check of the history fails at the end of the run, but the operations that it cites may
        // be much earlier.
        let cited = if point.is_invariant { &[][..] } else { &point.subject.items };
        let successes = if cited.is_empty() { &[][..] } else { &recording.successes };
        let cited_events: Vec<u64> = successes
            .iter()
            .filter(|success| cited.contains(&success.operation.to_string()))
            .map(|success| success.event)
            .collect();
        // Programs that make their own load progress without any operation of a client.
        let hides_progress = !output.programs.is_empty() && recording.successes.is_empty();
        let is_complete = hides_progress && output.record.events <= COMPLETE_EVENTS_MAX;
        Some(TraceWindow {
            focus: cited_events.last().copied().unwrap_or(point.event),
            first_cited: cited_events.first().copied(),
            idle: if is_complete { 0..0 } else { recording.idle.clone() },
            margin: MARGIN_MIN.max(hosts.saturating_mul(MARGIN_PER_HOST)),
            events: output.record.events,
            is_shortened: false,
            is_complete,
        })
    }

    /// The same window, but it omits no event.
    #[must_use]
    pub fn without_omissions(self) -> TraceWindow {
        TraceWindow { idle: 0..0, is_shortened: false, is_complete: true, ..self }
    }

    /// The same window, but in a long run it omits the events that are far from the violation.
    pub fn shortened(&self) -> TraceWindow {
        TraceWindow { is_shortened: !self.is_complete, ..self.clone() }
    }

    /// A window around another event. `None` if this window already has the states before it.
    pub fn moved_to(&self, focus: u64) -> Option<TraceWindow> {
        let states = self.states();
        let is_covered = states.start <= focus.saturating_sub(STATES_MAX / 2)
            && focus < states.end
            && !self.omitted().contains(&focus);
        (!is_covered).then(|| TraceWindow { focus, ..self.clone() })
    }

    /// The one stretch of events that the trace omits.
    fn omitted(&self) -> Range<u64> {
        let idle = self.idle_middle();
        let length = |events: &Range<u64>| events.end.saturating_sub(events.start);
        if !self.is_shortened || self.events - length(&idle) <= SHORT_EVENTS_MAX {
            return idle;
        }
        let states = self.states();
        let before = self.margin..states.start.saturating_sub(SHORT_LEAD);
        let after = states.end + self.margin..self.events.saturating_sub(self.margin);
        // An event with states costs about twice as much as one without.
        let with_states = |events: &Range<u64>| {
            length(&(events.start.max(states.start)..events.end.min(states.end)))
        };
        let cost = |events: &Range<u64>| length(events) + with_states(events);
        [before, after, idle].into_iter().max_by_key(cost).expect("three stretches")
    }

    /// The middle of the idle stretch, if it is long enough to be worth omitting.
    fn idle_middle(&self) -> Range<u64> {
        let Range { start, mut end } = self.idle;
        if self.idle.contains(&self.focus) {
            end = self.focus;
        }
        let head = ((end - start) / 10).min(HEAD_MAX).max(self.margin);
        let middle = start + head..end.saturating_sub(self.margin);
        if middle.start + self.margin <= middle.end { middle } else { 0..0 }
    }

    fn states(&self) -> Range<u64> {
        let mut start = self.focus.saturating_sub(STATES_MAX);
        // If the violation follows an idle stretch, its cause lies at the start of that stretch.
        if self.idle.contains(&start) {
            // Repeated final reads may lie between that start and the write that they miss.
            let write = self.first_cited.filter(|event| event + LOOK_BACK_MAX >= self.idle.start);
            let cause = write.map_or(self.idle.start, |event| event.min(self.idle.start));
            start = cause.saturating_sub(STATES_MAX / 2);
        }
        // The write that a read has missed may lie a little further back.
        let write = self.first_cited.filter(|event| event + 2 * STATES_MAX >= self.focus);
        start = start.min(write.map_or(start, |event| event.saturating_sub(STATES_MAX / 10)));
        start..self.focus + STATES_MAX / 10
    }

    /// The number of events that the trace has.
    #[must_use]
    pub fn traced_events(&self) -> u64 {
        let omitted = self.omitted();
        self.events - (omitted.end - omitted.start)
    }

    /// The options of the traced run.
    pub fn options(&self) -> RunOptions {
        RunOptions {
            trace: TraceLevel::Full,
            states: self.states(),
            omitted: self.omitted(),
            expected_events: self.traced_events().min(SHORT_EVENTS_MAX),
            ..RunOptions::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn window(focus: u64, idle: Range<u64>, events: u64) -> TraceWindow {
        TraceWindow { focus, idle, margin: MARGIN_MIN, events, ..TraceWindow::default() }
    }

    #[test]
    fn a_busy_run_is_traced_completely() {
        let options = window(80_000, 100..900, 80_000).options();
        assert_eq!((options.states, options.omitted), (70_000..81_000, 0..0));
    }

    #[test]
    fn a_shortened_window_omits_what_is_far_from_the_violation() {
        let omitted = |focus, events| window(focus, 100..900, events).shortened().omitted();
        assert_eq!(omitted(80_000, 80_000), 0..0);
        assert_eq!(omitted(400_000, 400_000), 5_000..370_000);
        assert_eq!(omitted(30_000, 400_000), 36_000..395_000);
        assert_eq!(window(400_000, 100..900, 400_000).omitted(), 0..0);
        let stuck = window(700_000, 400_000..700_000, 700_000);
        assert_eq!(stuck.shortened().omitted(), stuck.omitted());
    }

    #[test]
    fn a_stuck_run_keeps_both_ends_of_its_idle_stretch() {
        let stuck = window(120_000, 20_000..120_000, 120_000);
        let options = stuck.options();
        assert_eq!((options.states, options.omitted), (15_000..121_000, 30_000..115_000));
        assert_eq!(stuck.traced_events(), 35_000);
        assert_eq!(window(9_000_000, 20_000..9_000_000, 9_000_000).traced_events(), 55_000);
    }

    #[test]
    fn the_events_before_the_violation_are_never_omitted() {
        let moved = window(120_000, 20_000..120_000, 120_000).moved_to(60_000).expect("omitted");
        assert_eq!(moved.omitted(), 25_000..55_000);
        assert_eq!(moved.moved_to(58_000), None);
    }
}
