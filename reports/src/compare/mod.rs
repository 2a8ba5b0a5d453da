//! Compares the results of two sweeps.
//!
//! Runs are matched by scenario, protocol and point. Values given with `--set` are ignored for
//! matching, because they are often the change under test.

mod bootstrap;
mod text;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use seedbed_scenarios::format::migrate;
use seedbed_scenarios::load::Point;
use seedbed_scenarios::run::{RunRecord, Verdict};
use seedbed_scenarios::sweep::{PlannedScenario, Row, StoreError, peek_header, read_rows};
use seedbed_scenarios::util::canonical;
use serde::Serialize;
use serde_json::json;

use self::bootstrap::{Samples, mean, median, ratios_of};

pub use self::bootstrap::Ratio;
pub use self::text::verdict_name;

/// The comparison of two results.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Comparison {
    /// The groups in both results, in the order of the first.
    pub groups: Vec<GroupComparison>,
    /// The groups that only the first result has.
    pub only_first: Vec<Key>,
    /// The groups that only the second result has.
    pub only_second: Vec<Key>,
}

/// Identifies a group of runs.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Key {
    /// The scenario's name.
    pub scenario: String,
    /// The protocol.
    pub protocol: String,
    /// The values of the varied parameters.
    pub point: Point,
}

/// Compares the runs that have the same scenario, protocol and settings in both results.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct GroupComparison {
    /// The scenario, protocol and point.
    #[serde(rename = "of")]
    pub key: Key,
    /// The number of runs in each result.
    pub runs: [u64; 2],
    /// The number of seeds that both results have.
    pub common_seeds: u64,
    /// The number of runs per verdict in each result.
    pub verdicts: [BTreeMap<Verdict, u64>; 2],
    /// The common seeds whose verdict or violated property changed.
    pub changes: Vec<Change>,
    /// The defaults that differ, because they follow other settings. They may explain a ratio.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changed_defaults: Vec<ChangedDefault>,
    /// Every quantity that occurs in either result.
    pub quantities: Vec<QuantityComparison>,
}

/// A field that both scenarios leave to its default, such as the `inputs` of a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ChangedDefault {
    /// The key of the field.
    pub field: String,
    /// Its value in each result, in words.
    pub values: [String; 2],
}

/// Seeds whose verdict changed in the same way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Change {
    /// The verdict in the first result.
    pub from: RunOutcome,
    /// The verdict in the second result.
    pub to: RunOutcome,
    /// The number of seeds.
    pub seeds: u64,
    /// The lowest of these seeds.
    pub first_seed: u64,
}

/// A verdict, and the property that it is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct RunOutcome {
    /// The verdict.
    pub verdict: Verdict,
    /// The property, if the verdict is about one.
    pub property: Option<String>,
}

/// One quantity, in both results.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct QuantityComparison {
    /// A measure, or `milestones.NAME`, `milestones_after_heal.NAME`, `events`.
    pub name: String,
    /// The number of runs with a value in each result.
    pub runs: [u64; 2],
    /// Whether some run has several values. The medians and means then count them all, while the
    /// ratios compare the mean of each run.
    pub has_repeats: bool,
    /// Whether most values in each result only show how long the clients were willing to wait.
    /// There are then no ratios. The means have none even if there is only one such value.
    pub is_lower_bound: [bool; 2],
    /// Whether runs are paired by seed. Pairing requires that the two results share most seeds.
    pub paired: bool,
    /// The median of each result. Runs that never reached a milestone count as infinitely slow; the
    /// median is `None` if they are the majority.
    pub median: [Option<f64>; 2],
    /// The second median divided by the first. `None` if a median is missing, the first is zero, or
    /// a result has fewer than ten runs.
    pub median_ratio: Option<Ratio>,
    /// The mean of each result, or `None` for a milestone that some run never reached.
    pub mean: [Option<f64>; 2],
    /// The second mean divided by the first, with the same conditions as `median_ratio`.
    pub mean_ratio: Option<Ratio>,
}

/// The runs of one group in one of the two results.
#[derive(Debug, Default)]
struct Side {
    outcomes: BTreeMap<u64, RunOutcome>,
    /// By quantity, then by seed. An interval that never ended is infinite.
    numbers: BTreeMap<String, BTreeMap<u64, f64>>,
    /// By measure, the values of all its occurrences in all runs.
    occurrences: BTreeMap<String, Vec<f64>>,
    /// By measure, the number of runs in which it is only a lower bound.
    timed_out: BTreeMap<String, u64>,
}

#[derive(Debug)]
struct SweepResults {
    /// In file order.
    keys: Vec<Key>,
    sides: BTreeMap<String, Side>,
    scenarios: Vec<PlannedScenario>,
}

