//! The checks that take too long for every commit. Each has a row in [`table`].

mod adapters;
pub mod example;
mod labs;
mod linux;
mod maelstrom;
mod orders;
mod packaging;
pub mod servers;
mod suites;
mod sweeps;
pub mod table;

use anyhow::{Result, ensure};
use clap::{Args, Parser};
use xshell::{Shell, cmd};

use crate::affected::history::History;
use crate::clock::{Stopwatch, format_seconds};
use crate::{builds, cargo, large_clusters, tools};

#[derive(Parser)]
pub enum Step {
    /// Sweeps as many seeds of a family's scenarios as fit in the time.
    Sweep {
        /// A folder of scenarios/library.
        #[arg(value_parser = parse_family)]
        family: String,
        /// The wall time of the sweep.
        #[arg(default_value = "5m")]
        time: String,
    },
    /// Like `sweep`, and repeats each run in a second process.
    Determinism {
        /// A folder of scenarios/library.
        #[arg(value_parser = parse_family)]
        family: String,
        /// The wall time of the sweep.
        #[arg(default_value = "3m")]
        time: String,
    },
    /// Sweeps generated scenarios, with seeds that differ from day to day.
    Generated {
        /// The number of seeds for each protocol. Fewer than 1,000 may miss a rare milestone.
        #[arg(default_value_t = 1_000)]
        seeds: u64,
        /// Defaults to all protocols that need no program.
        protocols: Vec<String>,
    },
    /// Repeats generated scenarios with other seeds, to find failures that need a rare timing.
    Reseeded {
        /// The number of scenarios for each protocol. They differ from day to day.
        #[arg(default_value_t = 20)]
        scenarios: u64,
        /// Defaults to all protocols that need no program.
        protocols: Vec<String>,
        /// The seed that generates the first scenario, to repeat an earlier run of this step.
        #[arg(long)]
        first: Option<u64>,
    },
    /// Checks and sweeps the built-in library from another folder, and examples/own-protocol.
    Library,
    /// Shards a sweep with Slurm and with GNU parallel. Needs root.
    Machines,
    /// Compares the checkers with brute force, on 20 times as many histories.
    Histories,
    /// Tests options at the ends of their ranges, in longer runs.
    Boundaries,
    /// Checks that shrunk failures of planted bugs pass without the bug.
    Shrinking(cargo::LinkedArgs),
    /// Reads 3,000 damaged scenario, failure and result files.
    DamagedFiles,
    /// Runs libFuzzer on a parser.
    Fuzz(suites::FuzzArgs),
    /// Runs the commands of one document, with its studies.
    Chapter {
        /// The name of a page in docs/, such as `consensus`.
        name: String,
    },
    /// Runs all commands of the course's chapters, with their studies.
    Course,
    /// Runs the sweeps of the README, and the tables of docs/course/fallacies.md.
    Readme,
    /// Follows docs/guides/own-protocol.md, which builds a new package.
    Tutorial,
    /// Builds the documents as a site, and checks its links and pages.
    Site,
    /// Reads exported diagrams with Mermaid's parser.
    Exports,
    /// Times the failure page of a long run, and a click in the playground, in a browser.
    PageSpeed,
    /// Opens and plays every built-in protocol in the playground, in a browser.
    Playground,
    /// Makes clicks in every built-in protocol, and checks the prefixes of their histories.
    Clicks,
    /// Checks the recorded digests in WebAssembly, and the size of the static playground.
    WasmDigests {
        /// Checks only the scenarios whose name contains this text.
        part: Option<String>,
    },
    /// Tests the static playground in a browser, and times a click.
    WasmBrowser,
    /// Grades each planted mistake, and follows the handouts to full marks.
    Labs {
        /// Defaults to both.
        language: Option<labs::LabLanguage>,
    },
    /// Builds the adapters for published crates, and repeats their findings.
    Adapters,
    /// Builds the tokio examples, and repeats their findings.
    Tokio {
        /// The versions of tokio and mio.
        #[arg(default_value = "locked")]
        versions: adapters::TokioVersions,
    },
    /// Runs the tests of a package from `seedbed new --tokio`.
    TokioPackage,
    /// Tests axum, reqwest, rustls, tonic and quinn under faults, with cargo and with nextest.
    TokioStacks,
    /// Measures the tokio runtime against madsim and turmoil.
    TokioSpeed,
    /// Compares generated sequences of file and socket calls with the real kernel.
    Differential {
        /// The number of sequences of each kind, for each runtime.
        #[arg(default_value_t = 500)]
        cases: u32,
        /// Repeats an earlier run of this step. The default differs from day to day.
        #[arg(long)]
        seed: Option<u64>,
    },
    /// Checks that real ext4 leaves only the crash states that the conformance suite allows.
    /// Needs root.
    Ext4,
    /// Runs CPython's tests natively and under the process runtime. Needs root.
    Cpython {
        /// Such as `test_os`. By default all run, and rewrite docs/reference/cpython.md.
        modules: Vec<String>,
    },
    /// Tests the nodes for Maelstrom.
    #[command(subcommand)]
    Programs(maelstrom::ProgramsStep),
    /// Tests real servers and stores, and repeats their findings.
    #[command(subcommand)]
    Servers(servers::ServersStep),
    /// Tests the shop in examples/orders, and finds, replays and shrinks its bugs.
    Orders,
    /// Measures time and memory with up to a million hosts, and fails on superlinear growth.
    LargeClusters(large_clusters::LargeClustersArgs),
    /// Measures how much slower `cargo run` sweeps than a release build. The goal is 1.5 times.
    ProfileSpeed,
    /// Measures builds from nothing.
    Builds(builds::BuildsArgs),
    /// Checks the GitHub workflows and their templates with actionlint.
    Workflows,
    /// Checks the licences and sources of the dependencies with cargo-deny.
    Licences,
    /// Runs clippy on each feature of the library alone, and on each example alone.
    Features,
    /// Checks that each packaged crate builds alone, and that `seedbed new` works from them.
    Package,
    /// Builds the release archive, and runs the README's uses from it.
    Archive,
    /// Checks the recorded digests in a release build.
    ReleaseDigests,
    /// Compiles all code with the `rust-version` of Cargo.toml.
    MinimumRust,
    /// Cross-compiles the tokio runtime, and the program of the step `aarch64`.
    Aarch64Build,
    /// Checks the recorded digests on emulated aarch64.
    Aarch64 {
        /// Checks only the scenarios whose name contains this text.
        part: Option<String>,
    },
}

