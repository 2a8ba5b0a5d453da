//! Chooses the units that run, and their seeds.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use anyhow::Result;

use super::record::{Entry, Pass, Record};
use super::unit::Unit;

const SEEDS_PER_PASS: u64 = 1_000_000;

/// The first of a million seeds. The number of the pass keeps two passes on one commit apart.
pub fn first_seed(commit: &str, pass: usize) -> Result<u64> {
    // Seven digits keep all seeds exact in JavaScript.
    let hash = u64::from_str_radix(commit.get(..7).unwrap_or(commit), 16)?;
    Ok((hash + pass as u64) * SEEDS_PER_PASS)
}

/// A unit that has failed keeps its seeds until it passes. Fresh ones could hide the failure.
pub fn seed_for(unit: &Unit, record: &Record, fresh: u64) -> u64 {
    let failure = record.units.get(&unit.name).filter(|entry| entry.has_failed());
    failure.and_then(|entry| entry.first_seed).unwrap_or(fresh)
}

/// The open pass, or else the next one.
pub fn current_pass(units: &[Unit], record: &Record, head: &str) -> Pass {
    if let Some(mut pass) = record.open_pass.clone() {
        pass.pending.retain(|name| units.iter().any(|unit| unit.name == *name));
        return pass;
    }
    let number = record.finished_pass.as_ref().map_or(1, |pass| pass.number + 1);
    new_pass(units, record, head, number)
}

/// A pass has the units whose turn it is, and all failed ones.
pub fn new_pass(units: &[Unit], record: &Record, head: &str, number: usize) -> Pass {
    let has_failed = |unit: &Unit| record.units.get(&unit.name).is_some_and(Entry::has_failed);
    let due = units.iter().filter(|unit| unit.turn.is_in(number) || has_failed(unit));
    let pending = due.map(|unit| unit.name.clone()).collect();
    Pass { number, commit: head.to_owned(), build_minutes: 0.0, unit_minutes: 0.0, pending }
}

/// The planned minutes of these units, with their builds from nothing.
pub fn planned_minutes(units: &[&Unit]) -> f64 {
    let builds = BTreeSet::from_iter(units.iter().flat_map(|unit| &unit.builds));
    let build_minutes: f64 = builds.iter().map(|build| build.minutes()).sum();
    build_minutes + units.iter().map(|unit| unit.minutes).sum::<f64>()
}

/// The most urgent comes first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Urgency {
    Failed,
    NeverRun,
    Passed { changed_subjects: Reverse<usize>, started: u64 },
}

/// Orders the units for an audit with a time limit. `changes` gives the files since a commit.
pub fn by_urgency<'a>(
    mut units: Vec<&'a Unit>,
    record: &Record,
    changes: impl Fn(&str) -> Option<Vec<String>>,
) -> Vec<&'a Unit> {
    units.sort_by_cached_key(|unit| {
        let Some(entry) = record.units.get(&unit.name) else { return Urgency::NeverRun };
        if entry.has_failed() {
            return Urgency::Failed;
        }
        let is_subject = |file: &&String| unit.subjects.iter().any(|path| file.starts_with(path));
        let Some(files) = changes(&entry.commit) else { return Urgency::NeverRun };
        // A change counts less for a unit that is only a slice, or that is too long for each pass.
        let count = files.iter().filter(is_subject).count().div_ceil(unit.turn.period);
        Urgency::Passed { changed_subjects: Reverse(count), started: entry.started }
    });
    units
}
