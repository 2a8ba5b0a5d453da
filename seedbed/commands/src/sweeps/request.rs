//! Loads the scenarios of a sweep. Each file is parsed once, and then validated at every point.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use seedbed_scenarios::format::{
    Errors, LoadedScenario, Setting, Study, VariedField, share_defaults,
};
use seedbed_scenarios::harness::OpenScenario;
use seedbed_scenarios::harness::testbed::{
    describe_skip, describe_warnings, fixed_values, require_unique_name,
};
use seedbed_scenarios::load::{Point, ScenarioGrid, Unit, plan_units};
use seedbed_scenarios::sweep::{TimeLimit, grid_points};
use serde_json::Value;

use crate::files::{FoundFile, find_files, report_skipped};
use crate::flags::Selection;
use crate::{CommandError, Console, Exit, Testbed};

/// The scenarios that a command line names, at all points of their grid.
#[derive(Debug)]
pub struct LoadedScenarios {
    /// The units of the valid files.
    pub units: Vec<Unit>,
    /// The errors of the others.
    pub invalid: Vec<Errors>,
    /// The values of `--set`.
    pub set: Vec<(String, Value)>,
    /// The grid that all files share. `None` if there is none, and no file has `plots`.
    pub study: Option<Study>,
    /// Whether an argument was a folder.
    pub has_folder: bool,
}

/// A file, or the reason why it cannot be parsed.
type ParsedFile<'a> = (FoundFile, Result<OpenScenario<'a>, Errors>);

impl LoadedScenarios {
    /// Finds and loads the selected files. An invalid file does not keep the others from running.
    pub fn load(
        testbed: &Testbed,
        console: &Console,
        Selection { paths, settings }: Selection,
        vary: &[VariedField],
        limit: TimeLimit<'_>,
    ) -> Result<LoadedScenarios, CommandError> {
        let found = find_files(testbed, console, &paths)?;
        let has_folder = found.iter().filter(|file| file.is_named).count() < paths.len();
        let files = without_unnamed_studies(console, parse(testbed, found, &settings, vary))?;

        // A single file may bring its own grid and its own plots.
        let set = fixed_values(&settings);
        let mut study = Study { vary: vary.to_vec(), ..Study::default() };
        if let [(_, only)] = &files[..] {
            let only = only.as_ref().map_err(Errors::clone)?;
            study.vary = apply_flags(only.varied_fields()?, &set, vary);
            study.plots = only.load_plots(&settings)?;
        }

        let mut loader = GridLoader {
            console,
            settings: &settings,
            shared: &study.vary,
            limit,
            names: BTreeMap::new(),
        };
        let mut grids = Vec::new();
        let mut invalid = Vec::new();
        for (_, parsed) in files {
            match parsed.map_err(CommandError::from).and_then(|open| loader.load(&open)) {
                Ok(grid) => grids.extend(grid),
                Err(CommandError::Scenarios(errors)) => invalid.extend(errors),
                Err(other) => return Err(other),
            }
        }
        if grids.is_empty() && invalid.is_empty() {
            let message = "none of these scenarios applies to the protocol";
            return Err(CommandError::new(Exit::NothingRan, message));
        }
        if grids.is_empty() || invalid.iter().any(Errors::is_command_line) {
            return Err(CommandError::Scenarios(invalid));
        }

        let mut units =
            plan_units(grids).map_err(|error| CommandError::new(Exit::BadFile, error))?;
        testbed.require_consent(&units)?;
        add_sources(testbed, &mut units, &loader.names);
        let study = Some(study).filter(|study| *study != Study::default());
        Ok(LoadedScenarios { units, invalid, set, study, has_folder })
    }
}

fn parse<'a>(
    testbed: &'a Testbed,
    files: Vec<FoundFile>,
    settings: &[Setting],
    vary: &[VariedField],
) -> Vec<ParsedFile<'a>> {
    let mut planned = settings.to_vec();
    for field in vary {
        // An invalid path gets its error when a point is loaded.
        planned.extend(Setting::new(&field.path, field.values.clone().into()));
    }
    let with_content = |file: FoundFile| {
        let parsed = file.open(testbed, &planned);
        (file, parsed)
    };
    files.into_iter().map(with_content).collect()
}

