//! The built-in protocols raise no false alarm, and their runs repeat exactly.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use xshell::{Shell, cmd};

use crate::audit::unit::{Turn, Unit, UnitRun, check_each, slices};
use crate::results::{
    Exit, RunRecord, Summary, Verdict, check_sweep_into, expect_exit, list_protocols,
    read_healthy_scenarios, read_json, read_records, sweep_briefly,
};
use crate::speed::instructions::CheckArgs;
use crate::speed::services;
use crate::tools::{PERF, VALGRIND};

const SUBJECTS: &[&str] = &["sim/src", "protocols", "scenarios/run", "scenarios/src/generate"];
const LIBRARY: &[&str] = &["sim/src", "protocols", "scenarios/run", "scenarios/library"];

/// The sweeps of a campaign run here, and keep their failures in its `seedbed-regressions`.
const CAMPAIGN_FOLDER: &str = "xtask";

pub fn units() -> Vec<Unit> {
    let mut units = vec![
        Unit::new("protocols/determinism", 1.5, repeat_generated).about(SUBJECTS),
        Unit::new("protocols/examples", 0.2, sweep_examples).about(&["examples/own-protocol"]),
        Unit::new("protocols/digests", 2.5, check_digests)
            .on(Turn::new(2, 4))
            .about(&[LIBRARY, &["Cargo.toml"]].concat()),
        Unit::new("protocols/instructions", 1.0, |_| CheckArgs::default().run())
            .needs(&[VALGRIND])
            .about(&[SUBJECTS, &["checkers/src", "Cargo.toml"]].concat()),
        Unit::new("protocols/tokio-speed", 8.0, |_| services::check_floors())
            .on(Turn::new(4, 8))
            .needs(&[PERF])
            .about(&["sim/src", "runtimes/linux/src", "runtimes/tokio/src"]),
    ];
    units.extend(slices(2, || Unit::new("protocols/fresh", 3.0, sweep_fresh).about(LIBRARY)));
    units.extend(slices(8, || Unit::new("protocols/library", 2.0, sweep_library).about(LIBRARY)));
    units.extend(slices(8, || {
        Unit::new("protocols/generated", 4.0, sweep_generated).about(SUBJECTS)
    }));
    units
        .extend(slices(4, || Unit::new("protocols/reseeded", 1.0, sweep_reseeded).about(SUBJECTS)));
    units
}

/// The folders of the scenario library, except for the studies.
fn families() -> Result<Vec<String>> {
    let mut folders = crate::find_files(crate::root(), "scenarios/library/*")?;
    folders.retain(|folder| folder.is_dir() && !folder.ends_with("studies"));
    let names = folders.iter().filter_map(|folder| folder.file_name());
    Ok(names.map(|name| name.display().to_string()).collect())
}

/// Repeats generated runs of each protocol in a second process.
fn repeat_generated(run: &UnitRun) -> Result<()> {
    let (shell, seedbed, seeds) = (&run.shell, &run.seedbed, run.seeds(20));
    shell.change_dir(&run.out);
    check_each(&list_protocols(shell, seedbed)?, |name| {
        let sweep = cmd!(shell, "{seedbed} sweep --protocol {name} --seeds {seeds} --for 5m");
        sweep_briefly(sweep.arg("--check-determinism"), &run.out.join(name)).map(drop)
    })
}

/// Sweeps the library with seeds that its authors have never seen. The rates and bounds of a
/// scenario are for its own seeds, so this judges only single runs.
fn sweep_fresh(run: &UnitRun) -> Result<()> {
    let (shell, seedbed, seed) = (&run.shell, &run.seedbed, run.first_seed.to_string());
    shell.change_dir(CAMPAIGN_FOLDER);
    let families = run.turn.share_of(families()?.iter().map(|name| format!("builtin:/{name}")));
    let sweep = cmd!(shell, "{seedbed} sweep {families...} --campaign {seed} --for 200s");
    let status =
        Command::from(sweep.args(["--check-determinism", "--out"]).arg(&run.out)).status()?;
    let verdicts = [Exit::Success, Exit::Unknown, Exit::Violated].map(|exit| Some(exit as i32));
    ensure!(verdicts.contains(&status.code()), "the sweep failed with {status}");

    let summary: Summary = read_json(&run.out.join("summary.json"))?;
    let healthy = read_healthy_scenarios(&run.out)?;
    let mut wrong = Vec::new();
    for RunRecord { scenario, seed, verdict, property, tested_nothing, .. } in
        read_records(&run.out)?
    {
        let is_accepted = match verdict {
            Verdict::Pass => true,
            Verdict::Unknown if tested_nothing => true,
            // The suites generate their scenarios, so a sweep accepts rare unknown runs there.
            Verdict::Unknown => scenario.starts_with("suites/") && summary.as_expected[&scenario],
            Verdict::Fail => false,
        };
        let property = property.unwrap_or_default();
        if property == "run-panicked" || (healthy.contains(&scenario) && !is_accepted) {
            wrong.push(format!("{scenario} --seed {seed}: {property}"));
        }
    }
    ensure!(wrong.is_empty(), "these runs do not pass:\n{}", wrong.join("\n"));
    for unit in &summary.units {
        ensure!(unit.runs > 0, "{} did not run: slice this unit further", unit.scenario);
    }
    Ok(())
}

