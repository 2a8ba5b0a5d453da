//! Search strategies for finding failures.
//!
//! In novelty search, each seed starts a series of runs (Ecoffet et al., *First return, then
//! explore*, Nature 590, 2021).
//!
//! Each run records the cluster states that it reaches. Every second run replays an earlier run up
//! to a rare state, and continues with another seed. This needs no snapshots: an extra entry in
//! `reseeds` leaves the run unchanged until that time.
//!
//! A search depends only on its seed, so sharding, resuming and threads do not change the results.

use std::collections::BTreeMap;
use std::sync::Arc;

use seedbed_sim::rng::mix;
use serde_json::{Value, json};

use crate::format::{Nanos, Reseed, Scenario};
use crate::run::{RunOptions, RunOutput, Situation, Verdict};
use crate::unit::{Reachable, Runner, Unit};

/// The search strategy of a sweep.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Strategy {
    /// Runs the scenario unchanged.
    #[default]
    Random,
    /// Disables a random half of the fault kinds for each seed, so that common faults do not mask
    /// rare combinations (Groce et al., *Swarm testing*, ISSTA 2012).
    Swarm,
    /// Gives links random priorities and changes them a few times, to produce unlikely message
    /// orders (Burckhardt et al., ASPLOS 2010).
    Pct,
    /// Continues runs from rare states with other seeds. See [`NoveltySearch`].
    Novelty,
}

impl Strategy {
    /// All strategies.
    pub const ALL: [Strategy; 4] =
        [Strategy::Random, Strategy::Swarm, Strategy::Pct, Strategy::Novelty];

    /// Its name on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Strategy::Random => "random",
            Strategy::Swarm => "swarm",
            Strategy::Pct => "pct",
            Strategy::Novelty => "novelty",
        }
    }

    /// Whether the strategy applies to a scenario. PCT needs a heal, because it delays links until
    /// then. PCT also excludes scripts, because the delays would break their deadlines.
    #[must_use]
    pub fn suits(self, scenario: &Scenario) -> bool {
        let heals = scenario.end.as_ref().is_some_and(|end| end.heal_at.is_some());
        let is_small = scenario.nodes.count() <= crate::format::PAIRWISE_HOSTS_MAX;
        self != Strategy::Pct || heals && is_small && scenario.script.is_empty()
    }

    /// The scenario field that the strategy overrides, if any.
    #[must_use]
    pub fn setting(self) -> Option<(&'static str, Value)> {
        match self {
            Strategy::Swarm => Some(("swarm", json!(true))),
            Strategy::Pct => Some(("network.priorities", json!(3))),
            Strategy::Random | Strategy::Novelty => None,
        }
    }
}

/// The maximum number of runs per seed in novelty search.
pub const NOVELTY_RUNS_MAX: u64 = 64;

/// Wraps a runner, and turns each run into a novelty search.
pub struct NoveltySearch<'a>(pub &'a dyn Runner);

impl Runner for NoveltySearch<'_> {
    fn reachable(&self, protocol: &str) -> Option<Reachable> {
        self.0.reachable(protocol)
    }

    /// Returns the first run with the worst verdict. Its record lists the reseeds that reproduce
    /// it.
    fn run(&self, unit: &Unit, seed: u64, options: &RunOptions) -> RunOutput {
        let mut map = Archive::default();
        let interrupt = options.interrupt.clone();
        let noting = RunOptions { situations: true, interrupt, ..RunOptions::default() };
        let mut worst = (Verdict::Pass, unit.clone());
        for number in 0..NOVELTY_RUNS_MAX {
            let reseeds = map.reseeds(seed, number);
            let unit = with_reseeds(unit, &reseeds);
            let output = self.0.run(&unit, seed, &noting);
            if output.record.is_interrupted() {
                return output;
            }
            map.learn(&reseeds, &output.situations, &unit.scenario);
            if output.record.verdict > worst.0 {
                worst = (output.record.verdict, unit);
            }
            if worst.0 == Verdict::Fail {
                break;
            }
        }
        self.0.run(&worst.1, seed, options)
    }
}

fn with_reseeds(unit: &Unit, reseeds: &[Reseed]) -> Unit {
    let mut scenario = Scenario::clone(&unit.scenario);
    scenario.reseeds.extend(reseeds);
    Unit { scenario: Arc::new(scenario), ..unit.clone() }
}

/// The states that a search has reached, by hash.
#[derive(Default)]
struct Archive {
    entries: BTreeMap<u64, ArchiveEntry>,
}

struct ArchiveEntry {
    /// The number of runs that reached the state, including those that continued from it.
    visits: u64,
    /// The reseeds of the first run that reached the state.
    reseeds: Vec<Reseed>,
    at_ns: u64,
}