/// Leaves out the studies in folders, because they can take hours. A study that the user has named
/// must be the only file, because a sweep has only one set of plots.
fn without_unnamed_studies<'a>(
    console: &Console,
    all: Vec<ParsedFile<'a>>,
) -> Result<Vec<ParsedFile<'a>>, CommandError> {
    let mut files = Vec::new();
    let mut skipped = Vec::new();
    let mut named_study = None;
    for (file, parsed) in all {
        if parsed.as_ref().is_ok_and(OpenScenario::is_study) {
            if !file.is_named {
                skipped.push(file.path);
                continue;
            }
            named_study.get_or_insert(file.path.clone());
        }
        files.push((file, parsed));
    }
    report_skipped(console, "because a study runs only if you name it", &skipped);
    if files.is_empty() {
        let message = "found only studies, which are scenarios with `plots`: name one to run it";
        return Err(CommandError::new(Exit::NothingRan, message));
    }
    if let Some(study) = named_study
        && files.len() > 1
    {
        let study = study.display();
        return Err(CommandError::usage(format!("`{study}` has `plots`, so sweep it on its own")));
    }
    Ok(files)
}

/// Loads one file after another at all of its points.
struct GridLoader<'a> {
    console: &'a Console,
    settings: &'a [Setting],
    /// The fields that all files vary.
    shared: &'a [VariedField],
    limit: TimeLimit<'a>,
    /// The file of each scenario so far, by the name of its failure files.
    names: BTreeMap<String, PathBuf>,
}

impl GridLoader<'_> {
    /// Returns `None` for a scenario that does not apply to the chosen protocol.
    fn load(&mut self, open: &OpenScenario<'_>) -> Result<Option<ScenarioGrid>, CommandError> {
        let file = open.file.path();
        let points = self.points_of(open)?;
        let mut loaded = Vec::new();
        for point in &points {
            if self.limit.is_over() {
                return Err(out_of_time(file, self.limit));
            }
            match open.load_point(point, self.settings) {
                Ok(scenario) => loaded.push(scenario),
                // With several points, a skip would also drop those at which the scenario applies.
                Err(errors) if errors.is_skip() && points.len() == 1 => {
                    self.console.print_stderr(&describe_skip(file, &errors));
                    return Ok(None);
                }
                Err(errors) => return Err(errors.into()),
            }
        }
        require_unique_name(&loaded[0], file, &mut self.names)?;
        share_defaults(&open.testbed.files, &mut loaded, &open.testbed.runner.catalog)?;
        let warnings = BTreeSet::from_iter(loaded.iter().map(describe_warnings));
        self.console.print_stderr(&String::from_iter(warnings));
        Ok(Some(grid_of(&points, loaded)))
    }

    /// The points at which a file runs: those of the flags, combined with its own.
    fn points_of(&self, open: &OpenScenario<'_>) -> Result<Vec<Point>, CommandError> {
        let set = fixed_values(self.settings);
        let mut own = open.varied_fields()?;
        own.retain(|field| !is_set(&set, field));
        own.retain(|field| self.shared.iter().all(|other| other.path != field.path));
        grid_points(&set, &[self.shared, &own].concat()).or_else(|problem| {
            // The file may be to blame, and then the other files still run.
            open.check_grid()?;
            Err(CommandError::usage(problem))
        })
    }
}

/// Tells each unit its file, for the commands that repeat its seeds.
fn add_sources(testbed: &Testbed, units: &mut [Unit], names: &BTreeMap<String, PathBuf>) {
    for units in units.chunk_by_mut(|one, next| one.scenario.name == next.scenario.name) {
        let file = &names[&units[0].scenario.name.replace('/', "-")];
        let source = Arc::new(testbed.source_of(file, units));
        for unit in units {
            unit.source = Some(Arc::clone(&source));
        }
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
