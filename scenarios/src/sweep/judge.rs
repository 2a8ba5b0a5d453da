//! What a sweep says about a scenario as a whole: `expect`, `sometimes` and `measures`.

use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::plan::Slot;
use super::tally::{UnitTally, Unproven};
use crate::format::{Chance, Expect, Measure, Scenario, Statistic};
use crate::run::RUN_PANICKED;
use crate::run::judge::describe;

/// What a scenario as a whole must show. It stands in the header of results, so that shards can be
/// judged together without the scenario's file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Standard {
    /// How many seeds it wants; with fewer, `sometimes` and `measures` are not judged.
    pub seeds: u64,
    /// What a sweep must find.
    pub expect: Expect,
    /// Milestones that must be reached in a share of the seeds.
    pub sometimes: VecMap<String, Chance>,
    /// Numbers that must lie somewhere.
    pub measures: Vec<Measure>,
    /// Whether a bug is planted: `sometimes` says nothing then.
    pub planted: bool,
}

/// How one unit of a sweep turned out.
#[derive(Clone, Debug, PartialEq)]
pub struct Judgement {
    /// Which unit.
    pub slot: Slot,
    /// How many runs were made.
    pub runs: u64,
    /// Everything that is not as it should be.
    pub findings: Vec<Finding>,
    /// Whether all is as expected; `None` where a shard leaves that to `merge`.
    pub as_expected: Option<bool>,
    /// For an expected violation: how many seeds showed it, and the first that did.
    pub shown: Option<(u64, u64)>,
}

/// Something that is not as it should be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// What, in a line.
    pub text: String,
    /// Whether something is violated, rather than merely not shown.
    pub is_violation: bool,
}

fn violated(text: String) -> Finding {
    Finding { text, is_violation: true }
}

fn not_shown(text: String) -> Finding {
    Finding { text, is_violation: false }
}

impl Standard {
    /// What a scenario must show.
    #[must_use]
    pub fn of(scenario: &Scenario) -> Standard {
        Standard {
            seeds: scenario.seeds,
            expect: scenario.expect.clone(),
            sometimes: scenario.sometimes.clone(),
            measures: scenario.measures.clone(),
            planted: plants_bug(&scenario.params),
        }
    }

    /// How many seeds run when the command line does not say.
    #[must_use]
    pub fn own_seeds(&self) -> u64 {
        match &self.expect {
            Expect::Pass => self.seeds,
            Expect::Violation(violation) => violation.within_seeds,
        }
    }

    /// Whether failing runs are what the scenario is for.
    #[must_use]
    pub fn expects_violation(&self) -> bool {
        self.expect != Expect::Pass
    }
}

/// Whether `params`, or the params of a nested protocol inside them, plant a bug.
fn plants_bug(params: &Value) -> bool {
    match params {
        Value::Object(fields) => fields
            .iter()
            .any(|(key, value)| (key == "bug" && !value.is_null()) || plants_bug(value)),
        Value::Array(items) => items.iter().any(plants_bug),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
    }
}

/// Whether a point plants a bug: `--set params.raft.bug=vote-twice`.
fn point_plants_bug(point: &VecMap<String, Value>) -> bool {
    point.iter().any(|(path, value)| {
        let sets_bug = path == "bug" || path.ends_with(".bug");
        (sets_bug && !value.is_null()) || (path.starts_with("params") && plants_bug(value))
    })
}

