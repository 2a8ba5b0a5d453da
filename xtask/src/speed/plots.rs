//! Measures the values of the plots in docs/speed.md. `xtask/linked` draws them.

use std::collections::BTreeMap;
use std::path::Path;
use std::thread;

use anyhow::Result;
use serde::Serialize;
use serde_json::json;

use super::benchmarks::{self, Rates};
use super::checkout::SourceTree;
use super::services;
use super::sweep::MeasuredSweep;
use crate::tools::{self, TIME};

const MEASUREMENTS: &str = "docs/pictures/speed/measurements.json";

/// Pairs of x and y, by the name of their curve.
type Curves = BTreeMap<&'static str, Vec<(u64, f64)>>;

#[derive(Serialize)]
struct SpeedMeasurements {
    kernel: Rates,
    tokio: Rates,
    hosts: Curves,
    jobs: Curves,
    cores: usize,
}

pub fn measure_and_draw() -> Result<()> {
    tools::require(&[TIME])?;
    let tree = SourceTree::working_tree();
    let program = tree.build_release()?;
    let cores = thread::available_parallelism()?.get();
    let measurements = SpeedMeasurements {
        kernel: benchmarks::kernel(&tree)?,
        tokio: services::rates(&tree)?,
        hosts: cost_by_hosts(&tree, &program)?,
        jobs: rate_by_jobs(&tree, &program, cores)?,
        cores,
    };
    let shell = crate::shell()?;
    shell.write_file(MEASUREMENTS, serde_json::to_string(&measurements)? + "\n")?;
    Ok(crate::cargo::linked_task(&shell, "speed-plots").arg(MEASUREMENTS).run()?)
}

/// The CPU microseconds per event. Each sweep has a few million events.
fn cost_by_hosts(tree: &SourceTree, program: &Path) -> Result<Curves> {
    let rumor = json!({
        "format_version": 2, "name": "rumor", "protocol": "gossip", "nodes": 2,
        "script": [{ "wait": "11ms" }, { "submit": { "to": "n1", "op": 1 } }, { "wait": "5s" }],
    });
    let rumor_file = tempfile::Builder::new().suffix(".json").tempfile()?;
    std::fs::write(&rumor_file, rumor.to_string())?;
    let calm_raft = tree.folder.join("scenarios/library/raft/calm.json");

    let cost = |scenario: &Path, hosts: u64, hosts_of_all_seeds: u64| -> Result<(u64, f64)> {
        let sweep = MeasuredSweep::new(program, scenario, hosts_of_all_seeds.div_ceil(hosts));
        let nodes = format!("--set=nodes={hosts}");
        let (usage, work) = MeasuredSweep { options: &[&nodes], ..sweep }.time()?;
        Ok((hosts, 1e6 * usage.cpu_seconds / work.events as f64))
    };
    let raft = [3, 5, 9, 17, 33, 65].map(|hosts| cost(&calm_raft, hosts, 1_000));
    let gossip =
        [10, 100, 1_000, 10_000, 100_000].map(|hosts| cost(rumor_file.path(), hosts, 100_000));
    Ok(Curves::from([
        ("Raft", raft.into_iter().collect::<Result<_>>()?),
        ("gossip", gossip.into_iter().collect::<Result<_>>()?),
    ]))
}

/// The seeds per second of wall time, with up to twice as many jobs as cores.
fn rate_by_jobs(tree: &SourceTree, program: &Path, cores: usize) -> Result<Curves> {
    let mut curves = Curves::new();
    for (name, family) in [("Raft", "raft"), ("key/value store", "kv")] {
        let scenario = tree.storm(family);
        for jobs in (1..=2 * cores).filter(|jobs| *jobs <= 4 || jobs.is_power_of_two()) {
            let seeds = 300 * jobs.min(cores) as u64;
            let sweep = MeasuredSweep { jobs, ..MeasuredSweep::new(program, &scenario, seeds) };
            let rate = seeds as f64 / sweep.time()?.0.wall_seconds;
            curves.entry(name).or_default().push((jobs as u64, rate));
        }
    }
    Ok(curves)
}
