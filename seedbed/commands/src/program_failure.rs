//! The failure of external programs in the terminal: its faults, its steps and its last log lines.

use seedbed_scenarios::failure::explain::{ExplainedRun, LineKind};
use seedbed_scenarios::format::programs::{BOOT_NOTE, DEPLOYMENT_NOTE};
use seedbed_scenarios::util::text::{abridge, count_of, seconds};

use crate::text::{indented, wrap};

const FAULTS_MAX: usize = 50;
const STEPS_MAX: usize = 10;
const LOG_LINES_MAX: usize = 12;
const LINES_PER_HOST: usize = 4;
/// A longer line loses its middle.
const LINE_CHARS_MAX: usize = 190;

/// The sections below the message of a failure.
pub(crate) fn excerpt(explained: &ExplainedRun) -> String {
    let mut faults = explained.graph.describe_faults();
    let earlier = faults.drain(..faults.len().saturating_sub(FAULTS_MAX)).len();
    let mut text = match earlier {
        0 if faults.is_empty() => "\n  No fault was injected.\n".to_owned(),
        0 => section("Faults:", &faults),
        _ => section(&format!("Faults, after {earlier} earlier ones:"), &faults),
    };
    for line in explained.graph.merged_log(None).iter().filter(|line| line.kind == LineKind::Note) {
        if let Some(boot) = line.text.strip_prefix(BOOT_NOTE) {
            text += &format!("\n  The boot was {boot}.\n");
        }
    }
    text += &section("Deployment:", &deployment_steps(explained));
    if explained.explanation.clue.is_some() {
        text += &section(&wrap(&explained.explanation.how, 2), &first_steps(explained));
    } else if explained.graph.follows_logs && !explained.explanation.how.is_empty() {
        text += &format!("\n  {}\n", wrap(explained.explanation.how.trim(), 2));
    }
    text + &section(
        &format!("Last log lines, at most {LINES_PER_HOST} of each host:"),
        &last_log_lines(explained),
    ) + "\n"
}

pub(crate) fn last_log_lines(ExplainedRun { graph, .. }: &ExplainedRun) -> Vec<String> {
    graph.format_log(&graph.log_tail(LINES_PER_HOST, LOG_LINES_MAX))
}

fn deployment_steps(ExplainedRun { graph, .. }: &ExplainedRun) -> Vec<String> {
    let mut steps = Vec::new();
    for line in graph.merged_log(None).iter().filter(|line| line.kind == LineKind::Note) {
        if let Some(step) = line.text.strip_prefix(DEPLOYMENT_NOTE) {
            steps.push(format!("{:>8}  {} {step}", seconds(line.time_ns), line.source(graph)));
        }
    }
    steps
}

fn first_steps(ExplainedRun { graph, explanation, .. }: &ExplainedRun) -> Vec<String> {
    // The other steps repeat the message and the faults.
    let mut steps = explanation.steps.iter().filter(|step| {
        let has_clue = explanation.clue.as_ref().is_some_and(|clue| step.text.contains(clue));
        let is_request =
            explanation.messages.iter().any(|message| graph.messages[*message].sent == step.event);
        is_request || (has_clue && !step.is_decisive)
    });
    let mut lines = Vec::new();
    for step in steps.by_ref().take(STEPS_MAX) {
        lines.push(format!("{:>8}  {}", seconds(graph.events[step.event].time_ns), step.text));
        lines.extend(step.details.iter().map(|detail| format!("{:12}{detail}", "")));
    }
    let others = steps.count() as u64;
    if others > 0 {
        lines.push(format!("{:10}and {} on the page", "", count_of(others, "more request")));
    }
    lines
}

fn section(title: &str, lines: &[String]) -> String {
    let body: String =
        lines.iter().map(|line| indented(&abridge(line, LINE_CHARS_MAX), 3)).collect();
    if body.is_empty() { body } else { format!("\n  {title}\n{body}") }
}