/// Judges one unit. A shard sees only some of the seeds: what is said of all of them is left open.
#[must_use]
pub fn judge(slot: &Slot, tally: &UnitTally, whole: bool) -> Judgement {
    let standard = &*slot.standard;
    let mut findings = Vec::new();
    let mut shown = None;
    match &standard.expect {
        Expect::Pass => judge_runs(tally, &mut findings),
        Expect::Violation(expected) => {
            shown = tally.shown.map(|(_, seed)| (tally.shown_count, seed));
            let panic = tally.first_panic.as_ref().filter(|_| expected.property != RUN_PANICKED);
            findings.extend(panic.map(|it| violated(format!("seed {}: {}", it.seed, it.why))));
            let (property, ran) = (&expected.property, tally.early);
            let seeds = count(expected.within_seeds, "seed");
            if whole && shown.is_none() {
                findings.push(if let Some(Unproven { seed, why, .. }) = &tally.first_unknown {
                    not_shown(format!(
                        "`{property}` was not violated; seed {seed} is unknown: {why}"
                    ))
                } else if ran >= expected.within_seeds {
                    let what = "expected-violation-missing";
                    violated(format!("{what}: `{property}` was not violated in {seeds}"))
                } else {
                    let what = format!("`{property}` should be violated within {seeds}");
                    not_shown(format!("{what}; {ran} ran, and none did"))
                });
            }
        }
    }
    if whole && tally.runs >= standard.seeds {
        // A run that reached a limit has measured only a part.
        if tally.unknown == 0 {
            judge_measures(standard, tally, &mut findings);
        }
        let planted = standard.planted || point_plants_bug(&slot.point);
        if !planted && !standard.expects_violation() {
            judge_sometimes(standard, tally, &mut findings);
        }
    }
    // A unit of which nothing ran says nothing, unless it should have shown something.
    let decided =
        !findings.is_empty() || (tally.runs > 0 && (whole || !standard.expects_violation()));
    Judgement {
        slot: slot.clone(),
        runs: tally.runs,
        as_expected: decided.then_some(findings.is_empty()),
        findings,
        shown,
    }
}

fn judge_runs(tally: &UnitTally, findings: &mut Vec<Finding>) {
    if tally.fail > 0 {
        findings.push(violated(format!("{} failed", count(tally.fail, "run"))));
    }
    let unproven = [
        ("came to no verdict (unknown)", tally.unknown, &tally.first_unknown),
        ("proved nothing (vacuous)", tally.vacuous, &tally.first_vacuous),
    ];
    for (what, runs, first) in unproven.into_iter().filter(|(_, runs, _)| *runs > 0) {
        let first = first.as_ref().map(|first| format!("; seed {}: {}", first.seed, first.why));
        let runs = count(runs, "run");
        findings.push(not_shown(format!("{runs} {what}{}", first.unwrap_or_default())));
    }
}

fn judge_measures(standard: &Standard, tally: &UnitTally, findings: &mut Vec<Finding>) {
    for measure in &standard.measures {
        let name = &measure.name;
        let Some(values) = tally.values.get(name).filter(|values| !values.is_empty()) else {
            findings.push(not_shown(format!("no run measured `{name}`")));
            continue;
        };
        let mut sorted = values.clone();
        // Sorted also for the mean: a sum of floats depends on the order, and the order in which
        // runs finish must not matter.
        sorted.sort_by(f64::total_cmp);
        for (statistic, band) in measure.bounds() {
            let (title, value) = statistic_of(statistic, &sorted);
            if !band.contains(value) {
                let band = describe(band);
                let text = format!("the {title} of `{name}` is {value}, and should be {band}");
                findings.push(violated(text));
            }
        }
    }
}

/// A statistic's title, and its value.
fn statistic_of(statistic: Statistic, sorted: &[f64]) -> (&'static str, f64) {
    let rank = |percent: usize| sorted[(sorted.len() * percent).div_ceil(100).max(1) - 1];
    match statistic {
        Statistic::Mean => ("mean", sorted.iter().sum::<f64>() / sorted.len() as f64),
        Statistic::P50 => ("median", rank(50)),
        Statistic::P99 => ("99th percentile", rank(99)),
        Statistic::Max => ("maximum", rank(100)),
    }
}

fn judge_sometimes(standard: &Standard, tally: &UnitTally, findings: &mut Vec<Finding>) {
    for (name, wanted) in &standard.sometimes {
        let reached = tally.reached(name);
        // Chances are rounded to 2^-32: 30 % of ten seeds are three, and not three and a bit.
        let needed = (wanted.ratio() * tally.runs as f64 - 1e-6).ceil();
        if (reached as f64) < needed {
            findings.push(not_shown(format!(
                "`{name}` was reached in {reached} of {} ({:.1} %), wanted {:.1} %",
                count(tally.runs, "seed"),
                reached as f64 * 100.0 / tally.runs.max(1) as f64,
                wanted.ratio() * 100.0
            )));
        }
    }
}

fn count(number: u64, what: &str) -> String {
    if number == 1 { format!("1 {what}") } else { format!("{number} {what}s") }
}
