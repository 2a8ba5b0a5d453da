//! The assertions in a hosted program's own code. A run records the outcome of each, and a sweep
//! adds them up.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The property that a false assertion violates.
pub const ASSERTIONS: &str = "assertions";
/// With this entry in [`invariants`](crate::runtime::RuntimeSpec::invariants), a scenario can
/// disable all assertions.
pub const ASSERTIONS_INVARIANT: (&str, &str) = (ASSERTIONS, "the programs' own assertions hold");

/// The claim of an assertion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AssertionKind {
    /// The condition is never false, and some seed evaluates it.
    Always,
    /// The condition is never false.
    AlwaysOrUnreachable,
    /// The condition is true with some seed.
    Sometimes,
    /// Some seed executes the assertion.
    Reachable,
    /// No seed executes the assertion.
    Unreachable,
}

impl AssertionKind {
    /// The outcome if a program executes the assertion.
    pub fn outcome(self, condition: bool) -> AssertionOutcome {
        match self {
            AssertionKind::Reachable => AssertionOutcome::Held,
            AssertionKind::Unreachable => AssertionOutcome::Violated,
            _ if condition => AssertionOutcome::Held,
            AssertionKind::Sometimes => AssertionOutcome::NeverTrue,
            AssertionKind::Always | AssertionKind::AlwaysOrUnreachable => {
                AssertionOutcome::Violated
            }
        }
    }
}

impl fmt::Display for AssertionKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            AssertionKind::Always => "always",
            AssertionKind::AlwaysOrUnreachable => "always or unreachable",
            AssertionKind::Sometimes => "sometimes",
            AssertionKind::Reachable => "reachable",
            AssertionKind::Unreachable => "unreachable",
        })
    }
}

/// The result of an assertion in one run. A later variant replaces an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AssertionOutcome {
    /// The program has only declared it.
    NotReached,
    /// It is a `sometimes`, and each evaluation was false.
    NeverTrue,
    /// The program has executed it, and its claim is true.
    Held,
    /// It has failed the run.
    Violated,
}

/// A place in a program's source code.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SourceLocation {
    /// The path of the file.
    pub file: String,
    /// The line, from 1.
    pub line: Option<u32>,
    /// The enclosing function.
    pub function: Option<String>,
}

impl fmt::Display for SourceLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.file)?;
        if let Some(line) = self.line {
            write!(f, ":{line}")?;
        }
        if let Some(function) = &self.function {
            write!(f, " in {function}")?;
        }
        Ok(())
    }
}

/// An assertion with its outcome. Those with the same `id` and `kind` count together, on all hosts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assertion {
    /// Its name, which is usually a statement. Invariant: it is one line.
    pub id: String,
    /// Its claim.
    pub kind: AssertionKind,
    /// Its result.
    pub outcome: AssertionOutcome,
    /// Its description, if that differs from `id`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// Its place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub location: Option<SourceLocation>,
    /// The values that the program has attached to a violation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<String>,
}

impl Assertion {
    /// Something that at least one seed must achieve. `id` follows "no seed shows that".
    pub fn sometimes(id: String, condition: bool) -> Assertion {
        let kind = AssertionKind::Sometimes;
        let outcome = kind.outcome(condition);
        Assertion { id, kind, outcome, message: None, location: None, details: None }
    }

    /// Failures are grouped by their first line, so that line depends only on the id.
    pub(crate) fn describe_violation(&self) -> String {
        let mut lines = vec![format!("assertion failed: {}", self.id)];
        lines.extend(self.message.clone());
        if self.kind == AssertionKind::Unreachable {
            lines.push("the program has reached code that it marks as unreachable".to_owned());
        }
        if let Some(location) = &self.location {
            lines.push(format!("at {location}"));
        }
        if let Some(details) = &self.details {
            lines.push(format!("details: {details}"));
        }
        lines.join("\n")
    }
}

/// The reports of one host. They survive restarts.
#[derive(Debug, Default)]
pub(crate) struct AssertionReports {
    /// Invariant: empty between handlers.
    pub(crate) new: Vec<Assertion>,
    pub(crate) problems: Vec<String>,
    /// Whether the node declares [`ASSERTIONS_INVARIANT`].
    pub(crate) can_be_disabled: bool,
}
