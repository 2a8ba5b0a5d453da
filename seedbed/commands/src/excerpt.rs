//! The few lines of an explanation that `run` and `sweep` print with a failure.

use seedbed_scenarios::failure::Excerpt;
use seedbed_scenarios::failure::explain::{EventGraph, ExplainedRun, ExplainedStep, LineKind};
use seedbed_scenarios::format::programs::{BOOT_NOTE, DEPLOYMENT_NOTE};
use seedbed_scenarios::util::text::{abridge, abridge_around, count_of, seconds};

use crate::text::{MESSAGE_COLUMN, indented, wrap};

const FAULTS_MAX: usize = 50;
const STEPS_MAX: usize = 7;
const LOG_LINES_MAX: usize = 12;
const LINES_PER_HOST: usize = 4;
/// A longer line loses its middle.
const LINE_CHARS_MAX: usize = 160;
/// A step keeps at least this much of its message.
const CONTENT_CHARS_MIN: usize = 24;

pub(crate) fn excerpt(explained: &ExplainedRun) -> Excerpt {
    let ExplainedRun { graph, explanation, .. } = explained;
    let mut story = indented(&wrap_at_message(&explanation.how), MESSAGE_COLUMN);
    // The last step of an application only repeats the message.
    let steps = explanation.steps.iter().filter(|step| !(graph.follows_logs && step.is_violation));
    story += &describe_steps(graph, Vec::from_iter(steps));
    let mut details = String::new();
    if graph.has_programs {
        story += &section("deployment", &deployment_steps(explained));
        details = describe_programs(explained);
    }
    Excerpt { damage: indented(&explanation.damage.join("\n"), MESSAGE_COLUMN), story, details }
}

fn wrap_at_message(text: &str) -> String {
    wrap(text, MESSAGE_COLUMN).replace(&format!("\n{:MESSAGE_COLUMN$}", ""), "\n")
}

/// The latest steps, and always the faults and the likely cause.
fn describe_steps(graph: &EventGraph, mut steps: Vec<&ExplainedStep>) -> String {
    let mut lines = Vec::new();
    if steps.len() > STEPS_MAX {
        let (count, mut surplus) = (steps.len(), steps.len() + 1 - STEPS_MAX);
        steps.retain(|step| {
            let is_fault = step.is_fault || graph.events[step.event].trigger.takes_host_down();
            let is_dropped =
                surplus > 0 && !is_fault && !step.is_likely_cause && !step.is_violation;
            surplus -= usize::from(is_dropped);
            !is_dropped
        });
        let omitted = count_of((count - steps.len()) as u64, "key event");
        lines.push(format!("{:>8}  ({omitted} omitted; `explain` shows them all)", "..."));
    }
    for step in steps {
        let mut text = step.text.clone();
        // The request of a program means little without its reply.
        if graph.follows_logs {
            text.extend(step.details.iter().map(|detail| format!("; {detail}")));
        }
        let label = if step.is_likely_cause { "  <- the likely cause" } else { "" };
        let text = fit(&text.replace('\n', " "));
        lines.push(format!("{:>8}  {text}{label}", seconds(step.time_ns)));
    }
    indented(&lines.join("\n"), MESSAGE_COLUMN)
}

/// Shortens a step to one line. The content of its message goes first, because what the host did
/// with it matters more.
fn fit(text: &str) -> String {
    let surplus = text.len().saturating_sub(LINE_CHARS_MAX);
    let content = text.find(" (").zip(text.find(") from ")).filter(|(open, close)| open < close);
    let Some((open, close)) = content.filter(|_| surplus > 0) else {
        // A request that is repeated comes with its outcomes, which matter most.
        return abridge_around(text, 2 * LINE_CHARS_MAX, |_| false);
    };
    let room = (close - open).saturating_sub(surplus).max(CONTENT_CHARS_MIN);
    let mut kept = String::new();
    for word in text[open + 2..close].split_inclusive(' ') {
        if kept.len() + word.len() > room {
            kept += "...";
            break;
        }
        kept += word;
    }
    abridge(
        &format!("{} ({kept}{}", &text[..open], &text[close..]),
        LINE_CHARS_MAX + CONTENT_CHARS_MIN,
    )
}

/// All faults, the kind of boot, and the last log lines.
fn describe_programs(explained: &ExplainedRun) -> String {
    let mut faults = explained.graph.describe_faults();
    let earlier = faults.drain(..faults.len().saturating_sub(FAULTS_MAX)).len();
    let mut text = match earlier {
        0 => section("all faults", &faults),
        _ => section(&format!("faults, after {earlier} earlier ones"), &faults),
    };
    for line in explained.graph.merged_log(None).iter().filter(|line| line.kind == LineKind::Note) {
        if let Some(boot) = line.text.strip_prefix(BOOT_NOTE) {
            text += &format!("  The boot was {boot}.\n");
        }
    }
    let title = format!("last log lines, at most {LINES_PER_HOST} of each host");
    text + &section(&title, &last_log_lines(explained))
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

fn section(title: &str, lines: &[String]) -> String {
    let shown = lines.iter().map(|line| indented(&abridge(line, LINE_CHARS_MAX), MESSAGE_COLUMN));
    let body: String = shown.collect();
    if body.is_empty() { body } else { format!("  {title}\n{body}") }
}
