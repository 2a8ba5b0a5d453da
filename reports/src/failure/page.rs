//! The HTML page of a failure. Its script replaces the static diagram with an interactive one.

use seedbed_scenarios::explain::Explanation;
use seedbed_scenarios::text::{count_of, seconds};

use super::pack::pack;
use super::scene::Scene;
use super::sheet::Sheet;
use super::waits::wait_graph;
use super::{DIAGRAM_CSS, PageRun, still};
use crate::canvas::escape_xml;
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

/// A self-contained HTML page. It opens with the first run.
#[must_use]
pub fn page(runs: &[PageRun]) -> String {
    let mut body: String = runs.iter().map(|run| article(run, runs)).collect();
    body += &format!("{EXPLORER}<script type=\"module\">\n{SCRIPT}</script>\n");
    let title = runs.first().map_or("", |run| &run.explanation.story.title);
    document(title, &format!("{DIAGRAM_CSS}{PAGE_CSS}"), &maud::PreEscaped(body))
}

/// The URL fragment of the run, such as `original-run`.
fn anchor(run: &PageRun) -> String {
    run.label.to_lowercase().replace(' ', "-")
}

fn article(run: &PageRun, runs: &[PageRun]) -> String {
    let explanation = &run.explanation;
    let (scene, mut sheet) = (Scene::new(explanation), Sheet::default());
    let height = still::draw(&scene, &mut sheet, 4.0);
    let mut legend = String::new();
    for (sample, name) in scene.legend(false) {
        legend += &format!(
            "<span><svg class=\"diagram\" width=\"36\" height=\"14\">{sample}</svg>{}</span>",
            escape_xml(name)
        );
    }
    format!(
        "<article id=\"{}\">\n<header>{}{}</header>\n<aside>{}{}</aside>\n\
         <figure class=\"still\">{}</figure>\n<template>{legend}</template>\n\
         <script type=\"text/plain\">{}</script>\n</article>\n",
        anchor(run),
        heading(run, runs),
        facts(run),
        waits(explanation),
        steps(explanation),
        sheet.finish("Space-time diagram of the steps", still::WIDTH, height),
        pack(&scene, &explanation.states),
    )
}

fn heading(run: &PageRun, runs: &[PageRun]) -> String {
    let Explanation { story, output, .. } = &run.explanation;
    let mut links = String::new();
    for other in runs {
        let events = count_of(other.explanation.output.record.events, "event");
        links += &match other.label == run.label {
            true => format!("<span>{} ({events})</span>", other.label),
            false => format!("<a href=\"#{}\">{} ({events})</a>", anchor(other), other.label),
        };
    }
    format!(
        "<nav><span><b>seedbed</b> {}, seed {}</span>{links}</nav>\n\
         <h1{}>{}</h1>\n<p class=\"how\">{}</p>\n",
        escape_xml(&output.record.scenario),
        output.record.seed,
        if story.title.len() > SHORT_TITLE_MAX { " class=\"long\"" } else { "" },
        escape_xml(&story.title),
        escape_xml(&story.how),
    )
}

fn facts(run: &PageRun) -> String {
    let Explanation { graph, story, output, .. } = &run.explanation;
    let hosts: Vec<&str> = story.lanes.iter().map(|it| graph.lanes[*it].name.as_str()).collect();
    let mut commands = String::new();
    for (purpose, command) in &run.commands {
        commands += &format!(
            "<dt>{purpose}</dt><dd class=\"command\"><code>{}</code>\
             <button data-action=\"copy\">Copy</button></dd>",
            escape_xml(command)
        );
    }
    format!(
        "<div class=\"facts\"><dl><dt>Violated</dt><dd><b>{}</b> at {}</dd>\
         <dt>Hosts</dt><dd>{}</dd></dl>\n\
         <dl><dt>Faults<br>needed</dt><dd class=\"faults\">{}</dd></dl>\n<dl>{commands}</dl></div>",
        escape_xml(output.record.property.as_deref().unwrap_or_default()),
        seconds(story.time_ns),
        if hosts.is_empty() { "none named".to_owned() } else { escape_xml(&hosts.join(" ")) },
        escape_xml(&story.faults.join("\n")),
    )
}

fn waits(Explanation { graph, story, .. }: &Explanation) -> String {
    if story.waits.is_empty() {
        return String::new();
    }
    let mut html = "<section class=\"waits\"><h2>Who waits for whom</h2>".to_owned();
    html += &wait_graph(graph, &story.waits);
    for wait in &story.waits {
        html += &format!("<p>{}</p>\n", escape_xml(&wait.text));
    }
    html + "</section>\n"
}

fn steps(Explanation { graph, story, output, .. }: &Explanation) -> String {
    let mut html = "<section class=\"steps\"><h2>Steps \
                    <label><input type=\"checkbox\" checked>All details</label></h2><ol>\n"
        .to_owned();
    for (index, step) in story.steps.iter().enumerate() {
        html += &format!(
            "<li><button data-event=\"{}\"{}><b>{}</b><span>{} <time>{}</time></span>\
             <small>{}</small></button></li>\n",
            step.event,
            if step.is_decisive { " class=\"decisive\"" } else { "" },
            index + 1,
            escape_xml(&step.text),
            seconds(graph.events[step.event].time_ns),
            escape_xml(&step.details.join("\n")),
        );
    }
    html += "</ol>";
    if story.steps.is_empty() {
        html += "<p>No single event explains this violation.</p>";
    }
    if let Some(message) = output.record.message.as_ref().filter(|it| **it != story.title) {
        html += &format!("<h2>Full violation message</h2><pre>{}</pre>", escape_xml(message));
    }
    if !output.conditions.is_empty() {
        html += "<h2>Conditions</h2>";
        for condition in &output.conditions {
            html += &format!("<p>{}</p>", escape_xml(&condition.replace("\n ", ";")));
        }
    }
    html + "</section>"
}
