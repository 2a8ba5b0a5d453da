//! Migrates a failure file, which records the commit that wrote it.

use serde_json::{Value, json};

use super::defaults::{write_old_clients, write_old_transport};
use super::names::CurrentNames;
use super::rewrite::Rewriter;
use super::scenario::{file_with_bare_end, has_old_names, protocols_of, rewrite_general_keys};
use crate::catalog::Catalog;
use crate::heading::{FORMAT_VERSION, StoredKind};
use crate::migration_log::MigrationLog;
use crate::path::Path;

/// The commit of the earlier spelling.
const EARLIER_COMMIT: &str = "a8e590bf";

/// Migrates a failure file of version 1. Returns a note for each meaning that could not be kept.
pub fn failure(file: &mut Value, catalog: &Catalog) -> Vec<String> {
    StoredKind::Failure.stamp(file);
    let commit = file["build"]["commit"].as_str().unwrap_or_default().to_owned();
    let Some(scenario) = file.get_mut("scenario") else { return Vec::new() };
    let Some((names, log)) = migrate_earlier(scenario, &commit, catalog) else { return Vec::new() };

    // The scenario has these settings and checks too, and so its notes cover them.
    let mut rewriter = Rewriter { names, is_earlier: true, log: &mut MigrationLog::default() };
    let root = Path::root();
    if let Some(protocol) = file.get_mut("protocol") {
        rewriter.rewrite(&["protocol"], &root, protocol);
    }
    if let Some(Value::Object(point)) = file.get_mut("point") {
        rewriter.rewrite_settings(&root, point);
    }
    if let Some(measure) =
        file["property"].as_str().and_then(|old| rewriter.new_measure(&root, old))
    {
        file["property"] = measure.into();
    }
    let mut notes = Vec::from_iter(log.notes.into_iter().map(|(_, note)| note));
    notes.sort();
    notes.dedup();
    notes
}

/// Migrates a complete scenario that this commit has stored inside another file.
pub fn recorded_scenario(scenario: &mut Value, commit: &str, catalog: &Catalog) {
    migrate_earlier(scenario, commit, catalog);
    super::recorded_slowdowns(scenario);
}

/// Migrates a complete scenario. Returns its names and changes if it had the earlier spelling.
fn migrate_earlier<'a>(
    scenario: &mut Value,
    commit: &str,
    catalog: &'a Catalog,
) -> Option<(CurrentNames<'a>, MigrationLog)> {
    if scenario.get("format_version")? != 1 {
        return None;
    }
    scenario["format_version"] = FORMAT_VERSION.into();
    let mut log = MigrationLog::default();
    rewrite_general_keys(scenario, &mut log);
    let names = CurrentNames::of(catalog, &protocols_of(&[scenario]));
    if !commit.starts_with(EARLIER_COMMIT)
        && !log.has_old_spelling
        && !has_old_names(scenario, &names)
    {
        write_old_defaults(scenario, catalog);
        return None;
    }
    Rewriter { names: names.clone(), is_earlier: true, log: &mut log }.rewrite_file(scenario);
    if file_with_bare_end(&[scenario]).is_some() {
        scenario["workloads"] = json!([]);
    }
    write_old_defaults(scenario, catalog);
    Some((names, log))
}

fn write_old_defaults(scenario: &mut Value, catalog: &Catalog) {
    write_old_clients(scenario, catalog);
    write_old_transport(scenario);
}
