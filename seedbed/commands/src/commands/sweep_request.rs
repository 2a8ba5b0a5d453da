//! The scenarios and the grid that the arguments of `sweep` ask for.
//!
//! A study file, the `vary` of a scenario and `--vary` all become one [`Study`].

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use seedbed_scenarios::format::{
    Document, Errors, FORMAT_VERSION, LoadedScenario, Study, VariedField, VariedFields,
    settings_at, share_defaults,
};
use seedbed_scenarios::harness::testbed::{
    describe_skip, describe_warnings, read_settings, require_unique_name,
};
use seedbed_scenarios::load::{Point, ScenarioGrid, Unit, plan_units};
use seedbed_scenarios::sweep::grid_points;
use seedbed_scenarios::sweep::study::load_study;
use serde_json::Value;

use crate::files::{Files, find_files};
use crate::flags::Selection;
use crate::{CommandError, Console, Exit, Testbed};

/// Scenario files, and the grid over which they run.
#[derive(Debug)]
pub struct SweepRequest {
    pub files: Vec<PathBuf>,
    /// Whether an argument was a folder.
    pub has_folder: bool,
    /// The settings that apply at every point.
    pub set: Vec<(String, Value)>,
    /// `None` if nothing is varied, and no study file is named.
    pub study: Option<Study>,
}

impl SweepRequest {
    /// Resolves the paths. A study file must be the only path.
    pub fn read(
        testbed: &Testbed,
        console: &Console,
        Selection { paths, settings }: Selection,
        vary: &[VariedField],
    ) -> Result<SweepRequest, CommandError> {
        let found = find_files(testbed, &paths)?;
        found.report_skipped(console);
        let Files { scenarios: mut files, studies, named, .. } = found;
        // Studies take long, so those in a folder are skipped.
        let study_file = studies.iter().find(|study| named.contains(study));
        let mut study = match study_file {
            Some(file) if paths.len() > 1 => {
                let file = file.display();
                let message =
                    format!("`{file}` is a study: it cannot be combined with other paths");
                return Err(CommandError::usage(message));
            }
            Some(file) => {
                let loaded = load_study(&testbed.files, file, &testbed.runner.catalog)?;
                files = vec![loaded.scenario];
                loaded.study
            }
            None if files.is_empty() => {
                let message =
                    "found only studies, which `sweep DIR` skips; name a study file to run it";
                return Err(CommandError::new(Exit::NothingRan, message));
            }
            None => study_of_scenarios(testbed, &files)?,
        };
        let set = apply_flags(&mut study, read_settings(&settings)?, vary);
        let is_study = study_file.is_some() || !study.vary.0.is_empty();
        let has_folder = named.len() < paths.len();
        Ok(SweepRequest { files, has_folder, set, study: is_study.then_some(study) })
    }

    /// Loads every file at every point. Returns the units of the valid files and the errors of the
    /// invalid ones.
    pub fn load_units(
        &self,
        testbed: &Testbed,
        console: &Console,
    ) -> Result<(Vec<Unit>, Vec<Errors>), CommandError> {
        let study = self.study.clone().unwrap_or_default();
        let (mut scenarios, mut wrong) = (Vec::new(), Vec::new());
        let mut names = BTreeMap::new();
        for file in &self.files {
            let mut varied = study.varied();
            if self.files.len() > 1 {
                // An unreadable file gets its error below.
                let mut own = varied_fields(testbed, file).unwrap_or_default();
                own.retain(|field| self.set.iter().all(|(path, _)| *path != field.path));
                own.retain(|field| varied.iter().all(|flag| flag.path != field.path));
                varied.extend(own);
            }
            let points = grid_points(&self.set, &varied).map_err(CommandError::usage)?;
            let mut load = || {
                let at = |point| testbed.load(file, &settings_at(point, &study.variants));
                let mut loaded = points.iter().map(at).collect::<Result<Vec<_>, Errors>>()?;
                require_unique_name(&loaded[0], file, &mut names)?;
                share_defaults(&testbed.files, &mut loaded, &testbed.runner.catalog)?;
                Ok::<_, Errors>(loaded)
            };
            match load() {
                Ok(loaded) => {
                    let warnings = BTreeSet::from_iter(loaded.iter().map(describe_warnings));
                    console.print_stderr(&String::from_iter(warnings));
                    scenarios.push(grid_of(&points, loaded));
                }
                // With several points, a skip would also drop those at which the scenario applies.
                Err(errors) if errors.is_skip() && points.len() == 1 => {
                    console.print_stderr(&describe_skip(file, &errors));
                }
                Err(errors) => wrong.push(errors),
            }
        }
        if scenarios.is_empty() && wrong.is_empty() {
            let message = "none of these scenarios applies to the protocol";
            return Err(CommandError::new(Exit::NothingRan, message));
        }
        if scenarios.is_empty() || wrong.iter().any(Errors::is_command_line) {
            return Err(CommandError::Scenarios(wrong));
        }
        Ok((plan_units(scenarios).map_err(|error| CommandError::new(Exit::BadFile, error))?, wrong))
    }
}

fn varied_fields(testbed: &Testbed, file: &Path) -> Result<Vec<VariedField>, Errors> {
    let document = Document::read(&testbed.files, file, &[])?;
    Ok(document.varied.into_iter().map(|written| written.field).collect())
}

/// The `vary` of a single file is that of the whole sweep.
fn study_of_scenarios(testbed: &Testbed, files: &[PathBuf]) -> Result<Study, Errors> {
    let vary = VariedFields(match files {
        [file] => varied_fields(testbed, file)?,
        _ => Vec::new(),
    });
    Ok(Study { format_version: FORMAT_VERSION, vary, table: true, ..Study::default() })
}

/// Lets `--set` and `--vary` replace the file's values for their fields. Returns all settings.
fn apply_flags(
    study: &mut Study,
    set: Vec<(String, Value)>,
    vary: &[VariedField],
) -> Vec<(String, Value)> {
    let is_set = |path: &str| set.iter().any(|(other, _)| other == path);
    let mut added = vary.to_vec();
    study.vary.0.retain(|field| !is_set(&field.path));
    for field in &mut study.vary.0 {
        if let Some(index) = added.iter().position(|flag| flag.path == field.path) {
            *field = VariedField { title: field.title.take(), ..added.remove(index) };
        }
    }
    study.vary.0.extend(added);
    let mut all = Vec::from_iter(study.set.clone());
    all.retain(|(path, _)| !is_set(path) && vary.iter().all(|flag| flag.path != *path));
    [all, set].concat()
}

fn grid_of(points: &[Point], loaded: Vec<LoadedScenario>) -> ScenarioGrid {
    let entry = |(point, loaded): (&Point, LoadedScenario)| {
        let json = loaded.scenario.loaded_inputs.locate(loaded.document.value());
        (point.clone(), loaded.scenario, json)
    };
    points.iter().zip(loaded).map(entry).collect()
}
