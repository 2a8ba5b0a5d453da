//! Formats a comparison as text.

use std::fmt::{self, Write as _};

use seedbed_scenarios::format::measure_name;
use seedbed_scenarios::run::Verdict;

use crate::align_columns;
use crate::plots::format_value;

use super::{Change, ChangedDefault, Comparison, GroupComparison, Key, Ratio, RunOutcome};

impl fmt::Display for Comparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for group in &self.groups {
            writeln!(f, "{}", describe(group))?;
        }
        for (keys, which) in [(&self.only_first, "first"), (&self.only_second, "second")] {
            for key in keys {
                writeln!(f, "only in the {which}: {}", name_of(key))?;
            }
        }
        if !self.groups.is_empty() {
            let line = concat!(
                "ratio: second / first, with its 95 % confidence interval\n",
                "  * significant: the interval excludes 1\n",
                "  - no ratio: under 10 runs, a first value of 0, or a milestone often missed\n",
                "runs: the number of runs with a value, shown only if some have none",
            );
            writeln!(f, "{line}")?;
            let (clear, all) = self.significant_ratios();
            if clear > 0 {
                let by_chance = all as f64 * 0.05;
                writeln!(
                    f,
                    "significant ratios: {clear} of {all}; chance alone would give about \
                     {by_chance:.1}"
                )?;
            }
        }
        Ok(())
    }
}

fn name_of(key: &Key) -> String {
    let mut name = format!("{} ({})", key.scenario, key.protocol);
    for (path, value) in &key.point {
        let _ = write!(name, ", {path} = {value}");
    }
    name
}

fn describe(group: &GroupComparison) -> String {
    let [first, second] = group.runs;
    let seeds = match group.common_seeds {
        1 if first == 1 && second == 1 => "the same seed".to_owned(),
        common if common == first && common == second => format!("the same {first} seeds"),
        0 => format!("{first} and {second} seeds"),
        common => format!("{first} and {second} seeds, {common} in common"),
    };
    let mut text = format!("{}: {seeds}\n", name_of(&group.key));
    for ChangedDefault { field, values: [one, other] } in &group.changed_defaults {
        let _ = writeln!(text, "  warning: the default `{field}` differs: {one} -> {other}");
    }
    if !group.changed_defaults.is_empty() {
        text.push_str("  help: write it into the scenario, or use `--vary` in one sweep\n");
    }
    let counts = [&group.verdicts[0], &group.verdicts[1]].map(|counts| {
        let told =
            counts.iter().map(|(verdict, count)| format!("{count} {}", verdict_name(*verdict)));
        told.collect::<Vec<String>>().join(", ")
    });
    if counts[0] != counts[1] {
        let _ = writeln!(text, "  verdicts: {} -> {}", counts[0], counts[1]);
    }
    for change in &group.changes {
        text.push_str(&describe_change(change));
    }
    text.push_str(&table(group));
    for compared in group.quantities.iter().filter(|compared| compared.has_repeats) {
        let name = measure_name(&compared.name);
        let _ = writeln!(text, "  the ratios of {name} compare the mean of each run");
    }
    text
}

fn describe_change(change: &Change) -> String {
    let said = |said: &RunOutcome| match &said.property {
        Some(property) => format!("{} {property}", verdict_name(said.verdict)),
        None => verdict_name(said.verdict).to_owned(),
    };
    let seeds = if change.seeds == 1 { "seed" } else { "seeds" };
    let (from, to) = (said(&change.from), said(&change.to));
    let (count, first) = (change.seeds, change.first_seed);
    format!("  {from} -> {to}: {count} {seeds} (lowest: {first})\n")
}

/// The name of a verdict in result files.
#[must_use]
pub fn verdict_name(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Pass => "pass",
        Verdict::Unknown => "unknown",
        Verdict::Fail => "fail",
    }
}

fn table(group: &GroupComparison) -> String {
    let head = ["", "runs", "", "median", "", "ratio", "", "mean", "", "ratio", ""];
    let mut rows = vec![head.map(str::to_owned).to_vec()];
    for compared in &group.quantities {
        // A side that has values lacks a statistic only if some intervals never ended.
        let show = |numbers: [Option<f64>; 2]| {
            [0, 1].map(|side| match numbers[side] {
                Some(number) if compared.is_lower_bound[side] => {
                    format!("\u{2265} {}", format_value(&compared.name, number))
                }
                Some(number) => format_value(&compared.name, number),
                None if compared.runs[side] > 0 => "never".to_owned(),
                None => "-".to_owned(),
            })
        };
        let has_all = compared.runs == group.runs;
        let runs = compared.runs.map(|runs| if has_all { String::new() } else { runs.to_string() });
        let mut row = vec![measure_name(&compared.name).to_owned()];
        row.extend(runs);
        row.extend(show(compared.median));
        row.extend(show_ratio(compared.median_ratio));
        row.extend(show(compared.mean));
        row.extend(show_ratio(compared.mean_ratio));
        rows.push(row);
    }
    let lines = align_columns(&rows).into_iter();
    lines.map(|line| format!("  {}\n", line.trim_end())).collect()
}

/// A ratio with its confidence interval; `*` marks a significant difference.
fn show_ratio(ratio: Option<Ratio>) -> [String; 2] {
    let Some(ratio) = ratio else { return ["-".to_owned(), String::new()] };
    let star = if ratio.is_significant() { "*" } else { " " };
    let high = match ratio.high.is_finite() {
        true => format!("{:.3}", ratio.high),
        false => "never".to_owned(),
    };
    [format!("{:.3}{star}", ratio.ratio), format!("({:.3} to {high})", ratio.low)]
}
