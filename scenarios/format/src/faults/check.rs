//! Lets a kind of fault check its own fields, without access to the rest of the scenario.

use crate::decode::Problem;
use crate::latency::Latency;
use crate::path::Path;
use crate::selector::Targets;
use crate::units::{Nanos, Probability};

/// A rule that depends on the protocol or the hosts, or that other parts of a scenario share.
#[derive(Clone, Copy)]
pub(crate) enum Requirement<'a> {
    /// The protocol has this kind of message.
    MessageKind(&'a str),
    /// The protocol has sockets, which the field with this name needs.
    Sockets(&'a str),
    /// The transport is not a stream, which would hide duplicates.
    Datagrams,
    /// No host is in two groups.
    DisjointGroups(&'a [Targets]),
    /// The distribution is valid.
    Latency(&'a Latency),
    /// The correlation is below 1.
    Correlation(Probability),
    /// The first time is at most the second.
    Range(Nanos, Nanos),
}

/// Collects the errors of a scenario.
pub(crate) trait Validator {
    fn report(&self, problem: Problem);

    /// Reports an error at `path`, unless the requirement holds.
    fn enforce(&self, path: &Path, requirement: Requirement<'_>);
}

/// A position inside a fault. Its methods record errors at that position.
pub(crate) struct FieldCursor<'a> {
    pub(crate) path: Path,
    pub(crate) validator: &'a dyn Validator,
}

impl<'a> FieldCursor<'a> {
    /// A cursor at a key of this object.
    pub(super) fn key(&self, key: &str) -> FieldCursor<'a> {
        FieldCursor { path: self.path.key(key), ..*self }
    }

    /// Each entry of this list, with its cursor.
    pub(super) fn each<'i, T>(
        &self,
        items: &'i [T],
    ) -> impl Iterator<Item = (&'i T, FieldCursor<'a>)> {
        items.iter().zip((0..).map(|index| FieldCursor { path: self.path.index(index), ..*self }))
    }

    pub(super) fn require(&self, requirement: Requirement<'_>) {
        self.validator.enforce(&self.path, requirement);
    }

    pub(super) fn error(&self, message: impl Into<String>) {
        self.validator.report(Problem::value(&self.path, message));
    }

    pub(super) fn error_if(&self, is_wrong: bool, message: &str) {
        if is_wrong {
            self.error(message);
        }
    }

    pub(super) fn error_with_help(&self, message: impl Into<String>, help: &str) {
        self.validator.report(Problem::value(&self.path, message).help(help.to_owned()));
    }

    /// Records an error at the key, and not at its value.
    pub(super) fn key_error(&self, message: impl Into<String>, help: Option<&str>) {
        self.validator.report(Problem::key(&self.path, message).help(help.map(str::to_owned)));
    }
}
