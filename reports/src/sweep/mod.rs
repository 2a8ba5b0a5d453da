//! The page of a sweep: verdicts, failures, faults, milestones and plots. It has no script.

mod coverage;
mod verdicts;

use std::path::Path;

use seedbed_scenarios::sweep::Overview;

use crate::canvas::escape_xml;
use crate::draw::to_inline_svg;
use crate::figure::{Figure, grouped};
use crate::html::document;
use crate::plots::{self, count_of};
use crate::results::Results;

/// The size limit for the plots of all scenarios together, in bytes.
const PLOT_BYTES_MAX: usize = 1_500_000;
/// Longer lists of scenarios or failure groups are cut.
const ROWS_MAX: usize = 1000;

/// The ways to examine a failure file.
#[derive(Clone, Debug)]
pub struct FailureLinks {
    /// The URL of the failure's page, relative to the sweep's page.
    pub page: Option<String>,
    /// Shell commands, each with its label.
    pub commands: Vec<(&'static str, String)>,
}

/// Finds the links of a failure file. Returns `None` if the file does not exist.
pub type FindLinks<'a> = &'a dyn Fn(&Path) -> Option<FailureLinks>;

/// Renders the page. `overviews` has one entry per source of `results`. The entry is `None` if the
/// source is a summary. A non-empty `wanted` restricts the plots to those scenarios.
#[must_use]
pub fn page(
    results: &Results,
    overviews: &[Option<Overview<'_>>],
    wanted: &[String],
    links: FindLinks<'_>,
) -> String {
    let mut body = "<main>\n".to_owned();
    for (source, overview) in results.sources.iter().zip(overviews) {
        let label = escape_xml(&source.label);
        body += &format!("<p class=\"muted source\">seedbed sweep · {label}</p>\n");
        let Some(overview) = overview else {
            body += "<h1>Plots of a summary</h1>\n\
                     <p>Report results.jsonl to see verdicts, failures and faults as well.</p>\n";
            continue;
        };
        body += &verdicts::sections(source, *overview, links);
        body += &coverage::tables(*overview);
        body += &coverage::unreached_section(*overview);
    }
    body += &plot_section(results, wanted);
    let labels: Vec<&str> = results.sources.iter().map(|source| source.label.as_str()).collect();
    let title = format!("Sweep: {}", labels.join(", "));
    document(&title, include_str!("page.css"), &maud::PreEscaped(body + "</main>\n"))
}

fn plot_section(results: &Results, wanted: &[String]) -> String {
    let mut html = "<h2>Plots</h2>\n".to_owned();
    let scenarios = plots::by_scenario(results, wanted);
    let count = scenarios.len();
    let mut shared = Vec::new();
    for (index, (name, mut figures)) in scenarios.into_iter().enumerate() {
        // Put the convergence plot first, so that the size limit never drops it.
        let first = figures.iter().position(|it| it.name.ends_with(plots::CONVERGENCE));
        figures.rotate_left(first.unwrap_or(0));
        if count == 1 {
            shared = figures;
        } else {
            html +=
                &fold(&escape_xml(name), index == 0, &gallery(&figures, PLOT_BYTES_MAX / count));
        }
    }
    shared.extend(plots::seeds_to_violation(results, wanted));
    html += &gallery(&shared, PLOT_BYTES_MAX);
    if results.groups.is_empty() {
        html += "<p>There are no runs to plot.</p>\n";
    } else if count == 0 {
        html += "<p>There are too many scenarios to plot each. To plot one, use \
                 <code>report DIR --scenario NAME --html FILE</code>.</p>\n";
    }
    if let Some(hint) = plots::without_series(results, wanted) {
        html += &format!("<p class=muted>Hint: {}.</p>\n", escape_xml(&hint));
    }
    html
}

/// Draws figures until they exceed `bytes`. A figure without a curve becomes a line of text.
fn gallery(figures: &[Figure], bytes: usize) -> String {
    let (mut pictures, mut texts, mut omitted) = (String::new(), String::new(), 0);
    for figure in figures.iter().map(Figure::without_flat_line) {
        if figure.is_empty() {
            let (title, text) = (escape_xml(&figure.title), escape_xml(&figure.if_empty));
            texts += &format!("<p class=flat><b>{title}</b><br>{text}</p>\n");
        } else if pictures.len() < bytes {
            pictures += &format!("<figure>{}</figure>\n", to_inline_svg(&figure));
        } else {
            omitted += 1;
        }
    }
    if omitted > 0 {
        let more = count_of(omitted, "more plot");
        texts += &format!("<p><code>report --plots</code> draws {more}.</p>\n");
    }
    format!("<div class=columns>\n{pictures}</div>\n{texts}")
}

/// A part that the reader can open and close. Both texts are HTML.
fn fold(summary: &str, is_open: bool, content: &str) -> String {
    let open = if is_open { " open" } else { "" };
    format!("<details{open}><summary>{summary}</summary>\n{content}</details>\n")
}

/// Renders the rows `0..count`, up to `ROWS_MAX`.
fn rows(count: usize, row: &dyn Fn(usize) -> String) -> String {
    let mut html: String = (0..count.min(ROWS_MAX)).map(row).collect();
    if count > ROWS_MAX {
        html += &format!("<p>summary.json has {} more.</p>\n", grouped((count - ROWS_MAX) as u64));
    }
    html
}
