//! The site, the playground and the exports work in the programs that show them.

use anyhow::Result;
use xshell::cmd;

use super::SITE_TURN;
use crate::audit::builds::Build;
use crate::audit::unit::{Turn, Unit, UnitRun};
use crate::tools::{CHROMIUM, MDBOOK, NODE, PYTHON, RUST_WASM};
use crate::{cargo, root};

const PLAYGROUND: &[&str] = &["seedbed/play", "reports/src/viewer"];

pub fn units() -> Vec<Unit> {
    let on_site = |unit: Unit| {
        unit.on(SITE_TURN)
            .built_by(&[Build::Workspace, Build::Site])
            .needs(&[MDBOOK, RUST_WASM, CHROMIUM, NODE, PYTHON])
    };
    vec![
        on_site(Unit::new("browser/site", 4.0, test_site).about(&["docs", "seedbed/play"])),
        on_site(Unit::new("browser/digests", 5.0, check_digests).about(&["sim/src", "protocols"])),
        Unit::new("browser/pages", 2.0, test_pages)
            .on(Turn::new(3, 4))
            .needs(&[CHROMIUM, PYTHON])
            .about(&["reports/src", "seedbed/play"]),
        Unit::new("browser/playground", 3.0, play_each_protocol)
            .on(Turn::new(7, 8))
            .needs(&[CHROMIUM])
            .about(PLAYGROUND),
        Unit::new("browser/exports", 0.5, parse_exports)
            .on(Turn::new(2, 4))
            .needs(&[NODE])
            .about(&["reports/src"]),
    ]
}

/// Opens the documents, and the playground on WebAssembly.
fn test_site(UnitRun { shell, .. }: &UnitRun) -> Result<()> {
    shell.set_var("SITE", root().join("target/site/docs"));
    shell.set_var("PLAYGROUND_SITE", root().join("target/site/play"));
    cargo::test(shell, "complete", &["browser::site::", "browser::playground::"], &[])
}

/// WebAssembly makes the recorded runs.
fn check_digests(UnitRun { shell, .. }: &UnitRun) -> Result<()> {
    let script = "seedbed/play/wasm/digests.mjs";
    Ok(cmd!(shell, "node {script} target/site/play scenarios/library.digests").run()?)
}

fn test_pages(UnitRun { shell, .. }: &UnitRun) -> Result<()> {
    let options = ["--ignored", "--skip", "site::", "--skip", "every_protocol"];
    cargo::test(shell, "complete", &["browser::"], &options)
}

fn play_each_protocol(UnitRun { shell, .. }: &UnitRun) -> Result<()> {
    cargo::test(shell, "complete", &["every_protocol"], &[])
}

fn parse_exports(UnitRun { shell, seedbed, .. }: &UnitRun) -> Result<()> {
    Ok(cmd!(shell, "bash .ci/mermaid {seedbed}").run()?)
}
