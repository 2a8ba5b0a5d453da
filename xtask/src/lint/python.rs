//! Runs Ruff with its default rules, and mypy.

use anyhow::Result;
use xshell::cmd;

use super::tree::{Language, Role, Tree};
use super::{Checker, Finding, run_checker};
use crate::tools::{MYPY, RUFF};

const MYPY_OPTIONS: [&str; 7] = [
    "--strict",
    // Exempt files and tests give their types to a file that imports them, and get no findings.
    "--follow-imports=silent",
    // Only those can have untyped functions, because `--strict` rejects the definition of one.
    "--allow-untyped-calls",
    // The verdict must not depend on the packages and settings of the machine.
    "--no-site-packages",
    "--config-file=",
    "--python-version=3.11",
    "--show-absolute-path",
];

pub fn check(tree: &Tree) -> Result<Vec<Finding>> {
    let (shell, ruff) = (tree.shell()?, RUFF.folder().join("bin/ruff"));
    let files = tree.new_files(Language::Python).map(|source| &source.path);
    // Our programs run with the Python of Debian 12.
    let lint = cmd!(shell, "{ruff} check --isolated --no-cache --target-version=py311 --");
    let mut findings = Vec::from_iter(run_checker(Checker::Ruff, lint.args(files))?);

    // Many folders have a `driver.py`, and one run of mypy allows only one module with each name.
    let (mypy, cache) = (MYPY.folder().join("bin/mypy"), tempfile::tempdir()?);
    for source in tree.new_files(Language::Python).filter(|source| source.role == Role::Code) {
        shell.change_dir(tree.root.join(source.folder()));
        let (file, cache) = (tree.root.join(&source.path), cache.path());
        let command = cmd!(shell, "{mypy} {MYPY_OPTIONS...} --cache-dir {cache} {file}");
        let command = command.env("PYTHONPATH", MYPY.folder()).env_remove("MYPYPATH");
        findings.extend(run_checker(Checker::Mypy, command)?);
    }
    Ok(findings)
}
