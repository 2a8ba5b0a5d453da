//! Says in sentences what the runs of a scenario do, for the top of a sweep's page.
//!
//! The sentences are written from JSON, because that lets a varied field stand in its place with
//! all of its values: "Each run simulates gossip on 10, 25 or 50 hosts."

use serde_json::{Map, Value};

use super::description::in_words;
use crate::format::Nanos;
use crate::load::Unit;
use crate::util::text::{abridge, count_of};

/// Further faults are only counted.
const FAULTS_MAX: usize = 5;
/// The same for the settings at the end of a sentence, except those that vary.
const SETTINGS_MAX: usize = 3;
/// A setting with a longer text is only counted, unless it varies.
const SETTING_CHARS_MAX: usize = 60;
/// The names of hosts and the values of a varied field have no other limit.
const SENTENCE_CHARS_MAX: usize = 300;

/// The keys of the faults that a verb describes, with that verb. The hosts follow it.
const VERBS: [(&str, &str); 14] = [
    ("crash", "crashes"),
    ("restart", "restarts"),
    ("pause", "pauses"),
    ("slow", "slows down"),
    ("leave", "shuts down"),
    ("join", "boots"),
    ("clog", "holds back the messages of"),
    ("rolling_restart", "restarts, one at a time,"),
    ("clock_step", "steps the clock of"),
    ("clock_drift", "changes the clock rate of"),
    ("clock_freeze", "freezes the clock of"),
    ("disk_full", "fills the disk of"),
    ("disk_slow", "slows down the disk of"),
    ("disk_stuck", "stalls the disk of"),
];

/// Describes the `units` of one scenario.
pub(super) fn describe(units: &[&Unit]) -> Vec<String> {
    let points: Vec<Option<&Value>> = units.iter().map(|unit| Some(&*unit.json)).collect();
    let mut scenario = merge(&points);
    let protocols = distinct(units.iter().map(|unit| unit.protocol.clone()));
    scenario["protocol"] = list(&protocols, "or").into();
    sentences(&scenario)
}

fn sentences(scenario: &Value) -> Vec<String> {
    let mut all = vec![cluster(scenario)];
    let generated = entries(&scenario["generate"]).iter().map(in_words).collect::<Vec<_>>();
    if scenario["generate"] == true {
        all.push("Each seed generates the rest of its scenario.".to_owned());
    } else if !generated.is_empty() {
        all.push(format!("Each seed generates its own {}.", list(&generated, "and")));
    }
    all.extend(network(WrittenFields::of(&scenario["network"])));
    all.extend(each(&scenario["workloads"], "workloads", workload));
    let mut faults = each(&scenario["faults"], "faults", fault);
    if faults.len() > FAULTS_MAX {
        let more = count_of((faults.len() - FAULTS_MAX) as u64, "more fault");
        faults.truncate(FAULTS_MAX);
        faults.push(format!("The scenario has {more}."));
    }
    all.extend(faults);
    if let steps @ [_, ..] = entries(&scenario["script"]) {
        all.push(format!("A script of {} directs the run.", count_of(steps.len() as u64, "step")));
    }
    all.extend(ending(scenario));
    all.iter().map(|sentence| abridge(sentence, SENTENCE_CHARS_MAX)).collect()
}

/// The value that all points share. Where they differ, it has a text with the alternatives. A point
/// is `None` if it leaves the field out, whereas `null` switches an option off.
fn merge(points: &[Option<&Value>]) -> Value {
    let first = points[0].unwrap_or(&Value::Null);
    if points.iter().all(|point| *point == points[0]) {
        return first.clone();
    }
    let given = || points.iter().flatten().copied();
    if given().all(Value::is_object) {
        let field = |key: String| {
            let values = Vec::from_iter(points.iter().map(|point| (*point)?.get(&key)));
            (key, merge(&values))
        };
        return distinct(given().flat_map(keys)).into_iter().map(field).collect();
    }
    // Lists of faults or workloads are merged entry by entry if they have the same kinds.
    let kinds = |value: &Value| Vec::from_iter(entries(value).iter().map(keys));
    if first[0].is_object() && points.iter().all(|point| point.map(kinds) == Some(kinds(first))) {
        let entry = |index| merge(&Vec::from_iter(given().map(|point| point.get(index))));
        return (0..entries(first).len()).map(entry).collect();
    }
    let text = |point: &Option<&Value>| match point {
        None => "the default".to_owned(),
        Some(all) if all[0].is_object() => {
            list(&distinct(kinds(all).into_iter().flatten()), "with")
        }
        Some(other) => words(other),
    };
    list(&distinct(points.iter().map(text)), "or").into()
}

fn keys(value: &Value) -> Vec<String> {
    value.as_object().into_iter().flat_map(Map::keys).cloned().collect()
}

