//! Compares two commits. Both run the scenario files of the older one.

use anyhow::Result;
use clap::{Args, ValueEnum, value_parser};

use super::Spread;
use super::benchmarks::{self, LOOP, Rates, SEEDBED};
use super::checkout::SourceTree;
use super::services::{self, MADSIM};
use super::sweep::MeasuredSweep;
use crate::tools::{self, ETCD, TIME, VALGRIND};

/// The storms, with the seeds that take a few seconds.
const STORMS: [(&str, u64); 6] = [
    ("raft", 500),
    ("kv", 500),
    ("gossip", 1_500),
    ("mapreduce", 100),
    ("bigtable", 40),
    ("colossus", 20),
];
/// Counting instructions is about this many times slower than a run.
const VALGRIND_SLOWDOWN: u64 = 20;

#[derive(Args)]
pub struct CompareArgs {
    /// The older commit, or the folder of a checkout.
    base: String,
    /// The rows to measure. The default is all of them.
    #[arg(value_enum)]
    rows: Vec<SpeedRow>,
    /// The newer commit, or the folder of a checkout. The default is the working tree.
    #[arg(long, value_name = "COMMIT")]
    head: Option<String>,
    /// How often each program runs a sweep.
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u32).range(1..))]
    pairs: u32,
}

#[derive(Clone, Copy, ValueEnum)]
enum SpeedRow {
    /// The seeds per CPU second of six storms, and their instructions.
    Sweeps,
    /// The kernel against the hand-written loop.
    Kernel,
    /// A failing run with its page, against the plain run.
    Pages,
    /// The tokio runtime against madsim.
    Tokio,
    /// The virtual seconds per CPU second of three etcd servers.
    Etcd,
    /// The peak memory of a short and of a long sweep.
    Memory,
}

struct Comparison {
    base: SourceTree,
    head: SourceTree,
    pairs: u32,
}

impl CompareArgs {
    pub fn run(&self) -> Result<()> {
        let head = self.head.as_deref().map(SourceTree::open).transpose()?;
        let head = head.unwrap_or_else(SourceTree::working_tree);
        let comparison =
            Comparison { base: SourceTree::open(&self.base)?, head, pairs: self.pairs };
        let rows = if self.rows.is_empty() { SpeedRow::value_variants() } else { &self.rows };
        // A missing program must not show only after an hour of builds.
        for row in rows {
            tools::require(match row {
                SpeedRow::Sweeps => &[TIME, VALGRIND],
                SpeedRow::Etcd => &[TIME, ETCD],
                SpeedRow::Pages | SpeedRow::Memory => &[TIME],
                SpeedRow::Kernel | SpeedRow::Tokio => &[],
            })?;
        }
        for row in rows {
            match row {
                SpeedRow::Sweeps => comparison.sweeps()?,
                SpeedRow::Kernel => comparison.against_peer(LOOP, benchmarks::kernel)?,
                SpeedRow::Pages => comparison.pages()?,
                SpeedRow::Tokio => comparison.against_peer(MADSIM, services::rates)?,
                SpeedRow::Etcd => comparison.etcd()?,
                SpeedRow::Memory => comparison.memory()?,
            }
        }
        Ok(())
    }
}

impl Comparison {
    fn trees(&self) -> [(&'static str, &SourceTree); 2] {
        [("base", &self.base), ("head", &self.head)]
    }

    /// The rate of the head, divided by that of the base. The two take turns.
    fn speedup(&self, rate: impl Fn(usize) -> Result<f64>) -> Result<Spread> {
        let mut ratios = Vec::new();
        for _ in 0..self.pairs {
            let base_rate = rate(0)?;
            ratios.push(rate(1)? / base_rate);
        }
        Ok(Spread::of(ratios))
    }

    fn sweeps(&self) -> Result<()> {
        let programs = [self.base.build_release()?, self.head.build_release()?];
        println!("\nhead / base   seeds per CPU second   seeds per instruction   events per seed");
        for (family, seeds) in STORMS {
            let scenario = self.base.storm(family);
            let sweep = |side: usize, seeds| MeasuredSweep::new(&programs[side], &scenario, seeds);
            let time = self.speedup(|side| Ok(1.0 / sweep(side, seeds).time()?.0.cpu_seconds))?;
            let counted_seeds = seeds.div_ceil(VALGRIND_SLOWDOWN).max(4);
            let base = sweep(0, counted_seeds).count_instructions()?;
            let head = sweep(1, counted_seeds).count_instructions()?;
            let instructions = base.instructions as f64 / head.instructions as f64;
            let events = head.events as f64 / base.events as f64;
            println!("{family:<13} {:>20} {instructions:>23.2} {events:>17.2}", time.to_string());
        }
        Ok(())
    }

    fn against_peer(&self, peer: &str, benchmark: fn(&SourceTree) -> Result<Rates>) -> Result<()> {
        let sides = [benchmark(&self.base)?, benchmark(&self.head)?];
        println!("\n{:<30}{:>8}{:>8}", format!("seedbed / {peer}"), "base", "head");
        for workload in sides[1].keys() {
            let [base, head] = sides.each_ref().map(|side| match side.get(workload) {
                Some(rates) if rates.contains_key(peer) => {
                    format!("{:.2}", rates[SEEDBED] / rates[peer])
                }
                _ => "-".to_owned(),
            });
            println!("{workload:<30}{base:>8}{head:>8}");
        }
        Ok(())
    }

    fn pages(&self) -> Result<()> {
        let families = STORMS.map(|(family, _)| family.to_owned());
        for (name, tree) in self.trees() {
            println!("\n{name}");
            super::pages::print_costs(&tree.build_release()?, &families)?;
        }
        Ok(())
    }

    fn etcd(&self) -> Result<()> {
        let programs = [self.base.build_release()?, self.head.build_release()?];
        let pattern = "examples/real/**/etcd/cluster.json";
        let scenario = crate::find_files(&self.base.folder, pattern)?.remove(0);
        let speedup = self.speedup(|side| {
            let sweep = MeasuredSweep::new(&programs[side], &scenario, 2);
            let (usage, work) = MeasuredSweep { options: &["--allow-run=etcd"], ..sweep }.time()?;
            Ok(work.virtual_seconds / usage.cpu_seconds)
        })?;
        println!("\netcd, virtual s per CPU s, head / base: {speedup}");
        Ok(())
    }

    /// Gossip among five hosts is cheap, so 100,000 seeds take only a few minutes.
    fn memory(&self) -> Result<()> {
        const SEEDS: [u64; 2] = [1_000, 100_000];
        let scenario = self.base.storm("gossip");
        let options = &["--set=nodes=5", "--set=faults=[]"];
        println!("\npeak memory   {:>8} seeds {:>8} seeds", SEEDS[0], SEEDS[1]);
        for (name, tree) in self.trees() {
            let program = tree.build_release()?;
            let mut row = format!("{name:<13}");
            for seeds in SEEDS {
                let sweep = MeasuredSweep::new(&program, &scenario, seeds);
                let (usage, _) = MeasuredSweep { options, ..sweep }.time()?;
                row += &format!("{:>12.0} MB", usage.megabytes);
            }
            println!("{row}");
        }
        Ok(())
    }
}
