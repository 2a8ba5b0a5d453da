//! Users can build the crates that we would publish, and may use them.

use std::path::Path;

use anyhow::{Result, ensure};
use regex_lite::Regex;
use xshell::{Shell, cmd};

use crate::audit::unit::{Unit, UnitRun};
use crate::tools::{ACTIONLINT, CARGO_DENY};
use crate::{cargo, find_files, root};

const MANIFESTS: &[&str] = &["Cargo.toml", "Cargo.lock", "deny.toml"];

pub fn units() -> Vec<Unit> {
    vec![
        Unit::new("packages/crates", 6.0, build_from_crates).about(&[
            "Cargo.lock",
            "seedbed/cli/template",
            "seedbed/cli/src/new",
        ]),
        Unit::new("packages/workflows", 0.1, check_workflows)
            .built_by(&[])
            .needs(&[ACTIONLINT])
            .about(&[".github", "docs/guides/ci"]),
        Unit::new("packages/licences", 0.1, check_licences)
            .built_by(&[])
            .needs(&[CARGO_DENY])
            .about(MANIFESTS),
        Unit::new("packages/advisories", 0.1, check_advisories)
            .built_by(&[])
            .needs(&[CARGO_DENY])
            .about(MANIFESTS),
    ]
}

/// Packages all public crates, and enters `folder`. Below it, they stand in for the registry.
pub fn package_into(shell: &Shell, folder: &Path) -> Result<()> {
    let mut excluded = Vec::new();
    let mut patches = String::from("[patch.crates-io]\n");
    for package in cargo::metadata()?.packages {
        let name = package.name;
        if package.publish.is_some_and(|registries| registries.is_empty()) {
            excluded.push(format!("--exclude={name}"));
        } else {
            patches += &format!("{name}.path = '{name}-{}'\n", package.version);
        }
    }
    cmd!(shell, "cargo package --workspace {excluded...} --allow-dirty --target-dir {folder}")
        .arg("--no-verify")
        .run()?;
    shell.change_dir(folder);
    for archive in find_files(folder, "package/*.crate")? {
        cmd!(shell, "tar -xzmf {archive}").quiet().run()?;
    }
    check_contents(folder)?;
    Ok(shell.write_file(".cargo/config.toml", patches)?)
}

/// The program and a new tokio package together need every crate, so this finds a crate that reads
/// a file outside its folder.
fn build_from_crates(UnitRun { shell, seedbed, .. }: &UnitRun) -> Result<()> {
    let scratch = tempfile::tempdir()?;
    package_into(shell, scratch.path())?;
    shell.set_var("CARGO_TARGET_DIR", scratch.path().join("target"));
    let program = concat!("seedbed-cli-", env!("CARGO_PKG_VERSION"));
    cmd!(shell, "cargo check --quiet --manifest-path {program}/Cargo.toml")
        .env("CARGO_INCREMENTAL", "0")
        .run()?;

    cmd!(shell, "{seedbed} new --tokio my-tests").run()?;
    shell.change_dir("my-tests");
    let manifest = shell.read_file("Cargo.toml")?;
    let from_registry = Regex::new("path = [^,}]+")?.replace_all(&manifest, "version = '*'");
    shell.write_file("Cargo.toml", &*from_registry)?;
    Ok(cmd!(shell, "cargo test --quiet").run()?)
}

/// Each crate has all files of its folder. A build would not miss one of an embedded folder.
fn check_contents(unpacked: &Path) -> Result<()> {
    let (shell, packages) = (crate::shell()?, cargo::metadata()?.packages);
    let mut missing = Vec::new();
    for file in cmd!(shell, "git ls-files -z").read()?.split_terminator('\0') {
        let path = root().join(file);
        let is_package = |folder: &&Path| folder.join("Cargo.toml").exists();
        let folder = path.ancestors().find(is_package).unwrap_or(root());
        let manifest = folder.join("Cargo.toml");
        let Some(owner) = packages.iter().find(|own| own.manifest_path == manifest) else {
            continue;
        };
        let copy = unpacked.join(format!("{}-{}", owner.name, owner.version));
        if copy.exists() && !copy.join(path.strip_prefix(folder)?).exists() {
            missing.push(format!("{} lacks {file}", owner.name));
        }
    }
    ensure!(missing.is_empty(), "{}", missing.join("\n"));
    Ok(())
}

fn check_workflows(UnitRun { shell, .. }: &UnitRun) -> Result<()> {
    let workflows = find_files(root(), ".github/workflows/*.yml")?;
    let templates = [
        "docs/guides/ci/compose.yml",
        "docs/guides/ci/github-actions.yml",
        "seedbed/cli/template/sweep.yml",
        "seedbed/cli/template/tokio/sweep.yml",
    ];
    Ok(cmd!(shell, "actionlint {workflows...} {templates...}").run()?)
}

fn check_licences(UnitRun { shell, .. }: &UnitRun) -> Result<()> {
    Ok(cmd!(shell, "cargo deny --log-level error check licenses bans sources").run()?)
}

/// Unlike the other checks of dependencies, this one downloads RustSec's database from GitHub.
fn check_advisories(UnitRun { shell, .. }: &UnitRun) -> Result<()> {
    Ok(cmd!(shell, "cargo deny --log-level error check advisories").run()?)
}