/// Compares the results of two sweeps. Each path is a folder or a `results.jsonl` file.
///
/// # Errors
/// If a result is unreadable or malformed.
pub fn compare(first: &Path, second: &Path) -> Result<Comparison, StoreError> {
    let (first, second) = (SweepResults::read(first)?, SweepResults::read(second)?);
    let mut groups = Vec::new();
    for key in &first.keys {
        if let (Some(one), Some(other)) = (first.side(key), second.side(key)) {
            let changed_defaults = changed_defaults(first.defaults(key), second.defaults(key));
            groups.push(GroupComparison::of(key.clone(), one, other, changed_defaults));
        }
    }
    let missing = |from: &SweepResults, other: &SweepResults| -> Vec<Key> {
        from.keys.iter().filter(|key| other.side(key).is_none()).cloned().collect()
    };
    let (only_first, only_second) = (missing(&first, &second), missing(&second, &first));
    Ok(Comparison { groups, only_first, only_second })
}

fn changed_defaults(
    first: &[(String, String)],
    second: &[(String, String)],
) -> Vec<ChangedDefault> {
    let change = |(field, one): &(String, String)| {
        let (_, other) = second.iter().find(|(key, other)| key == field && other != one)?;
        Some(ChangedDefault { field: field.clone(), values: [one.clone(), other.clone()] })
    };
    first.iter().filter_map(change).collect()
}

impl Comparison {
    /// The number of significant ratios, and the number of all ratios.
    fn significant_ratios(&self) -> (usize, usize) {
        let quantities = self.groups.iter().flat_map(|group| &group.quantities);
        let ratios = quantities.flat_map(|compared| [compared.median_ratio, compared.mean_ratio]);
        let ratios: Vec<Ratio> = ratios.flatten().collect();
        (ratios.iter().filter(|ratio| ratio.is_significant()).count(), ratios.len())
    }
}

impl SweepResults {
    fn read(path: &Path) -> Result<SweepResults, StoreError> {
        let path = if path.is_dir() { path.join("results.jsonl") } else { path.to_owned() };
        // Ignore a bad header here: `read_rows` reports it.
        let (varied, scenarios) = peek_header(&path)
            .map(|header| (header.varied_paths(), header.scenarios))
            .unwrap_or_default();
        let mut results = SweepResults { keys: Vec::new(), sides: BTreeMap::new(), scenarios };
        read_rows(&path, |row| {
            results.take(row, &varied);
            Ok(())
        })?;
        Ok(results)
    }

    fn take(&mut self, row: Row, varied: &BTreeSet<String>) {
        let Row { record, point, .. } = row;
        // The two results may come from releases that spell a path differently.
        let varied = point.into_iter().filter(|(path, _)| varied.contains(path));
        let point = varied.map(|(path, value)| (migrate::current_path(&path), value)).collect();
        let key =
            Key { scenario: record.scenario.clone(), protocol: record.protocol.clone(), point };
        let side = self.sides.entry(key.text()).or_insert_with(|| {
            self.keys.push(key);
            Side::default()
        });
        side.take(record);
    }

    fn defaults(&self, key: &Key) -> &[(String, String)] {
        let planned = self.scenarios.iter().find(|planned| planned.name == key.scenario);
        planned.map_or(&[], |planned| &planned.description.defaults)
    }

    fn side(&self, key: &Key) -> Option<&Side> {
        self.sides.get(&key.text())
    }
}

impl Key {
    fn text(&self) -> String {
        canonical::line(&json!([self.scenario, self.protocol, self.point]))
    }
}

impl Side {
    fn take(&mut self, record: RunRecord) {
        let seed = record.seed;
        let mut number = |name: String, value: f64| {
            self.numbers.entry(name).or_default().insert(seed, value);
        };
        number("events".to_owned(), record.events as f64);
        // The occurrences of one run are not independent, so a ratio counts only their mean.
        for name in record.measures.keys().chain(&record.unfinished) {
            let values = record.values(name).into_iter();
            let values = Vec::from_iter(values.map(|value| value.unwrap_or(f64::INFINITY)));
            number(name.clone(), mean(&values));
            self.occurrences.entry(name.clone()).or_default().extend(values);
        }
        for (name, time) in record.milestones {
            number(format!("milestones.{name}"), time as f64);
        }
        for (name, time) in record.milestones_after_heal {
            number(format!("milestones_after_heal.{name}"), time as f64);
        }
        for name in record.timed_out {
            *self.timed_out.entry(name).or_default() += 1;
        }
        let outcome = RunOutcome { verdict: record.verdict, property: record.property };
        self.outcomes.insert(seed, outcome);
    }

