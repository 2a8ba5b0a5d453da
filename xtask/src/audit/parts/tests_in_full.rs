//! The tests that `cargo test` keeps short also pass in their full extent.
//!
//! The grader's tests have their own unit, `labs/rust-mistakes`.

use anyhow::Result;
use xshell::{Shell, cmd};

use crate::audit::unit::{Turn, Unit, UnitRun, check_each};
use crate::cargo;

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
        unit("tests/protocols", 2.0, test_protocols)
            .on(Turn::new(2, 4))
            .about(&["protocols", "scenarios/library"]),
        unit("tests/documents", 2.0, test_documents).on(Turn::new(1, 2)).about(&[
            "docs",
            "seedbed/commands",
            "scenarios/library.digests",
        ]),
        unit("tests/commands", 2.5, test_commands)
            .on(Turn::new(1, 4))
            .about(&["seedbed", "reports"]),
        unit("tests/runtimes", 1.0, test_runtimes).on(Turn::new(2, 4)).about(&["sim", "runtimes"]),
    ]
}

/// Runs these test programs, without the tests that need another program.
fn test_each(shell: &Shell, targets: &[&str]) -> Result<()> {
    check_each(targets, |target| Ok(cargo::test_command(shell, target).run()?))
}

fn test_protocols(shell: &Shell) -> Result<()> {
    test_each(shell, &["protocols_library", "course_library"])?;
    Ok(cmd!(shell, "cargo test --workspace --quiet --release --bin paper-raft").run()?)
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

fn test_runtimes(shell: &Shell) -> Result<()> {
    test_each(shell, &["sim", "netstack", "images", "tokio"])?;
    // The guide shows this test with 20 seeds.
    shell.set_var("SEEDBED_SEEDS", "100");
    cargo::test(shell, "guide", &["the_store_is_linearizable"], &[])
}

/// A short test without a unit would never run in full.
#[test]
fn each_program_with_short_tests_has_a_unit() {
    let units = [include_str!("tests_in_full.rs"), include_str!("labs.rs")].concat();
    let packages = cargo::metadata().unwrap().packages;
    let programs = packages.iter().flat_map(|package| &package.targets);
    for program in programs.filter(|target| target.is_test()) {
        let mut files = vec![program.src_path.clone().into_std_path_buf()];
        if program.src_path.ends_with("main.rs") {
            let folder = program.src_path.parent().unwrap().as_std_path();
            files = crate::find_files(folder, "**/*.rs").unwrap();
        }
        let mut texts = files.iter().map(|file| std::fs::read_to_string(file).unwrap());
        if texts.any(|text| text.contains("seedbed_extent::")) {
            let name = &program.name;
            assert!(units.contains(&format!("\"{name}\"")), "add `{name}` to a unit in this file");
        }
    }
}
