//! Tests one mutant with generated sweeps.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use std::sync::Mutex;

use anyhow::{Result, bail};
use clap::{Args, value_parser};
use serde::{Deserialize, Serialize};
use xshell::cmd;

use super::checkout::Programs;
use crate::results::{Exit, RunRecord, Verdict, list_protocols, read_records};

/// An endless loop that allocates must not exhaust the machine.
const MEMORY_KIB_MAX: u64 = 4 << 20;
/// A run that reaches its limit of events, or the budget of a checker, ends within this CPU time.
const STUCK_SECONDS: u64 = 60;

#[derive(Args, Clone, Copy)]
pub struct Budget {
    /// The most seeds for one mutant. The protocols that run its code share them.
    #[arg(long, default_value_t = 2000, value_parser = value_parser!(u64).range(10..=1_000_000))]
    pub seeds: u64,
    /// The most CPU time for those seeds.
    #[arg(long, default_value_t = 30, value_parser = value_parser!(u64).range(10..))]
    pub cpu_seconds: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// The mutant does not compile.
    Unviable,
    /// The seed fails with the mutant, and not without it.
    Failed {
        protocol: String,
        seed: u64,
        property: String,
    },
    /// A handler never returns: it loops, or exhausts the stack or the memory.
    Stuck {
        protocol: String,
        seed: u64,
    },
    /// The seed also fails without the mutant.
    HealthyFails {
        protocol: String,
        seed: u64,
    },
    Survived(Survival),
}

/// The numbers of a survivor's runs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Survival {
    pub runs: u64,
    /// The runs that are unknown.
    pub unknown: u64,
    /// The runs whose digests differ from those of the healthy protocol.
    pub changed: u64,
}

pub struct Trials {
    budget: Budget,
    first_seed: u64,
    /// The digests of each healthy protocol, from `first_seed` on, as far as survivors needed them.
    healthy_digests: Mutex<BTreeMap<String, Vec<String>>>,
}

impl Trials {
    pub fn new(budget: Budget, first_seed: u64) -> Trials {
        Trials { budget, first_seed, healthy_digests: Mutex::default() }
    }

    /// Sweeps the named protocols, or all protocols of the program if `only` is empty.
    pub fn run(&self, programs: &Programs, only: &[&str]) -> Result<Outcome> {
        let protocols = match only {
            [] => list_protocols(&crate::shell()?, &programs.healthy)?,
            _ => only.iter().map(ToString::to_string).collect(),
        };
        let shares = protocols.len() as u64;
        let seeds = self.first_seed..self.first_seed + self.budget.seeds / shares;
        let cpu_seconds = self.budget.cpu_seconds / shares;

        let mut sweeps = Vec::new();
        for protocol in &protocols {
            let runs = sweep(&programs.mutated, protocol, seeds.clone(), cpu_seconds)?;
            if let Some(outcome) = find_failure(programs, protocol, &runs, seeds.clone())? {
                return Ok(outcome);
            }
            sweeps.push(runs);
        }

        let mut survival = Survival::default();
        for (protocol, runs) in protocols.iter().zip(sweeps) {
            let healthy = self.healthy_digests(&programs.healthy, protocol, runs.len())?;
            for (index, run) in runs.iter().enumerate() {
                survival.runs += 1;
                if run.verdict != Verdict::Pass {
                    survival.unknown += 1;
                }
                if healthy.get(index).is_some_and(|digest| *digest != run.digest) {
                    survival.changed += 1;
                }
            }
        }
        Ok(Outcome::Survived(survival))
    }

    /// The digests of the first `count` seeds, or of fewer if the CPU time ends.
    fn healthy_digests(&self, program: &Path, protocol: &str, count: usize) -> Result<Vec<String>> {
        let mut by_protocol = self.healthy_digests.lock().expect("no worker panics");
        let digests = by_protocol.entry(protocol.to_owned()).or_default();
        if digests.len() < count {
            let seeds = self.first_seed + digests.len() as u64..self.first_seed + count as u64;
            let runs = sweep(program, protocol, seeds, self.budget.cpu_seconds)?;
            digests.extend(runs.into_iter().map(|run| run.digest));
        }
        Ok(digests.clone())
    }
}

