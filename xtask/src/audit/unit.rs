//! One piece of the audit's work.

use std::fmt::Display;
use std::path::PathBuf;

use anyhow::{Result, ensure};
use xshell::Shell;

use super::builds::Build;
use crate::tools::Tool;

/// The audit ends a unit that takes longer.
pub const UNIT_MINUTES_MAX: u64 = 10;

type UnitCheck = dyn Fn(&UnitRun) -> Result<()>;

/// A check that passes or fails as a whole.
pub struct Unit {
    /// `PART/NAME`, such as `documents/raft`.
    pub name: String,
    /// Its share of a pass, on two slow cores and without builds.
    pub minutes: f64,
    pub turn: Turn,
    pub builds: Vec<Build>,
    pub tools: Vec<Tool>,
    /// The prefixes of the paths whose changes are most likely to break it.
    pub subjects: Vec<String>,
    pub check: Box<UnitCheck>,
}

impl Unit {
    /// A unit for every pass, which needs only the build of the workspace.
    pub fn new(name: &str, minutes: f64, check: impl Fn(&UnitRun) -> Result<()> + 'static) -> Unit {
        Unit {
            name: name.to_owned(),
            minutes,
            turn: Turn::new(1, 1),
            builds: vec![Build::Workspace],
            tools: Vec::new(),
            subjects: Vec::new(),
            check: Box::new(check),
        }
    }

    pub fn on(self, turn: Turn) -> Unit {
        Unit { turn, ..self }
    }

    pub fn built_by(self, builds: &[Build]) -> Unit {
        Unit { builds: builds.to_vec(), ..self }
    }

    pub fn needs(self, tools: &[Tool]) -> Unit {
        Unit { tools: tools.to_vec(), ..self }
    }

    pub fn about(self, paths: &[&str]) -> Unit {
        Unit { subjects: paths.iter().map(ToString::to_string).collect(), ..self }
    }

    pub fn part(&self) -> &str {
        self.name.split('/').next().unwrap_or_default()
    }

    /// Whether `name` is that of the unit, of its part, or of the work that it is a slice of.
    pub fn is_named(&self, name: &str) -> bool {
        let rest = self.name.strip_prefix(name);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', '-']))
    }

    /// The folder for its log and its results.
    pub fn folder(&self) -> PathBuf {
        crate::root().join("target/audit").join(&self.name)
    }
}

/// Divides work among `count` passes. The check finds its share with [`Turn::share_of`].
pub fn slices(count: usize, whole: impl Fn() -> Unit) -> impl Iterator<Item = Unit> {
    (1..=count).map(move |number| {
        let unit = whole().on(Turn::new(number, count));
        Unit { name: format!("{}-{number}", unit.name), ..unit }
    })
}

/// The passes that run a unit: the pass `number`, and each `period`-th one after it.
#[derive(Clone, Copy)]
pub struct Turn {
    /// Invariant: `1 <= number <= period`.
    pub number: usize,
    pub period: usize,
}

impl Turn {
    /// A `number` above `period` wraps around.
    pub const fn new(number: usize, period: usize) -> Turn {
        Turn { number: (number - 1) % period + 1, period }
    }

    /// Passes count from 1.
    pub fn is_in(self, pass: usize) -> bool {
        pass % self.period == self.number % self.period
    }

    pub fn share_of<T>(self, items: impl IntoIterator<Item = T>) -> Vec<T> {
        items.into_iter().skip(self.number - 1).step_by(self.period).collect()
    }
}

/// The input of a unit's check.
pub struct UnitRun {
    /// It starts in the root of the repository.
    pub shell: Shell,
    /// The complete program.
    pub seedbed: PathBuf,
    /// The check may use a million seeds from this one.
    pub first_seed: u64,
    pub turn: Turn,
    /// An empty folder, which stays until the unit runs again.
    pub out: PathBuf,
}

impl UnitRun {
    /// A range of fresh seeds, such as `7000000..7000100`.
    pub fn seeds(&self, count: u64) -> String {
        format!("{}..{}", self.first_seed, self.first_seed + count)
    }
}

/// Checks all items, so that one failure does not hide the next. The error names each.
pub fn check_each<T: Display>(items: &[T], check: impl Fn(&T) -> Result<()>) -> Result<()> {
    ensure!(!items.is_empty(), "there is nothing to check");
    let mut failed = Vec::new();
    for item in items {
        if let Err(error) = check(item) {
            eprintln!("error: {item}: {error:#}");
            failed.push(item.to_string());
        }
    }
    ensure!(failed.is_empty(), "these checks failed: {}", failed.join(", "));
    Ok(())
}
