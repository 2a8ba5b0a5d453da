//! Generates the top level of a scenario.

use seedbed_scenarios::format::FaultSpec;
use serde_json::{Map, Value, json};

use crate::generated::coverage::Forms;
use crate::generated::draw::Draw;
use crate::generated::names::Names;
use crate::generated::writer::{Part, WalkPosition, Writer, alternatives, required};

/// The top-level keys in dependency order. Other keys of the schema are generated after these.
const ORDER: [&str; 17] = [
    "params",
    "nodes",
    "spare",
    "zones",
    "workloads",
    "boot_spread",
    "end",
    "hosts",
    "network",
    "faults",
    "script",
    "contract",
    "checks",
    "sometimes",
    "measures",
    "expect",
    "limits",
];

/// Top-level keys that are not random: the generator sets them directly or omits them.
const FIXED: [&str; 23] = [
    "$schema",
    "kind",
    "$comment",
    "actions",
    "extends",
    "generate",
    "generate_without",
    "known",
    "vary",
    "variants",
    "plots",
    "optional_workloads",
    "faults_after",
    "quiet_periods",
    "format_version",
    "name",
    "names",
    "about",
    "protocol",
    "preset",
    "inputs",
    "imports",
    "search",
];

/// Generates the scenario for seed `number`, and prefers the forms in `missing`.
pub fn write(schema: &Value, names: &Names, number: u64, missing: &Forms) -> Value {
    let mut draw = Draw::new(number);
    let faults_end_ms = draw.between(2_500, 4_500);
    let hosts = match draw.between(0, 3) {
        0 => vec![1, 2, 3],
        1 => vec![1, 2, 3, 5],
        _ => vec![1, 2, 3, 4, 5],
    };
    let kinds = alternatives(&schema["$defs"]["Fault"]);
    let kind = kinds[(number % kinds.len() as u64) as usize];
    let mut writer = Writer {
        schema,
        names,
        heals: !draw.once_in(5),
        faults_end_ms,
        hosts: hosts.into_iter().map(|number: u64| format!("n{number}")).collect(),
        zones: Vec::new(),
        spare: 0,
        is_stream: draw.once_in(4) && required(kind)[0] != "duplicate",
        crash_of_kind: false,
        needs_crashes: false,
        clients: 0,
        bound: Vec::new(),
        submissions: Vec::new(),
        is_beside: false,
        has_beside_step: false,
        is_repeated: false,
        named: 0,
        missing,
        draw,
    };
    let mut scenario = json!({
        "$comment": "written by a test", "kind": "scenario", "format_version": 2,
        "name": format!("generated/{number}"),
        "about": "Whatever the schema allows.", "protocol": names.protocol,
    });
    // A search excludes workloads and faults, so it gets scenarios of its own.
    if number % 13 == 12 {
        scenario["nodes"] = json!(3);
        scenario["search"] = json!([search_stage(&mut writer.draw)]);
        return scenario;
    }
    let fields = scenario.as_object_mut().expect("an object");
    let properties = schema["properties"].as_object().expect("the schema has properties");
    let others = properties.keys().map(String::as_str);
    let others = others.filter(|key| !ORDER.contains(key) && !FIXED.contains(key));
    for key in ORDER.into_iter().chain(others) {
        if key == "faults" {
            writer.faults(fields, kind);
        } else if is_wanted(key, &mut writer) || key == "spare" && required(kind)[0] == "join" {
            let value = writer.value(&properties[key], place(key));
            if key == "spare" {
                writer.spare = value.as_u64().expect("a number of hosts");
            }
            fields.insert(key.to_owned(), value);
        }
    }
    add_deadlines(&mut scenario);
    scenario
}

/// The schema lets a milestone omit `within`, but only one after the heal may do so.
fn add_deadlines(scenario: &mut Value) {
    let checks = scenario.get_mut("checks").and_then(Value::as_array_mut);
    for check in checks.into_iter().flatten() {
        if let Some(Value::Object(milestone)) = check.get_mut("milestone")
            && milestone.get("after").is_none_or(|after| after != "heal")
        {
            milestone.entry("within").or_insert("3s".into());
        }
    }
}

fn search_stage(draw: &mut Draw) -> Value {
    let goals = [
        json!({ "answered": 1 }),
        json!({ "milestone": "leader-elected" }),
        json!({ "sent": "append-entries", "by": "all" }),
    ];
    let order = *draw.one(&["all", "random", "adversary"]);
    let mut optional = vec![
        ("lose", json!(draw.once_in(2))),
        ("timers", json!("n1")),
        ("timeouts", json!(draw.between(1, 2))),
        ("duplicates", json!(draw.once_in(2))),
        (*draw.one(&["until", "never"]), draw.one(&goals).clone()),
        ("draws", json!(draw.between(2, 3))),
        ("step", json!("2ms")),
    ];
    if order != "adversary" {
        optional.extend([("among", json!(["n1", "n2"])), ("restarts", json!(1))]);
    }
    let ask = json!([{ "op": 7, "to": "n1" }]);
    let mut stage = json!({ "ask": ask, "order": order, "depth": 8, "states": 300 });
    for (key, value) in optional.into_iter().filter(|_| draw.once_in(2)) {
        stage[key] = value;
    }
    stage
}

fn place(key: &str) -> WalkPosition<'_> {
    let part = match key {
        "faults" => Part::Faults,
        "script" => Part::Script,
        _ => Part::Fixed,
    };
    WalkPosition { part, owner: "", key, depth: 0 }
}

fn is_wanted(key: &str, writer: &mut Writer<'_>) -> bool {
    match key {
        "nodes" | "limits" | "end" => true,
        "spare" => writer.draw.once_in(4),
        "workloads" => !writer.draw.once_in(4),
        "contract" => !writer.draw.once_in(6),
        _ => writer.is_wanted(key, WalkPosition { owner: "Scenario", ..place(key) }),
    }
}

impl<'s> Writer<'s> {
    /// Generates one fault of `kind` and up to two faults of random kinds. Sometimes adds the
    /// manual's example for `kind`.
    fn faults(&mut self, fields: &mut Map<String, Value>, kind: &'s Value) {
        let mut faults =
            vec![self.fault_of(kind, WalkPosition { owner: "Fault", ..place("faults") })];
        if self.draw.once_in(4) {
            faults.extend(self.example(fields, required(kind)[0]));
        }
        for _ in 0..self.draw.between(0, 2) {
            faults.push(self.fault(place("faults")));
        }
        fields.insert("faults".to_owned(), Value::Array(faults));
    }

    /// Returns the example faults from the manual and adds the fields that they need. Returns no
    /// faults if the example does not suit the scenario.
    fn example(&mut self, fields: &mut Map<String, Value>, kind: &str) -> Vec<Value> {
        let manual = FaultSpec::MANUALS.iter().find(|(name, _)| *name == kind);
        let (_, manual) = manual.expect("every kind has a manual");
        let needs: Value = serde_json::from_str(&format!("{{{}}}", manual.needs)).expect("fields");
        let needs = needs.as_object().expect("an object");
        let fits = needs.iter().all(|(key, value)| fields.get(key).is_none_or(|has| has == value));
        if !fits || self.faults_end_ms <= 4_000 || self.hosts.len() < 5 {
            return Vec::new();
        }
        fields.extend(needs.clone());
        self.names.examples[kind].clone()
    }
}
