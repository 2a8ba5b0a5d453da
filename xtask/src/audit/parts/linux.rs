//! The simulated Linux behaves like the real one.

use anyhow::{Result, ensure};
use xshell::cmd;

use crate::audit::unit::{Turn, Unit, UnitRun};
use crate::tools::{CPYTHON_TESTS, IP, MKFS_EXT4};
use crate::{cargo, pictures, tools};

pub fn units() -> Vec<Unit> {
    vec![
        Unit::new("linux/conformance", 1.0, test_conformance).about(&["runtimes"]),
        Unit::new("linux/differential", 1.0, test_differential).about(&["runtimes"]),
        Unit::new("linux/ext4", 0.3, test_ext4)
            .needs(&[MKFS_EXT4])
            .about(&["runtimes/conformance"]),
        Unit::new("linux/cpython", 5.0, test_cpython)
            .on(Turn::new(2, 8))
            .needs(&[CPYTHON_TESTS, IP])
            .about(&["runtimes/linux", "runtimes/process"]),
    ]
}

/// Runs the conformance suite under the process runtime, which `cargo test` cannot rely on.
fn test_conformance(UnitRun { shell, .. }: &UnitRun) -> Result<()> {
    cargo::test(shell, "conformance", &[], &["--ignored", "--skip", "::real_ext4"])
}

/// Compares generated sequences of file and socket calls with the real kernel.
fn test_differential(UnitRun { shell, first_seed, .. }: &UnitRun) -> Result<()> {
    shell.set_var("DIFFERENTIAL_CASES", "100");
    shell.set_var("DIFFERENTIAL_SEED", first_seed.to_string());
    cargo::test(shell, "conformance", &["differential::"], &[])
}

/// Real ext4 leaves only the crash states that the conformance suite allows.
fn test_ext4(UnitRun { shell, .. }: &UnitRun) -> Result<()> {
    ensure!(tools::is_root(shell)?, "this unit mounts images of ext4: run it as root");
    cargo::test(shell, "conformance", &["::real_ext4"], &[])
}

/// Runs CPython's tests natively and under the process runtime.
fn test_cpython(UnitRun { shell, seedbed, .. }: &UnitRun) -> Result<()> {
    ensure!(tools::is_root(shell)?, "the native control changes its user: run this unit as root");
    let controls = shell.create_temp_dir()?;
    // The page depends on the real kernel, so it names its commit and is not compared.
    let page = pictures::overwrites().then_some("--page=docs/reference/cpython.md");
    let script = cmd!(shell, "/usr/bin/python3 -B xtask/cpython/run.py {seedbed} {page...}");
    Ok(script.args(["--jobs=2", "--controls"]).arg(controls.path()).run()?)
}
