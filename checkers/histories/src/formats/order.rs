//! The order of the records in Jepsen's formats.
//!
//! Both the lines and the timestamps give an order, and either may be wrong: the lines if logs were
//! joined, and the timestamps if clocks differ. Where the two do not agree, a file has two
//! readings, and [`crate::check::check_history`] compares their verdicts.

use std::collections::BTreeMap;

use seedbed_checkers::history::{HistoryError, Kind};
use seedbed_checkers::process::Process;

use super::timestamps::{Times, Timestamp};
use super::untyped::{Event, Untyped};

/// Why the timestamps do not confirm the order of the lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Discrepancy {
    /// The record on this line is earlier than the one before it.
    Decrease(usize),
    /// The invocation on this line has the time of a completion before it, on a clock whose ticks
    /// are long enough to hide their order.
    Tie(usize),
    /// The record on this line has no timestamp, although others do.
    Missing(usize),
}

/// The readings of a file.
pub(super) struct Readings {
    /// The calls in the order of the lines.
    pub by_lines: Untyped,
    /// The calls in the order of the timestamps, if that is another one.
    pub by_times: Option<(Untyped, Discrepancy)>,
}

impl Readings {
    /// Pairs the records of a file, and gives them their times.
    pub fn of(events: Vec<Event>) -> Result<Readings, HistoryError> {
        if !events.is_empty() && events.iter().all(|event| event.kind != Kind::Invoke) {
            return Readings::of_completions(events);
        }
        let stamps: Vec<Option<Timestamp>> = events.iter().map(|event| event.time).collect();
        let mut by_lines = Untyped::pair(events)?;
        // Pairing has dropped the records of a nemesis, so their timestamps do not count.
        let records = by_lines.records();
        let stamp_of = |record: &RecordFacts| Some((stamps[record.number]?, record.line));
        let known: Vec<(Timestamp, usize)> = records.iter().filter_map(stamp_of).collect();
        if known.is_empty() {
            return Ok(Readings { by_lines, by_times: None });
        }
        let Times { nanoseconds, is_coarse, note } = Times::of(&known)?;
        let decrease = nanoseconds.array_windows().position(|[before, after]| after < before);
        let decrease = decrease.map(|index| known[index + 1].1);
        let is_stopped = nanoseconds.iter().all(|time_ns| *time_ns == nanoseconds[0]);

        let mut nanoseconds = nanoseconds.into_iter();
        let given: Vec<Option<u64>> = records
            .iter()
            .map(|record| stamp_of(record).and_then(|_| nanoseconds.next()))
            .collect();
        // No check needs the time at which a client stopped waiting.
        let is_needed = |record: &&RecordFacts| record.kind != Kind::Info;
        if let Some(missing) =
            records.iter().filter(is_needed).find(|record| stamp_of(record).is_none())
        {
            if let Some(line) = decrease {
                return Err(no_order(line).on_line(missing.line));
            }
            let by_times = by_lines.in_order_of(&widest_times(&records, &given));
            by_lines.notes.push(format!(
                "line {} has no time, so the order of the lines completes the timestamps",
                missing.line
            ));
            let by_times = Some((by_times, Discrepancy::Missing(missing.line)));
            return Ok(Readings { by_lines, by_times });
        }

        let mut times: Vec<u64> = Vec::with_capacity(given.len());
        for time_ns in given {
            times.push(time_ns.or(times.last().copied()).unwrap_or(0));
        }
        by_lines.is_timed = !is_stopped;
        by_lines.notes.extend(note);
        let tie = first_tie(&records, &times).filter(|_| is_coarse || is_stopped);
        let discrepancy = decrease.map(Discrepancy::Decrease).or(tie.map(Discrepancy::Tie));
        let by_times = discrepancy.map(|discrepancy| (by_lines.in_order_of(&times), discrepancy));
        if by_times.is_some() {
            for index in 1..times.len() {
                times[index] = times[index].max(times[index - 1].saturating_add(1));
            }
        }
        by_lines.set_times(&times);
        Ok(Readings { by_lines, by_times })
    }

    /// Without invocations, timestamps can only order the operations within each process.
    fn of_completions(events: Vec<Event>) -> Result<Readings, HistoryError> {
        let stamp_of = |event: &Event| Some((event.time?, event.place.line));
        let known: Vec<(Timestamp, usize)> = events.iter().filter_map(stamp_of).collect();
        let times = Times::of(&known)?.nanoseconds;
        let mut by_times = None;
        if let Some(index) = times.array_windows().position(|[before, after]| after < before) {
            let line = known[index + 1].1;
            if let Some(missing) = events.iter().find(|event| event.time.is_none()) {
                return Err(no_order(line).on_line(missing.place.line));
            }
            let mut sorted: Vec<(u64, Event)> = times.into_iter().zip(events.clone()).collect();
            sorted.sort_by_key(|(time_ns, _)| *time_ns);
            let sorted = Untyped::pair_ends(sorted.into_iter().map(|(_, event)| event).collect())?;
            by_times = Some((sorted, Discrepancy::Decrease(line)));
        }
        Ok(Readings { by_lines: Untyped::pair_ends(events)?, by_times })
    }
}

