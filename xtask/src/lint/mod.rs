//! Lints the new files in languages other than Rust, and checks the types of those that are not
//! tests. `tree` decides which files those are, and `audit/parts/lints.rs` tests the tools.

mod go;
mod javascript;
mod python;
mod tree;

use anyhow::{Result, ensure};
use xshell::{Cmd, cmd};

pub use self::tree::{Language, Tree};
use crate::tools::{self, ESLINT, GIT, GO_VET, MYPY, RUFF, SHELLCHECK, Tool};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Checker {
    Ruff,
    Mypy,
    Eslint,
    Tsc,
    Gofmt,
    GoVet,
    Shellcheck,
}

/// The output of a checker that has rejected some files.
#[derive(Debug)]
pub struct Finding {
    pub checker: Checker,
    pub text: String,
}

impl Language {
    pub fn tools(self) -> &'static [Tool] {
        match self {
            Language::Python => &[RUFF, MYPY],
            Language::JavaScript => &[ESLINT],
            Language::Go => &[GO_VET],
            Language::Shell => &[SHELLCHECK],
        }
    }
}

/// Checks all languages, so that one failure does not hide the next.
pub fn run() -> Result<()> {
    tools::require(&[GIT])?;
    let tree = Tree::of_project()?;
    let languages = tree.languages_with_new_files();
    let needed = Vec::from_iter(languages.iter().flat_map(|language| language.tools()).copied());
    tools::require(&needed)?;
    let mut all = Vec::new();
    for language in languages {
        all.extend(findings(&tree, language)?);
    }
    report(&all)?;
    let count = tree.sources.iter().filter(|source| source.is_new()).count();
    println!("no findings in {count} new files");
    Ok(())
}

pub fn check(tree: &Tree, language: Language) -> Result<()> {
    report(&findings(tree, language)?)
}

fn report(findings: &[Finding]) -> Result<()> {
    for Finding { checker, text } in findings {
        eprintln!("-- {checker:?}\n{}\n", text.trim());
    }
    ensure!(findings.is_empty(), "fix the findings above, and run `cargo xtask lint` again");
    Ok(())
}

/// The language must have new files, because some tools check a whole folder if they get none.
pub fn findings(tree: &Tree, language: Language) -> Result<Vec<Finding>> {
    match language {
        Language::Python => python::check(tree),
        Language::JavaScript => javascript::check(tree),
        Language::Go => go::check(tree),
        Language::Shell => check_shell(tree),
    }
}

fn check_shell(tree: &Tree) -> Result<Vec<Finding>> {
    let (shell, program) = (tree.shell()?, SHELLCHECK.folder().join("bin/shellcheck"));
    let files = tree.new_files(Language::Shell).map(|source| &source.path);
    // It reads the variables of a sourced file, and reports nothing in it.
    let command = cmd!(shell, "{program} --norc --external-sources --source-path=SCRIPTDIR --");
    Ok(Vec::from_iter(run_checker(Checker::Shellcheck, command.args(files))?))
}

/// Runs a checker whose exit code is its verdict.
fn run_checker(checker: Checker, command: Cmd<'_>) -> Result<Option<Finding>> {
    let (has_passed, text) = capture(command)?;
    Ok((!has_passed).then_some(Finding { checker, text }))
}

/// Returns whether the command has succeeded, and all that it has printed.
fn capture(command: Cmd<'_>) -> Result<(bool, String)> {
    let output = command.quiet().ignore_status().output()?;
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    Ok((output.status.success(), text))
}
