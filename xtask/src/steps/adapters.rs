//! Builds the workspace `examples/real`, and repeats its findings in docs/findings/index.md.

use anyhow::{Result, ensure};
use clap::ValueEnum;
use xshell::{Shell, cmd};

use crate::cargo::artifact;
use crate::find_files;
use crate::results::{Exit, RunRecord, check_sweep, expect_json, expect_violation};

const SAVED_LOCK_FILE: &str = "Cargo.lock.saved";

#[derive(Clone, Copy, ValueEnum)]
pub enum TokioVersions {
    /// The versions in examples/real/Cargo.lock.
    Locked,
    /// Updates that file, and restores it at the end, or in the next run after an interruption.
    Newest,
}

pub fn check_crates(shell: &Shell) -> Result<()> {
    shell.change_dir("examples/real");
    restore_lock_file(shell)?;
    let packages = ["--package=adapters", "--package=reproducers"];
    cmd!(shell, "cargo fmt --check {packages...}").run()?;
    cmd!(shell, "cargo build --locked --quiet {packages...} --bins --examples").run()?;
    let tests = ["foca", "omnipaxos", "raft_rs", "yrs", "automerge"];
    let tests = tests.map(|name| format!("--test={name}"));
    cmd!(shell, "cargo test --locked --quiet {packages...} {tests...}").run()?;

    let real = artifact(shell, "debug/adapters");
    for finding in find_files(&shell.current_dir(), "crates/findings/*.json")? {
        if shell.read_file(&finding)?.contains("default_seed") {
            expect_violation(cmd!(shell, "{real} run {finding}"))?;
        }
    }
    // The seeds of automerge are slow, and the loop above has already repeated its findings.
    let mut findings = Vec::new();
    for name in ["foca", "omnipaxos", "raft-rs", "yrs"] {
        let pattern = format!("crates/findings/{name}-*.json");
        findings.extend(find_files(&shell.current_dir(), &pattern)?);
    }
    check_sweep(cmd!(shell, "{real} sweep {findings...}"))?;

    // Without a scenario, a sweep finds the first bug of omnipaxos and of foca.
    expect_violation(cmd!(shell, "{real} sweep --protocol omnipaxos --fail-fast"))?;
    expect_violation(cmd!(shell, "{real} sweep --protocol foca --fail-fast"))?;

    // Without the known bugs, the adapters pass. The slower ones get fewer seeds.
    let sweep = |names: &[&str], seeds: &str| {
        let files = names.iter().map(|name| format!("crates/scenarios/{name}.json"));
        check_sweep(cmd!(shell, "{real} sweep {files...} --seeds {seeds} --check-determinism"))
    };
    sweep(&["foca", "omnipaxos", "raft-rs", "same-faults"], "100")?;
    sweep(&["yrs"], "30")?;
    sweep(&["automerge"], "5")?;

    let tutorial = artifact(shell, "debug/examples/tutorial");
    expect_violation(cmd!(shell, "{tutorial} sweep --protocol first --fail-fast"))
}

pub fn check_tokio(shell: &Shell, versions: TokioVersions) -> Result<()> {
    shell.change_dir("examples/real");
    restore_lock_file(shell)?;
    match versions {
        TokioVersions::Locked => check_hosted(shell),
        TokioVersions::Newest => {
            shell.copy_file("Cargo.lock", SAVED_LOCK_FILE)?;
            cmd!(shell, "cargo update tokio mio").run()?;
            let result = check_hosted(shell);
            restore_lock_file(shell)?;
            result
        }
    }
}

/// Undoes the update of `tokio newest`, also after that step was interrupted.
fn restore_lock_file(shell: &Shell) -> Result<()> {
    if shell.path_exists(SAVED_LOCK_FILE) {
        shell.copy_file(SAVED_LOCK_FILE, "Cargo.lock")?;
        shell.remove_path(SAVED_LOCK_FILE)?;
    }
    Ok(())
}

