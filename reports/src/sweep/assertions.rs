//! The table of the programs' own assertions.

use maud::{Html, html};
use seedbed_scenarios::sweep::{AssertionStatus, AssertionSummary, Overview, count_statuses};

use super::verdicts::unit_name;
use super::{fold, rows};

pub(super) fn section(overview: Overview<'_>) -> Html {
    let verdicts = overview.verdicts.iter();
    let verdicts = Vec::from_iter(verdicts.filter(|verdict| !verdict.assertions.is_empty()));
    html! {
        @if !verdicts.is_empty() { h2 { "Assertions" } }
        @for verdict in &verdicts {
            @let title = unit_name(&verdict.unit) + ": " + &count_statuses(&verdict.assertions);
            @let is_open = verdicts.len() == 1 || !verdict.findings.is_empty();
            (fold(title, is_open, &table(&verdict.assertions)))
        }
    }
}

fn table(assertions: &[AssertionSummary]) -> Html {
    html! {
        div.card {
            table.assertions {
                tr { th { "result" } th { "property" } th { "kind" } th { "seeds" } }
                (rows(assertions, row))
            }
        }
    }
}

fn row(assertion: &AssertionSummary) -> Html {
    let (class, sign) = match assertion.status {
        AssertionStatus::Violated => ("bad", '✗'),
        AssertionStatus::NeverReached => ("open", '○'),
        AssertionStatus::Held => ("good", '✓'),
    };
    html! {
        tr {
            td { b class=(class) { (sign) " " (assertion.status) } }
            td {
                (assertion.title())
                @if let Some(location) = &assertion.location { div.muted { (location) } }
            }
            td { (assertion.kind) }
            td { (assertion.seeds) }
        }
    }
}
