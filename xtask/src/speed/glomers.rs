//! Compares the CPU time of each challenge of Gossip Glomers with its length in real time.

use anyhow::{Context, Result};
use clap::Args;
use xshell::Shell;

use crate::{cargo, usage};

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

#[derive(Args)]
pub struct GlomersArgs {
    #[arg(default_values = REAL_SECONDS.map(|(challenge, _)| challenge))]
    challenges: Vec<String>,
}

pub fn measure(shell: &Shell, GlomersArgs { challenges }: &GlomersArgs) -> Result<()> {
    let seedbed = cargo::build_release(shell)?.display().to_string();
    shell.change_dir("examples/real/maelstrom");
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
