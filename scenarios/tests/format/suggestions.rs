//! Doing what the help of an error says leads to a file that loads.
//!
//! Each case has a typical mistake, and says only how a reader would use the help. The words of
//! the fix come from the help itself.

use seedbed_scenarios::format::{ErrorReport, Errors, Path, Segment, load_text};
use serde_json::{Value, json};

use self::Remedy::{Add, Key, Replace, Swap, VariedPath};
use crate::RUNNER;

/// How the reader uses the first quotation of the help.
#[derive(Clone, Copy)]
enum Remedy {
    /// It is the right key for the value, or the path to which the value belongs.
    Key,
    /// It is the right path for the only entry of `vary`.
    VariedPath,
    /// It is the right value.
    Replace,
    /// It is a field to add to the object at this path.
    Add(&'static str),
    /// It is a field that takes the place of the wrong one.
    Swap,
}

/// The top-level fields of a scenario of Raft, unless they name another protocol.
const SETTINGS: &[(&str, Remedy)] = &[
    (r#""nodez": 3"#, Key),
    (r#""disk": { "latency": "5ms" }"#, Key),
    (r#""disk": { "latency": "5ms", "capacity": "1GiB" }"#, Key),
    (r#""params": { "disk_latency": "5ms" }"#, Key),
    (r#""params": { "latency": "5ms" }"#, Key),
    (r#""params": { "clients": 3 }"#, Key),
    (r#""network": { "packet_loss": "1%" }"#, Key),
    (r#""protocol": "kv", "params": { "heartbeat": "40ms" }"#, Key),
    (r#""protocol": "gossip", "fanout": 2"#, Key),
    (r#""protocol": "gossip", "params": { "payload": "1KiB" }"#, Key),
    (r#""protocol": "mapreduce", "params": { "reducers": 2 }"#, Key),
    (r#""vary": { "disk.latency": ["1ms", "20ms"] }"#, VariedPath),
    (r#""vary": { "params.disk_latency": ["1ms", "20ms"] }"#, VariedPath),
    (r#""vary": { "hosts.disk.latency": ["1ms", "20ms"] }"#, VariedPath),
    (r#""vary": { "params.clients": [1, 2] }"#, VariedPath),
    (r#""vary": { "workloads.log.clients": [1, 2] }"#, VariedPath),
    (r#""vary": { "loss": ["1%", "2%"] }"#, VariedPath),
    (r#""protocol": "mapreduce", "vary": { "params.reducers": [1, 2] }"#, VariedPath),
    (r#""protocol": "rafd""#, Replace),
    (r#""measures": ["latency_p5"]"#, Replace),
    (r#""hosts": [{ "select": "al", "handler_time": "1ms" }]"#, Replace),
    (r#""network": { "corrupt": "1%" }"#, Add("network")),
    (r#""network": { "retransmit": "1s" }"#, Add("network")),
];

/// The only fault of a scenario of Raft on three hosts.
const FAULTS: &[(&str, Remedy)] = &[
    (r#""crsh": { "at": "1s", "select": "n1" }"#, Key),
    (r#""crash": { "at": "1s", "hosts": "n1" }"#, Key),
    (r#""crash": { "at": "1s", "to": "n1" }"#, Key),
    (r#""pause": { "at": "1s", "select": "n1", "duration": "1s" }"#, Key),
    (r#""delay": { "at": "1s", "target": "n1", "by": "1ms" }"#, Key),
    (r#""partition": { "at": "1s", "select": "leader" }"#, Key),
    (r#""pause": { "at": "1s", "select": "leeder" }"#, Replace),
    (r#""pause": { "at": "1s", "select": "followers" }"#, Replace),
    (r#""pause": { "at": "1s", "select": "follower:two" }"#, Replace),
    (r#""pause": { "at": "1s", "select": "n1:2" }"#, Replace),
    (r#""pause": { "at": "1s", "select": "2 followers" }"#, Replace),
    (r#""pause": { "at": "1s", "select": [] }"#, Add("faults[0].pause")),
    (r#""loss": { "at": "1s", "chance": "0%" }"#, Add("faults[0].loss")),
    (r#""crash": { "at": "1s", "select": "n1", "kind": "vote-reply" }"#, Add("faults[0].crash")),
    (r#""crash": { "at": "1s", "select": "n1", "lose": "everything" }"#, Add("")),
    (r#""slow": { "at": "1s", "select": "n1", "speed": 10 }"#, Swap),
    (r#""partition": { "at": "1s", "majorities_ring": true }"#, Swap),
];

fn load(scenario: &Value) -> Result<(), Errors> {
    load_text("a.json".as_ref(), &scenario.to_string(), &[], &RUNNER.catalog).map(drop)
}

/// The first text in backticks. A message without a help has its advice after a colon.
fn quotation(error: &ErrorReport) -> &str {
    let advice = error.help.as_deref().or(error.message.rsplit(": ").next());
    advice.and_then(|text| text.split('`').nth(1)).unwrap_or_else(|| panic!("no advice: {error}"))
}

/// The value at a path, with the objects and lists that lead to it.
fn make_place<'a>(scenario: &'a mut Value, path: &Path) -> &'a mut Value {
    path.0.iter().fold(scenario, |value, segment| match segment {
        Segment::Key(key) => &mut value[key],
        Segment::Index(index) => {
            if value.is_null() {
                *value = json!([null]);
            }
            &mut value[index]
        }
    })
}

fn remove(scenario: &mut Value, path: &Path) -> Value {
    let object = path.parent().find_mut(scenario).and_then(Value::as_object_mut);
    object.and_then(|object| object.remove(path.last_key()?)).expect("the error is at a key")
}

fn add_field(scenario: &mut Value, object: &Path, field: &str) {
    let field: Value = format!("{{ {field} }}").parse().expect("the help quotes a field");
    for (key, value) in field.as_object().unwrap() {
        make_place(scenario, object)[key] = value.clone();
    }
}

fn follow(scenario: &mut Value, error: &ErrorReport, remedy: Remedy) {
    let (wrong, advice) = (Path::parse(&error.path).unwrap_or_default(), quotation(error));
    match remedy {
        Key => {
            let mut value = remove(scenario, &wrong);
            let meant = Path::parse(advice).unwrap();
            if let Some((_, default)) = error.help.as_ref().unwrap().split_once("the default, ") {
                add_field(scenario, &Path::root(), default.trim_matches('`'));
            }
            // The help may name a setting inside the value.
            if let Some(inner) = value.get(meant.last_key().unwrap()) {
                value = inner.clone();
            }
            let place = if meant.0.len() == 1 { wrong.parent().join(&meant) } else { meant };
            *make_place(scenario, &place) = value;
        }
        VariedPath => {
            let values = remove(scenario, &wrong);
            scenario["vary"][advice] = values;
        }
        Replace => *make_place(scenario, &wrong) = advice.into(),
        Add(object) => add_field(scenario, &Path::parse(object).unwrap_or_default(), advice),
        Swap => {
            remove(scenario, &wrong);
            add_field(scenario, &wrong.parent(), advice);
        }
    }
}

#[track_caller]
fn assert_help_works(fields: &str, remedy: Remedy) {
    let mut scenario = json!({ "format_version": 2, "protocol": "raft" });
    add_field(&mut scenario, &Path::root(), fields);
    let error = load(&scenario).expect_err(fields).reports().remove(0);
    follow(&mut scenario, &error, remedy);
    if let Err(errors) = load(&scenario) {
        panic!("{error}\nleads to {scenario}\n{:#?}", errors.reports());
    }
}

#[test]
fn the_help_about_a_setting_leads_to_a_valid_file() {
    for (fields, remedy) in SETTINGS {
        assert_help_works(fields, *remedy);
    }
}

#[test]
fn the_help_about_a_fault_leads_to_a_valid_file() {
    for (fault, remedy) in FAULTS {
        assert_help_works(&format!(r#""nodes": 3, "faults": [{{ {fault} }}]"#), *remedy);
    }
}

#[test]
fn every_selector_that_the_help_lists_is_allowed_in_its_place() {
    let in_hosts = |name: &str| json!({ "hosts": [{ "select": name, "handler_time": "1ms" }] });
    let in_fault = |name: &str| json!({ "faults": [{ "clog": { "at": "1s", "select": name } }] });
    for place in [in_hosts, in_fault] {
        let load_with = |name: &str| {
            let mut scenario = place(name);
            scenario["protocol"] = json!("raft");
            load(&scenario)
        };
        let help = load_with("xyzzy").unwrap_err().reports().remove(0).help.unwrap();
        for name in help.split('`').skip(1).step_by(2) {
            assert!(load_with(name).is_ok(), "{name} in {help}");
        }
    }
}

#[test]
fn a_setting_of_hosts_is_suggested_for_all_of_them() {
    let scenario = json!({
        "protocol": "raft", "hosts": [{ "select": "n1", "handler_time": "1ms" }],
        "vary": { "disk.latency": ["1ms"] },
    });
    let error = load(&scenario).unwrap_err().reports().remove(0);
    assert_eq!(quotation(&error), "hosts[1].disk.latency");
}
