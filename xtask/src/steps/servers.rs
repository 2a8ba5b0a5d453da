//! Tests the real servers and stores in `examples/real`.

use std::path::Path;

use anyhow::{Result, ensure};
use clap::Subcommand;
use serde::Deserialize;
use serde_json::json;
use xshell::{Shell, cmd};

use super::example::{self, Example, SERVERS_FOLDER, STORES, STORES_FOLDER, parse_name};
use crate::results::{
    Exit, RunRecord, check_repeatable, check_sweep, check_sweep_into, expect_exit, expect_json,
    read_digests, read_json,
};
use crate::{cargo, find_files, tools};

/// The scripts that reproduce a finding without seedbed.
pub const REPRODUCERS: [&str; 6] = [
    "leveldb/reproducer.*",
    "rocksdb/reproducer.*",
    "valkey/reproducer.*",
    "mosquitto/reproducer.*",
    "duckdb/reproducer.*",
    "lmdb/reproducer.*",
];

/// The default examples of `repeat`.
pub const REPEATED: [&str; 8] = [
    "etcd/cluster",
    "redis/always",
    "zookeeper/cluster",
    "sqlite/wal-full",
    "postgres/commits",
    "nginx/files",
    "gunicorn/echo",
    "rabbitmq/confirms",
];

const WORKLOADS: [&str; 5] =
    ["g-set", "pn-counter", "lin-kv", "txn-list-append", "txn-rw-register"];

#[derive(Subcommand)]
pub enum ServersStep {
    /// Sweeps two seeds of etcd and of Redis.
    Quick,
    /// Checks that each example passes or fails as its file expects.
    Examples {
        /// Defaults to all.
        #[arg(value_parser = parse_name)]
        examples: Vec<String>,
    },
    /// Reproduces the findings without seedbed. Needs root.
    Reproducers,
    /// Sweeps 200 seeds of etcd and of Redis, and 30 of ZooKeeper.
    Seeds,
    /// Checks that two shards merge into the result of the whole sweep.
    Shards,
    /// Replays and shrinks the lost write of etcd 3.4.16.
    Shrink,
    /// Checks that 20 runs of one seed have one digest, under load.
    Repeat {
        #[arg(value_parser = parse_name, default_values = REPEATED)]
        examples: Vec<String>,
    },
    /// Crashes SQLite at every crash point, with each setting.
    Sqlite {
        #[arg(default_values = WORKLOADS)]
        workloads: Vec<String>,
    },
    /// Compares real etcd with simulated etcd, and with seedbed's Raft.
    Compare {
        /// The number of trials.
        trials: Option<u32>,
    },
}

impl ServersStep {
    /// Whether the arguments say which examples run.
    pub fn names_examples(&self) -> bool {
        let (Self::Examples { examples } | Self::Repeat { examples }) = self else { return false };
        !examples.is_empty()
    }

    pub fn run(&self, shell: &Shell) -> Result<()> {
        let build = || cargo::build_seedbed(shell);
        match self {
            Self::Quick => sweep_seeds(&build()?, &[("etcd/cluster", 2), ("redis/always", 2)]),
            Self::Examples { examples } => sweep_examples(&build()?, examples),
            Self::Reproducers => run_reproducers(shell),
            Self::Seeds => sweep_seeds(
                &build()?,
                &[("etcd/cluster", 200), ("redis/always", 200), ("zookeeper/cluster", 30)],
            ),
            Self::Shards => check_shards(shell, &build()?),
            Self::Shrink => check_shrinking(&build()?),
            Self::Repeat { examples } => repeat(&build()?, examples),
            Self::Sqlite { workloads } => check_sqlite(&build()?, workloads),
            Self::Compare { trials } => {
                let seedbed = cargo::build_release(shell)?;
                let trials = trials.map(|count| count.to_string());
                shell.change_dir(SERVERS_FOLDER);
                Ok(cmd!(shell, "etcd/compare.py {seedbed} {trials...}").run()?)
            }
        }
    }
}

