//! Checks the bounds of `measures` and the shares of `sometimes` on the seeds that have run.
//!
//! A few seeds give only a rough statistic, so a miss can be bad luck. A bound holds if the measured
//! value is within it, fails if the sample clearly contradicts it, and is otherwise unknown. Take a
//! median of at most 10 ms, and runs that all need 199 ms. If the bound were true, each run would
//! exceed it with a chance of a half at most. So six such runs leave it unknown, and seven refute it.

use std::collections::BTreeSet;

use super::significance::{is_clearly_above, is_mean_clearly_above};
use super::tally::UnitTally;
use super::verdict::UnmetCriterion;
use crate::format::{Band, Statistic, measure_name};
use crate::load::Criteria;
use crate::run::{RunRecord, describe_miss, describe_no_value};
use crate::util::quantile::percentile;
use crate::util::text::{count_of, format_measure};

/// What one run has shown about one value of a measure.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Observation {
    seed: u64,
    /// `None` if its interval never finished, which could then have had any length.
    value: Option<f64>,
    /// Whether clients gave up, so that the true value could be any higher.
    is_timed_out: bool,
}

impl Observation {
    pub(super) fn all_in(record: &RunRecord, measure: &str) -> Vec<Observation> {
        let is_timed_out = record.timed_out.iter().any(|name| name == measure);
        let observe = |value| Observation { seed: record.seed, value, is_timed_out };
        record.values(measure).into_iter().map(observe).collect()
    }

    fn least(&self) -> f64 {
        self.value.unwrap_or(0.0)
    }

    fn most(&self) -> f64 {
        self.value.filter(|_| !self.is_timed_out).unwrap_or(f64::INFINITY)
    }
}

/// The side on which a statistic has left its band.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    TooHigh,
    TooLow,
}

/// A statistic outside its band.
struct Miss {
    side: Side,
    /// The end of the band on that side.
    limit: f64,
    /// All values, in ascending order. Those that are uncertain are as harmless as they can be.
    sorted: Vec<f64>,
}

pub(super) fn check_measures(criteria: &Criteria, tally: &UnitTally) -> Vec<UnmetCriterion> {
    let mut findings = Vec::new();
    for measure in &criteria.measures {
        let name = &measure.name;
        if let Some(values) = tally.values.get(name) {
            for (statistic, band) in measure.bounds() {
                findings.extend(check_bound(name, values, statistic, band));
            }
        } else if measure.bounds().next().is_some() {
            // Without a bound, "did not happen" is a result like any other.
            let text = format!("no run measured `{}`", measure_name(name));
            findings.push(UnmetCriterion::unknown(text));
        }
    }
    findings
}

/// No other run could lower a maximum, so its bound counts even if some runs lack their figures.
pub(super) fn check_maxima(criteria: &Criteria, tally: &UnitTally) -> Vec<UnmetCriterion> {
    let mut findings = Vec::new();
    for measure in &criteria.measures {
        if let Some(Band::AtMost(most) | Band::Between((_, most))) = measure.max
            && let Some(values) = tally.values.get(&measure.name)
        {
            findings.extend(check_bound(&measure.name, values, Statistic::Max, Band::AtMost(most)));
        }
    }
    findings
}

/// A share only guards against a scenario that has stopped reaching its milestone. A few unlucky
/// seeds must not raise that alarm, so the share holds unless the sample clearly contradicts it.
pub(super) fn check_sometimes(criteria: &Criteria, tally: &UnitTally) -> Vec<UnmetCriterion> {
    let mut findings = Vec::new();
    for (name, wanted) in &criteria.sometimes {
        let reached = tally.reached(name);
        if is_clearly_above(tally.runs - reached, tally.runs, 1.0 - wanted.ratio()) {
            findings.push(UnmetCriterion::violated(format!(
                "`{name}` was reached in {reached} of {} ({:.1} %), expected at least {:.1} %",
                count_of(tally.runs, "seed"),
                reached as f64 * 100.0 / tally.runs as f64,
                wanted.ratio() * 100.0
            )));
        }
    }
    findings
}

/// A warning for each measure that the scenario names, and that no run has a value for.
pub(super) fn describe_missing_values(criteria: &Criteria, tally: &UnitTally) -> Vec<String> {
    let missing = criteria.measures.iter().filter(|one| !tally.values.contains_key(&one.name));
    missing.filter_map(describe_no_value).map(|message| format!("warning: {message}")).collect()
}