/// The fields of an object that no phrase has used yet.
struct WrittenFields(Map<String, Value>);

impl WrittenFields {
    fn of(value: &Value) -> WrittenFields {
        WrittenFields(value.as_object().cloned().unwrap_or_default())
    }

    fn take_value(&mut self, key: &str) -> Option<Value> {
        self.0.remove(key).filter(|value| !value.is_null())
    }

    fn take(&mut self, key: &str) -> Option<String> {
        self.take_value(key).as_ref().map(words)
    }

    /// The remaining fields as the end of a sentence: `, with keys set to 3`.
    fn rest(self) -> String {
        let mut settings = Vec::new();
        add_settings("", &self.0, &mut settings);
        let count = settings.len();
        let is_varied = |setting: &String| setting.contains(" or ");
        settings.retain(|setting| is_varied(setting) || setting.len() <= SETTING_CHARS_MAX);
        settings.sort_by_key(|setting| !is_varied(setting));
        settings.truncate(settings.partition_point(is_varied).max(SETTINGS_MAX));
        if settings.len() < count {
            settings.push(count_of((count - settings.len()) as u64, "further setting"));
        }
        if settings.is_empty() {
            String::new()
        } else {
            format!(", with {}", list(&settings, "and"))
        }
    }
}

fn add_settings(prefix: &str, fields: &Map<String, Value>, settings: &mut Vec<String>) {
    for (key, value) in fields.iter().filter(|(key, _)| !key.starts_with("$comment")) {
        match value {
            Value::Object(inner) if !inner.is_empty() && describe_latency(value).is_none() => {
                add_settings(&format!("{prefix}{key}."), inner, settings);
            }
            _ => settings.push(format!("{prefix}{key} set to {}", words(value))),
        }
    }
}

fn cluster(scenario: &Value) -> String {
    let count = |hosts: &Value| match hosts {
        Value::Array(names) => names.len().to_string(),
        other => words(other),
    };
    let noun = |count: String, role: &str| {
        format!("{count} {role}{}", if count == "1" { "host" } else { "hosts" })
    };
    let hosts = match &scenario["nodes"] {
        Value::Null => String::new(),
        Value::Object(roles) => {
            let roles = roles.iter().map(|(role, hosts)| noun(count(hosts), &format!("{role} ")));
            format!(" on {}", list(&roles.collect::<Vec<_>>(), "and"))
        }
        hosts => format!(" on {}", noun(count(hosts), "")),
    };
    let options = WrittenFields::of(&scenario["params"]).rest();
    format!("Each run simulates {}{hosts}{options}.", words(&scenario["protocol"]))
}

fn network(mut fields: WrittenFields) -> Option<String> {
    let mut phrases = Vec::new();
    if let Some(latency) = fields.take("latency") {
        phrases.push(format!("delays each message by {latency}"));
    }
    for (key, verb) in [("loss", "loses"), ("duplicate", "duplicates"), ("reorder", "reorders")] {
        if let Some(share) = fields.take(key) {
            let whole = if phrases.is_empty() { "the messages" } else { "them" };
            phrases.push(format!("{verb} {share} of {whole}"));
        }
    }
    match (list(&phrases, "and"), fields.rest()) {
        (phrases, rest) if !phrases.is_empty() => Some(format!("The network {phrases}{rest}.")),
        (_, rest) => Some(format!("The network runs{}.", rest.strip_prefix(',')?)),
    }
}

/// One sentence for each entry of a list, which is an object with its kind as the only key.
fn each(all: &Value, noun: &str, sentence: fn(&str, WrittenFields) -> String) -> Vec<String> {
    if let Value::String(alternatives) = all {
        return vec![format!("The points have different {noun}: {alternatives}.")];
    }
    let kinds = entries(all).iter().filter_map(Value::as_object).flatten();
    let kinds = kinds.filter(|(kind, _)| !kind.starts_with('$'));
    kinds.map(|(kind, fields)| sentence(kind, WrittenFields::of(fields))).collect()
}

fn workload(name: &str, mut fields: WrittenFields) -> String {
    let clients = match fields.take("clients") {
        Some(count) if count == "1" => "One client runs".to_owned(),
        Some(count) => format!("{count} clients run"),
        None => "Clients run".to_owned(),
    };
    let rate = fields.take("rate").map(|rate| format!(" at {rate}")).unwrap_or_default();
    format!("{clients} the {name} workload{rate}{}.", fields.rest())
}

fn fault(kind: &str, mut fields: WrittenFields) -> String {
    // These are for reports and verdicts, and do not change the fault.
    fields.take("name");
    fields.take("optional");
    if kind == "random" {
        return random_faults(fields);
    }
    let start = timing(&mut fields);
    let action = action(kind, &mut fields);
    let duration = fields.take("for").map(|time| format!(" for {time}")).unwrap_or_default();
    format!("{start}seedbed {action}{duration}{}.", fields.rest())
}

