//! Failures that a project keeps beside its code, in a folder `seedbed-regressions`. Every sweep
//! replays them first.
//!
//! The folder holds failure files, and shrunk scenarios, whose `expect` names the property that
//! they violated. If the folder exists, a sweep adds the shortest run for each property that it
//! finds violated and that no file there violates already.

use std::collections::BTreeSet;
use std::fs;
use std::ops::RangeInclusive;
use std::path::Path;

use seedbed_scenarios::format::Expect;
use seedbed_scenarios::run::{RunOptions, RunRecord, Verdict};
use seedbed_scenarios::sweep::{Plan, Runs, Standard, Unit, Written};

use crate::commands::replay::{is_scenario, read_failure};
use crate::files::json_files;
use crate::{Console, Exit, Halt, Laboratory};

const FOLDER: &str = "seedbed-regressions";

/// Replays all files, reports those that fail again or are invalid, and returns the violated
/// properties with the exit code.
pub fn replay_all(
    laboratory: &Laboratory,
    console: &Console,
) -> Result<(BTreeSet<String>, Exit), Halt> {
    let folder = Path::new(FOLDER);
    let (mut violated, mut exit) = (BTreeSet::new(), Exit::Fine);
    if !folder.is_dir() {
        return Ok((violated, exit));
    }
    let files = json_files(folder).map_err(Halt::disk(folder))?;
    for path in &files {
        let replayed =
            replay(path, laboratory).map_err(|halt| exit = exit.or(halt.report(console)));
        if let Ok(Some(record)) = replayed {
            exit = exit.or(Exit::Violated);
            let message = record.message.unwrap_or_default();
            console.complain(&format!("{} fails again: {message}\n", path.display()));
            violated.extend(record.property.into_iter().chain(record.also));
        }
    }
    if exit == Exit::Fine && !files.is_empty() {
        console.complain(&format!("regressions: {} replayed, none fails again\n", files.len()));
    }
    Ok((violated, exit))
}

/// Copies the shortest failure of each property into the folder, except `known` properties and
/// expected violations: planted bugs are never fixed.
pub fn keep_new(
    known: &BTreeSet<String>,
    plan: &Plan,
    written: &[Written],
    console: &Console,
) -> Result<(), Halt> {
    let folder = Path::new(FOLDER);
    if !folder.is_dir() {
        return Ok(());
    }
    let mut known = known.clone();
    let mut written: Vec<&Written> = written.iter().collect();
    written.sort_by_key(|written| written.study.failure.event);
    for Written { path, job, study } in written {
        // `--set` and `--vary` may plant a bug, so this looks at the scenario of the unit.
        let standard = Standard::of(&plan.units[job.unit].scenario);
        let is_expected = standard.planted || standard.expects_violation();
        if is_expected || !known.insert(study.failure.property.clone()) {
            continue;
        }
        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        let signature = study.failure.signature.replace('/', "-");
        let target = folder.join(format!("{stem}-{signature}.json"));
        fs::copy(path, &target).map_err(Halt::disk(&target))?;
        console.complain(&format!("kept {}\n", target.display()));
    }
    Ok(())
}

/// The first run that violates again what a file is kept for.
fn replay(path: &Path, laboratory: &Laboratory) -> Result<Option<RunRecord>, Halt> {
    let search = |unit: &Unit, seeds: RangeInclusive<u64>, property: Option<&String>| {
        let runs = seeds.map(|seed| laboratory.run(unit, seed, &RunOptions::default()));
        let is_violated = |record: &RunRecord| {
            property.map_or(record.verdict == Verdict::Fail, |property| record.violates(property))
        };
        runs.map(|output| output.record).find(is_violated)
    };
    if !is_scenario(path) {
        let failure = read_failure(path, "")?;
        let unit = laboratory.unit_of_failure(path, &failure)?;
        return Ok(search(&unit, failure.seed..=failure.seed, Some(&failure.property)));
    }
    for unit in laboratory.load_units(path, &[])? {
        let (count, property) = match &unit.scenario.expect {
            Expect::Violation(expected) => (expected.within_seeds, Some(&expected.property)),
            _ => (unit.standard.own_seeds(), None),
        };
        let found = search(&unit, 0..=count - 1, property);
        if found.is_some() {
            return Ok(found);
        }
    }
    Ok(None)
}
