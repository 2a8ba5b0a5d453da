//! Long sweeps of the built-in protocols. The files of their failures stay in `target/long`.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use xshell::{Shell, cmd};

use crate::results::{
    Exit, Summary, Verdict, check_sweep, expect_exit, list_protocols, read_json, read_records,
};
use crate::{cargo, clock, tools};

const SEEDS_PER_DAY: u64 = 1_000_000;

pub fn sweep_family(shell: &Shell, family: &str, time: &str, options: &[&str]) -> Result<()> {
    let seedbed = cargo::build_seedbed(shell)?;
    // The two steps of a family must not overwrite each other's failures.
    let out = crate::root().join(format!("target/long/{family}{}", options.concat()));
    shell.remove_path(&out)?;
    let sweep = cmd!(shell, "{seedbed} sweep builtin:/{family} --for {time} --out {out}");
    let status = Command::from(sweep.args(options)).status()?;
    let page = out.join("index.html").display().to_string();
    let is_unproven = status.code() == Some(Exit::Unproven as i32);
    ensure!(status.success() || is_unproven, "the sweep failed with {status}: see {page}");

    let summary: Summary = read_json(&out.join("summary.json"))?;
    // The suites generate their scenarios, so a sweep accepts rare unknown runs there.
    let is_decided =
        summary.unknown == 0 || (family == "suites" && accepts_unknown(&summary, &out)?);
    ensure!(is_decided, "some verdicts are unknown: see {page}");
    let idle = summary.units.iter().filter(|unit| unit.runs == 0);
    let idle: Vec<&str> = idle.map(|unit| unit.scenario.as_str()).collect();
    ensure!(idle.is_empty(), "{} did not run: allow more than {time}", idle.join(", "));
    Ok(())
}

/// Whether each scenario with an unknown run still met its criteria.
fn accepts_unknown(summary: &Summary, out: &Path) -> Result<bool> {
    let mut unknown = read_records(out)?.into_iter().filter(|run| run.verdict == Verdict::Unknown);
    Ok(unknown.all(|run| summary.as_expected.get(&run.scenario) == Some(&true)))
}

/// Each protocol must pass and reach all its parts. The sweep itself fails at 2 % unknown runs.
pub fn sweep_generated(shell: &Shell, count: u64, protocols: &[String]) -> Result<()> {
    let seedbed = cargo::build_seedbed(shell)?;
    let protocols =
        if protocols.is_empty() { &list_protocols(shell, &seedbed)? } else { protocols };
    let first = clock::days_since_1970() * SEEDS_PER_DAY;
    let seeds = format!("{first}..{}", first + count);
    let mut failed = Vec::new();
    for name in protocols {
        let sweep =
            cmd!(shell, "{seedbed} sweep --protocol {name} --seeds {seeds} --require-reached");
        if sweep
            .args(["--overwrite", "--out", &format!("target/long/generated/{name}")])
            .run()
            .is_err()
        {
            failed.push(name.as_str());
        }
    }
    ensure!(failed.is_empty(), "these protocols did not pass: {}", failed.join(", "));
    Ok(())
}

/// A sweep of generated scenarios runs each of them once. This step runs each with many seeds.
pub fn sweep_reseeded(
    shell: &Shell,
    scenarios: u64,
    protocols: &[String],
    first: Option<u64>,
) -> Result<()> {
    let seedbed = cargo::build_seedbed(shell)?;
    let protocols =
        if protocols.is_empty() { &list_protocols(shell, &seedbed)? } else { protocols };
    let first = first.unwrap_or(clock::days_since_1970() * SEEDS_PER_DAY);
    let mut failed = Vec::new();
    for name in protocols {
        let folder = crate::root().join("target/long/reseeded").join(name);
        shell.remove_path(&folder)?;
        for seed in first..first + scenarios {
            let scenario = generate_scenario(shell, &seedbed, name, seed)?;
            shell.write_file(folder.join(format!("scenarios/{seed}.json")), scenario)?;
        }
        if let Err(error) = sweep_saved_scenarios(shell, &seedbed, &folder) {
            failed.push(format!("{name}: {error}: see {}", folder.display()));
        }
    }
    ensure!(failed.is_empty(), "these protocols did not pass:\n{}", failed.join("\n"));
    Ok(())
}

/// The scenario that a seed generates, as the text of a file.
fn generate_scenario(shell: &Shell, seedbed: &Path, protocol: &str, seed: u64) -> Result<String> {
    let seed = seed.to_string();
    let run = cmd!(shell, "{seedbed} run --protocol {protocol} --seed {seed} --until 1ns -v");
    let output = expect_exit(run, Exit::Unproven)?;
    // The scenario is the first JSON object of the output.
    let start = output.find('{').context("`run -v` printed no scenario")?;
    let mut reader = serde_json::Deserializer::from_str(&output[start..]);
    let mut scenario = serde_json::Value::deserialize(&mut reader)?;
    scenario["name"] = format!("{protocol}/generated-{seed}").into();
    Ok(format!("{scenario:#}\n"))
}

fn sweep_saved_scenarios(shell: &Shell, seedbed: &Path, folder: &Path) -> Result<()> {
    let out = folder.join("results");
    let sweep = cmd!(shell, "{seedbed} sweep {folder}/scenarios --seeds 30 --out {out}");
    let status = Command::from(sweep).status()?;
    let is_unproven = status.code() == Some(Exit::Unproven as i32);
    ensure!(status.success() || is_unproven, "the sweep failed with {status}");
    // A rare scenario gives a check nothing to judge. All of its seeds may then be unknown.
    let Summary { seeds, pass, .. } = read_json(&out.join("summary.json"))?;
    ensure!(pass * 5 >= seeds * 4, "only {pass} of {seeds} runs pass, but 80 % must");
    Ok(())
}

pub fn sweep_library(shell: &Shell) -> Result<()> {
    let seedbed = cargo::build_seedbed(shell)?;
    let scenarios = "examples/own-protocol/scenarios";
    check_sweep(cmd!(shell, "cargo run --quiet --bin own-protocol -- sweep {scenarios}"))?;

    let scratch = tempfile::tempdir()?;
    shell.change_dir(scratch.path());
    cmd!(shell, "{seedbed} validate builtin:").run()?;
    check_sweep(cmd!(shell, "{seedbed} sweep builtin:"))?;
    Ok(cmd!(shell, "{seedbed} sweep raft/storm --seeds 20 --check-determinism").run()?)
}

pub fn sweep_on_machines(shell: &Shell) -> Result<()> {
    let seedbed = cargo::build_seedbed(shell)?;
    let launcher = if tools::is_root(shell)? { "bash" } else { "sudo" };
    Ok(cmd!(shell, "{launcher} .ci/machines {seedbed}").run()?)
}
