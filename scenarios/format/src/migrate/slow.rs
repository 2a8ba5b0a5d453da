//! Turns the `factor` of the fault `slow` into its `speed`.
//!
//! The value stays as it is, because 0.1 has always meant ten times slower. Only the word was
//! misleading, since a higher `factor` means slower in `disk_slow`. Both format versions had this
//! key, so it says nothing about the age of a file, and flags may name it too.

use serde_json::{Map, Value, json};

use super::rewrite::{is_in_fault, keys_of};
use crate::migration_log::MigrationLog;
use crate::path::{Path, Segment};
use crate::set::Setting;
use crate::speed::Speed;
use crate::units::Nanos;

pub(super) const OLD_KEY: &str = "factor";
pub(super) const NEW_KEY: &str = "speed";

/// The current spelling of a path that a flag or stored results give.
#[must_use]
pub fn current_path(text: &str) -> String {
    let Ok(old) = Path::parse(text) else { return text.to_owned() };
    let new = rename_in_path(&old);
    if new == old { text.to_owned() } else { new.to_string() }
}

/// Migrates the path and the value of a flag. Errors still quote it as it was typed.
#[must_use]
pub fn current_setting(setting: &Setting) -> Setting {
    let mut new = Setting { path: rename_in_path(&setting.path), ..setting.clone() };
    let log = &mut MigrationLog::default();
    SpeedRenamer { log, is_recorded: false }.visit(
        &keys_of(&new.path.0),
        &new.path,
        &mut new.value,
    );
    new
}

/// Migrates a scenario that seedbed has stored inside another file. Nobody can edit it there, so
/// a speed above 1 gets its nearest meaning instead of an error. Returns the notes about that.
pub fn recorded_slowdowns(scenario: &mut Value) -> Vec<String> {
    let mut log = MigrationLog::default();
    SpeedRenamer { log: &mut log, is_recorded: true }.visit(&[], &Path::root(), scenario);
    log.notes.into_iter().map(|(_, note)| note).collect()
}

/// Migrates a scenario file. One that states its version must keep opening, so it is treated like a
/// recorded one.
pub(super) fn rename_in_file(file: &mut Value, has_version: bool, log: &mut MigrationLog) {
    SpeedRenamer { log, is_recorded: has_version }.visit(&[], &Path::root(), file);
}

/// Migrates the `set` of an earlier study.
pub(super) fn rename_in_study(settings: &mut Map<String, Value>, log: &mut MigrationLog) {
    SpeedRenamer { log, is_recorded: false }.visit_settings(&Path::root().key("set"), settings);
}

fn is_slow_fault(keys: &[&str]) -> bool {
    keys.ends_with(&["slow"]) && is_in_fault(keys)
}

fn rename_in_path(old: &Path) -> Path {
    let mut new = Path::root();
    for segment in &old.0 {
        let is_old_key = matches!(segment, Segment::Key(key) if key == OLD_KEY)
            && is_slow_fault(&keys_of(&new.0));
        new.0.push(if is_old_key { Segment::Key(NEW_KEY.to_owned()) } else { segment.clone() });
    }
    new
}

/// Returns whether any speed was above 1. A list keeps only one of the values that are now equal.
fn limit_speeds(value: &mut Value) -> bool {
    let mut has_changed = false;
    match value {
        Value::Array(items) => {
            for item in items.iter_mut() {
                has_changed |= limit_speeds(item);
            }
            if has_changed {
                items.dedup();
            }
        }
        Value::Object(choice) => {
            for inner in choice.values_mut() {
                has_changed |= limit_speeds(inner);
            }
        }
        _ => {
            has_changed =
                seedbed_interface::decode(value).is_ok_and(|own: Speed| own > Speed::FULL);
            if has_changed {
                *value = json!(1);
            }
        }
    }
    has_changed
}

struct SpeedRenamer<'a> {
    log: &'a mut MigrationLog,
    /// Whether the scenario states its version, or is part of a failure file or a shrunk run.
    is_recorded: bool,
}

