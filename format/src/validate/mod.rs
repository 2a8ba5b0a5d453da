//! Whether a scenario makes sense: names exist, times fit together, nothing contradicts.
//!
//! Everything here runs over a scenario whose shape is right, and finds as much as it can at once.

mod at;
mod checks;
mod contract;
mod faults;
mod hosts;
mod network;
mod script;
mod selectors;
mod top;
mod vocabulary;

use super::catalog::Catalog;
use super::document::Document;
use super::error::Errors;
use super::path::Path;
use super::spec::Scenario;
pub(crate) use at::At;
use at::Found;
pub(crate) use faults::{check_overlap, check_random};
pub(crate) use hosts::{check_pairwise, check_range};
pub(crate) use network::{check_correlation, check_effect_on_streams, check_latency};
pub(crate) use vocabulary::Sort;
use vocabulary::Vocabulary;

/// Checks a scenario against the catalog, and puts what each selector means in its place.
///
/// # Errors
/// Everything that does not make sense, with its place.
pub fn validate(
    document: &Document,
    scenario: &mut Scenario,
    catalog: &Catalog,
) -> Result<(), Errors> {
    let vocabulary = Vocabulary::new(scenario, catalog);
    let found = Found::default();
    selectors::resolve(scenario, &vocabulary, &mut found.problems.borrow_mut());
    let (path, vocabulary) = (Path::root(), &vocabulary);
    let root = At { path, scenario, catalog, vocabulary, document, found: &found };
    top::check(&root);
    hosts::check(&root);
    network::check(&root.key("network"));
    faults::check(&root.key("faults"));
    script::check(&root.key("script"));
    checks::check(&root);
    found.locate(document)
}
