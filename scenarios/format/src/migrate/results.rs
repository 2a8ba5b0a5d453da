//! Migrates the results of a sweep: the header and the rows of `results.jsonl`, and `summary.json`.
//!
//! Results record what was measured, so a measure that is gone keeps its name and its values. Each
//! of the three has a field that shows whether it has the earlier spelling.

use serde_json::{Map, Value, json};

use super::names::{KAFKA_RATE, stored_measure, stored_protocol};
use super::study::take_plots;
use crate::heading::{FORMAT_VERSION, StoredKind};

/// Migrates the first line of results of version 1.
pub fn results_header(header: &mut Value) {
    StoredKind::Results.stamp(header);
    let question = header["study"]["about"].clone();
    let mut is_earlier = false;
    for scenario in header.get_mut("scenarios").and_then(Value::as_array_mut).into_iter().flatten()
    {
        let Some(Value::Object(description)) = scenario.get_mut("description") else { continue };
        let Some(written) = description.remove("written") else { continue };
        description.insert("sentences".to_owned(), sentences_of(&written));
        // A study is now the scenario of its runs.
        if question.is_string() {
            description.insert("about".to_owned(), question.clone());
        }
        is_earlier = true;
    }
    if !is_earlier {
        return;
    }
    if let Some(Value::Object(study)) = header.get_mut("study") {
        *study = current_study(study);
    }
    let has_kafka = header["reachable"].get("kafka").is_some();
    rename(header, has_kafka);
    // Two measures of convergence have become one.
    let reachable = header.get_mut("reachable").and_then(Value::as_object_mut);
    for protocol in reachable.into_iter().flat_map(Map::values_mut) {
        remove_repeated_measures(protocol.get_mut("convergence"));
    }
}

/// Migrates a later line of results of version 1.
pub fn results_row(row: &mut Value) {
    let Value::Object(fields) = row else { return };
    fields.insert("format_version".to_owned(), FORMAT_VERSION.into());
    rename_warning(fields.get_mut("warnings"));
    if fields.remove("swarm_off").is_none() {
        return;
    }
    fields.remove("reseeds");
    if row["verdict"] == "vacuous" {
        row["verdict"] = "unknown".into();
        row["tested_nothing"] = true.into();
        row["made_no_progress"] = (row["property"] == "workloads").into();
    }
    let is_kafka = row["protocol"] == "kafka";
    rename(row, is_kafka);
}

/// Migrates a `summary.json` that states no version, as those of version 1 do not.
pub fn summary(summary: &mut Value) {
    let Value::Object(fields) = summary else { return };
    let vacuous = fields.remove("vacuous");
    rename_warning(fields.get_mut("warnings"));
    for spread in fields.get_mut("histograms").and_then(Value::as_array_mut).into_iter().flatten() {
        rename_warning(spread.get_mut("warnings"));
    }
    StoredKind::Summary.stamp(summary);
    let Some(vacuous) = vacuous.and_then(|count| count.as_u64()) else { return };
    summary["unknown"] = summary["unknown"].as_u64().unwrap_or(0).saturating_add(vacuous).into();
    summary["tested_nothing"] = vacuous.into();
    let has_kafka = summary["convergence"].get("kafka").is_some();
    rename(summary, has_kafka);
    let protocols = summary.get_mut("convergence").and_then(Value::as_object_mut);
    for convergence in protocols.into_iter().flat_map(Map::values_mut) {
        remove_repeated_measures(Some(convergence));
    }
}

/// The warning about clients that gave up after one request is now part of that about timeouts.
fn rename_warning(warnings: Option<&mut Value>) {
    let Some(Value::Object(warnings)) = warnings else { return };
    let Some(old) = warnings.remove("no-retries") else { return };
    let merged = match (warnings.get("timeouts"), &old) {
        (Some(Value::String(text)), Value::String(old)) => json!(format!("{text}\n{old}")),
        // A summary counts runs, and the same ones may have had both warnings.
        (Some(runs), _) => json!(runs.as_u64().max(old.as_u64())),
        (None, _) => old,
    };
    warnings.insert("timeouts".to_owned(), merged);
}

/// A description listed the main fields of its scenario, each as a key and a text.
fn sentences_of(written: &Value) -> Value {
    let sentence = |field: &Value| {
        let (key, text) = (field[0].as_str()?, field[1].as_str()?);
        let text = stored_protocol(text).filter(|_| key == "protocol").unwrap_or(text);
        Some(format!("The field `{key}` is {text}."))
    };
    written.as_array().into_iter().flatten().filter_map(sentence).collect()
}

/// The header had the whole file of a study. It now has only the grid and the plots.
fn current_study(study: &mut Map<String, Value>) -> Map<String, Value> {
    let variants = study.get("variants").and_then(Value::as_array).into_iter().flatten();
    let labels = Vec::from_iter(variants.map(|variant| &variant["label"]));
    let mut vary = Vec::new();
    if !labels.is_empty() {
        vary.push(json!({ "path": "variant", "values": labels, "labels": labels }));
    }
    vary.extend(study.get("vary").and_then(Value::as_array).into_iter().flatten().cloned());
    let plots = take_plots(study);
    Map::from_iter([("vary".to_owned(), vary.into()), ("plots".to_owned(), plots.into())])
}

fn remove_repeated_measures(convergence: Option<&mut Value>) {
    if let Some(Value::Array(measures)) = convergence.and_then(|value| value.get_mut("measures")) {
        measures.dedup_by(|one, other| one["name"] == other["name"]);
    }
}

/// Renames the protocols and the measures anywhere in a part of the results.
fn rename(value: &mut Value, has_kafka: bool) {
    rename_below("", value, has_kafka);
}

/// `field` is the key of `value`, or of the list that contains it.
fn rename_below(field: &str, value: &mut Value, has_kafka: bool) {
    let new_measure = |key: &str| match KAFKA_RATE {
        (old, new) if has_kafka && key == old => Some(new.to_owned()),
        _ => stored_measure(key),
    };
    let new_protocol = |name: &str| stored_protocol(name).map(str::to_owned);
    match value {
        Value::String(text) => {
            let new = match field {
                "protocol" | "protocols" => new_protocol(text),
                "name" | "measure" | "unfinished" => new_measure(text),
                _ => None,
            };
            if let Some(new) = new {
                *text = new;
            }
        }
        // `grid` has pairs of a path and its values.
        Value::Array(pair) if pair.len() == 2 && pair[0] == "protocol" => {
            rename_below("protocol", &mut pair[1], has_kafka);
        }
        Value::Array(items) => {
            for item in items {
                rename_below(field, item, has_kafka);
            }
        }
        Value::Object(fields) => {
            let varies_protocol = fields.get("path").is_some_and(|path| path == "protocol");
            for (key, mut inner) in std::mem::take(fields) {
                let inner_field =
                    if varies_protocol && key == "values" { "protocol" } else { &key };
                rename_below(inner_field, &mut inner, has_kafka);
                let new = match field {
                    "reachable" | "unreached" | "convergence" | "points" => new_protocol(&key),
                    "measures" | "occurrences" | "repeats" | "unfinished" => new_measure(&key),
                    _ => None,
                };
                fields.insert(new.unwrap_or(key), inner);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
