//! The headline, the failure groups and the list of scenarios.

use std::path::Path;

use seedbed_scenarios::format::Expect;
use seedbed_scenarios::sweep::{FailureGroup, Judgement, Overview, UnitInfo, UnitTally};
use seedbed_scenarios::text::abridge;

use super::{FindLinks, coverage, fold, rows};
use crate::canvas::escape_xml;
use crate::figure::grouped;
use crate::plots::count_of;
use crate::results::Source;

/// A longer list is initially collapsed, unless it needs attention.
const OPEN_MAX: usize = 8;
/// Messages are abridged to this many characters.
const MESSAGE_MAX: usize = 400;

/// The result of a scenario. The page uses the same terms as the output of `sweep`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Standing {
    Violated,
    Unproven,
    Open,
    Expected,
}

impl Standing {
    const WORST_FIRST: [Standing; 4] =
        [Standing::Violated, Standing::Unproven, Standing::Open, Standing::Expected];

    fn of(judgement: &Judgement) -> Standing {
        match judgement.as_expected {
            Some(true) => Standing::Expected,
            Some(false) if judgement.findings.iter().any(|it| it.is_violation) => {
                Standing::Violated
            }
            Some(false) => Standing::Unproven,
            None => Standing::Open,
        }
    }

    /// The units with this result.
    fn units(self, overview: Overview<'_>) -> Vec<usize> {
        let all = 0..overview.judgements.len();
        all.filter(|unit| Standing::of(&overview.judgements[*unit]) == self).collect()
    }

    /// Formats a phrase saying that `subject` has this result. `subject` is HTML.
    fn state(self, subject: &str) -> String {
        let (class, sign, words) = match self {
            Standing::Violated => ("bad", '✗', "not as expected"),
            Standing::Unproven => ("open", '⚠', "not proven"),
            Standing::Open => ("open", '○', "not judged yet"),
            Standing::Expected => ("good", '✓', "as expected"),
        };
        format!("<b class={class}>{sign} {subject}: {words}</b>")
    }
}

pub(super) fn sections(source: &Source, overview: Overview<'_>, links: FindLinks<'_>) -> String {
    let out = source.file.parent().unwrap_or(Path::new(""));
    let cards = |groups: &[(usize, FailureGroup)]| {
        rows(groups.len(), &|index| card(overview, out, &groups[index], links))
    };
    let [unexpected, expected] = [false, true].map(|expected| overview.failure_groups(expected));
    let mut html = headline(source, overview, expected.iter().map(|(_, it)| it.runs).sum());
    if !unexpected.is_empty() {
        html += &format!("<h2>Unexpected failures</h2>\n{}", cards(&unexpected));
    }
    html += "<h2>Scenarios</h2>\n";
    for standing in Standing::WORST_FIRST {
        let units = standing.units(overview);
        if !units.is_empty() {
            let summary = standing.state(&count_of(units.len() as u64, "scenario"));
            let is_urgent = matches!(standing, Standing::Violated | Standing::Unproven);
            let list = rows(units.len(), &|index| scenario(overview, units[index]));
            html += &fold(&summary, is_urgent || units.len() <= OPEN_MAX, &list);
        }
    }
    if !expected.is_empty() {
        let groups = count_of(expected.len() as u64, "group");
        let summary = format!("{groups} from scenarios that must fail, such as planted bugs");
        html += "<h2>Expected failures</h2>\n";
        html += &fold(&summary, expected.len() <= OPEN_MAX, &cards(&expected));
    }
    html
}

