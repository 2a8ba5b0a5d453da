//! The gate against slow changes: the instructions per event of the four core storms.
//!
//! It measures a release build of the core protocols, which is too expensive for `.ci/run`, so the
//! audit runs it. The counts are recorded, and not taken from the parent commit, so that many small
//! losses cannot add up.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use clap::Args;
use serde::{Deserialize, Serialize};
use xshell::{Shell, cmd};

use super::checkout::SourceTree;
use super::sweep::MeasuredSweep;
use crate::results::read_json;
use crate::tools::{self, VALGRIND};

const RECORD: &str = "xtask/instructions.json";
const GROWTH_MAX: f64 = 0.03;
/// The storms, each with enough seeds to hide the differences between two pages.
const STORMS: [(&str, u64); 4] = [("raft", 10), ("kv", 10), ("gossip", 20), ("mapreduce", 10)];

#[derive(Args, Default)]
pub struct CheckArgs {
    /// Records the present counts instead. Give the reason for any growth in the commit message.
    #[arg(long)]
    record: bool,
}

type CountByFamily = BTreeMap<String, u64>;

#[derive(Serialize, Deserialize)]
struct RecordedCounts {
    /// Another compiler or processor needs other instructions.
    toolchain: String,
    instructions_per_event: CountByFamily,
}

impl CheckArgs {
    pub fn run(&self) -> Result<()> {
        tools::require(&[VALGRIND])?;
        let shell = crate::shell()?;
        let toolchain = describe_toolchain(&shell)?;
        if self.record {
            let instructions_per_event = count(&shell)?;
            let recorded = RecordedCounts { toolchain, instructions_per_event };
            return Ok(shell.write_file(RECORD, serde_json::to_string_pretty(&recorded)? + "\n")?);
        }
        let recorded: RecordedCounts = read_json(&crate::root().join(RECORD))?;
        if recorded.toolchain == toolchain {
            return compare(&recorded.instructions_per_event, &count(&shell)?);
        }
        println!("{RECORD} is for {}, so its commit must be measured again", recorded.toolchain);
        let is_shallow = cmd!(shell, "git rev-parse --is-shallow-repository").read();
        if !is_shallow.is_ok_and(|answer| answer == "false") {
            println!("SKIPPED: that needs a clone with its history");
            return Ok(());
        }
        let commit = cmd!(shell, "git log -1 --format=%H -- {RECORD}").read()?;
        compare(&count(&SourceTree::open(&commit)?.shell()?)?, &count(&shell)?)
    }
}

fn describe_toolchain(shell: &Shell) -> Result<String> {
    let version = cmd!(shell, "rustc --version").read()?;
    let target = cmd!(shell, "rustc --print host-tuple").read()?;
    Ok(format!("{version} on {target}"))
}

/// Measures the tree that `shell` is in.
fn count(shell: &Shell) -> Result<CountByFamily> {
    cmd!(shell, "cargo build --locked --release --quiet --bin seedbed-core").run()?;
    let program = crate::cargo::artifact(shell, "release/seedbed-core");
    let tree = SourceTree { folder: shell.current_dir() };
    let mut counts = CountByFamily::new();
    for (family, seeds) in STORMS {
        let scenario = tree.storm(family);
        let count = MeasuredSweep::new(&program, &scenario, seeds).count_instructions()?;
        counts.insert(family.to_owned(), count.instructions / count.events);
    }
    Ok(counts)
}

fn compare(recorded: &CountByFamily, present: &CountByFamily) -> Result<()> {
    let mut grown = Vec::new();
    for (family, &count) in present {
        let before = recorded.get(family).copied().unwrap_or(0);
        let growth = count as f64 / before as f64 - 1.0;
        println!("{family:<10} {count:>7} instructions per event, {:+.1} %", 100.0 * growth);
        if growth > GROWTH_MAX {
            grown.push(family.as_str());
        }
    }
    ensure!(
        grown.is_empty(),
        "the instructions per event of {} have grown by more than {} %: remove the cost, or accept \
         it with `cargo xtask speed check --record`",
        grown.join(" and "),
        100.0 * GROWTH_MAX
    );
    Ok(())
}

#[test]
fn only_growth_above_three_percent_fails() {
    let counts = |raft, kv| CountByFamily::from([("raft".into(), raft), ("kv".into(), kv)]);
    compare(&counts(1000, 1000), &counts(1029, 500)).unwrap();
    let error = compare(&counts(1000, 1000), &counts(1031, 1000)).unwrap_err();
    assert!(error.to_string().starts_with("the instructions per event of raft have"), "{error}");
    assert!(compare(&CountByFamily::new(), &counts(1, 1)).is_err());
}
