//! Migrates a scenario together with the files that it extends.
//!
//! Each file has a version of its own. But the names in one file depend on the protocol, which
//! another may choose, and an old name in one shows that its bases are as old. So there are two
//! steps: [`ScenarioMigration::begin`] for each file as it is read, and `finish` for all of them.

use serde_json::{Map, Value, json};

use super::names::CurrentNames;
use super::rewrite::Rewriter;
use super::{slow, study};
use crate::catalog::Catalog;
use crate::error::{ErrorKind, Errors};
use crate::heading::{FORMAT_VERSION, stated_version};
use crate::migration_log::MigrationLog;
use crate::path::Path;
use crate::set::{Setting, SettingOrigin};
use crate::source::ParsedFile;
use crate::vary::names_files;

/// The migration of one scenario.
#[derive(Default)]
pub(crate) struct ScenarioMigration {
    /// The version that each file states, in the order of `extends`.
    versions: Vec<Option<u32>>,
    /// The position of an earlier study among the files, and its settings that wait for its bases.
    study: Option<(usize, Map<String, Value>)>,
}

impl ScenarioMigration {
    /// Changes all in the next file that does not depend on a protocol, which includes `extends`.
    pub(crate) fn begin(&mut self, file: &mut ParsedFile) -> Result<(), Errors> {
        let version = stated_version(&file.value).map_err(|error| {
            file.source.error(ErrorKind::Shape, &Path::root().key("format_version"), error)
        })?;
        if version != Some(FORMAT_VERSION) {
            let log = &mut file.source.migration;
            if study::is_earlier_study(&file.value) {
                let mut settings = study::change_layout(fields_of(&mut file.value), log);
                slow::rename_in_study(&mut settings, log);
                self.study = Some((self.versions.len(), settings));
            }
            rewrite_general_keys(&mut file.value, log);
        }
        slow::rename_in_file(&mut file.value, version.is_some(), &mut file.source.migration);
        self.versions.push(version);
        Ok(())
    }

    /// Completes the migration of the files, which are in the order of `extends`.
    pub(crate) fn finish(
        self,
        files: &mut [ParsedFile],
        settings: &[Setting],
        catalog: &Catalog,
    ) -> Result<(), Errors> {
        if self.versions.iter().all(|version| *version == Some(FORMAT_VERSION)) {
            return Ok(());
        }
        let values = Vec::from_iter(files.iter().map(|file| &file.value));
        let names = CurrentNames::of(catalog, &protocols_of(&values));
        let lacks_weights =
            file_with_weightless_mix(&values, settings).filter(|_| names.has_standard_mix());
        let turned_off_defaults = file_with_bare_end(&values)
            .filter(|index| Some(*index) != self.study.as_ref().map(|(study, _)| *study));
        let mut first_old = None;
        for (index, (file, version)) in files.iter().zip(&self.versions).enumerate() {
            let is_old = *version != Some(FORMAT_VERSION)
                && (file.source.migration.has_old_spelling
                    || has_old_names(&file.value, &names)
                    || lacks_weights == Some(index));
            first_old = first_old.or(is_old.then_some(index));
        }
        for (index, (file, version)) in files.iter_mut().zip(&self.versions).enumerate() {
            // A file without a version may be a new one that extends an old one.
            let is_earlier = match version {
                Some(FORMAT_VERSION) => continue,
                Some(_) => first_old.is_some(),
                None => first_old.is_some_and(|first| first <= index),
            };
            if is_earlier {
                let log = &mut file.source.migration;
                Rewriter { names: names.clone(), is_earlier, log }.rewrite_file(&mut file.value);
            }
            file.source.migration.has_old_defaults = is_earlier || version.is_some();
            if is_earlier && turned_off_defaults == Some(index) {
                file.value["workloads"] = json!([]);
            }
            if version.is_some() {
                file.value["format_version"] = FORMAT_VERSION.into();
            }
        }
        match self.study {
            Some((index, settings)) => apply_study_settings(&mut files[index..], settings, names),
            None => Ok(()),
        }
    }
}

fn fields_of(file: &mut Value) -> &mut Map<String, Value> {
    file.as_object_mut().expect("a scenario is an object")
}

/// The changes that need no protocol.
pub(super) fn rewrite_general_keys(file: &mut Value, log: &mut MigrationLog) {
    let root = Path::root();
    if let Some(swarm) = fields_of(file).remove("swarm") {
        log.has_old_spelling = true;
        if swarm != false {
            let note =
                "`swarm` is gone, so every seed has all kinds of faults; `generate` varies them";
            log.record_note(&root.key("swarm"), note.to_owned());
        }
    }
    if fields_of(file).remove("reseeds").is_some() {
        let note = "`reseeds` is gone, so a run keeps its seed until it ends";
        log.record_note(&root.key("reseeds"), note.to_owned());
    }
    let no_protocols = Catalog::default();
    let names = CurrentNames::of(&no_protocols, &[]);
    Rewriter { names, is_earlier: false, log }.rewrite_file(file);
}

