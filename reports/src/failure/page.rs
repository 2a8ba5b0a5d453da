//! The HTML page of a failure. Its script replaces the static diagram with an interactive one.

use maud::{Markup, PreEscaped, html};
use seedbed_scenarios::explain::{EventGraph, Explanation, Lane, Story};
use seedbed_scenarios::text::{count_of, seconds};

use super::pack::pack;
use super::scene::Scene;
use super::sheet::Sheet;
use super::waits::wait_graph;
use super::{DIAGRAM_CSS, PageRun, still};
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
    let title = runs.first().map_or("", |run| &run.explanation.story.title);
    document(title, &format!("{DIAGRAM_CSS}{PAGE_CSS}"), &body)
}

/// The URL fragment of the run, such as `original-run`.
fn anchor(run: &PageRun) -> String {
    run.label.to_lowercase().replace(' ', "-")
}

fn article(run: &PageRun, runs: &[PageRun]) -> Markup {
    let explanation = &run.explanation;
    let scene = Scene::new(explanation);
    let mut sheet = Sheet::default();
    let height = still::draw(&scene, &mut sheet, 4.0);
    let diagram = sheet.finish("Space-time diagram of the steps", still::WIDTH, height);
    html! {
        article id=(anchor(run)) {
            header { (heading(run, runs)) (facts(run)) }
            aside { (waits(explanation)) (steps(explanation)) }
            figure.still { (PreEscaped(diagram)) }
            template {
                @for (sample, name) in scene.legend(false) {
                    span { svg.diagram width="36" height="14" { (PreEscaped(sample)) } (name) }
                }
            }
            script type="text/plain" { (pack(&scene, &explanation.states)) }
        }
    }
}

fn heading(run: &PageRun, runs: &[PageRun]) -> Markup {
    let Explanation { story, output, .. } = &run.explanation;
    html! {
        nav {
            span { b { "seedbed" } " " (output.record.scenario) ", seed " (output.record.seed) }
            @for other in runs {
                @let events = count_of(other.explanation.output.record.events, "event");
                @let name = format!("{} ({events})", other.label);
                @if other.label == run.label {
                    span { (name) }
                } @else {
                    a href={ "#" (anchor(other)) } { (name) }
                }
            }
        }
        h1.long[story.title.len() > SHORT_TITLE_MAX] { (story.title) }
        p.how { (story.how) }
    }
}

fn facts(run: &PageRun) -> Markup {
    let Explanation { graph, story, output, .. } = &run.explanation;
    let property = output.record.property.as_deref().unwrap_or_default();
    let describe = |lane: &Lane| match &lane.role {
        Some(role) => format!("{} ({role})", lane.name),
        None => lane.name.clone(),
    };
    let hosts: Vec<String> = story.lanes.iter().map(|lane| describe(&graph.lanes[*lane])).collect();
    html! {
        div.facts {
            dl {
                dt { "Violated" }
                dd { b { (property) } " at " (seconds(story.time_ns)) }
                dt { "Hosts" }
                dd { @if hosts.is_empty() { "none named" } @else { (hosts.join(" ")) } }
            }
            dl {
                dt { "Faults" br; "needed" }
                dd.faults { (story.faults.join("\n")) }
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

fn waits(Explanation { graph, story, .. }: &Explanation) -> Markup {
    html! {
        @if !story.waits.is_empty() {
            section.waits {
                h2 { "Who waits for whom" }
                (PreEscaped(wait_graph(graph, &story.waits)))
                @for wait in &story.waits { p { (wait.text) } }
            }
        }
    }
}

fn steps(Explanation { graph, story, output, .. }: &Explanation) -> Markup {
    let message = output.record.message.as_ref().filter(|message| **message != story.title);
    html! {
        section.steps {
            h2 { "Steps " label { input type="checkbox" checked; "All details" } }
            ol {
                @for (index, step) in story.steps.iter().enumerate() {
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
            @if story.steps.is_empty() {
                p { "No single event explains this violation." }
            }
            @if !story.hosts.is_empty() {
                h2 { "State at " (seconds(story.time_ns)) }
                @for host in &story.hosts {
                    p.host { strong { (host.heading(graph)) } " " (host.fields) }
                }
            }
            (log(graph, story))
            @if !story.script.is_empty() {
                h2 { "Script" }
                @for line in &story.script { p.host { (line) } }
            }
            @if let Some(message) = message {
                h2 { "Full violation message" }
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
fn log(graph: &EventGraph, story: &Story) -> Markup {
    let mut lines = Vec::new();
    for event in graph.events.iter().take_while(|event| event.time_ns <= story.time_ns) {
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
