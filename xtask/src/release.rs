//! The checks that only a release needs. They take about three hours, mostly for builds.

use anyhow::{Context, Result, ensure};
use clap::{Args, ValueEnum};
use xshell::{Cmd, Shell, cmd};

use crate::audit::parts::labs;
use crate::audit::record::{CheckResult, Entry, Record};
use crate::example::{self, STORES, STORES_FOLDER};
use crate::publishing::{self, check_source};
use crate::results::{Exit, expect_exit};
use crate::tools::{self, *};
use crate::{cargo, dist, find_files, root};

#[derive(Args)]
pub struct ReleaseArgs {
    #[arg(value_enum, default_values_t = ReleaseCheck::value_variants().to_vec())]
    checks: Vec<ReleaseCheck>,
}

#[derive(Clone, Copy, ValueEnum)]
enum ReleaseCheck {
    /// Shards a sweep with Slurm and with GNU parallel. Needs root.
    Machines,
    /// Shows the findings in servers and stores without seedbed. Needs root.
    Reproducers,
    /// Runs clippy on each feature of the library alone, and on each crate and example alone.
    Features,
    /// Packages the crates, installs the program from them, and tests each template of `new`.
    Packages,
    /// Builds the release archive, and replays, sweeps and plots with its program.
    Archive,
    /// Checks the recorded digests on emulated aarch64.
    Aarch64,
}

impl ReleaseArgs {
    pub fn run(&self) -> Result<()> {
        // A missing program must not stop the task after hours.
        for check in &self.checks {
            tools::require(&check.tools()?)?;
        }
        let mut failed = Vec::new();
        for check in &self.checks {
            let name = check.to_possible_value().expect("no check is hidden").get_name().to_owned();
            println!("== {name}");
            let entry = Entry::measure(None, || {
                let Err(error) = check.run(&crate::shell()?) else {
                    return Ok(CheckResult::Passed);
                };
                eprintln!("error: {error:#}");
                failed.push(name.clone());
                Ok(CheckResult::Failed)
            })?;
            Record::update(|record| {
                record.before_release.insert(name, entry);
            })?;
        }
        ensure!(failed.is_empty(), "these checks failed: {}", failed.join(" "));
        Ok(())
    }
}

impl ReleaseCheck {
    fn tools(self) -> Result<Vec<Tool>> {
        Ok(match self {
            Self::Machines => vec![SLURM, PARALLEL],
            Self::Reproducers => {
                [example::tools_of(&REPRODUCERS)?, vec![STRACE, MKFS_EXT4]].concat()
            }
            Self::Archive => vec![PYTHON, LLVM_PROFDATA],
            Self::Aarch64 => vec![RUST_AARCH64, AARCH64_GCC, QEMU],
            Self::Packages => vec![PYTHON, GO],
            Self::Features => Vec::new(),
        })
    }

    fn run(self, shell: &Shell) -> Result<()> {
        match self {
            Self::Machines => sweep_on_machines(shell),
            Self::Reproducers => run_reproducers(shell),
            Self::Features => check_features(shell),
            Self::Packages => publishing::prepare(shell),
            Self::Archive => check_archive(shell),
            Self::Aarch64 => check_aarch64(shell),
        }
    }
}

fn sweep_on_machines(shell: &Shell) -> Result<()> {
    let seedbed = cargo::build_seedbed(shell)?;
    let launcher = if tools::is_root(shell)? { "bash" } else { "sudo" };
    Ok(cmd!(shell, "{launcher} .ci/machines {seedbed}").run()?)
}

/// The scripts that reproduce a finding without seedbed.
const REPRODUCERS: [&str; 6] = [
    "leveldb/reproducer.*",
    "rocksdb/reproducer.*",
    "valkey/reproducer.*",
    "mosquitto/reproducer.*",
    "duckdb/reproducer.*",
    "lmdb/reproducer.*",
];

fn run_reproducers(shell: &Shell) -> Result<()> {
    ensure!(tools::is_root(shell)?, "this check mounts ext4: run it as root");
    shell.change_dir(STORES_FOLDER);
    cmd!(shell, "cargo fmt --check --manifest-path clients/Cargo.toml").run()?;
    cmd!(shell, "cargo test {STORES...}").run()?;
    cmd!(shell, "cargo build {STORES...}").run()?;
    cmd!(shell, "clients/ext4_reproducer.py").run()?;
    for pattern in REPRODUCERS {
        let shell = example::shell_for(pattern)?;
        for script in find_files(&shell.current_dir(), pattern)? {
            shell.cmd(script).run()?;
        }
    }
    Ok(())
}

/// A build of the whole workspace unifies the features, and so hides a missing one.
fn check_features(shell: &Shell) -> Result<()> {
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
        let is_example =
            package.manifest_path.starts_with(metadata.workspace_root.join("examples"));
        if is_example || package.publish.is_none() {
            clippy(&package.name, &[])?;
        }
    }
    Ok(())
}

fn check_archive(shell: &Shell) -> Result<()> {
    let repository = format!("file://{}", root().display());
    let dist::Archive { file, folder, commit } = dist::build(&repository)?;
    let scratch = tempfile::tempdir()?;
    shell.change_dir(scratch.path());
    cmd!(shell, "tar -xzf {file}").run()?;
    let seedbed = scratch.path().join(folder).join("seedbed");

    cmd!(shell, "{seedbed} sweep raft/quickstart --out first").run()?;
    let replay = cmd!(shell, "{seedbed} replay raft/bugs/stale-vote-counted --seed 409");
    let report = expect_exit(replay, Exit::Violated)?;
    let digest = report.lines().find(|line| line.contains("(digest ")).context("no digest")?;
    let readme = shell.read_file(root().join("README.md"))?;
    ensure!(readme.contains(digest), "the README has another digest than `{digest}`");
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
    labs::grade_skeleton(cmd!(shell, "{seedbed} grade A"))
}

fn check_aarch64(shell: &Shell) -> Result<()> {
    Ok(aarch64_cargo(shell, "run")?.args(["--bin", "xtask-linked", "--", "digests"]).run()?)
}

pub fn aarch64_cargo<'a>(shell: &'a Shell, subcommand: &str) -> Result<Cmd<'a>> {
    prepend_to_path(shell, RUST_AARCH64.program_folders())?;
    let emulator = "qemu-aarch64 -L /usr/aarch64-linux-gnu";
    Ok(cmd!(shell, "cargo {subcommand} --locked --quiet --target aarch64-unknown-linux-gnu")
        .args(["--target-dir", "target/aarch64", "--ignore-rust-version"])
        .env("CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER", "aarch64-linux-gnu-gcc")
        .env("CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUNNER", emulator))
}
