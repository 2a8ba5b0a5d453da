//! The table of an application's services.

use maud::{Html, html};
use seedbed_scenarios::sweep::{Overview, service_table};

use super::verdicts::unit_name;

pub(super) fn section(overview: Overview<'_>) -> Html {
    html! {
        @for (tally, verdict) in overview.tallies.iter().zip(overview.verdicts) {
            @if let Some((head, rows)) = service_table(&tally.services, tally.runs).split_first() {
                section.card {
                    h2 { "Services of " (unit_name(&verdict.unit)) }
                    div.numbers {
                        table {
                            tr { @for cell in head { th { (cell) } } }
                            @for row in rows { tr { @for cell in row { td { (cell) } } } }
                        }
                    }
                }
            }
        }
    }
}
