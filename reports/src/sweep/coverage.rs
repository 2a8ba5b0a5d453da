//! Shows which faults took effect, and which milestones and messages occurred.

use maud::{Html, html};
use seedbed_scenarios::VecMap;
use seedbed_scenarios::sweep::{Overview, unreached};

use crate::figure::grouped;

/// Counts the runs in which a given fault or milestone occurred.
#[derive(Default)]
struct Coverage {
    runs: u64,
    /// The denominator for `runs`. It includes all runs of each relevant unit. A unit is relevant
    /// if its scenario names the fault or milestone, or if any of its runs had it.
    of: u64,
    /// How often a fault took effect.
    times: u64,
    /// The lowest and highest share that `sometimes` requires of a milestone.
    required: Option<(f64, f64)>,
    /// Whether `checks` names the milestone.
    is_checked: bool,
}

type CoverageMap<'a> = VecMap<&'a str, Coverage>;

/// Counts the faults and the milestones.
fn count(overview: Overview<'_>) -> [CoverageMap<'_>; 2] {
    let (mut faults, mut milestones) = (CoverageMap::new(), CoverageMap::new());
    for (tally, verdict) in overview.tallies.iter().zip(overview.verdicts) {
        if tally.runs == 0 {
            continue;
        }
        let criteria = &verdict.unit.criteria;
        let idle = criteria.faults.iter().filter(|kind| !tally.faults.contains_key(*kind));
        for kind in tally.faults.keys().chain(idle) {
            let effect = tally.faults.get(kind).copied().unwrap_or_default();
            let entry = faults.entry(kind).or_default();
            entry.runs += effect.seeds;
            entry.of += tally.runs;
            entry.times = entry.times.saturating_add(effect.times);
        }
        let missed = criteria.milestones().into_iter().filter(|name| tally.reached(name) == 0);
        for name in tally.spread.milestones.keys().map(String::as_str).chain(missed) {
            let entry = milestones.entry(name).or_default();
            entry.runs += tally.reached(name);
            entry.of += tally.runs;
            entry.is_checked |= criteria.checked.iter().any(|other| other == name);
            if let Some(share) = criteria.sometimes.get(name).map(|chance| chance.ratio())
                && !criteria.planted
            {
                let (least, most) = entry.required.unwrap_or((share, share));
                entry.required = Some((least.min(share), most.max(share)));
            }
        }
    }
    [faults, milestones]
}

/// Both tables, side by side.
pub(super) fn tables(overview: Overview<'_>) -> Html {
    let [faults, milestones] = count(overview);
    html! {
        div.columns {
            section.card {
                h2 { "Faults" }
                (table(["fault", "took effect in", "per run"], &faults, times_per_run))
            }
            section.card {
                h2 { "Milestones" }
                (table(["milestone", "reached in", "required"], &milestones, requirement))
            }
        }
        @if overview.tallies.len() > 1 {
            p.muted {
                "A row counts only the scenarios that name the fault or milestone, "
                "or in which it occurred."
            }
        }
    }
}

fn times_per_run(fault: &Coverage) -> String {
    format!("{:.1}", fault.times as f64 / fault.of as f64)
}

fn requirement(milestone: &Coverage) -> String {
    let percent = |share: f64| (share * 1000.0).round() / 10.0;
    match milestone.required {
        Some((least, most)) if least == most => format!("{} %", percent(least)),
        Some((least, most)) => format!("{}–{} %", percent(least), percent(most)),
        None if milestone.is_checked => "by a check".to_owned(),
        None => String::new(),
    }
}

fn table(heads: [&str; 3], rows: &CoverageMap<'_>, note: fn(&Coverage) -> String) -> Html {
    if rows.is_empty() {
        return html! { p { "None." } };
    }
    let [noun, verb, last] = heads;
    html! {
        table.coverage {
            tr { th { (noun) } th colspan="2" { (verb) } th { (last) } }
            @for (name, row) in rows {
                tr {
                    td { (name) }
                    td {
                        @match (row.runs * 100).div_ceil(row.of) {
                            0 => b { "never" },
                            percent => div.bar style={ "--share:" (percent) "%" } {},
                        }
                    }
                    td { (grouped(row.runs)) " of " (grouped(row.of)) " runs" }
                    td { (note(row)) }
                }
            }
        }
    }
}

/// For each protocol, the milestones and messages that no run has reached.
pub(super) fn unreached_section(overview: Overview<'_>) -> Html {
    let mut cards = Vec::new();
    for (protocol, unreached) in unreached(overview.tallies, overview.verdicts) {
        let Some(unreached) = unreached else { continue };
        let lists = unreached.lists();
        cards.push(html! {
            div.card {
                h3 { (protocol) }
                @if lists.is_empty() {
                    p.good { "Nothing is missing." }
                }
                @for list in &lists {
                    p.muted[!list.is_required] {
                        b { (list.label) ":" } " " (list.names.join(", "))
                    }
                }
                @for exemption in &unreached.exempt {
                    p.muted { b { "exempt:" } " " (exemption) }
                }
            }
        });
    }
    html! {
        @if !cards.is_empty() {
            h2 { "Not reached" }
            p.muted {
                "No run reached these milestones, messages or operations. "
                code { "--require-reached" } " fails unless they are optional or exempt."
            }
            div.columns {
                @for card in cards { (card) }
            }
        }
    }
}

/// Formats the same counts as [`tables`] in only two lines. This keeps the page small even with
/// hundreds of scenarios.
pub(super) fn lines(overview: Overview<'_>) -> Html {
    let [faults, milestones] = count(overview);
    html! { (line("Faults", &faults)) (line("Milestones", &milestones)) }
}

fn line(noun: &str, rows: &CoverageMap<'_>) -> Html {
    let parts: Vec<String> =
        rows.iter().map(|(name, row)| format!("{name} ({})", grouped(row.runs))).collect();
    html! {
        p {
            b { (noun) " (runs):" } " "
            @if parts.is_empty() { "none" } @else { (parts.join(", ")) }
        }
    }
}
