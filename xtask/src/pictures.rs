//! Draws the pictures in `docs/pictures/studies`, each from the sweep that the documents show, and
//! those of the findings and the playground.

use anyhow::{Result, ensure};
use clap::Args;
use xshell::cmd;

/// A sweep, and the plots of it that the documents show.
struct PictureSource {
    /// The arguments of `sweep`.
    sweep: &'static str,
    /// The name of each plot that `report --plots` writes, with its name in the documents.
    plots: &'static [(&'static str, &'static str)],
}

const fn source(
    sweep: &'static str,
    plots: &'static [(&'static str, &'static str)],
) -> PictureSource {
    PictureSource { sweep, plots }
}

const SOURCES: &[PictureSource] = &[
    source("studies/apologies", &[("apologies", "apologies")]),
    source("studies/ben-or-rounds", &[("decision-round", "ben-or-rounds")]),
    source("studies/cap", &[("cap", "cap")]),
    source("studies/cassandra-levels", &[("cassandra-levels", "cassandra-levels")]),
    source("studies/commit-lock-time", &[("longest-lock-by-variant", "commit-lock-time")]),
    source("studies/fallacy-1", &[("fallacy-1", "fallacy-1")]),
    source("studies/fallacy-2", &[("fallacy-2", "fallacy-2")]),
    source("studies/fallacy-3", &[("fallacy-3", "fallacy-3")]),
    source("studies/fallacy-4", &[("fallacy-4", "fallacy-4")]),
    source("studies/fallacy-5", &[("fallacy-5", "fallacy-5")]),
    source("studies/fallacy-6", &[("fallacy-6", "fallacy-6")]),
    source("studies/fallacy-7", &[("fallacy-7", "fallacy-7")]),
    source("studies/fallacy-8", &[("fallacy-8", "fallacy-8")]),
    source(
        "studies/gossip-size",
        &[
            ("rumor-last-time-by-nodes", "gossip-time"),
            ("rumor-copies-per-host-by-nodes", "gossip-messages"),
        ],
    ),
    source("studies/isolation-latency", &[("isolation", "isolation")]),
    source(
        "studies/membership-size",
        &[
            ("full-detection-by-nodes", "membership-time"),
            ("bytes-sent-by-nodes", "membership-bytes"),
        ],
    ),
    source("studies/rack-dies", &[("timeline", "rack-dies")]),
    source("studies/raft-and-paxos", &[("raft-and-paxos", "raft-and-paxos")]),
    source(
        "studies/raft-messages",
        &[
            ("messages-per-entry-by-nodes", "raft-messages"),
            ("latency-p50-by-nodes", "raft-messages-latency"),
        ],
    ),
    source("studies/raft-recovery", &[("recovery-time-by-loss", "raft-recovery")]),
    source("studies/rumor", &[("rumor", "rumor")]),
    source("papers/backoff/retries", &[("retries", "retries")]),
    source("papers/gossip/hunting", &[("rumor-residue-by-hunt", "gossip-hunting")]),
    source(
        "papers/gossip/swim-false-detections-by-loss",
        &[("probes-in-vain-by-loss", "swim-false-detections")],
    ),
    source("papers/gossip/table-1", &[("rumor-residue-by-k", "gossip-table-1")]),
    source(
        "papers/mapreduce/sort --series --bin-width 10s",
        &[("flows-over-time", "mapreduce-sort")],
    ),
    source("papers/raft/figure-16-above", &[("leaderless-time", "raft-figure-16-above")]),
    source("papers/raft/figure-16-below", &[("leaderless-time", "raft-figure-16-below")]),
    source(
        "papers/raft/split-votes-by-latency",
        &[("first-election-split-by-constant", "raft-split-votes")],
    ),
    source("gossip/rumor --series", &[("hosts-reached", "gossip-share")]),
    source(
        "raft/quickstart --seeds 200 --series",
        &[("messages-over-time", "quickstart-messages")],
    ),
    source(
        "examples/own-protocol/studies/flooding.json",
        &[
            ("messages-sent-by-nodes", "flooding-messages"),
            ("time-to-rumor-everywhere-by-nodes", "flooding-time"),
        ],
    ),
    source("examples/real/crates/studies/three-logs.json", &[("three-logs", "three-logs")]),
];

const FOLDER: &str = "docs/pictures/studies";
/// The prefix that selects the pictures of `docs/findings/index.md`.
const FINDINGS: &str = "findings";
/// The prefix that selects the screenshots of the playground and the pages. It needs Chromium.
const PLAYGROUND: &str = "playground";
/// The arguments of `cargo run` for the program with the published crates.
const REAL: [&str; 2] = ["--manifest-path", "examples/real/Cargo.toml"];

