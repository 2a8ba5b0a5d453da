//! Semantic validation: names must exist, and times and settings must be consistent.
//!
//! It runs on a decoded scenario and reports as many errors as possible at once.

mod actions;
mod checks;
mod contract;
mod cursor;
mod faults;
mod hosts;
mod network;
mod plots;
mod script;
mod search;
mod selectors;
mod top;
mod vocabulary;

pub use self::plots::validate_plots;
use super::catalog::Catalog;
use super::document::Document;
use super::error::Errors;
use super::path::Path;
use super::spec::Scenario;
use cursor::{Cursor, Diagnostics};
use vocabulary::{NameKind, Vocabulary};

/// Validates a scenario against the catalog.
///
/// # Errors
/// Returns all errors, with their locations.
pub fn validate(document: &Document, scenario: &Scenario, catalog: &Catalog) -> Result<(), Errors> {
    let vocabulary = Vocabulary::new(scenario, catalog);
    let found = Diagnostics::default();
    let selectors = &selectors::find_all(document);
    let (path, vocabulary) = (Path::root(), &vocabulary);
    let root = Cursor { path, scenario, catalog, vocabulary, selectors, document, found: &found };
    selectors::check(&root);
    top::check(&root);
    hosts::check(&root);
    network::check(&root.key("network"));
    faults::check(&root.key("faults"));
    script::check(&root.key("script"));
    actions::check(&root.key("actions"));
    search::check(&root);
    contract::check_synchrony(&root);
    checks::check(&root);
    found.locate(document)
}
