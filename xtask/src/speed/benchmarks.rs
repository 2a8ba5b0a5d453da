//! Runs the benchmark that compares the kernel with a hand-written loop, and reads its table.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use regex_lite::Regex;
use xshell::cmd;

use super::checkout::SourceTree;

/// Rates by workload, and then by contestant. Each is the best of its samples, because a busy
/// machine only ever slows a benchmark down.
pub type Rates = BTreeMap<String, BTreeMap<String, f64>>;

pub const LOOP: &str = "hand-written loop";
pub const SEEDBED: &str = "seedbed";

/// The workloads of sim/benches/kernel that have a target, and their names in tables.
const KERNEL_WORKLOADS: [(&str, &str); 4] = [
    ("ping_pong", "ping-pong"),
    ("ping_pong_64_outstanding", "64 outstanding"),
    ("gossip_1000_in_flight", "gossip"),
    ("fresh_simulations", "fresh simulations"),
];

fn keep_best(rates: &mut Rates, workload: &str, contestant: &str, rate: f64) {
    let of_workload = rates.entry(workload.to_owned()).or_default();
    let best = of_workload.entry(contestant.to_owned()).or_default();
    *best = best.max(rate);
}

/// The messages per second of the kernel and of the hand-written loop.
pub fn kernel(tree: &SourceTree) -> Result<Rates> {
    // The contestants take turns, because the speed of a machine changes over time.
    const ROUNDS: usize = 5;
    let shell = tree.shell()?;
    let filters = &KERNEL_WORKLOADS.map(|(name, _)| format!("::{name}::"));
    let mut rates = Rates::new();
    for _ in 0..ROUNDS {
        let bench = cmd!(shell, "cargo bench --locked --quiet -p seedbed-sim --bench kernel --");
        read_kernel_table(&bench.args(["--sample-count=3"]).args(filters).read()?, &mut rates)?;
    }
    ensure!(rates.len() == KERNEL_WORKLOADS.len(), "the benchmark printed only {rates:?}");
    Ok(rates)
}

/// In divan's table, the first column of a row has the fastest sample.
fn read_kernel_table(table: &str, rates: &mut Rates) -> Result<()> {
    let row = Regex::new(r"(?s)─ (HandWritten|Kernel) .*?([\d.]+) ([KMG])item/s|─ (\w+)")?;
    let mut workload = None;
    for found in row.captures_iter(table) {
        if let Some(heading) = found.get(4) {
            workload = KERNEL_WORKLOADS.iter().find(|(name, _)| *name == heading.as_str());
        } else if let Some((_, label)) = workload {
            let contestant = if &found[1] == "Kernel" { SEEDBED } else { LOOP };
            let unit = match &found[3] {
                "K" => 1e3,
                "M" => 1e6,
                _ => 1e9,
            };
            keep_best(rates, label, contestant, found[2].parse::<f64>()? * unit);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fastest_sample_of_the_kernel_counts() {
        let table = "\
kernel             fastest       │ slowest
╰─ ping_pong                     │
   ├─ HandWritten  27.79 ms      │ 33.7 ms
   │               53.5 Mitem/s  │ 44.5 Mitem/s
   ╰─ Kernel       1.7 s         │ 1.8 s
                   900 Kitem/s   │ 800 Kitem/s";
        let mut rates = Rates::new();
        read_kernel_table(table, &mut rates).unwrap();
        assert_eq!((rates["ping-pong"][LOOP], rates["ping-pong"][SEEDBED]), (53.5e6, 0.9e6));
    }
}