fn sweep_seeds(seedbed: &Path, seeds_by_example: &[(&str, u32)]) -> Result<()> {
    for (name, seeds) in seeds_by_example {
        check_sweep(Example::prepare(seedbed, name)?.sweep().arg(format!("--seeds={seeds}")))?;
    }
    Ok(())
}

fn sweep_examples(seedbed: &Path, names: &[String]) -> Result<()> {
    let names = if names.is_empty() { &example::names()? } else { names };
    for name in names {
        check_sweep(Example::prepare(seedbed, name)?.sweep())?;
    }
    Ok(())
}

fn run_reproducers(shell: &Shell) -> Result<()> {
    ensure!(tools::is_root(shell)?, "this step mounts ext4: run it as root");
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

fn check_shards(shell: &Shell, seedbed: &Path) -> Result<()> {
    let redis = Example::prepare(seedbed, "redis/always")?;
    let scratch = tempfile::tempdir()?;
    let out = scratch.path();
    let sweep = || redis.sweep().args(["--seeds", "4"]);
    check_sweep_into(sweep(), &out.join("whole"))?;
    check_sweep_into(sweep().args(["--shard", "1/2"]), &out.join("1"))?;
    check_sweep_into(sweep().args(["--shard", "2/2"]), &out.join("2"))?;
    check_sweep_into(cmd!(shell, "{seedbed} merge {out}/1 {out}/2"), &out.join("merged"))?;
    let whole = read_digests(&out.join("whole"))?;
    let merged = read_digests(&out.join("merged"))?;
    ensure!(merged == whole, "the shards have the digests {merged:?}, but the sweep has {whole:?}");
    Ok(())
}

#[derive(Deserialize)]
struct FailureFile {
    digest: String,
}

fn check_shrinking(seedbed: &Path) -> Result<()> {
    let etcd = Example::prepare(seedbed, "etcd/lost-write")?;
    let out = tempfile::tempdir()?;
    check_sweep_into(etcd.sweep().args(["--seeds", "30"]), out.path())?;
    let failure = &find_files(out.path(), "failures/*.json")?[0];
    let FailureFile { digest } = read_json(failure)?;
    let replay: RunRecord = expect_json(etcd.command("replay", failure), Exit::Violated)?;
    ensure!(replay.digest == digest, "the replay has the digest {}, not {digest}", replay.digest);
    Ok(etcd.command("shrink", failure).args(["--for", "2m"]).run()?)
}

fn repeat(seedbed: &Path, names: &[String]) -> Result<()> {
    for name in names {
        let example = Example::prepare(seedbed, name)?;
        check_repeatable(|| example.run().args(["--seed", "1"]))?;
    }
    Ok(())
}

fn check_sqlite(seedbed: &Path, workloads: &[String]) -> Result<()> {
    for workload in workloads {
        crash_at_each_point(seedbed, "sqlite/extra", workload, Exit::Success)?;
    }
    crash_at_each_point(seedbed, "sqlite/wal-full", "g-set", Exit::Success)?;
    for name in ["sqlite/full", "sqlite/normal", "sqlite/wal-normal", "sqlite/off"] {
        crash_at_each_point(seedbed, name, "g-set", Exit::Violated)?;
    }
    Ok(())
}

fn crash_at_each_point(seedbed: &Path, name: &str, workload: &str, exit: Exit) -> Result<()> {
    let example = Example::prepare(seedbed, name)?;
    // The short timeout leaves time for a write after two crashes.
    let load = json!([{ workload: { "clients": 2, "rate": "20/s", "timeout": "50ms" } }]);
    let run = example
        .run()
        .args(["--crash-points", "--set", "faults=[]", "--set", "end.heal_at=400ms"])
        .args(["--set", &format!("params.workload={workload}")])
        .args(["--set", &format!("workloads={load}")]);
    // Only a pass needs all of the thousands of crashes during recovery.
    let run = if matches!(exit, Exit::Violated) { run.args(["--for", "2m"]) } else { run };
    let output = expect_exit(run, exit)?;
    println!("{}", output.lines().last().unwrap_or_default());
    Ok(())
}
