//! Runs `gofmt` and `go vet`. The latter needs a whole package that compiles, so each file is
//! vetted with the files that it is built with, and only its own findings count.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use regex_lite::Regex;
use serde::Deserialize;
use xshell::{Shell, cmd};

use super::tree::{Language, Source, Tree};
use super::{Checker, Finding, capture};
use crate::tools::GO_VET;

const TEMPLATE: &str = "seedbed/cli/template/labs/go";
const SOLUTIONS: &str = "labs/solutions/go";
const PATCHES: &str = "seedbed/grader/go/patches";
const SHIM: &str = "seedbed/grader/go/shim";
/// The grader uses either this patch or `network.go`, since both define `Call`.
const ALTERNATIVE_PATCH: &str = "seedbed/grader/go/patches/delay.go";

/// The grader fills in these words of its own files.
const PLACEHOLDERS: [(&str, &str); 4] = [
    ("\"COURSE/RAFT", "\"lab/raft"),
    ("\"COURSE/", "\"lab/"),
    ("package PACKAGE", "package raft"),
    (") SAVE(", ") Save("),
];
/// It renames these methods of the student's, because its patches replace them.
const RENAMED_METHODS: [(&str, &str); 2] = [
    ("*ClientEnd) Call(", "*ClientEnd) courseCall("),
    ("*Persister) Save(", "*Persister) courseSave("),
];

/// The findings of each analyzer in each package.
type VetReport = BTreeMap<String, BTreeMap<String, Vec<Diagnostic>>>;

#[derive(Deserialize)]
struct Diagnostic {
    /// `FILE:LINE:COLUMN`
    posn: String,
    message: String,
}

pub fn check(tree: &Tree) -> Result<Vec<Finding>> {
    let (shell, gofmt) = (tree.shell()?, GO_VET.folder().join("bin/gofmt"));
    let files = tree.new_files(Language::Go).map(|source| &source.path);
    let (has_passed, text) = capture(cmd!(shell, "{gofmt} -d {files...}"))?;
    let mut findings = Vec::new();
    if !has_passed || !text.is_empty() {
        findings.push(Finding { checker: Checker::Gofmt, text });
    }
    for source in tree.new_files(Language::Go) {
        let text = vet(tree, source)?;
        if !text.is_empty() {
            findings.push(Finding { checker: Checker::GoVet, text });
        }
    }
    Ok(findings)
}

/// Returns the findings in one file, or the errors that keep its package from compiling.
fn vet(tree: &Tree, source: &Source) -> Result<String> {
    let (shell, scratch) = (tree.shell()?, tempfile::tempdir()?);
    let is_module = |folder: &Path| tree.others.contains(&folder.join("go.mod"));
    let mut targets = vec![PathBuf::from(".")];
    shell.change_dir(source.folder());
    if let Some(folders) = lab_folders(source.folder()) {
        shell.change_dir(scratch.path());
        assemble_lab(tree, folders, &shell)?;
        shell.change_dir(package_of(&lab_text(tree, source, folders)?));
    } else if !source.folder().ancestors().any(is_module) {
        targets = files_of_program(tree, source)?;
    }

    let go = GO_VET.folder().join("bin/go");
    let settings = [("CGO_ENABLED", "0"), ("GOTOOLCHAIN", "local"), ("GOWORK", "off")];
    let command = cmd!(shell, "{go} vet -json {targets...}").envs(settings).env_remove("GOROOT");
    let (has_compiled, output) = capture(command)?;
    if !has_compiled {
        return Ok(format!("the package of {} does not compile:\n{output}", source.path.display()));
    }
    findings_in(&source.path, &output).with_context(|| format!("`go vet` printed: {output}"))
}

fn findings_in(file: &Path, output: &str) -> Result<String> {
    // Go also prints the names of packages, and the modules that it downloads.
    let is_json = |line: &&str| !line.starts_with('#') && !line.starts_with("go: ");
    let json = String::from_iter(output.lines().filter(is_json));
    let marker = format!("/{}:", name_of(file).display());
    let mut text = String::new();
    for report in serde_json::Deserializer::from_str(&json).into_iter::<VetReport>() {
        for Diagnostic { posn, message } in report?.values().flat_map(BTreeMap::values).flatten() {
            if let Some((_, place)) = posn.rsplit_once(&marker) {
                text += &format!("{}:{place}: {message}\n", file.display());
            }
        }
    }
    Ok(text)
}

