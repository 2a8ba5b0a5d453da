//! The tests that `cargo test` keeps short also pass in their full extent.
//!
//! The grader's tests have their own unit, `labs/rust-mistakes`.

use anyhow::Result;
use xshell::{Shell, cmd};

use crate::audit::unit::{Turn, Unit, UnitRun, check_each};
use crate::cargo;
use crate::tools::{GDB, GO, PYTHON};

pub fn units() -> Vec<Unit> {
    let unit = |name, minutes, check: fn(&Shell) -> Result<()>| {
        Unit::new(name, minutes, move |UnitRun { shell, .. }| {
            shell.set_var("FULL_TESTS", "1");
            check(shell)
        })
    };
    vec![
        unit("tests/checkers", 3.0, |shell| test_each(shell, &["checkers"]))
            .on(Turn::new(6, 8))
            .about(&["checkers"]),
        unit("tests/scenarios", 4.0, |shell| cargo::test(shell, "scenarios", &[], &[]))
            .on(Turn::new(2, 4))
            .about(&["scenarios", "protocols"]),
        unit("tests/protocols", 2.0, test_protocols).on(Turn::new(2, 4)).about(&[
            "protocols",
            "scenarios/library",
            "examples/paper-raft",
        ]),
        unit("tests/documents", 2.0, test_documents).on(Turn::new(1, 2)).about(&[
            "docs",
            "seedbed/commands",
            "scenarios/library.digests",
        ]),
        unit("tests/commands", 2.5, test_commands)
            .on(Turn::new(1, 4))
            .about(&["seedbed", "reports"]),
        unit("tests/programs", 5.0, test_programs)
            .on(Turn::new(2, 4))
            .needs(&[PYTHON, GDB, GO])
            .about(&["runtimes", "seedbed", "labs"]),
        unit("tests/runtimes", 1.0, test_runtimes).on(Turn::new(2, 4)).about(&["sim", "runtimes"]),
    ]
}

/// Runs these test programs, without the tests that need another program.
fn test_each(shell: &Shell, targets: &[&str]) -> Result<()> {
    check_each(targets, |target| Ok(cargo::test_command(shell, target).run()?))
}

fn test_protocols(shell: &Shell) -> Result<()> {
    test_each(shell, &["protocols_library", "course_library"])?;
    shell.set_var("SEEDBED_SEEDS", "200");
    let tests = ["passes_generated_scenarios", "a_store_on_it_is_linearizable"];
    Ok(cmd!(shell, "cargo test --workspace --quiet --release --bin paper-raft -- {tests...}")
        .run()?)
}

fn test_documents(shell: &Shell) -> Result<()> {
    cargo::test_command(shell, "complete").arg("docs::").run()?;
    cargo::test(shell, "complete", &["docs::plots"], &["--exact"])
}

fn test_commands(shell: &Shell) -> Result<()> {
    cargo::test_command(shell, "complete")
        .args(["--skip", "docs::", "--skip", "library::"])
        .run()?;
    // These calls include the tests that are ignored because they are slow.
    cargo::test(shell, "complete", &["library::"], &["--skip", "docs::"])?;
    cargo::test(shell, "play", &[], &[])?;
    cargo::test(shell, "core", &[], &[])?;
    cargo::test(shell, "cli", &[], &[])
}

/// Tests the commands that run external programs, of which `.ci/run` tries only a few.
fn test_programs(shell: &Shell) -> Result<()> {
    // This test needs symbols, which a release build lacks, so it runs in `.ci/run`.
    let options = ["--ignored", "--skip", "gdb_stops_a_node_at_the_moment"];
    cargo::test(shell, "complete", &["programs::", "play_server::"], &options)
}

fn test_runtimes(shell: &Shell) -> Result<()> {
    test_each(shell, &["sim", "netstack", "images", "tokio"])?;
    // The guide shows this test with 20 seeds.
    shell.set_var("SEEDBED_SEEDS", "100");
    cargo::test(shell, "guide", &["the_store_is_linearizable"], &[])
}