fn check_hosted(shell: &Shell) -> Result<()> {
    let packages = ["--package=tokio-adapters", "--package=tokio-apps"];
    cmd!(shell, "cargo fmt --check {packages...} --package tokio-reproducers").run()?;
    cmd!(shell, "cargo build --locked --quiet {packages...}").run()?;
    cmd!(shell, "cargo test --locked --quiet --package tokio-reproducers").run()?;

    // The servers also run outside the simulation.
    let scratch = tempfile::tempdir()?;
    let journal = shell.cmd(artifact(shell, "debug/journal")).arg(scratch.path());
    let printed = journal.args(["1", "0"]).stdin("a\nb\n").read()?;
    ensure!(printed == "a\na b", "unexpected output of the real journal: {printed}");

    let hosted = artifact(shell, "debug/tokio-adapters");
    for finding in find_files(&shell.current_dir(), "tokio/findings/*.json")? {
        expect_violation(cmd!(shell, "{hosted} run {finding}"))?;
    }
    // An endless loop makes a run unknown, which `expect` cannot describe.
    let run = cmd!(shell, "{hosted} run tokio/findings/unknown/memberlist-split-header.json");
    let record: RunRecord = expect_json(run.env("SEEDBED_STEP_SECONDS", "1"), Exit::Unproven)?;
    let property = record.property.unwrap_or_default();
    ensure!(property == "endless-loop", "expected an endless loop, but got `{property}`");

    // Without a scenario, a sweep finds a bug of openraft, and each planted bug.
    for arguments in [
        "--protocol openraft",
        "tokio/scenarios/openraft.json --set params.bug=unsynced-log",
        "--protocol tickets --set params.bug=unsynced-folder",
    ] {
        expect_violation(cmd!(shell, "{hosted} sweep --fail-fast").args(arguments.split(' ')))?;
    }
    // Without the known bugs, the examples pass.
    check_sweep(cmd!(shell, "{hosted} sweep tokio/scenarios --seeds 100 --check-determinism"))
}

pub fn test_stacks(shell: &Shell) -> Result<()> {
    shell.change_dir("examples/real/tokio/stacks");
    cmd!(shell, "cargo fmt --check").run()?;
    cmd!(shell, "cargo test --locked --quiet").run()?;
    Ok(cmd!(shell, "cargo nextest run --locked").run()?)
}

#[test]
fn the_tokio_guides_show_tested_code() {
    let shell = crate::shell().unwrap();
    let without_layout =
        |path: &str| Vec::from_iter(shell.read_file(path).unwrap().split_whitespace()).join(" ");
    let tested = without_layout("runtimes/tokio/tests/guide.rs");
    for path in ["README.md", "docs/guides/tokio.md", "docs/guides/tokio-scenarios.md"] {
        let page = without_layout(path);
        assert!(page.contains("```rust "), "{path} has no code");
        for block in page.split("```rust ").skip(1).filter_map(|rest| rest.split(" ```").next()) {
            assert!(tested.contains(block), "no test has this code of {path}: {block}");
        }
    }
    let manifest = without_layout("seedbed/cli/template/tokio/manifest.toml");
    let (_, comment) = manifest.split_once("# [profile").unwrap();
    let profile = comment.replace("# ", "");
    for path in ["docs/guides/tokio.md", "runtimes/tokio/src/testing/options.rs"] {
        assert!(without_layout(path).contains(&profile), "{path} has other profile lines");
    }
}

#[test]
fn the_tutorial_shows_the_tested_adapter() {
    let shell = crate::shell().unwrap();
    let page = shell.read_file("docs/guides/existing-crate.md").unwrap();
    let blocks = page.split("```rust src/main.rs\n").skip(1);
    let shown: String = blocks.filter_map(|rest| rest.split("```\n").next()).collect();
    assert_eq!(
        shown,
        shell.read_file("examples/real/crates/adapters/examples/tutorial.rs").unwrap()
    );
}
