//! The entries of `seedbed-regressions`, as the sweep has found them.

use maud::{Html, html};
use seedbed_scenarios::sweep::{Regression, SweepReport};

use super::{PageLinks, fold, rows};
use crate::html::with_code;
use crate::plots::count_of;

/// A card for each entry that keeps the sweep from passing, and a fold with the others.
pub(super) fn section(report: &SweepReport, links: PageLinks<'_>) -> Html {
    let all = report.header.circumstances.regressions.iter();
    let (unmet, others): (Vec<_>, Vec<_>) = all.partition(|entry| entry.problem().is_some());
    let card_of = |entry: &&Regression| card(entry, (links.regression)(entry));
    html! {
        @if !unmet.is_empty() {
            h2 { "Recorded failures" }
            (rows(&unmet, card_of))
        }
        @if !others.is_empty() {
            @let failures = count_of(others.len() as u64, "recorded failure");
            @let summary = format!("{failures} without effect on the verdict");
            (fold(summary, false, &rows(&others, card_of)))
        }
    }
}

fn card(entry: &Regression, command: Option<String>) -> Html {
    html! {
        article.card.alert[entry.problem().is_some_and(|problem| problem.is_error())] {
            h3 { (entry.headline()) }
            @if !entry.message.is_empty() { p.message { (with_code(&entry.message)) } }
            @if let Some(command) = command { p { "Replay " code { (command) } } }
        }
    }
}