fn parse_family(name: &str) -> Result<String> {
    let families = table::families()?;
    ensure!(families.iter().any(|family| family == name), "use one of {}", families.join(", "));
    Ok(name.to_owned())
}

impl Step {
    fn from_words(words: &[String]) -> Result<Step> {
        Ok(Step::try_parse_from([&["step".to_owned()], words].concat())?)
    }

    fn run(&self, shell: &Shell) -> Result<()> {
        match self {
            Step::Sweep { family, time } => sweeps::sweep_family(shell, family, time, &[]),
            Step::Determinism { family, time } => {
                sweeps::sweep_family(shell, family, time, &["--check-determinism"])
            }
            Step::Generated { seeds, protocols } => {
                sweeps::sweep_generated(shell, *seeds, protocols)
            }
            Step::Reseeded { scenarios, protocols, first } => {
                sweeps::sweep_reseeded(shell, *scenarios, protocols, *first)
            }
            Step::Library => sweeps::sweep_library(shell),
            Step::Machines => sweeps::sweep_on_machines(shell),
            Step::Histories => suites::test_histories(shell),
            Step::Boundaries => suites::test_boundaries(shell),
            Step::Shrinking(args) => args.run("shrinking"),
            Step::DamagedFiles => suites::test_damaged_files(shell),
            Step::Fuzz(args) => args.run(shell),
            Step::Chapter { name } => suites::test_chapter(shell, name),
            Step::Course => suites::test_documents(shell, suites::COURSE),
            Step::Readme => suites::test_documents(shell, &["readme", "fallacies"]),
            Step::Tutorial => suites::test_tutorial(shell),
            Step::Site => suites::test_site(shell),
            Step::Exports => suites::test_exports(shell),
            Step::Playground => suites::test_playground(shell),
            Step::Clicks => crate::cargo::test(shell, "play", &["protocols::"], &["--ignored"]),
            Step::WasmDigests { part } => crate::wasm::check_digests(shell, part.as_deref()),
            Step::WasmBrowser => crate::wasm::test_in_browser(shell),
            Step::PageSpeed => suites::test_page_speed(shell),
            Step::Labs { language } => labs::check(shell, *language),
            Step::Adapters => adapters::check_crates(shell),
            Step::Tokio { versions } => adapters::check_tokio(shell, *versions),
            Step::TokioPackage => packaging::test_tokio_package(shell),
            Step::TokioStacks => adapters::test_stacks(shell),
            Step::TokioSpeed => Ok(cmd!(shell, "bash examples/real/tokio/bench/compare").run()?),
            Step::Differential { cases, seed } => linux::test_differential(shell, *cases, *seed),
            Step::Ext4 => linux::test_ext4(shell),
            Step::Cpython { modules } => linux::test_cpython(shell, modules),
            Step::Programs(step) => step.run(shell),
            Step::Servers(step) => step.run(shell),
            Step::Orders => orders::test_orders(shell),
            Step::LargeClusters(args) => args.run(),
            Step::ProfileSpeed => builds::compare_profiles(shell),
            Step::Builds(args) => args.run(),
            Step::Workflows => packaging::check_workflows(shell),
            Step::Licences => packaging::check_licences(shell),
            Step::Features => packaging::check_features(shell),
            Step::Package => packaging::check_packages(shell),
            Step::Archive => packaging::check_archive(shell),
            Step::ReleaseDigests => packaging::check_release_digests(shell),
            Step::MinimumRust => packaging::check_minimum_rust(shell),
            Step::Aarch64Build => packaging::build_for_aarch64(shell),
            Step::Aarch64 { part } => packaging::check_aarch64_digests(shell, part.as_deref()),
        }
    }
}

