//! A whole run on one time axis: faults, milestones, hosts, operations and messages.
//!
//! This module lays the picture out. `draw/timeline.rs` and `viewer/assets/timeline.js` only paint
//! its marks. Horizontal coordinates are times, and vertical ones are pixels.
//!
//! ```text
//! axis     times -> positions
//! paint    the kinds of marks
//! lanes    the rows of faults, milestones and hosts
//! traffic  the latency of each operation, and the rate of messages
//! ```

mod axis;
mod lanes;
pub(crate) mod paint;
mod traffic;

use std::ops::Range;

use seedbed_scenarios::failure::explain::{EventGraph, ExplainedRun, TimedRequest, Trigger};
use seedbed_scenarios::run::{OutcomeKind, Recording, Verdict};

use self::axis::TimeAxis;
use self::paint::Paint;

const SECTION_GAP: u32 = 6;

/// A bar, or a point at the start of `time_ns` and of `y`.
pub(crate) struct TimelineMark {
    pub paint: Paint,
    pub time_ns: Range<u64>,
    pub y: Range<u32>,
    /// Alternative labels, longest first. The first one that fits is written.
    pub labels: Vec<String>,
    /// The label must end before this time.
    pub label_end_ns: u64,
    /// The tooltip. Empty for a part of the grid.
    pub text: String,
    /// The event to which a click on a point leads.
    pub event: Option<usize>,
}

impl TimelineMark {
    fn new(paint: Paint, time_ns: Range<u64>, y: Range<u32>, text: String) -> TimelineMark {
        let label_end_ns = time_ns.end;
        TimelineMark { paint, time_ns, y, labels: Vec::new(), label_end_ns, text, event: None }
    }
}

/// A text in the left margin.
pub(crate) struct RowName {
    pub y: u32,
    pub text: String,
}

pub(crate) struct LegendEntry {
    pub paint: Paint,
    pub meaning: String,
}

pub(crate) struct Timeline {
    pub axis: TimeAxis,
    /// The height above the time axis. Each section begins here, and adds its own.
    pub height: u32,
    /// In the order of painting.
    pub marks: Vec<TimelineMark>,
    pub names: Vec<RowName>,
    pub legend: Vec<LegendEntry>,
    /// Sentences about the parts of the run that the picture lacks.
    pub notes: Vec<String>,
}

impl Timeline {
    pub fn new(ExplainedRun { graph, explanation, output, .. }: &ExplainedRun) -> Timeline {
        let empty = Recording::default();
        let recording = output.recording.as_ref().unwrap_or(&empty);
        let requests = graph.timed_requests();
        let mut timeline = Timeline {
            axis: TimeAxis::new(times_of_changes(graph, recording, &requests), graph.end_ns),
            height: 0,
            marks: Vec::new(),
            names: Vec::new(),
            legend: Vec::new(),
            notes: Vec::new(),
        };
        timeline.add_faults(graph);
        timeline.add_milestones(graph);
        timeline.add_hosts(graph, &recording.tasks);
        timeline.add_requests(graph, requests);
        timeline.add_messages(graph, recording);

        let all_rows = 0..timeline.height;
        for stretch in timeline.axis.compressed.clone() {
            timeline.add(TimelineMark::new(
                paint::COMPRESSED,
                stretch,
                all_rows.clone(),
                String::new(),
            ));
            // The shade lies behind all other marks.
            timeline.marks.rotate_right(1);
        }
        if output.record.verdict == Verdict::Fail && !explanation.is_outline {
            let moment = explanation.time_ns..explanation.time_ns;
            timeline.add(TimelineMark::new(
                paint::VIOLATION,
                moment,
                all_rows,
                explanation.title.clone(),
            ));
        }
        timeline
    }

    /// Adds the part of a mark that lies within the run.
    fn add(&mut self, mut mark: TimelineMark) {
        let end_ns = self.axis.end_ns;
        if mark.time_ns.start > end_ns {
            return;
        }
        mark.time_ns.end = mark.time_ns.end.min(end_ns);
        mark.label_end_ns = mark.label_end_ns.min(end_ns);
        self.explain(mark.paint, mark.paint.meaning);
        self.marks.push(mark);
    }

    /// Adds an entry to the legend, unless the paint has one.
    fn explain(&mut self, paint: Paint, meaning: &str) {
        if !meaning.is_empty() && self.legend.iter().all(|known| known.paint != paint) {
            self.legend.push(LegendEntry { paint, meaning: meaning.to_owned() });
        }
    }

    fn name_row(&mut self, y: u32, text: &str) {
        self.names.push(RowName { y, text: text.to_owned() });
    }

    /// One line for each mark that has a text.
    pub fn to_csv(&self) -> csv::Result<Vec<u8>> {
        let mut table = csv::Writer::from_writer(Vec::new());
        table.write_record(["from_ns", "until_ns", "kind", "text"])?;
        for TimelineMark { paint, time_ns, text, .. } in
            self.marks.iter().filter(|mark| !mark.text.is_empty())
        {
            let entry = self.legend.iter().find(|entry| entry.paint == *paint);
            let kind = entry.map_or(paint.class, |entry| &entry.meaning);
            table.serialize((time_ns.start, time_ns.end, kind, text))?;
        }
        table.into_inner().map_err(|error| error.into_error().into())
    }
}

/// Heartbeats and fruitless retries are not changes.
fn times_of_changes(
    graph: &EventGraph,
    recording: &Recording,
    requests: &[TimedRequest],
) -> Vec<u64> {
    let mut times_ns = Vec::new();
    for event in &graph.events {
        if event.status.is_some() || event.has_delivered || event.trigger == Trigger::Restart {
            times_ns.push(event.time_ns);
        }
    }
    let served = requests.iter().filter(|request| request.outcome == OutcomeKind::Ok);
    times_ns.extend(served.map(|request| graph.events[request.began].time_ns));
    times_ns.extend(graph.faults.iter().flat_map(|fault| [fault.from_ns, fault.until_ns]));
    times_ns.extend(graph.milestones.iter().map(|milestone| milestone.time_ns));
    times_ns.extend(recording.tasks.iter().filter_map(|task| task.until_ns));
    times_ns
}
