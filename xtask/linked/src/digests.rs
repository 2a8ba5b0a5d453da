//! The digest of seed 0 of each built-in scenario, as recorded in `scenarios/library.digests`.
//!
//! A changed digest voids the failure files that users have kept, so a change must be deliberate.
//! The same file shows that builds for other machines, and debug builds, make the same runs.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow, ensure};
use clap::Args;
use seedbed_scenarios::RunPlan;
use seedbed_scenarios::format::{LoadedScenario, load_from};
use seedbed_scenarios::load::library::ROOT;
use seedbed_scenarios::run::RunOptions;

use crate::parallel::on_all_cores;

const FILE: &str = "scenarios/library.digests";
const HEADER: &str =
    "# The digest of seed 0 of each scenario and protocol. `cargo xtask digests` checks them.\n";

/// Digests by `scenario protocol`.
type Digests = BTreeMap<String, String>;

#[derive(Args)]
pub struct DigestsArgs {
    /// Checks only the scenarios whose name contains this text, such as `raft/` or `quickstart`.
    #[arg(default_value = "")]
    part: String,
    /// Records the digests of all scenarios, in place of checking them.
    #[arg(long, conflicts_with = "part")]
    record: bool,
    /// Records only the digests of new scenarios, and checks the others.
    #[arg(long, conflicts_with_all = ["part", "record"])]
    record_new: bool,
}

impl DigestsArgs {
    pub fn run(&self) -> Result<()> {
        if self.record {
            return write(&measure("")?);
        }
        if self.record_new {
            return record_new();
        }
        let mut recorded = read()?;
        recorded.retain(|run, _| run.split(' ').next().unwrap_or_default().contains(&self.part));
        let measured = measure(&self.part)?;
        ensure!(!measured.is_empty(), "no scenario's name contains `{}`", self.part);
        ensure_equal(&recorded, &measured)?;
        println!("{} digests are as recorded", measured.len());
        Ok(())
    }
}

/// Records the digests of new scenarios, and drops those of deleted ones.
///
/// Fails if a recorded digest has changed, so that a routine `bless` cannot hide that.
fn record_new() -> Result<()> {
    let (mut recorded, measured) = (read()?, measure("")?);
    recorded.retain(|run, _| measured.contains_key(run));
    let mut known = measured.clone();
    known.retain(|run, _| recorded.contains_key(run));
    ensure_equal(&recorded, &known)?;
    write(&measured)
}

fn ensure_equal(recorded: &Digests, measured: &Digests) -> Result<()> {
    let changes = differences(recorded, measured);
    ensure!(
        changes.is_empty(),
        "{}\n{} of {} digests differ. If that is intended, run `cargo xtask digests --record`, \
         and give the reason in CHANGELOG.md.",
        changes.join("\n"),
        changes.len(),
        measured.len()
    );
    Ok(())
}

fn write(measured: &Digests) -> Result<()> {
    let lines: String = measured.iter().map(|(run, digest)| format!("{run} {digest}\n")).collect();
    Ok(fs::write(path(), format!("{HEADER}{lines}"))?)
}

fn path() -> PathBuf {
    crate::root().join(FILE)
}

fn read() -> Result<Digests> {
    let text = fs::read_to_string(path())?;
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    let pairs = lines.filter_map(|line| line.rsplit_once(' '));
    Ok(pairs.map(|(run, digest)| (run.to_owned(), digest.to_owned())).collect())
}

/// Runs the scenarios whose name contains `part`.
fn measure(part: &str) -> Result<Digests> {
    let registry = crate::registry();
    let (files, catalog) = (registry.files(Vec::new()), registry.catalog());
    let mut plans: Vec<RunPlan> = Vec::new();
    for file in files.library.files_below(Path::new(ROOT)) {
        let LoadedScenario { scenario, document, .. } =
            load_from(&files, &file, &[], &catalog).map_err(|error| anyhow!("{error}"))?;
        // As in the sweep of a folder, studies are left out.
        if document.plots.is_none() && scenario.name.contains(part) {
            plans.extend(registry.plans(&scenario).map_err(|error| anyhow!("{error:?}"))?);
        }
    }
    let mut digests = Digests::new();
    on_all_cores(
        &plans,
        |plan| plan.run(0, &RunOptions::default()).record,
        |_, record| {
            digests.insert(
                format!("{} {}", record.scenario, record.protocol),
                record.digest.to_string(),
            );
        },
    );
    Ok(digests)
}

/// One line for each run whose digest is changed, new or gone.
fn differences(recorded: &Digests, measured: &Digests) -> Vec<String> {
    let runs: BTreeSet<&String> = recorded.keys().chain(measured.keys()).collect();
    let mut lines = Vec::new();
    for run in runs {
        let old = recorded.get(run).map_or("none", String::as_str);
        let new = measured.get(run).map_or("none", String::as_str);
        if old != new {
            lines.push(format!("{run}: recorded {old}, now {new}"));
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_new_and_missing_digests_are_reported() {
        let digests = |pairs: [(&str, &str); 3]| {
            Digests::from(pairs.map(|(run, digest)| (run.to_owned(), digest.to_owned())))
        };
        let recorded = digests([("same", "1"), ("changed", "2"), ("gone", "3")]);
        let measured = digests([("same", "1"), ("changed", "4"), ("new", "5")]);
        let expected = [
            "changed: recorded 2, now 4",
            "gone: recorded 3, now none",
            "new: recorded none, now 5",
        ];
        assert_eq!(differences(&recorded, &measured), expected);
    }
}