/// Runs a step, given as the words after `cargo xtask step`.
pub fn run(words: &[String]) -> Result<()> {
    let step = Step::from_words(words)?;
    // These steps require the programs of each example when they reach it.
    let names_examples = matches!(&step, Step::Servers(step) if step.names_examples());
    if !names_examples {
        // `labs` needs the programs of all its rows, and `fuzz edn 60` those of `fuzz edn`.
        for row in table::rows()?.iter().filter(|row| row.overlaps(words)) {
            tools::require(&row.tools)?;
        }
    }
    step.run(&crate::shell()?)
}

/// Runs a step, and records its duration and its pass for `cargo xtask affected`.
pub fn run_and_record(words: &[String]) -> Result<()> {
    let command = words.join(" ");
    let stopwatch = Stopwatch::start();
    let inputs = crate::affected::fingerprint_of(&command)?;
    History::of_clone().record(&command, inputs, || run(words))?;
    println!("\n== {command} passed in {}", format_seconds(stopwatch.seconds()));
    Ok(())
}

#[derive(Args)]
pub struct ListArgs {
    /// Prints only the commands, as a JSON array for the matrix of a workflow.
    #[arg(long)]
    json: bool,
}

impl ListArgs {
    pub fn run(&self) -> Result<()> {
        let rows = table::rows()?;
        if self.json {
            let commands = Vec::from_iter(rows.iter().map(|row| &row.command));
            println!("{}", serde_json::to_string(&commands)?);
            return Ok(());
        }
        for row in &rows {
            let duration = History::of_clone().duration_of(row);
            let tools = tools::names(&row.tools).join(" ");
            println!("{}", format!("{:<31} {duration}  {tools}", row.command).trim_end());
        }
        Ok(())
    }
}
