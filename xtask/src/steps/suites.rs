//! The long forms of the workspace's tests, and the fuzzers.

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};
use xshell::{Shell, cmd};

use crate::{cargo, find_files, root, site};

/// The tests of the course's chapters, in the test target `docs`.
pub const COURSE: &[&str] = &[
    "course",
    "fallacies",
    "gfs_and_mapreduce",
    "storage_stack",
    "gossip",
    "raft",
    "consensus",
    "availability",
    "transactions",
    "in_the_wild",
    "incidents",
];

pub fn test_histories(shell: &Shell) -> Result<()> {
    shell.set_var("CHECKERS_TIMES", "20");
    cargo::test(shell, "all", &[], &[])?;
    cargo::test(shell, "random", &[], &[])
}

pub fn test_boundaries(shell: &Shell) -> Result<()> {
    shell.set_var("BOUNDARY_EVENTS", "50000");
    cargo::test(shell, "run", &["boundaries"], &[])
}

pub fn test_damaged_files(shell: &Shell) -> Result<()> {
    shell.set_var("MUTATIONS", "0..3000");
    cargo::test(shell, "mutations", &[], &["--nocapture"])
}

pub fn test_chapter(shell: &Shell, name: &str) -> Result<()> {
    let parts = ["course", "guides", "reference"];
    let exists = parts.iter().any(|part| shell.path_exists(format!("docs/{part}/{name}.md")));
    ensure!(exists, "unknown chapter `{name}`: name a page of docs/ that shows commands");
    test_documents(shell, &[&name.replace('-', "_")])
}

pub fn test_documents(shell: &Shell, tests: &[&str]) -> Result<()> {
    // Some pages run the programs of other packages.
    cmd!(shell, "cargo build --workspace --bins --quiet").run()?;
    shell.set_var("DOCS_STUDIES", "1");
    cargo::test(shell, "docs", tests, &["--exact"])
}

pub fn test_tutorial(shell: &Shell) -> Result<()> {
    cargo::test(shell, "docs", &["own_protocol"], &[])
}

pub fn test_site(shell: &Shell) -> Result<()> {
    site::build()?;
    shell.set_var("SITE", root().join("target/site/docs"));
    cargo::test(shell, "browser", &["site"], &[])
}

pub fn test_exports(shell: &Shell) -> Result<()> {
    let seedbed = cargo::build_seedbed(shell)?;
    Ok(cmd!(shell, "bash .ci/mermaid {seedbed}").run()?)
}

pub fn test_page_speed(shell: &Shell) -> Result<()> {
    shell.set_var("BROWSER_TIMING", "1");
    cargo::test(shell, "browser", &["quickly"], &["--nocapture", "--test-threads=1"])
}

pub fn test_playground(shell: &Shell) -> Result<()> {
    cargo::test(shell, "browser", &["every_protocol"], &[])
}

#[derive(Args)]
pub struct FuzzArgs {
    target: FuzzTarget,
    /// The wall time, without the build.
    #[arg(default_value_t = 300)]
    seconds: u32,
}

#[derive(Clone, Copy, ValueEnum)]
enum FuzzTarget {
    Edn,
    Codec,
    Scenario,
}

impl FuzzArgs {
    pub fn run(&self, shell: &Shell) -> Result<()> {
        let value = self.target.to_possible_value().expect("no target is hidden");
        let name = value.get_name();
        let samples: &[&str] = match self.target {
            FuzzTarget::Edn => &["checkers/tests/data/models/*.edn"],
            FuzzTarget::Codec => &[],
            FuzzTarget::Scenario => {
                &["scenarios/library/raft/*.json", "scenarios/tests/samples/*.json"]
            }
        };
        let corpus = shell.create_dir(format!("target/fuzz/corpus/{name}"))?;
        for pattern in samples {
            for file in find_files(root(), pattern)? {
                shell.copy_file(file, &corpus)?;
            }
        }
        let seconds = self.seconds.to_string();
        // The targets contain no unsafe code, so they need no sanitizer and no nightly Rust.
        cmd!(
            shell,
            "cargo fuzz run --fuzz-dir seedbed/fuzz --target-dir target/fuzz --sanitizer none
             {name} {corpus} --
             -max_total_time={seconds} -timeout=20 -print_final_stats=1 -verbosity=0"
        )
        .run()?;
        Ok(())
    }
}
