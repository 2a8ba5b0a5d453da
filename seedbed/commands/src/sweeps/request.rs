//! Turns the paths on a command line into the *units* of a sweep. A unit is one scenario with one
//! protocol, at one *point*: one choice of the values that the sweep varies.
//!
//! ```text
//! paths --find--> files --parse once--> documents --validate at each point--> grids --> units
//! ```
//!
//! An invalid file does not keep the others from running, because one typo must not cost a night
//! of CI. Its errors go into the report, so the sweep cannot pass. A mistake on the command line
//! ends the command at once.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use seedbed_scenarios::format::{Errors, Setting, Study, VariedField, migrate};
use seedbed_scenarios::harness::OpenScenario;
use seedbed_scenarios::harness::testbed::fixed_values;
use seedbed_scenarios::load::{ScenarioGrid, Unit, plan_units};
use seedbed_scenarios::sweep::TimeLimit;
use serde_json::Value;

use super::grids::{GridLoader, apply_flags};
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
    /// The varied fields that all files share, and the plots. `None` if there are neither.
    pub study: Option<Study>,
    /// Whether a file was found in a folder, and not named itself.
    pub has_folder: bool,
}

/// A file that has been read.
struct ParsedFile<'a> {
    file: FoundFile,
    /// Its document, or the reason why it cannot be parsed.
    content: Result<OpenScenario<'a>, Errors>,
}

/// The files of a sweep after validation.
#[derive(Default)]
struct ValidatedFiles {
    /// Each valid scenario at all of its points.
    grids: Vec<ScenarioGrid>,
    /// The file of each of those, by the scenario's name.
    file_of: BTreeMap<String, PathBuf>,
    /// The errors of the other files.
    invalid: Vec<Errors>,
}

impl LoadedScenarios {
    /// Finds and loads the selected files. `vary` has the fields of `--vary`.
    pub fn load(
        testbed: &Testbed,
        console: &Console,
        Selection { paths, settings }: Selection,
        vary: &[VariedField],
        limit: TimeLimit<'_>,
    ) -> Result<LoadedScenarios, CommandError> {
        // A flag replaces the values that a file gives to the same path, however each spells it.
        let settings = Vec::from_iter(settings.iter().map(migrate::current_setting));
        let vary = &Vec::from_iter(vary.iter().map(|field| VariedField {
            path: migrate::current_path(&field.path),
            ..field.clone()
        }));
        let found = find_files(testbed, console, &paths)?;
        let has_folder = found.iter().any(|file| !file.is_named);

        let parsed = parse(testbed, found, &settings, vary);
        let parsed = without_unnamed_studies(console, parsed)?;
        let study = study_of(&parsed, &settings, vary)?;

        let loader = GridLoader::new(console, &settings, &study.vary, limit);
        let ValidatedFiles { grids, file_of, invalid } = validate(parsed, loader)?;

        let mut units =
            plan_units(grids).map_err(|error| CommandError::new(Exit::BadFile, error))?;
        // Only the command line can allow a scenario to start a program.
        testbed.require_consent(&units)?;
        add_sources(testbed, &mut units, &file_of);

        let study = (study != Study::default()).then_some(study);
        Ok(LoadedScenarios { units, invalid, set: fixed_values(&settings), study, has_folder })
    }
}

/// Reads and parses each file. No later step opens it again.
fn parse<'a>(
    testbed: &'a Testbed,
    files: Vec<FoundFile>,
    settings: &[Setting],
    vary: &[VariedField],
) -> Vec<ParsedFile<'a>> {
    // The meaning of a file in an older format can depend on the fields that the flags will set, so
    // the parser is told of the varied ones too. An invalid path gets its error at the first point.
    let mut planned = settings.to_vec();
    for field in vary {
        if let Ok(setting) = Setting::new(&field.path, field.values.clone().into()) {
            planned.push(setting);
        }
    }
    let open = |file: FoundFile| ParsedFile { content: file.open(testbed, &planned), file };
    files.into_iter().map(open).collect()
}

/// Leaves out the scenarios with `plots` that were only found in a folder, as they can take hours.
/// One that the user has named must be the only file, because a sweep has only one set of plots.
fn without_unnamed_studies<'a>(
    console: &Console,
    all: Vec<ParsedFile<'a>>,
) -> Result<Vec<ParsedFile<'a>>, CommandError> {
    let mut files = Vec::new();
    let mut skipped = Vec::new();
    let mut named_study = None;
    for ParsedFile { file, content } in all {
        if content.as_ref().is_ok_and(OpenScenario::is_study) {
            if !file.is_named {
                skipped.push(file.path);
                continue;
            }
            named_study.get_or_insert(file.path.clone());
        }
        files.push(ParsedFile { file, content });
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

/// The grid that all files share, and its plots. Only a single file can bring its own.
fn study_of(
    files: &[ParsedFile<'_>],
    settings: &[Setting],
    vary: &[VariedField],
) -> Result<Study, CommandError> {
    let mut study = Study { vary: vary.to_vec(), ..Study::default() };
    if let [only] = files {
        let scenario = only.content.as_ref().map_err(Errors::clone)?;
        study.vary = apply_flags(scenario.varied_fields()?, &fixed_values(settings), vary);
        study.plots = scenario.load_plots(settings)?;
    }
    Ok(study)
}

/// Validates each file at all of its points. Fails if nothing is left to run, or if a flag is
/// wrong.
fn validate(
    files: Vec<ParsedFile<'_>>,
    mut loader: GridLoader<'_>,
) -> Result<ValidatedFiles, CommandError> {
    let mut result = ValidatedFiles::default();
    for ParsedFile { content, .. } in files {
        let scenario = match content {
            Ok(scenario) => scenario,
            Err(errors) => {
                result.invalid.push(errors);
                continue;
            }
        };
        match loader.load(&scenario) {
            Ok(Some(grid)) => {
                // A grid has at least one point, and the loader has refused a name that is taken.
                let (_point, first, _json) = &grid[0];
                result.file_of.insert(first.name.clone(), scenario.file.path().to_owned());
                result.grids.push(grid);
            }
            // The scenario does not apply to the chosen protocol, and the loader has said so.
            Ok(None) => {}
            Err(CommandError::Scenarios(errors)) => result.invalid.extend(errors),
            Err(other) => return Err(other),
        }
    }

    if result.grids.is_empty() && result.invalid.is_empty() {
        let message = "none of these scenarios applies to the protocol";
        return Err(CommandError::new(Exit::NothingRan, message));
    }
    if result.grids.is_empty() || result.invalid.iter().any(Errors::is_command_line) {
        return Err(CommandError::Scenarios(result.invalid));
    }
    Ok(result)
}

/// Tells each unit its file, for the commands that repeat its seeds. The units of one scenario are
/// adjacent, and share that source.
fn add_sources(testbed: &Testbed, units: &mut [Unit], file_of: &BTreeMap<String, PathBuf>) {
    for units in units.chunk_by_mut(|one, next| one.scenario.name == next.scenario.name) {
        let source = Arc::new(testbed.source_of(&file_of[&units[0].scenario.name], units));
        for unit in units {
            unit.source = Some(Arc::clone(&source));
        }
    }
}