    /// The values of a quantity by seed. An unreached milestone counts as infinite. Other missing
    /// values are omitted.
    fn numbers_of(&self, name: &str) -> BTreeMap<u64, f64> {
        let known = self.numbers.get(name);
        if !name.starts_with("milestones") {
            return known.cloned().unwrap_or_default();
        }
        let number = |seed: &u64| known.and_then(|by_seed| by_seed.get(seed)).copied();
        let or_never = |seed: &u64| (*seed, number(seed).unwrap_or(f64::INFINITY));
        self.outcomes.keys().map(or_never).collect()
    }

    fn verdicts(&self) -> BTreeMap<Verdict, u64> {
        let mut counts = BTreeMap::new();
        for outcome in self.outcomes.values() {
            *counts.entry(outcome.verdict).or_default() += 1;
        }
        counts
    }
}

impl GroupComparison {
    fn of(
        key: Key,
        one: &Side,
        other: &Side,
        changed_defaults: Vec<ChangedDefault>,
    ) -> GroupComparison {
        let common = one.outcomes.keys().filter(|seed| other.outcomes.contains_key(seed)).count();
        let text = key.text();
        let names: BTreeSet<&String> = one.numbers.keys().chain(other.numbers.keys()).collect();
        let quantities = names.into_iter().map(|name| {
            let seed = canonical::hash_value(&json!([text, name]));
            QuantityComparison::of(name, one, other, seed)
        });
        GroupComparison {
            runs: [one.outcomes.len() as u64, other.outcomes.len() as u64],
            common_seeds: common as u64,
            changed_defaults,
            verdicts: [one.verdicts(), other.verdicts()],
            changes: changes(one, other),
            quantities: quantities.collect(),
            key,
        }
    }
}

/// Finds the seeds whose verdict changed, and groups them by old and new verdict.
fn changes(one: &Side, other: &Side) -> Vec<Change> {
    let mut found: BTreeMap<(&RunOutcome, &RunOutcome), Change> = BTreeMap::new();
    for (seed, from) in &one.outcomes {
        let Some(to) = other.outcomes.get(seed).filter(|to| *to != from) else { continue };
        // Seeds are sorted, so the first one is the lowest.
        let change = found.entry((from, to)).or_insert_with(|| Change {
            from: from.clone(),
            to: to.clone(),
            seeds: 0,
            first_seed: *seed,
        });
        change.seeds += 1;
    }
    found.into_values().collect()
}

/// The overlap of seeds that a paired comparison requires.
const PAIRED_PERCENT_MIN: usize = 90;

impl QuantityComparison {
    fn of(name: &str, one: &Side, other: &Side, seed: u64) -> QuantityComparison {
        let sides = [one, other];
        let runs =
            sides.map(|side| side.numbers.get(name).map_or(0, |by_seed| by_seed.len() as u64));
        let numbers = sides.map(|side| side.numbers_of(name));
        let samples = samples_of(&numbers);
        let ratios = ratios_of(&samples, seed);
        // These are the values that the sweep and its page summarize.
        let numbers = [0, 1].map(|side| match sides[side].occurrences.get(name) {
            Some(values) => values.clone(),
            None => numbers[side].values().copied().collect(),
        });
        let has_repeats = (0..2).any(|side| numbers[side].len() as u64 > runs[side]);
        let timed_out = sides.map(|side| side.timed_out.get(name).copied().unwrap_or(0));
        let is_lower_bound = [0, 1].map(|side| 2 * timed_out[side] > runs[side]);
        let told = |number: f64| number.is_finite().then_some(number);
        QuantityComparison {
            name: name.to_owned(),
            runs,
            has_repeats: has_repeats && !name.starts_with("milestones"),
            is_lower_bound,
            paired: matches!(samples, Samples::Paired(_)),
            mean: numbers.each_ref().map(|numbers| told(mean(numbers))),
            median: numbers.map(
                |mut numbers| {
                    if numbers.is_empty() { None } else { told(median(&mut numbers)) }
                },
            ),
            median_ratio: ratios.median.filter(|_| is_lower_bound == [false, false]),
            mean_ratio: ratios.mean.filter(|_| timed_out == [0, 0]),
        }
    }
}

fn samples_of([one, other]: &[BTreeMap<u64, f64>; 2]) -> Samples {
    let pair = |(seed, first): (&u64, &f64)| Some([*first, *other.get(seed)?]);
    let pairs: Vec<[f64; 2]> = one.iter().filter_map(pair).collect();
    if pairs.len() * 100 >= one.len().max(other.len()) * PAIRED_PERCENT_MIN {
        Samples::Paired(pairs)
    } else {
        Samples::Unpaired([one, other].map(|numbers| numbers.values().copied().collect()))
    }
}
