//! Saves each outcome, so that an interrupted task can resume, and prints the score.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use anyhow::{Result, ensure};

use super::checkout::Mutant;
use super::trial::{Outcome, Survival};
use crate::results::read_json;

pub struct Journal {
    file: PathBuf,
    /// By the name of the mutant.
    outcomes: Mutex<BTreeMap<String, Outcome>>,
}

/// The tested mutants of one group.
pub struct Sample {
    group: String,
    /// The number of mutants from which the sample was taken.
    population: usize,
    outcomes: BTreeMap<String, Outcome>,
}

impl Journal {
    pub fn open(file: &Path) -> Result<Journal> {
        let outcomes = if file.exists() { read_json(file)? } else { BTreeMap::new() };
        eprintln!("{} has {} outcomes so far", file.display(), outcomes.len());
        Ok(Journal { file: file.to_owned(), outcomes: Mutex::new(outcomes) })
    }

    pub fn outcome(&self, mutant: &str) -> Option<Outcome> {
        self.outcomes.lock().expect("no worker panics").get(mutant).cloned()
    }

    pub fn record(&self, mutant: &str, outcome: Outcome) -> Result<()> {
        eprintln!("{mutant}: {}", describe(&outcome));
        let mut outcomes = self.outcomes.lock().expect("no worker panics");
        outcomes.insert(mutant.to_owned(), outcome);
        // An interruption leaves either the old file or the new one.
        let new_file = self.file.with_extension("new");
        fs::write(&new_file, serde_json::to_string_pretty(&*outcomes)?)?;
        Ok(fs::rename(new_file, &self.file)?)
    }

    /// The outcomes of the first `count` candidates that compile.
    pub fn sample(&self, group: &str, candidates: &[Mutant], count: usize) -> Sample {
        let with_outcome =
            |mutant: &Mutant| Some((mutant.name.clone(), self.outcome(&mutant.name)?));
        let tested = candidates.iter().map_while(with_outcome);
        let outcomes = tested.filter(|(_, outcome)| *outcome != Outcome::Unviable).take(count);
        Sample {
            group: group.to_owned(),
            population: candidates.len(),
            outcomes: outcomes.collect(),
        }
    }
}

fn is_found(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Failed { .. } | Outcome::Stuck { .. })
}

fn describe(outcome: &Outcome) -> String {
    match outcome {
        Outcome::Unviable => "does not compile".to_owned(),
        Outcome::Failed { protocol, seed, property } => {
            format!("found: seed {seed} of {protocol} violates {property}")
        }
        Outcome::Stuck { protocol, seed } => format!("found: seed {seed} of {protocol} never ends"),
        Outcome::HealthyFails { protocol, seed } => {
            format!("NO RESULT: seed {seed} of {protocol} fails or times out without the mutant")
        }
        Outcome::Survived(Survival { runs, unknown, changed }) => {
            format!("SURVIVED {runs} runs ({changed} changed, {unknown} unknown)")
        }
    }
}

/// Prints a table of the groups, and a line for each survivor. Fails if a healthy protocol failed.
pub fn print_score(samples: &[Sample]) -> Result<()> {
    println!("| group | mutants | tested | found |\n|---|---|---|---|");
    for Sample { group, population, outcomes } in samples {
        let found = outcomes.values().filter(|outcome| is_found(outcome)).count();
        println!("| {group} | {population} | {} | {found} |", outcomes.len());
    }
    let all = samples.iter().flat_map(|sample| &sample.outcomes);
    let (found, others): (Vec<_>, Vec<_>) = all.partition(|(_, outcome)| is_found(outcome));
    println!("\nThe sweeps found {} of {} mutants.\n", found.len(), found.len() + others.len());
    for (mutant, outcome) in &others {
        println!("- {mutant}: {}", describe(outcome));
    }
    let is_complete = others.iter().all(|(_, outcome)| matches!(outcome, Outcome::Survived(_)));
    ensure!(is_complete, "a healthy protocol fails: fix it, and take a new sample");
    Ok(())
}

#[test]
fn an_outcome_outlasts_the_task() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("journal.json");
    Journal::open(&file).unwrap().record("first", Outcome::Unviable).unwrap();
    let resumed = Journal::open(&file).unwrap();
    assert_eq!(resumed.outcome("first"), Some(Outcome::Unviable));
    assert_eq!(resumed.outcome("second"), None);
}