impl SpeedRenamer<'_> {
    /// `keys` lead to the value in the scenario, and `place` in the file.
    fn visit(&mut self, keys: &[&str], place: &Path, value: &mut Value) {
        match (keys, value) {
            (_, Value::Array(items)) => {
                for (index, item) in items.iter_mut().enumerate() {
                    self.visit(keys, &place.index(index), item);
                }
            }
            (["vary"], Value::Object(field)) if field.get("path").is_some_and(Value::is_string) => {
                let path = current_path(field["path"].as_str().unwrap_or_default());
                let is_renamed = field["path"] != path;
                if let Some(values) = field.get_mut("values") {
                    if is_renamed {
                        self.remove_speedups(&place.key("values"), values);
                    }
                    self.visit_at_path(&path, &place.key("values"), values);
                }
                field["path"] = path.into();
            }
            (
                ["vary"] | ["variants", "set"] | ["known", "pin"] | ["plots", "published", _, "at"],
                Value::Object(settings),
            ) => self.visit_settings(place, settings),
            (_, Value::Object(fields)) => self.visit_object(keys, place, fields),
            (["plots", .., "against"], Value::String(path)) => *path = current_path(path),
            (_, Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_)) => {}
        }
    }

    fn visit_object(&mut self, keys: &[&str], place: &Path, fields: &mut Map<String, Value>) {
        if is_slow_fault(keys) {
            let has_old_key = fields.contains_key(OLD_KEY);
            self.rename(place, fields, OLD_KEY, NEW_KEY);
            if self.is_recorded && has_old_key {
                self.remove_speedup(place, fields);
                if let Some(choice) = fields.get_mut(NEW_KEY) {
                    self.remove_speedups(&place.key(NEW_KEY), choice);
                }
            }
        }
        for (key, field) in fields {
            // A choice such as `$one_of` stands for the value itself.
            let inside =
                if key.starts_with('$') { keys.to_vec() } else { [keys, &[key.as_str()]].concat() };
            self.visit(&inside, &place.key(key), field);
        }
    }

    /// Visits an object that maps paths to their values.
    fn visit_settings(&mut self, place: &Path, settings: &mut Map<String, Value>) {
        for old in Vec::from_iter(settings.keys().cloned()) {
            let new = current_path(&old);
            if new != old {
                self.remove_speedups(&place.key(&old), &mut settings[&old]);
            }
            self.rename(place, settings, &old, &new);
        }
        for (path, value) in settings {
            self.visit_at_path(path, &place.key(path), value);
        }
    }

    fn visit_at_path(&mut self, path: &str, place: &Path, value: &mut Value) {
        if let Ok(path) = Path::parse(path) {
            self.visit(&keys_of(&path.0), place, value);
        }
    }

    /// If the object has both names, the reader reports the old one.
    fn rename(&mut self, place: &Path, fields: &mut Map<String, Value>, old: &str, new: &str) {
        if !fields.contains_key(new)
            && let Some(value) = fields.remove(old)
        {
            fields.insert(new.to_owned(), value);
            self.log.record_later_move(place.key(old), place.key(new));
        }
    }

    /// Replaces each speed above 1 among the values of a varied field, a setting or a choice.
    fn remove_speedups(&mut self, place: &Path, speeds: &mut Value) {
        if self.is_recorded && limit_speeds(speeds) {
            let note = "`slow` no longer makes hosts faster, so a factor above 1 counts as 1";
            self.log.notes.push((self.log.written_place(place), note.to_owned()));
        }
    }

    /// The fault keeps the time that it adds to each handler.
    fn remove_speedup(&mut self, place: &Path, fault: &mut Map<String, Value>) {
        let speed = fault.get(NEW_KEY).and_then(|speed| seedbed_interface::decode(speed).ok());
        let Some(speed) = speed.filter(|speed: &Speed| *speed > Speed::FULL) else { return };
        fault.remove(NEW_KEY);
        if let Some(time) = fault.get_mut("handler_time")
            && let Ok(Nanos(written)) = seedbed_interface::decode(time)
        {
            let ns = u128::from(written) * u128::from(Speed::FULL.ppm) / u128::from(speed.ppm);
            *time = json!(Nanos(ns as u64));
        }
        fault.entry("optional").or_insert("it used to speed its hosts up".into());
        let note = format!(
            "`{place}` made its hosts {speed} times as fast, which `slow` no longer does, so they \
             keep their usual speed"
        );
        self.log.notes.push((self.log.written_place(place), note));
    }
}