/// The folders that make up a lab with this one. A file replaces an earlier one of the same name.
fn lab_folders(folder: &Path) -> Option<&'static [&'static str]> {
    match folder.to_str()? {
        TEMPLATE => Some(&[TEMPLATE]),
        SOLUTIONS => Some(&[TEMPLATE, SOLUTIONS]),
        PATCHES | SHIM => Some(&[TEMPLATE, PATCHES, SHIM]),
        _ => None,
    }
}

/// Writes a module like that of `seedbed new`, with a folder for each package.
fn assemble_lab(tree: &Tree, folders: &[&str], shell: &Shell) -> Result<()> {
    shell.write_file("go.mod", "module lab\n\ngo 1.18\n")?;
    for folder in folders {
        for source in tree.files(Language::Go) {
            if source.folder() == Path::new(folder) && source.path != Path::new(ALTERNATIVE_PATCH) {
                let text = lab_text(tree, source, folders)?;
                shell
                    .write_file(Path::new(package_of(&text)).join(name_of(&source.path)), &text)?;
            }
        }
    }
    Ok(())
}

fn lab_text(tree: &Tree, source: &Source, folders: &[&str]) -> Result<String> {
    let is_patched = folders.contains(&PATCHES) && source.path.starts_with(TEMPLATE);
    let mut text = tree.shell()?.read_file(&source.path)?;
    for (old, new) in if is_patched { &RENAMED_METHODS[..] } else { &PLACEHOLDERS } {
        text = text.replace(old, new);
    }
    Ok(text)
}

/// The names of the files that belong with one outside any module. Its folder may hold several
/// programs, each of which has one `main`.
fn files_of_program(tree: &Tree, source: &Source) -> Result<Vec<PathBuf>> {
    let shell = tree.shell()?;
    let text = shell.read_file(&source.path)?;
    let defines_main = |text: &str| text.contains("\nfunc main(");
    let mut has_main = defines_main(&text);
    let mut names = vec![PathBuf::from(name_of(&source.path))];
    for other in tree.files(Language::Go) {
        if other.folder() != source.folder() || other.path == source.path {
            continue;
        }
        let other_text = shell.read_file(&other.path)?;
        let is_second_main = has_main && defines_main(&other_text);
        if package_of(&other_text) == package_of(&text) && !is_second_main {
            has_main |= defines_main(&other_text);
            names.push(name_of(&other.path).into());
        }
    }
    Ok(names)
}

/// The package that a file declares or tests. Go itself reports a missing declaration.
fn package_of(text: &str) -> &str {
    let clause = Regex::new(r"(?m)^package (\w+)").expect("a valid pattern");
    let name = clause.captures(text).and_then(|found| found.get(1));
    name.map_or("main", |name| name.as_str().trim_end_matches("_test"))
}

fn name_of(file: &Path) -> &OsStr {
    file.file_name().expect("a file has a name")
}

#[test]
fn the_files_of_the_labs_are_in_their_places() {
    for path in [TEMPLATE, SOLUTIONS, PATCHES, SHIM, ALTERNATIVE_PATCH] {
        assert!(crate::root().join(path).exists(), "{path} is gone");
    }
}

#[test]
fn only_the_findings_in_the_vetted_file_count() {
    let output = r#"# lab
{"lab": {"printf": [
    {"posn": "/scratch/renew.go:1:2", "message": "in another file"},
    {"posn": "/scratch/new.go:3:4", "message": "wrong type"}
]}}
{}"#;
    let found = findings_in(Path::new("a/new.go"), output).unwrap();
    assert_eq!(found, "a/new.go:3:4: wrong type\n");
    assert!(findings_in(Path::new("a/new.go"), "panic").is_err());
}
