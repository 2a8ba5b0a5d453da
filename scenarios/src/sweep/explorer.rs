//! Ways to look for failures with the same scenario and the same seeds.
//!
//! One of them is the search by novelty: each seed is a hunt of several runs, which learn from each
//! other.
//!
//! After Ecoffet et al., *First return, then explore*, Nature 590 (2021). A run notes the
//! situations that it comes into. Every other run begins like an earlier one, up to where that came
//! into a situation that few runs have seen, and goes on from there with another seed; so what is
//! rare need not happen again before something rarer can follow it. A run needs no snapshot for
//! this: its scenario with one more entry in `reseeds` is the same run up to that moment.
//!
//! A hunt depends on its seed alone, so that shards, resumed sweeps and any number of threads give
//! the same results.

use std::collections::BTreeMap;
use std::sync::Arc;

use seedbed_sim::rng::mix;
use serde_json::{Value, json};

use super::plan::{Runs, Unit};
use crate::format::{Nanos, Reseed, Scenario};
use crate::run::{RunOptions, RunOutput, Situation, Verdict};

/// What a sweep does with its seeds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Strategy {
    /// Runs the scenario as it stands.
    #[default]
    Random,
    /// Switches a drawn half of the kinds of faults off, for each seed others (Groce et al., *Swarm
    /// testing*, ISSTA 2012): rare combinations are not drowned by common ones.
    Swarm,
    /// Gives links priorities, and changes them at a few moments (Burckhardt et al., ASPLOS 2010):
    /// messages come in orders that chance hardly ever brings about.
    Pct,
    /// Goes back to where runs came into rare situations, and on from there with another seed: see
    /// [`Explorer`].
    Novelty,
}

impl Strategy {
    /// All of them.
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

    /// Whether it makes sense for a scenario. Links have priorities until the heal, and the steps
    /// of a script expect answers in time before that.
    #[must_use]
    pub fn suits(self, scenario: &Scenario) -> bool {
        let heals = scenario.end.as_ref().is_some_and(|end| end.heal_at.is_some());
        let is_small = scenario.nodes.count() <= crate::format::PAIRWISE_HOSTS_MAX;
        self != Strategy::Pct || heals && is_small && scenario.script.is_empty()
    }

    /// The field that it sets in every scenario, if that is what it does.
    #[must_use]
    pub fn setting(self) -> Option<(&'static str, Value)> {
        match self {
            Strategy::Swarm => Some(("swarm", json!(true))),
            Strategy::Pct => Some(("network.priorities", json!(3))),
            Strategy::Random | Strategy::Novelty => None,
        }
    }
}

/// The greatest number of runs in a hunt.
pub const HUNT: u64 = 64;

/// Makes a hunt of every run: the runs of it are made by the one inside.
pub struct Explorer<'a>(pub &'a dyn Runs);

