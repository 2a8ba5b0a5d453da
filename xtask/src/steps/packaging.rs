//! Checks the forms in which users get seedbed: crates, features, archives and other toolchains.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use cargo_metadata::{Dependency, MetadataCommand};
use xshell::{Cmd, Shell, cmd};

use crate::results::{Exit, expect_exit};
use crate::tools::{RUST_AARCH64, RUST_MINIMUM, prepend_to_path};
use crate::{cargo, dist, find_files, root};

pub fn check_workflows(shell: &Shell) -> Result<()> {
    let workflows = find_files(root(), ".github/workflows/*.yml")?;
    let templates = [
        "docs/guides/ci/compose.yml",
        "docs/guides/ci/github-actions.yml",
        "seedbed/cli/template/sweep.yml",
        "seedbed/cli/template/tokio/sweep.yml",
    ];
    Ok(cmd!(shell, "actionlint {workflows...} {templates...}").run()?)
}

pub fn check_licences(shell: &Shell) -> Result<()> {
    Ok(cmd!(shell, "cargo deny --log-level error check licenses bans sources").run()?)
}

/// A build of the whole workspace unifies the features, and so hides a missing one.
pub fn check_features(shell: &Shell) -> Result<()> {
    let clippy = |package: &str, options: &[&str]| {
        cmd!(shell, "cargo clippy --locked --quiet -p {package} {options...} -- -D warnings").run()
    };
    let metadata = cargo::metadata()?;
    let library = metadata.packages.iter().find(|package| package.name == "seedbed");
    clippy("seedbed", &["--no-default-features"])?;
    for feature in library.context("the package `seedbed` is missing")?.features.keys() {
        clippy("seedbed", &["--no-default-features", "--features", feature])?;
    }
    for package in &metadata.packages {
        if package.manifest_path.starts_with(metadata.workspace_root.join("examples")) {
            clippy(&package.name, &[])?;
        }
    }
    Ok(())
}

/// Tests what a user of the published crates gets. The unpacked crates stand in for the registry.
pub fn check_packages(shell: &Shell) -> Result<()> {
    let scratch = tempfile::tempdir()?;
    let folder = scratch.path();
    let mut excluded = Vec::new();
    let mut patches = String::from("[patch.crates-io]\n");
    for package in cargo::metadata()?.packages {
        let name = package.name;
        if package.publish.is_some_and(|registries| registries.is_empty()) {
            excluded.push(format!("--exclude={name}"));
        } else {
            patches += &format!("{name}.path = 'package/{name}-{}'\n", package.version);
        }
    }
    cmd!(shell, "cargo package --workspace {excluded...} --allow-dirty --target-dir {folder}")
        .env("CARGO_PROFILE_DEV_DEBUG", "false")
        .run()?;

    shell.change_dir(folder);
    shell.write_file(".cargo/config.toml", patches)?;
    cmd!(shell, "{folder}/debug/seedbed new my-protocol").run()?;
    shell.change_dir("my-protocol");
    check_source(&shell.current_dir(), "registry+https://github.com/rust-lang/crates.io-index")?;
    Ok(cmd!(shell, "cargo test --quiet").run()?)
}

/// Checks that the package in `folder` takes all crates of seedbed from the expected source.
fn check_source(folder: &Path, expected: &str) -> Result<()> {
    let packages = MetadataCommand::new().current_dir(folder).no_deps().exec()?.packages;
    let mut dependencies =
        Vec::from_iter(packages.iter().flat_map(|package| &package.dependencies));
    dependencies.retain(|dependency| dependency.name.starts_with("seedbed"));
    ensure!(!dependencies.is_empty(), "the new package does not depend on seedbed");
    for Dependency { name, source, .. } in dependencies {
        let source = source.as_ref().map_or("a path", |source| &source.repr);
        let source = percent_encoding::percent_decode_str(source).decode_utf8()?;
        ensure!(source == expected, "the new package takes {name} from {source}, not {expected}");
    }
    Ok(())
}

