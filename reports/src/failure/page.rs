//! The HTML page of a failure. Its script replaces the static diagram with an interactive one.

use maud::{Markup, PreEscaped, html};
use seedbed_scenarios::failure::explain::{EventGraph, ExplainedRun, Explanation, Lane};
use seedbed_scenarios::util::text::{count_of, seconds};

use super::pack::pack;
use super::scene::Scene;
use super::sheet::Sheet;
use super::waits::wait_graph;
use super::{DIAGRAM_CSS, PageRun, still};
use crate::html::checks;
use crate::html::document;

const PAGE_CSS: &str = include_str!("assets/page.css");
const EXPLORER: &str = include_str!("assets/explorer.html");
const SCRIPT: &str = concat!(
    include_str!("assets/data.js"),
    include_str!("assets/diagram.js"),
    include_str!("assets/inspector.js"),
    include_str!("assets/page.js"),
);
/// Longer titles get a smaller font.
const SHORT_TITLE_MAX: usize = 90;
/// The number of log lines beside the steps.
const LOG_LINES_MAX: usize = 20;

/// A self-contained HTML page. It opens with the first run.
#[must_use]
pub fn page(runs: &[PageRun]) -> String {
    let body = html! {
        @for run in runs { (article(run, runs)) }
        (PreEscaped(EXPLORER))
        script type="module" { (PreEscaped(SCRIPT)) }
    };
    let title = runs.first().map_or("", |run| &run.explained.explanation.title);
    document(title, &format!("{DIAGRAM_CSS}{PAGE_CSS}"), &body)
}

/// The URL fragment of the run, such as `original-run`.
fn anchor(run: &PageRun) -> String {
    run.label.to_lowercase().replace(' ', "-")
}

fn article(run: &PageRun, runs: &[PageRun]) -> Markup {
    let explained = &run.explained;
    let scene = Scene::new(explained);
    let mut sheet = Sheet::default();
    let height = still::draw(&scene, &mut sheet, 4.0);
    let diagram = sheet.finish("Space-time diagram of the steps", still::WIDTH, height);
    html! {
        article id=(anchor(run)) {
            header { (heading(run, runs)) (facts(run)) }
            aside {
                (waits(explained))
                (steps(explained))
                section { (checks(explained.output.record.checks.as_ref())) }
            }
            figure.still { (PreEscaped(diagram)) }
            template {
                @for (sample, name) in scene.legend(false) {
                    span { svg.diagram width="36" height="14" { (PreEscaped(sample)) } (name) }
                }
            }
            script type="text/plain" { (pack(&scene, &explained.states)) }
        }
    }
}

fn heading(run: &PageRun, runs: &[PageRun]) -> Markup {
    let ExplainedRun { explanation, output, .. } = &run.explained;
    html! {
        nav {
            span { b { "seedbed" } " " (output.record.scenario) ", seed " (output.record.seed) }
            @for other in runs {
                @let events = count_of(other.explained.output.record.events, "event");
                @let name = format!("{} ({events})", other.label);
                @if other.label == run.label {
                    span { (name) }
                } @else {
                    a href={ "#" (anchor(other)) } { (name) }
                }
            }
        }
        h1.long[explanation.title.len() > SHORT_TITLE_MAX] { (explanation.title) }
        p.how { (explanation.how) }
    }
}

fn facts(run: &PageRun) -> Markup {
    let ExplainedRun { graph, explanation, output, .. } = &run.explained;
    let property = output.record.property.as_deref().unwrap_or_default();
    let describe = |lane: &Lane| match &lane.role {
        Some(role) => format!("{} ({role})", lane.name),
        None => lane.name.clone(),
    };
    let hosts: Vec<String> =
        explanation.lanes.iter().map(|lane| describe(&graph.lanes[*lane])).collect();
    html! {
        div.facts {
            dl {
                @if explanation.is_tour {
                    dt { "Ended" }
                    dd { "at " (seconds(output.record.virtual_time_ns)) }
                } @else {
                    dt { "Violated" }
                    dd { b { (property) } " at " (seconds(explanation.time_ns)) }
                }
                dt { "Hosts" }
                dd { @if hosts.is_empty() { "none named" } @else { (hosts.join(" ")) } }
            }
            dl {
                dt { "Faults" @if !explanation.is_tour { br; "needed" } }
                dd.faults { (explanation.faults.join("\n")) }
            }
            dl {
                @for (purpose, command) in &run.commands {
                    dt { (purpose) }
                    dd.command { code { (command) } button data-action="copy" { "Copy" } }
                }
            }
        }
    }
}

fn waits(ExplainedRun { graph, explanation, .. }: &ExplainedRun) -> Markup {
    html! {
        @if !explanation.waits.is_empty() {
            section.waits {
                h2 { "Who waits for whom" }
                (PreEscaped(wait_graph(graph, &explanation.waits)))
                @for wait in &explanation.waits { p { (wait.text) } }
            }
        }
    }
}

fn steps(ExplainedRun { graph, explanation, output, .. }: &ExplainedRun) -> Markup {
    let message = output.record.message.as_ref().filter(|message| **message != explanation.title);
    html! {
        section.steps {
            h2 { "Steps " label { input type="checkbox" checked; "All details" } }
            ol {
                @for (index, step) in explanation.steps.iter().enumerate() {
                    @let time = seconds(graph.events[step.event].time_ns);
                    li {
                        button.decisive[step.is_decisive] data-event=(step.event) {
                            b { (index + 1) }
                            span { (step.text) " " time { (time) } }
                            small { (step.details.join("\n")) }
                        }
                    }
                }
            }
            @if explanation.steps.is_empty() && !explanation.is_tour {
                p { "No single event explains this violation." }
            }
            @if !explanation.hosts.is_empty() {
                h2 { "State at " (seconds(explanation.time_ns)) }
                @for host in &explanation.hosts {
                    p.host { strong { (host.heading(graph)) } " " (host.fields) }
                }
            }
            (log(graph, explanation))
            @if !explanation.script.is_empty() {
                h2 { "Script" }
                @for line in &explanation.script { p.host { (line) } }
            }
            @if let Some(message) = message {
                h2 { @if explanation.is_tour { "Reason" } @else { "Full violation message" } }
                pre { (message) }
            }
            @if let Some(omission) = &graph.omission {
                h2 { "Omitted" }
                p { (omission) }
            }
            @if !output.conditions.is_empty() {
                h2 { "Conditions" }
                @for condition in &output.conditions { p { (condition.replace("\n ", ";")) } }
            }
        }
    }
}

/// The last log lines before the violation. The explorer has all lines, at their events.
fn log(graph: &EventGraph, explanation: &Explanation) -> Markup {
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
    let shown = &lines[surplus..];
    html! {
        @if total > 0 {
            h2 { "Log" }
            @if shown.len() < total {
                p.host.muted {
                    (shown.len()) " of " (total) " lines. Select an event or search for the others."
                }
            }
            @for (event, line) in shown {
                p.host {
                    time { (seconds(event.time_ns)) } " "
                    strong { (graph.lanes[event.lane].name) " " (line.level) } " " (line.text)
                }
            }
        }
    }
}
