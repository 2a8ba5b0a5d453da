//! Measures the CPU time of a build from nothing.
//!
//! Times depend on the machine and its load. To judge a change, measure both commits in turn.

use std::path::Path;

use anyhow::Result;
use clap::{Args, ValueEnum};
use xshell::{Shell, cmd};

use crate::usage::measure;

#[derive(Args)]
pub struct BuildsArgs {
    build: Build,
}

#[derive(Clone, Copy, ValueEnum)]
enum Build {
    /// `cargo build --release`.
    Release,
    /// `cargo test --workspace`, with the time of the tests.
    Tests,
    /// A package from `seedbed new`, and then an edit in it.
    NewPackage,
}

impl BuildsArgs {
    pub fn run(&self) -> Result<()> {
        let (shell, scratch) = (crate::shell()?, tempfile::tempdir()?);
        let package = scratch.path().join("mine");
        if let Build::NewPackage = self.build {
            cmd!(shell, "cargo run --release --quiet -- new {package}").ignore_stdout().run()?;
        }
        shell.set_var("CARGO_TARGET_DIR", scratch.path().join("target"));
        match self.build {
            Build::Release => report(&shell, "release build", "cargo build --release"),
            Build::Tests => report(&shell, "all tests", "cargo test --workspace"),
            Build::NewPackage => report_new_package(&shell, &package),
        }
    }
}

fn report_new_package(shell: &Shell, package: &Path) -> Result<()> {
    shell.change_dir(package);
    report(shell, "first build of a new package", "cargo build")?;
    let node = shell.read_file("src/node.rs")?;
    shell.write_file("src/node.rs", node.replace("from_millis(100)", "from_millis(90)"))?;
    report(shell, "an edit, until its first seed", "cargo run -- run scenarios/faults.json")
}

fn report(shell: &Shell, label: &str, command: &str) -> Result<()> {
    let usage = measure(shell, &command.split(' ').collect::<Vec<&str>>())?;
    println!("{label}: {:.0} CPU s", usage.cpu_seconds);
    Ok(())
}