/// Where a value is uncertain, the bound must hold whatever that value really is.
fn check_bound(
    name: &str,
    values: &[Observation],
    statistic: Statistic,
    band: Band,
) -> Option<UnmetCriterion> {
    let low = sorted_by(values, Observation::least);
    let high = sorted_by(values, Observation::most);
    let (title, lowest) = statistic_of(statistic, &low);
    let (_, highest) = statistic_of(statistic, &high);
    let miss = match band {
        _ if band.contains(lowest) && band.contains(highest) => return None,
        Band::AtMost(most) | Band::Between((_, most)) if lowest > most.0 => {
            Miss { side: Side::TooHigh, limit: most.0, sorted: low }
        }
        Band::AtLeast(least) | Band::Between((least, _)) if highest < least.0 => {
            Miss { side: Side::TooLow, limit: least.0, sorted: high }
        }
        _ => {
            let (name, cause) = (measure_name(name), describe_uncertainty(values));
            let text = format!("the {title} of `{name}` is unknown, because {cause}");
            return Some(UnmetCriterion::unknown(text));
        }
    };

    let (_, measured) = statistic_of(statistic, &miss.sorted);
    let mut text = format!("the {title} of {}", describe_miss(name, measured, band));
    let extreme = miss.side.extreme_of(values);
    if let Some((value, seed)) = extreme {
        let side = if miss.side == Side::TooHigh { "highest" } else { "lowest" };
        text += &format!("; seed {seed} has the {side} value, {}", format_measure(name, value));
    }
    let runs = BTreeSet::from_iter(values.iter().map(|one| one.seed)).len() as u64;
    let finding = if miss.is_clear(statistic, runs) {
        UnmetCriterion::violated(text)
    } else {
        let seeds = count_of(runs, "seed");
        UnmetCriterion::unknown(format!("{text}; with only {seeds}, that may be chance"))
    };
    Some(UnmetCriterion { seed: extreme.map(|(_, seed)| seed), ..finding })
}

fn describe_uncertainty(values: &[Observation]) -> String {
    let unfinished = values.iter().filter(|one| one.value.is_none()).count() as u64;
    if unfinished > 0 {
        return format!("{} never finished", count_of(unfinished, "case"));
    }
    let runs = count_of(values.iter().filter(|one| one.is_timed_out).count() as u64, "run");
    format!("clients gave up in {runs}; raise their `timeout` above the bound, or set `retries`")
}

/// The mean needs sorted values too, or its sum would depend on the order in which runs finish.
fn sorted_by(values: &[Observation], assume: fn(&Observation) -> f64) -> Vec<f64> {
    let mut sorted: Vec<f64> = values.iter().map(assume).collect();
    sorted.sort_by(f64::total_cmp);
    sorted
}

impl Side {
    /// Negates the values of a lower bound, so that both sides can be treated as an upper one.
    fn sign(self) -> f64 {
        match self {
            Side::TooHigh => 1.0,
            Side::TooLow => -1.0,
        }
    }

    /// The finished value that is furthest on this side, and its seed. The lowest seed wins a tie.
    fn extreme_of(self, values: &[Observation]) -> Option<(f64, u64)> {
        let finished = values.iter().filter_map(|one| Some((one.value?, one.seed)));
        finished.max_by(|(one, one_seed), (other, other_seed)| {
            (self.sign() * one).total_cmp(&(self.sign() * other)).then(other_seed.cmp(one_seed))
        })
    }
}

impl Miss {
    /// Whether so many `runs` would hardly miss the bound like this if it were true.
    fn is_clear(&self, statistic: Statistic, runs: u64) -> bool {
        let values = Vec::from_iter(self.sorted.iter().map(|value| self.side.sign() * value));
        let limit = self.side.sign() * self.limit;
        // The share of the values that may lie beyond the limit if the bound is true.
        let allowed = match (statistic, self.side) {
            (Statistic::Mean, _) => return is_mean_clearly_above(&values, runs, limit),
            (Statistic::Max, Side::TooHigh) => return true,
            (Statistic::P50, _) => 0.5,
            (Statistic::P99, Side::TooHigh) => 0.01,
            (Statistic::P99 | Statistic::Max, Side::TooLow) => 0.99,
        };
        // The values of one run are not independent, so together they count as one.
        let beyond = values.iter().filter(|value| **value > limit).count() as u64;
        is_clearly_above(beyond * runs / values.len() as u64, runs, allowed)
    }
}

/// A statistic's title, and its value.
fn statistic_of(statistic: Statistic, sorted: &[f64]) -> (&'static str, f64) {
    let rank = |percent: u64| percentile(sorted, percent).expect("a judged measure has values");
    match statistic {
        Statistic::Mean => ("mean", sorted.iter().sum::<f64>() / sorted.len() as f64),
        Statistic::P50 => ("median", rank(50)),
        Statistic::P99 => ("99th percentile", rank(99)),
        Statistic::Max => ("maximum", rank(100)),
    }
}
