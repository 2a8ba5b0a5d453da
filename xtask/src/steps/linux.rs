//! The long comparisons of the simulated Linux with the real one.

use anyhow::{Result, ensure};
use xshell::{Shell, cmd};

use crate::{cargo, clock, tools};

pub fn test_differential(shell: &Shell, cases: u32, seed: Option<u64>) -> Result<()> {
    shell.set_var("DIFFERENTIAL_CASES", cases.to_string());
    shell.set_var("DIFFERENTIAL_SEED", seed.unwrap_or_else(clock::days_since_1970).to_string());
    cargo::test(shell, "conformance", &["differential::"], &[])
}

pub fn test_ext4(shell: &Shell) -> Result<()> {
    ensure!(tools::is_root(shell)?, "this step mounts images of ext4: run it as root");
    cargo::test(shell, "conformance", &["::real_ext4"], &[])
}

pub fn test_cpython(shell: &Shell, modules: &[String]) -> Result<()> {
    ensure!(tools::is_root(shell)?, "the native control changes its user: run this step as root");
    let seedbed = cargo::build_seedbed(shell)?;
    let scratch = shell.create_temp_dir()?;
    let controls = scratch.path();
    let page = modules.is_empty().then_some("--page=docs/reference/cpython.md");
    let script = cmd!(shell, "/usr/bin/python3 -B xtask/cpython/run.py {seedbed} {modules...}");
    Ok(script.args(["--jobs=2", "--controls"]).arg(controls).args(page).run()?)
}