/// Each scenario meets its bounds and shows its bug, with its own seeds and outside the clone.
fn sweep_library(run: &UnitRun) -> Result<()> {
    let (shell, seedbed) = (&run.shell, &run.seedbed);
    let scratch = tempfile::tempdir()?;
    shell.change_dir(scratch.path());
    cmd!(shell, "{seedbed} validate builtin:").ignore_stdout().run()?;
    check_each(&run.turn.share_of(families()?), |family| {
        check_sweep_into(cmd!(shell, "{seedbed} sweep builtin:/{family}"), &run.out.join(family))
    })
}

fn sweep_examples(UnitRun { shell, out, .. }: &UnitRun) -> Result<()> {
    let program = crate::cargo::artifact(shell, "release/own-protocol");
    check_sweep_into(cmd!(shell, "{program} sweep examples/own-protocol/scenarios"), out)
}

/// `cargo test` compares most of the same digests with a dev build.
fn check_digests(UnitRun { shell, .. }: &UnitRun) -> Result<()> {
    Ok(crate::cargo::linked_task(shell, "digests").run()?)
}

/// Each protocol must pass and reach all its parts. Fewer seeds may miss a rare milestone.
fn sweep_generated(run: &UnitRun) -> Result<()> {
    let (shell, seedbed, campaign) = (&run.shell, &run.seedbed, run.first_seed.to_string());
    shell.change_dir(CAMPAIGN_FOLDER);
    check_each(&run.turn.share_of(list_protocols(shell, seedbed)?), |name| {
        let sweep =
            cmd!(shell, "{seedbed} sweep --protocol {name} --seeds 1000 --campaign {campaign}");
        check_sweep_into(sweep.arg("--require-reached"), &run.out.join(name))
    })
}

/// Runs generated scenarios with many seeds each, to find failures that need a rare timing.
fn sweep_reseeded(run: &UnitRun) -> Result<()> {
    let (shell, seedbed) = (&run.shell, &run.seedbed);
    check_each(&run.turn.share_of(list_protocols(shell, seedbed)?), |name| {
        let folder = run.out.join(name);
        for seed in run.first_seed..run.first_seed + 10 {
            let scenario = generate_scenario(shell, seedbed, name, seed)?;
            shell.write_file(folder.join(format!("scenarios/{seed}.json")), scenario)?;
        }
        let sweep = cmd!(shell, "{seedbed} sweep {folder}/scenarios --seeds 15");
        // A rare scenario gives a check nothing to judge. All of its seeds may then be unknown.
        let Summary { seeds, pass, .. } = sweep_briefly(sweep, &folder.join("results"))?;
        ensure!(pass * 5 >= seeds * 4, "only {pass} of {seeds} runs pass, but 80 % must");
        Ok(())
    })
}

/// The scenario that a seed generates, as the text of a file.
fn generate_scenario(shell: &Shell, seedbed: &Path, protocol: &str, seed: u64) -> Result<String> {
    let seed = seed.to_string();
    let run = cmd!(shell, "{seedbed} run --protocol {protocol} --seed {seed} --until 1ns -v");
    let output = expect_exit(run, Exit::Unknown)?;
    // The scenario is the first JSON object of the output.
    let start = output.find('{').context("`run -v` printed no scenario")?;
    let mut reader = serde_json::Deserializer::from_str(&output[start..]);
    let mut scenario = serde_json::Value::deserialize(&mut reader)?;
    scenario["name"] = format!("{protocol}/generated-{seed}").into();
    Ok(format!("{scenario:#}\n"))
}
