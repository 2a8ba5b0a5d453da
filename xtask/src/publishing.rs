//! Packages the crates, and tests what their users get. It publishes nothing.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use cargo_metadata::{Dependency, MetadataCommand, Package};
use xshell::{Shell, cmd};

use crate::audit::parts::{labs, packages};
use crate::dist::{NO_REPOSITORY, REPOSITORY};
use crate::{cargo, find_files, root};

const REGISTRY: &str = "registry+https://github.com/rust-lang/crates.io-index";
const VERSION: &str = env!("CARGO_PKG_VERSION");
const OUT: &str = "target/crates";

/// The unpacked crates stand in for the registry, outside the repository.
pub fn prepare(shell: &Shell) -> Result<()> {
    let out = root().join(OUT);
    shell.remove_path(&out)?;
    let scratch = tempfile::tempdir()?;
    let folder = scratch.path();
    packages::package_into(shell, folder)?;

    shell.set_var("CARGO_TARGET_DIR", folder.join("target"));
    shell.set_var("CARGO_INCREMENTAL", "0");
    cmd!(shell, "cargo install --quiet --debug --path seedbed-cli-{VERSION} --root .")
        .env("CARGO_PROFILE_DEV_DEBUG", "false")
        .run()?;
    let seedbed = folder.join("bin/seedbed");
    cmd!(shell, "{seedbed} sweep raft/quickstart --out results").run()?;
    test_templates(shell, &seedbed)?;

    shell.create_dir(&out)?;
    for archive in find_files(folder, "package/*.crate")? {
        shell.copy_file(archive, &out)?;
    }
    write_order(shell, &out)?;
    if REPOSITORY.is_empty() {
        eprintln!("warning: before you publish, {NO_REPOSITORY}");
    }
    Ok(())
}

fn test_templates(shell: &Shell, seedbed: &Path) -> Result<()> {
    let packages = [("mine", None), ("my-tests", Some("--tokio")), ("more", Some("--with=raft"))];
    for (name, option) in packages {
        cmd!(shell, "{seedbed} new {name} {option...}").run()?;
        let _folder = shell.push_dir(name);
        check_source(&shell.current_dir(), REGISTRY)?;
        cmd!(shell, "cargo test --quiet").run()?;
    }
    let skeletons = [
        ("raft", "rust"),
        ("kv", "rust"),
        ("mapreduce", "rust"),
        ("raft", "python"),
        ("kv", "python"),
        ("raft", "go"),
    ];
    for (lab, language) in skeletons {
        let name = format!("{lab}-{language}");
        let advice =
            cmd!(shell, "{seedbed} new {name} --lab {lab} --language {language}").read()?;
        let _folder = shell.push_dir(name);
        let grade = advice.lines().find_map(|line| line.split_once(" grade"));
        let (_, arguments) = grade.context("`new` prints the command that grades")?;
        labs::grade_skeleton(cmd!(shell, "{seedbed} grade").args(arguments.split_whitespace()))?;
    }
    Ok(())
}

/// Checks that the package in `folder` takes all crates of seedbed from the expected source.
pub fn check_source(folder: &Path, expected: &str) -> Result<()> {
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

/// Lists each crate after those that it needs. The libraries come first, because they are useful
/// without the program.
fn write_order(shell: &Shell, out: &Path) -> Result<()> {
    let all = cargo::metadata()?.packages;
    let mut order = Vec::new();
    for name in ["seedbed", "seedbed-cli"] {
        add_after_dependencies(&all, name, &mut order);
        println!("{name} is crate {} of {OUT}/order.txt", order.len());
    }
    for package in all.iter().filter(|package| package.publish.is_none()) {
        let name = package.name.as_str();
        ensure!(order.contains(&name), "no user needs {name}: set `publish = false`");
    }
    Ok(shell.write_file(out.join("order.txt"), order.join("\n") + "\n")?)
}

fn add_after_dependencies<'a>(all: &'a [Package], name: &str, order: &mut Vec<&'a str>) {
    let Some(package) = all.iter().find(|package| package.name == name) else { return };
    if order.contains(&name) {
        return;
    }
    // cargo drops a dev-dependency only if it has no version.
    for needed in package.dependencies.iter().filter(|to| !to.req.comparators.is_empty()) {
        add_after_dependencies(all, &needed.name, order);
    }
    order.push(&package.name);
}
