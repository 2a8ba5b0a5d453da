//! Checks the bounds of `measures` and the shares of `sometimes` on the seeds that have run.
//!
//! A *bound* confines one statistic of a measure to a *band*. In this one, the statistic is the
//! median, and the band is everything up to 10 ms:
//!
//! ```json
//! { "name": "failover_time", "p50": { "at_most": "10ms" } }
//! ```
//!
//! A few seeds give only a rough statistic, so a miss can be bad luck. A bound therefore
//!
//! - **holds** if the measured statistic is within the band,
//! - **fails** if a system that just meets it would give so bad a sample in under 1 % of its
//!   sweeps,
//! - and is otherwise **unknown**.
//!
//! Suppose that every run needs 199 ms. If the bound above were true, each run would exceed 10 ms
//! with a chance of a half at most. Six in a row then have a chance of 1/64, which leaves the bound
//! unknown. Seven have a chance of 1/128, which refutes it.
//!
//! A bound is also unknown if it depends on an *uncertain* value. A failover that had not ended
//! with its run could have taken any time, and so could an operation whose client gave up after 1
//! s.

use std::collections::BTreeSet;

use super::finding::Finding;
use super::observation::{Observation, describe_uncertainty};
use super::significance::{is_clearly_above, is_mean_clearly_above};
use super::tally::UnitTally;
use crate::format::{Band, Statistic, measure_name};
use crate::load::Criteria;
use crate::run::describe_miss;
use crate::util::quantile::percentile;
use crate::util::text::{count_of, format_measure};

/// The side on which a statistic has left its band.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    TooHigh,
    TooLow,
}

/// Where a measured statistic lies.
enum Position {
    /// Within its band, whatever the uncertain values really are.
    Inside,
    /// Outside its band, whatever they are.
    Outside(Miss),
    /// It depends on them.
    Uncertain,
}

/// A statistic outside its band.
struct Miss {
    statistic: Statistic,
    side: Side,
    /// The end of the band on that side.
    limit: f64,
    /// All values, in ascending order. Those that are uncertain are as harmless as they can be.
    sorted: Vec<f64>,
}

/// Returns a finding for each bound that does not hold.
pub(super) fn check_measures(criteria: &Criteria, tally: &UnitTally) -> Vec<Finding> {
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
            findings.push(Finding::unknown(text));
        }
    }
    findings
}