fn no_order(decrease_line: usize) -> HistoryError {
    HistoryError::new(format!(
        "this record has no `time`, and its line does not tell when it happened, because the \
         timestamps decrease on line {decrease_line}; give every record a time, or none"
    ))
}

/// What the order of a record depends on.
struct RecordFacts {
    /// Its index among the events that were paired.
    number: usize,
    line: usize,
    client: u32,
    kind: Kind,
}

/// The line of the first invocation that follows a completion with the same time.
fn first_tie(records: &[RecordFacts], times: &[u64]) -> Option<usize> {
    let mut ended_ns = None;
    for (record, time_ns) in records.iter().zip(times) {
        match record.kind {
            Kind::Invoke if ended_ns == Some(time_ns) => return Some(record.line),
            Kind::Ok | Kind::Fail => ended_ns = Some(time_ns),
            Kind::Invoke | Kind::Info => {}
        }
    }
    None
}

/// Fills in the missing times, so that each operation is as long as the other records of its
/// client allow. A violation then stands whatever the real times were.
fn widest_times(records: &[RecordFacts], given: &[Option<u64>]) -> Vec<u64> {
    let mut times = vec![0; records.len()];
    let mut previous: BTreeMap<u32, u64> = BTreeMap::new();
    for (index, record) in records.iter().enumerate() {
        let time_ns = previous.entry(record.client).or_insert(0);
        *time_ns = given[index].unwrap_or(*time_ns);
        times[index] = *time_ns;
    }
    let last_ns = times.iter().copied().max().unwrap_or(0);
    let mut next: BTreeMap<u32, u64> = BTreeMap::new();
    for (index, record) in records.iter().enumerate().rev() {
        let time_ns = next.entry(record.client).or_insert(last_ns);
        *time_ns = given[index].unwrap_or(*time_ns);
        if record.kind != Kind::Invoke {
            times[index] = *time_ns;
        }
    }
    times
}

impl Untyped {
    /// The records in [`Untyped::order`], directly after [`Untyped::pair`].
    fn records(&self) -> Vec<RecordFacts> {
        let facts = |&(index, is_end): &(usize, bool)| {
            let call = &self.calls[index];
            let (number, line, kind) = match &call.end {
                Some(end) if is_end => (end.time_ns, end.place.line, end.kind),
                Some(_) | None => (call.invoked_ns, call.place.line, Kind::Invoke),
            };
            let number = usize::try_from(number).expect("the index of an event");
            RecordFacts { number, line, client: call.process.client, kind }
        };
        self.order.iter().map(facts).collect()
    }

    /// Gives a time to each record in [`Untyped::order`].
    fn set_times(&mut self, times: &[u64]) {
        for (&(index, is_end), &time_ns) in self.order.iter().zip(times) {
            let call = &mut self.calls[index];
            match &mut call.end {
                Some(end) if is_end => end.time_ns = time_ns.max(call.invoked_ns),
                Some(_) | None => call.invoked_ns = time_ns,
            }
        }
    }

    /// The same calls, with these times for their records, and sorted by them.
    fn in_order_of(&self, times: &[u64]) -> Untyped {
        let mut sorted = self.clone();
        sorted.set_times(times);
        sorted.calls.sort_by_key(|call| call.invoked_ns);
        // The current process of each client, and the time at which it can invoke again.
        let mut clients: BTreeMap<u32, (Process, Option<u64>)> = BTreeMap::new();
        let mut records = Vec::with_capacity(times.len());
        for (index, call) in sorted.calls.iter_mut().enumerate() {
            let client = call.process.client;
            let (process, idle_ns) =
                clients.entry(client).or_insert((Process::client(client), Some(0)));
            // A process does one thing at a time, but joined logs may use one number twice.
            if idle_ns.is_none_or(|idle_ns| call.invoked_ns < idle_ns) {
                *process = process.next_generation();
            }
            call.process = *process;
            let end = call.end.as_ref();
            *idle_ns = end.filter(|end| end.kind != Kind::Info).map(|end| end.time_ns);
            records.push((call.invoked_ns, index, false));
            records.extend(end.map(|end| (end.time_ns, index, true)));
        }
        records.sort_unstable();
        sorted.order = records.into_iter().map(|(_, index, is_end)| (index, is_end)).collect();
        sorted
    }
}
