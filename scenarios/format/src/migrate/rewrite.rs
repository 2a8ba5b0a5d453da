//! Rewrites the old keys and values of one scenario file.
//!
//! A field such as `hosts[0].step` may be written in its place, or be named by a path in `vary`,
//! `variants` or `known`. So each rule looks only at the *keys* that lead to a value in the
//! scenario, here `hosts` and `step`, and applies wherever the file has written that value.

use serde_json::{Map, Value, json};

use super::names::{CurrentNames, KAFKA_RATE, MeasureSuccessor, built_in_file};
use crate::migration_log::MigrationLog;
use crate::path::{Path, Segment};

/// The weights that a `mix` kept in the earlier spelling, unless it named them.
const EARLIER_MIX: [(&str, u32); 4] =
    [("get", 4), ("put", 2), ("append", 2), ("compare_and_set", 2)];

/// The fields that contain faults.
const FAULT_FIELDS: [&str; 4] = ["faults", "script", "actions", "search"];

pub(super) struct Rewriter<'a> {
    pub names: CurrentNames<'a>,
    /// Whether the names with two meanings have their earlier one.
    pub is_earlier: bool,
    pub log: &'a mut MigrationLog,
}

impl Rewriter<'_> {
    pub fn rewrite_file(&mut self, file: &mut Value) {
        // A generated workload gets a mix from its seed.
        let has_fixed_workloads = file.get("generate").is_none_or(|generate| *generate == false);
        if self.is_earlier && has_fixed_workloads && self.names.has_standard_mix() {
            add_empty_mixes(file);
        }
        self.rewrite(&[], &Path::root(), file);
    }

    /// `keys` lead to the value in the scenario, and `place` in the file.
    pub fn rewrite(&mut self, keys: &[&str], place: &Path, value: &mut Value) {
        match (keys, value) {
            (_, Value::Array(items)) => {
                for (index, item) in items.iter_mut().enumerate() {
                    self.rewrite(keys, &place.index(index), item);
                }
                if let ["checks"] | ["checks", "without"] = keys {
                    self.remove_invariants(place, items);
                }
            }
            (["vary"], Value::Object(fields))
                if fields.get("path").is_some_and(Value::is_string) =>
            {
                self.rewrite_varied_field(place, fields);
            }
            (["variants"], Value::Object(variant)) => self.rewrite_variant(place, variant),
            (
                ["vary"] | ["known", "pin"] | ["plots", "published", _, "at"],
                Value::Object(fields),
            ) => {
                self.rewrite_settings(place, fields);
            }
            (["actions", "do", "wait"], wait @ Value::Object(_)) if *wait == json!({}) => {
                self.replace(wait, "0");
            }
            (_, Value::Object(fields)) => self.rewrite_object(keys, place, fields),
            (_, text @ Value::String(_)) => {
                if let Some(new) = self.new_text(keys, place, text.as_str().unwrap_or_default()) {
                    self.replace(text, &new);
                }
            }
            (_, Value::Null | Value::Bool(_) | Value::Number(_)) => {}
        }
    }

    fn replace(&mut self, value: &mut Value, new: &str) {
        self.log.has_old_spelling = true;
        *value = new.into();
    }

    fn rewrite_object(&mut self, keys: &[&str], place: &Path, fields: &mut Map<String, Value>) {
        for old in Vec::from_iter(fields.keys().cloned()) {
            // If the file has both names, the reader reports the old one.
            let new = self.new_key(keys, place, &old).filter(|new| !fields.contains_key(new));
            let key = match new {
                Some(new) => self.rename(place, fields, &old, new),
                None => old,
            };
            // A choice such as `$one_of` stands for the value itself.
            let inside =
                if key.starts_with('$') { keys.to_vec() } else { [keys, &[&key]].concat() };
            self.rewrite(&inside, &place.key(&key), &mut fields[&key]);
        }
        let is_choice = fields.keys().any(|key| key.starts_with('$'));
        match keys {
            [.., "kv", "mix"] if self.is_earlier && !is_choice && self.names.has_standard_mix() => {
                for (operation, weight) in EARLIER_MIX {
                    fields.entry(operation).or_insert(weight.into());
                }
            }
            [.., "params"] | [.., "params", "kv"] => self.lift_reads(keys, fields),
            _ => {}
        }
        if keys.contains(&"params")
            && self.names.lacks_option(&["check_rules"])
            && fields.remove("check_rules").is_some()
        {
            let note = "this option is gone, because nodes now assert their rules in every run";
            self.log.record_note(&place.key("check_rules"), note.to_owned());
        }
    }

    fn rename(
        &mut self,
        place: &Path,
        fields: &mut Map<String, Value>,
        old: &str,
        new: String,
    ) -> String {
        let value = fields.remove(old).unwrap_or_default();
        fields.insert(new.clone(), value);
        self.log.record_move(place.key(old), place.key(&new));
        new
    }

    /// The successor of a key in the object at `keys`.
    fn new_key(&mut self, keys: &[&str], place: &Path, key: &str) -> Option<String> {
        let new = match (keys, key) {
            ([], "draw") => "generate",
            ([], "draw_without") => "generate_without",
            (["hosts"], "step") => "handler_time",
            ([.., "slow"], "step") if is_in_fault(keys) => "handler_time",
            // With several protocols, the options of each are under its name.
            ([.., "params"], _) if self.names.lacks_option(&[key]) => self.names.protocol(key)?,
            (["checks"], _) => return self.new_measure(&place.key(key), key),
            _ => return None,
        };
        Some(new.to_owned())
    }

    /// The successor of a text at `keys`.
    fn new_text(&mut self, keys: &[&str], place: &Path, text: &str) -> Option<String> {
        match keys {
            ["extends"] => self.new_base(place, text),
            ["protocol"] => self.names.protocol(text).map(str::to_owned),
            [.., "crash" | "random", "in"] if is_in_fault(keys) && text == "step" => {
                Some("handler".to_owned())
            }
            [.., "kind" | "kinds"] if is_in_fault(keys) => self.names.message_kind(text),
            ["unreachable"] => self.names.message_kind(text),
            ["measures" | "checks"]
            | ["measures", "name"]
            | ["expect", "violation", "property"]
            | ["plots", "measures", "name"]
            | ["plots", "published", "measure"] => self.new_measure(place, text),
            // The signature of a missed bound is made from the name of its measure.
            ["known", "failure"] => self.new_measure(place, text.split('/').next()?),
            ["plots", "measures", "against"] | ["plots", "published", "curves", "against"] => {
                self.new_path(place, text)
            }
            _ => None,
        }
    }

    fn new_base(&mut self, place: &Path, base: &str) -> Option<String> {
        let new = built_in_file(base)?;
        self.log.record_note(place, format!("`{base}` is gone, so this extends `{new}`"));
        Some(new.to_owned())
    }

    pub fn new_measure(&mut self, place: &Path, name: &str) -> Option<String> {
        let (kafka_rate, its_successor) = KAFKA_RATE;
        if self.is_earlier && name == kafka_rate && self.names.has_measure(its_successor) {
            return Some(its_successor.to_owned());
        }
        match self.names.measure(name)? {
            MeasureSuccessor::Renamed(new) => Some(new.to_owned()),
            MeasureSuccessor::Nearest(new) => {
                let note =
                    format!("the measure `{name}` is gone, so this uses the nearest one, `{new}`");
                self.log.record_note(place, note);
                Some(new.to_owned())
            }
        }
    }

    /// An empty `without` is invalid, so it goes too.
    fn remove_invariants(&mut self, place: &Path, checks: &mut Vec<Value>) {
        let had_checks = !checks.is_empty();
        for index in (0..checks.len()).rev() {
            if let Some(name) =
                checks[index].as_str().filter(|name| self.names.is_removed_invariant(name))
            {
                let note =
                    format!("the invariant `{name}` is gone, because nodes now assert that rule");
                self.log.record_note(&place.index(index), note);
                checks.remove(index);
            } else if !self.log.notes.is_empty() && checks[index] == json!({ "without": [] }) {
                checks.remove(index);
                // A list with only `without` kept the default checks, but an empty one has none.
                if had_checks && checks.is_empty() {
                    checks.push(crate::expect::PROMISED.into());
                }
            }
        }
    }

    /// The store's `raft.reads` has become a value of its own `reads`.
    fn lift_reads(&mut self, keys: &[&str], params: &mut Map<String, Value>) {
        if !self.is_of_store(keys) {
            return;
        }
        let raft = params.get_mut("raft").and_then(Value::as_object_mut);
        let Some(mut reads) = raft.and_then(|raft| raft.remove("reads")) else { return };
        self.log.has_old_spelling = true;
        rename_read_index(&mut reads);
        if params.get("reads").is_none_or(|own| *own == "barrier") {
            params.insert("reads".to_owned(), reads);
        }
    }

    /// Whether the options at `keys` are those of the built-in key/value store.
    fn is_of_store(&self, keys: &[&str]) -> bool {
        let store = self.names.with_protocols(&["kv".to_owned()]);
        let names = if keys.ends_with(&["kv"]) { &store } else { &self.names };
        names.lacks_option(&["raft", "reads"])
            && !names.lacks_option(&["raft"])
            && !names.lacks_option(&["reads"])
    }

    /// Rewrites an object that maps paths to their values.
    pub fn rewrite_settings(&mut self, place: &Path, settings: &mut Map<String, Value>) {
        for old in Vec::from_iter(settings.keys().cloned()) {
            let new = self.rewrite_setting(&place.key(&old), &old, &mut settings[&old]);
            if let Some(new) = new.filter(|new| !settings.contains_key(new)) {
                self.rename(place, settings, &old, new);
            }
        }
    }

    /// A variant may choose a protocol of its own, whose names then apply to its other settings.
    fn rewrite_variant(&mut self, place: &Path, variant: &mut Map<String, Value>) {
        let Some(Value::Object(settings)) = variant.get_mut("set") else { return };
        let names = match settings.get("protocol").and_then(Value::as_str) {
            Some(protocol) => self.names.with_protocols(&[protocol.to_owned()]),
            None => self.names.clone(),
        };
        Rewriter { names, is_earlier: self.is_earlier, log: self.log }
            .rewrite_settings(&place.key("set"), settings);
    }

    fn rewrite_varied_field(&mut self, place: &Path, field: &mut Map<String, Value>) {
        let path = field["path"].as_str().unwrap_or_default().to_owned();
        let Some(values) = field.get_mut("values") else { return };
        if let Some(new) = self.rewrite_setting(&place.key("values"), &path, values) {
            self.replace(&mut field["path"], &new);
        }
    }

    /// Rewrites the value of a path, or a list of them. Returns the path, if it has changed.
    pub fn rewrite_setting(
        &mut self,
        place: &Path,
        path: &str,
        value: &mut Value,
    ) -> Option<String> {
        let new = self.new_path(place, path);
        let current = Path::parse(new.as_deref().unwrap_or(path)).ok()?;
        let keys = keys_of(&current.0);
        if new.is_some() && keys.ends_with(&["reads"]) {
            rename_read_index(value);
        }
        self.rewrite(&keys, place, value);
        new
    }

    fn new_path(&mut self, place: &Path, text: &str) -> Option<String> {
        let old = Path::parse(text).ok()?;
        let mut new = Path::root();
        for segment in &old.0 {
            new.0.push(match segment {
                Segment::Key(key) => Segment::Key(
                    self.new_key(&keys_of(&new.0), place, key).unwrap_or_else(|| key.clone()),
                ),
                Segment::Index(index) => Segment::Index(*index),
            });
        }
        if let [owner @ .., "raft", "reads"] = &keys_of(&new.0)[..]
            && matches!(owner, [.., "params"] | [.., "params", "kv"])
            && self.is_of_store(owner)
        {
            new = new.parent().parent().key("reads");
        }
        (new != old).then(|| new.to_string())
    }
}

