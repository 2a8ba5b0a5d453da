//! Follows the handouts from `seedbed new --lab` to full marks.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;
use serde::Deserialize;
use xshell::{Cmd, Shell, cmd};

use crate::results::{Exit, expect_json};
use crate::{cargo, find_files, root};

#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub enum LabLanguage {
    Rust,
    Python,
}

#[derive(Deserialize)]
struct Grade {
    points: u64,
}

/// An entry of `labs/solutions/python/mistakes.json`.
#[derive(Deserialize)]
struct PlantedMistake {
    name: String,
    /// The edge test that finds it.
    test: String,
    /// Each pair is a part of `raft.py`, and the replacement of its first occurrence.
    edits: Vec<[String; 2]>,
}

pub fn check(shell: &Shell, language: Option<LabLanguage>) -> Result<()> {
    let seedbed = cargo::build_seedbed(shell)?;
    let scratch = tempfile::tempdir()?;
    if language != Some(LabLanguage::Python) {
        grade_mistakes(shell)?;
        check_rust(shell, &seedbed, scratch.path())?;
    }
    if language != Some(LabLanguage::Rust) {
        check_python(shell, &seedbed, scratch.path())?;
    }
    Ok(())
}

fn grade_mistakes(shell: &Shell) -> Result<()> {
    let _all_parts = shell.push_env("LAB_ALL_PARTS", "1");
    cargo::test(shell, "grade", &[], &[])
}

/// A skeleton must run, and get no points.
pub fn grade_skeleton(grade: Cmd<'_>) -> Result<()> {
    let Grade { points } = expect_json(grade, Exit::Violated)?;
    ensure!(points == 0, "the skeleton must get 0 points, but got {points}");
    Ok(())
}

fn check_rust(shell: &Shell, seedbed: &Path, scratch: &Path) -> Result<()> {
    let _shared_build = shell.push_env("CARGO_TARGET_DIR", scratch.join("target"));
    for lab in ["mapreduce", "raft", "kv"] {
        let package = scratch.join(format!("my-{lab}"));
        cmd!(shell, "{seedbed} new --lab {lab} {package}").run()?;
        let _folder = shell.push_dir(package);
        grade_skeleton(cmd!(shell, "{seedbed} grade A"))?;
    }
    let _folder = shell.push_dir(scratch.join("my-kv"));
    for file in ["raft.rs", "replication.rs", "store.rs"] {
        shell.copy_file(root().join("labs/solutions/src").join(file), "src")?;
    }
    let additions =
        "mod replication; fn mistake(_: &str) -> bool { false } use mistake as design;\n";
    shell.write_file("src/main.rs", shell.read_file("src/main.rs")? + additions)?;
    cmd!(shell, "{seedbed} grade --seed-from handout").run()?;
    Ok(cmd!(shell, "{seedbed} grade --lab raft re-election --times 2").run()?)
}

fn check_python(shell: &Shell, seedbed: &Path, scratch: &Path) -> Result<()> {
    for (lab, program) in [("raft", "./raft.py"), ("kv", "./store.py")] {
        let folder = scratch.join(lab);
        cmd!(shell, "{seedbed} new --lab {lab} --language python {folder}").run()?;
        let _folder = shell.push_dir(folder);
        grade_skeleton(cmd!(shell, "{seedbed} grade A --lab {lab} --program {program}"))?;
        // Unlike `copy_file`, `cp` keeps the permissions that `seedbed new` has set.
        let solutions = find_files(root(), "labs/solutions/python/*.py")?;
        cmd!(shell, "cp {solutions...} .").run()?;
        cmd!(shell, "{seedbed} grade --lab {lab} --program {program}").run()?;
    }
    let _folder = shell.push_dir(scratch.join("raft"));
    cmd!(shell, "{seedbed} grade edges --lab raft --program ./ticking.py").run()?;
    grade_python_mistakes(shell, seedbed)
}

fn grade_python_mistakes(shell: &Shell, seedbed: &Path) -> Result<()> {
    let solution = shell.read_file("raft.py")?;
    let list = shell.read_file(root().join("labs/solutions/python/mistakes.json"))?;
    let mistakes: Vec<PlantedMistake> = serde_json::from_str(&list)?;
    for PlantedMistake { name, test, edits } in mistakes {
        let mut program = solution.clone();
        for [part, replacement] in &edits {
            ensure!(program.contains(part), "{name}: raft.py lacks `{part}`");
            program = program.replacen(part, replacement, 1);
        }
        shell.write_file("raft.py", program)?;
        let grade = cmd!(shell, "{seedbed} grade {test} --lab raft --program ./raft.py");
        let _: Grade = expect_json(grade, Exit::Violated).context(name)?;
    }
    Ok(())
}
