//! Tests the nodes in `examples/real/maelstrom`.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use clap::{Subcommand, ValueEnum};
use xshell::{Shell, cmd};

use crate::results::{Exit, Verdict, check_repeatable, expect_exit, read_digests, read_records};
use crate::{cargo, usage};

/// The property that the wrong solution of each challenge violates.
const WRONG: [(&str, &str); 6] = [
    ("2", "unique-ids"),
    ("3c", "nothing-lost"),
    ("3d", "stable_p50"),
    ("4", "final-count"),
    ("5b", "logs-consistent"),
    ("6c", "read-committed"),
];

/// Maelstrom needs a challenge's time limit, and 10 s more if it ends with final reads.
const REAL_SECONDS: [(&str, u32); 14] = [
    ("1", 10),
    ("2", 30),
    ("3a", 30),
    ("3b", 30),
    ("3c", 30),
    ("3d", 60),
    ("3e", 60),
    ("4", 30),
    ("5a", 30),
    ("5b", 30),
    ("5c", 30),
    ("6a", 20),
    ("6b", 40),
    ("6c", 20),
];

#[derive(Subcommand)]
pub enum ProgramsStep {
    /// Checks that all solutions of Gossip Glomers pass.
    Glomers {
        /// The number of seeds for each challenge.
        #[arg(default_value_t = 1)]
        seeds: usize,
    },
    /// Checks that each wrong solution fails for its own reason.
    Wrong,
    /// Checks that one seed gives one digest in each language, and that other seeds differ.
    Languages {
        /// The number of seeds for each language.
        #[arg(default_value_t = 10)]
        seeds: usize,
        #[arg(value_enum, default_values_t = NodeLanguage::value_variants().to_vec())]
        languages: Vec<NodeLanguage>,
    },
    /// Compares the CPU time of each challenge with its length in real time.
    Speed {
        #[arg(default_values = REAL_SECONDS.map(|(challenge, _)| challenge))]
        challenges: Vec<String>,
    },
}

#[derive(Clone, Copy, ValueEnum)]
pub enum NodeLanguage {
    Python,
    Javascript,
    Ruby,
    Go,
    Rust,
    Java,
}

impl ProgramsStep {
    pub fn run(&self, shell: &Shell) -> Result<()> {
        let is_measured = matches!(self, ProgramsStep::Speed { .. });
        let seedbed =
            &if is_measured { cargo::build_release(shell)? } else { cargo::build_seedbed(shell)? };
        shell.change_dir("examples/real/maelstrom");
        match self {
            ProgramsStep::Glomers { seeds } => check_solutions(shell, seedbed, *seeds),
            ProgramsStep::Wrong => check_wrong_solutions(shell, seedbed),
            ProgramsStep::Languages { seeds, languages } => {
                for language in languages {
                    language.check(shell, seedbed, *seeds)?;
                }
                Ok(())
            }
            ProgramsStep::Speed { challenges } => measure_speed(shell, seedbed, challenges),
        }
    }
}

fn check_solutions(shell: &Shell, seedbed: &Path, seeds: usize) -> Result<()> {
    let scratch = tempfile::tempdir()?;
    let out = scratch.path();
    let seeds = seeds.to_string();
    let glomers =
        |name: &str| cmd!(shell, "{seedbed} maelstrom glomers --seeds {seeds} --out {out}/{name}");
    let first_parts = ["1", "3a", "3b", "3c"];
    glomers("python").args(["--bin", "python"]).run()?;
    glomers("javascript").args(first_parts).args(["--bin", "javascript"]).run()?;
    shell.change_dir("go");
    cmd!(shell, "go build -o {out}/bin/ ./...").run()?;
    Ok(glomers("go").args(first_parts).arg("--bin").arg(out.join("bin")).run()?)
}

fn check_wrong_solutions(shell: &Shell, seedbed: &Path) -> Result<()> {
    for (challenge, property) in WRONG {
        let out = tempfile::tempdir()?;
        let grade = cmd!(shell, "{seedbed} maelstrom glomers {challenge} --bin wrong --fail-fast");
        let output = expect_exit(grade.arg("--out").arg(out.path()), Exit::Violated)?;
        // The grade names the property of the last failure.
        let failure =
            read_records(out.path())?.into_iter().rfind(|run| run.verdict == Verdict::Fail);
        let violated = failure.and_then(|run| run.property).unwrap_or_default();
        ensure!(violated == property, "challenge {challenge} must violate {property}:\n{output}");
    }
    Ok(())
}

impl NodeLanguage {
    /// Builds the node at the path `built`, and returns the words after `--bin`.
    fn build(self, shell: &Shell, built: &str) -> Result<Vec<String>> {
        let script = |file: &str| vec![shell.current_dir().join(file).display().to_string()];
        Ok(match self {
            NodeLanguage::Python => script("languages/ids.py"),
            NodeLanguage::Javascript => script("languages/ids.js"),
            NodeLanguage::Ruby => script("languages/ids.rb"),
            NodeLanguage::Go => {
                cmd!(shell, "go build -o {built} languages/ids.go").run()?;
                vec![built.to_owned()]
            }
            NodeLanguage::Rust => {
                cmd!(shell, "rustc -O --edition 2024 -o {built} languages/ids.rs").run()?;
                vec![built.to_owned()]
            }
            NodeLanguage::Java => {
                cmd!(shell, "javac -d {built} languages/Ids.java").run()?;
                ["java", "--", "-cp", built, "Ids"].map(str::to_owned).to_vec()
            }
        })
    }

    fn check(self, shell: &Shell, seedbed: &Path, seeds: usize) -> Result<()> {
        let scratch = tempfile::tempdir()?;
        let node = &self.build(shell, &scratch.path().join("node").to_string_lossy())?;
        let out = scratch.path().join("results");
        let count = seeds.to_string();
        let test = cmd!(
            shell,
            "{seedbed} maelstrom test -w unique-ids --node-count 2 --concurrency 4n --rate 50
             --time-limit 2 --nemesis pause,crash --nemesis-interval 0.5
             --seeds {count} --out {out} --bin {node...}"
        );
        expect_exit(test, Exit::Success)?;
        let mut digests = read_digests(&out)?;
        digests.dedup();
        ensure!(digests.len() == seeds, "{seeds} seeds gave {} digests", digests.len());
        let program = &node[0];
        check_repeatable(|| {
            cmd!(shell, "{seedbed} run {out}/scenario.json --seed 0 --allow-run {program}")
        })
    }
}

fn measure_speed(shell: &Shell, seedbed: &Path, challenges: &[String]) -> Result<()> {
    let seedbed = seedbed.to_string_lossy();
    println!("challenge  length in real time  CPU time  ratio");
    for challenge in challenges {
        let entry = REAL_SECONDS.iter().find(|(name, _)| name == challenge);
        let (_, real) =
            entry.with_context(|| format!("unknown challenge `{challenge}`: see --help"))?;
        let scratch = tempfile::tempdir()?;
        let out = scratch.path().to_string_lossy();
        let mut command = vec![&*seedbed, "maelstrom", "glomers", challenge, "--out", &out];
        command.extend(["--bin", "python", "--seeds", "1", "--jobs", "1"]);
        // The first seed of a sweep runs twice.
        let cpu = usage::measure(shell, &command)?.cpu_seconds / 2.0;
        println!("{challenge:<9}  {real:>17} s  {cpu:>6.1} s  {:>5.1}", f64::from(*real) / cpu);
    }
    Ok(())
}
