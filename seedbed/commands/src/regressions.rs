//! Failures that a project keeps beside its code, in a folder `seedbed-regressions`. Every sweep
//! replays them first.
//!
//! The folder holds failure files and shrunk scenarios. The `expect` of a shrunk scenario names the
//! violated property. If the folder exists, a sweep adds the shortest failing run of each newly
//! violated property.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use seedbed_scenarios::failure::replay::may_be_fixed;
use seedbed_scenarios::format::{Expect, FileKind};
use seedbed_scenarios::load::Criteria;
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::load::Unit;
use seedbed_scenarios::run::{RunOptions, RunRecord, Verdict};
use seedbed_scenarios::sweep::{SweepPlan, WrittenFailure};

use crate::files::{json_files, read_failure};
use crate::{CommandError, Console, Exit, Testbed};

const FOLDER: &str = "seedbed-regressions";

/// Replays all regression files, and reports those that fail again or are invalid. Returns the
/// violated properties and the exit code.
pub fn replay_all(
    testbed: &Testbed,
    console: &Console,
) -> Result<(BTreeSet<String>, Exit), CommandError> {
    let folder = Path::new(FOLDER);
    let (mut violated, mut exit) = (BTreeSet::new(), Exit::Success);
    if !folder.is_dir() {
        return Ok((violated, exit));
    }
    let files = json_files(folder).map_err(CommandError::disk(folder))?;
    for path in &files {
        let replayed =
            replay(path, testbed, console).map_err(|error| exit = exit.or(console.report(error)));
        if let Ok(Some(record)) = replayed {
            exit = exit.or(Exit::Violated);
            let message = record.message.unwrap_or_default();
            console.print_stderr(&format!("{} fails again: {message}\n", path.display()));
            violated.extend(record.property.into_iter().chain(record.also));
        }
    }
    if exit == Exit::Success && !files.is_empty() {
        console.print_stderr(&format!("regressions: {} replayed, none fails again\n", files.len()));
    }
    Ok((violated, exit))
}

/// Copies the shortest failure of each property into the folder. Skips `known` properties. Also
/// skips expected violations, because planted bugs are never fixed.
pub fn keep_new(
    known: &BTreeSet<String>,
    plan: &SweepPlan,
    written: &[WrittenFailure],
    console: &Console,
) -> Result<(), CommandError> {
    let folder = Path::new(FOLDER);
    if !folder.is_dir() {
        return Ok(());
    }
    let mut known = known.clone();
    let mut written: Vec<&WrittenFailure> = written.iter().collect();
    written.sort_by_key(|written| written.report.failure.event);
    for WrittenFailure { path, job, report } in written {
        // Use the unit's scenario, not the file, because `--set` and `--vary` may plant a bug.
        let criteria = Criteria::of(&plan.units[job.unit].scenario);
        let is_expected = criteria.planted
            || criteria.expects_violation()
            || criteria.is_known(&report.failure.signature);
        if is_expected
            || report.failure.is_too_slow()
            || !known.insert(report.failure.property.clone())
        {
            continue;
        }
        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        let signature = report.failure.signature.replace('/', "-");
        let target = folder.join(format!("{stem}-{signature}.json"));
        fs::copy(path, &target).map_err(CommandError::disk(&target))?;
        console.print_stderr(&format!("saved {}\n", target.display()));
    }
    Ok(())
}

/// Replays a regression file. Returns the first run that violates its property again.
fn replay(
    path: &Path,
    testbed: &Testbed,
    console: &Console,
) -> Result<Option<RunRecord>, CommandError> {
    let run = |unit: &Unit, seed| testbed.run(unit, seed, &RunOptions::default()).record;
    if FileKind::of_file(path) != Some(FileKind::Scenario) {
        let failure = read_failure(path)?;
        let unit = testbed.unit_of_failure(path, &failure)?;
        let output = testbed.run(&unit, failure.seed, &RunOptions::default());
        if output.record.violates(&failure.property) {
            return Ok(Some(output.record));
        }
        if may_be_fixed(&failure, &output) {
            return Ok(None);
        }
        let message = format!(
            "{}: the run differs, but no change of the program explains it\n  \
             help: `replay` names the changed inputs",
            path.display()
        );
        return Err(CommandError::new(Exit::Unproven, message));
    }
    for unit in testbed.load_units(path, &[], &|text| console.print_stderr(text))? {
        let records = |count| (0..count).map(|seed| run(&unit, seed));
        let found = match &unit.scenario.expect {
            // Without a text, it also counts if the run violated another property first.
            Expect::Violation(expected) if expected.message_contains.is_none() => {
                records(expected.within_seeds).find(|record| record.violates(&expected.property))
            }
            Expect::Violation(expected) => {
                records(expected.within_seeds).find(|record| record.shows(expected))
            }
            Expect::Pass => {
                records(unit.criteria.own_seeds()).find(|record| record.verdict == Verdict::Fail)
            }
        };
        if found.is_some() {
            return Ok(found);
        }
    }
    Ok(None)
}