pub(super) fn has_old_names(file: &Value, names: &CurrentNames<'_>) -> bool {
    let mut log = MigrationLog::default();
    Rewriter { names: names.clone(), is_earlier: false, log: &mut log }
        .rewrite_file(&mut file.clone());
    log.has_old_spelling
}

/// The position of the file with `end`, if no file gives the run any load. In the earlier spelling,
/// an `end` turned the default workload off.
pub(super) fn file_with_bare_end(files: &[&Value]) -> Option<usize> {
    let has = |key: &str| files.iter().any(|file| !file[key].is_null());
    let has_load = ["workloads", "script", "search", "generate"].into_iter().any(has);
    files.iter().position(|file| !file["end"].is_null()).filter(|_| !has_load)
}

/// The position of the file whose `mix` has no weight and gets none later. Such a mix sends nothing
/// today, so it only makes sense with the weights that it used to keep.
fn file_with_weightless_mix(files: &[&Value], settings: &[Setting]) -> Option<usize> {
    let grids = files.iter().flat_map(|file| ["vary", "variants", "known"].map(|key| &file[key]));
    let mut changes = grids
        .map(Value::to_string)
        .chain(settings.iter().map(|one| format!("{}={}", one.path, one.value)));
    if changes.any(|change| change.contains(".mix") || change.contains("\"mix\"")) {
        return None;
    }
    let index = files.iter().position(|file| file.get("workloads").is_some())?;
    let workloads = files[index]["workloads"].as_array()?;
    let mut mixes = workloads.iter().filter_map(|workload| workload["kv"]["mix"].as_object());
    mixes.any(|weights| weights.values().all(|weight| *weight == 0)).then_some(index)
}

/// The protocols that run at any point of a scenario's grid.
pub(super) fn protocols_of(files: &[&Value]) -> Vec<String> {
    let field = |key: &str| files.iter().find_map(|file| file.get(key)).unwrap_or_default();
    let items = |key: &str| field(key).as_array().into_iter().flatten();
    let mut choices = vec![field("protocol"), &field("vary")["protocol"]];
    choices.extend(items("variants").map(|variant| &variant["set"]["protocol"]));
    choices.extend(items("vary").filter(|one| one["path"] == "protocol").map(|one| &one["values"]));
    let mut names = Vec::new();
    while let Some(choice) = choices.pop() {
        match choice {
            Value::String(name) => names.push(name.clone()),
            Value::Array(items) => choices.extend(items),
            Value::Object(fields) => choices.extend(fields.values()),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }
    names
}

/// Applies each setting to the file that has its field, because `inputs` are relative to that file.
/// The study is the first of the files.
fn apply_study_settings(
    files: &mut [ParsedFile],
    mut settings: Map<String, Value>,
    names: CurrentNames<'_>,
) -> Result<(), Errors> {
    let place = Path::root().key("set");
    let log = &mut files[0].source.migration;
    Rewriter { names, is_earlier: true, log }.rewrite_settings(&place, &mut settings);
    let grid = files[1..].iter().find(|file| file.value.get("vary").is_some());
    let mut all = grid.map(|file| study::first_values(&file.value)).unwrap_or_default();
    all.retain(|(path, _)| {
        Path::parse(path)
            .is_ok_and(|path| path.find(&files[owner_of(files, &path)].value).is_none())
    });
    for (text, value) in all.into_iter().chain(settings) {
        let error = |study: &ParsedFile, why: &str| {
            study.source.error(ErrorKind::Meaning, &place.key(&text), why)
        };
        let path = Path::parse(&text).map_err(|why| error(&files[0], &why))?;
        if names_files(&path, &value) {
            return Err(error(&files[0], "a study cannot set the paths of input files"));
        }
        let owner = owner_of(files, &path);
        let setting = Setting { path, value, text: text.clone(), origin: SettingOrigin::File };
        setting
            .apply(&mut files[owner].value)
            .map_err(|problem| error(&files[0], &problem.message))?;
    }
    Ok(())
}

/// The position of the file that supplies the top-level field of a path.
fn owner_of(files: &[ParsedFile], path: &Path) -> usize {
    let field = Path(path.0[..1].to_vec());
    files.iter().position(|file| field.find(&file.value).is_some()).unwrap_or(0)
}
