//! Chrome's Trace Event Format. Times are whole microseconds.

use seedbed_scenarios::failure::explain::{EventGraph, Explanation, Lane, Trigger};
use serde_json::{Value, json};

use super::{event_name, event_text};

/// A bar on a track.
struct TrackSlice {
    name: String,
    from_ns: u64,
    until_ns: u64,
    args: Value,
}

/// The records of a trace. Each track is a thread of one process.
#[derive(Default)]
struct ChromeTrace {
    records: Vec<String>,
    tracks: usize,
}

/// The whole run as a timeline.
#[must_use]
pub fn perfetto(graph: &EventGraph, explanation: Option<&Explanation>) -> String {
    let mut trace = ChromeTrace::default();
    trace.push(0, json!({ "ph": "M", "name": "process_name", "args": { "name": "seedbed" } }));
    if let Some(explanation) = explanation {
        trace.add_explanation(explanation);
    }
    trace.add_slices("faults", faults(graph));
    let mut tracks = Vec::new();
    for (index, lane) in graph.lanes.iter().enumerate() {
        tracks.push(trace.add_track(&lane.name));
        trace.add_slices(&format!("{} status", lane.name), statuses(graph, lane));
        if lane.is_client {
            trace.add_slices(&format!("{} operations", lane.name), operations(graph, index));
        }
    }
    trace.add_events(graph, &tracks);
    format!("{{\"traceEvents\":[\n{}\n]}}\n", trace.records.join(",\n"))
}

impl ChromeTrace {
    fn push(&mut self, track: usize, mut record: Value) {
        record["pid"] = 1.into();
        // Avoid thread id 1, which Perfetto shows as the main thread.
        record["tid"] = (track + 1).into();
        self.records.push(record.to_string());
    }

    fn push_slice(&mut self, track: usize, name: &str, from: u64, until: u64, args: &Value) {
        let dur = until - from;
        self.push(track, json!({ "ph": "X", "name": name, "ts": from, "dur": dur, "args": args }));
    }

    fn add_track(&mut self, name: &str) -> usize {
        self.tracks += 1;
        let record = json!({ "ph": "M", "name": "thread_name", "args": { "name": name } });
        self.push(self.tracks, record);
        self.tracks
    }

    /// Adds slices in order of their start. Overlapping slices need separate tracks.
    fn add_slices(&mut self, name: &str, slices: Vec<TrackSlice>) {
        let (first, mut ends) = (self.tracks + 1, Vec::new());
        for slice in slices {
            let (from, until) = (slice.from_ns / 1000, slice.until_ns.max(slice.from_ns) / 1000);
            let row = ends.iter().position(|end| *end <= from).unwrap_or(ends.len());
            if row == ends.len() {
                self.add_track(name);
                ends.push(0);
            }
            ends[row] = until;
            self.push_slice(first + row, &slice.name, from, until, &slice.args);
        }
    }

    fn add_explanation(&mut self, explanation: &Explanation) {
        let track = self.add_track("explanation");
        for (number, step) in (1..).zip(&explanation.steps) {
            let at = step.time_ns / 1000;
            let args = json!({ "details": step.details.join("; ") });
            self.push_slice(track, &format!("{number}. {}", step.text), at, at, &args);
        }
        let (at, args) = (explanation.time_ns / 1000, json!({ "how": explanation.how }));
        self.push_slice(track, &format!("VIOLATION: {}", explanation.title), at, at, &args);
    }

    /// Perfetto attaches flow arrows to slices by timestamp, so simultaneous events need distinct
    /// times. Each event starts only after its cause and the previous event of its lane have ended.
    fn add_events(&mut self, graph: &EventGraph, tracks: &[usize]) {
        let mut starts: Vec<u64> = Vec::with_capacity(graph.events.len());
        for event in &graph.events {
            let earlier = [event.previous, event.cause].into_iter().flatten();
            let start =
                earlier.map(|before| starts[before] + 2).fold(event.time_ns / 1000, u64::max);
            starts.push(start);
            let text = event_text(graph, event);
            let args = json!({ "event": event.number, "time_ns": event.time_ns, "text": text });
            self.push_slice(tracks[event.lane], event_name(graph, event), start, start + 1, &args);
        }
        for (id, message) in (1..).zip(&graph.messages) {
            let Some(handled) = message.handled else { continue };
            for (phase, event) in [("s", message.sent), ("f", handled)] {
                let record = json!({
                    "ph": phase, "bp": "e", "cat": "message", "name": message.kind, "id": id,
                    "ts": starts[event],
                });
                self.push(tracks[graph.events[event].lane], record);
            }
        }
    }
}

fn faults(graph: &EventGraph) -> Vec<TrackSlice> {
    let slices = graph.faults.iter().map(|fault| TrackSlice {
        name: fault.text.clone(),
        from_ns: fault.from_ns,
        until_ns: fault.until_ns,
        args: json!({ "kind": fault.kind.key(), "needed": fault.is_needed }),
    });
    slices.collect()
}

fn operations(graph: &EventGraph, lane: usize) -> Vec<TrackSlice> {
    let own =
        graph.operations.iter().filter(|operation| graph.events[operation.invoked].lane == lane);
    let slices = own.map(|operation| TrackSlice {
        name: operation.request.clone(),
        from_ns: graph.events[operation.invoked].time_ns,
        until_ns: operation.ended.map_or(graph.end_ns, |event| graph.events[event].time_ns),
        args: json!({
            "operation": operation.id,
            "outcome": operation.outcome_name(),
            "result": operation.result,
        }),
    });
    slices.collect()
}

fn statuses(graph: &EventGraph, lane: &Lane) -> Vec<TrackSlice> {
    let mut slices: Vec<TrackSlice> = Vec::new();
    let default = lane.role.as_deref().unwrap_or("up");
    for event in lane.events.iter().map(|index| &graph.events[*index]) {
        let name = match (&event.status, event.trigger) {
            (Some(status), _) if status.name.is_empty() => format!("{default}{status}"),
            (Some(status), _) => status.to_string(),
            (None, Trigger::Boot | Trigger::Restart) => default.to_owned(),
            (None, trigger) if trigger.takes_host_down() => "down".to_owned(),
            (None, _) => continue,
        };
        if let Some(last) = slices.last_mut() {
            last.until_ns = event.time_ns;
        }
        let args = json!({ "event": event.number });
        slices.push(TrackSlice { name, from_ns: event.time_ns, until_ns: graph.end_ns, args });
    }
    slices
}
