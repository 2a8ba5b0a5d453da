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
            @for (label, rows) in &scenario.tables { (answer(rows)) (table(label, rows)) }
            p.muted { "All times are simulated. The heal is the moment at which the faults end." }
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

/// One sentence with the first main measure and its cost. The measure `x_messages` is the cost of
/// `x_time_ns`. Without it, the cost is that of a client operation.
fn answer(rows: &[MeasureRow]) -> Markup {
    let Some(first) = rows.first() else { return html! {} };
    let median_of = |name: &str| rows.iter().find(|row| row.name == name).map(|row| &row.median);
    let subject = first.name.strip_suffix("_time_ns");
    let own_cost = subject.and_then(|subject| median_of(&format!("{subject}_messages")));
    html! {
        p {
            "The median " (first.label) " is " b { (first.median) } "."
            @if let Some(cost) = own_cost {
                " Its cost in messages is " b { (cost) } "."
            } @else if let Some(cost) = median_of("messages_per_operation") {
                " Each client operation costs " b { (cost) } " messages."
            }
        }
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