/// The start of a fault's sentence.
fn timing(fields: &mut WrittenFields) -> String {
    if let Some(time) = fields.take("at") {
        return format!("At {time}, ");
    }
    if let Some(every) = fields.take_value("every") {
        let mut schedule = WrittenFields::of(&every);
        let mut text =
            format!("Every {}", schedule.take("period").unwrap_or_else(|| words(&every)));
        for key in ["from", "until"] {
            text.extend(schedule.take(key).map(|time| format!(" {key} {time}")));
        }
        text.extend(schedule.take("times").map(|times| format!(", at most {times} times")));
        return text + ", ";
    }
    let Some(when) = fields.take_value("when") else { return "From the start, ".to_owned() };
    let event = match (&when["milestone"], &when["operations"]) {
        (Value::Null, Value::Null) => {
            let count =
                WrittenFields::of(&when["sent"]).take("count").unwrap_or_else(|| "1".to_owned());
            format!("message {count} of the kind {} is sent", words(&when["sent"]["kind"]))
        }
        (Value::Null, count) => format!("{} operations have ended", words(count)),
        (milestone, _) => format!("the run reaches {}", words(milestone)),
    };
    match fields.take("after") {
        Some(delay) => format!("{delay} after {event}, "),
        None => format!("When {event}, "),
    }
}

fn action(kind: &str, fields: &mut WrittenFields) -> String {
    if kind == "partition" {
        return partition(fields);
    }
    if let Some(steps) = fields.take_value("steps") {
        return format!("begins a sequence of {}", count_of(entries(&steps).len() as u64, "step"));
    }
    if kind == "loss"
        && let Some(share) = fields.take("chance")
    {
        return format!("drops {share} of the messages");
    }
    if kind == "delay"
        && let Some(time) = fields.take("by")
    {
        return format!("delays messages by a further {time}");
    }
    let selected = fields.take_value("select").map(|selected| hosts(&selected));
    let name = kind.replace('_', " ");
    match (VERBS.iter().find(|(key, _)| *key == kind), selected) {
        (Some((_, verb)), Some(hosts)) => format!("{verb} {hosts}"),
        (None, Some(hosts)) => format!("injects the {name} fault at {hosts}"),
        (_, None) => format!("injects the {name} fault"),
    }
}

fn partition(fields: &mut WrittenFields) -> String {
    if let Some(isolated) = fields.take_value("isolate") {
        return format!("isolates {}", hosts(&isolated));
    }
    if let Some(Value::Array(groups)) = fields.0.get("groups") {
        let groups: Vec<String> = groups.iter().map(hosts).collect();
        fields.take("groups");
        return format!("separates {}", groups.join(" from "));
    }
    if fields.0.get("halves") == Some(&Value::Bool(true)) {
        fields.take("halves");
        return "splits the network into halves".to_owned();
    }
    if let Some(cut) = fields.0.get("clients").filter(|cut| cut.is_object()).cloned() {
        fields.take("clients");
        let clients = cut.get("select").map_or_else(|| "the clients".to_owned(), hosts);
        return format!("cuts {clients} off from {}", hosts(&cut["from"]));
    }
    "partitions the network".to_owned()
}

fn random_faults(mut fields: WrittenFields) -> String {
    let [from, until, times] =
        ["from", "until", "times"].map(|key| fields.take(key).unwrap_or_default());
    let kinds = match fields.take_value("kinds").unwrap_or_default() {
        Value::Array(kinds) => list(&kinds.iter().map(words).collect::<Vec<_>>(), "or"),
        other => words(&other),
    };
    let kinds = kinds.replace('_', " ");
    let noun = if times == "1" { "fault" } else { "faults" };
    format!("Between {from} and {until}, seedbed injects {times} random {noun}: {kinds}.")
}

fn ending(scenario: &Value) -> Option<String> {
    let mut end = WrittenFields::of(&scenario["end"]);
    if let Some(milestone) = end.take("when") {
        return Some(format!("The run ends when it reaches {milestone}."));
    }
    let has = |key: &str| scenario[key].is_string() || !entries(&scenario[key]).is_empty();
    let subject = match (has("faults"), has("workloads")) {
        (true, true) => "All faults and the load end",
        (true, false) => "All faults end",
        (false, true) => "The load ends",
        (false, false) => return None,
    };
    let time = end.take("heal_at")?;
    Some(match end.take("heal_when") {
        Some(milestone) => {
            format!("{subject} when the run reaches {milestone}, or else at {time}.")
        }
        None => format!("{subject} at {time}."),
    })
}

