//! The scenarios and the grid that the arguments of `sweep` ask for.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use seedbed_scenarios::format::{Errors, LoadedScenario, Study, VariedField, share_defaults};
use seedbed_scenarios::harness::testbed::{
    describe_skip, describe_warnings, read_settings, require_unique_name,
};
use seedbed_scenarios::load::{Point, ScenarioGrid, Unit, plan_units};
use seedbed_scenarios::sweep::{TimeLimit, grid_points};
use serde_json::Value;

use crate::files::{Files, find_files, report_skipped};
use crate::flags::Selection;
use crate::{CommandError, Console, Exit, Testbed};

/// Scenario files, and the grid over which they run.
#[derive(Debug)]
pub struct SweepRequest {
    pub files: Vec<PathBuf>,
    /// Whether an argument was a folder.
    pub has_folder: bool,
    /// The values of `--set`.
    pub set: Vec<(String, Value)>,
    /// The grid that all files share. `None` if there is none, and no file has `plots`.
    pub study: Option<Study>,
}

impl SweepRequest {
    /// Resolves the paths, and combines the flags with the grid of a single file.
    pub fn read(
        testbed: &Testbed,
        console: &Console,
        Selection { paths, settings }: Selection,
        vary: &[VariedField],
    ) -> Result<SweepRequest, CommandError> {
        let found = find_files(testbed, console, &paths)?;
        let has_folder = found.named.len() < paths.len();
        let files = without_unnamed_studies(testbed, console, found)?;
        let set = read_settings(&settings)?;
        let mut study = Study { vary: vary.to_vec(), ..Study::default() };
        if let [file] = &files[..] {
            study.vary = apply_flags(varied_fields(testbed, file)?, &set, vary);
            study.plots = testbed.load_plots(file, &settings)?;
        }
        let study = Some(study).filter(|study| *study != Study::default());
        Ok(SweepRequest { files, has_folder, set, study })
    }

    /// Loads every file at every point. Returns the units of the valid files and the errors of the
    /// invalid ones.
    pub fn load_units(
        &self,
        testbed: &Testbed,
        console: &Console,
        limit: TimeLimit<'_>,
    ) -> Result<(Vec<Unit>, Vec<Errors>), CommandError> {
        let (mut scenarios, mut wrong) = (Vec::new(), Vec::new());
        let mut names = BTreeMap::new();
        for file in &self.files {
            let points = match self.points_of(testbed, file) {
                Ok(points) => points,
                Err(problem) => {
                    // The file may be to blame, and then the other files still run.
                    wrong.push(
                        testbed
                            .check_grid(file)
                            .err()
                            .ok_or_else(|| CommandError::usage(problem))?,
                    );
                    continue;
                }
            };
            let mut loaded = Vec::new();
            let mut load = || {
                for point in points.iter().take_while(|_| !limit.is_over()) {
                    loaded.push(testbed.load_point(file, point)?);
                }
                if loaded.len() == points.len() {
                    require_unique_name(&loaded[0], file, &mut names)?;
                    share_defaults(&testbed.files, &mut loaded, &testbed.runner.catalog)?;
                }
                Ok::<_, Errors>(())
            };
            match load() {
                Ok(()) if loaded.len() < points.len() => return Err(out_of_time(file, limit)),
                Ok(()) => {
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
        let mut units =
            plan_units(scenarios).map_err(|error| CommandError::new(Exit::BadFile, error))?;
        for unit in &mut units {
            unit.source = names.get(&unit.scenario.name.replace('/', "-")).cloned();
        }
        Ok((units, wrong))
    }

    /// The points at which a file runs: those of the flags, combined with its own.
    fn points_of(&self, testbed: &Testbed, file: &Path) -> Result<Vec<Point>, String> {
        let shared = self.study.as_ref().map_or(&[][..], |study| &study.vary);
        // An unreadable file gets its error when it is loaded.
        let mut own = varied_fields(testbed, file).unwrap_or_default();
        own.retain(|field| !is_set(&self.set, field));
        own.retain(|field| shared.iter().all(|other| other.path != field.path));
        grid_points(&self.set, &[shared, &own].concat())
    }
}

fn out_of_time(file: &Path, limit: TimeLimit<'_>) -> CommandError {
    let file = file.display();
    if limit.is_stopped() {
        return CommandError::new(Exit::Interrupted, format!("interrupted while loading {file}"));
    }
    let message =
        format!("the time ran out while loading {file}: raise --for, or vary fewer values");
    CommandError::new(Exit::NothingRan, message)
}

fn varied_fields(testbed: &Testbed, file: &Path) -> Result<Vec<VariedField>, Errors> {
    let document = testbed.read(file, &[])?;
    Ok(document.varied.into_iter().map(|written| written.field).collect())
}

/// Leaves out the studies in folders, because they can take hours. A study that the user has named
/// must be the only file, because a sweep has only one set of plots.
fn without_unnamed_studies(
    testbed: &Testbed,
    console: &Console,
    Files { scenarios, named }: Files,
) -> Result<Vec<PathBuf>, CommandError> {
    let is_study =
        |file: &PathBuf| testbed.read(file, &[]).is_ok_and(|written| written.plots.is_some());
    let (skipped, files): (Vec<PathBuf>, Vec<PathBuf>) =
        scenarios.into_iter().partition(|file| !named.contains(file) && is_study(file));
    report_skipped(console, "because a study runs only if you name it", &skipped);
    if files.is_empty() {
        let message = "found only studies, which are scenarios with `plots`: name one to run it";
        return Err(CommandError::new(Exit::NothingRan, message));
    }
    if let Some(study) = named.iter().find(|file| files.len() > 1 && is_study(file)) {
        let study = study.display();
        return Err(CommandError::usage(format!("`{study}` has `plots`, so sweep it on its own")));
    }
    Ok(files)
}

/// Lets `--set` and `--vary` replace the file's values of the paths that they name.
fn apply_flags(
    mut fields: Vec<VariedField>,
    set: &[(String, Value)],
    vary: &[VariedField],
) -> Vec<VariedField> {
    fields.retain(|field| !is_set(set, field));
    let mut added = vary.to_vec();
    for field in &mut fields {
        let Some(index) = added.iter().position(|flag| flag.path == field.path) else { continue };
        let values = added.remove(index).values;
        // The file's labels stay if it has one for each of the new values.
        let labels: Option<Vec<String>> =
            values.iter().map(|value| field.label_of(value).cloned()).collect();
        (field.values, field.labels) = (values, labels.unwrap_or_default());
    }
    [fields, added].concat()
}

fn is_set(set: &[(String, Value)], field: &VariedField) -> bool {
    set.iter().any(|(path, _)| *path == field.path)
}

fn grid_of(points: &[Point], loaded: Vec<LoadedScenario>) -> ScenarioGrid {
    let entry = |(point, loaded): (&Point, LoadedScenario)| {
        let json = loaded.scenario.loaded_inputs.locate(loaded.document.value());
        (point.clone(), loaded.scenario, json)
    };
    points.iter().zip(loaded).map(entry).collect()
}
