//! Times the services of `examples/real/tokio/bench` on seedbed and on its peers.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use xshell::{Shell, cmd};

use super::Spread;
use super::benchmarks::{Rates, SEEDBED};
use super::checkout::SourceTree;
use crate::tools::{self, PERF};
use crate::usage::cpu_of_tree;

pub const MADSIM: &str = "madsim";
const PACKAGE: &str = "examples/real/tokio/bench";
const ROUNDS: usize = 5;
/// The sizes of each test, with their numbers of seeds.
const SIZES: [(&str, f64); 3] = [("small", 200.0), ("usual", 50.0), ("large", 4.0)];
/// The gate: the least share of madsim's rate for these tests.
const FLOORS: [(&str, f64); 2] = [("store::small", 0.15), ("store::usual", 0.3)];

/// One test program of the benchmark.
struct Contestant {
    name: &'static str,
    test: &'static str,
    features: &'static str,
    rust_flags: &'static str,
    services: &'static [&'static str],
}

const ON_MADSIM: Contestant = Contestant {
    name: MADSIM,
    test: "madsim",
    features: "",
    rust_flags: "--cfg madsim",
    services: &["store", "http"],
};
const ON_TURMOIL: Contestant = Contestant {
    name: "turmoil",
    test: "turmoil",
    features: "turmoil",
    rust_flags: "",
    ..ON_MADSIM
};
const ON_SEEDBED: Contestant = Contestant {
    name: SEEDBED,
    test: "seedbed",
    features: "seedbed",
    rust_flags: "",
    services: &["store", "http", "journal"],
};
const AS_NODE: Contestant =
    Contestant { name: "seedbed, as a Node", test: "node", services: &["store"], ..ON_SEEDBED };

/// The part of cargo's messages that names a test program.
#[derive(Deserialize)]
struct BuildMessage {
    executable: Option<PathBuf>,
}

impl Contestant {
    fn build(&self, shell: &Shell) -> Result<PathBuf> {
        let Contestant { test, features, rust_flags, .. } = self;
        let build = cmd!(shell, "cargo test --locked --release --no-run --test {test}").args([
            "--features",
            features,
            "--message-format=json-render-diagnostics",
        ]);
        let messages = build.env("RUSTFLAGS", rust_flags).read()?;
        let parse = |line| serde_json::from_str::<BuildMessage>(line).ok()?.executable;
        messages.lines().find_map(parse).context("cargo has built no test program")
    }
}

fn open_package(tree: &SourceTree) -> Result<Shell> {
    tools::require(&[PERF])?;
    let shell = tree.shell()?;
    shell.set_var("CARGO_TARGET_DIR", tree.folder.join("target/tokio-bench"));
    shell.set_var("CARGO_MANIFEST_DIR", tree.folder.join(PACKAGE));
    shell.change_dir(PACKAGE);
    Ok(shell)
}

fn cpu_seconds(shell: &Shell, program: &Path, test: &str) -> Result<f64> {
    let (seconds, output) = cpu_of_tree(shell, &[&program.to_string_lossy(), "--exact", test])?;
    let text = String::from_utf8_lossy(&output.stdout);
    ensure!(text.contains(" 1 passed"), "`{test}` has not passed:\n{text}");
    Ok(seconds)
}

/// The seeds per CPU second of each test. The contestants take turns, and the median counts.
pub fn rates(tree: &SourceTree) -> Result<Rates> {
    let shell = &open_package(tree)?;
    let mut programs = Vec::new();
    for contestant in [ON_SEEDBED, AS_NODE, ON_MADSIM, ON_TURMOIL] {
        programs.push((contestant.build(shell)?, contestant));
    }
    let mut rates = Rates::new();
    for service in ON_SEEDBED.services {
        let able = Vec::from_iter(programs.iter().filter(|one| one.1.services.contains(service)));
        for (size, seeds) in SIZES {
            let mut samples = vec![Vec::new(); able.len()];
            for _ in 0..ROUNDS {
                for ((program, _), own) in able.iter().zip(&mut samples) {
                    own.push(seeds / cpu_seconds(shell, program, &format!("{service}::{size}"))?);
                }
            }
            let row = rates.entry(format!("{service}, {size}")).or_default();
            for ((_, contestant), own) in able.iter().zip(samples) {
                row.insert(contestant.name.to_owned(), Spread::of(own).median);
            }
        }
    }
    Ok(rates)
}

pub fn print_rates() -> Result<()> {
    for (test, row) in rates(&SourceTree::working_tree())? {
        for (contestant, rate) in &row {
            let share = row.get(MADSIM).map(|peer| format!("{:>8.2} of madsim's", rate / peer));
            let share = share.unwrap_or_default();
            println!("{test:<16} {contestant:<20} {rate:>9.1} seeds per CPU s{share}");
        }
    }
    Ok(())
}

/// The gate for tokio tests. valgrind cannot count their instructions, because it has no seccomp,
/// so madsim serves as the measure of the machine.
pub fn check_floors() -> Result<()> {
    let shell = &open_package(&SourceTree::working_tree())?;
    let (own, peer) = (ON_SEEDBED.build(shell)?, ON_MADSIM.build(shell)?);
    for (test, floor) in FLOORS {
        let mut shares = Vec::new();
        for _ in 0..ROUNDS {
            shares.push(cpu_seconds(shell, &peer, test)? / cpu_seconds(shell, &own, test)?);
        }
        let share = Spread::of(shares);
        println!("{test:<14} {share} of madsim's rate");
        ensure!(share.median >= floor, "`{test}` must reach {floor} of madsim's rate");
    }
    Ok(())
}
