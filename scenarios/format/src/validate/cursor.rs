//! A cursor that walks a scenario and records validation errors.

use std::cell::RefCell;

use serde_json::Value;

use crate::catalog::{Catalog, OptionsCheck};
use crate::decode::Problem;
use crate::document::Document;
use crate::error::{Error, ErrorKind, Errors};
use crate::faults::check::FieldCursor;
use crate::names::suggest;
use crate::path::Path;
use crate::selector::Selector;
use crate::spec::Scenario;

use super::selectors::SelectorLists;
use super::vocabulary::{NameKind, Vocabulary};

/// A position in the scenario being validated. Its methods record errors at that position.
pub(crate) struct Cursor<'a> {
    pub(super) path: Path,
    pub(crate) scenario: &'a Scenario,
    pub(super) catalog: &'a Catalog,
    pub(super) vocabulary: &'a Vocabulary<'a>,
    pub(super) selectors: &'a SelectorLists,
    pub(super) document: &'a Document,
    pub(super) found: &'a Diagnostics,
}

/// The errors recorded so far.
#[derive(Default)]
pub(super) struct Diagnostics {
    problems: RefCell<Vec<Problem>>,
    /// Errors that protocols and services found in raw options.
    errors: RefCell<Vec<Error>>,
}

impl Diagnostics {
    /// Adds a source location to each problem.
    pub(super) fn locate(self, document: &Document) -> Result<(), Errors> {
        let problems = self.problems.into_inner().into_iter();
        let mut errors = self.errors.into_inner();
        errors.extend(problems.map(|problem| document.locate(ErrorKind::Meaning, problem)));
        Errors::check(errors)
    }
}

impl<'a> Cursor<'a> {
    /// A cursor at another path.
    pub(super) fn at(&self, path: Path) -> Cursor<'a> {
        Cursor { path, ..*self }
    }

    /// A cursor at a key of this object.
    pub(crate) fn key(&self, key: impl Into<String>) -> Cursor<'a> {
        self.at(self.path.key(key))
    }

    /// A cursor at an entry of this list.
    pub(crate) fn index(&self, index: usize) -> Cursor<'a> {
        self.at(self.path.index(index))
    }

    /// Each entry of this list, with its cursor.
    pub(crate) fn each<'i, T>(&self, items: &'i [T]) -> impl Iterator<Item = (&'i T, Cursor<'a>)> {
        items.iter().enumerate().map(|(index, item)| (item, self.index(index)))
    }

    /// Every list of selectors in this value, with its cursor.
    pub(super) fn selectors(&self) -> impl Iterator<Item = (&'a [Selector], Cursor<'a>)> {
        let from_here = self.selectors.range(&self.path..);
        let inside = from_here.take_while(|(path, _)| self.path.holds(path));
        inside.map(|(path, targets)| (&targets.0[..], self.at(path.clone())))
    }

    /// This position, for the checks in the declaration of a fault.
    pub(super) fn in_fault(&self) -> FieldCursor<'_> {
        FieldCursor { path: self.path.clone(), validator: self }
    }

    pub(super) fn note(&self, problem: Problem) {
        self.found.problems.borrow_mut().push(problem);
    }

    /// Records an error at the value.
    pub(crate) fn error(&self, message: impl Into<String>) {
        self.note(Problem::value(&self.path, message));
    }

    /// Records an error at the value if `is_wrong` is true.
    pub(crate) fn error_if(&self, is_wrong: bool, message: &str) {
        if is_wrong {
            self.error(message);
        }
    }

    /// Records an error at the value, with a suggested fix.
    pub(crate) fn error_with_help(&self, message: impl Into<String>, help: impl Into<String>) {
        self.note(Problem::value(&self.path, message).help(help.into()));
    }

    /// Records an error at the value. The help links to the glossary for `term`.
    pub(super) fn error_with_term(&self, message: impl Into<String>, help: &str, term: &str) {
        self.error_with_help(message, format!("{help} (see \"{term}\" in {})", crate::GLOSSARY));
    }

    /// Records an error at the key.
    pub(crate) fn key_error(&self, message: impl Into<String>, help: Option<&str>) {
        self.note(Problem::key(&self.path, message).help(help.map(str::to_owned)));
    }

    /// Records an unknown key, and suggests the closest valid one.
    pub(super) fn unknown_key<'n>(
        &self,
        message: impl Into<String>,
        name: &str,
        valid: impl IntoIterator<Item = &'n str>,
    ) {
        self.key_error(message, suggest(name, valid).as_deref());
    }

    /// Requires the value to be a name that the scenario's protocols define.
    pub(crate) fn require(&self, sort: NameKind, name: &str) {
        if let Some((message, help)) = self.vocabulary.missing(sort, name) {
            self.error_with_help(message, help);
        }
    }

    /// Like `require`, for the key.
    pub(super) fn require_key(&self, sort: NameKind, name: &str) {
        if let Some((message, help)) = self.vocabulary.missing(sort, name) {
            self.key_error(message, Some(&help));
        }
    }

    /// Validates raw options, and returns whether they are valid.
    pub(super) fn options(&self, check: Option<&OptionsCheck>, value: &Value) -> bool {
        let errors = check.map(|check| (check.0)(self.document, &self.path, value));
        let errors = errors.unwrap_or_default();
        let is_right = errors.is_empty();
        self.found.errors.borrow_mut().extend(errors);
        is_right
    }

    /// Whether `options` has already recorded an error at this path.
    pub(super) fn has_options_error(&self) -> bool {
        self.found.errors.borrow().iter().any(|error| *error.path() == self.path)
    }
}