impl Runs for Explorer<'_> {
    /// The run of the hunt that came to the worst verdict, the first of them, once more. Its record
    /// says which reseeds led there.
    fn run(&self, unit: &Unit, seed: u64, options: &RunOptions) -> RunOutput {
        let mut map = Map::default();
        let noting = RunOptions { situations: true, ..RunOptions::default() };
        let mut worst = (Verdict::Pass, unit.clone());
        for number in 0..HUNT {
            let way = map.way(seed, number);
            let unit = going(unit, &way);
            let output = self.0.run(&unit, seed, &noting);
            map.learn(&way, &output.situations, &unit.scenario);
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

/// The unit, but with these reseeds as well.
fn going(unit: &Unit, way: &[Reseed]) -> Unit {
    let mut scenario = Scenario::clone(&unit.scenario);
    scenario.reseeds.extend(way);
    Unit { scenario: Arc::new(scenario), ..unit.clone() }
}

/// What a hunt knows of the situations that its runs came into.
#[derive(Default)]
struct Map {
    places: BTreeMap<u64, Place>,
}

/// One situation.
struct Place {
    /// How many runs came into it, those that went on from there included.
    visits: u64,
    /// How the first of them got there, and when.
    way: Vec<Reseed>,
    at_ns: u64,
}

impl Map {
    /// How the run of a number begins: the first as the seed says, the others by turns anew and
    /// from one of the rarest places.
    fn way(&self, seed: u64, number: u64) -> Vec<Reseed> {
        if number == 0 {
            return Vec::new();
        }
        let word = mix(seed, number);
        let reseed = |at_ns: u64| Reseed { at: Nanos(at_ns), seed: (word >> 32) as u32 };
        let anew = vec![reseed(0)];
        if number % 2 == 1 {
            return anew;
        }
        let fewest = self.places.values().map(|place| place.visits).min();
        let rarest = self.places.values().filter(|place| Some(place.visits) == fewest);
        let rarest: Vec<&Place> = rarest.collect();
        let chosen = word.checked_rem(rarest.len() as u64).unwrap_or(0) as usize;
        let onwards = |place: &&Place| [&place.way[..], &[reseed(place.at_ns)]].concat();
        rarest.get(chosen).map_or(anew, onwards)
    }

    /// Takes in what a run came into while faults could still strike.
    fn learn(&mut self, way: &[Reseed], situations: &[Situation], scenario: &Scenario) {
        let until = scenario.end.as_ref().map_or(u64::MAX, |end| end.faults_end().0);
        for situation in situations.iter().filter(|situation| situation.at_ns < until) {
            let place = self.places.entry(situation.hash).or_insert_with(|| Place {
                visits: 0,
                way: way.to_vec(),
                at_ns: situation.at_ns,
            });
            place.visits += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sweep::fakes::{output_of, scenario};
    use crate::sweep::plan_units;

    /// Runs that fail if they get through four doors in a row, each of which lets one in eight
    /// pass.
    struct Doors;

    impl Runs for Doors {
        fn run(&self, unit: &Unit, seed: u64, _: &RunOptions) -> RunOutput {
            let reseeds = &unit.scenario.reseeds;
            let luck = |at_ns: u64| {
                let latest = reseeds.iter().rev().find(|reseed| reseed.at.0 <= at_ns);
                mix(latest.map_or(seed, |reseed| u64::from(reseed.seed)), at_ns)
            };
            let passed = (1..=4).take_while(|door| luck(door * 100) % 8 == 0).count() as u64;
            let verdict = if passed == 4 { Verdict::Fail } else { Verdict::Pass };
            let mut output = output_of(unit, seed, verdict, None);
            // In a place as soon as the door before it has let the run pass.
            output.situations =
                (0..=passed).map(|hash| Situation { at_ns: hash * 100 + 1, hash }).collect();
            output.record.reseeds.clone_from(reseeds);
            output
        }
    }

    #[test]
    fn a_hunt_gets_where_chance_alone_hardly_does() {
        let unit = plan_units(vec![scenario("doors", json!({}))]).unwrap().remove(0);
        let options = RunOptions::default();
        let hunts = 40;
        let by_chance = (0..hunts * HUNT)
            .filter(|seed| Doors.run(&unit, *seed, &options).record.verdict == Verdict::Fail);
        assert!(by_chance.count() < 5, "one run in 4096 gets through four doors");
        let explorer = Explorer(&Doors);
        let mut found = 0;
        for seed in 0..hunts {
            let record = explorer.run(&unit, seed, &options).record;
            assert_eq!(explorer.run(&unit, seed, &options).record, record);
            if record.verdict == Verdict::Fail {
                found += 1;
                let again = Doors.run(&going(&unit, &record.reseeds), seed, &options);
                assert_eq!(again.record.verdict, Verdict::Fail, "its record says how to get there");
            }
        }
        assert!(found >= hunts / 4, "{found} of {hunts} hunts");
    }

    /// Runs of which one that went on with another seed says nothing.
    struct Unsure;

    impl Runs for Unsure {
        fn run(&self, unit: &Unit, seed: u64, _: &RunOptions) -> RunOutput {
            let is_odd = unit.scenario.reseeds.last().is_some_and(|reseed| reseed.seed % 8 == 1);
            let verdict = if is_odd { Verdict::Unknown } else { Verdict::Pass };
            output_of(unit, seed, verdict, None)
        }
    }

    #[test]
    fn a_hunt_is_no_better_than_its_worst_run() {
        let unit = plan_units(vec![scenario("unsure", json!({}))]).unwrap().remove(0);
        let output = Explorer(&Unsure).run(&unit, 1, &RunOptions::default());
        assert_eq!(output.record.verdict, Verdict::Unknown);
    }
}
