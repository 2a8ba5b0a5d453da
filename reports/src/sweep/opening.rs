//! The first section of a sweep's page: convergence times and message counts.

use maud::{Markup, html};

use super::{fold, gallery};
use crate::MeasureRow;
use crate::plots::ScenarioPlots;

/// The size limit for the plots of this section, in bytes.
const PLOT_BYTES_MAX: usize = 400_000;

/// Renders the section, and removes its figures from `scenarios`.
pub(super) fn take_section(scenarios: &mut [ScenarioPlots<'_>]) -> Markup {
    let count = scenarios.len();
    let mut parts = Vec::new();
    for scenario in scenarios.iter_mut().filter(|scenario| !scenario.tables.is_empty()) {
        let mut figures = Vec::new();
        for name in &scenario.opening {
            if let Some(index) = scenario.figures.iter().position(|figure| figure.name == *name) {
                figures.push(scenario.figures.remove(index));
            }
        }
        let content = html! {
            @for (label, rows) in &scenario.tables { (table(label, rows)) }
            (gallery(&figures, PLOT_BYTES_MAX / count))
        };
        parts.push(if count == 1 {
            content
        } else {
            fold(scenario.name, parts.is_empty(), &content)
        });
    }
    html! {
        @if !parts.is_empty() { h2 { "Convergence and messages" } }
        @for part in parts { (part) }
    }
}

fn table(label: &str, rows: &[MeasureRow]) -> Markup {
    html! {
        table.measures {
            tr {
                th { @if label.is_empty() { "per run" } @else { (label) } }
                th { "median" } th { "p99" } th { "meaning" }
            }
            @for row in rows {
                tr {
                    td { (row.label) } td { b { (row.median) } } td { (row.p99) }
                    td {
                        span.muted { (row.about) }
                        @if !row.remark.is_empty() { " (" (row.remark) ")" }
                    }
                }
            }
        }
    }
}
