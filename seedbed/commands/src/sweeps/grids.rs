//! Loads a parsed scenario at each point of its grid.
//!
//! A *point* gives each varied field one of its values, and the *grid* is all such combinations. A
//! field can get values from three places, of which the first counts:
//!
//! 1. `--set nodes=5` fixes it, so it is no longer varied.
//! 2. `--vary nodes=3,5` replaces the values that the file has for it.
//! 3. `"vary": { "nodes": [3, 5, 7] }` in the file.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use seedbed_scenarios::format::{LoadedScenario, Setting, VariedField, share_defaults};
use seedbed_scenarios::harness::OpenScenario;
use seedbed_scenarios::harness::testbed::{
    describe_skip, describe_warnings, fixed_values, require_unique_name,
};
use seedbed_scenarios::load::{Point, ScenarioGrid};
use seedbed_scenarios::sweep::{TimeLimit, grid_points};
use serde_json::Value;

use crate::{CommandError, Console, Exit};

/// Loads one file after another at all of its points.
pub(super) struct GridLoader<'a> {
    console: &'a Console,
    settings: &'a [Setting],
    /// The fields that all files vary.
    shared: &'a [VariedField],
    limit: TimeLimit<'a>,
    /// The file of each scenario so far, by the name of its failure files.
    names: BTreeMap<String, PathBuf>,
}

impl<'a> GridLoader<'a> {
    pub(super) fn new(
        console: &'a Console,
        settings: &'a [Setting],
        shared: &'a [VariedField],
        limit: TimeLimit<'a>,
    ) -> GridLoader<'a> {
        GridLoader { console, settings, shared, limit, names: BTreeMap::new() }
    }

    /// Returns `None` for a scenario that does not apply to the chosen protocol.
    pub(super) fn load(
        &mut self,
        open: &OpenScenario<'_>,
    ) -> Result<Option<ScenarioGrid>, CommandError> {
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
pub(super) fn apply_flags(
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

/// Pairs each point with its scenario, both typed and as the JSON for a failure file.
fn grid_of(points: &[Point], loaded: Vec<LoadedScenario>) -> ScenarioGrid {
    let entry = |(point, loaded): (&Point, LoadedScenario)| {
        let json = loaded.scenario.loaded_inputs.locate(loaded.document.value());
        (point.clone(), loaded.scenario, json)
    };
    points.iter().zip(loaded).map(entry).collect()
}
