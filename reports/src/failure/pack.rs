//! Packs a run for the page's script as deflated, base64-encoded JSON. `data.js` unpacks it.
//!
//! Long lists become tables, stored by column. Numbers are delta-encoded. A text column stores each
//! distinct text once and refers to it by index. A missing index is -1.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::Write as _;
use std::ops::Range;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use flate2::Compression;
use flate2::write::ZlibEncoder;
use seedbed_scenarios::failure::explain::Trigger;
use serde_json::{Value, json};

use super::scene::{Band, Scene};

/// Higher levels take twice the time and save a tenth of the size.
const DEFLATE_LEVEL: Compression = Compression::new(2);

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

    fn open_column(&mut self, name: &str, cell: &mut dyn FnMut(usize) -> i64) {
        self.json += &format!(r#",["{}","{name}",["#, self.table);
        let mut previous = 0;
        for row in 0..self.rows {
            let (value, comma) = (cell(row), if row == 0 { "" } else { "," });
            write!(self.json, "{comma}{}", value - previous).expect("a string accepts any text");
            previous = value;
        }
    }

    fn numbers(&mut self, name: &str, cell: &dyn Fn(usize) -> u64) {
        self.open_column(name, &mut |row| cell(row) as i64);
        self.json += "]]";
    }

    fn indices(&mut self, name: &str, cell: &dyn Fn(usize) -> Option<usize>) {
        self.open_column(name, &mut |row| cell(row).map_or(-1, |index| index as i64));
        self.json += "]]";
    }

    fn texts(&mut self, name: &str, cell: &dyn Fn(usize) -> String) {
        let (mut known, mut texts) = (BTreeMap::new(), Vec::new());
        self.open_column(name, &mut |row| {
            *known.entry(cell(row)).or_insert_with_key(|text| {
                texts.push(Value::from(text.as_str()));
                texts.len() as i64 - 1
            })
        });
        self.json += &format!("],{}]", Value::Array(texts));
    }

    fn bands(&mut self, name: &'static str, bands: &[Band]) {
        self.table(name, bands.len());
        self.indices("lane", &|row| Some(bands[row].lane));
        self.numbers("start", &|row| bands[row].from_ns);
        self.numbers("end", &|row| bands[row].until_ns);
        self.texts("style", &|row| bands[row].class.to_owned());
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
        self.texts("path", &|row| changes[row].1.path.clone());
        self.texts("value", &|row| changes[row].1.after.clone().unwrap_or_default());
        self.numbers("isRemoved", &|row| changes[row].1.after.is_none().into());
    }

    fn log(&mut self, Scene { graph, .. }: &Scene<'_>) {
        let mut lines = Vec::new();
        for (index, event) in graph.events.iter().enumerate() {
            lines.extend(event.log.iter().map(|line| (index, line)));
        }
        self.table("log", lines.len());
        self.indices("event", &|row| Some(lines[row].0));
        self.texts("level", &|row| lines[row].1.level.clone());
        self.texts("text", &|row| lines[row].1.text.clone());
    }

    fn messages(&mut self, Scene { graph, arrows, .. }: &Scene<'_>) {
        let messages = &graph.messages;
        self.table("messages", messages.len());
        self.indices("from", &|row| Some(messages[row].from));
        self.indices("to", &|row| Some(messages[row].to));
        self.indices("producer", &|row| Some(messages[row].producer));
        self.indices("sent", &|row| Some(messages[row].sent));
        self.indices("handled", &|row| messages[row].handled);
        // Times compress badly, so store the end time only for unhandled messages. The script takes
        // the other times from the events.
        self.numbers("end", &|row| messages[row].handled.map_or(arrows[row].until_ns, |_| 0));
        self.texts("kind", &|row| messages[row].short_kind().to_owned());
        self.texts("text", &|row| messages[row].content().to_owned());
        self.texts("fate", &|row| messages[row].fate.phrase().to_owned());
        self.texts("style", &|row| arrows[row].class.clone());
        self.texts("tip", &|row| arrows[row].tip.to_owned());
        self.texts("labels", &|row| arrows[row].labels.join("\n"));
        self.numbers("isStub", &|row| arrows[row].is_stub.into());
    }
}

/// Packs a scene. `states` is the range of events that have recorded state changes.
pub(super) fn pack(scene: &Scene<'_>, states: &Range<u64>) -> String {
    let Scene { graph, explanation, timeline, .. } = scene;
    let head = json!({
        "end": graph.end_ns,
        "violation": explanation.violation,
        "violationTime": (!explanation.is_tour).then_some(explanation.time_ns),
        "states": [states.start, states.end],
        "knots": { "times": timeline.times_ns, "positions": timeline.positions },
        "faultRows": scene.fault_rows,
        "labelled": scene.labelled(),
    });
    let mut packer = Packer { json: format!("[{head}"), ..Packer::default() };
    packer.table("lanes", graph.lanes.len());
    packer.texts("name", &|row| graph.lanes[row].name.clone());
    packer.numbers("isClient", &|row| graph.lanes[row].is_client.into());
    packer.numbers("isShown", &|row| scene.lanes.contains(&row).into());
    packer.numbers("isTold", &|row| explanation.lanes.contains(&row).into());
    packer.table("steps", explanation.steps.len());
    packer.indices("event", &|row| Some(explanation.steps[row].event));
    packer.numbers("isDecisive", &|row| explanation.steps[row].is_decisive.into());
    packer.bands("bands", &scene.bands);
    packer.bands("faults", &scene.faults);
    packer.bands("shades", &scene.shades);
    packer.events(scene);
    packer.log(scene);
    packer.messages(scene);
    packer.json.push(']');
    let mut deflater = ZlibEncoder::new(Vec::new(), DEFLATE_LEVEL);
    let deflated = deflater.write_all(packer.json.as_bytes()).and_then(|()| deflater.finish());
    // `atob` needs no padding.
    STANDARD_NO_PAD.encode(deflated.expect("writing into memory cannot fail"))
}
