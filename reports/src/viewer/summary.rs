//! The verdict and the explanation of a run, as the texts that a page shows.

use seedbed_scenarios::failure::explain::{ExplainedRun, StateTable};
use seedbed_scenarios::run::{CheckReport, Verdict};
use seedbed_scenarios::util::text::{plain, seconds};
use serde::Serialize;

/// The number of log lines in the summary.
const LOG_LINES_MAX: usize = 20;

#[derive(Serialize)]
pub(crate) struct RunSummary<'a> {
    scenario: &'a str,
    /// A text, because JavaScript rounds large numbers.
    seed: String,
    digest: String,
    events: u64,
    verdict: Verdict,
    property: Option<&'a str>,
    message: Option<String>,
    warnings: Vec<String>,
    checked: Option<String>,
    skipped: Vec<String>,
    title: &'a str,
    how: &'a str,
    damage: &'a [String],
    state: &'a StateTable,
    clue: Option<&'a str>,
    #[serde(rename = "isApplication")]
    is_application: bool,
    faults: &'a [String],
    sections: Vec<SummarySection>,
}

/// A part of the explanation that the viewer folds away.
#[derive(Serialize)]
pub(crate) struct SummarySection {
    pub title: String,
    pub lines: Vec<String>,
}

impl RunSummary<'_> {
    pub fn new(explained: &ExplainedRun) -> RunSummary<'_> {
        let ExplainedRun { explanation, output, .. } = explained;
        let record = &output.record;
        RunSummary {
            scenario: &record.scenario,
            seed: record.seed.to_string(),
            digest: record.digest.to_string(),
            events: record.events,
            verdict: record.verdict,
            property: record.property.as_deref(),
            message: record.message.as_deref().map(plain),
            warnings: record.warnings.values().map(|warning| plain(warning)).collect(),
            skipped: record
                .checks
                .iter()
                .flat_map(|checks| checks.without_optional().describe_skipped())
                .collect(),
            checked: record.checks.as_ref().map(CheckReport::describe_checked),
            title: &explanation.title,
            how: &explanation.how,
            damage: &explanation.damage,
            state: &explanation.state,
            clue: explanation.clue.as_deref(),
            is_application: explained.graph.follows_logs,
            faults: &explanation.faults,
            sections: sections(explained),
        }
    }
}

/// The sections that have any lines.
pub(crate) fn sections(explained: &ExplainedRun) -> Vec<SummarySection> {
    let ExplainedRun { graph, explanation, output, .. } = explained;
    let mut sections = Vec::new();
    let mut add = |title: &str, lines: Vec<String>| {
        if !lines.is_empty() {
            sections.push(SummarySection { title: title.to_owned(), lines });
        }
    };
    add("Log", log(explained));
    add("Script", explanation.script.clone());
    let message =
        output.record.message.as_deref().map(plain).filter(|message| *message != explanation.title);
    let title = if explanation.is_outline { "Reason" } else { "Full violation message" };
    add(title, Vec::from_iter(message));
    add("Omitted", graph.omission.iter().map(ToString::to_string).collect());
    add(
        "Conditions",
        output.conditions.iter().map(|text| plain(text).replace("\n ", ";")).collect(),
    );
    if let Some(report) = &output.record.checks {
        let mut lines = vec![format!("Checked: {}.", report.describe_checked())];
        lines.extend(report.describe_skipped().iter().map(|line| format!("Skipped: {line}.")));
        add("Checks", lines);
    }
    sections
}

/// The last log lines before the violation. The viewer has all lines, at their events.
fn log(ExplainedRun { graph, explanation, .. }: &ExplainedRun) -> Vec<String> {
    let mut lines = Vec::new();
    for event in graph.events.iter().take_while(|event| event.time_ns <= explanation.time_ns) {
        lines.extend(event.log.iter().map(|line| (event, line)));
    }
    let total = lines.len();
    // Details get only the places that the more important lines leave free.
    let mut surplus = total.saturating_sub(LOG_LINES_MAX);
    lines.retain(|(_, line)| {
        let is_dropped = surplus > 0 && line.is_detail();
        surplus -= usize::from(is_dropped);
        !is_dropped
    });
    let mut texts = Vec::new();
    if total > LOG_LINES_MAX {
        let hint = "The tab Logs has the others.";
        texts.push(format!("{LOG_LINES_MAX} of {total} lines. {hint}"));
    }
    for (event, line) in &lines[surplus..] {
        let host = &graph.lanes[event.lane].name;
        texts.push(format!("{} {host} {} {}", seconds(event.time_ns), line.level, line.text));
    }
    texts
}
