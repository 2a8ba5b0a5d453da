//! The earlier layout of a study: a file of its own kind, which named a `scenario` and `set` some
//! of its fields. A study now extends its scenario, and has its plots under `plots`.

use serde_json::{Map, Value, json};

use crate::migration_log::MigrationLog;
use crate::names::{is_valid_name, name_from};
use crate::path::Path;
use crate::set::{Setting, SettingOrigin};
use crate::vary::VariedFields;

pub(super) const PLOT_KEYS: [&str; 4] = ["measures", "picture", "timeline", "published"];
const OTHER_KEYS: [&str; 10] = [
    "$schema",
    "format_version",
    "name",
    "about",
    "scenario",
    "set",
    "variants",
    "vary",
    "seeds",
    "table",
];

pub(super) fn is_earlier_study(file: &Value) -> bool {
    let is_known = |key: &String| PLOT_KEYS.contains(&&**key) || OTHER_KEYS.contains(&&**key);
    file["scenario"].is_string()
        && file.as_object().is_some_and(|fields| fields.keys().all(is_known))
}

/// Changes the layout. Returns the entries of `set` that change only a part of a top-level field,
/// which need the scenario's value of that field.
pub(super) fn change_layout(
    study: &mut Map<String, Value>,
    log: &mut MigrationLog,
) -> Map<String, Value> {
    let root = Path::root();
    study.retain(|key, value| key != "$schema" && !value.is_null());
    let base = study.remove("scenario").unwrap_or_default();
    study.insert("extends".to_owned(), base);
    log.record_move(root.key("scenario"), root.key("extends"));

    // The name was only a title, but is now a part of file names.
    if let Some(Value::String(name)) = study.get_mut("name")
        && !is_valid_name(name)
    {
        *name = name_from(name);
    }
    if study.remove("table") == Some(false.into()) {
        log.record_note(
            &root.key("table"),
            "`table` is gone, and every study shows one".to_owned(),
        );
    }
    let plots = take_plots(study);
    for key in plots.keys() {
        log.record_move(root.key(key), root.key("plots").key(key));
    }
    study.insert("plots".to_owned(), plots.into());
    // Without this, the study would inherit the grid of its scenario.
    study.entry("vary").or_insert(json!({}));
    for (index, variant) in list_mut(study.get_mut("variants")).iter_mut().enumerate() {
        move_into_set(variant, &root.key("variants").index(index), log);
    }

    let Some(Value::Object(mut set)) = study.remove("set") else { return Map::new() };
    for (path, value) in &set {
        let_setting_win(study, path, value);
    }
    set.retain(|path, value| {
        let is_whole_field = Path::parse(path).is_ok_and(|path| path.0.len() == 1);
        if is_whole_field {
            study.insert(path.clone(), value.take());
            log.record_move(root.key("set").key(path), root.key(path));
        }
        !is_whole_field
    });
    set
}

/// Removes the keys that belong under `plots`, and returns them.
pub(super) fn take_plots(study: &mut Map<String, Value>) -> Map<String, Value> {
    PLOT_KEYS.iter().filter_map(|key| study.remove_entry(*key)).collect()
}

fn list_mut(value: Option<&mut Value>) -> &mut [Value] {
    value.and_then(Value::as_array_mut).map(Vec::as_mut_slice).unwrap_or_default()
}

/// A variant had keys of its own for the protocol and its options.
fn move_into_set(variant: &mut Value, place: &Path, log: &mut MigrationLog) {
    let Value::Object(variant) = variant else { return };
    for key in ["protocol", "params"] {
        let Some(value) = variant.remove(key).filter(|value| !value.is_null()) else { continue };
        if let Value::Object(set) = variant.entry("set").or_insert(json!({})) {
            set.entry(key).or_insert(value);
            log.record_move(place.key(key), place.key("set").key(key));
        }
    }
}

/// An entry of `set` applied after the variant and the varied values, whereas a field of the file
/// applies before them. So the entry is repeated wherever they would replace it.
fn let_setting_win(study: &mut Map<String, Value>, path: &str, value: &Value) {
    let Ok(target) = Path::parse(path) else { return };
    let repeat_in = |outer: &str, whole: &mut Value| {
        let Ok(outer) = Path::parse(outer) else { return };
        let Some(inside) = target.0.strip_prefix(&outer.0[..]) else { return };
        let setting = Setting {
            path: Path(inside.to_vec()),
            value: value.clone(),
            text: path.to_owned(),
            origin: SettingOrigin::File,
        };
        // The reader reports a value that has no such part, because it is not valid either.
        let _ = setting.apply(whole);
    };
    for variant in list_mut(study.get_mut("variants")) {
        let Some(Value::Object(set)) = variant.get_mut("set") else { continue };
        set.retain(|own, _| !Path::parse(own).is_ok_and(|own| target.holds(&own)));
        for (outer, whole) in set {
            repeat_in(outer, whole);
        }
    }
    for (outer, values) in varied_values(study.get_mut("vary")) {
        for whole in list_mut(Some(values)) {
            repeat_in(&outer, whole);
        }
    }
}

/// Each path of a `vary` in either notation, with its list of values.
fn varied_values(vary: Option<&mut Value>) -> Vec<(String, &mut Value)> {
    match vary {
        Some(Value::Object(fields)) => {
            fields.iter_mut().map(|(path, values)| (path.clone(), values)).collect()
        }
        Some(Value::Array(fields)) => {
            let pairs = fields.iter_mut().filter_map(|field| {
                Some((field["path"].as_str()?.to_owned(), field.get_mut("values")?))
            });
            pairs.collect()
        }
        _ => Vec::new(),
    }
}

/// The first value of each field that a scenario varies. A study ran its scenario with those,
/// unless the scenario also gave the field a value of its own.
pub(super) fn first_values(scenario: &Value) -> Vec<(String, Value)> {
    let VariedFields(fields) = seedbed_interface::decode(&scenario["vary"]).unwrap_or_default();
    fields
        .into_iter()
        .filter_map(|field| Some((field.path, field.values.into_iter().next()?)))
        .collect()
}
