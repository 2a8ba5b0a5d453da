//! Follows the handouts from `seedbed new --lab` to full marks.

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use xshell::{Cmd, cmd};

use crate::audit::unit::{Turn, Unit, UnitRun};
use crate::results::{Exit, expect_json};
use crate::tools::{GO, PYTHON};
use crate::{cargo, find_files, root};

pub fn units() -> Vec<Unit> {
    let python = |name, check: fn(&UnitRun) -> Result<()>, pass| {
        Unit::new(name, 5.0, check).on(Turn::new(pass, 8)).needs(&[PYTHON])
    };
    let units = [
        Unit::new("labs/rust", 7.0, check_rust).on(Turn::new(7, 8)),
        Unit::new("labs/rust-mistakes", 6.0, grade_mistakes).on(Turn::new(8, 8)),
        python("labs/python-raft", check_python_raft, 1),
        python("labs/python-kv", |run| check_python(run, "kv", "./store.py"), 6),
        python("labs/python-mistakes", grade_python_mistakes, 3),
        Unit::new("labs/go", 2.0, check_go).on(Turn::new(2, 8)).needs(&[GO]),
    ];
    units.into_iter().map(|unit| unit.about(&["labs", "seedbed/grader"])).collect()
}

fn grade_mistakes(UnitRun { shell, .. }: &UnitRun) -> Result<()> {
    shell.set_var("FULL_TESTS", "1");
    cargo::test(shell, "grade", &[], &[])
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

/// A skeleton must run, and get no points.
pub fn grade_skeleton(grade: Cmd<'_>) -> Result<()> {
    let Grade { points } = expect_json(grade, Exit::Violated)?;
    ensure!(points == 0, "the skeleton must get 0 points, but got {points}");
    Ok(())
}

fn check_rust(UnitRun { shell, seedbed, out, .. }: &UnitRun) -> Result<()> {
    shell.set_var("CARGO_TARGET_DIR", root().join("target/labs"));
    for lab in ["mapreduce", "raft", "kv"] {
        let package = out.join(format!("my-{lab}"));
        cmd!(shell, "{seedbed} new --lab {lab} {package}").run()?;
        let _folder = shell.push_dir(package);
        grade_skeleton(cmd!(shell, "{seedbed} grade A"))?;
    }
    let _folder = shell.push_dir(out.join("my-kv"));
    for file in ["raft.rs", "replication.rs", "store.rs"] {
        shell.copy_file(root().join("labs/solutions/src").join(file), "src")?;
    }
    let additions =
        "mod replication; fn mistake(_: &str) -> bool { false } use mistake as design;\n";
    shell.write_file("src/main.rs", shell.read_file("src/main.rs")? + additions)?;
    cmd!(shell, "{seedbed} grade --campaign handout").run()?;
    Ok(cmd!(shell, "{seedbed} grade --lab raft re-election --times 2").run()?)
}

fn check_go(UnitRun { shell, seedbed, out, .. }: &UnitRun) -> Result<()> {
    let folder = out.join("raft");
    cmd!(shell, "{seedbed} new --lab raft --language go {folder}").run()?;
    shell.change_dir(folder);
    grade_skeleton(cmd!(shell, "{seedbed} grade A"))?;
    shell.copy_file(root().join("labs/solutions/go/raft.go"), "raft")?;
    Ok(cmd!(shell, "{seedbed} grade").run()?)
}

/// Starts a lab in the shell's new folder, and replaces its skeleton with the solution.
fn solve_in_python(run: &UnitRun, lab: &str, program: &str) -> Result<()> {
    let (shell, seedbed, folder) = (&run.shell, &run.seedbed, run.out.join(lab));
    cmd!(shell, "{seedbed} new --lab {lab} --language python {folder}").run()?;
    shell.change_dir(folder);
    grade_skeleton(cmd!(shell, "{seedbed} grade A --lab {lab} --program {program}"))?;
    // Unlike `copy_file`, `cp` keeps the permissions that `seedbed new` has set.
    let solutions = find_files(root(), "labs/solutions/python/*.py")?;
    Ok(cmd!(shell, "cp {solutions...} .").run()?)
}

fn check_python(run: &UnitRun, lab: &str, program: &str) -> Result<()> {
    let UnitRun { shell, seedbed, .. } = run;
    solve_in_python(run, lab, program)?;
    Ok(cmd!(shell, "{seedbed} grade --lab {lab} --program {program}").run()?)
}

fn check_python_raft(run: &UnitRun) -> Result<()> {
    let UnitRun { shell, seedbed, .. } = run;
    check_python(run, "raft", "./raft.py")?;
    Ok(cmd!(shell, "{seedbed} grade edges --lab raft --program ./ticking.py").run()?)
}

fn grade_python_mistakes(run: &UnitRun) -> Result<()> {
    let UnitRun { shell, seedbed, .. } = run;
    solve_in_python(run, "raft", "./raft.py")?;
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
