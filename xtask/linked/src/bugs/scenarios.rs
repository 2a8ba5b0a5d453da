//! Finds the scenarios of planted bugs, and their first failures.

use std::path::{Path, PathBuf};

use anyhow::{Result, bail};
use seedbed_scenarios::failure::{Build, Failure, FailureReport};
use seedbed_scenarios::format::{Expect, load};
use seedbed_scenarios::load::{RegistryRunner, Runner, ScenarioLoader};
use seedbed_scenarios::run::RunOptions;
use walkdir::WalkDir;

/// A scenario that plants a bug.
pub struct BugScenario {
    /// Its name, such as `raft/bugs/stale-vote-counted`.
    pub name: String,
    pub file: PathBuf,
}

/// The scenarios whose name begins with one of `prefixes`, in order. No prefix selects all.
pub fn bug_scenarios(prefixes: &[String]) -> Result<Vec<BugScenario>> {
    let library = super::library();
    let mut found = Vec::new();
    for entry in WalkDir::new(&library).sort_by_file_name() {
        let file = entry?.into_path();
        let inside = file.strip_prefix(&library)?;
        let name = inside.with_extension("").display().to_string();
        let is_bug = file.is_file() && inside.iter().nth(1).is_some_and(|folder| folder == "bugs");
        let is_selected =
            prefixes.is_empty() || prefixes.iter().any(|prefix| name.starts_with(prefix.as_str()));
        if is_bug && is_selected {
            found.push(BugScenario { name, file });
        }
    }
    for prefix in prefixes {
        if !found.iter().any(|bug| bug.name.starts_with(prefix.as_str())) {
            bail!("no scenario starts with `{prefix}`: use a name like `raft/bugs/commit-by-half`");
        }
    }
    Ok(found)
}

/// Tries seeds until one violates the expected property, and returns that failure.
pub fn first_failure(runner: &RegistryRunner, file: &Path) -> Option<Failure> {
    let loaded = load(file, &[], &runner.catalog).expect("a valid scenario");
    let Expect::Violation(expected) = &loaded.scenario.expect else {
        return None;
    };
    let protocol = loaded.scenario.protocol.names().next()?.to_owned();
    let unit = runner.prepare(loaded.document.value(), &protocol)?;
    let mut runs =
        (0..expected.within_seeds).map(|seed| runner.run(&unit, seed, &RunOptions::default()));
    let output = runs.find(|output| output.record.shows(expected))?;
    // Shrinking needs neither the digests nor the build.
    let build = Build {
        version: String::new(),
        commit: String::new(),
        stream_layout: 0,
        executable: String::new(),
    };
    Some(FailureReport::of(&unit, output.record.seed, &output, &build).failure)
}
