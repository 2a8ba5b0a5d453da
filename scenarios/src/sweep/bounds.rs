//! Checks the bounds that `measures` puts on all runs of a scenario.

use super::tally::UnitTally;
use super::verdict::UnmetCriterion;
use crate::format::{Band, Statistic, measure_name};
use crate::load::Criteria;
use crate::run::{describe_miss, describe_no_value};
use crate::util::quantile::percentile;
use crate::util::text::{count_of, format_measure};

pub(super) fn check_measures(
    criteria: &Criteria,
    tally: &UnitTally,
    findings: &mut Vec<UnmetCriterion>,
) {
    for measure in &criteria.measures {
        let name = &measure.name;
        let Some(values) = tally.values.get(name).filter(|values| !values.is_empty()) else {
            // Without a bound, "did not happen" is a result like any other.
            if measure.bounds().next().is_some() {
                findings.push(UnmetCriterion::unknown(format!(
                    "no run measured `{}`",
                    measure_name(name)
                )));
            }
            continue;
        };
        for (statistic, band) in measure.bounds() {
            findings.extend(check_bound(name, values, statistic, band));
        }
    }
}

/// A warning for each measure that the scenario names, and that no run has a value for.
pub(super) fn describe_missing_values(criteria: &Criteria, tally: &UnitTally) -> Vec<String> {
    let missing = criteria.measures.iter().filter(|one| !tally.values.contains_key(&one.name));
    missing.filter_map(describe_no_value).map(|message| format!("warning: {message}")).collect()
}

/// More seeds cannot lower a maximum, so a few are enough to exceed its bound.
pub(super) fn check_maxima(
    criteria: &Criteria,
    tally: &UnitTally,
    findings: &mut Vec<UnmetCriterion>,
) {
    for measure in &criteria.measures {
        if let Some(Band::AtMost(most) | Band::Between((_, most))) = measure.max
            && let Some(values) = tally.values.get(&measure.name)
        {
            findings.extend(check_bound(&measure.name, values, Statistic::Max, Band::AtMost(most)));
        }
    }
}

/// An unfinished run could have had any value. The bound must hold whatever that value is.
fn check_bound(
    name: &str,
    values: &[(f64, u64)],
    statistic: Statistic,
    band: Band,
) -> Option<UnmetCriterion> {
    let assuming = |unfinished: f64| {
        let or_assumed =
            |&(value, _): &(f64, u64)| if value.is_finite() { value } else { unfinished };
        let mut sorted: Vec<f64> = values.iter().map(or_assumed).collect();
        // The mean also needs sorted values. Otherwise the float sum would depend on the order in
        // which runs finish.
        sorted.sort_by(f64::total_cmp);
        statistic_of(statistic, &sorted)
    };
    let (title, lowest) = assuming(0.0);
    let (_, highest) = assuming(f64::INFINITY);
    if band.contains(lowest) && band.contains(highest) {
        return None;
    }
    let is_too_high =
        matches!(band, Band::AtMost(most) | Band::Between((_, most)) if lowest > most.0);
    if is_too_high || lowest == highest {
        let miss = format!("the {title} of {}", describe_miss(name, lowest, band));
        return Some(with_extreme_seed(miss, name, values, is_too_high));
    }
    let unfinished = values.iter().filter(|(value, _)| value.is_infinite()).count();
    let (name, cases) = (measure_name(name), count_of(unfinished as u64, "case"));
    Some(UnmetCriterion::unknown(format!(
        "the {title} of `{name}` is unknown, because {cases} never finished"
    )))
}

/// Names the seed that is furthest on the wrong side of a bound. The lowest seed wins a tie.
fn with_extreme_seed(
    miss: String,
    name: &str,
    values: &[(f64, u64)],
    is_too_high: bool,
) -> UnmetCriterion {
    let (sign, side) = if is_too_high { (-1.0, "highest") } else { (1.0, "lowest") };
    let finished = values.iter().filter(|(value, _)| value.is_finite());
    let extreme = finished.min_by(|(one, one_seed), (other, other_seed)| {
        (sign * one).total_cmp(&(sign * other)).then(one_seed.cmp(other_seed))
    });
    let Some(&(value, seed)) = extreme else { return UnmetCriterion::violated(miss) };
    let value = format_measure(name, value);
    UnmetCriterion::violated(format!("{miss}; seed {seed} has the {side} value, {value}"))
        .of_seed(seed)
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
