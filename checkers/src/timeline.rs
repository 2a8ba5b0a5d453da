//! Lays out operations as bars, with one lane per process, and draws them as text.
//! `seedbed-reports` draws the same layout as an HTML page.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use crate::process::Process;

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
    fn start(&self) -> BarEdge {
        BarEdge { time_ns: self.invoked_ns, is_end: false }
    }

    fn end(&self) -> Option<BarEdge> {
        self.until_ns.map(|time_ns| BarEdge { time_ns, is_end: true })
    }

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
        let layout = self.layout(|bar| bar.text().chars().count() + 8);
        let names: Vec<String> = layout.lanes.iter().map(|lane| lane.process.to_string()).collect();
        let margin = names.iter().map(String::len).max().unwrap_or(0) + 2;
        let mut text = format!("{}\n", self.title);
        let mut last = None;
        for (lane, name) in layout.lanes.iter().zip(names) {
            let shown = if last == Some(lane.process) { String::new() } else { name };
            last = Some(lane.process);
            let mut line = format!("{shown:margin$}");
            for &PlacedBar { bar, from, to } in &lane.bars {
                let label = bar.text();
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

    /// Places the bars in lanes and columns. Each bar gets at least `width_of(bar)` columns.
    pub fn layout(&self, width_of: impl Fn(&Bar) -> usize) -> TimelineLayout<'_> {
        let mut edges: BTreeSet<BarEdge> = BTreeSet::new();
        for bar in &self.bars {
            edges.insert(bar.start());
            edges.extend(bar.end());
        }
        let mut columns: BTreeMap<BarEdge, usize> = BTreeMap::new();
        let mut column = 0;
        for edge in edges {
            for bar in self.bars.iter().filter(|bar| bar.end() == Some(edge)) {
                column = column.max(columns[&bar.start()] + width_of(bar));
            }
            columns.insert(edge, column);
            column += 3;
        }
        let mut width = column;
        for bar in self.bars.iter().filter(|bar| bar.until_ns.is_none()) {
            width = width.max(columns[&bar.start()] + width_of(bar));
        }

        let mut bars: Vec<&Bar> = self.bars.iter().collect();
        bars.sort_by_key(|bar| (bar.process, bar.invoked_ns));
        let mut lanes: Vec<Lane<'_>> = Vec::new();
        for bar in bars {
            let from = columns[&bar.start()];
            let placed = PlacedBar { bar, from, to: bar.end().map(|end| columns[&end]) };
            match lanes.last_mut() {
                Some(lane) if lane.process == bar.process && lane.ends_before(from) => {
                    lane.bars.push(placed);
                }
                _ => lanes.push(Lane { process: bar.process, bars: vec![placed] }),
            }
        }
        TimelineLayout { lanes, width }
    }
}

/// The start or end of a bar. At equal times starts sort first, so concurrent operations overlap.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct BarEdge {
    time_ns: u64,
    is_end: bool,
}

/// The bars of a timeline, in lanes and columns.
#[derive(Clone, Debug)]
pub struct TimelineLayout<'a> {
    /// The lanes, ordered by process. A process has several lanes if its operations overlap.
    pub lanes: Vec<Lane<'a>>,
    /// The total width in columns.
    pub width: usize,
}

/// A row of bars that do not overlap.
#[derive(Clone, Debug)]
pub struct Lane<'a> {
    /// The process of all bars in the row.
    pub process: Process,
    /// The bars, from left to right.
    pub bars: Vec<PlacedBar<'a>>,
}

impl Lane<'_> {
    fn ends_before(&self, column: usize) -> bool {
        self.bars.last().and_then(|last| last.to).is_some_and(|end| end < column)
    }
}

/// A bar and its columns.
#[derive(Clone, Copy, Debug)]
pub struct PlacedBar<'a> {
    /// The operation.
    pub bar: &'a Bar,
    /// The column of the invocation.
    pub from: usize,
    /// The column of the completion, or `None` if the operation never completed.
    pub to: Option<usize>,
}
