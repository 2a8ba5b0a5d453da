//! Shows which faults took effect, and which milestones and messages occurred.

use seedbed_scenarios::VecMap;
use seedbed_scenarios::sweep::{Overview, unreached};

use crate::canvas::escape_xml;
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
    for (tally, judgement) in overview.tallies.iter().zip(overview.judgements) {
        if tally.runs == 0 {
            continue;
        }
        let standard = &judgement.slot.standard;
        let idle = standard.faults.iter().filter(|kind| !tally.faults.contains_key(*kind));
        for kind in tally.faults.keys().chain(idle) {
            let effect = tally.faults.get(kind).copied().unwrap_or_default();
            let entry = faults.entry(kind).or_default();
            entry.runs += effect.seeds;
            entry.of += tally.runs;
            entry.times = entry.times.saturating_add(effect.times);
        }
        let missed = standard.milestones().into_iter().filter(|name| tally.reached(name) == 0);
        for name in tally.spread.milestones.keys().map(String::as_str).chain(missed) {
            let entry = milestones.entry(name).or_default();
            entry.runs += tally.reached(name);
            entry.of += tally.runs;
            entry.is_checked |= standard.checked.iter().flatten().any(|other| other == name);
            if let Some(share) = standard.sometimes.get(name).map(|chance| chance.ratio())
                && !standard.planted
            {
                let (least, most) = entry.required.unwrap_or((share, share));
                entry.required = Some((least.min(share), most.max(share)));
            }
        }
    }
    [faults, milestones]
}

/// Both tables, side by side.
pub(super) fn tables(overview: Overview<'_>) -> String {
    let [faults, milestones] = count(overview);
    let faults = table(["fault", "took effect in", "per run"], &faults, |it| {
        format!("{:.1}", it.times as f64 / it.of as f64)
    });
    let milestones = table(["milestone", "reached in", "required"], &milestones, |it| {
        let percent = |share: f64| (share * 1000.0).round() / 10.0;
        match it.required {
            Some((least, most)) if least == most => format!("{} %", percent(least)),
            Some((least, most)) => format!("{}–{} %", percent(least), percent(most)),
            None if it.is_checked => "by a check".to_owned(),
            None => String::new(),
        }
    });
    let mut html = format!(
        "<div class=columns>\n<section><h2>Faults</h2>\n{faults}</section>\n\
         <section><h2>Milestones</h2>\n{milestones}</section>\n</div>\n"
    );
    if overview.tallies.len() > 1 {
        html += "<p class=muted>A row counts only the scenarios that name the fault or milestone, \
                 or in which it occurred.</p>\n";
    }
    html
}

fn table(heads: [&str; 3], rows: &CoverageMap<'_>, note: fn(&Coverage) -> String) -> String {
    if rows.is_empty() {
        return "<p>None.</p>\n".to_owned();
    }
    let [noun, verb, last] = heads;
    let mut html = format!("<table><tr><th>{noun}<th colspan=2>{verb}<th>{last}\n");
    for (name, row) in rows {
        let bar = match (row.runs * 100).div_ceil(row.of) {
            0 => "<b>never</b>".to_owned(),
            percent => format!("<div class=bar style=\"--share:{percent}%\"></div>"),
        };
        let (name, runs, of) = (escape_xml(name), grouped(row.runs), grouped(row.of));
        html += &format!("<tr><td>{name}<td>{bar}<td>{runs} of {of} runs<td>{}\n", note(row));
    }
    html + "</table>\n"
}

/// For each protocol, the milestones and messages that no run has reached.
pub(super) fn unreached_section(overview: Overview<'_>) -> String {
    let mut cards = String::new();
    for (protocol, unreached) in unreached(overview.tallies, overview.judgements) {
        let Some(unreached) = unreached else { continue };
        cards += &format!("<div class=card><h3>{}</h3>\n", escape_xml(&protocol));
        let lists = unreached.lists();
        if lists.is_empty() {
            cards += "<p class=good>Nothing is missing.</p>\n";
        }
        for list in lists {
            let class = if list.is_required { "" } else { " class=muted" };
            let (label, names) = (escape_xml(&list.label), escape_xml(&list.names.join(", ")));
            cards += &format!("<p{class}><b>{label}:</b> {names}</p>\n");
        }
        cards += "</div>\n";
    }
    if cards.is_empty() {
        return cards;
    }
    format!(
        "<h2>Not reached</h2>\n<p class=muted>No run reached these milestones or delivered these \
         messages. <code>--require-reached</code> fails unless they are optional.</p>\n\
         <div class=columns>\n{cards}</div>\n"
    )
}

/// Formats the same counts as [`tables`] in only two lines. This keeps the page small even with
/// hundreds of scenarios.
pub(super) fn lines(overview: Overview<'_>) -> String {
    let line = |(noun, rows): (&str, CoverageMap<'_>)| {
        let parts = rows.iter().map(|(name, row)| format!("{name} ({})", grouped(row.runs)));
        let text = escape_xml(&parts.collect::<Vec<String>>().join(", "));
        format!("<p><b>{noun} (runs):</b> {}</p>\n", if text.is_empty() { "none" } else { &text })
    };
    ["Faults", "Milestones"].into_iter().zip(count(overview)).map(line).collect()
}
