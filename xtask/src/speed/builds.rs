//! Measures builds from nothing, without their downloads.
//!
//! Times depend on the machine and its load. To judge a change, measure both commits in turn.

use std::path::Path;

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};
use xshell::{Shell, cmd};

use crate::usage::{Usage, measure};

#[derive(Args)]
pub struct BuildsArgs {
    /// The builds to measure. Each starts with an empty target folder.
    #[arg(default_values = ["both-commands", "tests", "new-package", "tokio-package"])]
    builds: Vec<MeasuredBuild>,
}

#[derive(Clone, Copy, ValueEnum)]
enum MeasuredBuild {
    /// The README's first command.
    FirstCommand,
    /// The README's first command, and then `cargo test --workspace`.
    BothCommands,
    /// `cargo test --workspace`, with the time of the tests.
    Tests,
    /// The first `cargo test` of a package from `seedbed new`, and then an edit in it.
    NewPackage,
    /// The same for `seedbed new --tokio`.
    TokioPackage,
    /// The same with cargo's default profile, as in an existing package.
    ExistingPackage,
    /// `cargo install` of the complete program.
    Install,
}

/// A kind of package from `seedbed new`.
struct Starter {
    label: &'static str,
    options: &'static [&'static str],
    /// The file in which the measured edit changes a duration.
    edited_file: &'static str,
    /// Cargo's arguments for a run with one seed.
    first_seed: &'static [&'static str],
    keeps_profile: bool,
}

const PLAIN: Starter = Starter {
    label: "new package",
    options: &[],
    edited_file: "src/node.rs",
    first_seed: &["run", "--", "run", "scenarios/faults.json"],
    keeps_profile: true,
};

const TOKIO: Starter = Starter {
    label: "new tokio package",
    options: &["--tokio"],
    edited_file: "tests/simulation.rs",
    first_seed: &["test", "--config=env.SEEDBED_SEEDS='1'", "--test=simulation", "a_partition"],
    keeps_profile: true,
};

const EXISTING: Starter = Starter { label: "existing package", keeps_profile: false, ..TOKIO };

impl BuildsArgs {
    pub fn run(&self) -> Result<()> {
        for build in &self.builds {
            build.measure(tempfile::tempdir()?.path())?;
        }
        Ok(())
    }
}

impl MeasuredBuild {
    fn measure(self, scratch: &Path) -> Result<()> {
        let shell = &crate::shell()?;
        cmd!(shell, "cargo fetch --quiet").quiet().run()?;
        shell.set_var("CARGO_TARGET_DIR", scratch.join("target"));
        let out = scratch.join("results").display().to_string();
        let first_command = ["run", "--", "sweep", "raft/quickstart", "--out", &out];
        match self {
            MeasuredBuild::FirstCommand => report(shell, "first command", &first_command),
            MeasuredBuild::BothCommands => {
                report(shell, "first command", &first_command)?;
                report(shell, "all tests after the first command", &["test", "--workspace"])
            }
            MeasuredBuild::Tests => report(shell, "all tests", &["test", "--workspace"]),
            MeasuredBuild::NewPackage => PLAIN.measure(shell, &scratch.join("mine")),
            MeasuredBuild::TokioPackage => TOKIO.measure(shell, &scratch.join("mine")),
            MeasuredBuild::ExistingPackage => EXISTING.measure(shell, &scratch.join("mine")),
            MeasuredBuild::Install => {
                let root = format!("--root={}", scratch.display());
                report(shell, "install", &["install", "--path=seedbed/cli", "--locked", &root])
            }
        }
    }
}

impl Starter {
    fn measure(self, shell: &Shell, package: &Path) -> Result<()> {
        let Starter { label, options, edited_file, first_seed, keeps_profile } = self;
        // Another shell keeps this build out of the measured target folder.
        let seedbed = crate::cargo::build_seedbed(&crate::shell()?)?;
        cmd!(shell, "{seedbed} new {options...} {package}").quiet().ignore_stdout().run()?;
        shell.change_dir(package);
        if !keeps_profile {
            let manifest = shell.read_file("Cargo.toml")?;
            shell
                .write_file("Cargo.toml", manifest.split("[profile").next().unwrap_or_default())?;
        }
        cmd!(shell, "cargo fetch --quiet").quiet().run()?;
        report(shell, &format!("{label}: first test"), &["test"])?;

        cmd!(shell, "cargo --quiet {first_seed...}").quiet().ignore_stdout().run()?;
        let source = shell.read_file(edited_file)?;
        let edited = source.replacen("from_millis(", "from_millis(1 + ", 1);
        ensure!(edited != source, "{edited_file} has no `from_millis`: choose another edit");
        shell.write_file(edited_file, edited)?;
        report(shell, &format!("{label}: an edit, until its first seed"), first_seed)
    }
}

fn report(shell: &Shell, label: &str, arguments: &[&str]) -> Result<()> {
    let Usage { cpu_seconds, wall_seconds, .. } =
        measure(shell, &[&["cargo"], arguments].concat())?;
    println!("{label:<50} {cpu_seconds:>7.1} CPU s {wall_seconds:>7.1} s");
    Ok(())
}

/// Prints the CPU time of sweeps with the program of `cargo run`, divided by that in release.
pub fn compare_profiles(shell: &Shell) -> Result<()> {
    const PAIRS: usize = 5;
    cmd!(shell, "cargo build --quiet --bin seedbed-core").run()?;
    let core = crate::cargo::artifact(shell, "debug/seedbed-core");
    let release = crate::cargo::build_release(shell)?;
    let storms = ["raft", "kv", "gossip", "mapreduce"].map(|name| format!("{name}/storm"));
    let generated = ["raft", "kv", "gossip", "mapreduce"].map(|name| format!("--protocol={name}"));
    for subject in storms.iter().chain(&generated) {
        let sweep = |program: &Path| {
            measure(shell, &[&program.to_string_lossy(), "sweep", subject, "--seeds=200", "-j1"])
        };
        let mut ratios = [0.0; PAIRS];
        for ratio in &mut ratios {
            *ratio = sweep(&core)?.cpu_seconds / sweep(&release)?.cpu_seconds;
        }
        ratios.sort_by(f64::total_cmp);
        let [lowest, .., highest] = ratios;
        println!("{subject:<24} {:.2} times ({lowest:.2} to {highest:.2})", ratios[PAIRS / 2]);
    }
    Ok(())
}