impl Archive {
    /// The reseeds for the run with this number. Run 0 has none. Later runs alternate between
    /// starting from scratch and continuing from one of the rarest states.
    fn reseeds(&self, seed: u64, number: u64) -> Vec<Reseed> {
        if number == 0 {
            return Vec::new();
        }
        let word = mix(seed, number);
        let reseed = |at_ns: u64| Reseed { at: Nanos(at_ns), seed: (word >> 32) as u32 };
        let fresh = vec![reseed(0)];
        if number % 2 == 1 {
            return fresh;
        }
        let fewest = self.entries.values().map(|entry| entry.visits).min();
        let rarest = self.entries.values().filter(|entry| Some(entry.visits) == fewest);
        let rarest: Vec<&ArchiveEntry> = rarest.collect();
        let chosen = word.checked_rem(rarest.len() as u64).unwrap_or(0) as usize;
        let onwards = |entry: &&ArchiveEntry| [&entry.reseeds[..], &[reseed(entry.at_ns)]].concat();
        rarest.get(chosen).map_or(fresh, onwards)
    }

    /// Records the states that a run reached before the faults ended.
    fn learn(&mut self, reseeds: &[Reseed], situations: &[Situation], scenario: &Scenario) {
        let until = scenario.end.as_ref().map_or(u64::MAX, |end| end.faults_end().0);
        for situation in situations.iter().filter(|situation| situation.at_ns < until) {
            let entry = self.entries.entry(situation.hash).or_insert_with(|| ArchiveEntry {
                visits: 0,
                reseeds: reseeds.to_vec(),
                at_ns: situation.at_ns,
            });
            entry.visits += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sweep::fakes::{output_of, scenario};
    use crate::unit::plan_units;

    /// A run fails if it passes four doors in a row. Each door opens with probability 1/8.
    struct Doors;

    impl Runner for Doors {
        fn run(&self, unit: &Unit, seed: u64, _: &RunOptions) -> RunOutput {
            let reseeds = &unit.scenario.reseeds;
            let luck = |at_ns: u64| {
                let latest = reseeds.iter().rev().find(|reseed| reseed.at.0 <= at_ns);
                mix(latest.map_or(seed, |reseed| u64::from(reseed.seed)), at_ns)
            };
            let passed = (1..=4).take_while(|door| luck(door * 100) % 8 == 0).count() as u64;
            let verdict = if passed == 4 { Verdict::Fail } else { Verdict::Pass };
            let mut output = output_of(unit, seed, verdict, None);
            // Each door leads to a new state.
            output.situations =
                (0..=passed).map(|hash| Situation { at_ns: hash * 100 + 1, hash }).collect();
            output.record.reseeds.clone_from(reseeds);
            output
        }
    }

    #[test]
    fn novelty_search_finds_failures_that_random_seeds_miss() {
        let unit = plan_units(vec![scenario("doors", json!({}))]).unwrap().remove(0);
        let options = RunOptions::default();
        let hunts = 40;
        let by_chance = (0..hunts * NOVELTY_RUNS_MAX)
            .filter(|seed| Doors.run(&unit, *seed, &options).record.verdict == Verdict::Fail);
        assert!(by_chance.count() < 5, "one run in 4096 gets through four doors");
        let strategy = NoveltySearch(&Doors);
        let mut found = 0;
        for seed in 0..hunts {
            let record = strategy.run(&unit, seed, &options).record;
            assert_eq!(strategy.run(&unit, seed, &options).record, record);
            if record.verdict == Verdict::Fail {
                found += 1;
                let again = Doors.run(&with_reseeds(&unit, &record.reseeds), seed, &options);
                assert_eq!(
                    again.record.verdict,
                    Verdict::Fail,
                    "the reseeds reproduce the failure"
                );
            }
        }
        assert!(found >= hunts / 4, "{found} of {hunts} searches");
    }

    /// Some reseeded runs have an unknown verdict.
    struct Unsure;

    impl Runner for Unsure {
        fn run(&self, unit: &Unit, seed: u64, _: &RunOptions) -> RunOutput {
            let is_odd = unit.scenario.reseeds.last().is_some_and(|reseed| reseed.seed % 8 == 1);
            let verdict = if is_odd { Verdict::Unknown } else { Verdict::Pass };
            output_of(unit, seed, verdict, None)
        }
    }

    #[test]
    fn a_search_returns_its_worst_verdict() {
        let unit = plan_units(vec![scenario("unsure", json!({}))]).unwrap().remove(0);
        let output = NoveltySearch(&Unsure).run(&unit, 1, &RunOptions::default());
        assert_eq!(output.record.verdict, Verdict::Unknown);
    }
}
