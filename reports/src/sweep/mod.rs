//! The page of a sweep: verdicts, failures, faults, milestones and plots. It has no script.
//! The page of a study starts with its question, its table and its plots.

mod assertions;
mod coverage;
mod opening;
mod verdicts;

use std::path::Path;

use maud::{Markup, PreEscaped, Render, html};
use seedbed_scenarios::sweep::Overview;

use crate::draw::to_inline_svg;
use crate::figure::{Figure, grouped};
use crate::html::document;
use crate::plots::{self, ScenarioPlots, StudyTable, count_of};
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
    let study = results.sources.iter().find_map(|source| source.study.as_ref());
    let sources = || results.sources.iter().zip(overviews);
    let mut scenarios = plots::by_scenario(results, wanted);
    let opening = opening::take_section(&mut scenarios);
    let other_plots = plot_section(results, wanted, scenarios);
    // Failures and findings are more urgent than measures.
    let opens_with_measures = match overviews {
        [Some(only)] => only.verdicts.iter().all(|verdict| verdict.findings.is_empty()),
        _ => false,
    };
    let body = html! {
        main {
            @if let Some(study) = study {
                p.muted { "seedbed study" }
                h1 { (study.name) }
                p.question { (study.about) }
                @for (source, overview) in sources() {
                    @if let Some(overview) = *overview { (verdicts::headline(source, overview)) }
                }
                @for table in plots::tables(results, wanted) { (study_table(&table)) }
                (other_plots)
            }
            @for (source, overview) in sources() {
                p.muted.source { "seedbed sweep · " (source.label) }
                @if let Some(overview) = *overview {
                    @if study.is_none() { (verdicts::headline(source, overview)) }
                    (verdicts::counts(overview))
                    (assertions::section(overview))
                    @if opens_with_measures { (opening) }
                    (verdicts::sections(source, overview, links))
                    (coverage::tables(overview))
                    // A study answers one question, and does not try to reach all code.
                    @if study.is_none() || !source.problems.is_empty() {
                        (coverage::unreached_section(overview))
                    }
                } @else {
                    h1 { "Plots of a summary" }
                    p { "Report results.jsonl to see verdicts, failures and faults as well." }
                }
            }
            @if !opens_with_measures { (opening) }
            @if study.is_none() { (other_plots) }
        }
    };
    let labels: Vec<&str> = results.sources.iter().map(|source| source.label.as_str()).collect();
    document(&format!("Sweep: {}", labels.join(", ")), include_str!("page.css"), &body)
}

fn study_table(table: &StudyTable) -> Markup {
    html! {
        div.study {
            table {
                tr { @for heading in &table.headings { th { (heading) } } }
                @for row in &table.rows {
                    tr { @for cell in row { td { (cell) } } }
                }
            }
        }
        p.muted { (table.caption) }
    }
}

fn plot_section(results: &Results, wanted: &[String], scenarios: Vec<ScenarioPlots<'_>>) -> Markup {
    let count = scenarios.len();
    let mut folds = Vec::new();
    let mut shared = Vec::new();
    for (index, ScenarioPlots { name, mut figures, .. }) in scenarios.into_iter().enumerate() {
        // Put the convergence plot first, so that the size limit never drops it.
        let first = figures.iter().position(|figure| figure.name.ends_with(plots::CONVERGENCE));
        figures.rotate_left(first.unwrap_or(0));
        if count == 1 {
            shared = figures;
        } else {
            folds.push(fold(name, index == 0, &gallery(&figures, PLOT_BYTES_MAX / count)));
        }
    }
    shared.extend(plots::seeds_to_violation(results, wanted));
    html! {
        h2 { "Plots" }
        @for fold in folds { (fold) }
        (gallery(&shared, PLOT_BYTES_MAX))
        @if results.groups.is_empty() {
            p { "There are no runs to plot." }
        } @else if count == 0 {
            p {
                "There are too many scenarios to plot each. To plot one, use "
                code { "report DIR --scenario NAME --html FILE" } "."
            }
        }
        @if let Some(hint) = plots::without_series(results, wanted) {
            p.muted { "Hint: " (hint) "." }
        }
    }
}

/// Draws figures until they exceed `bytes_max`. A figure without a curve becomes a line of text.
fn gallery(figures: &[Figure], bytes_max: usize) -> Markup {
    let mut pictures = Vec::new();
    let mut empty = Vec::new();
    let mut bytes = 0;
    let mut omitted = 0;
    for figure in figures.iter().map(Figure::without_flat_line) {
        if figure.is_empty() {
            empty.push(figure);
        } else if bytes < bytes_max {
            let svg = to_inline_svg(&figure);
            bytes += svg.len();
            pictures.push(PreEscaped(svg));
        } else {
            omitted += 1;
        }
    }
    html! {
        div.columns {
            @for picture in pictures { figure { (picture) } }
        }
        @for figure in empty {
            p.flat { b { (figure.title) } br; (figure.if_empty) }
        }
        @if omitted > 0 {
            p { code { "report --plots" } " draws " (count_of(omitted, "more plot")) "." }
        }
    }
}

/// A part that the reader can open and close.
fn fold(summary: impl Render, is_open: bool, content: &Markup) -> Markup {
    html! {
        details open[is_open] { summary { (summary) } (content) }
    }
}

/// Renders a row for each item, up to `ROWS_MAX`.
fn rows<T>(items: &[T], row: impl Fn(&T) -> Markup) -> Markup {
    html! {
        @for item in items.iter().take(ROWS_MAX) { (row(item)) }
        @if items.len() > ROWS_MAX {
            p { "summary.json has " (grouped((items.len() - ROWS_MAX) as u64)) " more." }
        }
    }
}
