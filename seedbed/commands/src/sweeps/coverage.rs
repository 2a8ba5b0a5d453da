//! The tables of how much a sweep has covered: its seeds, faults and milestones.

use std::collections::BTreeMap;

use seedbed_reports::align_columns;
use seedbed_scenarios::format::units::Probability;
use seedbed_scenarios::sweep::{SweepPlan, SweepReport};

use super::unit_report::unit_names;
use crate::text::{push_field, push_wrapped, wrap_list};

/// The seeds that a sweep has not run because it stopped early.
pub(super) fn uncovered_table(plan: &SweepPlan, sweep: &SweepReport) -> String {
    let mut rows = Vec::new();
    let names = unit_names(&sweep.verdicts);
    for ((name, count), verdict) in names.into_iter().zip(&plan.counts).zip(&sweep.verdicts) {
        let wanted = if plan.total.is_some() {
            *count
        } else {
            plan.shard.count_of(verdict.unit.criteria.own_seeds())
        };
        if verdict.runs < wanted {
            let missing = format!("{} of {wanted} seeds did not run", wanted - verdict.runs);
            rows.push(vec![name, missing]);
        }
    }
    titled("not covered", rows)
}

/// The seeds in which a fault took effect, or which reached a milestone.
struct Share {
    name: String,
    seeds: u64,
    of: u64,
    note: String,
    /// Whether the share is so low that it qualifies the verdict.
    is_low: bool,
}

impl Share {
    fn to_row(&self) -> Vec<String> {
        let Share { name, seeds, of, note, .. } = self;
        let percent = 100.0 * *seeds as f64 / (*of).max(1) as f64;
        vec![
            name.clone(),
            format!("{seeds} of {of} seeds"),
            format!("{percent:>5.1} %"),
            note.clone(),
        ]
    }
}

/// The tables of faults and milestones. Without `is_verbose`, they have only the low shares.
pub(super) fn coverage(plan: &SweepPlan, sweep: &SweepReport, is_verbose: bool) -> String {
    let faults = fault_shares(plan, sweep);
    let milestones = milestone_shares(plan, sweep);
    let is_shown = |share: &&Share| is_verbose || share.is_low;
    let mut text = String::new();
    if !faults.iter().chain(&milestones).all(|share| is_shown(&share)) {
        let effective = faults.iter().filter(|share| share.seeds > 0);
        push_wrapped(&mut text, "faults", &wrap_list(effective.map(|share| share.name.clone())));
        push_field(&mut text, "details", "-v adds the share of seeds for each fault and milestone");
    }
    for (title, shares) in
        [("faults took effect in", faults), ("milestones reached in", milestones)]
    {
        text += &titled(title, shares.iter().filter(is_shown).map(Share::to_row).collect());
    }
    text
}

/// For each fault kind, the number of seeds in which it took effect. Kinds that never took effect
/// are listed too, because the sweep did not test them.
fn fault_shares(plan: &SweepPlan, sweep: &SweepReport) -> Vec<Share> {
    let summary = &sweep.summary;
    let mut runs: BTreeMap<&str, u64> = BTreeMap::new();
    let results = sweep.verdicts.iter().zip(&sweep.tallies);
    for (unit, (verdict, tally)) in plan.units.iter().zip(results) {
        if unit.criteria.is_generated {
            for kind in tally.faults.keys() {
                *runs.entry(kind).or_default() += verdict.runs;
            }
            continue;
        }
        for kind in unit.scenario.fault_kinds() {
            *runs.entry(kind.key()).or_default() += verdict.runs;
        }
        if !unit.scenario.buggify.is_off() {
            for place in summary.faults.keys().filter(|kind| kind.starts_with("buggify:")) {
                *runs.entry(place).or_default() += verdict.runs;
            }
        }
    }
    let rows = runs.into_iter().map(|(kind, of)| {
        let tally = summary.faults.get(kind).copied().unwrap_or_default();
        let times = tally.times as f64 / of.max(1) as f64;
        let note = format!("{times:.1} per seed");
        Share { name: kind.to_owned(), seeds: tally.seeds, of, note, is_low: tally.seeds == 0 }
    });
    rows.collect()
}

/// For each required milestone, the number of seeds that reached it.
fn milestone_shares(plan: &SweepPlan, sweep: &SweepReport) -> Vec<Share> {
    let mut reached: BTreeMap<&str, (u64, Probability, Probability)> = BTreeMap::new();
    for (unit, verdict) in plan.units.iter().zip(&sweep.verdicts) {
        for (name, wanted) in &unit.criteria.sometimes {
            let (of, least, most) = reached.entry(name).or_insert((0, *wanted, *wanted));
            *of += verdict.runs;
            (*least, *most) = ((*least).min(*wanted), (*most).max(*wanted));
        }
    }
    let rows = reached.into_iter().map(|(name, (of, least, most))| {
        let seeds = sweep.summary.sometimes.get(name).copied().unwrap_or(0);
        let is_low = (seeds as f64) < least.ratio() * of as f64;
        let [least, most] = [least, most].map(|chance| format!("{:.0}", chance.ratio() * 100.0));
        let wanted = if least == most { least } else { format!("{least} to {most}") };
        let mut criteria = plan.units.iter().map(|unit| &unit.criteria);
        let has_exempt_runs = criteria.any(|criteria| {
            criteria.sometimes.contains_key(name)
                && (criteria.planted || criteria.expects_violation())
        });
        let scope = if is_low && has_exempt_runs { " where no violation is expected" } else { "" };
        Share {
            name: name.to_owned(),
            seeds,
            of,
            note: format!("required {wanted} %{scope}"),
            is_low: is_low && !has_exempt_runs,
        }
    });
    rows.collect()
}

/// Formats a table with a title. Returns an empty string if the table is empty.
fn titled(title: &str, rows: Vec<Vec<String>>) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let lines = align_columns(&rows).into_iter().map(|line| format!("    {line}\n"));
    format!("  {title}\n{}", lines.collect::<String>())
}
