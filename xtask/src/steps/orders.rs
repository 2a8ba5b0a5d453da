//! Tests the shop in `examples/orders`, and its planted bugs.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use xshell::{Shell, cmd};

use crate::results::{Exit, check_sweep_into, expect_exit, expect_json};
use crate::{cargo, find_files, root};

/// The values of `SHOP_BUG`, each with the assertion that it violates.
const BUGS: [(&str, &str); 3] = [
    ("double-charge", "no cart is charged twice"),
    ("async-commit", "no acknowledged order is lost"),
    ("dual-write", "every charged cart is shipped"),
];
const SHRUNK_FAULTS_MAX: u64 = 3;

#[derive(Deserialize)]
struct ShrinkResult {
    after: ShrunkExtent,
}

#[derive(Deserialize)]
struct ShrunkExtent {
    faults: u64,
}

pub fn test_orders(shell: &Shell) -> Result<()> {
    let seedbed = match std::env::var_os("SEEDBED") {
        Some(program) => program.into(),
        None => cargo::build_seedbed(shell)?,
    };
    let results = root().join("target/long/orders");
    shell.remove_path(&results)?;
    cargo::test(shell, "images", &[], &["--ignored"])?;
    shell.change_dir("examples/orders");
    check_image(shell, &seedbed, &results)?;
    for (bug, assertion) in BUGS {
        check_bug(shell, &seedbed, bug, assertion, &results.join(bug))?;
    }
    let correct = cmd!(shell, "{seedbed} test --trust --seeds 100").env("SHOP_BUG", "none");
    check_sweep_into(correct, &results.join("none"))
}

/// Runs the correct shop with PostgreSQL from an image.
fn check_image(shell: &Shell, seedbed: &Path, results: &Path) -> Result<()> {
    cmd!(shell, "bash image/build.sh postgres.tar").run()?;
    let test = cmd!(shell, "{seedbed} test compose.yaml compose.image.yaml --trust --seeds 10");
    let test = test.env("SHOP_BUG", "none").env("SEEDBED_CACHE", results.join("cache"));
    check_sweep_into(test, &results.join("image"))
}

fn check_bug(shell: &Shell, seedbed: &Path, bug: &str, assertion: &str, out: &Path) -> Result<()> {
    let test = cmd!(shell, "{seedbed} test --trust --seeds 30 --fail-fast --out {out}");
    expect_exit(test.env("SHOP_BUG", bug), Exit::Violated)?;
    let failures = find_files(out, "failures/*.json")?;
    let failure = failures.first().context("the test wrote no failure file")?;

    let replay = expect_exit(cmd!(shell, "{seedbed} replay {failure} --trust"), Exit::Violated)?;
    ensure!(replay.contains(assertion), "{bug} must violate `{assertion}`:\n{replay}");
    ensure!(replay.contains("replayed exactly"), "{bug} must replay exactly:\n{replay}");

    let shrink = cmd!(shell, "{seedbed} shrink {failure} --trust --for 5m");
    let faults = expect_json::<ShrinkResult>(shrink, Exit::Success)?.after.faults;
    ensure!(faults <= SHRUNK_FAULTS_MAX, "{bug} still has {faults} faults after shrinking");
    println!("{bug}: found in {}; faults after shrinking: {faults}", failure.display());
    Ok(())
}