/// Renders the worst result, warnings about missing runs or skipped files, and the number of runs
/// per verdict.
fn headline(source: &Source, overview: Overview<'_>, expected: u64) -> String {
    let worst = Standing::WORST_FIRST.into_iter().find(|it| !it.units(overview).is_empty());
    let worst = worst.unwrap_or(Standing::Open);
    let subject = match overview.judgements {
        [only] => escape_xml(&only.slot.scenario),
        all => format!("{} of {} scenarios", worst.units(overview).len(), all.len()),
    };
    let mut html = format!("<h1>{}</h1>\n", worst.state(&subject));
    let sum = |count: fn(&UnitTally) -> u64| overview.tallies.iter().map(count).sum::<u64>();
    let runs = sum(|it| it.runs);
    if let Some(planned) = source.planned.filter(|planned| *planned > runs) {
        let (runs, planned) = (grouped(runs), count_of(planned, "run"));
        html += &format!(
            "<p class=card><b>Incomplete: {runs} of {planned}.</b> Finish the sweep with \
             <code>--resume</code>, or <code>merge</code> all of its shards.</p>\n"
        );
    }
    if source.invalid_files > 0 {
        let files = count_of(source.invalid_files, "invalid scenario file");
        html += &format!(
            "<p class=\"card alert\"><b>The sweep skipped {files}.</b> <code>check</code> lists \
             the errors.</p>\n"
        );
    }
    html += "<ul class=counts>";
    for (count, class, words) in [
        (runs, "all", "runs in all"),
        (sum(|it| it.pass), "good", "passed"),
        (sum(|it| it.fail).saturating_sub(expected), "bad", "failed unexpectedly"),
        (expected, "all", "failed as expected"),
        (sum(|it| it.unknown), "open", "unknown (no verdict)"),
        (sum(|it| it.vacuous), "open", "vacuous (proved nothing)"),
    ] {
        let class = if count == 0 { "muted" } else { class };
        html += &format!("<li class={class}><b>{}</b> {words}</li>", grouped(count));
    }
    html + "</ul>\n"
}

fn unit_name(slot: &UnitInfo) -> String {
    let point: String =
        slot.point.iter().map(|(path, value)| format!(", {path}={value}")).collect();
    escape_xml(&format!("{} ({}{point})", slot.scenario, slot.protocol))
}

fn card(
    overview: Overview<'_>,
    out: &Path,
    (unit, group): &(usize, FailureGroup),
    links: FindLinks<'_>,
) -> String {
    let slot = &overview.judgements[*unit].slot;
    let links = links(&overview.failure_file(out, *unit, group.seed));
    let class = if slot.standard.tolerates(&group.property) { "card" } else { "card alert" };
    let page = links.as_ref().and_then(|links| links.page.as_deref());
    let page = page.map(|url| format!(" · <a href=\"{}\">See what happened</a>", escape_xml(url)));
    let mut html = format!(
        "<article class=\"{class}\"><h3>{} violated in {}{}</h3>\n<p class=message>{}</p>\n\
         <p class=muted>Shortest: seed {} of {}, {}. Signature {}.</p>\n",
        escape_xml(&group.property),
        count_of(group.runs, "run"),
        page.unwrap_or_default(),
        escape_xml(&abridge(&group.message, MESSAGE_MAX)),
        group.seed,
        unit_name(slot),
        count_of(group.events, "event"),
        escape_xml(&group.signature),
    );
    for (label, command) in links.iter().flat_map(|links| &links.commands) {
        html += &format!("<p>{label} <code>{}</code></p>\n", escape_xml(command));
    }
    if links.is_none() {
        html += &format!(
            "<p>This run has no failure file. To write one, <code>run</code> the scenario with \
             <code>--seed {}</code>.</p>\n",
            group.seed
        );
    }
    html + "</article>\n"
}

/// Renders a unit as one line, followed by its findings. The reader can expand the line to see
/// faults and milestones.
fn scenario(overview: Overview<'_>, unit: usize) -> String {
    let (judgement, tally) = (&overview.judgements[unit], &overview.tallies[unit]);
    let mut counts = count_of(tally.runs, "run");
    let verdicts = [tally.pass, tally.fail, tally.unknown, tally.vacuous];
    for (count, word) in verdicts.into_iter().zip(["passed", "failed", "unknown", "vacuous"]) {
        if count > 0 {
            counts += &format!(" · {} {word}", grouped(count));
        }
    }
    if let Expect::Violation(expected) = &judgement.slot.standard.expect {
        counts += &format!(" · must violate {}", escape_xml(&expected.property));
    }
    let mut line =
        format!("<span>{}</span> <span class=muted>{counts}</span>", unit_name(&judgement.slot));
    for finding in &judgement.findings {
        line += &format!("<em>{}</em>", escape_xml(&abridge(&finding.text, MESSAGE_MAX)));
    }
    let (tallies, judgements) = (&overview.tallies[unit..=unit], &overview.judgements[unit..=unit]);
    fold(&line, false, &coverage::lines(Overview { tallies, judgements }))
}
