//! Measures how many random bugs the generated scenarios find.
//!
//! ```text
//! scope.rs     the code that may be mutated, and the protocols that run it
//! checkout.rs  lists the mutants with cargo-mutants, and builds a program for each
//! trial.rs     sweeps one such program
//! journal.rs   saves each outcome, and prints the score
//! ```
//!
//! cargo-mutants cannot run the trials itself. It limits real time instead of CPU time, and its
//! samples include mutants that do not compile.

mod checkout;
mod journal;
mod scope;
mod trial;

use std::num::NonZero;
use std::sync::Mutex;
use std::{slice, thread};

use anyhow::{Context, Result, ensure};
use clap::Args;
use xshell::cmd;

use crate::tools;
use checkout::{Checkout, Mutant, Programs};
use journal::Journal;
use trial::{Budget, Outcome, Trials};

const STANDARD_SAMPLE: [&str; 5] = ["raft=15", "kv=15", "gossip=15", "mapreduce=15", "others=40"];

#[derive(Args)]
pub struct MutantsArgs {
    /// The number of mutants for each group. A group is a family in `protocols`, or `others`
    /// for all but `raft`, `kv`, `gossip` and `mapreduce`.
    #[arg(value_name = "GROUP=COUNT", value_parser = parse_quota, default_values = STANDARD_SAMPLE)]
    quotas: Vec<Quota>,
    /// Derives the sample and the seeds from this text. Defaults to the hash of the commit.
    #[arg(long, value_name = "TEXT")]
    seed_from: Option<String>,
    /// Takes only mutants whose names contain this text, such as `election.rs:80:`.
    #[arg(long, value_name = "TEXT")]
    only: Option<String>,
    /// Lists all mutants of the groups in the order of the sample, and tests none.
    #[arg(long)]
    list: bool,
    #[command(flatten)]
    budget: Budget,
    /// Tests this many mutants at once. Defaults to the number of cores.
    #[arg(short, long)]
    jobs: Option<NonZero<usize>>,
}

#[derive(Clone)]
struct Quota {
    group: String,
    /// Only mutants that compile count.
    count: usize,
}

fn parse_quota(text: &str) -> Result<Quota> {
    let (group, count) = text.split_once('=').context("expected GROUP=COUNT, such as `raft=15`")?;
    let groups = scope::groups()?;
    ensure!(groups.iter().any(|name| name == group), "the groups are {}", groups.join(", "));
    let count: NonZero<usize> = count.parse().context("the count must be a number above 0")?;
    Ok(Quota { group: group.to_owned(), count: count.get() })
}

impl MutantsArgs {
    pub fn run(&self) -> Result<()> {
        ensure!(cfg!(target_os = "linux"), "this task needs Linux to limit CPU time and memory");
        tools::require(&[tools::CARGO_MUTANTS])?;
        let shell = crate::shell()?;
        let commit = cmd!(shell, "git rev-parse HEAD").read()?;
        if !cmd!(shell, "git status --porcelain").read()?.is_empty() {
            eprintln!("warning: the task tests the last commit, without your uncommitted changes");
        }
        let mut checksum = flate2::Crc::new();
        checksum.update(self.seed_from.as_ref().unwrap_or(&commit).as_bytes());
        let seed = u64::from(checksum.sum());

        let folder = shell.create_dir("target/mutants")?;
        let checkout = Checkout::open(&folder, &commit)?;
        let mutants = checkout.list_mutants()?;
        if self.list {
            for quota in &self.quotas {
                for mutant in self.candidates(&mutants, &quota.group, seed)? {
                    println!("{}", mutant.name);
                }
            }
            return Ok(());
        }

        let Budget { seeds, cpu_seconds } = self.budget;
        let file = folder.join(format!("{commit:.8}-{seed}-{seeds}-{cpu_seconds}s.json"));
        let journal = Journal::open(&file)?;
        let trials = Trials::new(self.budget, seed);
        let mut samples = Vec::new();
        for Quota { group, count } in &self.quotas {
            eprintln!("== {group}");
            let candidates = self.candidates(&mutants, group, seed)?;
            let candidates_left = candidates.iter();
            let queue = BuildQueue { checkout: &checkout, candidates_left, missing: *count };
            self.test_all(queue, &trials, &journal)?;
            samples.push(journal.sample(group, &candidates, *count));
        }
        println!("Commit {commit:.8}; {seeds} seeds from {seed}, or {cpu_seconds} CPU seconds.\n");
        journal::print_score(&samples)
    }

    /// All mutants of a group, in a random order.
    fn candidates(&self, mutants: &[Mutant], group: &str, seed: u64) -> Result<Vec<Mutant>> {
        let mut candidates = mutants.to_vec();
        candidates.retain(|mutant| scope::is_in_group(&mutant.file, group));
        fastrand::Rng::with_seed(seed).shuffle(&mut candidates);
        if let Some(text) = &self.only {
            candidates.retain(|mutant| mutant.name.contains(text));
        }
        ensure!(!candidates.is_empty(), "no mutant of `{group}` is selected: see `--list`");
        Ok(candidates)
    }

    /// The workers take turns to build, because they share one checkout.
    fn test_all(&self, queue: BuildQueue<'_>, trials: &Trials, journal: &Journal) -> Result<()> {
        let queue = Mutex::new(queue);
        let build_next = || queue.lock().expect("no worker panics").build_next(journal);
        let work = || {
            while let Some((mutant, programs)) = build_next()? {
                let outcome = trials.run(&programs, scope::owner(&mutant.file).protocols);
                journal.record(&mutant.name, outcome.with_context(|| mutant.name.clone())?)?;
            }
            Ok(())
        };
        let jobs = self.jobs.unwrap_or(thread::available_parallelism()?);
        thread::scope(|scope| {
            let workers: Vec<_> = (0..jobs.get()).map(|_| scope.spawn(work)).collect();
            workers.into_iter().try_for_each(|worker| worker.join().expect("no worker panics"))
        })
    }
}

/// Takes the first candidates that compile.
struct BuildQueue<'a> {
    checkout: &'a Checkout,
    candidates_left: slice::Iter<'a, Mutant>,
    /// The number of mutants that the sample still needs.
    missing: usize,
}

impl<'a> BuildQueue<'a> {
    /// Builds the next mutant of the sample that has no outcome yet.
    fn build_next(&mut self, journal: &Journal) -> Result<Option<(&'a Mutant, Programs)>> {
        while self.missing > 0
            && let Some(mutant) = self.candidates_left.next()
        {
            if let Some(outcome) = journal.outcome(&mutant.name) {
                if outcome != Outcome::Unviable {
                    self.missing -= 1;
                }
            } else if let Some(programs) = self.checkout.build(mutant)? {
                self.missing -= 1;
                return Ok(Some((mutant, programs)));
            } else {
                journal.record(&mutant.name, Outcome::Unviable)?;
            }
        }
        Ok(None)
    }
}
