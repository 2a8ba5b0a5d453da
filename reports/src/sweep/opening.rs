//! The first screen of a sweep's page: what was run, its convergence time, and its messages.

use maud::{Markup, html};

use super::{FindUrl, picture};
use crate::ShownValue;
use crate::plots::StudyTable;
use crate::plots::opening::{Opening, ShownMeasure};
use crate::results::{ExampleRun, Results};

/// The question and the main fields of the scenario.
pub(super) fn setup(opening: &Opening<'_>) -> Markup {
    html! {
        @if !opening.question.is_empty() { p.question { (opening.question) } }
        @if let Some(description) = opening.description {
            p.setup { (description.sentences.join(" ")) }
        }
    }
}

/// The plots and the tables.
pub(super) fn answer(opening: &Opening<'_>, results: &Results, url: FindUrl<'_>) -> Markup {
    let (upper, lower) = opening.figures.split_at(opening.figures.len().min(2));
    let measures = measure_table(&opening.measures, results, url);
    html! {
        div.columns { @for figure in upper { (picture(figure)) } }
        @if let Some(table) = &opening.table { (study_table(table)) } @else { (measures) }
        div.columns { @for figure in lower { (picture(figure)) } }
        @if opening.table.is_some() {
            h2 { "Each measure at the point with its highest single value" }
            (measures)
        }
    }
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

fn measure_table(measures: &[ShownMeasure<'_>], results: &Results, url: FindUrl<'_>) -> Markup {
    let has_p99 = measures.iter().any(|measure| measure.row.p99.is_some());
    let has_points = measures.iter().any(|measure| !measure.point.is_empty());
    let line = |ShownMeasure { group, point, row }: &ShownMeasure<'_>| {
        let pages = results.sources[group.source].file.with_file_name(ExampleRun::FOLDER);
        let cells = |ShownValue { text, run }: &ShownValue| {
            html! {
                td.value { (text) }
                td.seed {
                    @if let Some(run) = run {
                        a href=[url(&pages.join(run.page_name()))] { "seed " (run.seed) }
                    }
                }
            }
        };
        html! {
            tr {
                td { b { (row.name) } }
                @if has_points { td { (point) } }
                (cells(&row.min)) (cells(&row.median))
                @if has_p99 { td.value { (row.p99.as_deref().unwrap_or("too few")) } }
                (cells(&row.max))
                td {
                    span.muted { (row.about) }
                    @if !row.remark.is_empty() { " (" (row.remark) ")" }
                }
            }
        }
    };
    html! {
        @if !measures.is_empty() {
            div.measures {
                table {
                    tr {
                        th { "measure" } @if has_points { th { "point" } }
                        th.value { "min" } th {} th.value { "median" } th {}
                        @if has_p99 { th.value { "p99" } }
                        th.value { "max" } th {} th { "meaning; all times are simulated" }
                    }
                    @for measure in measures { (line(measure)) }
                }
            }
        }
    }
}
