//! Draws operations as bars, with one lane per process, as text or HTML.

use std::fmt::Write as _;

use crate::process::Process;
use crate::sorting::{sort_by_key, sort_by_words};

mod html;

/// The status of an operation in the linearization shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// The operation is at this position, counted from 1.
    Placed(usize),
    /// The operation had to come next, but the model does not allow it.
    Blocked,
    /// The operation is not part of the linearization.
    Unplaced,
}

/// An operation as a bar.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bar {
    /// The process, which selects the lane.
    pub process: Process,
    /// The short text on the bar.
    pub label: String,
    /// The full description, for tooltips and the table.
    pub details: String,
    /// The invocation time.
    pub invoked_ns: u64,
    /// The completion time, or `None` if the operation never completed.
    pub until_ns: Option<u64>,
    /// The status in the linearization.
    pub mark: Mark,
}

impl Bar {
    fn text(&self) -> String {
        match self.mark {
            Mark::Placed(number) => format!("({number}) {}", self.label),
            Mark::Blocked => format!("XX {} XX", self.label),
            Mark::Unplaced => self.label.clone(),
        }
    }
}

/// Bars with a title and notes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Timeline {
    /// The heading.
    pub title: String,
    /// The operations.
    pub bars: Vec<Bar>,
    /// Remarks printed below the bars.
    pub notes: Vec<String>,
}

impl Timeline {
    /// Renders the timeline as text. Times are in order but not to scale: columns are spaced to fit
    /// the labels.
    ///
    /// ```text
    /// c1    |-- (1) write 1: done --|
    /// c2                  |-- XX read: 0 XX --|
    /// c3  |-- write 2 ...
    /// ```
    pub fn to_text(&self) -> String {
        let layout = Layout::of(&self.bars, &|bar| bar.text().chars().count() + 8);
        let names: Vec<String> = layout.lanes.iter().map(|lane| lane.process.to_string()).collect();
        let margin = names.iter().map(String::len).max().unwrap_or(0) + 2;
        let mut text = format!("{}\n", self.title);
        let mut last = None;
        for (lane, name) in layout.lanes.iter().zip(names) {
            let shown = if last == Some(lane.process) { String::new() } else { name };
            last = Some(lane.process);
            let mut line = format!("{shown:margin$}");
            for &(bar, from, to) in &lane.bars {
                let label = self.bars[bar].text();
                let gap = (margin + from).saturating_sub(line.chars().count());
                line.extend(std::iter::repeat_n(' ', gap));
                match to {
                    Some(to) => {
                        let dashes = (to - from - 4).saturating_sub(label.chars().count());
                        let (left, right) = (dashes / 2, dashes - dashes / 2);
                        let _ = write!(
                            line,
                            "|{} {label} {}|",
                            "-".repeat(left.max(1)),
                            "-".repeat(right.max(1))
                        );
                    }
                    None => {
                        let _ = write!(line, "|-- {label} ...");
                    }
                }
            }
            text.push_str(line.trim_end());
            text.push('\n');
        }
        for note in &self.notes {
            let _ = writeln!(text, "{note}");
        }
        text
    }

    /// Renders the timeline as a self-contained HTML page without scripts.
    pub fn to_html(&self) -> String {
        html::page(self)
    }
}

/// A row of bars that do not overlap.
struct Lane {
    process: Process,
    /// The index, start column and end column of each bar.
    bars: Vec<(usize, usize, Option<usize>)>,
}

struct Layout {
    lanes: Vec<Lane>,
    /// The total width in columns.
    width: usize,
}

impl Layout {
    /// Places bars so that each has the width that it needs.
    fn of(bars: &[Bar], width_of: &dyn Fn(&Bar) -> usize) -> Layout {
        // At equal times, invocations sort first, so that concurrent operations overlap.
        let mut events: Vec<(u64, bool)> = Vec::new();
        for bar in bars {
            events.push((bar.invoked_ns, false));
            events.extend(bar.until_ns.map(|until_ns| (until_ns, true)));
        }
        sort_by_words(&mut events, |&(time_ns, is_end)| (time_ns, is_end.into()));
        events.dedup();
        let place_of = |event: (u64, bool)| {
            events.binary_search(&event).expect("the events of all bars are there")
        };
        let (mut column, mut columns) = (0, Vec::new());
        for event in &events {
            let ended = bars.iter().filter(|bar| event.1 && bar.until_ns == Some(event.0));
            for bar in ended {
                let from: usize = columns[place_of((bar.invoked_ns, false))];
                column = column.max(from + width_of(bar));
            }
            columns.push(column);
            column += 3;
        }
        let column_of = |event: (u64, bool)| columns[place_of(event)];
        let open = bars.iter().filter(|bar| bar.until_ns.is_none());
        let width = open.map(|bar| column_of((bar.invoked_ns, false)) + width_of(bar));
        let width = width.max().unwrap_or(0).max(column);
        let mut order: Vec<usize> = (0..bars.len()).collect();
        sort_by_key(&mut order, |&bar| (bars[bar].process, bars[bar].invoked_ns));
        let mut lanes: Vec<Lane> = Vec::new();
        for bar in order {
            let Bar { process, invoked_ns, until_ns, .. } = bars[bar];
            let from = column_of((invoked_ns, false));
            let to = until_ns.map(|until_ns| column_of((until_ns, true)));
            let fits = |lane: &Lane| {
                lane.process == process
                    && lane.bars.last().is_some_and(|last| last.2.is_some_and(|end| end < from))
            };
            match lanes.last_mut().filter(|lane| fits(lane)) {
                Some(lane) => lane.bars.push((bar, from, to)),
                None => lanes.push(Lane { process, bars: vec![(bar, from, to)] }),
            }
        }
        Layout { lanes, width }
    }
}