/// Judges the `runs` that a sweep of `seeds` has finished. Returns `None` if the mutant survived.
fn find_failure(
    programs: &Programs,
    protocol: &str,
    runs: &[RunRecord],
    mut seeds: Range<u64>,
) -> Result<Option<Outcome>> {
    let run_alone = |program: &Path, seed| sweep(program, protocol, seed..seed + 1, STUCK_SECONDS);
    let protocol = protocol.to_owned();
    let failure = runs.iter().find(|run| run.verdict == Verdict::Fail);
    let seed = match (failure, seeds.nth(runs.len())) {
        (Some(run), _) => run.seed,
        // A limit ended the sweep during this seed, which is usually an ordinary one.
        (None, Some(seed)) if run_alone(&programs.mutated, seed)?.is_empty() => seed,
        (None, _) => return Ok(None),
    };
    if run_alone(&programs.healthy, seed)?.pop().is_none_or(|run| run.verdict == Verdict::Fail) {
        return Ok(Some(Outcome::HealthyFails { protocol, seed }));
    }
    Ok(Some(match failure {
        Some(run) => {
            Outcome::Failed { protocol, seed, property: run.property.clone().unwrap_or_default() }
        }
        None => Outcome::Stuck { protocol, seed },
    }))
}

/// Runs the seeds in order, until one fails or a limit kills the process. Returns their records.
fn sweep(
    program: &Path,
    protocol: &str,
    seeds: Range<u64>,
    cpu_seconds: u64,
) -> Result<Vec<RunRecord>> {
    let shell = crate::shell()?;
    let out = tempfile::tempdir()?;
    let limits = format!("ulimit -c 0 -t {cpu_seconds} -v {MEMORY_KIB_MAX} && exec \"$0\" \"$@\"");
    let seeds = format!("{seeds:?}");
    let sweep =
        cmd!(shell, "bash -c {limits} {program} sweep --protocol {protocol} --seeds {seeds}");
    let sweep = sweep.args(["--jobs", "1", "--fail-fast", "--out"]).arg(out.path());
    let output = sweep.ignore_status().output()?;
    let verdict_codes = [Exit::Success, Exit::Unknown, Exit::Violated].map(|exit| exit as i32);
    if output.status.code().is_some_and(|code| !verdict_codes.contains(&code)) {
        let errors = String::from_utf8_lossy(&output.stderr);
        bail!("the sweep of {protocol} ended with {}:\n{errors}", output.status);
    }
    read_records(out.path())
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    /// Replaces a family's program. `action` runs at seed 3, and may set `verdict` or `digest`.
    fn program(action: &str) -> tempfile::TempPath {
        let script = format!(
            r#"#!/bin/bash
            exec > "${{10}}/results.part.jsonl"
            echo header
            for ((seed = ${{5%..*}}; seed < ${{5#*..}}; seed++)); do
                verdict=pass digest=same
                if [ $seed = 3 ]; then {action}; fi
                printf '{{"scenario":"","seed":%d,"verdict":"%s","digest":"%s"}}\n' \
                    $seed $verdict $digest
            done"#
        );
        // If this process wrote the file, a child of another test could keep it busy.
        let file = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        let shell = crate::shell().unwrap();
        cmd!(shell, "install /dev/stdin {file}").stdin(script).quiet().run().unwrap();
        file
    }

    fn trial(healthy: &str, mutated: &str) -> Result<Outcome> {
        let healthy = program(healthy);
        let programs = Programs { healthy: healthy.to_path_buf(), mutated: program(mutated) };
        Trials::new(Budget { seeds: 10, cpu_seconds: 10 }, 0).run(&programs, &["raft"])
    }

    #[test]
    fn a_failure_counts_only_if_the_healthy_protocol_lacks_it() {
        assert!(matches!(trial("true", "verdict=fail"), Ok(Outcome::Failed { seed: 3, .. })));
        assert!(matches!(trial("verdict=fail", "verdict=fail"), Ok(Outcome::HealthyFails { .. })));
    }

    #[test]
    fn an_unknown_run_does_not_find_a_mutant() {
        let outcome = trial("true", "verdict=unknown digest=other").unwrap();
        assert_eq!(outcome, Outcome::Survived(Survival { runs: 10, unknown: 1, changed: 1 }));
    }

    #[test]
    fn a_seed_is_stuck_only_if_it_does_not_end_on_its_own() {
        assert!(matches!(trial("true", "kill -9 $$"), Ok(Outcome::Stuck { seed: 3, .. })));
        let out_of_time = trial("true", "[ $5 = 3..4 ] || kill -9 $$");
        assert!(matches!(out_of_time, Ok(Outcome::Survived(Survival { runs: 3, .. }))));
    }

    #[test]
    fn an_interrupted_sweep_has_no_outcome() {
        assert!(trial("true", "exit 130").is_err());
    }
}