/// A selector, or a list of them, as the object of a verb.
fn hosts(selectors: &Value) -> String {
    match selectors {
        Value::Array(all) if all.is_empty() => "no host".to_owned(),
        Value::Array(all) => list(&all.iter().map(hosts).collect::<Vec<_>>(), "and"),
        other => match words(other).as_str() {
            word @ ("leader" | "rest" | "clients") => format!("the {word}"),
            word @ ("follower" | "majority" | "minority") => format!("a {word}"),
            "random" => "a random host".to_owned(),
            "all" => "all hosts".to_owned(),
            word => match word.strip_prefix("random:").filter(|size| !size.contains(':')) {
                Some(size) => format!("{size} of the hosts"),
                None => word.to_owned(),
            },
        },
    }
}

/// Like [`in_words`], with times as the timeline writes them, and short forms of ranges.
fn words(value: &Value) -> String {
    if let Some(latency) = describe_latency(value) {
        return latency;
    }
    if let [low, high] = entries(value)
        && low.is_number()
        && low == high
    {
        return in_words(low);
    }
    let text = value.as_str().filter(|text| text.ends_with("ms"));
    match text.and_then(|text| Nanos::parse(text).ok()) {
        Some(time) if time.duration().as_secs() > 0 => format!("{:?}", time.duration()),
        _ => in_words(value),
    }
}

/// Returns `None` unless the value is one of the common distributions of latencies.
fn describe_latency(value: &Value) -> Option<String> {
    if let Some(range) = value.get("uniform") {
        return Some(in_words(range));
    }
    let mut means =
        ["exponential", "normal", "lognormal"].iter().filter_map(|key| value[key].get("mean"));
    Some(format!("{} on average", words(means.next()?)))
}

fn entries(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn distinct(texts: impl Iterator<Item = String>) -> Vec<String> {
    let mut kept = Vec::new();
    for text in texts {
        if !kept.contains(&text) {
            kept.push(text);
        }
    }
    kept
}

/// `a, b and c`.
fn list(items: &[String], conjunction: &str) -> String {
    match items {
        [] => String::new(),
        [only] => only.clone(),
        [others @ .., last] => format!("{} {conjunction} {last}", others.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_scenario_becomes_sentences() {
        let scenario = json!({
            "protocol": "raft", "nodes": 5, "params": { "pre_vote": false },
            "network": { "latency": { "uniform": ["1ms", "10ms"] }, "loss": "1%" },
            "workloads": [{ "log": { "clients": 4, "rate": "40/s" } }],
            "faults": [
                { "crash": { "at": "2s", "for": "1500ms", "name": "first", "select": "leader" } },
                { "partition": {
                    "when": { "milestone": "elected" }, "groups": [["n1", "n2"], ["rest"]]
                } },
                { "corrupt": { "every": "5s", "chance": "30%", "for": "1s" } },
            ],
            "end": { "heal_at": "12s", "settle": "5s" },
        });
        let expected = [
            "Each run simulates raft on 5 hosts, with pre_vote set to false.",
            "The network delays each message by 1ms\u{2013}10ms and loses 1% of them.",
            "4 clients run the log workload at 40/s.",
            "At 2s, seedbed crashes the leader for 1.5s.",
            "When the run reaches elected, seedbed separates n1 and n2 from the rest.",
            "Every 5s, seedbed injects the corrupt fault for 1s, with chance set to 30%.",
            "All faults and the load end at 12s.",
        ];
        assert_eq!(sentences(&scenario), expected);
    }

    #[test]
    fn a_varied_field_has_all_its_values_in_its_place() {
        let point = |nodes: u64, time: &str| {
            let pause = json!({ "pause": { "at": "1s", "select": "n1", "for": time } });
            json!({ "protocol": "kv", "nodes": nodes, "faults": [pause] })
        };
        let mut points = [point(3, "1s"), point(5, "1s"), point(7, "1s"), point(3, "2s")];
        let expected =
            ["Each run simulates kv on 3, 5 or 7 hosts.", "At 1s, seedbed pauses n1 for 1s or 2s."];
        assert_eq!(sentences(&merge(&points.each_ref().map(Some))), expected);
        points[3]["faults"] = json!([]);
        let other_faults = "The points have different faults: pause or none.";
        assert_eq!(sentences(&merge(&points.each_ref().map(Some)))[1], other_faults);
    }

    #[test]
    fn an_option_that_is_off_differs_from_one_that_is_left_out() {
        let point = |params: Value| json!({ "protocol": "gossip", "params": params });
        let points = [
            point(json!({ "a": 1, "b": 2, "c": 3, "repair": null })),
            point(json!({ "a": 1, "b": 2, "c": 3 })),
        ];
        let expected = "Each run simulates gossip, with repair set to off or the default, \
                        a set to 1, b set to 2 and 1 further setting.";
        assert_eq!(sentences(&merge(&points.each_ref().map(Some))), [expected]);
    }
}