pub fn test_tokio_package(shell: &Shell) -> Result<()> {
    let seedbed = cargo::build_seedbed(shell)?;
    let scratch = tempfile::tempdir()?;
    let package = scratch.path().join("my-tests");
    cmd!(shell, "{seedbed} new --tokio {package}").run()?;
    shell.change_dir(package);
    Ok(cmd!(shell, "cargo test --quiet").run()?)
}

pub fn check_archive(shell: &Shell) -> Result<()> {
    let repository = format!("file://{}", root().display());
    let dist::Archive { file, folder, commit } = dist::build(&repository)?;
    let scratch = tempfile::tempdir()?;
    shell.change_dir(scratch.path());
    cmd!(shell, "tar -xzf {file}").run()?;
    let seedbed = scratch.path().join(folder).join("seedbed");

    cmd!(shell, "{seedbed} sweep raft/quickstart --out first").run()?;
    let replay = cmd!(shell, "{seedbed} replay raft/bugs/stale-vote-counted --seed 409");
    expect_exit(replay, Exit::Violated)?;
    cmd!(shell, "{seedbed} sweep kv/storm --seeds 2000 --junit junit.xml --out kv").run()?;
    cmd!(shell, "{seedbed} sweep studies/rumor --out rumor").run()?;
    let word_count = root().join("docs/word-count.json");
    cmd!(shell, "{seedbed} run {word_count} --out words").run()?;
    for file in ["first/index.html", "words/wc/part-00000", "junit.xml", "rumor/rumor.svg"] {
        ensure!(shell.path_exists(file), "the sweeps did not write {file}");
    }

    let node = root().join("examples/real/maelstrom/python/broadcast.py");
    cmd!(shell, "{seedbed} maelstrom test -w broadcast --bin /usr/bin/python3 {node}").run()?;

    cmd!(shell, "{seedbed} new my-protocol").run()?;
    cmd!(shell, "{seedbed} new --tokio my-tests").run()?;
    cmd!(shell, "{seedbed} new --lab raft").run()?;
    for package in ["my-protocol", "my-tests", "my-raft"] {
        let _folder = shell.push_dir(package);
        check_source(&shell.current_dir(), &format!("git+{repository}?rev={commit}"))?;
        cmd!(shell, "cargo fetch --quiet").run()?;
    }
    // The grader builds the package of the lab from that commit.
    shell.change_dir("my-raft");
    super::labs::grade_skeleton(cmd!(shell, "{seedbed} grade A"))
}

pub fn check_release_digests(shell: &Shell) -> Result<()> {
    Ok(cmd!(shell, "cargo run --release --quiet --bin xtask-linked -- digests").run()?)
}

pub fn check_minimum_rust(shell: &Shell) -> Result<()> {
    prepend_to_path(shell, RUST_MINIMUM.program_folders())?;
    shell.set_var("CARGO_TARGET_DIR", "target/minimum-rust");
    cmd!(shell, "rustc --version").run()?;
    Ok(cmd!(shell, "cargo check --locked --workspace --all-targets --quiet").run()?)
}

pub fn build_for_aarch64(shell: &Shell) -> Result<()> {
    aarch64_cargo(shell, "build")?.args(["--release", "--bin", "xtask-linked"]).run()?;
    Ok(aarch64_cargo(shell, "build")?.args(["--package", "seedbed-tokio"]).run()?)
}

pub fn check_aarch64_digests(shell: &Shell, part: Option<&str>) -> Result<()> {
    let run = aarch64_cargo(shell, "run")?.args(["--release", "--bin", "xtask-linked"]);
    Ok(run.args(["--", "digests"]).args(part).run()?)
}

fn aarch64_cargo<'a>(shell: &'a Shell, subcommand: &str) -> Result<Cmd<'a>> {
    prepend_to_path(shell, RUST_AARCH64.program_folders())?;
    let emulator = "qemu-aarch64 -L /usr/aarch64-linux-gnu";
    Ok(cmd!(shell, "cargo {subcommand} --locked --quiet --target aarch64-unknown-linux-gnu")
        .args(["--target-dir", "target/aarch64"])
        .env("CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER", "aarch64-linux-gnu-gcc")
        .env("CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUNNER", emulator))
}