#[derive(Args, Default)]
pub struct PicturesArgs {
    /// Draws only the pictures whose name begins so, such as `fallacy`.
    prefixes: Vec<String>,
}

impl PicturesArgs {
    pub fn run(&self) -> Result<()> {
        for prefix in &self.prefixes {
            let is_known = [FINDINGS, PLAYGROUND].contains(&prefix.as_str())
                || SOURCES.iter().any(|source| source.has_picture(prefix));
            ensure!(is_known, "no picture in {FOLDER} begins with `{prefix}`");
        }
        for source in SOURCES {
            let is_named = self.prefixes.iter().any(|prefix| source.has_picture(prefix));
            if is_named || self.prefixes.is_empty() {
                source.draw()?;
            }
        }
        if self.prefixes.is_empty() || self.prefixes.iter().any(|prefix| prefix == FINDINGS) {
            draw_findings()?;
        }
        if self.prefixes.is_empty() || self.prefixes.iter().any(|prefix| prefix == PLAYGROUND) {
            draw_playground()?;
        }
        Ok(())
    }
}

/// Browser tests act out the scenes, and save screenshots if this variable names a folder.
fn draw_playground() -> Result<()> {
    let shell = crate::shell()?;
    shell.set_var("BROWSER_PICTURES", shell.current_dir().join("docs/pictures"));
    crate::cargo::test(&shell, "browser", &["a_partitioned_leader", "timeline::"], &[])
}

/// Draws the failing run of each finding in `examples/real` that has one.
fn draw_findings() -> Result<()> {
    draw_findings_of("adapters", "examples/real/crates/findings")?;
    draw_findings_of("tokio-adapters", "examples/real/tokio/findings")
}

fn draw_findings_of(package: &str, folder: &str) -> Result<()> {
    let shell = crate::shell()?;
    let real =
        || cmd!(shell, "cargo run --quiet {REAL...} -p {package} --").quiet().ignore_stdout();
    for scenario in shell.read_dir(folder)? {
        if scenario.is_dir() || !shell.read_file(&scenario)?.contains("default_seed") {
            continue;
        }
        let scratch = tempfile::tempdir()?;
        real().arg("run").arg(&scenario).arg("--out").arg(scratch.path()).ignore_status().run()?;
        let failures = crate::links::files_below(&scratch.path().join("failures"), "json")?;
        ensure!(!failures.is_empty(), "{} no longer fails", scenario.display());
        let name = scenario.file_stem().unwrap_or_default().display();
        let picture = format!("docs/pictures/{FINDINGS}/{name}.svg");
        real().arg("report").arg(&failures[0]).args(["--svg", &picture, "--overwrite"]).run()?;
    }
    Ok(())
}

impl PictureSource {
    fn has_picture(&self, prefix: &str) -> bool {
        self.plots.iter().any(|(_, picture)| picture.starts_with(prefix))
    }

    fn draw(&self) -> Result<()> {
        println!("sweep {}", self.sweep);
        let (shell, scratch) = (crate::shell()?, tempfile::tempdir()?);
        let (results, plots) = (scratch.path().join("results"), scratch.path().join("plots"));
        let program: &[&str] = match self.sweep {
            sweep if sweep.starts_with("examples/real/") => &REAL,
            sweep if sweep.starts_with("examples/") => &["--bin", "own-protocol"],
            _ => &["--bin", "seedbed"],
        };
        let seedbed = || cmd!(shell, "cargo run --quiet {program...} --").quiet();
        // Some studies show violations, so the verdict does not count. `report` fails if the sweep
        // left no results.
        let sweep = seedbed().arg("sweep").args(self.sweep.split(' ')).arg("--out").arg(&results);
        sweep.ignore_status().ignore_stdout().run()?;
        seedbed().arg("report").arg(&results).arg("--plots").arg(&plots).ignore_stdout().run()?;
        for (plot, picture) in self.plots {
            shell
                .copy_file(plots.join(format!("{plot}.svg")), format!("{FOLDER}/{picture}.svg"))?;
        }
        Ok(())
    }
}

#[test]
fn every_picture_has_a_source() {
    let pictures = SOURCES.iter().flat_map(|source| source.plots);
    let folder = crate::root().join(FOLDER);
    let mut drawn: Vec<_> = pictures.map(|(_, name)| folder.join(format!("{name}.svg"))).collect();
    drawn.sort();
    assert_eq!(drawn, crate::links::files_below(&folder, "svg").unwrap());
}
