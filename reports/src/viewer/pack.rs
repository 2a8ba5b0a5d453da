//! Packs a run for the viewer as JSON. `data.js` unpacks it.
//!
//! Long lists become tables, stored by column. Numbers are delta-encoded. A text column stores each
//! distinct text once and refers to it by index. A missing index is -1.

use std::collections::BTreeMap;

use seedbed_scenarios::failure::explain::{EventGraph, ExplainedRun, Explanation, Trigger};
use serde::Serialize;
use serde_json::{Value, json};

use super::scene::{Band, Scene, family, phases};
use super::summary::RunSummary;

/// JavaScript rounds larger numbers. A timer on a frozen clock has such a deadline.
const EXACT_MAX: u64 = 1 << 52;

/// Writes columns as `[table, column, differences, texts]`.
#[derive(Default)]
struct Packer {
    json: String,
    table: &'static str,
    rows: usize,
}

impl Packer {
    fn table(&mut self, name: &'static str, rows: usize) {
        (self.table, self.rows) = (name, rows);
    }

    fn append(&mut self, value: &impl Serialize) {
        self.json.push(',');
        self.json += &serde_json::to_string(value).expect("a column is JSON");
    }

    fn open_column(&mut self, name: &str, cell: &mut dyn FnMut(usize) -> i64) {
        self.json += &format!(r#",["{}","{name}""#, self.table);
        let (mut differences, mut previous) = (Vec::with_capacity(self.rows), 0);
        for row in 0..self.rows {
            let value = cell(row);
            differences.push(value - previous);
            previous = value;
        }
        self.append(&differences);
    }

    fn numbers(&mut self, name: &str, cell: &dyn Fn(usize) -> u64) {
        self.open_column(name, &mut |row| cell(row) as i64);
        self.json.push(']');
    }

    fn indices(&mut self, name: &str, cell: &dyn Fn(usize) -> Option<usize>) {
        self.open_column(name, &mut |row| cell(row).map_or(-1, |index| index as i64));
        self.json.push(']');
    }

    fn texts<T: AsRef<str> + Ord>(&mut self, name: &str, cell: &dyn Fn(usize) -> T) {
        let mut known = BTreeMap::new();
        self.open_column(name, &mut |row| {
            let (text, next) = (cell(row), known.len());
            // Many texts begin alike, and WebAssembly compares them byte by byte. So the length
            // comes first in the key.
            *known.entry((text.as_ref().len(), text)).or_insert(next) as i64
        });
        let mut texts = vec![""; known.len()];
        for ((_, text), index) in &known {
            texts[*index] = text.as_ref();
        }
        self.append(&texts);
        self.json.push(']');
    }

    fn bands(&mut self, name: &'static str, bands: &[Band]) {
        self.table(name, bands.len());
        self.indices("lane", &|row| Some(bands[row].lane));
        self.numbers("start", &|row| bands[row].from_ns);
        self.numbers("end", &|row| bands[row].until_ns);
        self.texts("style", &|row| bands[row].class);
        self.texts("labels", &|row| bands[row].labels.join("\n"));
    }

    fn events(&mut self, Scene { graph, explanation, .. }: &Scene<'_>) {
        let events = &graph.events;
        self.table("events", events.len());
        self.numbers("number", &|row| events[row].number);
        self.numbers("time", &|row| events[row].time_ns);
        self.indices("lane", &|row| Some(events[row].lane));
        self.indices("cause", &|row| events[row].cause);
        self.numbers("isPast", &|row| explanation.past[row].into());
        self.numbers("isSnapshot", &|row| events[row].is_snapshot.into());
        self.numbers("written", &|row| events[row].written as u64);
        self.texts("sentence", &|row| graph.sentence(row));
        self.texts("notes", &|row| events[row].notes.join("\n"));
        self.texts("kind", &|row| match events[row].received {
            Some(message) => graph.messages[message].short_kind().to_owned(),
            None if events[row].trigger == Trigger::Message => "own message".to_owned(),
            None => json!(events[row].trigger).as_str().unwrap_or_default().to_owned(),
        });

        let mut changes = Vec::new();
        for (index, event) in events.iter().enumerate() {
            changes.extend(event.changes.iter().map(|change| (index, change)));
        }
        self.table("changes", changes.len());
        self.indices("event", &|row| Some(changes[row].0));
        self.texts("path", &|row| changes[row].1.path.as_str());
        self.texts("value", &|row| changes[row].1.after.as_deref().unwrap_or_default());
        self.numbers("isRemoved", &|row| changes[row].1.after.is_none().into());
    }

    fn log(&mut self, Scene { graph, .. }: &Scene<'_>) {
        let mut lines = Vec::new();
        for (index, event) in graph.events.iter().enumerate() {
            lines.extend(event.log.iter().map(|line| (index, line)));
        }
        self.table("log", lines.len());
        self.indices("event", &|row| Some(lines[row].0));
        self.texts("level", &|row| lines[row].1.level.as_str());
        self.texts("text", &|row| lines[row].1.text.as_str());
    }

    fn merged_log(&mut self, Scene { graph, explanation, .. }: &Scene<'_>) {
        let has_log =
            graph.is_application || graph.events.iter().any(|event| !event.log.is_empty());
        let lines = if has_log { graph.merged_log(Some(explanation)) } else { Vec::new() };
        let is_told = |message| explanation.messages.contains(&message);
        self.table("lines", lines.len());
        self.numbers("time", &|row| lines[row].time_ns);
        self.indices("event", &|row| lines[row].event);
        self.indices("message", &|row| lines[row].message);
        self.numbers("isTold", &|row| lines[row].message.is_some_and(is_told).into());
        self.texts("kind", &|row| <&str>::from(lines[row].kind));
        self.texts("source", &|row| lines[row].source(graph));
        self.texts("text", &|row| &*lines[row].text);
    }

    fn messages(&mut self, Scene { graph, arrows, .. }: &Scene<'_>) {
        let messages = &graph.messages;
        self.table("messages", messages.len());
        self.numbers("number", &|row| messages[row].number.unwrap_or(0));
        self.indices("from", &|row| Some(messages[row].from));
        self.indices("to", &|row| Some(messages[row].to));
        self.indices("producer", &|row| Some(messages[row].producer));
        self.indices("sent", &|row| Some(messages[row].sent));
        self.indices("handled", &|row| messages[row].handled);
        // Times compress badly, so store the end time only for unhandled messages. The script takes
        // the other times from the events.
        self.numbers("end", &|row| messages[row].handled.map_or(arrows[row].until_ns, |_| 0));
        self.texts("kind", &|row| messages[row].short_kind());
        self.texts("text", &|row| messages[row].content());
        self.texts("family", &|row| family(graph, &messages[row]));
        self.texts("fate", &|row| messages[row].fate.phrase());
        self.texts("style", &|row| arrows[row].class.as_str());
        self.texts("tip", &|row| arrows[row].tip);
        self.texts("labels", &|row| arrows[row].labels.join("\n"));
        self.numbers("isStub", &|row| arrows[row].is_stub.into());
        self.numbers("isLost", &|row| messages[row].fate.is_loss().into());
    }

    fn phases(&mut self, graph: &EventGraph) {
        let all: Vec<_> = (0..graph.lanes.len()).flat_map(|lane| phases(graph, lane)).collect();
        self.table("phases", all.len());
        self.indices("event", &|row| Some(all[row].event));
        self.texts("style", &|row| all[row].class);
        self.texts("name", &|row| all[row].name);
        self.texts("term", &|row| all[row].term.map(|term| term.to_string()).unwrap_or_default());
    }

    fn timers(&mut self, EventGraph { timers, end_ns, .. }: &EventGraph) {
        self.table("timers", timers.len());
        self.indices("lane", &|row| Some(timers[row].host));
        self.texts("name", &|row| timers[row].name.as_str());
        self.numbers("start", &|row| timers[row].from_ns);
        self.numbers("due", &|row| timers[row].due_ns.min(EXACT_MAX));
        self.numbers("end", &|row| timers[row].until_ns.unwrap_or(end_ns + 1));
    }

    fn operations(&mut self, EventGraph { operations, .. }: &EventGraph) {
        self.table("operations", operations.len());
        self.indices("invoked", &|row| Some(operations[row].invoked));
        self.indices("ended", &|row| operations[row].ended);
        self.indices("message", &|row| operations[row].messages.first().copied());
        self.texts("request", &|row| operations[row].request.as_str());
        self.texts("outcome", &|row| operations[row].outcome_name());
        self.texts("result", &|row| operations[row].result.as_str());
    }

    fn steps(&mut self, Explanation { steps, .. }: &Explanation) {
        self.table("steps", steps.len());
        self.indices("event", &|row| Some(steps[row].event));
        self.numbers("isDecisive", &|row| steps[row].is_decisive.into());
        self.texts("text", &|row| steps[row].text.as_str());
        self.texts("details", &|row| steps[row].details.join("\n"));
    }
}

/// Packs a run and its scene.
pub(crate) fn pack(explained: &ExplainedRun, scene: &Scene<'_>) -> String {
    let Scene { graph, explanation, timeline, .. } = scene;
    let waits = explanation.waits.iter();
    let waits = waits.map(|wait| json!({ "from": wait.from, "to": wait.to, "text": wait.text }));
    let recording = explained.output.recording.as_ref();
    let head = json!({
        "summary": RunSummary::new(explained),
        "waits": waits.collect::<Value>(),
        "pictures": recording.map_or(&[][..], |recording| &recording.pictures),
        "cuts": graph.cuts,
        "legend": scene.legend(false),
        "end": graph.end_ns,
        "violation": explanation.violation,
        "violationTime": (!explanation.is_tour).then_some(explanation.time_ns),
        "states": [explained.states.start, explained.states.end],
        "knots": { "times": timeline.times_ns, "positions": timeline.positions },
        "faultRows": scene.fault_rows,
        "labelled": scene.labelled(),
    });
    let mut packer = Packer { json: format!("[{head}"), ..Packer::default() };
    packer.table("lanes", graph.lanes.len());
    packer.texts("name", &|row| graph.lanes[row].name.as_str());
    packer.texts("id", &|row| graph.id_of(row));
    packer.numbers("isClient", &|row| graph.lanes[row].is_client.into());
    packer.numbers("isShown", &|row| scene.lanes.contains(&row).into());
    packer.numbers("isTold", &|row| explanation.lanes.contains(&row).into());
    packer.steps(explanation);
    packer.phases(graph);
    packer.timers(graph);
    packer.operations(graph);
    packer.bands("bands", &scene.bands);
    packer.bands("faults", &scene.faults);
    packer.bands("shades", &scene.shades);
    packer.events(scene);
    packer.log(scene);
    packer.merged_log(scene);
    packer.messages(scene);
    packer.json.push(']');
    packer.json
}