/// Judges only the upper bounds on a maximum. Those count even if some runs lack their figures,
/// because no further value could lower a maximum.
pub(super) fn check_maxima(criteria: &Criteria, tally: &UnitTally) -> Vec<Finding> {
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

/// Returns a finding for each share that the sample clearly contradicts. A share only guards
/// against a scenario that has stopped reaching its milestone, and a few unlucky seeds must not
/// raise that alarm.
pub(super) fn check_sometimes(criteria: &Criteria, tally: &UnitTally) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (name, wanted) in &criteria.sometimes {
        let reached = tally.reached(name);
        let (missed, allowed_miss_share) = (tally.runs - reached, 1.0 - wanted.ratio());
        if is_clearly_above(missed, tally.runs, allowed_miss_share) {
            findings.push(Finding::violated(format!(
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
    let missing = criteria.measures.iter().filter_map(|one| tally.describe_no_value(&one.name));
    missing.map(|message| format!("warning: {message}")).collect()
}

/// Judges one bound. `None` if it holds.
fn check_bound(
    name: &str,
    values: &[Observation],
    statistic: Statistic,
    band: Band,
) -> Option<Finding> {
    let title = title_of(statistic);
    let miss = match locate(values, statistic, band) {
        Position::Inside => return None,
        Position::Outside(miss) => miss,
        Position::Uncertain => {
            let (name, cause) = (measure_name(name), describe_uncertainty(values));
            let text = format!("the {title} of `{name}` is unknown, because {cause}");
            return Some(Finding::unknown(text));
        }
    };

    // Describe the miss, with the run that shows it best.
    let measured = value_of(statistic, &miss.sorted);
    let mut text = format!("the {title} of {}", describe_miss(name, measured, band));
    let extreme = miss.side.extreme_of(values);
    if let Some((value, seed)) = extreme {
        let side = if miss.side == Side::TooHigh { "highest" } else { "lowest" };
        text += &format!("; seed {seed} has the {side} value, {}", format_measure(name, value));
    }

    let runs = BTreeSet::from_iter(values.iter().map(|one| one.seed)).len() as u64;
    let finding = if miss.is_significant(runs) {
        Finding::violated(text)
    } else {
        let seeds = count_of(runs, "seed");
        Finding::unknown(format!("{text}; with only {seeds}, that may be chance"))
    };
    Some(Finding { seed: extreme.map(|(_, seed)| seed), ..finding })
}

/// Takes the statistic twice: with all uncertain values as low as they can be, and as high. The
/// truth lies between these two.
fn locate(values: &[Observation], statistic: Statistic, band: Band) -> Position {
    let low_values = sorted_by(values, Observation::least);
    let high_values = sorted_by(values, Observation::most);
    let (low, high) = (value_of(statistic, &low_values), value_of(statistic, &high_values));
    let (floor, ceiling) = limits_of(band);
    if low > ceiling {
        let side = Side::TooHigh;
        Position::Outside(Miss { statistic, side, limit: ceiling, sorted: low_values })
    } else if high < floor {
        let side = Side::TooLow;
        Position::Outside(Miss { statistic, side, limit: floor, sorted: high_values })
    } else if floor <= low && high <= ceiling {
        Position::Inside
    } else {
        Position::Uncertain
    }
}

/// The lowest and the highest value in a band.
fn limits_of(band: Band) -> (f64, f64) {
    match band {
        Band::AtLeast(floor) => (floor.0, f64::INFINITY),
        Band::AtMost(ceiling) => (f64::NEG_INFINITY, ceiling.0),
        Band::Between((floor, ceiling)) => (floor.0, ceiling.0),
    }
}

/// The values in ascending order, each as `assume` takes it. The mean needs that order too, or its
/// sum would depend on the order in which runs finish.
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
    fn is_significant(&self, runs: u64) -> bool {
        let values = Vec::from_iter(self.sorted.iter().map(|value| self.side.sign() * value));
        let limit = self.side.sign() * self.limit;

        // A bound on a percentile allows a certain share of the values to lie beyond its limit.
        let allowed_share = match (self.statistic, self.side) {
            (Statistic::Mean, _) => return is_mean_clearly_above(&values, runs, limit),
            // A single value above the limit refutes it.
            (Statistic::Max, Side::TooHigh) => return true,
            (Statistic::P50, _) => 0.5,
            (Statistic::P99, Side::TooHigh) => 0.01,
            (Statistic::P99, Side::TooLow) => 0.99,
            // No sample can prove that a value never occurs, so "one run in a hundred" must do.
            (Statistic::Max, Side::TooLow) => 0.99,
        };

        // The values of one run are not independent, so the test counts runs. If 30 of 40 values
        // from 10 runs lie beyond the limit, that counts as 7 runs, rounded in the bound's favour.
        let values_beyond = values.iter().filter(|value| **value > limit).count() as u64;
        let runs_beyond = values_beyond * runs / values.len() as u64;
        is_clearly_above(runs_beyond, runs, allowed_share)
    }
}

fn value_of(statistic: Statistic, sorted: &[f64]) -> f64 {
    let rank = |percent: u64| percentile(sorted, percent).expect("a judged measure has values");
    match statistic {
        Statistic::Mean => sorted.iter().sum::<f64>() / sorted.len() as f64,
        Statistic::P50 => rank(50),
        Statistic::P99 => rank(99),
        Statistic::Max => rank(100),
    }
}

fn title_of(statistic: Statistic) -> &'static str {
    match statistic {
        Statistic::Mean => "mean",
        Statistic::P50 => "median",
        Statistic::P99 => "99th percentile",
        Statistic::Max => "maximum",
    }
}