pub(super) fn keys_of(segments: &[Segment]) -> Vec<&str> {
    let keys = segments.iter().filter_map(|segment| match segment {
        Segment::Key(key) => Some(key.as_str()),
        Segment::Index(_) => None,
    });
    keys.collect()
}

/// Options and operations belong to a protocol, whose keys may look like those of a fault.
pub(super) fn is_in_fault(keys: &[&str]) -> bool {
    keys.first().is_some_and(|field| FAULT_FIELDS.contains(field))
        && !keys.iter().any(|key| ["params", "op", "ret"].contains(key))
}

/// The store calls Raft's read index a barrier.
fn rename_read_index(reads: &mut Value) {
    match reads {
        Value::String(text) if text == "index" => *reads = "barrier".into(),
        Value::Array(items) => items.iter_mut().for_each(rename_read_index),
        Value::Object(choice) => choice.values_mut().for_each(rename_read_index),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Gives each workload a `mix` to complete, because `vary` or `--set` may name just one weight.
fn add_empty_mixes(file: &mut Value) {
    for workload in file.get_mut("workloads").and_then(Value::as_array_mut).into_iter().flatten() {
        if let Some(Value::Object(options)) = workload.get_mut("kv") {
            options.entry("mix").or_insert(json!({}));
        }
    }
}
